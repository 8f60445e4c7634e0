/* OCSP: writes the question whether a certificate was revoked, and verifies the response. */
#pragma once

#include <stdint.h>

#include "base/buf.h"

typedef struct x509_st X509;

enum { TLS_OCSP_RESPONSE_BYTES_MAX = 64 * 1024 };

/* A link of a chain of certificates. */
typedef struct TlsLink {
    X509 *cert, *issuer;
} TlsLink;

typedef enum TlsOcspStatus {
    TLS_OCSP_GOOD,
    TLS_OCSP_REVOKED,
    TLS_OCSP_UNKNOWN,
    TLS_OCSP_STATUSES
} TlsOcspStatus;
/* "good" */
const char *tls_ocsp_status_text(TlsOcspStatus status);

typedef struct TlsOcspResponse {
    TlsOcspStatus status;
    int64_t this_update_s, next_update_s; /* Unix time; 0 = it does not say */
} TlsOcspResponse;

/* The certificate names a responder on the web. */
bool tls_ocsp_has_responder(X509 *cert);

/* Appends the request about link.cert, in DER. */
void tls_ocsp_write_request(TlsLink link, Buf *out);

/* ERR_SYNTAX: it is malformed or about another certificate. ERR_DENIED: neither the issuer nor a
 * responder that it delegated to has signed it. */
MUST_CHECK Status tls_ocsp_verify(TlsLink link, Slice der, TlsOcspResponse *out);

/* ttl_s: how long a response without a next update holds. */
bool tls_ocsp_is_current(const TlsOcspResponse *response, double skew_s, double ttl_s);
