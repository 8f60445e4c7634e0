/* Messages: what the folders that store messages need of those that read them. */
#pragma once

#include "stream/message/stream_read.h"

/* ProposalContext.kind of a stream's entries. */
enum {
    PROPOSED_PUBLISH = 1, /* data: reply; pointer: its trace or NULL */
    PROPOSED_CALL,        /* pointer: ApiCall or NULL */
    PROPOSED_CONSUMER,
    PROPOSED_EXPIRE,
    PROPOSED_BATCH, /* data: reply */
    PROPOSED_FAST,  /* pointer: FastEvent */
    PROPOSED_COPY,
    PROPOSED_FIRED, /* pointer: sequence of the schedule */
    PROPOSED_BLOB,
    PROPOSED_MOVED,
    PROPOSED_SNAPSHOT,
    PROPOSED_REPAIR,
    PROPOSED_TXN, /* pointer: ApiCall */
    PROPOSED_JUMP,
    PROPOSED_ROUND, /* pointer: RoundProposal */
};

/* Told of messages that go; embedded, in Stream.watches. */
typedef struct RemovalWatch RemovalWatch;
struct RemovalWatch {
    Link link;
    /* seq is about to be removed. */
    void (*removed)(RemovalWatch *watch, uint64_t seq, const MsgSlot *slot, size_t subject_len);
};

/* With the stream, when it has its config. */
void messages_new(Stream *stream);
/* The stream has lost the lead: the calls of stream_run_settled and stream_run_next_turn get no
 * answer. */
void stream_abandon_calls(Stream *stream);
/* The stream is about to be freed. */
void stream_end_waits(Stream *stream, WaitEnd end);
void messages_free(Stream *stream);

/* After an entry was applied or refused, if Stream.has_waits. */
void stream_wake(Stream *stream);
/* The outcome of the transaction that held the stream is applied. */
void stream_end_hold(Stream *stream);

static inline bool stream_is_file(const Stream *stream) {
    return !stream->group.is_memory;
}
static inline bool stream_all_filter(Slice filter) {
    return filter.len == 0 || (filter.len == 1 && filter.ptr[0] == '>');
}

/* ---- what a message takes; slot_size: with its flags ---- */

/* As accounted. */
uint64_t stream_accounted_bytes(const Stream *stream, size_t subject_len, uint32_t slot_size);
/* record_bytes of a stored message, unless it refers to a blob (blob_msg_bytes). */
size_t stream_record_bytes(size_t subject_len, uint32_t slot_size);
/* What its record counts as in the log's live bytes: of one that refers to a blob, headers are not
 * counted; of one in a frame, its share. */
size_t stream_live_bytes(size_t subject_len, uint64_t place, uint32_t slot_size);

/* ---- messages that are kept in memory ---- */

Shared *heap_msg_new(Slice subject, Slice headers, Slice payload);
void heap_msg_get(Shared *heap, StoredMsg *out_msg);
static inline Shared *slot_heap(const MsgSlot *slot) {
    return (Shared *)(uintptr_t)(slot->place & ~MSG_IN_HEAP);
}
static inline uint64_t heap_place(const Shared *heap) {
    return (uint64_t)(uintptr_t)heap | MSG_IN_HEAP;
}

/* ---- one message ---- */

/* Empty when it is not known; borrowed like an entry of the subject index. */
static inline Slice stream_slot_subject(const Stream *stream, const MsgSlot *slot) {
    if (!slot->subject)
        return (Slice){0};
    return subject_entry_text(subject_index_entry(&stream->subjects, slot->subject));
}
/* Newest live message of a literal subject; 0 when there is none. O(1). */
static inline uint64_t stream_last_of(Stream *stream, Slice subject) {
    const SubjectEntry *entry = subject_index_live(&stream->subjects, subject);
    return entry ? entry->last : 0;
}
/* seq is live: the disk does not give it any more. False: that was known. */
bool stream_mark_damaged(Stream *stream, uint64_t seq);
/* seq was damaged, and is readable again. */
void stream_mark_whole(Stream *stream, uint64_t seq);
/* After the stream is loaded: tries whether the disk gives its damaged messages again. Only the
 * first call that finds any counts. */
void stream_reread_damaged(Stream *stream);
/* Readers that wait for a repair read again. */
void stream_wake_for_repair(Stream *stream);
/* stream_read, waiting for the disk: for what is rare. */
MUST_CHECK Status stream_read_now(Stream *stream, uint64_t seq, StoredMsg *out_msg);
