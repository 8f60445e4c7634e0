#include "monitor/stream_walk.h"

#include "base/sort.h"

/* Groups are numbered as streams are made. */
static int youngest_first(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x < y) - (x > y);
}

void stream_walk_begin(StreamWalk *walk, const JetStream *js) {
    void *stream;
    uint64_t group;
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);)
        vec_push(&walk->left, group);
    sort_vec(&walk->left, youngest_first);
}

void stream_walk_done(StreamWalk *walk) {
    vec_done(&walk->left);
}

Stream *stream_walk_current(const StreamWalk *walk, const JetStream *js) {
    Stream *stream = js ? map64_get(&js->streams, walk->left.at[walk->left.len - 1]) : NULL;
    return stream && !stream->is_hidden ? stream : NULL;
}

size_t stream_walk_counted(StreamWalk *walk, Consumer **consumers, size_t count) {
    /* While the server stops, steps come but no count goes on. Then the consumer counts at once. */
    enum { WAITS_MAX = 10000 };
    size_t counted = 0;
    while (counted < count &&
           (walk->waits == WAITS_MAX || !consumer_hurry_count(consumers[counted])))
        counted++;
    walk->waits = counted == 0 && count > 0 ? walk->waits + 1 : 0;
    return counted;
}
