/* IndexFile: what is known of a large group's messages up to some sequence, in one immutable file
 * that is mapped: their places, times, sizes and subjects, found by sequence and by subject. It
 * takes no memory of the process but what is touched, and that can be dropped again.
 *
 * Every byte is checked when it is opened; a PageGuard keeps it unchanged from then on.
 * docs/internals/format.md draws the format. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"
#include "store/format/cipher.h"
#include "store/format/record.h"

typedef struct IndexFile IndexFile;

enum { INDEX_FILE_PAGE_SLOTS = 256, INDEX_FILE_PAGE_WORDS = INDEX_FILE_PAGE_SLOTS / 64 };
enum { INDEX_FILE_NO_SUBJECT = UINT32_MAX };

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
    uint32_t
        next; /* distance to the subject's next one in the index file; 0 = none, INT32_MAX = far */
    bool is_marked; /* as the stream means it */
} IndexFileMessage;

typedef struct IndexFileSubject {
    uint64_t count, first, last;
} IndexFileSubject;

/* Bytes of records by log segment. */
typedef struct IndexFileSegment {
    uint64_t segment, bytes;
} IndexFileSegment;

typedef struct IndexFileDue {
    uint64_t seq;
    int64_t due_ns;
} IndexFileDue;

/* OK; ERR_NOT_FOUND, ERR_IO, ERR_VERSION; ERR_CORRUPT: it is not what was written: use
 * index_file_read_places; ERR_DENIED: it is encrypted, and cipher (may be NULL) is not its.
 * Blocking: reads all of it, without keeping it in the memory of the process, unless it is
 * encrypted: then it is decrypted into that. */
MUST_CHECK Status index_file_open(const char *path, const Cipher *cipher,
                                  IndexFile **out_index_file);
/* NULL-safe. Any thread. */
void index_file_free(IndexFile *file);
/* What was touched of it counts as memory of the process no longer. Any thread. */
void index_file_forget(const IndexFile *file);

/* The disk no longer gives parts of it, or another process writes to it. Memory has what it held
 * (io/page_guard.h), and it should be written anew. Any thread. */
bool index_file_is_failing(const IndexFile *file);

/* Whether what is mapped is still what was written. Reads all of it. Any thread. */
bool index_file_is_whole(const IndexFile *file);

const IndexFilePage *index_file_pages(const IndexFile *file, size_t *out_count);
uint64_t index_file_message_count(const IndexFile *file);
uint32_t index_file_subject_count(const IndexFile *file);
const IndexFileSegment *index_file_segments(const IndexFile *file, size_t *out_count);
const IndexFileDue *index_file_dues(const IndexFile *file, size_t *out_count);

/* The i-th sequence of the page, which is there. O(1). */
void index_file_message(const IndexFile *file, const IndexFilePage *page, unsigned i,
                        IndexFileMessage *out_message);

/* It will be asked for soon: brings near what tells where it stands (step 0), or, some time later,
 * what stands there (step 1). */
void index_file_prefetch_message(const IndexFile *file, const IndexFilePage *page, unsigned i,
                                 unsigned step);

/* Least and greatest place of the page's messages in the log; false: none is in the log. */
bool index_file_page_places(const IndexFile *file, const IndexFilePage *page,
                            LogPosition *out_least, LogPosition *out_greatest);

/* False when there is none. O(1), one or two cache misses. */
bool index_file_find(const IndexFile *file, Slice subject, uint32_t *out_ordinal);
/* It will be looked for soon: brings its bucket near (step 0), or, some time later, its text and
 * what index_file_subject tells of it (step 1). */
void index_file_prefetch(const IndexFile *file, Slice subject, unsigned step);
/* ordinal < index_file_subject_count. */
void index_file_subject(const IndexFile *file, uint32_t ordinal, IndexFileSubject *out_subject);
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
    const char *at;
    Buf text;
} IndexFileScan;
void index_file_scan_begin(IndexFileScan *scan, const IndexFile *file, Slice prefix);
/* Goes on at ordinal, or up to a block of texts before it, if that is further on. */
void index_file_scan_skip(IndexFileScan *scan, uint32_t ordinal);
/* *out_text is good until the next call. */
bool index_file_scan_next(IndexFileScan *scan, uint32_t *out_ordinal, Slice *out_text);
void index_file_scan_done(IndexFileScan *scan);

/* Of a damaged file: the places of its messages, ascending by sequence, as far as they can be read
 * for certain (they stand there twice). place 0: not in the log. Returns how many of them are lost;
 * UINT64_MAX when it is not known. Blocking. */
uint64_t index_file_read_places(const char *path,
                                void (*each)(void *cookie, uint64_t seq, LogPosition place),
                                void *cookie);

/* What a new index file is made of: an older one without what died since, and messages above it. */
typedef struct IndexFileSize {
    uint64_t seq;
    uint32_t size;
} IndexFileSize;
/* Sequences of a page that the older one does not have. */
typedef struct IndexFileFill {
    uint64_t number, has[INDEX_FILE_PAGE_WORDS];
    size_t count;
    IndexFileMessage
        messages[INDEX_FILE_PAGE_SLOTS];   /* [0, count), ascending; next is not looked at */
    uint64_t bytes[INDEX_FILE_PAGE_SLOTS]; /* of their records */
} IndexFileFill;
typedef struct IndexFilePlace {
    uint64_t seq;
    LogPosition place;
} IndexFilePlace;
typedef struct IndexFileInput {
    const IndexFile *base;                             /* NULL: none */
    const uint64_t (*base_has)[INDEX_FILE_PAGE_WORDS]; /* by page of base: those still there */
    const IndexFileSegment *base_segments;             /* bytes of their records */
    size_t base_segment_count;
    const IndexFileSize *resized; /* messages of base whose flags changed, ascending */
    size_t resized_count;
    const IndexFilePlace *moved; /* messages of base whose place changed, ascending; others too */
    size_t moved_count;

    /* The source of all that is new; called on the writing thread. */
    void *cookie;
    const uint32_t *texts; /* subjects of new messages by a name of the source's own, each once */
    size_t text_count;
    Slice (*text)(void *cookie, uint32_t name); /* not empty; good until the end */
    /* The ordinal of each, before the first page is asked for. */
    void (*numbered)(void *cookie, uint32_t name, uint32_t ordinal);
    size_t page_count; /* ascending, none of them empty; each is asked for more than once */
    void (*page)(void *cookie, size_t page, IndexFileFill *out_fill);

    const IndexFileDue *dues;
    size_t due_count;
    const Cipher *cipher;                 /* NULL: not encrypted */
    const struct AtomicCount *is_hurried; /* NULL, or once it is not 0: given up, ERR_CLOSED */
} IndexFileInput;

/* Writes path (by way of a temporary name), synced, its directory too. ERR_CORRUPT: base is
 * damaged; nothing is written, so that damage never gets a good checksum. Blocking, offload. */
MUST_CHECK Status index_file_write(const char *dir, const char *path, const IndexFileInput *input);
