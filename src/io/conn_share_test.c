/* Connections within their shares of the memory, and sockets with a limit of unsent bytes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <arpa/inet.h>
#include <cmocka.h>
#include <linux/sockios.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "io/clock.h"
#include "io/conn_rig.h"
#include "io/listener.h"
#include "io/memory_share.h"

enum { MIB = 1024 * 1024, MESSAGE_BYTES = MIB, PEERS = 4, WORKERS = 2, TURNS = 64 };

/* All that it gets are messages of MESSAGE_BYTES. */
typedef struct Peer {
    Conn conn;
    int fd;
    size_t sent;
    unsigned messages;
    bool is_closed;
    ConnEnd end;
} Peer;

static Worker **all;
static Peer peers[PEERS], accepted;
static const char zeros[MESSAGE_BYTES];
static uint64_t ahead_ns, free_bytes;

uint64_t __real_clock_mono_ns(void);
uint64_t __wrap_clock_mono_ns(void);
uint64_t __wrap_clock_mono_ns(void) {
    return __real_clock_mono_ns() + ahead_ns;
}

static MemoryUse measure(void) {
    return (MemoryUse){.limit = free_bytes};
}

static void set_free(uint64_t bytes) {
    free_bytes = bytes;
    memory_shares_begin(measure);
}

static size_t on_data(Conn *conn, char *data, size_t len) {
    (void)data;
    if (len < MESSAGE_BYTES) {
        conn_want(conn, MESSAGE_BYTES);
        return 0;
    }
    CONTAINER_OF(conn, Peer, conn)->messages++;
    return MESSAGE_BYTES;
}

static void on_closed(Conn *conn, ConnEnd end) {
    Peer *peer = CONTAINER_OF(conn, Peer, conn);
    peer->is_closed = true;
    peer->end = end;
}

static const ConnOps OPS = {.on_data = on_data, .on_closed = on_closed};

/* A share is two messages. */
static int set_up(void **state) {
    (void)state;
    set_free(8 * MIB);
    if (workers_new(WORKERS, &all) != OK)
        return -1;
    for (Peer *peer = peers; peer < peers + PEERS; peer++) {
        *peer = (Peer){0};
        peer->fd = rig_conn_open(&peer->conn, all[0], &OPS);
        peer->conn.shares_memory = true;
    }
    return 0;
}

static int tear_down(void **state) {
    (void)state;
    for (Peer *peer = peers; peer < peers + PEERS; peer++) {
        (void)close(peer->fd);
        conn_done(&peer->conn);
    }
    workers_free(all);
    conn_set_pending_total_max(SIZE_MAX);
    return memory_share_taken(SHARE_LARGE_INPUT) || memory_share_taken(SHARE_UNREAD) ? -1 : 0;
}

static void pass_ms(uint64_t ms) {
    ahead_ns += ms * NS_PER_MS;
    for (unsigned i = 0; i < 4 * WORKERS; i++)
        worker_turn(all[i % WORKERS], false);
}

/* As far as its socket takes it. */
static void send_up_to(Peer *peer, size_t total) {
    enum { PART_BYTES = 32 * 1024 };
    for (unsigned i = 0; i < TURNS; i++) {
        const size_t left = total - peer->sent;
        const ssize_t n =
            send(peer->fd, zeros, left < PART_BYTES ? left : PART_BYTES, MSG_NOSIGNAL);
        peer->sent += n > 0 ? (size_t)n : 0;
        worker_turn(peer->conn.home, false);
    }
}

static void a_large_message_waits_until_the_whole_of_it_fits(void **state) {
    (void)state;
    for (Peer *peer = peers; peer < peers + PEERS; peer++)
        send_up_to(peer, MESSAGE_BYTES - 1);
    assert_int_equal(memory_share_taken(SHARE_LARGE_INPUT), 2 * MESSAGE_BYTES);
    assert_true(conn_is_paused(&peers[2].conn) && conn_is_paused(&peers[3].conn));
    assert_true(peers[2].conn.kept.cap < MESSAGE_BYTES / 8);

    send_up_to(&peers[0], MESSAGE_BYTES);
    assert_true(!conn_is_paused(&peers[2].conn) && conn_is_paused(&peers[3].conn));
    conn_close(&peers[1].conn, CONN_END_OURS);
    send_up_to(&peers[3], MESSAGE_BYTES);
    send_up_to(&peers[2], MESSAGE_BYTES);
    assert_int_equal(peers[0].messages + peers[2].messages + peers[3].messages, 3);
    assert_int_equal(memory_share_taken(SHARE_LARGE_INPUT), 0);
}

static void what_is_only_announced_keeps_nobody_waiting(void **state) {
    (void)state;
    for (Peer *peer = peers; peer < peers + PEERS - 1; peer++) {
        send_up_to(peer, 100);
        send_up_to(peer, 200);
    }
    send_up_to(&peers[PEERS - 1], MESSAGE_BYTES);
    assert_int_equal(peers[PEERS - 1].messages, 1);
}

static void a_peer_that_stalls_is_closed_only_when_others_wait(void **state) {
    (void)state;
    send_up_to(&peers[0], MESSAGE_BYTES / 16);
    send_up_to(&peers[1], MESSAGE_BYTES / 16);
    pass_ms(60 * 1000);
    assert_false(peers[0].is_closed || peers[1].is_closed);
    send_up_to(&peers[1], MESSAGE_BYTES / 2);
    send_up_to(&peers[2], MESSAGE_BYTES);
    pass_ms(20);
    assert_true(peers[0].is_closed && !peers[1].is_closed);
    send_up_to(&peers[2], MESSAGE_BYTES);
    assert_int_equal(peers[2].messages, 1);
}

static void move_to_second_worker(Peer *peer) {
    (void)close(peer->fd);
    conn_done(&peer->conn);
    *peer = (Peer){0};
    peer->fd = rig_conn_open(&peer->conn, all[1], &OPS);
    peer->conn.shares_memory = true;
}

/* Three peers stall on the first worker, and then the share shrinks to two messages. */
static void stall_beyond_the_share(void) {
    move_to_second_worker(&peers[3]);
    set_free(16 * MIB);
    for (Peer *peer = peers; peer < peers + 3; peer++)
        send_up_to(peer, MESSAGE_BYTES / 16);
    set_free(8 * MIB);
    send_up_to(&peers[3], MESSAGE_BYTES);
    assert_true(conn_is_paused(&peers[3].conn));
}

static void a_peer_that_stalls_is_closed_when_another_worker_waits(void **state) {
    (void)state;
    stall_beyond_the_share();
    pass_ms(5000);
    assert_false(peers[0].is_closed);
    pass_ms(6000);
    assert_true(peers[0].is_closed);
    pass_ms(20);
    send_up_to(&peers[3], MESSAGE_BYTES);
    assert_int_equal(peers[3].messages, 1);
}

static void nobody_is_closed_for_a_peer_that_has_left_the_line(void **state) {
    (void)state;
    stall_beyond_the_share();
    conn_close(&peers[3].conn, CONN_END_OURS);
    pass_ms(1);
    pass_ms(60 * 1000);
    assert_false(peers[0].is_closed || peers[1].is_closed || peers[2].is_closed);
}

/* Other workers hold the whole share, so each message of these two overdraws it. */
static void a_busy_worker_takes_turns_with_one_that_waits(void **state) {
    (void)state;
    move_to_second_worker(&peers[3]);
    memory_share_take(SHARE_LARGE_INPUT, 2 * MIB);
    send_up_to(&peers[0], MESSAGE_BYTES / 2);
    send_up_to(&peers[3], MESSAGE_BYTES);
    pass_ms(1);
    send_up_to(&peers[1], MESSAGE_BYTES / 2);
    assert_true(conn_is_paused(&peers[3].conn) && conn_is_paused(&peers[1].conn));

    send_up_to(&peers[0], MESSAGE_BYTES);
    send_up_to(&peers[2], MESSAGE_BYTES / 2);
    pass_ms(20);
    send_up_to(&peers[3], MESSAGE_BYTES);
    const unsigned messages = peers[3].messages;
    pass_ms(20);
    send_up_to(&peers[1], MESSAGE_BYTES);
    send_up_to(&peers[2], MESSAGE_BYTES);
    memory_share_give(SHARE_LARGE_INPUT, 2 * MIB);
    assert_int_equal(messages, 1);
    assert_int_equal(peers[0].messages + peers[1].messages + peers[2].messages, 3);
}

static void large_messages_wait_while_streams_hold_much(void **state) {
    (void)state;
    memory_share_take(SHARE_HELD, 2 * MIB);
    send_up_to(&peers[0], MESSAGE_BYTES);
    assert_true(conn_is_paused(&peers[0].conn));
    memory_share_give(SHARE_HELD, 2 * MIB);
    pass_ms(20);
    send_up_to(&peers[0], MESSAGE_BYTES);
    assert_int_equal(peers[0].messages, 1);
}

static void unread_output_takes_no_more_than_is_free(void **state) {
    (void)state;
    conn_set_pending_total_max(16 * MIB);
    set_free(100 * MIB);
    for (unsigned i = 0; i < 12; i++)
        conn_append(&peers[0].conn, slice_from(zeros, sizeof zeros));
    pass_ms(1);
    assert_false(peers[0].is_closed);
    set_free(6 * MIB);
    pass_ms(1);
    assert_true(peers[0].is_closed);
    assert_int_equal(peers[0].end, CONN_END_PENDING_BYTES);
}

static void much_output_closes_nobody_while_memory_is_ample(void **state) {
    (void)state;
    conn_set_pending_total_max(16 * MIB);
    set_free(40 * MIB);
    for (unsigned i = 0; i < 24; i++)
        conn_append(&peers[0].conn, slice_from(zeros, sizeof zeros));
    pass_ms(1);
    assert_false(peers[0].is_closed);
    set_free(30 * MIB);
    pass_ms(1);
    assert_true(peers[0].is_closed);
}

static void on_accept(Listener *listener, int fd) {
    (void)listener;
    assert_int_equal(conn_open(&accepted.conn, all[0], fd, &OPS), OK);
    accepted.conn.shares_memory = true;
    accepted.conn.write_deadline_ns = NS_PER_S;
}

/* Returns the size of the accepted socket's buffer. */
static size_t connect_by_tcp(void) {
    Listener *listener;
    int size = MIB, small = 4096;
    socklen_t len = sizeof size;

    accepted = (Peer){.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    assert_int_equal(listener_open(all[0], "127.0.0.1", 0, on_accept, NULL, &listener), OK);
    const struct sockaddr_in address = {.sin_family = AF_INET,
                                        .sin_port = htons(listener_port(listener)),
                                        .sin_addr = {htonl(INADDR_LOOPBACK)}};
    assert_int_equal(setsockopt(accepted.fd, SOL_SOCKET, SO_RCVBUF, &small, len), 0);
    assert_int_equal(connect(accepted.fd, (const void *)&address, sizeof address), 0);
    while (!conn_is_open(&accepted.conn))
        worker_turn(all[0], true);
    listener_close(listener);
    assert_int_equal(setsockopt(accepted.conn.watch.fd, SOL_SOCKET, SO_SNDBUF, &size, len), 0);
    assert_int_equal(getsockopt(accepted.conn.watch.fd, SOL_SOCKET, SO_SNDBUF, &size, &len), 0);
    return (size_t)size;
}

static void append_zeros(size_t bytes) {
    for (size_t at = 0; at < bytes; at += 1024)
        conn_append(&accepted.conn, slice_from(zeros, 1024));
}

static void a_socket_takes_little_and_its_reader_is_no_slower_for_that(void **state) {
    (void)state;
    const size_t buffer_bytes = connect_by_tcp();
    int queued = 0;

    append_zeros(buffer_bytes / 4 * 3);
    accepted.conn.pending_max = 1024;
    pass_ms(1);
    assert_int_equal(ioctl(accepted.conn.watch.fd, SIOCOUTQ, &queued), 0);
    assert_true(queued < 200 * 1024 && accepted.conn.pending_bytes > 0);
    pass_ms(5000);
    assert_false(accepted.is_closed);

    accepted.conn.pending_max = 0;
    append_zeros(buffer_bytes);
    pass_ms(5000);
    assert_true(accepted.is_closed);
    assert_int_equal(accepted.end, CONN_END_WRITE_DEADLINE);
    (void)close(accepted.fd);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_large_message_waits_until_the_whole_of_it_fits),
        TEST(what_is_only_announced_keeps_nobody_waiting),
        TEST(a_peer_that_stalls_is_closed_only_when_others_wait),
        TEST(a_peer_that_stalls_is_closed_when_another_worker_waits),
        TEST(nobody_is_closed_for_a_peer_that_has_left_the_line),
        TEST(a_busy_worker_takes_turns_with_one_that_waits),
        TEST(large_messages_wait_while_streams_hold_much),
        TEST(unread_output_takes_no_more_than_is_free),
        TEST(much_output_closes_nobody_while_memory_is_ample),
        TEST(a_socket_takes_little_and_its_reader_is_no_slower_for_that),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
