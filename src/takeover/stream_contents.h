/* StreamContents: what a restore of a stream would give its users: the keys of a key-value bucket,
 * the objects of an object bucket, or else messages. Markers and chunks do not count. */
#pragma once

#include "stream/message/stream_read.h"

enum { SAMPLE_NAMES_MAX = 5, SAMPLE_NAME_BYTES = 64 };

/* A few names of keys or objects, to be shown. A long one is cut. */
typedef struct NameSample {
    char names[SAMPLE_NAMES_MAX][SAMPLE_NAME_BYTES];
    size_t count;
} NameSample;

/* Puts the name first that a bucket's subject stands for. A full sample loses its last one. */
void name_sample_add(NameSample *sample, Slice subject);
/* Adds the member "names" to a JSON object. */
void name_sample_write(Buf *out, const NameSample *sample);

typedef struct StreamContents {
    uint64_t count;
    uint64_t versions; /* of objects, besides the current ones */
    uint64_t expired;  /* since the backup; these are in neither number above */
    NameSample sample;
} StreamContents;

/* It is called for each message of the stream, on its home. */
void stream_contents_add(StreamContents *contents, Stream *stream, const StoredMsg *msg,
                         int64_t now_ns);
/* Adds the member "contents" to a JSON object. */
void stream_contents_write(Buf *out, const StreamContents *contents);

/* The subject is that of an object's metadata, in any bucket. */
bool subject_is_of_object(Slice subject);
bool subject_is_of_version(Slice subject);
