/* The least that three durable replicas can do for batches of 64 publishes of 128 bytes: the sends
 * and synced writes of Holdwater's protocol, and no work for any message. The servers share the
 * first processor, the client has the second.
 *
 *     replica_floor DIR inline|thread [SECONDS]
 *
 * inline: each server blocks in its write. thread: it hands the write to a thread, as a server must
 * that goes on serving meanwhile. Prints the CPU of the three servers for one publish. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <limits.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum {
    SERVERS = 3,
    BATCH = 64,
    PUBLISHES_BYTES = BATCH * 165,
    APPEND_BYTES = BATCH * 184,
    REPLY_BYTES = 200,
    ACKS_BYTES = BATCH * 75,
    PAGE_BYTES = 4096,
    BUFFER_BYTES = 1024 * 1024,
    FILE_BYTES = 16 * BUFFER_BYTES,
    /* The follower that the majority does not need gets its appends so often, or so many. */
    PACE_US = 5000,
    PACE_BYTES = 128 * 1024,
};

typedef struct Server {
    int file, epoll, write_asked, write_done;
    size_t write_bytes, offset;
} Server;

static alignas(PAGE_BYTES) char block[BUFFER_BYTES], input[BUFFER_BYTES];
static bool has_thread;

static void check(bool is_ok, const char *what) {
    if (is_ok)
        return;
    perror(what);
    exit(1);
}

static double now_us(clockid_t clock) {
    struct timespec now;
    check(clock_gettime(clock, &now) == 0, "clock_gettime");
    return (double)now.tv_sec * 1e6 + (double)now.tv_nsec / 1e3;
}

static void pin(int cpu) {
    cpu_set_t set;
    CPU_ZERO(&set);
    CPU_SET(cpu, &set);
    check(sched_setaffinity(0, sizeof set, &set) == 0, "sched_setaffinity");
}

static void connect_pair(int pair[2]) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr *any = (struct sockaddr *)&address;
    socklen_t len = sizeof address;
    const int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    pair[0] = socket(AF_INET, SOCK_STREAM, 0);
    check(bind(listener, any, len) == 0 && listen(listener, 1) == 0 &&
              getsockname(listener, any, &len) == 0 && connect(pair[0], any, len) == 0,
          "connect");
    pair[1] = accept(listener, NULL, NULL);
    (void)close(listener);
    for (int i = 0; i < 2; i++)
        check(setsockopt(pair[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) == 0, "setsockopt");
}

static void send_bytes(int fd, size_t len) {
    check(send(fd, block, len, 0) == (ssize_t)len, "send");
}

static size_t receive(int fd) {
    ssize_t n = recv(fd, input, sizeof input, MSG_DONTWAIT);
    return n > 0 ? (size_t)n : 0;
}

/* Like a segment of the log, the file is written once before it is used. */
static int open_log(const char *dir) {
    char path[PATH_MAX];
    (void)snprintf(path, sizeof path, "%s/floor.XXXXXX", dir);
    int fd = mkostemp(path, O_DIRECT);
    check(fd >= 0 && unlink(path) == 0, path);
    for (size_t at = 0; at < FILE_BYTES; at += sizeof block)
        check(write(fd, block, sizeof block) == sizeof block, "write");
    check(fsync(fd) == 0, "fsync");
    return fd;
}

static void write_durably(Server *server) {
    struct iovec part = {block, server->write_bytes};
    if (server->offset + part.iov_len > FILE_BYTES)
        server->offset = 0;
    check(pwritev2(server->file, &part, 1, (off_t)server->offset, RWF_DSYNC) > 0, "pwritev2");
    server->offset += part.iov_len;
}

static void *run_log(void *cookie) {
    Server *server = cookie;
    for (eventfd_t count; eventfd_read(server->write_asked, &count) == 0;) {
        write_durably(server);
        (void)eventfd_write(server->write_done, 1);
    }
    return NULL;
}

/* True: it is durable. Else write_done tells when. */
static bool begin_write(Server *server, size_t bytes) {
    bytes = bytes < sizeof block ? bytes : sizeof block;
    server->write_bytes = (bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
    if (has_thread)
        (void)eventfd_write(server->write_asked, 1);
    else
        write_durably(server);
    return !has_thread;
}

static void watch(const Server *server, int fd) {
    struct epoll_event event = {EPOLLIN | EPOLLET, {.fd = fd}};
    check(epoll_ctl(server->epoll, EPOLL_CTL_ADD, fd, &event) == 0, "epoll_ctl");
}

static int next_ready(const Server *server) {
    struct epoll_event event;
    while (epoll_wait(server->epoll, &event, 1, -1) != 1)
        continue;
    return event.data.fd;
}

static void server_init(Server *server, int file) {
    pthread_t thread;
    check(prctl(PR_SET_PDEATHSIG, SIGKILL) == 0, "prctl");
    pin(0);
    *server = (Server){file, epoll_create1(0), eventfd(0, 0), eventfd(0, 0)};
    watch(server, server->write_done);
    check(!has_thread || pthread_create(&thread, NULL, run_log, server) == 0, "pthread_create");
}

static void follow(Server *server, int leader) {
    size_t waiting = 0;
    bool is_writing = false;
    watch(server, leader);
    for (;;) {
        if (next_ready(server) == leader) {
            waiting += receive(leader);
        } else {
            is_writing = false;
            send_bytes(leader, REPLY_BYTES);
        }
        if (waiting == 0 || is_writing)
            continue;
        is_writing = !begin_write(server, waiting);
        waiting = 0;
        if (!is_writing)
            send_bytes(leader, REPLY_BYTES);
    }
}

static void lead(Server *server, int client, int urgent, int paced) {
    size_t held = 0;
    double sent_us = 0;
    int syncs_missing = 0;
    watch(server, client);
    watch(server, urgent);
    watch(server, paced);
    for (;;) {
        int fd = next_ready(server);
        if ((fd != server->write_done && receive(fd) == 0) || fd == paced)
            continue;
        if (fd != client) {
            if (--syncs_missing == 0)
                send_bytes(client, ACKS_BYTES);
            continue;
        }
        send_bytes(urgent, APPEND_BYTES);
        held += APPEND_BYTES;
        if (held >= PACE_BYTES || now_us(CLOCK_MONOTONIC) - sent_us >= PACE_US) {
            send_bytes(paced, held);
            held = 0;
            sent_us = now_us(CLOCK_MONOTONIC);
        }
        syncs_missing = begin_write(server, APPEND_BYTES) ? 1 : 2;
    }
}

/* Returns the client's socket, and the CPU clock of each server. */
static int start_servers(const char *dir, clockid_t out_clocks[SERVERS]) {
    int links[SERVERS][2];
    for (int i = 0; i < SERVERS; i++)
        connect_pair(links[i]);
    for (int i = 0; i < SERVERS; i++) {
        int file = open_log(dir);
        pid_t pid = fork();
        Server server;
        if (pid == 0) {
            server_init(&server, file);
            if (i == 0)
                lead(&server, links[0][1], links[1][0], links[2][0]);
            follow(&server, links[i][1]);
        }
        check(pid > 0 && clock_getcpuclockid(pid, &out_clocks[i]) == 0, "fork");
    }
    return links[0][0];
}

static double cpu_us(const clockid_t clocks[SERVERS]) {
    return now_us(clocks[0]) + now_us(clocks[1]) + now_us(clocks[2]);
}

int main(int argc, char **argv) {
    if (argc < 3 || (strcmp(argv[2], "inline") != 0 && strcmp(argv[2], "thread") != 0)) {
        (void)fprintf(stderr, "usage: replica_floor DIR inline|thread [SECONDS]\n");
        return 2;
    }
    clockid_t clocks[SERVERS];
    has_thread = strcmp(argv[2], "thread") == 0;
    double seconds = argc > 3 ? strtod(argv[3], NULL) : 1, publishes = 0;
    int leader = start_servers(argv[1], clocks);
    pin(1);
    double before_us = cpu_us(clocks), end_us = now_us(CLOCK_MONOTONIC) + seconds * 1e6;
    do {
        send_bytes(leader, PUBLISHES_BYTES);
        check(recv(leader, input, ACKS_BYTES, MSG_WAITALL) == ACKS_BYTES, "recv");
        publishes += BATCH;
    } while (now_us(CLOCK_MONOTONIC) < end_us);
    printf("%.0f publishes a second, %.2f us of CPU each\n", publishes / seconds,
           (cpu_us(clocks) - before_us) / publishes);
    return 0;
}
