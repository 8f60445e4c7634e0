/* A cluster's own certificate authority. Keys are P-256; results are PEM text in the arena. */
#pragma once

#include "command/init/settings.h"

typedef struct PemPair {
    Slice certificate, key;
} PemPair;

MUST_CHECK Status authority_create(Slice cluster, Arena *arena, Buf *error, PemPair *out);
/* Makes pair's certificate, and its key if that is empty. The certificate serves both ends of a
 * route. It never outlives the CA, so the alert on its expiry covers the CA too. */
MUST_CHECK Status authority_issue(PemPair ca, const InitSettings *settings, Slice host,
                                  Arena *arena, Buf *error, PemPair *pair);
bool authority_is_certificate(Slice pem);
