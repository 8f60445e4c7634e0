/* Shortener: cleans a segment in parts, from its end, when its live records do not fit into the
 * room. That happens to segments of an earlier release or of a larger volume. On all[0].
 *
 * The log knows how many bytes of a segment are needed, but not where they are. So the groups count
 * their records in it. Only if that explains every byte is the file truncated after the last one.
 * Nothing is saved: after a restart the count finds what has been moved. */
#pragma once

#include "journal/journal_private.h"
#include "journal/maintenance/segment_count.h"

typedef enum ShortenPhase {
    SHORTEN_UNCOUNTED,
    SHORTEN_COUNTED,
    SHORTEN_PROVEN, /* older checkpoints may still name the records of deleted streams */
    SHORTEN_TRUNCATED,
} ShortenPhase;

typedef struct Shortener {
    ShortenPhase phase;
    uint64_t segment;
    uint64_t live; /* of that segment, at the last step */
    SegmentCount count;
    uint64_t generation; /* of the checkpoint at the proof */
    unsigned steps;      /* since the segment or its live bytes changed */
    uint64_t retry_ns;
} Shortener;

typedef enum ShortenStep {
    SHORTEN_NOTHING,
    SHORTEN_ROUND,  /* with *out_order */
    SHORTEN_FILLER, /* a record makes the log leave its head; then a checkpoint */
    SHORTEN_CHECKPOINT,
} ShortenStep;

/* What the cleaner is to do next, while no round or checkpoint runs. Segments that are less than
 * `percent` live are worth cleaning. */
ShortenStep shortener_step(Shortener *shortener, JournalStore *store, unsigned percent,
                           CleanOrder *out_order);
void shortener_done(Shortener *shortener);
