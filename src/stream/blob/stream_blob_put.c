/* Deduplicates a large payload before it goes to the journal. Its fingerprint names the candidate
 * blobs, whose bytes are then compared. When a candidate must be read first, or is still in flight,
 * the draft waits here. It reserves its slot in the journal, so that entries keep their order. */
#include <string.h>

#include "base/mem.h"
#include "stream/blob/stream_blob.h"
#include "stream/consumer/consumer_set.h"
#include "stream/message/copy_entry.h"

enum {
    /* Compared in one turn, of the drafts that waited. */
    WAITED_BYTES_PER_TURN = 2 * 1024 * 1024,
    /* The cache may evict a blob before it is compared; after so many reads the payload is written
       anew. */
    FETCH_TRIES_MAX = 2,
};

/* A read under way. */
struct FingerprintFetch {
    Stream *stream; /* NULL: it is gone */
    Blob *blob;     /* a reference */
    LogPosition place;
    bool is_awaited; /* log_reader_fetch has returned, and a draft waits */
};

typedef struct WaitingDraft {
    Link link; /* in StreamBlobs.waiting */
    Record record;
    ProposalContext context;
    char bytes[];
} WaitingDraft;

static void put_waiting(Stream *stream);

static BlobTable *table_of(const Stream *stream) {
    return stream->js->blobs;
}

static uint32_t account_of(const Stream *stream) {
    return (uint32_t)account_index(stream->account);
}

static uint64_t key_of(const uint8_t *hash) {
    uint64_t key;
    memcpy(&key, hash, sizeof key);
    return key;
}

/* ---- reading a blob ---- */

static void on_fetched(void *cookie, Status status) {
    struct FingerprintFetch *fetch = cookie;
    Stream *stream = fetch->stream;
    if (stream) {
        StreamBlobs *blobs = stream->blobs;
        BlobTable *table = table_of(stream);
        blobs->fetch = NULL;
        if (status == ERR_CORRUPT)
            blob_mark_damaged(table, fetch->blob, fetch->place);
        blobs->fetch_tries = status == OK ? blobs->fetch_tries + 1 : FETCH_TRIES_MAX;
        blob_unref(table, fetch->blob);
        if (fetch->is_awaited)
            put_waiting(stream);
    }
    mem_free(fetch);
}

static void fetch(Stream *stream, Blob *blob, const BlobPart *part) {
    StreamBlobs *blobs = stream->blobs;
    blobs->fetch = mem_alloc(sizeof *blobs->fetch);
    *blobs->fetch = (struct FingerprintFetch){
        .stream = stream, .blob = blob_ref(table_of(stream), blob), .place = part->place};
    log_reader_fetch(journal_reader(stream->js->journal), part->place, part->bytes, on_fetched,
                     blobs->fetch);
    if (blobs->fetch)
        blobs->fetch->is_awaited = true;
}

/* ---- the comparison ---- */

/* ERR_NOT_FOUND: the blob differs, or cannot be read. ERR_AGAIN: it is being read. */
static Status compare(Stream *stream, Blob *blob, Slice payload) {
    StreamBlobs *blobs = stream->blobs;
    Slice bytes;
    Shared *owner;
    BlobPart part;
    Status status;
    while ((status = blob_read(stream, blob, &bytes, &owner, &part)) == ERR_AGAIN &&
           blobs->fetch_tries < FETCH_TRIES_MAX) {
        fetch(stream, blob, &part);
        if (blobs->fetch) /* else the read has completed already */
            return ERR_AGAIN;
    }
    if (status != OK)
        return ERR_NOT_FOUND;
    bool is_equal = memcmp(bytes.ptr, payload.ptr, payload.len) == 0;
    shared_unref(owner);
    return is_equal ? OK : ERR_NOT_FOUND;
}

/* OK: *out_blob, a reference, has that content. ERR_NOT_FOUND: no blob has. ERR_AGAIN: a candidate
 * is being read. */
static Status find_equal(Stream *stream, const uint8_t *hash, Slice payload, Blob **out_blob) {
    BlobTable *table = table_of(stream);
    Blob *candidates[BLOB_CANDIDATES_MAX];
    unsigned count =
        blob_candidates(table, account_of(stream), hash, (uint32_t)payload.len, candidates);
    Status status = ERR_NOT_FOUND;
    unsigned i = 0;
    for (; i < count && status == ERR_NOT_FOUND; i++) {
        status = compare(stream, candidates[i], payload);
        if (status == OK)
            *out_blob = candidates[i];
        else
            blob_unref(table, candidates[i]);
    }
    for (; i < count; i++)
        blob_unref(table, candidates[i]);
    return status;
}

/* ---- the entries ---- */

/* The payload, without the prefix that a RECORD_COPY has. */
static Slice content_of(const Record *draft) {
    return draft->type == RECORD_COPY ? slice_from_at(draft->payload, COPY_PREFIX_BYTES)
                                      : draft->payload;
}

static void append_blob(Stream *stream, const Record *draft, const Blob *blob) {
    uint8_t id[RECORD_BLOB_ID_BYTES];
    memcpy(id, blob_id(blob), sizeof id);
    Record record = {.type = RECORD_BLOB,
                     .time_ns = draft->time_ns,
                     .headers = slice_from(id, sizeof id),
                     .payload = content_of(draft)};
    journal_append_past_pause(stream->js->journal, &stream->group, &record,
                              &(ProposalContext){.kind = PROPOSED_BLOB}, false);
}

/* Keeps the message in memory, so that the consumers that wait for it need not read its blob. */
static void keep(Stream *stream, uint64_t index, const Record *draft) {
    const Slice parts[] = {draft->subject, draft->headers, content_of(draft)};
    Shared *kept = shared_new(draft->subject.len + draft->headers.len + parts[2].len);
    char *to = shared_bytes(kept);
    for (size_t i = 0; i < sizeof parts / sizeof parts[0]; i++) {
        if (parts[i].len)
            memcpy(to, parts[i].ptr, parts[i].len);
        to += parts[i].len;
    }
    map64_put(&stream->blobs->kept, index, kept);
}

/* The reference to blob is the message's, until it is applied or refused. */
static void append_message(Stream *stream, const Record *draft, const ProposalContext *context,
                           const Blob *blob, BlobSpot spot) {
    RecordRef ref = {.len = blob_len(blob), .bytes = spot.bytes, .place = spot.place};
    char payload[COPY_PREFIX_BYTES + RECORD_REF_BYTES];
    size_t prefix_len = draft->payload.len - ref.len;
    if (prefix_len)
        memcpy(payload, draft->payload.ptr, prefix_len);
    memcpy(ref.id, blob_id(blob), sizeof ref.id);
    record_ref_write(&ref, payload + prefix_len);
    Record message = *draft;
    message.flags |= RECORD_REF;
    message.payload = slice_from(payload, prefix_len + RECORD_REF_BYTES);
    uint64_t before = stream->group.index_last;
    journal_append_past_pause(stream->js->journal, &stream->group, &message, context, false);
    bool is_appended = stream->group.index_last == before + 1; /* not refused */
    if (is_appended && spot.place && consumer_set_wants(stream->consumers, draft->subject))
        keep(stream, before + 1, draft);
}

/* False: the draft must wait for a candidate. */
static bool put(Stream *stream, const Record *draft, const ProposalContext *context) {
    StreamBlobs *blobs = stream->blobs;
    BlobTable *table = table_of(stream);
    uint8_t hash[RECORD_FINGERPRINT_BYTES];
    Blob *blob = NULL;
    const Slice content = content_of(draft);
    blob_fingerprint(table, content, hash);
    if (blobs->flying.len && map64_get(&blobs->flying, key_of(hash))) {
        blobs->is_awaiting = true;
        blobs->awaited = key_of(hash);
        return false;
    }
    Status status = find_equal(stream, hash, content, &blob);
    if (status == ERR_AGAIN)
        return false;
    blobs->fetch_tries = 0;
    if (status == OK) {
        BlobState state = blob_state(table, blob);
        append_message(stream, draft, context, blob, (BlobSpot){state.place, state.bytes});
        return true;
    }
    blob = blob_add(table, account_of(stream), hash, (uint32_t)content.len,
                    rand_u64(&stream->group.home->rand));
    map64_put(&blobs->flying, key_of(hash), blob);
    append_blob(stream, draft, blob);
    append_message(stream, draft, context, blob, (BlobSpot){0});
    return true;
}

/* ---- drafts that wait ---- */

static void wait_in_line(Stream *stream, const Record *draft, const ProposalContext *context) {
    WaitingDraft *waiting = mem_alloc(sizeof *waiting + proposal_bytes(draft, context));
    *waiting = (WaitingDraft){.record = *draft, .context = *context};
    proposal_keep(&waiting->record, &waiting->context, waiting->bytes);
    list_push_back(&stream->blobs->waiting, &waiting->link);
    journal_reserve_slot(stream->js->journal, &stream->group, &stream->blobs->put_task);
}

bool stream_blob_submit(Stream *stream, const Record *draft, const ProposalContext *context) {
    bool is_publish = draft->type == RECORD_PUBLISH && context->kind == PROPOSED_PUBLISH;
    bool is_copy = draft->type == RECORD_COPY && context->kind == PROPOSED_COPY;
    if ((!is_publish && !is_copy) || content_of(draft).len < stream->blobs->bytes_min)
        return false;
    if (stream->group.pause || !put(stream, draft, context))
        wait_in_line(stream, draft, context);
    return true;
}

static void put_waiting(Stream *stream) {
    StreamBlobs *blobs = stream->blobs;
    size_t bytes = 0;
    while (!blobs->fetch && journal_is_reserved_first(&stream->group)) {
        if (bytes >= WAITED_BYTES_PER_TURN) {
            worker_run_next_turn(stream->group.home, &blobs->put_task);
            return;
        }
        WaitingDraft *first = CONTAINER_OF(blobs->waiting.next, WaitingDraft, link);
        if (!put(stream, &first->record, &first->context))
            return;
        bytes += first->record.payload.len;
        mem_free(CONTAINER_OF(list_pop_front(&blobs->waiting), WaitingDraft, link));
        journal_leave_slot(stream->js->journal, &stream->group);
    }
}

void stream_blob_completed(Stream *stream, const Record *blob) {
    StreamBlobs *blobs = stream->blobs;
    if (blob->headers.len != RECORD_BLOB_ID_BYTES)
        return; /* too large to be appended */
    uint64_t key = key_of((const uint8_t *)blob->headers.ptr);
    (void)map64_remove(&blobs->flying, key);
    if (blobs->is_awaiting && blobs->awaited == key) {
        blobs->is_awaiting = false;
        put_waiting(stream);
    }
}

static void on_put_task(Task *task) {
    put_waiting(CONTAINER_OF(task, StreamBlobs, put_task)->stream);
}

void stream_blob_put_init(Stream *stream) {
    list_init(&stream->blobs->waiting);
    task_init(&stream->blobs->put_task, on_put_task);
}

void stream_blob_refuse_waiting(Stream *stream) {
    for (Link *link; (link = list_pop_front(&stream->blobs->waiting));) {
        WaitingDraft *waiting = CONTAINER_OF(link, WaitingDraft, link);
        stream->group.ops->refused(&stream->group, &waiting->record, &waiting->context, ERR_CLOSED);
        mem_free(waiting);
    }
}

void stream_blob_put_done(Stream *stream) {
    StreamBlobs *blobs = stream->blobs;
    task_cancel(&blobs->put_task);
    map64_done(&blobs->flying);
    if (!blobs->fetch)
        return;
    blob_unref(table_of(stream), blobs->fetch->blob);
    blobs->fetch->stream = NULL;
}
