/* RestoreChoice: the point in time and the backups that one server is restored from. It depends
 * only on the names of the manifests, so all hosts of a cluster come to the same point. No I/O. */
#pragma once

#include "backup/histories.h"

typedef struct RestoreWish {
    bool has_time;
    int64_t time_ns;
    bool is_alone;    /* the other servers do not matter */
    uint64_t history; /* its key; 0: the one that has not ended */
    /* Not 0: of several histories, take the only one that is alive then. A store's restore must
     * not, since all hosts have to choose alike, and a rehearsal may have outlived production. */
    int64_t now_ns;
} RestoreWish;

typedef struct RestoreChoice {
    KnownHistory history;
    bool has_other_histories;
    bool is_time_given; /* or the history */
    int64_t time_ns;
    bool is_latest; /* no later point is to be had */
    bool is_shared; /* with the other members of a cluster */
    /* The last backup before that time and the first from it on. One of them may be NULL. */
    const BackupName *before, *after;
    size_t passed_over; /* later backups of an empty or just restored store */
} RestoreChoice;

/* The cluster or single store whose data that server had last. It must have a backup. */
uint64_t restore_origin(const Repository *own);

/* own is one of all. ERR_NOT_FOUND: it has no backup. ERR_EXISTS: the operator must choose between
 * two histories. out_error says so. */
MUST_CHECK Status restore_choose(const Repositories *all, const Repository *own, RestoreWish wish,
                                 Buf *out_error, RestoreChoice *out_choice);
