/* Transfers: moves several chunks at once, since one request at a time leaves a long link idle.
 * Each transfer has a thread and a connection of its own, and memory for one chunk. */
#pragma once

#include "backup/repository.h"
#include "io/thread.h"

enum { TRANSFERS_MAX = 4 };

typedef struct ChunkTransfer {
    Series series;
    char path[MANIFEST_PATH_BYTES];
    Chunk chunk;
    Buf bytes; /* to put, or as of repository_read_chunk */
    Status status;

    /* Private. */
    Repository repository;
    Thread *thread;
} ChunkTransfer;

/* Zeroed but for the first field. */
typedef struct Transfers {
    Repository *repository;
    ChunkTransfer all[TRANSFERS_MAX];
    size_t first, count; /* those that have begun, and are not taken */
} Transfers;

/* Both need count < TRANSFERS_MAX. bytes are copied. */
void transfers_get(Transfers *transfers, Series series, const char *path, const Chunk *chunk);
void transfers_put(Transfers *transfers, Series series, const char *path, const Chunk *chunk,
                   Slice bytes);
/* How many may be left under way after that chunk has begun. Small chunks and those of a folder go
 * one at a time. */
size_t transfers_allowed(const Transfers *transfers, const Chunk *chunk);
/* Waits for the oldest. If it has failed, the repository's target_error says why. The result is
 * borrowed until the next one begins. */
ChunkTransfer *transfers_take(Transfers *transfers);
/* Waits for the rest, and drops their results. */
void transfers_done(Transfers *transfers);
