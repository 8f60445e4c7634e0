/* The reply subject of a fast batch publish: <prefix>.<batch id>.<flow>.<ok|fail>.<seq>.<op>.$FI */
#pragma once

#include <stdint.h>

#include "base/slice.h"

typedef enum FastOp {
    FAST_OP_START,
    FAST_OP_APPEND,
    FAST_OP_COMMIT,
    FAST_OP_COMMIT_BEFORE,
    FAST_OP_PING,
    FAST_OP_COUNT
} FastOp;

typedef struct FastControl {
    Slice id;
    uint64_t flow, seq;
    bool allows_gaps; /* the batch continues after a gap or a refused message */
    FastOp op;
} FastControl;

/* Returns 0, or the API error code. out->id borrows from reply. */
unsigned fast_control_parse(Slice reply, FastControl *out);
