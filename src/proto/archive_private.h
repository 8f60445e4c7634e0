/* What the files of the archive reader share. */
#pragma once

#include "base/vec.h"
#include "proto/archive.h"
#include "proto/s2.h"
#include "proto/tar.h"

typedef enum MemberKind { MEMBER_NONE, MEMBER_BLOCK } MemberKind;

enum { ARCHIVE_KEY_BYTES = 32 };

struct ArchiveReader {
    S2Reader s2;
    Buf window; /* decompressed bytes; those before at are consumed */
    size_t at;
    size_t decoded; /* plain bytes since the last ERR_BUSY */
    uint64_t fed;   /* bytes of the S2 stream so far */
    unsigned version;
    bool is_over, is_begun; /* is_begun: the archive's mandatory item was read */
    const char *why;        /* why it is corrupt, if the S2 stream is not */
    Buf stream;             /* name */
    ArchivePendings pending;
    uint64_t last_seq; /* of the messages of version 2 */

    /* version 1 */
    uint64_t to_skip;
    MemberKind member;
    uint64_t left; /* of the member's body, without padding */
    uint64_t padding;
    uint8_t key[ARCHIVE_KEY_BYTES]; /* of the block */
    bool is_block_begun, is_block_packed;
    Buf plain; /* a block that was compressed by itself */
    size_t plain_at;
    Buf long_name; /* of the next member */
    uint64_t long_size;
    bool has_long_size;
    bool is_head_kept; /* the next call reads the same tar header again */
    Buf meta;          /* the last meta.inf, for its sum */
    Buf consumer, consumer_json;
    bool has_consumer; /* its meta.inf was read, its o.dat may follow */
};

/* Gives at least n unconsumed bytes, borrowed until the next call. ERR_AGAIN, ERR_BUSY,
 * ERR_CORRUPT. */
MUST_CHECK Status archive_want(ArchiveReader *reader, size_t n, Slice *out_bytes);
static inline void archive_take(ArchiveReader *reader, size_t n) {
    reader->at += n;
}
static inline Status archive_fail(ArchiveReader *reader, const char *why) {
    reader->why = why;
    return ERR_CORRUPT;
}
/* Gives consumer the entries in order, one for each sequence. */
void archive_give_pending(ArchivePendings *pending, ArchiveConsumer *consumer);
/* Adds the count of sseq's redeliveries. Without a pending entry, sseq counts as given up. */
void archive_add_redelivered(ArchivePendings *pending, uint64_t sseq, uint64_t count);
/* Go's varints. ERR_AGAIN: bytes end before it does. */
MUST_CHECK Status archive_cut_uvarint(Slice *from, uint64_t *out_value);
MUST_CHECK Status archive_cut_varint(Slice *from, int64_t *out_value);

MUST_CHECK Status archive_v1_next(ArchiveReader *reader, ArchiveItem *out_item);
void archive_v1_done(ArchiveReader *reader);
