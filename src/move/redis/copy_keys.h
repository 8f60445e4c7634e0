/* Copy: makes the pending keys of the bucket equal to those of Redis, or says how they differ. */
#pragma once

#include "move/redis/key_set.h"
#include "move/redis/kv_target.h"
#include "move/redis/redis_link.h"

typedef enum CopyMode { MODE_COPY, MODE_FOLLOW, MODE_VERIFY } CopyMode;

typedef struct CopyCounts {
    uint64_t written, unchanged, deleted;
    uint64_t foreign;   /* only in the bucket, and not written by the copy */
    uint64_t different; /* found by MODE_VERIFY */
} CopyCounts;

typedef struct Copy {
    CopyMode mode;
    Slice pattern;
    RedisLink link;
    Target target;
    Buf error; /* of the link and the target */
    KeySet pending;
    /* MODE_VERIFY names a key only if it differs twice, as a copy that follows may be behind. */
    KeySet suspects;
    bool is_rechecking;
    Map skipped; /* keys that cannot be copied at present; each value is its key's bytes */
    CopyCounts counts;
    Batch batch;
} Copy;

/* Adds key to the pending ones if it matches the pattern. An OnKey. */
void copy_note_key(void *copy, Slice key);
/* Deals with one batch of them. Those that it does not finish stay pending. */
Outcome copy_some_keys(Copy *copy);
/* For a key of the bucket that no Redis key maps to. */
void copy_note_foreign(Copy *copy, Slice kv_key);
/* After a failure of the link, which it closes. */
Outcome copy_drop_link(Copy *copy, RedisLink *link);
