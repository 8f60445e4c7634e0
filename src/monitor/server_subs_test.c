#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "leafnode/leaf_private.h"
#include "monitor/server_subs.h"

enum { SUBS = 30000, MOST_PER_STEP = 3000, PORTS = 3 };

static void forward(Port *port, const Forwarding *forwarding) {
}

static void write_number(void *cookie, Buf *out, const Sub *sub) {
    ++*(unsigned *)cookie;
    buf_append(out, sub_subject(sub));
}

/* A client has the same id as a peer. */
static void each_connection_gets_its_own_list_in_steps(void **state) {
    static const Slice names[] = {LIT("$G"), LIT("$SYS")};
    static const PortOps peer = {.kind = PORT_PEER, .forward = forward};
    static const PortOps client = {.kind = PORT_CLIENT};
    Worker **all;
    assert_int_equal(workers_new(1, &all), OK);
    Bus *bus = bus_new(all[0], names, 2);
    Port ports[PORTS] = {{&peer, all[0], 1}, {&peer, all[0], 2}, {&client, all[0], 1}};
    char subject[16];
    for (unsigned i = 0; i < SUBS; i++) {
        (void)snprintf(subject, sizeof subject, "%u", i);
        (void)sub_add(bus_account(bus, i % 2), &ports[i % PORTS], slice_of_text(subject),
                      (Slice){0}, (Slice){0}, false);
    }
    unsigned written = 0;
    ServerSubs subs = {.of_peers = true, .write = write_number, .cookie = &written};
    for (bool is_done = false; !is_done; written = 0) {
        is_done = server_subs_collect(&subs, all[0]);
        assert_in_range(written, 0, MOST_PER_STEP);
    }
    for (unsigned port = 0; port < 2; port++) {
        unsigned count = 0;
        for (Slice rest = server_subs_of(&subs, port + 1), item; slice_cut(&rest, ',', &item);
             count++) {
            (void)snprintf(subject, sizeof subject, "%.*s", SLICE_ARG(item));
            assert_int_equal(strtoul(subject, NULL, 10) % PORTS, port);
        }
        assert_int_equal(count, SUBS / PORTS);
    }
    server_subs_clear(&subs);
    bus_free(bus);
    workers_free(all);
}

/* Returns the socket of the other side. */
static int connect_leaf(Leafnodes *leafnodes, size_t account) {
    int ends[2];
    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
    LeafAdmission *admission = mem_alloc(sizeof *admission);
    *admission = (LeafAdmission){.arena = arena_new_small(),
                                 .fd = ends[0],
                                 .id = 10 + account,
                                 .account = account,
                                 .compression.mode = COMPRESSION_OFF,
                                 .user_limits = leaf_user_limits(NULL),
                                 .info = LIT("INFO {}\r\n")};
    assert_int_equal(leaf_rules_make(leafnodes->facts, account, (Slice){0}, &(LeafRuleParts){0},
                                     NULL, &admission->rules),
                     OK);
    leaf_open_admitted(leafnodes, admission);
    return ends[1];
}

static void an_account_that_loses_its_last_leafnode_meanwhile_costs_the_next_nothing(void **state) {
    static const Slice names[] = {LIT("$G"), LIT("$SYS")};
    static const bool shares_jetstream[2];
    static const LeafFacts facts = {
        .account_count = 2, .account_shares_jetstream = shares_jetstream, .system_account = 1};
    static const PortOps leaf = {.kind = PORT_LEAF, .forward = forward};
    Worker **all;
    assert_int_equal(workers_new(1, &all), OK);
    Bus *bus = bus_new(all[0], names, 2);
    Leafnodes *leafnodes = all[0]->leafnodes = leafnodes_new(all[0], &facts);
    leafnodes->is_ending = true; /* there is no main worker to tell */
    const int sockets[] = {connect_leaf(leafnodes, 0), connect_leaf(leafnodes, 1)};
    Port ports[2] = {{&leaf, all[0], 1}, {&leaf, all[0], 2}};
    char subject[16];
    for (unsigned i = 0; i < 2 * SUBS; i++) {
        (void)snprintf(subject, sizeof subject, "%u", i);
        (void)sub_add(bus_account(bus, i % 2), &ports[i % 2], slice_of_text(subject), (Slice){0},
                      (Slice){0}, false);
    }
    unsigned written = 0, listed = 0;
    ServerSubs subs = {.write = write_number, .cookie = &written};
    assert_false(server_subs_collect(&subs, all[0]));
    leaf_close(leafnodes->accounts[0]->leafs.at[0], "Kicked", NULL);
    while (!server_subs_collect(&subs, all[0]))
        ;
    for (Slice rest = server_subs_of(&subs, 2), item; slice_cut(&rest, ',', &item);)
        listed++;
    assert_int_equal(listed, SUBS);
    server_subs_clear(&subs);
    leafnodes_free(leafnodes);
    bus_free(bus);
    workers_free(all);
    (void)close(sockets[0]);
    (void)close(sockets[1]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_connection_gets_its_own_list_in_steps),
        cmocka_unit_test(an_account_that_loses_its_last_leafnode_meanwhile_costs_the_next_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
