#include "front/s3/bucket/s3_bucket_request.h"

typedef struct BucketRequest {
    BucketOp op;
    S3Request *request;
    S3BucketDone *done;
    void (*then)(S3Request *request, const BucketInfo *info); /* of s3_read_bucket */
    unsigned status;                                          /* of s3_configure_bucket */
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

void s3_read_bucket_for(S3Request *request, ObjectRight right,
                        void (*then)(S3Request *request, const BucketInfo *info)) {
    BucketOp *op = s3_bucket_op(request, on_read);

    CONTAINER_OF(op, BucketRequest, op)->then = then;
    (void)s3_require(request, bucket_read(op, right));
}

void s3_read_bucket(S3Request *request, void (*then)(S3Request *request, const BucketInfo *info)) {
    s3_read_bucket_for(request, s3_is_read(request) ? MAY_READ : MAY_CONFIGURE_BUCKET, then);
}

static void on_configured(S3Request *request, const BucketOp *op, ObjectResult result) {
    if (result.status == OBJECT_OK)
        s3_respond(request, ((const BucketRequest *)request->state)->status);
    else
        s3_fail_with(request, result);
}

void s3_configure_bucket(S3Request *request, BucketSetting setting, Slice value, unsigned status) {
    BucketOp *op = s3_bucket_op(request, on_configured);

    CONTAINER_OF(op, BucketRequest, op)->status = status;
    op->wanted.settings[setting] = value;
    (void)s3_require(request, bucket_configure(op, setting));
}

void s3_read_setting(S3Request *request, void (*then)(S3Request *, const struct XmlElement *root)) {
    if (s3_require(request,
                   object_is_permitted(&request->access, MAY_CONFIGURE_BUCKET, (Slice){0})))
        s3_read_xml(request, then);
}
