#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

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

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_connection_gets_its_own_list_in_steps)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
