#include "store/tool/backup.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "store/format/checkpoint.h"
#include "store/format/key_file.h"
#include "store/format/path.h"
#include "store/tool/backup_mark.h"
#include "store/tool/backup_recall.h"
#include "store/tool/kept_file.h"
#include "store/tool/needed_positions.h"
#include "store/tool/shared_space.h"
#include "store/tool/store_check_files.h"
#include "store/tool/store_path.h"
#include "store/tool/store_scan.h"
#include "store/tool/store_snapshot.h"

enum { ATTEMPTS = 20, SMALL_FILE_BYTES_MAX = 1 << 30 };

/* The counts of a Backup before it read that segment. */
typedef struct LogProgress {
    uint64_t segment, segments, damaged_blocks;
    BlockHead previous;
} LogProgress;

typedef struct Backup {
    StoreScan scan;
    const char *target;
    BackupReport *report;
    uint64_t checkpoint; /* the newest when this attempt began; 0 = none */
    LogProgress resume;  /* the last segment with blocks: earlier ones cannot grow */
    LogWalk walk;
    bool has_missed;        /* the store has recycled a listed segment before it was read */
    bool is_end_unreadable; /* of the log: it may hide acknowledged blocks */
    bool is_snapshot;       /* the store may have gone far beyond the copy */
    BackupOptions options;
    SharedSpace space;  /* with options.free_min */
    bool has_met_store; /* the run was stopped to leave the store that room */
    /* Owned paths of the files that this run has made, and that no checkpoint there needs yet. */
    VEC(char *) unfinished;
} Backup;

static Status fail(Backup *backup, Status status, const char *why) {
    if (!backup->report->why)
        backup->report->why = why;
    return status;
}

/* Only ERR_NOT_FOUND says that the file is not there. */
static Status look_for(const char *path) {
    DiskFile *file;
    Status status = disk_open(path, DISK_READ, &file);
    if (status == OK)
        disk_close(file);
    return status;
}

/* ERR_FULL: so many more bytes in the target would take the store's own room. */
static Status check_room(Backup *backup, uint64_t bytes) {
    uint64_t free_bytes;

    backup->has_met_store = backup->options.free_min &&
                            disk_free_bytes(backup->scan.dir, &free_bytes, &(uint64_t){0}) == OK &&
                            free_bytes < backup->options.free_min + bytes &&
                            shared_space_is_taken(&backup->space, backup->report->bytes_written);
    return backup->has_met_store
               ? fail(backup, ERR_FULL,
                      "the target shares its free space with the store, and the rest of that is "
                      "left for the store. Back up to another disk")
               : OK;
}

/* Before the file is written. */
static void note_if_new(Backup *backup, const char *path) {
    if (backup->options.free_min && look_for(path) == ERR_NOT_FOUND)
        vec_push(&backup->unfinished, mem_copy(path, strlen(path)));
}

/* A file that cannot be removed is only in the way until a later run completes the backup. */
static void end_unfinished(Backup *backup, bool removes) {
    while (backup->unfinished.len) {
        char *path = backup->unfinished.at[--backup->unfinished.len];
        if (removes)
            (void)!disk_remove(path);
        mem_free(path);
    }
}

/* Replaces the target's file atomically. */
static Status write_small(Backup *backup, const char *to, Slice bytes) {
    Status status = disk_write_file(to, bytes, 0600);
    if (status == OK)
        backup->report->bytes_written += bytes.len;
    return status;
}

static bool has_content(const char *path, Slice bytes) {
    char *text;
    size_t len;
    if (disk_read_file(path, SMALL_FILE_BYTES_MAX, &text, &len) != OK)
        return false;
    bool is_equal = slice_equal(slice_from(text, len), bytes);
    mem_free(text);
    return is_equal;
}

static bool is_whole_checkpoint(Slice bytes) {
    uint64_t checksum;
    if (bytes.len < CHECKPOINT_HEAD_BYTES)
        return false;
    Slice head = slice_first(bytes, CHECKPOINT_HEAD_BYTES), body = slice_from_at(bytes, head.len);
    return checkpoint_check_head(head, bytes.len, &checksum) == OK &&
           checksum == hash_checksum(body.ptr, body.len);
}

static bool has_checkpoint(const Backup *backup, uint64_t generation) {
    return checkpoint_read(backup->target, generation, NULL, NULL, NULL, NULL) == OK;
}

/* The target may have another one of that generation: a start that sets a checkpoint aside uses its
 * number again. A damaged one replaces no whole one. */
static Status write_checkpoint(Backup *backup, uint64_t generation, Slice bytes) {
    CLEANUP(path_free) char *to = path_numbered(backup->target, "checkpoint.", generation, "");
    bool is_whole = is_whole_checkpoint(bytes);
    bool is_there = is_whole ? has_content(to, bytes) : has_checkpoint(backup, generation);
    backup->report->damaged_checkpoints += !is_whole && !is_there;
    if (is_there)
        return OK;
    const Status status = check_room(backup, bytes.len);
    if (status != OK)
        return status;
    end_unfinished(backup, false);
    return write_small(backup, to, bytes);
}

static Status copy_checkpoint(Backup *backup, uint64_t generation) {
    CLEANUP(path_free) char *from = path_numbered(backup->scan.dir, "checkpoint.", generation, "");
    char *text;
    size_t len;
    Status status = disk_read_file(from, SMALL_FILE_BYTES_MAX, &text, &len);
    if (status != OK)
        return status != ERR_NOT_FOUND && has_checkpoint(backup, generation) ? OK : status;
    status = write_checkpoint(backup, generation, slice_from(text, len));
    mem_free(text);
    return status;
}

/* Copies those that the store had when the attempt began and still has: it has kept their segments
 * and index files all the time. ERR_AGAIN: the newest one is not among them. */
static Status copy_checkpoints(Backup *backup) {
    StoreScan *scan = &backup->scan;
    Status status = store_scan_list(scan);
    if (status != OK)
        return fail(backup, status, "store not listed");
    backup->report->damaged_checkpoints = 0;
    bool has_newest = backup->checkpoint == 0 && scan->checkpoints.len == 0;
    for (size_t i = 0; i < scan->checkpoints.len; i++) {
        uint64_t generation = scan->checkpoints.at[i];
        if (generation > backup->checkpoint)
            break;
        status = copy_checkpoint(backup, generation);
        if (status != OK && status != ERR_NOT_FOUND)
            return fail(backup, status, "checkpoint not copied");
        has_newest = status == OK && generation == backup->checkpoint;
    }
    return has_newest ? OK : ERR_AGAIN;
}

static Status repair_index_file(Backup *backup, const KeptFile *file) {
    if (store_check_index_file(backup->target, file) != ERR_CORRUPT ||
        store_check_index_file(backup->scan.dir, file) != OK)
        return OK;
    CLEANUP(path_free) char *from = kept_file_path(backup->scan.dir, file);
    CLEANUP(path_free) char *to = kept_file_path(backup->target, file);
    CLEANUP(path_free) char *temporary = path_join(backup->target, "idx/copy.tmp");
    Status status = store_scan_copy_file(from, to, temporary, &backup->report->bytes_written);
    backup->report->repaired_files += status == OK;
    return status == ERR_NOT_FOUND ? OK : status;
}

static Status repair_index_files(Backup *backup) {
    KeptFiles files = {0};
    Status status = kept_files_list(backup->target, &files);
    for (size_t i = 0; i < files.len && status == OK; i++)
        if (files.at[i].kind == KEPT_INDEX_FILE)
            status = repair_index_file(backup, &files.at[i]);
    vec_done(&files);
    return status;
}

/* An earlier run may have copied the file while it was whole. */
static Status count_damaged_index_files(Backup *backup) {
    KeptFiles files = {0};
    const Status status = kept_files_list(backup->target, &files);

    backup->report->damaged_index_files = 0;
    for (size_t i = 0; i < files.len; i++)
        backup->report->damaged_index_files +=
            files.at[i].kind == KEPT_INDEX_FILE &&
            store_check_index_file(backup->scan.dir, &files.at[i]) == ERR_CORRUPT &&
            store_check_index_file(backup->target, &files.at[i]) == ERR_CORRUPT;
    vec_done(&files);
    return status;
}

static Status check_room_for_index_files(Backup *backup) {
    KeptFiles files = {0};
    uint64_t sum = 0, bytes;
    const Status status = backup->options.free_min ? kept_files_list(backup->scan.dir, &files) : OK;

    for (size_t i = 0; i < files.len; i++) {
        CLEANUP(path_free) char *from = kept_file_path(backup->scan.dir, &files.at[i]);
        CLEANUP(path_free) char *to = kept_file_path(backup->target, &files.at[i]);
        if (files.at[i].kind != KEPT_INDEX_FILE || look_for(to) != ERR_NOT_FOUND ||
            path_file_bytes(from, &bytes) != OK)
            continue;
        note_if_new(backup, to);
        sum += bytes;
    }
    vec_done(&files);
    return status == OK && sum ? check_room(backup, sum) : status;
}

static Status copy_index_files(Backup *backup) {
    Status status = check_room_for_index_files(backup);
    if (status == OK && backup->options.is_repair)
        status = repair_index_files(backup);
    if (status == OK)
        status = store_scan_copy_folder(&backup->scan, "idx", backup->target,
                                        &backup->report->bytes_written);
    if (status == OK)
        status =
            needed_positions_copy(backup->scan.dir, backup->target, &backup->report->bytes_written);
    if (status == OK)
        status = count_damaged_index_files(backup);
    return status == OK ? OK : fail(backup, status, "index file not copied");
}

/* The size of the target's file if it is a prefix of the store's, judged by its last block; else 0.
 */
static uint64_t common_prefix_bytes(const Backup *backup, DiskFile *to, uint64_t end) {
    char tail[BLOCK_HEAD_BYTES];
    uint64_t size = 0;
    if (disk_size(to, &size) != OK || size < BLOCK_ALIGN || size > end || size % BLOCK_ALIGN ||
        disk_read(to, tail, sizeof tail, size - sizeof tail) != OK ||
        memcmp(tail, backup->scan.bytes + size - sizeof tail, sizeof tail) != 0)
        return 0;
    return size;
}

/* Whether the target's file of that size is a prefix of the store's in every byte. */
static bool is_exact_prefix(const Backup *backup, DiskFile *to, uint64_t size, uint64_t end) {
    enum { PIECE_BYTES = 1024 * 1024 };
    char *piece = mem_alloc(PIECE_BYTES);
    bool is_equal = size <= end;
    for (uint64_t at = 0; at < size && is_equal; at += PIECE_BYTES) {
        size_t len = size - at < PIECE_BYTES ? (size_t)(size - at) : PIECE_BYTES;
        is_equal =
            disk_read(to, piece, len, at) == OK && memcmp(piece, backup->scan.bytes + at, len) == 0;
    }
    mem_free(piece);
    return is_equal;
}

static Status write_rest(Backup *backup, DiskFile *to, uint64_t size, uint64_t from, uint64_t end) {
    if (end > size && check_room(backup, end - size) != OK)
        return ERR_FULL;
    struct iovec part = {backup->scan.bytes + from, end - from};
    Status status = disk_write(to, &part, 1, from);
    if (status == OK && size > end)
        status = disk_cut(to, end);
    backup->report->bytes_written += end - from;
    backup->report->segments_written++;
    return status == OK ? disk_sync(to) : status;
}

/* Appends to the target's file. One that does not end as the store's is written anew, with the
 * whole blocks of both; by a repair, one that differs anywhere. */
static Status write_segment(Backup *backup, const char *path, uint64_t end) {
    DiskFile *to;
    uint64_t size = 0;
    Status status = disk_open(path, DISK_READ | DISK_WRITE | DISK_CREATE, &to);
    if (status != OK)
        return status;
    uint64_t from = common_prefix_bytes(backup, to, end);
    status = disk_size(to, &size);
    if (backup->options.is_repair && !is_exact_prefix(backup, to, from, end))
        from = 0;
    if (status == OK && from == 0 && size)
        status = backup_recall_blocks(&backup->scan, backup->target, &end);
    if (status == OK && from == 0 && size && backup->options.is_repair) {
        from = is_exact_prefix(backup, to, size, end) ? size : 0; /* the damage was the store's */
        backup->report->repaired_files += from == 0;
    }
    if (status == OK && from < end)
        status = write_rest(backup, to, size, from, end);
    disk_close(to);
    return status;
}

/* snapshot may be NULL. */
static Status copy_segment(Backup *backup, const StoreSnapshot *snapshot, uint64_t number,
                           bool is_last) {
    CLEANUP(path_free) char *log = path_join(backup->target, "log");
    CLEANUP(path_free) char *path = path_numbered(log, "", number, ".log");
    Status status = store_scan_read(&backup->scan, number);
    backup->has_missed |= status == ERR_NOT_FOUND;
    if (status == ERR_NOT_FOUND)
        return OK;
    if (status != OK)
        return fail(backup, status, "log not read");
    backup->has_missed |= snapshot && store_snapshot_is_shortened(snapshot, &backup->scan);
    backup_recall_pages(&backup->scan, path);
    const LogProgress before = {number, backup->report->segments, backup->walk.damaged_blocks,
                                backup->walk.previous};
    uint64_t end = log_walk_segment(&backup->walk, &backup->scan, is_last);
    backup->is_end_unreadable =
        store_scan_has_unreadable(&backup->scan, end, backup->scan.bytes_len);
    if (end == 0)
        return OK;
    backup->resume = before;
    backup->report->segments++;
    note_if_new(backup, path);
    status = write_segment(backup, path, end);
    return status == OK ? OK : fail(backup, status, "log not written");
}

/* A further attempt reads only what is new, so that it ends before that is recycled. */
static Status copy_log(Backup *backup, const StoreSnapshot *snapshot) {
    BackupReport *report = backup->report;
    const LogProgress from = backup->resume;
    report->segments = from.segments;
    LogWalk *walk = &backup->walk;
    *walk =
        (LogWalk){from.previous, backup->scan.super.durable, walk->last_block, from.damaged_blocks};
    for (size_t i = 0; i < backup->scan.segments.len; i++) {
        if (backup->scan.segments.at[i] < from.segment)
            continue;
        if (backup->options.is_stopped && atomic_count_get(backup->options.is_stopped))
            return fail(backup, ERR_CLOSED, "the server stops");
        bool is_last = i + 1 == backup->scan.segments.len;
        Status status = copy_segment(backup, snapshot, backup->scan.segments.at[i], is_last);
        if (status != OK)
            return status;
    }
    report->last_block = walk->last_block;
    report->damaged_blocks = walk->damaged_blocks;
    if (walk->durable > report->last_block) /* the end is lost, not unfinished */
        report->damaged_blocks += walk->durable - report->last_block;
    else
        report->damaged_blocks += backup->is_end_unreadable;
    return OK;
}

typedef struct FolderSearch {
    const char *dir;
    BackupReport *report;
    bool has_unknown_files;
} FolderSearch;

static void note_unknown_file(void *cookie, const char *name, bool is_dir) {
    FolderSearch *search = cookie;
    search->has_unknown_files |= !is_dir;
}

/* A later version may keep data in a folder that this one would leave out. The accounts of
 * nats-server, which stay beside the store after a takeover, hold only further folders. */
static void check_folder(void *cookie, const char *name, bool is_dir) {
    static const char *const known[] = {"log", "bad", "idx", "ocsp", "lost+found"};
    FolderSearch *search = cookie;
    if (!is_dir || search->has_unknown_files)
        return;
    for (size_t i = 0; i < sizeof known / sizeof known[0]; i++)
        if (strcmp(name, known[i]) == 0)
            return;
    CLEANUP(path_free) char *path = path_join(search->dir, name);
    if (disk_list(path, note_unknown_file, search) != OK)
        search->has_unknown_files = true;
    if (search->has_unknown_files)
        (void)snprintf(search->report->unknown_folder, sizeof search->report->unknown_folder, "%s",
                       name);
}

/* The segments of a deleted stream go at once, while the checkpoints still name them. The target
 * must then have the entry of the deletion, which may lie in a segment that was not listed.
 * Whatever else a checkpoint needs stays as long as it does, which copy_checkpoints looks at. */
static Status copy_log_since_listing(Backup *backup) {
    Status status = store_scan_list(&backup->scan);
    return status == OK ? copy_log(backup, NULL) : fail(backup, status, "store not listed");
}

static Status copy_once(Backup *backup) {
    CLEANUP(path_free) char *log = path_join(backup->target, "log");
    const ScanNumbers *checkpoints = &backup->scan.checkpoints;
    backup->checkpoint = checkpoints->len ? checkpoints->at[checkpoints->len - 1] : 0;
    Status status = copy_index_files(backup);
    if (status == OK)
        status = copy_log(backup, NULL);
    if (status == OK && backup->has_missed)
        status = copy_log_since_listing(backup);
    if (status == OK)
        status = disk_sync_dir(log);
    return status == OK ? copy_checkpoints(backup) : status;
}

/* Copies those of the snapshot's index files that the store has dropped since. */
static Status copy_held_index_files(Backup *backup, const StoreSnapshot *snapshot) {
    CLEANUP(path_free) char *folder = path_join(backup->target, "idx");
    CLEANUP(path_free) char *temporary = path_join(folder, "copy.tmp");
    Status status = OK;
    for (size_t i = 0; i < snapshot->files.len && status == OK; i++) {
        const SnapshotFile *held = &snapshot->files.at[i];
        CLEANUP(path_free) char *from = kept_file_path(backup->scan.dir, &held->name);
        CLEANUP(path_free) char *to = kept_file_path(backup->target, &held->name);
        if (held->name.kind == KEPT_CHECKPOINT || look_for(from) == OK)
            continue;
        status =
            store_scan_copy_open_file(held->file, to, temporary, &backup->report->bytes_written);
        backup->report->damaged_index_files +=
            status == OK && held->name.kind == KEPT_INDEX_FILE &&
            store_check_index_file(backup->target, &held->name) == ERR_CORRUPT;
    }
    return status == OK ? disk_sync_dir(folder) : fail(backup, status, "index file not copied");
}

static Status copy_held_checkpoints(Backup *backup, const StoreSnapshot *snapshot) {
    Status status = OK;
    Buf bytes = {0};
    backup->report->damaged_checkpoints = 0;
    for (size_t i = 0; i < snapshot->files.len && status == OK; i++) {
        const SnapshotFile *held = &snapshot->files.at[i];
        if (held->name.kind != KEPT_CHECKPOINT)
            continue;
        backup->checkpoint = held->name.number;
        status = held->bytes > SMALL_FILE_BYTES_MAX
                     ? ERR_FULL
                     : disk_read(held->file, buf_reserve(&bytes, held->bytes), held->bytes, 0);
        if (status == OK)
            status =
                write_checkpoint(backup, held->name.number, slice_from(bytes.ptr, held->bytes));
    }
    buf_done(&bytes);
    return status == OK ? OK : fail(backup, status, "checkpoint not copied");
}

/* A nearly full store makes many checkpoints a second. Held open, they outlast the copy of the log.
 */
static Status copy_snapshot(Backup *backup) {
    CLEANUP(path_free) char *log = path_join(backup->target, "log");
    StoreSnapshot snapshot;
    Status status = store_snapshot_open(&backup->scan, (const char *const[]){NULL}, &snapshot);
    if (status != OK)
        return status == ERR_AGAIN ? status : fail(backup, status, "store not listed");
    backup->has_missed = false;
    backup->is_snapshot = true;
    backup->scan.super.durable = snapshot.durable; /* later blocks may be in unlisted segments */
    status = copy_log(backup, &snapshot);
    if (status == OK)
        status = backup->has_missed ? ERR_AGAIN : disk_sync_dir(log);
    if (status == OK)
        status = copy_index_files(backup);
    if (status == OK)
        status = copy_held_index_files(backup, &snapshot);
    if (status == OK)
        status = copy_held_checkpoints(backup, &snapshot);
    store_snapshot_close(&snapshot);
    return status;
}

/* The first attempt takes long, and so holds no files: they would keep their space on the volume.
 */
static Status copy_all(Backup *backup) {
    Status status = copy_once(backup);
    for (int i = 1; i < ATTEMPTS && status == ERR_AGAIN; i++)
        status = copy_snapshot(backup);
    return status == ERR_AGAIN ? fail(backup, ERR_BUSY, "the store changes too fast") : status;
}

static Status write_super(Backup *backup) {
    Super super;
    bool is_half;
    Status status = super_read(backup->scan.dir, &super, &is_half);
    if (status == ERR_CORRUPT)
        return fail(backup, status, "SUPER is damaged: start the server once to mend it");
    if (status != OK)
        return status;
    if (backup->is_snapshot)
        super.floor = backup->scan.super.floor;
    super.durable = 0;
    super.durable_end = 0;
    status = super_write(backup->target, &super, true);
    if (status == OK && super.key.kind != CIPHER_NONE)
        status = key_file_write(backup->target, &super.key);
    return status;
}

/* Lists the segment with the size of its copy, if the target has one. */
static Status mark_segment(const Backup *backup, uint64_t number, BackupMark *mark) {
    CLEANUP(path_free) char *log = path_join(backup->target, "log");
    CLEANUP(path_free) char *path = path_numbered(log, "", number, ".log");
    MarkedSegment segment = {.number = number};
    Status status = path_file_bytes(path, &segment.bytes);
    if (status == OK)
        vec_push(&mark->segments, segment);
    return status == ERR_NOT_FOUND ? OK : status;
}

static Status write_mark(const Backup *backup) {
    const ScanNumbers *segments = &backup->scan.segments;
    BackupMark mark = {.time_ns = backup->report->time_ns,
                       .last_block = backup->report->last_block,
                       .checkpoint = backup->checkpoint};
    Status status = OK;
    for (size_t i = 0; i < segments->len && status == OK; i++)
        status = mark_segment(backup, segments->at[i], &mark);
    if (status == OK)
        status = backup_mark_list_kept(backup->target, &mark);
    if (status == OK)
        status = store_scan_copy_origin(&backup->scan, backup->target);
    if (status == OK && backup->options.describe)
        backup->options.describe(backup->options.cookie, backup->target, &mark.description);
    if (status == OK)
        status = backup_mark_write(backup->target, &mark);
    backup_mark_done(&mark);
    return status;
}

/* The newest block of the target's last segment that a later one calls durable: no crash takes it
 * from the store. ERR_NOT_FOUND: there is none. */
static Status find_durable_block(const char *target, BlockHead *out_head) {
    StoreScan scan;
    ScanBlock block;
    VEC(BlockHead) heads = {0};
    Status status = store_scan_open(target, &scan);
    if (status != OK)
        return status;
    status = scan.segments.len ? store_scan_read(&scan, scan.segments.at[scan.segments.len - 1])
                               : ERR_NOT_FOUND;
    if (status == OK)
        for (uint64_t at = 0;
             store_scan_next(&scan, at, heads.len ? &heads.at[heads.len - 1] : NULL, &block);
             at = scan_block_end(&block))
            vec_push(&heads, block.head);
    size_t count = heads.len;
    while (count && heads.at[count - 1].number > heads.at[heads.len - 1].durable)
        count--;
    if (count)
        *out_head = heads.at[count - 1];
    vec_done(&heads);
    store_scan_done(&scan);
    return status == OK && count == 0 ? ERR_NOT_FOUND : status;
}

/* The segment that was read last has another block of that number, or ends before it. */
static bool contradicts(const StoreScan *scan, const BlockHead *known) {
    BlockHead previous;
    ScanBlock block;
    for (uint64_t at = 0; store_scan_next(scan, at, at ? &previous : NULL, &block);
         at = scan_block_end(&block)) {
        if (block.head.number >= known->number)
            return block.head.number == known->number &&
                   (block.head.epoch != known->epoch || block.head.body_len != known->body_len);
        previous = block.head;
    }
    return true;
}

static Status refuse_other_history(Backup *backup) {
    backup->report->is_of_other_store = true;
    return fail(backup, ERR_EXISTS,
                "the target has entries that the store lacks, as after a restore to an earlier "
                "time. Move the target away, or back up to a new directory");
}

/* A store that was set back keeps its id, and then writes another history. The epoch tells of a
 * restore to an earlier point; only the blocks tell of an old copy. */
static Status check_history(Backup *backup, const Super *copied) {
    StoreScan *scan = &backup->scan;
    BlockHead known;
    if (copied->epoch >> BACKUP_HISTORY_SHIFT != scan->super.epoch >> BACKUP_HISTORY_SHIFT)
        return refuse_other_history(backup);
    Status status = find_durable_block(backup->target, &known);
    if (status != OK)
        return status == ERR_NOT_FOUND ? OK : fail(backup, status, "target not read");
    if (scan->segments.len && scan->segments.at[scan->segments.len - 1] >= known.segment) {
        status = store_scan_read(scan, known.segment);
        if (status != OK)
            return status == ERR_NOT_FOUND ? OK : fail(backup, status, "log not read");
        if (!contradicts(scan, &known) ||
            store_scan_is_shortened(scan, known.segment, known.offset + 1))
            return OK;
    }
    return refuse_other_history(backup);
}

/* The target must be empty, or a backup of this store. */
static Status check_target(Backup *backup) {
    CLEANUP(path_free) char *mark = path_join(backup->target, "BACKUP");
    CLEANUP(path_free) char *begun = path_join(backup->target, "BACKUP.lock");
    CLEANUP(path_free) char *inner = path_join(backup->target, "jetstream");
    CLEANUP(path_free) char *beside = store_path_beside(inner);
    Super super;
    bool is_half;
    Status status = super_read(backup->target, &super, &is_half);
    if (status == ERR_NOT_FOUND) /* the commands would take the backup for the store below it */
        return store_path_may_have(inner) || store_path_may_have(beside)
                   ? fail(backup, ERR_EXISTS, "the target is a store")
                   : OK;
    if (status == ERR_VERSION)
        return fail(backup, status, "the target is of a later version, or of another program");
    if (status != OK && status != ERR_CORRUPT)
        return fail(backup, status, "target not read");
    if (status == OK && memcmp(super.store_id, backup->scan.super.store_id, STORE_ID_BYTES) != 0) {
        backup->report->is_of_other_store = look_for(mark) == OK || look_for(begun) == OK;
        return fail(
            backup, ERR_EXISTS,
            "the target is a backup of another store. Move it away, or back up to a new directory");
    }
    if (look_for(mark) != OK && look_for(begun) != OK)
        return fail(backup, ERR_EXISTS, "the target is a store");
    return status == OK ? check_history(backup, &super) : OK;
}

static Status check_repaired(Backup *backup) {
    StoreCheck check;
    Status status = store_check(backup->target, (Slice){0}, NULL, &check);
    if (status != OK)
        return fail(backup, status, "target not read");
    backup->report->is_target_damaged = !store_check_is_whole(&check);
    store_check_done(&check);
    return OK;
}

static Status run(Backup *backup) {
    CLEANUP(path_free) char *log = path_join(backup->target, "log");
    Status status = check_target(backup);
    if (status == OK)
        status = disk_make_dirs(log);
    if (status != OK)
        return status;
    CLEANUP(path_free) char *lock_path = path_join(backup->target, "BACKUP.lock");
    DiskFile *lock;
    status = disk_lock(lock_path, &lock);
    if (status != OK)
        return fail(backup, status,
                    status == ERR_BUSY ? "another backup writes there" : "BACKUP.lock not locked");
    if (backup->options.free_min)
        backup->space = shared_space_measure(backup->scan.dir, backup->target);
    backup->scan.avoids_cache = true;
    status = copy_all(backup);
    store_scan_drop_segment(&backup->scan); /* the description reads segments too */
    end_unfinished(backup, backup->has_met_store);
    vec_done(&backup->unfinished);
    if (status == OK)
        status = write_super(backup);
    if (status == OK)
        status = write_mark(backup);
    if (status == OK)
        status = disk_sync_dir(backup->target);
    if (status == OK && backup->options.is_repair)
        status = check_repaired(backup);
    disk_unlock(lock);
    return status;
}

Status backup_open_store(const char *dir, StoreScan *out_scan, BackupReport *report) {
    Status status = store_scan_open(dir, out_scan);
    if (status == ERR_NOT_FOUND)
        report->why = "no store there";
    if (status != OK)
        return status;
    if (out_scan->is_super_lost) {
        report->why = "SUPER is damaged: start the server once to mend it";
        return ERR_CORRUPT;
    }
    FolderSearch search = {out_scan->dir, report};
    status = disk_list(search.dir, check_folder, &search);
    if (status != OK || !search.has_unknown_files)
        return status;
    report->why = "the store has a directory that is not known";
    return ERR_VERSION;
}

Status backup_run_with(const char *dir, const char *target, const BackupOptions *options,
                       BackupReport *out_report) {
    Backup backup = {.target = target, .report = out_report, .options = *options};
    *out_report = (BackupReport){.time_ns = clock_wall_ns()};
    Status status = backup_open_store(dir, &backup.scan, out_report);
    if (status == OK)
        status = run(&backup);
    store_scan_done(&backup.scan);
    return status;
}

Status backup_run(const char *dir, const char *target, BackupReport *out_report) {
    return backup_run_with(dir, target, &(BackupOptions){0}, out_report);
}

Status backup_repair(const char *dir, const char *target, BackupReport *out_report) {
    return backup_run_with(dir, target, &(BackupOptions){.is_repair = true}, out_report);
}
