/* Leads a request to its operation: the login, CORS, the refusals of its route, then start. */
#include "front/s3/auth/s3_body.h"
#include "front/s3/auth/s3_login.h"
#include "front/s3/bucket/s3_bucket_request.h"
#include "front/s3/bucket/s3_cors.h"
#include "front/s3/s3_connection_private.h"
#include "front/s3/s3_minio.h"
#include "front/s3/s3_own_backup.h"
#include "front/s3/s3_route.h"
#include "front/s3/write/s3_request_id.h"

static const S3Operation *const TABLES[] = {S3_READ_OPERATIONS,   S3_WRITE_OPERATIONS,
                                            S3_UPLOAD_OPERATIONS, S3_BUCKET_OPERATIONS,
                                            S3_FORM_OPERATIONS,   NULL};

/* STS and IAM. SDKs send their requests to a configured endpoint too, signed for those services. */

static void refuse_action(S3Request *request, Slice form) {
    enum { ACTION_BYTES_MAX = 64 };
    for (Slice field; slice_cut(&form, '&', &field);) {
        if (slice_starts_with(field, LIT("Action="))) {
            const Slice action = slice_first(slice_from_at(field, 7), ACTION_BYTES_MAX);
            return s3_fail(request, S3_NotImplemented,
                           "%.*s is not implemented, nor is any other "
                           "action of STS or IAM.",
                           SLICE_ARG(action));
        }
    }
    s3_fail(request, S3_MethodNotAllowed, NULL);
}

static void on_action_end(S3Request *request) {
    refuse_action(request, buf_slice(&exchange_of(request)->collected));
}

static bool on_action_bytes(S3Request *request, ObjectChunk chunk) {
    Buf *form = &exchange_of(request)->collected;
    buf_append(form, slice_first(chunk.bytes, S3_HEAD_BYTES_MAX - form->len));
    if (form->len == S3_HEAD_BYTES_MAX)
        on_action_end(request);
    return true;
}

static void refuse_other_service(Exchange *exchange) {
    static const S3RequestOps OPS = {.on_body = on_action_bytes, .on_body_end = on_action_end};
    S3Request *request = &exchange->request;
    exchange->is_other_service = true;
    if (s3_parameter(request, LIT("Action")))
        return refuse_action(request, request->raw_query);
    request->ops = &OPS;
    s3_read_body(request);
}

/* S3. */

static bool expects_other_owner(const S3Request *request, Slice header) {
    const Slice *expected = s3_header(request, header);
    return expected && !slice_equal(*expected, request->owner);
}

static bool is_own_backup(const S3Request *request) {
    const Slice *source = s3_header(request, LIT(S3_BACKUP_SOURCE_HEADER));
    return source && s3_is_own_backup(request->home->jetstream, *source);
}

static void check_access(S3Request *request) {
    if (s3_login_needs_cors_rule(request) && !s3_cors_is_allowed(request))
        s3_fail(request, S3_AccessDenied, S3_FOREIGN_ORIGIN);
    else if (expects_other_owner(request, LIT("x-amz-expected-bucket-owner")) ||
             expects_other_owner(request, LIT("x-amz-source-expected-bucket-owner")))
        s3_fail(request, S3_AccessDenied, "The bucket's owner is not the expected one.");
    else if (is_own_backup(request))
        s3_fail(request, S3_InvalidRequest,
                "The backup's target is in the cluster that it backs up, so both would be lost "
                "together. Choose another endpoint, and check AWS_ENDPOINT_URL.");
}

static void start_operation(S3Request *request) {
    Exchange *exchange = exchange_of(request);
    exchange->is_dispatching = false;
    connection_wake(connection_of(request));
    request->access.request_id = s3_request_id(request);
    if (request->access.user)
        check_access(request);
    else if (request->method == S3_HEAD && request->key.len == 0)
        /* SDKs learn a bucket's region from the refusal of an unsigned HeadBucket. */
        s3_add_lasting_header(request, LIT("x-amz-bucket-region"), S3_USUAL_REGION);
    if (exchange->refusal.error != S3_OK)
        (void)s3_passes(&exchange->request, exchange->refusal);
    if (exchange_is_open(exchange) && s3_body_begin(request))
        request->operation->start(request);
}

/* A preflight is an operation of its own. */
static void apply_cors(S3Request *request) {
    if (request->method != S3_OPTIONS && request->access.bucket.len &&
        s3_header(request, LIT("origin")))
        s3_cors_begin(request, start_operation);
    else
        start_operation(request);
}

void exchange_dispatch(Exchange *exchange) {
    S3Request *request = &exchange->request;
    if (request->bucket.len == 0 &&
        (request->method == S3_POST || s3_parameter(request, LIT("Action"))))
        return refuse_other_service(exchange);
    request->operation = s3_minio_operation(request);
    if (request->operation)
        return request->operation->start(request);
    const S3Route route = s3_route(request, TABLES);
    request->operation = route.operation;
    exchange->refusal = route.refusal;
    exchange->is_dispatching = true;
    if (route.operation && route.operation->authenticates_itself)
        apply_cors(request);
    else
        s3_login_check(request, apply_cors);
}

void exchange_end_dispatch(Exchange *exchange) {
    S3Request *request = &exchange->request;
    if (request->ops && request->ops->on_end)
        request->ops->on_end(request);
    exchange_cancel_early_head(exchange);
    s3_cors_end(request);
    s3_body_free(request->body);
    s3_login_end(request->connection->login);
}
