/* BucketOp: creates, reads, configures or deletes a bucket, or lists those of an account.
 *
 * Each function returns false if the user may not do that, and then done is not called. */
#pragma once

#include "base/vec.h"
#include "object/bucket/bucket_info.h"
#include "object/bucket/stream_request.h"
#include "object/object_call.h"

/* Embedded in its owner, who zeroes it and sets the first fields. It can be used again once it is
 * done. */
typedef struct BucketOp BucketOp;
struct BucketOp {
    const ObjectAccess *access;
    Arena *arena; /* of the results */
    void (*done)(BucketOp *op, ObjectResult result);
    BucketInfo wanted; /* the settings for bucket_create and bucket_configure */

    /* Results. */
    BucketInfo info;         /* of bucket_read and bucket_peek */
    VEC(BucketInfo) buckets; /* of bucket_list, without tags and CORS rules */
    bool is_at_stream_limit; /* why bucket_create has said OBJECT_FULL */

    /* Private. */
    ObjectCall call;
    StreamRequest request;
    BucketSetting setting;
    int64_t replicas;
    unsigned tries;
    bool must_reopen; /* the bucket, if a deletion ends now */
};

/* right: what the user needs for the request that this serves. */
bool bucket_read(BucketOp *op, ObjectRight right);
/* This reads without a permission, for CORS: a preflight has no user. */
void bucket_peek(BucketOp *op);
/* replicas 0: bucket_usual_replicas. OBJECT_BUCKET_EXISTS: nothing has changed. */
bool bucket_create(BucketOp *op, int64_t replicas);
/* Changes that one setting; an empty one is removed. */
bool bucket_configure(BucketOp *op, BucketSetting setting);
/* Only if it has no object. OBJECT_CONFLICT: others kept writing to it. */
bool bucket_delete(BucketOp *op);
bool bucket_list(BucketOp *op);

/* Ends it without done, and frees what it holds. Harmless when idle. */
void bucket_op_end(BucketOp *op);

/* Whether this server has heard of the bucket. It may be a moment behind. */
bool bucket_is_known(struct JetStream *js, const Account *account, Slice bucket);
/* One for each server that this cluster should have, three at most. */
int64_t bucket_usual_replicas(const struct JetStream *js);
