/* The manifests that a repository must have, so that a loss shows. Each series has a list of its
 * own, <series>.INDEX, since two histories may write at once. Release 0.3 has one INDEX for all,
 * which still counts for a series without its own. */
#pragma once

#include "backup/repository.h"

/* Writes those of the names that are of the series. A locked bucket may keep the old index, as long
 * as that has no other name. */
MUST_CHECK Status repository_index_write(Repository *repository, Series series,
                                         const BackupNames *names);
/* Writes an empty INDEX if it is missing or corrupt. It marks the folder as a repository. */
MUST_CHECK Status repository_index_mark_folder(Repository *repository);
/* Adds the manifests that an index has and the target lacks. Backups may run meanwhile. If an index
 * is missing or corrupt, it says so after reading the others. */
MUST_CHECK Status repository_index_find_lost(Repository *repository, BackupNames *out);
