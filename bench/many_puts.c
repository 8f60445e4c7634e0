/* Durable puts from one process: keeps a number of them outstanding, or sends at a fixed rate, in
 * turn over many streams, checks every acknowledgement, and prints one line of JSON.
 *
 *   many_puts --port P [--streams 1000] [--subject 's*.a'] [--stream 'S*'] [--connections 1]
 *             [--outstanding 256] [--size 128] [--seconds 3] [--rate 0] [--steady 0]
 *
 * A star stands for the number of the stream, or of the subject when --stream has none. Each number
 * belongs to one connection, so that its sequences are dense. With a rate, latency counts from when
 * a put was due, whenever it could be sent.
 * --steady 1: latencies are of the puts that no pause of the machine has met (pauses.h); "paused"
 * says how many others there were. */
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "pauses.h"

enum { INPUT_BYTES = 1 << 20, NAME_BYTES = 200, CONNECTIONS_MAX = 64, OUTSTANDING_MAX = 65536 };

typedef struct Slot {
    uint64_t due_ns;
    unsigned number;
} Slot;

typedef struct Peer {
    int fd;
    char *in, *out;
    size_t in_len, out_len, out_sent, out_room;
    Slot *slots;
    unsigned *free_slots, free_count, next_number;
    uint64_t last_seq; /* of the only stream */
} Peer;

static struct {
    unsigned port, streams, connections, outstanding, size, seconds, rate, steady;
    const char *subject, *stream;
} option = {0, 1000, 1, 256, 128, 3, 0, 0, "s*.a", "S*"};

static Peer peers[CONNECTIONS_MAX];
static uint64_t *last_seqs; /* by number; 0: not seen yet */
static uint32_t *latencies_ns;
static uint64_t *dues_ns; /* of the same puts */
static size_t latency_count, latency_room;
static uint64_t sent, end_ns;
static char *payload;

[[noreturn]] static void fail(const char *why, const char *what) {
    (void)fprintf(stderr, "many_puts: %s: %.300s\n", why, what);
    exit(1);
}

static uint64_t now_ns(void) {
    struct timespec ts;
    (void)clock_gettime(CLOCK_MONOTONIC, &ts);
    return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

static void *room(void *old, size_t size) {
    void *got = realloc(old, size);
    if (!got)
        fail("memory", "none left");
    return got;
}

/* Writes pattern with its star replaced. */
static void name_of(char out[NAME_BYTES], const char *pattern, unsigned number) {
    const char *star = strchr(pattern, '*');
    if (star)
        (void)snprintf(out, NAME_BYTES, "%.*s%u%s", (int)(star - pattern), pattern, number,
                       star + 1);
    else
        (void)snprintf(out, NAME_BYTES, "%s", pattern);
}

static void add(Peer *peer, const char *data, size_t len) {
    if (peer->out_len + len > peer->out_room) {
        peer->out_room = (peer->out_len + len) * 2;
        peer->out = room(peer->out, peer->out_room);
    }
    memcpy(peer->out + peer->out_len, data, len);
    peer->out_len += len;
}

static void send_some(Peer *peer) {
    while (peer->out_sent < peer->out_len) {
        ssize_t n = send(peer->fd, peer->out + peer->out_sent, peer->out_len - peer->out_sent,
                         MSG_NOSIGNAL);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
            return;
        if (n <= 0)
            fail("send", strerror(errno));
        peer->out_sent += (size_t)n;
    }
    peer->out_len = peer->out_sent = 0;
}

static void put(Peer *peer, uint64_t due_ns) {
    unsigned slot = peer->free_slots[--peer->free_count];
    char subject[NAME_BYTES], head[NAME_BYTES + 64];
    int len;

    peer->slots[slot] = (Slot){due_ns, peer->next_number};
    name_of(subject, option.subject, peer->next_number);
    len = snprintf(head, sizeof head, "PUB %s _P.%td.%u %u\r\n", subject, peer - peers, slot,
                   option.size);
    add(peer, head, (size_t)len);
    add(peer, payload, option.size + 2);
    peer->next_number += option.connections;
    if (peer->next_number >= option.streams)
        peer->next_number %= option.connections;
    sent++;
}

/* {"stream":"S12","seq":34}, with or without a space before "seq". */
static uint64_t sequence_in(const char *ack, unsigned number) {
    char name[NAME_BYTES], want[NAME_BYTES + 16];
    int len;
    const char *at;

    name_of(name, option.stream, number);
    len = snprintf(want, sizeof want, "{\"stream\":\"%s\",", name);
    if (strncmp(ack, want, (size_t)len) != 0)
        fail("not an acknowledgement of its stream", ack);
    at = ack + len;
    at += *at == ' ';
    if (strncmp(at, "\"seq\":", 6) != 0)
        fail("an acknowledgement without a sequence", ack);
    return strtoull(at + 6, NULL, 10);
}

static void on_ack(Peer *peer, unsigned slot, const char *ack, uint64_t at_ns) {
    if (slot >= option.outstanding || peer->slots[slot].due_ns == 0)
        fail("an acknowledgement that nobody waits for", ack);
    const Slot *of = &peer->slots[slot];
    uint64_t seq = sequence_in(ack, of->number);
    bool is_own = strchr(option.stream, '*') != NULL;
    uint64_t *last = is_own ? &last_seqs[of->number] : &peer->last_seq;

    if (is_own ? *last != 0 && seq != *last + 1 : seq <= *last)
        fail("a sequence out of order", ack);
    *last = seq;
    if (at_ns <= end_ns) {
        uint64_t took_ns = at_ns - of->due_ns;
        if (latency_count == latency_room) {
            latency_room = latency_room ? latency_room * 2 : 1 << 16;
            latencies_ns = room(latencies_ns, latency_room * sizeof *latencies_ns);
            dues_ns = room(dues_ns, latency_room * sizeof *dues_ns);
        }
        dues_ns[latency_count] = of->due_ns;
        latencies_ns[latency_count++] = took_ns > UINT32_MAX ? UINT32_MAX : (uint32_t)took_ns;
    }
    peer->slots[slot].due_ns = 0;
    peer->free_slots[peer->free_count++] = slot;
}

/* Acts on whole operations in the input; what is left is moved to its front. */
static void act(Peer *peer) {
    char *at = peer->in, *end = peer->in + peer->in_len, *line_end;
    uint64_t at_ns = now_ns();

    while ((line_end = memchr(at, '\n', (size_t)(end - at))) != NULL) {
        char *next = line_end + 1;
        if (strncmp(at, "MSG _P.", 7) == 0) {
            char *rest, *words;
            unsigned slot = (unsigned)strtoul(strchr(at + 7, '.') + 1, &rest, 10);
            (void)strtoul(rest, &words, 10); /* the subscription */
            size_t len = strtoul(words, NULL, 10);
            if ((size_t)(end - next) < len + 2)
                break;
            next[len] = '\0'; /* in place of its line end */
            on_ack(peer, slot, next, at_ns);
            next += len + 2;
        } else if (strncmp(at, "PING", 4) == 0) {
            add(peer, "PONG\r\n", 6);
        } else if (*at == '-') {
            *line_end = '\0';
            fail("the server says", at);
        }
        at = next;
    }
    peer->in_len = (size_t)(end - at);
    memmove(peer->in, at, peer->in_len);
    peer->in[peer->in_len] = '\0';
}

static void receive(Peer *peer) {
    ssize_t n = recv(peer->fd, peer->in + peer->in_len, INPUT_BYTES - peer->in_len, 0);
    if (n < 0 && (errno == EAGAIN || errno == EINTR))
        return;
    if (n <= 0)
        fail("receive", n == 0 ? "closed by the server" : strerror(errno));
    peer->in_len += (size_t)n;
    peer->in[peer->in_len] = '\0';
    act(peer);
}

static void dial(Peer *peer, unsigned index) {
    struct sockaddr_in to = {.sin_family = AF_INET,
                             .sin_port = htons((uint16_t)option.port),
                             .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    char hello[64];
    int hello_len =
        snprintf(hello, sizeof hello, "CONNECT {\"verbose\":false}\r\nSUB _P.%u.* 1\r\n", index);
    int on = 1;

    peer->fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (peer->fd < 0 || connect(peer->fd, (struct sockaddr *)&to, sizeof to) != 0)
        fail("connect", strerror(errno));
    (void)setsockopt(peer->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    if (fcntl(peer->fd, F_SETFL, O_NONBLOCK) != 0)
        fail("fcntl", strerror(errno));
    peer->in = room(NULL, INPUT_BYTES + 1);
    peer->slots = room(NULL, option.outstanding * sizeof *peer->slots);
    memset(peer->slots, 0, option.outstanding * sizeof *peer->slots);
    peer->free_slots = room(NULL, option.outstanding * sizeof *peer->free_slots);
    /* Several share what may be outstanding. */
    peer->free_count = option.outstanding / option.connections;
    for (unsigned i = 0; i < peer->free_count; i++)
        peer->free_slots[i] = i;
    peer->next_number = index;
    add(peer, hello, (size_t)hello_len);
}

/* Puts what may be put; returns when the next one is due, or 0. */
static uint64_t fill(uint64_t began_ns, uint64_t at_ns) {
    for (unsigned i = 0; i < option.connections && option.rate == 0; i++)
        while (peers[i].free_count != 0)
            put(&peers[i], at_ns);
    while (option.rate != 0) {
        Peer *peer = &peers[sent % option.connections];
        uint64_t due_ns = began_ns + sent * 1000000000u / option.rate;
        if (due_ns > at_ns)
            return due_ns;
        if (peer->free_count == 0)
            return 0;
        put(peer, due_ns);
    }
    return 0;
}

static unsigned open_puts(void) {
    unsigned sum = 0;
    for (unsigned i = 0; i < option.connections; i++)
        sum += option.outstanding / option.connections - peers[i].free_count;
    return sum;
}

static void work(uint64_t began_ns) {
    struct pollfd polled[CONNECTIONS_MAX];

    for (;;) {
        uint64_t at_ns = now_ns(), due_ns = 0, wait_ns = 1000000000u;
        if (at_ns < end_ns)
            due_ns = fill(began_ns, at_ns);
        else if (open_puts() == 0)
            return;
        else if (at_ns > end_ns + 30000000000u)
            fail("no acknowledgement", "within 30 s after the end");
        for (unsigned i = 0; i < option.connections; i++) {
            send_some(&peers[i]);
            polled[i].fd = peers[i].fd;
            polled[i].events = (short)(POLLIN | (peers[i].out_len ? POLLOUT : 0));
        }
        if (due_ns)
            wait_ns = due_ns - at_ns;
        struct timespec wait = {(time_t)(wait_ns / 1000000000u), (long)(wait_ns % 1000000000u)};
        if (ppoll(polled, option.connections, &wait, NULL) < 0 && errno != EINTR)
            fail("poll", strerror(errno));
        for (unsigned i = 0; i < option.connections; i++)
            if (polled[i].revents & (POLLIN | POLLHUP | POLLERR))
                receive(&peers[i]);
    }
}

/* Returns how many it left out. */
static size_t leave_out_paused(void) {
    size_t kept = 0, all = latency_count;
    for (size_t i = 0; i < all; i++)
        if (!pauses_hit(dues_ns[i], dues_ns[i] + latencies_ns[i]))
            latencies_ns[kept++] = latencies_ns[i];
    latency_count = kept;
    return all - kept;
}

static int by_size(const void *a, const void *b) {
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static double quantile_us(double part) {
    return latencies_ns[(size_t)((double)(latency_count - 1) * part)] / 1000.0;
}

static unsigned number_in(const char *text, unsigned least, unsigned most) {
    char *end;
    unsigned long got = strtoul(text, &end, 10);
    if (*end || end == text || got < least || got > most)
        fail("not a number that makes sense here", text);
    return (unsigned)got;
}

static void take_option(const char *name, const char *value) {
    const struct {
        const char *name;
        unsigned *into, least, most;
    } numbers[] = {
        {"--port", &option.port, 1, 65535},
        {"--streams", &option.streams, 1, 100000000},
        {"--connections", &option.connections, 1, CONNECTIONS_MAX},
        {"--outstanding", &option.outstanding, 1, OUTSTANDING_MAX},
        {"--size", &option.size, 0, 1 << 20},
        {"--seconds", &option.seconds, 1, 86400},
        {"--rate", &option.rate, 0, 10000000},
        {"--steady", &option.steady, 0, 1},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        if (strcmp(name, numbers[i].name) == 0) {
            *numbers[i].into = number_in(value, numbers[i].least, numbers[i].most);
            return;
        }
    if (strlen(value) > NAME_BYTES - 16)
        fail("too long", value);
    if (strcmp(name, "--subject") == 0)
        option.subject = value;
    else if (strcmp(name, "--stream") == 0)
        option.stream = value;
    else
        fail("no such option", name);
}

int main(int argc, char **argv) {
    for (int i = 1; i < argc; i += 2)
        take_option(argv[i], i + 1 < argc ? argv[i + 1] : "");
    if (option.port == 0 || option.connections > option.outstanding ||
        option.connections > option.streams)
        fail("--port is wanted", "and not more connections than streams or puts outstanding");
    last_seqs = room(NULL, option.streams * sizeof *last_seqs);
    memset(last_seqs, 0, option.streams * sizeof *last_seqs);
    payload = room(NULL, option.size + 2);
    memset(payload, 'x', option.size);
    memcpy(payload + option.size, "\r\n", 2);
    for (unsigned i = 0; i < option.connections; i++)
        dial(&peers[i], i);

    if (option.steady && !pauses_watch())
        fail("--steady 1", "the system gives no priority for it");
    uint64_t began_ns = now_ns();
    end_ns = began_ns + option.seconds * 1000000000ull;
    work(began_ns);
    size_t puts = latency_count, paused = option.steady ? leave_out_paused() : 0;
    if (latency_count == 0)
        fail("no acknowledgement", puts ? "but in pauses of the machine" : "in all that time");
    qsort(latencies_ns, latency_count, sizeof *latencies_ns, by_size);
    (void)printf("{\"puts\":%zu,\"seconds\":%u,\"puts_per_second\":%.0f,\"p50_us\":%.0f,"
                 "\"p99_us\":%.0f,\"max_us\":%.0f,\"paused\":%zu}\n",
                 puts, option.seconds, (double)puts / option.seconds, quantile_us(0.5),
                 quantile_us(0.99), quantile_us(1), paused);
    return 0;
}
