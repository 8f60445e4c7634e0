/* Damage: what the scrubber (journal/maintenance/scrubber.h) found in the log is marked in the
 * streams whose messages lie there, on their homes, as if somebody had read them: API gets answer
 * that they are damaged, consumers skip them. Each stream that is hit says so in an advisory. */
#pragma once

#include "stream/message/stream_read.h"

typedef struct JetStream JetStream;
typedef struct DamageWatch DamageWatch;

/* Set-up: first is worker 0's; from now on the store tells it. */
DamageWatch *damage_watch_new(JetStream *first);
/* Bytes of the log that a start could not read. */
typedef struct LostBytes {
    LogPosition at;
    uint64_t bytes;
} LostBytes;
/* Set-up: whose messages lie there is known from the beginning. Reads what may be hit; blocking. */
void damage_mark_lost(Stream *stream, const LostBytes *lost, size_t count);

/* After the workers were joined. NULL-safe. */
void damage_watch_free(DamageWatch *watch);
