#include "io/clock.h"
#include "space_mutants.h"

/* Each pause is long over. */
static uint64_t racing_clock_ns(void) {
    static uint64_t now_ns;
    return now_ns += (uint64_t)3600 * NS_PER_S;
}

#define clock_mono_ns() (space_mutation == LEND_WITHOUT_PAUSE ? racing_clock_ns() : clock_mono_ns())
#include "store/log/log_lend.c"
