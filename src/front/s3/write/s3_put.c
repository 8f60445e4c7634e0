#include "front/s3/write/s3_put.h"

#include "front/s3/auth/s3_body.h"
#include "front/s3/read/s3_read.h"
#include "front/s3/write/s3_attributes.h"
#include "front/s3/write/write_private.h"
#include "object/write/chunk_writer.h"
#include "object/write/object_writer.h"

/* Lies in the request's arena. */
struct S3Put {
    S3Request *request;
    ObjectWriter *writer;
    void (*then)(S3Request *request, const ObjectInfo *info);
    void (*go_on)(S3Request *request); /* when the writer is ready */
    uint64_t size;
};

static void on_ready(void *cookie) {
    S3Put *put = cookie;
    put->go_on(put->request);
}

static void fail_too_large(S3Request *request) {
    s3_fail(request, S3_EntityTooLarge, "An object above 5 GiB needs a multipart upload.");
}

static bool verify(void *cookie, const Digests *digests) {
    S3Put *put = cookie;
    return put->size <= S3_PUT_BYTES_MAX && s3_body_verify(put->request, digests);
}

static void on_written(void *cookie, ObjectResult result, const ObjectInfo *info) {
    S3Put *put = cookie;
    if (result.status == OBJECT_OK)
        put->then(put->request, info);
    else
        s3_fail_with(put->request, result);
}

S3Put *s3_put_begin(S3Request *request, const ObjectAttributes *attributes,
                    ObjectCondition condition, void (*then)(S3Request *, const ObjectInfo *)) {
    static const ObjectWriterOps ops = {on_ready, verify, on_written};
    ObjectWrite write = {.name = request->key,
                         .attributes = *attributes,
                         .condition = condition,
                         .checksum = s3_body_checksum(request),
                         .digests = s3_body_digests(request)};
    if (!s3_check_key(request) ||
        (write.checksum == DIGEST_NONE && !s3_read_checksum_algorithm(request, &write.checksum)))
        return NULL;
    S3Put *put = arena_alloc(request->arena, sizeof *put);
    *put = (S3Put){.request = request, .then = then, .go_on = s3_resume_body};
    put->writer = object_writer_new(&request->access, &write, &ops, put);
    if (!put->writer)
        s3_fail(request, S3_AccessDenied, NULL);
    return put->writer ? put : NULL;
}

void s3_put_read_body(S3Put *put) {
    S3Request *request = put->request;
    if (request->has_length && request->length <= OBJECT_CHUNK_BYTES) {
        s3_read_body(request);
        return;
    }
    put->go_on = s3_read_body;
    object_writer_check(put->writer, request->has_length ? request->length : 0);
}

bool s3_put_add(S3Put *put, ObjectChunk bytes) {
    put->go_on = s3_resume_body;
    put->size += bytes.bytes.len;
    if (put->size <= S3_PUT_BYTES_MAX)
        return object_writer_add(put->writer, bytes);
    fail_too_large(put->request);
    return false;
}

void s3_put_finish(S3Put *put) {
    object_writer_finish(put->writer);
}

void s3_put_free(S3Put *put) {
    if (put)
        object_writer_free(put->writer);
}

void s3_put_add_headers(S3Request *request, const ObjectInfo *info) {
    Buf text = {0};
    buf_printf(&text, "\"%.*s\"", SLICE_ARG(info->etag));
    s3_add_header(request, LIT("ETag"), buf_slice(&text));
    s3_add_checksum_headers(request, &info->checksum, info->checksum.text);
    s3_add_written_headers(request, &info->report);
    buf_done(&text);
}

/* ---- PutObject ---- */

static void respond(S3Request *request, const ObjectInfo *info) {
    s3_put_add_headers(request, info);
    s3_respond(request, 200);
}

static bool on_body(S3Request *request, ObjectChunk bytes) {
    return s3_put_add(request->state, bytes);
}

static void on_body_end(S3Request *request) {
    s3_put_finish(request->state);
}

static void on_end(S3Request *request) {
    s3_put_free(request->state);
}

void s3_put_object(S3Request *request) {
    static const S3RequestOps ops = {
        .on_body = on_body, .on_body_end = on_body_end, .on_end = on_end};
    ObjectAttributes attributes;
    ObjectCondition condition;

    if (!s3_read_attributes(request, request->headers, &attributes) ||
        !s3_read_condition(request, &condition))
        return;
    request->state = s3_put_begin(request, &attributes, condition, respond);
    if (!request->state)
        return;
    request->ops = &ops;
    if (!request->has_length && !s3_header(request, LIT("transfer-encoding")))
        s3_fail(request, S3_MissingContentLength, NULL);
    else if (request->has_length && request->length > S3_PUT_BYTES_MAX)
        fail_too_large(request);
    else
        s3_put_read_body(request->state);
}
