/* Which members of a cluster should have backups in a target. Manifests name them, so that the loss
 * of a server's whole folder shows. A list has the names of their folders, each followed by a
 * space. */
#pragma once

#include "backup/backup_job.h"
#include "backup/repository.h"

typedef struct Catalog Catalog;
typedef struct Members Members;

/* Lists those of this server's region: another region may have another target. NULL-safe. */
void membership_write(Buf *out, const Members *members);
/* On the catalog's worker. It fills list anew, and the result borrows that. */
BackupIdentity membership_identity(const Catalog *catalog, Buf *list);
/* False for a folder in which no other member was ever seen, as each host may have its own. */
MUST_CHECK Status membership_shares_target(Repository *own, Slice members, bool *out_shares);
/* Whether newer backups of the cluster of `one` no longer name it. It is among the repositories. */
MUST_CHECK Status membership_is_removed(Repository *repositories, size_t count, Repository *one,
                                        bool *out_is);
/* Lists the servers that have no backup in these repositories, although they have a folder there,
 * their cluster's newest backup names them, or they are own_server (may be empty). */
MUST_CHECK Status membership_find_missing(Repository *repositories, size_t count, Slice own_server,
                                          Buf *out);
