/* Reads streams and large collections from Redis, a page at a time. Redis has no snapshot of one
 * key. So a reading is trusted only if a second one gives the same summary.
 *
 * False means that the link has failed. Where a key cannot be read, the item's source becomes
 * KEY_CHANGING or KEY_SKIPPED. */
#pragma once

#include "admin/redis/redis_source.h"

/* A page is as walk_take returns it. The reading ends early if this returns false. */
typedef bool OnPage(void *cookie, const redisReply *page);

/* This reads the item's collection once, and sets *out_summary. */
bool pages_read(Source *source, Item *item, OnPage *on_page, void *cookie, Summary *out_summary);

/* If the item's stream is so small that the bucket keeps it as JSON, this sets its value and its
 * expiry, and it is no longer large. */
bool pages_read_small_stream(Source *source, Item *item, Arena *arena, size_t value_bytes_max);
