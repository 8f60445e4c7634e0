#include "seeds_sim.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { PROBLEMS_MAX = 10 };

static const char *program = "";
static uint64_t first = 1, count;

void seeds_read(int argc, char **argv, uint64_t count_otherwise) {
    const char *slash = strrchr(argv[0], '/');
    program = slash ? slash + 1 : argv[0];
    count = getenv("FEW_SEEDS") ? count_otherwise / 10 : count_otherwise;
    if (argc > 1) {
        first = strtoull(argv[1], NULL, 10);
        count = argc > 2 ? strtoull(argv[2], NULL, 10) : 1;
    }
}

uint64_t seeds_count(void) {
    return count;
}

void seeds_check(SeedRun *run) {
    char problem[512] = "";
    unsigned failed = 0;
    for (uint64_t seed = first; seed < first + count && failed < PROBLEMS_MAX; seed++) {
        if (run(seed, count == 1, problem, sizeof problem))
            continue;
        print_error("seed %llu: %s (again: %s %llu)\n", (unsigned long long)seed, problem, program,
                    (unsigned long long)seed);
        failed++;
    }
    assert_int_equal(failed, 0);
}
