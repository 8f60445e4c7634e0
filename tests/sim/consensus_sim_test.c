/* The log of replicated groups: the real engine and the real tail, on a model of the log and of
 * links.
 *
 *     consensus_sim_test [first_seed [seeds]]
 *
 * Then each rule is read loosely, one after the other (consensus_host.h): that must be noticed. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "consensus_sim.h"
#include "consensus_world.h"
#include "seeds_sim.h"

enum {
    SEEDS = 1000,
    SCENARIO_SEEDS = 20,
    CARELESS_SEEDS = 2000,
    SEED_SECONDS_MAX = 20, /* of CPU */
    CAUGHT = 1,
    MISSED = 0,
};

static const char *const names[CARELESSNESSES] = {
    [ANSWER_BEFORE_SYNC] = "answer before the sync",
    [APPLY_BEFORE_COMMIT] = "apply what is only durable",
    [SERVE_BEFORE_FIRST] = "serve before the own first entry is applied",
    [OVERWRITE_SILENTLY] = "overwrite entries without a note",
    [FORGET_VOTES] = "keep no note of votes",
    [FORGET_COMMIT] = "keep no note of the commit before members change",
    [FLOOR_FROM_HEAD] = "take the floor from the log's head",
    [FORGET_OPEN_NOTES] = "let the floor pass what an open note makes void",
    [COPIES_COUNT_SINGLY] = "count each copy of a tail as soon as it is durable",
    [TERM_OF_THE_VOTE] = "take the last vote's term for the last entry's",
    [SNAPSHOT_KEEPS_INDEX] = "install a newer state under the older index",
    [RETURN_AS_THE_SAME] = "come back under the same id with less",
    [PUBLISH_WHILE_GIVING_AWAY] = "publish while the lead is given away",
    [SLEEP_ON] = "wake a quiet group for entries only",
    [IGNORE_DROPPED_BLOCK] = "wait for no absent voter after a dropped block",
    [CAUGHT_UP_AT_A_HEARTBEAT] = "vote freely as soon as a leader is heard",
};

static void replicas_have_what_was_acknowledged(void **state) {
    (void)state;
    seeds_check(consensus_seed);
}

static void a_replica_that_drops_its_last_block_loses_nothing(void **state) {
    (void)state;
    seeds_check(consensus_restart_seed);
}

static void a_read_index_that_arrives_twice_confirms_no_stale_read(void **state) {
    enum { SEED = 88351 };
    char problem[512];
    if (!consensus_seed(SEED, false, problem, sizeof problem))
        fail_msg("%s", problem);
}

static bool scenario_holds(const ConsensusScenario *scenario, bool is_told) {
    char problem[512];
    for (uint64_t seed = 1; seed <= SCENARIO_SEEDS; seed++) {
        if (consensus_scenario(scenario, seed, problem, sizeof problem))
            continue;
        if (is_told)
            print_error("%s, seed %llu: %s\n", scenario->name, (unsigned long long)seed, problem);
        return false;
    }
    return true;
}

static void objections_are_answered(void **state) {
    (void)state;
    unsigned failed = 0;
    for (size_t i = 0; i < consensus_scenario_count; i++)
        failed += !scenario_holds(&consensus_scenarios[i], true);
    assert_int_equal(failed, 0);
}

/* In a process of its own, as asserts end it too. One that never ends is caught as well. */
static int be_careless(Careless how) {
    char problem[512];
    careless = how;
    for (size_t i = 0; i < consensus_scenario_count; i++) {
        if (!scenario_holds(&consensus_scenarios[i], false)) {
            print_message("%-55s %s\n", names[how], consensus_scenarios[i].name);
            return CAUGHT;
        }
    }
    for (uint64_t seed = 1; seed <= CARELESS_SEEDS; seed++) {
        const struct itimerval cpu = {.it_value.tv_sec = SEED_SECONDS_MAX};
        (void)setitimer(ITIMER_PROF, &cpu, NULL);
        if (!(how == IGNORE_DROPPED_BLOCK ? consensus_restart_seed
                                          : consensus_seed)(seed, false, problem, sizeof problem)) {
            print_message("%-55s seed %llu: %s\n", names[how], (unsigned long long)seed, problem);
            return CAUGHT;
        }
    }
    return MISSED;
}

static const int deadly[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGSYS};

static bool is_caught(Careless how) {
    int end = 0;
    (void)fflush(NULL);
    pid_t child = fork();
    if (child == 0) {
        for (size_t i = 0; i < sizeof deadly / sizeof deadly[0]; i++)
            (void)signal(deadly[i], SIG_DFL); /* cmocka would go on with the next test */
        int result = be_careless(how);
        (void)fflush(NULL);
        _exit(result);
    }
    if (child < 0 || waitpid(child, &end, 0) != child)
        return false;
    if (WIFSIGNALED(end))
        print_message("%-55s an assert\n", names[how]);
    return WIFSIGNALED(end) || WEXITSTATUS(end) == CAUGHT;
}

static void carelessness_is_noticed(void **state) {
    (void)state;
    unsigned missed = 0;
    for (unsigned how = CARELESS_NOT + 1; how < CARELESSNESSES; how++) {
        if (is_caught((Careless)how))
            continue;
        print_error("missed: %s\n", names[how]);
        missed++;
    }
    assert_int_equal(missed, 0);
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(replicas_have_what_was_acknowledged),
        cmocka_unit_test(a_replica_that_drops_its_last_block_loses_nothing),
        cmocka_unit_test(a_read_index_that_arrives_twice_confirms_no_stale_read),
        cmocka_unit_test(objections_are_answered),
        cmocka_unit_test(carelessness_is_noticed),
    };
    seeds_read(argc, argv, SEEDS);
    if (argc > 1) /* only seeds */
        return cmocka_run_group_tests_name(
            "seeds", ((const struct CMUnitTest[]){tests[0], tests[1]}), NULL, NULL);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
