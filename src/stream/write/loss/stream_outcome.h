/* What became of a stream's entries: accepted or refused, and with which sequences. That follows
 * from the state, so a replay that lacks an entry would decide the later ones differently. A stream
 * without another replica therefore notes the outcomes (journal/outcomes.h), and after damage its
 * replay follows the notes. Where they do not tell, the stream goes offline (journal/offline.h). */
#pragma once

#include "stream/write/stream_write.h"

typedef enum ReplayState {
    REPLAY_EXACT,      /* the state is what it was when the entries were first applied */
    REPLAY_INCOMPLETE, /* it lacks entries or messages, but its last sequence is right */
    REPLAY_UNALIGNED,  /* lost entries took an unknown number of sequences */
} ReplayState;

typedef struct StreamOutcomes {
    EntryOutcome current; /* of the entry that is being applied */
    EntryOutcome noted;   /* of the same, after damage; VERDICT_UNKNOWN otherwise */
    ReplayState replay;
    uint64_t presumed;      /* REPLAY_UNALIGNED: lost messages that have no sequences yet */
    uint64_t lost_seq;      /* the state lacks nothing of the messages above it */
    uint64_t removal_index; /* of the last replayed entry that may have removed lost ones */
    /* While a publish is proposed: its headers, so that the prediction need not parse them. */
    const char *proposed_headers;
    const PubHeaders *proposed_ask;
} StreamOutcomes;

/* The last sequence that a message or a jump has taken. Notes count by it. */
static inline uint64_t stream_used_seq(const Stream *stream) {
    return stream_next_seq(stream) - 1;
}

/* Around the application of an entry. One that takes several steps begins with each. */
void stream_outcome_begin(Stream *stream, const Entry *entry);
void stream_outcome_end(Stream *stream, const Entry *entry);
/* In between. is_accepted: what the state says of the entry. Returns what counts. */
bool stream_outcome_settle(Stream *stream, const Record *record, bool is_accepted);
/* False: the entry has all the sequences that it once took. */
bool stream_outcome_has_sequence_left(const Stream *stream);

/* Replay, before the stream's part of the catalog's transaction of that index. */
void stream_outcome_on_transaction(Stream *stream, uint64_t index);
/* Replay, for a lost entry, or with OUTCOME_TRANSACTION a lost part. True: the stream has reached
 * the entry's first sequence, and *out_last_seq is its last. */
bool stream_outcome_on_lost(Stream *stream, OutcomeKind kind, uint64_t index,
                            uint64_t *out_last_seq);
void stream_outcome_end_replay(Stream *stream);

/* ---- stream_predict.c ---- */

/* What decides whether an entry is accepted, besides the config. */
typedef enum EntryCondition {
    DEPENDS_ON_NOTHING,
    DEPENDS_ON_SUBJECT, /* only the last sequence of its own subject */
    DEPENDS_ON_STATE,
} EntryCondition;
EntryCondition stream_condition_of(const Stream *stream, const Record *record);
/* GroupOps.appended: notes what the state says of the entry now. The last entries before a crash
 * have no other note. */
void stream_predict(JournalGroup *group, const Record *draft);
