/* VolumeRoom: how much a store can hold on its volume, beside the files of other programs. */
#pragma once

#include "journal/journal.h"

typedef struct VolumeRoom {
    /* Publishes are refused when live records and index files reach this. It is at least 1. */
    uint64_t size;
    uint64_t used; /* without the dead records, as cleaning gives their room back */
} VolumeRoom;

/* By the log's last look at the free space, and it asks for another one. O(segments). */
VolumeRoom journal_volume_room(const Journal *journal);
