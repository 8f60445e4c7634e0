/* S3Fault: why a parser refuses a request. The parsers do no I/O, and leave the response to their
 * caller. */
#pragma once

#include "base/slice.h"
#include "front/s3/s3_error.h"

typedef struct S3Fault {
    S3Error error;       /* S3_OK: there is none */
    const char *message; /* NULL: the error's usual one. S3_NotImplemented: the feature */
    Slice about;         /* empty, or what the message is about; borrowed from the input */
} S3Fault;

#define S3_NO_FAULT ((S3Fault){0})

static inline S3Fault s3_fault(S3Error error, const char *message) {
    return (S3Fault){.error = error, .message = message};
}
