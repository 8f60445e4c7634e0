#include "store/repair/block_repair.h"

#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "store/format/record.h"

typedef struct Flip {
    size_t at; /* in the block */
    char mask;
} Flip;

static bool is_good(const BlockHead *head, const char *block) {
    return hash_checksum(block + BLOCK_HEAD_BYTES, head->body_len) == head->body_checksum;
}

/* The two are equal, but for the flipped bit. */
static bool repair_cipher_head(const BlockHead *head, char *block, Repaired *out_repaired) {
    char *first = block + BLOCK_HEAD_BYTES;
    char *last = first + head->body_len - CIPHER_HEAD_BYTES;
    char saved[CIPHER_HEAD_BYTES];
    if (head->version != BLOCK_VERSION_ENCRYPTED || head->body_len < 2 * CIPHER_HEAD_BYTES)
        return false;
    *out_repaired = (Repaired){(size_t)(first - block), (size_t)(last - block) + sizeof saved, 1};
    memcpy(saved, first, sizeof saved);
    memcpy(first, last, sizeof saved);
    if (is_good(head, block))
        return true;
    memcpy(first, saved, sizeof saved);
    memcpy(saved, last, sizeof saved);
    memcpy(last, first, sizeof saved);
    if (is_good(head, block))
        return true;
    memcpy(last, saved, sizeof saved);
    return false;
}

/* In the records as they are in clear; a bit of the encrypted bytes is the same bit. */
static unsigned find_flips(const BlockHead *head, char *records, Flip flips[REPAIR_BITS_MAX]) {
    unsigned count = 0;
    size_t len = block_records_len(head);
    Flip flip;
    while (count < REPAIR_BITS_MAX &&
           records_find_flip(slice_from(records, len), &flip.at, &flip.mask)) {
        records[flip.at] ^= flip.mask;
        flip.at += block_records_at(head);
        flips[count++] = flip;
    }
    return count;
}

static void turn(char *block, const Flip *flips, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        block[flips[i].at] ^= flips[i].mask;
}

bool block_repair(const BlockHead *head, char *block, CipherStream *stream,
                  Repaired *out_repaired) {
    size_t at = block_records_at(head), len = block_records_len(head);
    bool is_encrypted = head->version == BLOCK_VERSION_ENCRYPTED;
    Flip flips[REPAIR_BITS_MAX];
    if (repair_cipher_head(head, block, out_repaired))
        return true;
    char *clear = is_encrypted && !stream ? NULL : mem_try_alloc(len + 1);
    if (clear == NULL)
        return false;
    if (is_encrypted)
        cipher_stream_apply(stream, head->offset + at, clear, block + at, len);
    else
        memcpy(clear, block + at, len);
    unsigned count = find_flips(head, clear, flips);
    mem_free(clear);
    turn(block, flips, count);
    if (count == 0 || !is_good(head, block)) {
        turn(block, flips, count);
        return false;
    }
    *out_repaired =
        (Repaired){flips[0].at, flips[count - 1].at + 1, count}; /* they come in order */
    return true;
}
