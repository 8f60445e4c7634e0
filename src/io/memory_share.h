/* Shares: the bound on what the process holds for its clients in passing. Each kind may take a
 * part of the memory that is free at the moment, so all kinds together never take the rest, and a
 * large server is not held to a small one's figures. For any thread. */
#pragma once

#include <stdint.h>

#include "io/memory_use.h"

typedef enum ShareKind {
    SHARE_UNREAD,       /* input that connections have read and not used */
    SHARE_LARGE_INPUT,  /* the whole size of the large messages that are being read */
    SHARE_HELD,         /* publishes that wait in their streams, and large API requests */
    SHARE_OPEN_PENDING, /* pending acks that are not packed */
    SHARE_REDIS_OPEN,   /* the MULTIs, WATCHes and unfinished requests of Redis clients */
    SHARE_ANSWERS,      /* large answers of leaders, on their way to their callers */
    SHARE_REDIS_UNITS,  /* claimed by running Redis commands, for their replies and writes */
    /* These two are not taken yet, and count as needed (store_memory.h). */
    PROMISED_TO_CONSUMERS,
    PROMISED_TO_PENDING,
    SHARE_KINDS,
} ShareKind;

/* Until this is called, and after NULL, there is no end of free memory. */
void memory_shares_begin(MemoryUse (*measure)(void));

/* Up to the limit. It measures anew if an eighth of that could have been taken since. */
uint64_t memory_free(void);
/* A quarter of that, and at least 2 MiB. */
uint64_t memory_share(void);

/* These only count. */
void memory_share_take(ShareKind kind, uint64_t bytes);
void memory_share_give(ShareKind kind, uint64_t bytes);
uint64_t memory_share_taken(ShareKind kind);

/* The kind has taken more than half of a share, so whatever feeds it should wait. */
bool memory_share_is_short(ShareKind kind);
/* It has taken two shares, which leaves room for what was under way. More of it is refused. */
bool memory_share_is_spent(ShareKind kind);

/* Smaller blocks are bounded well enough by their number. */
enum { SHARE_LARGE_BLOCK_BYTES = 16 * 1024 };
/* These count a block of the heap if it is large: after it is allocated, and before it is freed. */
void memory_share_take_block(ShareKind kind, void *block);
void memory_share_give_block(ShareKind kind, void *block);
