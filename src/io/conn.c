#include "io/conn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#include "io/clock.h"
#include "io/conn_codec.h"
#include "io/conn_private.h"
#include "io/dial.h"

static const uint64_t CLOSE_FLUSH_NS = 5ull * NS_PER_S;

static void on_event(Watch *watch, uint32_t events);
static void on_write_deadline(Timer *timer);

/* Edge-triggered for both directions at once: one epoll_ctl in a connection's life. */
Status conn_open(Conn *conn, Worker *home, int fd, const ConnOps *ops) {
    *conn = (Conn){
        .home = home,
        .ops = ops,
        .watch = {.fd = fd, .fire = on_event},
        .state = CONN_OPEN,
        .last_input_ns = home->now_ns,
    };
    ASSERT_HOME(conn);
    timer_init(&conn->write_timer, on_write_deadline);
    link_init(&conn->flush_link);
    link_init(&conn->read_link);

    int on = 1;
    if (ioctl(fd, FIONBIO, &on) != 0 || ioctl(fd, FIOCLEX) != 0 ||
        watch_add(home, &conn->watch, EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET) != OK) {
        int why = errno;
        (void)close(fd);
        errno = why;
        conn->state = CONN_CLOSED;
        return ERR_IO;
    }
    return OK;
}

int conn_detach(Conn *conn, ConnCodec **out_codec) {
    ASSERT_HOME(conn);
    ASSERT(conn->state == CONN_OPEN && conn->pending_bytes == 0);
    int fd = conn->watch.fd;
    *out_codec = conn_take_codec(conn);
    loop_forget_events(conn->home->loop, &conn->watch);
    watch_remove(conn->home, &conn->watch);
    conn->watch.fd = -1;
    conn_close(conn, CONN_END_OURS);
    return fd;
}

bool conn_is_open(const Conn *conn) {
    return conn->state == CONN_OPEN;
}

/* Events. */

static void on_write_deadline(Timer *timer) {
    Conn *conn = CONTAINER_OF(timer, Conn, write_timer);
    if (conn->state == CONN_OPEN && !conn->is_congested &&
        conn->pending_bytes + conn->coded_bytes < conn_withheld_bytes(conn))
        timer_set(conn->home, timer, conn->home->now_ns + conn->write_deadline_ns);
    else
        conn_close(conn, conn->state == CONN_FLUSHING ? conn->end : CONN_END_WRITE_DEADLINE);
}

bool conn_has_paused_input(const Conn *conn) {
    int in_socket = 0;
    return conn->state == CONN_OPEN && conn_is_paused(conn) && conn->ops->on_hung_up &&
           (conn->kept.len > 0 || (conn->codec && conn->codec->is_behind) ||
            (ioctl(conn->watch.fd, FIONREAD, &in_socket) == 0 && in_socket > 0));
}

static void on_event(Watch *watch, uint32_t events) {
    Conn *conn = CONTAINER_OF(watch, Conn, watch);
    if (conn->state != CONN_OPEN && conn->state != CONN_FLUSHING)
        return;

    if ((events & EPOLLOUT) && conn->blocked_since_ns != 0) {
        list_remove(&conn->flush_link);
        list_push_back(&conn->home->loop->flush, &conn->flush_link);
    }
    if (events & (EPOLLRDHUP | EPOLLHUP | EPOLLERR))
        conn->is_hung_up = true;
    if ((events & (EPOLLHUP | EPOLLERR)) && !conn_takes_input(conn) &&
        !conn_has_paused_input(conn)) {
        /* Gone in both directions, and nobody wants what it sent before. */
        conn_close(conn, conn->state == CONN_FLUSHING ? conn->end : CONN_END_PEER);
        return;
    }
    if (events & ~(uint32_t)EPOLLOUT) {
        conn->is_readable = true;
        if (conn->has_yielded)
            return;
        if (conn_takes_input(conn))
            conn_read(conn);
        else if (conn->is_hung_up && conn->state == CONN_OPEN && conn->ops->on_hung_up)
            conn->ops->on_hung_up(conn);
    }
}

/* Closing. */

void conn_close(Conn *conn, ConnEnd end) {
    ASSERT_HOME(conn);
    if (conn->state != CONN_OPEN && conn->state != CONN_FLUSHING)
        return;
    conn->is_lingering =
        conn->state == CONN_FLUSHING && !conn_has_output(conn) && !conn->is_hung_up;
    conn->state = CONN_CLOSING;
    conn->end = end;
    conn->home->loop->out.pending -= conn->coded_bytes;
    conn->coded_bytes = 0;
    out_drop_all(&conn->home->loop->out, conn);
    timer_cancel(conn->home, &conn->write_timer);
    list_remove(&conn->read_link);
    list_remove(&conn->flush_link);
    list_push_back(&conn->home->loop->closing, &conn->flush_link);
}

void conn_end_after_flush(Conn *conn, ConnEnd end) {
    conn->state = CONN_FLUSHING;
    conn->end = end;
    list_remove(&conn->read_link);
    if (conn->out_last)
        conn->out_last->room = 0; /* nothing more is appended */
    if ((conn->shares_memory || conn->is_last_flush) && conn_has_output(conn))
        dial_limit_unsent(conn->watch.fd, 0); /* nothing follows, and the time is short */
    conn_flush_later(conn);
    uint64_t wait_ns = conn->write_deadline_ns ? conn->write_deadline_ns : CLOSE_FLUSH_NS;
    timer_set(conn->home, &conn->write_timer, clock_mono_ns() + wait_ns);
}

void conn_close_after_flush(Conn *conn) {
    ASSERT_HOME(conn);
    if (conn->state == CONN_OPEN)
        conn_end_after_flush(conn, CONN_END_OURS);
}

void conn_reset_after_flush(Conn *conn) {
    if (conn->state == CONN_OPEN)
        conn->is_resetting = true;
    conn_close_after_flush(conn);
}

void conn_end_by_peer(Conn *conn) {
    if (conn->ops->on_input_end) {
        conn->ops->on_input_end(conn);
        return;
    }
    if (!conn_has_output(conn)) {
        conn_close(conn, CONN_END_PEER);
        return;
    }
    conn->is_last_flush = true;
    list_remove(&conn->flush_link); /* a blocked one is tried once more */
    conn_end_after_flush(conn, CONN_END_PEER);
}

/* Small allocations would split the free block of an abandoned message. Each further one would then
 * take new pages, while the earlier ones stay resident. */
static void give_back_pages(const Buf *kept) {
    const size_t page = (size_t)sysconf(_SC_PAGESIZE);
    const size_t skipped = -(uintptr_t)kept->ptr & (page - 1);

    if (kept->cap >= skipped + page)
        (void)madvise(kept->ptr + skipped, (kept->cap - skipped) & ~(page - 1), MADV_DONTNEED);
}

static void release(Conn *conn) {
    loop_forget_events(conn->home->loop, &conn->watch);
    if (conn->large)
        give_back_pages(&conn->kept);
    buf_done(&conn->kept);
    conn_count_unread(conn);
    if (conn->large)
        conn_end_large_input(conn);
    conn->state = CONN_CLOSED;
    conn_drop_codec(conn);
    if (conn->watch.fd < 0)
        return; /* detached */
    if (conn->is_lingering) {
        watch_remove(conn->home, &conn->watch);
        linger_start(conn->home, conn->watch.fd, conn->is_resetting);
    } else {
        (void)close(conn->watch.fd); /* leaves epoll by itself */
    }
    conn->watch.fd = -1;
}

bool conns_finish_closing(WorkerLoop *loop) {
    bool has_any = false;
    for (Link *link; (link = list_pop_front(&loop->closing));) {
        Conn *conn = CONTAINER_OF(link, Conn, flush_link);
        release(conn);
        has_any = true;
        conn->ops->on_closed(conn, conn->end);
    }
    return has_any;
}

void conn_done(Conn *conn) {
    if (conn->state == CONN_CLOSED)
        return;
    conn_close(conn, CONN_END_OURS);
    list_remove(&conn->flush_link);
    conn->is_lingering = false;
    release(conn);
}

/* The process-wide limit. */

size_t conn_pending_total(const Worker *worker) {
    return worker_is_current(worker) ? worker->loop->out.pending
                                     : out_published(&worker->loop->out);
}

void conn_set_pending_total_max(size_t bytes) {
    if (bytes != 0)
        out_set_limit(bytes);
}

static Conn *fullest_of(WorkerLoop *loop) {
    Conn *fullest = NULL;
    LIST_FOR_EACH(link, &loop->blocked) {
        Conn *conn = CONTAINER_OF(link, Conn, flush_link);
        if (fullest == NULL || conn->pending_bytes > fullest->pending_bytes)
            fullest = conn;
    }
    return fullest;
}

void conns_relieve(WorkerLoop *loop) {
    Worker *worker = loop->worker, *most = worker->all[0];
    for (unsigned i = 1; i <= worker->count; i++)
        if (out_published(&worker->all[i]->loop->out) > out_published(&most->loop->out))
            most = worker->all[i];
    if (most != worker) {
        loop_nudge(most->loop);
        return;
    }
    for (Conn *conn; out_is_over_limit() && (conn = fullest_of(loop));) {
        conn_close(conn, CONN_END_PENDING_BYTES);
        out_publish(&loop->out, 1);
    }
}

/* Names. */

static Status name_end(const Conn *conn, bool is_local, char *out_ip, uint16_t *out_port) {
    union {
        struct sockaddr any;
        struct sockaddr_in v4;
        struct sockaddr_in6 v6;
        struct sockaddr_storage storage;
    } address;
    socklen_t len = sizeof address;
    if ((is_local ? getsockname(conn->watch.fd, &address.any, &len)
                  : getpeername(conn->watch.fd, &address.any, &len)) != 0)
        return ERR_IO;

    const void *bytes;
    int family = address.any.sa_family;
    if (family == AF_INET) {
        bytes = &address.v4.sin_addr;
        *out_port = ntohs(address.v4.sin_port);
    } else if (family == AF_INET6) {
        bytes = &address.v6.sin6_addr;
        *out_port = ntohs(address.v6.sin6_port);
        if (IN6_IS_ADDR_V4MAPPED(&address.v6.sin6_addr)) { /* an IPv4 peer of a socket for both */
            family = AF_INET;
            bytes = &address.v6.sin6_addr.s6_addr[12];
        }
    } else {
        return ERR_IO;
    }
    return inet_ntop(family, bytes, out_ip, INET6_ADDRSTRLEN) ? OK : ERR_IO;
}

Status conn_peer(const Conn *conn, char *out_ip, uint16_t *out_port) {
    return name_end(conn, false, out_ip, out_port);
}

Status conn_local(const Conn *conn, char *out_ip, uint16_t *out_port) {
    return name_end(conn, true, out_ip, out_port);
}

const char *conn_end_text(ConnEnd end, const char *own_reason) {
    switch (end) {
    case CONN_END_READ_ERROR:
        return "Read Error";
    case CONN_END_WRITE_ERROR:
        return "Write Error";
    case CONN_END_PENDING_BYTES:
        return "Slow Consumer (Pending Bytes)";
    case CONN_END_WRITE_DEADLINE:
        return "Slow Consumer (Write Deadline)";
    case CONN_END_PEER:
    case CONN_END_OURS:
        break;
    }
    return own_reason ? own_reason : "Client Closed";
}
