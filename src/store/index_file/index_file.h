/* IndexFile: what is known of a range of a large group's messages, in one immutable file: their
 * places, times, sizes and subjects, found by sequence and by subject. A stream reads its files
 * through an IndexStack.
 *
 * Look-ups read through the block cache, on any thread, and do not fail. A block is verified each
 * time it comes from the disk, and a bad one is reconstructed (index_parity.h). If that is not
 * possible, the process exits, unless the caller uses index_try.h.
 * docs/internals/format.md draws the format. */
#pragma once

#include <stdint.h>

#include "base/bits.h"
#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"
#include "base/vec.h"
#include "store/format/cipher.h"
#include "store/format/record.h"

typedef struct IndexFile IndexFile;

enum { INDEX_FILE_PAGE_SLOTS = 256, INDEX_FILE_PAGE_WORDS = INDEX_FILE_PAGE_SLOTS / 64 };
enum { INDEX_FILE_NO_SUBJECT = UINT32_MAX };

/* A `next` below WRAPS is the distance to the subject's next message. From there on, the distance
 * is `next` plus some multiple of PERIOD. FAR stands for any distance of at least that much. */
enum {
    INDEX_FILE_NEXT_WRAPS = 1 << 30,
    INDEX_FILE_NEXT_FAR = INT32_MAX,
    INDEX_FILE_NEXT_PERIOD = INDEX_FILE_NEXT_FAR - INDEX_FILE_NEXT_WRAPS,
};

/* Release 0.3 knows no multiples, so they are kept for sequences that only a jump reaches. */
static inline uint32_t index_file_next(uint64_t seq, uint64_t next_seq) {
    const uint64_t distance = next_seq - seq;
    if (distance < INDEX_FILE_NEXT_FAR)
        return (uint32_t)distance;
    if (next_seq < UINT64_C(1) << 40)
        return INDEX_FILE_NEXT_FAR;
    return INDEX_FILE_NEXT_WRAPS +
           (uint32_t)((distance - INDEX_FILE_NEXT_WRAPS) % INDEX_FILE_NEXT_PERIOD);
}

static inline bool index_file_bit(const uint64_t *bits, uint32_t i) {
    return bits[i / 64] >> (i % 64) & 1;
}

static inline void index_file_set_bit(uint64_t *bits, uint32_t i) {
    bits[i / 64] |= 1ull << (i % 64);
}

/* This counts the bits that are set for a page. */
static inline unsigned index_file_count(const uint64_t *bits) {
    unsigned count = 0;
    for (unsigned word = 0; word < INDEX_FILE_PAGE_WORDS; word++)
        count += bits_count(bits[word]);
    return count;
}

/* Sequences number * INDEX_FILE_PAGE_SLOTS and on; a bit for each one that is there. */
typedef struct IndexFilePage {
    uint64_t number;
    uint64_t has[INDEX_FILE_PAGE_WORDS];
    uint64_t at; /* private: where its columns lie */
    uint64_t count;
} IndexFilePage;

typedef struct IndexFileMessage {
    LogPosition place; /* 0: not in the log */
    int64_t time_ns;
    uint32_t subject; /* ordinal: subjects are numbered in their order; INDEX_FILE_NO_SUBJECT */
    uint32_t size;    /* length and flags, as the stream means them */
    uint32_t next;    /* distance to the subject's next one; 0 = none in this file */
    bool is_marked;   /* as the stream means it */
} IndexFileMessage;

typedef struct IndexFileSubject {
    uint64_t count, first, last;
} IndexFileSubject;

/* How a subject's entry follows on the stream's older files. */
typedef struct IndexFileFollows {
    uint32_t replaces; /* its entry there, numbered through them all; INDEX_FILE_NO_SUBJECT */
    uint64_t link;     /* the message of this file that follows its last one there; 0 = none */
} IndexFileFollows;

/* Bytes of records by log segment. */
typedef struct IndexFileSegment {
    uint64_t segment, bytes;
} IndexFileSegment;

typedef struct IndexFileDue {
    uint64_t seq;
    int64_t due_ns;
} IndexFileDue;

/* Bounds the bytes that a start verifies ahead of their use. */
typedef struct IndexCheck {
    uint64_t bytes_left;
} IndexCheck;

typedef struct IndexFileOptions {
    const char *parity_path; /* NULL: the parity is computed, and stays in memory */
    IndexCheck *check;
} IndexFileOptions;

/* OK; ERR_NOT_FOUND, ERR_IO, ERR_VERSION, ERR_MEMORY; ERR_FULL: no descriptor; ERR_CORRUPT: it is
 * not what was written: use index_file_read_places; ERR_DENIED: it is encrypted, and cipher (may be
 * NULL) is not its. Without options it repairs nothing and writes nothing. Blocking: verifies all
 * of it, unless it has a parity file and is larger than what is left of the check. */
MUST_CHECK Status index_file_open(const char *path, const Cipher *cipher,
                                  const IndexFileOptions *options, IndexFile **out_index_file);
/* Any thread. */
IndexFile *index_file_ref(IndexFile *file);
void index_file_unref(IndexFile *file);
/* Evicts its blocks from the cache, except those that other threads have pinned. */
void index_file_forget(const IndexFile *file);

/* A fault was found in it, so it should be written anew. Any thread. */
bool index_file_is_failing(const IndexFile *file);

/* Reads all of it. ERR_CORRUPT: neither the disk, nor parity, nor the cache has one of its blocks,
 * and the next start will verify the file. ERR_FULL: no descriptor. Any thread. */
MUST_CHECK Status index_file_verify(const IndexFile *file);

/* These count for all files since the process began. */
typedef struct IndexFileStats {
    uint64_t reads;          /* of blocks that look-ups missed in the cache */
    uint64_t blocking_reads; /* by workers, of blocks that the page cache lacked too */
    uint64_t repaired_blocks;
    uint64_t faults;        /* files that began to fail */
    uint64_t failing_files; /* those of them that are still open */
} IndexFileStats;
IndexFileStats index_file_stats(void);

uint64_t index_file_open_count(void);
/* Takes the next open files of the process. One that its path no longer leads to, or whose parity
 * file is gone, is failing from now on. One that lacks its filter (index_filter.h) may get it.
 * Blocking. */
void index_file_inspect(uint64_t count_max);

const IndexFilePage *index_file_pages(const IndexFile *file, size_t *out_count);
uint64_t index_file_message_count(const IndexFile *file);
uint32_t index_file_subject_count(const IndexFile *file);
/* What the texts of its subjects take in the file. */
uint64_t index_file_text_bytes(const IndexFile *file);
const IndexFileSegment *index_file_segments(const IndexFile *file, size_t *out_count);
size_t index_file_due_count(const IndexFile *file);
IndexFileDue index_file_due(const IndexFile *file, size_t i);

/* The i-th sequence of the page, which is there. O(1). */
void index_file_message(const IndexFile *file, const IndexFilePage *page, unsigned i,
                        IndexFileMessage *out_message);

/* It will be asked for soon: brings near what tells where it stands (step 0), or, some time later,
 * what stands there (step 1). Prefetching never reads the disk. */
void index_file_prefetch_message(const IndexFile *file, const IndexFilePage *page, unsigned i,
                                 unsigned step);

/* Least and greatest place of the page's messages in the log; false: none is in the log. */
bool index_file_page_places(const IndexFile *file, const IndexFilePage *page,
                            LogPosition *out_least, LogPosition *out_greatest);

/* False when there is none. hash: index_file_hash of it. O(1), one or two cache misses. */
bool index_file_find(const IndexFile *file, Slice subject, uint64_t hash, uint32_t *out_ordinal);
/* It will be looked for soon: brings its bucket near (step 0), or, some time later, its text and
 * what index_file_subject tells of it (step 1). Returns the ordinal that it probably has, if step 1
 * finds one; else INDEX_FILE_NO_SUBJECT. */
uint32_t index_file_prefetch(const IndexFile *file, uint64_t hash, unsigned step);
/* ordinal < index_file_subject_count. */
void index_file_subject(const IndexFile *file, uint32_t ordinal, IndexFileSubject *out_subject);
void index_file_follows(const IndexFile *file, uint32_t ordinal, IndexFileFollows *out_follows);
/* Skips entries that neither replace one nor lack messages. It may return such an entry too. */
uint32_t index_file_next_follower(const IndexFile *file, uint32_t ordinal);
/* Clears *out. */
void index_file_subject_text(const IndexFile *file, uint32_t ordinal, Buf *out);

/* The first one at text or behind it (is_after: behind it) by an order in which they are. */
uint32_t index_file_lower(const IndexFile *file, Slice text, bool is_after,
                          int (*compare)(Slice a, Slice b));

/* What every subject begins with. Clears *out. */
void index_file_common_prefix(const IndexFile *file, Buf *out);

/* Subjects that begin with prefix, in order. Borrows prefix. */
typedef struct IndexFileScan {
    const IndexFile *file;
    Slice prefix;
    uint32_t ordinal; /* the next one */
    size_t shared;    /* with the one before; 0 where a block begins */
    size_t at;        /* of the next one, in its block of texts */
    Buf text;
} IndexFileScan;
void index_file_scan_begin(IndexFileScan *scan, const IndexFile *file, Slice prefix);
/* Goes on at ordinal, or up to a block of texts before it, if that is further on. */
void index_file_scan_skip(IndexFileScan *scan, uint32_t ordinal);
/* *out_text is good until the next call. */
bool index_file_scan_next(IndexFileScan *scan, uint32_t *out_ordinal, Slice *out_text);
void index_file_scan_done(IndexFileScan *scan);

/* This reads the places of a damaged file's messages, ascending by sequence, as far as they can be
 * read for certain (they stand there twice). Place 0 is not in the log. It returns how many of them
 * are lost, or UINT64_MAX when that is not known. It blocks. */
uint64_t index_file_read_places(const char *path,
                                void (*each)(void *cookie, uint64_t seq, LogPosition place),
                                void *cookie);
/* This reads them from the positions file (index_positions.h). */
uint64_t index_file_read_copied_places(const char *path,
                                       void (*each)(void *cookie, uint64_t seq, LogPosition place),
                                       void *cookie);
