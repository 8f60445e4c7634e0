#include "store/tool/backup_mark.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/mem.h"
#include "io/disk.h"
#include "proto/json.h"
#include "proto/json_members.h"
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

/* {"<path>":<bytes>,...}. A later version may keep other files. */
static bool parse_kept(Slice json, BackupMark *mark) {
    Slice name, value;
    if (!is_object(json))
        return false;
    for (size_t at = 0; json_next_member(json, &at, &name, &value);) {
        CLEANUP(path_free) char *path = slice_to_text(name);
        KeptFile file;
        if (!kept_file_parse(path, &file))
            continue;
        if (slice_parse_u64(value, &file.bytes) != OK)
            return false;
        vec_push(&mark->kept, file);
    }
    return true;
}

typedef struct MarkJson {
    uint64_t last_block, checkpoint;
    Slice segments, kept;
    int64_t time_ns;
    bool has_time;
} MarkJson;

static const JsonField mark_fields[] = {
    JSON_TIME_ROW(MarkJson, time_ns, has_time, JSON_NONE, "time"),
    JSON_ROW(MarkJson, last_block, "last_block", JSON_UINT),
    JSON_ROW(MarkJson, checkpoint, "checkpoint", JSON_UINT),
    JSON_ROW(MarkJson, segments, "segments", JSON_RAW),
    JSON_ROW(MarkJson, kept, "kept", JSON_RAW),
};
static const JsonSchema mark_schema = JSON_SCHEMA("BackupMark", mark_fields);

static bool parse(Slice text, BackupMark *mark) {
    MarkJson json = {.last_block = UINT64_MAX}; /* it must be there */
    Arena *arena = arena_new_small();
    bool is_good = json_read(text, &mark_schema, JSON_LOOSE, arena, &json, NULL) == OK &&
                   json.last_block != UINT64_MAX &&
                   (json.segments.len == 0 || parse_segments(json.segments, mark)) &&
                   (json.kept.len == 0 || parse_kept(json.kept, mark));
    mark->time_ns = json.time_ns;
    mark->last_block = json.last_block;
    mark->checkpoint = json.checkpoint;
    arena_free(arena);
    return is_good;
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
    buf_append_lit(&text, "{\"version\":1");
    json_add_time(&text, "time", mark->time_ns);
    buf_append(&text, buf_slice(&mark->description));
    buf_printf(&text, ",\"last_block\":%llu,\"checkpoint\":%llu,\"segments\":{",
               (unsigned long long)mark->last_block, (unsigned long long)mark->checkpoint);
    for (size_t i = 0; i < mark->segments.len; i++)
        buf_printf(&text, "%s\"%llu\":%llu", i ? "," : "",
                   (unsigned long long)mark->segments.at[i].number,
                   (unsigned long long)mark->segments.at[i].bytes);
    buf_append_lit(&text, "},\"kept\":{");
    for (size_t i = 0; i < mark->kept.len; i++) {
        buf_append(&text, i ? LIT(",\"") : LIT("\""));
        kept_file_write(&text, &mark->kept.at[i]);
        buf_printf(&text, "\":%llu", (unsigned long long)mark->kept.at[i].bytes);
    }
    buf_append_lit(&text, "}}\n");
    Status status = disk_write_file(path, buf_slice(&text), 0600);
    buf_done(&text);
    return status;
}

/* A read error must not make the target forget what it has lost. */
static Status add_marked(const char *target, KeptFiles *files) {
    BackupMark before;
    Status status = backup_mark_read(target, &before);
    if (status != OK)
        return status == ERR_NOT_FOUND || status == ERR_CORRUPT ? OK : status;
    for (size_t i = 0; i < before.kept.len; i++)
        vec_push(files, before.kept.at[i]);
    for (size_t i = 0; i < before.segments.len; i++)
        vec_push(files, ((KeptFile){.kind = KEPT_SEGMENT,
                                    .number = before.segments.at[i].number,
                                    .bytes = before.segments.at[i].bytes}));
    backup_mark_done(&before);
    return OK;
}

Status backup_mark_list_kept(const char *target, BackupMark *mark) {
    KeptFiles all = {0};
    Status status = add_marked(target, &all);
    if (status == OK)
        status = kept_files_list(target, &all);
    kept_files_merge(&all);
    for (size_t i = 0; i < all.len; i++)
        if (all.at[i].kind != KEPT_SEGMENT || !backup_mark_find(mark, all.at[i].number))
            vec_push(&mark->kept, all.at[i]);
    vec_done(&all);
    return status;
}

void backup_mark_done(BackupMark *mark) {
    buf_done(&mark->description);
    vec_done(&mark->kept);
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
