/* Reads the log positions out of a stream's state in a checkpoint, without a stream: for checks of
 * a store that is not open. Each function moves *from over its part, and is false for bytes that it
 * does not understand. */
#pragma once

#include "store/index_file/index_stack.h"

typedef struct StatePositions {
    IndexFolder folder;
    void (*each)(void *cookie, LogPosition place);
    void *cookie;
    IndexFileList lost;         /* out: index files of which some positions cannot be read */
    IndexFileList with_markers; /* out: those that hold derived markers */
} StatePositions;

/* The part that stream_state_save writes. Blocking: reads the index files. */
bool stream_state_positions(Slice *from, StatePositions *positions);
bool stream_base_positions(Slice *from, bool has_moved, Slice layout_bytes,
                           StatePositions *positions);
bool stream_messages_positions(Slice *from, const StatePositions *positions);
