/* ServerRoom: what a server can hold and what it holds, and the test of room that writes,
 * reservations and new replicas pass. Each server measures its own, and reports it each second. */
#pragma once

#include <stdint.h>

/* The arrays are by Storage. */
typedef struct ServerRoom {
    uint64_t limit[2];  /* max_file_store and max_memory_store */
    uint64_t stored[2]; /* of messages, as they count against those */
    /* journal/volume_room.h. The size is 0 if the server's release does not report it. */
    uint64_t volume_size, volume_used;
    bool is_memory_full; /* of the process: it refuses new data */
} ServerRoom;

/* How much of a limit or a volume something may fill. */
typedef enum RoomShare { ROOM_ALL, ROOM_NINE_TENTHS } RoomShare;

/* By how much size must grow for so many bytes to fit into that share of it; 0: they fit. */
static inline uint64_t room_lacking(uint64_t size, uint64_t bytes, RoomShare share) {
    const uint64_t spare = share == ROOM_NINE_TENTHS ? bytes / 9 : 0;
    const uint64_t needed = bytes > UINT64_MAX - spare ? UINT64_MAX : bytes + spare;
    return needed > size ? needed - size : 0;
}
