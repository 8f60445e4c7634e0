/* Recovery: reads the segments, tells a torn write from rot, delivers every record that can be
 * read.
 *
 * A block that is bad and followed by a good one, or whose number is known to be durable, was
 * acknowledged: it is rot; its readable records are delivered, the rest is reported, nothing of it
 * is overwritten. Only bad blocks at the very end were never acknowledged and are cut: the next
 * block is written over them. */
#include <string.h>

#include "base/buf.h"
#include "base/log.h"
#include "store/format/path.h"
#include "store/log/log_continue.h"
#include "store/log/log_private.h"
#include "store/log/log_scan.h"
#include "store/repair/bad.h"
#include "store/repair/block_repair.h"
#include "store/repair/salvage.h"

enum {
    PREVIEW_MAX = 16, /* records that are previewed; a power of two */
    PREVIEW_NEAR = 8, /* a record is previewed again when so many are before it */
};

typedef struct Recovery {
    Log *log;
    LogVisitor *visit;
    LogPreview *soon; /* may be NULL */
    void *cookie;
    LogReport *report;
    LogScan scans[2];
    LogScan *scan, *ahead; /* the segment that is replayed; the next one, being read */
    size_t tail; /* index of the last segment with a good block; segments.len when there is none */
    LogEnd end;  /* of what was read so far */
    uint64_t bad_bytes; /* copied to bad/ */
    uint64_t segment_last;
    Status status;        /* of repairs */
    CipherStream *stream; /* of the segment being read, when it is encrypted */
    LogPosition from;     /* earlier segments are not read */
} Recovery;

static Status take_segment(Recovery *r, size_t index);
static void read_ahead(Recovery *r, size_t index);
static Status find_tail(Recovery *r);
static Status open_cipher(Recovery *r);
static void repair_blocks(Recovery *r);
static void replay_segment(Recovery *r, size_t index);
static void check_end(Recovery *r);
static void check_missing_segments(Recovery *r, const Segment *segment);

static size_t first_from(const Recovery *r) {
    const Log *log = r->log;
    size_t first = 0;
    while (first < log->segments.len &&
           log->segments.at[first].number < log_position_segment(r->from))
        first++;
    return first;
}

/* Recovery always reads the newest block, as the next write continues it. */
static size_t first_to_read(const Recovery *r) {
    const Log *log = r->log;
    size_t first = first_from(r);
    if (r->tail == log->segments.len)
        return 0;
    return first < r->tail ? first : r->tail;
}

static Status recover(Recovery *r) {
    Log *log = r->log;
    if (log->is_super_half)
        buf_append_lit(&r->report->text, "one SUPER copy is damaged, the other one is good\n");
    if (first_from(r) + 1 < log->segments.len) /* find_tail reads the last one */
        read_ahead(r, first_from(r));
    Status status = find_tail(r);
    size_t first = first_to_read(r);
    for (size_t i = 0; i < first; i++)
        check_missing_segments(r, &log->segments.at[i]);
    if (log->options.to_recover)
        atomic_count_set(log->options.to_recover, log->segments.len - first);
    for (size_t i = first; i < log->segments.len && status == OK; i++) {
        status = take_segment(r, i);
        if (status == OK)
            status = open_cipher(r);
        if (status != OK)
            break;
        repair_blocks(r);
        replay_segment(r, i);
        status = r->status;
        if (log->options.recovered)
            (void)atomic_count_add(log->options.recovered, 1);
    }
    if (status == OK) {
        check_end(r);
        status = r->report->is_first_pass ? ERR_AGAIN : log_continue(log, &r->end);
    }
    return status;
}

Status log_recover(Log *log, LogPosition from, LogVisitor *visit, LogPreview *soon, void *cookie,
                   LogReport *out_report) {
    memset(out_report, 0, sizeof *out_report);
    Recovery r = {.log = log,
                  .visit = visit,
                  .soon = soon,
                  .cookie = cookie,
                  .report = out_report,
                  .from = from};
    r.scan = &r.scans[0];
    r.ahead = &r.scans[1];
    r.end.durable = super_durable(&log->super);
    r.end.epoch_max = log->super.epoch;
    r.segment_last =
        log_position_segment(log->super.floor) ? log_position_segment(log->super.floor) - 1 : 0;
    out_report->segments = log->segments.len;
    Status status = log_scan_init(r.scan, log);
    if (status == OK)
        status = recover(&r);
    log->is_recovered = status == OK;
    atomic_count_set(&log->records, out_report->records);
    cipher_stream_free(r.stream);
    log_scan_done(r.scan);
    log_scan_done(r.ahead);
    return status;
}

/* --- reading --- */

Status log_scan_and_repair(LogScan *scan, size_t index, CipherStream **out_stream) {
    LogReport report = {0};
    Recovery r = {.log = scan->log, .scan = scan, .report = &report};
    const Super super = r.log->super;
    Status status = log_scan_read(scan, index);

    r.log->super = super; /* a lost one is restored from the segments in their order */
    if (status == OK)
        status = open_cipher(&r);
    if (status == OK)
        repair_blocks(&r);
    for (Slice rest = buf_slice(&report.text), line; slice_cut(&rest, '\n', &line) && line.len;)
        LOG_WARNING("store:", "%.*s", SLICE_ARG(line));
    buf_done(&report.text);
    *out_stream = r.stream;
    return status != OK ? status : r.status;
}

/* Reads and checksums a segment on another thread, while the one before is replayed. */
static void read_ahead(Recovery *r, size_t index) {
    const Log *log = r->log;
    bool has_begun = r->ahead->bytes && r->ahead->index == index;
    if (index >= log->segments.len || !log->options.is_read_ahead || log->is_super_lost ||
        has_begun)
        return;
    if (r->ahead->bytes || log_scan_init(r->ahead, r->log) == OK)
        log_scan_begin(r->ahead, index);
}

/* Makes r->scan hold that segment. */
static Status take_segment(Recovery *r, size_t index) {
    Status status = OK;
    if (r->scan->index == index && !r->log->is_super_lost) {
        read_ahead(r, index + 1); /* find_tail has read it */
        return OK;
    }
    if (r->ahead->bytes && r->ahead->index == index) {
        LogScan *free = r->scan;
        r->scan = r->ahead;
        r->ahead = free;
        status = log_scan_wait(r->scan);
    } else {
        status = log_scan_read(r->scan, index);
    }
    buf_append(&r->report->text, buf_slice(&r->scan->text));
    if (status == OK)
        read_ahead(r, index + 1);
    return status;
}

/* All blocks of a segment have the same key: the first readable cipher head gives it. */
static Status open_cipher(Recovery *r) {
    cipher_stream_free(r->stream);
    r->stream = NULL;
    Status status = ERR_NOT_FOUND;
    for (size_t i = 0; i < r->scan->found.len && status != OK; i++) {
        const BlockHead *head = &r->scan->found.at[i].head;
        CipherHead cipher_head;
        status = block_find_cipher(head, r->scan->bytes + head->offset, &cipher_head);
        if (status == OK)
            status =
                cipher_stream_open(r->log->cipher.cipher, CIPHER_LOG, &cipher_head, &r->stream);
        if (status == ERR_DENIED)
            LOG_ERR("store not opened: its encryption key is lost; put back SUPER.a, SUPER.b or "
                    "KEY of a "
                    "backup",
                    "dir=%s segment=%llu", r->log->dir, (unsigned long long)head->segment);
        if (status == ERR_DENIED || status == ERR_VERSION)
            return status;
    }
    return OK;
}

/* Decrypts the block's records in place: the block must not be written back afterwards. False: the
 * key is not known. */
static bool open_records(Recovery *r, const BlockHead *head, Slice *out_records,
                         LogPosition *out_start) {
    uint64_t at = head->offset + block_records_at(head);
    char *records = r->scan->bytes + at;
    *out_records = slice_from(records, block_records_len(head));
    *out_start = log_position_of(head->segment, at);
    if (head->version != BLOCK_VERSION_ENCRYPTED)
        return true;
    if (r->stream == NULL || out_records->len == 0)
        return false;
    cipher_stream_apply(r->stream, at, records, records, out_records->len);
    return true;
}

static Status find_tail(Recovery *r) {
    Log *log = r->log;
    r->tail = log->segments.len;
    for (size_t i = log->segments.len; i-- > 0 && r->tail == log->segments.len;) {
        Status status = log_scan_read(r->scan, i);
        buf_append(&r->report->text, buf_slice(&r->scan->text));
        if (status == OK && log_scan_holds_newer(r->scan))
            status = ERR_VERSION;
        if (status == OK)
            status = open_cipher(r);
        if (status != OK)
            return status;
        repair_blocks(r);
        for (size_t k = 0; k < r->scan->found.len; k++)
            if (r->scan->found.at[k].is_body_good) {
                r->tail = i;
                if (r->scan->found.at[k].head.durable > r->end.durable)
                    r->end.durable = r->scan->found.at[k].head.durable;
            }
    }
    return OK;
}

/* --- reporting --- */

static void keep_copy(Recovery *r, LogPosition at, uint64_t len) {
    if (r->bad_bytes + len > LOG_BAD_BYTES_MAX || len == 0)
        return;
    r->bad_bytes += len;
    bad_keep_block(r->log->bad_dir, at, r->scan->bytes + log_position_offset(at), len);
}

static void report_damage(Recovery *r, const Record *record, LogPosition at, uint64_t bytes) {
    buf_printf(&r->report->text, "damaged: segment %llu offset %llu, %llu bytes\n",
               (unsigned long long)log_position_segment(at),
               (unsigned long long)log_position_offset(at), (unsigned long long)bytes);
    r->visit(r->cookie, record, at, bytes);
}

/* Reports a range that should hold blocks, and has no readable one. */
static void report_lost_blocks(Recovery *r, LogPosition at, uint64_t bytes, uint64_t blocks) {
    r->report->damaged_records += blocks ? blocks : 1;
    /* A truncated file has no bytes to count, but the lost blocks took at least this much. */
    report_damage(r, NULL, at, bytes ? bytes : BLOCK_ALIGN);
}

/* --- replay --- */

static void deliver(Recovery *r, const Record *record, LogPosition at) {
    r->report->records++;
    r->visit(r->cookie, record, at, 0);
}

/* Writes that part of r->scan back to its segment. */
static void rewrite(Recovery *r, uint64_t segment, uint64_t offset, uint64_t len) {
    CLEANUP(path_free) char *path = path_numbered(r->log->log_dir, "", segment, ".log");
    DiskFile *file;
    Status status = disk_open(path, DISK_READ | DISK_WRITE, &file);
    if (status == OK) {
        struct iovec part = {r->scan->bytes + offset, len};
        status = disk_write(file, &part, 1, offset);
        if (status == OK)
            status = disk_sync(file);
        disk_close(file);
    }
    if (status != OK)
        r->status = status;
}

/* Corrects flipped bits, before recovery decides which blocks are good. */
static void repair_blocks(Recovery *r) {
    for (size_t i = 0; i < r->scan->found.len; i++) {
        FoundBlock *block = &r->scan->found.at[i];
        const BlockHead *head = &block->head;
        char *bytes = r->scan->bytes + head->offset;
        Repaired repaired;
        if (block->is_body_good || !block_repair(head, bytes, r->stream, &repaired))
            continue;
        block->is_body_good = true;
        buf_printf(&r->report->text, "segment %llu offset %llu: %u flipped bits set right\n",
                   (unsigned long long)head->segment, (unsigned long long)head->offset,
                   repaired.bits);
        rewrite(r, head->segment, head->offset, block_bytes(head->body_len));
    }
}

/* Zeroes both heads, so that no later scan finds the block. */
static void wipe(Recovery *r, const BlockHead *head) {
    char *start = r->scan->bytes + head->offset;
    uint64_t len = block_bytes(head->body_len);
    memset(start, 0, BLOCK_HEAD_BYTES);
    memset(start + len - BLOCK_HEAD_BYTES, 0, BLOCK_HEAD_BYTES);
    rewrite(r, head->segment, head->offset, len);
}

/* One of the two heads is damaged, or the write was cut short after all that matters: without both,
 * the next flipped bit could cost the whole block. */
static void repair_heads(Recovery *r, const FoundBlock *block) {
    const BlockHead *head = &block->head;
    char *start = r->scan->bytes + head->offset;
    uint64_t len = block_bytes(head->body_len);
    buf_printf(&r->report->text, "segment %llu offset %llu: block head repaired from its copy\n",
               (unsigned long long)head->segment, (unsigned long long)head->offset);
    memcpy(start, head, sizeof *head);
    memcpy(start + len - BLOCK_HEAD_BYTES, head, sizeof *head);
    rewrite(r, head->segment, head->offset, len);
}

static void replay_rotten(Recovery *r, const FoundBlock *block) {
    const BlockHead *head = &block->head;
    Slice body;
    LogPosition start = log_position_of(head->segment, head->offset + BLOCK_HEAD_BYTES);
    keep_copy(r, log_position_of(head->segment, head->offset), block_bytes(head->body_len));

    if (head->number > r->end.durable) {
        /* The block was written without a sync (sync_interval) and is torn, so its bytes may be
         * stale. Once later blocks call it durable, recovery must not salvage it. */
        report_lost_blocks(r, start, head->body_len, head->record_count);
        wipe(r, head);
        return;
    }
    if (!open_records(r, head, &body, &start)) {
        report_lost_blocks(r, start, head->body_len, head->record_count);
        return;
    }
    Pieces pieces;
    r->report->damaged_records += salvage(body, head->record_count, &pieces);
    for (size_t i = 0; i < pieces.len; i++) {
        const Piece *piece = &pieces.at[i];
        Record record;
        size_t used;
        bool is_one = record_parse_trusted(slice_from(body.ptr + piece->at, piece->len), &record,
                                           &used) == OK &&
                      used == piece->len;
        if (piece->is_readable && is_one)
            deliver(r, &record, start + piece->at);
        else
            report_damage(r, is_one ? &record : NULL, start + piece->at, piece->len);
    }
    vec_done(&pieces);
}

/* The records of a block; the next few are previewed before they are delivered. */
typedef struct Lookahead {
    Slice body;
    Record records[PREVIEW_MAX];
    size_t at[PREVIEW_MAX];
    size_t parsed, delivered; /* records */
    size_t end;               /* of what was parsed */
    bool is_bad;              /* the bytes at end are no record */
} Lookahead;

/* False: all records were delivered. */
static bool lookahead_next(Recovery *r, Lookahead *lookahead) {
    while (!lookahead->is_bad && lookahead->end < lookahead->body.len &&
           lookahead->parsed - lookahead->delivered < PREVIEW_MAX) {
        Record *record = &lookahead->records[lookahead->parsed % PREVIEW_MAX];
        size_t used;
        lookahead->is_bad = record_parse_trusted(slice_from_at(lookahead->body, lookahead->end),
                                                 record, &used) != OK;
        if (lookahead->is_bad)
            break;
        lookahead->at[lookahead->parsed++ % PREVIEW_MAX] = lookahead->end;
        lookahead->end += used;
        if (r->soon)
            r->soon(r->cookie, record, 0);
    }
    size_t near = lookahead->delivered + PREVIEW_NEAR;
    if (r->soon && near < lookahead->parsed)
        r->soon(r->cookie, &lookahead->records[near % PREVIEW_MAX], 1);
    return lookahead->delivered < lookahead->parsed;
}

/* The body's checksum is good: no need to sum up each record. */
static void replay_good(Recovery *r, const FoundBlock *block) {
    const BlockHead *head = &block->head;
    Slice body;
    LogPosition start;
    if (!block->are_heads_good)
        repair_heads(r, block);
    if (!open_records(r, head, &body, &start)) {
        report_lost_blocks(r, start, head->body_len, head->record_count);
        return;
    }
    Lookahead lookahead = {.body = body};
    while (lookahead_next(r, &lookahead)) {
        const Record *record = &lookahead.records[lookahead.delivered % PREVIEW_MAX];
        deliver(r, record, start + lookahead.at[lookahead.delivered++ % PREVIEW_MAX]);
    }
    if (lookahead.is_bad) {
        r->report->damaged_records++;
        report_damage(r, NULL, start + lookahead.end, body.len - lookahead.end);
    }
}

/* Reports blocks that are missing between the newest one read and head. */
static void check_missing_blocks(Recovery *r, const BlockHead *head) {
    if (!r->end.has_last)
        return;
    if (head->number == r->end.last.number + 1) {
        if (head->previous != r->end.last.head_checksum)
            buf_printf(&r->report->text,
                       "segment %llu offset %llu: does not continue the block before\n",
                       (unsigned long long)head->segment, (unsigned long long)head->offset);
        return;
    }
    /* They were at the end of that block's segment, unless a hole between the two was explained. */
    uint64_t next = r->end.last.segment + 1;
    while (next < head->segment && super_sealed_at(&r->log->super, next) == 0)
        next++;
    const Segment *segments = r->log->segments.at;
    for (size_t i = 0; next == head->segment && i < r->log->segments.len; i++)
        if (segments[i].number == r->end.last.segment)
            report_lost_blocks(
                r, r->end.last_end,
                log_lost_end_bytes(r->log, segments[i].bytes, log_position_offset(r->end.last_end)),
                head->number - r->end.last.number - 1);
}

/* Reports missing segment files. Those before the floor were recycled; the floor is unknown when
 * SUPER is lost. */
static void check_missing_segments(Recovery *r, const Segment *segment) {
    uint64_t floor_segment = log_position_segment(r->log->super.floor);
    uint64_t from = r->segment_last + 1;
    if (from < floor_segment)
        from = floor_segment;
    if (from < r->log->super.hole_end)
        from = r->log->super.hole_end;
    while (from < segment->number && super_sealed_at(&r->log->super, from) == 0)
        from++; /* a restored store lacks segments that never held anything */
    if (from < segment->number && !r->log->is_super_lost)
        report_lost_blocks(r, log_position_of(from, 0),
                           (segment->number - from) * r->log->options.segment_bytes, 0);
    r->segment_last = segment->number;
}

static void note_block(Recovery *r, const FoundBlock *block) {
    r->end.has_last = true;
    r->end.last = block->head;
    r->end.last_end = log_position_of(block->head.segment,
                                      block->head.offset + block_bytes(block->head.body_len));
    if (block->head.epoch > r->end.epoch_max)
        r->end.epoch_max = block->head.epoch;
    if (block->head.durable > r->end.durable)
        r->end.durable = block->head.durable;
    r->report->blocks++;
}

/* Cuts a torn write. Its heads are wiped, or it would look like rot if the next block lay
 * elsewhere. A copy is kept, in case it was the last acknowledged write and has rotted. */
static void cut_torn(Recovery *r, const FoundBlock *block) {
    const BlockHead *head = &block->head;
    uint64_t len = block_bytes(head->body_len);
    if (head->epoch > r->end.epoch_max)
        r->end.epoch_max = head->epoch;
    r->report->torn_bytes += len;
    buf_printf(&r->report->text, "unfinished write cut: segment %llu offset %llu, %llu bytes\n",
               (unsigned long long)head->segment, (unsigned long long)head->offset,
               (unsigned long long)len);
    keep_copy(r, log_position_of(head->segment, head->offset), len);
    wipe(r, head);
}

/* The log refused every write to the segment: the block numbers continue behind it. */
static bool is_sealed_empty(Recovery *r, const Segment *segment) {
    Super *super = &r->log->super;
    uint64_t number = (r->end.has_last ? r->end.last.number : 0) + 1;
    if (r->log->is_super_lost && super_sealed_last(super) < segment->number &&
        log_number_after(r->log, segment) == number)
        super_seal(super, log_position_of(segment->number, 0), number,
                   r->log->segments.at[0].number);
    return super_sealed_at(super, segment->number) == 0;
}

/* The last write of a life may lack only sectors behind its body. The block is whole then, and
 * these sectors keep what the file held before. */
static void check_padding(Recovery *r, size_t index) {
    const BlockHead *head = &r->scan->found.at[index].head;
    if (index + 1 < r->scan->found.len && r->scan->found.at[index + 1].head.epoch == head->epoch)
        return;
    const char *block = r->scan->bytes + head->offset;
    uint64_t at = BLOCK_HEAD_BYTES + head->body_len;
    uint64_t end = block_bytes(head->body_len) - BLOCK_HEAD_BYTES;
    while (at < end && block[at] == 0)
        at++;
    if (at < end)
        log_traces_note_leftovers(r->log, head->segment);
}

static void replay_segment(Recovery *r, size_t index) {
    const Segment *segment = &r->log->segments.at[index];
    size_t last_good = SIZE_MAX;
    for (size_t i = 0; i < r->scan->found.len; i++)
        if (r->scan->found.at[i].is_body_good)
            last_good = i;
    bool is_before_tail = r->tail < r->log->segments.len && index < r->tail;
    check_missing_segments(r, segment);

    uint64_t at = 0;
    for (size_t i = 0; i < r->scan->found.len; i++) {
        const FoundBlock *block = &r->scan->found.at[i];
        bool is_followed = is_before_tail || (last_good != SIZE_MAX && i <= last_good);
        if (!is_followed && block->head.number > r->end.durable) {
            if (!r->report->is_first_pass)
                cut_torn(r, block);
            continue;
        }
        if (block->head.offset > at) {
            keep_copy(r, log_position_of(segment->number, at), block->head.offset - at);
            bool is_near =
                r->end.has_last && segment->number <= log_position_segment(r->end.last_end) + 1;
            uint64_t known = is_near ? block->head.number - r->end.last.number - 1 : 1;
            report_lost_blocks(r, log_position_of(segment->number, at), block->head.offset - at,
                               known);
        } else {
            check_missing_blocks(r, &block->head);
        }
        note_block(r, block);
        check_padding(r, i);
        at = block->head.offset + block_bytes(block->head.body_len);
        if (block->is_body_good)
            replay_good(r, block);
        else
            replay_rotten(r, block);
        r->end.is_rotten = !block->is_body_good;
    }
    if (is_before_tail && r->scan->found.len == 0 && !is_sealed_empty(r, segment)) {
        keep_copy(r, log_position_of(segment->number, 0), r->scan->len);
        report_lost_blocks(r, log_position_of(segment->number, 0), segment->bytes, 0);
    }
}

/* Reports durable blocks that are missing at the end of the log. */
static void check_end(Recovery *r) {
    Log *log = r->log;
    uint64_t last = r->end.has_last ? r->end.last.number : 0;
    if (r->end.durable <= last)
        return;
    LogPosition from = r->end.has_last ? r->end.last_end : log_position_of(log->base, 0);
    LogPosition end = log->super.durable_end;
    if (log_position_segment(end) < log_position_segment(log->super.floor) && !r->end.has_last)
        return;
    uint64_t bytes = end > from && log_position_segment(end) == log_position_segment(from)
                         ? end - from
                         : BLOCK_ALIGN;
    report_lost_blocks(r, from, bytes, r->end.durable - last);
    r->end.is_rotten = true;
    log_has_reached(log, end);
}
