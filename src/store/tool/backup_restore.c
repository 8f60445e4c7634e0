/* Restores a store from a backup's target: its newest state, or the one at a point of its log. */
#include <stdio.h>
#include <string.h>

#include "base/buf.h"
#include "base/map.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "store/format/checkpoint.h"
#include "store/format/history_file.h"
#include "store/format/jump_file.h"
#include "store/format/path.h"
#include "store/format/restore_mark.h"
#include "store/format/restored_file.h"
#include "store/format/stream_head.h"
#include "store/format/witness_file.h"
#include "store/index_file/index_positions.h"
#include "store/tool/backup.h"
#include "store/tool/kept_file.h"
#include "store/tool/needed_positions.h"
#include "store/tool/store_scan.h"

/* Where the log is cut: everything from here on is left out. */
typedef struct Cut {
    bool is_there;
    uint64_t segment, offset; /* of the block */
    uint64_t block;           /* its number */
    size_t body_len;          /* bytes of its body that stay; 0 = nothing of it */
    uint32_t record_count;
} Cut;

/* Blocks without a gap, up to the last one before the cut. */
typedef struct BlockRun {
    LogPosition start;
    uint64_t first_number, last_number;
    LogPosition end;
    BlockHead last;
} BlockRun;

typedef struct Restoring {
    StoreScan scan;
    const char *dir;
    const RestorePoint *point;
    RestoreReport *report;
    Cut cut;
    BlockRun run;
    bool has_run;
    BlockHead previous;     /* the last block that was read */
    bool may_lack_end;      /* its segment */
    uint64_t gap_end;       /* the segment behind the last gap that a backup has left; 0 = none */
    uint64_t before_gap;    /* of the last blocks that are missing before the cut: the segment of */
    LogPosition behind_gap; /* the block before them, and the place of the one behind them */
    bool has_unfinished;    /* a run that did not finish has left blocks behind run.end */
    Map64 after;            /* group -> first index at or behind the cut */
    Map64 after_ns;         /* stream -> the time of that entry; see has_begun_next */
    uint64_t checkpoint;
    LogPosition floor;
    uint64_t epoch;
    CipherHead cipher_head;    /* of the segment of the cut, when it is encrypted */
    int64_t cut_ns, latest_ns; /* of the first record that is left out, and of the latest */
    bool has_cut_time;
    bool needs_finished_checkpoint; /* see changes_state_without_index */
} Restoring;

/* The longest time that a checkpoint is taken to need. */
static const int64_t CHECKPOINT_NS_MAX = 60ll * 1000000000;

static Status fail(Restoring *restoring, Status status, const char *why) {
    if (!restoring->report->why)
        restoring->report->why = why;
    return status;
}

/* No index tells whether a stream's saved state has such a record: a transaction is an entry of the
 * catalog, and a replica moves messages by notes. Where one follows the cut closely, only a
 * checkpoint that was finished before the cut will do. */
static bool changes_state_without_index(const Record *record) {
    return record->type == RECORD_TRANSACTION ||
           (record_is_note(record) && record->type != RECORD_REPLICA &&
            record->type != RECORD_OUTCOMES);
}

/* An entry removes what is due at its time, and what its config no longer allows. So one that is
 * neither later than the point nor a config removes nothing that the point should have. */
static bool may_remove_too_much(const Restoring *restoring, const Record *record) {
    const RestorePoint *point = restoring->point;
    const int64_t point_ns = point->has_time ? point->time_ns : restoring->report->last_time_ns;
    return record->group != 0 &&
           (record->time_ns > point_ns || record->type == RECORD_STREAM_CONFIG);
}

static void note_after(Restoring *restoring, const Record *record) {
    if (!restoring->has_cut_time)
        restoring->cut_ns = record->time_ns;
    restoring->has_cut_time = true;
    if (record->time_ns > restoring->latest_ns)
        restoring->latest_ns = record->time_ns;
    if (changes_state_without_index(record) &&
        restoring->latest_ns - restoring->cut_ns < CHECKPOINT_NS_MAX)
        restoring->needs_finished_checkpoint = true;
    if (record_is_note(record) || record->group == RECORD_FILLER_GROUP ||
        map64_get(&restoring->after, record->group))
        return;
    void *index = (void *)(uintptr_t)record->index;
    map64_put(&restoring->after, record->group, index);
    if (may_remove_too_much(restoring, record))
        map64_put(&restoring->after_ns, record->group, (void *)(intptr_t)record->time_ns);
    if (restoring->point->out_next_indexes && record->time_ns > restoring->point->time_ns)
        map64_put(restoring->point->out_next_indexes, record->group, index);
}

/* Counts the records before the cut. Those behind it show which checkpoints are too new. */
static Status walk_records(Restoring *restoring, const ScanBlock *block) {
    const RestorePoint *point = restoring->point;
    Slice rest, all;
    uint32_t count = 0;
    Record record;
    size_t used;
    Status status = store_scan_records(&restoring->scan, block, &all);
    if (status == ERR_DENIED && (restoring->cut.is_there || point->has_time || point->needs_key))
        return fail(
            restoring, status,
            "the store was encrypted: its key is needed, in HOLDWATER_KEY or by --key-file");
    if (status != OK) { /* no key, and none needed; or damaged */
        restoring->report->records += status == ERR_DENIED ? block->head.record_count : 0;
        return status == ERR_MEMORY ? status : OK;
    }
    rest = all;
    while (rest.len && record_parse(rest, &record, &used) == OK) {
        if (!restoring->cut.is_there && point->has_time && record.time_ns > point->time_ns &&
            block->head.number > point->early_block)
            restoring->cut = (Cut){true,
                                   block->head.segment,
                                   block->head.offset,
                                   block->head.number,
                                   all.len - rest.len,
                                   count};
        if (restoring->cut.is_there) {
            note_after(restoring, &record);
        } else {
            restoring->report->records++;
            if (restoring->report->begin_ns == 0)
                restoring->report->begin_ns = record.time_ns;
            if (record.time_ns > restoring->report->last_time_ns)
                restoring->report->last_time_ns = record.time_ns;
        }
        count++;
        rest = slice_from_at(rest, used);
    }
    return OK;
}

static bool lacks_chunks(const Restoring *restoring, uint64_t segment) {
    for (size_t i = 0; i < restoring->point->damaged_count; i++)
        if (restoring->point->damaged_segments[i] == segment)
            return true;
    return false;
}

/* Blocks are missing before head, or it is the first. The run covers those that a download lacks.
 */
static void begin_run(Restoring *restoring, const BlockHead *head) {
    BlockRun *run = &restoring->run;
    uint64_t segment = head->segment;
    const uint64_t offset = lacks_chunks(restoring, segment) ? 0 : head->offset;
    while (offset == 0 && lacks_chunks(restoring, segment - 1))
        segment--;
    const bool is_damage = lacks_chunks(restoring, segment) && segment <= run->last.segment + 1;
    if (is_damage && restoring->has_run)
        return;
    run->start = log_position_of(segment, offset);
    run->first_number = is_damage ? 1 : head->number;
    restoring->has_run = true;
}

static void extend_run(Restoring *restoring, const ScanBlock *block) {
    BlockRun *run = &restoring->run;
    const BlockHead *head = &block->head;
    if (!restoring->has_run || head->number != run->last_number + 1)
        begin_run(restoring, head);
    run->last_number = head->number;
    run->last = *head;
    run->end = log_position_of(head->segment, scan_block_end(block));
}

/* Counts what is missing before the block, unless no backup has ever had it. */
static void count_missing(Restoring *restoring, const BlockHead *head) {
    uint64_t missing = scan_blocks_missing(&restoring->previous, head);
    if (missing && restoring->may_lack_end && head->offset == 0)
        restoring->gap_end = head->segment;
    else
        restoring->report->damaged_blocks += missing;
}

static Status walk_block(Restoring *restoring, const ScanBlock *block) {
    const RestorePoint *point = restoring->point;
    bool was_cut = restoring->cut.is_there;
    if (block->head.epoch > restoring->epoch)
        restoring->epoch = block->head.epoch;
    if (!was_cut && block->head.number != restoring->previous.number + 1) {
        restoring->report->gap_time_ns = restoring->report->last_time_ns;
        restoring->report->begin_ns = 0;
        restoring->before_gap = restoring->previous.segment;
        restoring->behind_gap = log_position_of(block->head.segment, block->head.offset);
    }
    if (!was_cut && point->last_block && block->head.number > point->last_block)
        restoring->cut =
            (Cut){true, block->head.segment, block->head.offset, block->head.number, 0, 0};
    if (!block->is_body_good)
        restoring->report->damaged_blocks += !was_cut;
    Status status = walk_records(restoring, block);
    if (!restoring->cut.is_there || (!was_cut && restoring->cut.body_len)) {
        count_missing(restoring, &block->head);
        extend_run(restoring, block);
    }
    restoring->previous = block->head;
    if (!was_cut)
        restoring->cipher_head = restoring->scan.cipher_head;
    return status;
}

static Status walk_segment(Restoring *restoring, uint64_t number) {
    StoreScan *scan = &restoring->scan;
    ScanBlock block;
    uint64_t at = 0;
    Status status = store_scan_read(scan, number);
    if (status != OK)
        return fail(restoring, status, "log not read");
    while (store_scan_next(scan, at, at ? &restoring->previous : NULL, &block)) {
        restoring->has_unfinished = store_scan_is_unfinished(scan, &restoring->previous, &block);
        if (restoring->has_unfinished)
            break;
        status = walk_block(restoring, &block);
        if (status != OK)
            return status;
        at = scan_block_end(&block);
    }
    restoring->may_lack_end = store_scan_end_segment(scan, at);
    return OK;
}

static Status walk_log(Restoring *restoring) {
    const ScanNumbers *segments = &restoring->scan.segments;
    Status status = OK;
    for (size_t i = 0; i < segments->len && status == OK && !restoring->has_unfinished; i++)
        status = walk_segment(restoring, segments->at[i]);
    return status;
}

typedef struct Suits {
    Restoring *restoring;
    bool is_early; /* the checkpoint is known to be older than the point */
    bool is_good;
    LogPosition begun; /* the log's head then; 0: the checkpoint does not say */
} Suits;

/* A stream may be saved between the steps of an entry, under the index before it
 * (JournalGroup.is_resumable). Only its clock shows that, which has reached the entry's time. */
static bool has_begun_next(const Restoring *restoring, uint32_t group, Slice state) {
    const int64_t next_ns = (intptr_t)map64_get(&restoring->after_ns, group);
    int64_t clock_ns;
    return next_ns && stream_head_read_clock(state, &clock_ns) && clock_ns >= next_ns;
}

static void on_state(void *cookie, uint32_t group, uint64_t index, Slice state) {
    Suits *suits = cookie;
    uint64_t after = (uintptr_t)map64_get(&suits->restoring->after, group);
    if (group == CHECKPOINT_TRACES)
        suits->begun = index;
    if (after && index >= after)
        suits->is_good = false;
    if (index + 1 == after && !suits->is_early && has_begun_next(suits->restoring, group, state))
        suits->is_good = false;
}

/* No block is missing from floor on. The newest state is also taken where damage has cost the end
 * of the floor's segment. An earlier one is not: the store may have recycled that segment before
 * its end was copied. */
static bool reaches(const Restoring *restoring, LogPosition floor) {
    LogPosition start = restoring->run.start;
    return !restoring->has_run || start <= floor ||
           (!restoring->cut.is_there &&
            start == log_position_of(log_position_segment(floor) + 1, 0));
}

/* A run that did not finish has copied the checkpoint, and not all of its log. */
static bool is_ahead_of_log(const Restoring *restoring, uint64_t generation, LogPosition floor) {
    const StoreScan *scan = &restoring->scan;
    return scan->mark_status == OK && generation > scan->mark.checkpoint &&
           floor > restoring->run.end;
}

/* Chooses the newest checkpoint that holds nothing behind the cut, and whose log has no gap. */
static Status choose_checkpoint(Restoring *restoring) {
    const StoreScan *scan = &restoring->scan;
    LogPosition cut = log_position_of(restoring->cut.segment, restoring->cut.offset);
    bool is_finished = !restoring->needs_finished_checkpoint;
    for (size_t i = scan->checkpoints.len; i-- > 0;) {
        Suits suits = {restoring, scan->checkpoints.at[i] <= restoring->point->early_checkpoint,
                       true};
        LogPosition floor = 0;
        bool is_cut = restoring->cut.is_there;
        if (checkpoint_read(scan->dir, scan->checkpoints.at[i], scan->cipher,
                            is_cut ? on_state : NULL, &suits, &floor) != OK)
            continue;
        bool was_finished = is_finished || suits.is_early;
        const LogPosition begun = suits.begun ? suits.begun : floor;
        is_finished |= begun <= cut;              /* the older ones were, before this one began */
        bool began_later = is_cut && begun > cut; /* it may hold notes, which have no index */
        if (!suits.is_good || !was_finished || began_later ||
            is_ahead_of_log(restoring, scan->checkpoints.at[i], floor))
            continue;
        if (reaches(restoring, floor)) {
            restoring->checkpoint = scan->checkpoints.at[i];
            restoring->floor = floor;
            return OK;
        }
    }
    if (!restoring->has_run || restoring->run.first_number == 1)
        return OK; /* all of the history is there */
    return fail(restoring, ERR_RANGE, "the backup's history does not reach back so far");
}

/* Entries that are missing right before the cut may belong before the point. */
static bool is_in_gap(const Restoring *restoring) {
    const RestorePoint *point = restoring->point;
    if (restoring->cut.block <= restoring->run.last_number + 1)
        return false;
    return point->has_time ? point->time_ns > restoring->report->last_time_ns
                           : point->last_block > restoring->run.last_number;
}

/* Refuses a point within a gap, and one before the first record, which gives an empty store. */
static Status check_point(Restoring *restoring) {
    if (!restoring->cut.is_there || (restoring->has_run && !is_in_gap(restoring)))
        return OK;
    if (restoring->cut.block == 1)
        restoring->report->first_time_ns = restoring->cut_ns;
    return fail(restoring, ERR_RANGE, "the backup has nothing of that time");
}

/* Whether the target lacks blocks that the numbers of their neighbours do not count. */
static bool has_lost_blocks(const Restoring *restoring) {
    const BackupMark *mark = &restoring->scan.mark;
    const Cut *cut = &restoring->cut;
    for (size_t i = 0; i < mark->segments.len; i++)
        if (!mark->segments.at[i].is_found &&
            (!cut->is_there || mark->segments.at[i].number < cut->segment))
            return true;
    return restoring->gap_end > log_position_segment(restoring->floor) ||
           (!cut->is_there && mark->last_block > restoring->run.last_number);
}

/* How a file that a run has left in the target falls short; NULL: it does not. */
static const char *loss_of(const Restoring *restoring, const KeptFile *file) {
    CLEANUP(path_free) char *path = kept_file_path(restoring->scan.dir, file);
    uint64_t bytes;
    if (path_file_bytes(path, &bytes) != OK)
        return "is missing";
    if (file->kind == KEPT_CHECKPOINT &&
        checkpoint_read(restoring->scan.dir, file->number, NULL, NULL, NULL, NULL) != OK)
        return "is damaged";
    return bytes < file->bytes ? "has lost its end" : NULL;
}

/* how may be NULL. The first loss stays. */
static void note_loss(const Restoring *restoring, const KeptFile *file, const char *how) {
    RestoreReport *report = restoring->report;
    Buf name = {0};
    if (!how || report->loss[0])
        return;
    kept_file_write(&name, file);
    (void)snprintf(report->loss, sizeof report->loss, "%s %s", buf_text(&name), how);
    buf_done(&name);
}

/* A point cannot be had, for the blocks that are missing last before it. Finds out whether
 * the target has lost them, or a checkpoint that needs none of them. */
static void find_loss(const Restoring *restoring) {
    const BackupMark *mark = &restoring->scan.mark;
    const LogPosition behind = restoring->behind_gap;
    const uint64_t first = restoring->before_gap, last = log_position_segment(behind);
    for (size_t i = 0; i < mark->kept.len; i++) {
        const KeptFile *file = &mark->kept.at[i];
        if (file->kind == KEPT_SEGMENT && file->number >= first && file->number < last)
            note_loss(restoring, file, loss_of(restoring, file));
    }
    for (size_t i = 0; i < mark->segments.len; i++) {
        const MarkedSegment *marked = &mark->segments.at[i];
        const KeptFile file = {KEPT_SEGMENT, .number = marked->number, .bytes = marked->bytes};
        if (marked->is_found || file.number < first || file.number >= last)
            continue;
        const char *how = loss_of(restoring, &file);
        note_loss(restoring, &file, how ? how : "has lost blocks");
    }
    if (log_position_offset(behind) > 0)
        note_loss(restoring, &(KeptFile){KEPT_SEGMENT, .number = last}, "has lost blocks");
    const KeptFile checkpoint = {KEPT_CHECKPOINT, .number = mark->checkpoint};
    if (mark->checkpoint && !restoring->cut.is_there)
        note_loss(restoring, &checkpoint, loss_of(restoring, &checkpoint));
}

static Status write_segment(const char *path, Slice bytes, Slice last) {
    DiskFile *file;
    Status status = disk_open(path, DISK_WRITE | DISK_CREATE | DISK_EXCLUSIVE, &file);
    if (status != OK)
        return status;
    struct iovec parts[] = {{(void *)(uintptr_t)bytes.ptr, bytes.len},
                            {(void *)(uintptr_t)last.ptr, last.len}};
    int first = bytes.len ? 0 : 1, count = (bytes.len != 0) + (last.len != 0);
    if (count)
        status = disk_write(file, parts + first, count, 0);
    if (status == OK)
        status = disk_sync(file);
    disk_close(file);
    return status;
}

/* The block of the cut, with the records before it. */
static void rebuild_block(const Restoring *restoring, Buf *out) {
    const Cut *cut = &restoring->cut;
    BlockHead head = restoring->run.last;
    uint64_t at = block_records_at(&head);
    head.body_len = (uint32_t)(cut->body_len + (head.body_len - block_records_len(&head)));
    head.record_count = cut->record_count;
    uint64_t bytes = block_bytes(head.body_len);
    char *to = buf_reserve(out, bytes);
    memset(to, 0, bytes);
    memcpy(to + at, restoring->scan.bytes + cut->offset + at, cut->body_len);
    if (head.version == BLOCK_VERSION_ENCRYPTED) {
        memcpy(to + BLOCK_HEAD_BYTES, &restoring->cipher_head, CIPHER_HEAD_BYTES);
        memcpy(to + at + cut->body_len, &restoring->cipher_head, CIPHER_HEAD_BYTES);
    }
    block_seal(&head, to);
    out->len = bytes;
}

static Status copy_segment(Restoring *restoring, const char *log, uint64_t number) {
    const Cut *cut = &restoring->cut;
    Buf last = {0};
    CLEANUP(path_free) char *path = path_numbered(log, "", number, ".log");
    CLEANUP(path_free) char *from = store_scan_path(&restoring->scan, number);
    Status status = store_scan_read(&restoring->scan, number);
    if (status == OK && restoring->point->is_download) /* the copy needs its room */
        status = disk_remove(from);
    if (status != OK)
        return status;
    Slice bytes = slice_from(restoring->scan.bytes, restoring->scan.bytes_len);
    if (cut->is_there && number == cut->segment) {
        bytes = slice_first(bytes, cut->offset);
        if (cut->body_len)
            rebuild_block(restoring, &last);
        restoring->run.end = log_position_of(number, bytes.len + last.len);
    } else if (restoring->has_unfinished && number == restoring->run.last.segment) {
        bytes = slice_first(bytes, log_position_offset(restoring->run.end));
    }
    /* The disk may have given these pages when the blocks were checked. */
    if (restoring->report->damaged_blocks == 0)
        restoring->report->damaged_blocks =
            store_scan_has_unreadable(&restoring->scan, 0, bytes.len + last.len);
    if (bytes.len + last.len) {
        status = write_segment(path, bytes, buf_slice(&last));
        restoring->report->segments++;
    }
    buf_done(&last);
    return status;
}

/* For a segment that stays whole. */
static Status move_segment(Restoring *restoring, const char *log, uint64_t number) {
    CLEANUP(path_free) char *from = store_scan_path(&restoring->scan, number);
    CLEANUP(path_free) char *to = path_numbered(log, "", number, ".log");
    restoring->report->segments++;
    return disk_rename(from, to);
}

static Status copy_log(Restoring *restoring) {
    const StoreScan *scan = &restoring->scan;
    CLEANUP(path_free) char *log = path_join(restoring->dir, "log");
    uint64_t last = restoring->has_unfinished ? restoring->run.last.segment : UINT64_MAX;
    if (restoring->cut.is_there)
        last = restoring->cut.segment;
    Status status = disk_make_dirs(log);
    for (size_t i = 0; status == OK && i < scan->segments.len && scan->segments.at[i] <= last; i++)
        status = restoring->point->is_download && scan->segments.at[i] < last
                     ? move_segment(restoring, log, scan->segments.at[i])
                     : copy_segment(restoring, log, scan->segments.at[i]);
    return status == OK ? disk_sync_dir(log) : status;
}

static Status take_index_files(const Restoring *restoring) {
    CLEANUP(path_free) char *from = path_join(restoring->scan.dir, "idx");
    CLEANUP(path_free) char *to = path_join(restoring->dir, "idx");
    uint64_t bytes = 0;
    Status status = needed_positions_copy(restoring->scan.dir, restoring->dir, &bytes);

    if (status != OK)
        return status;
    if (!restoring->point->is_download)
        return store_scan_copy_folder(&restoring->scan, "idx", restoring->dir, &bytes);
    status = disk_rename(from, to);
    return status == OK ? disk_sync_dir(to) : status;
}

static Status copy_checkpoint(Restoring *restoring) {
    if (!restoring->checkpoint)
        return OK;
    CLEANUP(path_free)
    char *from = path_numbered(restoring->scan.dir, "checkpoint.", restoring->checkpoint, "");
    CLEANUP(path_free)
    char *to = path_numbered(restoring->dir, "checkpoint.", restoring->checkpoint, "");
    char *text;
    size_t len;
    Status status = disk_read_file(from, 1 << 30, &text, &len);
    if (status != OK)
        return status;
    status = disk_write_file(to, slice_from(text, len), 0600);
    mem_free(text);
    return status;
}

/* The root of a new file system counts as empty. */
static void count_name(void *cookie, const char *name, bool is_dir) {
    *(size_t *)cookie += !is_dir || strcmp(name, "lost+found") != 0;
}

Status backup_check_empty(const char *dir, RestoreReport *report) {
    size_t names = 0;
    Status status = disk_list(dir, count_name, &names);
    if (status != OK || names == 0)
        return status == ERR_NOT_FOUND ? OK : status;
    report->why =
        restore_mark_find(dir) == OK ? BACKUP_UNFINISHED_RESTORE : "the directory is not empty";
    return ERR_EXISTS;
}

static Status check_dirs(Restoring *restoring) {
    CLEANUP(path_free) char *mark = path_join(restoring->scan.dir, "BACKUP");
    Status status = path_file_bytes(mark, &(uint64_t){0});
    if (status != OK)
        return fail(restoring, status,
                    status == ERR_NOT_FOUND ? "no finished backup there" : "BACKUP not read");
    if (restoring->scan.is_super_lost)
        return fail(restoring, ERR_CORRUPT,
                    "SUPER is damaged: copy the backup, and start a server on the copy to mend it");
    return !restoring->dir || restoring->point->is_download
               ? OK
               : backup_check_empty(restoring->dir, restoring->report);
}

/* The time tells two restores of one target apart. */
static uint64_t epoch_of_new_history(uint64_t epoch) {
    uint64_t next = (epoch >> BACKUP_HISTORY_SHIFT) + 1;
    uint64_t now_s = (uint64_t)(clock_wall_ns() / NS_PER_S) & INT32_MAX;
    return (now_s > next ? now_s : next) << BACKUP_HISTORY_SHIFT;
}

static Status write_super(Restoring *restoring) {
    Super super = restoring->scan.super;
    super.floor = restoring->floor;
    if (restoring->gap_end > super.hole_end && !restoring->report->damaged_blocks)
        super.hole_end = restoring->gap_end;
    if (restoring->epoch > super.epoch)
        super.epoch = restoring->epoch;
    if (restoring->cut.is_there || restoring->has_unfinished || restoring->point->is_download)
        super.epoch = epoch_of_new_history(super.epoch);
    super.durable = restoring->has_run ? restoring->run.last_number : 0;
    super.durable_end = restoring->has_run ? restoring->run.end : 0;
    super_unseal_after(&super, restoring->has_run ? restoring->run.last.segment - 1 : 0);
    return super_write(restoring->dir, &super, true);
}

/* A parent that cannot be read is no reason to give up the data. */
static Status begin_history(const char *dir) {
    History parent = {0};
    (void)!history_file_read(dir, &parent);
    return history_file_write(dir, history_begin(parent, HISTORY_RESTORE));
}

static Status write_point(const Restoring *restoring) {
    const RestorePoint *point = restoring->point;
    RestoreReport *report = restoring->report;
    RestoredFile file = {.time_ns = report->last_time_ns,
                         .at_ns = point->has_time ? point->time_ns : point->cluster_ns,
                         .block = point->last_block,
                         .is_latest = point->is_latest};
    if (!restoring->cut.is_there) {
        if (restoring->scan.mark.time_ns > file.time_ns)
            file.time_ns = restoring->scan.mark.time_ns;
        report->end_ns = file.time_ns;
    }
    if (point->has_time && (restoring->cut.is_there || point->time_ns < file.time_ns))
        file.time_ns = point->time_ns;
    const int64_t now_ns = clock_wall_ns(); /* may be behind the clock that made the streams */
    Status status =
        jump_file_write(restoring->dir, now_ns > file.time_ns ? now_ns : file.time_ns + 1);
    return status == OK ? restored_file_write(restoring->dir, &file) : status;
}

/* Those that the backup has left out. A corrupt index file gets none, and is reported later. */
static Status write_positions(const char *dir) {
    CLEANUP(path_free) char *index_dir = path_join(dir, "idx");
    KeptFiles files = {0};
    Status status = kept_files_list(dir, &files);
    for (size_t i = 0; i < files.len && status == OK; i++) {
        const KeptFile *file = &files.at[i];
        if (file->kind == KEPT_INDEX_FILE)
            status = index_positions_keep((IndexFolder){index_dir, (uint32_t)file->group, dir},
                                          file->number);
        status = status == ERR_CORRUPT || status == ERR_VERSION ? OK : status;
    }
    vec_done(&files);
    return status;
}

static Status run(Restoring *restoring) {
    Status status = check_dirs(restoring);
    if (status == OK)
        status = walk_log(restoring);
    if (status == OK)
        status = check_point(restoring);
    if (status == OK)
        status = choose_checkpoint(restoring);
    if (status == ERR_RANGE)
        find_loss(restoring);
    if (status != OK)
        return status;
    if (restoring->report->damaged_blocks == 0 && has_lost_blocks(restoring))
        restoring->report->damaged_blocks = 1;
    restoring->report->is_mark_lost =
        restoring->scan.mark_status != OK && restoring->scan.mark_status != ERR_NOT_FOUND;
    restoring->report->checkpoint = restoring->checkpoint;
    if (!restoring->dir)
        return OK;
    status = disk_make_dirs(restoring->dir);
    if (status == OK && !restoring->point->is_download)
        status = restore_mark_set(restoring->dir);
    if (status == OK)
        status = copy_log(restoring);
    if (status == OK && restoring->checkpoint)
        status = take_index_files(restoring);
    if (status == OK)
        status = write_positions(restoring->dir);
    if (status == OK)
        status = copy_checkpoint(restoring);
    if (status == OK)
        status = witness_file_write(restoring->dir, &(WitnessFile){.is_copy = true});
    if (status == OK)
        status = store_scan_copy_origin(&restoring->scan, restoring->dir);
    if (status == OK)
        status = begin_history(restoring->dir);
    if (status == OK)
        status = write_point(restoring);
    if (status == OK)
        status = write_super(restoring);
    if (status == OK && !restoring->point->is_download)
        status = restore_mark_clear(restoring->dir);
    restoring->report->last_block = restoring->has_run ? restoring->run.last_number : 0;
    return status;
}

Status backup_restore(const char *target, const char *dir, const RestorePoint *point,
                      RestoreReport *out_report) {
    Restoring restoring = {.dir = dir, .point = point, .report = out_report};
    *out_report = (RestoreReport){0};
    Status status = store_scan_open(target, &restoring.scan);
    if (status == ERR_NOT_FOUND)
        out_report->why = "no backup there";
    if (status != OK)
        return status;
    if (point->key.len)
        status = store_scan_unlock(&restoring.scan, point->key);
    status =
        status == OK ? run(&restoring) : fail(&restoring, status, "the key is not the backup's");
    store_scan_done(&restoring.scan);
    map64_done(&restoring.after);
    map64_done(&restoring.after_ns);
    return status;
}
