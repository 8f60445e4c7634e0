/* On the leader: changes what a name stands for, in one transaction. */
#pragma once

#include "object/object_store.h"

/* Sent between servers: the values stay. */
typedef enum CommitKind {
    COMMIT_OBJECT = 0, /* makes stored chunks the object */
    COMMIT_CHECK,      /* stores nothing: whether an object of that size would be accepted now */
    COMMIT_DELETE,
    COMMIT_TAGS,
    COMMIT_ATTRIBUTES, /* of the object with that nuid */
    COMMIT_KINDS,
} CommitKind;

/* These values are sent between servers too, so they stay. */
typedef enum CommitOrigin {
    FROM_S3 = 0,
    FROM_CLIENT,              /* of NATS, in a versioned bucket */
    FROM_LATIN1_CLIENT,       /* the same, on the subject of NAME_LATIN1 */
    FROM_RULE,                /* a lifecycle rule */
    FROM_PLAIN_BASE64_CLIENT, /* as FROM_CLIENT, on the subject of NAME_PLAIN_BASE64 */
    COMMIT_ORIGINS,
} CommitOrigin;

static inline CommitOrigin commit_origin_of_client(NameForm form) {
    return form == NAME_LATIN1         ? FROM_LATIN1_CLIENT
           : form == NAME_PLAIN_BASE64 ? FROM_PLAIN_BASE64_CLIENT
                                       : FROM_CLIENT;
}

typedef struct ObjectCommit {
    CommitKind kind;
    const ObjectInfo *info;
    ObjectCondition condition;
    const ObjectChunk *chunks; /* its last ones, which are not stored yet */
    size_t chunk_count;
    const TxnOp *others; /* more operations of the same transaction */
    size_t other_count;
    CommitOrigin origin;
    /* Unless it is FROM_S3: Stream.led_ns of its sender. Under another leadership it may be long
     * outdated, and ends with OBJECT_NOT_DONE unless it has a receipt. */
    int64_t led_ns;
    uint64_t version; /* as in ObjectAccess */
    /* Another condition: the sequence of the description. If it fails, step has the actual one. */
    bool has_expected_seq;
    uint64_t expected_seq;
} ObjectCommit;

/* A step as those of object_store.h. It judges the condition, checks that all chunks are there, and
 * releases those of the object that it replaces. If it fails, the new chunks stay. Commits of one
 * name run in turn. What commit points to lives until `then`, where step has the sequence and time
 * of the description.
 *
 * A write that has a receipt (commit_receipt.h) succeeds again, and changes nothing.
 *
 * OBJECT_OUTCOME_UNKNOWN: an earlier attempt may have a receipt that is dropped by now.
 * OBJECT_NOT_FOUND: the condition names an ETag, and there is no object.
 * OBJECT_CONFLICT: chunks are missing, or an expected sequence of `others` was not met. */
void object_commit(ObjectStep *step, ApiCall *call, Stream *stream, const ObjectCommit *commit);
