/* ChunkWriter: cuts bytes into chunks, hashes them, and streams them to the bucket's leader, with
 * up to 4 MiB in flight (object_memory.h). It checks no permission. Its owner may free it in its
 * callbacks, which never come inside a call of this header. */
#pragma once

#include "object/object_call.h"

enum { OBJECT_CHUNK_BYTES = 128 * 1024, CHUNKS_PER_WRITE = 4 };

typedef struct ChunkWriter ChunkWriter;

/* How far the chunks of a subject go. */
typedef struct ChunkPosition {
    uint64_t count, last_seq;
} ChunkPosition;

typedef struct ChunkWriterOps {
    /* After chunk_writer_add has said false: it takes more. Not after chunk_writer_finish. */
    void (*on_drained)(void *cookie);
    /* Last. After chunk_writer_finish: all is hashed and stored. Or earlier, with an error. */
    void (*on_end)(void *cookie, ObjectResult result);
    /* A write has failed, perhaps by a change of leader. The writer keeps its unconfirmed chunks
     * until chunk_writer_resume. NULL: it ends instead, as it does below RECOVERY_LEVEL. */
    void (*on_interrupted)(void *cookie);
} ChunkWriterOps;

typedef struct ChunkTarget {
    Slice nuid;
    ChunkPosition start;    /* of its subject: the leader refuses a write out of place */
    const ObjectVerb *verb; /* NULL: the plain write. Another one ends in chunk_write_run */
    Slice verb_prefix;      /* stands before the body of each of its requests */
    /* Updated with the bytes, perhaps on another thread; the second may be NULL. The writer takes
     * them, and lends them back by chunk_writer_hasher. */
    Hasher *hashers[2];
} ChunkTarget;

/* Copies the slices of target. Keeps access and ops. */
ChunkWriter *chunk_writer_new(const ObjectAccess *access, const ChunkTarget *target,
                              const ChunkWriterOps *ops, void *cookie);
/* Always takes the bytes. False: the caller should wait for on_drained. */
bool chunk_writer_add(ChunkWriter *writer, ObjectChunk bytes);
void chunk_writer_finish(ChunkWriter *writer);
/* After on_interrupted: asks the leader what it has stored, and sends the rest. */
void chunk_writer_resume(ChunkWriter *writer);
/* This is the last chunk that a leader has confirmed. */
uint64_t chunk_writer_last_seq(const ChunkWriter *writer);
/* After on_end with OBJECT_OK. The chunks do not include those before its start. */
const Hasher *chunk_writer_hasher(const ChunkWriter *writer, unsigned index);
uint64_t chunk_writer_chunks(const ChunkWriter *writer);
/* NULL-safe. What it has stored stays. */
void chunk_writer_free(ChunkWriter *writer);

/* ---- chunk_write.c and chunk_resume.c: the leader ---- */

extern const ObjectVerb CHUNK_WRITE_VERB, CHUNK_RESUME_VERB;

/* Proposes the chunks of a write before it returns, or refuses them; answers when they are stored.
 * body: without verb_prefix. */
void chunk_write_run(ApiCall *call, Stream *stream, Slice body, const ObjectMessage *request);
