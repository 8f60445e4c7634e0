/* WITNESS has what a member of a cluster remembers of the logs of the others, and the proof that
 * its own store is no copy (journal/raft/replica_witness.c). Each write makes a new file that holds
 * its own time of birth. No tool can copy that time, so a file that holds another one is a copy.
 *
 * "Files" in docs/internals/format.md has the layout and its versions. All functions block. */
#pragma once

#include <stdint.h>

#include "base/slice.h"
#include "base/status.h"
#include "base/vec.h"

typedef struct PeerBlock {
    uint64_t server, run, block;
    uint64_t version;  /* rises with each change: the file and the log may both have the peer */
    uint64_t heard_in; /* the last run of this server that has heard from it, or missed it */
} PeerBlock;
typedef VEC(PeerBlock) PeerBlocks;
enum { PEER_BLOCK_V1_BYTES = 24 };
/* In heard_in: that run has begun to vote without hearing from the peer. Earlier releases set the
 * bit for a run that they could not save, and then assume the same. */
enum { PEER_MISSED = 1 };

/* One start of this server. */
typedef struct OwnRun {
    uint64_t id, start_block;
} OwnRun;
typedef VEC(OwnRun) OwnRuns;

typedef struct WitnessFile {
    bool is_copy;
    bool lacks_misses;      /* as read: it is older than version 3 */
    uint64_t unsynced_boot; /* disk_boot_id while the log may have unsynced writes; else 0 */
    OwnRuns runs;           /* the oldest first */
    PeerBlocks peers;
    bool has_dropped_block; /* at a start, and not all replicas have caught up since */
    uint64_t peers_to_warn; /* were absent when a lost block was given up: bit (server % 64) */
} WitnessFile;

/* Appends to out the peers in bytes, which take each_bytes. False: bytes are left over. */
bool peer_blocks_parse(Slice bytes, size_t each_bytes, PeerBlocks *out);

void witness_file_done(WitnessFile *file);
/* ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO. */
MUST_CHECK Status witness_file_read(const char *dir, WitnessFile *out_file);
/* Durably; after a failure the old file is there, or the new one. */
MUST_CHECK Status witness_file_write(const char *dir, const WitnessFile *file);
