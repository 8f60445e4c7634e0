/* The blobs in a stream's checkpoint, for a check of a store that is not open. */
#pragma once

#include "store/format/record.h"

/* Visits the position of each blob that a message refers to. False: bytes are not understood. */
bool stream_blobs_positions(Slice bytes, void (*each)(void *cookie, LogPosition place),
                            void *cookie);
