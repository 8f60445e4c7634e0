#include "store/log/log_lookup.h"

#include "base/bytes.h"
#include "base/map.h"
#include "base/mem.h"
#include "store/format/path.h"
#include "store/log/log_scan.h"

/* A read takes the larger amount if it continues the previous one. */
enum { READ_BYTES_MIN = 1024, READ_BYTES_MAX = 256 * 1024 };

typedef struct Extent {
    uint64_t from, to;
} Extent;

typedef struct KnownSegment {
    VEC(Extent) blocks;   /* adjacent ones are joined */
    CipherStream *stream; /* NULL: not encrypted */
} KnownSegment;

struct LogLookup {
    Log *log;
    Map64 segments; /* number -> KnownSegment */
    DiskFile *file; /* of the window's segment; may be NULL */
    LogPosition window_at;
    Buf window; /* decrypted */
};

LogLookup *log_lookup_new(Log *log) {
    LogLookup *lookup = mem_zalloc(sizeof *lookup);
    lookup->log = log;
    return lookup;
}

void log_lookup_free(LogLookup *lookup) {
    uint64_t number;
    void *value;

    if (!lookup)
        return;
    for (size_t at = 0; map64_next(&lookup->segments, &at, &number, &value);) {
        KnownSegment *known = value;
        vec_done(&known->blocks);
        cipher_stream_free(known->stream);
    }
    map64_done_with_values(&lookup->segments);
    disk_close(lookup->file);
    buf_done(&lookup->window);
    mem_free(lookup);
}

static Status find_blocks(Log *log, size_t index, KnownSegment *known) {
    LogScan scan;
    Status status = log_scan_init(&scan, log);

    if (status == OK)
        status = log_scan_and_repair(&scan, index, &known->stream);
    for (size_t i = 0; status == OK && i < scan.found.len; i++) {
        const BlockHead *head = &scan.found.at[i].head;
        Extent extent = {head->offset, head->offset + block_bytes(head->body_len)};
        if (known->blocks.len && known->blocks.at[known->blocks.len - 1].to == extent.from)
            extent.from = vec_pop(&known->blocks).from;
        vec_push(&known->blocks, extent);
    }
    log_scan_done(&scan);
    return status;
}

/* A missing segment has no blocks. */
static Status find_segment(LogLookup *lookup, uint64_t number, const KnownSegment **out_known) {
    KnownSegment *known = map64_get(&lookup->segments, number);
    Status status = OK;

    if (!known) {
        map64_put(&lookup->segments, number, known = mem_zalloc(sizeof *known));
        for (size_t i = 0; i < lookup->log->segments.len; i++)
            if (lookup->log->segments.at[i].number == number)
                status = find_blocks(lookup->log, i, known);
    }
    *out_known = known;
    return status;
}

static uint64_t bytes_in_blocks(const KnownSegment *known, uint64_t offset) {
    for (size_t i = 0; i < known->blocks.len; i++)
        if (known->blocks.at[i].from <= offset && offset < known->blocks.at[i].to)
            return known->blocks.at[i].to - offset;
    return 0;
}

static Status open_segment(LogLookup *lookup, uint64_t number) {
    if (lookup->file && log_position_segment(lookup->window_at) == number)
        return OK;
    CLEANUP(path_free) char *path = path_numbered(lookup->log->log_dir, "", number, ".log");
    disk_close(lookup->file);
    lookup->file = NULL;
    return disk_open(path, DISK_READ, &lookup->file);
}

/* Makes the window hold these bytes. */
static Status load(LogLookup *lookup, LogPosition place, size_t needed) {
    const LogPosition end = lookup->window_at + lookup->window.len;
    const uint64_t offset = log_position_offset(place);
    const KnownSegment *known;

    if (place >= lookup->window_at && place + needed <= end)
        return OK;
    Status status = find_segment(lookup, log_position_segment(place), &known);
    const uint64_t there = bytes_in_blocks(known, offset);
    if (status == OK)
        status = there < needed ? ERR_CORRUPT : open_segment(lookup, log_position_segment(place));
    if (status != OK)
        return status;
    const bool continues = place > lookup->window_at && place < end + BLOCK_ALIGN;
    size_t len = needed + (continues ? READ_BYTES_MAX : READ_BYTES_MIN);
    len = len < there ? len : there;
    buf_clear(&lookup->window);
    lookup->window_at = place;
    char *bytes = buf_reserve(&lookup->window, len);
    if (disk_read(lookup->file, bytes, len, offset) != OK) { /* a bad sector may lie behind them */
        len = needed;
        if (disk_read(lookup->file, bytes, len, offset) != OK)
            return ERR_CORRUPT;
    }
    if (known->stream)
        cipher_stream_apply(known->stream, offset, bytes, bytes, len);
    lookup->window.len = len;
    return OK;
}

Status log_lookup_read(LogLookup *lookup, LogPosition place, Record *out_record) {
    Status status = load(lookup, place, RECORD_HEADER_BYTES);
    if (status != OK)
        return status;
    const size_t len = bytes_get_u32(lookup->window.ptr + (place - lookup->window_at));
    status = len > RECORD_BYTES_MAX ? ERR_CORRUPT : load(lookup, place, (len + 7) & ~(size_t)7);
    if (status != OK)
        return status;
    const Slice bytes = slice_from_at(buf_slice(&lookup->window), place - lookup->window_at);
    return record_parse(bytes, out_record, &(size_t){0}) == OK ? OK : ERR_CORRUPT;
}
