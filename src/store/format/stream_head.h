/* The beginning of a stream's state in a checkpoint, as far as the tools of a store read it.
 * stream/write/stream_state.c writes it, and describes the versions. */
#pragma once

#include <stdint.h>

#include "base/slice.h"

enum { STREAM_STATE_WITHOUT_LAYOUT = 5, STREAM_STATE_WITHOUT_RUNS = 6, STREAM_STATE_VERSION = 7 };

/* The stream's clock when it was saved. No entry that it had begun to apply has a later time.
 * False: the state is none of a known version. */
bool stream_head_read_clock(Slice state, int64_t *out_clock_ns);
