/* LeftOut: a stream whose messages a backup does not have
 * (docs/internals/decisions/053-streams-left-out-of-backups.md).
 *
 * All streams share the log, and the others' records must keep their positions. So a backup has
 * filler in place of that stream's records, which compresses to almost nothing. A restore removes
 * the rest of the stream, and a start then finds it as if it had just been created.
 *
 * Its blobs stay, as other streams may refer to them, and so do the changes of its config. The
 * functions that take a scan block, and need it unlocked. */
#pragma once

#include "store/tool/store_scan.h"

typedef struct LeftOut {
    uint32_t group;
    LogPosition from; /* the backup has the stream's records before it */
} LeftOut;
/* They are sorted by group. */
typedef VEC(LeftOut) LeftOuts;

/* NULL: the list lacks that group. */
const LeftOut *left_out_find(const LeftOuts *list, uint64_t group);
/* If the list has the group already, the lower position counts. */
void left_out_add(LeftOuts *list, LeftOut one);

/* Changes the blocks before `end` of the segment that was read last, in scan->bytes. A block that
 * is damaged or cannot be decrypted stays as it is. A changed block gets another checksum, and the
 * next one still names the old. ERR_MEMORY. */
MUST_CHECK Status left_out_blank_segment(StoreScan *scan, uint64_t end, const LeftOuts *list);
/* Appends to out the checkpoint `file` without the streams whose position its floor has reached.
 * Fails as checkpoint_rewrite does. */
MUST_CHECK Status left_out_strip_checkpoint(Slice file, const Cipher *cipher, const LeftOuts *list,
                                            Buf *out);
/* Removes these streams from a store that has just been restored, whatever their positions, and
 * chains its blocks anew. Reads the whole log. ERR_DENIED: key does not open the store. */
MUST_CHECK Status left_out_empty_streams(const char *dir, Slice key, const LeftOuts *list);
