/* What a stream will write into the coming checkpoints and index files, from its counts
 * (journal/forecast.h). It reads nothing from the disk. */
#pragma once

#include <stddef.h>

#include "journal/forecast.h"

typedef struct Stream Stream;

typedef struct SubjectLengths {
    uint64_t count, bytes;
} SubjectLengths;

/* Part of StreamParts. */
typedef struct StreamForecast {
    Forecaster forecaster;
    /* The subjects that came onto the heap since the start, and since the last index file. */
    SubjectLengths all, recent;
    uint64_t consumer_bytes;
    size_t consumers_due; /* falls with each count; at 0 the consumers are counted again */
} StreamForecast;

void stream_forecast_init(Stream *stream);
void stream_forecast_done(Stream *stream);

/* The counts may have changed. */
void stream_forecast_outdate(Stream *stream);
/* A message has brought its subject onto the heap. */
void stream_forecast_note_subject(Stream *stream, size_t len);
/* The stream stands on a new index file. */
void stream_forecast_note_index_file(Stream *stream);

/* O(index files), with the consumers as they were last counted. */
Forecast stream_forecast(const Stream *stream);
