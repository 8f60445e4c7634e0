/* The one way from the disk to a look-up: a block is read, verified, reconstructed if it is bad,
 * decrypted, and put into the block cache. */
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/thread.h"
#include "io/thread_local.h"
#include "io/worker.h"
#include "store/index_file/index_file_private.h"

enum {
    BLOCK_BYTES = INDEX_FILE_BLOCK_BYTES,
    /* An I/O error or a lack of descriptors may pass. The pause before each retry doubles. */
    FIRST_PAUSE_NS = 1000 * 1000,
    RETRIES = 6,
    RETRIES_OF_LOOK_UP = 14, /* 16 s in all, since the alternative is to stop a stream */
};

static struct {
    AtomicCount reads, blocking_reads, repaired_blocks, faults, failing_files;
} counts;

IndexFileStats index_file_stats(void) {
    return (IndexFileStats){.reads = atomic_count_get(&counts.reads),
                            .blocking_reads = atomic_count_get(&counts.blocking_reads),
                            .repaired_blocks = atomic_count_get(&counts.repaired_blocks),
                            .faults = atomic_count_observe(&counts.faults),
                            .failing_files = atomic_count_get(&counts.failing_files)};
}

/* For the lock and the counts, which readers change. */
static IndexFile *mutable_file(const IndexFile *file) {
    return (IndexFile *)(uintptr_t)file;
}

void index_blocks_note_fault(const IndexFile *file, const char *what) {
    if (atomic_count_swap(&mutable_file(file)->is_failing, 1))
        return;
    (void)atomic_count_add(&counts.failing_files, 1);
    (void)atomic_count_add(&counts.faults, 1);
    LOG_WARNING("index file is damaged: a checkpoint will replace it",
                "path=%s what=\"%s\" next=\"check the disk\"", index_handle_path(file->handle),
                what);
}

void index_blocks_done(IndexFile *file) {
    (void)atomic_count_sub(&counts.failing_files, index_file_is_failing(file));
    block_table_done(&file->blocks);
}

bool index_file_is_failing(const IndexFile *file) {
    return atomic_count_get(&file->is_failing) != 0;
}

bool index_stack_has_lost_file(const IndexStack *stack) {
    for (size_t l = 0; l < stack->len; l++)
        if (atomic_count_get(&stack->levels[l].file->is_lost))
            return true;
    return false;
}

/* Without its parity file, the next start verifies all of it. */
static void note_lost(const IndexFile *file) {
    if (!atomic_count_swap(&mutable_file(file)->is_lost, 1))
        index_parity_discard(&file->parity);
}

/* ---- one block ---- */

static bool is_right(const IndexFile *file, uint64_t block, const char *bytes) {
    return hash_checksum(bytes, BLOCK_BYTES) == file->parity.sums[block];
}

static bool read_from_page_cache(const IndexFile *file, uint64_t block, char *to) {
    const IndexFileSection range = index_file_blocks(&file->head, block, 1);
    DiskFile *open;

    memset(to + range.bytes, 0, BLOCK_BYTES - range.bytes);
    if (index_handle_take(file->handle, &open) != OK)
        return false;
    const Status status = disk_read_cached(open, to, range.bytes, range.at);
    index_handle_give(file->handle);
    return status == OK;
}

static Status read_unverified(const IndexFile *file, uint64_t block, char *to) {
    const IndexFileSection range = index_file_blocks(&file->head, block, 1);

    if (read_from_page_cache(file, block, to))
        return OK;
    if (worker_is_this_thread())
        (void)atomic_count_add(&counts.blocking_reads, 1);
    worker_will_block();
    return index_handle_read(file->handle, to, range.bytes, range.at);
}

static Status reconstruct(const IndexFile *file, uint64_t block, char *to) {
    const IndexParity *parity = &file->parity;
    const uint64_t stripe = block % parity->stripe_count;
    char other[BLOCK_BYTES];

    Status status = index_parity_read(parity, stripe, to);
    for (uint64_t n = stripe; status == OK && n < parity->block_count; n += parity->stripe_count)
        if (n != block && (status = read_unverified(file, n, other)) == OK)
            index_parity_add(to, other);
    return status == OK && !is_right(file, block, to) ? ERR_CORRUPT : status;
}

/* ERR_CORRUPT is final. ERR_IO and ERR_FULL may pass. */
static Status try_block(const IndexFile *file, uint64_t block, char *to) {
    const Status read = read_unverified(file, block, to);
    if (read == ERR_FULL || (read == OK && is_right(file, block, to)))
        return read;
    const Status status = reconstruct(file, block, to);
    if (status != OK)
        return status == ERR_CORRUPT && read == ERR_IO ? ERR_IO : status;
    (void)atomic_count_add(&counts.repaired_blocks, 1);
    index_blocks_note_fault(file, "a block was reconstructed from parity");
    return OK;
}

/* Verified, but not decrypted. ERR_CORRUPT, ERR_FULL. */
static Status read_block(const IndexFile *file, uint64_t block, unsigned retries, char *to) {
    Status status = try_block(file, block, to);
    for (unsigned n = 0; n < retries && status != OK && status != ERR_CORRUPT; n++) {
        if (atomic_count_get(&file->is_lost))
            break;
        thread_sleep((uint64_t)FIRST_PAUSE_NS << n);
        status = try_block(file, block, to);
    }
    return status == OK || status == ERR_FULL ? status : ERR_CORRUPT;
}

static void decrypt(const IndexFile *file, IndexFileSection range, char *bytes) {
    if (!file->cipher)
        return;
    lock_take(&mutable_file(file)->cipher_lock);
    cipher_stream_apply(file->cipher, range.at, bytes, bytes, range.bytes);
    lock_give(&mutable_file(file)->cipher_lock);
}

/* How many of the bytes [at, end) lie in the block of the first. */
static size_t bytes_in_block(uint64_t at, uint64_t end) {
    const uint64_t room = BLOCK_BYTES - at % BLOCK_BYTES;
    return end - at < room ? end - at : room;
}

/* ---- past the cache ---- */

Status index_blocks_read(const IndexFile *file, IndexFileSection range, char *to) {
    char bytes[BLOCK_BYTES];
    for (uint64_t at = range.at, end = at + range.bytes; at < end; at += bytes_in_block(at, end)) {
        const Status status = read_block(file, index_file_block_of(at), RETRIES, bytes);
        if (status != OK)
            return status;
        memcpy(to + (at - range.at), bytes + at % BLOCK_BYTES, bytes_in_block(at, end));
    }
    decrypt(file, range, to);
    return OK;
}

static Status verify(const IndexFile *file, unsigned retries) {
    char bytes[BLOCK_BYTES];
    Status status = OK;

    for (uint64_t block = 0; block < file->parity.block_count && status == OK; block++) {
        status = read_block(file, block, retries, bytes);
        if (status == ERR_CORRUPT && block_cache_has(&file->blocks, block)) {
            index_blocks_note_fault(file, "a block is left only in memory");
            status = OK;
        }
    }
    if (status == ERR_CORRUPT)
        note_lost(file);
    return status;
}

Status index_blocks_verify(const IndexFile *file) {
    return verify(file, RETRIES);
}

Status index_file_verify(const IndexFile *file) {
    return verify(file, RETRIES_OF_LOOK_UP);
}

/* ---- through the cache ---- */

/* The caller is in the middle of a decision, which it can neither finish nor undo. To other servers
 * and to the next start, this is a kill. */
[[noreturn]] static void give_up(const IndexFile *file, uint64_t at, Status why) {
    if (why == ERR_FULL) {
        LOG_ERR("index file cannot be opened: the server exits",
                "path=%s next=\"no data is lost; raise the limit on open files\"",
                index_handle_path(file->handle));
    } else {
        LOG_ERR("index file is corrupt beyond its parity: the server exits",
                "path=%s offset=%llu next=\"check the disk; the next start rebuilds the file\"",
                index_handle_path(file->handle), (unsigned long long)at);
    }
    _exit(1);
}

/* ERR_AGAIN: it may not wait. */
static Status read_into_cache(IndexBlock block, unsigned pin, const char **out_bytes) {
    const IndexFile *file = block.file;
    char bytes[BLOCK_BYTES];
    Status status = OK;

    if (index_try_may_wait())
        status = read_block(file, block.number, RETRIES_OF_LOOK_UP, bytes);
    else if (!read_from_page_cache(file, block.number, bytes) ||
             !is_right(file, block.number, bytes))
        status = ERR_AGAIN;
    if (status == ERR_CORRUPT)
        note_lost(file);
    if (status != OK)
        return status;
    (void)atomic_count_add(&counts.reads, 1);
    decrypt(file, index_file_blocks(&file->head, block.number, 1), bytes);
    *out_bytes = block_cache_put(&file->blocks, block.number, pin, bytes);
    return OK;
}

/* An idle thread's pin would keep a whole slab of the cache. */
Status index_block_load(IndexBlock block) {
    if (block_cache_has(&block.file->blocks, block.number))
        return OK;
    const Status status = read_into_cache(block, 0, &(const char *){NULL});
    block_cache_unpin();
    return status;
}

/* As index_file_cached, but never NULL. */
static const char *load(const IndexFile *file, IndexFileSectionKind kind, uint64_t at) {
    const char *bytes = index_file_cached(file, kind, at);
    if (bytes)
        return bytes;
    const IndexBlock block = {mutable_file(file), index_file_block_of(at)};
    const Status status = read_into_cache(block, index_file_pin_of(kind, block.number), &bytes);
    if (status == OK)
        return bytes + at % BLOCK_BYTES;
    index_try_abandon(block, status);
    give_up(file, at, status);
}

/* A copy of a range that lies in several blocks. A thread has one for each kind of section. */
typedef struct Joined {
    uint64_t file_id, at;
    Buf bytes;
} Joined;

static void free_joined(void *object) {
    Joined *all = object;
    for (size_t kind = 0; kind < INDEX_FILE_SECTIONS; kind++)
        buf_done(&all[kind].bytes);
    mem_free(all);
}

const char *index_blocks_fetch(const IndexFile *file, IndexFileSectionKind kind, uint64_t at,
                               size_t len) {
    static ThreadLocal all = {.bytes = INDEX_FILE_SECTIONS * sizeof(Joined), .free = free_joined};
    if (index_file_is_in_one_block(at, len))
        return load(file, kind, at);

    Joined *joined = (Joined *)thread_local_get(&all) + kind;
    if (joined->file_id == file->id && joined->at == at && joined->bytes.len >= len)
        return joined->bytes.ptr;
    joined->file_id = 0; /* until it is whole */
    joined->at = at;
    buf_clear(&joined->bytes);
    for (const uint64_t end = at + len; at < end; at += bytes_in_block(at, end))
        buf_append_bytes(&joined->bytes, load(file, kind, at), bytes_in_block(at, end));
    memset(buf_reserve(&joined->bytes, INDEX_FILE_SLACK), 0, INDEX_FILE_SLACK);
    joined->file_id = file->id;
    return joined->bytes.ptr;
}

/* The cache may have the only good copy of a failing file's block. */
void index_file_forget(const IndexFile *file) {
    block_cache_unpin();
    if (!index_file_is_failing(file))
        block_table_evict(&file->blocks);
}
