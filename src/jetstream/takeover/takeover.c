#include "jetstream/takeover/takeover.h"

#include "base/mem.h"
#include "io/thread.h"
#include "jetstream/takeover/takeover_driver.h"
#include "journal/progress.h"

enum { OFFLOAD_THREADS = 2, WORKERS_MAX = 4 };

Status takeover_begin(Takeover *takeover, const char *dir) {
    *takeover = (Takeover){0};
    Status status = nats_store_scan(dir, &takeover->store);
    for (size_t i = 0; status == OK && i < takeover->store.streams.len; i++)
        vec_push(&takeover->streams, ((TakeoverStream){.dir = &takeover->store.streams.at[i]}));
    return status;
}

void takeover_done(Takeover *takeover) {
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

/* ---- the world in which streams are made ---- */

typedef struct World {
    TakeoverDriver driver; /* first */
    Worker **all;
    Worker *main;
    JetStreamOptions options;
    Offload *offload;
    JournalStore *store;
    CheckpointAsk checkpoint;
} World;

/* The account of each stream, after the two that every bus has. In arena. */
static Slice *name_accounts(const Takeover *takeover, size_t *out_count) {
    Slice *names = arena_alloc(takeover->store.arena, (takeover->streams.len + 2) * sizeof *names);
    size_t count = 2;
    names[0] = LIT("$G");
    names[1] = LIT("$SYS");
    for (size_t i = 0; i < takeover->streams.len; i++) { /* in their order */
        Slice name = takeover->streams.at[i].dir->account;
        if (!slice_equal(name, names[0]) && !slice_equal(name, names[1]) &&
            !slice_equal(name, names[count - 1]))
            names[count++] = name;
    }
    *out_count = count;
    return names;
}

static void set_options(World *world, const Takeover *takeover, size_t accounts) {
    bool *is_enabled = arena_alloc(takeover->store.arena, accounts * sizeof *is_enabled);
    memset(is_enabled, true, accounts * sizeof *is_enabled);
    JetStreamOptions *options = &world->options;
    *options = *takeover->options;
    options->max_memory = options->max_file = -1;
    options->journal.scrub_interval_ns = 0;
    options->links = NULL;
    options->domain = (Slice){0};
    options->limits = (ConfigLimits){.max_stream_bytes = -1};
    options->max_consumers_default = -1;
    options->account_is_enabled = is_enabled;
    options->account_limits = NULL;
    options->journal.log.offload = world->offload;
    options->journal.progress = NULL;
    options->archives = &world->driver.archives;
}

static void on_checkpoint(CheckpointAsk *ask) {
    worker_quit(CONTAINER_OF(ask, World, checkpoint)->main);
}

/* The next start shall read little. */
static void on_ended(TakeoverDriver *driver) {
    World *world = CONTAINER_OF(driver, World, driver);
    world->checkpoint =
        (CheckpointAsk){.store = world->store, .home = world->main, .done = on_checkpoint};
    journal_store_checkpoint(&world->checkpoint);
}

static Status open_world(World *world, Takeover *takeover) {
    unsigned cpus = thread_cpu_count();
    size_t account_count;
    Status status = workers_new(cpus < WORKERS_MAX ? cpus : WORKERS_MAX, &world->all);
    if (status != OK)
        return status;
    world->main = world->all[world->all[0]->count];
    world->offload = offload_new(OFFLOAD_THREADS);
    const Slice *accounts = name_accounts(takeover, &account_count);
    for (unsigned i = 0; i < world->main->count; i++)
        (void)bus_new(world->all[i], accounts, account_count);
    takeover_driver_init(&world->driver, takeover, world->all, on_ended);
    set_options(world, takeover, account_count);
    return jetstream_open(&world->options, world->all, &world->store);
}

/* Everything may be missing. */
static void close_world(World *world) {
    offload_stop(world->offload); /* before those go whose jobs it runs */
    if (world->store)
        jetstream_close(world->all, world->store);
    for (unsigned i = 0; world->all && i < world->main->count; i++)
        if (world->all[i]->bus)
            bus_free(world->all[i]->bus);
    workers_free(world->all);
    takeover_driver_done(&world->driver);
}

Status takeover_run(Takeover *takeover) {
    World *world = mem_zalloc(sizeof *world);
    begin_progress(takeover);
    Status status = open_world(world, takeover);
    if (status == OK)
        status = workers_start(world->all);
    if (status == OK) {
        takeover_driver_start(&world->driver);
        worker_run(world->main);
        workers_join(world->all);
        status = takeover->status;
    }
    if (status == OK && takeover->is_stopped && atomic_count_get(takeover->is_stopped))
        status = ERR_CLOSED;
    close_world(world);
    mem_free(world);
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
