/* The names in a certificate: as text, and as candidates for a user (verify_and_map). */
#pragma once

#include "base/arena.h"
#include "base/buf.h"
#include "base/slice.h"
#include "io/conn_codec.h"
#include "tls/tls_context.h"

typedef struct x509_st X509;

/* "CN=a,O=b": what Go shows of the subject. */
void tls_write_subject(X509 *cert, Buf *out);
void tls_write_issuer(X509 *cert, Buf *out);
/* SHA-256 in hex, of the public key with its kind, and of the certificate. */
void tls_hash_key(X509 *cert, char out[65]);
void tls_hash_cert(X509 *cert, char out[65]);
/* This writes the hash of the other side's key, which is empty when it has shown none. */
void tls_peer_key(const ConnCodec *codec, char out[65]);
/* False: the context pins keys, and not that of the other side. A handshake checks the pins of the
 * context that it began with, which a reload may have replaced since. */
bool tls_peer_is_pinned(const ConnCodec *codec, const TlsContext *context);

/* One value of a distinguished name: those of one relative name have the same rdn. */
typedef struct TlsNamePart {
    unsigned rdn;
    Slice type, value;
} TlsNamePart;

typedef struct TlsDistinguishedName {
    TlsNamePart *parts;
    size_t count;
    unsigned rdn_count;
} TlsDistinguishedName;

/* What a certificate says that its owner is called, in the order in which a user is looked for:
 * names (e-mail, DNS, URI), then subject, by its parts, then subject_texts. */
typedef struct TlsNames {
    Slice *names;
    size_t name_count;
    bool has_subject; /* false: it has parts of unknown kinds */
    TlsDistinguishedName subject;
    Slice subject_texts[2];
    size_t subject_text_count;
} TlsNames;

/* All of it in arena. False when the other side of codec has shown no certificate. */
bool tls_peer_names(const ConnCodec *codec, Arena *arena, TlsNames *out);
void tls_cert_names(X509 *cert, Arena *arena, TlsNames *out);
/* Whether a DNS name in the certificate of the other side covers host. */
bool tls_peer_has_host(const ConnCodec *codec, Slice host);

/* "CN=a, O=b" with the escapes of RFC 4514. False: it is no such name. Borrows or takes from
 * arena. */
bool tls_parse_name(Slice text, Arena *arena, TlsDistinguishedName *out);
/* Equal names have the same parts, and in the same order unless in_any_order is set. */
bool tls_name_equal(const TlsDistinguishedName *a, const TlsDistinguishedName *b,
                    bool in_any_order);
