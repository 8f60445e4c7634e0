/* SpaceBudget: who may use the last bytes of a volume. All of it is arithmetic; store_space.h
 * applies it.
 *
 * Room is what the log can still write (log_room). As it falls, one kind of writer after the other
 * stops, and those that give space back stop last. Messages also leave the room that the coming
 * checkpoints and the largest merge of index files will take (forecast.h). */
#pragma once

#include <stdint.h>

typedef struct SpaceFacts {
    uint64_t capacity;         /* the log's files and the free space */
    uint64_t used;             /* of the log, without spare segments */
    uint64_t live;             /* of records in the log */
    uint64_t segment_max;      /* the option segment_bytes */
    uint64_t largest_segment;  /* in the log; it may stem from a larger volume or an old release */
    uint64_t checkpoint_bytes; /* of the last checkpoint that was made or tried */
    uint64_t kept_bytes;       /* of the two that are on the disk */
    uint64_t claimed_bytes;    /* that merges under way have yet to write */
    /* As in Forecast. The merge is less the files that the next checkpoint will remove. */
    uint64_t state_bytes, marker_bytes, unsaved_bytes, merge_bytes;
} SpaceFacts;

typedef struct SpaceBudget {
    uint64_t step;    /* the unit of the rest, and the least log between two checkpoints */
    uint64_t segment; /* the size of new segments, at most */

    /* Free space on the volume. */
    uint64_t checkpoint_free; /* the log never takes it, so it is no part of the room */
    uint64_t merge_free;      /* a merge leaves it */
    uint64_t spare_free;      /* below it the log keeps no more spare segments than it must */

    /* Spare segments hold this much: it is the room that is left if another program takes all free
     * space. */
    uint64_t allocated;

    /* What checkpoints and the largest merge will take of the room. */
    uint64_t forecast;

    /* Levels of room, in descending order. Those down to `follow` include the forecast. Purges,
       lower limits, acks and Raft's votes pass at any level. */
    uint64_t tight;    /* below it cleaning runs without pauses */
    uint64_t wanted;   /* publishers wait for it while cleaning keeps up */
    uint64_t publish;  /* below it publishers wait, or are refused if cleaning gains nothing */
    uint64_t follow;   /* a full follower takes no messages, unless the majority needs it */
    uint64_t move;     /* records move only to make room, and one segment at a time */
    uint64_t reserve;  /* no message is appended: it is for new index files and for cleaning */
    uint64_t deletion; /* nor a delete marker */
    uint64_t last;     /* nor does the cleaner or a follower take any more */

    uint64_t retained; /* of log that a leader keeps for a late follower, at most */
    /* With less room than window_below, a follower asks its leaders to have no more than window
     * uncommitted, since it may have to take that from its reserve to reach a purge. */
    uint64_t window, window_below;
    uint64_t window_until; /* it asks that until the room is back at this level */
} SpaceBudget;

SpaceBudget space_budget(const SpaceFacts *facts);
