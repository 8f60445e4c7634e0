#include "server/http_get.h"

#include <llhttp/llhttp.h>
#include <openssl/err.h>
#include <openssl/http.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include "base/slice.h"
#include "io/clock.h"

static time_t now_s(void) {
    return (time_t)(clock_wall_ns() / NS_PER_S);
}

typedef struct Answer {
    llhttp_t parser;
    Buf *body;
    size_t begin, bytes_max;
    bool is_complete;
} Answer;

static int on_body(llhttp_t *parser, const char *at, size_t len) {
    Answer *answer = parser->data;
    if (answer->body->len - answer->begin + len > answer->bytes_max)
        return -1;
    buf_append_bytes(answer->body, at, len);
    return 0;
}

static int on_complete(llhttp_t *parser) {
    Answer *answer = parser->data;
    answer->is_complete = true;
    return 0;
}

static void write_reason(Buf *out_error, const char *otherwise) {
    char reason[256];
    unsigned long code = ERR_get_error(), next;
    while ((next = ERR_get_error()) != 0)
        code = next;
    ERR_error_string_n(code, reason, sizeof reason);
    buf_printf(out_error, "%s", code ? reason : otherwise);
}

/* That it is this host's is checked by its address or by its name. */
static bool prepare(BIO *link, const char *host, bool is_insecure) {
    SSL *ssl = NULL;
    if (BIO_get_ssl(link, &ssl) != 1)
        return false;
    SSL_set_verify(ssl, is_insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, NULL);
    if (X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(ssl), host) == 1)
        return true;
    SSL_set_hostflags(ssl, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return SSL_set_tlsext_host_name(ssl, host) == 1 && SSL_set1_host(ssl, host) == 1;
}

static BIO *open_link(SSL_CTX *context, bool is_insecure, const char *host, const char *port) {
    BIO *link = context ? BIO_new_ssl_connect(context) : BIO_new(BIO_s_connect());
    if (link == NULL)
        return NULL;
    if (context && !prepare(link, host, is_insecure)) {
        BIO_free_all(link);
        return NULL;
    }
    (void)BIO_set_conn_hostname(link, host);
    (void)BIO_set_conn_port(link, port);
    (void)BIO_set_nbio(link, 1);
    return link;
}

/* Until the answer is whole, the other side ends it, or it is late. */
static Status read_answer(BIO *link, time_t until, Answer *answer, Buf *error) {
    char piece[4096];
    while (!answer->is_complete) {
        int got = BIO_read(link, piece, sizeof piece);
        if (got > 0) {
            if (llhttp_execute(&answer->parser, piece, (size_t)got) != HPE_OK) {
                buf_append_lit(error, "the answer is no HTTP, or too long");
                return ERR_IO;
            }
        } else if (!BIO_should_retry(link)) {
            (void)llhttp_finish(&answer->parser);
            break;
        } else if (BIO_wait(link, until, 0) <= 0) {
            break;
        }
    }
    if (answer->is_complete && answer->parser.status_code == 200)
        return OK;
    if (answer->is_complete)
        buf_printf(error, "status %u", answer->parser.status_code);
    else
        write_reason(error, "the answer did not come, or not all of it");
    return answer->is_complete && answer->parser.status_code == 404 ? ERR_NOT_FOUND : ERR_IO;
}

static bool is_pinned(BIO *link, const TlsContext *tls) {
    SSL *ssl = NULL;
    return BIO_get_ssl(link, &ssl) != 1 || tls_context_accepts_key(tls, ssl);
}

/* tls: may be NULL. */
static Status ask(BIO *link, const TlsContext *tls, Slice request, time_t until, Answer *answer,
                  Buf *error) {
    int timeout_s = (int)(until - now_s());
    if (BIO_do_connect_retry(link, timeout_s > 0 ? timeout_s : 1, -1) <= 0) {
        write_reason(error, "it could not be reached");
        return ERR_IO;
    }
    if (tls && !is_pinned(link, tls)) {
        buf_append_lit(error, "certificate not pinned");
        return ERR_IO;
    }
    while (request.len > 0) {
        int put = BIO_write(link, request.ptr, (int)request.len);
        if (put > 0) {
            request = slice_from_at(request, (size_t)put);
        } else if (!BIO_should_retry(link) || BIO_wait(link, until, 0) <= 0) {
            write_reason(error, "the request could not be sent");
            return ERR_IO;
        }
    }
    return read_answer(link, until, answer, error);
}

static SSL_CTX *secure_context(void) {
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());
    if (context != NULL)
        (void)SSL_CTX_set_default_verify_paths(context);
    return context;
}

Status http_get(const char *url, const TlsContext *tls, size_t bytes_max, int timeout_s,
                Buf *out_body, Buf *out_error) {
    char *host = NULL, *port = NULL, *path = NULL;
    int has_tls = 0;
    Buf request = {0};
    llhttp_settings_t settings;
    Answer answer = {.body = out_body, .begin = out_body->len, .bytes_max = bytes_max};

    ERR_clear_error();
    if (OSSL_HTTP_parse_url(url, &has_tls, NULL, &host, &port, NULL, &path, NULL, NULL) != 1) {
        write_reason(out_error, "it is no URL");
        return ERR_IO;
    }
    llhttp_settings_init(&settings);
    settings.on_body = on_body;
    settings.on_message_complete = on_complete;
    llhttp_init(&answer.parser, HTTP_RESPONSE, &settings);
    answer.parser.data = &answer;
    buf_printf(&request, "GET %s HTTP/1.1\r\nHost: %s:%s\r\nConnection: close\r\n\r\n", path, host,
               port);
    bool is_insecure = tls && tls_context_is_insecure(tls);
    SSL_CTX *own = has_tls && !tls ? secure_context() : NULL;
    SSL_CTX *context = has_tls && tls ? tls_context_ssl(tls) : own;
    BIO *link = has_tls && context == NULL ? NULL : open_link(context, is_insecure, host, port);
    Status status = ERR_IO;
    if (link != NULL)
        status = ask(link, tls, buf_slice(&request), now_s() + timeout_s, &answer, out_error);
    else
        write_reason(out_error, "it could not be reached");
    BIO_free_all(link);
    SSL_CTX_free(own);
    OPENSSL_free(host);
    OPENSSL_free(port);
    OPENSSL_free(path);
    buf_done(&request);
    return status;
}
