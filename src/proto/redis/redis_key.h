/* Redis keys as KV keys. Every byte string has exactly one KV key, and the reverse.
 *
 * The key is split at ':', each piece is encoded, and the pieces are joined with '.':
 *   1. A piece of only '=', or an empty one, gets one more '='.
 *   2. A byte that a KV key cannot have becomes "=XX", in upper-case hex.
 *   3. '=' becomes "=3D" only where the text would otherwise look like the result of 2 or 3. */
#pragma once

#include "base/buf.h"

/* It has a key's expiry in Unix milliseconds. The message's Nats-TTL is rounded up from it. */
#define REDIS_EXPIRES_HEADER LIT("HW-Expires")

void redis_key_encode(Buf *out, Slice key);
/* False: kv_key is no valid KV key. */
bool redis_key_decode(Buf *out, Slice kv_key);

/* With the patterns of SCAN's MATCH. */
bool redis_key_matches(Slice pattern, Slice key);
/* This takes a step from *steps for each byte of the pattern that it reads. If none is left at the
 * end, the result means nothing. */
bool redis_key_matches_within(Slice pattern, Slice key, size_t *steps);
/* What all keys that match begin with. */
Slice redis_pattern_prefix(Slice pattern);

/* In quotes, with escapes as redis-cli reads them. */
void redis_key_quote(Buf *out, Slice key);
