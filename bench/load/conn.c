#include "conn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include <openssl/ssl.h>

#include "measure.h"
#include "options.h"

int epoll_fd;
static Conn **all;
static int conn_count;
static int conn_capacity;
static Conn **dirty_conns;
static int dirty_count;
static int dirty_capacity;
void (*on_msg)(Conn *, Message *);
void (*on_up)(Conn *);
uint32_t read_buffer_size = 262144;

static void arm(Conn *c, bool out) {
    if (c->want == out)
        return;
    c->want = out;
    struct epoll_event e = {.events = EPOLLIN | (out ? EPOLLOUT : 0), .data.ptr = c};
    epoll_ctl(epoll_fd, EPOLL_CTL_MOD, c->fd, &e);
}

void conn_close(Conn *c) {
    if (c->state != CLOSED) {
        close(c->fd);
        c->state = CLOSED;
    }
}

void conn_free(Conn *c) {
    SSL_free(c->tls);
    free(c->in);
    free(c->out);
    free(c->batch);
    free(c);
}

/* The handshake blocks. */
static void start_tls(Conn *c) {
    static SSL_CTX *context;
    if (!context)
        context = SSL_CTX_new(TLS_client_method());
    c->tls = SSL_new(context);
    fcntl(c->fd, F_SETFL, 0);
    if (!c->tls || !SSL_set_fd(c->tls, c->fd) || SSL_connect(c->tls) != 1)
        die("the TLS handshake of connection %d has failed", c->idx);
    fcntl(c->fd, F_SETFL, O_NONBLOCK);
    SSL_set_mode(c->tls, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
}

/* Makes it look like the result of a system call. */
static ssize_t tls_result(const Conn *c, int result) {
    if (result > 0)
        return result;
    const int why = SSL_get_error(c->tls, result);
    errno = why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE ? EAGAIN : ECONNRESET;
    return -1;
}

static ssize_t send_some(Conn *c, const char *from, uint32_t len) {
    return c->tls ? tls_result(c, SSL_write(c->tls, from, len))
                  : send(c->fd, from, len, MSG_NOSIGNAL);
}

static ssize_t receive_some(Conn *c, char *to, uint32_t len) {
    return c->tls ? tls_result(c, SSL_read(c->tls, to, len)) : recv(c->fd, to, len, 0);
}

static void conn_flush(Conn *c) {
    if (c->state == CLOSED || c->state == CONNECTING)
        return;
    while (c->out_start < c->out_end) {
        ssize_t r = send_some(c, c->out + c->out_start, c->out_end - c->out_start);
        if (r < 0) {
            if (errno == EAGAIN) {
                arm(c, true);
                return;
            }
            if (errno == EINTR)
                continue;
            fail("send: %s", strerror(errno));
            conn_close(c);
            return;
        }
        c->out_start += r;
    }
    c->out_start = c->out_end = 0;
    while (c->batch_start < c->batch_end) {
        ssize_t r = send_some(c, c->batch + c->batch_start, c->batch_end - c->batch_start);
        if (r < 0) {
            if (errno == EAGAIN) {
                arm(c, true);
                return;
            }
            if (errno == EINTR)
                continue;
            fail("send: %s", strerror(errno));
            conn_close(c);
            return;
        }
        c->batch_start += r;
    }
    arm(c, false);
}

void conn_mark_dirty(Conn *c) {
    if (c->dirty)
        return;
    c->dirty = true;
    if (dirty_count == dirty_capacity)
        dirty_conns =
            realloc(dirty_conns, sizeof *dirty_conns *
                                     (dirty_capacity = dirty_capacity ? dirty_capacity * 2 : 1024));
    dirty_conns[dirty_count++] = c;
}

void flush_all(void) {
    for (int i = 0; i < dirty_count; i++) {
        Conn *c = dirty_conns[i];
        c->dirty = false;
        conn_flush(c);
    }
    dirty_count = 0;
}

static char *conn_reserve(Conn *c, uint32_t n) {
    if (c->out_end + n > c->out_capacity) {
        if (c->out_start) {
            memmove(c->out, c->out + c->out_start, c->out_end - c->out_start);
            c->out_end -= c->out_start;
            c->out_start = 0;
        }
        if (c->out_end + n > c->out_capacity) {
            while (c->out_end + n > c->out_capacity)
                c->out_capacity = c->out_capacity ? c->out_capacity * 2 : 1024;
            c->out = realloc(c->out, c->out_capacity);
        }
    }
    conn_mark_dirty(c);
    return c->out + c->out_end;
}

void conn_write(Conn *c, const void *p, uint32_t n) {
    memcpy(conn_reserve(c, n), p, n);
    c->out_end += n;
}

void conn_write_text(Conn *c, const char *s) {
    conn_write(c, s, strlen(s));
}

int write_number(char *p, uint64_t v) {
    char t[20];
    int n = 0;
    do
        t[n++] = '0' + v % 10;
    while (v /= 10);
    for (int i = 0; i < n; i++)
        p[i] = t[n - 1 - i];
    return n;
}

void publish(Conn *c, const char *subject, int sl, const char *reply, int rl, const char *headers,
             int hl, const void *payload, int n) {
    char *b = conn_reserve(c, sl + rl + hl + n + 64), *p = b;
    if (hl)
        *p++ = 'H';
    memcpy(p, "PUB ", 4);
    p += 4;
    memcpy(p, subject, sl);
    p += sl;
    *p++ = ' ';
    if (rl) {
        memcpy(p, reply, rl);
        p += rl;
        *p++ = ' ';
    }
    if (hl) {
        p += write_number(p, hl);
        *p++ = ' ';
    }
    p += write_number(p, hl + n);
    *p++ = '\r';
    *p++ = '\n';
    if (hl) {
        memcpy(p, headers, hl);
        p += hl;
    }
    if (n)
        memcpy(p, payload, n);
    p += n;
    *p++ = '\r';
    *p++ = '\n';
    c->out_end += p - b;
}

/* False if the payload is incomplete. */
static bool parse_message(Conn *c, char *p, char *nl, char *end) {
    bool h = p[0] == 'H';
    Message m = {0};
    char *q = p + (h ? 5 : 4);
    const char *t[5];
    int l[5], n = 0;
    while (q < nl && n < 5) {
        t[n] = q;
        while (*q != ' ' && *q != '\r')
            q++;
        l[n] = q - t[n];
        n++;
        if (*q == '\r')
            break;
        q++;
    }
    int need = h ? 4 : 3;
    if (n < need) {
        fail("bad MSG line %.*s", (int)(nl - p), p);
        c->in_start = nl + 1 - c->in;
        return true;
    }
    m.subject = t[0];
    m.subject_len = l[0];
    for (int i = 0; i < l[1]; i++)
        m.sid = m.sid * 10 + (t[1][i] - '0');
    if (n > need) {
        m.reply = t[2];
        m.reply_len = l[2];
    }
    int tot = 0, hl = 0;
    for (int i = 0; i < l[n - 1]; i++)
        tot = tot * 10 + (t[n - 1][i] - '0');
    if (h)
        for (int i = 0; i < l[n - 2]; i++)
            hl = hl * 10 + (t[n - 2][i] - '0');
    char *body = nl + 1;
    if (end - body < tot + 2) {
        uint32_t want = (body - p) + tot + 2;
        if (want > c->in_capacity) {
            c->in = realloc(c->in, c->in_capacity = want + 65536);
        }
        return false;
    }
    if (body[tot] != '\r' || body[tot + 1] != '\n')
        fail("payload end is not CRLF");
    m.headers = body;
    m.headers_len = hl;
    m.payload = body + hl;
    m.payload_len = tot - hl;
    c->in_start = body + tot + 2 - c->in;
    if (on_msg)
        on_msg(c, &m);
    return true;
}

static void log_in(Conn *c) {
    char login[512] = "";
    if (options.tls)
        start_tls(c);
    if (options.user && options.password)
        snprintf(login, sizeof login, ",\"user\":\"%s\",\"pass\":\"%s\"", options.user,
                 options.password);
    conn_write_text(c, "CONNECT {\"verbose\":false,\"pedantic\":false,\"lang\":\"c\","
                       "\"version\":\"1.0.0\",\"protocol\":1,\"echo\":true,\"headers\":true,"
                       "\"no_responders\":true");
    conn_write_text(c, login);
    conn_write_text(c, "}\r\nPING\r\n");
}

static void parse(Conn *c) {
    while (c->in_start < c->in_end) {
        char *p = c->in + c->in_start, *end = c->in + c->in_end, *nl = memchr(p, '\n', end - p);
        if (!nl)
            break;
        if (p[0] == 'M' || p[0] == 'H') {
            if (!parse_message(c, p, nl, end))
                break;
            if (c->state == CLOSED)
                return;
            continue;
        }
        if (!memcmp(p, "PING", 4))
            conn_write_text(c, "PONG\r\n");
        else if (!memcmp(p, "PONG", 4)) {
            c->pongs++;
            if (c->state == AWAITS_PONG) {
                c->state = UP;
                if (on_up)
                    on_up(c);
            }
        } else if (p[0] == '-')
            fail("%.*s", (int)(nl - p), p);
        else if (!memcmp(p, "INFO", 4)) {
            if (c->state <= AWAITS_INFO) {
                c->state = AWAITS_PONG;
                log_in(c);
            }
        } else if (p[0] != '+')
            fail("unknown %.*s", (int)(nl - p), p);
        c->in_start = nl + 1 - c->in;
        if (c->state == CLOSED)
            return;
    }
    if (c->in_start == c->in_end)
        c->in_start = c->in_end = 0;
    else if (c->in_start && c->in_capacity - c->in_end < c->in_capacity / 4) {
        memmove(c->in, c->in + c->in_start, c->in_end - c->in_start);
        c->in_end -= c->in_start;
        c->in_start = 0;
    }
}

static void conn_read(Conn *c) {
    if (!c->in)
        c->in = malloc(c->in_capacity = read_buffer_size);
    if (c->in_end == c->in_capacity) {
        if (c->in_start) {
            memmove(c->in, c->in + c->in_start, c->in_end - c->in_start);
            c->in_end -= c->in_start;
            c->in_start = 0;
        } else
            c->in = realloc(c->in, c->in_capacity *= 2);
    }
    ssize_t r = receive_some(c, c->in + c->in_end, c->in_capacity - c->in_end);
    if (r < 0) {
        if (errno != EAGAIN && errno != EINTR) {
            fail("recv: %s", strerror(errno));
            conn_close(c);
        }
        return;
    }
    if (!r) {
        fail("server closed connection %d", c->idx);
        conn_close(c);
        return;
    }
    c->in_end += r;
    parse(c);
}

void loop_ns(int64_t ns) {
    static struct epoll_event ev[1024];
    flush_all();
    // Spinning leaves the time to wake this process out of the latencies.
    if (options.spin)
        ns = 0;
    struct timespec ts = {ns / 1000000000, ns % 1000000000};
    int n = epoll_pwait2(epoll_fd, ev, 1024, ns < 0 ? NULL : &ts, NULL);
    for (int i = 0; i < n; i++) {
        Conn *c = ev[i].data.ptr;
        if (c->state == CLOSED)
            continue;
        if (c->state == CONNECTING) {
            int e = 0;
            socklen_t l = sizeof e;
            getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &e, &l);
            if (e) {
                fail("connect: %s", strerror(e));
                conn_close(c);
                continue;
            }
            c->state = AWAITS_INFO;
            arm(c, false);
        }
        if (ev[i].events & (EPOLLIN | EPOLLHUP | EPOLLERR))
            conn_read(c);
        while (c->state != CLOSED && c->tls && SSL_pending(c->tls))
            conn_read(c);
        if (c->state != CLOSED && (ev[i].events & EPOLLOUT))
            conn_mark_dirty(c);
    }
    flush_all();
}

Conn *dial(int srv) {
    Conn *c = calloc(1, sizeof *c);
    c->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0)
        die("socket: %s", strerror(errno));
    int one = 1;
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_port = htons(options.port[srv])};
    inet_pton(AF_INET, options.host[srv], &a.sin_addr);
    c->t0 = now_ns();
    if (connect(c->fd, (void *)&a, sizeof a) < 0 && errno != EINPROGRESS)
        die("connect: %s", strerror(errno));
    c->want = true;
    struct epoll_event e = {.events = EPOLLIN | EPOLLOUT, .data.ptr = c};
    epoll_ctl(epoll_fd, EPOLL_CTL_ADD, c->fd, &e);
    return c;
}

static Conn *conn_new(void) {
    Conn *c = dial(options.spread ? conn_count % options.server_count : 0);
    c->idx = conn_count;
    if (conn_count == conn_capacity)
        all = realloc(all, sizeof *all * (conn_capacity = conn_capacity ? conn_capacity * 2 : 64));
    return all[conn_count++] = c;
}

void conn_ping(Conn *c) {
    int p = c->pongs;
    conn_write_text(c, "PING\r\n");
    WAIT(c->pongs > p, 60, "PONG");
}

Conn **open_conns(int n) {
    Conn **v = malloc(sizeof *v * (n + 1));
    for (int i = 0; i < n;) {
        int j = i;
        for (; i < n && i < j + 64; i++)
            v[i] = conn_new();
        for (; j < i; j++)
            WAIT(v[j]->state >= UP, 30, "connect");
    }
    return v;
}

void subscribe(Conn *c, const char *subject, const char *q, uint64_t sid) {
    char b[512];
    int n =
        snprintf(b, sizeof b, "SUB %s %s%s%" PRIu64 "\r\n", subject, q ? q : "", q ? " " : "", sid);
    conn_write(c, b, n);
}
