/* Reads values from Redis. Redis counts replies that it has not sent yet against maxmemory, and
 * evicts keys to make room for them. So each value is measured first, and only a bounded number of
 * bytes is asked for at a time. */
#pragma once

#include "admin/redis/redis_source.h"

/* Sets Item.source of each, but where that is KEY_SKIPPED already. A larger string is skipped. A
 * larger collection, and any stream, only gets its type and is_large. False: the link has failed.
 */
bool reading_run(Source *source, Batch *batch, size_t value_bytes_max);

/* So many bytes may be asked for at a time. */
size_t reading_window_bytes(const RedisStatus *status);
/* This sets the item's expiry and read_ms anew. */
bool reading_read_expiry(Source *source, Item *item);
/* This skips the item if one of these fields expires. They alternate with their values. */
bool reading_check_fields(Source *source, Item *item, const redisReply *fields);
