/* What an operator should know of a store that was just restored. */
#pragma once

#include "catalog/store_summary.h"

/* Its number of streams, its S3 keys, which may have been revoked since, and the buckets whose
 * lifecycle rules are paused. Lines, or JSON members; nothing if the summary is locked. */
void restore_notes_write(Buf *out, const StoreSummary *summary, bool is_json);
