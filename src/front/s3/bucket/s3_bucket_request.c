#include "front/s3/bucket/s3_bucket_request.h"

typedef struct BucketRequest {
    BucketOp op;
    S3Request *request;
    S3BucketDone *done;
    void (*then)(S3Request *request, const BucketInfo *info); /* of s3_read_bucket */
} BucketRequest;

static void on_done(BucketOp *op, ObjectResult result) {
    const BucketRequest *state = CONTAINER_OF(op, BucketRequest, op);
    state->done(state->request, op, result);
}

static void on_end(S3Request *request) {
    bucket_op_end(&((BucketRequest *)request->state)->op);
}

BucketOp *s3_bucket_op(S3Request *request, S3BucketDone *done) {
    static const S3RequestOps ops = {.on_end = on_end};
    BucketRequest *state = arena_alloc(request->arena, sizeof *state);

    ASSERT(request->state == NULL);
    *state = (BucketRequest){
        .op = {.access = &request->access, .arena = request->arena, .done = on_done},
        .request = request,
        .done = done};
    request->state = state;
    request->ops = &ops;
    return &state->op;
}

bool s3_require(S3Request *request, bool is_permitted) {
    if (!is_permitted)
        s3_fail_with(request, (ObjectResult){OBJECT_DENIED});
    return is_permitted;
}

static void on_read(S3Request *request, const BucketOp *op, ObjectResult result) {
    if (result.status == OBJECT_OK)
        ((const BucketRequest *)request->state)->then(request, &op->info);
    else
        s3_fail_with(request, result);
}

void s3_read_bucket(S3Request *request, void (*then)(S3Request *request, const BucketInfo *info)) {
    BucketOp *op = s3_bucket_op(request, on_read);

    CONTAINER_OF(op, BucketRequest, op)->then = then;
    const bool is_read = request->method == S3_GET || request->method == S3_HEAD;
    (void)s3_require(request, bucket_read(op, is_read ? MAY_READ : MAY_CONFIGURE_BUCKET));
}
