/* Writes: the messages of a round. A subject has one, its last, except that a bucket with history
 * or authors gets each revision of a key. The writes of the current unit are kept or dropped
 * together. Zeroed, it is empty. */
#pragma once

#include "base/arena.h"
#include "base/map.h"
#include "base/vec.h"
#include "stream/message/stream_read.h"

typedef enum DraftKind {
    DRAFT_VALUE,
    DRAFT_MARKER,
    DRAFT_ONLY,    /* a page, which replaces the subject's history too */
    DRAFT_REMOVAL, /* It is no message: the subject's messages just go. */
} DraftKind;

typedef struct Draft {
    Slice headers, payload;
    uint64_t bytes; /* as limits count it */
    uint64_t version;
    DraftKind kind;
    char text[];
} Draft;

typedef struct Written Written;

/* The messages that a subject has after a write. */
typedef struct Revisions {
    uint64_t count;
    uint64_t oldest_seq;           /* 0 if the stream has none of them yet */
    const Written *oldest_written; /* among those of the round */
} Revisions;

struct Written {
    Slice subject;
    Draft *draft;
    Draft *earlier; /* An earlier unit wrote it, and the current unit has replaced it. */
    bool is_of_unit;
    Written *before, *after; /* the round's other revisions of the key */
    /* The rest is set when it is counted. */
    bool has_messages;
    uint64_t replaced_bytes; /* The stream will remove so much for it. */
    Revisions left;
};

/* A FLUSHDB of a MULTI or script, which deletes key by key. */
typedef struct Flush {
    const struct ApiCall *call;
    uint64_t keys;
} Flush;

typedef struct Writes {
    Arena *arena;
    Map by_subject;     /* -> the last revision */
    VEC(Written *) all; /* in the order of their first writes */
    VEC(Written *) of_unit;
    VEC(Flush) flushes; /* one for each unit that has any */
    size_t kept_flushes;
    uint64_t bytes, unit_bytes; /* of the drafts */
    size_t removals;
    uint64_t puts; /* It counts the dropped ones too. */
    /* The first so many are counted, and these are their sums. */
    size_t counted;
    uint64_t replaced_bytes, replaced_messages;
} Writes;

void writes_clear(Writes *writes);
void writes_done(Writes *writes);

static inline Written *writes_find(const Writes *writes, Slice subject) {
    return writes->all.len ? map_get(&writes->by_subject, subject) : NULL;
}

/* The draft that was put last has it. Versions count down, so that none is a sequence. */
static inline uint64_t writes_last_version(const Writes *writes) {
    return UINT64_MAX - writes->puts;
}

/* This copies the message, which may borrow from the draft that it replaces. */
void writes_put(Writes *writes, const Stream *stream, const Record *message, DraftKind kind);
/* The current unit, which is of that call, has just deleted so many keys. */
void writes_note_flush(Writes *writes, const struct ApiCall *call, uint64_t keys);
void writes_keep_unit(Writes *writes);
void writes_drop_unit(Writes *writes);

/* This counts the next write. It looks at the index, so it belongs in a try (index_try.h). */
void writes_count_next(Writes *writes, Stream *stream);
/* All writes are counted. A delete never counts as growth, even if its marker is the larger. */
bool writes_unit_grows(const Writes *writes);

/* This appends the subjects that the entry clears. */
void writes_append_cleared(const Writes *writes, const Stream *stream, Buf *out);
/* This appends the payload of the round's entry. */
void writes_append_messages(const Writes *writes, const Stream *stream, int64_t time_ns, Buf *out);
/* The round's entry is applied. Logs each flush as a purge. */
void writes_log_flushes(const Writes *writes, const Stream *stream, int64_t time_ns);
