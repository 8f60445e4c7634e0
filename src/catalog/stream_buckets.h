/* Lists by the hash of a stream's name. Thousands of calls may be under way in the catalog at once,
 * and each has to find those about its own stream. A list keeps the order of its items. */
#pragma once

#include "base/hash.h"
#include "base/list.h"

enum { STREAM_BUCKETS = 512 };

typedef struct StreamBuckets {
    List lists[STREAM_BUCKETS];
} StreamBuckets;

static inline void stream_buckets_init(StreamBuckets *buckets) {
    for (size_t i = 0; i < STREAM_BUCKETS; i++)
        list_init(&buckets->lists[i]);
}

/* It has the items of some other names too. */
static inline List *stream_bucket(StreamBuckets *buckets, Slice stream) {
    return &buckets->lists[hash_slice(stream) % STREAM_BUCKETS];
}
