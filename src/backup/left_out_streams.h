/* The streams with `holdwater.backup: false`: from where a backup leaves them out, and which ones a
 * restore empties (store/tool/left_out.h). Blocks. */
#pragma once

#include "backup/manifest.h"

/* groups: of those streams, each a u32. A stream that the previous backup has left out keeps its
 * position. Any other is left out from the entry on that has changed its setting, so that the times
 * before that can be restored; or wholly, if the log since that backup has no such entry. previous
 * may be empty. Fails as store_scan_read does. */
MUST_CHECK Status left_out_streams_plan(StoreScan *scan, Slice groups, const Manifest *previous,
                                        LeftOuts *out_list);

/* The store in dir has just been restored from backups that have left out `lacking`. This empties
 * those of them whose position the store's log reaches, and all streams that had the setting at
 * that point. It adds them to *out_emptied, and a line for each to notes. ERR_DENIED: that needs
 * the key. */
MUST_CHECK Status left_out_streams_restore(const char *dir, Slice key, const LeftOuts *lacking,
                                           LeftOuts *out_emptied, Buf *notes);
