/* SegmentCount: the records that all groups have in one segment. A round of cleaning collects it.
 */
#pragma once

#include "base/map.h"
#include "store/format/record.h"

typedef struct SegmentCount {
    uint64_t bytes; /* as the log counts them live */
    uint64_t last_offset;
    Map64 blobs; /* the positions of those that were counted */
} SegmentCount;

static inline void segment_count_add(SegmentCount *count, LogPosition place, uint64_t bytes) {
    count->bytes += bytes;
    if (log_position_offset(place) > count->last_offset)
        count->last_offset = log_position_offset(place);
}

/* Many messages may refer to one blob. */
static inline void segment_count_add_blob(SegmentCount *count, LogPosition place, uint64_t bytes) {
    if (map64_get(&count->blobs, place))
        return;
    map64_put(&count->blobs, place, count);
    segment_count_add(count, place, bytes);
}
