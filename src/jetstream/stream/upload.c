#include "jetstream/stream/upload.h"

#include "base/hash.h"
#include "base/mem.h"
#include "jetstream/stream/stream_batch.h"
#include "proto/json.h"

static const JsonField description_rows[] = {
    JSON_ROW(ObjectPieces, nuid, "nuid", JSON_STRING),
    JSON_ROW(ObjectPieces, chunks, "chunks", JSON_UINT),
    JSON_ROW(ObjectPieces, size, "size", JSON_UINT),
    JSON_ROW(ObjectPieces, deleted, "deleted", JSON_BOOL),
};
static const JsonSchema description_schema = JSON_SCHEMA("ObjectInfo", description_rows);

Status upload_read_description(Stream *stream, Slice json, ObjectPieces *out_object) {
    ObjectPieces object = {0};
    if (json_read(json, &description_schema, JSON_LOOSE, stream->group.home->turn, &object, NULL))
        return ERR_CORRUPT;
    *out_object = object;
    return OK;
}

Pieces upload_stored_pieces(Stream *stream, Slice subject) {
    SubjectState state;
    stream_subject_state(stream, subject, &state);
    Pieces pieces = {.count = state.count};
    for (uint64_t seq = state.first_seq; seq;) {
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        pieces.bytes += slot->size & MSG_LEN_MASK;
        seq = subject_chain_next(stream->index, seq, slot);
    }
    return pieces;
}

/* Whether the subject begins with "$O.<bucket>" and then with kind. */
static bool is_of_kind(const Stream *stream, Slice subject, Slice kind) {
    Slice bucket = object_store_bucket(stream);
    return slice_starts_with(subject, LIT("$O.")) &&
           slice_starts_with(slice_from_at(subject, 3), bucket) &&
           slice_starts_with(slice_from_at(subject, 3 + bucket.len), kind);
}

static void note_message(Stream *stream, const Record *message, int sign) {
    if (message->type != RECORD_PUBLISH || !is_of_kind(stream, message->subject, LIT(".C.")))
        return;
    Map64 *flying = &stream->parts->uploads.flying;
    uint64_t key = hash_slice(message->subject);
    Pieces *pieces = map64_get(flying, key);
    if (!pieces)
        map64_put(flying, key, pieces = mem_zalloc(sizeof *pieces));
    pieces->count += (uint64_t)sign;
    pieces->bytes += (uint64_t)sign * message->payload.len;
    if (pieces->count == 0)
        mem_free(map64_remove(flying, key));
}

void upload_note_entry(Stream *stream, const Record *record, int sign) {
    Record member;
    LogPosition none;
    note_message(stream, record, sign);
    if (record->type == RECORD_BATCH)
        for (size_t at = 0; batch_next_member(record, 0, &at, &member, &none);)
            note_message(stream, &member, sign);
}

/* The sizes must be short too: a client that only counts its pieces otherwise is not refused. */
static uint64_t count_missing(Stream *stream, Slice subject, const ObjectPieces *object) {
    const Pieces *flying = map64_get(&stream->parts->uploads.flying, hash_slice(subject));
    Pieces all = flying ? *flying : (Pieces){0};
    SubjectState stored;
    stream_subject_state(stream, subject, &stored);
    if (!piece_sweep_is_removing(stream, &stored)) {
        all.count += stored.count;
        if (all.count < object->chunks)
            all.bytes += upload_stored_pieces(stream, subject).bytes;
    }
    return all.count < object->chunks && all.bytes < object->size ? object->chunks - all.count : 0;
}

/* A bucket with sources may get the pieces from there. One that never lost a message has lost no
 * piece, and takes any description as nats-server does. */
static bool may_have_lost_pieces(const Stream *stream) {
    return !stream->sources && (stream->state.messages < stream->state.last_seq ||
                                stream->parts->piece_sweep.removing.len);
}

ApiError upload_check(Stream *stream, const Record *draft) {
    ObjectPieces object;
    if (!is_of_kind(stream, draft->subject, LIT(".M.")) || !may_have_lost_pieces(stream) ||
        upload_read_description(stream, draft->payload, &object) != OK || object.deleted)
        return API_OK;
    Buf subject = {0};
    buf_printf(&subject, "$O.%.*s.C.", SLICE_ARG(object_store_bucket(stream)));
    buf_append(&subject, object.nuid);
    uint64_t missing = count_missing(stream, buf_slice(&subject), &object);
    buf_done(&subject);
    return missing ? api_error_with_u64(stream->group.home->turn, HWObjectIncompleteF, missing)
                   : API_OK;
}

void uploads_done(Uploads *uploads) {
    map64_done_with_values(&uploads->flying);
}
