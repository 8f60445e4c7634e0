/* Which spare segment a log makes, cuts or removes next. All of it is arithmetic; log_spares.c
 * applies it.
 *
 * Each cut or removal leaves fewer bytes or spares, and none goes below bytes_min. One is made only
 * below that, or if there is none. So the steps come to an end. */
#pragma once

#include "store/log/log_private.h"

typedef struct SpareFacts {
    const Segment *spares;
    size_t count;
    uint64_t next_bytes, usual_bytes; /* of the next segment; of one in a log that has grown */
    uint64_t bytes_min;               /* LogLimits.spare_bytes_min */
    uint64_t awaited_bytes;           /* a block waits for a spare of this size; 0 = none does */
    bool is_shrinking;                /* the next segment must not be larger than next_bytes */

    /* For cutting and removing: how many stay, unless bytes_min takes more. 0 = all stay. */
    size_t count_max;
    /* For making: the free space that index files do not need; the log has found no segment. */
    uint64_t free_bytes;
    bool is_full;
} SpareFacts;

typedef enum SpareAction { SPARE_NOTHING, SPARE_MAKE, SPARE_CUT, SPARE_REMOVE } SpareAction;

typedef struct SpareStep {
    SpareAction action;
    size_t index;   /* of the one that is cut or removed */
    uint64_t bytes; /* that a cut leaves */
} SpareStep;

SpareStep spare_plan(const SpareFacts *facts);

/* What the other spares lack of bytes_min, rounded up to a multiple of unit. */
uint64_t spare_needed_bytes(const SpareFacts *facts, size_t index, uint64_t unit);
/* Index of the smallest one with at least so many bytes; count if there is none. */
size_t spare_smallest(const Segment *spares, size_t count, uint64_t bytes);
