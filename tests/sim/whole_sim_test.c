/* Everything that the streams of one server have, under random operations and faults.
 *
 *     whole_sim_test [first_seed [seeds [careful]]]
 *
 * A single seed tells what it does; careful: everything is looked at after each operation, which
 * finds where it began when the other run finds it late (but takes another course). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "seeds_sim.h"
#include "whole_sim.h"

enum { SEEDS = 500, SEEDS_WITH_FRAMES = 100, SEEDS_PER_OFFLINE_STREAM = 2000 };

static uint64_t framed, offline;

static bool run_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    bool is_good = whole_seed(seed, is_telling, out_problem, problem_size);
    framed += whole.framed;
    offline += whole.offline;
    return is_good;
}

static void streams_are_what_was_acknowledged(void **state) {
    (void)state;
    seeds_check(run_seed);
    print_message("framed %llu\n", (unsigned long long)framed);
    assert_true(framed > 0 || seeds_count() < SEEDS_WITH_FRAMES);
    print_message("offline %llu\n", (unsigned long long)offline);
    assert_true(offline <= seeds_count() / SEEDS_PER_OFFLINE_STREAM || seeds_count() == 1);
}

/* In this seed, one disk fault fails both the next segment and a commit. */
static void a_recovered_log_accepts_publishes_at_once(void **state) {
    (void)state;
    char problem[512] = "";
    if (!whole_seed(4503, false, problem, sizeof problem))
        fail_msg("%s", problem);
}

/* In this seed, the block of a message that is due leaves the cache after each turn. */
static void a_message_expires_although_its_index_block_is_evicted(void **state) {
    (void)state;
    char problem[512] = "";
    if (!whole_seed(15719, false, problem, sizeof problem))
        fail_msg("%s", problem);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(streams_are_what_was_acknowledged),
        cmocka_unit_test(a_recovered_log_accepts_publishes_at_once),
        cmocka_unit_test(a_message_expires_although_its_index_block_is_evicted),
    };
    seeds_read(argc, argv, SEEDS);
    whole.is_careful = argc > 3;
    return cmocka_run_group_tests(tests, NULL, NULL);
}
