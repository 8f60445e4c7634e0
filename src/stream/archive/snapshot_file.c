#include "stream/archive/snapshot_file.h"

#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "proto/archive.h"
#include "proto/s2.h"
#include "store/format/archive_dir.h"
#include "store/format/path.h"
#include "stream/archive/snapshot_read.h"
#include "stream/write/stream_state_info.h"

enum {
    BYTES_PER_TURN = 256 * 1024,
    PART_BYTES = 4 * 1024 * 1024, /* plain bytes of one write and sync */
    RETRY_MS = 1000,
    /* The archive leaves so much of the disk free, or a tenth of a small one. */
    SPARED_BYTES = 256 * 1024 * 1024,
};

struct SnapshotFile {
    Stream *stream;
    SnapshotFileReport *report;
    void *cookie;
    SnapshotReader reader;
    Task read;
    Timer retry;
    /* The job's, while it runs. */
    OffloadJob job;
    ArchiveDir dir;
    const char *store_dir;
    Buf part, backup_json;
    bool is_last_part;
    uint64_t bytes_left; /* of the messages, about */
    Status status;       /* ERR_AGAIN: the next part is due */
};

/* --- on offload --- */

static bool is_skipped(const SnapshotFile *file) {
    Buf path = {0};
    buf_printf(&path, "%s.skip", file->dir.path);
    Status status = path_file_bytes(buf_text(&path), &(uint64_t){0});
    buf_done(&path);
    return status == OK;
}

static bool has_room(const SnapshotFile *file) {
    uint64_t free_bytes, total;
    if (disk_free_bytes(file->store_dir, &free_bytes, &total) != OK)
        return true;
    return free_bytes >= file->bytes_left + (total / 10 < SPARED_BYTES ? total / 10 : SPARED_BYTES);
}

static Status append_part(SnapshotFile *file) {
    Slice plain = buf_slice(&file->part);
    Buf packed = {0};

    if (file->dir.size == 0)
        s2_write_magic(&packed);
    for (size_t at = 0; at < plain.len; at += S2_WRITE_BYTES_MAX)
        s2_write_chunk(&packed, slice_first(slice_from_at(plain, at), S2_WRITE_BYTES_MAX));
    Status status = archive_dir_append(&file->dir, buf_slice(&packed));
    buf_done(&packed);
    if (status == OK) {
        file->bytes_left -= plain.len < file->bytes_left ? plain.len : file->bytes_left;
        buf_done(&file->part);
    }
    return status;
}

static Status write_part(SnapshotFile *file) {
    if (file->dir.size == 0 && archive_dir_is_complete(&file->dir))
        return disk_sync_dir(file->dir.path);
    if (is_skipped(file))
        return ERR_CLOSED;
    Status status = disk_make_dirs(file->dir.path); /* also so that it can be skipped */
    if (status == OK && file->part.len)
        status = has_room(file) ? append_part(file) : ERR_FULL;
    if (status != OK)
        return status;
    return file->is_last_part ? archive_dir_finish(&file->dir, buf_slice(&file->backup_json))
                              : ERR_AGAIN;
}

static void run_job(OffloadJob *job) {
    SnapshotFile *file = CONTAINER_OF(job, SnapshotFile, job);
    file->status = write_part(file);
}

/* --- on the stream's home --- */

static void on_written(Worker *here, OffloadJob *job) {
    SnapshotFile *file = CONTAINER_OF(job, SnapshotFile, job);
    if (file->status == ERR_AGAIN) {
        worker_run_next_turn(here, &file->read);
        return;
    }
    if (file->status != OK && file->status != ERR_CLOSED)
        timer_set(here, &file->retry, clock_mono_ns() + RETRY_MS * NS_PER_MS);
    file->report(file->cookie, file->status);
}

static void submit(SnapshotFile *file) {
    const JetStream *js = file->stream->js;
    file->job = (OffloadJob){.run = run_job, .done = on_written, .home = js->home};
    offload_submit(journal_offload(js->journal), &file->job);
}

static void on_retry(Timer *timer) {
    submit(CONTAINER_OF(timer, SnapshotFile, retry));
}

static void read_some(Task *task) {
    SnapshotFile *file = CONTAINER_OF(task, SnapshotFile, read);
    Buf *plain = &file->reader.plain;
    size_t end = plain->len + BYTES_PER_TURN;
    Status status = OK;

    while (status == OK && plain->len < end && plain->len < PART_BYTES)
        status = snapshot_read_next(&file->reader);
    if (status == ERR_AGAIN)
        return;
    if (status == OK && plain->len < PART_BYTES) {
        worker_run_next_turn(file->stream->js->home, task);
        return;
    }
    file->is_last_part = status != OK;
    if (file->is_last_part)
        archive_write_end(plain);
    file->part = *plain;
    *plain = (Buf){0};
    submit(file);
}

SnapshotFile *snapshot_file_new(Stream *stream, const char *path, SnapshotFileReport *report,
                                void *cookie) {
    SnapshotFile *file = mem_alloc(sizeof *file);
    Journal *journal = stream->js->journal;

    *file = (SnapshotFile){.stream = stream,
                           .report = report,
                           .cookie = cookie,
                           .dir = {.path = path, .cipher = journal_cipher(journal)},
                           .store_dir = log_dir(journal_log(journal)),
                           .bytes_left = stream->state.bytes};
    task_init(&file->read, read_some);
    timer_init(&file->retry, on_retry);
    snapshot_reader_init(&file->reader, stream, &file->read, true);
    buf_append_lit(&file->backup_json, "{\"config\":");
    stream_config_write(&file->backup_json, stream->config, false);
    buf_append_lit(&file->backup_json, ",\"state\":");
    stream_state_write(&file->backup_json, stream, NULL);
    buf_append_lit(&file->backup_json, "}\n");
    worker_run_next_turn(stream->js->home, &file->read);
    return file;
}

void snapshot_file_free(SnapshotFile *file) {
    if (!file)
        return;
    task_cancel(&file->read);
    timer_cancel(file->stream->js->home, &file->retry);
    snapshot_reader_done(&file->reader);
    buf_done(&file->part);
    buf_done(&file->backup_json);
    mem_free(file);
}
