#include "store/tool/store_scan.h"

#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/sort.h"
#include "io/disk.h"
#include "io/io_memory.h"
#include "io/memory_use.h"
#include "store/format/block_find.h"
#include "store/format/key_file.h"
#include "store/format/path.h"
#include "store/index_file/index_file_format.h"
#include "store/log/log_cipher.h"

static void on_segment(void *cookie, const char *name, bool is_dir) {
    StoreScan *scan = cookie;
    uint64_t number;
    if (!is_dir && path_number_of(name, "", ".log", &number))
        vec_push(&scan->segments, number);
}

static void on_file(void *cookie, const char *name, bool is_dir) {
    StoreScan *scan = cookie;
    uint64_t number;
    if (!is_dir && path_number_of(name, "checkpoint.", "", &number))
        vec_push(&scan->checkpoints, number);
}

static void sort(ScanNumbers *numbers) {
    sort_vec(numbers, compare_u64);
}

Status store_scan_list(StoreScan *scan) {
    CLEANUP(path_free) char *log = path_join(scan->dir, "log");
    vec_clear(&scan->segments);
    vec_clear(&scan->checkpoints);
    /* Checkpoints first: none may need a segment that is newer than the list. */
    Status status = disk_list(scan->dir, on_file, scan);
    if (status != OK)
        return status;
    status = disk_list(log, on_segment, scan);
    sort(&scan->segments);
    sort(&scan->checkpoints);
    return status == ERR_NOT_FOUND ? OK : status;
}

static Status read_super(StoreScan *scan) {
    Status status = super_read(scan->dir, &scan->super, &scan->is_super_half);
    if (status == ERR_CORRUPT) {
        scan->is_super_lost = true;
        return OK;
    }
    return status;
}

/* A server that was started on a target has made it a store, and notes in SUPER what is durable. */
static void read_mark(StoreScan *scan) {
    scan->mark_status =
        scan->super.durable ? ERR_NOT_FOUND : backup_mark_read(scan->dir, &scan->mark);
}

static char *copy_text(const char *text) {
    return path_join(text, "");
}

Status store_scan_open(const char *dir, StoreScan *out_scan) {
    *out_scan = (StoreScan){.dir = copy_text(dir)};
    Status status = read_super(out_scan);
    if (status == ERR_NOT_FOUND) {
        path_free(out_scan->dir);
        out_scan->dir = path_join(dir, "jetstream");
        status = read_super(out_scan);
    }
    if (status == OK) {
        read_mark(out_scan);
        status = store_scan_list(out_scan);
    }
    if (status != OK)
        store_scan_done(out_scan);
    return status;
}

void store_scan_done(StoreScan *scan) {
    path_free(scan->dir);
    vec_done(&scan->segments);
    vec_done(&scan->checkpoints);
    vec_done(&scan->unreadable);
    backup_mark_done(&scan->mark);
    mem_free(scan->bytes);
    mem_free(scan->records);
    cipher_stream_free(scan->stream);
    cipher_free(scan->cipher);
    *scan = (StoreScan){0};
}

Status store_scan_unlock(StoreScan *scan, Slice key) {
    WrappedKey wrapped = scan->super.key;
    if (scan->is_super_lost && key_file_read(scan->dir, &wrapped) != OK)
        return OK;
    return wrapped.kind == CIPHER_NONE ? OK : cipher_unwrap(&wrapped, key, &scan->cipher);
}

/* All blocks of a segment have the same key: the first readable cipher head gives it. */
static Status open_stream(StoreScan *scan, const ScanBlock *block) {
    if (scan->stream)
        return OK;
    Status status =
        block_find_cipher(&block->head, block->body.ptr - BLOCK_HEAD_BYTES, &scan->cipher_head);
    if (status != OK)
        return ERR_CORRUPT;
    return cipher_stream_open(scan->cipher, CIPHER_LOG, &scan->cipher_head, &scan->stream);
}

Status store_scan_records(StoreScan *scan, const ScanBlock *block, Slice *out_records) {
    const BlockHead *head = &block->head;
    uint64_t at = block_records_at(head), len = block_records_len(head);
    if (head->version != BLOCK_VERSION_ENCRYPTED) {
        *out_records = block->body;
        return OK;
    }
    Status status = open_stream(scan, block);
    if (status != OK)
        return status;
    if (len > scan->records_cap) {
        mem_free(scan->records);
        scan->records_cap = 0;
        scan->records = mem_try_alloc(len);
        if (scan->records == NULL)
            return ERR_MEMORY;
        scan->records_cap = len;
    }
    cipher_stream_apply(scan->stream, head->offset + at, scan->records,
                        block->body.ptr - BLOCK_HEAD_BYTES + at, len);
    *out_records = slice_from(scan->records, len);
    return OK;
}

char *store_scan_path(const StoreScan *scan, uint64_t segment) {
    CLEANUP(path_free) char *log = path_join(scan->dir, "log");
    return path_numbered(log, "", segment, ".log");
}

void store_scan_drop_segment(StoreScan *scan) {
    mem_free(scan->bytes);
    scan->bytes = NULL;
    scan->bytes_len = scan->bytes_cap = 0;
}

static Status make_room(StoreScan *scan, uint64_t size) {
    if (size > UINT64_C(1) << LOG_POSITION_OFFSET_BITS)
        return ERR_VERSION;
    if (size <= scan->bytes_cap)
        return OK;
    store_scan_drop_segment(scan);
    if (!memory_claim_when_free(size))
        return ERR_MEMORY;
    scan->bytes = mem_try_alloc(size);
    if (scan->bytes && size > 2 * IO_MEMORY_HUGE_BYTES) /* it saves most of the page faults */
        (void)io_memory_prefer_huge(scan->bytes, size - IO_MEMORY_HUGE_BYTES);
    if (scan->bytes)
        memset(scan->bytes, 0, size); /* so that the process's size shows it */
    memory_unclaim(size);
    if (!scan->bytes)
        return ERR_MEMORY;
    scan->bytes_cap = size;
    return OK;
}

/* A page that the disk does not give is damage like any other: it reads as zeros. */
static Status read_pages(StoreScan *scan, DiskFile *file, uint64_t from, uint64_t len) {
    char *to = scan->bytes;
    Status status = disk_read(file, to + from, len - from, from);
    if (status != ERR_IO)
        return status;
    for (uint64_t at = from; at < len; at += BLOCK_ALIGN) {
        uint64_t n = len - at < BLOCK_ALIGN ? len - at : BLOCK_ALIGN;
        if (disk_read(file, to + at, n, at) == OK)
            continue;
        memset(to + at, 0, n);
        vec_push(&scan->unreadable, at);
    }
    return OK;
}

/* The log is written past the page cache, so a buffered read would only fill the cache with pages
 * that nobody needs again. False: a buffered read has to do it, and tells what is wrong. */
static bool read_uncached(StoreScan *scan, const char *path, uint64_t len) {
    enum { PIECE_BYTES = 1024 * 1024 }; /* a commit may have to wait for one */
    DiskFile *file;
    if (len % DISK_ALIGN || disk_open(path, DISK_READ | DISK_DIRECT, &file) != OK)
        return false;
    char *piece = io_memory_new(IO_MEMORY_HUGE_BYTES);
    bool is_read = true;
    for (uint64_t at = 0; at < len && is_read; at += PIECE_BYTES) {
        const size_t bytes = len - at < PIECE_BYTES ? (size_t)(len - at) : PIECE_BYTES;
        is_read = disk_read(file, piece, bytes, at) == OK;
        memcpy(scan->bytes + at, piece, bytes);
    }
    io_memory_free(piece, IO_MEMORY_HUGE_BYTES);
    disk_close(file);
    return is_read;
}

/* The server may overtake the read: then blocks are missing or torn, and later ones are there. It
 * writes in order, so everything before the last block that was seen is complete by now. */
static Status read_gaps_again(StoreScan *scan, DiskFile *file) {
    ScanBlock block;
    BlockHead previous;
    uint64_t at = 0, whole_to = 0;
    while (store_scan_next(scan, at, at ? &previous : NULL, &block)) {
        previous = block.head;
        at = scan_block_end(&block);
        if (block.head.offset == whole_to && block.is_body_good && block.are_heads_good)
            whole_to = at;
    }
    Status status = whole_to < at ? read_pages(scan, file, whole_to, at) : OK;
    return status == ERR_RANGE ? OK : status; /* the server has cut off an unfinished end */
}

Status store_scan_read(StoreScan *scan, uint64_t segment) {
    CLEANUP(path_free) char *path = store_scan_path(scan, segment);
    DiskFile *file;
    uint64_t size = 0;
    bool is_cut;
    scan->segment = segment;
    scan->bytes_len = 0;
    vec_clear(&scan->unreadable);
    cipher_stream_free(scan->stream);
    scan->stream = NULL;
    Status status = disk_open(path, DISK_READ, &file);
    if (status != OK)
        return status;
    do {
        uint64_t before = size;
        status = disk_size(file, &size);
        if (status == OK)
            status = make_room(scan, size);
        if (status == OK && size && !(scan->avoids_cache && read_uncached(scan, path, size)))
            status = read_pages(scan, file, 0, size);
        is_cut = status == ERR_RANGE && size != before;
    } while (is_cut); /* by the server, behind its blocks, while it was read */
    uint64_t sealed_at = super_sealed_at(&scan->super, segment);
    if (status == OK) {
        scan->bytes_len = size < sealed_at ? size : sealed_at;
        status = read_gaps_again(scan, file);
    }
    disk_close(file);
    /* If it was recycled during the read, the bytes may be zeros, or those of its next use. */
    if (status == OK)
        status = disk_open(path, DISK_READ, &file);
    if (status == OK)
        disk_close(file);
    return status;
}

bool store_scan_has_unreadable(const StoreScan *scan, uint64_t from, uint64_t to) {
    for (size_t i = 0; i < scan->unreadable.len; i++)
        if (scan->unreadable.at[i] >= from && scan->unreadable.at[i] < to)
            return true;
    return false;
}

bool store_scan_next(const StoreScan *scan, uint64_t at, const BlockHead *previous,
                     ScanBlock *out_block) {
    const SegmentBytes segment = {slice_from(scan->bytes, scan->bytes_len), scan->segment,
                                  scan->is_super_lost ? NULL : scan->super.store_id};
    ScanBlock block = {0};
    if (!block_find(&segment, at, previous, &block.head, &block.are_heads_good))
        return false;
    block.body =
        slice_from(scan->bytes + block.head.offset + BLOCK_HEAD_BYTES, block.head.body_len);
    block.is_body_good = hash_checksum(block.body.ptr, block.body.len) == block.head.body_checksum;
    *out_block = block;
    return true;
}

/* ---- gaps ---- */

uint64_t scan_blocks_missing(const BlockHead *previous, const BlockHead *head) {
    if (previous->number == 0 || head->segment > previous->segment + 1)
        return head->offset > 0;
    return head->number > previous->number ? head->number - previous->number - 1 : 0;
}

bool store_scan_may_be_recycled(const StoreScan *scan, uint64_t segment) {
    return segment < log_position_segment(scan->super.floor) || segment < scan->super.hole_end;
}

bool store_scan_is_shortened(const StoreScan *scan, uint64_t segment, uint64_t bytes) {
    CLEANUP(path_free) char *path = store_scan_path(scan, segment);
    CLEANUP(path_free) char *next = store_scan_path(scan, segment + 1);
    uint64_t size;
    Super super;

    if (path_file_bytes(path, &size) == OK && size >= bytes)
        return false;
    return path_file_bytes(next, &size) != OK && (super_read(scan->dir, &super, &(bool){0}) != OK ||
                                                  segment + 1 < log_position_segment(super.floor));
}

bool store_scan_end_segment(StoreScan *scan, uint64_t end) {
    MarkedSegment *marked = backup_mark_find(&scan->mark, scan->segment);
    if (marked)
        marked->is_found =
            end >= marked->bytes || end >= super_sealed_at(&scan->super, scan->segment);
    if (end != scan->bytes_len) /* a copy ends with a whole block */
        return false;
    if (scan->mark_status != ERR_NOT_FOUND && !marked)
        return store_scan_may_be_recycled(scan, scan->segment);
    /* A restore passes the gaps of its target on in hole_end. */
    return scan->segment < scan->super.hole_end &&
           scan->segment < log_position_segment(scan->super.floor);
}

uint64_t log_walk_segment(LogWalk *walk, StoreScan *scan, bool is_last) {
    ScanBlock block;
    BlockHead previous;
    uint64_t at = 0, end = 0, bad = 0;
    for (bool is_first = true; store_scan_next(scan, at, is_first ? NULL : &previous, &block);
         is_first = false) {
        previous = block.head;
        at = scan_block_end(&block);
        bad += scan_blocks_missing(&walk->previous, &block.head);
        walk->previous = block.head;
        if (block.head.durable > walk->durable)
            walk->durable = block.head.durable;
        if (!block.is_body_good) {
            bad++;
            continue;
        }
        walk->damaged_blocks += bad; /* followed by a good one */
        bad = 0;
        end = at;
        if (block.head.number > walk->last_block)
            walk->last_block = block.head.number;
    }
    if (store_scan_end_segment(scan, at))
        walk->previous = (BlockHead){0};
    if (is_last || !bad)
        return end;
    walk->damaged_blocks += bad;
    return at;
}

bool store_scan_is_unfinished(const StoreScan *scan, const BlockHead *previous,
                              const ScanBlock *block) {
    return scan->mark_status == OK && previous->number &&
           backup_mark_ends_by(&scan->mark, previous) &&
           (block->head.number != previous->number + 1 || !block->is_body_good);
}

bool store_scan_has_position(const StoreScan *scan, LogPosition place) {
    CLEANUP(path_free) char *path = store_scan_path(scan, log_position_segment(place));
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    bool has =
        block_find_end(file, log_position_segment(place), NULL, log_position_offset(place)) != 0;
    disk_close(file);
    return has;
}

/* ---- folders of whole files ---- */

typedef struct FolderCopy {
    const char *from, *to;
    uint64_t bytes;
    Status status;
} FolderCopy;

static uint64_t size_of(const char *path) {
    uint64_t size;
    return path_file_bytes(path, &size) == OK ? size : UINT64_MAX;
}

static bool read_first(const char *path, char *out_bytes, size_t len) {
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    Status status = disk_read(file, out_bytes, len, 0);
    disk_close(file);
    return status == OK;
}

/* The file is the beginning of its longer copy. The first page of an index file has checksums of
 * the rest, so it tells a cut file from another one that got the name after a crash. */
static bool is_cut(const char *path, uint64_t size, const char *copy_path, uint64_t copy_size) {
    char first[BLOCK_ALIGN], copied[BLOCK_ALIGN];
    size_t len = size < sizeof first ? (size_t)size : sizeof first;
    return size < copy_size && read_first(path, first, len) && read_first(copy_path, copied, len) &&
           memcmp(first, copied, len) == 0;
}

/* The two files have one size. This says whether the first has a whole head, and the copy another
 * one. */
static bool has_other_head(const char *path, const char *copy_path) {
    IndexFileHead head;
    char copied[sizeof head];
    DiskFile *file;
    if (disk_open(path, DISK_READ, &file) != OK)
        return false;
    Status status = index_file_head_read(file, &head, &(uint64_t){0});
    disk_close(file);
    return status == OK && (!read_first(copy_path, copied, sizeof copied) ||
                            memcmp(&head, copied, sizeof copied) != 0);
}

static Status copy_bytes(DiskFile *from, DiskFile *to, uint64_t size) {
    enum { PIECE = 1024 * 1024 };
    char *piece = mem_alloc(PIECE);
    Status status = OK;
    for (uint64_t at = 0; at < size && status == OK; at += PIECE) {
        size_t len = size - at < PIECE ? (size_t)(size - at) : PIECE;
        status = disk_read(from, piece, len, at);
        struct iovec part = {piece, len};
        if (status == OK)
            status = disk_write(to, &part, 1, at);
    }
    mem_free(piece);
    return status == OK ? disk_sync(to) : status;
}

Status store_scan_copy_file(const char *from_path, const char *to_path, const char *temporary,
                            uint64_t *out_bytes) {
    DiskFile *from;
    Status status = disk_open(from_path, DISK_READ, &from);
    if (status != OK)
        return status;
    status = store_scan_copy_open_file(from, to_path, temporary, out_bytes);
    disk_close(from);
    return status;
}

Status store_scan_copy_open_file(DiskFile *from, const char *to_path, const char *temporary,
                                 uint64_t *out_bytes) {
    DiskFile *to;
    uint64_t size = 0;
    Status status = disk_size(from, &size);
    if (status == OK)
        status = disk_open(temporary, DISK_WRITE | DISK_CREATE | DISK_TRUNCATE, &to);
    if (status == OK) {
        status = copy_bytes(from, to, size);
        disk_close(to);
    }
    if (status == OK)
        status = disk_rename(temporary, to_path);
    if (status == ERR_NOT_FOUND)
        return ERR_IO;
    if (status == OK)
        *out_bytes += size;
    return status;
}

static bool is_unfinished(const char *name) {
    return strstr(name, ".tmp") || slice_ends_with(slice_of_text(name), LIT("~"));
}

static void on_folder_file(void *cookie, const char *name, bool is_dir) {
    FolderCopy *copy = cookie;
    if (is_dir || copy->status != OK || is_unfinished(name))
        return;
    CLEANUP(path_free) char *from = path_join(copy->from, name);
    CLEANUP(path_free) char *to = path_join(copy->to, name);
    uint64_t size = size_of(from), copy_size = size_of(to);
    if (copy_size != UINT64_MAX &&
        (size == UINT64_MAX || (size == copy_size && !has_other_head(from, to)) ||
         is_cut(from, size, to, copy_size)))
        return;
    CLEANUP(path_free) char *temporary = path_join(copy->to, "copy.tmp");
    Status status = store_scan_copy_file(from, to, temporary, &copy->bytes);
    if (status != ERR_NOT_FOUND)
        copy->status = status;
}

Status store_scan_copy_folder(const StoreScan *scan, const char *name, const char *to_dir,
                              uint64_t *out_bytes) {
    CLEANUP(path_free) char *from = path_join(scan->dir, name);
    CLEANUP(path_free) char *to = path_join(to_dir, name);
    FolderCopy copy = {.from = from, .to = to};
    Status status = disk_make_dirs(to);
    if (status != OK)
        return status;
    status = disk_list(from, on_folder_file, &copy);
    if (status == ERR_NOT_FOUND)
        return OK;
    *out_bytes += copy.bytes;
    if (status == OK)
        status = copy.status;
    return status == OK ? disk_sync_dir(to) : status;
}

Status store_scan_copy_origin(const StoreScan *scan, const char *to_dir) {
    static const char *const names[] = {"SERVER", "TAKEOVER", "HISTORY"};
    CLEANUP(path_free) char *temporary = path_join(to_dir, "copy.tmp");
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        CLEANUP(path_free) char *from = path_join(scan->dir, names[i]);
        CLEANUP(path_free) char *to = path_join(to_dir, names[i]);
        Status status = store_scan_copy_file(from, to, temporary, &(uint64_t){0});
        if (status != OK && status != ERR_NOT_FOUND)
            return status;
    }
    return OK;
}
