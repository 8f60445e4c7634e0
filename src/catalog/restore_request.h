/* RestoreRequest: the body of STREAM.RESTORE. */
#pragma once

#include "stream/call/call.h"

typedef struct RestoreRequest {
    StreamConfig *config;      /* owned */
    uint64_t first_seq, bytes; /* of the archive's state; 0: not told */
} RestoreRequest;

ApiError restore_request_read(ApiCall *call, RestoreRequest *out);
