/* The mutations of cluster_mutants.h that concern the rounds of a Redis database. */
#include "cluster_mutants.h"
#include "journal/queued_pause.h"
#include "object/answer_ahead.h"
#include "object/object_fence.h"
#include "redis/database_private.h"
#include "stream/write/batch/round_entry.h"
#include "stream/write/object/slot_receipts.h"

WRAP(slot_receipts_find);
const SlotReceipt *mutant_slot_receipts_find(const Stream *stream, uint64_t slot) {
    return cluster_mutation == IGNORE_RECEIPTS ? NULL : real_slot_receipts_find(stream, slot);
}

WRAP(slot_receipts_first);
uint64_t mutant_slot_receipts_first(const Stream *stream) {
    return cluster_mutation == MISS_DROPPED_RECEIPTS ? 0 : real_slot_receipts_first(stream);
}

WRAP(slot_receipts_load);
Status mutant_slot_receipts_load(Stream *stream, Slice bytes) {
    return cluster_mutation == LOAD_NO_RECEIPTS ? OK : real_slot_receipts_load(stream, bytes);
}

WRAP(answer_ahead_send);
bool mutant_answer_ahead_send(ObjectCall *sent, ApiCall *call, Slice stand_in, Slice answer) {
    return real_answer_ahead_send(sent, call, stand_in, answer) ||
           cluster_mutation == PROPOSE_BEFORE_THE_ANSWER_ARRIVES;
}

WRAP(fence_note_arrival);
void mutant_fence_note_arrival(const OpenCall *open, Stream *stream) {
    if (cluster_mutation != RUN_OVERTAKEN_ATTEMPTS)
        real_fence_note_arrival(open, stream);
}

WRAP(object_call_has_expired);
bool mutant_object_call_has_expired(const ApiCall *call, const Stream *stream) {
    return cluster_mutation != RUN_EXPIRED_CALLS && real_object_call_has_expired(call, stream);
}

WRAP(waiters_are_before);
bool mutant_waiters_are_before(Unit *unit, Slice name, CollectionType type) {
    return cluster_mutation != LET_WOKEN_WAITERS_RACE && real_waiters_are_before(unit, name, type);
}

/* ---- a round without its pause, and without the assertions that would end the server ---- */

WRAP(journal_queue_pause);
void mutant_journal_queue_pause(Journal *journal, JournalGroup *group, QueuedPause *pause) {
    if (cluster_mutation == RUN_ROUND_WITHOUT_PAUSE)
        pause->drained(pause);
    else
        real_journal_queue_pause(journal, group, pause);
}

WRAP(round_entry_propose);
void mutant_round_entry_propose(Stream *stream, const Record *draft, RoundProposal *proposal) {
    if (cluster_mutation != RUN_ROUND_WITHOUT_PAUSE) {
        real_round_entry_propose(stream, draft, proposal);
        return;
    }
    stream_note_flight(stream, draft);
    journal_append(stream->js->journal, &stream->group, draft,
                   &(ProposalContext){.kind = PROPOSED_ROUND, .pointer = proposal}, false);
}

WRAP(round_entry_apply);
void mutant_round_entry_apply(Stream *stream, const Entry *entry) {
    if (cluster_mutation == RUN_ROUND_WITHOUT_PAUSE && entry->context && entry->context->pointer)
        ((RoundProposal *)entry->context->pointer)->next_seq = stream_next_seq(stream);
    real_round_entry_apply(stream, entry);
}
