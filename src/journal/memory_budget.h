/* MemoryBudget: what a store does as the process nears its limit of memory. Pure.
 *
 * All is judged by one figure, the need: the process's size without the part of the block cache
 * that gives way, plus what the next checkpoint will take while it is made. */
#pragma once

#include <stdint.h>

/* Levels of the need, from the lowest; with a limit of 256 MiB as an example. */
typedef struct MemoryBudget {
    uint64_t early;   /* 128: checkpoints come early */
    uint64_t slow;    /* 171: publishers are slowed down while one is made */
    uint64_t resume;  /* 184: those that wait or are refused go on below it */
    uint64_t wait;    /* 192: publishers wait for a checkpoint; if that fails, they are refused */
    uint64_t follow;  /* 208: a follower that the majority can spare takes no more messages */
    uint64_t last;    /* 224: no follower does, deletes wait, and no merge or backup takes more */
    uint64_t margin;  /* 64: between wait and the limit */
    uint64_t segment; /* 8: the largest new segment of the log, as a backup holds a whole one */
} MemoryBudget;

MemoryBudget memory_budget(uint64_t limit);

/* In the order of the need. */
typedef enum MemoryState {
    MEMORY_AMPLE,
    MEMORY_SHORT,
    MEMORY_SLOW,
    MEMORY_WAIT,
    MEMORY_FULL, /* new messages are refused */
} MemoryState;

typedef struct MemoryFacts {
    uint64_t need;
    bool is_saving;      /* a checkpoint is being made */
    bool has_wait_ended; /* in MEMORY_WAIT: no more memory is to be expected from waiting */
} MemoryFacts;

MemoryState memory_state_after(MemoryState before, const MemoryBudget *budget,
                               const MemoryFacts *facts);

/* What it takes to write the index of so many messages to a file, or their ids to a checkpoint. */
uint64_t memory_for_saving(uint64_t messages);
/* Whether a snapshot's state of that size can be loaded. The need includes its bytes. */
bool memory_fits_state(const MemoryBudget *budget, uint64_t need, uint64_t state_bytes);
/* Whether a full follower would take messages again, and a few more, if it freed so many bytes. */
bool memory_lets_follow_without(const MemoryBudget *budget, uint64_t need, uint64_t bytes);
/* Whether so many messages hold enough of the heap for a checkpoint of that size to pay. */
bool memory_is_worth_saving(const MemoryBudget *budget, uint64_t messages, uint64_t state_bytes);
