#include "command/stream_search.h"

#include <ftw.h>
#include <stdio.h>

#include "backup/download.h"
#include "base/sort.h"
#include "catalog/store_summary.h"
#include "check/check_command.h"
#include "check/offline_options.h"
#include "command/repository_command.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/path_check.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/format/path.h"
#include "store/tool/store_path.h"

enum { OPEN_FOLDERS_MAX = 8, STREAMS_NAMED_MAX = 20 };

/* ---- copies ---- */

static StreamCopy copy_begin(StreamSearch *search, const char *server) {
    return (StreamCopy){.dir = path_numbered(search->work_dir, "", ++search->backups, ""),
                        .server = slice_to_text(slice_of_text(server))};
}

static int remove_entry(const char *path, const struct stat *info, int kind, struct FTW *at) {
    return remove(path);
}

static void copy_done(StreamCopy *copy) {
    stored_stream_close(copy->stream);
    if (copy->dir)
        (void)nftw(copy->dir, remove_entry, OPEN_FOLDERS_MAX, FTW_DEPTH | FTW_PHYS);
    path_free(copy->dir);
    mem_free(copy->server);
    map64_done(&copy->next_indexes);
    vec_done(&copy->emptied);
    buf_done(&copy->warnings);
    buf_done(&copy->facts.config);
    buf_done(&copy->facts.problems);
}

static void note(Buf *out, const StreamCopy *copy, Slice lines) {
    for (Slice line; lines.len && slice_cut(&lines, '\n', &line);)
        buf_printf(out, "backup of %s: %.*s\n", copy->server, SLICE_ARG(line));
}

bool stream_search_misses_time(const StreamSearch *search, const StreamCopy *copy) {
    return search->point.has_time && copy->time_ns != search->point.time_ns;
}

static void note_missed_time(const StreamSearch *search, const StreamCopy *copy, Buf *out) {
    if (!stream_search_misses_time(search, copy))
        return;
    buf_printf(out, "backup of %s: it is as of ", copy->server);
    time_write(out, copy->time_ns);
    buf_printf(out, ", not the time of --at. %s\n",
               copy->is_in_gap || copy->time_ns > search->point.time_ns
                   ? "The log between the two was recycled before a backup had it"
                   : "If that server still has its store, run `holdwater backup --cluster` and "
                     "restore again");
}

bool stream_copy_is_whole(const StreamCopy *copy) {
    return !copy->is_store_damaged && !copy->facts.corrupt_messages && !copy->facts.problems.len;
}

/* A side that was given up may have written last. Times go before sequences, since a cluster that
 * was set back may use those again. */
static bool is_ahead(const StreamCopy *one, const StreamCopy *other) {
    const StoredStreamFacts *a = &one->facts, *b = &other->facts;
    if (one->history_id != other->history_id)
        return one->history_id > other->history_id;
    if (a->created_ns != b->created_ns)
        return a->created_ns > b->created_ns;
    if (one->rescue_epoch != other->rescue_epoch)
        return one->rescue_epoch > other->rescue_epoch;
    if (a->last_time_ns != b->last_time_ns)
        return a->last_time_ns > b->last_time_ns;
    return a->last_seq != b->last_seq ? a->last_seq > b->last_seq : a->index > b->index;
}

static bool is_better(const StreamCopy *a, const StreamCopy *b) {
    if (stream_copy_is_whole(a) != stream_copy_is_whole(b))
        return stream_copy_is_whole(a);
    return is_ahead(a, b) || (!is_ahead(b, a) && a->time_ns > b->time_ns);
}

/* A replica may have lagged at the time asked for, whatever the age of its backup. It has not if
 * the very next entry of its log is later than that time. */
static bool is_unbeatable(const StreamSearch *search, const StreamCopy *copy) {
    return copy->stream && !copy->is_left_out && stream_copy_is_whole(copy) &&
           !stream_search_misses_time(search, copy) &&
           (uintptr_t)map64_get(&copy->next_indexes, copy->group) == copy->facts.index + 1;
}

/* Leaves the other one in copy. */
static void keep_better(StreamSearch *search, StreamCopy *copy) {
    if (!search->best.stream || is_better(copy, &search->best)) {
        const StreamCopy worse = search->best;
        search->best = *copy;
        *copy = worse;
    }
    if (copy->stream && is_ahead(copy, &search->best))
        note(&search->problems, copy, LIT("its copy is newer, but incomplete. --from chooses it"));
}

static void note_absence(StreamSearch *search, const StreamCopy *copy,
                         const StoreSummary *summary) {
    Buf *out = &search->absences;
    size_t held = 0;

    buf_printf(out, "backup of %s: at ", copy->server);
    time_write(out, copy->time_ns);
    for (size_t i = 0; i < summary->streams.len; i++) {
        const StreamSummary *stream = summary->streams.at[i];
        if (store_summary_holds(summary, stream, summary->store) && held++ < STREAMS_NAMED_MAX)
            buf_printf(out, "%s %.*s > %.*s", held == 1 ? " it had" : ",",
                       SLICE_ARG(stream->account), SLICE_ARG(stream->name));
    }
    buf_printf(out, "%s\n",
               held > STREAMS_NAMED_MAX ? ", and more"
               : held                   ? ""
                                        : " it had no streams");
    note_missed_time(search, copy, out);
}

static void open_copy(StreamSearch *search, StreamCopy *copy) {
    const Slice key = search->point.key;
    StoreSummary summary;
    Status status = store_summary_read(copy->dir, key, NULL, &summary);
    JetStreamOptions options =
        offline_options(summary.cipher, summary.cipher == CIPHER_NONE ? (Slice){0} : key);

    options.journal.log.dir = copy->dir;
    if (status == OK)
        status = stored_stream_open(&options, search->account, search->name, &copy->facts,
                                    &copy->stream);
    if (status == ERR_NOT_FOUND)
        note_absence(search, copy, &summary);
    else if (status != OK)
        buf_printf(&search->problems, "backup of %s: cannot open its store in %s: %s\n",
                   copy->server, search->work_dir, status_text(status));
    for (size_t i = 0; i < summary.streams.len; i++) {
        const StreamSummary *stream = summary.streams.at[i];
        if (slice_equal(stream->account, search->account) &&
            slice_equal(stream->name, search->name)) {
            copy->rescue_epoch = stream->assignment.rescue_epoch;
            copy->group = stream->group;
            copy->is_left_out = left_out_find(&copy->emptied, stream->group) != NULL;
        }
    }
    store_summary_done(&summary);
    if (copy->facts.corrupt_messages)
        buf_printf(&search->problems, "backup of %s: %llu messages of the stream are corrupt\n",
                   copy->server, (unsigned long long)copy->facts.corrupt_messages);
    if (status == OK)
        keep_better(search, copy);
}

/* status and report: of the restore into copy->dir. */
static void examine(StreamSearch *search, StreamCopy *copy, Status status,
                    const RestoreReport *report) {
    StoreLosses losses;

    if (status != OK) {
        const char *why = report->loss[0] ? report->loss : report->why;
        note(status == ERR_RANGE && !report->loss[0] ? &search->absences : &search->problems, copy,
             slice_of_text(why ? why : status_text(status)));
        if (status == ERR_FULL)
            note(&search->problems, copy, LIT("give --work-dir a folder with more room"));
        return;
    }
    if (check_command_find_losses(copy->dir, search->point.key, false, &losses) != OK ||
        losses.is_any || report->damaged_blocks || report->is_mark_lost) {
        copy->is_store_damaged = true;
        note(&search->problems, copy, LIT("it is corrupt: holdwater backup --verify says where"));
    }
    note(&search->problems, copy, buf_slice(&losses.report));
    buf_done(&losses.report);
    open_copy(search, copy);
}

/* ---- the two kinds of targets ---- */

static bool is_wanted(const StreamSearch *search, const char *folder) {
    Buf wanted = {0};
    repository_write_folder(&wanted, search->server);
    const bool is_it = !search->server.len || strcmp(folder, buf_text(&wanted)) == 0 ||
                       slice_equal(search->server, slice_of_text(folder));
    buf_done(&wanted);
    return is_it && !atomic_count_get(search->is_stopped);
}

typedef struct Listing {
    StreamSearch *search;
    BackupVisitor *visitor;
} Listing;

static void on_folder(void *cookie, const char *name, bool is_dir) {
    const Listing *listing = cookie;
    CLEANUP(path_free) char *parent = slice_to_text(listing->search->target.to);
    CLEANUP(path_free) char *path = path_join(parent, name);

    if (is_wanted(listing->search, name) && strcmp(name, "lost+found") != 0 &&
        store_path_may_have(path))
        listing->visitor->plain(listing->visitor, path, name);
}

static int64_t end_of(const Repository *repository) {
    const BackupNames *backups = &repository->backups;
    return backups->len ? backups->at[backups->len - 1].time_ns : 0;
}

static int by_newest(const void *left, const void *right) {
    const int64_t a = end_of(*(Repository *const *)left), b = end_of(*(Repository *const *)right);
    return (a < b) - (a > b);
}

static void visit_repositories(StreamSearch *search, BackupVisitor *visitor) {
    BackupJob job = {.target = search->target, .server = search->server};
    const Slice asked = search->server;
    Arena *arena = arena_new_small();
    Repositories all = {0};
    VEC(Repository *) order = {0};
    Target *target = NULL;

    if (repository_command_resolve(&job, arena, &search->problems) == OK &&
        target_open(&job.target, search->is_stopped, &search->problems, &target) == OK &&
        repositories_list(target, &all) != OK)
        buf_printf(&search->problems, "%s\n", target_error(target));
    search->server = job.server;
    for (size_t i = 0; i < all.len && !search->problems.len; i++)
        vec_push(&order, &all.at[i]);
    if (visitor->is_newest_first)
        sort_vec(&order, by_newest);
    for (size_t i = 0; i < order.len; i++)
        if (is_wanted(search, order.at[i]->folder) &&
            !visitor->repository(visitor, &all, order.at[i]))
            break;
    search->server = asked;
    vec_done(&order);
    repositories_done(&all);
    target_close(target);
    arena_free(arena);
}

void stream_search_visit(StreamSearch *search, BackupVisitor *visitor) {
    CLEANUP(path_free) char *to = slice_to_text(search->target.to);

    if (repository_command_is_for(to))
        visit_repositories(search, visitor);
    else if (path_check_local(search->target.to, &search->problems) != OK ||
             path_check(to, PATH_READ, &search->problems) != OK)
        return;
    else if (store_path_may_have(to))
        visitor->plain(visitor, to, to);
    else if (disk_list(to, on_folder, &(Listing){search, visitor}) != OK)
        buf_printf(&search->problems, "cannot list the folder %s\n", to);
}

RestoreWish stream_search_wish(const StreamSearch *search) {
    return (RestoreWish){search->point.has_time, search->point.time_ns, .is_alone = true,
                         search->history, clock_wall_ns()};
}

void stream_search_write_lines(Buf *out, const char *name, Slice text) {
    VEC(Slice) lines = {0};

    for (Slice line; text.len && slice_cut(&text, '\n', &line);)
        vec_push(&lines, line);
    json_add_list(out, name, lines.at, lines.len);
    vec_done(&lines);
}

/* ---- the best copy ---- */

typedef struct CopyVisitor {
    BackupVisitor visitor;
    StreamSearch *search;
} CopyVisitor;

static void search_plain(BackupVisitor *visitor, const char *path, const char *server) {
    StreamSearch *search = CONTAINER_OF(visitor, CopyVisitor, visitor)->search;
    StreamCopy copy = copy_begin(search, server);
    RestoreReport report;
    const Status status = backup_restore(path, copy.dir, &search->point, &report);

    copy.time_ns = report.end_ns;
    if (search->point.has_time && (!copy.time_ns || search->point.time_ns < copy.time_ns))
        copy.time_ns = search->point.time_ns;
    examine(search, &copy, status, &report);
    copy_done(&copy);
}

static bool search_repository(BackupVisitor *visitor, const Repositories *all, Repository *own) {
    StreamSearch *search = CONTAINER_OF(visitor, CopyVisitor, visitor)->search;
    const RestoreWish wish = stream_search_wish(search);
    StreamCopy copy = copy_begin(search, own->folder);
    Download download = {own,
                         .dir = copy.dir,
                         .key = search->point.key,
                         .needs_key = true,
                         .key_before = search->key_before,
                         .out_emptied = &copy.emptied};
    const RestoreChoice *choice = &download.choice;
    Buf why = {0};

    Status status = restore_choose(all, own, wish, &why, &download.choice);
    const bool is_ambiguous = status == ERR_EXISTS;
    note(status == ERR_NOT_FOUND ? &search->absences : &search->problems, &copy, buf_slice(&why));
    if (status == OK) {
        const BackupName *source = choice->after ? choice->after : choice->before;
        if (wish.has_time && backup_history_key(source) == choice->history.key)
            download.out_next_indexes = &copy.next_indexes;
        status = download_run(&download);
        copy.time_ns = download.reached_ns;
        copy.is_in_gap = download.is_in_gap;
        note(status == OK ? &copy.warnings : &search->problems, &copy,
             buf_slice(&download.warnings));
        copy.history_id = source->history.id;
        if (copy.history_id > (uint64_t)choice->time_ns) /* it began after the point */
            copy.history_id = choice->before ? choice->before->history.id : 0;
        copy.is_store_damaged = download.damages.len > 0;
        note(&search->problems, &copy, buf_slice(&download.damages));
        examine(search, &copy, status, &download.report);
    }
    buf_done(&why);
    buf_done(&download.warnings);
    buf_done(&download.damages);
    copy_done(&copy);
    if (is_ambiguous) { /* the operator must choose a history */
        copy_done(&search->best);
        search->best = (StreamCopy){0};
        buf_clear(&search->absences);
    }
    return !is_ambiguous && !is_unbeatable(search, &search->best);
}

void stream_search_run(StreamSearch *search) {
    CopyVisitor copies = {{search_plain, search_repository}, search};

    stream_search_visit(search, &copies.visitor);
    note(&search->problems, &search->best, buf_slice(&search->best.facts.problems));
    if (search->best.stream)
        note_missed_time(search, &search->best, &search->problems);
}

void stream_search_done(StreamSearch *search) {
    copy_done(&search->best);
    buf_done(&search->problems);
    buf_done(&search->absences);
}
