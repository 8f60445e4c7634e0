/* TlsContext: certificates, keys and rules of many connections, read from files once. Counted, and
 * immutable but for its staples and ticket keys: workers share it. After a reload new connections
 * have a new one; the others keep theirs. Serves both sides of a connection. */
#pragma once

#include <stdint.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/status.h"
#include "tls/tls_options.h"

/* Reads the files. ERR_NOT_FOUND, ERR_SYNTAX: out_error names the file and what is wrong with it.
 */
MUST_CHECK Status tls_context_new(const TlsOptions *options, Buf *out_error,
                                  TlsContext **out_context);
/* Any thread; both NULL-safe. */
TlsContext *tls_context_ref(TlsContext *context);
void tls_context_unref(TlsContext *context);

/* This makes the context of a listener that asks for no client certificate, as monitoring does. */
MUST_CHECK Status tls_context_without_verify(const TlsOptions *options, Buf *out_error,
                                             TlsContext **out_context);

/* Whether this OpenSSL has the key exchange of that name. */
bool tls_has_group(const char *name);

struct ssl_ctx_st;
struct x509_st;
/* For the connections of a library: gives its context the certificate, authorities and algorithms
 * of this one. The caller verifies the peer (tls_verify.h). Any thread. */
MUST_CHECK Status tls_context_apply(const TlsContext *context, struct ssl_ctx_st *to);
bool tls_context_is_insecure(const TlsContext *context);
/* Whether the key of the other side is among the pinned ones, if there are any. cert may be NULL.
 */
bool tls_context_accepts_key(const TlsContext *context, struct x509_st *cert);
/* This decides by the hash of the key (tls_peer_key). If context is NULL, none is pinned. */
bool tls_context_accepts_hash(const TlsContext *context, const char *hash);
bool tls_context_has_pins(const TlsContext *context);

/* This describes the certificate that ends first. */
typedef struct TlsTerm {
    int64_t ends_ns; /* wall; 0 = there is none */
    Slice file;      /* of the context */
} TlsTerm;
TlsTerm tls_context_term(const TlsContext *context);
