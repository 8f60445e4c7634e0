#include "mutants.h"
#include "stream/consumer/consumer_set.h"

#define consumer_set_apply(set, record, call, replies, is_recovery)                                \
    (is_mutant(FORGET_TOLD) && (set) != stream->serving                                            \
         ? (void)0                                                                                 \
         : consumer_set_apply(set, record, call, replies, is_recovery))
#include "stream/lifecycle/stream_apply.c"
