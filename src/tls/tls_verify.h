/* Whether a peer's certificate is good. The rules for host names and key usage are those of Go, so
 * that the certificates made for nats-server work. */
#pragma once

#include <openssl/types.h>

#include "base/arena.h"
#include "base/slice.h"

/* host: a name, with or without a last dot, or an address. Only subjectAltName counts. A wildcard
 * is the whole first label, and stands for one label. */
bool tls_cert_has_host(X509 *cert, Slice host);

struct TlsContext;
/* This asks that of any of the context's own certificates. */
bool tls_context_has_host(const struct TlsContext *context, Slice host);
/* This gives the first DNS name of those certificates that is no wildcard, in arena. It prefers any
 * other to "localhost". It is empty if there is none. */
Slice tls_context_first_host(const struct TlsContext *context, Arena *arena);

/* In place of X509_verify_cert during a handshake. A server's certificate must also have one of
 * hosts, between which are zero bytes. False: chain has the error. */
bool tls_verify_peer(X509_STORE_CTX *chain, Slice hosts);
