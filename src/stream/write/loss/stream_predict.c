/* Decides an entry by the state in which it is appended, and changes nothing. */
#include "journal/outcomes.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/batch/txn_state.h"
#include "stream/write/entry_blocks.h"
#include "stream/write/expected_search.h"
#include "stream/write/stream_parts.h"

static bool is_publish(const Record *record) {
    return record->type == RECORD_PUBLISH && !(record->flags & RECORD_FIRED);
}

static const PubHeaders *parse(const Record *record, PubHeaders *headers) {
    if (!pub_headers_need_parsing(record->headers))
        return NULL;
    pub_headers_parse(record->headers, headers);
    return headers;
}

static EntryCondition condition_of_publish(const StreamConfig *config, const PubHeaders *ask) {
    if (config->object_value_size_max > 0 ||
        (config->discard == DISCARD_NEW &&
         (config->max_msgs > 0 || config->max_bytes > 0 || config->discard_new_per_subject)))
        return DEPENDS_ON_STATE;
    if (!ask)
        return DEPENDS_ON_NOTHING;
    if (ask->msg_id.len || ask->expected_last_seq.len || ask->expected_last_msg_id.len ||
        ask->expected_subject.len || ask->lease.len || ask->lease_ended.len || ask->scheduler.len)
        return DEPENDS_ON_STATE;
    return ask->expected_subject_seq.len ? DEPENDS_ON_SUBJECT : DEPENDS_ON_NOTHING;
}

EntryCondition stream_condition_of(const Stream *stream, const Record *record) {
    PubHeaders headers;
    if (is_publish(record))
        return condition_of_publish(stream->config, parse(record, &headers));
    return record_type_is_batch(record->type) && record->type != RECORD_ROUND ? DEPENDS_ON_STATE
                                                                              : DEPENDS_ON_NOTHING;
}

static void set_verdict(EntryOutcome *outcome, bool is_accepted, uint64_t sequences) {
    outcome->verdict = is_accepted ? VERDICT_ACCEPTED : VERDICT_REFUSED;
    outcome->sequences = is_accepted ? sequences : 0;
}

static void predict_publish(Stream *stream, const Record *draft, EntryOutcome *outcome) {
    PubHeaders headers;
    PubVerdict verdict;
    const StreamOutcomes *outcomes = &stream->parts->outcomes;
    const PubHeaders *ask =
        outcomes->proposed_ask && outcomes->proposed_headers == draft->headers.ptr
            ? outcomes->proposed_ask
            : parse(draft, &headers);

    if (outcome->kind == OUTCOME_QUEUED &&
        condition_of_publish(stream->config, ask) == DEPENDS_ON_NOTHING)
        return;
    if (condition_of_publish(stream->config, ask) != DEPENDS_ON_NOTHING &&
        !entry_has_blocks(stream, draft))
        return;
    Record message = *draft;
    if ((ask && expected_search_is_needed(stream, ask)) || !stream_unwrap(&message, &(uint64_t){0}))
        return;
    stream_decide(&(PubCase){.stream = stream, .message = &message, .ask = ask}, &verdict);
    set_verdict(outcome, !api_failed(verdict.error) && !verdict.is_duplicate, 1);
}

static void predict_batch(Stream *stream, const Record *draft, EntryOutcome *outcome) {
    BatchVerdict verdict;
    uint64_t sequences = 0;

    if (expected_search_is_needed_by_batch(stream, draft) || !entry_has_blocks(stream, draft))
        return;
    if (draft->type == RECORD_BATCH) {
        stream_decide_batch(stream, draft, NULL, &verdict);
        set_verdict(outcome, !api_failed(verdict.verdict.error), verdict.count);
        return;
    }
    const bool is_accepted = txn_state_would_accept(stream, draft, &sequences);
    set_verdict(outcome, is_accepted, sequences);
}

void stream_predict(JournalGroup *group, const Record *draft) {
    Stream *stream = (Stream *)group;
    /* An entry may be appended while another one is half applied. */
    const bool is_applying = stream->parts->outcomes.current.index != 0;
    const bool is_next = group->in_flight == group->held + 1 && !is_applying;
    EntryOutcome outcome = {.index = group->index_last,
                            .base = is_next ? stream_used_seq(stream) : group->index_applied,
                            .group = group->id,
                            .kind = is_next ? OUTCOME_NEXT : OUTCOME_QUEUED};

    if (is_publish(draft))
        predict_publish(stream, draft, &outcome);
    else if (draft->type == RECORD_ROUND)
        set_verdict(&outcome, true, batch_count_members(draft));
    else if (record_type_is_batch(draft->type))
        predict_batch(stream, draft, &outcome);
    /* What expires first may change the verdict, like an entry in flight. */
    if (is_next && outcome.verdict &&
        (!expiry_has_blocks(stream, draft->time_ns, 0) ||
         stream_first_due(stream) <= draft->time_ns)) {
        const EntryOutcome start = {outcome.index, outcome.base, 0, group->id, OUTCOME_NEXT, 0};
        journal_note_outcome(stream->js->journal, &start);
        outcome.kind = OUTCOME_QUEUED;
        outcome.base = group->index_applied;
    }
    if (is_next || outcome.verdict)
        journal_note_outcome(stream->js->journal, &outcome);
}
