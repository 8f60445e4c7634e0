/* A replicated group under one seed: clients, faults, and servers that come and go. */
#pragma once

#include <stddef.h>
#include <stdint.h>

/* False: *out_problem says what went wrong. */
bool consensus_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size);
/* This runs three or five voters, of which one at a time loses its last entries. */
bool consensus_restart_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size);

/* Runs in which a rule of the log, read loosely, loses or falsifies something, or stands still. */
typedef struct ConsensusScenario {
    const char *name;
    void (*run)(void);
} ConsensusScenario;
extern const ConsensusScenario consensus_scenarios[];
extern const size_t consensus_scenario_count;
bool consensus_scenario(const ConsensusScenario *scenario, uint64_t seed, char *out_problem,
                        size_t problem_size);
