/* Deduplicates the payloads of a replica after their commit. It takes the messages whose
 * fingerprint is repeated, compares each byte by byte with the blobs of that fingerprint, and
 * appends notes that make the messages refer to blobs. It also reads the large messages that have
 * no fingerprint yet.
 *
 * RECORD_SHARED has the form of RECORD_MOVED (moved_entry.h). Its members are the messages' new
 * records, with RECORD_REF. If no blob has the payload yet, a RECORD_BLOB comes right before the
 * message, whose reference then has place 0. So one record decides, and a crash cannot part them.
 */
#include <string.h>

#include "base/mem.h"
#include "journal/maintenance/share.h"
#include "journal/raft/snapshot.h"
#include "stream/compact/stream_move_private.h"

enum {
    /* A piece ends when it has read so much, or has a new blob: later messages may need that. */
    PIECE_READ_BYTES = 4 * 1024 * 1024,
    /* A step of the scan looks at so many messages. Each counts as so many bytes of the round. */
    SCAN_SLOTS = 256,
    SCAN_SLOT_BYTES = 64,
    /* What a note and its block take beside the message's record, at most. */
    NOTE_HEADS_BYTES = 1024,
};

typedef enum Purpose { TO_FINGERPRINT, TO_SHARE } Purpose;

/* The message that is at work. */
typedef struct Current {
    uint64_t seq; /* 0: none */
    Purpose purpose;
    LogPosition place;
    StoredRecord stored; /* owner NULL: not read yet */
    uint8_t hash[RECORD_FINGERPRINT_BYTES];
    unsigned differing; /* blobs of that fingerprint that are ruled out */
} Current;

typedef struct Sharing {
    Current current;
    VEC(uint64_t) noted; /* sequences in the notes of this piece */
    uint64_t read_bytes; /* by this piece */
    bool has_new_blob;
} Sharing;

static uint32_t account_of(const Stream *stream) {
    return (uint32_t)account_index(stream->account);
}

static Slice content_of(const Record *record) {
    return slice_from_at(record->payload, record->type == RECORD_COPY ? COPY_PREFIX_BYTES : 0);
}

static void count_read(StreamMove *self, uint64_t bytes) {
    GroupMove *move = self->move;
    self->sharing->read_bytes += bytes;
    move->bytes_left -= bytes < move->bytes_left ? bytes : move->bytes_left;
}

static bool is_inline(const MsgSlot *slot) {
    return slot && !(slot->place & (MSG_IN_HEAP | MSG_REF)) &&
           !(slot->size & (MSG_DAMAGED | MSG_UNSEEN));
}

/* ---- choosing ---- */

static void begin_message(StreamMove *self, uint64_t seq, Purpose purpose) {
    const MsgSlot *slot = msg_index_get(self->stream->index, seq);
    if (is_inline(slot))
        self->sharing->current = (Current){.seq = seq, .purpose = purpose, .place = slot->place};
}

static void end_message(StreamMove *self) {
    shared_unref(self->sharing->current.stored.owner);
    self->sharing->current = (Current){0};
    self->fetched = OK;
}

static void scan_some(StreamMove *self) {
    StreamBlobs *blobs = self->stream->blobs;
    MsgScan scan;
    uint64_t seq;
    msg_scan_up(&scan, self->stream->index, blobs->scan_seq);
    for (unsigned n = 0; n < SCAN_SLOTS && !self->sharing->current.seq; n++) {
        const MsgSlot *slot = msg_scan_next_up(&scan, &seq);
        blobs->scan_seq = slot ? seq + 1 : 0;
        if (!slot)
            return;
        count_read(self, SCAN_SLOT_BYTES);
        if ((slot->size & MSG_LEN_MASK) >= blobs->shared_bytes_min &&
            !map64_get(&blobs->inlines, seq))
            begin_message(self, seq, TO_FINGERPRINT);
    }
}

/* These states end by themselves, so a later round tries again. */
static bool must_wait(const Stream *stream) {
    const JournalGroup *group = &stream->group;
    return group->snapshot_index || journal_is_damaged(group) || journal_is_paused(group) ||
           journal_health(stream->js->journal) != OK;
}

bool stream_has_payloads_to_share(Stream *stream) {
    StreamBlobs *blobs = stream->blobs;
    if (!stream_may_share(stream) || stream->group.is_retired ||
        (!blobs->scan_seq && !inline_payloads_are_queued(stream->js->blobs, &blobs->repeated)))
        return false;
    if (!must_wait(stream))
        return true;
    journal_request_share(stream->js->journal);
    return false;
}

/* A step towards the next message. */
static void choose(StreamMove *self) {
    Stream *stream = self->stream;
    uint64_t seq;
    if (!stream_has_payloads_to_share(stream)) {
        self->is_walked = true;
        return;
    }
    Status status = inline_payloads_take(stream->js->blobs, &stream->blobs->repeated, &seq);
    if (status == OK)
        begin_message(self, seq, TO_SHARE);
    else if (status == ERR_NOT_FOUND)
        scan_some(self);
}

/* ---- writing ---- */

static void append_note(StreamMove *self) {
    if (!self->entry.count)
        return;
    Record draft = moved_writer_record(&self->entry);
    draft.type = RECORD_SHARED;
    draft.time_ns = stream_clock(self->stream);
    stream_move_append(self, &draft);
    moved_writer_clear(&self->entry);
}

static Blob *add_blob(StreamMove *self) {
    Stream *stream = self->stream;
    const Current *current = &self->sharing->current;
    const Slice content = content_of(&current->stored.record);
    Blob *blob = blob_add(stream->js->blobs, account_of(stream), current->hash,
                          (uint32_t)content.len, rand_u64(&stream->group.home->rand));
    const Record record = {.type = RECORD_BLOB,
                           .group = stream->group.id,
                           .time_ns = stream_clock(stream),
                           .headers = slice_from(blob_id(blob), RECORD_BLOB_ID_BYTES),
                           .payload = content};
    moved_writer_add_new(&self->entry, current->seq, &record);
    self->sharing->has_new_blob = true;
    return blob;
}

/* Takes equal, a reference to a blob with the message's payload. NULL: there is none. */
static void add_message(StreamMove *self, Blob *equal) {
    Stream *stream = self->stream;
    const Current *current = &self->sharing->current;
    Record message = current->stored.record;
    size_t len = content_of(&message).len, prefix_len = message.payload.len - len;
    char payload[COPY_PREFIX_BYTES + RECORD_REF_BYTES];

    if (self->entry.records.len + current->stored.bytes - (equal ? len : 0) >
        self->move->entry_bytes)
        append_note(self);
    Blob *blob = equal ? equal : add_blob(self);
    BlobState state = blob_state(stream->js->blobs, blob);
    RecordRef ref = {.len = (uint32_t)len, .bytes = state.bytes, .place = state.place};
    memcpy(ref.id, blob_id(blob), sizeof ref.id);
    memcpy(payload, message.payload.ptr, prefix_len);
    record_ref_write(&ref, payload + prefix_len);
    message.flags |= RECORD_REF;
    message.payload = slice_from(payload, prefix_len + RECORD_REF_BYTES);
    moved_writer_add(&self->entry, current->seq, current->place, (Slice){0});
    record_append(&self->entry.records, &message);
    vec_push(&stream->blobs->pinned, blob);
    vec_push(&self->sharing->noted, current->seq);
}

/* ---- reading ---- */

/* What the last fetch has said, once. */
static Status take_fetched(StreamMove *self) {
    Status status = self->fetched;
    self->fetched = OK;
    return status == ERR_AGAIN ? OK : status;
}

/* ERR_AGAIN: it is being fetched. */
static Status read_message(StreamMove *self) {
    Current *current = &self->sharing->current;
    StoredRecord stored = {0};
    Status status = take_fetched(self);
    if (status != OK)
        return status;
    status = stream_read_record(self->stream, current->seq, &stored);
    if (status == ERR_AGAIN)
        stream_move_fetch(self, &(Candidate){current->seq, current->place, false}, stored.bytes);
    if (status != OK)
        return status;
    current->stored = stored;
    count_read(self, stored.bytes);
    if (current->purpose == TO_SHARE)
        blob_fingerprint(self->stream->js->blobs, content_of(&stored.record), current->hash);
    return OK;
}

/* ERR_NOT_FOUND: the blob differs, or cannot be read. ERR_AGAIN: it is being fetched. */
static Status compare(StreamMove *self, Blob *blob) {
    const Current *current = &self->sharing->current;
    Slice bytes;
    Shared *owner;
    BlobPart part;
    Status fetched = take_fetched(self);
    Status status = blob_read(self->stream, blob, &bytes, &owner, &part);
    if (status == ERR_AGAIN && fetched == OK) {
        stream_move_fetch(self, &(Candidate){current->seq, part.place, true}, part.bytes);
        return ERR_AGAIN;
    }
    if (fetched == ERR_CORRUPT)
        blob_mark_damaged(self->stream->js->blobs, blob, self->fetched_place);
    if (status != OK)
        return ERR_NOT_FOUND;
    bool is_equal = slice_equal(bytes, content_of(&current->stored.record));
    shared_unref(owner);
    return is_equal ? OK : ERR_NOT_FOUND;
}

/* OK: *out_blob, a reference, has the message's payload. Else as compare. */
static Status find_equal(StreamMove *self, Blob **out_blob) {
    BlobTable *table = self->stream->js->blobs;
    Current *current = &self->sharing->current;
    Blob *candidates[BLOB_CANDIDATES_MAX];
    unsigned count = blob_candidates(table, account_of(self->stream), current->hash,
                                     (uint32_t)content_of(&current->stored.record).len, candidates);
    Status status = ERR_NOT_FOUND;
    while (current->differing < count &&
           (status = compare(self, candidates[current->differing])) == ERR_NOT_FOUND)
        current->differing++;
    if (status == OK)
        *out_blob = blob_ref(table, candidates[current->differing]);
    for (unsigned i = 0; i < count; i++)
        blob_unref(table, candidates[i]);
    return status;
}

/* ---- the whole ---- */

static bool fits_segment(const Stream *stream, size_t record_bytes) {
    return record_bytes + NOTE_HEADS_BYTES <= log_segment_bytes(journal_log(stream->js->journal));
}

/* False: it waits for the disk. A message that cannot be read stays as it is. */
static bool work_on_message(StreamMove *self) {
    Stream *stream = self->stream;
    const Current *current = &self->sharing->current;
    const MsgSlot *slot = msg_index_get(stream->index, current->seq);
    if (!is_inline(slot) || slot->place != current->place)
        return true;
    Status status = current->stored.owner ? OK : read_message(self);
    if (status != OK)
        return status != ERR_AGAIN;
    if (current->purpose == TO_FINGERPRINT) {
        stream_note_payload(stream, current->seq, content_of(&current->stored.record));
        return true;
    }
    Blob *equal = NULL;
    if (find_equal(self, &equal) == ERR_AGAIN)
        return false;
    if (equal || fits_segment(stream, current->stored.bytes))
        add_message(self, equal);
    return true;
}

static bool is_piece_done(const StreamMove *self) {
    const Sharing *sharing = self->sharing;
    return !sharing->current.seq &&
           (self->is_walked || sharing->has_new_blob || sharing->read_bytes >= PIECE_READ_BYTES ||
            !self->move->bytes_left);
}

bool stream_move_share(StreamMove *self, uint64_t began_ns) {
    if (!self->sharing)
        self->sharing = mem_zalloc(sizeof *self->sharing);
    while (!is_piece_done(self)) {
        if (self->fetch)
            return false;
        if (!stream_move_has_time(began_ns, 1, &(unsigned){1})) {
            worker_run_next_turn(self->stream->group.home, &self->task);
            return false;
        }
        if (!self->sharing->current.seq)
            choose(self);
        else if (work_on_message(self))
            end_message(self);
        else
            return false; /* the fetch may be back already */
    }
    append_note(self);
    return true;
}

void stream_move_end_sharing_piece(StreamMove *self) {
    Stream *stream = self->stream;
    Sharing *sharing = self->sharing;
    for (size_t i = 0; i < sharing->noted.len && self->has_failed; i++) {
        InlinePayload *payload = map64_get(&stream->blobs->inlines, sharing->noted.at[i]);
        if (payload)
            inline_payload_queue(stream->js->blobs, payload);
    }
    stream_blobs_unpin(stream);
    vec_clear(&sharing->noted);
    sharing->read_bytes = 0;
    sharing->has_new_blob = false;
}

void stream_move_leave_sharing(StreamMove *self) {
    if (!self->sharing)
        return;
    end_message(self);
    vec_done(&self->sharing->noted);
    mem_free(self->sharing);
}
