/* BackupMark: the file BACKUP of a target, which a run writes last. It says what the runs have left
 * there, so that a check can tell a loss from a gap in the history (docs/internals/format.md). */
#pragma once

#include <stdint.h>

#include "base/buf.h"
#include "base/status.h"
#include "base/vec.h"
#include "store/format/block.h"
#include "store/tool/kept_file.h"

typedef struct MarkedSegment {
    uint64_t number, bytes;
    bool is_found; /* for the reader to set: the target has all these bytes */
} MarkedSegment;

typedef struct BackupMark {
    int64_t time_ns; /* the target has all that the store had by then; 0 in older marks */
    uint64_t last_block;
    uint64_t checkpoint;         /* the newest; 0 = none */
    VEC(MarkedSegment) segments; /* that the store still had, ascending. Older marks list none */
    KeptFiles kept;              /* all other files, lost ones too. Older marks list none */
    Buf description;             /* JSON members for people; they are written and not read */
} BackupMark;

/* ERR_NOT_FOUND, ERR_CORRUPT, ERR_IO. */
MUST_CHECK Status backup_mark_read(const char *target, BackupMark *out_mark);
MUST_CHECK Status backup_mark_write(const char *target, const BackupMark *mark);
/* Fills mark->kept with the target's files and with all that its present mark lists, but for
 * mark->segments. ERR_IO. */
MUST_CHECK Status backup_mark_list_kept(const char *target, BackupMark *mark);
void backup_mark_done(BackupMark *mark);

/* NULL: it is not listed. */
MarkedSegment *backup_mark_find(const BackupMark *mark, uint64_t segment);
/* The run had nothing behind that block. */
bool backup_mark_ends_by(const BackupMark *mark, const BlockHead *head);
