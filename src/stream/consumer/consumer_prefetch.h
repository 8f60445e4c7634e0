/* Prefetches for a walk over very many consumers, which else waits for memory most of its time.
 * Each stage reads what the one before has fetched. Always inlined, as gcc 12 drops a call to a
 * function that only prefetches. */
#pragma once

#include "stream/consumer/consumer.h"
#include "stream/consumer/pull.h"

enum { PREFETCH_STRIDE = 8 }; /* consumers between two stages */

__attribute__((always_inline)) static inline void consumer_prefetch(const Consumer *consumer) {
    if (consumer == NULL)
        return;
    __builtin_prefetch(consumer);
    __builtin_prefetch(&consumer->next_seq);
    __builtin_prefetch(&consumer->ready_ns);
    __builtin_prefetch(&consumer->behind);
    __builtin_prefetch(&consumer->initial);
}

/* Second stage, for a walk that may wake it. */
__attribute__((always_inline)) static inline void consumer_prefetch_pump(const Consumer *consumer) {
    if (consumer == NULL)
        return;
    __builtin_prefetch(&consumer->pump_task);
    __builtin_prefetch(&consumer->search);
    if (consumer->pull)
        __builtin_prefetch(&consumer->pull->count);
}

/* Second stage, for a walk that reads its pending messages. */
__attribute__((always_inline)) static inline void consumer_prefetch_acks(const Consumer *consumer) {
    if (consumer == NULL || consumer->acks == NULL)
        return;
    __builtin_prefetch(&consumer->acks->pending);
    __builtin_prefetch(&consumer->acks->max_delivered.slots.len);
}

/* Third stage of that. */
__attribute__((always_inline)) static inline void
consumer_prefetch_pending(const Consumer *consumer) {
    if (consumer && consumer->acks)
        __builtin_prefetch(consumer->acks->pending.blocks);
}
