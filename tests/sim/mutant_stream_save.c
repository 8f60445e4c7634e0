#include "mutants.h"
#include "stream/write/lease_ops.h"
#include "stream/write/schedule/schedules.h"

static Status load_schedules(Stream *stream, Slice bytes) {
    return is_mutant(FORGET_SCHEDULES) ? OK : schedules_load(stream, bytes);
}

static Status load_leases(Stream *stream, Slice bytes) {
    return is_mutant(FORGET_LEASES) ? OK : leases_load(stream, bytes);
}

#define schedules_load load_schedules
#define leases_load    load_leases
#include "stream/lifecycle/stream_save.c"
