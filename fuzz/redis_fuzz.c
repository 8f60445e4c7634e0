/* Any bytes: as a Redis key they come back from their KV key, as a pattern, a URL and a cluster's
 * nodes they are read without harm, and as a collection they give valid JSON. */
#include <assert.h>
#include <jansson.h>

#include "admin/redis/redis_slots.h"
#include "admin/redis/redis_url.h"
#include "admin/redis/redis_value.h"
#include "proto/redis/redis_key.h"
#include "proto/subject.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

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

    buf_clear(&there);
    redis_write_list(&there, (Slice[]){head, tail}, 2);
    json_t *list = json_loadb(buf_slice(&there).ptr, there.len, JSON_ALLOW_NUL, NULL);
    assert(json_array_size(list) == 2);
    json_decref(list);
    buf_done(&there);
    buf_done(&back);
    arena_free(arena);
    return 0;
}
