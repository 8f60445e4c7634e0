/* Whole clusters under one seed: see README.md.
 *
 *     cluster_sim_test scenarios [seeds of each] | mutations [part of a name]
 *     cluster_sim_test [scenario] first [count [step]]  one seed alone tells what it does */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_healing.h"
#include "cluster_links.h"
#include "cluster_mutants.h"
#include "cluster_sim.h"

enum { MUTANT_SEEDS = 500, SCENARIO_SEEDS = 5, PROBLEM_BYTES = 512 };

static const ClusterScenario random_run = {"", cluster_run_random};
static const ClusterScenario *const scenario_lists[] = {
    cluster_scenarios,          cluster_loss_scenarios,         cluster_operator_scenarios,
    cluster_rot_scenarios,      cluster_state_scenarios,        cluster_consumer_scenarios,
    cluster_account_scenarios,  cluster_clock_scenarios,        cluster_read_scenarios,
    cluster_disk_scenarios,     cluster_pair_scenarios,         cluster_erase_scenarios,
    cluster_txn_scenarios,      cluster_stale_scenarios,        cluster_last_copy_scenarios,
    cluster_host_scenarios,     cluster_region_scenarios,       cluster_read_replica_scenarios,
    cluster_dedup_scenarios,    cluster_wide_scenarios,         cluster_restart_scenarios,
    cluster_return_scenarios,   cluster_handoff_scenarios,      cluster_healing_scenarios,
    cluster_object_scenarios,   cluster_failover_scenarios,     cluster_sync_scenarios,
    cluster_delivery_scenarios, cluster_link_scenarios,         cluster_expiry_scenarios,
    cluster_redis_scenarios,    cluster_redis_waiter_scenarios, NULL};

/* Returns how many failed. */
static unsigned run_seeds(const ClusterScenario *scenario, uint64_t first, uint64_t count,
                          uint64_t step, bool is_telling) {
    char problem[PROBLEM_BYTES];
    unsigned failed = 0;
    for (uint64_t seed = first; seed < first + count * step; seed += step) {
        if (cluster_seed(scenario->run, seed, is_telling, problem, sizeof problem))
            continue;
        (void)fprintf(stderr, "cluster_sim_test %s %" PRIu64 ": %s\n", scenario->name, seed,
                      problem);
        failed++;
    }
    return failed;
}

static const ClusterScenario *find_scenario(const char *name) {
    for (const ClusterScenario *const *list = scenario_lists; *list; list++)
        for (const ClusterScenario *one = *list; one->name; one++)
            if (strcmp(one->name, name) == 0)
                return one;
    (void)fprintf(stderr, "no such scenario: %s\n", name);
    exit(EXIT_FAILURE);
}

static bool do_scenarios_hold(uint64_t seeds) {
    unsigned failed = 0;
    for (const ClusterScenario *const *list = scenario_lists; *list; list++)
        for (const ClusterScenario *one = *list; one->name; one++)
            failed += run_seeds(one, 1, seeds, 1, false);
    return failed == 0;
}

/* By a seed that passes without it. */
static bool is_caught(ClusterMutation mutation) {
    const ClusterMutant *mutant = &cluster_mutants[mutation];
    ClusterRun *run = mutant->scenario ? find_scenario(mutant->scenario)->run : cluster_run_random;
    char problem[PROBLEM_BYTES], other[PROBLEM_BYTES];
    for (uint64_t seed = 1; seed <= MUTANT_SEEDS; seed++) {
        cluster_mutation = mutation;
        bool has_passed = cluster_seed(run, seed, false, problem, sizeof problem);
        cluster_mutation = CLUSTER_UNCHANGED;
        if (!has_passed && cluster_seed(run, seed, false, other, sizeof other)) {
            (void)printf("%-48s seed %" PRIu64 ": %s\n", mutant->name, seed, problem);
            return true;
        }
    }
    (void)printf("missed: %s\n", mutant->name);
    return false;
}

static bool are_mutations_caught(const char *part) {
    unsigned missed = 0;
    for (ClusterMutation one = CLUSTER_UNCHANGED + 1; one < CLUSTER_MUTATIONS; one++)
        missed += strstr(cluster_mutants[one].name, part) && !is_caught(one);
    return missed == 0;
}

int main(int argc, char **argv) {
    if (argc == 1 || strcmp(argv[1], "scenarios") == 0)
        return !do_scenarios_hold(argc > 2 ? strtoull(argv[2], NULL, 10) : SCENARIO_SEEDS);
    if (strcmp(argv[1], "mutations") == 0)
        return !are_mutations_caught(argc > 2 ? argv[2] : "");
    const ClusterScenario *scenario = isdigit(argv[1][0]) ? &random_run : find_scenario(*++argv);
    uint64_t numbers[] = {1, 1, 1};
    for (unsigned i = 0; i < 3 && argv[i + 1]; i++)
        numbers[i] = strtoull(argv[i + 1], NULL, 10);
    unsigned failed = run_seeds(scenario, numbers[0], numbers[1], numbers[2], numbers[1] == 1);
    (void)printf("%" PRIu64 " seeds, %u failed\n", numbers[1], failed);
    return failed != 0;
}
