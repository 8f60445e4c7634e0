#include "store/format/history_file.h"

#include <inttypes.h>

#include "base/hash.h"
#include "base/mem.h"
#include "io/clock.h"
#include "io/disk.h"
#include "store/format/path.h"

enum { FILE_BYTES_MAX = 4096 };

static const char name[] = "HISTORY";

History history_begin(History parent, HistoryCause cause) {
    const uint64_t now_ns = (uint64_t)clock_wall_ns();
    return (History){now_ns > parent.id ? now_ns : parent.id + 1, parent.id, cause};
}

const char *history_cause_name(HistoryCause cause) {
    static const char *const names[HISTORY_CAUSES] = {"first", "restore", "rescue", "failover"};
    return names[cause];
}

void history_write(Buf *out, History history) {
    buf_printf(out, "%" PRIu64 "_%" PRIu64 "_%s", history.id, history.parent,
               history_cause_name(history.cause));
}

static bool cut_id(Slice *text, uint64_t *out_id) {
    Slice word;
    return slice_cut(text, '_', &word) && slice_parse_u64(word, out_id) == OK &&
           (word.ptr[0] != '0' || word.len == 1) && *out_id < INT64_MAX;
}

bool history_parse(Slice text, History *out_history) {
    History history;
    if (!cut_id(&text, &history.id) || !cut_id(&text, &history.parent) ||
        history.id <= history.parent)
        return false;
    for (history.cause = HISTORY_RESTORE; history.cause < HISTORY_CAUSES; history.cause++)
        if (slice_equal(text, slice_of_text(history_cause_name(history.cause)))) {
            *out_history = history;
            return true;
        }
    return false;
}

static void write_line(Buf *out, History history) {
    history_write(out, history);
    buf_printf(out, " %016" PRIx64 "\n", hash_checksum(out->ptr, out->len));
}

static bool parse_line(Slice line, History *out_history) {
    History history;
    Buf again = {0};
    if (!history_parse(slice_first(line, slice_find(line, ' ')), &history))
        return false;
    write_line(&again, history);
    const bool is_good = slice_equal(line, buf_slice(&again));
    if (is_good)
        *out_history = history;
    buf_done(&again);
    return is_good;
}

Status history_file_read(const char *dir, History *out_history) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    char *text;
    size_t len;
    const Status status = disk_read_file(path, FILE_BYTES_MAX, &text, &len);
    if (status == ERR_NOT_FOUND)
        *out_history = (History){0};
    if (status != OK)
        return status == ERR_NOT_FOUND ? OK : status;
    const bool is_good = parse_line(slice_from(text, len), out_history);
    mem_free(text);
    return is_good ? OK : ERR_CORRUPT;
}

Status history_file_write(const char *dir, History history) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    Buf text = {0};
    write_line(&text, history);
    const Status status = disk_write_file(path, buf_slice(&text), 0600);
    buf_done(&text);
    return status;
}
