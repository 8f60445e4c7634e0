/* Reading. The worker lends one buffer; what on_data leaves over is kept by the connection and put
 * in front of the next input: by a copy into the head room of the lent buffer when it is small, or
 * by reading behind it when it is large, so that large payloads land in place. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include "base/limits.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/conn_codec.h"
#include "io/conn_private.h"

enum {
    HEAD_ROOM = 16 * 1024,      /* kept input up to here is copied in front of new input */
    GROW_AT_ONCE = 1024 * 1024, /* room for a payload up to here is made in one step */
    LARGE_BYTES = 64 * 1024,    /* a copy of such a payload costs more than another read */
};

/* For the handshakes of all connections together; one takes about a millisecond. */
#define HANDSHAKES_NS_PER_TURN (2 * (uint64_t)NS_PER_MS)

char *loop_lent(WorkerLoop *loop) {
    if (loop->lent == NULL)
        loop->lent = mem_alloc(HEAD_ROOM + LIMIT_READ_BYTES_PER_TURN);
    return loop->lent + HEAD_ROOM;
}

void loop_free_lent(WorkerLoop *loop) {
    mem_free(loop->lent);
    loop->lent = NULL;
}

void conn_want(Conn *conn, size_t n) {
    ASSERT_HOME(conn);
    conn->want = n;
}

/* Its codec has more of what was read. */
static bool is_behind(const Conn *conn) {
    return conn->codec != NULL && conn->codec->is_behind;
}

void conn_pause_reading(Conn *conn, ConnPause reason) {
    ASSERT_HOME(conn);
    conn->pauses |= (uint8_t)reason;
    conn->has_yielded = false;
    list_remove(&conn->read_link);
}

void conn_resume_reading(Conn *conn, ConnPause reason) {
    ASSERT_HOME(conn);
    if (!(conn->pauses & reason))
        return;
    conn->pauses &= (uint8_t)~reason;
    if (conn_takes_input(conn) && (conn->is_readable || conn->is_kept_due || is_behind(conn)))
        conn_read_later(conn);
}

void conn_unread(Conn *conn, Slice plain) {
    ASSERT_HOME(conn);
    buf_append(&conn->kept, plain);
    conn->is_kept_due = true;
    conn_read_later(conn);
}

bool conn_yield(Conn *conn) {
    ASSERT_HOME(conn);
    WorkerLoop *loop = conn->home->loop;
    if (conn->codec && conn->codec->has_seen_end)
        return false;
    conn->is_kept_due = true;
    if (!conn_takes_input(conn))
        return true;
    conn->has_yielded = true;
    conn->last_input_ns = conn->home->now_ns; /* its peer is not silent: we do not read */
    loop->is_holding |= loop->is_hold_due;
    list_remove(&conn->read_link);
    list_push_back(&loop->yielded, &conn->read_link);
    return true;
}

void conn_read_later(Conn *conn) {
    WorkerLoop *loop = conn->home->loop;
    if (!link_is_listed(&conn->read_link))
        list_push_back(conn_is_opening(conn) ? &loop->opening : &loop->readable, &conn->read_link);
}

/* Calls on_data while it can use something; returns how much it used. */
static size_t offer(Conn *conn, char *data, size_t len) {
    size_t used = 0;
    conn->home->must_yield = conn->home->loop->is_hold_due = false; /* others made that work */
    while (used < len && conn_takes_input(conn) && len - used >= conn->want) {
        conn->want = 0;
        conn->home->loop->acting = conn;
        size_t n = conn->ops->on_data(conn, data + used, len - used);
        conn->home->loop->acting = NULL;
        ASSERT(n <= len - used);
        used += n;
        if (n > 0 && conn->large)
            conn_end_large_input(conn);
        if (n == 0 || conn->want == 0)
            break;
    }
    if (used == 0 && conn->want <= len)
        conn->want = 0; /* it has that many and used none: any more will do */
    return used;
}

/* How many bytes kept shall hold after the next read at most. Growing may copy it, so it grows
 * only when a read does not fit, and then to twice its length or to what is wanted. */
static size_t kept_goal(const Conn *conn, size_t have) {
    const bool is_wanted = conn->want > have;
    const size_t step = is_wanted ? GROW_AT_ONCE : LIMIT_READ_BYTES_PER_TURN;
    size_t goal = conn->kept.cap;
    if (goal < have + LIMIT_READ_BYTES_PER_TURN)
        goal = have + (have > step ? have : step);
    return is_wanted && conn->want < goal ? conn->want : goal;
}

/* Makes kept hold cap bytes. The size comes from the peer, so it may fail. */
static Status grow_kept(Conn *conn, size_t cap) {
    if (cap <= conn->kept.cap)
        return OK;
    char *grown = mem_try_realloc(conn->kept.ptr, cap);
    if (grown == NULL)
        return ERR_MEMORY;
    conn->kept.ptr = grown;
    conn->kept.cap = cap;
    return OK;
}

static Status keep(Conn *conn, const char *data, size_t len) {
    if (len == 0)
        return OK;
    const size_t have = conn->kept.len + len;
    const bool is_large_part = have > HEAD_ROOM && conn->want > have;
    Status status = grow_kept(conn, is_large_part ? kept_goal(conn, have) : have);
    if (status != OK)
        return status;
    memcpy(conn->kept.ptr + conn->kept.len, data, len);
    conn->kept.len += len;
    return OK;
}

/* A little that is left of much must not hold the memory of much. */
static void shrink_kept(Conn *conn) {
    size_t len = conn->kept.len, cap = conn->kept.cap;
    if (len == 0) {
        buf_done(&conn->kept);
    } else if (cap > HEAD_ROOM && len < cap / 4 && conn->want < cap) {
        conn->kept.ptr = mem_realloc(conn->kept.ptr, len);
        conn->kept.cap = len;
    }
}

Shared *conn_share_input(Conn *conn, Slice part) {
    WorkerLoop *loop = conn->home->loop;
    const Buf *kept = &conn->kept;
    if (part.len < LARGE_BYTES || part.len < kept->cap / 2 || loop->acting != conn ||
        (uintptr_t)part.ptr - (uintptr_t)kept->ptr >= kept->len)
        return NULL;
    if (loop->shared_input == NULL)
        loop->shared_input = shared_adopt(kept->ptr, kept->len);
    return loop->shared_input;
}

/* Others may hold the buffer now, so what is left of the input moves to a new one. */
static void leave_shared_input(Conn *conn, size_t used) {
    WorkerLoop *loop = conn->home->loop;
    const Slice rest = slice_from_at(buf_slice(&conn->kept), used);
    conn->kept = (Buf){0};
    if (keep(conn, rest.ptr, rest.len) != OK)
        conn_close(conn, CONN_END_READ_ERROR);
    shared_unref(loop->shared_input);
    loop->shared_input = NULL;
}

/* Offers kept, drops what was used. */
void conn_offer_kept(Conn *conn) {
    conn->is_kept_due = false;
    size_t used = offer(conn, conn->kept.ptr, conn->kept.len);
    if (conn->home->loop->shared_input) {
        leave_shared_input(conn, used);
    } else if (used > 0) {
        buf_consume(&conn->kept, used);
        shrink_kept(conn);
    }
}

/* Acts on n bytes in the lent buffer, with what was kept copied before them. */
static Status act_on_lent(Conn *conn, char *lent, size_t n) {
    char *data = lent - conn->kept.len;
    size_t len = n + conn->kept.len;
    if (conn->kept.len)
        memcpy(data, conn->kept.ptr, conn->kept.len);
    size_t used = offer(conn, data, len);
    conn->kept.len = 0;
    Status status = keep(conn, data + used, len - used);
    shrink_kept(conn);
    return status;
}

/* Acts on n bytes of which the first were read behind kept, the rest into the lent buffer. */
static Status act_in_place(Conn *conn, char *lent, size_t n, size_t room) {
    size_t in_place = n < room ? n : room;
    conn->kept.len += in_place;
    conn_offer_kept(conn);
    size_t rest = n - in_place;
    if (rest == 0)
        return OK;
    if (conn->has_yielded)
        return keep(conn, lent, rest);
    if (conn->kept.len == 0)
        return act_on_lent(conn, lent, rest);
    Status status = keep(conn, lent, rest);
    if (status == OK)
        conn_offer_kept(conn);
    return status;
}

/* With fan-out, a little input makes much output: then less is read at once, so that a turn stays
 * short and its output small. */
static void adapt_read_bytes(WorkerLoop *loop, size_t input, uint64_t output) {
    size_t fits = LIMIT_READ_BYTES_PER_TURN;
    if (output > LOOP_OUTPUT_BYTES_PER_TURN / 4)
        fits = (size_t)((uint64_t)input * (LOOP_OUTPUT_BYTES_PER_TURN / 4) / output);
    else if (output > LOOP_OUTPUT_BYTES_PER_TURN / 16)
        return;
    else if (input * 2 >= loop->read_bytes)
        fits = loop->read_bytes * 2;
    else
        return;
    if (fits < 4096)
        fits = 4096;
    loop->read_bytes = fits < LIMIT_READ_BYTES_PER_TURN ? fits : LIMIT_READ_BYTES_PER_TURN;
}

/* Mail is taken between the read and acting on what was read: whatever the sender of these bytes
 * can have learnt was posted before. */
static void act(Conn *conn, char *lent, size_t n, size_t room) {
    Worker *worker = conn->home;
    WorkerLoop *loop = worker->loop;
    if (loop->input_bytes != 0)
        worker->now_ns = clock_mono_ns();
    conn->last_input_ns = worker->now_ns;
    loop->input_bytes += n;
    (void)loop_take_mail(loop);

    if (conn->state != CONN_OPEN)
        return;
    uint64_t before = loop->out.appended;
    Status status = conn->codec ? conn_act_on_coded(conn, slice_from(lent, n))
                    : room      ? act_in_place(conn, lent, n, room)
                                : act_on_lent(conn, lent, n);
    if (n > 0)
        adapt_read_bytes(loop, n, loop->out.appended - before);

    if (conn_is_paused(conn) && conn->kept.len)
        conn->is_kept_due = true;
    if (status != OK || conn->kept.len > CONN_KEPT_BYTES_MAX)
        conn_close(conn, CONN_END_READ_ERROR);
}

static ssize_t read_parts(int fd, struct iovec *parts, int count) {
    ssize_t n;
    do {
        n = count == 1 ? recv(fd, parts[0].iov_base, parts[0].iov_len, 0) : readv(fd, parts, count);
    } while (n < 0 && errno == EINTR);
    return n;
}

static void on_no_input(Conn *conn, ssize_t n) {
    conn->is_readable = false;
    if (n == 0) {
        conn_end_by_peer(conn);
    } else if (errno != EAGAIN) {
        conn->error = errno;
        conn_close(conn, CONN_END_READ_ERROR);
    }
}

static void read_and_act(Conn *conn) {
    WorkerLoop *loop = conn->home->loop;
    list_remove(&conn->read_link);
    conn->has_yielded = false;
    if (conn->is_kept_due) { /* a pause or a yield came between */
        (void)loop_take_mail(loop);
        if (conn_takes_input(conn))
            conn_offer_kept(conn);
        if (conn_is_paused(conn) && conn->kept.len)
            conn->is_kept_due = true;
        conn_end_with_codec(conn);
        if (conn_takes_input(conn) && (conn->is_readable || is_behind(conn)))
            conn_read_later(conn);
        return;
    }
    size_t cap = conn_read_bytes_max(conn);
    if (cap == 0)
        return;
    if (is_behind(conn)) {
        act(conn, NULL, 0, 0);
        if (conn->is_readable && conn_takes_input(conn))
            conn_read_later(conn);
        return;
    }

    char *lent = loop_lent(loop);
    size_t room = 0;
    struct iovec parts[2];
    int count = 0;
    bool is_coded = conn->codec != NULL; /* then what is kept is plain */
    if (!is_coded && (conn->kept.len > HEAD_ROOM || (conn->kept.len && conn->want > HEAD_ROOM))) {
        size_t goal = kept_goal(conn, conn->kept.len);
        if (grow_kept(conn, goal) != OK) {
            conn_close(conn, CONN_END_READ_ERROR);
            return;
        }
        room = goal - conn->kept.len;
        parts[count++] = (struct iovec){conn->kept.ptr + conn->kept.len, room};
    }
    if (room < cap) {
        size_t rest = cap - room;
        if ((room > HEAD_ROOM || conn->had_large) && rest > HEAD_ROOM)
            rest = HEAD_ROOM; /* another large payload may follow: no more of it is copied */
        parts[count].iov_base = lent;
        parts[count].iov_len = rest < loop->read_bytes ? rest : loop->read_bytes;
        cap = room + parts[count++].iov_len;
    } else {
        parts[0].iov_len = cap;
    }

    ssize_t n = read_parts(conn->watch.fd, parts, count);
    if (n <= 0) {
        on_no_input(conn, n);
        return;
    }
    /* A short read has emptied the socket; a new arrival makes a new event. The end of input was
     * announced once only, so it is read until it is met. */
    conn->had_large = room != 0 && conn->want >= LARGE_BYTES;
    conn->is_readable = (size_t)n == cap || conn->is_hung_up;
    act(conn, lent, (size_t)n, room);
    if (conn->is_readable && conn_takes_input(conn))
        conn_read_later(conn);
}

void conn_read(Conn *conn) {
    read_and_act(conn);
    conn_count_unread(conn);
}

/* A thousand who come at once do not hold up those who are here: these have every turn in between.
 */
void conns_shake_hands(WorkerLoop *loop) {
    if (list_is_empty(&loop->opening))
        return;
    uint64_t until_ns = clock_mono_ns() + HANDSHAKES_NS_PER_TURN;
    do {
        conn_read(CONTAINER_OF(list_pop_front(&loop->opening), Conn, read_link));
    } while (!list_is_empty(&loop->opening) && clock_mono_ns() < until_ns);
}
