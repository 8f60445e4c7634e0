/* Asks the OCSP responders of a certificate whether it was revoked. */
#pragma once

#include "tls/tls_ocsp.h"

/* Blocks, up to timeout_s for each responder: those of urls, or without any those that the
 * certificate names. Appends the response, unverified. ERR_IO: out_why says why there is none. */
MUST_CHECK Status ocsp_fetch(TlsLink link, const Slice *urls, size_t url_count, double timeout_s,
                             Buf *out_why, Buf *out_der);
