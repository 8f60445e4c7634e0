#include "proto/redis/collection_json.h"

#include "base/bytes.h"
#include "base/utf8.h"
#include "proto/base64.h"
#include "proto/json_lookup.h"
#include "proto/redis/redis_double.h"

const Slice COLLECTION_TYPE_NAMES[COLLECTION_TYPES] = {
    [COLLECTION_LIST] = LIT("list"),     [COLLECTION_HASH] = LIT("hash"),
    [COLLECTION_SET] = LIT("set"),       [COLLECTION_ZSET] = LIT("zset"),
    [COLLECTION_STREAM] = LIT("stream"),
};

void entry_id_write(Buf *out, EntryId id) {
    buf_append_u64(out, id.ms);
    buf_append_char(out, '-');
    buf_append_u64(out, id.seq);
}

bool entry_id_parse(Slice text, EntryId *out_id) {
    const size_t dash = slice_find(text, '-');

    return slice_parse_u64(slice_first(text, dash), &out_id->ms) == OK &&
           slice_parse_u64(slice_from_at(text, dash + 1), &out_id->seq) == OK;
}

int entry_id_compare(EntryId a, EntryId b) {
    return a.ms != b.ms ? (a.ms > b.ms) - (a.ms < b.ms) : (a.seq > b.seq) - (a.seq < b.seq);
}

void entry_fields_append(Buf *fields, Slice text) {
    bytes_append_u32(fields, (uint32_t)text.len);
    buf_append(fields, text);
}

bool entry_fields_next(Slice *fields, Slice *out_text) {
    uint32_t len;

    if (!bytes_cut_u32(fields, &len) || len > fields->len)
        return false;
    *out_text = slice_first(*fields, len);
    *fields = slice_from_at(*fields, len);
    return true;
}

/* ---- writing ---- */

static void write_text(Buf *out, Slice text) {
    if (utf8_is_valid(text)) {
        json_write_string(out, text);
        return;
    }
    buf_append_lit(out, "{\"base64\":\"");
    base64_write(out, text);
    buf_append_lit(out, "\"}");
}

static void write_entry(Buf *out, const Element *entry) {
    Slice fields = entry->value, text;

    buf_append_lit(out, "[\"");
    entry_id_write(out, entry->id);
    buf_append_lit(out, "\",[");
    while (entry_fields_next(&fields, &text)) {
        write_text(out, text);
        if (fields.len)
            buf_append_char(out, ',');
    }
    buf_append_lit(out, "]]");
}

static void write_pair(Buf *out, CollectionType type, const Element *element) {
    buf_append_char(out, '[');
    write_text(out, element->name);
    buf_append_char(out, ',');
    if (type == COLLECTION_HASH) {
        write_text(out, element->value);
    } else {
        buf_append_char(out, '"');
        redis_double_write(out, element->score);
        buf_append_char(out, '"');
    }
    buf_append_char(out, ']');
}

static void write_array(Buf *out, CollectionType type, const Element *elements, size_t count) {
    buf_append_char(out, '[');
    for (const Element *element = elements; element < elements + count; element++) {
        if (element > elements)
            buf_append_char(out, ',');
        if (type == COLLECTION_STREAM)
            write_entry(out, element);
        else if (type == COLLECTION_HASH || type == COLLECTION_ZSET)
            write_pair(out, type, element);
        else
            write_text(out, type == COLLECTION_SET ? element->name : element->value);
    }
    buf_append_char(out, ']');
}

static bool has_only_utf8_names(const Element *elements, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (!utf8_is_valid(elements[i].name))
            return false;
    return true;
}

static void write_object(Buf *out, const Element *elements, size_t count) {
    buf_append_char(out, '{');
    for (size_t i = 0; i < count; i++) {
        if (i)
            buf_append_char(out, ',');
        json_write_string(out, elements[i].name);
        buf_append_char(out, ':');
        write_text(out, elements[i].value);
    }
    buf_append_char(out, '}');
}

void collection_json_write(Buf *out, CollectionType type, const Element *elements, size_t count,
                           EntryId last_id) {
    if (type == COLLECTION_HASH && has_only_utf8_names(elements, count)) {
        write_object(out, elements, count);
    } else if (type == COLLECTION_STREAM) {
        buf_append_lit(out, "{\"last_id\":\"");
        entry_id_write(out, last_id);
        buf_append_lit(out, "\",\"entries\":");
        write_array(out, type, elements, count);
        buf_append_char(out, '}');
    } else {
        write_array(out, type, elements, count);
    }
}

void collection_json_write_pairs(Buf *out, const Element *elements, size_t count) {
    write_array(out, COLLECTION_HASH, elements, count);
}

/* ---- reading ---- */

typedef struct Reading {
    CollectionType type;
    Arena *arena;
    bool (*each)(void *cookie, const Element *element);
    void *cookie;
    Buf decoded, fields;
    size_t count;
    EntryId id, last_id; /* of a stream: that of the entry before, and the highest that it allows */
} Reading;

static bool begins_with(Slice json, char first) {
    return json.len && json.ptr[0] == first;
}

static Slice unescape(Reading *reading, Slice raw) {
    return slice_find(raw, '\\') == raw.len ? raw : json_unescape(raw, reading->arena);
}

static bool read_string(Reading *reading, Slice json, Slice *out_text) {
    if (!begins_with(json, '"'))
        return false;
    *out_text = unescape(reading, slice_from(json.ptr + 1, json.len - 2));
    return true;
}

static bool read_text(Reading *reading, Slice json, Slice *out_text) {
    Slice base64;

    if (!begins_with(json, '{'))
        return read_string(reading, json, out_text);
    buf_clear(&reading->decoded);
    if (!read_string(reading, json_member(json, LIT("base64")), &base64) ||
        base64_read(&reading->decoded, base64) != OK)
        return false;
    *out_text = arena_copy(reading->arena, buf_slice(&reading->decoded));
    return true;
}

static bool read_id(Reading *reading, Slice json, EntryId *out_id) {
    Slice text;
    return read_string(reading, json, &text) && entry_id_parse(text, out_id);
}

static bool read_fields(Reading *reading, Slice json, Slice *out_fields) {
    size_t count = 0;
    Slice item, text;

    buf_clear(&reading->fields);
    for (size_t at = 0; begins_with(json, '[') && json_next_element(json, &at, &item); count++) {
        if (!read_text(reading, item, &text))
            return false;
        entry_fields_append(&reading->fields, text);
    }
    *out_fields = arena_copy(reading->arena, buf_slice(&reading->fields));
    return count > 0 && count % 2 == 0;
}

static bool read_pair(Reading *reading, Slice json, Element *element) {
    Slice first, second, score;
    size_t at = 0;

    if (!begins_with(json, '[') || !json_next_element(json, &at, &first) ||
        !json_next_element(json, &at, &second) || json_next_element(json, &at, &score))
        return false;
    if (reading->type == COLLECTION_STREAM)
        return read_id(reading, first, &element->id) &&
               read_fields(reading, second, &element->value);
    if (!read_text(reading, first, &element->name))
        return false;
    if (reading->type == COLLECTION_HASH)
        return read_text(reading, second, &element->value);
    return read_string(reading, second, &score) && redis_double_parse(score, &element->score);
}

static bool take(Reading *reading, const Element *element) {
    if (reading->type == COLLECTION_STREAM &&
        (entry_id_compare(element->id, reading->last_id) > 0 ||
         (reading->count && entry_id_compare(element->id, reading->id) <= 0)))
        return false;
    reading->id = element->id;
    reading->count++;
    return reading->each(reading->cookie, element);
}

static bool read_array(Reading *reading, Slice json) {
    Slice item;

    if (!begins_with(json, '['))
        return false;
    for (size_t at = 0; json_next_element(json, &at, &item);) {
        Element element = {0};
        const bool is_read =
            reading->type == COLLECTION_LIST  ? read_text(reading, item, &element.value)
            : reading->type == COLLECTION_SET ? read_text(reading, item, &element.name)
                                              : read_pair(reading, item, &element);
        if (!is_read || !take(reading, &element))
            return false;
    }
    return true;
}

static bool read_object(Reading *reading, Slice json) {
    Slice name, value;

    for (size_t at = 0; json_next_member(json, &at, &name, &value);) {
        Element element = {.name = unescape(reading, name)};
        if (!read_text(reading, value, &element.value) || !take(reading, &element))
            return false;
    }
    return true;
}

static bool read_collection(Reading *reading, Slice json) {
    if (reading->type == COLLECTION_STREAM)
        return begins_with(json, '{') &&
               read_id(reading, json_member(json, LIT("last_id")), &reading->last_id) &&
               read_array(reading, json_member(json, LIT("entries")));
    const bool is_object = reading->type == COLLECTION_HASH && begins_with(json, '{');
    return (is_object ? read_object(reading, json) : read_array(reading, json)) && reading->count;
}

bool collection_json_read(Slice json, CollectionType type, Arena *arena,
                          bool (*each)(void *cookie, const Element *element), void *cookie,
                          EntryId *out_last_id) {
    Reading reading = {type, arena, each, cookie};
    size_t end = 0;

    json = slice_trim(json);
    const bool is_read = json_check(json, &end, false, &reading.decoded) == OK && end == json.len &&
                         read_collection(&reading, json);
    if (is_read && type == COLLECTION_STREAM)
        *out_last_id = reading.last_id;
    buf_done(&reading.decoded);
    buf_done(&reading.fields);
    return is_read;
}
