/* Any bytes: as a Redis key they come back from their KV key, and as a pattern, a URL, a cluster's
 * nodes and a collection's JSON they are read without harm. As elements they give valid JSON, from
 * which they come back. */
#include <assert.h>
#include <jansson.h>

#include "admin/redis/redis_slots.h"
#include "admin/redis/redis_url.h"
#include "proto/redis/collection_json.h"
#include "proto/redis/redis_key.h"
#include "proto/redis/typed_value.h"
#include "proto/subject.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool append_element(void *out, const Element *element) {
    buf_append(out, element->name);
    buf_append(out, element->value);
    return true;
}

static void try_collections(Slice bytes, Slice head, Slice tail, Arena *arena) {
    const Element elements[] = {{.value = head}, {.value = tail}};
    Buf json = {0}, read = {0};
    EntryId last_id;

    collection_json_write(&json, COLLECTION_LIST, elements, 2, (EntryId){0});
    json_t *list = json_loadb(buf_slice(&json).ptr, json.len, JSON_ALLOW_NUL, NULL);
    assert(json_array_size(list) == 2);
    json_decref(list);
    assert(collection_json_read(buf_slice(&json), COLLECTION_LIST, arena, append_element, &read,
                                &last_id));
    assert(slice_equal(buf_slice(&read), bytes));

    for (CollectionType type = 0; type < COLLECTION_TYPES; type++)
        (void)collection_json_read(bytes, type, arena, append_element, &read, &last_id);
    (void)typed_value_find_fault(head, tail);
    (void)typed_value_find_fault(LIT("NATS/1.0\r\nHW-Type: hash\r\n\r\n"), bytes);
    buf_done(&json);
    buf_done(&read);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    const Slice bytes = slice_first(slice_from(data, size), 1024);
    const Slice head = slice_first(bytes, bytes.len / 2), tail = slice_from_at(bytes, head.len);
    Arena *arena = arena_new();
    Buf there = {0}, back = {0};
    RedisUrl url;

    redis_key_encode(&there, bytes);
    assert(subject_is_literal(buf_slice(&there)));
    assert(redis_key_decode(&back, buf_slice(&there)) && slice_equal(buf_slice(&back), bytes));
    assert(!redis_key_matches(head, tail) || slice_starts_with(tail, redis_pattern_prefix(head)));
    assert(redis_url_parse(bytes, arena, &url) || (url.host.len > 0 && url.port > 0));
    SlotMap *map = slot_map_parse(bytes, &(RedisUrl){.host = LIT("a"), .is_tls = size % 2}, &there);
    assert(!map || map->owners[redis_key_slot(bytes)] < map->primaries);
    slot_map_free(map);

    try_collections(bytes, head, tail, arena);
    buf_done(&there);
    buf_done(&back);
    arena_free(arena);
    return 0;
}
