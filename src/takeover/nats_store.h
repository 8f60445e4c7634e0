/* NatsStore: the store directory of nats-server, "<store_dir>/jetstream": which streams it holds.
 *
 *   <account>/streams/<stream>/  meta.inf, meta.sum, meta.key
 *                                msgs/  <n>.blk, <n>.key, index.db
 *                                obs/<consumer>/  meta.inf, meta.sum, meta.key, o.dat
 *
 * proto/filestore.h draws the files. Nothing is ever written there. */
#pragma once

#include "base/arena.h"
#include "base/status.h"
#include "base/vec.h"

enum { NATS_STREAM_DEPTH = 3 }; /* obs/<consumer>/o.dat */

typedef struct NatsStreamDir {
    Slice account, name; /* as the folders are called */
    const char *path;
    uint64_t bytes; /* of its blocks */
    Status status;  /* not OK: the account's streams or meta group cannot be read; name is "*" */
    /* NULL, or the path of a link that leads nowhere and hides a part of it. */
    const char *dangling;
} NatsStreamDir;

typedef struct NatsStore {
    Arena *arena;
    const char *dir;
    const char *meta;           /* of a cluster's member: its folder of the meta group; else NULL */
    VEC(NatsStreamDir) streams; /* ascending by account and name */
    uint64_t bytes;
} NatsStore;

/* ERR_NOT_FOUND: no directory of that name, or neither a stream nor a meta group in it. ERR_IO: it
 * cannot be listed. */
MUST_CHECK Status nats_store_scan(const char *dir, NatsStore *out_store);
void nats_store_done(NatsStore *store);
