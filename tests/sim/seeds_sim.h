/* The seeds that a test runs: "[first_seed [seeds]]" on its command line. One alone tells what it
 * does. */
#pragma once

#include <stddef.h>
#include <stdint.h>

typedef bool SeedRun(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size);

/* Without a command line, `count` seeds run from 1 on. FEW_SEEDS in the environment leaves a tenth
 * of them. */
void seeds_read(int argc, char **argv, uint64_t count);
uint64_t seeds_count(void);
/* Fails the test that it is called from when one of the seeds fails; some more are run then. */
void seeds_check(SeedRun *run);
