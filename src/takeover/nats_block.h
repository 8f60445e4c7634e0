/* NatsBlock: one block of a stream of nats-server, read, decrypted and decompressed. */
#pragma once

#include "proto/filestore.h"
#include "takeover/nats_key.h"
#include "takeover/nats_store.h"

typedef struct NatsBlock {
    Buf bytes; /* records */
    size_t at; /* of the next one */
    uint8_t key[FILESTORE_KEY_BYTES];
    Buf file; /* scratch */
} NatsBlock;

void nats_block_done(NatsBlock *block);
/* folder: msgs. ERR_NOT_FOUND, ERR_IO; ERR_DENIED: its key cannot be had; ERR_CORRUPT: it cannot be
 * decompressed; ERR_MEMORY. *out_file_bytes: its size on disk. *out_last_sum: its last 8 bytes, 0
 * when it has none. */
MUST_CHECK Status nats_block_load(NatsBlock *block, const char *folder, uint32_t number,
                                  const NatsStreamDir *stream, const CipherOptions *options,
                                  uint64_t *out_file_bytes, uint64_t *out_last_sum);
/* OK; ERR_NOT_FOUND: that was all; ERR_RANGE: a record whose checksum does not match, which is
 * passed over; ERR_CORRUPT: from `at` on nothing can be made out. */
MUST_CHECK Status nats_block_next(NatsBlock *block, FilestoreRecord *out_record);
/* After ERR_CORRUPT: what is left is part of one record, or nothing but zeros, as a write leaves it
 * that did not end. */
bool nats_block_is_torn(const NatsBlock *block);
