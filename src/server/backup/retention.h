/* Retention: removes expired manifests, and then the chunks that no backup needs.
 *
 * A backup expires when later ones span keep_ns. Only those count whose state is as valuable as
 * its own, so an empty or damaged store displaces no good backup. The time between two backups
 * counts up to a limit, so that neither an outage nor a jump of the clock expires many.
 *
 * Nor do the backups of a later origin count: its server began without the earlier one's data. An
 * origin that is restored keeps its rank, and so displaces the one in between. */
#pragma once

#include "server/backup/repository.h"

typedef struct RetentionRule {
    int64_t keep_ns, every_ns; /* as in BackupJob */
} RetentionRule;

/* Adds those that have not expired, in their order. */
void retention_choose(const BackupNames *backups, RetentionRule rule, BackupNames *out_kept);

/* The last backup with data of an origin before that of the newest backup. NULL: there is none. */
const BackupName *retention_find_earlier_origin(const BackupNames *backups);

/* own: the series that the caller writes. Removes nothing unless it could read all that it needs.
 * Writes INDEX. */
MUST_CHECK Status retention_run(Repository *repository, Series own, RetentionRule rule,
                                uint64_t *out_removed);
