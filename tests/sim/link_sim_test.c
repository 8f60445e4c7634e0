/* Simulated links keep what link.h promises. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/assert.h"
#include "link_sim.h"
#include "machine_sim.h"

enum { MACHINES = 3, WORKERS = 2, TYPE = FRAME_LOG_FIRST, NUMBERS = 500 };

/* What each server has heard on lane 1 from each other one. */
static struct {
    Worker **all;
    int ups, downs;
    unsigned next[MACHINES];
} here[MACHINES];

static void on_up(void *cookie, PeerLink *link) {
    here[machine_entered()].ups++;
    if (link_is_control(link))
        assert_ptr_equal(peer_control(link_peer(link)), link);
    (void)cookie;
}

static void on_down(void *cookie, PeerLink *link) {
    (void)cookie, (void)link;
    here[machine_entered()].downs++;
}

static void on_frame(void *cookie, PeerLink *link, FrameType type, Slice body, Shared *owner) {
    (void)cookie, (void)owner;
    unsigned number, *next = &here[machine_entered()].next[peer_index(link_peer(link))];
    assert_int_equal(type, TYPE);
    assert_int_equal(body.len, sizeof number);
    memcpy(&number, body.ptr, sizeof number);
    assert_true(number >= *next); /* in order; gaps where a link broke */
    *next = number + 1;
}

static void begin(unsigned machine) {
    static const LinkHandler handler = {.up = on_up, .frame = on_frame, .down = on_down};
    machine_enter(machine);
    assert_int_equal(workers_new(WORKERS, &here[machine].all), OK);
    link_sim_join(here[machine].all, WORKERS);
    for (unsigned i = 0; i <= WORKERS; i++)
        cluster_handle(here[machine].all[i]->cluster, FRAME_LOG_FIRST, FRAME_LOG_LAST, &handler);
    link_sim_begin();
}

static void end(unsigned machine) {
    machine_enter(machine);
    link_sim_leave();
    workers_free(here[machine].all);
}

static void run_all(Rand *rand) {
    for (unsigned i = 0; i < MACHINES; i++) {
        machine_enter(i);
        while (link_sim_run(rand) && !rand)
            continue;
    }
}

static void say(void *cookie, Peer *peer) {
    PeerLink *link = peer_lane(peer, 1);
    if (link)
        link_send(link, TYPE, &(Slice){cookie, sizeof(unsigned)}, 1, NULL);
}

static void say_to_all(unsigned machine, unsigned number) {
    machine_enter(machine);
    cluster_each_peer(here[machine].all[1 % WORKERS]->cluster, say, &number);
}

static void frames_arrive_in_order_or_not_at_all(void **state) {
    (void)state;
    Rand rand;
    rand_init(&rand, 1);
    for (unsigned i = 0; i < MACHINES; i++)
        begin(i);
    run_all(NULL);
    assert_int_equal(here[0].ups, (MACHINES - 1) * (LINK_LANES + 1));
    for (unsigned n = 0; n < NUMBERS; n++) {
        for (unsigned i = 0; i < MACHINES; i++)
            say_to_all(i, n);
        run_all(&rand);
        if (n % 50 == 7)
            link_sim_break(0, 1);
        link_sim_cut(2, 1, n % 100 > 60);
    }
    link_sim_cut(2, 1, false);
    run_all(NULL);
    for (unsigned i = 0; i < MACHINES; i++)
        say_to_all(i, NUMBERS);
    run_all(NULL);
    for (unsigned i = 0; i < MACHINES * MACHINES; i++)
        assert_true(i / MACHINES == i % MACHINES ||
                    here[i / MACHINES].next[i % MACHINES] == NUMBERS + 1);
    end(2);
    run_all(NULL);
    assert_int_equal(here[0].ups - here[0].downs, (MACHINES - 2) * (LINK_LANES + 1));
    end(0);
    end(1);
}

static void run_at(uint64_t ms) {
    link_sim_set_time(ms);
    run_all(NULL);
}

static void handshakes_and_frames_take_their_time(void **state) {
    memset(here, 0, sizeof here);
    link_sim_set_path(0, 1, (LinkPath){.delay_ms = 10, .bytes_per_ms = 1, .handshake_ms = 50});
    begin(0);
    begin(1);
    assert_true(link_sim_is_connecting());
    run_at(49);
    assert_int_equal(here[1].ups, 0);
    run_at(50);
    say_to_all(0, 0);
    say_to_all(0, 1);
    for (unsigned arrived = 0; arrived < 2; arrived++) {
        uint64_t due_ms = 60 + (arrived + 1) * sizeof(unsigned);
        assert_int_equal(link_sim_next_ms(), due_ms);
        run_at(due_ms - 1);
        assert_int_equal(here[1].next[0], arrived);
        run_at(due_ms);
        assert_int_equal(here[1].next[0], arrived + 1);
    }
    end(0);
    end(1);
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test(frames_arrive_in_order_or_not_at_all),
        cmocka_unit_test(handshakes_and_frames_take_their_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
