/* A stream's jumps in the state of its archive. "hw_jumps" lists those that skip sequences.
 * `restore --stream` adds "hw_rolled_back": true, which asks for a new one. */
#pragma once

#include "stream/message/stream_read.h"

/* Zero-initialised is empty. */
typedef struct ArchivedJumps {
    Jumps jumps;
    bool is_rolled_back;
} ArchivedJumps;

void archived_jumps_write(Buf *out, const Stream *stream);
/* list: the value of "hw_jumps", or empty. False: it is not understood. */
bool archived_jumps_parse(ArchivedJumps *archived, Slice list, Arena *arena);
/* After the archive's messages. created_ns: as the archive has it, or 0. */
void archived_jumps_propose(const ArchivedJumps *archived, Stream *stream, int64_t created_ns);
