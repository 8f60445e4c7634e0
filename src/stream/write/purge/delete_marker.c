#include "stream/write/purge/delete_marker.h"

#include "base/hash.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/stream_parts.h"

/* A larger marker counts as an ordinary write. */
enum {
    MARKER_HEADER_BYTES_MAX = 512,
    /* Clients repeat an object's metadata in its marker, each with its own JSON encoder. So the
     * marker may have the size of the metadata, rounded up to a multiple of this. A fixed allowance
     * would let each marker outgrow the one before it. */
    METADATA_UNIT_BYTES = 1024,
};

uint8_t delete_marker_flag(const Stream *stream) {
    return jetstream_has_level(stream->js, INTEGRITY_LEVEL) ? RECORD_DELETES : 0;
}

static bool rolls_up(const Stream *stream, const PubHeaders *ask) {
    return ask->rollup.len && stream->config->allow_rollup_hdrs;
}

static bool deletes_key(Stream *stream, const Record *message, const PubHeaders *ask) {
    const int64_t history = stream->config->max_msgs_per_subject;
    SubjectState key;

    if (message->payload.len || !pub_headers_are_tombstone(ask))
        return false;
    stream_subject_state(stream, message->subject, &key);
    if (key.count == 0)
        return false;
    if (rolls_up(stream, ask) || (history > 0 && key.count >= (uint64_t)history))
        return true;
    const MsgSlot *last = msg_index_get(stream->index, key.last_seq);
    return last && !last->is_tombstone &&
           !map64_get(&stream->parts->intake.deletes, hash_slice(message->subject));
}

static size_t metadata_units(size_t bytes) {
    return (bytes + METADATA_UNIT_BYTES - 1) / METADATA_UNIT_BYTES;
}

static bool deletes_object(Stream *stream, const Record *message, const PubHeaders *ask) {
    ObjectMeta object;

    if (!rolls_up(stream, ask) ||
        !object_subject_is(message->subject, object_store_bucket(stream), OBJECT_META))
        return false;
    const uint64_t seq = stream_last_of(stream, message->subject);
    const MsgSlot *last = seq ? msg_index_get(stream->index, seq) : NULL;
    return last &&
           metadata_units(message->headers.len + message->payload.len) <=
               metadata_units(last->size & MSG_LEN_MASK) &&
           object_meta_parse(message->payload, stream->group.home->turn, &object) == OK &&
           object.deleted;
}

uint8_t delete_marker_flag_of(Stream *stream, const Record *message, const PubHeaders *ask) {
    if (!ask || ask->lease.len || message->headers.len > MARKER_HEADER_BYTES_MAX)
        return 0;
    const bool is_delete = stream_is_object_store(stream)
                               ? deletes_object(stream, message, ask)
                               : stream_is_bucket(stream) && deletes_key(stream, message, ask);
    return is_delete ? delete_marker_flag(stream) : 0;
}

uint8_t delete_marker_flag_of_batch(Stream *stream, const Record *batch) {
    Map64 subjects = {0};
    uint8_t flag = 0;
    Record member;
    PubHeaders ask;

    for (size_t at = 0; batch_next_member(batch, 0, &at, &member, &(LogPosition){0});) {
        pub_headers_parse(member.headers, &ask);
        flag = delete_marker_flag_of(stream, &member, &ask);
        if (!flag || map64_put(&subjects, hash_slice(member.subject), stream)) {
            flag = 0;
            break;
        }
    }
    map64_done(&subjects);
    return flag;
}

static void note_subject(Stream *stream, Slice subject, int sign) {
    Map64 *deletes = &stream->parts->intake.deletes;
    const uint64_t hash = hash_slice(subject);
    const intptr_t count = (intptr_t)map64_get(deletes, hash) + sign;

    if (count > 0)
        map64_put(deletes, hash, (void *)count);
    else
        (void)map64_remove(deletes, hash);
}

void delete_marker_note_entry(Stream *stream, const Record *entry, int sign) {
    Record member;

    if (entry->type == RECORD_PUBLISH) {
        note_subject(stream, entry->subject, sign);
        return;
    }
    for (size_t at = 0; batch_next_member(entry, 0, &at, &member, &(LogPosition){0});)
        note_subject(stream, member.subject, sign);
}
