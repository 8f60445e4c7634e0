/* The policy of a form: the JSON document in which its signer says what may be uploaded. No I/O. */
#pragma once

#include "front/s3/s3_fault.h"
#include "object/object.h"

/* The file's size must lie between these, both inclusive. */
typedef struct FormSizes {
    uint64_t min, max;
} FormSizes;

/* Checks that the policy, which is in base64, has not expired, that the fields meet its conditions,
 * and that it has one for each field and for the bucket. Field names are in lower case. Narrows
 * *sizes by its content-length-range. What a fault is about lies in arena or in fields. */
S3Fault form_policy_check(Slice policy, ObjectPairs fields, Slice bucket, int64_t now_ns,
                          Arena *arena, FormSizes *sizes);
