#include "tls/tls_ocsp.h"

#include <openssl/err.h>
#include <openssl/ocsp.h>
#include <openssl/x509v3.h>

#include "io/clock.h"
#include "tls/tls_context_private.h"
#include "tls/tls_ocsp_repair.h"

const char *tls_ocsp_status_text(TlsOcspStatus status) {
    static const char *const texts[TLS_OCSP_STATUSES] = {"good", "revoked", "unknown"};
    return texts[status];
}

bool tls_ocsp_has_responder(X509 *cert) {
    STACK_OF(OPENSSL_STRING) *urls = X509_get1_ocsp(cert);
    bool has_any = false;
    for (int i = 0; i < sk_OPENSSL_STRING_num(urls) && !has_any; i++)
        has_any = slice_equal_ignoring_case(
            slice_first(slice_of_text(sk_OPENSSL_STRING_value(urls, i)), 4), LIT("http"));
    X509_email_free(urls);
    return has_any;
}

void tls_ocsp_write_request(TlsLink link, Buf *out) {
    OCSP_REQUEST *request = OCSP_REQUEST_new();
    unsigned char *der = NULL;
    (void)OCSP_request_add0_id(request, OCSP_cert_to_id(EVP_sha1(), link.cert, link.issuer));
    const int len = i2d_OCSP_REQUEST(request, &der);
    buf_append(out, slice_from(der, len > 0 ? (size_t)len : 0));
    OPENSSL_free(der);
    OCSP_REQUEST_free(request);
}

/* ---- verifying ---- */

static OCSP_RESPONSE *parse(Slice der) {
    const unsigned char *bytes = (const unsigned char *)der.ptr;
    return der.len ? d2i_OCSP_RESPONSE(NULL, &bytes, (long)der.len) : NULL;
}

/* Whether the signer that basic names has signed these bytes with the signature of basic. */
static bool has_signed(OCSP_BASICRESP *basic, STACK_OF(X509) * signers, Slice der) {
    const unsigned char *bytes = (const unsigned char *)der.ptr;
    ASN1_TYPE *value = d2i_ASN1_TYPE(NULL, &bytes, (long)der.len);
    X509 *signer = NULL;
    const bool has =
        value && OCSP_resp_get0_signer(basic, &signer, signers) == 1 &&
        ASN1_item_verify(ASN1_ITEM_rptr(ASN1_ANY), OCSP_resp_get0_tbs_sigalg(basic),
                         OCSP_resp_get0_signature(basic), value, X509_get0_pubkey(signer)) == 1;
    ASN1_TYPE_free(value);
    return has;
}

/* original: what the signature of a repaired response is about; else empty. */
static bool is_signed_for(OCSP_BASICRESP *basic, Slice original, X509 *issuer) {
    X509_STORE *store = X509_STORE_new();
    STACK_OF(X509) *signers = sk_X509_new_null();
    (void)X509_STORE_add_cert(store, issuer);
    (void)X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
    (void)sk_X509_push(signers, issuer);
    unsigned long flags = OCSP_TRUSTOTHER | OCSP_NOEXPLICIT;
    if (original.len && has_signed(basic, signers, original))
        flags |= OCSP_NOSIGS;
    bool is_signed = OCSP_basic_verify(basic, signers, store, flags) == 1;
    sk_X509_free(signers);
    X509_STORE_free(store);
    return is_signed;
}

/* A response may name the certificate by another hash than the request did. */
static OCSP_SINGLERESP *find_status(OCSP_BASICRESP *basic, TlsLink link) {
    const EVP_MD *const hashes[] = {EVP_sha1(), EVP_sha256(), EVP_sha384(), EVP_sha512()};
    int at = -1;
    for (size_t i = 0; i < sizeof hashes / sizeof hashes[0] && at < 0; i++) {
        OCSP_CERTID *id = OCSP_cert_to_id(hashes[i], link.cert, link.issuer);
        at = id ? OCSP_resp_find(basic, id, -1) : -1;
        OCSP_CERTID_free(id);
    }
    return at < 0 ? NULL : OCSP_resp_get0(basic, at);
}

Status tls_ocsp_verify(TlsLink link, Slice der, TlsOcspResponse *out) {
    Buf repaired = {0};
    Slice original = {0};
    const bool is_repaired = tls_ocsp_repair(der, &repaired, &original);
    OCSP_RESPONSE *response = parse(is_repaired ? buf_slice(&repaired) : der);
    buf_done(&repaired);
    OCSP_BASICRESP *basic = response ? OCSP_response_get1_basic(response) : NULL;
    OCSP_SINGLERESP *single = basic ? find_status(basic, link) : NULL;
    ASN1_GENERALIZEDTIME *from = NULL, *until = NULL;
    const int kind = single ? OCSP_single_get0_status(single, NULL, NULL, &from, &until) : -1;
    Status status = ERR_SYNTAX;
    if (single)
        status = is_signed_for(basic, original, link.issuer) ? OK : ERR_DENIED;
    if (status == OK)
        *out = (TlsOcspResponse){.status = kind == V_OCSP_CERTSTATUS_GOOD      ? TLS_OCSP_GOOD
                                           : kind == V_OCSP_CERTSTATUS_REVOKED ? TLS_OCSP_REVOKED
                                                                               : TLS_OCSP_UNKNOWN,
                                 .this_update_s = tls_unix_time(from),
                                 .next_update_s = tls_unix_time(until)};
    OCSP_BASICRESP_free(basic);
    OCSP_RESPONSE_free(response);
    ERR_clear_error();
    return status;
}

bool tls_ocsp_is_current(const TlsOcspResponse *response, double skew_s, double ttl_s) {
    const double now = (double)clock_wall_ns() / NS_PER_S, from = (double)response->this_update_s;
    const double until = response->next_update_s ? (double)response->next_update_s : from + ttl_s;
    return from <= now + skew_s && until >= now - skew_s;
}
