/* The series of streams, consumers, mirrors and sources on /metrics: jetstream_stream_* and
 * jetstream_consumer_*. A server may have very many of them, so that a page holds a part: the
 * oldest ones first. */
#pragma once

#include "base/vec.h"
#include "monitor/monitor.h"
#include "monitor/stream_walk.h"

typedef struct StreamSamples StreamSamples;

/* Which of all streams, or of all consumers, a page holds. */
typedef struct AssetRange {
    bool is_wanted;
    uint64_t skip, left; /* still to be left out, then to be taken */
    uint64_t taken;
} AssetRange;

/* Where the text goes on. */
typedef struct SampleCursor {
    size_t kind, family, stream, sample;
    bool has_head; /* of that family */
} SampleCursor;

typedef struct AssetSamples {
    Slice account; /* borrowed; empty = all */
    AssetRange streams, consumers;
    VEC(StreamSamples *) of_streams; /* the rest is private too */
    StreamWalk walk;
    StreamSamples *current; /* of the walk's stream, once it has begun; the last of of_streams */
    Buf last_consumer;      /* of that stream; empty before the first */
    SampleCursor cursor;
} AssetSamples;

/* On each worker, in order: begin, then take_some in one turn after another until it is true. */
void asset_samples_begin(AssetSamples *samples, const JetStream *js);
bool asset_samples_take_some(AssetSamples *samples, const JetStream *js);
/* Then on the main worker: sort, then write_some until it is true. That writes whole lines, about
 * ASSET_BYTES_PER_STEP. labels: what all series have. */
enum { ASSET_BYTES_PER_STEP = 512 * 1024 };
void asset_samples_sort(AssetSamples *samples);
bool asset_samples_write_some(AssetSamples *samples, Slice labels, Buf *out);
/* After the last write_some, if any were taken. */
void asset_samples_done(AssetSamples *samples);
