/* SUPER.a and SUPER.b have what is known about a store before its log is read. "SUPER" in
 * docs/internals/format.md has the layout. It is private to store/.
 *
 * A seal says that a write or sync failed at its place, and that the log went on in a later segment
 * with the block of its number. What stands from there on in its segment was refused: it is
 * nobody's. All blocks before that number are durable. */
#pragma once

#include <stdint.h>

#include "base/status.h"
#include "store/format/block.h"
#include "store/format/cipher.h"
#include "store/format/record.h"

enum {
    SUPER_VERSION = 1,
    SUPER_VERSION_SEALED = 2,
    SUPER_VERSION_ENCRYPTED = 3, /* with or without seals */
    SUPER_BYTES = 4096,
    SUPER_SEALS_MAX = 64,
};

typedef struct Seal {
    LogPosition at;
    uint64_t number;
} Seal;

typedef struct Super {
    uint64_t generation;
    uint8_t store_id[STORE_ID_BYTES];
    uint64_t epoch;
    LogPosition floor;
    uint64_t durable;
    LogPosition durable_end;
    uint64_t hole_end;
    WrappedKey key; /* kind 0: not encrypted */
    uint64_t seal_count;
    Seal seals[SUPER_SEALS_MAX]; /* ascending */
} Super;

/* OK; ERR_NOT_FOUND: no file (or an unfinished first one); ERR_CORRUPT: both damaged; ERR_VERSION:
 * newer, or not ours; ERR_IO. *out_is_one_damaged: the other copy had to do. */
MUST_CHECK Status super_read(const char *dir, Super *out_super, bool *out_is_one_damaged);

/* Raises the generation and writes the older copy (both, and the directory, when is_first).
 * Blocking. After a failure the same copy is written next, so that the other one stays whole. */
MUST_CHECK Status super_write(const char *dir, Super *super, bool is_first);

/* Adds a seal, behind all others. Those of segments before first_segment are dropped; of too many,
 * the oldest. */
void super_seal(Super *super, LogPosition at, uint64_t number, uint64_t first_segment);
/* Drops the seals of segments behind segment. */
void super_unseal_after(Super *super, uint64_t segment);
/* Where the segment's blocks end at the latest: UINT64_MAX when it is not sealed. */
uint64_t super_sealed_at(const Super *super, uint64_t segment);
/* The highest sealed segment; 0 = none. */
uint64_t super_sealed_last(const Super *super);
/* Number of a block that is certainly durable, as are all before it; 0 = not known. */
uint64_t super_durable(const Super *super);
