#include "mutants.h"
#include "stream/consumer/consumer.h"

#define consumer_apply_max_delivered(consumer, sseq)                                               \
    (is_mutant(FORGET_MAX_DELIVERED) ? (void)0 : consumer_apply_max_delivered(consumer, sseq))
#define consumer_reset(consumer, seq)                                                              \
    (is_mutant(FORGET_RESET) && !(consumer)->is_started ? (void)0 : consumer_reset(consumer, seq))
#define consumer_apply_ack_all(consumer, dseq, sseq)                                               \
    (is_mutant(FORGET_BELOW) && !(consumer)->is_started                                            \
         ? consumer_apply_ack(consumer, dseq, sseq)                                                \
         : consumer_apply_ack_all(consumer, dseq, sseq))

static bool next_op(DeltaReader *reader, DeltaOp *out_op) {
    while (delta_next(reader, out_op))
        if (!is_mutant(FORGET_POSITION) || out_op->kind != DELTA_POSITION)
            return true;
    return false;
}

#define pending_add(pending, sseq, dseq, deliveries, due_ns)                                       \
    pending_add(pending, sseq, dseq, deliveries, is_mutant(FORGET_ENTRY_TIMES) ? 0 : (due_ns))
#define delta_next(reader, out_op) next_op(reader, out_op)
#include "stream/consumer/consumer_apply.c"
