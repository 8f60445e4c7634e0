/* The commands that show the backups in a target, or accept their loss. */
#include <inttypes.h>

#include "backup/histories.h"
#include "backup/repository_index.h"
#include "backup/verify.h"
#include "check/check_command.h"
#include "command/repository_private.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"

typedef struct Listing {
    OpenTarget source;
    Histories histories;
    bool is_json, is_verify;
    Verified verified;
    Buf gaps; /* lines, or a JSON array without its end */
    Buf *out;
} Listing;

/* ---- --list and --verify ---- */

static void begin_element(Buf *out) {
    buf_append(out, slice_ends_with(buf_slice(out), LIT("[")) ? LIT("{") : LIT(",{"));
}

static const char *state_of(const Listing *listing, const Repository *repository, size_t at) {
    const Verdict verdict = listing->is_verify ? listing->verified.verdicts.at[at] : VERDICT_INTACT;
    return verdict == VERDICT_INTACT   ? backup_state_name(repository->backups.at[at].state)
           : verdict == VERDICT_LOCKED ? "locked"
                                       : "corrupt";
}

static void write_backup(const Listing *listing, const Repository *repository, size_t at) {
    const BackupName *name = &repository->backups.at[at];
    const char *state = state_of(listing, repository, at);
    Buf *out = listing->out, time = {0}, series = {0};
    time_write(&time, name->time_ns);
    series_write(&series, name->series);
    if (listing->is_json) {
        begin_element(out);
        json_add_text(out, "server", open_target_server(&listing->source, repository));
        json_add_text(out, "time", buf_slice(&time));
        json_add_u64(out, "bytes", name->bytes);
        json_add_text(out, "state", slice_of_text(state));
        json_add_text(out, "series", buf_slice(&series));
        report_history_key(out, "history", name->owner);
        buf_append_char(out, '}');
    } else {
        buf_printf(out, "%016" PRIx64 "  %-30s %14" PRIu64 "  %s\n", name->owner, buf_text(&time),
                   name->bytes, state);
    }
    buf_done(&time);
    buf_done(&series);
}

static void write_gap(Listing *listing, const Repository *repository, const BackupName *from,
                      const BackupName *to) {
    Buf *out = &listing->gaps;
    if (listing->is_json) {
        begin_element(out);
        json_add_text(out, "server", open_target_server(&listing->source, repository));
        json_add_time(out, "from", from->time_ns);
        json_add_time(out, "to", to->time_ns);
        buf_append_char(out, '}');
        return;
    }
    buf_printf(out, "gap: %s lacks log between its backups from ", repository->folder);
    time_write(out, from->time_ns);
    buf_append_lit(out, " to ");
    time_write(out, to->time_ns);
    buf_append_char(out, '\n');
}

/* Gaps that follow each other are shown as one. */
static void note_gaps(Listing *listing, const Repository *repository, Series series,
                      const ChunkSet *chunks) {
    const BackupName *from = NULL, *previous = NULL;
    Map64 before_gap = {0}; /* by the backup's number */
    char path[MANIFEST_PATH_BYTES];
    Chunk chunk;
    Slice name;
    void *size;
    for (size_t at = 0; map_next(chunks, &at, &name, &size);)
        if (chunk_name_parse(name, path, &chunk) && strcmp(path, MANIFEST_GAP_FILE) == 0)
            map64_put(&before_gap, chunk.since - 1, size);
    for (size_t i = 0; i < repository->backups.len; i++) {
        if (!series_equal(repository->backups.at[i].series, series))
            continue;
        previous = &repository->backups.at[i];
        if (map64_get(&before_gap, previous->number)) {
            from = from ? from : previous;
        } else if (from) {
            write_gap(listing, repository, from, previous);
            from = NULL;
        }
    }
    if (from && from != previous) /* the backup after the last one is not finished */
        write_gap(listing, repository, from, previous);
    map64_done(&before_gap);
}

/* The size of that history's chunks. Notes its gaps too. */
static Status measure(Listing *listing, Repository *repository, uint64_t history,
                      uint64_t *out_bytes) {
    SeriesList series = {0};
    Status status = OK;
    for (size_t i = 0; i < repository->backups.len; i++)
        if (repository->backups.at[i].owner == history)
            series_list_add(&series, repository->backups.at[i].series);
    *out_bytes = 0;
    for (size_t i = 0; i < series.len && status == OK; i++) {
        ChunkSet chunks = {0};
        status = repository_list_chunks(repository, series.at[i], &chunks);
        *out_bytes += chunk_set_bytes(&chunks);
        note_gaps(listing, repository, series.at[i], &chunks);
        map_done_with_values(&chunks);
    }
    vec_done(&series);
    return status;
}

/* One line for the server's backups of that history, if it has any. */
static void write_summary(const Listing *listing, const Repository *repository, uint64_t history,
                          uint64_t bytes) {
    const BackupNames *all = &repository->backups;
    size_t count = 0, good = 0, first = 0, last = 0;
    for (size_t i = 0; i < all->len; i++) {
        if (all->at[i].owner != history)
            continue;
        first = count++ ? first : i;
        last = i;
        const char *state = state_of(listing, repository, i);
        good += strcmp(state, backup_state_name(BACKUP_OK)) == 0 ||
                strcmp(state, backup_state_name(BACKUP_EMPTY)) == 0;
    }
    if (count == 0)
        return;
    Buf *out = listing->out;
    buf_printf(out, "%-12s %016" PRIx64 " %7zu %7zu %14" PRIu64 "  ", repository->folder, history,
               count, good, bytes);
    time_write(out, all->at[first].time_ns / NS_PER_S * NS_PER_S);
    buf_append_lit(out, "  ");
    time_write(out, all->at[last].time_ns / NS_PER_S * NS_PER_S);
    buf_printf(out, " %s\n", state_of(listing, repository, last));
}

static Status list_server(Listing *listing, Repository *repository) {
    const BackupNames *backups = &repository->backups;
    Verified *verified = &listing->verified;
    const bool lists_each = listing->is_json || listing->source.is_one_server;
    Status status = listing->is_verify ? verify_repository(repository, verified)
                                       : verify_index(repository, &verified->damages);
    for (size_t i = 0; lists_each && i < backups->len && status == OK; i++)
        write_backup(listing, repository, i);
    for (size_t i = 0; i < listing->histories.len && status == OK; i++) {
        uint64_t bytes;
        status = measure(listing, repository, listing->histories.at[i].key, &bytes);
        if (!lists_each)
            write_summary(listing, repository, listing->histories.at[i].key, bytes);
    }
    if (repository->has_archived)
        buf_printf(&verified->damages, "server \"%s\": " REPOSITORY_HAS_ARCHIVED "\n",
                   repository->folder);
    if (listing->is_verify && backups->len && backups->at[backups->len - 1].state == BACKUP_DAMAGED)
        buf_printf(&verified->damages, "server \"%s\" had a damaged store at its last backup\n",
                   repository->folder);
    vec_done(&verified->verdicts);
    return status;
}

static bool is_alive(const Listing *listing, size_t at) {
    return open_target_has_alive(&listing->source, listing->histories.at[at].key);
}

static void write_histories_json(Buf *out, const Listing *listing) {
    const Histories *histories = &listing->histories;
    buf_append_lit(out, "],\"histories\":[");
    for (size_t i = 0; i < histories->len; i++) {
        const BackupName *newest = histories->at[i].newest;
        begin_element(out);
        report_history_key(out, "id", histories->at[i].key);
        json_add_text(out, "cause", slice_of_text(history_cause_name(newest->history.cause)));
        if (newest->history.id) {
            report_history_key(out, "parent", backup_parent_key(newest));
            json_add_time(out, "began", (int64_t)newest->history.id);
        }
        json_add_time(out, "last_backup", newest->time_ns);
        json_add_bool(out, "alive", is_alive(listing, i));
        buf_append_char(out, '}');
    }
    buf_append_char(out, ']');
}

static void write_histories_text(Buf *out, const Listing *listing) {
    const Histories *histories = &listing->histories;
    if (histories->len < 2)
        return;
    for (size_t i = 0; i < histories->len; i++) {
        buf_append_lit(out, "history ");
        known_history_write(out, &histories->at[i]);
        buf_append(out, is_alive(listing, i) ? LIT(" is alive\n") : LIT(" has ended\n"));
    }
    buf_append_lit(out, "A history that has ended keeps its backups until you run `holdwater "
                        "backup --remove-history ID`\n");
}

static int list(Listing *listing) {
    const OpenTarget *source = &listing->source;
    const bool is_json = listing->is_json;
    Buf *out = listing->out;
    listing->histories =
        histories_find(&source->all, source->is_one_server ? source->chosen : NULL);
    if (is_json)
        buf_append_lit(out, "{\"done\":true,\"backups\":[");
    else if (source->is_one_server)
        buf_printf(out, "%-16s  %-30s %14s  %s\n", "HISTORY", "TIME", "STORE BYTES", "STATE");
    else
        buf_printf(out, "%-12s %-16s %7s %7s %14s  %-20s  %s\n", "SERVER", "HISTORY", "BACKUPS",
                   "OK", "TARGET BYTES", "FIRST", "LAST");
    buf_append(&listing->gaps, is_json ? LIT("],\"gaps\":[") : LIT(""));
    for (size_t i = 0; i < source->chosen_count; i++)
        if (list_server(listing, &source->chosen[i]) != OK)
            return open_target_fail(source, out);
    buf_append(out, buf_slice(&listing->gaps));
    (is_json ? write_histories_json : write_histories_text)(out, listing);
    report_lines(out, is_json, "missing_servers", "error: no complete backup of server",
                 &source->missing);
    const bool is_whole = !source->missing.len && !listing->verified.damages.len;
    if (listing->is_verify)
        buf_printf(out, is_json ? ",\"bytes_read\":%" PRIu64 : "%" PRIu64 " bytes read\n",
                   listing->verified.bytes);
    report_lines(out, is_json, "errors", "error", &listing->verified.damages);
    if (listing->verified.has_untried_key)
        buf_append(
            out,
            is_json
                ? LIT(",\"locked\":true")
                : LIT("warning: the backups are encrypted, and no key was given to try on them\n"));
    if (listing->is_verify && !is_json && is_whole)
        buf_append_lit(out, "no file is missing or corrupt\n");
    buf_append(out, is_json ? LIT("}\n") : LIT(""));
    return is_whole ? STORE_WHOLE : STORE_DAMAGED;
}

int repository_command_list(const RepositoryCommand *command, bool is_verify, Buf *out) {
    Listing listing = {.is_json = command->is_json, .is_verify = is_verify, .out = out};
    listing.verified.keys =
        (CipherOptions){.key = command->job.key, .key_before = command->key_before};
    const int code = open_target_init(command, out, &listing.source) == OK &&
                             open_target_find_missing(&listing.source, out) == OK
                         ? list(&listing)
                         : STORE_NOT_DONE;
    buf_done(&listing.verified.damages);
    vec_done(&listing.histories);
    buf_done(&listing.gaps);
    open_target_done(&listing.source);
    return code;
}

/* ---- --accept-loss ---- */

static Status forget_lost(Repository *repository, size_t *count) {
    BackupNames lost = {0};
    SeriesList series = {0};
    Status status = repository_index_find_lost(repository, &lost);
    const bool lacks_index = repository_is_damage(status);
    for (size_t i = 0; i < lost.len; i++)
        series_list_add(&series, lost.at[i].series);
    for (size_t i = 0; lacks_index && i < repository->backups.len; i++)
        series_list_add(&series, repository->backups.at[i].series);
    if (lacks_index)
        status = repository_index_mark_folder(repository);
    for (size_t i = 0; i < series.len && status == OK; i++)
        status = repository_index_write(repository, series.at[i], &repository->backups);
    *count += lost.len;
    vec_done(&lost);
    vec_done(&series);
    return status;
}

int repository_command_accept_loss(const RepositoryCommand *command, Buf *out) {
    OpenTarget source;
    size_t count = 0;
    int code = open_target_init(command, out, &source) == OK ? STORE_WHOLE : STORE_NOT_DONE;
    for (size_t i = 0; i < source.chosen_count && code == STORE_WHOLE; i++)
        if (forget_lost(&source.chosen[i], &count) != OK)
            code = open_target_fail(&source, out);
    if (code == STORE_WHOLE)
        buf_printf(out,
                   command->is_json ? "{\"done\":true,\"backups_lost\":%zu}\n"
                                    : "%zu lost backups are no longer expected. The servers' "
                                      "warning ends with their next backup\n",
                   count);
    open_target_done(&source);
    return code;
}
