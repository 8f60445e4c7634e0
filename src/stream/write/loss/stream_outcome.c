#include "stream/write/loss/stream_outcome.h"

#include "journal/offline.h"
#include "journal/outcomes.h"
#include "stream/write/stream_parts.h"

static bool find(const Stream *stream, OutcomeKind kind, uint64_t index, EntryOutcome *out) {
    return journal_find_outcome(stream->js->journal, &stream->group, kind, index, out) ||
           (kind == OUTCOME_APPLIED &&
            journal_find_outcome(stream->js->journal, &stream->group, OUTCOME_NEXT, index, out));
}

/* The entries of a mirror bring their sequences. */
static bool follows_notes(const Stream *stream) {
    return journal_is_past_damage(stream->js->journal, &stream->group) &&
           !stream->config->has_mirror;
}

static void go_offline(Stream *stream) {
    journal_take_offline(stream->js->journal, &stream->group);
}

/* A note says that this was the last sequence. */
static void align(Stream *stream, uint64_t last_seq) {
    StreamOutcomes *outcomes = &stream->parts->outcomes;

    if (last_seq == stream_used_seq(stream) && outcomes->replay != REPLAY_UNALIGNED)
        return;
    if (last_seq < stream_used_seq(stream))
        go_offline(stream);
    stream_lose_upto(stream, last_seq);
    stream->group.has_guessed = true;
    outcomes->replay = REPLAY_INCOMPLETE;
    outcomes->presumed = 0;
    outcomes->lost_seq = stream_used_seq(stream);
}

/* No note tells better. The result is served only if no message follows, or the operator agrees. */
static void add_presumed(Stream *stream) {
    stream_lose_upto(stream, stream_used_seq(stream) + stream->parts->outcomes.presumed);
    stream->parts->outcomes.presumed = 0;
}

static EntryOutcome align_before(Stream *stream, OutcomeKind kind, uint64_t index) {
    StreamOutcomes *outcomes = &stream->parts->outcomes;
    EntryOutcome noted = {0};

    if (stream->group.is_index_file_lost && outcomes->replay == REPLAY_EXACT) {
        outcomes->replay = REPLAY_INCOMPLETE;
        outcomes->lost_seq = stream_used_seq(stream);
    }
    if (find(stream, kind, index, &noted))
        align(stream, noted.base);
    else
        add_presumed(stream);
    return outcomes->replay == REPLAY_EXACT ? (EntryOutcome){0} : noted;
}

/* The checkpoint was made between two steps of this expiry, and has some of its markers. */
static bool is_resumed(const Stream *stream, const Record *record) {
    EntryOutcome noted;

    return record->type == RECORD_EXPIRE && record->index == stream->group.index_loaded + 1 &&
           find(stream, OUTCOME_APPLIED, record->index, &noted) &&
           noted.base < stream_used_seq(stream);
}

void stream_outcome_begin(Stream *stream, const Entry *entry) {
    StreamOutcomes *outcomes = &stream->parts->outcomes;
    const uint64_t index = entry->record->index;

    if (outcomes->current.index == index)
        return;
    if (!entry->context && follows_notes(stream) && !is_resumed(stream, entry->record))
        outcomes->noted = align_before(stream, OUTCOME_APPLIED, index);
    else
        outcomes->replay = REPLAY_EXACT;
    outcomes->current = (EntryOutcome){.index = index,
                                       .base = stream_used_seq(stream),
                                       .group = stream->group.id,
                                       .kind = OUTCOME_APPLIED,
                                       .verdict = VERDICT_ACCEPTED};
}

/* The prediction has seen the lost entries, and the replay those that were in flight. */
static EntryVerdict infer_verdict(Stream *stream, const Record *record, EntryVerdict replayed) {
    const EntryCondition condition = stream_condition_of(stream, record);
    EntryOutcome predicted;

    if (condition == DEPENDS_ON_NOTHING ||
        (condition == DEPENDS_ON_SUBJECT &&
         stream_last_of(stream, record->subject) > stream->parts->outcomes.lost_seq))
        return replayed;
    if (!find(stream, OUTCOME_QUEUED, record->index, &predicted) ||
        predicted.base < stream->lost_index)
        return VERDICT_UNKNOWN;
    const bool is_untouched =
        condition == DEPENDS_ON_SUBJECT && predicted.base >= stream->parts->outcomes.removal_index;
    return is_untouched || predicted.verdict == replayed ? predicted.verdict : VERDICT_UNKNOWN;
}

bool stream_outcome_settle(Stream *stream, const Record *record, bool is_accepted) {
    StreamOutcomes *outcomes = &stream->parts->outcomes;
    EntryVerdict verdict = is_accepted ? VERDICT_ACCEPTED : VERDICT_REFUSED;

    if (__builtin_expect(outcomes->replay != REPLAY_EXACT, 0)) {
        const EntryVerdict known = outcomes->noted.verdict ? outcomes->noted.verdict
                                                           : infer_verdict(stream, record, verdict);
        if (!known || outcomes->replay == REPLAY_UNALIGNED)
            go_offline(stream);
        /* If the operator accepts the loss, keeping an object's commit costs less than dropping
         * it: the server had checked its conditions just before. */
        const bool is_commit = stream_is_object_store(stream) && record_type_is_batch(record->type);
        verdict = known ? known : is_commit ? VERDICT_ACCEPTED : verdict;
    }
    outcomes->current.verdict = (uint8_t)verdict;
    return verdict == VERDICT_ACCEPTED;
}

bool stream_outcome_has_sequence_left(const Stream *stream) {
    const EntryOutcome *noted = &stream->parts->outcomes.noted;
    return !noted->verdict || stream_used_seq(stream) < noted->base + noted->sequences;
}

static void check_replayed(Stream *stream, const Record *record) {
    StreamOutcomes *outcomes = &stream->parts->outcomes;

    if (record->type == RECORD_DELETE || record->type == RECORD_PURGE ||
        record->type == RECORD_EXPIRE || record->type == RECORD_STREAM_CONFIG)
        outcomes->removal_index = record->index;
    if (outcomes->noted.verdict)
        align(stream, outcomes->noted.base + outcomes->noted.sequences);
    else if (outcomes->replay == REPLAY_UNALIGNED && outcomes->current.sequences)
        go_offline(stream);
    else if (record->type == RECORD_EXPIRE && stream_has_markers(stream))
        outcomes->replay = REPLAY_UNALIGNED; /* lost messages may have left markers */
    outcomes->noted = (EntryOutcome){0};
}

void stream_outcome_end(Stream *stream, const Entry *entry) {
    StreamOutcomes *outcomes = &stream->parts->outcomes;

    outcomes->current.sequences = stream_used_seq(stream) - outcomes->current.base;
    if (outcomes->replay != REPLAY_EXACT)
        check_replayed(stream, entry->record);
    else if (entry->context && journal_notes_outcomes(&stream->group))
        journal_note_outcome(stream->js->journal, &outcomes->current);
    outcomes->current.index = 0;
}

void stream_outcome_on_transaction(Stream *stream, uint64_t index) {
    if (!follows_notes(stream))
        return;
    (void)align_before(stream, OUTCOME_TRANSACTION, index);
    if (stream->parts->outcomes.replay == REPLAY_UNALIGNED)
        go_offline(stream);
}

bool stream_outcome_on_lost(Stream *stream, OutcomeKind kind, uint64_t index,
                            uint64_t *out_last_seq) {
    StreamOutcomes *outcomes = &stream->parts->outcomes;
    EntryOutcome noted = {0};

    /* The stream is further if a later transaction was replayed before the loss showed. */
    if (follows_notes(stream) && find(stream, kind, index, &noted) &&
        noted.base >= stream_used_seq(stream))
        align(stream, noted.base);
    outcomes->replay = noted.verdict ? REPLAY_INCOMPLETE : REPLAY_UNALIGNED;
    if (!noted.verdict)
        return false;
    outcomes->presumed = 0;
    *out_last_seq = outcomes->lost_seq = noted.base + noted.sequences;
    return true;
}

void stream_outcome_end_replay(Stream *stream) {
    if (stream->parts->outcomes.replay != REPLAY_EXACT && journal_notes_outcomes(&stream->group))
        add_presumed(stream);
    stream->parts->outcomes = (StreamOutcomes){0};
}
