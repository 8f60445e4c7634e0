#include "http_client/http_client.h"

#include <dlfcn.h>

#define CURL_DISABLE_TYPECHECK /* its macros take no function pointers */
#include <curl/curl.h>
#include <openssl/err.h>
#include <openssl/http.h>
#include <openssl/ssl.h>

#include "base/mem.h"
#include "io/clock.h"
#include "tls/tls_codec.h"
#include "tls/tls_verify.h"

enum {
    REDIRECTS_MAX = 10,
    CONNECT_S_MAX = 15,
    STALL_S_MAX = 30, /* a session's request fails after so long below STALL_BYTES_PER_S */
    STALL_BYTES_PER_S = 1024,
};

/* ---- what is loaded once, and stays ---- */

/* clang-format off */
#define FUNCTIONS(X) \
    X(global_init) X(version_info) X(free) \
    X(easy_init) X(easy_setopt) X(easy_perform) X(easy_getinfo) X(easy_strerror) X(easy_cleanup) \
    X(easy_reset) X(slist_append) X(slist_free_all) \
    X(url) X(url_set) X(url_get) X(url_cleanup)
/* clang-format on */

#define DECLARE(name) typeof(curl_##name) *(name);
static struct {
    FUNCTIONS(DECLARE)
} curl;

static Buf load_error;
static X509_STORE *system_authorities;
static AtomicCount is_given_up;

static bool find_functions(void *library) {
    bool has_all = true;
#define FIND(name) has_all = has_all && (curl.name = dlsym(library, "curl_" #name));
    FUNCTIONS(FIND)
    return has_all;
}

/* libcurl hands its SSL_CTX to this program, so both need the same OpenSSL. */
static bool shares_openssl(void) {
    return slice_starts_with(slice_of_text(curl.version_info(CURLVERSION_NOW)->ssl_version),
                             LIT("OpenSSL/" OPENSSL_MSTR(OPENSSL_VERSION_MAJOR) "."));
}

static void load_curl(void) {
    void *library = dlopen("libcurl.so.4", RTLD_LAZY);
    if (!library || !find_functions(library))
        buf_append(&load_error, slice_of_text(dlerror()));
    else if (curl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK || !shares_openssl())
        buf_append_lit(&load_error, "the installed one does not work with this OpenSSL");
}

Status http_client_load(Buf *out_error) {
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    (void)CRYPTO_THREAD_run_once(&once, load_curl);
    if (load_error.len == 0)
        return OK;
    buf_printf(
        out_error,
        "backups to S3, a URL resolver and OCSP need libcurl: %.*s. Install the package libcurl4",
        SLICE_ARG(buf_slice(&load_error)));
    return ERR_UNSUPPORTED;
}

static void load_authorities(void) {
    system_authorities = X509_STORE_new();
    ASSERT(system_authorities != NULL);
    (void)X509_STORE_set_default_paths(system_authorities);
}

void http_client_give_up(void) {
    atomic_count_set(&is_given_up, 1);
}

/* ---- a transfer ---- */

typedef struct Transfer {
    const HttpFetch *request;
    CURL *handle;
    const AtomicCount *is_stopped; /* may be NULL */
    Buf url;
    struct curl_slist header;
    Buf body;
    const char *refusal; /* why a callback has ended it */
    char error[CURL_ERROR_SIZE];
} Transfer;

/* NULL: it is no URL. For curl.free. */
static char *host_of(const char *url) {
    CURLU *parts = curl.url();
    char *host = NULL;
    if (parts && curl.url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK)
        (void)curl.url_get(parts, CURLUPART_HOST, &host, 0);
    curl.url_cleanup(parts);
    return host;
}

static int verify_server(X509_STORE_CTX *chain, void *cookie) {
    Transfer *transfer = cookie;
    const TlsContext *tls = transfer->request->tls;
    char *url = NULL; /* after a redirect, the new one */
    if (tls && !tls_context_accepts_key(tls, X509_STORE_CTX_get0_cert(chain))) {
        transfer->refusal = TLS_NOT_PINNED;
        X509_STORE_CTX_set_error(chain, X509_V_ERR_CERT_REJECTED);
        return 0;
    }
    if (tls && tls_context_is_insecure(tls))
        return 1;
    (void)curl.easy_getinfo(transfer->handle, CURLINFO_EFFECTIVE_URL, &url);
    char *host = host_of(url);
    const bool is_good = tls_verify_peer(chain, slice_of_text(host));
    curl.free(host);
    return is_good;
}

static CURLcode on_tls(CURL *handle, void *ssl, void *cookie) {
    static CRYPTO_ONCE once = CRYPTO_ONCE_STATIC_INIT;
    const Transfer *transfer = cookie;
    const TlsContext *tls = transfer->request->tls;
    SSL_CTX_set_cert_verify_callback(ssl, verify_server, cookie);
    const bool is_set = tls ? tls_context_apply(tls, ssl) == OK
                            : CRYPTO_THREAD_run_once(&once, load_authorities) &&
                                  SSL_CTX_set1_verify_cert_store(ssl, system_authorities) == 1;
    return is_set ? CURLE_OK : CURLE_SSL_CERTPROBLEM;
}

static size_t on_body(char *bytes, size_t size, size_t count, void *cookie) {
    Transfer *transfer = cookie;
    if (transfer->body.len + count > transfer->request->bytes_max) {
        transfer->refusal = "the response is too large";
        return 0;
    }
    buf_append_bytes(&transfer->body, bytes, count);
    return count;
}

static int on_progress(void *cookie, curl_off_t to_get, curl_off_t got, curl_off_t to_send,
                       curl_off_t sent) {
    const AtomicCount *is_stopped = ((const Transfer *)cookie)->is_stopped;
    return atomic_count_get(&is_given_up) || (is_stopped && atomic_count_get(is_stopped));
}

/* "": none. Unlike libcurl, OpenSSL also reads HTTP_PROXY in capitals, as Go does. */
static const char *proxy_of(const HttpFetch *request) {
    if (!request->takes_proxy || !slice_starts_with(slice_of_text(request->url), LIT("http:")))
        return "";
    char *host = host_of(request->url);
    const char *proxy = host ? OSSL_HTTP_adapt_proxy(NULL, NULL, host, 0) : NULL;
    curl.free(host);
    return proxy ? proxy : "";
}

#define SET(option, value) (curl.easy_setopt(transfer->handle, CURLOPT_##option, value) == CURLE_OK)

/* verify_server checks the host, by the same rules as for routes. */
static bool set_tls(Transfer *transfer) {
    return SET(SSL_CTX_FUNCTION, on_tls) && SET(SSL_CTX_DATA, transfer) &&
           SET(SSL_VERIFYHOST, 0L) && SET(CAINFO, NULL) && SET(CAPATH, NULL);
}

/* QUICK_EXIT: a transfer that ends does not wait for a silent name server. */
static bool set_limits(Transfer *transfer, long timeout_ms) {
    return SET(TIMEOUT_MS, timeout_ms) && SET(NOSIGNAL, 1L) && SET(QUICK_EXIT, 1L) &&
           SET(XFERINFOFUNCTION, on_progress) && SET(XFERINFODATA, transfer) &&
           SET(NOPROGRESS, 0L) && SET(PROTOCOLS_STR, "http,https") &&
           SET(MAXREDIRS, (long)REDIRECTS_MAX);
}

/* Go takes a bare "@" in a user or password, and libcurl does not. */
static void escape_login(const char *url, Buf *out) {
    for (const char *at = url; *at; at++)
        if (*at == '@' && at[1 + strcspn(at + 1, "@/?#")] == '@')
            buf_append_lit(out, "%40");
        else
            buf_append_char(out, *at);
}

static bool set_request(Transfer *transfer) {
    const HttpFetch *request = transfer->request;
    escape_login(request->url, &transfer->url);
    transfer->header.data = (char *)(uintptr_t)request->header;
    if (request->body.len &&
        !(SET(POSTFIELDS, request->body.ptr) && SET(POSTFIELDSIZE, (long)request->body.len)))
        return false;
    return SET(URL, buf_text(&transfer->url)) && SET(USERAGENT, "holdwater") &&
           SET(HTTPHEADER, request->header ? &transfer->header : NULL) &&
           SET(PROXY, proxy_of(request)) && SET(PROXYPORT, 80L) && SET(FOLLOWLOCATION, 1L) &&
           SET(POSTREDIR, (long)CURL_REDIR_POST_ALL) && SET(WRITEFUNCTION, on_body) &&
           SET(WRITEDATA, transfer) && SET(ERRORBUFFER, transfer->error);
}

static const char *failure_of(const Transfer *transfer, CURLcode result) {
    if (result == CURLE_OK || transfer->refusal)
        return transfer->refusal;
    return transfer->error[0] ? transfer->error : curl.easy_strerror(result);
}

/* NULL, or why there is no response. */
static const char *perform(Transfer *transfer, long *out_code) {
    const uint64_t now_ns = clock_mono_ns(), deadline_ns = transfer->request->deadline_ns;
    const long timeout_ms =
        1 + (long)(now_ns < deadline_ns ? (deadline_ns - now_ns) / NS_PER_MS : 0);
    if (atomic_count_get(&is_given_up))
        return "the server is shutting down";
    if (!set_tls(transfer) || !set_limits(transfer, timeout_ms) || !set_request(transfer))
        return "libcurl refuses an option: it has to be 7.87 or later";
    CURLcode result = curl.easy_perform(transfer->handle);
    if (result == CURLE_OK)
        result = curl.easy_getinfo(transfer->handle, CURLINFO_RESPONSE_CODE, out_code);
    return failure_of(transfer, result);
}

/* Goes by the last "@", so that it also hides the password of a URL that is malformed. */
static void write_url(Buf *out, const char *url) {
    const char *slashes = strstr(url, "://"), *at = strrchr(url, '@');
    if (at)
        buf_printf(out, " <%.*s[REDACTED]%s>",
                   slashes && slashes < at ? (int)(slashes + 3 - url) : 0, url, at);
    else
        buf_printf(out, " <%s>", url);
}

Status http_fetch(const HttpFetch *request, Buf *out_body, Buf *out_error) {
    if (http_client_load(out_error) != OK)
        return ERR_IO;
    Transfer transfer = {.request = request, .handle = curl.easy_init()};
    long code = 0;
    const char *failure = transfer.handle ? perform(&transfer, &code) : "out of memory";
    if (failure)
        buf_append(out_error, slice_of_text(failure));
    else if (code != 200)
        buf_printf(out_error, "status %ld", code);
    if (code == 200 || request->keeps_error_body)
        buf_append(out_body, buf_slice(&transfer.body));
    if (code != 200)
        write_url(out_error, request->url);
    curl.easy_cleanup(transfer.handle);
    buf_done(&transfer.url);
    buf_done(&transfer.body);
    ERR_clear_error();
    return code == 200 ? OK : code == 404 ? ERR_NOT_FOUND : ERR_IO;
}

/* ---- sessions ---- */

struct HttpSession {
    Transfer transfer; /* the TLS context of an open connection points to it */
};

Status http_session_open(const AtomicCount *is_stopped, Buf *out_error, HttpSession **out_session) {
    Status status = http_client_load(out_error);
    if (status != OK)
        return status;
    HttpSession *session = mem_alloc(sizeof *session);
    session->transfer = (Transfer){.handle = curl.easy_init(), .is_stopped = is_stopped};
    ASSERT(session->transfer.handle != NULL);
    *out_session = session;
    return OK;
}

void http_session_close(HttpSession *session) {
    if (session)
        curl.easy_cleanup(session->transfer.handle);
    mem_free(session);
}

/* The first takes away the type of a form, which libcurl gives to any body. The second saves the
 * round trip of "100 Continue". */
static struct curl_slist *list_headers(Slice lines) {
    struct curl_slist *list =
        curl.slist_append(curl.slist_append(NULL, "Content-Type:"), "Expect:");
    for (Slice line; slice_cut(&lines, '\n', &line);) {
        char *text = slice_to_text(line);
        list = curl.slist_append(list, text);
        ASSERT(list != NULL);
        mem_free(text);
    }
    return list;
}

Status http_session_send(HttpSession *session, const char *method, const HttpFetch *request,
                         Slice headers, long *out_code, Buf *out_body, Buf *out_error) {
    Transfer *transfer = &session->transfer;
    struct curl_slist *list = list_headers(headers);
    CURLcode result = CURLE_UNKNOWN_OPTION;
    buf_clear(out_body);
    *transfer = (Transfer){request, transfer->handle, transfer->is_stopped, .body = *out_body};
    if (set_tls(transfer) && set_limits(transfer, 0) && set_request(transfer) &&
        SET(CUSTOMREQUEST, method) && SET(HTTPHEADER, list) && SET(FOLLOWLOCATION, 0L) &&
        SET(CONNECTTIMEOUT, (long)CONNECT_S_MAX) && SET(LOW_SPEED_TIME, (long)STALL_S_MAX) &&
        SET(LOW_SPEED_LIMIT, (long)STALL_BYTES_PER_S))
        result = curl.easy_perform(transfer->handle);
    (void)curl.easy_getinfo(transfer->handle, CURLINFO_RESPONSE_CODE, out_code);
    const Status status = result == CURLE_OK ? OK : result == CURLE_WRITE_ERROR ? ERR_FULL : ERR_IO;
    if (status == ERR_IO)
        buf_append(out_error, slice_of_text(failure_of(transfer, result)));
    *out_body = transfer->body;
    curl.easy_reset(transfer->handle);
    curl.slist_free_all(list);
    buf_done(&transfer->url);
    ERR_clear_error();
    return status;
}
