/* LogReader: the ranges that were read from disk, and how far to read ahead. */
#include <string.h>

#include "store/format/block.h"
#include "store/log/log_reader_private.h"
#include "store/log/scattered_reads.h"

/* So many stay, however large. A consumer needs a message and the next one at once, each of which
 * may be a record and a blob. With fewer it would fetch them in turns for ever. */
enum { RANGES_MIN = 4 };

static size_t area_of(LogPosition place) {
    return (log_position_segment(place) * 64 + log_position_offset(place) / READER_AREA_BYTES) %
           READER_AREAS;
}

static void count_areas(LogReader *reader, LogPosition start, LogPosition end, int change) {
    LogPosition at = start & ~(LogPosition)(READER_AREA_BYTES - 1);
    for (; at < end + READER_AHEAD_BYTES_MIN; at += READER_AREA_BYTES) {
        uint16_t *count = &reader->areas[area_of(at)];
        *count = (uint16_t)(*count + change);
    }
}

static bool is_anything_near(const LogReader *reader, LogPosition place) {
    return reader->areas[area_of(place)] != 0;
}

static void range_to_front(LogReader *reader, size_t i) {
    Range range = reader->ranges[i];
    memmove(reader->ranges + 1, reader->ranges, i * sizeof range);
    reader->ranges[0] = range;
}

Range *reader_range_find(LogReader *reader, LogPosition place, size_t bytes) {
    if (!is_anything_near(reader, place))
        return NULL;
    for (size_t i = 0; i < reader->range_len; i++)
        if (reader->ranges[i].start <= place && place + bytes <= reader->ranges[i].end) {
            if (i)
                range_to_front(reader, i);
            return &reader->ranges[0];
        }
    return NULL;
}

static void range_drop_last(LogReader *reader) {
    Range *range = &reader->ranges[--reader->range_len];
    size_t len = range->end - range->start;
    bool was_used = range->used_to - range->start >= len / 2;
    size_t max = reader->ahead_bytes_max;
    if (!was_used && len > READER_AHEAD_BYTES_MIN && max > READER_AHEAD_BYTES_MIN)
        reader->ahead_bytes_max = max / 2;
    else if (was_used && len >= max && max < READER_AHEAD_BYTES_MAX)
        reader->ahead_bytes_max = max * 2;
    reader->range_bytes -= len;
    count_areas(reader, range->start, range->end, -1);
    shared_unref(range->bytes);
}

/* Takes the reference to range.bytes. */
Range *reader_range_add(LogReader *reader, Range range) {
    size_t bytes_max = reader->cache_bytes / 4, len = range.end - range.start;
    while (reader->range_len >= RANGES_MIN &&
           (reader->range_len == READER_RANGES_MAX || reader->range_bytes + len > bytes_max))
        range_drop_last(reader);
    range.used_to = range.start;
    reader->ranges[reader->range_len++] = range;
    reader->range_bytes += len;
    count_areas(reader, range.start, range.end, 1);
    range_to_front(reader, reader->range_len - 1);
    return &reader->ranges[0];
}

/* bytes 0: not known; all of it is in the range. */
Status reader_range_parse(Range *range, LogPosition place, size_t bytes, Record *out_record,
                          Shared **out_owner) {
    size_t used;
    bool is_unsized = bytes == 0;
    if (is_unsized)
        bytes = range->end - place;
    Slice slice = slice_from(range->at + (place - range->start), bytes);
    bool is_checked = place == range->checked;
    Status status = is_checked ? record_parse_trusted(slice, out_record, &used)
                               : record_parse(slice, out_record, &used);
    if (status != OK || (used != bytes && !is_unsized))
        return ERR_CORRUPT;
    range->checked = place;
    if (place + used > range->used_to)
        range->used_to = place + used;
    *out_owner = shared_ref(range->bytes);
    return OK;
}

void log_reader_set_scattered(LogReader *reader, bool is_scattered) {
    reader->is_scattered = is_scattered;
}

/* Bytes to read ahead when reading goes on where an earlier range ended; 0 when it does not. */
size_t reader_ahead_bytes(const LogReader *reader, LogPosition place) {
    if (reader->is_scattered || !is_anything_near(reader, place))
        return 0;
    for (size_t i = 0; i < reader->range_len; i++) {
        const Range *range = &reader->ranges[i];
        if (place < range->start || place >= range->end + READER_AHEAD_BYTES_MIN)
            continue;
        size_t ahead = (range->end - range->start) * 2;
        if (ahead < READER_AHEAD_BYTES_MIN)
            return READER_AHEAD_BYTES_MIN;
        return ahead < reader->ahead_bytes_max ? ahead : reader->ahead_bytes_max;
    }
    for (unsigned i = 0; i < READER_SINGLES; i++) {
        const Single *single = &reader->singles[i];
        if (place >= single->start && place < single->end + READER_AHEAD_BYTES_MIN)
            return READER_AHEAD_BYTES_MIN;
    }
    return 0;
}

/* Long reads go past the page cache, which would cost a copy and the memory of others. With
 * sync_interval what is read may still be on its way to the disk: then it is there anyway. */
bool reader_is_worth_direct(const LogReader *reader, size_t ahead) {
    return ahead > READER_AHEAD_BYTES_MIN && reader->log->options.sync_interval_ns == 0;
}

/* What to read for a record, in whole pages. Nothing at or after the head, except the record
 * itself: it may be written later, and a copy of what was there before must not stay in the cache.
 * bytes 0: not known; then it lies before the head.
 */
void reader_range_bounds(const LogReader *reader, LogPosition place, size_t bytes,
                         uint64_t file_bytes, size_t ahead, LogPosition *out_start,
                         LogPosition *out_end) {
    LogPosition segment = place - log_position_offset(place);
    LogPosition start = place & ~(LogPosition)(BLOCK_ALIGN - 1);
    LogPosition end = start + (ahead ? ahead : BLOCK_ALIGN);
    LogPosition head = log_head(reader->log);
    /* It may have been cut since it was opened, before there was another head. */
    uint64_t now_bytes = log_size_of(reader->log, log_position_segment(place));
    if (now_bytes && now_bytes < file_bytes)
        file_bytes = now_bytes;
    if (bytes == 0 && end < place + LOG_UNSIZED_MAX)
        end = (place + LOG_UNSIZED_MAX + BLOCK_ALIGN - 1) & ~(LogPosition)(BLOCK_ALIGN - 1);
    if (end > head)
        end = head;
    if (end > segment + file_bytes)
        end = segment + file_bytes;
    if (end < place + bytes) /* up to the end of a page: of its block at the furthest */
        end = (place + bytes + BLOCK_ALIGN - 1) & ~(LogPosition)(BLOCK_ALIGN - 1);
    *out_start = start;
    *out_end = end;
}

/* True: the segment now ends between the record and *end, which is set to that. */
bool reader_range_shorten(const LogReader *reader, LogPosition place, size_t bytes,
                          LogPosition *end) {
    const LogPosition now =
        place - log_position_offset(place) + log_size_of(reader->log, log_position_segment(place));
    if (now <= place + bytes || now >= *end)
        return false;
    *end = now;
    return true;
}

/* After a read error: the bad sector may lie in what was only read ahead. True: all before `needed`
 * is read, and *end is set to the first page that is not. */
bool reader_range_read_until_error(DiskFile *file, char *to, LogPosition start, LogPosition needed,
                                   LogPosition *end) {
    LogPosition at = start;
    if (needed + BLOCK_ALIGN > *end)
        return false;
    while (at + BLOCK_ALIGN <= *end &&
           disk_read(file, to + (at - start), BLOCK_ALIGN, log_position_offset(at)) == OK)
        at += BLOCK_ALIGN;
    if (at < needed)
        return false;
    *end = at;
    return true;
}

/* Memory for a range; *out_at is aligned. NULL when there is none. */
Shared *reader_range_memory(LogReader *reader, size_t len, char **out_at) {
    Shared *piece = len == IO_POOL_PIECE_BYTES ? io_pool_take(reader->pool, out_at) : NULL;
    if (piece)
        return piece;
    Shared *bytes = shared_try_new(len + BLOCK_ALIGN);
    if (bytes == NULL)
        return NULL;
    uintptr_t at = (uintptr_t)shared_bytes(bytes);
    *out_at = shared_bytes(bytes) + (-at & (BLOCK_ALIGN - 1));
    return bytes;
}

/* A range that has all of it; NULL: there is none. */
Range *reader_range_find_unsized(LogReader *reader, LogPosition place) {
    uint32_t len;
    Range *range = reader_range_find(reader, place, sizeof len);
    if (range == NULL)
        return NULL;
    memcpy(&len, range->at + (place - range->start), sizeof len);
    return reader_range_find(reader, place, ((size_t)len + 7) & ~(size_t)7);
}

void reader_note_single(LogReader *reader, Single single) {
    if (reader->is_scattered)
        return;
    Single *to = &reader->singles[reader->single_at++ % READER_SINGLES];
    if (to->end)
        count_areas(reader, to->start, to->end, -1);
    count_areas(reader, single.start, single.end, 1);
    *to = single;
}
