/* StreamWalk: visits the streams of one worker in steps, the oldest first. It leaves out those that
 * come after its beginning, and those that go before their turn. Zero-initialised is over. */
#pragma once

#include "base/vec.h"
#include "stream/call/jetstream_root.h"
#include "stream/consumer/consumer_set.h"

/* Streams and consumers that a page looks at in one turn. */
enum { WALK_ITEMS_PER_STEP = 200 };

typedef struct StreamWalk {
    VEC(uint64_t) left; /* groups; the last one is the current one */
    unsigned waits;     /* steps in a row that showed no consumer */
} StreamWalk;

void stream_walk_begin(StreamWalk *walk, const JetStream *js);
void stream_walk_done(StreamWalk *walk);

static inline bool stream_walk_is_over(const StreamWalk *walk) {
    return walk->left.len == 0;
}
/* NULL: the current stream is hidden or has gone, or js has gone and is NULL. */
Stream *stream_walk_current(const StreamWalk *walk, const JetStream *js);
/* How many of these consumers, the first ones, this step can show. The next one still counts its
 * messages after a start: the step ends there, and the count goes on between the steps. */
size_t stream_walk_counted(StreamWalk *walk, Consumer **consumers, size_t count);
static inline void stream_walk_advance(StreamWalk *walk) {
    walk->left.len--;
}
