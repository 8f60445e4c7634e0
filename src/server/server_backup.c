/* When the server backs its store up: at each multiple of the interval since 1970, so that all
 * servers do it at the same time, and on the system request BACKUP, which cannot name a target.
 * On the main worker. */
#include "backup/backup_room.h"
#include "backup/backup_thread.h"
#include "backup/membership.h"
#include "base/arith.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/mem.h"
#include "catalog/health/server_summary.h"
#include "catalog/left_out_groups.h"
#include "check/check_command.h"
#include "front/s3/s3_own_backup.h"
#include "io/clock.h"
#include "journal/maintenance/erase.h"
#include "journal/maintenance/scrubber.h"
#include "proto/json_members.h"
#include "server/server_private.h"
#include "store/log/log_hold.h"
#include "store/log/log_space.h"
#include "store/tool/backup.h"

enum {
    TICK_MS = 1000,
    RUNNING_TICK_MS = 50,
    GROWING_TICK_MS = 100, /* while the store takes space that old backups may have to give back */
    /* Erasures wait for a running backup until it is late by a part of the interval, or so long. */
    LATE_SHARE = 4,
    LATE_S_MIN = 10,
    CATCH_UP_S = 3,    /* from a start or a reload to a backup that was missed */
    RETRY_FIRST_S = 5, /* doubles with each failure, */
    RETRY_MAX_S = 600, /* up to this */
    STOPPED_MAX = 4,   /* with so many threads that do not end, no further backup begins */
};

/* A backup that a reload has overtaken, until its thread has ended. */
typedef struct Stopped {
    BackupThread *thread;
    uint64_t target; /* hash */
} Stopped;

typedef struct ServerBackup {
    Server *server;
    BackupStatus status;
    uint64_t settings; /* hash of what a running backup depends on */
    BackupThread *running, *last;
    BackupThread *making_room; /* never while one is running */
    bool may_free_room;        /* old backups may lie on the store's volume */
    uint64_t free_bytes;       /* of that volume, at the last tick */
    uint64_t growing_until_ns; /* GROWING_TICK_MS */
    VEC(Stopped) stopped;
    uint64_t runs;          /* that have ended since the server's start */
    uint64_t requested_run; /* backups go on until so many have */
    int64_t due_ns;         /* wall */
    int64_t retry_s;        /* 0: the last backup has not failed */
    uint64_t hold_from;     /* the first segment that is held for the next backup */
    uint64_t released_ns;   /* by then the log has released what the last backup has */
    Timer timer;
    bool is_closed;

    /* Each tick visits the catalog's worker, which owns these meanwhile. */
    Gather visit;
    bool is_visiting, wants_scrub;
    bool is_starting, is_prepared; /* a backup is due; journal_prepare_backup has said yes */
    Buf shared;                    /* for the other servers */
    BackupIdentity identity;
    Buf members, left_out; /* of identity */
    size_t streams_left_out;
} ServerBackup;

static bool is_busy(const ServerBackup *backup) {
    return backup->running || backup->runs < backup->requested_run;
}

static uint64_t hash_of_target(const ServerBackup *backup) {
    return hash_checksum(backup->status.target.ptr, backup->status.target.len);
}

static void tick_in(ServerBackup *backup, int64_t wait_ns) {
    if (!backup->is_closed)
        timer_set(backup->server->main, &backup->timer, clock_mono_ns() + (uint64_t)wait_ns);
}

/* ---- log that no backup has yet ---- */

static Log *log_of(const Server *server) {
    return journal_log(server->all[0]->journal);
}

/* Without a schedule, nothing says that a backup will come. */
static uint64_t hold_bytes_max(const Server *server) {
    const BackupBlock *block = &server->options->backup;
    return block->every_ns && block->unsent_log_bytes_max > 0
               ? (uint64_t)block->unsent_log_bytes_max
               : 0;
}

static int64_t next_multiple(const ServerBackup *backup, int64_t now_ns) {
    const int64_t every_ns = backup->status.every_ns;
    return every_ns ? (now_ns / every_ns + 1) * every_ns : INT64_MAX;
}

/* By the time of the last backup, so that no restart makes an erasure wait longer. */
static bool is_on_schedule(const ServerBackup *backup) {
    const BackupStatus *status = &backup->status;
    const int64_t from_ns = status->last_success_ns ? status->last_success_ns : status->since_ns;
    const int64_t late_ns = clock_wall_ns() - next_multiple(backup, from_ns);
    return late_ns < 0 || (backup->retry_s == 0 && (late_ns < status->every_ns / LATE_SHARE ||
                                                    late_ns < (int64_t)LATE_S_MIN * NS_PER_S));
}

/* The held log may then consist of writes that no backup sends. Those must cause no gap, so the
 * limits of the hold make the next backup come early instead. */
static bool holds_left_out(const ServerBackup *backup) {
    return backup->identity.left_out.len && hold_bytes_max(backup->server);
}

static bool is_hold_filling(const ServerBackup *backup) {
    const Log *log = log_of(backup->server);
    const uint64_t held = log_held_bytes(log);

    return holds_left_out(backup) && backup->retry_s == 0 && held &&
           clock_mono_ns() >= backup->released_ns &&
           (held >= hold_bytes_max(backup->server) || log_hold_is_near_room(log));
}

static void hold_log(const ServerBackup *backup) {
    log_hold_delay_erasures(log_of(backup->server), is_on_schedule(backup));
    log_hold_from(log_of(backup->server), backup->hold_from,
                  holds_left_out(backup) ? UINT64_MAX : hold_bytes_max(backup->server));
}

void server_hold_unsent_log(const Server *server, LogOptions *log) {
    BackupStatus status = {0};

    backup_thread_write_target(&status.target, server->options);
    buf_append(&status.endpoint, server->options->backup.endpoint);
    if (status.target.len)
        backup_status_load(&status, server->store_dir);
    log->hold_from = status.last_segment;
    log->hold_bytes_max = hold_bytes_max(server);
    backup_status_done(&status);
}

/* ---- room for the store ---- */

static bool may_remove_for_room(const Server *server) {
    const BackupBlock *block = &server->options->backup;
    return block->to.len && !target_is_s3(block->to) && block->keep_ns;
}

static void log_removals(const BackupOutcome *outcome) {
    Buf reach = {0};

    if (!outcome->removed_for_room || !outcome->status.shortened_ns)
        return;
    backup_write_reach(&reach, outcome->status.oldest_ns);
    LOG_WARNING("the oldest backups were removed:", "%s; target=\"%.*s\" removed=%llu",
                buf_text(&reach), SLICE_ARG(buf_slice(&outcome->status.target)),
                (unsigned long long)outcome->removed_for_room);
    buf_done(&reach);
}

static void take_room(ServerBackup *backup) {
    const BackupOutcome *outcome =
        backup->making_room ? backup_thread_outcome(backup->making_room) : NULL;

    if (!outcome)
        return;
    log_removals(outcome);
    if (outcome->report.len)
        LOG_WARNING("old backups were not removed, though the store needs their room",
                    "why=\"%.*s\"", SLICE_ARG(buf_slice(&outcome->report)));
    backup->status.shortened_ns = outcome->status.shortened_ns;
    backup->status.oldest_ns = outcome->status.oldest_ns;
    backup->may_free_room = outcome->may_free_more;
    (void)backup_thread_free(backup->making_room);
    backup->making_room = NULL;
}

/* By what the log has measured. Returns whether that has changed, and is near the limit. */
static bool consider_room(ServerBackup *backup) {
    const Server *server = backup->server;
    const uint64_t log_bytes = log_file_bytes(log_of(server));
    const uint64_t free_bytes = minus_or_zero(log_capacity(log_of(server)), log_bytes);
    JournalSpace space;

    if (!backup->may_free_room || free_bytes == backup->free_bytes)
        return false;
    journal_store_space(server->store, &space);
    const uint64_t wanted = backup_room_wanted(log_bytes, space.index_bytes, free_bytes);
    backup->free_bytes = free_bytes;
    if (free_bytes < wanted)
        backup->making_room = backup_thread_make_room(server->options, server->store_dir,
                                                      backup->identity, &backup->status);
    return free_bytes / 4 < wanted;
}

/* ---- the schedule ---- */

/* wait_s: unless the next multiple comes sooner; 0: at that multiple. */
static void plan(ServerBackup *backup, int64_t wait_s) {
    const int64_t now_ns = clock_wall_ns(), soon_ns = now_ns + wait_s * NS_PER_S;
    backup->due_ns = next_multiple(backup, now_ns);
    if (backup->status.every_ns && wait_s && soon_ns < backup->due_ns)
        backup->due_ns = soon_ns;
}

static void log_outcome(const ServerBackup *backup, const BackupOutcome *outcome) {
    const Slice target = buf_slice(&outcome->status.target);

    if (outcome->previous_target.len)
        LOG_WARNING("the backup of an earlier store was moved aside; remove it when it is no "
                    "longer needed",
                    "path=\"%.*s\"", SLICE_ARG(buf_slice(&outcome->previous_target)));
    if (outcome->code == STORE_WHOLE)
        LOG_INFO("backup finished", "target=\"%.*s\"", SLICE_ARG(target));
    else
        LOG_ERR(outcome->code == STORE_DAMAGED ? "backup finished with an error" : "backup failed",
                "target=\"%.*s\" why=\"%.*s\"", SLICE_ARG(target),
                SLICE_ARG(buf_slice(&outcome->status.last_error)));
    log_removals(outcome);
    if (outcome->is_on_same_file_system && !backup->status.last_success_ns)
        LOG_WARNING(BACKUP_ON_SAME_FILE_SYSTEM, "target=\"%.*s\"", SLICE_ARG(target));
    if (outcome->saved != OK)
        LOG_WARNING("the time of the last backup is not saved, so a restart forgets it",
                    "why=\"%s\"", status_text(outcome->saved));
}

/* Damage that a scrub cannot repair must not start one at each backup. */
static bool has_new_damage(const ServerBackup *backup, const BackupOutcome *outcome) {
    const BackupOutcome *last = backup->last ? backup_thread_outcome(backup->last) : NULL;
    return outcome->code == STORE_DAMAGED && !(last && last->code == STORE_DAMAGED);
}

static void take_outcome(ServerBackup *backup) {
    const BackupOutcome *outcome = backup->running ? backup_thread_outcome(backup->running) : NULL;
    const int64_t every_ns = backup->status.every_ns; /* a reload may have changed it */
    const size_t streams_left_out = backup->status.streams_left_out;

    if (!outcome)
        return;
    log_outcome(backup, outcome);
    backup->wants_scrub = has_new_damage(backup, outcome);
    backup_status_copy(&backup->status, &outcome->status);
    backup->status.every_ns = every_ns;
    backup->status.streams_left_out = streams_left_out;
    (void)backup_thread_free(backup->last);
    backup->last = backup->running;
    backup->running = NULL;
    backup->runs++;
    backup->free_bytes = 0;
    if (outcome->code != STORE_NOT_DONE) {
        backup->hold_from = backup->status.last_segment;
        backup->released_ns = clock_mono_ns() + (uint64_t)GROWING_TICK_MS * NS_PER_MS;
        backup->may_free_room =
            outcome->is_on_same_file_system && may_remove_for_room(backup->server);
    }
    if (outcome->code != STORE_NOT_DONE)
        backup->retry_s = 0;
    else if ((backup->retry_s = backup->retry_s ? 2 * backup->retry_s : RETRY_FIRST_S) >
             RETRY_MAX_S)
        backup->retry_s = RETRY_MAX_S;
    plan(backup, backup->retry_s);
}

/* Frees those that have ended. Returns whether the others keep a backup from beginning. */
static bool collect_stopped(ServerBackup *backup) {
    bool has_same_target = false;
    for (size_t i = backup->stopped.len; i-- > 0;) {
        const Stopped *one = &backup->stopped.at[i];
        if (backup_thread_outcome(one->thread) && backup_thread_free(one->thread))
            vec_remove_unordered(&backup->stopped, i);
        else
            has_same_target |= one->target == hash_of_target(backup);
    }
    return has_same_target || backup->stopped.len >= STOPPED_MAX;
}

/* An empty server that has yet to join its cluster has nothing to back up. */
static bool is_due(const ServerBackup *backup, int64_t now_ns) {
    const bool is_joining = backup->server->jetstream_options.links &&
                            !backup->identity.cluster_id && !backup->identity.has_streams;
    return backup->runs < backup->requested_run || (now_ns >= backup->due_ns && !is_joining) ||
           is_hold_filling(backup);
}

static void visit_catalog(Gather *visit, Worker *here) {
    ServerBackup *backup = CONTAINER_OF(visit, ServerBackup, visit);
    const Catalog *catalog = here->jetstream ? here->jetstream->catalog : NULL;

    if (backup->wants_scrub && here->index == 0)
        (void)journal_scrub_now(backup->server->store);
    if (backup->is_starting && here->index == 0)
        backup->is_prepared = journal_prepare_backup(backup->server->store);
    if (!catalog)
        return;
    backup->identity = membership_identity(catalog, &backup->members);
    buf_clear(&backup->left_out);
    backup->streams_left_out = catalog_write_left_out(catalog, &backup->left_out);
    backup->identity.left_out = buf_slice(&backup->left_out);
    backup->identity.source = s3_backup_source(here->jetstream);
    server_summary_set_backup(buf_slice(&backup->shared));
}

static void begin_backup(ServerBackup *backup) {
    const Server *server = backup->server;
    Log *log = log_of(server);

    if (log_hold_is_broken(log)) /* the gap ends with this backup */
        backup->hold_from = log_position_segment(log_head(log));
    backup->running = backup_thread_start(server->options, server->store_dir, log_disk_share(log),
                                          log_cipher(log), backup->identity, &backup->status);
}

static int64_t tick_ms(const ServerBackup *backup) {
    if (is_busy(backup) || backup->is_starting || backup->making_room)
        return RUNNING_TICK_MS;
    return clock_mono_ns() < backup->growing_until_ns ||
                   (holds_left_out(backup) && log_held_bytes(log_of(backup->server)))
               ? GROWING_TICK_MS
               : TICK_MS;
}

static void on_visited(Gather *visit) {
    ServerBackup *backup = CONTAINER_OF(visit, ServerBackup, visit);
    const Server *server = backup->server;
    const int64_t now_ns = clock_wall_ns();

    backup->is_visiting = backup->wants_scrub = false;
    if (server->options->backup.to.len) /* a plain backup has everything */
        backup->status.streams_left_out = backup->streams_left_out;
    const bool is_free = !collect_stopped(backup) && !backup->running && !backup->making_room;
    const bool was_prepared = backup->is_prepared;
    backup->is_starting = backup->is_prepared = false;
    if (backup->is_closed || server->is_stopping || !backup->status.target.len)
        return;
    if (backup->due_ns > next_multiple(backup, now_ns)) /* the clock was set back */
        plan(backup, 0);
    const bool is_wanted = is_free && is_due(backup, now_ns);
    if (is_wanted && (was_prepared || !journal_store_is_erasing(server->store)))
        begin_backup(backup);
    else if (is_wanted)
        backup->is_starting = true;
    else if (is_free && consider_room(backup))
        backup->growing_until_ns = clock_mono_ns() + (uint64_t)TICK_MS * NS_PER_MS;
    hold_log(backup);
    const int64_t tick_ns = tick_ms(backup) * NS_PER_MS, left_ns = backup->due_ns - now_ns;
    tick_in(backup, left_ns > 0 && left_ns < tick_ns ? left_ns : tick_ns);
}

static void on_tick(Timer *timer) {
    ServerBackup *backup = CONTAINER_OF(timer, ServerBackup, timer);

    if (backup->is_visiting) {
        tick_in(backup, (int64_t)RUNNING_TICK_MS * NS_PER_MS);
        return;
    }
    take_outcome(backup);
    take_room(backup);
    buf_clear(&backup->shared);
    server_write_backup(backup->server, &backup->shared);
    backup->is_visiting = true;
    gather_start(&backup->visit, backup->server->main);
}

/* ---- start, reload and shutdown ---- */

static uint64_t hash_of_settings(Slice target, const BackupBlock *block, Slice key_mark) {
    const Slice texts[] = {
        target,         block->to,         block->endpoint,   block->region,
        block->ca_file, block->access_key, block->secret_key, block->credentials_file,
        key_mark};
    uint64_t hash = (uint64_t)block->keep_ns;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        hash = hash * 31 + hash_checksum(texts[i].ptr, texts[i].len);
    return hash;
}

/* The backups of the target before do not count for this one. */
static void change_target(ServerBackup *backup, Slice target, Slice endpoint) {
    BackupStatus *status = &backup->status;

    backup_status_done(status);
    *status = (BackupStatus){.since_ns = clock_wall_ns()};
    buf_append(&status->target, target);
    buf_append(&status->endpoint, endpoint);
    if (target.len)
        backup_status_load(status, backup->server->store_dir);
    else
        backup->requested_run = 0;
    (void)backup_thread_free(backup->last);
    backup->last = NULL;
    backup->hold_from = status->last_segment;
}

/* Without a schedule, the backup that lets the new key open the earlier ones may never come. */
static void ask_for_backup_with_new_key(ServerBackup *backup) {
    BackupStatus *status = &backup->status;

    if (status->every_ns || !status->last_success_ns || status->last_error.len)
        return;
    buf_append_lit(&status->last_error, "the backups may open only with the previous store key. "
                                        "Keep that key until `holdwater backup --cluster` has run");
    if (backup_status_save(status, backup->server->store_dir) != OK)
        LOG_WARNING("a restart forgets that a backup with the new key is due", "%s", "");
}

static void leave_behind(ServerBackup *backup, BackupThread **thread) {
    if (!*thread)
        return;
    backup_thread_stop(*thread);
    vec_push(&backup->stopped, ((Stopped){*thread, hash_of_target(backup)}));
    *thread = NULL;
}

void server_configure_backup(Server *server) {
    const BackupBlock *block = &server->options->backup;
    ServerBackup *backup = server->backup;
    BackupStatus *status = &backup->status;
    Buf target = {0};

    if (server->is_late_store || !server->store)
        return;
    take_outcome(backup);
    backup_thread_write_target(&target, server->options);
    const uint64_t settings =
        hash_of_settings(buf_slice(&target), block, server->options->jetstream.key_mark);
    const bool has_changed = settings != backup->settings;
    if (has_changed) {
        leave_behind(backup, &backup->running);
        leave_behind(backup, &backup->making_room);
        backup->may_free_room = may_remove_for_room(server);
        backup->free_bytes = 0;
    }
    backup->settings = settings;
    if (!slice_equal(buf_slice(&target), buf_slice(&status->target)) ||
        !slice_equal(block->endpoint, buf_slice(&status->endpoint)))
        change_target(backup, buf_slice(&target), block->endpoint);
    buf_done(&target);

    const int64_t due_before_ns = status->every_ns == block->every_ns ? backup->due_ns : INT64_MAX;
    status->every_ns = block->every_ns;
    const bool has_missed =
        status->last_error.len || !status->last_success_ns ||
        next_multiple(backup, status->last_success_ns) != next_multiple(backup, clock_wall_ns());
    /* Only a backup lets a new key open the earlier ones. */
    const bool may_have_new_key = server->options->jetstream.key_before.len > 0;
    if (may_have_new_key && has_changed)
        ask_for_backup_with_new_key(backup);
    backup->retry_s = 0;
    plan(backup, has_missed || may_have_new_key ? CATCH_UP_S : 0);
    if (status->every_ns && due_before_ns < backup->due_ns) /* no reload puts a backup off */
        backup->due_ns = due_before_ns;
    hold_log(backup);
    tick_in(backup, 0);
}

void server_stop_backup(Server *server) {
    ServerBackup *backup = server->backup;
    if (!backup)
        return;
    backup->is_closed = true;
    timer_cancel(server->main, &backup->timer);
    backup_thread_stop(backup->running);
    backup_thread_stop(backup->making_room);
}

void server_end_backup(Server *server) {
    ServerBackup *backup = server->backup;
    if (!backup)
        return;
    leave_behind(backup, &backup->running);
    leave_behind(backup, &backup->making_room);
    for (size_t i = 0; i < backup->stopped.len; i++)
        if (!backup_thread_free(backup->stopped.at[i].thread))
            LOG_WARNING("the server ends without waiting for a backup whose target does not answer",
                        "%s", "");
    (void)backup_thread_free(backup->last);
    vec_done(&backup->stopped);
    backup_status_done(&backup->status);
    buf_done(&backup->shared);
    buf_done(&backup->members);
    buf_done(&backup->left_out);
    mem_free(backup);
    server->backup = NULL;
}

/* ---- pages ---- */

static void write_head(Buf *out, const ServerBackup *backup) {
    buf_append_char(out, '{');
    json_add_bool(out, "running", is_busy(backup));
    backup_status_write_json(out, &backup->status);
}

void server_write_backup(void *cookie, Buf *out) {
    write_head(out, ((const Server *)cookie)->backup);
    buf_append_char(out, '}');
}

static void backupz_page(Page *page, void *cookie) {
    const ServerBackup *backup = cookie;
    const BackupOutcome *outcome = backup->last ? backup_thread_outcome(backup->last) : NULL;
    Buf *out = &page->body;

    write_head(out, backup);
    if (backup->status.target.len)
        json_add_u64(out, "unsent_log_bytes", log_held_bytes(log_of(backup->server)));
    json_add_bool(out, "requested", backup->runs < backup->requested_run);
    if (outcome && backup->runs >= backup->requested_run) {
        json_add_text_unless_empty(out, "previous_target", buf_slice(&outcome->previous_target));
        json_add_u64(out, "exit_code", (uint64_t)outcome->code);
        json_add_name(out, "report");
        buf_append(out, slice_trim(buf_slice(&outcome->report)));
    }
    buf_append_char(out, '}');
    page_finish(page);
}

/* A backup that is running may lack what was written before the request, so another follows. */
static void backup_page(Page *page, void *cookie) {
    ServerBackup *backup = cookie;
    const Server *server = backup->server;

    if (!server->is_ready || server->is_late_store || !server->store) {
        page_fail(page, 500, "JetStream does not run on this server");
    } else if (!backup->status.target.len) {
        page_fail(page, 500,
                  "the configuration has no backup block and no backup_dir: add one and reload");
    } else {
        backup->requested_run = backup->runs + (backup->running ? 2 : 1);
        tick_in(backup, 0);
        backupz_page(page, backup);
    }
}

void server_open_backup(Server *server) {
    ServerBackup *backup = server->backup = mem_zalloc(sizeof *backup);

    backup->server = server;
    backup->visit = (Gather){.visit = visit_catalog, .finish = on_visited};
    timer_init(&backup->timer, on_tick);
    server->varz.backup = &backup->status;
    services_add_action(server->services, LIT("/backup"), backup_page, backup);
    services_add_action(server->services, LIT("/backupz"), backupz_page, backup);
}
