#include "monitor/stream_walk.h"

#include "base/sort.h"
#include "jetstream/lifecycle/stream.h"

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
