/* An open index file, and how look-ups get at its bytes. */
#pragma once

#include "base/list.h"
#include "io/atomic_count.h"
#include "io/block_cache.h"
#include "io/lock.h"
#include "store/index_file/index_filter.h"
#include "store/index_file/index_parity.h"
#include "store/index_file/index_try.h"

static_assert((int)INDEX_FILE_BLOCK_BYTES == (int)BLOCK_CACHE_BLOCK_BYTES, "a block is cached");
static_assert((int)INDEX_FILE_SLACK <= (int)BLOCK_CACHE_SLACK, "columns may end with a block");
static_assert(2 * INDEX_FILE_SECTIONS <= BLOCK_CACHE_PINS, "a kind of section has two pins");

struct IndexFile {
    BlockTable blocks; /* of the body: verified and decrypted */
    IndexFilter filter;
    IndexFileHead head;
    void *lists[INDEX_FILE_SECTIONS]; /* the sections that index_file_is_list */
    uint64_t id;                      /* never used again */
    IndexHandle *handle;
    IndexParity parity;
    CipherStream *cipher; /* NULL: not encrypted */
    Lock cipher_lock;
    AtomicCount is_failing, is_lost, refs;
    Link link; /* of index_inspect.c */
};

/* A list is read to the heap when the file is opened. Together they take two bits a message and
 * three a subject. */
static inline bool index_file_is_list(IndexFileSectionKind kind) {
    return kind == INDEX_FILE_PAGES || kind == INDEX_FILE_SEGMENTS ||
           kind == INDEX_FILE_TEXT_INDEX || kind == INDEX_FILE_STATE_INDEX;
}

/* ---- index_blocks.c; any thread ---- */

/* Reads a range of the body past the cache, verified and decrypted. ERR_CORRUPT: not even parity
 * gives it; ERR_FULL: no descriptor. */
MUST_CHECK Status index_blocks_read(const IndexFile *file, IndexFileSection range, char *to);
/* index_file_verify for a file that is being opened: it soon gives up after I/O errors. */
MUST_CHECK Status index_blocks_verify(const IndexFile *file);
/* The slow path of index_file_bytes. */
const char *index_blocks_fetch(const IndexFile *file, IndexFileSectionKind kind, uint64_t at,
                               size_t len);
/* The file is failing from now on. Logs the first fault. */
void index_blocks_note_fault(const IndexFile *file, const char *what);
void index_blocks_done(IndexFile *file);

static inline uint64_t index_file_block_of(uint64_t at) {
    return (at - INDEX_FILE_HEAD_BYTES) / INDEX_FILE_BLOCK_BYTES;
}

/* The columns of a page often lie in two blocks, which are then read in turns. */
static inline unsigned index_file_pin_of(IndexFileSectionKind kind, uint64_t block) {
    return 2 * kind + (unsigned)(block % 2);
}

/* The bytes from the file offset `at` to the end of their block; NULL if that is not cached. They
 * are good until this thread reads the same kind of section again, of any file. */
static inline const char *index_file_cached(const IndexFile *file, IndexFileSectionKind kind,
                                            uint64_t at) {
    const uint64_t block = index_file_block_of(at);
    ASSERT(block < file->blocks.count);
    const char *bytes = block_cache_get(&file->blocks, block, index_file_pin_of(kind, block));
    return bytes ? bytes + at % INDEX_FILE_BLOCK_BYTES : NULL;
}

static inline bool index_file_is_in_one_block(uint64_t at, size_t len) {
    return at % INDEX_FILE_BLOCK_BYTES + len <= INDEX_FILE_BLOCK_BYTES;
}

/* len bytes, good for as long, with INDEX_FILE_SLACK behind them. Outside index_try.h it waits for
 * the disk if it has to, and ends the process if not even parity gives them. */
static inline const char *index_file_bytes(const IndexFile *file, IndexFileSectionKind kind,
                                           uint64_t at, size_t len) {
    const char *bytes =
        index_file_is_in_one_block(at, len) ? index_file_cached(file, kind, at) : NULL;
    return bytes ? bytes : index_blocks_fetch(file, kind, at, len);
}

/* ---- index_try.c ---- */

bool index_try_may_wait(void);
/* Returns only if this thread is in no try. */
void index_try_abandon(IndexBlock block, Status why);

/* ---- index_inspect.c ---- */

void index_inspect_add(IndexFile *file);
/* True: that was the last reference, and no inspection will find the file. */
bool index_inspect_unref(IndexFile *file);

/* ---- index_file.c ---- */

/* Decodes the prefix-compressed subject at `at` over its predecessor in text. Returns its end. */
const char *index_file_next_text(const char *at, Buf *text, size_t *out_shared);
/* The IndexFileSlotsHead and the columns of one of its pages, as index_file_bytes gives them. */
const char *index_file_slots(const IndexFile *file, const IndexFilePage *page);
