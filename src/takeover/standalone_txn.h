/* Ends the transactions that were under way in a member's store (write/batch/txn_state.h), from
 * what its own streams know. Each replica has its own leader, so one may be behind the others. */
#pragma once

#include "base/map.h"
#include "stream/write/stream_write.h"
#include "takeover/nats_stream.h"

typedef struct StandaloneStream {
    Stream *stream;     /* retired, with all of its log applied */
    NatsReport *report; /* gets a problem if the stream may lack a part of a transaction */
} StandaloneStream;

/* streams: group -> StandaloneStream. Reads the log in dir if any has had a transaction, and fails
 * as store_check does. */
MUST_CHECK Status standalone_end_transactions(const Map64 *streams, const char *dir, Slice key);
