/* WITNESS: what a member of a cluster remembers of the logs of the others, and the proof that its
 * own store is no copy (journal/replica_witness.c). Each write makes a new file that holds its own
 * time of birth. No tool can copy that time, so a file that holds another one is a copy.
 *
 *   offset  size  field
 *        0     8  magic "HWWITNS1"
 *        8     8  birth of the file in ns; 0: the file system keeps none; 1: the store is a copy
 *       16  24 n  for each other server: its number, its run, the last block of its log
 *      end     8  XXH3-64 of the bytes before
 *
 * All functions block. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/status.h"
#include "base/vec.h"

typedef struct PeerBlock {
    uint64_t server, run, block;
} PeerBlock;

typedef struct WitnessFile {
    bool is_copy;
    VEC(PeerBlock) peers;
} WitnessFile;

/* The caller frees out_file->peers. ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO. */
MUST_CHECK Status witness_file_read(const char *dir, WitnessFile *out_file);
/* Durably; after a failure the old file is there, or the new one. */
MUST_CHECK Status witness_file_write(const char *dir, const WitnessFile *file);
