/* Mending: single flipped bits are what disks and memories do most. The checksums of a block's
 * records say which bits they must have been, one a record, and the checksum of the block whether
 * they were. So they cost nothing, and a last block that rotted is not taken for one whose write
 * was cut short. Private to store/. */
#pragma once

#include "store/format/block.h"
#include "store/format/cipher.h"

/* More in one block are damage. */
enum { REPAIR_BITS_MAX = 8 };

typedef struct Repaired {
    size_t from, to; /* bytes of the block, between which the bits were */
    unsigned bits;
} Repaired;

/* block: as on disk, of block_bytes(head->body_len), with a body whose checksum is wrong; stream:
 * of its segment, NULL when it is not encrypted or not known how. True: the checksum is right now.
 * False: as it was. O(body). */
bool block_repair(const BlockHead *head, char *block, CipherStream *stream, Repaired *out_repaired);
