#include "jetstream/stream/stream_write.h"
#include "mutants.h"

#define stream_store_and_notify(...)                                                               \
    (mutant_strikes(HALF_BATCH) ? (void)0 : stream_store_and_notify(__VA_ARGS__))
#include "jetstream/stream/batch/stream_batch_apply.c"
