/* What the headers of a message in a key-value bucket say about it. */
#pragma once

#include "base/buf.h"
#include "proto/redis/collection_json.h"
#include "proto/redis/redis_key.h"

#define TYPE_HEADER LIT("HW-Type")

/* The result is 0 without a valid HW-Expires. */
int64_t key_expires_ms(Slice headers);
/* Empty: the message has no such header. */
Slice key_header(Slice headers, Slice name);
/* COLLECTION_TYPES: the value is no Redis collection. */
CollectionType key_collection_type(Slice headers);
/* The kind of an entry that is no plain value, Redis collection or marker. Empty: it is one. */
Slice key_unknown_kind(Slice headers);
/* The type of a large collection, whose elements are not in its message. Empty: it is none. */
Slice key_tree_type(Slice headers);
/* The subject belongs to a large collection, and is no key. */
bool key_subject_is_page(Slice subject);
/* False: the header was a condition or an order for one write, or the server has set it. */
bool key_header_is_own(Slice name);
/* This tells whether HW-Expires is the exact time of an entry that ends at expires_ns, which is 0
 * or INT64_MAX for never. It is not after a touch, or if somebody has edited an export. */
bool key_has_exact_expiry(Slice headers, int64_t expires_ns);
/* Appends a block with only the application's own headers, or nothing if it has none. With
 * keeps_expiry, HW-Expires counts as one of them. */
void key_write_own_headers(Buf *out, Slice headers, bool keeps_expiry);
/* Whether the entry ends with the client that holds it. If a lease only carries the expiry of a
 * key from copy-redis, the answer is false, and *out_expires_ns gets that expiry. */
bool key_is_lease(Slice headers, int64_t *out_expires_ns);
