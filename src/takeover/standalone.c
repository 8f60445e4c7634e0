#include "takeover/standalone.h"

#include "catalog/catalog.h"
#include "catalog/store_summary.h"
#include "journal/raft/replica_renew.h"
#include "journal/retire.h"
#include "proto/json_members.h"
#include "proto/s2.h"
#include "stream/archive/snapshot_read.h"
#include "stream/consumer/consumer_set.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "takeover/standalone_txn.h"
#include "takeover/takeover_world.h"

enum { PART_BYTES = 1024 * 1024 };

/* A replica on its way, one part at a time. One thread turns the workers of both JetStreams. */
typedef struct Transfer {
    TakeoverArchive given;
    NatsReport *report;
    Stream *stream; /* retired; NULL: it is left out */
    Task fill;
    SnapshotReader snapshot;
    bool has_snapshot;
    bool is_filling;
    bool is_last_part;
    Buf config;
    ArchiveReader *reader;
    StreamContents *contents; /* counts what is read; may be NULL */
} Transfer;

/* ---- on the replica's home ---- */

static void pack(Transfer *transfer) {
    const Slice plain = buf_slice(&transfer->snapshot.plain);
    Buf part = {0};
    s2_write_magic(&part); /* a stream may repeat it */
    for (size_t at = 0; at < plain.len; at += S2_WRITE_BYTES_MAX)
        s2_write_chunk_at(&part, slice_first(slice_from_at(plain, at), S2_WRITE_BYTES_MAX),
                          S2_STORED);
    archive_reader_feed(transfer->reader, buf_slice(&part));
    buf_done(&part);
    buf_done(&transfer->snapshot.plain);
}

static void count_message(SnapshotReader *snapshot, const StoredMsg *msg) {
    const Transfer *transfer = CONTAINER_OF(snapshot, Transfer, snapshot);
    stream_contents_add(transfer->contents, transfer->stream, msg, snapshot->start_ns);
}

static void fill(Task *task) {
    Transfer *transfer = CONTAINER_OF(task, Transfer, fill);
    SnapshotReader *snapshot = &transfer->snapshot;
    Status status = OK;

    if (!transfer->is_filling)
        return;
    if (!transfer->has_snapshot) {
        snapshot_reader_init(snapshot, transfer->stream, task, true);
        snapshot->on_message = transfer->contents ? count_message : NULL;
        transfer->has_snapshot = true;
    }
    while (status == OK && snapshot->plain.len < PART_BYTES)
        status = snapshot_read_next(snapshot);
    if (status == ERR_AGAIN)
        return;
    transfer->is_last_part = status != OK;
    if (transfer->is_last_part)
        archive_write_end(&snapshot->plain);
    if (transfer->reader)
        pack(transfer);
    transfer->is_filling = false;
}

/* ---- on the restoring worker ---- */

static Status next_item(LocalArchive *local, ArchiveItem *out_item) {
    Transfer *transfer = CONTAINER_OF(local, Transfer, given.archive);

    if (!transfer->reader) {
        transfer->reader = archive_reader_new(transfer->given.config->name);
        *out_item = (ArchiveItem){.kind = ARCHIVE_CONFIG, .json = buf_slice(&transfer->config)};
        return OK;
    }
    Status status = archive_reader_next(transfer->reader, out_item);
    transfer->report->consumers += status == OK && out_item->kind == ARCHIVE_CONSUMER;
    if (status != ERR_AGAIN)
        return status;
    if (transfer->is_last_part)
        return ERR_CORRUPT;
    if (!transfer->is_filling)
        worker_run_next_turn(transfer->stream->js->home, &transfer->fill);
    transfer->is_filling = true;
    return ERR_BUSY;
}

static void end(LocalArchive *local, Slice failure) {
    Transfer *transfer = CONTAINER_OF(local, Transfer, given.archive);
    archive_reader_free(transfer->reader);
    transfer->reader = NULL;
}

/* ---- while no worker runs ---- */

static Status list_streams(Takeover *takeover, const char *from) {
    NatsStore *store = &takeover->store;
    StoreSummary summary;
    Status status =
        store_summary_read(from, takeover->options->journal.log.cipher.key, NULL, &summary);

    store->arena = arena_new();
    for (size_t i = 0; i < summary.streams.len; i++) {
        const StreamSummary *stream = summary.streams.at[i];
        if (store_summary_holds(&summary, stream, summary.store))
            vec_push(&store->streams, ((NatsStreamDir){arena_copy(store->arena, stream->account),
                                                       arena_copy(store->arena, stream->name)}));
    }
    for (size_t i = 0; i < store->streams.len; i++)
        vec_push(&takeover->streams, ((TakeoverStream){.dir = &store->streams.at[i]}));
    takeover->s3_keys = summary.s3_keys;
    summary.s3_keys = (KeyTable){0};
    store_summary_done(&summary);
    return status;
}

/* A single server would delete a memory stream at its start, so it becomes a file stream. */
static void transfer_init(Transfer *transfer, TakeoverStream *taken, Worker *first) {
    const Catalog *catalog = first->jetstream->catalog;
    const uint32_t group = catalog_group_of(catalog, taken->dir->account, taken->dir->name);
    Stream *stream = map64_get(&jetstream_home_of(first, group)->jetstream->streams, group);

    if (!stream || stream->group.snapshot_index) {
        buf_append(&taken->refusal, stream ? LIT("its replica was not complete yet")
                                           : LIT("the backup has no replica of it"));
        return;
    }
    *transfer =
        (Transfer){.given = {.archive = {next_item, end},
                             .config = stream_config_copy(catalog_config_of(catalog, group)),
                             .first_seq = stream->state.first_seq},
                   .report = &taken->report,
                   .stream = stream};
    transfer->given.config->storage = STORAGE_FILE;
    task_init(&transfer->fill, fill);
    buf_append_char(&transfer->config, '{');
    json_add_text(&transfer->config, "name", taken->dir->name);
    json_add_time(&transfer->config, "Created", stream->created_ns);
    buf_append_char(&transfer->config, '}');
    taken->given = &transfer->given;
    stream_retire(stream);
}

static void transfer_done(Transfer *transfer) {
    if (!transfer->stream)
        return;
    if (transfer->snapshot.damaged) {
        transfer->report->problem_count++;
        buf_printf(&transfer->report->problems, "%llu damaged messages are left out\n",
                   (unsigned long long)transfer->snapshot.damaged);
    }
    task_cancel(&transfer->fill);
    if (transfer->has_snapshot)
        snapshot_reader_done(&transfer->snapshot);
    stream_free(transfer->stream);
    stream_config_free(transfer->given.config);
    buf_done(&transfer->config);
}

/* The outcome of a transaction may be in any stream, so all are applied before one is copied. */
static Status apply_logs(Transfer *transfers, size_t count, TakeoverWorld *source) {
    const LogOptions *log = &source->options.journal.log;
    Map64 streams = {0};

    for (Transfer *transfer = transfers; transfer < transfers + count; transfer++) {
        if (!transfer->stream)
            continue;
        while (!journal_apply_rest(&transfer->stream->group))
            takeover_turn_workers(source->all);
        StandaloneStream *one = mem_alloc(sizeof *one);
        *one = (StandaloneStream){transfer->stream, transfer->report};
        map64_put(&streams, transfer->stream->group.id, one);
    }
    Status status = standalone_end_transactions(&streams, log->dir, log->cipher.key);
    map64_done_with_values(&streams);
    return status;
}

/* The streams of a store, each with all of its log applied. */
typedef struct Source {
    JetStreamOptions options;
    TakeoverWorld world;
    Transfer *transfers; /* for each stream of the takeover */
} Source;

/* After list_streams. source is zeroed; source_close is due in any case. */
static Status source_open(Source *source, Takeover *takeover, const char *from) {
    static const LocalArchives none = {0};
    Takeover reading = *takeover;

    source->options = *takeover->options;
    source->options.journal.log.dir = from;
    source->options.journal.is_cleaned = false;
    reading.options = &source->options;
    const Status status = takeover_world_open(&source->world, &reading, &none);
    if (status != OK)
        return status;
    Worker *first = source->world.all[0];
    source->transfers = mem_zalloc((takeover->streams.len + 1) * sizeof *source->transfers);
    journal_stop_replica(catalog_group(first->jetstream->catalog), "it is being copied");
    for (size_t i = 0; i < takeover->streams.len; i++)
        transfer_init(&source->transfers[i], &takeover->streams.at[i], first);
    takeover->source_workers = source->world.all;
    return apply_logs(source->transfers, takeover->streams.len, &source->world);
}

static void source_close(Source *source, const Takeover *takeover) {
    offload_stop(source->world.offload);
    source->world.offload = NULL;
    for (size_t i = 0; source->transfers && i < takeover->streams.len; i++)
        transfer_done(&source->transfers[i]);
    mem_free(source->transfers);
    takeover_world_close(&source->world);
}

Status standalone_copy(Takeover *takeover, const char *from) {
    Source source = {0};
    Status status = list_streams(takeover, from);

    if (status == OK)
        status = source_open(&source, takeover, from);
    if (status == OK)
        status = takeover_run(takeover);
    source_close(&source, takeover);
    return status;
}

/* ---- reading all streams ---- */

static void note_memory_stream(const Stream *stream, Buf *problems) {
    if (stream->config->storage == STORAGE_MEMORY && stream->config->num_replicas <= 1)
        buf_append_lit(
            problems,
            "it is a memory stream with one replica, so no backup has its messages or consumers\n");
}

static Status read_items(Source *source, Transfer *transfer, const VisitedStream *read,
                         const StreamVisitor *visitor) {
    for (ArchiveItem item;;) {
        const Status status = next_item(&transfer->given.archive, &item);
        if (status == ERR_BUSY) {
            while (transfer->is_filling)
                takeover_turn_workers(source->world.all);
        } else if (status != OK || item.kind == ARCHIVE_END) {
            return status;
        } else if (!visitor->item(visitor->cookie, read, &item)) {
            return ERR_CLOSED;
        }
    }
}

Status standalone_read(const JetStreamOptions *options, const StreamVisitor *visitor) {
    Takeover takeover = {.options = options};
    Source source = {0};
    Status status = list_streams(&takeover, options->journal.log.dir);

    if (status == OK)
        status = source_open(&source, &takeover, options->journal.log.dir);
    for (size_t i = 0; i < takeover.streams.len && status == OK; i++) {
        const TakeoverStream *taken = &takeover.streams.at[i];
        Transfer *transfer = &source.transfers[i];
        VisitedStream read = {taken->dir->account, taken->dir->name, transfer->given.config,
                              .problems = buf_slice(&taken->refusal)};
        if (transfer->stream) {
            status = read_items(&source, transfer, &read, visitor);
            end(&transfer->given.archive, (Slice){0});
            note_memory_stream(transfer->stream, &transfer->report->problems);
            read.corrupt_messages = transfer->snapshot.damaged;
            read.problems = buf_slice(&transfer->report->problems);
        }
        visitor->end(visitor->cookie, &read);
    }
    source_close(&source, &takeover);
    takeover_done(&takeover);
    return status;
}

/* ---- one stream ---- */

struct StoredStream {
    Takeover takeover;
    Source source;
    Transfer *transfer;
    uint64_t corrupt_messages; /* that the first reading has found */
};

bool stored_stream_read(StoredStream *stored, StoredStreamSink *sink, void *cookie) {
    Transfer *transfer = stored->transfer;
    SnapshotReader *snapshot = &transfer->snapshot;
    bool is_good;

    do {
        transfer->is_filling = true;
        worker_run_next_turn(transfer->stream->js->home, &transfer->fill);
        while (transfer->is_filling)
            takeover_turn_workers(stored->source.world.all);
        is_good = !sink || (snapshot->damaged <= stored->corrupt_messages &&
                            sink(cookie, buf_slice(&snapshot->plain)));
        buf_clear(&snapshot->plain);
    } while (is_good && !transfer->is_last_part);
    snapshot_reader_done(snapshot);
    transfer->has_snapshot = false;
    return is_good;
}

static void describe(StoredStream *stored, StoredStreamFacts *facts) {
    const Stream *stream = stored->transfer->stream;
    const Catalog *catalog = stored->source.world.all[0]->jetstream->catalog;

    facts->created_ns = stream->created_ns;
    facts->last_time_ns = stream->state.last_time_ns;
    facts->last_seq = stream->state.last_seq;
    facts->consumers = consumer_set_visible_count(stream->serving);
    facts->index = stream->group.index_applied;
    stream_config_write(&facts->config, catalog_config_of(catalog, stream->group.id), false);
    buf_append(&facts->problems, buf_slice(&stored->transfer->report->problems));
    note_memory_stream(stream, &facts->problems);
    stored->transfer->contents = &facts->contents;
    (void)stored_stream_read(stored, NULL, NULL);
    stored->transfer->contents = NULL;
    facts->corrupt_messages = stored->corrupt_messages = stored->transfer->snapshot.damaged;
}

Status stored_stream_open(const JetStreamOptions *options, Slice account, Slice name,
                          StoredStreamFacts *facts, StoredStream **out_stream) {
    StoredStream *stored = mem_zalloc(sizeof *stored);
    Takeover *takeover = &stored->takeover;
    size_t at = 0;

    takeover->options = options;
    Status status = list_streams(takeover, options->journal.log.dir);
    while (at < takeover->streams.len &&
           !(slice_equal(takeover->streams.at[at].dir->account, account) &&
             slice_equal(takeover->streams.at[at].dir->name, name)))
        at++;
    if (status == OK && at == takeover->streams.len)
        status = ERR_NOT_FOUND;
    if (status == OK)
        status = source_open(&stored->source, takeover, options->journal.log.dir);
    if (status == OK && !stored->source.transfers[at].stream)
        status = ERR_NOT_FOUND;
    if (status != OK) {
        stored_stream_close(stored);
        return status;
    }
    stored->transfer = &stored->source.transfers[at];
    describe(stored, facts);
    *out_stream = stored;
    return OK;
}

void stored_stream_close(StoredStream *stored) {
    if (!stored)
        return;
    source_close(&stored->source, &stored->takeover);
    takeover_done(&stored->takeover);
    mem_free(stored);
}
