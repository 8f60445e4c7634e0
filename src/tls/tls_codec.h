/* The codec of TLS (io/conn_codec.h): a handshake first, then records. What the owner writes waits
 * for the end of the handshake, which ConnOps.on_handshake tells of. Renegotiation is refused. The
 * connection's home is the codec's; it may move with it. */
#pragma once

#include <stdint.h>

#include "base/arena.h"
#include "base/buf.h"
#include "base/slice.h"
#include "io/conn_codec.h"
#include "tls/tls_context.h"

/* For the accepting side. takes_plain: a client that does not begin a handshake speaks without TLS,
 * and the codec goes. Takes a reference of context. */
ConnCodec *tls_codec_accept(TlsContext *context, bool takes_plain);
/* For the connecting side: to host, a name or an address, which the other side's certificate must
 * have. The handshake begins at once. */
ConnCodec *tls_codec_connect(TlsContext *context, Slice host);
/* After tls_codec_connect to a name: a certificate for this name or address is good too. */
void tls_codec_allow_host(ConnCodec *codec, Slice host);

/* "127.0.0.1", "::1": certificates rarely have those, so that the name which led there is asked for
 * instead, when it is known. */
bool tls_host_is_address(Slice host);

/* The error when the other side does not speak TLS. */
#define TLS_NO_HANDSHAKE "tls: first record does not look like a TLS handshake"
/* The error when `pinned_certs` lacks the key of the other side. */
#define TLS_NOT_PINNED "certificate not pinned"

/* Nothing of a handshake has come yet; codec may be NULL. */
bool tls_codec_is_untouched(const ConnCodec *codec);
/* Stops waiting for a handshake: the connection goes on without TLS. */
void tls_codec_give_up(ConnCodec *codec);

/* A session, as monitoring shows it. */
typedef struct TlsSession {
    const char *version;      /* "1.3" */
    const char *cipher_suite; /* "TLS_AES_128_GCM_SHA256" */
} TlsSession;
/* False when there is no TLS below codec (NULL: no codec), or its handshake is not done. */
bool tls_session(const ConnCodec *codec, TlsSession *out);

/* Certificates that the other side has shown, its own first. Borrowed for the call. */
typedef struct TlsPeerCert {
    Slice subject;
    char key_sha256[65], cert_sha256[65]; /* hex */
} TlsPeerCert;
void tls_each_peer_cert(const ConnCodec *codec, void (*each)(void *cookie, const TlsPeerCert *cert),
                        void *cookie);

/* From the peer's certificate up to its authority, each as PEM in arena; returns how many. */
size_t tls_verified_chain(const ConnCodec *codec, Arena *arena, Slice **out_chain);

/* For tls_names.c: the certificate of the other side, borrowed; NULL when it has shown none. */
typedef struct x509_st X509;
X509 *tls_peer(const ConnCodec *codec);
