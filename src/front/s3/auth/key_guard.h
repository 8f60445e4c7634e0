/* KeyGuard: closes a connection when the stored key of its running request is revoked or expires,
 * or when the server can no longer tell. A slow upload or download would else outlast its key. */
#pragma once

#include "front/s3/s3_connection.h"
#include "jetstream/catalog/keys/key_cache.h"

/* Zeroed, it is stopped. */
typedef struct KeyGuard {
    S3Connection *connection; /* NULL: it is stopped */
    Worker *home;
    Slice id;
    Timer timer;
    Wait removal, confirmation;
} KeyGuard;

/* id lives until key_guard_stop. */
void key_guard_start(KeyGuard *guard, const S3Request *request, Slice id);
/* Harmless if it is stopped. */
void key_guard_stop(KeyGuard *guard);
