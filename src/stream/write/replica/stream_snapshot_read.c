/* The leader reads a stream for a snapshot. */
#include "base/bytes.h"
#include "base/mem.h"
#include "store/log/log_traces.h"
#include "stream/index/packed.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/replica/stream_snapshot.h"
#include "stream/write/stream_cursor.h"

enum {
    /* When more are removed before they are sent, the snapshot transfer resumes with a newer
       snapshot. */
    REMOVED_MAX = 1024 * 1024,
    /* Messages of the follower that one chunk of removals covers. */
    KEPT_PER_CHUNK = 16 * 1024,
};

struct ReplicaSnapshotReader {
    StreamCursor cursor;
    uint64_t position;
    uint64_t kept_dues; /* stream_repair_keep_dues, as of the snapshot */
    bool has_gaps;
    bool has_erased, has_sent_removals;
    char newest_kept[8]; /* sequence of the last message that the follower keeps; 0: unknown */
    int64_t newest_kept_ns;
    uint64_t sent; /* the chunks so far cover the sequences up to this one */
    char before[8];
    Buf ranges;
    MovedWriter messages;
    bool is_handed_out; /* messages holds the last chunk */
};

ReplicaSnapshotReader *stream_snapshot_open(JournalGroup *group, uint64_t position, Task *wake) {
    Stream *stream = (Stream *)group;
    const StreamState *state = &stream->state;
    ReplicaSnapshotReader *reader = mem_zalloc(sizeof *reader);
    stream_cursor_init(&reader->cursor, stream, wake, REMOVED_MAX);
    reader->position = position < state->last_seq ? position : state->last_seq;
    reader->kept_dues = stream_repair_keep_dues(stream);
    reader->has_erased =
        log_has_erased_since(journal_log(stream->js->journal), group->id, reader->position);
    reader->has_gaps = state->messages != state->last_seq + 1 - state->first_seq;
    uint64_t seq = reader->position ? msg_index_prev(stream->index, reader->position) : 0;
    const MsgSlot *slot = seq ? msg_index_get(stream->index, seq) : NULL;
    if (slot && !(slot->size & (MSG_DAMAGED | MSG_UNSEEN))) {
        bytes_put_u64(reader->newest_kept, seq);
        reader->newest_kept_ns = slot->time_ns;
    }
    return reader;
}

void stream_snapshot_close(ReplicaSnapshotReader *reader) {
    stream_cursor_done(&reader->cursor);
    buf_done(&reader->ranges);
    moved_writer_done(&reader->messages);
    mem_free(reader);
}

static Record read_removals(ReplicaSnapshotReader *reader) {
    buf_clear(&reader->ranges);
    for (unsigned n = 0; n < KEPT_PER_CHUNK && reader->sent < reader->position; n++) {
        uint64_t kept = stream_cursor_next(&reader->cursor);
        if (!kept || kept > reader->position)
            kept = reader->position + 1;
        if (kept > reader->sent + 1) {
            packed_write_u64(&reader->ranges, reader->sent + 1);
            packed_write_u64(&reader->ranges, kept - reader->sent - 1);
        }
        reader->sent = reader->has_gaps && kept < reader->position ? kept : reader->position;
        stream_cursor_pass(&reader->cursor, reader->sent);
    }
    reader->has_sent_removals = true;
    return (Record){.type = RECORD_DELETE,
                    .flags = reader->has_erased ? SNAPSHOT_ERASES : 0,
                    .time_ns = reader->newest_kept_ns,
                    .subject = slice_from(reader->newest_kept, sizeof reader->newest_kept),
                    .payload = buf_slice(&reader->ranges)};
}

void stream_snapshot_add(const Stream *stream, const StoredMsg *msg, MovedWriter *writer) {
    const Record record = {.type = RECORD_PUBLISH,
                           .group = stream->group.id,
                           .time_ns = msg->time_ns,
                           .subject = msg->subject,
                           .headers = msg->headers,
                           .payload = msg->payload};
    moved_writer_add_new(writer, msg->seq, &record);
}

/* The follower counts it as the leader does, and asks the other replicas for it. */
static Status add_damaged(ReplicaSnapshotReader *reader, uint64_t seq) {
    Stream *stream = reader->cursor.stream;
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    if (!slot)
        return ERR_CORRUPT; /* a newer snapshot does without it */
    if (slot->size & MSG_HAS_TTL && stream_repair_keep_dues(stream) != reader->kept_dues)
        return ERR_CORRUPT; /* a newer snapshot tells when it expires */
    size_t len = slot->size & MSG_LEN_MASK;
    char *zeros = mem_zalloc(len + 1);
    const Record record = {.type = RECORD_SKIP,
                           .group = stream->group.id,
                           .index = slot->size | (uint64_t)slot->is_tombstone << 32,
                           .time_ns = slot->time_ns,
                           .subject = stream_slot_subject(stream, slot),
                           .payload = slice_from(zeros, len)};
    moved_writer_add_new(&reader->messages, seq, &record);
    mem_free(zeros);
    return OK;
}

static Status add_messages(ReplicaSnapshotReader *reader) {
    StreamCursor *cursor = &reader->cursor;
    size_t max = journal_chunk_bytes(cursor->stream->js->journal);
    uint64_t seq;
    while (reader->messages.records.len < max && (seq = stream_cursor_next(cursor))) {
        StoredMsg msg;
        Status status = stream_cursor_read(cursor, seq, &msg);
        if (status == OK && reader->messages.count && msg.headers.len + msg.payload.len > max) {
            stored_msg_done(&msg); /* it goes alone: with others it may fit into no segment */
            break;
        }
        if (status == OK) {
            stream_snapshot_add(cursor->stream, &msg, &reader->messages);
            stored_msg_done(&msg);
        } else if (status == ERR_CORRUPT) {
            status = add_damaged(reader, seq);
        }
        if (status != OK)
            return status == ERR_AGAIN ? ERR_AGAIN : ERR_IO;
        stream_cursor_pass(cursor, seq);
    }
    return reader->messages.count ? OK : ERR_NOT_FOUND;
}

Status stream_snapshot_read(ReplicaSnapshotReader *reader, Record *out_chunk) {
    if (reader->cursor.is_overrun)
        return ERR_FULL;
    if (reader->sent < reader->position || (reader->has_erased && !reader->has_sent_removals)) {
        *out_chunk = read_removals(reader);
        return OK;
    }
    if (reader->is_handed_out)
        moved_writer_clear(&reader->messages);
    Status status = add_messages(reader);
    reader->is_handed_out = status == OK;
    if (status != OK)
        return status;
    bytes_put_u64(reader->before, reader->sent);
    reader->sent = reader->messages.seq;
    *out_chunk = moved_writer_record(&reader->messages);
    out_chunk->subject = slice_from(reader->before, sizeof reader->before);
    return OK;
}
