#include "stream/blob/stream_blob.h"

#include <string.h>

#include "base/mem.h"
#include "journal/maintenance/share.h"
#include "stream/config/settings.h"
#include "stream/message/copy_entry.h"

static BlobTable *table_of(const Stream *stream) {
    return stream->js->blobs;
}

static uint32_t account_of(const Stream *stream) {
    return (uint32_t)account_index(stream->account);
}

/* ---- which payloads ---- */

static bool is_off_in_metadata(const StreamConfig *config) {
    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal(config->metadata[i].key, LIT("_holdwater.dedup")))
            return slice_equal_ignoring_case(config->metadata[i].value, LIT("off"));
    return false;
}

/* What looks at payloads when they are applied gets them as they were published. */
static bool looks_at_payloads(const StreamConfig *config) {
    return config->allow_msg_counter || config->allow_msg_schedules ||
           (config->has_republish && !config->republish_headers_only);
}

void stream_blobs_configure(Stream *stream) {
    const StreamConfig *config = stream->config;
    const JetStreamOptions *options = stream->js->options;
    size_t min = options->blob_bytes_min ? options->blob_bytes_min : BLOB_PAYLOAD_MIN;
    bool is_on = table_of(stream) && stream_is_file(stream) && options->is_deduplicated &&
                 jetstream_limits(options, account_index(stream->account))->is_deduplicated &&
                 !looks_at_payloads(config) && !is_off_in_metadata(config) &&
                 settings_want_backups(config); /* a backup has every blob */
    /* The streams of all accounts that this server lacks are parked in the system account. */
    bool is_parked = account_of(stream) == JETSTREAM_SYSTEM_ACCOUNT;
    stream->blobs->bytes_min = is_on && !stream->is_replicated ? min : SIZE_MAX;
    stream_fingerprints_configure(stream,
                                  is_on && stream->is_replicated && !is_parked ? min : SIZE_MAX);
}

/* ---- applying ---- */

static Shared *take_kept(Stream *stream, uint64_t index) {
    Map64 *kept = &stream->blobs->kept;
    return kept->len ? map64_remove(kept, index) : NULL;
}

void stream_blob_drop_fresh(Stream *stream) {
    FreshBlob *fresh = &stream->blobs->fresh;
    blob_unref(table_of(stream), fresh->blob);
    shared_unref(fresh->owner);
    *fresh = (FreshBlob){0};
}

static BlobSpot spot_of(const Record *record, LogPosition place) {
    return (BlobSpot){place, (uint32_t)record_bytes(record)};
}

void stream_apply_blob(Stream *stream, const Record *record, LogPosition place, Shared *owner,
                       const ProposalContext *context) {
    BlobTable *table = table_of(stream);
    FreshBlob *fresh = &stream->blobs->fresh;
    RecordBlob entry;
    stream_blob_forget_fresh(stream);
    if (!table || !place || !record_blob_read(record, &entry))
        return;
    Blob *blob = blob_take(table, account_of(stream), entry.id, entry.len);
    blob_offer(table, blob, spot_of(record, place), record->flags & RECORD_BLOB_INSTEAD);
    *fresh = (FreshBlob){.blob = blob, .index = record->index};
    if (context && context->kind == PROPOSED_BLOB) {
        fresh->payload = record->payload;
        fresh->owner = shared_ref(owner);
        stream_blob_completed(stream, record);
    }
}

void stream_lost_blob(Stream *stream, const Record *record, LogPosition place) {
    BlobTable *table = table_of(stream);
    RecordBlob entry;
    stream_blob_forget_fresh(stream);
    if (!table || !place || !record_blob_read(record, &entry))
        return;
    Blob *blob = blob_take(table, account_of(stream), entry.id, entry.len);
    blob_suggest(table, blob, spot_of(record, place));
    blob_mark_damaged(table, blob, place);
    stream->blobs->fresh = (FreshBlob){.blob = blob, .index = record->index};
}

/* The reference that came with the entry; in recovery a new one. */
static Blob *take_blob(Stream *stream, const RecordRef *ref, bool is_live) {
    BlobTable *table = table_of(stream);
    Blob *blob = is_live ? blob_find(table, account_of(stream), ref->id, ref->len) : NULL;
    return blob ? blob : blob_take(table, account_of(stream), ref->id, ref->len);
}

/* Recovery, after it was stored: the bytes that it refers to are not there. */
static void mark_if_lost(Stream *stream, const Blob *blob) {
    uint64_t seq = stream->state.last_seq;
    const BlobUse *use = stream_blob_use(stream, seq);
    if (!use || use->blob != blob)
        return;
    BlobState state = blob_state(table_of(stream), blob);
    if (!blob_state_is_good(&state))
        (void)stream_mark_damaged(stream, seq);
}

/* The result holds the payload, if it is here, with room for subject and headers before it. */
static Shared *take_payload(Stream *stream, const Record *record, Shared *owner, bool is_fresh,
                            Slice *payload) {
    const FreshBlob *fresh = &stream->blobs->fresh;
    Shared *kept = take_kept(stream, record->index);
    size_t at = record->subject.len + record->headers.len;
    if (kept) {
        *payload = slice_from(shared_bytes(kept) + at, shared_len(kept) - at);
    } else if (is_fresh && fresh->owner) {
        *payload = fresh->payload;
        kept = fresh->owner == owner ? shared_ref(owner)
                                     : shared_new_over(at, shared_ref(fresh->owner));
    }
    return kept;
}

/* The message gets its bytes, if they are here, all with one hold. */
static void make_whole(Stream *stream, const Record *record, Shared *owner, bool is_fresh,
                       BlobRef *ref) {
    Shared *whole = take_payload(stream, record, owner, is_fresh, &ref->payload);
    ref->owner = whole ? whole : shared_ref(owner);
    if (!whole || whole == owner)
        return;
    char *to = shared_bytes(whole);
    memcpy(to, record->subject.ptr, record->subject.len);
    if (record->headers.len)
        memcpy(to + record->subject.len, record->headers.ptr, record->headers.len);
    ref->message.subject = slice_from(to, record->subject.len);
    ref->message.headers = slice_from(to + record->subject.len, record->headers.len);
}

bool blob_ref_open(Stream *stream, const Record *record, LogPosition place, Shared *owner,
                   bool is_live, BlobRef *out_ref) {
    const StreamBlobs *blobs = stream->blobs;
    BlobTable *table = table_of(stream);
    RecordRef ref;
    Record message = *record;
    if (!table || !place || !record_ref_read(record, &ref) ||
        !stream_unwrap(&message, &(uint64_t){0}))
        return false;
    Blob *blob = take_blob(stream, &ref, is_live);
    bool is_fresh = blobs->fresh.blob == blob && blobs->fresh.index + 1 == record->index;
    bool is_lost = stream->lost_index && stream->lost_index + 1 == record->index;
    if (ref.place && !is_live)
        blob_suggest(table, blob, (BlobSpot){ref.place, ref.bytes});
    if (is_lost && !is_fresh && !ref.place)
        blob_suspect(table, blob);
    *out_ref = (BlobRef){.blob = blob,
                         .is_backed = ref.place || is_fresh || is_lost,
                         .message = *record,
                         .payload = message.payload};
    if (is_live && out_ref->is_backed)
        make_whole(stream, record, owner, is_fresh, out_ref);
    else
        out_ref->owner = shared_ref(owner);
    if (record->type == RECORD_PUBLISH)
        out_ref->message.payload = out_ref->payload;
    return true;
}

void blob_ref_close(Stream *stream, BlobRef *ref, bool is_live) {
    if (!is_live && ref->is_backed)
        mark_if_lost(stream, ref->blob);
    blob_unref(table_of(stream), ref->blob);
    shared_unref(ref->owner);
    stream_blob_forget_fresh(stream);
}

void stream_blob_refused(Stream *stream, const Record *record) {
    RecordRef ref;
    if (!record_ref_read(record, &ref))
        return;
    shared_unref(take_kept(stream, record->index));
    Blob *blob = blob_find(table_of(stream), account_of(stream), ref.id, ref.len);
    if (blob)
        blob_unref(table_of(stream), blob);
}

/* ---- messages that refer ---- */

static void count(Stream *stream, int sign, uint64_t payload_len) {
    uint64_t messages = (uint64_t)(int64_t)sign, bytes = sign > 0 ? payload_len : 0 - payload_len;
    stream->blobs->bytes += bytes;
    stream->usage->blob_messages += messages;
    stream->usage->blob_bytes += bytes;
}

void stream_blob_stored(Stream *stream, uint64_t seq, Blob *blob, size_t headers_len) {
    BlobUse *use = mem_alloc(sizeof *use);
    *use =
        (BlobUse){.blob = blob_ref(table_of(stream), blob), .headers_len = (uint32_t)headers_len};
    map64_put(&stream->blob_uses, seq, use);
    count(stream, 1, blob_len(blob));
}

static void let_go(Stream *stream, BlobUse *use) {
    StreamBlobs *blobs = stream->blobs;
    count(stream, -1, blob_len(use->blob));
    blob_retire(table_of(stream), use->blob);
    vec_push(&blobs->dropped[0], use->blob);
    mem_free(use);
}

void stream_blob_dropped(Stream *stream, uint64_t seq) {
    BlobUse *use = map64_remove(&stream->blob_uses, seq);
    if (use)
        let_go(stream, use);
}

void stream_blob_dropped_all(Stream *stream) {
    uint64_t seq;
    void *use;
    for (size_t at = 0; map64_next(&stream->blob_uses, &at, &seq, &use);)
        let_go(stream, use);
    map64_done(&stream->blob_uses);
    stream->blob_uses = (Map64){0};
    stream_drop_fingerprints(stream);
}

/* They stay for as long as removed ones do: a start may apply a note that had no effect here. */
void stream_blobs_unpin(Stream *stream) {
    StreamBlobs *blobs = stream->blobs;
    for (size_t i = 0; i < blobs->pinned.len; i++) {
        blob_retire(table_of(stream), blobs->pinned.at[i]);
        vec_push(&blobs->dropped[0], blobs->pinned.at[i]);
    }
    vec_clear(&blobs->pinned);
}

static void unref_dropped(Stream *stream, unsigned age) {
    StreamBlobs *blobs = stream->blobs;
    for (size_t i = 0; i < blobs->dropped[age].len; i++)
        blob_unref_retired(table_of(stream), blobs->dropped[age].at[i]);
    vec_clear(&blobs->dropped[age]);
}

void stream_blobs_age(Stream *stream) {
    StreamBlobs *blobs = stream->blobs;
    unref_dropped(stream, DROP_AGES - 1);
    for (unsigned age = DROP_AGES - 1; age > 0; age--) {
        vec_done(&blobs->dropped[age]);
        memcpy(&blobs->dropped[age], &blobs->dropped[age - 1], sizeof blobs->dropped[age]);
        memset(&blobs->dropped[age - 1], 0, sizeof blobs->dropped[age - 1]);
    }
}

void stream_blobs_give_back(Stream *stream) {
    stream_blob_forget_fresh(stream);
    stream_blob_dropped_all(stream);
    stream_blobs_unpin(stream);
    for (unsigned age = 0; age < DROP_AGES; age++)
        unref_dropped(stream, age);
}

/* ---- life ---- */

void stream_blobs_new(Stream *stream) {
    stream->blobs = mem_zalloc(sizeof *stream->blobs);
    stream->blobs->stream = stream;
    stream->blobs->shared_bytes_min = SIZE_MAX;
    stream->blobs->repeated.appended = journal_share_requests(stream->js->journal);
    list_init(&stream->blobs->repeated.payloads);
    stream_blob_put_init(stream);
    stream_blobs_configure(stream);
}

void stream_blobs_hand_over(Stream *stream, size_t account) {
    const StreamBlobs *blobs = stream->blobs;
    JetStreamUsage *from = stream->usage, *to = &stream->js->usage[account];
    uint64_t seq;
    void *use;
    from->blob_messages -= stream->blob_uses.len;
    to->blob_messages += stream->blob_uses.len;
    from->blob_bytes -= blobs->bytes;
    to->blob_bytes += blobs->bytes;
    for (size_t at = 0; map64_next(&stream->blob_uses, &at, &seq, &use);)
        blob_set_account(table_of(stream), ((BlobUse *)use)->blob, (uint32_t)account);
    for (unsigned age = 0; age < DROP_AGES; age++)
        for (size_t i = 0; i < blobs->dropped[age].len; i++)
            blob_set_account(table_of(stream), blobs->dropped[age].at[i], (uint32_t)account);
    if (blobs->fresh.blob)
        blob_set_account(table_of(stream), blobs->fresh.blob, (uint32_t)account);
}

void stream_blobs_free(Stream *stream) {
    StreamBlobs *blobs = stream->blobs;
    uint64_t seq;
    void *use;
    stream_blob_put_done(stream);
    stream_drop_fingerprints(stream);
    vec_done(&blobs->pinned);
    stream->usage->blob_messages -= stream->blob_uses.len;
    stream->usage->blob_bytes -= blobs->bytes;
    map64_done_with_values(&stream->blob_uses);
    for (size_t at = 0; map64_next(&blobs->kept, &at, &seq, &use);)
        shared_unref(use);
    map64_done(&blobs->kept);
    for (unsigned age = 0; age < DROP_AGES; age++)
        vec_done(&blobs->dropped[age]);
    shared_unref(blobs->fresh.owner);
    mem_free(blobs);
}

uint64_t stream_blob_bytes(const Stream *stream) {
    return stream->blobs->bytes;
}
