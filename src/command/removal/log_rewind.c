#include "command/removal/log_rewind.h"

#include <errno.h>
#include <inttypes.h>

#include "backup/download.h"
#include "backup/repository_index.h"
#include "io/clock.h"
#include "proto/timefmt.h"
#include "store/format/checkpoint.h"
#include "store/format/path.h"
#include "store/tool/store_scan.h"

#define PROGRESS_NS ((uint64_t)5 * NS_PER_S)

/* Nothing more is read. Returns false. */
static bool give_up(LogRewind *rewind, const char *what, Status status) {
    buf_printf(&rewind->damages, "%s%s%s\n", what, status == OK ? "" : ": ",
               status == OK                             ? ""
               : status == ERR_IO || status == ERR_FULL ? strerror(errno)
                                                        : status_text(status));
    rewind->is_in_gap = rewind->is_stopped = true;
    return false;
}

static void begin(LogRewind *rewind, int64_t end_ns) {
    rewind->end_ns = end_ns;
    rewind->reached_ns = end_ns ? end_ns : clock_wall_ns();
    rewind->until_ns = INT64_MAX;
}

static void end(LogRewind *rewind) {
    if (rewind->is_in_gap || (rewind->damages.len && !rewind->is_stopped))
        rewind->ops->gap(rewind, 0, rewind->reached_ns);
    rewind->is_cut = !rewind->is_stopped && rewind->next_block != 1;
}

/* ---- a folder with the files of a store ---- */

static bool open_scan(LogRewind *rewind, const char *dir, StoreScan *scan) {
    const Status status = store_scan_open(dir, scan);

    if (status != OK)
        return give_up(rewind, "it cannot be opened", status);
    if (scan->is_super_lost || scan->mark_status != OK)
        return give_up(rewind, "it is unfinished or corrupt", OK);
    if (scan->super.key.kind != CIPHER_NONE && !rewind->key.len)
        return give_up(
            rewind, "the store was encrypted: its key is needed, in HOLDWATER_KEY or by --key-file",
            OK);
    return store_scan_unlock(scan, rewind->key) == OK ||
           give_up(rewind, "the key is not the backup's", OK);
}

/* Where the log begins that a summary needs. False: no checkpoint can be read. */
static bool find_floor(const StoreScan *scan, LogPosition *out_floor) {
    *out_floor = 0;
    for (size_t i = scan->checkpoints.len; i-- > 0;)
        if (checkpoint_read(scan->dir, scan->checkpoints.at[i], NULL, NULL, NULL, out_floor) == OK)
            return true;
    return scan->checkpoints.len == 0;
}

/* damaged: the length of the damages before the files were fetched. */
static void read_catalog(LogRewind *rewind, const StoreScan *scan, size_t damaged) {
    StoreSummary summary;
    const Status status = store_summary_read(scan->dir, rewind->key, NULL, &summary);

    if (!find_floor(scan, &(LogPosition){0}))
        buf_append_lit(&rewind->damages, "its checkpoints are corrupt\n");
    if (rewind->damages.len > damaged) /* the stream may be missing from the summary */
        rewind->ops->gap(rewind, 0, rewind->reached_ns);
    if (status != OK)
        (void)give_up(rewind, "its catalog cannot be read", status);
    else if (!rewind->ops->catalog(rewind, &summary, scan->mark.time_ns))
        rewind->is_stopped = true;
    store_summary_done(&summary);
}

static void take_record(LogRewind *rewind, const Record *record, int64_t *newest_ns) {
    if (record->time_ns > rewind->until_ns)
        return;
    if (!record_is_note(record) && record->time_ns > 0) {
        if (rewind->is_in_gap)
            rewind->ops->gap(rewind, record->time_ns, rewind->reached_ns);
        rewind->is_in_gap = false;
        rewind->reached_ns = record->time_ns;
        if (record->time_ns > *newest_ns)
            *newest_ns = record->time_ns;
    }
    rewind->ops->record(rewind, record);
}

/* False: it cannot be read. */
static bool read_block(LogRewind *rewind, StoreScan *scan, const ScanBlock *block,
                       int64_t *newest_ns) {
    VEC(uint32_t) offsets = {0};
    Slice all;
    Record record;
    size_t used;

    if (!block->is_body_good || store_scan_records(scan, block, &all) != OK)
        return false;
    for (size_t at = 0; at < all.len && record_parse(slice_from_at(all, at), &record, &used) == OK;
         at += used)
        vec_push(&offsets, (uint32_t)at);
    const bool is_whole = offsets.len >= block->head.record_count;
    rewind->is_in_gap |= block->head.number + 1 < rewind->next_block;
    while (is_whole && offsets.len)
        if (record_parse_trusted(slice_from_at(all, vec_pop(&offsets)), &record, &used) == OK)
            take_record(rewind, &record, newest_ns);
    vec_done(&offsets);
    return is_whole;
}

static void read_segment(LogRewind *rewind, StoreScan *scan, uint64_t number) {
    VEC(ScanBlock) blocks = {0};
    const Status status = store_scan_read(scan, number);
    int64_t newest_ns = 0;
    bool is_corrupt = false;
    ScanBlock block;

    if (status != OK) {
        (void)give_up(rewind, "its log cannot be read", status);
        return;
    }
    for (uint64_t at = 0;
         store_scan_next(scan, at, at ? &blocks.at[blocks.len - 1].head : NULL, &block) &&
         block.head.number < rewind->next_block;
         at = scan_block_end(&block))
        vec_push(&blocks, block);
    while (blocks.len) {
        block = vec_pop(&blocks);
        if (read_block(rewind, scan, &block, &newest_ns))
            rewind->next_block = block.head.number;
        else
            is_corrupt = rewind->is_in_gap = true;
    }
    vec_done(&blocks);
    if (is_corrupt)
        buf_printf(&rewind->damages, "log/%" PRIu64 ".log is corrupt\n", number);
    rewind->bytes += scan->bytes_len;
    if (newest_ns && !rewind->ops->segment(rewind, newest_ns))
        rewind->is_stopped = true;
}

void log_rewind_plain(LogRewind *rewind, const char *path) {
    StoreScan scan;

    begin(rewind, 0);
    if (open_scan(rewind, path, &scan)) {
        begin(rewind, scan.mark.time_ns);
        rewind->next_block = scan.mark.last_block + 1;
        read_catalog(rewind, &scan, 0);
        for (size_t i = scan.segments.len; i-- > 0 && !rewind->is_stopped;)
            read_segment(rewind, &scan, scan.segments.at[i]);
        /* Nothing tells a lost beginning of the log from one that no run has copied. */
        rewind->is_in_gap |= !rewind->is_stopped && rewind->next_block != 1;
    }
    store_scan_done(&scan);
    end(rewind);
}

/* ---- repositories ---- */

typedef struct Fetching {
    LogRewind *rewind;
    Download download;
    Lineage lineage;
    StoreScan scan; /* of the folder; dir NULL: it is not open */
    uint64_t told_ns;
} Fetching;

static bool check_fetch(Fetching *fetching, Status status) {
    const Download *download = &fetching->download;

    if (status == OK)
        return true;
    if (download->fetch.has_target_failed)
        return give_up(fetching->rewind, target_error(download->repository->target), OK);
    return download->report.why ? give_up(fetching->rewind, download->report.why, OK)
                                : give_up(fetching->rewind, "cannot write to --work-dir", status);
}

static bool fetch_one(Fetching *fetching, const Manifest *manifest, ManifestFile *file) {
    const Manifest one = {manifest->name, .files = {file, 1, 1}};
    return check_fetch(fetching, fetch_files(&fetching->download.fetch, &one, &(Manifest){0}));
}

/* Empties the folder, and fetches what it takes to read segments. */
static bool open_backup(Fetching *fetching, const Manifest *manifest, bool with_checkpoints) {
    Manifest part = {manifest->name, .last_block = manifest->last_block};

    for (size_t i = 0; i < manifest->files.len; i++) {
        const char *path = manifest->files.at[i].path;
        if (!strchr(path, '/') &&
            (with_checkpoints || !slice_starts_with(slice_of_text(path), LIT("checkpoint."))))
            vec_push(&part.files, manifest->files.at[i]);
    }
    const bool is_open =
        check_fetch(fetching, download_fetch(&fetching->download, &part)) &&
        open_scan(fetching->rewind, fetching->download.fetch.folder, &fetching->scan);
    vec_done(&part.files);
    return is_open;
}

static void fetch_catalog(Fetching *fetching, const Manifest *manifest) {
    const size_t damaged = fetching->rewind->damages.len;
    LogPosition floor;

    if (!open_backup(fetching, manifest, true))
        return;
    (void)find_floor(&fetching->scan, &floor);
    for (size_t i = 0; i < manifest->files.len; i++) {
        const uint64_t segment = manifest_file_segment(&manifest->files.at[i]);
        if (segment && segment >= log_position_segment(floor) &&
            !fetch_one(fetching, manifest, &manifest->files.at[i]))
            return;
    }
    read_catalog(fetching->rewind, &fetching->scan, damaged);
}

static void tell_progress(Fetching *fetching) {
    const Repository *repository = fetching->download.repository;
    Buf time = {0};

    if (clock_mono_ns() - fetching->told_ns < PROGRESS_NS)
        return;
    fetching->told_ns = clock_mono_ns();
    time_write_offset(&time, fetching->rewind->reached_ns / NS_PER_S, 0);
    target_tell(repository->target, "%s: searched back to %s", repository->folder, buf_text(&time));
    buf_done(&time);
}

static void fetch_segment(Fetching *fetching, const Manifest *manifest, ManifestFile *file) {
    CLEANUP(path_free) char *path = path_join(fetching->download.fetch.folder, file->path);

    if (!fetching->scan.dir && !open_backup(fetching, manifest, false))
        return;
    fetching->download.fetch.told_ns = clock_mono_ns(); /* it does not know the total */
    if (path_file_bytes(path, &(uint64_t){0}) != OK && !fetch_one(fetching, manifest, file))
        return;
    read_segment(fetching->rewind, &fetching->scan, manifest_file_segment(file));
    (void)!disk_remove(path); /* else it goes with the folder */
    tell_progress(fetching);
}

/* parent: the backup whose log this one continues, or NULL. Without one, the log counts only up to
 * the first segment that the store had recycled. */
static void read_backup(Fetching *fetching, const Manifest *manifest, const Manifest *parent) {
    LogRewind *rewind = fetching->rewind;

    for (size_t i = manifest->files.len; i-- > 0 && !rewind->is_stopped;) {
        ManifestFile *file = &manifest->files.at[i];
        if (!manifest_file_segment(file) || file->first_block >= rewind->next_block)
            continue;
        if (parent ? file->last_block <= parent->last_block
                   : file->last_block + 1 < rewind->next_block)
            break;
        fetch_segment(fetching, manifest, file);
    }
    store_scan_done(&fetching->scan);
}

/* Reads the newest readable manifest of the history before *name, and moves *name to it. */
static bool read_earlier(Fetching *fetching, const BackupName **name, Manifest *out_manifest) {
    Repository *repository = fetching->download.repository;

    *out_manifest = (Manifest){0};
    while (*name > repository->backups.at && !fetching->rewind->is_stopped) {
        if (!lineage_has(&fetching->lineage, --*name))
            continue;
        const Status status = repository_read_manifest(repository, *name, out_manifest);
        if (status == OK)
            return true;
        if (!repository_is_damage(status))
            return give_up(fetching->rewind, target_error(repository->target), OK);
        buf_printf(&fetching->rewind->damages, "%s\n", target_error(repository->target));
    }
    return false;
}

/* The newest backups may be gone, and with them the removal. */
static void note_lost(Fetching *fetching, const BackupName *first) {
    Repository *repository = fetching->download.repository;
    LogRewind *rewind = fetching->rewind;
    BackupNames lost = {0};

    if (repository_index_find_lost(repository, &lost) != OK)
        buf_printf(&rewind->damages, "%s\n", target_error(repository->target));
    for (size_t i = 0; i < lost.len; i++)
        if (series_equal(lost.at[i].series, first->series) && lost.at[i].number > first->number &&
            first == repository_newest(repository, first->series)) {
            buf_printf(&rewind->damages, "%s/%s is missing\n", target_name(repository->target),
                       repository_manifest_path(repository, &lost.at[i]));
            rewind->ops->gap(rewind, first->time_ns, lost.at[i].time_ns);
        }
    vec_done(&lost);
}

/* The log of this backup need not lead up to what is read, so its blocks are counted anew. */
static void begin_log(Fetching *fetching, const Manifest *manifest, bool is_first) {
    LogRewind *rewind = fetching->rewind;

    rewind->next_block = manifest->last_block + 1;
    if (!is_first)
        rewind->until_ns = rewind->reached_ns - 1;
    if (manifest->name.time_ns >= rewind->reached_ns && !is_first)
        return;
    if (manifest->name.time_ns < rewind->reached_ns)
        rewind->ops->gap(rewind, manifest->name.time_ns, rewind->reached_ns);
    fetch_catalog(fetching, manifest);
}

static void read_backups(Fetching *fetching, const BackupName *first) {
    LogRewind *rewind = fetching->rewind;
    const BackupName *name = first + 1;
    Manifest manifest, earlier;
    bool is_there = read_earlier(fetching, &name, &manifest);

    if (is_there)
        begin_log(fetching, &manifest, true);
    for (; is_there; manifest = earlier) {
        is_there = read_earlier(fetching, &name, &earlier);
        const bool continues = is_there && manifest.parent == earlier.name.number &&
                               series_equal(manifest.name.series, earlier.name.series);
        read_backup(fetching, &manifest, continues ? &earlier : NULL);
        manifest_done(&manifest);
        if (is_there && !rewind->is_stopped &&
            (!continues || earlier.last_block + 1 < rewind->next_block))
            begin_log(fetching, &earlier, false);
    }
}

void log_rewind_repository(LogRewind *rewind, const Repositories *all, Repository *own,
                           const RestoreChoice *choice, char *folder) {
    const BackupName *first = choice->after ? choice->after : choice->before;
    Fetching fetching = {rewind,
                         {own, .key = rewind->key, .key_before = rewind->key_before,
                          .fetch = {own, folder, &rewind->damages}},
                         lineage_find(all, choice->history.key),
                         .told_ns = clock_mono_ns()};

    begin(rewind, first->time_ns);
    target_begin_restore(own->target);
    note_lost(&fetching, first);
    read_backups(&fetching, first);
    end(rewind);
    (void)!fetch_remove_folder(folder);
    vec_done(&fetching.download.fetch.damaged_segments);
    vec_done(&fetching.lineage.ancestors);
}
