#include "takeover/takeover_driver.h"

#include "base/log.h"
#include "base/mem.h"
#include "bus/request.h"
#include "catalog/catalog.h"
#include "journal/progress.h"
#include "proto/json.h"

enum {
    AT_A_TIME_MAX = 4, /* streams: each holds a block in memory */
    LOG_STEP_BYTES = 1000 * 1000 * 1000,
};

static const Slice reply_prefix = LIT("_TAKEOVER.");

/* ---- archives, on the streams' homes ---- */

static void write_key(Buf *out, Slice account, Slice stream) {
    buf_append(out, account);
    buf_append_char(out, ' ');
    buf_append(out, stream);
}

typedef struct Archive {
    LocalArchive local;
    const Takeover *takeover;
    TakeoverStream *stream;
} Archive;

static LocalArchive *open_archive(const LocalArchives *archives, Slice account, Slice name) {
    const TakeoverDriver *driver = CONTAINER_OF(archives, TakeoverDriver, archives);
    Buf key = {0};
    write_key(&key, account, name);
    Archive *archive = map_get(&driver->by_name, buf_slice(&key));
    buf_done(&key);
    if (archive && archive->stream->given)
        return &archive->stream->given->archive;
    return archive ? &archive->local : NULL;
}

static void note_read(const Takeover *takeover, uint64_t bytes) {
    if (bytes == 0 || !takeover->progress)
        return;
    uint64_t done = atomic_count_add(&takeover->progress->done, bytes);
    if (done / LOG_STEP_BYTES > (done - bytes) / LOG_STEP_BYTES)
        LOG_INFO("Taking over the store of nats-server:", "%llu of %llu bytes read",
                 (unsigned long long)done, (unsigned long long)takeover->store.bytes);
}

static Status next_item(LocalArchive *local, ArchiveItem *out_item) {
    const Archive *archive = CONTAINER_OF(local, Archive, local);
    const Takeover *takeover = archive->takeover;
    uint64_t before = archive->stream->report.file_bytes;
    if (takeover->is_stopped && atomic_count_get(takeover->is_stopped))
        return ERR_CLOSED;
    nats_stream_next(archive->stream->reader, out_item);
    if (out_item->kind == ARCHIVE_END && !takeover->is_partial &&
        archive->stream->report.problem_count)
        return ERR_CORRUPT;
    note_read(takeover, archive->stream->report.file_bytes - before);
    return OK;
}

/* ---- answers ---- */

typedef struct Answer {
    bool has_error, has_state;
    Slice why;
    uint64_t messages, bytes;
} Answer;

static const JsonField error_rows[] = {JSON_ROW(Answer, why, "description", JSON_STRING)};
static const JsonSchema error_schema = JSON_SCHEMA("ApiError", error_rows);
static const JsonField state_rows[] = {
    JSON_ROW(Answer, messages, "messages", JSON_UINT),
    JSON_ROW(Answer, bytes, "bytes", JSON_UINT),
};
static const JsonSchema state_schema = JSON_SCHEMA("StreamState", state_rows);
static const JsonField answer_rows[] = {
    JSON_OBJECT_ROW("error", &error_schema, offsetof(Answer, has_error)),
    JSON_OBJECT_ROW("state", &state_schema, offsetof(Answer, has_state)),
};
static const JsonSchema answer_schema = JSON_SCHEMA("StreamInfo", answer_rows);

static void log_stream(const TakeoverStream *stream) {
    LOG_INFO("stream taken over", "account=%.*s name=%.*s messages=%llu consumers=%llu bytes=%llu",
             SLICE_ARG(stream->dir->account), SLICE_ARG(stream->dir->name),
             (unsigned long long)stream->messages, (unsigned long long)stream->report.consumers,
             (unsigned long long)stream->bytes);
    if (stream->replicas > 1)
        LOG_INFO("stream has one replica here", "account=%.*s name=%.*s before=%lld",
                 SLICE_ARG(stream->dir->account), SLICE_ARG(stream->dir->name),
                 (long long)stream->replicas);
    if (stream->report.torn_bytes)
        LOG_INFO("unfinished last write of nats-server dropped",
                 "account=%.*s name=%.*s bytes=%llu", SLICE_ARG(stream->dir->account),
                 SLICE_ARG(stream->dir->name), (unsigned long long)stream->report.torn_bytes);
}

static void end_stream(TakeoverDriver *driver, TakeoverStream *stream) {
    Buf key = {0};
    write_key(&key, stream->dir->account, stream->dir->name);
    journal_progress_drop(driver->takeover->progress, buf_slice(&key));
    buf_done(&key);
    nats_stream_close(stream->reader);
    stream->reader = NULL;
    driver->running--;
    worker_run_next_turn(driver->home, &driver->task);
}

/* The request to restore one stream. The driver ends only after all of them. */
typedef struct Asking {
    Inbox inbox;
    BusRequest request;
    TakeoverDriver *driver;
    TakeoverStream *stream;
} Asking;

static void take_answer(TakeoverDriver *driver, TakeoverStream *stream, Slice json) {
    Takeover *takeover = driver->takeover;
    Answer answer = {0};
    if (json_read(json, &answer_schema, JSON_LOOSE, driver->home->turn, &answer, NULL) != OK ||
        !(answer.has_error || answer.has_state))
        answer = (Answer){.has_error = true, .why = LIT("no answer that is understood")};
    if (answer.has_error) {
        buf_append(&stream->refusal, answer.why);
        if (slice_find_slice(answer.why, LIT("insufficient storage")) < answer.why.len)
            takeover->status = ERR_FULL;
    } else {
        stream->messages = answer.messages;
        stream->bytes = answer.bytes;
        log_stream(stream);
    }
}

static void on_done(BusRequest *request) {
    Asking *asking = CONTAINER_OF(request, Asking, request);
    if (request->state == REQUEST_ANSWERED)
        take_answer(asking->driver, asking->stream, request->answer);
    else
        buf_append_lit(&asking->stream->refusal, "no stream can have that name");
    end_stream(asking->driver, asking->stream);
    inbox_close(&asking->inbox);
    mem_free(asking);
}

/* ---- requests ---- */

static void write_request(TakeoverStream *stream, Buf *out) {
    StreamConfig *config =
        stream->given ? stream->given->config : nats_stream_config(stream->reader);
    uint64_t first_seq =
        stream->given ? stream->given->first_seq : nats_stream_first_seq(stream->reader);
    stream->replicas = config->num_replicas;
    config->num_replicas = 1; /* there is one server */
    takeover_repair_config(config);
    buf_append_lit(out, "{\"config\":");
    stream_config_write(out, config, false);
    buf_printf(out, ",\"state\":{\"first_seq\":%llu}}", (unsigned long long)first_seq);
}

static void ask(TakeoverDriver *driver, TakeoverStream *stream, size_t at) {
    static const InboxOps ops = {.done = on_done};
    Buf subject = {0}, reply = {0}, body = {0};
    Account *account = bus_account_by_name(driver->home->bus, stream->dir->account);
    buf_printf(&subject, "$JS.API.STREAM.RESTORE.%.*s", SLICE_ARG(stream->dir->name));
    buf_printf(&reply, "%.*s%zu", SLICE_ARG(reply_prefix), at);
    write_request(stream, &body);
    const Message message = {.subject = buf_slice(&subject), .payload = buf_slice(&body)};
    Asking *asking = mem_alloc(sizeof *asking);
    *asking = (Asking){.driver = driver, .stream = stream};
    inbox_open(&asking->inbox, &ops, driver->home, account, buf_slice(&reply));
    inbox_send(&asking->inbox, &asking->request, (Slice){0}, &message, REQUEST_NO_TIMEOUT);
    buf_done(&subject);
    buf_done(&reply);
    buf_done(&body);
}

/* By an import before this one, which was interrupted. */
static bool is_there(const TakeoverDriver *driver, const TakeoverStream *stream) {
    int64_t created_ns = nats_stream_created_ns(stream->reader);
    return created_ns != 0 &&
           catalog_created_ns(driver->home->jetstream->catalog, stream->dir->account,
                              stream->dir->name) == created_ns;
}

static bool is_over(const TakeoverDriver *driver) {
    const Takeover *takeover = driver->takeover;
    return takeover->status != OK || driver->next == takeover->streams.len ||
           (takeover->is_stopped && atomic_count_get(takeover->is_stopped));
}

static void on_end(Worker *here, Mail *mail) {
    (void)here;
    TakeoverDriver *driver = CONTAINER_OF(mail, TakeoverDriver, end);
    driver->ended(driver);
}

static void run(Task *task) {
    TakeoverDriver *driver = CONTAINER_OF(task, TakeoverDriver, task);
    Takeover *takeover = driver->takeover;
    while (driver->running < AT_A_TIME_MAX && !is_over(driver)) {
        size_t at = driver->next++;
        TakeoverStream *stream = &takeover->streams.at[at];
        driver->running++;
        bool is_open = !takeover->source_workers && takeover_open_stream(takeover, stream);
        stream->is_there = is_open && is_there(driver, stream);
        if (stream->given || (is_open && !stream->is_there))
            ask(driver, stream, at);
        else
            end_stream(driver, stream);
    }
    if (driver->running == 0 && is_over(driver) && driver->end.arrive == NULL) {
        driver->end.arrive = on_end;
        worker_post(driver->home, driver->home->all[driver->home->count], &driver->end);
    }
}

static void on_start(Worker *here, Mail *mail) {
    TakeoverDriver *driver = CONTAINER_OF(mail, TakeoverDriver, start);
    worker_run_next_turn(here, &driver->task);
}

/* ---- set-up ---- */

void takeover_driver_init(TakeoverDriver *driver, Takeover *takeover, Worker **all,
                          void (*ended)(TakeoverDriver *driver)) {
    *driver = (TakeoverDriver){
        .archives = {.open = open_archive},
        .takeover = takeover,
        .home = all[0],
        .start = {.arrive = on_start},
        .ended = ended,
    };
    task_init(&driver->task, run);
    for (size_t i = 0; i < takeover->streams.len; i++) {
        TakeoverStream *stream = &takeover->streams.at[i];
        Archive *archive = arena_alloc(takeover->store.arena, sizeof *archive);
        Buf key = {0};
        *archive = (Archive){{.next = next_item}, takeover, stream};
        write_key(&key, stream->dir->account, stream->dir->name);
        (void)map_put(&driver->by_name, arena_copy(takeover->store.arena, buf_slice(&key)),
                      archive);
        journal_progress_expect(takeover->progress, buf_slice(&key));
        buf_done(&key);
    }
}

void takeover_driver_done(TakeoverDriver *driver) {
    map_done(&driver->by_name);
}

void takeover_driver_start(TakeoverDriver *driver) {
    worker_post(driver->home->all[driver->home->count], driver->home, &driver->start);
}
