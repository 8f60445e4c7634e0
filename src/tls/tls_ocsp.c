#include "tls/tls_ocsp.h"

#include <openssl/err.h>
#include <openssl/http.h>
#include <openssl/ocsp.h>
#include <openssl/x509v3.h>

#include "base/mem.h"
#include "io/clock.h"
#include "tls/tls_context_private.h"
#include "tls/tls_ocsp_repair.h"

enum { NAP_MS = 20 };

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

/* ---- fetching ---- */

typedef struct Responder {
    char *host, *port, *path;
    int has_tls;
    time_t deadline;
} Responder;

static time_t now_s(void) {
    return (time_t)(clock_wall_ns() / NS_PER_S);
}

/* The system has to trust the responder's certificate, and that has to name the host. */
static BIO *new_tls_socket(const char *host) {
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context == NULL)
        return NULL;
    (void)SSL_CTX_set_default_verify_paths(context);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    BIO *socket = BIO_new_ssl_connect(context);
    SSL_CTX_free(context);
    SSL *ssl = NULL;
    Slice name = slice_of_text(host);
    if (slice_starts_with(name, LIT("[")))
        name = slice_from(name.ptr + 1, name.len - 2);
    if (socket && BIO_get_ssl(socket, &ssl) == 1 && tls_expect_host(ssl, name))
        return socket;
    BIO_free_all(socket);
    return NULL;
}

/* OpenSSL itself would dial a closed port again and again until the deadline. */
static BIO *dial(const Responder *responder) {
    BIO *socket = responder->has_tls ? new_tls_socket(responder->host) : BIO_new(BIO_s_connect());
    if (socket == NULL)
        return NULL;
    (void)BIO_set_conn_hostname(socket, responder->host);
    (void)BIO_set_conn_port(socket, responder->port);
    (void)BIO_set_nbio(socket, 1);
    while (BIO_do_connect(socket) <= 0)
        if (!BIO_should_retry(socket) || BIO_wait(socket, responder->deadline, NAP_MS) <= 0) {
            BIO_free_all(socket);
            return NULL;
        }
    return socket;
}

/* A POST of body, or without one a GET. */
static bool transfer(const Responder *responder, const char *path, Slice body, Buf *out) {
    const bool has_proxy =
        !responder->has_tls && OSSL_HTTP_adapt_proxy(NULL, NULL, responder->host, 0) != NULL;
    BIO *socket = has_proxy ? NULL : dial(responder), *response = NULL;
    BIO *request = body.len ? BIO_new_mem_buf(body.ptr, (int)body.len) : NULL;
    const int left_s = (int)(responder->deadline - now_s());
    if ((socket || has_proxy) && left_s > 0)
        response = OSSL_HTTP_transfer(NULL, responder->host, responder->port, path, 0, NULL, NULL,
                                      socket, NULL, NULL, NULL, 0, NULL,
                                      request ? "application/ocsp-request" : NULL, request, NULL, 1,
                                      TLS_OCSP_RESPONSE_BYTES_MAX, left_s, 0);
    char *bytes = NULL;
    long len = response ? BIO_get_mem_data(response, &bytes) : 0;
    if (len > 0)
        buf_append_bytes(out, bytes, (size_t)len);
    BIO_free(response);
    BIO_free(request);
    BIO_free_all(socket);
    return len > 0;
}

/* Some responders take the request only in the path. */
static bool transfer_in_path(const Responder *responder, Slice request, Buf *out) {
    unsigned char *text = mem_alloc(request.len * 2 + 4);
    const int len = EVP_EncodeBlock(text, (const unsigned char *)request.ptr, (int)request.len);
    Buf path = {0};
    buf_printf(&path, slice_ends_with(slice_of_text(responder->path), LIT("/")) ? "%s" : "%s/",
               responder->path);
    for (int i = 0; i < len; i++)
        buf_printf(&path, strchr("+/=", text[i]) ? "%%%02X" : "%c", text[i]);
    bool has_response = transfer(responder, buf_text(&path), (Slice){0}, out);
    buf_done(&path);
    mem_free(text);
    return has_response;
}

static bool fetch_at(const char *url, Slice request, int timeout_s, Buf *why, Buf *out) {
    Responder responder = {.deadline = now_s() + timeout_s + 1}; /* this second may be over */
    bool has_response =
        OSSL_HTTP_parse_url(url, &responder.has_tls, NULL, &responder.host, &responder.port, NULL,
                            &responder.path, NULL, NULL) == 1 &&
        (transfer(&responder, responder.path, request, out) ||
         transfer_in_path(&responder, request, out));
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    if (!has_response)
        buf_printf(why, "%s%s: %s", why->len ? "; " : "", url, reason ? reason : "no response");
    OPENSSL_free(responder.host);
    OPENSSL_free(responder.port);
    OPENSSL_free(responder.path);
    ERR_clear_error();
    return has_response;
}

Status tls_ocsp_fetch(TlsLink link, const Slice *urls, size_t url_count, int timeout_s,
                      Buf *out_why, Buf *out_der) {
    STACK_OF(OPENSSL_STRING) *own = url_count ? NULL : X509_get1_ocsp(link.cert);
    OCSP_REQUEST *request = OCSP_REQUEST_new();
    unsigned char *der = NULL;
    bool has_response = false;
    (void)OCSP_request_add0_id(request, OCSP_cert_to_id(EVP_sha1(), link.cert, link.issuer));
    const int len = i2d_OCSP_REQUEST(request, &der);
    const Slice bytes = slice_from(der, len > 0 ? (size_t)len : 0);
    for (size_t i = 0; i < url_count && !has_response; i++) {
        char *url = slice_to_text(urls[i]);
        has_response = fetch_at(url, bytes, timeout_s, out_why, out_der);
        mem_free(url);
    }
    for (int i = 0; i < sk_OPENSSL_STRING_num(own) && !has_response; i++)
        has_response =
            fetch_at(sk_OPENSSL_STRING_value(own, i), bytes, timeout_s, out_why, out_der);
    if (url_count == 0 && sk_OPENSSL_STRING_num(own) <= 0)
        buf_append_lit(out_why, "no available ocsp servers");
    X509_email_free(own);
    OPENSSL_free(der);
    OCSP_REQUEST_free(request);
    return has_response ? OK : ERR_IO;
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

Status tls_ocsp_verify(TlsLink link, Slice der, TlsOcspResponse *out) {
    Buf repaired = {0};
    Slice original = {0};
    const bool is_repaired = tls_ocsp_repair(der, &repaired, &original);
    OCSP_RESPONSE *response = parse(is_repaired ? buf_slice(&repaired) : der);
    buf_done(&repaired);
    OCSP_BASICRESP *basic = response ? OCSP_response_get1_basic(response) : NULL;
    OCSP_CERTID *id = OCSP_cert_to_id(EVP_sha1(), link.cert, link.issuer);
    ASN1_GENERALIZEDTIME *from = NULL, *until = NULL;
    int kind = V_OCSP_CERTSTATUS_UNKNOWN;
    Status status = ERR_SYNTAX;
    if (basic && id && OCSP_resp_find_status(basic, id, &kind, NULL, NULL, &from, &until) == 1)
        status = is_signed_for(basic, original, link.issuer) ? OK : ERR_DENIED;
    if (status == OK)
        *out = (TlsOcspResponse){.status = kind == V_OCSP_CERTSTATUS_GOOD      ? TLS_OCSP_GOOD
                                           : kind == V_OCSP_CERTSTATUS_REVOKED ? TLS_OCSP_REVOKED
                                                                               : TLS_OCSP_UNKNOWN,
                                 .this_update_s = tls_unix_time(from),
                                 .next_update_s = tls_unix_time(until)};
    OCSP_CERTID_free(id);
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
