/* Whether the backups have data that this server or cluster began without, as after the loss of all
 * stores. */
#pragma once

#include "backup/backup_job.h"
#include "backup/repository.h"

/* The last backup with data of another cluster or store, before that origin had any; or NULL. */
const BackupName *earlier_data_find(const BackupNames *all, uint64_t origin);
/* Appends the finding, and what to do. */
void earlier_data_write(Buf *out, const BackupName *earlier);

/* Looks at the backups of all members, or at plain_target if the job has no target. It blocks, and
 * writes nothing. Appends to out_why unless it is sure that there is no such data. */
void earlier_data_search(const BackupJob *job, const char *plain_target, Buf *out_why);
