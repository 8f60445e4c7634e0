/* Keeps the input of clients within its shares of the memory (memory_share.h).
 *
 * A connection reads the rest of a large message only when the whole of it fits. Until then it
 * waits in line, and TCP holds its peer back. So whoever has begun can finish. */
#include <errno.h>
#include <sys/ioctl.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/atomic_count.h"
#include "io/clock.h"
#include "io/conn_private.h"
#include "io/memory_share.h"

enum {
    /* Other workers give memory back without telling this one. */
    POLL_MS = 10,
    /* Nor do they tell this one when they begin to wait for what it has admitted. */
    ADMITTED_POLL_MS = 1000,
    /* While others wait, a peer that sends less than this in that time is closed. */
    PROGRESS_BYTES = 64 * 1024,
    PROGRESS_S = 10,
};

struct LargeInput {
    Link link; /* in the worker's list of the admitted, or of the waiting */
    Conn *conn;
    size_t bytes;
    bool is_admitted;
    uint64_t began_ns;
    size_t had_bytes; /* what conn had read of it at had_ns */
    uint64_t had_ns;
};

/* This many connections wait in line, on all workers together. */
static AtomicCount waiting_count;

static LargeInput *first_waiting(const WorkerLoop *loop) {
    return list_is_empty(&loop->large_waiting)
               ? NULL
               : CONTAINER_OF(loop->large_waiting.next, LargeInput, link);
}

static void tell_of_wait(WorkerLoop *loop) {
    const LargeInput *first = list_is_empty(&loop->large_admitted) ? first_waiting(loop) : NULL;
    atomic_count_set(&loop->large_wait_began_ns, first ? first->began_ns : 0);
}

static bool has_another_worker_waited_longer(const Worker *home, uint64_t began_ns) {
    for (unsigned i = 0; i < home->count; i++) {
        const uint64_t other_ns = atomic_count_get(&home->all[i]->loop->large_wait_began_ns);
        if (home->all[i] != home && other_ns && other_ns < began_ns)
            return true;
    }
    return false;
}

/* A worker that reads none may overdraw the share by one message, so that a message may be larger
 * than the share. Such workers take turns, or one that has just finished a message would always be
 * ahead of those that poll. */
static bool fits(const WorkerLoop *loop, const LargeInput *large) {
    const uint64_t taken = memory_share_taken(SHARE_LARGE_INPUT), share = memory_share();

    if (memory_share_is_short(SHARE_HELD) || taken > share)
        return false;
    return taken + large->bytes <= share ||
           (list_is_empty(&loop->large_admitted) &&
            !has_another_worker_waited_longer(loop->worker, large->began_ns));
}

static void note_progress(LargeInput *large) {
    large->had_bytes = large->conn->kept.len;
    large->had_ns = large->conn->home->now_ns;
}

static void poll_within(WorkerLoop *loop, uint64_t ms) {
    const uint64_t due_ns = loop->worker->now_ns + ms * NS_PER_MS;

    if (!timer_is_set(&loop->large_timer) || due_ns < loop->large_timer.due_ns)
        timer_set(loop->worker, &loop->large_timer, due_ns);
}

static void admit(WorkerLoop *loop, LargeInput *large) {
    list_remove(&large->link);
    list_push_back(&loop->large_admitted, &large->link);
    large->is_admitted = true;
    note_progress(large);
    memory_share_take(SHARE_LARGE_INPUT, large->bytes);
    conn_count_unread(large->conn);
    poll_within(loop, ADMITTED_POLL_MS);
}

static void admit_waiting(WorkerLoop *loop) {
    for (LargeInput *first; (first = first_waiting(loop)) != NULL && fits(loop, first);) {
        (void)atomic_count_sub(&waiting_count, 1);
        admit(loop, first);
        conn_resume_reading(first->conn, PAUSE_MEMORY);
    }
    tell_of_wait(loop);
}

static void close_if_stalled(LargeInput *large) {
    Conn *conn = large->conn;
    int in_socket = 0;

    if (conn->home->now_ns - large->had_ns < (uint64_t)PROGRESS_S * NS_PER_S)
        return;
    if (!conn_takes_input(conn) || conn->kept.len >= large->had_bytes + PROGRESS_BYTES ||
        ioctl(conn->watch.fd, FIONREAD, &in_socket) != 0 || in_socket > 0) {
        note_progress(large);
        return;
    }
    LOG_WARNING("connection closed: it stalls in a large message while others wait for memory",
                "received=%zu size=%zu", conn->kept.len, large->bytes);
    conn->error = ETIMEDOUT;
    conn_close(conn, CONN_END_READ_ERROR);
}

static void on_timer(Timer *timer) {
    WorkerLoop *loop = CONTAINER_OF(timer, WorkerLoop, large_timer);

    admit_waiting(loop);
    if (atomic_count_get(&waiting_count)) {
        LIST_FOR_EACH(link, &loop->large_admitted) {
            close_if_stalled(CONTAINER_OF(link, LargeInput, link));
        }
    }
    if (!list_is_empty(&loop->large_waiting))
        poll_within(loop, POLL_MS);
    else if (!list_is_empty(&loop->large_admitted))
        poll_within(loop, ADMITTED_POLL_MS);
}

void conn_shares_init(WorkerLoop *loop) {
    list_init(&loop->large_admitted);
    list_init(&loop->large_waiting);
    timer_init(&loop->large_timer, on_timer);
}

/* What a peer only announces takes nothing of the share. */
static bool is_within_large_message(const Conn *conn) {
    return conn->kept.len > CONN_SMALL_INPUT_BYTES && conn->want > conn->kept.len;
}

size_t conn_read_bytes_max(Conn *conn) {
    WorkerLoop *loop = conn->home->loop;

    if (!conn->shares_memory || conn->large)
        return LIMIT_READ_BYTES_PER_TURN;
    if (!is_within_large_message(conn))
        return memory_share_is_short(SHARE_UNREAD) ? CONN_SMALL_INPUT_BYTES
                                                   : LIMIT_READ_BYTES_PER_TURN;
    LargeInput *large = conn->large = mem_alloc(sizeof *large);
    *large = (LargeInput){.conn = conn, .bytes = conn->want, .began_ns = conn->home->now_ns};
    link_init(&large->link);
    if (list_is_empty(&loop->large_waiting) && fits(loop, large)) {
        admit(loop, large);
        return LIMIT_READ_BYTES_PER_TURN;
    }
    conn->kept.ptr = mem_realloc(conn->kept.ptr, conn->kept.len);
    conn->kept.cap = conn->kept.len;
    list_push_back(&loop->large_waiting, &large->link);
    (void)atomic_count_add(&waiting_count, 1);
    tell_of_wait(loop);
    conn_pause_reading(conn, PAUSE_MEMORY);
    poll_within(loop, POLL_MS);
    return 0;
}

void conn_end_large_input(Conn *conn) {
    LargeInput *large = conn->large;

    if (large->is_admitted)
        memory_share_give(SHARE_LARGE_INPUT, large->bytes);
    else
        (void)atomic_count_sub(&waiting_count, 1);
    list_remove(&large->link);
    mem_free(large);
    conn->large = NULL;
    admit_waiting(conn->home->loop);
}

void conn_count_unread(Conn *conn) {
    const bool counts = conn->shares_memory && conn->kept.len > CONN_SMALL_INPUT_BYTES &&
                        !(conn->large && conn->large->is_admitted);
    const uint32_t bytes = counts ? (uint32_t)conn->kept.len : 0;

    if (bytes > conn->unread_bytes)
        memory_share_take(SHARE_UNREAD, bytes - conn->unread_bytes);
    else if (bytes < conn->unread_bytes)
        memory_share_give(SHARE_UNREAD, conn->unread_bytes - bytes);
    conn->unread_bytes = bytes;
}
