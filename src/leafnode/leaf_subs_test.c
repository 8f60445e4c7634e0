/* Very many subscriptions of a leafnode come and go in steps. The test plays the other servers. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "leafnode/leaf_private.h"

enum { SUBS = 20000, MOST_PER_TURN = 2100, TURNS_MAX = 10000 };

static Worker **all;
static const bool shares_jetstream[2];
static const LeafFacts facts = {.account_count = 2,
                                .ping_max = 1000,
                                .account_shares_jetstream = shares_jetstream,
                                .system_account = 1,
                                .max_control_line = 4096,
                                .max_pending = 1 << 24,
                                .write_deadline_ns = (uint64_t)3600 * NS_PER_S,
                                .ping_interval_ns = (uint64_t)3600 * NS_PER_S};
static int many, watcher; /* sockets */
static Buf told;          /* to the watcher */

static int connect_leaf(uint64_t id) {
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends), 0);
    LeafAdmission *admission = mem_alloc(sizeof *admission);
    *admission = (LeafAdmission){.arena = arena_new_small(),
                                 .fd = ends[0],
                                 .id = id,
                                 .compression.mode = COMPRESSION_OFF,
                                 .user_limits = leaf_user_limits(NULL),
                                 .info = LIT("INFO {}\r\n")};
    assert_int_equal(
        leaf_rules_make(&facts, 0, (Slice){0}, &(LeafRuleParts){0}, NULL, &admission->rules), OK);
    leaf_open_admitted(all[0]->leafnodes, admission);
    return ends[1];
}

static uint64_t subs_in_bus(void) {
    BusStats stats;
    bus_stats(all[0]->bus, &stats);
    return stats.subscriptions;
}

static void turn(void) {
    uint64_t before = subs_in_bus();
    worker_turn(all[0], false);
    uint64_t after = subs_in_bus();
    assert_in_range(after > before ? after - before : before - after, 0, MOST_PER_TURN);
    for (ssize_t n; (n = recv(watcher, buf_reserve(&told, 65536), 65536, 0)) > 0;)
        told.len += (size_t)n;
}

static size_t lines_told(Slice begin) {
    size_t count = 0;
    for (Slice rest = buf_slice(&told), line; slice_cut(&rest, '\n', &line);)
        count += slice_starts_with(line, begin);
    return count;
}

static int set_up(void **state) {
    static const Slice names[] = {LIT("$G"), LIT("$SYS")};
    assert_int_equal(workers_new(1, &all), OK);
    (void)bus_new(all[0], names, 2);
    all[0]->leafnodes = leafnodes_new(all[0], &facts);
    all[0]->leafnodes->is_ending = true; /* there is no main worker to tell */
    many = connect_leaf(1);
    watcher = connect_leaf(2);
    return 0;
}

static int tear_down(void **state) {
    leafnodes_free(all[0]->leafnodes);
    bus_free(all[0]->bus);
    workers_free(all);
    buf_done(&told);
    return close(watcher);
}

static void subscribe_and_close(void) {
    Buf lines = {0};
    for (unsigned i = 0; i < SUBS; i++)
        buf_printf(&lines, i % 2 ? "LS+ s.%u\r\n" : "LS+ s.%u q 1\r\n", i);
    Slice rest = buf_slice(&lines);
    for (unsigned i = 0; i < TURNS_MAX && subs_in_bus() < SUBS; i++) {
        ssize_t sent = send(many, rest.ptr, rest.len, 0);
        rest = slice_from_at(rest, sent > 0 ? (size_t)sent : 0);
        turn();
    }
    assert_int_equal(lines_told(LIT("LS+ s.")), SUBS);
    (void)close(many);
    buf_done(&lines);
}

static void other_leafnodes_hear_of_each_that_comes_and_goes(void **state) {
    subscribe_and_close();
    for (unsigned i = 0; i < TURNS_MAX && subs_in_bus() > 0; i++)
        turn();
    assert_int_equal(lines_told(LIT("LS- s.")), SUBS);
}

static void those_that_are_left_get_nothing_and_the_server_may_stop(void **state) {
    Account *account = bus_account(all[0]->bus, 0);
    Buf subject = {0};
    subscribe_and_close();
    for (unsigned i = 0; i < TURNS_MAX && subs_in_bus() > SUBS / 2; i++)
        turn();
    for (unsigned i = 0; i < 100; i++) {
        buf_clear(&subject);
        buf_printf(&subject, "s.%u", i);
        const Message message = {.subject = buf_slice(&subject)};
        assert_int_equal(bus_publish(account, message.subject, &message, NULL), 0);
    }
    buf_done(&subject);
}

/* Until they have gone, its queue members take their share of messages, which is lost. */
static void few_go_at_once_however_much_the_turn_has_done(void **state) {
    enum { FEW = 100 };
    Buf lines = {0};
    for (unsigned i = 0; i < FEW; i++)
        buf_printf(&lines, "LS+ s.%u q 1\r\n", i);
    assert_int_equal(send(many, lines.ptr, lines.len, 0), lines.len);
    buf_done(&lines);
    turn();
    assert_int_equal(subs_in_bus(), FEW);
    worker_spend(all[0], WORKER_BUDGET);
    leaf_close(all[0]->leafnodes->accounts[0]->leafs.at[0], "Kicked", NULL);
    assert_int_equal(subs_in_bus(), 0);
    (void)close(many);
}

static void those_of_a_leafnode_that_has_closed_go_while_its_last_input_waits(void **state) {
    static const Slice member = LIT("LS+ s q 1\r\n"), last = LIT("LS+ last\r\n");
    Account *account = bus_account(all[0]->bus, 0);
    const Message message = {.subject = LIT("s")};
    assert_int_equal(send(many, member.ptr, member.len, 0), member.len);
    turn();
    Conn *conn = &all[0]->leafnodes->accounts[0]->leafs.at[0]->conn;
    conn_pause_reading(conn, PAUSE_CONGESTION);
    assert_int_equal(send(many, last.ptr, last.len, 0), last.len);
    (void)close(many);
    assert_int_equal(bus_publish(account, message.subject, &message, NULL), 1);
    turn();
    assert_int_equal(bus_publish(account, message.subject, &message, NULL), 0);
    conn_resume_reading(conn, PAUSE_CONGESTION);
    turn();
    assert_int_equal(lines_told(LIT("LS+ last")), 1);
}

static void deliver_nothing(Port *port, Sub *sub, const Message *message) {
}

static Port client;
static Sub *subs[SUBS]; /* of client; NULL: none */

/* Odd numbers subscribe to patterns. */
static void subscribe(unsigned i) {
    char subject[32];
    (void)snprintf(subject, sizeof subject, i % 2 ? "s.%u.*" : "s.%u.x", i);
    subs[i] = sub_add(bus_account(all[0]->bus, 0), &client, slice_of_text(subject), (Slice){0},
                      LIT("1"), false);
}

/* The watcher connects anew, and wants requests. */
static void connect_to_much_interest(void) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = deliver_nothing};
    static const Slice wish = LIT("LS+ help\r\n");
    client = (Port){.ops = &ops, .home = all[0]};
    (void)close(watcher);
    (void)close(many);
    turn();
    for (unsigned i = 0; i < SUBS; i++)
        subscribe(i);
    watcher = connect_leaf(3);
    assert_int_equal(send(watcher, wish.ptr, wish.len, 0), wish.len);
    buf_clear(&told);
    turn();
    assert_in_range(lines_told(LIT("LS+ s.")), 1, SUBS / 4);
}

/* nats-server counts a subject that it is told twice as two, and passes that count on. */
static void expect_each_told_once_and_ahead_of_requests(void) {
    bool is_known[SUBS] = {false};
    for (unsigned i = 0; i < 100; i++)
        turn();
    for (Slice rest = buf_slice(&told), line; slice_cut(&rest, '\n', &line);) {
        if (slice_starts_with(line, LIT("LS+ s."))) {
            assert_false(is_known[strtoul(line.ptr + 6, NULL, 10)]);
            is_known[strtoul(line.ptr + 6, NULL, 10)] = true;
        } else if (slice_starts_with(line, LIT("LS- s."))) {
            is_known[strtoul(line.ptr + 6, NULL, 10)] = false;
        } else if (slice_starts_with(line, LIT("LMSG help s."))) {
            assert_true(is_known[strtoul(line.ptr + 12, NULL, 10)]);
        }
    }
    for (unsigned i = 0; i < SUBS; i++)
        assert_int_equal(is_known[i], subs[i] != NULL);
}

static void a_new_leafnode_knows_an_inbox_before_it_gets_the_request(void **state) {
    enum { REQUESTS = 1000 };
    char reply[32];
    connect_to_much_interest();
    for (unsigned i = 0; i < REQUESTS; i++) {
        (void)snprintf(reply, sizeof reply, "s.%u.x", i / 2);
        const Message message = {.subject = LIT("help"), .reply = slice_of_text(reply)};
        assert_int_equal(bus_publish(sub_account(subs[0]), message.subject, &message, NULL), 1);
    }
    expect_each_told_once_and_ahead_of_requests();
    assert_int_equal(lines_told(LIT("LMSG help s.")), REQUESTS);
}

static void interest_may_change_while_a_new_leafnode_is_told(void **state) {
    connect_to_much_interest();
    for (unsigned step = 0; step < 3000; step++) {
        unsigned i = (unsigned)rand_below(&all[0]->rand, 1000);
        if (subs[i]) {
            sub_remove(subs[i]);
            subs[i] = NULL;
        } else {
            subscribe(i);
        }
        if (step % 200 == 0)
            turn();
    }
    expect_each_told_once_and_ahead_of_requests();
}

static void a_new_leafnode_may_close_and_the_server_stop_while_it_is_told(void **state) {
    connect_to_much_interest();
    (void)close(watcher);
    turn();
    turn();
    watcher = connect_leaf(4);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(other_leafnodes_hear_of_each_that_comes_and_goes),
        TEST(those_that_are_left_get_nothing_and_the_server_may_stop),
        TEST(few_go_at_once_however_much_the_turn_has_done),
        TEST(those_of_a_leafnode_that_has_closed_go_while_its_last_input_waits),
        TEST(a_new_leafnode_knows_an_inbox_before_it_gets_the_request),
        TEST(interest_may_change_while_a_new_leafnode_is_told),
        TEST(a_new_leafnode_may_close_and_the_server_stop_while_it_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
