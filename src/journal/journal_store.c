/* JournalStore: the process-wide part of the journal, from opening to closing. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/disk.h"
#include "journal/journal_private.h"
#include "journal/maintenance/index_watch.h"
#include "journal/maintenance/scrubber.h"
#include "store/format/path.h"
#include "store/log/log_space.h"

static Status make_dirs(const char *dir) {
    Buf index_dir = {0};
    buf_printf(&index_dir, "%s/idx", dir);
    Status status = disk_make_dirs(buf_text(&index_dir));
    buf_done(&index_dir);
    return status;
}

Status journal_store_open(const JournalOptions *options, Worker **all, LogReport *out_report,
                          JournalStore **out_store) {
    Status status = make_dirs(options->log.dir);
    if (status != OK)
        return status;
    LogOptions log_options = options->log;
    log_options.recovered = options->progress ? &options->progress->done : NULL;
    log_options.to_recover = options->progress ? &options->progress->total : NULL;
    Log *log;
    status = log_open_dir(&log_options, &log);
    if (status != OK)
        return status;
    JournalStore *store = mem_zalloc(sizeof *store);
    unsigned count = all[0]->count;
    store->all = all;
    store->log = log;
    store->dir = mem_copy(options->log.dir, strlen(options->log.dir));
    store->offload = options->log.offload;
    store->readers = options->log.readers ? options->log.readers : store->offload;
    store->progress = options->progress;
    memset(out_report, 0, sizeof *out_report);
    store->report = out_report;
    store->journals = mem_zalloc(count * sizeof *store->journals);
    for (unsigned i = 0; i < count; i++)
        journal_init(&store->journals[i], store, all[i], options->cache_bytes);
    store->checkpoint_bytes =
        options->checkpoint_bytes ? options->checkpoint_bytes : JOURNAL_CHECKPOINT_LOG_BYTES;
    Buf index_dir = {0};
    buf_printf(&index_dir, "%s/idx", options->log.dir);
    (void)buf_text(&index_dir);
    store->index_dir = index_dir.ptr;
    store->index_check.bytes_left =
        options->index_check_bytes ? options->index_check_bytes : UINT64_MAX;
    if (options->watches_index_files && store->offload)
        store->index_watch = index_watch_new(store);
    store->space = store_space_new(store);
    store->memory = store_memory_new(store, options);
    store->syncs_always = options->log.sync_interval_ns == 0;
    store->witness = witness_new(store);
    store->checkpointer = checkpointer_new(store, options->checkpoint_bytes);
    store->scrubber = scrubber_new(store, options);
    store->cleaner = options->is_cleaned ? cleaner_new(store, options->clean_ns) : NULL;
    *out_store = store;
    return OK;
}

IndexCheck *journal_index_check(const Journal *journal) {
    return journal->store->is_started ? NULL : &journal->store->index_check;
}

Status journal_store_start(JournalStore *store) {
    store_space_start(store->space, store->loaded_bytes);
    Status status = log_start(store->log);
    store->is_started = status == OK;
    if (!store->is_started)
        return status;
    scrubber_start(store->scrubber);
    return OK;
}

static void on_checkpoint_asked(Worker *here, Mail *mail) {
    (void)here;
    CheckpointAsk *ask = (CheckpointAsk *)mail;
    checkpointer_ask(ask->store->checkpointer, ask);
}

void journal_store_checkpoint(CheckpointAsk *ask) {
    ASSERT_HOME(ask);
    ask->mail.arrive = on_checkpoint_asked;
    worker_post(ask->home, ask->store->all[0], &ask->mail);
}

bool journal_is_saving(const Journal *journal) {
    return journal->marker != NULL;
}

void journal_store_hurry(JournalStore *store) {
    atomic_count_set(&store->is_hurried, 1);
}

const AtomicCount *journal_is_hurried(const Journal *journal) {
    return &journal->store->is_hurried;
}

const Cipher *journal_cipher(const Journal *journal) {
    return log_cipher(journal->store->log);
}

void journal_store_set_key(JournalStore *store, Slice key) {
    log_set_key(store->log, key);
}

void journal_store_close(JournalStore *store) {
    if (store == NULL)
        return;
    if (store->is_started)
        log_stop(store->log);
    unsigned count = store->all[0]->count;
    if (!store->is_started && log_submitted_bytes(store->log))
        log_commit_now(store->log); /* a stepped log has no thread that would take them */
    for (unsigned i = 0; i < count; i++)
        journal_done(&store->journals[i]);
    index_watch_free(store->index_watch);
    scrubber_free(store->scrubber);
    cleaner_free(store->cleaner);
    store_space_free(store->space);
    store_memory_free(store->memory);
    checkpointer_free(store->checkpointer);
    vec_done(&store->outcomes);
    map64_done(&store->unknown_groups);
    map64_done(&store->unknown_replicas);
    map64_done(&store->open_ends);
    map64_done(&store->lost_markers);
    witness_free(store->witness);
    log_close(store->log);
    mem_free(store->journals);
    mem_free(store->index_dir);
    mem_free(store->dir);
    mem_free(store);
}

uint64_t journal_inline_max(const Journal *journal) {
    uint64_t max = journal->store->checkpoint_bytes / JOURNAL_INLINE_SHARE;
    return max < 16 ? 16 : max > 8192 ? 8192 : max;
}

/* Both go by the log between two checkpoints, as journal_inline_max does. Usually they are 4,096
 * and 65,536. */
uint64_t journal_markers_per_entry(const Journal *journal) {
    const uint64_t count = journal->store->checkpoint_bytes / (64 * 1024);
    return count < 2 ? 2 : count > 4096 ? 4096 : count;
}

uint64_t journal_saved_markers_max(const Journal *journal) {
    const uint64_t count = journal->store->checkpoint_bytes / (4 * 1024);
    return count > 65536 ? 65536 : count;
}

bool journal_awaits_memory(const Journal *journal) {
    return store_memory_window(journal->store->memory) == 0;
}

void journal_relieve_start(Journal *journal) {
    store_memory_relieve_start(journal->store->memory);
}

Offload *journal_offload(const Journal *journal) {
    return journal->store->offload;
}

void journal_request_checkpoints(JournalStore *store) {
    ASSERT_HOME(store->all[0]->journal);
    checkpointer_request(store->checkpointer, 2);
}

typedef struct FileSum {
    const char *dir;
    uint64_t bytes;
} FileSum;

static void add_file(void *cookie, const char *name, bool is_dir) {
    FileSum *sum = cookie;
    CLEANUP(path_free) char *path = path_join(sum->dir, name);
    uint64_t bytes;
    if (!is_dir && path_file_bytes(path, &bytes) == OK)
        sum->bytes += bytes;
}

static uint64_t bytes_in(const char *dir) {
    FileSum sum = {.dir = dir};
    if (disk_list(dir, add_file, &sum) != OK)
        LOG_DEBUG("files not counted", "dir=%s", dir);
    return sum.bytes;
}

uint64_t journal_store_bytes(const JournalStore *store) {
    return log_file_bytes(store->log) + bytes_in(store->dir) + bytes_in(store->index_dir);
}

void journal_note_rest(JournalStore *store) {
    bool is_at_rest = checkpointer_is_idle(store->checkpointer) && !log_is_failed(store->log) &&
                      (store->cleaner == NULL || cleaner_is_at_rest(store->cleaner));
    atomic_count_set(&store->rest_head, is_at_rest ? log_head(store->log) : 0);
}

bool journal_store_is_at_rest(const JournalStore *store) {
    return atomic_count_get(&store->rest_head) == log_head(store->log);
}

void journal_store_space(const JournalStore *store, JournalSpace *out_space) {
    LogSegment segment;
    *out_space = (JournalSpace){.spare_bytes = log_spare_bytes(store->log),
                                .moved_records = atomic_count_get(&store->moved_records),
                                .moved_bytes = atomic_count_get(&store->moved_bytes),
                                .packed_bytes = atomic_count_get(&store->packed_bytes),
                                .frame_bytes = atomic_count_get(&store->frame_bytes),
                                .index_bytes = atomic_count_get(&store->index_bytes)};
    for (uint64_t n = 0; log_segment_at(store->log, n, &segment); n = segment.number + 1) {
        out_space->segments++;
        out_space->log_bytes += segment.bytes;
        out_space->live_bytes += segment.live;
        out_space->dead_bytes += segment.dead;
    }
}
