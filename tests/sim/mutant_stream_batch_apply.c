#include "mutants.h"
#include "stream/write/stream_write.h"

#define stream_store_and_notify(...)                                                               \
    (mutant_strikes(HALF_BATCH) ? (void)0 : stream_store_and_notify(__VA_ARGS__))
#include "stream/write/batch/stream_batch_apply.c"
