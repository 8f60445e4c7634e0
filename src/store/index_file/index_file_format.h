/* How an index file looks on disk. Private to store/. docs/internals/format.md explains it. */
#pragma once

#include <string.h>

#include "base/hash.h"
#include "io/disk.h"
#include "store/index_file/index_file.h"

enum {
    INDEX_FILE_VERSION = 1,
    INDEX_FILE_VERSION_ENCRYPTED = 2,
    INDEX_FILE_HEAD_BYTES = 4096,
    INDEX_FILE_CIPHER_AT = 4064,       /* the CipherHead of an encrypted one; owner: 0 */
    INDEX_FILE_SUM_BYTES = 256 * 1024, /* of body for each checksum */
    INDEX_FILE_BLOCK_BYTES = 4096,     /* of body that are read and verified together */
    INDEX_FILE_SUM_BLOCKS = INDEX_FILE_SUM_BYTES / INDEX_FILE_BLOCK_BYTES,
    INDEX_FILE_TEXT_BLOCK = 32,  /* subjects in a block of texts */
    INDEX_FILE_STATE_BLOCK = 64, /* subjects in a block of states */
    INDEX_FILE_BUCKET_IDS = 12,
    INDEX_FILE_BUCKET_FULL = 8,   /* on average, at most */
    INDEX_FILE_PLACES_PAGES = 64, /* pages in a piece of places */
    INDEX_FILE_SLACK = 8,         /* behind the body: columns are read 8 bytes at a time */
};

typedef enum IndexFileSectionKind {
    INDEX_FILE_TEXTS,       /* blocks of front-coded subjects */
    INDEX_FILE_TEXT_INDEX,  /* u64 offset of each block in INDEX_FILE_TEXTS */
    INDEX_FILE_HASH,        /* IndexFileBucket */
    INDEX_FILE_SLOTS,       /* columns of each page */
    INDEX_FILE_PAGES,       /* IndexFilePage */
    INDEX_FILE_STATES,      /* columns of each block */
    INDEX_FILE_STATE_INDEX, /* u64 offset of each block in INDEX_FILE_STATES */
    INDEX_FILE_SEGMENTS,    /* IndexFileSegment */
    INDEX_FILE_DUES,        /* IndexFileDue */
    INDEX_FILE_PLACES,      /* pieces, each with its own checksum */
    INDEX_FILE_SECTIONS
} IndexFileSectionKind;

typedef struct IndexFileSection {
    uint64_t at, bytes;
} IndexFileSection;

typedef struct IndexFileHead {
    char magic[8]; /* "HWRUNIDX" */
    uint32_t version, subject_count;
    uint64_t message_count, bucket_count;
    IndexFileSection sections[INDEX_FILE_SECTIONS];
    uint64_t body_end; /* of all sections but the places. Checksums of it follow, one u64 for each
                          INDEX_FILE_SUM_BYTES, then the places */
    uint64_t file_bytes, sums_checksum, head_checksum;
} IndexFileHead;
static_assert(sizeof(IndexFileHead) == 32 + 16 * INDEX_FILE_SECTIONS + 32, "the head has no holes");

/* Columns, each count values of its width: places, times, sizes, subjects, nexts (with the mark as
 * lowest bit); what is added to them. */
typedef struct IndexFileSlotsHead {
    uint64_t place;
    int64_t time_ns;
    uint32_t size, subject;
    uint8_t place_width, time_width, size_width, subject_width, next_width, place_shift, zero[2];
} IndexFileSlotsHead;
static_assert(sizeof(IndexFileSlotsHead) == 32, "the head of a page's columns is 32 bytes");

/* Columns: first, last - first, count - 1 (with has_empty: count), last - link + 1 (0 = no link),
 * replaces + 1. A stream's oldest file has neither empty entries nor the last two columns. */
typedef struct IndexFileStatesHead {
    uint64_t first;
    uint8_t first_width, span_width, count_width, link_width, replaces_width, has_empty, zero[2];
} IndexFileStatesHead;
static_assert(sizeof(IndexFileStatesHead) == 16, "the head of a block of states is 16 bytes");

/* A cache line. A subject that found its bucket full lies in a later one, and each it went past
 * counts it. */
typedef struct IndexFileBucket {
    uint8_t tags[INDEX_FILE_BUCKET_IDS]; /* 0 = free */
    uint32_t passed;
    uint32_t ids[INDEX_FILE_BUCKET_IDS]; /* ordinals */
} IndexFileBucket;
static_assert(sizeof(IndexFileBucket) == 64, "a bucket is a cache line");

/* A piece of places: this, then for each page its number (u64), its bits, and for each message the
 * distance of its place to the previous one in the piece, zigzag, 7 bits a byte; 0 = not in the
 * log. */
typedef struct IndexFilePlacesHead {
    uint32_t bytes, page_count;
    uint64_t checksum; /* of what follows, and of the fields before as seed of it */
} IndexFilePlacesHead;

/* index_file.c, index_file_open.c */
/* The section is a part of the body. It is good until the next look-up in any file. */
Slice index_file_section(const IndexFile *file, IndexFileSectionKind kind);
uint64_t index_file_sums_bytes(const IndexFileHead *head);
/* OK, ERR_CORRUPT, ERR_VERSION. */
Status index_file_head_check(const IndexFileHead *head, uint64_t file_bytes);
/* Reads and checks it. out_bytes: the size of the file, set whenever it is known. */
Status index_file_head_read(DiskFile *file, IndexFileHead *out_head, uint64_t *out_bytes);

/* index_file_salvage.c */
uint64_t index_file_places_checksum(const IndexFilePlacesHead *head, const char *bytes);

static inline uint64_t index_file_block_count(const IndexFileHead *head) {
    return (head->body_end - INDEX_FILE_HEAD_BYTES + INDEX_FILE_BLOCK_BYTES - 1) /
           INDEX_FILE_BLOCK_BYTES;
}

/* Where those blocks lie, up to the end of the body. */
static inline IndexFileSection index_file_blocks(const IndexFileHead *head, uint64_t first,
                                                 uint64_t count) {
    const uint64_t at = INDEX_FILE_HEAD_BYTES + first * INDEX_FILE_BLOCK_BYTES;
    const uint64_t left = head->body_end - at, bytes = count * INDEX_FILE_BLOCK_BYTES;
    return (IndexFileSection){at, left < bytes ? left : bytes};
}

static inline uint64_t index_file_hash(Slice subject) {
    return hash_checksum(subject.ptr, subject.len);
}

static inline uint64_t index_file_bucket_of(uint64_t hash, uint64_t bucket_count) {
    return (uint64_t)((unsigned __int128)hash * bucket_count >> 64);
}

static inline uint8_t index_file_tag_of(uint64_t hash) {
    uint8_t tag = (uint8_t)hash;
    return tag ? tag : 1;
}

static inline uint64_t index_file_column_get(const char *column, unsigned width, size_t i) {
    uint64_t value;
    if (width == 0)
        return 0;
    memcpy(&value, column + i * width, sizeof value);
    return width == 8 ? value : value & ((1ull << (8 * width)) - 1);
}

/* Returns the column's end. It may write INDEX_FILE_SLACK bytes beyond that. */
static inline char *index_file_column_put(char *to, const uint64_t *values, size_t count,
                                          unsigned width) {
    for (size_t i = 0; i < count && width; i++, to += width)
        memcpy(to, &values[i], sizeof values[i]);
    return to;
}

static inline unsigned index_file_width_of(uint64_t value) {
    unsigned width = 0;
    for (; value; value >>= 8)
        width++;
    return width;
}

static inline unsigned index_file_rank(const uint64_t *has, unsigned i) {
    unsigned rank = 0;
    for (unsigned word = 0; word < i / 64; word++)
        rank += bits_count(has[word]);
    return rank + bits_count(has[i / 64] & ((1ull << (i % 64)) - 1));
}

/* 7 bits a byte, low ones first. NULL when it does not end before end. */
static inline const char *index_file_read_number(const char *at, const char *end,
                                                 uint64_t *out_value) {
    uint64_t value = 0;
    for (unsigned shift = 0; at < end && shift < 64; shift += 7) {
        uint8_t byte = (uint8_t)*at++;
        value |= (uint64_t)(byte & 0x7f) << shift;
        if (!(byte & 0x80)) {
            *out_value = value;
            return at;
        }
    }
    return NULL;
}

static inline size_t index_file_write_number(char *to, uint64_t value) {
    size_t n = 0;
    for (; value >= 0x80; value >>= 7)
        to[n++] = (char)(value | 0x80);
    to[n++] = (char)value;
    return n;
}
