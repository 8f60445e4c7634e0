#include "takeover/takeover.h"

#include "base/mem.h"
#include "catalog/keys/catalog_keys.h"
#include "journal/progress.h"
#include "takeover/takeover_driver.h"
#include "takeover/takeover_world.h"

Status takeover_begin(Takeover *takeover, const char *dir) {
    *takeover = (Takeover){0};
    Status status = nats_store_scan(dir, &takeover->store);
    for (size_t i = 0; status == OK && i < takeover->store.streams.len; i++)
        vec_push(&takeover->streams, ((TakeoverStream){.dir = &takeover->store.streams.at[i]}));
    return status;
}

void takeover_done(Takeover *takeover) {
    key_table_done(&takeover->s3_keys);
    for (size_t i = 0; i < takeover->streams.len; i++) {
        nats_report_done(&takeover->streams.at[i].report);
        nats_stream_close(takeover->streams.at[i].reader);
        buf_done(&takeover->streams.at[i].refusal);
    }
    vec_done(&takeover->streams);
    nats_store_done(&takeover->store);
}

bool takeover_open_stream(const Takeover *takeover, TakeoverStream *stream) {
    Status status = nats_stream_open(stream->dir, &takeover->options->journal.log.cipher,
                                     &stream->report, &stream->reader);
    if (status != OK)
        buf_append_lit(&stream->refusal, "it cannot be read");
    return status == OK;
}

void takeover_repair_config(StreamConfig *config) {
    for (size_t i = 0; i < config->subject_count; i++)
        config->subjects[i] = slice_trim(config->subjects[i]);
    if (config->has_mirror) {
        config->subject_count = 0;
        config->duplicate_window_ns = 0;
    }
}

void takeover_look(Takeover *takeover) {
    takeover_read_all(takeover, NULL, NULL);
}

static void begin_progress(const Takeover *takeover) {
    journal_progress_enter(takeover->progress, STAGE_TAKEOVER);
    if (takeover->progress)
        atomic_count_set(&takeover->progress->total, takeover->store.bytes);
}

void takeover_read_all(Takeover *takeover, TakeoverVisit *visit, void *cookie) {
    begin_progress(takeover);
    for (size_t i = 0; i < takeover->streams.len && takeover->status == OK; i++) {
        TakeoverStream *stream = &takeover->streams.at[i];
        ArchiveItem item = {.kind = ARCHIVE_CONFIG};
        if (!takeover_open_stream(takeover, stream))
            continue;
        while (item.kind != ARCHIVE_END && takeover->status == OK) {
            nats_stream_next(stream->reader, &item);
            if (visit)
                visit(cookie, stream, &item);
            if (takeover->is_stopped && atomic_count_get(takeover->is_stopped))
                takeover->status = ERR_CLOSED;
        }
        if (takeover->progress)
            (void)atomic_count_add(&takeover->progress->done, stream->dir->bytes);
        stream->created_ns = nats_stream_created_ns(stream->reader);
        nats_stream_close(stream->reader);
        stream->reader = NULL;
        stream->messages = stream->report.messages;
        stream->bytes = stream->report.bytes;
    }
}

/* ---- making the streams ---- */

typedef struct Run {
    TakeoverDriver driver;
    TakeoverWorld world;
    CheckpointAsk checkpoint;
    bool is_over;
} Run;

static void on_checkpoint(CheckpointAsk *ask) {
    Run *run = CONTAINER_OF(ask, Run, checkpoint);
    run->is_over = true;
    worker_quit(run->world.main);
}

/* The next start shall read little. */
static void on_ended(TakeoverDriver *driver) {
    Run *run = CONTAINER_OF(driver, Run, driver);
    run->checkpoint =
        (CheckpointAsk){.store = run->world.store, .home = run->world.main, .done = on_checkpoint};
    journal_store_checkpoint(&run->checkpoint);
}

static Status run_on_threads(Run *run) {
    Status status = workers_start(run->world.all);
    if (status != OK)
        return status;
    takeover_driver_start(&run->driver);
    worker_run(run->world.main);
    workers_join(run->world.all);
    return OK;
}

/* Only one set of workers in a process can have threads. */
static void run_in_turns(Run *run, Worker **others) {
    takeover_driver_start(&run->driver);
    while (!run->is_over) {
        takeover_turn_workers(others);
        takeover_turn_workers(run->world.all);
    }
}

static Status store_keys(Worker **all, const KeyTable *keys) {
    Catalog *catalog = all[0]->jetstream->catalog;
    const StoredKey *key;

    for (size_t at = 0; (key = key_table_next(keys, &at)) != NULL;)
        catalog_propose_key(catalog, key, NULL);
    while (catalog_group(catalog)->in_flight > 0)
        takeover_turn_workers(all);
    return catalog_key_count(catalog) == keys->by_id.len ? OK : ERR_IO;
}

Status takeover_run(Takeover *takeover) {
    Run *run = mem_zalloc(sizeof *run);
    begin_progress(takeover);
    Status status = takeover_world_open(&run->world, takeover, &run->driver.archives);
    if (status == OK)
        takeover_driver_init(&run->driver, takeover, run->world.all, on_ended);
    if (status == OK && takeover->source_workers)
        status = store_keys(run->world.all, &takeover->s3_keys);
    if (status == OK && takeover->source_workers)
        run_in_turns(run, takeover->source_workers);
    else if (status == OK)
        status = run_on_threads(run);
    if (status == OK)
        status = takeover->status;
    if (status == OK && takeover->is_stopped && atomic_count_get(takeover->is_stopped))
        status = ERR_CLOSED;
    takeover_world_close(&run->world);
    takeover_driver_done(&run->driver);
    mem_free(run);
    return status;
}

/* ---- the report ---- */

TakeoverCounts takeover_count(const Takeover *takeover) {
    TakeoverCounts counts = {0};
    for (size_t i = 0; i < takeover->streams.len; i++) {
        const TakeoverStream *stream = &takeover->streams.at[i];
        if (stream->refusal.len || stream->is_there)
            continue;
        counts.streams++;
        counts.consumers += stream->report.consumers;
        counts.messages += stream->messages;
        counts.bytes += stream->bytes;
    }
    return counts;
}

static void write_problem(Buf *out, const TakeoverStream *stream, Slice what) {
    buf_printf(out, "account=%.*s stream=%.*s: %.*s\n", SLICE_ARG(stream->dir->account),
               SLICE_ARG(stream->dir->name), SLICE_ARG(what));
}

uint64_t takeover_write_problems(const Takeover *takeover, Buf *out) {
    uint64_t count = 0;
    for (size_t i = 0; i < takeover->streams.len; i++) {
        const TakeoverStream *stream = &takeover->streams.at[i];
        Slice rest = buf_slice(&stream->report.problems), line;
        count += stream->report.problem_count;
        count += stream->refusal.len && !stream->report.problem_count;
        while (slice_cut(&rest, '\n', &line))
            if (line.len)
                write_problem(out, stream, line);
        if (stream->refusal.len && !stream->report.problem_count)
            write_problem(out, stream, buf_slice(&stream->refusal));
    }
    return count;
}

bool takeover_is_whole(const Takeover *takeover) {
    Buf problems = {0};
    uint64_t count = takeover_write_problems(takeover, &problems);
    buf_done(&problems);
    return count == 0;
}
