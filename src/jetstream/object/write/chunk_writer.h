/* ChunkWriter: cuts bytes into chunks, hashes them, and streams them to the bucket's leader, with a
 * bounded number of bytes in flight. It checks no permission. */
#pragma once

#include "jetstream/object/object_call.h"

enum { OBJECT_CHUNK_BYTES = 128 * 1024 };

typedef struct ChunkWriter ChunkWriter;

typedef struct ChunkWriterOps {
    /* After chunk_writer_add has said false: it takes more. */
    void (*on_drained)(void *cookie);
    /* Last. After chunk_writer_finish: all is hashed and stored. Or earlier, with an error. */
    void (*on_end)(void *cookie, ObjectResult result);
} ChunkWriterOps;

typedef struct ChunkTarget {
    Slice nuid;
    uint64_t chunks_before; /* that its subject has: the leader refuses a write out of place */
    const ObjectVerb *verb; /* NULL: the plain write. Another one ends in chunk_write_run */
    Slice verb_prefix;      /* stands before the body of each of its requests */
    /* Updated with the bytes, perhaps on another thread; the second may be NULL. The writer takes
     * them, and lends them back by chunk_writer_hasher. */
    Hasher *hashers[2];
} ChunkTarget;

/* Copies the slices of target. */
ChunkWriter *chunk_writer_new(const ObjectAccess *access, const ChunkTarget *target,
                              const ChunkWriterOps *ops, void *cookie);
/* Always takes the bytes. False: the caller should wait for on_drained. */
bool chunk_writer_add(ChunkWriter *writer, ObjectChunk bytes);
void chunk_writer_finish(ChunkWriter *writer);
/* After on_end. */
const Hasher *chunk_writer_hasher(const ChunkWriter *writer, unsigned index);
uint64_t chunk_writer_chunks(const ChunkWriter *writer);
uint64_t chunk_writer_last_seq(const ChunkWriter *writer);
/* NULL-safe. What it has stored stays. */
void chunk_writer_free(ChunkWriter *writer);

/* On the leader: stores the chunks of a write, and answers. body: without verb_prefix. */
void chunk_write_run(ApiCall *call, Stream *stream, Slice body, const ObjectMessage *request);
