/* Other servers at the bus: what they get, once, and what of them others are told. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/vec.h"
#include "bus/bus.h"

enum { WORKERS = 2, ROUNDS = 400 };

typedef struct Peer {
    Port port;
    unsigned received, last_queues;
    char last_to[32], last_subject[32], queues[64];
    bool is_unwilling;
    Slice origin, cluster;
    uint64_t rtt_ns;
} Peer;

typedef struct Fixture {
    Worker **all;
    Bus *buses[WORKERS];
    Peer clients[WORKERS][2], leafs[2], peers[2], gateways[3]; /* servers on worker 1 */
} Fixture;

static void copy_text(char *out, size_t size, Slice from) {
    (void)snprintf(out, size, "%.*s", SLICE_ARG(from));
}

static void on_deliver(Port *base, Sub *sub, const Message *message) {
    Peer *peer = (Peer *)base;
    (void)sub;
    (void)message;
    peer->received++;
}

static void on_forward(Port *base, const Forwarding *forwarding) {
    Peer *peer = (Peer *)base;
    Buf queues = {0};
    peer->received++;
    peer->last_queues = (unsigned)forwarding->queue_count;
    for (size_t i = 0; i < forwarding->queue_count; i++)
        buf_printf(&queues, "%.*s ", SLICE_ARG(forwarding->queues[i]));
    copy_text(peer->queues, sizeof peer->queues, buf_slice(&queues));
    copy_text(peer->last_to, sizeof peer->last_to, forwarding->to);
    copy_text(peer->last_subject, sizeof peer->last_subject, forwarding->message->subject);
    buf_done(&queues);
}

static const char *on_objection(Port *base, Slice to, const Message *message, const Port *from) {
    (void)to;
    (void)message;
    return ((Peer *)base)->is_unwilling ? "denied" : from == base ? "" : NULL;
}

static const char *on_objection_of_peer(Port *base, Slice to, const Message *message,
                                        const Port *from) {
    (void)base;
    (void)to;
    (void)message;
    return from && from->ops->kind == PORT_PEER ? "" : NULL;
}

static Slice origin_of(const Port *base) {
    return ((const Peer *)base)->origin;
}

static const PortOps client_ops = {.kind = PORT_CLIENT, .deliver = on_deliver};
static const PortOps leaf_ops = {
    .kind = PORT_LEAF, .forward = on_forward, .objection = on_objection, .origin = origin_of};
static const PortOps peer_ops = {.kind = PORT_PEER,
                                 .forward = on_forward,
                                 .objection = on_objection_of_peer,
                                 .origin = origin_of};

static Slice cluster_of(const Port *base, uint64_t *out_rtt_ns) {
    *out_rtt_ns = ((const Peer *)base)->rtt_ns;
    return ((const Peer *)base)->cluster;
}

static const PortOps gateway_ops = {.kind = PORT_PEER,
                                    .forward = on_forward,
                                    .objection = on_objection_of_peer,
                                    .gateway = cluster_of};

static int set_up(void **state) {
    static const Slice names[] = {{"$G", 2}, {"$SYS", 4}};
    Fixture *fixture = mem_zalloc(sizeof *fixture);
    assert_int_equal(workers_new(WORKERS, &fixture->all), OK);
    for (unsigned i = 0; i < WORKERS; i++) {
        rand_init(&fixture->all[i]->rand, 5 + i);
        fixture->buses[i] = bus_new(fixture->all[i], names, 2);
        for (unsigned k = 0; k < 2; k++)
            fixture->clients[i][k].port = (Port){.ops = &client_ops, .home = fixture->all[i]};
    }
    for (unsigned k = 0; k < 2; k++) {
        fixture->leafs[k].port = (Port){.ops = &leaf_ops, .home = fixture->all[1], .no_echo = true};
        fixture->peers[k].port = (Port){.ops = &peer_ops, .home = fixture->all[1]};
    }
    for (unsigned k = 0; k < 3; k++) /* 0 and 1 are in the nearer cluster, though 1 is slow */
        fixture->gateways[k] = (Peer){.port = {.ops = &gateway_ops, .home = fixture->all[1]},
                                      .cluster = k < 2 ? LIT("near") : LIT("far"),
                                      .rtt_ns = (uint64_t[]){10, 90, 50}[k]};
    *state = fixture;
    return 0;
}

static int tear_down(void **state) {
    Fixture *fixture = *state;
    workers_drain(fixture->all);
    for (unsigned i = 0; i < WORKERS; i++)
        bus_free(fixture->buses[i]);
    workers_free(fixture->all);
    mem_free(fixture);
    return 0;
}

static void settle(Fixture *fixture) {
    for (int round = 0; round < 4; round++)
        for (unsigned i = 0; i < WORKERS; i++)
            worker_turn(fixture->all[i], false);
}

static Account *account_of(Fixture *fixture, unsigned worker) {
    return bus_account(fixture->buses[worker], 0);
}

static Sub *subscribe(Fixture *fixture, Peer *peer, const char *subject, const char *queue) {
    Account *account = bus_account(peer->port.home->bus, 0);
    (void)fixture;
    return sub_add(account, &peer->port, slice_of_text(subject), slice_of_text(queue), LIT("1"),
                   false);
}

static size_t publish(Fixture *fixture, unsigned worker, const char *subject) {
    Message message = {.subject = slice_of_text(subject), .payload = LIT("x")};
    size_t receivers = bus_publish(account_of(fixture, worker), message.subject, &message,
                                   &fixture->clients[worker][0].port);
    settle(fixture);
    return receivers;
}

static void a_message_goes_to_another_server_once(void **state) {
    Fixture *fixture = *state;
    Peer *leaf = &fixture->leafs[0];
    (void)subscribe(fixture, leaf, "a.*", "");
    (void)subscribe(fixture, leaf, "a.>", "");
    (void)subscribe(fixture, leaf, "a.b", "");
    (void)sub_add_group(account_of(fixture, 1), &leaf->port, LIT("a.b"), LIT("q"), (Slice){0}, 2);
    (void)sub_add_group(account_of(fixture, 1), &leaf->port, LIT("*.b"), LIT("r"), (Slice){0}, 1);
    settle(fixture);
    for (unsigned worker = 0; worker < WORKERS; worker++) {
        leaf->received = 0;
        assert_true(publish(fixture, worker, "a.b") > 0);
        assert_int_equal(leaf->received, 1);
        assert_int_equal(leaf->last_queues, 2);
        assert_non_null(strstr(leaf->queues, "q "));
        assert_non_null(strstr(leaf->queues, "r "));
        assert_string_equal(leaf->last_to, "a.b");
    }
}

static void a_group_has_its_members_here_before_those_elsewhere(void **state) {
    Fixture *fixture = *state;
    Peer *leaf = &fixture->leafs[0], *near = &fixture->clients[0][1];
    (void)sub_add_group(account_of(fixture, 1), &leaf->port, LIT("a"), LIT("q"), (Slice){0}, 100);
    Sub *sub = subscribe(fixture, near, "a", "q");
    settle(fixture);
    for (unsigned i = 0; i < ROUNDS; i++)
        assert_int_equal(publish(fixture, i % WORKERS, "a"), 1);
    assert_int_equal(near->received, ROUNDS);
    assert_int_equal(leaf->received, 0);
    sub_remove(sub);
    settle(fixture);
    for (unsigned i = 0; i < ROUNDS; i++)
        assert_int_equal(publish(fixture, i % WORKERS, "a"), 1);
    assert_int_equal(leaf->received, ROUNDS);
}

static Sub *add_members(Fixture *fixture, Peer *server, Slice origin) {
    return sub_add_group(account_of(fixture, 1), &server->port, LIT("a"), LIT("q"), origin, 1);
}

static void a_group_prefers_its_cluster_then_leafnodes_then_the_nearest_cluster(void **state) {
    Fixture *fixture = *state;
    Peer *gateways = fixture->gateways;
    const struct {
        Peer *server;
        Slice origin;
    } order[] = {{&fixture->peers[0], {0}},
                 {&fixture->leafs[0], {0}},
                 {&gateways[1], {0}},
                 {&gateways[0], LIT("its leafnodes")},
                 {&gateways[2], {0}}};
    enum { COUNT = sizeof order / sizeof order[0] };
    Sub *subs[COUNT];
    for (size_t i = COUNT; i-- > 0;)
        subs[i] = add_members(fixture, order[i].server, order[i].origin);
    for (size_t i = 0; i < COUNT; i++) {
        settle(fixture);
        for (unsigned k = 0; k < ROUNDS; k++)
            assert_int_equal(publish(fixture, k % WORKERS, "a"), 1);
        for (size_t k = 0; k < COUNT; k++)
            assert_int_equal(order[k].server->received, k <= i ? ROUNDS : 0);
        sub_remove(subs[i]);
    }
}

static void the_servers_of_the_nearest_cluster_share_a_group(void **state) {
    Fixture *fixture = *state;
    for (unsigned k = 0; k < 3; k++)
        (void)add_members(fixture, &fixture->gateways[k], (Slice){0});
    settle(fixture);
    for (unsigned i = 0; i < ROUNDS; i++)
        (void)publish(fixture, i % WORKERS, "a");
    assert_int_equal(fixture->gateways[0].received + fixture->gateways[1].received, ROUNDS);
    assert_in_range(fixture->gateways[0].received, ROUNDS * 40 / 100, ROUNDS * 60 / 100);
}

static void a_message_whose_member_has_left_is_rerouted_to_another_cluster(void **state) {
    Fixture *fixture = *state;
    const Message message = {.subject = LIT("a"), .payload = LIT("x")};
    (void)add_members(fixture, &fixture->gateways[0], LIT("its leafnodes"));
    (void)add_members(fixture, &fixture->gateways[2], (Slice){0});
    (void)bus_publish_directed(account_of(fixture, 1), message.subject, &message,
                               &fixture->peers[0].port, &LIT("q"), 1);
    settle(fixture);
    assert_int_equal(fixture->gateways[0].received, 0);
    assert_int_equal(fixture->gateways[2].received, 1);
    assert_string_equal(fixture->gateways[2].queues, "q ");
}

static void servers_share_a_group_by_their_members(void **state) {
    Fixture *fixture = *state;
    Sub *many = sub_add_group(account_of(fixture, 1), &fixture->leafs[0].port, LIT("a"), LIT("q"),
                              (Slice){0}, 1);
    (void)sub_add_group(account_of(fixture, 1), &fixture->leafs[1].port, LIT("a"), LIT("q"),
                        (Slice){0}, 1);
    sub_set_members(many, 3);
    settle(fixture);
    for (unsigned worker = 0; worker < WORKERS; worker++) {
        fixture->leafs[0].received = fixture->leafs[1].received = 0;
        for (unsigned i = 0; i < ROUNDS; i++)
            (void)publish(fixture, worker, "a");
        assert_int_equal(fixture->leafs[0].received + fixture->leafs[1].received, ROUNDS);
        assert_in_range(fixture->leafs[0].received, ROUNDS * 65 / 100, ROUNDS * 85 / 100);
    }
    fixture->leafs[0].received = fixture->leafs[1].received = 0;
    fixture->leafs[0].is_unwilling = true; /* then the other has all */
    for (unsigned i = 0; i < ROUNDS; i++)
        (void)publish(fixture, 1, "a");
    assert_int_equal(fixture->leafs[0].received, 0);
    assert_int_equal(fixture->leafs[1].received, ROUNDS);
}

static void what_another_server_sends_goes_to_the_groups_it_names(void **state) {
    Fixture *fixture = *state;
    Peer *leaf = &fixture->leafs[0], *member = &fixture->clients[0][0],
         *plain = &fixture->clients[1][0];
    const Slice q = LIT("q"), other = LIT("other");
    Message message = {.subject = LIT("a"), .payload = LIT("x")};
    (void)subscribe(fixture, member, "a", "q");
    (void)subscribe(fixture, plain, "a", "");
    (void)subscribe(fixture, leaf, "a", "");
    settle(fixture);
    static const struct {
        unsigned queues, want;
    } cases[] = {{0, 0}, {1, 1}};
    for (size_t i = 0; i < 2; i++) {
        member->received = plain->received = 0;
        (void)bus_publish_directed(account_of(fixture, 1), message.subject, &message, &leaf->port,
                                   &q, cases[i].queues);
        settle(fixture);
        assert_int_equal(member->received, cases[i].want);
        assert_int_equal(plain->received, 1);
    }
    (void)bus_publish_directed(account_of(fixture, 1), message.subject, &message, &leaf->port,
                               &other, 1);
    settle(fixture);
    assert_int_equal(member->received, 1);
    assert_int_equal(leaf->received, 0); /* its own */
}

static void who_may_have_nothing_is_no_receiver(void **state) {
    Fixture *fixture = *state;
    fixture->leafs[0].is_unwilling = true;
    (void)subscribe(fixture, &fixture->leafs[0], "a", "");
    settle(fixture);
    assert_int_equal(publish(fixture, 1, "a"), 0);
    assert_int_equal(fixture->leafs[0].received, 0);
}

/* Members are on both workers and both other servers of the cluster. */
static void members_of_a_group_weigh_the_same_in_the_whole_cluster(void **state) {
    Fixture *fixture = *state;
    Account *account = account_of(fixture, 1);
    Peer *members[] = {&fixture->clients[0][0], &fixture->clients[1][0], &fixture->peers[0],
                       &fixture->peers[1]};
    const unsigned weights[] = {1, 2, 3, 4}, rounds = 4000;
    (void)subscribe(fixture, members[0], "a", "q");
    (void)subscribe(fixture, members[1], "a", "q");
    (void)subscribe(fixture, members[1], "*", "q");
    (void)sub_add_group(account, &members[2]->port, LIT("a"), LIT("q"), (Slice){0}, 3);
    (void)sub_add_group(account, &members[3]->port, LIT("a"), LIT("q"), (Slice){0}, 1);
    (void)sub_add_group(account, &members[3]->port, LIT(">"), LIT("q"), (Slice){0}, 3);
    (void)sub_add_group(account, &fixture->leafs[0].port, LIT("a"), LIT("q"), (Slice){0}, 50);
    (void)sub_add_group(account, &members[2]->port, LIT("a"), LIT("q"), LIT("leafs"), 50);
    settle(fixture);
    for (unsigned worker = 0; worker < WORKERS; worker++) {
        for (unsigned i = 0; i < 4; i++)
            members[i]->received = 0;
        for (unsigned i = 0; i < rounds; i++)
            assert_int_equal(publish(fixture, worker, "a"), 1);
        for (unsigned i = 0; i < 4; i++)
            assert_in_range(members[i]->received, rounds * (weights[i] * 100 - 30) / 1000,
                            rounds * (weights[i] * 100 + 30) / 1000);
    }
    assert_int_equal(fixture->leafs[0].received, 0);
}

static void what_came_from_a_peer_goes_to_no_other(void **state) {
    Fixture *fixture = *state;
    const Slice q = LIT("q");
    Peer *from = &fixture->peers[0], *other = &fixture->peers[1], *leaf = &fixture->leafs[0],
         *here = &fixture->clients[1][0], *there = &fixture->clients[0][0];
    Message message = {.subject = LIT("a"), .payload = LIT("x")};
    Mapping *mapping;
    MappingDest dest = {LIT("elsewhere"), 100, {0}};
    assert_int_equal(mapping_new(LIT("a"), &dest, 1, (Slice){0}, NULL, &mapping), OK);
    account_set_mappings(account_of(fixture, 1), &mapping, 1); /* was applied where it came in */
    (void)subscribe(fixture, other, "a", "");
    (void)subscribe(fixture, leaf, "a", "");
    (void)sub_add_group(account_of(fixture, 1), &other->port, LIT("a"), q, (Slice){0}, 1000);
    (void)subscribe(fixture, here, "a", "q");
    (void)subscribe(fixture, there, "a", "q");
    settle(fixture);
    for (unsigned i = 0; i < ROUNDS; i++) {
        (void)bus_publish_directed(account_of(fixture, 1), message.subject, &message, &from->port,
                                   &q, 1);
        settle(fixture);
    }
    assert_int_equal(other->received, 0);
    assert_int_equal(leaf->received, ROUNDS);
    assert_int_equal(here->received + there->received, ROUNDS);
    assert_in_range(here->received, ROUNDS * 4 / 10, ROUNDS * 6 / 10);
}

/* Leafnodes of one cluster at several servers: they have told each other. */
static void what_a_cluster_of_leafnodes_sent_does_not_go_back_by_a_peer(void **state) {
    Fixture *fixture = *state;
    Account *account = account_of(fixture, 1);
    Peer *leaf = &fixture->leafs[0], *peer = &fixture->peers[0];
    Message message = {.subject = LIT("a"), .payload = LIT("x")};
    leaf->origin = LIT("L");
    Sub *same = sub_add(account, &peer->port, LIT("a"), (Slice){0}, LIT("L"), false);
    (void)sub_add_group(account, &peer->port, LIT("a"), LIT("q"), LIT("L"), 1);
    (void)bus_publish_directed(account, message.subject, &message, &leaf->port, &LIT("q"), 1);
    assert_int_equal(peer->received, 0);
    (void)sub_add(account, &peer->port, LIT("a"), (Slice){0}, LIT("M"), false);
    (void)bus_publish_directed(account, message.subject, &message, &leaf->port, &LIT("q"), 1);
    assert_int_equal(peer->received, 1);
    assert_int_equal(peer->last_queues, 0);
    sub_remove(same);
    assert_int_equal(publish(fixture, 1, "a"), 2);
    assert_int_equal(peer->received, 2);
    assert_string_equal(peer->queues, "q ");
}

typedef struct Told {
    InterestTap tap;
    unsigned count, server_count;
    char subject[32], queue[32];
    uint64_t before, after;
} Told;

static void on_changed(InterestTap *tap, Slice subject, Slice queue, uint64_t before,
                       uint64_t after) {
    Told *told = CONTAINER_OF(tap, Told, tap);
    told->count++;
    copy_text(told->subject, sizeof told->subject, subject);
    copy_text(told->queue, sizeof told->queue, queue);
    told->before = before;
    told->after = after;
}

static void on_server_changed(InterestTap *tap, const Sub *sub, uint32_t before, uint32_t after) {
    Told *told = CONTAINER_OF(tap, Told, tap);
    on_changed(tap, sub_subject(sub), queue_name(sub_queue(sub)), before, after);
    told->server_count++;
}

static void assert_told(const Told *told, unsigned count, const char *subject, const char *queue,
                        uint64_t before, uint64_t after) {
    assert_int_equal(told->count, count);
    assert_string_equal(told->subject, subject);
    assert_string_equal(told->queue, queue);
    assert_int_equal(told->before, before);
    assert_int_equal(told->after, after);
}

static void the_tap_hears_of_all_workers_and_mappings_and_apart_of_servers(void **state) {
    Fixture *fixture = *state;
    Account *account = account_of(fixture, 1);
    Told told = {.tap = {.changed = on_changed}};
    Told all = {.tap = {.changed = on_changed, .server_changed = on_server_changed}};
    account_add_tap(account, &told.tap);
    account_add_tap(account, &all.tap);
    Sub *own = subscribe(fixture, &fixture->clients[1][0], "a.b", "");
    assert_told(&told, 1, "a.b", "", 0, 1);
    Sub *far = subscribe(fixture, &fixture->clients[0][0], "a.b", "");
    settle(fixture);
    assert_told(&told, 2, "a.b", "", 1, 2);
    Sub *leaf = subscribe(fixture, &fixture->leafs[0], "a.b", "");
    assert_int_equal(told.count, 2);
    assert_told(&all, 3, "a.b", "", 0, 1);
    assert_int_equal(account_interest(account, LIT("a.b"), (Slice){0}), 2);
    sub_remove(leaf);
    assert_told(&all, 4, "a.b", "", 1, 0);
    leaf = sub_add_group(account, &fixture->leafs[0].port, LIT("a.b"), LIT("q"), (Slice){0}, 4);
    assert_told(&all, 5, "a.b", "q", 0, 4);
    sub_set_members(leaf, 2);
    assert_told(&all, 6, "a.b", "q", 4, 2);
    sub_remove(leaf);
    assert_told(&all, 7, "a.b", "q", 2, 0);
    assert_int_equal(all.server_count, 5);
    sub_remove(own);
    assert_told(&told, 3, "a.b", "", 2, 1);
    sub_remove(far);
    settle(fixture);
    assert_told(&told, 4, "a.b", "", 1, 0);
    Sub *queued = subscribe(fixture, &fixture->clients[0][0], "c", "q");
    settle(fixture);
    assert_told(&told, 5, "c", "q", 0, 1);
    sub_remove(queued);

    Mapping *mapping;
    MappingDest dest = {LIT("z"), 100};
    assert_int_equal(mapping_new(LIT("m"), &dest, 1, (Slice){0}, NULL, &mapping), OK);
    settle(fixture);
    account_set_mappings(account, &mapping, 1);
    assert_told(&told, 7, "m", "", 0, 1);
    assert_int_equal(account_interest(account, LIT("m"), (Slice){0}), 1);
    account_set_mappings(account, NULL, 0);
    assert_told(&told, 8, "m", "", 1, 0);
    account_remove_tap(account, &told.tap);
    account_remove_tap(account, &all.tap);
    (void)subscribe(fixture, &fixture->clients[1][0], "d", "");
    assert_int_equal(told.count, 8);
    assert_int_equal(all.count, 8 + all.server_count);
}

static void add_count(void *cookie, Slice subject, Slice queue, uint64_t count) {
    buf_printf(cookie, "%.*s/%.*s=%llu ", SLICE_ARG(subject), SLICE_ARG(queue),
               (unsigned long long)count);
}

static void all_interest_is_listed_once(void **state) {
    Fixture *fixture = *state;
    Buf list = {0};
    (void)subscribe(fixture, &fixture->clients[0][0], "a", "");
    (void)subscribe(fixture, &fixture->clients[1][0], "a", "");
    (void)subscribe(fixture, &fixture->clients[1][0], "b.>", "q");
    (void)subscribe(fixture, &fixture->clients[0][1], "c.*", "");
    settle(fixture);
    for (uint32_t at = 0;
         !account_each_interest_part(account_of(fixture, 1), &at, add_count, &list);)
        ;
    const char *text = buf_text(&list);
    assert_non_null(strstr(text, "a/=2 "));
    assert_non_null(strstr(text, "b.>/q=1 "));
    assert_non_null(strstr(text, "c.*/=1 "));
    assert_int_equal(list.len, strlen("a/=2 b.>/q=1 c.*/=1 "));
    buf_done(&list);
}

static void count_one(void *cookie, Sub *sub) {
    assert_true(sub_is_of_server(sub));
    ++*(unsigned *)cookie;
}

static void servers_and_clients_come_and_go_in_any_order(void **state) {
    enum { STEPS = 3000, SUBS = 12 };
    Fixture *fixture = *state;
    Account *account = account_of(fixture, 1);
    Sub *subs[SUBS] = {0}; /* the first half of other servers */
    Rand rand;
    rand_init(&rand, 7);
    for (unsigned step = 0; step < STEPS; step++) {
        unsigned at = (unsigned)rand_below(&rand, SUBS), servers = 0, clients = 0, found = 0;
        Peer *peer = at < SUBS / 2 ? &fixture->peers[at % 2] : &fixture->clients[1][at % 2];
        if (subs[at])
            sub_remove(subs[at]);
        subs[at] = subs[at] ? NULL : subscribe(fixture, peer, "a", "");
        for (unsigned i = 0; i < SUBS; i++)
            *(i < SUBS / 2 ? &servers : &clients) += subs[i] != NULL;
        account_each_server_sub(account, LIT("a"), (Slice){0}, count_one, &found);
        assert_int_equal(found, servers);
        assert_int_equal(account_interest(account, LIT("a"), (Slice){0}), clients);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_message_goes_to_another_server_once),
        TEST(a_group_has_its_members_here_before_those_elsewhere),
        TEST(a_group_prefers_its_cluster_then_leafnodes_then_the_nearest_cluster),
        TEST(the_servers_of_the_nearest_cluster_share_a_group),
        TEST(a_message_whose_member_has_left_is_rerouted_to_another_cluster),
        TEST(servers_share_a_group_by_their_members),
        TEST(what_another_server_sends_goes_to_the_groups_it_names),
        TEST(who_may_have_nothing_is_no_receiver),
        TEST(members_of_a_group_weigh_the_same_in_the_whole_cluster),
        TEST(what_came_from_a_peer_goes_to_no_other),
        TEST(what_a_cluster_of_leafnodes_sent_does_not_go_back_by_a_peer),
        TEST(the_tap_hears_of_all_workers_and_mappings_and_apart_of_servers),
        TEST(all_interest_is_listed_once),
        TEST(servers_and_clients_come_and_go_in_any_order),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
