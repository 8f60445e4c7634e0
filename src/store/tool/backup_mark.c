#include "store/tool/backup_mark.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/mem.h"
#include "io/disk.h"
#include "proto/json.h"
#include "store/format/path.h"

enum { MARK_BYTES_MAX = 1 << 28 };

static bool is_object(Slice json) {
    return json.len && json.ptr[0] == '{';
}

/* {"<number>":<bytes>,...} */
static bool parse_segments(Slice json, BackupMark *mark) {
    Slice name, value;
    uint64_t previous = 0;
    if (!is_object(json))
        return false;
    for (size_t at = 0; json_next_member(json, &at, &name, &value);) {
        MarkedSegment segment = {0};
        if (slice_parse_u64(name, &segment.number) != OK || segment.number <= previous ||
            slice_parse_u64(value, &segment.bytes) != OK)
            return false;
        previous = segment.number;
        vec_push(&mark->segments, segment);
    }
    return true;
}

static bool parse(Slice json, BackupMark *mark) {
    Slice name, value;
    bool is_good = is_object(json) && json_check(json, &(size_t){0}, false, NULL) == OK;
    bool has_last_block = false;
    for (size_t at = 0; is_good && json_next_member(json, &at, &name, &value);) {
        if (slice_equal(name, LIT("last_block")))
            is_good = has_last_block = slice_parse_u64(value, &mark->last_block) == OK;
        else if (slice_equal(name, LIT("checkpoint")))
            is_good = slice_parse_u64(value, &mark->checkpoint) == OK;
        else if (slice_equal(name, LIT("segments")))
            is_good = mark->segments.len == 0 && parse_segments(value, mark);
    }
    return is_good && has_last_block;
}

Status backup_mark_read(const char *target, BackupMark *out_mark) {
    CLEANUP(path_free) char *path = path_join(target, "BACKUP");
    BackupMark mark = {0};
    char *text;
    size_t len;
    Status status = disk_read_file(path, MARK_BYTES_MAX, &text, &len);
    if (status != OK)
        return status;
    bool is_good = parse(slice_from(text, len), &mark);
    mem_free(text);
    if (!is_good) {
        backup_mark_done(&mark);
        return ERR_CORRUPT;
    }
    *out_mark = mark;
    return OK;
}

Status backup_mark_write(const char *target, const BackupMark *mark) {
    CLEANUP(path_free) char *path = path_join(target, "BACKUP");
    Buf text = {0};
    buf_printf(&text, "{\"version\":1,\"last_block\":%llu,\"checkpoint\":%llu,\"segments\":{",
               (unsigned long long)mark->last_block, (unsigned long long)mark->checkpoint);
    for (size_t i = 0; i < mark->segments.len; i++)
        buf_printf(&text, "%s\"%llu\":%llu", i ? "," : "",
                   (unsigned long long)mark->segments.at[i].number,
                   (unsigned long long)mark->segments.at[i].bytes);
    buf_append_lit(&text, "}}\n");
    Status status = disk_write_file(path, buf_slice(&text), 0600);
    buf_done(&text);
    return status;
}

void backup_mark_done(BackupMark *mark) {
    vec_done(&mark->segments);
}

static int compare_number(const void *number, const void *segment) {
    uint64_t a = *(const uint64_t *)number, b = ((const MarkedSegment *)segment)->number;
    return (a > b) - (a < b);
}

MarkedSegment *backup_mark_find(const BackupMark *mark, uint64_t segment) {
    if (mark->segments.len == 0)
        return NULL;
    return bsearch(&segment, mark->segments.at, mark->segments.len, sizeof(MarkedSegment),
                   compare_number);
}

bool backup_mark_ends_by(const BackupMark *mark, const BlockHead *head) {
    size_t count = mark->segments.len;
    return head->number >= mark->last_block &&
           (count == 0 || head->segment >= mark->segments.at[count - 1].number);
}
