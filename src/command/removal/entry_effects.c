#include "command/removal/entry_effects.h"

#include "base/bytes.h"
#include "object/upload/upload_record.h"
#include "proto/bucket.h"
#include "proto/subject.h"
#include "store/format/private_subject.h"
#include "stream/index/packed.h"
#include "stream/message/copy_entry.h"
#include "stream/write/batch/txn_entry.h"
#include "stream/write/pub_headers.h"
#include "takeover/stream_contents.h"

typedef struct Reading {
    Effects *effects;
    const Record *entry;
    bool has_keys, has_objects;
    bool may_remove;
} Reading;

static void add(const Reading *reading, EffectKind kind, Slice subject) {
    if (kind == EFFECT_WRITE || reading->may_remove)
        vec_push(reading->effects, ((Effect){kind, reading->entry->time_ns, subject}));
}

static bool marks_object_as_deleted(Slice json) {
    if (!json.ptr) /* only a chunk is large enough to be a blob */
        return false;
    Arena *arena = arena_new_small();
    ObjectMeta meta;
    const bool is_deleted = object_meta_parse(json, arena, &meta) == OK && meta.deleted;
    arena_free(arena);
    return is_deleted;
}

/* The pages of a large Redis collection come and go with its key. */
static bool is_of_page(const Reading *reading, Slice subject) {
    return reading->has_keys && subject_is_private(subject);
}

static void add_message(const Reading *reading, const Record *message) {
    const Slice subject = message->subject;
    PubHeaders ask;

    pub_headers_parse(message->headers, &ask);
    if (ask.is_marker || ask.lease_ended.len || is_of_page(reading, subject))
        return;
    if (slice_equal_ignoring_case(ask.rollup, LIT("all")))
        add(reading, EFFECT_PURGE, (Slice){0});
    else if (!reading->has_objects)
        add(reading,
            reading->has_keys && pub_headers_are_tombstone(&ask) ? EFFECT_DELETE : EFFECT_WRITE,
            subject);
    else if (subject_is_of_object(subject))
        add(reading, marks_object_as_deleted(message->payload) ? EFFECT_DELETE : EFFECT_WRITE,
            subject);
}

static void add_members(const Reading *reading) {
    Record member;
    size_t used;

    for (Slice rest = reading->entry->payload; record_parse_trusted(rest, &member, &used) == OK;
         rest = slice_from_at(rest, used))
        add_message(reading, &member);
}

/* The commit of a lifecycle rule has no receipt, or one without content (commit_receipt.c). */
static bool is_receipt_of_client(Slice receipt) {
    uint64_t high, low, content;
    return packed_read_u64(&receipt, &high) && packed_read_u64(&receipt, &low) &&
           packed_read_u64(&receipt, &content) && content;
}

/* A commit counts once, though it may describe its object in several forms. */
static void add_commit(Reading *reading) {
    Effects *effects = reading->effects;
    const size_t first = effects->len;
    Slice rest = reading->entry->headers, cleared = {0};
    uint64_t count;
    TxnOp op;

    if (!packed_read_u64(&rest, &count))
        return;
    for (; count && txn_op_read(&rest, &op); count--)
        if (op.clears && !op.is_write &&
            (subject_is_of_object(op.subject) || subject_is_of_version(op.subject)))
            cleared = op.subject;
    reading->may_remove = is_receipt_of_client(rest);
    add_members(reading);
    if (cleared.len)
        add(reading, EFFECT_DELETE, cleared);
    if (effects->len > first) {
        effects->at[first] = effects->at[effects->len - 1];
        effects->len = first + 1;
    }
}

/* The filter covers only the records or the chunks of one upload. */
static bool is_of_upload(Slice filter) {
    return slice_starts_with(filter, LIT(UPLOAD_SUBJECT_PREFIX)) ||
           (slice_equal(subject_token(filter, 2), LIT("C")) &&
            subject_is_literal(subject_token(filter, 3)));
}

/* Clients and the server purge chunks, and the metadata of renamed or deleted objects. S3 deletes
 * by a purge only in a full bucket, and then with a receipt. */
static void add_purge(const Reading *reading) {
    const Slice filter = reading->entry->subject;
    const bool is_of_one = filter.len && subject_is_literal(filter);
    const Slice payload = reading->entry->payload;

    if (payload.len != 2 * sizeof(uint64_t))
        return;
    const uint64_t below_seq = bytes_get_u64(payload.ptr),
                   keep = bytes_get_u64(payload.ptr + sizeof(uint64_t));
    if ((reading->has_objects && is_of_upload(filter)) || is_of_page(reading, filter))
        return;
    if (reading->has_objects && is_of_one) {
        if (is_receipt_of_client(reading->entry->headers))
            add(reading, EFFECT_DELETE, filter);
    } else if (reading->has_keys && is_of_one) {
        if (!keep) /* else the key loses only its history */
            add(reading, EFFECT_DELETE, filter);
    } else {
        vec_push(reading->effects,
                 ((Effect){EFFECT_PURGE, reading->entry->time_ns, filter, below_seq != 0}));
    }
}

void effects_add_entry(Effects *effects, Slice stream, const Record *entry) {
    Reading reading = {effects, entry, bucket_is_kv_stream(stream), bucket_is_object_stream(stream),
                       .may_remove = true};
    Record message = *entry;

    if (entry->type == RECORD_COPY) /* a restore also brings old markers */
        reading.may_remove = entry->flags & (SOURCE_OF_MIRROR | SOURCE_OF_SOURCE);
    if (entry->type == RECORD_PUBLISH || entry->type == RECORD_COPY) {
        if (stream_unwrap(&message, &(uint64_t){0}))
            add_message(&reading, &message);
    } else if (reading.has_objects &&
               (entry->type == RECORD_TXN || entry->type == RECORD_TXN_PRIVATE)) {
        add_commit(&reading);
    } else if (record_type_is_batch(entry->type)) {
        add_members(&reading);
    } else if (entry->type == RECORD_PURGE) {
        add_purge(&reading);
    } else if (entry->type == RECORD_DELETE) {
        add(&reading, EFFECT_DELETE, (Slice){0});
    }
}

bool transaction_cut_part(Record *transaction, Record *out_entry) {
    Slice *rest = &transaction->payload;
    uint32_t group, zero;

    if (!bytes_cut_u32(rest, &group) || !bytes_cut_u32(rest, &zero) || rest->len < sizeof(uint64_t))
        return false;
    const uint64_t len = bytes_get_u64(rest->ptr);
    *rest = slice_from_at(*rest, sizeof len);
    if (len > rest->len)
        return false;
    *out_entry = (Record){.type = RECORD_BATCH,
                          .group = group,
                          .index = transaction->index,
                          .time_ns = transaction->time_ns,
                          .payload = slice_first(*rest, len)};
    *rest = slice_from_at(*rest, len);
    return true;
}
