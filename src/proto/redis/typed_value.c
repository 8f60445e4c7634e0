#include "proto/redis/typed_value.h"

#include "base/map.h"
#include "proto/bucket.h"
#include "proto/headers.h"
#include "proto/redis/collection_json.h"

static const char *const FAULTS[COLLECTION_TYPES] = {
    [COLLECTION_LIST] = "HW-Type is list, so the value must be a JSON array of one or more strings",
    [COLLECTION_SET] = "HW-Type is set, so the value must be a JSON array of one or more strings",
    [COLLECTION_HASH] = "HW-Type is hash, so the value must be a JSON object of one or more "
                        "strings, with each field once",
    [COLLECTION_ZSET] = "HW-Type is zset, so the value must be a JSON array of one or more pairs "
                        "of strings, such as [[\"member\",\"1.5\"]], with each member once",
    [COLLECTION_STREAM] = "HW-Type is stream, so the value must be JSON with rising ids, such as "
                          "{\"last_id\":\"1-0\",\"entries\":[[\"1-0\",[\"field\",\"value\"]]]}",
};

static bool is_any(void *cookie, const Element *element) {
    return true;
}

/* The port would count a repeated field or member twice, and delete only one. */
static bool is_new_name(void *cookie, const Element *element) {
    return !map_put(cookie, element->name, cookie);
}

static bool is_collection(Slice json, CollectionType type) {
    Arena *arena = arena_new_small();
    Map names = {0};
    const bool has_pairs = type == COLLECTION_HASH || type == COLLECTION_ZSET;
    const bool is_read = collection_json_read(json, type, arena, has_pairs ? is_new_name : is_any,
                                              &names, &(EntryId){0});

    map_done(&names);
    arena_free(arena);
    return is_read;
}

static const char *find_fault_of_type(Slice name, Slice payload) {
    for (CollectionType type = 0; type < COLLECTION_TYPES; type++)
        if (slice_equal(name, COLLECTION_TYPE_NAMES[type]))
            return is_collection(payload, type) ? NULL : FAULTS[type];
    return "HW-Type must be string, list, hash, set, zset or stream, in lower case";
}

/* Repeated headers count as they do in redis/key_message.c. */
const char *typed_value_find_fault(Slice headers, Slice payload) {
    Slice type = {0}, name, text;
    bool has_tree = false;

    for (size_t at = 0; headers.len && header_next(headers, &at, &name, &text);) {
        if (slice_equal(name, REDIS_TYPE_HEADER) && !slice_equal(text, LIT("string")))
            type = text;
        else if (slice_equal(name, REDIS_TREE_HEADER))
            has_tree = true;
        else if (slice_equal(name, LIT(KV_OPERATION)) &&
                 (slice_equal(text, LIT(KV_DELETE)) || slice_equal(text, LIT(KV_PURGE))))
            return NULL;
    }
    if (has_tree)
        return "HW-Tree marks a large collection, which only Redis commands can write";
    return type.len ? find_fault_of_type(type, payload) : NULL;
}
