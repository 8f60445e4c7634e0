/* Messages with very many receivers, and many clients with many subscriptions, take several turns.
 * The tests count deliveries, writes and subscriptions, so the speed of the machine does not
 * matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <cmocka.h>

#include "bus/bus.h"
#include "front/client/listener_rig.h"

enum {
    SUBS = 4000,
    MESSAGES = 100,
    DELIVERIES = SUBS * MESSAGES,
    DELIVERIES_PER_TURN = 140000,
    CROWD = 200,
    WRITES_PER_TURN = 100,
    PEERS_MAX = 1024,
};

static ListenerRig rig;
static Peer *peers[PEERS_MAX], *spares[PEERS_MAX];
static size_t peer_count, spare_count;
static Buf lines;

/* The listener hands a connection to the worker that has the fewest, so the others get spares. */
static Peer *peer_on(unsigned worker) {
    for (;;) {
        ClientsStats before, after;
        clients_stats(rig.all[worker]->clients, &before);
        Peer *peer = peer_open(&rig, NULL);
        peer_send(peer, "CONNECT {\"verbose\":false}\r\n");
        peer_expect_before_pong(peer, "");
        clients_stats(rig.all[worker]->clients, &after);
        if (after.open > before.open)
            return peers[peer_count++] = peer;
        spares[spare_count++] = peer;
    }
}

static void close_peers(size_t from) {
    while (peer_count > from)
        peer_close(peers[--peer_count]);
}

static int set_up(void **state) {
    rig_prepare(&rig);
    rig_open(&rig);
    return 0;
}

static int tear_down(void **state) {
    close_peers(0);
    while (spare_count > 0)
        peer_close(spares[--spare_count]);
    rig_close(&rig);
    buf_done(&lines);
    return 0;
}

/* No worker has a turn meanwhile. */
static void send_at_once(Peer *peer, Slice bytes) {
    assert_int_equal(send(peer->fd, bytes.ptr, bytes.len, 0), bytes.len);
}

static Peer *subscriber_on(unsigned worker) {
    Peer *peer = peer_on(worker);
    buf_clear(&lines);
    for (unsigned i = 0; i < SUBS; i++)
        buf_printf(&lines, "SUB wide %u\r\n", i);
    peer_send(peer, buf_text(&lines));
    peer_expect_before_pong(peer, "");
    return peer;
}

static void publish_at_once(Peer *peer, unsigned count) {
    buf_clear(&lines);
    for (unsigned i = 0; i < count; i++)
        buf_printf(&lines, "PUB wide 3\r\n%03u\r\n", i);
    send_at_once(peer, buf_slice(&lines));
}

static void turn(unsigned worker) {
    uint64_t before = rig_stats(&rig).out_msgs;
    worker_turn(rig.all[worker], false);
    assert_in_range(rig_stats(&rig).out_msgs - before, 0, DELIVERIES_PER_TURN);
}

/* Worker 1 is much quicker than worker 0. */
static void deliver_all(Peer *subscriber) {
    for (unsigned round = 0; rig_stats(&rig).out_msgs < DELIVERIES; round++) {
        assert_in_range(round, 0, 1000);
        for (unsigned i = 0; i < 20; i++)
            turn(1);
        turn(0);
        peer_pump(subscriber);
    }
}

static void expect_in_order(Peer *subscriber) {
    Slice rest = peer_take_until_pong(subscriber), line;
    for (unsigned i = 0; i < DELIVERIES; i++) {
        assert_true(slice_cut(&rest, '\n', &line) && slice_cut(&rest, '\n', &line));
        assert_int_equal(strtoul(line.ptr, NULL, 10), i / SUBS);
    }
    assert_true(slice_equal(rest, LIT("PONG\r\n")));
}

static void publish_and_close_on(unsigned worker) {
    Peer *subscriber = subscriber_on(0);
    publish_at_once(peer_on(worker), MESSAGES);
    close_peers(1);
    deliver_all(subscriber);
    expect_in_order(subscriber);
}

static void the_messages_of_one_read_take_several_turns(void **state) {
    publish_and_close_on(0);
}

static void another_worker_gets_them_no_faster_than_it_delivers(void **state) {
    publish_and_close_on(1);
}

/* The first PONG draws a reset, and the server cannot write the second. */
static void a_publisher_that_closes_without_reading_loses_nothing(void **state) {
    Peer *subscriber = subscriber_on(0), *publisher = peer_on(0);
    buf_clear(&lines);
    for (unsigned i = 0; i < MESSAGES; i++)
        buf_printf(&lines, "PING\r\nPUB wide 3\r\n%03u\r\n", i);
    send_at_once(publisher, buf_slice(&lines));
    close_peers(1);
    deliver_all(subscriber);
    expect_in_order(subscriber);
    RIG_UNTIL(&rig, rig_stats(&rig).open == spare_count + 1);
}

static void the_messages_of_many_publishers_take_several_turns(void **state) {
    Peer *subscriber = subscriber_on(0);
    for (unsigned i = 0; i < MESSAGES; i++)
        (void)peer_on(0);
    for (unsigned i = 0; i < MESSAGES; i++)
        publish_at_once(peers[1 + i], 1);
    deliver_all(subscriber);
}

static void others_are_served_while_a_publisher_waits_for_a_worker(void **state) {
    Peer *subscriber = subscriber_on(0), *publisher = peer_on(1), *other = peer_on(1);
    publish_at_once(publisher, MESSAGES);
    for (unsigned i = 0; i < MESSAGES; i++) {
        send_at_once(publisher, LIT("PING\r\n")); /* more input does not let it go on */
        turn(1);
    }
    send_at_once(other, LIT("PUB a 0\r\n\r\nPUB b 0\r\n\r\nPING\r\n"));
    turn(1);
    peer_pump(other);
    assert_string_equal(buf_text(&other->got), "PONG\r\n");
    peer_pump(publisher);
    assert_int_equal(publisher->got.len, 0);
    deliver_all(subscriber);
}

static size_t peers_with_input(size_t count) {
    size_t with = 0;
    char byte;
    for (size_t i = 0; i < count; i++)
        with += recv(peers[i]->fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) == 1;
    return with;
}

/* Returns a publisher. */
static Peer *open_crowd(void) {
    for (unsigned i = 0; i < CROWD; i++) {
        peer_send(peer_on(0), "SUB wide 1\r\n");
        peer_expect_before_pong(peers[i], "");
    }
    return peer_on(0);
}

static void a_crowd_is_written_to_in_several_turns_and_others_go_first(void **state) {
    Peer *publisher = open_crowd();
    send_at_once(publisher, LIT("PUB wide 1\r\na\r\nPING\r\n"));
    for (; publisher->got.len == 0; peer_pump(publisher))
        turn(0);
    assert_in_range(peers_with_input(CROWD), 1, WRITES_PER_TURN);
    send_at_once(publisher, LIT("PUB wide 1\r\nb\r\n"));
    for (unsigned i = 0; i < CROWD; i++)
        peer_expect(peers[i], "MSG wide 1 1\r\na\r\nMSG wide 1 1\r\nb\r\n");
}

static void a_crowd_with_much_pending_is_written_to_sooner(void **state) {
    enum { SIZE = 1000000 };
    Peer *publisher = open_crowd();
    buf_printf(&lines, "PUB wide %d\r\n%*s", SIZE, SIZE, "");
    peer_send_bytes(publisher, buf_slice(&lines), lines.len);
    send_at_once(publisher, LIT("\r\n"));
    while (rig_stats(&rig).out_msgs == 0)
        turn(0);
    assert_in_range(peers_with_input(CROWD), WRITES_PER_TURN + 1, CROWD);
}

/* Else its publishers would stall, and it would reach max_pending without being slow. */
static void a_congested_connection_does_not_wait_for_its_crowd(void **state) {
    enum { SIZE = 20000 };
    rig_close(&rig);
    rig_prepare(&rig);
    rig.options.max_pending = SIZE + SIZE / 2;
    rig_open(&rig);
    Peer *publisher = open_crowd(), *last = peers[CROWD - 1];
    peer_send(last, "SUB own 2\r\n");
    peer_expect_before_pong(last, "");
    buf_printf(&lines, "PUB wide 1\r\na\r\nPUB own %d\r\n%*s\r\n", SIZE, SIZE, "");
    send_at_once(publisher, buf_slice(&lines));
    while (rig_stats(&rig).out_msgs <= CROWD)
        turn(0);
    peer_pump(last);
    assert_true(slice_starts_with(buf_slice(&last->got), LIT("MSG wide 1 1\r\na\r\nMSG own 2 ")));
}

static void the_last_of_a_burst_reaches_all_of_a_crowd(void **state) {
    enum { BURST = 700 };
    publish_at_once(open_crowd(), BURST);
    for (unsigned i = 0; i < CROWD; i++)
        RIG_UNTIL(&rig, (peer_pump(peers[i]),
                         slice_ends_with(buf_slice(&peers[i]->got), LIT("699\r\n"))));
}

static uint64_t subs_on_worker(void) {
    BusStats stats;
    bus_stats(rig.all[0]->bus, &stats);
    return stats.subscriptions;
}

static void change_in_steps_to(uint64_t wanted) {
    const uint64_t end = rig_deadline();
    for (uint64_t before; (before = subs_on_worker()) != wanted;) {
        rig_step(&rig);
        rig_check_deadline(end, "subscriptions as wanted", __FILE__, __LINE__);
        assert_in_range(llabs((long long)(subs_on_worker() - before)), 0, 2100);
    }
}

static void many_clients_subscribe_and_close_in_several_turns(void **state) {
    enum { CLIENTS = 40, EACH = 500 };
    const uint64_t few = subs_on_worker();
    for (unsigned i = 0; i < CLIENTS; i++)
        (void)peer_on(0);
    for (unsigned i = 0; i < CLIENTS; i++) {
        buf_clear(&lines);
        for (unsigned k = 0; k < EACH; k++)
            buf_printf(&lines, k % 50 ? "SUB s.%u %u\r\n" : "SUB s.%u q %u\r\n", k, k);
        send_at_once(peers[i], buf_slice(&lines));
    }
    change_in_steps_to(few + (uint64_t)CLIENTS * EACH);
    close_peers(0);
    change_in_steps_to(few);
}

enum { POOL = 100, SUBS_IN_POOL = 40 };

/* Returns when the server has seen all of them close. */
static void close_pool(void) {
    const uint64_t end = rig_deadline(), staying = rig_stats(&rig).open - POOL;
    close_peers(peer_count - POOL);
    while (rig_stats(&rig).open > staying) {
        turn(0);
        rig_check_deadline(end, "all have closed", __FILE__, __LINE__);
    }
}

static void open_pool(const char *queue) {
    buf_clear(&lines);
    for (unsigned k = 0; k < SUBS_IN_POOL; k++)
        buf_printf(&lines, "SUB s.%u %s %u\r\n", k, queue, k);
    for (unsigned i = 0; i < POOL; i++) {
        Peer *peer = peer_on(0);
        peer_send(peer, buf_text(&lines));
        peer_expect_before_pong(peer, "");
    }
}

/* Until they have gone, other servers send messages to them, and those are lost. */
static void queue_members_of_clients_that_close_together_go_at_once(void **state) {
    const uint64_t few = subs_on_worker();
    open_pool("q");
    close_pool();
    assert_int_equal(subs_on_worker(), few);
}

static size_t publish_here(Slice subject) {
    const Message message = {.subject = subject};
    return bus_publish(bus_account(rig.all[0]->bus, 0), subject, &message, NULL);
}

static void very_many_queue_members_go_in_several_turns_and_others_get_their_share(void **state) {
    enum { CLIENTS = 40, EACH = 500, MOST_PER_TURN = 6000 };
    Peer *staying = peer_on(0);
    peer_send(staying, "SUB s.0 q 1\r\n");
    peer_expect_before_pong(staying, "");
    const uint64_t few = subs_on_worker(), end = rig_deadline();
    for (unsigned k = 0; k < EACH; k++)
        buf_printf(&lines, "SUB s.%u q %u\r\n", k, k);
    for (unsigned i = 0; i < CLIENTS; i++) {
        Peer *peer = peer_on(0);
        peer_send(peer, buf_text(&lines));
        peer_expect_before_pong(peer, "");
    }
    close_peers(1);
    for (uint64_t before; (before = subs_on_worker()) > few;) {
        rig_step(&rig);
        rig_check_deadline(end, "all have left", __FILE__, __LINE__);
        assert_in_range(before - subs_on_worker(), 0, MOST_PER_TURN);
        if (rig_stats(&rig).open > spare_count + 1)
            continue;
        const uint64_t sent = rig_stats(&rig).out_msgs;
        assert_int_equal(publish_here(LIT("s.0")), 1);
        assert_int_equal(rig_stats(&rig).out_msgs, sent + 1);
    }
}

/* A flood of messages can keep it behind for as long as it lasts. */
static void
clients_with_few_subscriptions_leave_in_few_turns_though_a_worker_is_behind(void **state) {
    enum { TURNS = 20 };
    Peer *subscriber = peer_on(1);
    peer_send(subscriber, "SUB flood 1\r\n");
    peer_expect_before_pong(subscriber, "");
    const uint64_t few = subs_on_worker();
    open_pool("");
    Bus *bus = rig.all[0]->bus;
    const Message message = {.subject = LIT("flood")};
    while (!bus_has_worker_behind(bus))
        assert_int_equal(bus_publish(bus_account(bus, 0), message.subject, &message, NULL), 1);
    close_pool();
    for (unsigned i = 0; i < TURNS; i++)
        turn(0);
    assert_int_equal(subs_on_worker(), few);
}

static void a_client_subscribes_no_faster_than_other_workers_learn_of_it(void **state) {
    enum { MANY = 12000 };
    Peer *peer = peer_on(0);
    const uint64_t few = subs_on_worker();
    for (unsigned i = 0; i < MANY; i++)
        buf_printf(&lines, "SUB s %u\r\n", i);
    Slice rest = buf_slice(&lines);
    for (unsigned i = 0; i < 100; i++) {
        ssize_t sent = send(peer->fd, rest.ptr, rest.len, MSG_DONTWAIT);
        rest = slice_from_at(rest, sent > 0 ? (size_t)sent : 0);
        turn(0);
    }
    assert_in_range(subs_on_worker() - few, 1, MANY / 2);
    peer_send_bytes(peer, rest, rest.len);
    change_in_steps_to(few + MANY);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(the_messages_of_one_read_take_several_turns),
        TEST(another_worker_gets_them_no_faster_than_it_delivers),
        TEST(a_publisher_that_closes_without_reading_loses_nothing),
        TEST(the_messages_of_many_publishers_take_several_turns),
        TEST(others_are_served_while_a_publisher_waits_for_a_worker),
        TEST(a_crowd_is_written_to_in_several_turns_and_others_go_first),
        TEST(a_crowd_with_much_pending_is_written_to_sooner),
        TEST(a_congested_connection_does_not_wait_for_its_crowd),
        TEST(the_last_of_a_burst_reaches_all_of_a_crowd),
        TEST(many_clients_subscribe_and_close_in_several_turns),
        TEST(queue_members_of_clients_that_close_together_go_at_once),
        TEST(very_many_queue_members_go_in_several_turns_and_others_get_their_share),
        TEST(clients_with_few_subscriptions_leave_in_few_turns_though_a_worker_is_behind),
        TEST(a_client_subscribes_no_faster_than_other_workers_learn_of_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
