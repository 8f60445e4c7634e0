#include "server/ocsp/ocsp_fetch.h"

#include <openssl/x509v3.h>

#include "http_client/http_client.h"
#include "io/clock.h"
#include "proto/base64.h"

enum { DER_SEQUENCE = 0x30, TIMEOUT_S_MAX = 24 * 3600 };

static bool transfer(const HttpFetch *request, Buf *why, Buf *out) {
    const size_t begin = out->len;
    if (why->len)
        buf_append_lit(why, "; ");
    if (http_fetch(request, out, why) != OK)
        return false;
    if (out->len > begin && out->ptr[begin] == DER_SEQUENCE)
        return true;
    out->len = begin;
    buf_append_lit(why, "the answer is no OCSP response");
    return false;
}

static void append_to_path(Buf *url, Slice der) {
    Buf text = {0};
    base64_write(&text, der);
    if (!slice_ends_with(buf_slice(url), LIT("/")))
        buf_append_char(url, '/');
    for (size_t i = 0; i < text.len; i++)
        buf_printf(url, strchr("+/=", text.ptr[i]) ? "%%%02X" : "%c", text.ptr[i]);
    buf_done(&text);
}

/* Some responders take the request only by POST, others only in the path of a GET. */
static bool fetch_at(Slice responder, Slice der, uint64_t timeout_ns, Buf *why, Buf *out) {
    Buf url = {0};
    buf_append(&url, responder);
    HttpFetch request = {.url = buf_text(&url),
                         .body = der,
                         .header = "Content-Type: application/ocsp-request",
                         .takes_proxy = true,
                         .bytes_max = TLS_OCSP_RESPONSE_BYTES_MAX,
                         .deadline_ns = clock_mono_ns() + timeout_ns};
    bool has_response = transfer(&request, why, out);
    if (!has_response && clock_mono_ns() < request.deadline_ns) {
        append_to_path(&url, der);
        request.url = buf_text(&url);
        request.body = (Slice){0};
        request.header = NULL;
        has_response = transfer(&request, why, out);
    }
    buf_done(&url);
    return has_response;
}

Status ocsp_fetch(TlsLink link, const Slice *urls, size_t url_count, double timeout_s, Buf *out_why,
                  Buf *out_der) {
    STACK_OF(OPENSSL_STRING) *own = url_count ? NULL : X509_get1_ocsp(link.cert);
    const size_t count = own ? (size_t)sk_OPENSSL_STRING_num(own) : url_count;
    const uint64_t timeout_ns =
        (uint64_t)((timeout_s < TIMEOUT_S_MAX ? timeout_s : TIMEOUT_S_MAX) * NS_PER_S);
    Buf request = {0}, why = {0};
    bool has_response = false;
    tls_ocsp_write_request(link, &request);
    for (size_t i = 0; i < count && !has_response; i++) {
        const Slice url = own ? slice_of_text(sk_OPENSSL_STRING_value(own, (int)i)) : urls[i];
        has_response = fetch_at(url, buf_slice(&request), timeout_ns, &why, out_der);
    }
    if (!has_response)
        buf_append(out_why, count ? buf_slice(&why) : LIT("no available ocsp servers"));
    X509_email_free(own);
    buf_done(&request);
    buf_done(&why);
    return has_response ? OK : ERR_IO;
}
