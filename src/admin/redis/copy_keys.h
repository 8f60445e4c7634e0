/* Copy: makes the pending keys of the bucket equal to those of Redis, or says how they differ. */
#pragma once

#include "admin/redis/key_set.h"
#include "admin/redis/kv_target.h"
#include "admin/redis/redis_shards.h"

typedef enum CopyMode { MODE_COPY, MODE_FOLLOW, MODE_VERIFY } CopyMode;

typedef struct CopyCounts {
    uint64_t written, unchanged, deleted;
    uint64_t foreign;   /* only in the bucket, and not written by the copy */
    uint64_t different; /* found by MODE_VERIFY */
} CopyCounts;

typedef struct Copy {
    CopyMode mode;
    Slice pattern;
    const char *source_name; /* NULL: its address, or its name in Sentinel */
    bool allows_mass_delete;
    Shards shards;
    Buf origin; /* the text of target.origin */
    Target target;
    Buf *error; /* the target's, which the shards use too */
    KeySet pending;
    /* MODE_VERIFY names a key only if it differs twice, as a copy that follows may be behind. */
    KeySet suspects;
    bool is_rechecking;
    Map skipped; /* keys that cannot be copied at present; each value is its key's bytes */
    /* The source of a key that Redis lacks, and that may be this Redis under another address. */
    Buf doubtful_origin;
    KeySet with_groups; /* These streams have been named for their consumer groups. */
    bool has_expiring_keys;
    bool is_listening; /* It still takes the changes that Redis reports. */
    CopyCounts counts;
    Batch batch;
    Batch large; /* It has one large key of the batch at a time. */
} Copy;

/* Adds key to the pending ones if it matches the pattern. An OnKey. */
void copy_note_key(void *copy, Slice key);
/* Deals with one batch of them. Those that it does not finish stay pending. */
Outcome copy_some_keys(Copy *copy);
/* Whether the bucket has a value that was copied from this Redis. */
bool copy_owns(const Copy *copy, const Item *item);
/* For a key of the bucket that no Redis key maps to. */
void copy_note_foreign(Copy *copy, Slice kv_key);
/* After a failure of the shards. */
Outcome copy_disconnect(Copy *copy);
