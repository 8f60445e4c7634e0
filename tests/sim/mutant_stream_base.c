#include "mutants.h"
#include "stream/write/stream_parts.h"

/* The count agrees: a state whose count does not is not used at all. */
#define msg_index_remove(index, seq)                                                               \
    (mutant_strikes(FORGET_DELETED) ? (void)(index)->live-- : msg_index_remove(index, seq))
#define ttl_queue_push(...) (is_mutant(FORGET_TIME_TO_LIVE) ? (void)0 : ttl_queue_push(__VA_ARGS__))
#include "stream/write/stream_base.c"
