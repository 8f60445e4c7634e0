#include "stream/write/object/upload.h"

#include "base/hash.h"
#include "base/mem.h"
#include "proto/subject.h"
#include "stream/write/batch/stream_batch.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_closing.h"
#include "stream/write/object/object_pins.h"
#include "stream/write/object/open_puts.h"
#include "stream/write/stream_propose.h"

enum { DESCRIPTIONS_REMEMBERED = 256 };

/* Subjects are known by their hashes. */
typedef struct Description {
    uint64_t subject, chunks;
    int64_t time_ns;
} Description;

typedef struct Purge {
    uint64_t subject, index;
} Purge;

typedef struct RecentWrites {
    VEC(Description) descriptions; /* a ring, once it is full */
    size_t oldest;
    VEC(Purge) purges; /* by ascending index */
} RecentWrites;

static RecentWrites *need_recent(Stream *stream) {
    Uploads *uploads = &stream->parts->uploads;
    if (!uploads->recent)
        uploads->recent = mem_zalloc(sizeof *uploads->recent);
    return uploads->recent;
}

/* ---- purges ---- */

size_t upload_purges_in_flight(Stream *stream) {
    RecentWrites *recent = stream->parts->uploads.recent;
    if (!recent)
        return 0;
    /* A refused entry is never applied. */
    size_t over = stream->group.in_flight ? 0 : recent->purges.len;
    while (over < recent->purges.len &&
           recent->purges.at[over].index <= stream->group.index_applied)
        over++;
    recent->purges.len -= over;
    if (over)
        memmove(recent->purges.at, recent->purges.at + over, recent->purges.len * sizeof(Purge));
    return recent->purges.len;
}

bool upload_is_purging(Stream *stream, Slice subject) {
    const size_t count = upload_purges_in_flight(stream);
    const uint64_t hash = count ? hash_slice(subject) : 0;
    for (size_t i = 0; i < count; i++)
        if (stream->parts->uploads.recent->purges.at[i].subject == hash)
            return true;
    return false;
}

void upload_purge(Stream *stream, Slice subject, uint64_t below_seq) {
    if (!stream->is_started || stream->config->sealed || stream->config->deny_purge ||
        !subject_is_literal(subject))
        return;
    (void)upload_purges_in_flight(stream);
    stream_propose_purge(stream, subject, below_seq, 0, NULL);
    RecentWrites *recent = need_recent(stream);
    vec_push(&recent->purges,
             ((Purge){hash_slice(subject), stream->group.index_last + stream->group.held}));
}

/* ---- descriptions ---- */

static void remember_description(Stream *stream, const Record *draft, Slice chunks) {
    RecentWrites *recent = need_recent(stream);
    const Description description = {hash_slice(draft->subject), hash_slice(chunks),
                                     draft->time_ns};
    if (recent->descriptions.len < DESCRIPTIONS_REMEMBERED)
        vec_push(&recent->descriptions, description);
    else
        recent->descriptions.at[recent->oldest++ % DESCRIPTIONS_REMEMBERED] = description;
    object_chunks_keep(stream, chunks);
}

/* It had no sequence when it was proposed, so its time finds it. */
static bool is_present(Stream *stream, const Description *description) {
    if (stream->group.in_flight && description->time_ns >= stream->applied_ns)
        return true;
    MsgScan scan;
    uint64_t seq;
    const MsgSlot *slot;
    msg_scan_up(&scan, stream->index, stream_seq_at_time(stream, description->time_ns));
    while ((slot = msg_scan_next_up(&scan, &seq)) && slot->time_ns == description->time_ns)
        if (hash_slice(stream_slot_subject(stream, slot)) == description->subject)
            return true;
    return false;
}

bool upload_is_described(Stream *stream, Slice subject) {
    const RecentWrites *recent = stream->parts->uploads.recent;
    const uint64_t hash = hash_slice(subject);
    for (size_t i = 0; recent && i < recent->descriptions.len; i++)
        if (recent->descriptions.at[i].chunks == hash &&
            is_present(stream, &recent->descriptions.at[i]))
            return true;
    return false;
}

/* ---- chunks ---- */

Chunks upload_stored_chunks(Stream *stream, Slice subject) {
    SubjectState state;
    stream_subject_state(stream, subject, &state);
    Chunks chunks = {.count = state.count};
    for (uint64_t seq = state.first_seq; seq;) {
        const MsgSlot *slot = msg_index_get(stream->index, seq);
        chunks.bytes += slot->size & MSG_LEN_MASK;
        seq = subject_chain_next(stream->index, seq, slot);
    }
    return chunks;
}

/* The chunks of one subject that are in flight. */
typedef struct Flight {
    Chunks chunks;
    uint64_t beyond_limits; /* those that were proposed when the bucket had no room left for them */
} Flight;

Chunks upload_flying_chunks(const Stream *stream, Slice subject) {
    const Flight *flight = map64_get(&stream->parts->uploads.flying, hash_slice(subject));
    return flight ? flight->chunks : (Chunks){0};
}

static void count_flying(Stream *stream, const Record *message, int sign) {
    Uploads *uploads = &stream->parts->uploads;
    const uint32_t size = (uint32_t)(message->headers.len + message->payload.len) |
                          (message->headers.len ? MSG_HAS_HEADERS : 0);
    uploads->flying_messages += (uint64_t)sign;
    uploads->flying_bytes +=
        (uint64_t)sign * stream_accounted_bytes(stream, message->subject.len, size);
}

/* The limits decide when an entry is applied, which is too late for a description that a client has
 * sent without waiting for the acks of its chunks. */
static bool is_flying_beyond_limits(const Stream *stream) {
    const StreamConfig *config = stream->config;
    const Uploads *uploads = &stream->parts->uploads;
    return (config->max_bytes > 0 &&
            stream->state.bytes + uploads->flying_bytes > (uint64_t)config->max_bytes) ||
           (config->max_msgs > 0 &&
            stream->state.messages + uploads->flying_messages > (uint64_t)config->max_msgs);
}

static void note_message(Stream *stream, const Record *message, int sign) {
    if (message->type == RECORD_PUBLISH)
        count_flying(stream, message, sign);
    if (sign > 0 && object_subject_is(message->subject, object_store_bucket(stream), OBJECT_META))
        chunk_sweep_note_description(stream, message->payload);
    if (message->type != RECORD_PUBLISH ||
        !object_subject_is(message->subject, object_store_bucket(stream), OBJECT_CHUNK))
        return;
    Map64 *flying = &stream->parts->uploads.flying;
    uint64_t key = hash_slice(message->subject);
    Flight *flight = map64_get(flying, key);
    if (!flight)
        map64_put(flying, key, flight = mem_zalloc(sizeof *flight));
    flight->chunks.count += (uint64_t)sign;
    flight->chunks.bytes += (uint64_t)sign * message->payload.len;
    flight->beyond_limits +=
        sign > 0 && stream->config->discard == DISCARD_NEW && is_flying_beyond_limits(stream);
    if (flight->chunks.count == 0)
        mem_free(map64_remove(flying, key));
}

void upload_note_entry(Stream *stream, const Record *record, int sign) {
    Record member;
    LogPosition none;
    note_message(stream, record, sign);
    if (sign > 0 && record->type == RECORD_PUBLISH &&
        object_subject_is(record->subject, object_store_bucket(stream), OBJECT_CHUNK))
        open_put_note(stream, subject_token(record->subject, 3));
    if (record_type_is_batch(record->type))
        for (size_t at = 0; batch_next_member(record, 0, &at, &member, &none);)
            note_message(stream, &member, sign);
}

/* The sizes must be short too: a client that only counts its chunks otherwise is not refused. */
static uint64_t count_missing(Stream *stream, Slice subject, const ObjectMeta *object) {
    const Flight *flight = map64_get(&stream->parts->uploads.flying, hash_slice(subject));
    const int64_t size_max = stream->config->object_value_size_max;
    Chunks all = flight ? flight->chunks : (Chunks){0};
    SubjectState stored;

    if (flight && flight->beyond_limits)
        return flight->beyond_limits;
    if (size_max > 0 && object->size > (uint64_t)size_max) /* the last of them will be refused */
        all = (Chunks){0};
    stream_subject_state(stream, subject, &stored);
    if (!upload_is_purging(stream, subject)) {
        all.count += stored.count;
        if (all.count < object->chunks)
            all.bytes += upload_stored_chunks(stream, subject).bytes;
    }
    return all.count < object->chunks && all.bytes < object->size ? object->chunks - all.count : 0;
}

/* A bucket with sources may get the chunks from there. As in nats-server, a client may also send
 * them behind the description of a new name, unless the bucket may have removed or refused some. */
static bool may_get_chunks_later(Stream *stream, Slice name, Slice chunks) {
    if (stream->sources)
        return true;
    return stream->state.messages == jumps_distance(&stream->jumps, 0, stream->state.last_seq) &&
           !upload_purges_in_flight(stream) && !stream->failed_writes &&
           !stream_last_of(stream, name) && !stream_last_of(stream, chunks) &&
           !upload_flying_chunks(stream, chunks).count;
}

ApiError upload_check(Stream *stream, const Record *draft) {
    ObjectMeta object;
    if (!object_subject_is(draft->subject, object_store_bucket(stream), OBJECT_META) ||
        object_meta_parse(draft->payload, stream->group.home->turn, &object) != OK ||
        object.deleted)
        return API_OK;
    if (object_store_is_closed(stream))
        return api_error(JSStreamNotFoundErr);
    Buf subject = {0};
    object_subject_write(&subject, object_store_bucket(stream), OBJECT_CHUNK, object.nuid);
    uint64_t missing = may_get_chunks_later(stream, draft->subject, buf_slice(&subject))
                           ? 0
                           : count_missing(stream, buf_slice(&subject), &object);
    if (!missing)
        remember_description(stream, draft, buf_slice(&subject));
    buf_done(&subject);
    return missing ? api_error_with_u64(stream->group.home->turn, HWObjectIncompleteF, missing)
                   : API_OK;
}

void uploads_done(Uploads *uploads) {
    map64_done_with_values(&uploads->flying);
    if (uploads->recent) {
        vec_done(&uploads->recent->descriptions);
        vec_done(&uploads->recent->purges);
    }
    mem_free(uploads->recent);
}
