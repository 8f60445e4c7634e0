/* TlsContext from the inside: for the files of this folder only. */
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "io/atomic_count.h"
#include "io/lock.h"
#include "tls/tls_context.h"
#include "tls/tls_peer_check.h"

enum { TLS_TICKET_KEY_PERIOD_S = 24 * 3600 };

typedef struct TlsTicketKey {
    unsigned char name[16], cipher[32], mac[32];
} TlsTicketKey;

typedef struct TlsTicketKeys {
    Lock lock;
    TlsTicketKey current, previous;
    int64_t made_s; /* monotonic: when the period of current began */
} TlsTicketKeys;

/* A certificate with its key and what stands between it and its authority. */
typedef struct TlsIdentity {
    X509 *cert;
    EVP_PKEY *key;
    STACK_OF(X509) * chain;
    char *file;             /* owned */
    X509 *issuer;           /* NULL = not known */
    Buf staple;             /* under staple_lock, like the next */
    int64_t staple_until_s; /* Unix time; 0 = it has no end */
} TlsIdentity;

struct TlsContext {
    AtomicCount refs;
    SSL_CTX *ssl;
    char *ciphers, *suites, *groups; /* owned; as in TlsOptions */
    TlsTicketKeys ticket_keys;
    TlsIdentity *identities;
    size_t identity_count;
    bool verifies, is_insecure;
    char (*pinned)[65]; /* hex */
    size_t pinned_count;
    Lock staple_lock;
    TlsContext *stapled_like; /* a reference: its staples are shown; NULL = own ones */
    TlsPeerJudge judge;       /* no home = none */
};

/* tls_context.c. 0: there is none. Cut to what nanoseconds can hold. */
int64_t tls_unix_time(const ASN1_TIME *time);

/* tls_codec.c: what all codecs share. */
void tls_codec_prepare(void);
/* Sets up a context whose peers are judged after their handshake. */
void tls_codec_prepare_verdicts(SSL_CTX *ssl);
/* For SSL_CTX_set_cert_verify_callback. */
int tls_codec_verify(X509_STORE_CTX *chain, void *cookie);

/* tls_ticket.c */
void tls_tickets_init(TlsTicketKeys *keys, SSL_CTX *ssl);
void tls_tickets_done(TlsTicketKeys *keys);
/* The verified chain of a peer that has one, also in a resumed session. The caller frees it. */
STACK_OF(X509) * tls_ticket_chain(const SSL *ssl);

/* tls_staple.c: cookie is the context. */
int tls_on_status_request(SSL *ssl, void *cookie);

/* tls_files.c. Errors as tls_context_new. */
MUST_CHECK Status tls_read_identity(const TlsPair *pair, Buf *out_error, TlsIdentity *out);
void tls_identity_done(TlsIdentity *identity);
/* Adds every certificate of the file to store. */
MUST_CHECK Status tls_read_authorities(Slice file, X509_STORE *store, Buf *out_error);
