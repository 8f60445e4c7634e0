/* SharedSpace: whether a folder of backups takes its room from the store's. Two mounts may do so,
 * as the datasets of a ZFS pool do, and only their figures show it. All functions block. */
#pragma once

#include <stdint.h>

/* The state before a backup writes. It borrows both paths. */
typedef struct SharedSpace {
    const char *store_dir, *target;
    bool is_shared;    /* as shared_space_is_evident */
    uint64_t capacity; /* the free bytes of the store's volume, and those of its log; 0: unknown */
} SharedSpace;

/* The folders are on one file system, or have exactly the same free space. For a target that is yet
 * to be made, the folder above it counts. */
bool shared_space_is_evident(const char *store_dir, const char *target);
/* The size of the files in the store's log; 0 if they cannot be listed. */
uint64_t shared_space_log_bytes(const char *store_dir);
/* The size of its checkpoints and index files, with the small files beside them. */
uint64_t shared_space_state_bytes(const char *store_dir);

SharedSpace shared_space_measure(const char *store_dir, const char *target);
/* Whether the backup, which has written so many bytes since the measurement, takes the store's
 * room. Where a quota gives the target other figures, the store's volume must have lost about as
 * much, beyond the growth of its log. O(segments), so ask only when the store is short of room. */
bool shared_space_is_taken(const SharedSpace *space, uint64_t written);
