/* The mutations of cluster_mutants.h that concern the rounds of a Redis database. */
#include "cluster_mutants.h"
#include "journal/queued_pause.h"
#include "object/object_call.h"
#include "stream/write/batch/round_entry.h"

WRAP(write_receipts_search);
const WriteReceipt *mutant_write_receipts_search(const Stream *stream, WriteId id, uint64_t from) {
    return cluster_mutation == IGNORE_RECEIPTS ? NULL
                                               : real_write_receipts_search(stream, id, from);
}

WRAP(write_receipts_first);
uint64_t mutant_write_receipts_first(const Stream *stream) {
    return cluster_mutation == MISS_DROPPED_RECEIPTS ? 0 : real_write_receipts_first(stream);
}

WRAP(write_receipts_load_replies);
Status mutant_write_receipts_load_replies(Stream *stream, Slice bytes) {
    return cluster_mutation == LOAD_NO_REPLIES ? OK
                                               : real_write_receipts_load_replies(stream, bytes);
}

WRAP(object_call_has_expired);
bool mutant_object_call_has_expired(const ApiCall *call, const Stream *stream) {
    return cluster_mutation != RUN_EXPIRED_CALLS && real_object_call_has_expired(call, stream);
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
