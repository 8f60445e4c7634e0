#include "jetstream/stream/object/upload.h"

#include "base/hash.h"
#include "base/mem.h"
#include "jetstream/stream/batch/stream_batch.h"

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

static void note_message(Stream *stream, const Record *message, int sign) {
    if (message->type != RECORD_PUBLISH ||
        !object_subject_is(message->subject, object_store_bucket(stream), OBJECT_CHUNK))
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
    if (record_type_is_batch(record->type))
        for (size_t at = 0; batch_next_member(record, 0, &at, &member, &none);)
            note_message(stream, &member, sign);
}

/* The sizes must be short too: a client that only counts its pieces otherwise is not refused. */
static uint64_t count_missing(Stream *stream, Slice subject, const ObjectMeta *object) {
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
    ObjectMeta object;
    if (!object_subject_is(draft->subject, object_store_bucket(stream), OBJECT_META) ||
        !may_have_lost_pieces(stream) ||
        object_meta_parse(draft->payload, stream->group.home->turn, &object) != OK ||
        object.deleted)
        return API_OK;
    Buf subject = {0};
    object_subject_write(&subject, object_store_bucket(stream), OBJECT_CHUNK, object.nuid);
    uint64_t missing = count_missing(stream, buf_slice(&subject), &object);
    buf_done(&subject);
    return missing ? api_error_with_u64(stream->group.home->turn, HWObjectIncompleteF, missing)
                   : API_OK;
}

void uploads_done(Uploads *uploads) {
    map64_done_with_values(&uploads->flying);
}
