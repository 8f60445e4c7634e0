/* StoreScan: reads a store's directory without changing anything in it, also while a server uses
 * it: for checks and backups. What a running server has not finished writing looks like an
 * unfinished end. */
#pragma once

#include <stdint.h>

#include "base/vec.h"
#include "io/disk.h"
#include "store/format/block.h"
#include "store/format/cipher.h"
#include "store/format/record.h"
#include "store/format/super.h"
#include "store/tool/backup_mark.h"

typedef VEC(uint64_t) ScanNumbers;

typedef struct StoreScan {
    char *dir;
    Super super;
    bool is_super_half, is_super_lost; /* one copy damaged, both */
    Status mark_status; /* of reading mark. ERR_NOT_FOUND: this is no backup's target */
    BackupMark mark;
    ScanNumbers segments;    /* ascending */
    ScanNumbers checkpoints; /* ascending */
    char *bytes;             /* of the segment read last */
    uint64_t bytes_len, bytes_cap;
    uint64_t segment;
    ScanNumbers unreadable; /* offsets of its pages that the disk did not give: they are zeros */
    Cipher *cipher;         /* NULL: not unlocked */
    CipherStream *stream;   /* of the segment read last; NULL: not known */
    CipherHead cipher_head;
    char *records; /* decrypted, of one block */
    uint64_t records_cap;
    bool avoids_cache; /* the owner sets it if it reads the whole log, and each segment once */
} StoreScan;

typedef struct ScanBlock {
    BlockHead head;
    Slice body;
    bool is_body_good, are_heads_good;
} ScanBlock;

/* dir, or dir/jetstream when that is the store. ERR_NOT_FOUND: there is none; ERR_VERSION; ERR_IO.
 */
MUST_CHECK Status store_scan_open(const char *dir, StoreScan *out_scan);
void store_scan_done(StoreScan *scan);
/* With the operator's key what is encrypted can be looked into. OK, too, when nothing is encrypted.
 * ERR_DENIED: not its key. */
MUST_CHECK Status store_scan_unlock(StoreScan *scan, Slice key);
/* The records of a block of the segment read last; good until the next call. ERR_DENIED: encrypted,
 * and the scan is not unlocked; ERR_CORRUPT, ERR_MEMORY: cannot be decrypted. */
MUST_CHECK Status store_scan_records(StoreScan *scan, const ScanBlock *block, Slice *out_records);
/* The whole file. ERR_NOT_FOUND: the store has recycled it, maybe during the read. */
MUST_CHECK Status store_scan_read(StoreScan *scan, uint64_t segment);
/* Frees the bytes of the segment read last. */
void store_scan_drop_segment(StoreScan *scan);
/* The disk did not give a page of the segment read last that begins in [from, to). */
bool store_scan_has_unreadable(const StoreScan *scan, uint64_t from, uint64_t to);
/* The next block that begins at or after at, which follows previous (NULL: any); false: no more. */
bool store_scan_next(const StoreScan *scan, uint64_t at, const BlockHead *previous,
                     ScanBlock *out_block);
static inline uint64_t scan_block_end(const ScanBlock *block) {
    return block->head.offset + block_bytes(block->head.body_len);
}
/* How many blocks are missing before head; previous has the number 0 if there is none. The store
 * recycles whole segments, so after a gap in the segments only a missing first block shows. */
uint64_t scan_blocks_missing(const BlockHead *previous, const BlockHead *head);
/* The store may have recycled the segment: it lies before the floor, or SUPER was lost since. */
bool store_scan_may_be_recycled(const StoreScan *scan, uint64_t segment);
/* The segment's file has less than `bytes` now, and the store may have shortened it
 * (store/log/log_shorten.h). */
bool store_scan_is_shortened(const StoreScan *scan, uint64_t segment, uint64_t bytes);
/* The blocks of the segment read last end at `end`: sets is_found in the mark. True: a backup may
 * never have copied the rest, as the store recycled the segment first. */
bool store_scan_end_segment(StoreScan *scan, uint64_t end);

/* What a backup has seen of the log so far. */
typedef struct LogWalk {
    BlockHead previous; /* the last block; number 0: none */
    uint64_t durable;   /* the newest block that is known to have been synced */
    uint64_t last_block, damaged_blocks;
} LogWalk;
/* Where the blocks of the segment read last end; blocks that are being written are left out. */
uint64_t log_walk_segment(LogWalk *walk, StoreScan *scan, bool is_last);

/* In a target: from block on the log is that of a run that did not finish, and is of no use. */
bool store_scan_is_unfinished(const StoreScan *scan, const BlockHead *previous,
                              const ScanBlock *block);
/* Whether a block of its segment ends behind place. Reads from there to the end of that block. */
bool store_scan_has_position(const StoreScan *scan, LogPosition place);
/* Copies the files of folder `name` (index files: never changed once they are there) that to_dir
 * lacks; those that go meanwhile are left out. */
MUST_CHECK Status store_scan_copy_folder(const StoreScan *scan, const char *name,
                                         const char *to_dir, uint64_t *out_bytes);
/* Replaces the file at to_path by way of temporary; durable after disk_sync_dir. Adds to
 * *out_bytes. ERR_NOT_FOUND: the source file was removed meanwhile. */
MUST_CHECK Status store_scan_copy_file(const char *from_path, const char *to_path,
                                       const char *temporary, uint64_t *out_bytes);
MUST_CHECK Status store_scan_copy_open_file(DiskFile *from, const char *to, const char *temporary,
                                            uint64_t *out_bytes);
/* Copies SERVER, TAKEOVER and HISTORY, if they are there: what the store knows of its origin. */
MUST_CHECK Status store_scan_copy_origin(const StoreScan *scan, const char *to_dir);
/* Lists anew. */
MUST_CHECK Status store_scan_list(StoreScan *scan);
char *store_scan_path(const StoreScan *scan, uint64_t segment);
