/* Reads the log positions out of a stream's state in a checkpoint, without a stream: for checks of
 * a store that is not open. Each function moves *from over its part, and is false for bytes that it
 * does not understand. */
#pragma once

#include "store/format/record.h"

typedef struct StatePositions {
    const char *index_path; /* of the index file that the state names (stream_state_index_file) */
    void (*each)(void *cookie, LogPosition place);
    void *cookie;
    bool is_index_file_lost; /* out: some of its positions cannot be read */
} StatePositions;

/* The part that stream_state_save writes. Blocking: reads the index file. */
bool stream_state_positions(Slice *from, StatePositions *positions);
bool stream_base_positions(Slice *from, bool has_moved, StatePositions *positions);
bool stream_messages_positions(Slice *from, const StatePositions *positions);
