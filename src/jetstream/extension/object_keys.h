/* HW.KEYS with "objects": one page of the names of an object bucket, as S3 lists them. */
#pragma once

#include "stream/call/call.h"

typedef struct ObjectKeysQuery {
    Slice prefix, after; /* borrowed for the call */
    uint64_t limit;      /* at least 1 */
    bool folders;
    bool deleted; /* only the names whose current version is a delete marker */
} ObjectKeysQuery;

/* This runs on the stream's leader, and takes call. */
void object_keys_answer(ApiCall *call, Stream *stream, const ObjectKeysQuery *query);
