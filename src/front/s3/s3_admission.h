/* Admission: keeps the memory of the S3 port within its pools (object_memory.h).
 *
 * At its login a request reserves what it can come to need, or gets SlowDown. From then on it is
 * never cut off to make room. All other connections are waiting, and when they hold too much the
 * oldest give way, so that a new client always gets to show its login. */
#pragma once

#include "front/s3/s3_request.h"

typedef struct S3Connection S3Connection;

typedef enum S3UsageState {
    USAGE_NONE,
    USAGE_WAITING, /* idle, before a login, or after a refusal */
    USAGE_ADMITTED,
    USAGE_SENDING, /* the admitted request has ended, and much of its response is still here */
} S3UsageState;

/* The memory of one connection. */
typedef struct S3Usage {
    S3UsageState state;
    bool has_login; /* of its current or last request */
    size_t bytes;   /* as counted in the pools */
    size_t reserved_bytes;
    size_t shared_bytes; /* of the buffer that its last output lies in */
    Link link;           /* in S3Waiting */
} S3Usage;

/* Waiting connections of one worker, oldest first. */
typedef struct S3Waiting {
    List connections;
    size_t bytes;
} S3Waiting;

/* ---- for logins and operations. False: the request has failed with SlowDown ---- */

/* May be repeated. */
bool s3_admit(S3Request *request, bool has_login);
/* These two raise the reservation of an admitted request, before it has changed or sent anything.
 */
bool s3_reserve(S3Request *request, size_t bytes);
bool s3_reserve_download(S3Request *request, const ObjectInfo *info, uint64_t length);
/* Fails the request with SlowDown, and reports that. */
void s3_slow_down(S3Request *request);

/* ---- for the connection ---- */

/* s3_usage_update follows, except for USAGE_NONE. */
void s3_usage_enter(S3Connection *connection, S3UsageState state, bool has_login);
/* Counts what it holds now, with input_bytes for its unused input. May close waiting connections of
 * its worker or fail their requests, also its own. */
void s3_usage_update(S3Connection *connection, size_t input_bytes);
/* False: it has no login, and its place among the server's connections may be needed. */
bool s3_usage_may_stay(const S3Connection *connection);
