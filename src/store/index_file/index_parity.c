#include "store/index_file/index_parity.h"

#include "base/log.h"
#include "base/mem.h"
#include "store/format/path.h"

enum {
    VERSION = 1,
    BLOCK_BYTES = INDEX_FILE_BLOCK_BYTES,
    BLOCKS_PER_STRIPE_MAX = 64,
    STRIPES_MIN = 16,
    /* A small file gets more, up to a second copy, for a small share of the free space. */
    STRIPES_AMPLE = 1024,
    AMPLE_FREE_SHARE = 1024,
    /* A parity file leaves a tenth of the volume free, or this much. */
    LEFT_FREE_SHARE = 10,
    LEFT_FREE_BYTES = 1024 * 1024 * 1024,
    SYNC_BYTES = 8 * 1024 * 1024, /* so that the log's syncs never find much of it in their way */
};

/* The file: this, a checksum for each block, and from the next multiple of 4 KiB the stripes. */
typedef struct ParityHead {
    char magic[8]; /* "HWPARITY" */
    uint32_t version, zero;
    uint64_t index_checksum; /* IndexFileHead.head_checksum, which depends on the whole body */
    uint64_t stripe_count;
    uint64_t sums_checksum, stripes_checksum, head_checksum;
} ParityHead;
static_assert(sizeof(ParityHead) == 56, "the head of a parity file is 56 bytes");

char *index_parity_path(IndexFolder folder, uint64_t generation) {
    Buf path = {0};
    if (!folder.store_dir)
        return NULL;
    buf_printf(&path, "%s/parity.%u.%llu", folder.store_dir, folder.group,
               (unsigned long long)generation);
    (void)buf_text(&path);
    return path.ptr;
}

bool index_parity_is_name(const char *name) {
    Slice rest = slice_of_text(name), word, group;
    uint64_t number;
    return slice_cut(&rest, '.', &word) && slice_equal(word, LIT("parity")) &&
           slice_cut(&rest, '.', &group) && slice_parse_u64(group, &number) == OK &&
           slice_parse_u64(rest, &number) == OK;
}

void index_parity_init(IndexParity *parity, const char *path, const IndexFileHead *head) {
    const uint64_t count = index_file_block_count(head);
    *parity = (IndexParity){.path = path ? slice_to_text(slice_of_text(path)) : NULL,
                            .sums = mem_alloc(count * sizeof *parity->sums),
                            .block_count = count};
}

void index_parity_done(IndexParity *parity) {
    mem_free(parity->path);
    mem_free(parity->sums);
    mem_free(parity->stripes);
}

static uint64_t sums_bytes(const IndexParity *parity) {
    return parity->block_count * sizeof *parity->sums;
}

static uint64_t stripe_offset(uint64_t block_count, uint64_t stripe) {
    const uint64_t sums_end = sizeof(ParityHead) + block_count * sizeof(uint64_t);
    return ((sums_end + BLOCK_BYTES - 1) / BLOCK_BYTES + stripe) * BLOCK_BYTES;
}

static uint64_t checksum_of_head(const ParityHead *own) {
    return hash_checksum(own, offsetof(ParityHead, head_checksum));
}

/* ---- reading ---- */

static bool read_head(DiskFile *file, const IndexFileHead *head, ParityHead *out_own) {
    return disk_read(file, out_own, sizeof *out_own, 0) == OK &&
           memcmp(out_own->magic, "HWPARITY", sizeof out_own->magic) == 0 &&
           out_own->head_checksum == checksum_of_head(out_own) && out_own->version == VERSION &&
           out_own->index_checksum == head->head_checksum && out_own->stripe_count > 0 &&
           out_own->stripe_count <= index_file_block_count(head);
}

bool index_parity_load(IndexParity *parity, const IndexFileHead *head) {
    DiskFile *file;
    ParityHead own;
    uint64_t bytes;
    if (!parity->path || disk_open(parity->path, DISK_READ, &file) != OK)
        return false;
    const bool is_good = read_head(file, head, &own) && disk_size(file, &bytes) == OK &&
                         bytes == stripe_offset(parity->block_count, own.stripe_count) &&
                         disk_read(file, parity->sums, sums_bytes(parity), sizeof own) == OK &&
                         hash_checksum(parity->sums, sums_bytes(parity)) == own.sums_checksum;
    disk_close(file);
    if (is_good)
        parity->stripe_count = own.stripe_count;
    return is_good;
}

Status index_parity_read(const IndexParity *parity, uint64_t stripe, char *to) {
    if (parity->stripes) {
        memcpy(to, parity->stripes + stripe * BLOCK_BYTES, BLOCK_BYTES);
        return OK;
    }
    IndexHandle *handle = index_handle_new(parity->path);
    const Status status =
        index_handle_read(handle, to, BLOCK_BYTES, stripe_offset(parity->block_count, stripe));
    index_handle_free(handle);
    return status;
}

static bool are_stripes_whole(DiskFile *file, const ParityHead *own, uint64_t block_count) {
    char stripe[BLOCK_BYTES];
    HashSum *sum = hash_sum_new();
    uint64_t n = 0;

    hash_sum_begin(sum);
    for (; n < own->stripe_count &&
           disk_read(file, stripe, sizeof stripe, stripe_offset(block_count, n)) == OK;
         n++)
        hash_sum_add(sum, stripe, sizeof stripe);
    const bool is_whole = n == own->stripe_count && hash_sum_end(sum) == own->stripes_checksum;
    hash_sum_free(sum);
    return is_whole;
}

bool index_parity_is_corrupt(const char *path, const IndexFileHead *head) {
    DiskFile *file;
    ParityHead own;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    disk_forget(file);
    const bool is_corrupt =
        read_head(file, head, &own) && !are_stripes_whole(file, &own, index_file_block_count(head));
    disk_close(file);
    return is_corrupt;
}

/* ---- writing ---- */

void index_parity_discard(const IndexParity *parity) {
    if (parity->path && disk_remove(parity->path) != OK)
        LOG_DEBUG("parity file not removed", "path=%s", parity->path);
}

static Status write_at(DiskFile *file, void *bytes, size_t len, uint64_t offset) {
    return disk_write(file, &(struct iovec){bytes, len}, 1, offset);
}

/* The head comes last, so a file with a head is whole. Neither it nor the name needs a sync. */
static Status write_file(const IndexParity *parity, const IndexFileHead *head) {
    const uint64_t bytes = parity->stripe_count * BLOCK_BYTES;
    ParityHead own = {.version = VERSION,
                      .index_checksum = head->head_checksum,
                      .stripe_count = parity->stripe_count,
                      .sums_checksum = hash_checksum(parity->sums, sums_bytes(parity)),
                      .stripes_checksum = hash_checksum(parity->stripes, bytes)};
    DiskFile *file;

    memcpy(own.magic, "HWPARITY", sizeof own.magic);
    own.head_checksum = checksum_of_head(&own);
    Status status = disk_open(parity->path, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &file);
    if (status != OK)
        return status;
    status = write_at(file, parity->sums, sums_bytes(parity), sizeof own);
    for (uint64_t at = 0; status == OK && at < bytes; at += SYNC_BYTES) {
        status =
            write_at(file, parity->stripes + at, bytes - at < SYNC_BYTES ? bytes - at : SYNC_BYTES,
                     stripe_offset(parity->block_count, 0) + at);
        if (status == OK)
            status = disk_sync(file);
    }
    if (status == OK)
        status = write_at(file, &own, sizeof own, 0);
    disk_forget(file); /* it is hardly ever read */
    disk_close(file);
    return status;
}

static uint64_t count_stripes(uint64_t block_count, uint64_t free_bytes) {
    const uint64_t needed = (block_count + BLOCKS_PER_STRIPE_MAX - 1) / BLOCKS_PER_STRIPE_MAX;
    uint64_t count = free_bytes / AMPLE_FREE_SHARE / BLOCK_BYTES;

    count = count < STRIPES_MIN ? STRIPES_MIN : count > STRIPES_AMPLE ? STRIPES_AMPLE : count;
    return count < needed ? needed : count > block_count ? block_count : count;
}

/* What a parity file may take of its volume. */
static uint64_t spare_bytes(const char *path) {
    const char *name = path ? strrchr(path, '/') : NULL;
    uint64_t free_bytes, total;
    if (!name)
        return 0;
    CLEANUP(path_free) char *dir = slice_to_text(slice_from(path, (size_t)(name - path) + 1));
    if (disk_free_bytes(dir, &free_bytes, &total) != OK)
        return 0;
    const uint64_t left =
        total / LEFT_FREE_SHARE < LEFT_FREE_BYTES ? total / LEFT_FREE_SHARE : LEFT_FREE_BYTES;
    return free_bytes > left ? free_bytes - left : 0;
}

static void add_piece(IndexParity *parity, uint64_t first_block, char *piece, size_t len) {
    memset(piece + len, 0, -len % BLOCK_BYTES);
    for (uint64_t at = 0, block = first_block; at < len; at += BLOCK_BYTES, block++) {
        parity->sums[block] = hash_checksum(piece + at, BLOCK_BYTES);
        index_parity_add(parity->stripes + block % parity->stripe_count * BLOCK_BYTES, piece + at);
    }
}

static Status read_body(IndexParity *parity, IndexHandle *index, const IndexFileHead *head,
                        const uint64_t *own_sums) {
    parity->stripes = mem_try_alloc(parity->stripe_count * BLOCK_BYTES);
    if (!parity->stripes)
        return ERR_MEMORY;
    memset(parity->stripes, 0, parity->stripe_count * BLOCK_BYTES);
    char *piece = mem_alloc(INDEX_FILE_SUM_BYTES);
    Status status = OK;
    for (uint64_t block = 0; status == OK && block < parity->block_count;
         block += INDEX_FILE_SUM_BLOCKS) {
        const IndexFileSection range = index_file_blocks(head, block, INDEX_FILE_SUM_BLOCKS);
        status = index_handle_read(index, piece, range.bytes, range.at);
        if (status == OK && hash_checksum(piece, range.bytes) != *own_sums++)
            status = ERR_CORRUPT;
        if (status == OK)
            add_piece(parity, block, piece, range.bytes);
    }
    mem_free(piece);
    return status;
}

Status index_parity_compute(IndexParity *parity, IndexHandle *index, const IndexFileHead *head,
                            const uint64_t *own_sums) {
    const uint64_t spare = spare_bytes(parity->path);

    parity->stripe_count = count_stripes(parity->block_count, spare);
    const Status status = read_body(parity, index, head, own_sums);
    if (status != OK || stripe_offset(parity->block_count, parity->stripe_count) > spare)
        return status;
    if (write_file(parity, head) != OK) {
        index_parity_discard(parity);
        return OK;
    }
    mem_free(parity->stripes);
    parity->stripes = NULL;
    return OK;
}
