/* NatsMeta: a nats-server's replica of the meta group, in "<system account>/_js_/_meta_".
 *
 *   peers.idx                  u32 size | u32 count | 8 characters for each peer
 *   snapshots/snap.<term>.<n>  u64 term | u64 index | u32 length | peers | S2 block of JSON | sum
 *   msgs/                      the Raft log, stored like a stream
 *
 * All functions block. */
#pragma once

#include "base/map.h"
#include "store/format/cipher.h"
#include "takeover/nats_store.h"

typedef struct NatsAssignment {
    Slice account, stream, consumer; /* consumer is empty for a stream */
    Slice config;                    /* JSON */
    Slice cluster, peers;            /* of a stream; peers as in NatsMeta */
    int64_t created_ns;
} NatsAssignment;

typedef struct NatsMeta {
    Arena *arena;
    Slice peers;          /* their ids, one behind the other */
    uint64_t term, index; /* of the last entry; 0: the log cannot be read */
    Map assignments;      /* of NatsAssignment, as of that entry */
} NatsMeta;

/* store->meta must be set. What cannot be read stays empty. */
void nats_meta_read(const NatsStore *store, const CipherOptions *cipher, NatsMeta *out_meta);
void nats_meta_done(NatsMeta *meta);
/* NULL: there is none. */
const NatsAssignment *nats_meta_find(const NatsMeta *meta, Slice account, Slice stream,
                                     Slice consumer);
