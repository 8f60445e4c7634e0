/* ObjectWriter: stores an object of any size. One that fits into a chunk takes a single call and a
 * single transaction. Until the commit, readers see the object that it replaces. */
#pragma once

#include "object/object_call.h"

typedef struct ObjectWriter ObjectWriter;

typedef struct ObjectWrite {
    Slice name; /* valid UTF-8 */
    ObjectAttributes attributes;
    ObjectCondition condition;
    DigestKind checksum; /* that is stored with the object, or DIGEST_NONE */
    DigestSet digests;   /* that verify needs */
} ObjectWrite;

typedef struct ObjectWriterOps {
    /* The writer takes bytes: after object_writer_check, or after object_writer_add said false. */
    void (*on_ready)(void *cookie);
    /* All bytes are hashed. False: the writer ends without a commit and without on_end. It may be
     * called inside object_writer_finish, and must not free the writer. */
    bool (*verify)(void *cookie, const Digests *digests);
    /* Last. info is set with OBJECT_OK, and lives as long as the writer. */
    void (*on_end)(void *cookie, ObjectResult result, const ObjectInfo *info);
} ObjectWriterOps;

/* Keeps access, ops and what write points to. NULL: the user may not write that object. */
ObjectWriter *object_writer_new(const ObjectAccess *access, const ObjectWrite *write,
                                const ObjectWriterOps *ops, void *cookie);
/* Optional, before any bytes: asks the leader whether the bucket exists and has room for size
 * bytes, and whether the condition holds now. on_ready or on_end follows; the caller need not wait
 * for that. */
void object_writer_check(ObjectWriter *writer, uint64_t size);
/* Always takes the bytes. False: the caller should wait for on_ready. */
bool object_writer_add(ObjectWriter *writer, ObjectChunk bytes);
void object_writer_finish(ObjectWriter *writer);
/* NULL-safe. Purges its chunks, unless a commit was sent that may take effect. */
void object_writer_free(ObjectWriter *writer);
