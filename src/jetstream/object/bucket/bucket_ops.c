#include "jetstream/object/bucket/bucket_ops.h"

#include "jetstream/index/packed.h"
#include "jetstream/object/bucket/bucket_verbs.h"
#include "jetstream/object/bucket/list_walk.h"
#include "proto/bucket.h"

enum {
    USUAL_REPLICAS_MAX = 3,
    /* A bucket is closed only in a moment when nothing is being written to it. */
    CLOSE_TRIES_MAX = 50,
};

typedef void OnCall(ObjectCall *call, ObjectResult result, const ObjectMessage *answer);

static BucketOp *op_of(ObjectCall *call) {
    return CONTAINER_OF(call, BucketOp, call);
}

static bool is_permitted(const BucketOp *op, ObjectRight right) {
    return object_is_permitted(op->access, right, (Slice){0});
}

static void ask(BucketOp *op, const ObjectVerb *verb, Slice body, OnCall *then) {
    op->call.done = then;
    object_call_send(&op->call, op->access, verb, &(ObjectMessage){.body = body});
}

static void change_stream(BucketOp *op, StreamChange change, Buf *json,
                          void (*then)(StreamRequest *request, ApiError error)) {
    op->request.done = then;
    stream_request_send(&op->request, op->access, change, buf_slice(json));
    buf_done(json);
}

static ObjectResult result_of(ApiError error) {
    ObjectResult result = object_result_of(error);

    if (error.is_unsure)
        return (ObjectResult){OBJECT_OUTCOME_UNKNOWN};
    if (error.code == JSClusterNoPeersErrF)
        result.status = OBJECT_FULL;
    else if (result.status == OBJECT_UNSUPPORTED)
        result.status = OBJECT_INVALID;
    return result;
}

/* ---- read ---- */

/* The caller frees the result. NULL: op is done, with an error. */
static StreamConfig *take_config(BucketOp *op, ObjectResult result, const ObjectMessage *answer) {
    Slice body = answer->body;
    StreamConfig *config = NULL;

    if (result.status != OBJECT_OK)
        op->done(op, result);
    else if (!packed_read_i64(&body, &op->info.created_ns) ||
             stream_config_parse_stored(body, &config) != OK)
        op->done(op, (ObjectResult){OBJECT_CORRUPT, LIT("The bucket's config is not understood.")});
    return config;
}

static void on_read(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    StreamConfig *config = take_config(op, result, answer);

    if (!config)
        return;
    op->info = bucket_info_of(config, op->info.created_ns);
    op->info.name = op->access->bucket;
    for (BucketSetting setting = 0; setting < BUCKET_SETTINGS; setting++)
        op->info.settings[setting] = arena_copy(op->arena, op->info.settings[setting]);
    stream_config_free(config);
    op->done(op, result);
}

void bucket_peek(BucketOp *op) {
    ask(op, &BUCKET_VERB, (Slice){0}, on_read);
}

bool bucket_read(BucketOp *op, ObjectRight right) {
    if (!is_permitted(op, right))
        return false;
    bucket_peek(op);
    return true;
}

bool bucket_is_known(JetStream *js, const Account *account, Slice bucket) {
    return jetstream_find(js, account, bucket_object_stream(js->home->turn, bucket)) != NULL;
}

/* ---- create ---- */

static int64_t usual_replicas(const JetStream *js) {
    int64_t count = 1;
    uint64_t number;
    void *server;

    for (size_t at = 0; map64_next(&js->servers, &at, &number, &server);)
        count += !atomic_count_get(&((const RemoteServer *)server)->has_left) &&
                 !jetstream_is_far(js, (uint32_t)number);
    return count < USUAL_REPLICAS_MAX ? count : USUAL_REPLICAS_MAX;
}

static void on_created(StreamRequest *request, ApiError error) {
    BucketOp *op = CONTAINER_OF(request, BucketOp, request);
    ObjectResult result = result_of(error);

    op->is_at_stream_limit = error.code == JSMaximumStreamsLimitErr;
    if (op->is_at_stream_limit)
        result.status = OBJECT_FULL;
    else if (error.code == JSStreamNameExistErr)
        result = (ObjectResult){OBJECT_BUCKET_EXISTS};
    else if (error.code == JSStreamMaxBytesRequired)
        result.reason = LIT("The account has max_bytes_required, and S3 cannot give a bucket a "
                            "size. Create the bucket with a NATS client.");
    else if (error.code == JSNoLimitsErr)
        result.reason = LIT("The account has no limits for streams with that many replicas. See "
                            "the option replicas of the s3 block.");
    op->done(op, result);
}

/* The API would not tell whether a stream with the same config was there before. */
static void create_if_absent(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    Buf json = {0};

    (void)answer;
    if (result.status != OBJECT_NO_BUCKET) {
        op->done(op, result.status == OBJECT_OK ? (ObjectResult){OBJECT_BUCKET_EXISTS} : result);
        return;
    }
    bucket_config_write(&json, op->access->bucket,
                        op->replicas ? op->replicas : usual_replicas(op->access->js),
                        op->wanted.settings);
    change_stream(op, STREAM_CREATE, &json, on_created);
}

bool bucket_create(BucketOp *op, int64_t replicas) {
    if (!is_permitted(op, MAY_CREATE_BUCKET))
        return false;
    op->replicas = replicas;
    ask(op, &BUCKET_VERB, (Slice){0}, create_if_absent);
    return true;
}

/* ---- configure ---- */

static void on_updated(StreamRequest *request, ApiError error) {
    BucketOp *op = CONTAINER_OF(request, BucketOp, request);
    op->done(op, result_of(error));
}

static void update_config(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    StreamConfig *config = take_config(op, result, answer);
    Buf json = {0};

    if (!config)
        return;
    bucket_update_write(&json, config, op->setting, op->wanted.settings[op->setting]);
    stream_config_free(config);
    change_stream(op, STREAM_UPDATE, &json, on_updated);
}

bool bucket_configure(BucketOp *op, BucketSetting setting) {
    if (!is_permitted(op, MAY_CONFIGURE_BUCKET))
        return false;
    op->setting = setting;
    ask(op, &BUCKET_VERB, (Slice){0}, update_config);
    return true;
}

/* ---- delete ---- */

/* If the outcome is unknown the bucket stays closed, as the deletion may yet come. */
static void on_deleted(StreamRequest *request, ApiError error) {
    BucketOp *op = CONTAINER_OF(request, BucketOp, request);
    const ObjectResult result = result_of(error);

    if (api_failed(error) && !error.is_unsure && result.status != OBJECT_NO_BUCKET)
        object_call_send(NULL, op->access, &REOPEN_VERB, &(ObjectMessage){0});
    op->done(op, result);
}

static void delete_if_closed(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);

    (void)answer;
    if (result.status == OBJECT_OK)
        change_stream(op, STREAM_DELETE, &(Buf){0}, on_deleted);
    else if (result.status == OBJECT_CONFLICT && ++op->tries < CLOSE_TRIES_MAX)
        ask(op, &CLOSE_VERB, (Slice){0}, delete_if_closed);
    else
        op->done(op, result);
}

bool bucket_delete(BucketOp *op) {
    if (!is_permitted(op, MAY_DELETE_BUCKET))
        return false;
    op->tries = 0;
    ask(op, &CLOSE_VERB, (Slice){0}, delete_if_closed);
    return true;
}

/* ---- list ---- */

static bool take_buckets(BucketOp *op, Slice body, uint64_t *out_has_more) {
    if (!packed_read_u64(&body, out_has_more) || (*out_has_more && body.len == 0))
        return false;
    for (body = arena_copy(op->arena, body); body.len;) {
        BucketInfo info = {0};
        if (!packed_read_slice(&body, &info.name) || !packed_read_i64(&body, &info.created_ns) ||
            !packed_read_slice(&body, &info.settings[BUCKET_REGION]))
            return false;
        vec_push(&op->buckets, info);
    }
    return true;
}

static void on_buckets(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    uint64_t has_more = 0;

    if (result.status == OBJECT_OK && !take_buckets(op, answer->body, &has_more))
        op->done(op, (ObjectResult){OBJECT_CORRUPT, LIT("The list of buckets is not understood.")});
    else if (has_more)
        ask(op, &BUCKETS_VERB, op->buckets.at[op->buckets.len - 1].name, on_buckets);
    else
        op->done(op, result);
}

bool bucket_list(BucketOp *op) {
    if (!is_permitted(op, MAY_LIST_BUCKETS))
        return false;
    vec_clear(&op->buckets);
    ask(op, &BUCKETS_VERB, (Slice){0}, on_buckets);
    return true;
}

void bucket_op_end(BucketOp *op) {
    if (op->call.open && op->call.done == delete_if_closed)
        object_call_send(NULL, op->access, &REOPEN_VERB, &(ObjectMessage){0});
    object_call_cancel(&op->call);
    stream_request_cancel(&op->request);
    vec_done(&op->buckets);
}
