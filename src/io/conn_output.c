/* A connection's output: appends to its outbox, and writes that to the socket at the end of the
 * turn. */
#include "io/conn.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/arith.h"
#include "io/conn_private.h"

enum {
    /* Written for one connection in one turn; the rest in the next. */
    FLUSH_BYTES_PER_TURN = 4 * 1024 * 1024,

    /* A peer must take this much, or all there was, within each write deadline. */
    DEADLINE_BYTES = 1024 * 1024,

    /* So many connections to flush are written to with one system call. */
    WIDE_MIN = 16,
    WIDE_BYTES_MAX = 8 * 1024, /* for a larger write, the system call is not what costs */
};

/* Appending. */

static inline OutPool *pool_of(const Conn *conn) {
    return &conn->home->loop->out;
}

static char *reserve_slow(Conn *conn, size_t n) {
    OutPool *pool = pool_of(conn);
    ASSERT_HOME(conn);
    if (conn->state != CONN_OPEN) {
        buf_clear(&pool->scratch);
        return buf_reserve(&pool->scratch, n);
    }
    out_add_room(pool, conn, n);
    return conn->out_last->ptr + conn->out_last->len;
}

char *conn_reserve(Conn *conn, size_t n) {
    OutPiece *last = conn->out_last;
    if (__builtin_expect(last != NULL && last->room >= n, 1))
        return last->ptr + last->len;
    return reserve_slow(conn, n);
}

/* A congested connection leaves the crowd's queue: waiting there would stall its publishers, and
 * fill it to pending_max although its peer is not slow. */
__attribute__((noinline)) static void set_congested(Conn *conn) {
    conn->is_congested = true;
    if (conn->blocked_since_ns != 0)
        return;
    list_remove(&conn->flush_link);
    conn_flush_later(conn);
}

size_t conn_withheld_bytes(const Conn *conn) {
    int size = 0, queued = 0;
    socklen_t len = sizeof size;
    if (!conn->shares_memory ||
        getsockopt(conn->watch.fd, SOL_SOCKET, SO_SNDBUF, &size, &len) != 0 ||
        ioctl(conn->watch.fd, SIOCOUTQ, &queued) != 0)
        return 0;
    return minus_or_zero((uint64_t)size, (uint64_t)queued);
}

/* It has more than pending_max. */
__attribute__((noinline)) static void close_if_too_full(Conn *conn) {
    if (conn->pending_bytes - conn->pending_max > conn_withheld_bytes(conn))
        conn_close(conn, CONN_END_PENDING_BYTES);
}

/* n bytes were added to the last piece. A blocked connection is in another list, so it is not
 * listed here. */
static inline void added(Conn *conn, size_t n) {
    WorkerLoop *loop = conn->home->loop;
    conn->pending_bytes += n;
    loop->out.pending += n;
    loop->out.appended += n;
    if (!link_is_listed(&conn->flush_link))
        list_push_back(loop->crowd.depth ? &loop->crowd.conns : &loop->flush, &conn->flush_link);
    if (conn->congested_bytes != 0 && conn->pending_bytes > conn->congested_bytes &&
        !conn->is_congested)
        set_congested(conn);
    /* While the socket takes data only the end of the turn can tell what is really pending. */
    if (conn->blocked_since_ns != 0 && conn->pending_max != 0 &&
        conn->pending_bytes > conn->pending_max)
        close_if_too_full(conn);
}

void conn_commit(Conn *conn, size_t n) {
    ASSERT_HOME(conn);
    if (conn->state != CONN_OPEN || n == 0)
        return;
    OutPiece *last = conn->out_last;
    ASSERT(last != NULL && n <= last->room);
    last->len += n;
    last->room -= (uint32_t)n;
    added(conn, n);
}

void conn_append(Conn *conn, Slice bytes) {
    if (bytes.len == 0 || conn->state != CONN_OPEN)
        return;
    /* Large ones fill what is left of a piece first, and never need one made to measure. */
    while (bytes.len > OUT_COPY_BYTES_MAX && conn->state == CONN_OPEN) {
        (void)conn_reserve(conn, 1);
        OutPiece *last = conn->out_last;
        size_t n = bytes.len < last->room ? bytes.len : last->room;
        memcpy(last->ptr + last->len, bytes.ptr, n);
        conn_commit(conn, n);
        bytes = slice_from_at(bytes, n);
    }
    if (bytes.len != 0) {
        memcpy(conn_reserve(conn, bytes.len), bytes.ptr, bytes.len);
        conn_commit(conn, bytes.len);
    }
}

void conn_append_shared(Conn *conn, Shared *shared, Slice part) {
    ASSERT_HOME(conn);
    if (part.len <= OUT_COPY_BYTES_MAX) {
        conn_append(conn, part);
        return;
    }
    if (conn->state != CONN_OPEN)
        return;
    out_add_shared(pool_of(conn), conn, shared, part);
    added(conn, part.len);
}

char *broadcast_reserve(Worker *home, unsigned lane, size_t n) {
    return out_lane_reserve(&home->loop->out, lane, n);
}

Slice broadcast_commit(Worker *home, unsigned lane, size_t n) {
    return out_lane_commit(&home->loop->out, lane, n);
}

void conn_append_broadcast(Conn *conn, unsigned lane, Slice text) {
    ASSERT_HOME(conn);
    if (conn->state != CONN_OPEN)
        return;
    if (out_add_broadcast(pool_of(conn), conn, lane, text))
        added(conn, text.len);
    else
        conn_append(conn, text);
}

/* Writing. */

static void set_deadline(Conn *conn) {
    if (conn->state != CONN_OPEN || conn->write_deadline_ns == 0)
        return;
    size_t unsent = conn->pending_bytes + conn->coded_bytes;
    conn->deadline_bytes = unsent < DEADLINE_BYTES ? unsent : DEADLINE_BYTES;
    timer_set(conn->home, &conn->write_timer, conn->home->now_ns + conn->write_deadline_ns);
}

void conn_renew_write_deadline(Conn *conn) {
    if (conn->blocked_since_ns != 0)
        set_deadline(conn);
}

static void set_blocked(Conn *conn, size_t written) {
    WorkerLoop *loop = conn->home->loop;
    list_remove(&conn->flush_link);
    if (conn->is_last_flush) {
        conn_close(conn, conn->end);
        return;
    }
    list_push_back(&loop->blocked, &conn->flush_link);
    if (conn->blocked_since_ns == 0) {
        conn->blocked_since_ns = conn->home->now_ns;
        set_deadline(conn);
    } else if (written >= conn->deadline_bytes || (written > 0 && conn->retries_writes)) {
        set_deadline(conn);
    } else {
        conn->deadline_bytes -= written;
    }
    if (conn->pending_max != 0 && conn->pending_bytes > conn->pending_max)
        close_if_too_full(conn);
}

static void set_unblocked(Conn *conn) {
    if (conn->blocked_since_ns == 0)
        return;
    conn->blocked_since_ns = 0;
    if (conn->state == CONN_OPEN)
        timer_cancel(conn->home, &conn->write_timer);
}

static ssize_t write_parts(int fd, struct iovec *parts, int count) {
    if (count == 1)
        return send(fd, parts[0].iov_base, parts[0].iov_len, MSG_NOSIGNAL);
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = (size_t)count};
    return sendmsg(fd, &message, MSG_NOSIGNAL);
}

/* What goes to the socket next. */
static size_t parts_of(const Conn *conn, struct iovec parts[OUT_PARTS_MAX], int *out_count) {
    if (conn->codec == NULL)
        return out_parts(conn, parts, out_count);
    Slice coded = conn_coded(conn);
    parts[0] = (struct iovec){(char *)(uintptr_t)coded.ptr, coded.len};
    *out_count = 1;
    return coded.len;
}

static void consume(Conn *conn, size_t n) {
    if (conn->codec)
        conn_consume_coded(conn, n);
    else
        out_consume(pool_of(conn), conn, n);
}

bool conn_has_output(const Conn *conn) {
    return conn->codec ? conn_has_coded_output(conn) : conn->pending_bytes != 0;
}

/* The peer has closed, and some of what it sent before still waits for its turn. */
static bool has_last_input(const Conn *conn, int why) {
    if (why != EPIPE && why != ECONNRESET)
        return false;
    return conn_takes_input(conn) ? conn->has_yielded || conn->is_readable
                                  : conn_has_paused_input(conn);
}

/* Accounts for a write of `bytes` that returned n, with errno why. False: writing stops for now,
 * and conn is in the list where it belongs. */
static bool note_written(Conn *conn, ssize_t n, int why, size_t bytes, size_t *written) {
    if (n < 0 && why == EINTR)
        return true;
    if (n < 0 && has_last_input(conn, why)) {
        n = (ssize_t)bytes; /* they are dropped, and the end of the input closes conn */
        conn->has_dropped = conn->ops->on_output_dropped != NULL;
    }
    if (n < 0 && why != EAGAIN) {
        conn->error = why;
        conn_close(conn, conn->state == CONN_FLUSHING ? conn->end : CONN_END_WRITE_ERROR);
        return false;
    }
    if (n > 0) {
        consume(conn, (size_t)n);
        *written += (size_t)n;
    }
    if (n >= 0 && (size_t)n == bytes)
        return true;
    set_blocked(conn, *written);
    return false;
}

/* Leaves conn in the list where it belongs: to flush when its share of the turn is used up,
 * blocked, closing, or none. written: in this flush before. */
static void write_out(Conn *conn, size_t written) {
    struct iovec parts[OUT_PARTS_MAX];

    list_remove(&conn->flush_link);
    while (conn_has_output(conn)) {
        if (conn->codec)
            conn_encode(conn);
        if (written >= FLUSH_BYTES_PER_TURN) {
            set_unblocked(conn);
            list_push_back(&conn->home->loop->flush, &conn->flush_link);
            return;
        }
        int count;
        size_t bytes = parts_of(conn, parts, &count);
        ssize_t n = write_parts(conn->watch.fd, parts, count);
        if (!note_written(conn, n, errno, bytes, &written))
            return;
    }
    set_unblocked(conn);
}

/* on_drained is due when the outbox has fallen to half of congested_bytes. */
static void note_drained(Conn *conn) {
    if (conn->is_congested && conn->pending_bytes <= conn->congested_bytes / 2) {
        conn->is_congested = false;
        conn->is_drain_due = true;
    }
}

void conn_flush_later(Conn *conn) {
    if (!link_is_listed(&conn->flush_link))
        list_push_back(&conn->home->loop->flush, &conn->flush_link);
}

void conn_hold_output(Conn *conn) {
    if (conn->state == CONN_OPEN && conn->blocked_since_ns == 0)
        list_remove(&conn->flush_link);
}

void conn_release_output(Conn *conn) {
    if (conn->state == CONN_OPEN && conn->pending_bytes != 0)
        conn_flush_later(conn);
}

static void finish_flush(Conn *conn) {
    if (conn->state == CONN_FLUSHING && !conn_has_output(conn)) {
        conn_close(conn, conn->end);
        return;
    }
    if (conn->has_dropped && conn->state == CONN_OPEN) {
        conn->has_dropped = false;
        conn->home->loop->is_restless = true;
        conn->ops->on_output_dropped(conn);
    }
    note_drained(conn);
    if (conn->is_drain_due && conn->state == CONN_OPEN) {
        conn->is_drain_due = false;
        conn->home->loop->is_restless = true;
        if (conn->ops->on_drained)
            conn->ops->on_drained(conn);
    }
}

/* Many connections with one system call. */

/* The outbox is small, in one piece, and needs no codec. */
static bool is_simple(const Conn *conn) {
    return conn->codec == NULL && conn->pending_bytes != 0 &&
           conn->pending_bytes <= WIDE_BYTES_MAX && conn->out_first->len == conn->pending_bytes;
}

static bool is_wide(const List *due) {
    const Link *link = due->next;
    for (unsigned i = 0; i < WIDE_MIN; i++, link = link->next)
        if (link == due)
            return false;
    return true;
}

static SendRing *ring_of(WorkerLoop *loop) {
    if (loop->ring == NULL && !loop->is_ringless) {
        loop->ring = send_ring_new();
        loop->is_ringless = loop->ring == NULL;
    }
    return loop->ring;
}

static void drop_ring(WorkerLoop *loop) {
    send_ring_free(loop->ring);
    loop->ring = NULL;
    loop->is_ringless = true;
}

/* Writes to all connections before it calls the owner of any. */
static void flush_together(WorkerLoop *loop, Conn **conns, SendJob *jobs, unsigned count) {
    if (!send_ring_run(loop->ring, jobs, count))
        drop_ring(loop);
    for (unsigned i = 0; i < count; i++) {
        size_t written = 0;
        ssize_t n = jobs[i].sent < 0 ? -1 : jobs[i].sent;
        if (note_written(conns[i], n, (int)-jobs[i].sent, jobs[i].len, &written))
            write_out(conns[i], written);
    }
    for (unsigned i = 0; i < count; i++)
        finish_flush(conns[i]);
}

static void flush_wide(WorkerLoop *loop, List *due) {
    Conn *conns[SEND_RING_JOBS_MAX];
    SendJob jobs[SEND_RING_JOBS_MAX];
    unsigned count = 0;
    List rest;

    list_init(&rest);
    for (Link *link; count < SEND_RING_JOBS_MAX && (link = list_pop_front(due));) {
        Conn *conn = CONTAINER_OF(link, Conn, flush_link);
        if (!is_simple(conn)) {
            list_push_back(&rest, link);
            continue;
        }
        conns[count] = conn;
        jobs[count++] = (SendJob){
            .fd = conn->watch.fd, .bytes = conn->out_first->ptr, .len = conn->out_first->len};
    }
    flush_together(loop, conns, jobs, count);
    for (Link *link; (link = list_pop_front(&rest));) {
        Conn *conn = CONTAINER_OF(link, Conn, flush_link);
        write_out(conn, 0);
        finish_flush(conn);
    }
}

/* What callbacks append now is flushed in the next turn, after its mail. */
void conns_flush_all(WorkerLoop *loop) {
    List due;
    loop_move_list(&due, &loop->flush);
    crowd_take_share(loop, &due);
    while (is_wide(&due) && ring_of(loop) != NULL)
        flush_wide(loop, &due);
    for (Link *link; (link = list_pop_front(&due));) {
        Conn *conn = CONTAINER_OF(link, Conn, flush_link);
        write_out(conn, 0);
        finish_flush(conn);
    }
}
