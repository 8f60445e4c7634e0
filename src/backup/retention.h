/* Retention: removes the expired manifests of one history, and then the chunks that no backup
 * needs.
 *
 * A backup expires when later ones span keep_ns. Only those count whose state is as valuable as
 * its own, so an empty or damaged store displaces no good backup. The time between two backups
 * counts up to a limit, so that neither an outage nor a jump of the clock expires many. */
#pragma once

#include "backup/repository.h"

typedef struct RetentionRule {
    int64_t keep_ns, every_ns; /* as in BackupJob */
} RetentionRule;

/* Adds those that have not expired, in their order. */
void retention_choose(const BackupNames *backups, RetentionRule rule, BackupNames *out_kept);

typedef struct RetentionRequest {
    Repository *repository; /* listed */
    uint64_t history;       /* its key */
    Series own;             /* that the caller writes */
    RetentionRule rule;
    const ChunkSet *own_chunks; /* NULL: not listed yet */
    const BackupNames *lost;    /* these stay in the indexes until they would have expired */
} RetentionRequest;

/* Removes nothing unless it could read all that it needs. Writes the indexes. */
MUST_CHECK Status retention_run(const RetentionRequest *request, uint64_t *out_removed);

typedef struct RetentionGoal {
    uint64_t bytes;     /* to free */
    uint64_t bytes_min; /* if all that may go frees less, nothing goes */
} RetentionGoal;
typedef struct RetentionGain {
    uint64_t backups, bytes;
} RetentionGain;
/* Removes the fewest of the oldest backups that reach the goal, or else all that may go. These
 * stay: the newest that has all its files, the newest of the caller's series, and each that no
 * later one equals in state. Sets *out_gain, also after a failure. */
MUST_CHECK Status retention_make_room(const RetentionRequest *request, RetentionGoal goal,
                                      RetentionGain *out_gain);
/* Removes the chunks that failed backups of the caller's series have sent since its newest. */
MUST_CHECK Status retention_remove_unfinished(const RetentionRequest *request);

/* Removes all that the history owns in a listed repository. */
MUST_CHECK Status retention_remove_history(Repository *repository, uint64_t history,
                                           uint64_t *out_removed);
