/* {"origin":"<hash of the server's name>","id":"<client ID>","clean":true,
 *  "subs":{"<subject>":<QoS>},"cons":{"<sid>":<consumer config>},"pubrel":<consumer config>} */
#include "front/mqtt/session_record.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/sort.h"
#include "front/mqtt/layout.h"
#include "proto/json.h"
#include "proto/subject.h"

typedef struct Stored {
    Slice origin, id, subs, cons, pubrel;
    bool clean;
} Stored;

static const JsonField STORED_FIELDS[] = {
    JSON_ROW(Stored, origin, "origin", JSON_STRING, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(Stored, id, "id", JSON_STRING),
    JSON_ROW(Stored, clean, "clean", JSON_BOOL, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(Stored, subs, "subs", JSON_RAW, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(Stored, cons, "cons", JSON_RAW, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(Stored, pubrel, "pubrel", JSON_RAW, .flags = JSON_OMIT_EMPTY),
};
static const JsonField DURABLE_FIELDS[] = {
    JSON_ROW(Durable, name, "durable_name", JSON_STRING),
    JSON_ROW(Durable, inbox, "deliver_subject", JSON_STRING),
    JSON_ROW(Durable, max_ack_pending, "max_ack_pending", JSON_UINT),
};
static const JsonSchema STORED_SCHEMA = JSON_SCHEMA("Session", STORED_FIELDS),
                        DURABLE_SCHEMA = JSON_SCHEMA("ConsumerConfig", DURABLE_FIELDS);

bool session_record_free_filter(SessionRecord *record) {
    if (record->order.len == 0)
        return false;
    mem_free(vec_pop(&record->order));
    return true;
}

void session_record_done(SessionRecord *record) {
    while (session_record_free_filter(record))
        ;
    vec_done(&record->order);
    map_done(&record->filters);
    map_done_with_values(&record->durables);
    *record = (SessionRecord){0};
}

const Filter *session_record_set_filter(SessionRecord *record, Slice subject, uint8_t qos) {
    Filter *filter = map_get(&record->filters, subject);
    record->is_changed |= !filter || filter->qos != qos;
    if (!filter) {
        filter = mem_alloc(sizeof *filter + subject.len);
        char *to = (char *)(filter + 1);
        filter->subject = bytes_keep(&to, subject);
        filter->position = (uint32_t)record->order.len;
        vec_push(&record->order, filter);
        map_put(&record->filters, filter->subject, filter);
        record->filter_bytes += sizeof *filter + subject.len;
    }
    filter->qos = qos;
    return filter;
}

void session_record_remove_filter(SessionRecord *record, Slice subject) {
    Filter *filter = map_remove(&record->filters, subject);
    if (!filter)
        return;
    Filter *last = vec_pop(&record->order);
    if (last != filter) {
        last->position = filter->position;
        record->order.at[last->position] = last;
    }
    record->filter_bytes -= sizeof *filter + subject.len;
    record->is_changed = true;
    mem_free(filter);
}

static bool is_usable(const Durable *durable, Slice sid) {
    return subject_is_literal(durable->name) && subject_token_count(durable->name) == 1 &&
           subject_is_literal(durable->inbox) &&
           slice_starts_with(durable->inbox, sid.len ? LIT(MESSAGES_INBOX) : LIT(RELEASES_INBOX)) &&
           durable->name.len + durable->inbox.len <= MQTT_SUBJECT_BYTES_MAX;
}

Durable *session_record_add_durable(SessionRecord *record, Slice sid, Slice config, Arena *arena) {
    Durable read = {0};
    if (json_read(config, &DURABLE_SCHEMA, JSON_LOOSE, arena, &read, NULL) != OK ||
        !is_usable(&read, sid) || map_get(&record->durables, sid))
        return NULL;
    Durable *durable =
        mem_zalloc(sizeof *durable + sid.len + config.len + read.name.len + read.inbox.len);
    char *to = (char *)(durable + 1);
    durable->sid = bytes_keep(&to, sid);
    durable->config = bytes_keep(&to, config);
    durable->name = bytes_keep(&to, read.name);
    durable->inbox = bytes_keep(&to, read.inbox);
    durable->max_ack_pending = read.max_ack_pending;
    map_put(&record->durables, durable->sid, durable);
    record->max_ack_pending += durable->max_ack_pending;
    record->is_changed = true;
    return durable;
}

void session_record_remove_durable(SessionRecord *record, Durable *durable) {
    map_remove(&record->durables, durable->sid);
    record->max_ack_pending -= durable->max_ack_pending;
    record->is_changed = true;
    mem_free(durable);
}

static bool is_object_or_absent(Slice json) {
    return json.len == 0 || json.ptr[0] == '{';
}

Status session_record_parse(SessionRecord *record, Slice json, Arena *arena,
                            StoredSession *out_stored) {
    Stored stored = {0};
    Slice key, value;

    if (json_read(json, &STORED_SCHEMA, JSON_LOOSE, arena, &stored, NULL) != OK ||
        !is_object_or_absent(stored.subs) || !is_object_or_absent(stored.cons))
        return ERR_SYNTAX;
    record->is_clean = stored.clean;
    for (size_t i = 0; stored.cons.len && json_next_member(stored.cons, &i, &key, &value);)
        (void)session_record_add_durable(record, json_unescape(key, arena), value, arena);
    if (stored.pubrel.len)
        (void)session_record_add_durable(record, LIT(""), stored.pubrel, arena);
    *out_stored = (StoredSession){stored.id, stored.origin, stored.subs};
    return OK;
}

const Filter *session_record_read_filter(SessionRecord *record, Slice filters, size_t *at,
                                         Arena *arena) {
    Slice key, value;
    uint64_t qos;
    while (filters.len && json_next_member(filters, at, &key, &value))
        if (slice_parse_u64(value, &qos) == OK && qos <= 2)
            return session_record_set_filter(record, json_unescape(key, arena), (uint8_t)qos);
    return NULL;
}

static int compare_pairs(const void *a, const void *b) {
    return slice_compare(((const JsonPair *)a)->key, ((const JsonPair *)b)->key);
}

static Slice qos_of(const void *filter) {
    return slice_from(&"012"[((const Filter *)filter)->qos], 1);
}

static Slice config_of(const void *durable) {
    return durable ? ((const Durable *)durable)->config : (Slice){0};
}

/* nats-server sorts the keys. No reader needs that, and each SUBSCRIBE writes them all again. */
enum { SORTED_KEYS_MAX = 1024 };

/* out has nothing but the object so far. */
static void write_member(Slice key, Slice json, Buf *out) {
    buf_append_char(out, out->len ? ',' : '{');
    json_write_string(out, key);
    buf_append_char(out, ':');
    buf_append(out, json);
}

/* An object without the empty key; nothing when it has no members. */
static void write_map(const Map *map, Slice (*json_of)(const void *), Arena *arena, Buf *out) {
    JsonPair *pairs = arena_alloc(arena, (map->len + 1) * sizeof *pairs);
    size_t count = 0;
    Slice key;
    void *value;

    for (size_t i = 0; map_next(map, &i, &key, &value);)
        if (key.len)
            pairs[count++] = (JsonPair){key, json_of(value)};
    if (count <= SORTED_KEYS_MAX)
        sort_array(pairs, count, compare_pairs);
    for (size_t i = 0; i < count; i++)
        write_member(pairs[i].key, pairs[i].value, out);
    if (count)
        buf_append_char(out, '}');
}

bool session_record_write_filter(const SessionRecord *record, size_t *at, Arena *arena, Buf *out) {
    if (record->filters.len <= SORTED_KEYS_MAX) {
        write_map(&record->filters, qos_of, arena, out);
        return false;
    }
    if (*at == record->order.len) {
        buf_append_char(out, '}');
        return false;
    }
    const Filter *filter = record->order.at[(*at)++];
    write_member(filter->subject, qos_of(filter), out);
    return true;
}

void session_record_write(const SessionRecord *record, const StoredSession *stored, Arena *arena,
                          Buf *out) {
    Buf cons = {0};
    write_map(&record->durables, config_of, arena, &cons);
    const Stored all = {.origin = stored->origin,
                        .id = stored->id,
                        .clean = record->is_clean,
                        .subs = stored->filters,
                        .cons = buf_slice(&cons),
                        .pubrel = config_of(map_get(&record->durables, LIT("")))};
    json_write(out, &STORED_SCHEMA, &all);
    buf_done(&cons);
}
