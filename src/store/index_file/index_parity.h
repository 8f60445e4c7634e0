/* IndexParity: a checksum for each block of an index file's body, and parity from which a bad block
 * is reconstructed. Block i belongs to stripe i % stripe_count, and a stripe survives the loss of
 * one block. So any stripe_count blocks in a row may fail.
 *
 * Both cover the bytes as the disk has them, encrypted or not. They are computed from the index
 * file, so a parity file that is missing or corrupt costs one read of that. All of it blocks. */
#pragma once

#include "store/index_file/index_file_format.h"
#include "store/index_file/index_handle.h"
#include "store/index_file/index_stack.h"

typedef struct IndexParity {
    char *path;     /* NULL: no parity file is used */
    uint64_t *sums; /* of each block, the last one padded with zeros */
    uint64_t block_count, stripe_count;
    char *stripes; /* NULL: they are in the file */
} IndexParity;

/* <store_dir>/parity.<group>.<generation>, owned. NULL if the folder has no store_dir. */
char *index_parity_path(IndexFolder folder, uint64_t generation);
bool index_parity_is_name(const char *name);

/* path may be NULL. Then index_parity_load or index_parity_compute. */
void index_parity_init(IndexParity *parity, const char *path, const IndexFileHead *head);
void index_parity_done(IndexParity *parity);

/* Reads the checksums. False: there is no readable parity file of this index file. */
bool index_parity_load(IndexParity *parity, const IndexFileHead *head);
/* Reads the whole body, verifies it by the index file's own checksums, and writes the parity file.
 * If space is short or that fails, the parity stays in memory. ERR_CORRUPT, ERR_IO, ERR_MEMORY;
 * ERR_FULL: no descriptor. */
MUST_CHECK Status index_parity_compute(IndexParity *parity, IndexHandle *index,
                                       const IndexFileHead *head, const uint64_t *own_sums);

/* The XOR of the stripe's blocks, not verified. Fails as index_handle_read does. Any thread. */
MUST_CHECK Status index_parity_read(const IndexParity *parity, uint64_t stripe, char *to);
/* Removes the parity file, so that the next start verifies the whole index file. */
void index_parity_discard(const IndexParity *parity);
/* Whether path is the parity file of that index file, and its stripes are not what was written. */
bool index_parity_is_corrupt(const char *path, const IndexFileHead *head);

static inline void index_parity_add(char *restrict stripe, const char *restrict block) {
    for (size_t at = 0; at < INDEX_FILE_BLOCK_BYTES; at += sizeof(uint64_t)) {
        uint64_t sum, word;
        memcpy(&sum, stripe + at, sizeof sum);
        memcpy(&word, block + at, sizeof word);
        sum ^= word;
        memcpy(stripe + at, &sum, sizeof sum);
    }
}
