/* The leader's walks over a bucket's names, and their messages, which are packed.
 *
 *   list request   prefix | delimiter | after | max, and for versions: scope | after_version
 *   list answer    has more | count | of each: kind | name, and unless it is a folder:
 *                  etag | size | time | checksum kind | is composite
 *
 * If the kind has 64 added, these follow: version id | number | sequence | is noncurrent | count of
 * tags | name and value of each. */
#pragma once

#include "object/bucket/object_list.h"
#include "object/object_call.h"

extern const ObjectVerb LIST_VERB;
/* If the bucket has no object or version, it is closed for its deletion (object_store_close).
 * OBJECT_CONFLICT: something was written meanwhile. The answer is the bucket's deletion mark, or
 * empty. */
extern const ObjectVerb CLOSE_VERB;

/* These end a listing for a request of the API. Each takes call. */
typedef struct ListWalkOps {
    void (*answer)(ApiCall *call, ObjectResult result, const ObjectMessage *answer);
    void (*abandon)(ApiCall *call, WaitEnd end); /* the stream has gone, or lost its lead */
} ListWalkOps;

/* This runs LIST_VERB on the stream's leader for a call that is no ObjectCall. Each object has its
 * seq, in any scope. It copies the query's texts. ops may run before it returns. */
void list_walk_run(ApiCall *call, Stream *stream, ListQuery query, const ListWalkOps *ops);

void list_query_write(Buf *out, const ListQuery *query);
/* Its entries lie in arena, their texts in answer. False: it is not understood. */
bool list_page_read(Slice answer, Arena *arena, ListPage *out_page);
