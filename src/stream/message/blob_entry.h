/* BlobEntry: a RECORD_BLOB that is packed (RECORD_BLOB_PACKED): its payload is one LZ4 block of
 * what was published, its headers say how long that is and what it sums up to (record.h). The id
 * stays that of the plain bytes. Made when a blob is moved for a stream with compression; whoever
 * reads a blob gets plain bytes, whichever stream brought it. */
#pragma once

#include "base/buf.h"
#include "base/shared.h"
#include "store/format/record.h"

/* A packed entry must save so many eighths of the plain one. */
enum { BLOB_SAVED_EIGHTHS = 1 };

/* Zero-initialised is empty. */
typedef struct BlobPacker {
    char head[RECORD_BLOB_HEAD_BYTES];
    Buf block;
} BlobPacker;

/* The packed form of a blob that is not; *out_draft, but for its group and time, borrows from
 * packer. False: it would save too little. Any thread; a second takes 500 MB and more. */
bool blob_packer_make(BlobPacker *packer, const Record *plain, Record *out_draft);
void blob_packer_done(BlobPacker *packer);

/* The payload of a packed one, as it was published, in memory of its own. ERR_CORRUPT: what stands
 * there is not what was written. ERR_MEMORY. */
MUST_CHECK Status blob_unpack(const Record *entry, Shared **out_payload);
