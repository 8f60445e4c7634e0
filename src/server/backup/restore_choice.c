#include "server/backup/restore_choice.h"

#include "base/assert.h"
#include "base/sort.h"
#include "io/clock.h"
#include "proto/timefmt.h"

/* Backups of two servers that are further apart do not belong to the same round. */
static const int64_t ROUND_NS_MAX = 60ll * NS_PER_S;
/* For a point that a majority reach, the newest server gives up so many backups at most. */
enum { GIVEN_UP_MAX = 2 };

/* Backups of one server, by number. */
typedef VEC(const BackupName *) History;

static History history_of(const Repository *repository, uint64_t origin, bool with_restoring) {
    const BackupName *backups = repository->backups.at;
    History history = {0};
    bool belongs = false;
    for (size_t i = 0; i < repository->backups.len; i++) {
        if (i == 0 || backups[i].series.store != backups[i - 1].series.store)
            belongs = backups_origin_of(&repository->backups, backups[i].series.store) == origin;
        if (belongs && (with_restoring || backups[i].state != BACKUP_RESTORING))
            vec_push(&history, &backups[i]);
    }
    return history;
}

static int64_t end_of(const History *history) {
    return history->at[history->len - 1]->time_ns;
}

static int compare_ends(const void *a, const void *b) {
    return (end_of(a) < end_of(b)) - (end_of(a) > end_of(b));
}

static bool is_in_last_round(const History *history, int64_t time_ns) {
    const int64_t lead_ns = end_of(history) - time_ns;
    return lead_ns <= ROUND_NS_MAX &&
           (history->len == 1 ||
            lead_ns <= llabs(end_of(history) - history->at[history->len - 2]->time_ns) / 4);
}

static bool costs_little(const History *newest, int64_t time_ns) {
    if (newest->len > GIVEN_UP_MAX)
        return newest->at[newest->len - GIVEN_UP_MAX - 1]->time_ns <= time_ns;
    return newest->at[0]->time_ns - time_ns <= ROUND_NS_MAX;
}

/* Begins with the newest backup of any server, and goes back for each server whose last backup is
 * of the same round, or that a majority needs. A member that was down or removed does not hold the
 * others back. 0: there is no point. */
static int64_t latest_point(const Repositories *all, uint64_t origin) {
    VEC(History) members = {0};
    for (size_t i = 0; i < all->len; i++) {
        const History history = history_of(&all->at[i], origin, false);
        if (history.len)
            vec_push(&members, history);
    }
    sort_vec(&members, compare_ends);
    size_t count = 1;
    for (; count < members.len; count++) {
        const int64_t end_ns = end_of(&members.at[count]);
        if (!is_in_last_round(&members.at[count - 1], end_ns) &&
            !(2 * count <= members.len && costs_little(&members.at[0], end_ns)))
            break;
    }
    const int64_t point_ns = members.len ? end_of(&members.at[count - 1]) : 0;
    for (size_t i = 0; i < members.len; i++)
        vec_done(&members.at[i]);
    vec_done(&members);
    return point_ns;
}

/* Of the backups that have data, the last one up to time_ns, or else the first. NULL: none has. */
static const BackupName *find_with_data(const Repository *repository, int64_t time_ns) {
    const BackupName *found = NULL;
    for (size_t i = 0; i < repository->backups.len; i++) {
        const BackupName *backup = &repository->backups.at[i];
        if (backup->state != BACKUP_EMPTY && (!found || backup->time_ns <= time_ns))
            found = backup;
    }
    return found;
}

/* Whose data the server had at that time. Another member may have made its backup a bit earlier. */
static uint64_t origin_at(const Repositories *all, const Repository *own, int64_t time_ns) {
    const BackupName *best = find_with_data(own, time_ns);
    if (!best)
        return own->backups.at[own->backups.len - 1].origin;
    uint64_t origin = backups_origin_of(&own->backups, best->series.store);
    for (size_t i = 0; i < all->len; i++) {
        const BackupName *other = find_with_data(&all->at[i], time_ns);
        if (!other || other->time_ns <= best->time_ns || other->time_ns > time_ns)
            continue;
        History shared = history_of(own, other->origin, true);
        if (shared.len) {
            best = other;
            origin = other->origin;
        }
        vec_done(&shared);
    }
    return origin;
}

uint64_t restore_origin(const Repositories *all, const Repository *own) {
    return origin_at(all, own, INT64_MAX);
}

/* A backup of another series has the same past only if it follows at once. */
static void choose_backups(const History *history, RestoreChoice *choice) {
    size_t i = history->len;
    while (i > 0 && history->at[i - 1]->time_ns >= choice->time_ns) {
        i--;
        if (choice->is_latest && i > 0 && history->at[i - 1]->time_ns > history->at[i]->time_ns)
            break; /* the clock was set back here */
    }
    choice->before =
        i > 0 && history->at[i - 1]->time_ns < choice->time_ns ? history->at[i - 1] : NULL;
    choice->after = i < history->len ? history->at[i] : NULL;
    if (!choice->before || !choice->after ||
        series_equal(choice->before->series, choice->after->series))
        return;
    const int64_t delay_ns = choice->after->time_ns - choice->time_ns;
    if (delay_ns > ROUND_NS_MAX || delay_ns > choice->time_ns - choice->before->time_ns)
        choice->after = NULL;
}

static Status refuse_to_guess(const Repositories *all, uint64_t older, uint64_t newer, Buf *out) {
    buf_append_lit(out, "the server began again with an empty store, and there are backups from "
                        "before and after that. For the data from before, add --at ");
    time_write(out, latest_point(all, older));
    buf_append_lit(out, " on all servers; for the newest, --at ");
    time_write(out, latest_point(all, newer));
    buf_append_lit(out, " (`holdwater backup --list` shows all)");
    return ERR_EXISTS;
}

Status restore_choose(const Repositories *all, const Repository *own, RestoreWish wish,
                      Buf *out_error, RestoreChoice *out_choice) {
    if (own->backups.len == 0) {
        buf_printf(out_error, "server \"%s\" has no complete backup", own->folder);
        return ERR_NOT_FOUND;
    }
    const uint64_t origin = origin_at(all, own, wish.has_time ? wish.time_ns : INT64_MAX);
    if (!wish.has_time && origin != origin_at(all, own, 0))
        return refuse_to_guess(all, origin_at(all, own, 0), origin, out_error);
    const int64_t latest_ns = latest_point(all, origin);
    RestoreChoice choice = {wish.has_time ? wish.time_ns : latest_ns};
    choice.is_latest = choice.time_ns == latest_ns;
    History history = history_of(own, origin, !choice.is_latest);
    if (history.len == 0)
        history = history_of(own, origin, true);
    ASSERT(history.len > 0);
    const BackupName *last = history.at[history.len - 1];
    choice.is_shared = origin != last->series.store && !wish.is_alone;
    if (!wish.has_time && (!choice.is_shared || latest_ns == 0))
        choice.time_ns = last->time_ns;
    if (!wish.has_time)
        choice.passed_over = (size_t)(own->backups.at + own->backups.len - 1 - last);
    choose_backups(&history, &choice);
    vec_done(&history);
    *out_choice = choice;
    return OK;
}
