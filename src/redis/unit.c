/* The keys as a unit sees them: the applied state, with the writes of its round on top. */
#include <stdarg.h>

#include "io/clock.h"
#include "proto/redis/redis_key.h"
#include "redis/database_private.h"
#include "store/log/scattered_reads.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"
#include "stream/write/stream_keys.h"

enum {
    /* A message may leave the cache before it is read. After so many tries the unit fails. */
    FETCHES_MAX = 32,
    BUDGET_PER_US = 16, /* of WORKER_BUDGET */
    BYTES_PER_US = 2048,
};

void unit_init(Unit *unit, Database *database, Slice bucket) {
    *unit = (Unit){.database = database};
    if (database) {
        unit->home = database->state.stream->group.home;
        unit->account = database->state.stream->account;
    }
    buf_printf(&unit->subject, KV_SUBJECT_PREFIX "%.*s.", SLICE_ARG(bucket));
    unit->prefix_len = unit->subject.len;
}

void unit_done(Unit *unit) {
    collections_forget(unit);
    buf_done(&unit->watched);
    buf_done(&unit->published);
    buf_done(&unit->awaited);
    buf_done(&unit->error);
    buf_done(&unit->subject);
    buf_done(&unit->headers);
}

RespOut unit_out(const Unit *unit) {
    return unit->out;
}

int64_t unit_now_ms(const Unit *unit) {
    return unit->now_ns / NS_PER_MS;
}

Arena *unit_arena(const Unit *unit) {
    return unit->arena;
}

size_t unit_value_bytes_max(const Unit *unit) {
    return unit->request.value_bytes_max;
}

Stream *unit_stream(const Unit *unit) {
    return unit->database ? unit->database->state.stream : NULL;
}

Slice unit_subject_prefix(const Unit *unit) {
    return arena_copy(unit->arena, slice_from(unit->subject.ptr, unit->prefix_len));
}

size_t unit_written_count(const Unit *unit) {
    return unit->round ? unit->round->writes.all.len : 0;
}

Slice unit_written_subject(const Unit *unit, size_t number) {
    return unit->round->writes.all.at[number]->subject;
}

/* ---- failing and waiting ---- */

void unit_fail(Unit *unit, const char *format, ...) {
    va_list args;

    if (unit_has_failed(unit))
        return;
    unit->state = UNIT_FAILED;
    buf_clear(&unit->error);
    va_start(args, format);
    buf_vprintf(&unit->error, format, args);
    va_end(args);
}

bool unit_has_failed(const Unit *unit) {
    return unit->state != UNIT_GOOD;
}

bool unit_await(Unit *unit) {
    if (!unit->round) {
        unit->state = UNIT_WAITS;
        return false;
    }
    fiber_yield(unit->round->fiber);
    unit->work_us = 0;
    return !unit->round->is_stopped;
}

void unit_count_work(Unit *unit, size_t microseconds) {
    Stream *stream = unit_stream(unit);

    unit_check_size(unit);
    if (!stream || unit_has_failed(unit))
        return;
    worker_spend(stream->group.home, microseconds * BUDGET_PER_US);
    unit->work_us += microseconds;
    unit->total_work_us += microseconds;
    if (unit->work_us <= WORK_US_MAX)
        return;
    if (unit->round) {
        stream_wait_for_turn(stream, unit->wait);
        (void)unit_await(unit);
    } else {
        unit->state = UNIT_POSTPONED;
    }
}

bool unit_look_up(Unit *unit, void (*lookups)(void *cookie), void *cookie) {
    Stream *stream = unit_stream(unit);

    while (!unit_has_failed(unit) && !stream_index_try(stream, lookups, cookie)) {
        stream_index_wait(stream, unit->wait);
        prefetch_keys(unit);
        (void)unit_await(unit);
    }
    return !unit_has_failed(unit);
}

bool unit_wait_for_order(Unit *unit) {
    while (!unit_has_failed(unit) && !stream_keys_are_ordered(unit_stream(unit), unit->wait))
        (void)unit_await(unit);
    return !unit_has_failed(unit);
}

/* ---- reading ---- */

typedef struct LastMessage {
    Stream *stream;
    Slice subject;
    uint64_t seq;
    MsgSlot slot;
} LastMessage;

static void find_last(void *cookie) {
    LastMessage *last = cookie;
    const MsgSlot *slot = last->seq ? msg_index_get(last->stream->index, last->seq) : NULL;

    if (!slot && (last->seq = stream_last_of(last->stream, last->subject)))
        slot = msg_index_get(last->stream->index, last->seq);
    if (slot)
        last->slot = *slot;
}

/* The keys that clients name lie all over the log, so nothing is read ahead. */
static Status read_alone(Stream *stream, uint64_t seq, StoredMsg *out_msg) {
    LogReader *reader = journal_reader(stream->js->journal);

    log_reader_set_scattered(reader, true);
    const Status status = stream_read(stream, seq, out_msg);
    log_reader_set_scattered(reader, false);
    return status;
}

/* With may_be_lost, damage that no other replica can repair does not fail the unit. */
static bool fetch(Unit *unit, uint64_t seq, bool may_be_lost) {
    Stream *stream = unit_stream(unit);
    Status status;

    stored_msg_done(&unit->read);
    unit->read = (StoredMsg){0};
    for (unsigned fetches = 0;
         (status = read_alone(stream, seq, &unit->read)) == ERR_AGAIN && fetches < FETCHES_MAX;
         fetches++) {
        stream_fetch(stream, seq, unit->wait);
        prefetch_keys(unit);
        if (!unit_await(unit))
            return false;
    }
    if (status == ERR_AGAIN || status == ERR_IO)
        unit_fail(unit, "ERR the server cannot read its disk now");
    else if (status != OK && status != ERR_NOT_FOUND &&
             !(may_be_lost && stream->config->num_replicas <= 1))
        unit_fail(unit, "ERR the key's value is damaged; SET replaces it");
    return status == OK;
}

static Key key_of(Unit *unit, Slice subject, const StoredMsg *msg, uint64_t version) {
    Key key = {.message = key_message_read(unit_stream(unit), msg), .seq = msg->seq};
    const int64_t ends_ms = value_ends_ms(&key.message.value);

    key.has_expired = !key.message.is_marker && ends_ms && ends_ms <= unit_now_ms(unit);
    if (key.has_expired)
        expired_keys_note(unit, subject);
    key.message.value.version = version;
    key.exists = !key.message.is_marker && !key.has_expired;
    return key;
}

typedef enum Need {
    NEED_COUNT,
    NEED_EXISTENCE,
    NEED_PAYLOAD,
    NEED_HINT,
    NEED_MESSAGE,
    NEED_MARKER
} Need;

static Presence presence_of(const Unit *unit, const MsgSlot *slot) {
    const int64_t age_ns = unit_stream(unit)->config->max_age_ns;
    const bool is_young = age_ns <= 0 || unit->now_ns + NS_PER_MS - slot->time_ns < age_ns;

    if (slot->is_tombstone)
        return PRESENCE_DELETED;
    return is_young && !(slot->size & MSG_HAS_TTL) ? PRESENCE_CERTAIN : PRESENCE_EXPIRING;
}

Presence unit_presence_of(const Unit *unit, uint64_t seq) {
    const MsgSlot *slot = seq ? msg_index_get_as_stored(unit_stream(unit)->index, seq) : NULL;
    return slot ? presence_of(unit, slot) : PRESENCE_UNKNOWN;
}

/* Below NEED_MESSAGE, the result may have only seq and exists. seq is the subject's last one, or
 * 0 if that is unknown. */
static Key read_key(Unit *unit, Slice subject, uint64_t seq, Need need) {
    LastMessage last = {.stream = unit_stream(unit), .subject = subject, .seq = seq};
    const bool is_private = need == NEED_PAYLOAD || need == NEED_HINT;

    unit_count_work(unit, 1);
    if (!last.stream || unit_has_failed(unit))
        return (Key){0};
    const Written *written = unit->round ? writes_find(&unit->round->writes, subject) : NULL;
    if (written && written->draft->kind == DRAFT_REMOVAL)
        return (Key){0};
    if (written && (is_private || (need == NEED_COUNT && written->draft->kind == DRAFT_ONLY)))
        return (Key){.message.value.bytes = written->draft->payload, .exists = true};
    if (written)
        return key_of(unit, subject,
                      &(StoredMsg){.time_ns = unit->round->time_ns,
                                   .headers = written->draft->headers,
                                   .payload = written->draft->payload},
                      written->draft->version);
    if (!unit_look_up(unit, find_last, &last) || !last.seq)
        return (Key){0};
    const Presence presence = presence_of(unit, &last.slot);
    if (presence == PRESENCE_DELETED && need != NEED_MARKER)
        return (Key){.seq = last.seq};
    if (need == NEED_COUNT || (need == NEED_EXISTENCE && presence == PRESENCE_CERTAIN))
        return (Key){.seq = last.seq, .exists = true};
    unit->work_us += (last.slot.size & MSG_LEN_MASK) / BYTES_PER_US;
    if (!fetch(unit, last.seq, need == NEED_HINT))
        return (Key){0};
    return is_private ? (Key){.message.value.bytes = unit->read.payload, .exists = true}
                      : key_of(unit, subject, &unit->read, last.seq);
}

Key unit_read(Unit *unit, Slice subject) {
    return read_key(unit, subject, 0, NEED_MESSAGE);
}

Key unit_read_with_marker(Unit *unit, Slice subject) {
    return read_key(unit, subject, 0, NEED_MARKER);
}

bool unit_has_subject(Unit *unit, Slice subject, uint64_t seq) {
    return read_key(unit, subject, seq, NEED_EXISTENCE).exists;
}

bool unit_counts_subject(Unit *unit, Slice subject, uint64_t seq) {
    return read_key(unit, subject, seq, NEED_COUNT).exists;
}

bool unit_read_private(Unit *unit, Slice subject, Slice *out_bytes) {
    const Key key = read_key(unit, subject, 0, NEED_PAYLOAD);

    *out_bytes = key.message.value.bytes;
    return key.exists;
}

Slice unit_read_hint(Unit *unit, Slice subject) {
    return read_key(unit, subject, 0, NEED_HINT).message.value.bytes;
}

bool unit_evicts(const Unit *unit) {
    const StreamConfig *config = unit_stream(unit) ? unit_stream(unit)->config : NULL;
    return config && config->discard == DISCARD_OLD &&
           (config->max_bytes > 0 || config->max_msgs > 0);
}

void unit_miss_page(Unit *unit, Slice key, uint64_t tree) {
    if (!unit_evicts(unit)) {
        unit_fail(unit,
                  "ERR the key's value is damaged, as one of its pages is missing; DEL removes it");
    } else if (unit_may_write(unit)) {
        unit->state = UNIT_EVICTED;
        unit->evicted_tree = tree;
        buf_clear(&unit->error);
        buf_append(&unit->error, key);
    }
}

Slice unit_subject_of(Unit *unit, Slice key) {
    unit->subject.len = unit->prefix_len;
    /* No subject is longer, so the key is as absent as this beginning of it. */
    redis_key_encode(&unit->subject, slice_first(key, UINT16_MAX));
    unit->work_us += unit->subject.len * 8 / BYTES_PER_US;
    return buf_slice(&unit->subject);
}

bool unit_get(Unit *unit, Slice key, Value *out_value) {
    const Key found = unit_read(unit, unit_subject_of(unit, key));

    if (!found.exists)
        return false;
    refresh_note_read(unit->database, &found);
    *out_value = found.message.value;
    return true;
}

/* ---- writing ---- */

bool unit_may_write(Unit *unit) {
    if (!unit->round && !unit_has_failed(unit))
        unit->state = UNIT_POSTPONED;
    return !unit_has_failed(unit);
}

static void put(Unit *unit, const Record *message, DraftKind kind, bool needs_ttls) {
    const Stream *stream = unit_stream(unit);

    if (message->subject.len > UINT16_MAX)
        unit_fail(unit, "ERR the key is too long");
    else if (!stream_fits(stream, message))
        unit_fail(unit, "ERR string exceeds maximum allowed size (the bucket's max_value_size)");
    else if (needs_ttls && !stream->config->allow_msg_ttl)
        unit_fail(unit,
                  "ERR the bucket allows no expiries and no large collections; run: nats stream "
                  "edit %.*s --allow-msg-ttl",
                  SLICE_ARG(stream_name(stream)));
    if (!unit_has_failed(unit))
        writes_put(&unit->round->writes, stream, message, kind);
    unit_count_work(unit, 1 + message->payload.len / BYTES_PER_US);
}

void unit_write(Unit *unit, Slice subject, const KeyMessage *key) {
    const Value *value = &key->value;

    if (value->bytes.len > unit->request.value_bytes_max)
        unit_fail(unit, "ERR string exceeds maximum allowed size (max_payload)");
    if (!unit_may_write(unit))
        return;
    buf_clear(&unit->headers);
    key_message_write_headers(&unit->headers, unit_stream(unit), key, unit->round->time_ns);
    put(unit,
        &(Record){
            .subject = subject, .headers = buf_slice(&unit->headers), .payload = value->bytes},
        key->is_marker ? DRAFT_MARKER : DRAFT_VALUE, value->expires_ms != 0);
}

void unit_write_private(Unit *unit, Slice subject, Slice bytes) {
    const Slice headers = LIT("NATS/1.0\r\nNats-TTL: never\r\n\r\n");

    if (unit_may_write(unit))
        put(unit, &(Record){.subject = subject, .headers = headers, .payload = bytes}, DRAFT_ONLY,
            true);
}

void unit_remove_private(Unit *unit, Slice subject) {
    if (unit_may_write(unit))
        put(unit, &(Record){.subject = subject}, DRAFT_REMOVAL, false);
}

static Slice author_of_call(const Unit *unit) {
    return unit->call ? author_text(&unit->call->author) : (Slice){0};
}

bool unit_delete(Unit *unit, Slice key) {
    const Slice subject = unit_subject_of(unit, key);

    if (!unit_has_subject(unit, subject, 0))
        return false;
    unit_write(unit, subject, &(KeyMessage){.author = author_of_call(unit), .is_marker = true});
    return true;
}

void unit_note_flush(Unit *unit, uint64_t keys) {
    if (keys && !unit_has_failed(unit))
        writes_note_flush(&unit->round->writes, unit->call, keys);
}

void unit_set(Unit *unit, Slice key, const Value *value) {
    if (value->expires_ms && value->expires_ms <= unit_now_ms(unit))
        (void)unit_delete(unit, key);
    else
        unit_write(unit, unit_subject_of(unit, key),
                   &(KeyMessage){.value = *value, .author = author_of_call(unit)});
}
