#include "command/init/authority.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "tls/tls_codec.h"

enum {
    CA_DAYS = 20 * 365,
    BACKDATED_DAYS = 1, /* for hosts whose clocks are behind */
    SERIAL_BITS = 127,
};

DEFINE_CLEANUP(X509, X509_free)
DEFINE_CLEANUP(EVP_PKEY, EVP_PKEY_free)
DEFINE_CLEANUP(BIO, BIO_vfree)

static X509 *parse_certificate(Slice pem) {
    CLEANUP(BIO_vfree) BIO *in = BIO_new_mem_buf(pem.ptr, (int)pem.len);
    return in ? PEM_read_bio_X509(in, NULL, NULL, NULL) : NULL;
}

/* The empty passphrase keeps OpenSSL from asking for one. */
static EVP_PKEY *parse_key(Slice pem) {
    char passphrase[] = "";
    CLEANUP(BIO_vfree) BIO *in = BIO_new_mem_buf(pem.ptr, (int)pem.len);
    return in ? PEM_read_bio_PrivateKey(in, NULL, NULL, passphrase) : NULL;
}

static Slice text_of(BIO *bio, Arena *arena) {
    char *text;
    const long len = BIO_get_mem_data(bio, &text);
    return arena_copy(arena, slice_from(text, (size_t)len));
}

static bool write_pair(X509 *certificate, EVP_PKEY *key, Arena *arena, PemPair *out) {
    CLEANUP(BIO_vfree) BIO *first = BIO_new(BIO_s_mem());
    CLEANUP(BIO_vfree) BIO *second = BIO_new(BIO_s_mem());
    if (!first || !second || !PEM_write_bio_X509(first, certificate) ||
        !PEM_write_bio_PrivateKey(second, key, NULL, NULL, 0, NULL, NULL))
        return false;
    *out = (PemPair){text_of(first, arena), text_of(second, arena)};
    return true;
}

static bool extend(X509 *certificate, X509 *issuer, int nid, const char *value) {
    X509V3_CTX context = {0};
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_nconf_nid(NULL, &context, nid, value);
    const bool is_added = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return is_added;
}

static bool fill(X509 *certificate, X509 *issuer, EVP_PKEY *key, Slice name, int days) {
    BIGNUM *serial = BN_new();
    name = slice_first(name, ub_common_name);
    const bool is_filled =
        certificate && key && serial && X509_set_version(certificate, X509_VERSION_3) &&
        BN_rand(serial, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) &&
        BN_to_ASN1_INTEGER(serial, X509_get_serialNumber(certificate)) &&
        X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName, MBSTRING_ASC,
                                   (const unsigned char *)name.ptr, (int)name.len, -1, 0) &&
        X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
        X509_time_adj_ex(X509_getm_notBefore(certificate), -BACKDATED_DAYS, 0, NULL) &&
        X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, NULL) &&
        X509_set_pubkey(certificate, key) &&
        extend(certificate, issuer, NID_subject_key_identifier, "hash");
    BN_free(serial);
    return is_filled;
}

static bool end_with_issuer(X509 *certificate, const X509 *issuer) {
    const ASN1_TIME *end = X509_get0_notAfter(issuer);
    return ASN1_TIME_compare(X509_get0_notAfter(certificate), end) <= 0 ||
           X509_set1_notAfter(certificate, end);
}

static Status fail_in_openssl(Buf *error) {
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return init_fail(error, "OpenSSL cannot make a certificate: %s",
                     reason ? reason : "no reason given");
}

Status authority_create(Slice cluster, Arena *arena, Buf *error, PemPair *out) {
    CLEANUP(EVP_PKEY_free) EVP_PKEY *key = EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    CLEANUP(X509_free) X509 *ca = X509_new();
    if (fill(ca, ca, key, init_text(arena, "CA of %.*s", SLICE_ARG(cluster)), CA_DAYS) &&
        extend(ca, ca, NID_basic_constraints, "critical,CA:TRUE,pathlen:0") &&
        extend(ca, ca, NID_key_usage, "critical,keyCertSign,cRLSign") &&
        X509_sign(ca, key, EVP_sha256()) && write_pair(ca, key, arena, out))
        return OK;
    return fail_in_openssl(error);
}

static Slice add_name(Slice names, Slice name, Arena *arena) {
    return init_text(arena, "%s%s%s:%.*s", names.ptr, names.len ? "," : "",
                     tls_host_is_address(name) ? "IP" : "DNS", SLICE_ARG(name));
}

/* Some clients check a server's certificate against another name than its address: nats.js against
 * "localhost", and nats-py against the host that told it of that address. */
static Slice alternative_names(const InitSettings *settings, Slice host, Arena *arena) {
    Slice names = add_name(LIT(""), host, arena), rest = settings->other_names;
    for (Slice name; rest.len && slice_cut(&rest, ',', &name);)
        names = add_name(names, name, arena);
    if (!tls_host_is_address(host))
        return names;
    for (size_t i = 0; i < settings->host_count; i++)
        if (!slice_equal(settings->hosts[i], host))
            names = add_name(names, settings->hosts[i], arena);
    return add_name(names, LIT("localhost"), arena);
}

Status authority_issue(PemPair ca, const InitSettings *settings, Slice host, Arena *arena,
                       Buf *error, PemPair *pair) {
    CLEANUP(X509_free) X509 *issuer = parse_certificate(ca.certificate);
    CLEANUP(EVP_PKEY_free) EVP_PKEY *issuer_key = parse_key(ca.key);
    if (!issuer || !issuer_key || X509_check_private_key(issuer, issuer_key) != 1)
        return init_fail(
            error, "operator/ca.pem and operator/ca.key are corrupt, encrypted or not a pair");
    if (X509_cmp_current_time(X509_get0_notAfter(issuer)) <= 0)
        return init_fail(error, "operator/ca.pem has expired");

    CLEANUP(EVP_PKEY_free)
    EVP_PKEY *key =
        pair->key.len ? parse_key(pair->key) : EVP_PKEY_Q_keygen(NULL, NULL, "EC", "P-256");
    if (!key && pair->key.len)
        return init_fail(error, "%.*s/server.key is corrupt: delete it to get a new key",
                         SLICE_ARG(host));
    CLEANUP(X509_free) X509 *own = X509_new();
    if (fill(own, issuer, key, host, (int)settings->days) && end_with_issuer(own, issuer) &&
        extend(own, issuer, NID_authority_key_identifier, "keyid") &&
        extend(own, issuer, NID_basic_constraints, "critical,CA:FALSE") &&
        extend(own, issuer, NID_key_usage, "critical,digitalSignature") &&
        extend(own, issuer, NID_ext_key_usage, "serverAuth,clientAuth") &&
        extend(own, issuer, NID_subject_alt_name, alternative_names(settings, host, arena).ptr) &&
        X509_sign(own, issuer_key, EVP_sha256()) && write_pair(own, key, arena, pair))
        return OK;
    return fail_in_openssl(error);
}

bool authority_is_certificate(Slice pem) {
    CLEANUP(X509_free) X509 *certificate = parse_certificate(pem);
    return certificate != NULL;
}
