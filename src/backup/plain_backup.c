#include "backup/plain_backup.h"

#include "backup/backup_room.h"
#include "catalog/store_summary.h"
#include "check/check_command.h"
#include "check/store_report.h"
#include "proto/json_members.h"
#include "store/tool/backup.h"
#include "store/tool/store_access.h"

static void write_repairs(const PlainBackup *job, const BackupReport *report, Buf *out) {
    const unsigned long long count = report->repaired_files;
    if (job->is_json)
        buf_printf(out, ",\"repaired_files\":%llu,\"damaged_target\":%s", count,
                   report->is_target_damaged ? "true" : "false");
    else
        buf_printf(out, "%llu files repaired, %s\n", count,
                   report->is_target_damaged ? "the target is still damaged: check-store says where"
                                             : "the target is whole");
}

typedef struct Description {
    Slice key;
    StoreSummary summary; /* its arena is NULL until it is read */
} Description;

/* BACKUP is not encrypted, so it does not name the streams of a store that is. */
static void describe(void *cookie, const char *target, Buf *out) {
    Description *description = cookie;
    StoreSummary *summary = &description->summary;
    if (store_summary_read(target, description->key, NULL, summary) == OK)
        store_summary_write_json(out, summary, summary->cipher == CIPHER_NONE);
}

/* out_about gets whose backup it is, as lines or JSON members. */
static Status run_backup(const PlainBackup *job, BackupReport *out_report, Buf *out_about) {
    Description description = {.key = job->key};
    StoreSummary *summary = &description.summary;
    const BackupOptions options = {job->is_repair, job->is_stopped, describe, &description,
                                   backup_room_needed(job->dir)};
    Status status = backup_run_with(job->dir, job->target, &options, out_report);
    summary->is_backup = true;
    summary->time_ns = out_report->time_ns;
    if (status == OK && job->is_json) {
        json_add_time(out_about, "time", summary->time_ns);
        store_summary_write_json(out_about, summary, false);
    } else if (status == OK) {
        store_summary_write_text(out_about, summary);
    }
    if (summary->arena)
        store_summary_done(summary);
    return status;
}

static void write_failure(const PlainBackup *job, Status status, const BackupReport *report,
                          Buf *out) {
    store_report_write_failure(out, job->is_json, status, report->why);
    if (report->unknown_folder[0])
        buf_printf(out, " (%s)", report->unknown_folder);
}

int plain_backup_run(PlainBackup *job, Buf *out) {
    BackupReport report;
    Buf about = {0};
    if (store_access_check(job->dir, PATH_READ, out) != OK ||
        store_access_check(job->target, PATH_WRITE, out) != OK)
        return STORE_NOT_DONE;
    const Status status = run_backup(job, &report, &about);
    job->is_of_other_store = report.is_of_other_store;
    if (status != OK) {
        write_failure(job, status, &report, out);
        return STORE_NOT_DONE;
    }
    buf_printf(
        out,
        job->is_json ? "{\"done\":true,\"segments\":%llu,\"segments_written\":%llu,"
                       "\"bytes_written\":%llu,\"last_block\":%llu,\"damaged_blocks\":%llu,"
                       "\"damaged_checkpoints\":%llu,\"damaged_index_files\":%llu"
                     : "%llu segments, %llu of them changed, %llu bytes written, up to block %llu, "
                       "%llu damaged blocks, %llu damaged checkpoints, %llu damaged index files\n",
        (unsigned long long)report.segments, (unsigned long long)report.segments_written,
        (unsigned long long)report.bytes_written, (unsigned long long)report.last_block,
        (unsigned long long)report.damaged_blocks, (unsigned long long)report.damaged_checkpoints,
        (unsigned long long)report.damaged_index_files);
    buf_append(out, buf_slice(&about));
    buf_done(&about);
    store_report_write_path(out, job->is_json, "target", "backed up", job->target);
    if (shared_space_is_evident(job->dir, job->target))
        buf_append(out, job->is_json ? LIT(",\"same_file_system\":true")
                                     : LIT("warning: " BACKUP_ON_SAME_FILE_SYSTEM "\n"));
    if (job->is_repair)
        write_repairs(job, &report, out);
    bool is_damaged = report.damaged_blocks || report.damaged_checkpoints ||
                      report.damaged_index_files || report.is_target_damaged;
    bool is_locked;
    if (store_report_write_losses(out, job->is_json, job->target, job->key, &is_damaged,
                                  &is_locked) != OK)
        return STORE_NOT_DONE;
    if (job->is_json)
        buf_append(out, is_locked ? LIT(",\"locked\":true}\n") : LIT("}\n"));
    return is_damaged ? STORE_DAMAGED : STORE_WHOLE;
}
