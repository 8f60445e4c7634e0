/* DeclaredBucket: a bucket that the configuration asks for. server/server_buckets.c creates it. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"

enum { DECLARED_BUCKETS_MAX = 256 };

/* The end of a message about a bucket with is_kind_unsaid and the name of a Redis database. */
#define DECLARED_KIND_REMEDY                                                                       \
    "add kind: kv to give its settings to the database, or kind: objects for a second bucket"

typedef struct StreamConfig StreamConfig;

typedef struct DeclaredBucket {
    Slice account;
    Slice name;            /* as NATS spells it */
    bool is_kv;            /* else it holds objects */
    bool is_kind_unsaid;   /* Nothing says that objects are meant, so a database may be. */
    int64_t ttl_ns;        /* 0: none. Whole days for objects */
    int64_t marker_ttl_ns; /* 0: expired keys leave no markers */
    int64_t history;
    int64_t max_bytes; /* 0: no limit */
    bool evicts;
    bool has_backups_off;
    bool has_versions;
    Slice public_keys; /* the pattern of the objects that anybody may get; empty: none */
} DeclaredBucket;

/* The results lie in arena. */
DeclaredBucket declared_bucket_copy(const DeclaredBucket *bucket, Arena *arena);
Slice declared_bucket_stream(const DeclaredBucket *bucket, Arena *arena);

/* Appends the JSON of its stream's config. */
void declared_bucket_write_config(Buf *out, const DeclaredBucket *bucket, int64_t replicas);
/* Appends how the existing stream differs, or nothing. It compares effects, not the text of rules
 * and policies, so that any tool can make a bucket match. */
void declared_bucket_write_differences(Buf *out, const DeclaredBucket *bucket,
                                       const StreamConfig *config);
