/* ChunkSweep: removes the chunks of object uploads that broke off (upload.h). Chunks that no
 * description names go when the newest of them is upload_timeout old, unless they are in use
 * (object_pins.h) or belong to an open multipart upload. It also removes the descriptions that
 * deletes through S3 have left, after an hour, unless the bucket has a mirror.
 *
 * Two kinds go at any age: the chunks of objects that S3 has deleted or replaced, and those of
 * abandoned PUTs (open_puts.h). A new leader sweeps for them once readers have renewed their pins.
 *
 * In a versioned bucket nothing else removes chunks, as versions can share them.
 *
 * A sweep walks the messages a slice a turn. It reads all descriptions, from the disk too, before
 * it looks at chunks. It removes nothing when a description cannot be read, and spares chunks that
 * an entry in flight adds to or names. */
#pragma once

#include "io/timer.h"
#include "stream/message/stream_read.h"

/* What the last sweep found that nobody names, young or old. */
typedef struct UnnamedChunks {
    uint64_t uploads, messages, bytes;
} UnnamedChunks;

/* Embedded in StreamParts. */
typedef struct ChunkSweep {
    struct Sweep *sweep; /* NULL: none under way */
    Timer timer;
    uint64_t swept_seq; /* the stream's last one then; 0: the next sweep has work anyway */
    /* Monotonic: when the leadership began, and the earliest time for a requested sweep. */
    uint64_t started_ns, rested_ns;
    bool is_requested;
    bool awaits_upload_end; /* a sweep has spared garbage because its multipart upload is open */
    UnnamedChunks unnamed;
    uint64_t took_ns; /* the last sweep */
    Map64 released;   /* for the next sweep, as Sweep.released */
    Map64 shared;     /* hashes of the nuids that several descriptions named at a sweep */
} ChunkSweep;

void chunk_sweep_init(Stream *stream);
/* A started stream: of an object store it is looked at from then on. */
void chunk_sweep_start(Stream *stream);
void chunk_sweep_done(Stream *stream);
uint64_t chunk_sweep_started_ns(const Stream *stream);
/* Another sweep begins soon. Such sweeps take a quarter of the time at most. */
void chunk_sweep_request(Stream *stream);
/* A sweep begins within a minute, and removes the chunks of nuid unless a description names them.
 */
void chunk_sweep_release(Stream *stream, Slice nuid);
/* A sweep that knows of no release would take the chunks of nuid for an upload in progress. */
bool chunk_sweep_needs_release(Stream *stream, Slice nuid);
/* A write lacks room: requests a sweep, unless one is under way or has just ended. */
void chunk_sweep_on_full(Stream *stream);
/* A multipart upload has been removed: requests a sweep if one has spared garbage for an upload. */
void chunk_sweep_on_upload_end(Stream *stream);
/* One is requested or under way. */
bool chunk_sweep_is_pending(const Stream *stream);
/* A description has been proposed. */
void chunk_sweep_note_description(Stream *stream, Slice json);
/* upload_timeout. */
int64_t chunk_sweep_timeout_ns(const Stream *stream);
/* A twelfth of it. */
uint64_t chunk_sweep_interval_ns(const Stream *stream);
/* A sweep has found several descriptions of the chunks on subject, as a rename that broke off
 * leaves them. Then only a sweep can tell when the last one has gone. */
bool chunk_sweep_saw_shared(const Stream *stream, Slice subject);
/* A member of stream info, a comma in front, when there are any. */
void chunk_sweep_info_write(Buf *out, const Stream *stream);
