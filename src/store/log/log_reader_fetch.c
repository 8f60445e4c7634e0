/* LogReader: reads a range on offload, and repairs the record if it can. */
#include "base/bytes.h"
#include "base/mem.h"
#include "store/format/path.h"
#include "store/log/bad_sector.h"
#include "store/log/log_reader_private.h"
#include "store/log/log_repair.h"

/* Bad sectors come in groups. A page at this distance is likely to be intact. */
enum { OTHER_PAGE_DISTANCE = 256 * 1024 };
/* Such a read does not wait for the memory of larger ones. */
enum { SMALL_READ_BYTES = 16 * 1024 };

void reader_job_free(FetchJob *job) {
    list_remove(&job->link);
    shared_unref(job->range);
    path_free(job->path);
    mem_free(job);
}

static void check_or_repair(FetchJob *fetch, DiskFile *file) {
    Record record;
    size_t used;
    size_t at = fetch->place - fetch->start, len = fetch->end - fetch->start;
    Slice rest = slice_from(fetch->range_at + at, len - at);
    const ReadBytes read = {.from = fetch->start, .len = len, .at = fetch->range_at};
    fetch->is_checked = record_parse(rest, &record, &used) == OK;
    if (!fetch->is_checked)
        (void)log_repair(fetch->reader->log, file, fetch->file_bytes,
                         fetch->is_encrypted ? &fetch->head : NULL, fetch->place, &read,
                         &fetch->hopeless_to);
}

/* A file that was cut within a page cannot be read to its end past the page cache. */
static Status read_range(const FetchJob *fetch, DiskFile *file) {
    uint64_t len = fetch->end - fetch->start, offset = log_position_offset(fetch->start);
    if (!fetch->is_direct || len % BLOCK_ALIGN == 0)
        return disk_read(file, fetch->range_at, len, offset);
    CLEANUP(path_free)
    char *path = reader_segment_path(fetch->reader, log_position_segment(fetch->start));
    Status status = disk_open(path, DISK_READ, &file);
    if (status != OK)
        return status;
    status = disk_read(file, fetch->range_at, len, offset);
    disk_close(file);
    return status;
}

/* The segment may have been shortened since the range was chosen. */
static Status read_remaining_range(FetchJob *fetch, DiskFile *file) {
    const Status status = read_range(fetch, file);
    if (status == OK ||
        !reader_range_shorten(fetch->reader, fetch->place, fetch->bytes, &fetch->end))
        return status;
    return read_range(fetch, file);
}

static Status decrypt_range(const FetchJob *fetch) {
    if (!fetch->is_encrypted)
        return OK;
    return log_cipher_decrypt(fetch->reader->log, &fetch->head, log_position_offset(fetch->start),
                              fetch->range_at, fetch->end - fetch->start);
}

/* ERR_IO: the record itself is unreadable. */
static Status read_until_error(FetchJob *fetch, DiskFile *file) {
    const LogPosition needed = fetch->place + (fetch->bytes ? fetch->bytes : RECORD_HEADER_BYTES);
    if (!reader_range_read_until_error(file, fetch->range_at, fetch->start, needed, &fetch->end))
        return ERR_IO;
    const Status status = decrypt_range(fetch);
    if (status != OK || fetch->bytes)
        return status;
    const uint32_t len = bytes_get_u32(fetch->range_at + (fetch->place - fetch->start));
    return len <= LOG_UNSIZED_MAX && fetch->place + len > fetch->end ? ERR_IO : OK;
}

/* Tells a bad sector from a disk that fails as a whole, which may recover. */
static bool reads_elsewhere(const FetchJob *fetch) {
    CLEANUP(path_free)
    char *path = reader_segment_path(fetch->reader, log_position_segment(fetch->start));
    const uint64_t own = log_position_offset(fetch->start);
    const uint64_t last = (fetch->file_bytes & ~(uint64_t)(BLOCK_ALIGN - 1)) - BLOCK_ALIGN;
    const uint64_t behind = own + OTHER_PAGE_DISTANCE < last ? own + OTHER_PAGE_DISTANCE : last;
    DiskFile *file;
    if (disk_open(path, DISK_READ | DISK_DIRECT, &file) != OK)
        return false;
    char *page = io_memory_new(BLOCK_ALIGN);
    const bool reads = disk_read(file, page, BLOCK_ALIGN, own > behind - own ? 0 : behind) == OK;
    io_memory_free(page, BLOCK_ALIGN);
    disk_close(file);
    return reads;
}

static void fetch_run(OffloadJob *job) {
    FetchJob *fetch = (FetchJob *)job;
    DiskFile *file = fetch->path ? NULL : *reader_file_slot(fetch->file, fetch->is_direct);
    if (file == NULL) {
        fetch->status =
            reader_file_open(fetch->path, fetch->is_direct, &fetch->opened, &fetch->file_bytes);
        if (fetch->status != OK)
            return;
        file = fetch->opened;
    }
    if (fetch->file == NULL) {
        fetch->status = reader_find_cipher(fetch->reader, log_position_segment(fetch->place), file,
                                           fetch->file_bytes, &fetch->is_encrypted, &fetch->head);
        if (fetch->status != OK) {
            disk_close(fetch->opened);
            fetch->opened = NULL;
            return;
        }
    }
    LogPosition segment_end = fetch->start - log_position_offset(fetch->start) + fetch->file_bytes;
    if (fetch->end > segment_end)
        fetch->end = segment_end;
    if (fetch->place + (fetch->bytes ? fetch->bytes : RECORD_HEADER_BYTES) > fetch->end) {
        fetch->status = ERR_RANGE;
        return;
    }
    fetch->status = fetch->range ? read_remaining_range(fetch, file) : ERR_MEMORY;
    if (fetch->prefetch_bytes && fetch->status == OK)
        disk_prefetch(file, fetch->prefetch_bytes, log_position_offset(fetch->start));
    if (fetch->status == OK)
        fetch->status = decrypt_range(fetch);
    else if (fetch->status == ERR_IO)
        fetch->status = read_until_error(fetch, file);
    fetch->is_in_bad_sector = fetch->status == ERR_IO && reads_elsewhere(fetch);
    if (fetch->status == OK)
        check_or_repair(fetch, file);
}

/* Reads that are under way take half as much memory as the cache at most, or one takes more. */
static bool has_memory_for(const LogReader *reader, const FetchJob *fetch) {
    return !reader->reading_bytes ||
           reader->reading_bytes + (fetch->end - fetch->start) <= reader->cache_bytes / 2;
}

static void take_memory(LogReader *reader, FetchJob *fetch) {
    fetch->reading_bytes = fetch->end - fetch->start;
    reader->reading_bytes += fetch->reading_bytes;
    fetch->range = reader_range_memory(reader, fetch->reading_bytes, &fetch->range_at);
}

static void begin_queued(LogReader *reader) {
    while (!list_is_empty(&reader->queued)) {
        FetchJob *fetch = CONTAINER_OF(reader->queued.next, FetchJob, queue);
        if (!has_memory_for(reader, fetch))
            return;
        list_remove(&fetch->queue);
        take_memory(reader, fetch);
        offload_submit(fetch->threads, &fetch->job);
    }
}

static void fetch_done(Worker *here, OffloadJob *job) {
    (void)here;
    FetchJob *fetch = (FetchJob *)job;
    LogReader *reader = fetch->reader;
    reader->reading_bytes -= fetch->reading_bytes;
    begin_queued(reader);
    if (fetch->file)
        fetch->file->users--;
    if (fetch->opened)
        (void)reader_file_add(reader, log_position_segment(fetch->place), fetch->opened,
                              fetch->is_direct, fetch->file_bytes,
                              fetch->is_encrypted ? &fetch->head : NULL);
    Status status = fetch->status;
    if (status == OK) {
        Record record;
        Shared *owner;
        Range *range =
            reader_range_add(reader, (Range){.start = fetch->start,
                                             .end = fetch->end,
                                             .bytes = shared_ref(fetch->range),
                                             .at = fetch->range_at,
                                             .checked = fetch->is_checked ? fetch->place : 0});
        status = reader_range_parse(range, fetch->place, fetch->bytes, &record, &owner);
        if (status == OK)
            shared_unref(owner);
    } else if (status == ERR_RANGE || status == ERR_NOT_FOUND) {
        status = ERR_CORRUPT;
    }
    if (status == ERR_CORRUPT && fetch->hopeless_to > fetch->place) {
        reader->hopeless_from = fetch->place;
        reader->hopeless_to = fetch->hopeless_to;
    }
    if (status == ERR_CORRUPT)
        reader->rotten[reader->rotten_at++ % READER_ROTTEN] = fetch->place;
    reader->in_bad_sector = fetch->is_in_bad_sector ? fetch->place : 0;
    void (*done)(void *, Status) = fetch->done;
    void *cookie = fetch->cookie;
    reader_job_free(fetch);
    done(cookie, status);
}

void log_reader_fetch(LogReader *reader, LogPosition place, size_t bytes,
                      void (*done)(void *cookie, Status status), void *cookie) {
    ASSERT_READER_HOME(reader);
    FetchJob *fetch = mem_zalloc(sizeof *fetch);
    fetch->job.run = fetch_run;
    fetch->job.done = fetch_done;
    fetch->job.home = reader->home;
    fetch->reader = reader;
    fetch->place = place;
    fetch->bytes = bytes;
    fetch->done = done;
    fetch->cookie = cookie;
    fetch->hopeless_to = reader->hopeless_to <= place ? reader->hopeless_to : 0;
    list_push_back(&reader->jobs, &fetch->link);

    size_t ahead = reader_ahead_bytes(reader, place);
    fetch->is_direct = reader_is_worth_direct(reader, ahead);
    fetch->file = reader_file_find(reader, log_position_segment(place));
    if (fetch->file) {
        fetch->file->users++;
        fetch->is_encrypted = fetch->file->is_encrypted;
        fetch->head = fetch->file->head;
    }
    if (fetch->file == NULL || *reader_file_slot(fetch->file, fetch->is_direct) == NULL)
        fetch->path = reader_segment_path(reader, log_position_segment(place));
    fetch->file_bytes =
        fetch->file ? fetch->file->bytes : UINT64_C(1) << LOG_POSITION_OFFSET_BITS; /* unknown */
    reader_range_bounds(reader, place, bytes, fetch->file_bytes, ahead, &fetch->start, &fetch->end);
    fetch->prefetch_bytes =
        ahead || !log_prefetch_has_room(reader->prefetch) ? 0 : READER_AHEAD_BYTES_MIN;
    if (ahead == 0 && reader->home)
        log_prefetch_on_miss(reader->prefetch, reader->home->now_ns);
    const LogOptions *options = &reader->log->options;
    fetch->threads = options->readers && !ahead ? options->readers : options->offload;
    if (options->offload && fetch->end - fetch->start > SMALL_READ_BYTES) {
        list_push_back(&reader->queued, &fetch->queue);
        begin_queued(reader);
        return;
    }
    take_memory(reader, fetch);
    if (options->offload) {
        offload_submit(fetch->threads, &fetch->job);
    } else {
        fetch_run(&fetch->job);
        fetch_done(reader->home, &fetch->job);
    }
}

LogPosition log_reader_bad_sector(const LogReader *reader) {
    return reader->in_bad_sector & ~(LogPosition)(BLOCK_ALIGN - 1);
}
