#include "backup/backup_status.h"

#include "backup/backup_job.h"
#include "backup/liveness.h"
#include "base/mem.h"
#include "catalog/health/own_check.h"
#include "io/clock.h"
#include "io/disk.h"
#include "monitor/metrics_text.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"
#include "store/format/path.h"

enum {
    FILE_BYTES_MAX = 64 * 1024,
    SHORTENED_S = 24 * 3600, /* a removal for lack of room is shown so long after an interval */
    RECENT_S = 48 * 3600,    /* without a schedule, an older backup counts as none */
};

void backup_status_copy(BackupStatus *to, const BackupStatus *from) {
    backup_status_done(to);
    *to = *from;
    to->target = to->endpoint = to->last_error = (Buf){0};
    buf_append(&to->target, buf_slice(&from->target));
    buf_append(&to->endpoint, buf_slice(&from->endpoint));
    buf_append(&to->last_error, buf_slice(&from->last_error));
}

void backup_status_done(BackupStatus *status) {
    buf_done(&status->target);
    buf_done(&status->endpoint);
    buf_done(&status->last_error);
}

/* ---- the file ---- */

typedef struct Stored {
    Slice target, endpoint, last_error;
    int64_t since_ns, last_success_ns, last_attempt_ns;
    Slice last_name;
    uint64_t last_segment;
    int64_t shortened_ns, oldest_ns;
} Stored;

static const JsonField stored_rows[] = {
    JSON_ROW(Stored, target, "target", JSON_STRING),
    JSON_ROW(Stored, endpoint, "endpoint", JSON_STRING),
    JSON_ROW(Stored, since_ns, "since", JSON_INT),
    JSON_ROW(Stored, last_success_ns, "last_success", JSON_INT),
    JSON_ROW(Stored, last_attempt_ns, "last_attempt", JSON_INT),
    JSON_ROW(Stored, last_error, "last_error", JSON_STRING),
    JSON_ROW(Stored, last_name, "last_name", JSON_STRING),
    JSON_ROW(Stored, last_segment, "last_segment", JSON_UINT),
    JSON_ROW(Stored, shortened_ns, "shortened", JSON_INT, .flags = JSON_OMIT_EMPTY),
    JSON_ROW(Stored, oldest_ns, "oldest", JSON_INT, .flags = JSON_OMIT_EMPTY),
};
static const JsonSchema stored_schema = JSON_SCHEMA("LastBackup", stored_rows);
static const char file_name[] = "LAST_BACKUP";

void backup_status_load(BackupStatus *status, const char *store_dir) {
    CLEANUP(path_free) char *path = path_join(store_dir, file_name);
    Stored stored = {0};
    char *text;
    size_t len;

    if (disk_read_file(path, FILE_BYTES_MAX, &text, &len) != OK)
        return;
    Arena *arena = arena_new_small();
    if (json_read(slice_from(text, len), &stored_schema, JSON_LOOSE, arena, &stored, NULL) == OK &&
        slice_equal(stored.target, buf_slice(&status->target)) &&
        slice_equal(stored.endpoint, buf_slice(&status->endpoint)) && stored.since_ns > 0 &&
        stored.last_success_ns >= 0 && stored.last_attempt_ns >= 0 && stored.shortened_ns >= 0 &&
        stored.oldest_ns >= 0) {
        status->since_ns = stored.since_ns;
        status->last_success_ns = stored.last_success_ns;
        status->last_attempt_ns = stored.last_attempt_ns;
        status->last_segment = stored.last_segment;
        status->shortened_ns = stored.shortened_ns;
        status->oldest_ns = stored.oldest_ns;
        buf_clear(&status->last_error);
        buf_append(&status->last_error, stored.last_error);
        (void)backup_name_parse(stored.last_name, &status->last_name);
    }
    arena_free(arena);
    mem_free(text);
}

Status backup_status_save(const BackupStatus *status, const char *store_dir) {
    CLEANUP(path_free) char *path = path_join(store_dir, file_name);
    Stored stored = {buf_slice(&status->target),     buf_slice(&status->endpoint),
                     buf_slice(&status->last_error), status->since_ns,
                     status->last_success_ns,        status->last_attempt_ns};
    Buf text = {0}, name = {0};

    if (status->last_name.number)
        backup_name_write(&name, &status->last_name);
    stored.last_name = buf_slice(&name);
    stored.last_segment = status->last_segment;
    stored.shortened_ns = status->shortened_ns;
    stored.oldest_ns = status->oldest_ns;
    json_write(&text, &stored_schema, &stored);
    const Status result = disk_write_file(path, buf_slice(&text), 0600);
    buf_done(&text);
    buf_done(&name);
    return result;
}

/* ---- monitoring ---- */

static bool is_overdue(const BackupStatus *status) {
    const int64_t from_ns = status->last_success_ns ? status->last_success_ns : status->since_ns;
    return status->every_ns && liveness_is_overdue(from_ns, status->every_ns, clock_wall_ns());
}

static bool is_shortened(const BackupStatus *status) {
    return status->shortened_ns && clock_wall_ns() - status->shortened_ns - status->every_ns <
                                       (int64_t)SHORTENED_S * NS_PER_S;
}

void backup_status_write_json(Buf *out, const BackupStatus *status) {
    json_add_text_unless_empty(out, "target", buf_slice(&status->target));
    json_add_bool(out, "scheduled", status->every_ns != 0);
    if (status->every_ns)
        json_add_u64(out, "every", (uint64_t)status->every_ns);
    if (status->last_success_ns)
        json_add_time(out, "last_success", status->last_success_ns);
    if (status->last_attempt_ns)
        json_add_time(out, "last_attempt", status->last_attempt_ns);
    json_add_text_unless_empty(out, "last_error", buf_slice(&status->last_error));
    json_add_bool(out, "overdue", is_overdue(status));
    if (is_shortened(status))
        json_add_time(out, "shortened_to", status->oldest_ns);
    if (status->streams_left_out)
        json_add_u64(out, "streams_left_out", status->streams_left_out);
}

void backup_status_write_metrics(Buf *out, const BackupStatus *status, Slice labels) {
    metric_one(out, "holdwater_backup_interval_seconds", METRIC_GAUGE,
               "Time between scheduled backups; 0 without a schedule.", labels,
               (uint64_t)status->every_ns / NS_PER_S);
    metric_one(out, "holdwater_backup_last_success_timestamp_seconds", METRIC_GAUGE,
               "Time of the last complete backup; 0 if there is none.", labels,
               (uint64_t)status->last_success_ns / NS_PER_S);
    metric_one(out, "holdwater_backup_last_attempt_timestamp_seconds", METRIC_GAUGE,
               "Start of the last backup that has ended; 0 if there is none.", labels,
               (uint64_t)status->last_attempt_ns / NS_PER_S);
    metric_one(out, "holdwater_backup_failed", METRIC_GAUGE,
               "1 if the last backup failed or found corrupt data.", labels,
               status->last_error.len > 0);
    metric_one(out, "holdwater_backup_overdue", METRIC_GAUGE,
               "1 if no backup was completed within two intervals.", labels, is_overdue(status));
}

void backup_status_write_warning(Buf *out, const BackupStatus *status) {
    if (is_overdue(status)) {
        buf_printf(out, "%sbackup is overdue: none was completed since ", out->len ? "; " : "");
        time_write(out, (status->last_success_ns ? status->last_success_ns : status->since_ns) /
                            NS_PER_S * NS_PER_S);
    }
    if (is_shortened(status)) {
        buf_append(out, out->len ? LIT("; ") : LIT(""));
        backup_write_reach(out, status->oldest_ns);
    }
    if (status->last_error.len) /* the cause names the target, and this page needs no login */
        buf_printf(out, "%sthe last backup %s: the log and /jsz say why", out->len ? "; " : "",
                   status->last_success_ns >= status->last_attempt_ns ? "needs attention"
                                                                      : "failed");
}

void backup_status_add_findings(const BackupStatus *status, OwnCheck *check) {
    Buf text = {0};

    if (status->last_error.len)
        own_check_add(check, FINDING_BACKUP_FAILED,
                      OWN_TEXT(check, "%s%.*s",
                               status->last_success_ns < status->last_attempt_ns
                                   ? "the last backup failed: "
                                   : "",
                               SLICE_ARG(buf_slice(&status->last_error))),
                      slice_starts_with(buf_slice(&status->target), LIT("s3://"))
                          ? LIT("Remove the cause, then run `holdwater backup --cluster`. If the "
                                "service's login has changed, `holdwater init --rotate backup "
                                "--out DIR` puts the new one into the files that `init` wrote.")
                          : LIT("Remove the cause, then run `holdwater backup --cluster`."));
    if (is_overdue(status))
        own_check_add(check, FINDING_BACKUP_OVERDUE,
                      LIT("the backup is overdue, as none was completed within two intervals"),
                      LIT("Check that the target is reachable, has room and is fast enough. Then "
                          "run `holdwater backup --cluster`."));
    if (is_shortened(status)) {
        backup_write_reach(&text, status->oldest_ns);
        own_check_add(check, FINDING_BACKUPS_SHORTENED, buf_slice(&text),
                      LIT("Enlarge the volume of the backups, or lower `keep` and reload."));
    }
    if (!status->every_ns &&
        clock_wall_ns() - status->last_success_ns > (int64_t)RECENT_S * NS_PER_S)
        own_check_add(check, FINDING_NO_BACKUPS,
                      LIT("no backup is scheduled, and none was made in the last two days"),
                      LIT("Add `backup { to: TARGET }` to the configuration, and reload."));
    buf_done(&text);
}
