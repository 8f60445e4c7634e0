/* An earlier run of a backup may have copied what the store has lost since. These functions put it
 * back into the segment that the scan has read last, so that the target does not lose it too. */
#pragma once

#include "store/tool/store_scan.h"

/* The pages that the store's disk does not give, from the target's file at path. */
void backup_recall_pages(StoreScan *scan, const char *path);
/* The target's whole blocks, up to the first one whose place or number the store has given to
 * another. Raises *end to where they end. ERR_IO, ERR_MEMORY: the target cannot be read. */
MUST_CHECK Status backup_recall_blocks(StoreScan *scan, const char *target, uint64_t *end);
