/* Runs of the simulated cluster: random ones, and scenarios. */
#pragma once

#include "cluster_ledger.h"

typedef void ClusterRun(void);

/* In a process of its own, so that a server that crashes or loops fails one seed. False:
 * *out_problem says what is wrong. */
bool cluster_seed(ClusterRun *run, uint64_t seed, bool is_telling, char *out_problem,
                  size_t problem_size);

void cluster_run_random(void);
/* Only those random runs that have S3 clients beside the clients of streams. */
void cluster_run_with_objects(void);
/* Only those that have Redis clients beside the clients of streams. */
void cluster_run_with_redis(void);
/* One kind of random run: cluster_operator.h. */
void cluster_run_operator(void);
/* Another: all servers but one lose their stores, at any moment. */
void cluster_run_sudden_rescue(void);
/* Another: one server loses acknowledged writes while the only other that has them is away. */
void cluster_run_majority_failure(void);
/* Another: the clients of cluster_object_clients.h, under the faults that lose nothing. */
void cluster_run_objects(void);
/* This run adds versioning and lifecycle rules. */
void cluster_run_versions(void);
/* Another: the clients of cluster_database.h, under the faults that lose nothing. */
void cluster_run_redis(void);
/* Another: planned and forced failovers between two regions (cluster_failover.h). */
void cluster_run_failovers(void);

typedef struct ClusterScenario {
    const char *name;
    ClusterRun *run;
} ClusterScenario;
/* The last one of each has no name. */
extern const ClusterScenario cluster_scenarios[], cluster_loss_scenarios[], cluster_rot_scenarios[],
    cluster_state_scenarios[], cluster_consumer_scenarios[], cluster_account_scenarios[],
    cluster_clock_scenarios[], cluster_read_scenarios[], cluster_disk_scenarios[],
    cluster_pair_scenarios[], cluster_erase_scenarios[], cluster_stale_scenarios[];
extern const ClusterScenario cluster_delivery_scenarios[];
extern const ClusterScenario cluster_handoff_scenarios[];
extern const ClusterScenario cluster_dedup_scenarios[], cluster_object_scenarios[];
extern const ClusterScenario cluster_operator_scenarios[], cluster_last_copy_scenarios[],
    cluster_host_scenarios[];
extern const ClusterScenario cluster_region_scenarios[];
extern const ClusterScenario cluster_read_replica_scenarios[];
extern const ClusterScenario cluster_failover_scenarios[];
extern const ClusterScenario cluster_redis_scenarios[];
extern const ClusterScenario cluster_redis_waiter_scenarios[];
extern const ClusterScenario cluster_restart_scenarios[];
extern const ClusterScenario cluster_return_scenarios[];
extern const ClusterScenario cluster_expiry_scenarios[];
extern const ClusterScenario cluster_sync_scenarios[];
extern const ClusterScenario cluster_txn_scenarios[];
extern const ClusterScenario cluster_wide_scenarios[];

/* For runs. A stream that exists. */
Book *cluster_make_book(BookKind kind, unsigned replicas);
Book *cluster_make_jumping_book(unsigned replicas);
/* Heals everything, and judges. */
void cluster_finish(void);
/* All other servers lose their stores, and return after META.RESCUE. */
void cluster_rescue(unsigned survivor, bool is_sudden);
