/* Reads keys from Redis. It sends no command that writes. All return false when the link has
 * failed, and it must then be closed. */
#pragma once

#include "move/redis/batch.h"
#include "move/redis/redis_link.h"

typedef void OnKey(void *cookie, Slice key);

/* Refuses a server that cannot be copied whole. out_size: the keys of the database. out_others: the
 * other databases that have keys, as text. */
bool source_inspect(RedisLink *link, uint64_t *out_size, Buf *out_others);
/* One step of a scan, which begins and ends with cursor 0. */
bool source_scan(RedisLink *link, Slice pattern, uint64_t *cursor, OnKey *on_key, void *cookie);
/* Calls on_key for those of the keys that Redis does not have. */
bool source_find_absent(RedisLink *link, const Slice *keys, size_t count, OnKey *on_key,
                        void *cookie);
/* Sets Item.source of each, but where that is KEY_SKIPPED already. Larger values are skipped. */
bool source_read(RedisLink *link, Batch *batch, size_t value_bytes_max);
