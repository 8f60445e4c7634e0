#include "mutants.h"
#include "store/log/log.h"

static void drop(Log *log, LogPosition place, uint64_t bytes) {
    if (!mutant_strikes(FORGET_DROP))
        log_drop_dead(log, place, bytes);
}

#define log_drop_dead(log, place, bytes) drop(log, place, bytes)
#include "stream/write/stream_limits.c"
