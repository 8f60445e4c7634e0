#include "backup/histories.h"

#include <inttypes.h>

#include "base/sort.h"
#include "io/clock.h"
#include "proto/timefmt.h"

/* A history on other hosts may be a rehearsal until it has made backups for so long. */
static const int64_t REHEARSAL_NS_MAX = 7ll * 24 * 3600 * NS_PER_S;

static int compare_beginnings(const void *a, const void *b) {
    return compare_u64(&((const KnownHistory *)a)->began_ns, &((const KnownHistory *)b)->began_ns);
}

/* Its first backups may have expired, but it is older than its children. */
static int64_t find_beginning(const Histories *histories, const KnownHistory *history) {
    int64_t began_ns =
        history->newest->history.id ? (int64_t)history->newest->history.id : history->first_ns;
    for (size_t i = 0; i < histories->len; i++) {
        const BackupName *child = histories->at[i].newest;
        if (child->history.id && backup_parent_key(child) == history->key &&
            (int64_t)child->history.id <= began_ns)
            began_ns = (int64_t)child->history.id - 1;
    }
    return began_ns;
}

static size_t index_of(const Histories *histories, uint64_t key) {
    size_t i = 0;
    while (i < histories->len && histories->at[i].key != key)
        i++;
    return i;
}

const KnownHistory *histories_get(const Histories *histories, uint64_t key) {
    const size_t i = index_of(histories, key);
    return i < histories->len ? &histories->at[i] : NULL;
}

static bool is_newer(const BackupName *a, const BackupName *b) {
    return a->history.id != b->history.id ? a->history.id > b->history.id : a->time_ns > b->time_ns;
}

static void add_backup(Histories *histories, const BackupName *backup) {
    const size_t i = index_of(histories, backup->owner);
    if (i == histories->len)
        vec_push(histories, ((KnownHistory){backup->owner, backup, .oldest_ns = backup->time_ns}));
    KnownHistory *history = &histories->at[i];
    if (is_newer(backup, history->newest))
        history->newest = backup;
    if (backup->time_ns < history->oldest_ns)
        history->oldest_ns = backup->time_ns;
    if (backup_has_data(backup) && (!history->first_ns || backup->time_ns < history->first_ns))
        history->first_ns = backup->time_ns;
}

static bool is_related(const Repository *own, const KnownHistory *history) {
    for (size_t i = 0; i < own->backups.len; i++)
        if (own->backups.at[i].root == history->newest->root ||
            own->backups.at[i].owner == history->key)
            return true;
    return false;
}

Histories histories_find(const Repositories *all, const Repository *own) {
    Histories histories = {0};
    for (size_t i = 0; i < all->len; i++)
        for (size_t k = 0; k < all->at[i].backups.len; k++)
            add_backup(&histories, &all->at[i].backups.at[k]);
    for (size_t i = histories.len; own && i-- > 0;)
        if (!is_related(own, &histories.at[i]))
            vec_remove_unordered(&histories, i);
    for (size_t i = 0; i < histories.len; i++)
        histories.at[i].began_ns = find_beginning(&histories, &histories.at[i]);
    sort_vec(&histories, compare_beginnings);
    return histories;
}

void known_history_write(Buf *out, const KnownHistory *history) {
    const BackupName *newest = history->newest;
    buf_printf(out, "%016" PRIx64 " (", history->key);
    if (newest->history.id) {
        buf_printf(out, "%s of %016" PRIx64 " at ", history_cause_name(newest->history.cause),
                   backup_parent_key(newest));
        time_write(out, history->began_ns / NS_PER_S * NS_PER_S);
    } else {
        buf_append_lit(out, "never restored");
    }
    buf_append_lit(out, ", last backup at ");
    time_write(out, newest->time_ns / NS_PER_S * NS_PER_S);
    buf_append_char(out, ')');
}

/* ---- the choice ---- */

/* Stores that have lived through a rescue bring their earlier backups along. */
static bool had_data(const KnownHistory *history, int64_t time_ns) {
    return history->first_ns && (history->first_ns <= time_ns || history->began_ns <= time_ns);
}

/* A store has lived through the change, or lies where the earlier one's did. Backups without a
 * location are of releases that always followed the later history. */
static bool has_replaced_a_store(const Repositories *all, uint64_t later, uint64_t earlier) {
    for (size_t i = 0; i < all->len; i++) {
        const BackupNames *backups = &all->at[i].backups;
        const BackupName *before = repository_newest_owned(&all->at[i], earlier);
        const BackupName *after = repository_newest_owned(&all->at[i], later);
        if (before && after &&
            (!before->location || !after->location || before->location == after->location))
            return true;
        for (size_t k = 0; k < backups->len; k++)
            if (backups->at[k].owner == later && backup_history_key(&backups->at[k]) == earlier)
                return true;
    }
    return false;
}

static bool has_given_up(const KnownHistory *later, const KnownHistory *earlier) {
    return later->newest->history.cause == HISTORY_FAILOVER &&
           backup_parent_key(later->newest) == earlier->key;
}

/* If one parent was restored twice, the restore on the parent's hosts is the real one. */
static bool may_be_rehearsal(const Repositories *all, const KnownHistory *later,
                             const KnownHistory *earlier) {
    const uint64_t parent = backup_parent_key(later->newest);
    if (parent == backup_parent_key(earlier->newest) &&
        has_replaced_a_store(all, later->key, parent))
        return false;
    return !has_replaced_a_store(all, later->key, earlier->key) &&
           later->newest->time_ns - later->began_ns < REHEARSAL_NS_MAX;
}

/* Servers that start empty may do so by accident, so only an explicit time prefers their data. */
static bool ends(const Repositories *all, const KnownHistory *later, const KnownHistory *earlier,
                 int64_t time_ns) {
    const HistoryCause cause = later->newest->history.cause;
    if (has_given_up(later, earlier))
        return true;
    return earlier->newest->time_ns < later->began_ns &&
           (cause == HISTORY_FIRST ? time_ns != INT64_MAX : !may_be_rehearsal(all, later, earlier));
}

static bool is_candidate(const Repositories *all, const Histories *histories, size_t at,
                         int64_t time_ns) {
    for (size_t i = at + 1; i < histories->len; i++)
        if (had_data(&histories->at[i], time_ns) &&
            ends(all, &histories->at[i], &histories->at[at], time_ns))
            return false;
    return had_data(&histories->at[at], time_ns);
}

/* The first that has data, or else the one with the last backup. */
static const KnownHistory *find_nearest(const Histories *histories) {
    const KnownHistory *last = &histories->at[0];
    for (size_t i = 0; i < histories->len; i++) {
        if (histories->at[i].first_ns)
            return &histories->at[i];
        if (histories->at[i].newest->time_ns > last->newest->time_ns)
            last = &histories->at[i];
    }
    return last;
}

/* Production may be lost while a rehearsal or an accidental start with empty stores goes on. So a
 * later history wins only as a restore, and only if the others have made no backup since. */
static const KnownHistory *find_only_alive(const Repositories *all, const Histories *histories,
                                           int64_t time_ns, int64_t now_ns) {
    const KnownHistory *alive = NULL;
    int64_t ended_ns = 0; /* the last backup of the candidates before it */
    for (size_t i = 0; i < histories->len; i++) {
        const KnownHistory *history = &histories->at[i];
        if (!is_candidate(all, histories, i, time_ns))
            continue;
        const Liveness liveness = history_liveness(all, histories, history, now_ns);
        if (liveness == LIVENESS_OVERDUE) {
            ended_ns = history->newest->time_ns > ended_ns ? history->newest->time_ns : ended_ns;
            continue;
        }
        if (alive || liveness == LIVENESS_UNKNOWN || ended_ns >= history->began_ns ||
            (ended_ns && history->newest->history.cause == HISTORY_FIRST))
            return NULL;
        alive = history;
    }
    return alive;
}

const KnownHistory *histories_choose(const Repositories *all, const Histories *histories,
                                     int64_t time_ns, int64_t now_ns, Buf *out_error) {
    const KnownHistory *chosen = now_ns ? find_only_alive(all, histories, time_ns, now_ns) : NULL;
    if (chosen)
        return chosen;
    chosen = find_nearest(histories);
    Buf options = {0};
    size_t count = 0;
    for (size_t i = 0; i < histories->len; i++) {
        if (!is_candidate(all, histories, i, time_ns))
            continue;
        chosen = &histories->at[i];
        count++;
        buf_append_lit(&options, "\n  --history ");
        known_history_write(&options, chosen);
        if (count > 1 && chosen->newest->history.cause == HISTORY_FIRST)
            buf_append_lit(&options, ": it began with new stores, without the data above");
    }
    if (count > 1)
        buf_printf(out_error,
                   "the backups are of %zu histories, as after a rehearsal, a move to other "
                   "hosts or a start with empty stores. Choose one, the same on all servers:%s",
                   count, buf_text(&options));
    buf_done(&options);
    return count > 1 ? NULL : chosen;
}

/* ---- liveness ---- */

static bool has_outlived(const KnownHistory *other, const KnownHistory *history) {
    return other->newest->time_ns > history->newest->time_ns &&
           other->newest->state != BACKUP_RESTORING;
}

bool history_is_outlived(const Histories *histories, const KnownHistory *history) {
    for (size_t i = 0; i < histories->len; i++)
        if (has_outlived(&histories->at[i], history))
            return true;
    return false;
}

/* Unlike began_ns, it is also known of a history without data. */
static int64_t known_since(const KnownHistory *history) {
    return history->newest->history.id || history->first_ns ? history->began_ns
                                                            : history->oldest_ns;
}

/* Another history's store lies where that backup's did, which has made none since. */
static bool is_replaced(const Repository *repository, const Histories *histories,
                        const BackupName *last) {
    for (size_t i = 0; i < histories->len && last->location; i++) {
        const BackupName *other = repository_newest_owned(repository, histories->at[i].key);
        if (other && other != last && other->location == last->location &&
            last->time_ns < known_since(&histories->at[i]))
            return true;
    }
    return false;
}

static bool has_taken_over(const Repositories *all, const KnownHistory *other,
                           const KnownHistory *history) {
    if (!has_outlived(other, history))
        return false;
    if (known_since(other) < known_since(history) || has_given_up(other, history))
        return true;
    return history->newest->time_ns < known_since(other) &&
           (other->newest->history.cause == HISTORY_FIRST ||
            !may_be_rehearsal(all, other, history));
}

Liveness history_liveness(const Repositories *all, const Histories *histories,
                          const KnownHistory *history, int64_t now_ns) {
    Liveness liveliest = LIVENESS_OVERDUE;
    for (size_t i = 0; i < all->len; i++) {
        const BackupName *last = repository_newest_owned(&all->at[i], history->key);
        if (!last || is_replaced(&all->at[i], histories, last))
            continue;
        const Liveness liveness = liveness_of(&all->at[i], last, now_ns);
        liveliest = liveness > liveliest ? liveness : liveliest;
    }
    for (size_t i = 0; i < histories->len && liveliest == LIVENESS_UNKNOWN; i++)
        if (has_taken_over(all, &histories->at[i], history))
            return LIVENESS_OVERDUE;
    return liveliest;
}

/* ---- lineages ---- */

bool lineage_has(const Lineage *lineage, const BackupName *backup) {
    if (backup->owner == lineage->key || backup_history_key(backup) == lineage->key)
        return true;
    for (size_t i = 0; i < lineage->ancestors.len; i++)
        if (lineage->ancestors.at[i].key == backup_history_key(backup))
            return backup->time_ns < lineage->ancestors.at[i].until_ns;
    return false;
}

static void add_ancestor(Lineage *lineage, uint64_t key, uint64_t child) {
    for (size_t i = 0; i < lineage->ancestors.len; i++)
        if (lineage->ancestors.at[i].key == key)
            return;
    vec_push(&lineage->ancestors, ((Ancestor){key, (int64_t)child}));
}

/* A parent may have no backup, but a store's earlier backups show an ancestor too. */
static void add_ancestors_in(Lineage *lineage, const BackupNames *backups) {
    for (size_t i = backups->len; i-- > 0;) {
        const BackupName *backup = &backups->at[i];
        if (backup->history.id && lineage_has(lineage, backup))
            add_ancestor(lineage, backup_parent_key(backup), backup->history.id);
        if (backup->owner == lineage->key && backup_history_key(backup) != lineage->key)
            add_ancestor(lineage, backup_history_key(backup), lineage->key);
    }
}

Lineage lineage_find(const Repositories *all, uint64_t key) {
    Lineage lineage = {key};
    size_t count;
    do {
        count = lineage.ancestors.len;
        for (size_t i = 0; i < all->len; i++)
            add_ancestors_in(&lineage, &all->at[i].backups);
    } while (lineage.ancestors.len > count);
    return lineage;
}
