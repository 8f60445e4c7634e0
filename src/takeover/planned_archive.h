/* PlannedArchive: a planned stream as an archive. Messages come from this member's files, and the
 * consumers from the inventories. A stream without files has no messages.
 *
 * One thread has it at a time: the catalog's worker, an offload thread that opens it, or the
 * stream's home that reads it. */
#pragma once

#include "io/offload.h"
#include "stream/archive/restore.h"
#include "takeover/takeover_plan.h"

typedef enum PlannedPhase {
    PLANNED_OPENING,
    PLANNED_OPEN,    /* the catalog's worker has it */
    PLANNED_READING, /* set by the one who hands it to a restore */
    PLANNED_ENDED,   /* the catalog's worker has it again */
} PlannedPhase;

typedef struct PlannedArchive {
    LocalArchive archive;
    OffloadJob job;
    AtomicCount phase; /* PlannedPhase; it is published and observed */
    const Takeover *takeover;
    const PlannedStream *planned;
    StreamConfig *config;
    uint64_t first_seq;
    Buf failure; /* why it cannot be restored; empty: it was, or another try may work */
    NatsReport report;
    size_t consumers; /* that were given */

    NatsStream *reader;
    ArchiveItem ahead; /* the reader's next item */
    bool is_ahead;
    size_t next_consumer;
    Buf json;
} PlannedArchive;

/* Begins to open it. Borrows takeover and planned. */
PlannedArchive *planned_archive_new(const Takeover *takeover, const PlannedStream *planned,
                                    Worker *home);
/* No other thread may have it. NULL-safe. */
void planned_archive_free(PlannedArchive *archive);
