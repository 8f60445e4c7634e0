/* Walk: reads a collection page by page, from Redis or from the bucket. The caller carries the
 * commands and their replies. */
#pragma once

#include "admin/redis/redis_link.h"
#include "proto/redis/collection_json.h"

/* A page is asked for no more. Redis does not tell the sizes of elements, so this alone bounds a
 * page in which large ones follow small ones. */
enum { WALK_ELEMENTS_MAX = 256 };

/* Equal collections have equal summaries. Only a stream has a last_id. */
typedef struct Summary {
    uint64_t len, digest;
    EntryId last_id;
} Summary;

bool summary_equal(const Summary *a, const Summary *b);

/* The caller sets the first three, and zeroes the rest. */
typedef struct Walk {
    CollectionType type;
    Slice key;
    size_t window_bytes; /* A page has about so many, going by the page before it. */
    Summary seen;        /* The walk leaves its last_id alone. */
    bool is_done;
    uint64_t more; /* The next page is asked for one element and so many more. */
    uint64_t cursor;
    EntryId next_id;
} Walk;

/* This appends the command that gives the length of the collection. */
void walk_write_length_command(const Walk *walk, Buf *out);
void walk_write_command(const Walk *walk, Buf *out);
/* This takes the reply to that command, and returns the array in it that has the elements. NULL
 * means that the reply is not understood. */
const redisReply *walk_take(Walk *walk, const redisReply *reply);

/* An element has so many items of that array. */
static inline size_t walk_width(CollectionType type) {
    return type == COLLECTION_HASH || type == COLLECTION_ZSET ? 2 : 1;
}

/* The item is an entry of a stream, which walk_take has passed. This fills fields anew, and the
 * result borrows from it. */
Element walk_entry(const redisReply *item, Buf *fields);
