/* The state of a stream as the API shows it. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct StateInfoOptions {
    bool deleted_details;
    Slice subjects; /* members of the object, with their counts; empty: it is not there */
} StateInfoOptions;

/* "state" object of stream info. options NULL: nothing of them. */
void stream_state_write(Buf *out, Stream *stream, const StateInfoOptions *options);
