/* With only absent keys to put back, a key that has another value now may have been overwritten, or
 * removed and written anew. Only the second kind has lost what the restore is to bring back. */
#pragma once

#include "admin/restore/key_changes.h"

/* Keeps those of changes->rewritten that were removed, as refused puts among changes->differing,
 * and counts the others as the same. found: what the backups' logs show since the time of the
 * copy (command/removal/removed_keys.h). Where those leave a doubt, all are kept. */
void lost_keys_find(KeyChanges *changes, const json_t *found);
