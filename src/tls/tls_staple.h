/* Staples: OCSP responses that a server sends with its certificate, so that clients need not ask
 * the authority whether it was revoked. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "tls/tls_context.h"
#include "tls/tls_ocsp.h"

/* One of the certificates of a context; borrowed from that. */
typedef struct TlsOwnCert {
    TlsLink link; /* no issuer: that is neither in its file nor among the authorities */
    const char *file;
    bool must_staple; /* it says that it comes with one */
} TlsOwnCert;
/* False: there are not so many. */
bool tls_own_cert(const TlsContext *context, size_t index, TlsOwnCert *out);

/* Any thread. Copies; handshakes show it with that certificate from now on, and no
 * longer than until_s: Unix time, 0 = no end. */
void tls_show_staple(TlsContext *context, size_t index, Slice der, int64_t until_s);
