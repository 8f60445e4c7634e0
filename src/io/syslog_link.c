#include "io/syslog_link.h"

#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/mem.h"
#include "io/clock.h"
#include "io/process.h"

enum { FACILITY_DAEMON = 3 << 3, CONNECT_MS = 5000 };

struct SyslogLink {
    pthread_mutex_t lock;
    int fd; /* -1: none now */
    int kind;
    bool is_local, is_stream;
    struct sockaddr_storage address;
    socklen_t address_len;
    uint64_t tried_ns;
    char host[256];
};

static void disconnect(SyslogLink *link) {
    if (link->fd >= 0)
        (void)close(link->fd);
    link->fd = -1;
}

/* Under way when that takes a while: what is sent meanwhile is lost. */
static bool connect_link(SyslogLink *link) {
    link->tried_ns = clock_mono_ns();
    link->fd = socket(link->address.ss_family, link->kind | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (link->fd < 0)
        return false;
    if (connect(link->fd, (const struct sockaddr *)&link->address, link->address_len) == 0 ||
        errno == EINPROGRESS)
        return true;
    int why = errno;
    disconnect(link);
    errno = why;
    return false;
}

static bool await_connection(SyslogLink *link) {
    struct pollfd wait = {.fd = link->fd, .events = POLLOUT};
    int why = 0;
    socklen_t len = sizeof why;
    if (poll(&wait, 1, CONNECT_MS) == 0) {
        errno = ETIMEDOUT;
        return false;
    }
    if (getsockopt(link->fd, SOL_SOCKET, SO_ERROR, &why, &len) == 0 && why != 0)
        errno = why;
    return why == 0;
}

static bool use_path(SyslogLink *link, const char *path, int kind) {
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof address.sun_path) {
        errno = ENAMETOOLONG;
        return false;
    }
    memcpy(address.sun_path, path, strlen(path));
    memcpy(&link->address, &address, sizeof address);
    link->address_len = sizeof address;
    link->kind = kind;
    link->is_stream = kind == SOCK_STREAM;
    return connect_link(link);
}

/* Some listen for packets, some for connections. */
static bool open_path(SyslogLink *link, const char *path) {
    link->is_local = true;
    return use_path(link, path, SOCK_DGRAM) || use_path(link, path, SOCK_STREAM);
}

static bool open_own(SyslogLink *link) {
    return open_path(link, "/dev/log") || open_path(link, "/var/run/syslog") ||
           open_path(link, "/var/run/log");
}

/* "host:port", "[::1]:514" */
static Status open_host(SyslogLink *link, Slice address, Buf *error) {
    size_t colon = address.len;
    while (colon > 0 && address.ptr[colon - 1] != ':')
        colon--;
    Slice host = slice_first(address, colon ? colon - 1 : 0), port = slice_from_at(address, colon);
    if (host.len > 2 && host.ptr[0] == '[' && host.ptr[host.len - 1] == ']')
        host = slice_from(host.ptr + 1, host.len - 2);
    if (colon == 0 || port.len == 0) {
        buf_printf(error, "remote_syslog: no port in \"%.*s\"", SLICE_ARG(address));
        return ERR_SYNTAX;
    }
    struct addrinfo wanted = {.ai_socktype = link->kind}, *found = NULL;
    char *host_text = slice_to_text(host), *port_text = slice_to_text(port);
    int why = getaddrinfo(host.len ? host_text : "127.0.0.1", port_text, &wanted, &found);
    mem_free(host_text);
    mem_free(port_text);
    if (why != 0) {
        buf_printf(error, "error connecting to syslog: %.*s: %s", SLICE_ARG(address),
                   gai_strerror(why));
        return ERR_IO;
    }
    memcpy(&link->address, found->ai_addr, found->ai_addrlen);
    link->address_len = found->ai_addrlen;
    freeaddrinfo(found);
    return connect_link(link) && await_connection(link) ? OK : ERR_IO;
}

static Status open_url(SyslogLink *link, Slice url, Buf *error) {
    size_t at = slice_find_slice(url, LIT("://"));
    Slice scheme = slice_first(url, at), address = slice_from_at(url, at + 3);
    bool is_done;

    if (url.len == 0) {
        is_done = open_own(link);
    } else if (slice_equal(scheme, LIT("unix"))) {
        char *path = slice_to_text(address);
        is_done = open_path(link, path);
        mem_free(path);
    } else if (slice_equal(scheme, LIT("udp")) || slice_equal(scheme, LIT("tcp"))) {
        link->is_stream = slice_equal(scheme, LIT("tcp"));
        link->kind = link->is_stream ? SOCK_STREAM : SOCK_DGRAM;
        Status status = open_host(link, address, error);
        if (error->len)
            return status;
        is_done = status == OK;
    } else {
        buf_printf(error, "error invalid network type: \"%.*s\"",
                   SLICE_ARG(at < url.len ? scheme : LIT("")));
        return ERR_SYNTAX;
    }
    if (!is_done) {
        char reason[128];
        buf_printf(error, "error connecting to syslog: %s",
                   strerror_r(errno, reason, sizeof reason));
    }
    return is_done ? OK : ERR_IO;
}

Status syslog_link_open(Slice url, Buf *out_error, SyslogLink **out_link) {
    SyslogLink *link = mem_zalloc(sizeof *link);
    link->fd = -1;
    process_hostname(link->host, sizeof link->host);
    (void)pthread_mutex_init(&link->lock, NULL);
    Status status = open_url(link, url, out_error);
    if (status != OK) {
        syslog_link_close(link);
        return status;
    }
    *out_link = link;
    return OK;
}

void syslog_link_close(SyslogLink *link) {
    if (link == NULL)
        return;
    disconnect(link);
    (void)pthread_mutex_destroy(&link->lock);
    mem_free(link);
}

/* The machine's own syslog knows its name; others want it, and the zone of the time. */
static void write_head(const SyslogLink *link, unsigned severity, Buf *out) {
    static const char *const months[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                         "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    LocalTime t;
    process_local_time(clock_wall_ns() / NS_PER_S, !link->is_local, &t);
    buf_printf(out, "<%u>", FACILITY_DAEMON | severity);
    if (link->is_local)
        buf_printf(out, "%s %2d %02d:%02d:%02d ", months[t.month - 1], t.day, t.hour, t.minute,
                   t.second);
    else
        buf_printf(out, "%04d-%02d-%02dT%02d:%02d:%02dZ %s ", t.year, t.month, t.day, t.hour,
                   t.minute, t.second, link->host);
    buf_printf(out, "%s[%d]: ", program_invocation_short_name, process_pid());
}

void syslog_link_send(SyslogLink *link, unsigned severity, Slice text) {
    Buf line = {0};
    write_head(link, severity, &line);
    buf_append(&line, text);
    buf_append_char(&line, '\n');
    (void)pthread_mutex_lock(&link->lock);
    if (link->fd < 0 && clock_mono_ns() - link->tried_ns >= NS_PER_S)
        (void)connect_link(link);
    if (link->fd >= 0) {
        ssize_t n = send(link->fd, line.ptr, line.len, MSG_NOSIGNAL | MSG_DONTWAIT);
        bool is_cut = link->is_stream && n > 0 && (size_t)n < line.len;
        if (is_cut || (n < 0 && errno != EAGAIN && errno != ENOBUFS && errno != ECONNREFUSED) ||
            (n < 0 && link->is_stream && errno != EAGAIN))
            disconnect(link);
    }
    (void)pthread_mutex_unlock(&link->lock);
    buf_done(&line);
}
