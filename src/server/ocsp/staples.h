/* Staples: fetches and renews the OCSP responses for the server's own certificates, which
 * handshakes then staple (tls/tls_staple.h). On the main worker; threads of its own ask the
 * responders. */
#pragma once

#include "config/options.h"
#include "io/offload.h"
#include "io/worker.h"

typedef struct Staples Staples;

/* on_revoked: a certificate is not good any more, and the options say that the server shall not go
 * on with it. */
Staples *staples_new(Worker *main, void (*on_revoked)(void *cookie), void *cookie);
/* Before anybody is served; blocks for the responders unless store_dir has current staples.
 * ERR_DENIED in place of on_revoked. */
MUST_CHECK Status staples_start(Staples *staples, const Options *options);
/* In the turn of a reload. A certificate that stays keeps its staple; for a new one it blocks
 * briefly. */
void staples_configure(Staples *staples, const Options *options);
/* Whether any certificate of that context, which may be NULL, gets one. */
bool staples_are_wanted(const OcspOptions *options, const TlsContext *context);
/* Waits for the requests that run. NULL-safe. */
void staples_free(Staples *staples);
