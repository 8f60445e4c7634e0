/* A Target in an S3 bucket: PutObject, GetObject, DeleteObject and ListObjectsV2. */
#include <time.h>

#include "backup/aws_settings.h"
#include "backup/s3_listing.h"
#include "backup/target_private.h"
#include "base/assert.h"
#include "base/mem.h"
#include "config/s3_address.h"
#include "front/s3/auth/signing.h"
#include "front/s3/s3_own_backup.h"
#include "front/s3/s3_xml.h"
#include "http_client/http_client.h"
#include "io/clock.h"
#include "io/thread.h"
#include "object/digests.h"
#include "proto/base64.h"
#include "proto/json.h"

enum {
    ATTEMPTS_MAX = 5,
    PAUSE_MS = 200,           /* after the first attempt; it doubles up to the fifth */
    RESTORE_PATIENCE_S = 600, /* a restore repeats a request for so long */
    PAGES_MAX = 10000,        /* a longer listing fails */
    ERROR_BYTES_MAX = 64 * 1024,
    MESSAGE_BYTES_MAX = 300, /* the rest is cut */
};

struct S3Client {
    Arena *arena;
    AwsSettings aws;
    TlsContext *tls;
    HttpSession *session;
    const char *scheme;
    uint64_t source; /* as in TargetSettings */
    Buf host;
    Buf root;   /* "/bucket", or empty if the host names the bucket */
    Buf prefix; /* empty, or with a slash at its end */
};

typedef struct S3Call {
    const char *method;
    const char *path;
    Slice query; /* of a listing, in canonical form; then the request goes to the bucket */
    Slice body;
    size_t bytes_max;
} S3Call;

/* ---- requests ---- */

/* Appends the request's headers, one in a line. */
static void sign(S3Client *s3, const S3Call *call, Slice path, Buf *out) {
    const time_t now_s = clock_wall_ns() / NS_PER_S;
    const AwsSettings *aws = &s3->aws;
    Buf hash = {0}, names = {0}, scope = {0}, canonical = {0}, text = {0};
    SigningKey4 key;
    char date[32];
    (void)strftime(date, sizeof date, "%Y%m%dT%H%M%SZ", gmtime_r(&now_s, &(struct tm){0}));
    signing_write_sha256(&hash, call->body);
    if (strcmp(call->method, "PUT") == 0) { /* a bucket with object lock requires it */
        Digests digests;
        digests_of(call->body, DIGEST_BIT(DIGEST_MD5), &digests);
        buf_append_lit(out, "content-md5:");
        base64_write(out, digests_get(&digests, DIGEST_MD5));
        buf_append_char(out, '\n');
        buf_append_lit(&names, "content-md5;");
    }
    buf_printf(out, "host:%s\nx-amz-content-sha256:%s\nx-amz-date:%s\n", buf_text(&s3->host),
               buf_text(&hash), date);
    buf_append_lit(&names, "host;x-amz-content-sha256;x-amz-date");
    if (aws->session_token.len) {
        buf_printf(out, "x-amz-security-token:%.*s\n", SLICE_ARG(aws->session_token));
        buf_append_lit(&names, ";x-amz-security-token");
    }
    buf_printf(&canonical, "%s\n%.*s\n%.*s\n%s\n%s\n%s", call->method, SLICE_ARG(path),
               SLICE_ARG(call->query), buf_text(out), buf_text(&names), buf_text(&hash));
    buf_printf(&scope, "%.8s/%.*s/s3/aws4_request", date, SLICE_ARG(aws->region));
    buf_printf(&text, "AWS4-HMAC-SHA256\n%s\n%s\n", date, buf_text(&scope));
    signing_write_sha256(&text, buf_slice(&canonical));
    signing_derive_key(aws->secret_key, buf_slice(&scope), &key);
    buf_printf(out,
               "Authorization: AWS4-HMAC-SHA256 Credential=%.*s/%s, SignedHeaders=%s, Signature=",
               SLICE_ARG(aws->access_key), buf_text(&scope), buf_text(&names));
    signing_write_v4(out, &key, buf_slice(&text));
    buf_done(&hash);
    buf_done(&names);
    buf_done(&scope);
    buf_done(&canonical);
    buf_done(&text);
}

static bool contains(Slice text, Slice part) {
    return part.len && slice_find_slice(text, part) < text.len;
}

/* ERR_AGAIN: another attempt may succeed. Only NoSuchKey says that a file is absent. */
static Status read_refusal(const S3Client *s3, long code, Slice body, Buf *out_why) {
    Arena *arena = arena_new();
    const XmlElement *root;
    if (xml_parse(body, arena, &root) != OK)
        root = NULL;
    const XmlElement *parts[] = {xml_child(root, "Code"), xml_child(root, "Message")};
    const Slice name = parts[0] ? parts[0]->text : (Slice){0};
    buf_printf(out_why, "status %ld", code);
    for (size_t i = 0; i < 2 && parts[i] && !contains(parts[i]->text, s3->aws.session_token); i++) {
        buf_append_lit(out_why, ": ");
        json_go_escape(out_why, slice_first(parts[i]->text, MESSAGE_BYTES_MAX));
    }
    if (code / 100 == 3)
        buf_append_lit(out_why, " (check region and endpoint)");
    Status status = ERR_IO;
    if (code == 404 && slice_equal(name, LIT("NoSuchKey")))
        status = ERR_NOT_FOUND;
    else if (slice_equal(name, LIT("InvalidObjectState")))
        status = TARGET_ARCHIVED;
    else if (code / 100 == 2 || code >= 500 || code == 408 || code == 429 ||
             slice_equal(name, LIT("RequestTimeout")))
        status = ERR_AGAIN;
    if (status == TARGET_ARCHIVED)
        buf_append_lit(out_why,
                       " (the bucket has archived it: have the provider restore the objects)");
    arena_free(arena);
    return status;
}

static Status send_once(Target *target, const S3Call *call, Buf *out) {
    S3Client *s3 = target->s3;
    Buf path = {0}, url = {0}, headers = {0}, why = {0};
    long code = 0;
    buf_append(&path, buf_slice(&s3->root));
    if (!call->query.len || !path.len)
        buf_append_char(&path, '/');
    if (!call->query.len) {
        signing_write_encoded(&path, buf_slice(&s3->prefix), true);
        signing_write_encoded(&path, slice_of_text(call->path), true);
    }
    buf_printf(&url, "%s%s%s%s%.*s", s3->scheme, buf_text(&s3->host), buf_text(&path),
               call->query.len ? "?" : "", SLICE_ARG(call->query));
    sign(s3, call, buf_slice(&path), &headers);
    if (strcmp(call->method, "PUT") == 0 && call->body.len == 0) /* libcurl would send none */
        buf_append_lit(&headers, "\nContent-Length: 0");
    if (strcmp(call->method, "PUT") == 0 && s3->source)
        buf_printf(&headers, "\n" S3_BACKUP_SOURCE_HEADER ": %llu", (unsigned long long)s3->source);
    const HttpFetch request = {.url = buf_text(&url),
                               .tls = s3->tls,
                               .body = call->body,
                               .bytes_max = call->bytes_max + ERROR_BYTES_MAX};
    Status status = http_session_send(s3->session, call->method, &request, buf_slice(&headers),
                                      &code, out, &why);
    if (status == ERR_IO)
        status = ERR_AGAIN;
    else if (code / 100 != 2 ||
             (strcmp(call->method, "GET") != 0 && contains(buf_slice(out), LIT("<Error>"))))
        status = read_refusal(s3, code, buf_slice(out), &why);
    if (status == ERR_IO && strcmp(call->method, "PUT") == 0 && (code == 403 || code == 409))
        status = ERR_DENIED;
    else if (status == ERR_FULL || out->len > call->bytes_max)
        status = ERR_CORRUPT;
    if (status != OK)
        (void)target_fail(target, status, "%s %s/%s at %s%s failed: %s", call->method,
                          target_name(target), call->path, s3->scheme, buf_text(&s3->host),
                          buf_text(&why));
    buf_done(&path);
    buf_done(&url);
    buf_done(&headers);
    buf_done(&why);
    return status;
}

/* Each of the calls can be repeated. */
static Status send_call(Target *target, const S3Call *call, Buf *out) {
    const uint64_t until_ns =
        target->is_restoring ? clock_mono_ns() + (uint64_t)RESTORE_PATIENCE_S * NS_PER_S : 0;
    Status status = send_once(target, call, out);
    for (int attempt = 1;
         status == ERR_AGAIN && (attempt < ATTEMPTS_MAX || clock_mono_ns() < until_ns); attempt++) {
        if (attempt % ATTEMPTS_MAX == 0)
            target_tell(target, "waiting for the target: %s", target_error(target));
        for (int i = 0; i < 1 << ((attempt < ATTEMPTS_MAX ? attempt : ATTEMPTS_MAX) - 1); i++) {
            if (target_check_stop(target) != OK)
                return ERR_CLOSED;
            thread_sleep((uint64_t)PAUSE_MS * NS_PER_MS);
        }
        status = send_once(target, call, out);
    }
    return status == ERR_AGAIN ? ERR_IO : status;
}

static Status change(Target *target, const char *method, const char *path, Slice body) {
    Buf response = {0};
    Status status = send_call(
        target, &(S3Call){method, path, .body = body, .bytes_max = ERROR_BYTES_MAX}, &response);
    buf_done(&response);
    return status;
}

static Status put_object(Target *target, const char *path, Slice bytes) {
    return change(target, "PUT", path, bytes);
}

static Status remove_object(Target *target, const char *path) {
    return change(target, "DELETE", path, LIT(""));
}

static Status get_object(Target *target, const char *path, size_t bytes_max, Buf *out) {
    return send_call(target, &(S3Call){"GET", path, .body = LIT(""), .bytes_max = bytes_max}, out);
}

static Status list_objects(Target *target, const char *folder, TargetEach *each, void *cookie) {
    Buf prefix = {0}, token = {0}, query = {0}, page = {0};
    Status status = OK;
    buf_printf(&prefix, "%s%s", buf_text(&target->s3->prefix), folder);
    for (int pages = 0; status == OK && (pages == 0 || token.len); pages++) {
        buf_clear(&query);
        if (token.len) {
            buf_append_lit(&query, "continuation-token=");
            signing_write_encoded(&query, buf_slice(&token), false);
            buf_append_char(&query, '&');
        }
        buf_append_lit(&query, "delimiter=%2F&list-type=2&prefix=");
        signing_write_encoded(&query, buf_slice(&prefix), false);
        const S3Call call = {"GET", folder, buf_slice(&query), LIT(""), S3_XML_BYTES_MAX};
        status = pages < PAGES_MAX ? send_call(target, &call, &page) : ERR_CORRUPT;
        if (status == OK)
            status = s3_listing_parse(buf_slice(&page), buf_slice(&prefix), each, cookie, &token);
    }
    if (status == ERR_CORRUPT)
        status = target_fail(target, ERR_IO, "%s gives no valid S3 listing of %s/%s",
                             buf_text(&target->s3->host), target_name(target), folder);
    buf_done(&prefix);
    buf_done(&token);
    buf_done(&query);
    buf_done(&page);
    return status;
}

/* ---- settings ---- */

static bool fits_header(Slice text) {
    return !contains(text, LIT("\n")) && !contains(text, LIT("\r"));
}

/* AWS's certificates do not cover a bucket with a dot as a part of the host. */
static void set_address(S3Client *s3, Slice bucket) {
    Slice host = s3->aws.endpoint;
    s3->scheme = slice_starts_with(host, LIT("http://")) ? "http://" : "https://";
    if (host.len || !s3_address_is_word(bucket, "-"))
        buf_printf(&s3->root, "/%.*s", SLICE_ARG(bucket));
    else
        buf_printf(&s3->host, "%.*s.", SLICE_ARG(bucket));
    if (!host.len)
        buf_printf(&s3->host, "s3.%.*s.amazonaws.com", SLICE_ARG(s3->aws.region));
    buf_append(&s3->host, s3_address_host(host));
}

Status target_s3_open(Target *target, const TargetSettings *settings) {
    static const TargetOps ops = {put_object, get_object, remove_object, list_objects};
    S3Client *s3 = target->s3 = mem_zalloc(sizeof *s3);
    const AwsSettings *aws = &s3->aws;
    Slice prefix = slice_from_at(settings->to, strlen("s3://")), bucket = {0};
    target->ops = &ops;
    s3->arena = arena_new_small();
    s3->source = settings->source;
    const char *fault = s3_address_check_target(settings->to);
    if (fault)
        return target_fail(target, ERR_SYNTAX, "%s", fault);
    (void)slice_cut(&prefix, '/', &bucket);
    if (prefix.len)
        buf_printf(&s3->prefix, "%.*s/", SLICE_ARG(prefix));
    buf_append(&target->name, settings->to);
    Status status = aws_settings_find(settings, s3->arena, &target->error, &s3->aws);
    if (status != OK)
        return status;
    if (!s3_address_is_word(aws->region, "-_.") || !fits_header(aws->access_key) ||
        !fits_header(aws->session_token))
        return target_fail(target, ERR_SYNTAX,
                           "the region, access key or session token has an invalid character");
    fault = s3_address_check_endpoint(aws->endpoint);
    if (fault)
        return target_fail(target, ERR_SYNTAX, "%s", fault);
    set_address(s3, bucket);
    if (aws->ca_file.len)
        status = tls_context_new(&(TlsOptions){.is_set = true, .ca_file = aws->ca_file},
                                 &target->error, &s3->tls);
    return status == OK ? http_session_open(target->is_stopped, &target->error, &s3->session)
                        : status;
}

/* It borrows the texts of aws. */
S3Client *target_s3_copy(const Target *target) {
    const S3Client *s3 = target->s3;
    S3Client *copy = mem_alloc(sizeof *copy);
    *copy = (S3Client){.aws = s3->aws,
                       .tls = tls_context_ref(s3->tls),
                       .scheme = s3->scheme,
                       .source = s3->source};
    buf_append(&copy->host, buf_slice(&s3->host));
    buf_append(&copy->root, buf_slice(&s3->root));
    buf_append(&copy->prefix, buf_slice(&s3->prefix));
    const Status status = http_session_open(target->is_stopped, &(Buf){0}, &copy->session);
    ASSERT(status == OK); /* libcurl is loaded */
    return copy;
}

void target_s3_close(S3Client *s3) {
    if (!s3)
        return;
    http_session_close(s3->session);
    tls_context_unref(s3->tls);
    buf_done(&s3->host);
    buf_done(&s3->root);
    buf_done(&s3->prefix);
    arena_free(s3->arena);
    mem_free(s3);
}
