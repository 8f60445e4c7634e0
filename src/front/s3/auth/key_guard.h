/* KeyGuard: closes a connection when the stored key of its running request is revoked, expires or
 * loses a right or that secret, or when the server can no longer tell. A slow upload or download
 * would else outlast its key. */
#pragma once

#include "catalog/keys/key_cache.h"
#include "front/s3/s3_connection.h"

/* Zeroed, it is stopped. */
typedef struct KeyGuard {
    S3Connection *connection; /* NULL: it is stopped */
    Worker *home;
    const StoredKey *key; /* as the request found it */
    Slice secret;
    Timer timer;
    Wait change, confirmation;
} KeyGuard;

/* key, and its secret that signed the request, live until key_guard_stop. */
void key_guard_start(KeyGuard *guard, const S3Request *request, const StoredKey *key, Slice secret);
/* Harmless if it is stopped. */
void key_guard_stop(KeyGuard *guard);
