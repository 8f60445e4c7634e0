#include "store/tool/left_out.h"

#include "base/bytes.h"
#include "base/sort.h"
#include "store/format/checkpoint.h"
#include "store/format/path.h"
#include "store/format/replica_record.h"
#include "store/tool/kept_file.h"

enum {
    PART_HEAD_BYTES = 16, /* in a RECORD_TRANSACTION: u32 group, u32 0, u64 length */
    CHECKPOINT_BYTES_MAX = 1 << 30,
};

/* A LeftOut begins with its group. */
const LeftOut *left_out_find(const LeftOuts *list, uint64_t group) {
    if (list->len == 0 || group > UINT32_MAX)
        return NULL;
    return bsearch(&(uint32_t){(uint32_t)group}, list->at, list->len, sizeof *list->at,
                   compare_u32);
}

void left_out_add(LeftOuts *list, LeftOut one) {
    const LeftOut *known = left_out_find(list, one.group);
    if (known) {
        list->at[known - list->at].from = one.from < known->from ? one.from : known->from;
        return;
    }
    vec_push(list, one);
    if (list->len > 1 && list->at[list->len - 2].group > one.group)
        sort_vec(list, compare_u32);
}

/* ---- the records of a block ---- */

/* What is blanked becomes zeros on disk. In an encrypted block, its plain text is therefore the key
 * stream. Encrypted zeros would not compress, and would give the key stream away. */
typedef struct Blanking {
    StoreScan *scan;
    const LeftOuts *list;
    bool is_restore;  /* nothing of the streams stays but their configs, */
    uint64_t configs; /* which get these indexes */
    /* These fields describe the present block. */
    LogPosition start; /* of its records */
    Slice plain;
    char *stored;
    bool is_changed;
    /* The next filler stands for these bytes of the records. */
    size_t filler_at, filler_bytes;
    int64_t filler_ns;
    Buf content, record;
} Blanking;

static bool is_left_out(const Blanking *blanking, uint32_t group, size_t at) {
    const LeftOut *found = left_out_find(blanking->list, group);
    return found && (blanking->is_restore || blanking->start + at >= found->from);
}

/* Writes the plain text that is stored as zeros at that offset of the records. */
static void write_blank(const Blanking *blanking, size_t at, size_t len, char *restrict to) {
    const char *plain = blanking->plain.ptr + at, *stored = blanking->stored + at;
    for (size_t i = 0; i < len; i++)
        to[i] = (char)(plain[i] ^ stored[i]);
}

/* The record takes the place of as many bytes at that offset. */
static void replace(Blanking *blanking, size_t at, const Record *record) {
    const size_t len = record_bytes(record);
    const char *plain = blanking->plain.ptr + at; /* without encryption, it is `stored` */
    char *stored = blanking->stored + at;
    char *restrict bytes = buf_reserve(&blanking->record, len);

    record_write(record, bytes);
    for (size_t i = 0; i < len; i++)
        bytes[i] = (char)(bytes[i] ^ plain[i] ^ stored[i]);
    memcpy(stored, bytes, len);
    blanking->is_changed = true;
}

static void end_filler(Blanking *blanking) {
    if (blanking->filler_bytes == 0)
        return;
    const size_t len = blanking->filler_bytes - RECORD_HEADER_BYTES;
    char *payload = buf_reserve(&blanking->content, blanking->filler_bytes);

    write_blank(blanking, blanking->filler_at + RECORD_HEADER_BYTES, len, payload);
    replace(blanking, blanking->filler_at,
            &(Record){.type = RECORD_MOVED,
                      .group = RECORD_FILLER_GROUP,
                      .index = 1,
                      .time_ns = blanking->filler_ns,
                      .payload = slice_from(payload, len)});
    blanking->filler_bytes = 0;
}

static void extend_filler(Blanking *blanking, size_t at, const Record *record) {
    if (blanking->filler_bytes + record_bytes(record) > RECORD_BYTES_MAX)
        end_filler(blanking);
    if (blanking->filler_bytes == 0) {
        blanking->filler_at = at;
        blanking->filler_ns = record->time_ns;
    }
    blanking->filler_bytes += record_bytes(record);
}

/* The transaction is decided, so the other streams store their parts without this one. */
static void blank_parts(Blanking *blanking, size_t at, Record record) {
    const size_t payload_at = (size_t)(record.payload.ptr - blanking->plain.ptr);
    const size_t end = record.payload.len;
    char *payload = NULL;

    for (size_t part = 0, len; end - part >= PART_HEAD_BYTES; part += PART_HEAD_BYTES + len) {
        len = bytes_get_u64(record.payload.ptr + part + sizeof(uint64_t));
        if (len > end - part - PART_HEAD_BYTES)
            break;
        if (!is_left_out(blanking, bytes_get_u32(record.payload.ptr + part), at))
            continue;
        if (!payload)
            payload = memcpy(buf_reserve(&blanking->content, end), record.payload.ptr, end);
        memcpy(payload + part, &(uint32_t){RECORD_FILLER_GROUP}, sizeof(uint32_t));
        write_blank(blanking, payload_at + part + PART_HEAD_BYTES, len,
                    payload + part + PART_HEAD_BYTES);
    }
    if (!payload)
        return;
    record.payload.ptr = payload;
    replace(blanking, at, &record);
}

/* A start skips a blob of no group, and others still read it by its position. It applies the
 * configs as the entries of a stream that has had nothing else, and no replicas yet. */
static void detach(Blanking *blanking, size_t at, Record record) {
    if (record.type == RECORD_STREAM_CONFIG) {
        record.term = 0;
        record.index = ++blanking->configs;
    } else {
        record.group = RECORD_FILLER_GROUP;
    }
    replace(blanking, at, &record);
}

static void blank_record(Blanking *blanking, size_t at, const Record *record) {
    const bool is_out = is_left_out(blanking, record->group, at);

    if (is_out && record->type != RECORD_BLOB && record->type != RECORD_SHARED &&
        record->type != RECORD_STREAM_CONFIG) {
        extend_filler(blanking, at, record);
        return;
    }
    end_filler(blanking);
    if (is_out && blanking->is_restore)
        detach(blanking, at, *record);
    else if (record->type == RECORD_TRANSACTION)
        blank_parts(blanking, at, *record);
}

/* Sets is_changed. If so, the caller seals the block. */
static Status blank_block(Blanking *blanking, const ScanBlock *block) {
    const BlockHead *head = &block->head;
    const uint64_t offset = head->offset + block_records_at(head);
    Record record;
    size_t used;

    blanking->is_changed = false;
    if (!block->is_body_good)
        return OK;
    const Status status = store_scan_records(blanking->scan, block, &blanking->plain);
    if (status != OK)
        return status == ERR_MEMORY || blanking->is_restore ? status : OK;
    blanking->start = log_position_of(head->segment, offset);
    blanking->stored = blanking->scan->bytes + offset;
    for (size_t at = 0; record_parse(slice_from_at(blanking->plain, at), &record, &used) == OK;
         at += used)
        blank_record(blanking, at, &record);
    end_filler(blanking);
    return OK;
}

/* Filler stands for several records. */
static void seal(Blanking *blanking, ScanBlock *block) {
    Slice rest;
    Record record;
    size_t used;

    if (store_scan_records(blanking->scan, block, &rest) == OK) {
        block->head.record_count = 0;
        for (; record_parse_trusted(rest, &record, &used) == OK; rest = slice_from_at(rest, used))
            block->head.record_count++;
    }
    block_seal(&block->head, blanking->scan->bytes + block->head.offset);
}

static void blanking_done(Blanking *blanking) {
    buf_done(&blanking->content);
    buf_done(&blanking->record);
}

Status left_out_blank_segment(StoreScan *scan, uint64_t end, const LeftOuts *list) {
    Blanking blanking = {scan, list};
    BlockHead previous;
    ScanBlock block;
    Status status = OK;

    for (uint64_t at = 0;
         status == OK && list->len && store_scan_next(scan, at, at ? &previous : NULL, &block) &&
         scan_block_end(&block) <= end;
         at = scan_block_end(&block)) {
        previous = block.head;
        status = blank_block(&blanking, &block);
        if (blanking.is_changed)
            seal(&blanking, &block);
    }
    blanking_done(&blanking);
    return status;
}

/* ---- checkpoints ---- */

typedef struct Stripping {
    const LeftOuts *list;
    LogPosition floor;
} Stripping;

static bool is_stripped(const Stripping *stripping, uint32_t group) {
    const LeftOut *found = left_out_find(stripping->list, group);
    return found && stripping->floor >= found->from;
}

static void copy_state(void *cookie, CheckpointWriter *to, uint32_t group, uint64_t index,
                       Slice state) {
    Buf notes = {0};
    Record record;
    size_t used;

    if (group != CHECKPOINT_REPLICAS) {
        if (!is_stripped(cookie, group))
            checkpoint_add(to, group, index, state);
        return;
    }
    for (; record_parse(state, &record, &used) == OK; state = slice_from_at(state, used))
        if (!is_stripped(cookie, record.group))
            buf_append(&notes, slice_first(state, used));
    buf_append(&notes, state); /* a start deals with what makes no sense */
    checkpoint_take(to, group, index, &notes);
}

Status left_out_strip_checkpoint(Slice file, const Cipher *cipher, const LeftOuts *list, Buf *out) {
    return checkpoint_rewrite(file, cipher, copy_state,
                              &(Stripping){list, checkpoint_floor_in(file)}, out);
}

/* ---- a restored store ---- */

static Status empty_checkpoint(const StoreScan *scan, const KeptFile *file, const LeftOuts *list) {
    CLEANUP(path_free) char *path = kept_file_path(scan->dir, file);
    Buf bytes = {0};
    char *text;
    size_t len;
    Status status = disk_read_file(path, CHECKPOINT_BYTES_MAX, &text, &len);

    if (status != OK)
        return status;
    status = checkpoint_rewrite(slice_from(text, len), scan->cipher, copy_state,
                                &(Stripping){list, UINT64_MAX}, &bytes);
    mem_free(text);
    if (status == OK)
        status = disk_write_file(path, buf_slice(&bytes), 0600);
    buf_done(&bytes);
    return status;
}

static Status remove_if_there(const StoreScan *scan, KeptFile file) {
    CLEANUP(path_free) char *path = kept_file_path(scan->dir, &file);
    const Status status = disk_remove(path);
    return status == ERR_NOT_FOUND ? OK : status;
}

static Status empty_files(const StoreScan *scan, const LeftOuts *list) {
    KeptFiles files = {0};
    Status status = kept_files_list(scan->dir, &files);

    for (size_t i = 0; i < files.len && status == OK; i++) {
        const KeptFile *file = &files.at[i];
        if (file->kind == KEPT_CHECKPOINT)
            status = empty_checkpoint(scan, file, list);
        if (file->kind != KEPT_INDEX_FILE || !left_out_find(list, file->group))
            continue;
        status = remove_if_there(scan, *file);
        if (status == OK)
            status = remove_if_there(scan, (KeptFile){KEPT_POSITIONS, file->group, file->number});
    }
    vec_done(&files);
    return status;
}

/* *last: the block before the segment as it is now, and then the segment's own last one. */
static Status empty_segment(Blanking *blanking, uint64_t number, BlockHead *last) {
    StoreScan *scan = blanking->scan;
    CLEANUP(path_free) char *path = store_scan_path(scan, number);
    bool is_changed = false;
    ScanBlock block;
    Status status = store_scan_read(scan, number);

    for (uint64_t at = 0; status == OK && store_scan_next(scan, at, at ? last : NULL, &block);
         at = scan_block_end(&block)) {
        const bool is_unchained = last->number && block.head.number == last->number + 1 &&
                                  block.head.previous != last->head_checksum;
        if (is_unchained)
            block.head.previous = last->head_checksum;
        status = blank_block(blanking, &block);
        if (blanking->is_changed)
            seal(blanking, &block);
        else if (is_unchained) /* a damaged body stays one */
            block_seal_heads(&block.head, scan->bytes + block.head.offset);
        is_changed |= blanking->is_changed || is_unchained;
        *last = block.head;
    }
    return status == OK && is_changed
               ? disk_write_file(path, slice_from(scan->bytes, scan->bytes_len), 0600)
               : status;
}

Status left_out_empty_streams(const char *dir, Slice key, const LeftOuts *list) {
    StoreScan scan;
    Blanking blanking = {&scan, list, .is_restore = true};
    BlockHead last = {0};
    Status status = store_scan_open(dir, &scan);

    if (status != OK)
        return status;
    if (key.len)
        status = store_scan_unlock(&scan, key);
    if (status == OK)
        status = empty_files(&scan, list);
    for (size_t i = 0; i < scan.segments.len && status == OK; i++)
        status = empty_segment(&blanking, scan.segments.at[i], &last);
    blanking_done(&blanking);
    store_scan_done(&scan);
    return status;
}
