#include "tls/tls_staple.h"

#include <openssl/x509v3.h>

#include "io/clock.h"
#include "tls/tls_context_private.h"

enum { STATUS_REQUEST = 5 }; /* in the certificate's list of TLS features */

static bool must_staple(X509 *cert) {
    TLS_FEATURE *features = X509_get_ext_d2i(cert, NID_tlsfeature, NULL, NULL);
    bool must = false;
    for (int i = 0; i < sk_ASN1_INTEGER_num(features); i++)
        must = must || ASN1_INTEGER_get(sk_ASN1_INTEGER_value(features, i)) == STATUS_REQUEST;
    sk_ASN1_INTEGER_pop_free(features, ASN1_INTEGER_free);
    return must;
}

bool tls_own_cert(const TlsContext *context, size_t index, TlsOwnCert *out) {
    if (index >= context->identity_count)
        return false;
    const TlsIdentity *own = &context->identities[index];
    *out = (TlsOwnCert){{own->cert, own->issuer}, own->file, must_staple(own->cert)};
    return true;
}

void tls_show_staple(TlsContext *context, size_t index, Slice der, int64_t until_s) {
    Buf *staple = &context->identities[index].staple;
    lock_take(&context->staple_lock);
    buf_clear(staple);
    buf_append(staple, der);
    context->identities[index].staple_until_s = until_s;
    lock_give(&context->staple_lock);
}

int tls_on_status_request(SSL *ssl, void *cookie) {
    TlsContext *context = cookie;
    const X509 *shown = SSL_get_certificate(ssl);
    unsigned char *copy = NULL; /* OpenSSL frees it */
    const int64_t now_s = clock_wall_ns() / NS_PER_S;
    size_t len = 0;
    if (context->stapled_like)
        context = context->stapled_like;
    lock_take(&context->staple_lock);
    for (size_t i = 0; shown && i < context->identity_count && copy == NULL; i++) {
        const TlsIdentity *own = &context->identities[i];
        const bool has_ended = own->staple_until_s && own->staple_until_s <= now_s;
        len = own->staple.len;
        if (len && !has_ended && X509_cmp(shown, own->cert) == 0)
            copy = OPENSSL_memdup(own->staple.ptr, len);
    }
    lock_give(&context->staple_lock);
    if (copy == NULL || SSL_set_tlsext_status_ocsp_resp(ssl, copy, (long)len) != 1)
        return SSL_TLSEXT_ERR_NOACK;
    return SSL_TLSEXT_ERR_OK;
}
