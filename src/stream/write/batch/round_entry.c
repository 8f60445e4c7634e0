#include "stream/write/batch/round_entry.h"

#include "store/format/delete_flag.h"
#include "stream/index/packed.h"
#include "stream/message/stream_index.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/object/write_receipts.h"

/* Notes, refusals and the questions of transactions pass a pause, so they may be in flight. None of
 * them changes a message. */
void round_entry_propose(Stream *stream, const Record *draft, RoundProposal *proposal) {
    stream_note_flight(stream, draft);
    journal_append_past_pause(stream->js->journal, &stream->group, draft,
                              &(ProposalContext){.kind = PROPOSED_ROUND, .pointer = proposal},
                              record_is_delete(draft));
}

bool round_entry_has_cleared(Stream *stream, const Record *record) {
    Slice rest = record->headers, subject;
    uint64_t count = 0;
    bool has_all = true;

    for ((void)packed_read_u64(&rest, &count); count && packed_read_slice(&rest, &subject); count--)
        has_all &= stream_index_has_subject(stream, subject, STREAM_DROPS_PER_TURN);
    return has_all;
}

/* The result is what follows the subjects. */
static Slice clear_subjects(Stream *stream, Slice headers) {
    uint64_t count = 0, seq;
    Slice subject;

    for ((void)packed_read_u64(&headers, &count); count && packed_read_slice(&headers, &subject);
         count--)
        while ((seq = stream_last_of(stream, subject)))
            stream_drop(stream, seq, false);
    return headers;
}

void round_entry_apply(Stream *stream, const Entry *entry) {
    const Record *record = entry->record;
    RoundProposal *proposal = entry->context ? entry->context->pointer : NULL;
    LogPosition place;
    Record member;

    if (proposal) {
        ASSERT(proposal->next_seq == stream_next_seq(stream));
        stream_note_completed(stream, record);
    }
    (void)stream_outcome_settle(stream, record, true);
    const Slice receipts = clear_subjects(stream, record->headers);
    for (size_t at = 0; batch_next_member(record, entry->place, &at, &member, &place);)
        stream_store_member(stream, &member, place, entry->owner, proposal != NULL);
    write_receipts_apply(stream, receipts, record->time_ns);
    if (proposal)
        proposal->applied(proposal);
}

void round_entry_refused(Stream *stream, const Record *record, RoundProposal *proposal,
                         Status why) {
    stream_note_completed(stream, record);
    proposal->refused(proposal, why, stream_refusal_may_count(stream, record, why));
}
