#include "backup/restore_choice.h"

#include <inttypes.h>

#include "base/sort.h"
#include "io/clock.h"

/* Backups of two servers that are further apart do not belong to the same round. */
static const int64_t ROUND_NS_MAX = 60ll * NS_PER_S;
/* For a point that a majority reach, the newest server gives up so many backups at most. */
enum { GIVEN_UP_MAX = 2 };

/* Backups of one server, by number. */
typedef VEC(const BackupName *) Backups;

static Backups backups_of(const Repository *repository, const Lineage *lineage,
                          bool with_restoring) {
    Backups backups = {0};
    for (size_t i = 0; i < repository->backups.len; i++) {
        const BackupName *backup = &repository->backups.at[i];
        if (lineage_has(lineage, backup) && (with_restoring || backup->state != BACKUP_RESTORING))
            vec_push(&backups, backup);
    }
    return backups;
}

static int64_t end_of(const Backups *backups) {
    return backups->at[backups->len - 1]->time_ns;
}

static int compare_ends(const void *a, const void *b) {
    return (end_of(a) < end_of(b)) - (end_of(a) > end_of(b));
}

static bool is_in_last_round(const Backups *backups, int64_t time_ns) {
    const int64_t lead_ns = end_of(backups) - time_ns;
    return lead_ns <= ROUND_NS_MAX &&
           (backups->len == 1 ||
            lead_ns <= llabs(end_of(backups) - backups->at[backups->len - 2]->time_ns) / 4);
}

static bool costs_little(const Backups *newest, int64_t time_ns) {
    if (newest->len > GIVEN_UP_MAX)
        return newest->at[newest->len - GIVEN_UP_MAX - 1]->time_ns <= time_ns;
    return newest->at[0]->time_ns - time_ns <= ROUND_NS_MAX;
}

/* Begins with the newest backup of any server, and goes back for each server whose last backup is
 * of the same round, or that a majority needs. A member that was down or removed does not hold the
 * others back, nor does one that has only backups of an ancestor. 0: there is no point. */
static int64_t latest_point(const Repositories *all, const Lineage *lineage) {
    VEC(Backups) members = {0};
    for (size_t i = 0; i < all->len; i++) {
        Backups backups = backups_of(&all->at[i], lineage, false);
        if (backups.len && backup_history_key(backups.at[backups.len - 1]) == lineage->key)
            vec_push(&members, backups);
        else
            vec_done(&backups);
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

uint64_t restore_origin(const Repository *own) {
    for (size_t i = own->backups.len; i-- > 0;)
        if (own->backups.at[i].state != BACKUP_EMPTY)
            return own->backups.at[i].root;
    return own->backups.at[own->backups.len - 1].root;
}

/* A backup of another series has the same past only if it follows at once. */
static void choose_backups(const Backups *backups, RestoreChoice *choice) {
    size_t i = backups->len;
    while (i > 0 && backups->at[i - 1]->time_ns >= choice->time_ns) {
        i--;
        if (choice->is_latest && i > 0 && backups->at[i - 1]->time_ns > backups->at[i]->time_ns)
            break; /* the clock was set back here */
    }
    choice->before =
        i > 0 && backups->at[i - 1]->time_ns < choice->time_ns ? backups->at[i - 1] : NULL;
    choice->after = i < backups->len ? backups->at[i] : NULL;
    if (!choice->before || !choice->after ||
        series_equal(choice->before->series, choice->after->series))
        return;
    const int64_t delay_ns = choice->after->time_ns - choice->time_ns;
    if (delay_ns > ROUND_NS_MAX || delay_ns > choice->time_ns - choice->before->time_ns)
        choice->after = NULL;
}

static Status choose_history(const Repositories *all, const Repository *own, RestoreWish wish,
                             Buf *out_error, RestoreChoice *choice) {
    Histories histories = histories_find(all, own);
    const KnownHistory *history =
        wish.history ? histories_get(&histories, wish.history)
                     : histories_choose(all, &histories, wish.has_time ? wish.time_ns : INT64_MAX,
                                        wish.now_ns, out_error);
    const Status status = history ? OK : wish.history ? ERR_NOT_FOUND : ERR_EXISTS;
    choice->history = history ? *history : (KnownHistory){wish.history};
    choice->has_other_histories = histories.len > 1;
    vec_done(&histories);
    return status;
}

static Status choose_in_history(const Repositories *all, const Repository *own, RestoreWish wish,
                                RestoreChoice *choice) {
    Lineage lineage = lineage_find(all, choice->history.key);
    const int64_t latest_ns = latest_point(all, &lineage);
    choice->time_ns = wish.has_time ? wish.time_ns : latest_ns;
    choice->is_latest = choice->time_ns == latest_ns;
    Backups backups = backups_of(own, &lineage, !choice->is_latest || latest_ns == 0);
    if (backups.len == 0)
        backups = backups_of(own, &lineage, true);
    vec_done(&lineage.ancestors);
    if (backups.len == 0)
        return ERR_NOT_FOUND;
    const BackupName *last = backups.at[backups.len - 1];
    choice->is_shared = last->root != last->series.store && !wish.is_alone;
    if (!wish.has_time && (!choice->is_shared || latest_ns == 0))
        choice->time_ns = last->time_ns;
    while (!wish.has_time && ++last < own->backups.at + own->backups.len)
        choice->passed_over += !backup_has_data(last);
    choose_backups(&backups, choice);
    vec_done(&backups);
    return OK;
}

Status restore_choose(const Repositories *all, const Repository *own, RestoreWish wish,
                      Buf *out_error, RestoreChoice *out_choice) {
    RestoreChoice choice = {.is_time_given = wish.has_time || wish.history};
    Status status =
        own->backups.len ? choose_history(all, own, wish, out_error, &choice) : ERR_NOT_FOUND;
    if (status == OK)
        status = choose_in_history(all, own, wish, &choice);
    if (status == OK)
        *out_choice = choice;
    if (status == ERR_NOT_FOUND)
        buf_printf(out_error, "server \"%s\" has no complete backup", own->folder);
    if (status == ERR_NOT_FOUND && choice.history.key)
        buf_printf(out_error, " of history %016" PRIx64, choice.history.key);
    return status;
}
