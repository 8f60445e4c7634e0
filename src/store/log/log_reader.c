/* LogReader: finds a record among the newest batches, in a range that was read, or on the disk. */
#include "base/mem.h"
#include "io/process.h"
#include "store/log/log_reader_private.h"

static Status read_from_disk(LogReader *reader, LogPosition place, size_t bytes,
                             bool is_cached_only, Record *out_record, Shared **out_owner);

/* The recent batches of all workers together take an eighth of the memory at most. */
static size_t default_cache_bytes(const Worker *home) {
    const uint64_t share = process_heap_bytes_max() / 8 / (home ? home->count : 1);
    return share < READER_CACHE_BYTES ? share : READER_CACHE_BYTES;
}

LogReader *log_reader_new(Log *log, Worker *home, size_t cache_bytes) {
    const size_t default_bytes = default_cache_bytes(home);
    LogReader *reader = mem_zalloc(sizeof *reader);
    reader->log = log;
    reader->home = home;
    reader->cache_bytes = cache_bytes ? cache_bytes : default_bytes;
    reader->ahead_bytes_max = READER_AHEAD_BYTES_MAX;
    reader->pool = default_bytes < READER_CACHE_BYTES ? NULL : io_pool_new();
    reader->prefetch = log_prefetch_new(log, home, process_ram_bytes());
    list_init(&reader->jobs);
    list_init(&reader->queued);
    return reader;
}

void log_reader_free(LogReader *reader) {
    if (reader == NULL)
        return;
    LIST_FOR_EACH(link, &reader->jobs) {
        FetchJob *job = CONTAINER_OF(link, FetchJob, link);
        if (job->opened)
            disk_close(job->opened);
        job->done(job->cookie, ERR_CLOSED);
        reader_job_free(job);
    }
    for (size_t i = 0; i < reader->ring_len; i++)
        shared_unref(reader->ring[(reader->ring_first + i) & (reader->ring_cap - 1)].bytes);
    for (size_t i = 0; i < reader->range_len; i++)
        shared_unref(reader->ranges[i].bytes);
    for (size_t i = 0; i < reader->files.len; i++)
        reader_file_free(reader->files.at[i]);
    vec_done(&reader->files);
    io_pool_free(reader->pool);
    log_prefetch_free(reader->prefetch);
    mem_free(reader->ring);
    mem_free(reader);
}

/* What the record's first bytes say; unchecked. */
static Status read_len(LogReader *reader, SegmentFile *file, LogPosition place, bool is_cached_only,
                       size_t *out_bytes) {
    uint32_t len;
    uint64_t offset = log_position_offset(place);
    if (offset + RECORD_HEADER_BYTES > file->bytes)
        return ERR_CORRUPT;
    Status status = is_cached_only ? disk_read_cached(file->file, &len, sizeof len, offset)
                                   : disk_read(file->file, &len, sizeof len, offset);
    if (status != OK)
        return is_cached_only ? ERR_AGAIN : status;
    status = reader_decrypt(reader, file, offset, (char *)&len, sizeof len);
    if (status != OK || len < RECORD_HEADER_BYTES || len > LOG_UNSIZED_MAX)
        return ERR_CORRUPT;
    *out_bytes = ((size_t)len + 7) & ~(size_t)7;
    return OK;
}

static Status peek_unsized(LogReader *reader, LogPosition place, Record *out_record,
                           Shared **out_owner) {
    size_t bytes;
    Range *range = reader_range_find_unsized(reader, place);
    if (range)
        return reader_range_parse(range, place, 0, out_record, out_owner);
    SegmentFile *file = reader_file_find(reader, log_position_segment(place));
    if (file == NULL || file->file == NULL)
        return ERR_AGAIN;
    Status status = read_len(reader, file, place, true, &bytes);
    return status == OK ? read_from_disk(reader, place, bytes, true, out_record, out_owner)
                        : status;
}

static Status read_unsized(LogReader *reader, LogPosition place, Record *out_record,
                           Shared **out_owner) {
    size_t bytes;
    SegmentFile *file;
    Status status = reader_open_now(reader, log_position_segment(place), &file);
    if (status == OK)
        status = read_len(reader, file, place, false, &bytes);
    if (status != OK)
        return status == ERR_NOT_FOUND || status == ERR_RANGE ? ERR_CORRUPT : status;
    return read_from_disk(reader, place, bytes, false, out_record, out_owner);
}

static Status peek(LogReader *reader, LogPosition place, size_t bytes, Record *out_record,
                   Shared **out_owner) {
    KeptBatch *batch = reader_ring_find(reader, place);
    if (batch) {
        size_t used;
        Slice rest =
            slice_from(shared_bytes(batch->bytes) + (place - batch->start), batch->end - place);
        Status status = record_parse_trusted(rest, out_record, &used);
        if (status == OK)
            *out_owner = shared_ref(batch->bytes);
        return status;
    }
    if (bytes == 0)
        return peek_unsized(reader, place, out_record, out_owner);
    Range *range = reader_range_find(reader, place, bytes);
    if (range)
        return reader_range_parse(range, place, bytes, out_record, out_owner);
    return read_from_disk(reader, place, bytes, true, out_record, out_owner);
}

static bool is_rotten(const LogReader *reader, LogPosition place) {
    if (reader->hopeless_from <= place && place < reader->hopeless_to)
        return true;
    for (unsigned i = 0; i < READER_ROTTEN; i++)
        if (reader->rotten[i] == place)
            return true;
    return false;
}

/* What looks damaged is fetched once more: that may repair it. */
Status log_reader_peek(LogReader *reader, LogPosition place, size_t bytes, Record *out_record,
                       Shared **out_owner) {
    ASSERT_READER_HOME(reader);
    Status status = peek(reader, place, bytes, out_record, out_owner);
    return status == ERR_CORRUPT && !is_rotten(reader, place) ? ERR_AGAIN : status;
}

void log_reader_prefetch(const LogReader *reader, LogPosition place, size_t bytes) {
    const KeptBatch *batch = reader_ring_find(reader, place);
    if (batch == NULL)
        return;
    const char *at = shared_bytes(batch->bytes) + (place - batch->start);
    __builtin_prefetch(batch->bytes, 1); /* its count */
    for (size_t i = 0; i < bytes && i < batch->end - place; i += 64)
        __builtin_prefetch(at + i);
}

Status log_reader_look(LogReader *reader, LogPosition place, Record *out_record,
                       Shared **out_owner) {
    ASSERT_READER_HOME(reader);
    size_t used;
    if (reader_ring_find(reader, place))
        return log_reader_peek(reader, place, RECORD_HEADER_BYTES, out_record, out_owner);
    Range *range = reader_range_find(reader, place, RECORD_HEADER_BYTES);
    if (range == NULL)
        return ERR_AGAIN;
    Slice rest = slice_from(range->at + (place - range->start), range->end - place);
    if (record_parse(rest, out_record, &used) != OK)
        return ERR_AGAIN;
    range->checked = place;
    if (place + used > range->used_to)
        range->used_to = place + used;
    *out_owner = shared_ref(range->bytes);
    return OK;
}

Status log_reader_read(LogReader *reader, LogPosition place, size_t bytes, Record *out_record,
                       Shared **out_owner) {
    Status status = log_reader_peek(reader, place, bytes, out_record, out_owner);
    if (status != ERR_AGAIN)
        return status;
    if (bytes == 0)
        return read_unsized(reader, place, out_record, out_owner);
    return read_from_disk(reader, place, bytes, false, out_record, out_owner);
}

/* A record alone, from the page cache. */
static Status read_single(LogReader *reader, SegmentFile *file, LogPosition place, size_t bytes,
                          Record *out_record, Shared **out_owner) {
    size_t used;
    uint64_t offset = log_position_offset(place);
    if (offset + bytes > file->bytes)
        return ERR_CORRUPT;
    Shared *memory = shared_try_new(bytes);
    if (memory == NULL)
        return ERR_MEMORY;
    if (disk_read_cached(file->file, shared_bytes(memory), bytes, offset) != OK) {
        shared_unref(memory);
        return ERR_AGAIN;
    }
    Status status = reader_decrypt(reader, file, offset, shared_bytes(memory), bytes);
    if (status == OK)
        status = record_parse(slice_from(shared_bytes(memory), bytes), out_record, &used);
    if (status != OK || used != bytes) {
        shared_unref(memory);
        return ERR_CORRUPT;
    }
    reader_note_single(reader, (Single){place, place + bytes});
    *out_owner = memory;
    return OK;
}

static Status read_from_disk(LogReader *reader, LogPosition place, size_t bytes,
                             bool is_cached_only, Record *out_record, Shared **out_owner) {
    if (bytes < RECORD_HEADER_BYTES || bytes > RECORD_BYTES_MAX + 8)
        return ERR_CORRUPT;
    SegmentFile *file = reader_file_find(reader, log_position_segment(place));
    size_t ahead = reader_ahead_bytes(reader, place);
    if (is_cached_only &&
        (file == NULL || file->file == NULL || reader_is_worth_direct(reader, ahead)))
        return ERR_AGAIN;
    if (is_cached_only && ahead == 0)
        return read_single(reader, file, place, bytes, out_record, out_owner);
    if (file == NULL || file->file == NULL) {
        Status status = reader_open_now(reader, log_position_segment(place), &file);
        if (status != OK)
            return status == ERR_NOT_FOUND ? ERR_CORRUPT : status;
    }
    Range range = {0};
    reader_range_bounds(reader, place, bytes, file->bytes, ahead, &range.start, &range.end);
    size_t len = range.end - range.start;
    uint64_t offset = log_position_offset(range.start);
    if (offset + len > file->bytes)
        return ERR_CORRUPT;
    char *at;
    range.bytes = reader_range_memory(reader, len, &at);
    if (range.bytes == NULL)
        return ERR_MEMORY;
    range.at = at;
    Status status = is_cached_only ? disk_read_cached(file->file, at, len, offset)
                                   : disk_read(file->file, at, len, offset);
    if (status != OK && !is_cached_only && reader_range_shorten(reader, place, bytes, &range.end)) {
        len = range.end - range.start;
        status = disk_read(file->file, at, len, offset);
    }
    if (status == ERR_IO && !is_cached_only &&
        reader_range_read_until_error(file->file, at, range.start, place + bytes, &range.end)) {
        len = range.end - range.start;
        status = OK;
    }
    if (status != OK) {
        shared_unref(range.bytes);
        return is_cached_only ? ERR_AGAIN : status == ERR_RANGE ? ERR_CORRUPT : status;
    }
    status = reader_decrypt(reader, file, offset, at, len);
    if (status != OK) {
        shared_unref(range.bytes);
        return ERR_CORRUPT;
    }
    return reader_range_parse(reader_range_add(reader, range), place, bytes, out_record, out_owner);
}
