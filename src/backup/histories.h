/* Histories: which histories (history_file.h) have backups in a target, which of them are alive,
 * and which one a restore follows. No I/O. */
#pragma once

#include "backup/liveness.h"

/* A history with the backups that it owns. */
typedef struct KnownHistory {
    uint64_t key;             /* BackupName.owner */
    const BackupName *newest; /* borrowed */
    int64_t first_ns;         /* of its first backup with data; 0: it has none */
    int64_t began_ns;         /* of a first history: at the latest */
    int64_t oldest_ns;        /* of its backups, with data or without */
} KnownHistory;
typedef VEC(KnownHistory) Histories;

/* Those of the clusters and stores that `own` has backups of; NULL: all. The oldest first. */
Histories histories_find(const Repositories *all, const Repository *own);
/* NULL: there is none. */
const KnownHistory *histories_get(const Histories *histories, uint64_t key);
/* That of its liveliest server whose store has not been replaced. LIVENESS_OVERDUE: it has ended.
 * Without a schedule, another history's later backup ends it, unless that may be a rehearsal. */
Liveness history_liveness(const Repositories *all, const Histories *histories,
                          const KnownHistory *history, int64_t now_ns);
/* Whether another has made a backup since its last. One that still waits for its cluster has
 * replaced nothing. */
bool history_is_outlived(const Histories *histories, const KnownHistory *history);
/* The one that no later one had replaced by time_ns. Of several, the only one that is alive at
 * now_ns, unless that is 0. NULL: there are several, and out_error asks which. */
const KnownHistory *histories_choose(const Repositories *all, const Histories *histories,
                                     int64_t time_ns, int64_t now_ns, Buf *out_error);
/* Its key, how it began and its last backup, without a line end. */
void known_history_write(Buf *out, const KnownHistory *history);

/* Lineage: a history, and each of its ancestors up to the time when the next began. */
typedef struct Ancestor {
    uint64_t key;
    int64_t until_ns;
} Ancestor;
typedef struct Lineage {
    uint64_t key;
    VEC(Ancestor) ancestors; /* the caller frees it */
} Lineage;
Lineage lineage_find(const Repositories *all, uint64_t key);
bool lineage_has(const Lineage *lineage, const BackupName *backup);
