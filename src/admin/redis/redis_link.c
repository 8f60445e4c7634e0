#include "admin/redis/redis_link.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "io/clock.h"
#include "proto/redis/redis_key.h"
#include "proto/redis/resp_write.h"
#include "proto/url.h"

enum { CONNECT_S = 10, SILENCE_S = 30, READ_BYTES = 64 * 1024 };

bool redis_fail(RedisLink *link, const char *format, ...) {
    va_list args;

    buf_clear(link->error);
    buf_append_lit(link->error, "Redis at ");
    url_write_address(link->error, link->options->url.host, link->options->url.port);
    buf_append_lit(link->error, ": ");
    va_start(args, format);
    buf_vprintf(link->error, format, args);
    va_end(args);
    link->is_refused = false;
    return false;
}

static const char *openssl_reason(const char *otherwise) {
    const unsigned long error = ERR_peek_error();
    const char *text =
        ERR_SYSTEM_ERROR(error) ? strerror(ERR_GET_REASON(error)) : ERR_reason_error_string(error);

    if (ERR_GET_LIB(error) == ERR_LIB_BIO && ERR_GET_REASON(error) == ERR_R_SYS_LIB)
        text = "the host is not known";
    ERR_clear_error();
    return text ? text : otherwise;
}

/* ---- connecting ---- */

static bool load_files(RedisLink *link, SSL_CTX *context) {
    const RedisOptions *options = link->options;
    const char *key = options->tls_key ? options->tls_key : options->tls_cert, *file = NULL;

    if (options->tls_ca && !SSL_CTX_load_verify_file(context, options->tls_ca))
        file = options->tls_ca;
    else if (options->tls_cert && !SSL_CTX_use_certificate_chain_file(context, options->tls_cert))
        file = options->tls_cert;
    else if (key && !SSL_CTX_use_PrivateKey_file(context, key, SSL_FILETYPE_PEM))
        file = key;
    else if (!options->tls_ca)
        (void)SSL_CTX_set_default_verify_paths(context);
    return !file || redis_fail(link, "cannot load %s: %s", file, openssl_reason("it is invalid"));
}

static bool add_tls(RedisLink *link, SSL **out_ssl) {
    const char *host = link->options->url.host.ptr;
    SSL_CTX *context = SSL_CTX_new(TLS_client_method());

    ASSERT(context);
    SSL_CTX_set_verify(context, SSL_VERIFY_PEER, NULL);
    const bool is_loaded = load_files(link, context);
    if (is_loaded) {
        link->bio = BIO_push(BIO_new_ssl(context, 1), link->bio);
        (void)BIO_get_ssl(link->bio, out_ssl);
        if (!X509_VERIFY_PARAM_set1_ip_asc(SSL_get0_param(*out_ssl), host)) {
            (void)SSL_set1_host(*out_ssl, host);
            (void)SSL_set_tlsext_host_name(*out_ssl, host);
        }
    }
    SSL_CTX_free(context);
    return is_loaded;
}

/* Repeats one step of OpenSSL until it is done. */
static bool connect_bio(BIO *bio) {
    const time_t end = time(NULL) + CONNECT_S;

    while (BIO_do_connect(bio) <= 0) {
        if (!BIO_should_retry(bio) || BIO_wait(bio, end, 0) == 0)
            return false;
        ERR_clear_error();
    }
    return true;
}

static bool connect_link(RedisLink *link) {
    const RedisUrl *url = &link->options->url;
    Buf address = {0};
    SSL *ssl = NULL;

    url_write_address(&address, url->host, url->port);
    link->bio = BIO_new_connect(buf_text(&address));
    buf_done(&address);
    ASSERT(link->bio);
    ERR_clear_error();
    (void)BIO_set_conn_mode(link->bio, BIO_SOCK_NONBLOCK | BIO_SOCK_NODELAY);
    if (!connect_bio(link->bio))
        return redis_fail(link, "cannot connect: %s", openssl_reason("no answer"));
    if (!url->is_tls)
        return true;
    if (!add_tls(link, &ssl))
        return false;
    if (connect_bio(link->bio))
        return true;
    if (SSL_get_verify_result(ssl) != X509_V_OK)
        return redis_fail(link,
                          "its certificate is not accepted: %s. Name its CA with --from-tlsca",
                          X509_verify_cert_error_string(SSL_get_verify_result(ssl)));
    return redis_fail(link, "the TLS handshake failed: %s. A port without TLS needs redis://",
                      openssl_reason("no answer"));
}

static bool is_acknowledged(RedisLink *link, const char *what) {
    OWNED_REPLY *reply = redis_read_as(link, REDIS_REPLY_STATUS, what);
    return reply != NULL;
}

static bool log_in(RedisLink *link) {
    const RedisUrl *url = &link->options->url;

    if (url->user.len)
        redis_send(link, "AUTH %b %b", url->user.ptr, url->user.len, url->password.ptr,
                   url->password.len);
    else if (url->password.len)
        redis_send(link, "AUTH %b", url->password.ptr, url->password.len);
    if ((url->user.len || url->password.len) && !is_acknowledged(link, "AUTH"))
        return false;
    if (url->database == 0)
        return true;
    redis_send(link, "SELECT %llu", (unsigned long long)url->database);
    return is_acknowledged(link, "SELECT");
}

bool redis_open(RedisLink *link) {
    link->reader = redisReaderCreate();
    ASSERT(link->reader);
    if (connect_link(link) && log_in(link))
        return true;
    redis_close(link);
    return false;
}

void redis_close(RedisLink *link) {
    BIO_free_all(link->bio);
    if (link->reader)
        redisReaderFree(link->reader);
    buf_done(&link->output);
    link->bio = NULL;
    link->reader = NULL;
}

/* ---- commands and replies ---- */

void redis_send(RedisLink *link, const char *format, ...) {
    va_list args;
    char *command;

    va_start(args, format);
    const int len = redisvFormatCommand(&command, format, args);
    va_end(args);
    ASSERT(len > 0);
    buf_append_bytes(&link->output, command, (size_t)len);
    redisFreeCommand(command);
}

void redis_write_words(Buf *out, const Slice *words, size_t count) {
    resp_write_array((RespOut){out}, count);
    for (size_t i = 0; i < count; i++)
        resp_write_bulk((RespOut){out}, words[i]);
}

void redis_send_words(RedisLink *link, const Slice *words, size_t count) {
    redis_write_words(&link->output, words, count);
}

static bool fail_as_lost(RedisLink *link) {
    const bool is_unanswered = BIO_number_read(link->bio) == 0 && !link->options->url.is_tls;
    return redis_fail(link, "the connection was lost: %s%s", openssl_reason("it was closed"),
                      is_unanswered ? ". A port with TLS needs rediss://" : "");
}

/* After a read or write that has moved nothing. False: the link has failed. */
static bool wait_again(RedisLink *link, uint64_t since_ns) {
    if (!BIO_should_retry(link->bio))
        return fail_as_lost(link);
    if (clock_mono_ns() - since_ns > (uint64_t)SILENCE_S * NS_PER_S)
        return redis_fail(link, "no answer for %d s", SILENCE_S);
    (void)BIO_wait(link->bio, time(NULL) + 1, 0);
    ERR_clear_error();
    return true;
}

/* Redis reads a pipeline whether or not its replies are taken, so this cannot deadlock. */
static bool flush(RedisLink *link) {
    uint64_t since_ns = clock_mono_ns();

    for (size_t at = 0, len; at < link->output.len;) {
        const Slice rest = slice_from_at(buf_slice(&link->output), at);
        if (BIO_write_ex(link->bio, rest.ptr, rest.len, &len) == 1) {
            at += len;
            since_ns = clock_mono_ns();
        } else if (!wait_again(link, since_ns)) {
            return false;
        }
    }
    buf_clear(&link->output);
    return true;
}

bool redis_poll(RedisLink *link, redisReply **out_reply) {
    char bytes[READ_BYTES];
    size_t len;

    for (;;) {
        if (redisReaderGetReply(link->reader, (void **)out_reply) != REDIS_OK)
            return redis_fail(link, "its answer is not that of Redis: %s", link->reader->errstr);
        if (*out_reply)
            return true;
        if (link->output.len && !flush(link))
            return false;
        if (BIO_read_ex(link->bio, bytes, sizeof bytes, &len) != 1)
            return BIO_should_retry(link->bio) || fail_as_lost(link);
        (void)redisReaderFeed(link->reader, bytes, len); /* the next reply has its error */
    }
}

redisReply *redis_read(RedisLink *link) {
    redisReply *reply = NULL;
    uint64_t since_ns = 0, received = 0;

    while (redis_poll(link, &reply) && !reply) {
        if (since_ns == 0 || BIO_number_read(link->bio) != received)
            since_ns = clock_mono_ns();
        received = BIO_number_read(link->bio);
        if (!wait_again(link, since_ns))
            break;
    }
    return reply;
}

static bool is_cluster_change(Slice error) {
    return slice_starts_with(error, LIT("MOVED ")) || slice_starts_with(error, LIT("ASK ")) ||
           slice_starts_with(error, LIT("TRYAGAIN")) ||
           slice_starts_with(error, LIT("CLUSTERDOWN"));
}

static bool is_temporary(Slice error) {
    return is_cluster_change(error) || slice_starts_with(error, LIT("LOADING")) ||
           slice_starts_with(error, LIT("BUSY")) || slice_starts_with(error, LIT("MASTERDOWN")) ||
           slice_starts_with(error, LIT("ERR max number of clients"));
}

bool redis_reject(RedisLink *link, redisReply *reply, const char *what) {
    const Slice error = reply_text(reply);

    if (reply->type == REDIS_REPLY_ERROR) {
        redis_fail(link, "%s is refused: ", what);
        redis_key_quote(link->error, error);
    } else {
        redis_fail(link, "the answer to %s is not understood", what);
    }
    if (slice_starts_with(error, LIT("NOAUTH")))
        buf_append_lit(link->error, ". Write redis://:PASSWORD@HOST, or set REDISCLI_AUTH");
    if (is_cluster_change(error))
        buf_append_lit(link->error, ". A slot has moved or has no primary. The copy can continue "
                                    "once the cluster is stable");
    link->is_refused = !is_temporary(error);
    freeReplyObject(reply);
    return false;
}

redisReply *redis_read_as(RedisLink *link, int type, const char *what) {
    redisReply *reply = redis_read(link);
    return reply && (reply->type == type || redis_reject(link, reply, what)) ? reply : NULL;
}

redisReply *redis_read_optional(RedisLink *link, const char *what) {
    redisReply *reply = redis_read(link);

    if (!reply || reply->type != REDIS_REPLY_ERROR)
        return reply;
    const Slice error = reply_text(reply);
    if (slice_starts_with(error, LIT("NOPERM")) ||
        (slice_starts_with(error, LIT("ERR")) && !is_temporary(error)))
        return reply;
    redis_reject(link, reply, what);
    return NULL;
}

Slice reply_member(const redisReply *reply, const char *name) {
    for (size_t i = 0; i + 1 < reply->elements; i += 2)
        if (slice_equal(reply_text(reply->element[i]), slice_of_text(name)))
            return reply_text(reply->element[i + 1]);
    return LIT("");
}
