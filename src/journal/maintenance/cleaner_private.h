/* The cleaner frees segments of the log in which most records are dead: removed or overwritten.
 * cleaner.c and clean_room.c share this header, and run on worker 0, all[0]. Names such as `move`
 * and `last` are levels of room (space_budget.h). A spare is an empty segment that is ready for
 * use, the head is the segment that is being written, and a look is one run of the timer.
 *
 * A round has each group append again what it has live in some segments. One runs at a time. It
 * takes the emptiest segments before the floor, and three callers start it:
 *
 * - The cleaner's timer, once a second (decide). An erasure or a corrupt block comes first, however
 *   much is live (clean_erase.c). After each checkpoint it takes segments below CLEAN_LIVE_PERCENT,
 *   or below CLEAN_LIVE_PERCENT_THOROUGH in a log beyond its size goal. Then it packs and shares.
 *   When clients have been idle for some looks, it asks for checkpoints while these free much, and
 *   cleans below CLEAN_LIVE_PERCENT_THOROUGH until the log is little larger than its live bytes.
 *   Later it gives up spares and a large head; after a large removal, or a start that finds much
 *   dead, without the usual wait. While publishes wait or are refused it starts no round.
 * - The end of a round in a log that needs space (take_next_step). Each such round frees what is
 *   written between two checkpoints.
 * - StoreSpace, while room is tight (cleaner_make_room). It takes segments below
 *   CLEAN_LIVE_PERCENT_THOROUGH, or below CLEAN_LIVE_PERCENT_MAX while publishes wait. A round of
 *   several segments keeps `move` and the forecast free. One that needs more room has one
 *   segment, and begins only while publishes wait and no checkpoint is about to free room. If
 *   nothing can be cleaned, snapshot transfers are ended, and at last a segment that does not fit
 *   into two thirds of the room is cleaned from its end (clean_shorten.h).
 *
 * A round ends when all groups have moved. It is cut short when it has written its bytes_max, or
 * when the room falls below `move`; below `last` if it uses the reserve. In a contended log a round
 * has at most half a segment, out of segments below CLEAN_LIVE_PERCENT. A larger one is cut short,
 * and no segment is cleaned from its end.
 *
 * Cleaning stops when it gains nothing. A segment that keeps records, or that a round without gain
 * has written, is not chosen again until its live bytes change. A tight store gets
 * CLEAN_CHECKPOINTS checkpoints for each new reason: a round has ended, publishes have begun to
 * wait or to be refused, more has become dead or stale, or a merge has got more free space. */
#pragma once

#include "base/arith.h"
#include "journal/journal_private.h"
#include "journal/maintenance/clean_shorten.h"

enum {
    /* Percent that is live in a segment that is cleaned: always; in an idle log or one beyond its
       size goal; when space is low. The padding of small commits alone can take a fifth. */
    CLEAN_LIVE_PERCENT = 50,
    CLEAN_LIVE_PERCENT_THOROUGH = 75,
    CLEAN_LIVE_PERCENT_MAX = 95,
    /* After so many, everything that died before has been given up. */
    CLEAN_CHECKPOINTS = 5,
};

typedef struct Tried { /* segments that were cleaned and still hold something */
    uint64_t number, live;
} Tried;

/* Making room in a tight log. */
typedef struct Reclaim {
    unsigned checkpoints;   /* that may still give something up */
    uint64_t waste;         /* the least since they were granted */
    uint64_t free_bytes;    /* of the volume, when they were granted */
    uint64_t active_ns;     /* when the last of them was asked for */
    uint64_t retry_ns;      /* no round before: the last one was cut short without effect */
    uint64_t bytes, live;   /* of the segments of the round */
    LogPosition head;       /* when it began */
    unsigned dense_percent; /* segments that are so live were no smaller once moved; 0 = none */
    bool was_low, was_full;
    bool has_ended_snapshots; /* since publishes began to wait */
} Reclaim;

struct Cleaner {
    JournalStore *store;
    Timer timer;
    uint64_t interval_ns, looked_ns;
    uint64_t busy_ns;                    /* when clients were seen to write last */
    uint64_t generation;                 /* of the checkpoint when segments were chosen last */
    uint64_t busy_generation;            /* when clients wrote last */
    uint64_t asked_generation, asked_ns; /* when one was asked for last */
    LogPosition head;
    uint64_t looked_generation; /* of the checkpoint at the last look */
    unsigned idle_looks;
    bool has_news;     /* clients have written something between the last two looks */
    bool is_caught_up; /* nothing was written at the last look, and nothing was to be done */
    unsigned quiet_doublings;
    CleanRound *round;
    CleanOrder order;
    bool is_stepping; /* the round gains one reclaim step, and the next one follows it at once */
    Reclaim reclaim;
    Packer packer;
    Eraser eraser;
    Shortener shortener;
    bool is_shortening; /* the last step of making room was the shortener's */
    AtomicCount share_requests;
    uint64_t share_requests_seen; /* when the last round of sharing began */
    bool has_shared; /* that round came to its end, and the cleaner has not looked since */
    uint64_t shrunk; /* number of the segment that the log shall leave for a smaller one */
    unsigned shrink_tries;
    uint64_t tidied_used, tidied_live; /* when segments were chosen last while clients were idle */
    uint64_t live_most;                /* at any measure since the last large removal */
    LogPosition measured;              /* the head at the last measure between the looks */
    uint64_t removed_ns;               /* when that was seen; 0 = never */
    WriteBatch filler;                 /* its bytes are NULL unless the log has it */
    VEC(Tried) tried;
};

typedef struct Look {
    uint64_t used, live;   /* of all segments; of the head only what is written */
    uint64_t gain;         /* what checkpoints alone give up, or make cleanable */
    uint64_t emptied;      /* segments without live records that checkpoints give up */
    uint64_t recent;       /* what is not live in the mostly dead ones after the floor */
    uint64_t recent_share; /* of the emptiest one after the floor */
    LogSegment head;
} Look;

/* --- cleaner.c --- */

/* Also tells the log and the budget what is live. */
void cleaner_look(const Cleaner *cleaner, Look *out);
/* Fills the order with the emptiest segments that are less than percent live, until they would free
 * gain bytes. Their live records take at most bytes_max. */
void cleaner_choose(Cleaner *cleaner, unsigned percent, uint64_t gain, uint64_t bytes_max);
/* False: the order is empty. */
bool cleaner_begin_round(Cleaner *cleaner);
/* It is not chosen until its live bytes change. False: it has been tried before. */
bool cleaner_note_tried(Cleaner *cleaner, const LogSegment *segment);
/* A record that nobody reads makes the log go on. */
void cleaner_append_filler(Cleaner *cleaner);

/* --- clean_room.c --- */

/* The segments of a round have at most so much live data, whatever the room. Any thread may ask. */
uint64_t cleaner_live_bytes_max(const JournalStore *store);
/* Checkpoints would free a segment, or let one be cleaned. */
bool cleaner_awaits_checkpoints(const Cleaner *cleaner, const Look *seen, bool is_low);
/* A round that was to make room has ended. */
void cleaner_note_reclaimed(Cleaner *cleaner, const GroupMove *move);
