/* A server whose disk is full or has failed is unfit to lead: it would refuse writes that the other
 * replicas can take. It says so to the other servers, and steps down in favour of fit ones. One
 * whose disk hangs only says so: its replicas resign when the others are faster.
 *
 * A server on which an account has streams and no JetStream steps down from those, and from the
 * catalog. A server over max_file_store or max_memory_store steps down from the streams of that
 * storage. One that is cut off from the hub of an account steps down from that account's streams.
 * All three are only reluctant to lead: they keep a lead for which no willing replica exists.
 */
#pragma once

#include "jetstream/call/jetstream_root.h"

typedef struct DiskWatch {
    uint64_t last_block;
    unsigned stalled_ticks; /* for so long writes have waited, and none has ended */
} DiskWatch;

/* On a worker whose JetStream.cut_off has changed. O(streams). */
void unfit_note_reluctance(JetStream *js);

/* Each second, on the catalog's worker. */
void unfit_tick(Catalog *catalog, DiskWatch *disk);
