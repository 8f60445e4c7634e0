/* What a check of a store that is not open can learn from a stream's state in a checkpoint. */
#pragma once

#include "stream/write/state_positions.h"

/* Visits the position of each message and blob. False: the state is not understood. Blocking. */
bool stream_saved_positions(Slice state, StatePositions *positions);
