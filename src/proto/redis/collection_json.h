/* The collections of Redis, and their form as one JSON value. Bytes that are not UTF-8 become
 * {"base64":"..."}.
 *
 *   list     ["element",...]
 *   set      likewise
 *   hash     {"field":"value",...}, or [["field","value"],...] if a field is not UTF-8
 *   zset     [["member","score"],...]
 *   stream   {"last_id":"1-0","entries":[["1-0",["field","value",...]],...]} */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

typedef enum CollectionType {
    COLLECTION_LIST,
    COLLECTION_HASH,
    COLLECTION_SET,
    COLLECTION_ZSET,
    COLLECTION_STREAM,
    COLLECTION_TYPES,
} CollectionType;

/* TYPE and the header HW-Type have these. */
extern const Slice COLLECTION_TYPE_NAMES[COLLECTION_TYPES];

typedef struct EntryId {
    uint64_t ms, seq;
} EntryId;

void entry_id_write(Buf *out, EntryId id);
/* The text has both numbers. */
bool entry_id_parse(Slice text, EntryId *out_id);
int entry_id_compare(EntryId a, EntryId b);

/* Each type uses some of the fields.
 *
 *   list     value
 *   hash     name, value
 *   set      name
 *   zset     name, score
 *   stream   id, and as value what entry_fields_append has made */
typedef struct Element {
    Slice name, value;
    double score;
    EntryId id;
} Element;

/* The value of a stream's entry has fields and their values in turn. */
void entry_fields_append(Buf *fields, Slice text);
bool entry_fields_next(Slice *fields, Slice *out_text);

/* The elements keep their order. Only a stream has a last_id. */
void collection_json_write(Buf *out, CollectionType type, const Element *elements, size_t count,
                           EntryId last_id);

/* This writes names and values as pairs: a sorted set whose scores are text already. */
void collection_json_write_pairs(Buf *out, const Element *elements, size_t count);

/* This calls each for the elements, which borrow from json and from arena. False means that json is
 * no such collection, or that each has returned false. Only a stream may be empty, and its ids rise
 * up to last_id. Duplicates pass. */
bool collection_json_read(Slice json, CollectionType type, Arena *arena,
                          bool (*each)(void *cookie, const Element *element), void *cookie,
                          EntryId *out_last_id);
