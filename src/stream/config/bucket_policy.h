/* BucketPolicy: an S3 bucket policy that only allows. A document with any element that cannot be
 * honoured is refused whole. */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "stream/config/object_right.h"

enum { POLICY_BYTES_MAX = 20 * 1024 }; /* as in S3; a longer one is malformed */

typedef struct BucketPolicy BucketPolicy;

typedef enum PolicyVerdict { POLICY_VALID, POLICY_MALFORMED, POLICY_UNSUPPORTED } PolicyVerdict;

/* bucket: as NATS spells it. The policy lies in arena and in json. If it is not valid, out_why gets
 * a sentence for the user. */
PolicyVerdict bucket_policy_parse(Slice json, Slice account, Slice bucket, Arena *arena,
                                  const BucketPolicy **out_policy, Buf *out_why);
/* For a stored document. NULL: it is empty or not valid, and allows nothing. */
const BucketPolicy *bucket_policy_load(Slice json, Slice account, Slice bucket, Arena *arena);

/* The names by which a policy can refer to the sender of a request. Both may be empty. */
typedef struct Principal {
    Slice user, key_id;
} Principal;

typedef struct PolicyRequest {
    Principal principal;
    bool may_be_public; /* else the principal "*" matches nobody */
    ObjectRight right;
    Slice name; /* of the object, or the prefix of a listing */
} PolicyRequest;

/* Both are NULL-safe. At worst O(length of the policy * length of the name). */
bool bucket_policy_allows(const BucketPolicy *policy, const PolicyRequest *request);
/* It has no statement. */
bool bucket_policy_is_empty(const BucketPolicy *policy);
/* A statement has the principal "*". */
bool bucket_policy_is_public(const BucketPolicy *policy);
/* Each such statement only allows getting the objects of exactly that pattern. NULL-safe. */
bool bucket_policy_publishes_only(const BucketPolicy *policy, Slice keys);
