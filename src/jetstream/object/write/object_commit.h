/* On the leader: makes stored chunks an object, in one transaction. */
#pragma once

#include "jetstream/object/object_store.h"

typedef struct ObjectCommit {
    const ObjectInfo *info; /* is_deleted: the object is deleted */
    ObjectCondition condition;
    const ObjectChunk *chunks; /* its last ones, which are not stored yet */
    size_t chunk_count;
    const TxnOp *others; /* more operations of the same transaction */
    size_t other_count;
} ObjectCommit;

/* A step as those of object_store.h. It judges the condition, checks that all chunks are there, and
 * releases those of the object that it replaces. What commit points to lives until `then`.
 * OBJECT_CONFLICT: chunks are missing, or an expected sequence of `others` was not met. */
void object_commit(ObjectStep *step, ApiCall *call, Stream *stream, const ObjectCommit *commit);
