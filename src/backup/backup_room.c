#include "backup/backup_room.h"

#include "base/arith.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/disk_in_place.h"
#include "io/thread.h"
#include "journal/space_budget.h"

enum {
    MIB = 1024 * 1024,
    /* Backups before the newest may take this share of the room of a store and its backups. */
    OLDER_SHARE = 4,
    /* This share of the log stays free for its growth. So the default max_file_store, three
     * quarters of the store and the free space, is above what the store has. */
    GROWTH_SHARE = 3,
    /* This share of what backups can have of another volume stays free, and at most the second
     * share. */
    SLACK_SHARE = 10,
    SLACK_SHARE_MAX = 4,
    /* Old backups stay if all of them would free less than this part of what is wanted. */
    WORTHWHILE_SHARE = 8,
    /* On another volume, for the manifest and the indexes. */
    LAST_BYTES = MIB / 4,
    /* Some file systems free space in the background, ZFS within 5 s. */
    FREEING_MS_MAX = 6000,
    FREEING_POLL_MS = 20,
    /* Without a schedule, a server counts as making backups for so long. */
    ACTIVE_S = 24 * 3600,
};

/* With less, the log gives up its spares and cleans without pauses. The forecast (forecast.h) is
 * only known to the running store, and is about as large as the files that it would replace. */
static uint64_t needed_by_store(uint64_t log_bytes, uint64_t state_bytes, uint64_t free_bytes) {
    const SpaceBudget budget = space_budget(
        &(SpaceFacts){.capacity = log_bytes + free_bytes, .used = log_bytes, .live = log_bytes});
    return budget.tight + budget.spare_free + state_bytes;
}

uint64_t backup_room_wanted(uint64_t log_bytes, uint64_t state_bytes, uint64_t free_bytes) {
    return needed_by_store(log_bytes, state_bytes, free_bytes) + log_bytes / GROWTH_SHARE;
}

/* ---- measuring ---- */

static Target *target_of(const BackupRoom *room) {
    return room->retention.repository->target;
}

static void measure_store(BackupRoom *room) {
    room->log_bytes = shared_space_log_bytes(room->store_dir);
    room->state_bytes = shared_space_state_bytes(room->store_dir);
}

static void measure_space(BackupRoom *room) {
    const char *name = target_name(target_of(room));

    measure_store(room);
    if (!target_is_s3(slice_of_text(name)))
        room->space = shared_space_measure(room->store_dir, name);
}

uint64_t backup_room_needed(const char *store_dir) {
    uint64_t free_bytes;

    return disk_free_bytes(store_dir, &free_bytes, &(uint64_t){0}) == OK
               ? needed_by_store(shared_space_log_bytes(store_dir),
                                 shared_space_state_bytes(store_dir), free_bytes)
               : 0;
}

void backup_room_init(BackupRoom *room, const RetentionRequest *retention, const char *store_dir) {
    *room = (BackupRoom){*retention, store_dir};
    measure_space(room);
}

/* False: the target is a bucket, or a folder that the first write has yet to make. */
static bool measure_free(const BackupRoom *room, uint64_t *out_bytes) {
    const char *name = target_name(target_of(room));
    return !target_is_s3(slice_of_text(name)) &&
           disk_free_bytes(name, out_bytes, &(uint64_t){0}) == OK;
}

bool backup_room_is_the_stores(const BackupRoom *room) {
    return room->space.is_shared;
}

uint64_t backup_room_lacked_by_store(const BackupRoom *room) {
    uint64_t free_bytes;
    if (!backup_room_is_the_stores(room) || !measure_free(room, &free_bytes))
        return 0;
    return minus_or_zero(backup_room_wanted(room->log_bytes, room->state_bytes, free_bytes),
                         free_bytes);
}

/* Why backups stay that could make room. */
static const char *further_remedy(const BackupRoom *room) {
    const BackupNames *all = &room->retention.repository->backups;

    if (room->retention.rule.keep_ns == 0)
        return ", or let backups expire (\"keep\")";
    for (size_t i = 0; i < all->len; i++)
        if (all->at[i].owner != room->retention.history &&
            !series_equal(all->at[i].series, room->retention.own))
            return ", or remove an earlier history, which `holdwater backup --list` shows";
    return "";
}

/* The store's free space is watched whatever the target's volume is. */
Status backup_room_check(BackupRoom *room, uint64_t written, uint64_t bytes) {
    const char *name = target_name(target_of(room));
    uint64_t free_bytes, of_store;

    if (!measure_free(room, &free_bytes))
        return OK;
    if (disk_free_bytes(room->store_dir, &of_store, &(uint64_t){0}) == OK) {
        const uint64_t left = minus_or_zero(of_store, bytes);
        room->has_met_store = left < needed_by_store(room->log_bytes, room->state_bytes, left) &&
                              shared_space_is_taken(&room->space, written);
        if (room->has_met_store)
            return target_fail(target_of(room), ERR_FULL,
                               "%s shares its free space with the store, and with this backup at "
                               "most %llu MiB is left for the store. Back up to another disk, or "
                               "enlarge this one%s",
                               name, (unsigned long long)(left / MIB), further_remedy(room));
    }
    if (minus_or_zero(free_bytes, bytes) >= LAST_BYTES)
        return OK;
    return target_fail(target_of(room), ERR_FULL, "%s has no room for this backup. Enlarge it%s",
                       name, further_remedy(room));
}

/* ---- removing ---- */

/* Else the same lack would remove more backups. Another writer may take the space at once, so any
 * large change ends the wait. */
static void await_freed_space(const BackupRoom *room, uint64_t before, uint64_t freed) {
    uint64_t now;

    disk_refresh_free_bytes(target_name(target_of(room)));
    for (int ms = 0; ms < FREEING_MS_MAX && freed >= MIB; ms += FREEING_POLL_MS) {
        if (!measure_free(room, &now) || most(now, before) - least(now, before) >= freed / 4 ||
            target_check_stop(target_of(room)) != OK)
            return;
        thread_sleep((uint64_t)FREEING_POLL_MS * NS_PER_MS);
    }
}

static Status remove_oldest(BackupRoom *room, RetentionGoal goal) {
    RetentionGain gain = {0};
    uint64_t before;

    if (goal.bytes == 0 || room->retention.rule.keep_ns == 0 || !measure_free(room, &before))
        return OK;
    Status status = repository_list(room->retention.repository);
    if (status == OK)
        status = retention_make_room(&room->retention, goal, &gain);
    room->removed += gain.backups;
    if (gain.backups == 0)
        return status;
    await_freed_space(room, before, gain.bytes);
    return status == OK ? repository_list(room->retention.repository) : status;
}

static Status remove_if_worthwhile(BackupRoom *room, uint64_t bytes) {
    return remove_oldest(room, (RetentionGoal){bytes, .bytes_min = bytes / WORTHWHILE_SHARE});
}

static Status remove_unfinished(BackupRoom *room) {
    if (!backup_room_is_the_stores(room) && !room->has_met_store)
        return OK;
    const Status status = retention_remove_unfinished(&room->retention);
    disk_refresh_free_bytes(room->store_dir);
    return status;
}

/* Nobody knows what the rest of the backup takes, and each retry reads the store again. So each
 * frees twice as much as the one before. Another writer may have caused what only looks like shared
 * space, so that removes no old backup. */
Status backup_room_make(BackupRoom *room, uint64_t bytes_written) {
    Target *target = target_of(room);
    const uint64_t before = room->removed;
    Buf why = {0};

    buf_append(&why, slice_of_text(target_error(target)));
    measure_space(room);
    room->retry_bytes = most(2 * room->retry_bytes, most(bytes_written / 4, MIB));
    const RetentionGoal goal = {room->retry_bytes + backup_room_lacked_by_store(room)};
    Status status =
        room->has_met_store && !backup_room_is_the_stores(room) ? OK : remove_oldest(room, goal);
    if (room->removed > before) { /* another server may have taken the room for the indexes */
        measure_space(room);
        status = repository_list(room->retention.repository);
    } else {
        if (status != OK)
            buf_printf(&why, ". Old backups were not removed: %s", target_error(target));
        if (remove_unfinished(room) != OK)
            buf_printf(&why, ". Its files were not removed: %s", target_error(target));
        status = target_fail(target, ERR_FULL, "%s", buf_text(&why));
    }
    buf_done(&why);
    return status;
}

static Status remove_for_store(BackupRoom *room) {
    return remove_if_worthwhile(room, backup_room_lacked_by_store(room));
}

Status backup_room_give_to_store(BackupRoom *room) {
    const Status status = remove_unfinished(room);
    return status == OK ? remove_for_store(room) : status;
}

/* ---- the share ---- */

typedef struct Sharers {
    uint64_t count;  /* of the servers that back up to the folder, this one included */
    bool has_oldest; /* of their backups, this one has the oldest */
} Sharers;

static int64_t oldest_ns_of(const BackupNames *backups) {
    size_t i = 0;
    while (backups->at[i].owner != backups->at[backups->len - 1].owner)
        i++;
    return backups->at[i].time_ns;
}

static Sharers find_sharers(const BackupRoom *room) {
    const Repository *own = room->retention.repository;
    const int64_t every_ns = room->retention.rule.every_ns, now_ns = clock_wall_ns();
    const int64_t half_ns = every_ns ? every_ns : (int64_t)ACTIVE_S * NS_PER_S / 2;
    Sharers sharers = {1, true};
    Repositories all = {0};

    const Status status = own->backups.len ? repositories_list(own->target, &all) : ERR_NOT_FOUND;
    for (size_t i = 0; status == OK && i < all.len; i++) {
        const BackupNames *other = &all.at[i].backups;
        if (strcmp(all.at[i].folder, own->folder) == 0 || other->len == 0 ||
            (now_ns - other->at[other->len - 1].time_ns) / 2 > half_ns)
            continue;
        sharers.count++;
        sharers.has_oldest &= oldest_ns_of(&own->backups) <= oldest_ns_of(other);
    }
    repositories_done(&all);
    return sharers;
}

/* A server removes only its own backups. The one with the oldest makes room for all, so they reach
 * back about equally far, and a server that has none to remove finds room. */
static uint64_t lacked_by_folder(const BackupRoom *room, BackupSizes sizes, uint64_t free_bytes) {
    if (free_bytes >= sizes.all)
        return 0;
    const Sharers sharers = find_sharers(room);
    const uint64_t capacity = free_bytes + sharers.count * sizes.all;
    const uint64_t round = sharers.count > 1 ? sharers.count * sizes.written : 0;
    const uint64_t slack = most(capacity / SLACK_SHARE, least(round, capacity / SLACK_SHARE_MAX));
    return sharers.has_oldest ? minus_or_zero(slack, free_bytes) : 0;
}

Status backup_room_keep_share(BackupRoom *room, BackupSizes sizes) {
    uint64_t free_bytes;

    if (room->retention.rule.keep_ns == 0 || !measure_free(room, &free_bytes))
        return OK;
    if (!backup_room_is_the_stores(room))
        return remove_if_worthwhile(room, lacked_by_folder(room, sizes, free_bytes));
    measure_store(room);
    const uint64_t share = (free_bytes + room->log_bytes + sizes.all) / OLDER_SHARE;
    const uint64_t excess = minus_or_zero(sizes.all, sizes.newest + share);
    const Status status = remove_oldest(room, (RetentionGoal){excess});
    return status == OK ? remove_for_store(room) : status;
}
