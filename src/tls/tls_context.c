#include "tls/tls_context_private.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <string.h>
#include <time.h>

#include "base/mem.h"
#include "io/clock.h"
#include "tls/tls_names.h"
#include "tls/tls_verify.h"

typedef enum NameFit { FIT_NONE, FIT_OTHER_NAME, FIT_SOME_CLIENTS, FIT_ALL_CLIENTS } NameFit;

/* Clients that use OpenSSL also take the common name of a certificate that has no other. */
static NameFit name_fit(X509 *cert, const char *host) {
    if (host == NULL || tls_cert_has_host(cert, slice_of_text(host)))
        return FIT_ALL_CLIENTS;
    return X509_check_host(cert, host, 0, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1
               ? FIT_SOME_CLIENTS
               : FIT_OTHER_NAME;
}

/* The certificate for the name that the client asked for; the first one when none fits. */
static int choose_identity(SSL *ssl, void *cookie) {
    const TlsContext *context = cookie;
    const char *host = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    const TlsIdentity *best = NULL;
    if (context->identity_count < 2 || !SSL_is_server(ssl))
        return 1;
    NameFit best_fit = FIT_NONE;
    for (size_t i = 0; i < context->identity_count && best_fit != FIT_ALL_CLIENTS; i++) {
        const TlsIdentity *one = &context->identities[i];
        const NameFit fit = name_fit(one->cert, host);
        if (fit > best_fit &&
            (SSL_check_chain(ssl, one->cert, one->key, one->chain) & CERT_PKEY_SIGN)) {
            best = one;
            best_fit = fit;
        }
    }
    if (best == NULL)
        return 1;
    SSL_certs_clear(ssl);
    return SSL_use_cert_and_key(ssl, best->cert, best->key, best->chain, 1);
}

static Status fail(Buf *error, const char *what) {
    unsigned long why = ERR_peek_last_error();
    const char *reason = ERR_reason_error_string(why);
    buf_printf(error, "%s: %s", what, reason ? reason : "not supported");
    ERR_clear_error();
    return ERR_SYNTAX;
}

/* The order in which a server chooses: what is safe and takes a processor least. */
static const char SUITES[] =
    "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256";
static const char CIPHERS[] =
    "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
    "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305:"
    "ECDHE-ECDSA-AES128-SHA:ECDHE-RSA-AES128-SHA:ECDHE-ECDSA-AES256-SHA:ECDHE-RSA-AES256-SHA";

/* The quick ones first, whatever the system's openssl.cnf prefers. */
#define GROUPS "X25519:P-256:P-384:P-521"

bool tls_has_group(const char *name) {
    SSL_CTX *ssl = SSL_CTX_new(TLS_method());
    const bool has = ssl && SSL_CTX_set1_groups_list(ssl, name) == 1;
    SSL_CTX_free(ssl);
    ERR_clear_error();
    return has;
}

static Status set_algorithms(SSL_CTX *ssl, const TlsContext *context, Buf *error) {
    const char *ciphers = context->ciphers, *suites = context->suites, *groups = context->groups;
    Status status = OK;
    if (SSL_CTX_set_cipher_list(ssl, ciphers[0] ? ciphers : CIPHERS) != 1)
        status = fail(error, "cipher_suites");
    else if (SSL_CTX_set_ciphersuites(ssl, suites[0] ? suites : SUITES) != 1)
        status = fail(error, "cipher_suites");
    else if (groups[0] && SSL_CTX_set1_groups_list(ssl, groups) != 1)
        status = fail(error, "curve_preferences");
    else if (!groups[0] && SSL_CTX_set1_groups_list(ssl, "X25519MLKEM768:" GROUPS) != 1)
        (void)SSL_CTX_set1_groups_list(ssl, GROUPS); /* before OpenSSL 3.5 */
    ERR_clear_error(); /* where not all of ours are to be had (FIPS), those of OpenSSL stay */
    return status;
}

static SSL_CTX *new_ssl(const TlsOptions *options) {
    SSL_CTX *ssl = SSL_CTX_new(TLS_method());
    ASSERT(ssl != NULL);
    SSL_CTX_set_security_level(ssl, 1); /* keys of 1024 bits are still about */
    (void)SSL_CTX_set_min_proto_version(ssl, options->min_version == 13 ? TLS1_3_VERSION
                                                                        : TLS1_2_VERSION);
    (void)SSL_CTX_set_max_proto_version(ssl, 0);
    (void)SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_CIPHER_SERVER_PREFERENCE |
                                       SSL_OP_PRIORITIZE_CHACHA | SSL_OP_NO_COMPRESSION);
    (void)SSL_CTX_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_CTX_set_cert_verify_callback(ssl, tls_codec_verify, NULL);
    return ssl;
}

static Status set_authorities(SSL_CTX *ssl, const TlsOptions *options, Buf *error) {
    if (options->ca_file.len == 0) {
        /* OpenSSL parses the system's whole file at once, which takes 80 ms. A listener that checks
         * nobody needs one issuer at most, and the system's folder gives that on demand. */
        if (options->only_accepts && !options->verify)
            (void)SSL_CTX_set_default_verify_dir(ssl);
        else
            (void)SSL_CTX_set_default_verify_paths(ssl);
        return OK;
    }
    /* Each certificate in ca_file is a trust anchor, also an intermediate one. */
    X509_STORE *store = SSL_CTX_get_cert_store(ssl);
    (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    Status status = tls_read_authorities(options->ca_file, store, error);
    if (status != OK || !options->verify)
        return status;
    STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(store);
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) /* clients are told whom to be known to */
        (void)SSL_CTX_add_client_CA(ssl, X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i)));
    return OK;
}

static X509 *find_issuer(SSL_CTX *ssl, const TlsIdentity *own) {
    X509 *issuer = NULL;
    for (int i = 0; i < sk_X509_num(own->chain); i++)
        if (X509_check_issued(sk_X509_value(own->chain, i), own->cert) == X509_V_OK)
            return X509_dup(sk_X509_value(own->chain, i));
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    if (X509_STORE_CTX_init(search, SSL_CTX_get_cert_store(ssl), own->cert, NULL) == 1)
        (void)X509_STORE_CTX_get1_issuer(&issuer, search, own->cert);
    X509_STORE_CTX_free(search);
    return issuer;
}

static Status add_identities(TlsContext *context, const TlsOptions *options, Buf *error) {
    context->identities = mem_zalloc((options->pair_count + 1) * sizeof *context->identities);
    for (size_t i = 0; i < options->pair_count; i++) {
        TlsIdentity *one = &context->identities[context->identity_count++];
        Status status = tls_read_identity(&options->pairs[i], error, one);
        if (status != OK)
            return status;
        one->issuer = find_issuer(context->ssl, one);
        /* The first of its kind is the one that stands when nobody chooses. */
        if (SSL_CTX_use_cert_and_key(context->ssl, one->cert, one->key, one->chain, 0) != 1 &&
            i == 0)
            return fail(error, one->file);
        ERR_clear_error();
    }
    SSL_CTX_set_cert_cb(context->ssl, choose_identity, context);
    (void)SSL_CTX_set_tlsext_status_cb(context->ssl, tls_on_status_request);
    (void)SSL_CTX_set_tlsext_status_arg(context->ssl, context);
    return OK;
}

static void pin(TlsContext *context, const TlsOptions *options) {
    context->pinned = mem_zalloc((options->pinned_count + 1) * sizeof *context->pinned);
    context->pinned_count = options->pinned_count;
    for (size_t i = 0; i < options->pinned_count; i++)
        memcpy(context->pinned[i], options->pinned[i].ptr, 64);
}

Status tls_context_new(const TlsOptions *options, Buf *out_error, TlsContext **out_context) {
    TlsContext *context = mem_zalloc(sizeof *context);
    tls_codec_prepare();
    lock_init(&context->staple_lock);
    atomic_count_set(&context->refs, 1);
    context->ssl = new_ssl(options);
    tls_tickets_init(&context->ticket_keys, context->ssl);
    context->ciphers = slice_to_text(options->ciphers);
    context->suites = slice_to_text(options->suites);
    context->groups = slice_to_text(options->groups);
    context->verifies = options->verify;
    context->is_insecure = options->is_insecure;
    pin(context, options);
    Status status = set_algorithms(context->ssl, context, out_error);
    if (status == OK)
        status = set_authorities(context->ssl, options, out_error);
    if (status == OK)
        status = add_identities(context, options, out_error);
    if (status != OK) {
        tls_context_unref(context);
        return status;
    }
    *out_context = context;
    return OK;
}

Status tls_context_without_verify(const TlsOptions *options, Buf *out_error,
                                  TlsContext **out_context) {
    TlsOptions open = *options;
    open.verify = false;
    open.pinned_count = 0;
    Status status = tls_context_new(&open, out_error, out_context);
    if (status == OK)
        (*out_context)->stapled_like = tls_context_ref(options->context);
    return status;
}

void tls_context_set_judge(TlsContext *context, const TlsPeerJudge *judge) {
    context->judge = *judge;
    tls_codec_prepare_verdicts(context->ssl);
}

TlsContext *tls_context_ref(TlsContext *context) {
    if (context)
        (void)atomic_count_add(&context->refs, 1);
    return context;
}

void tls_context_unref(TlsContext *context) {
    if (context == NULL || atomic_count_sub(&context->refs, 1) > 0)
        return;
    SSL_CTX_free(context->ssl);
    tls_tickets_done(&context->ticket_keys);
    mem_free(context->ciphers);
    mem_free(context->suites);
    mem_free(context->groups);
    for (size_t i = 0; i < context->identity_count; i++)
        tls_identity_done(&context->identities[i]);
    mem_free(context->identities);
    tls_context_unref(context->stapled_like);
    lock_done(&context->staple_lock);
    mem_free(context->pinned);
    mem_free(context);
}

int64_t tls_unix_time(const ASN1_TIME *time) {
    const int64_t last_s = INT64_MAX / NS_PER_S; /* "no expiry" is written as the year 9999 */
    struct tm tm;
    if (time == NULL || ASN1_TIME_to_tm(time, &tm) != 1)
        return 0;
    int64_t unix_s = timegm(&tm);
    return unix_s < 1 ? 1 : unix_s < last_s ? unix_s : last_s;
}

TlsTerm tls_context_term(const TlsContext *context) {
    TlsTerm first = {0};
    for (size_t i = 0; i < context->identity_count; i++) {
        int64_t ends_ns = tls_unix_time(X509_get0_notAfter(context->identities[i].cert)) * NS_PER_S;
        if (first.ends_ns == 0 || ends_ns < first.ends_ns)
            first = (TlsTerm){ends_ns, slice_of_text(context->identities[i].file)};
    }
    return first;
}

Status tls_context_apply(const TlsContext *context, SSL_CTX *to) {
    Buf error = {0};
    SSL_CTX_set_security_level(to, SSL_CTX_get_security_level(context->ssl));
    for (size_t i = 0; i < context->identity_count; i++) {
        const TlsIdentity *one = &context->identities[i];
        (void)SSL_CTX_use_cert_and_key(to, one->cert, one->key, one->chain, 0);
    }
    X509_STORE *authorities = SSL_CTX_get_cert_store(context->ssl);
    const bool is_set =
        set_algorithms(to, context, &error) == OK &&
        SSL_CTX_set_min_proto_version(to, SSL_CTX_get_min_proto_version(context->ssl)) == 1 &&
        SSL_CTX_set1_chain_cert_store(to, authorities) == 1 &&
        SSL_CTX_set1_verify_cert_store(to, authorities) == 1;
    buf_done(&error);
    return is_set ? OK : ERR_UNSUPPORTED;
}

bool tls_context_is_insecure(const TlsContext *context) {
    return context->is_insecure;
}

bool tls_context_has_pins(const TlsContext *context) {
    return context && context->pinned_count > 0;
}

bool tls_context_accepts_hash(const TlsContext *context, const char *hash) {
    for (size_t i = 0; context && i < context->pinned_count; i++)
        if (strcmp(context->pinned[i], hash) == 0)
            return true;
    return !tls_context_has_pins(context);
}

bool tls_context_accepts_key(const TlsContext *context, X509 *cert) {
    char hash[65] = "";
    if (cert && context->pinned_count)
        tls_hash_key(cert, hash);
    return tls_context_accepts_hash(context, hash);
}
