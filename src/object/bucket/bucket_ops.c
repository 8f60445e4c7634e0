#include "object/bucket/bucket_ops.h"

#include "catalog/bucket_change.h"
#include "catalog/bucket_settings.h"
#include "object/bucket/bucket_verbs.h"
#include "object/bucket/list_walk.h"
#include "proto/bucket.h"
#include "stream/config/s3_metadata.h"
#include "stream/index/packed.h"

enum {
    USUAL_REPLICAS_MAX = 3,
    /* A bucket is closed only in a moment when nothing is being written to it, and a request is
     * outdated when the meta leader changes. */
    TRIES_MAX = 50,
};

typedef void OnCall(ObjectCall *call, ObjectResult result, const ObjectMessage *answer);

static OnCall create_if_absent, update_config, delete_if_closed;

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

static void change_stream(BucketOp *op, StreamChange change,
                          void (*then)(StreamRequest *request, ApiError error)) {
    change.config = arena_copy(op->arena, change.config);
    change.mark = arena_copy(op->arena, change.mark);
    op->request.done = then;
    stream_request_send(&op->request, op->access, change);
}

/* True: op starts again with verb. */
static bool retry_outdated(BucketOp *op, ApiError error, const ObjectVerb *verb, OnCall *then) {
    if (error.code != BUCKET_CHANGE_OUTDATED || ++op->tries >= TRIES_MAX)
        return false;
    ask(op, verb, (Slice){0}, then);
    return true;
}

static ObjectResult result_of(ApiError error) {
    ObjectResult result = object_result_of(error);

    if (error.is_unsure)
        return (ObjectResult){OBJECT_OUTCOME_UNKNOWN};
    if (error.code == JSClusterNoPeersErrF)
        result.status = OBJECT_FULL;
    else if (error.code == BUCKET_CHANGE_OUTDATED)
        result.status = OBJECT_NOT_DONE;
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

/* This counts the servers of this cluster, by name, up to USUAL_REPLICAS_MAX. */
static int64_t count_servers(const JetStream *js, bool with_removed) {
    Slice names[USUAL_REPLICAS_MAX] = {js->options->server_name};
    int64_t count = 1;
    uint64_t number;
    void *value;

    for (size_t at = 0;
         count < USUAL_REPLICAS_MAX && map64_next(&js->servers, &at, &number, &value);) {
        const RemoteServer *server = value;
        bool counts = !jetstream_is_far(js, (uint32_t)number) &&
                      (with_removed || !atomic_count_get(&server->has_left));
        for (int64_t i = 0; i < count; i++)
            counts &= !slice_equal(names[i], remote_server_name(server));
        if (counts)
            names[count++] = remote_server_name(server);
    }
    return count;
}

/* A bucket keeps its number of replicas. So servers count that the routes name and that have not
 * joined yet, and removed ones, whose successors may be about to start. */
int64_t bucket_usual_replicas(const JetStream *js) {
    const int64_t named = jetstream_is_clustered(js) && js->remote_ops
                              ? js->remote_ops->named(js->remote_ops->cookie)
                              : 1;

    return named >= USUAL_REPLICAS_MAX ? USUAL_REPLICAS_MAX : count_servers(js, named > 1);
}

static bool lacks_servers(const BucketOp *op) {
    return !op->replicas &&
           count_servers(op->access->js, false) < bucket_usual_replicas(op->access->js);
}

static void on_created(StreamRequest *request, ApiError error) {
    BucketOp *op = CONTAINER_OF(request, BucketOp, request);
    ObjectResult result = result_of(error);

    if (retry_outdated(op, error, &BUCKET_VERB, create_if_absent))
        return;
    op->is_at_stream_limit = error.code == JSMaximumStreamsLimitErr;
    if (op->is_at_stream_limit)
        result.status = OBJECT_FULL;
    else if (error.code == JSStreamNameExistErr)
        result = (ObjectResult){OBJECT_BUCKET_EXISTS};
    else if (error.code == JSClusterNoPeersErrF && lacks_servers(op))
        result = (ObjectResult){
            OBJECT_NOT_DONE,
            LIT("A server of the cluster was removed or has not joined yet. Start it or its "
                "replacement, or set the option replicas of the s3 block.")};
    else if (error.code == JSStreamMaxBytesRequired)
        result.reason = LIT("The account has max_bytes_required, and S3 cannot give a bucket a "
                            "size. Create the bucket with a NATS client.");
    else if (error.code == JSNoLimitsErr)
        result.reason = LIT("The account has no limits for streams with that many replicas. See "
                            "the option replicas of the s3 block.");
    op->done(op, result);
}

/* Tools take "exists" for a success, which a deletion that is under way would undo. */
static void report_existing(BucketOp *op, ObjectResult result, const ObjectMessage *answer) {
    StreamConfig *config = take_config(op, result, answer);

    if (!config)
        return;
    result = s3_metadata_get(config, S3_DELETING_KEY).len
                 ? (ObjectResult){OBJECT_NOT_DONE, LIT("The bucket is being deleted.")}
                 : (ObjectResult){OBJECT_BUCKET_EXISTS};
    stream_config_free(config);
    op->done(op, result);
}

/* The API would not tell whether a stream with the same config was there before. */
static void create_if_absent(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    Buf json = {0};

    if (result.status != OBJECT_NO_BUCKET) {
        report_existing(op, result, answer);
        return;
    }
    bucket_config_write(&json, op->access->bucket,
                        op->replicas ? op->replicas : bucket_usual_replicas(op->access->js),
                        op->wanted.settings);
    change_stream(op, (StreamChange){STREAM_CREATE, buf_slice(&json)}, on_created);
    buf_done(&json);
}

bool bucket_create(BucketOp *op, int64_t replicas) {
    if (!is_permitted(op, MAY_CREATE_BUCKET))
        return false;
    op->replicas = replicas;
    op->tries = 0;
    ask(op, &BUCKET_VERB, (Slice){0}, create_if_absent);
    return true;
}

/* ---- configure ---- */

static void on_updated(StreamRequest *request, ApiError error) {
    BucketOp *op = CONTAINER_OF(request, BucketOp, request);

    if (!retry_outdated(op, error, &BUCKET_VERB, update_config))
        op->done(op, result_of(error));
}

static ObjectResult check_level(const BucketOp *op) {
    ObjectResult result = {OBJECT_OK};
    Buf why = {0};

    if (op->wanted.settings[op->setting].len &&
        !bucket_setting_has_level(op->access->js, bucket_setting_key(op->setting), &why))
        result = (ObjectResult){OBJECT_UNSUPPORTED, arena_copy(op->arena, buf_slice(&why))};
    buf_done(&why);
    return result;
}

static void update_config(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    StreamConfig *config = take_config(op, result.status ? result : check_level(op), answer);
    Buf json = {0};

    if (!config)
        return;
    bucket_update_write(&json, config, op->setting, op->wanted.settings[op->setting]);
    stream_config_free(config);
    change_stream(op,
                  (StreamChange){STREAM_UPDATE, buf_slice(&json), bucket_setting_key(op->setting)},
                  on_updated);
    buf_done(&json);
}

bool bucket_configure(BucketOp *op, BucketSetting setting) {
    if (!is_permitted(op, MAY_CONFIGURE_BUCKET))
        return false;
    op->setting = setting;
    op->tries = 0;
    ask(op, &BUCKET_VERB, (Slice){0}, update_config);
    return true;
}

/* ---- delete: write/object/object_closing.h has the steps ---- */

static void reopen(BucketOp *op) {
    if (op->must_reopen)
        object_call_send(NULL, op->access, &REOPEN_VERB, &(ObjectMessage){0});
    op->must_reopen = false;
}

static void end_deletion(BucketOp *op, ObjectResult result) {
    op->must_reopen &= result.status != OBJECT_OK && result.status != OBJECT_NO_BUCKET;
    reopen(op);
    op->done(op, result);
}

static void on_deleted(StreamRequest *request, ApiError error) {
    BucketOp *op = CONTAINER_OF(request, BucketOp, request);

    op->must_reopen |= !error.is_unsure;
    if (!retry_outdated(op, error, &CLOSE_VERB, delete_if_closed))
        end_deletion(op, result_of(error));
}

static void on_marked(StreamRequest *request, ApiError error) {
    BucketOp *op = CONTAINER_OF(request, BucketOp, request);

    error.is_unsure = false; /* the bucket is still there */
    if (!api_failed(error) || error.code == BUCKET_CHANGE_OUTDATED)
        ask(op, &CLOSE_VERB, (Slice){0}, delete_if_closed);
    else
        end_deletion(op, result_of(error));
}

static void delete_if_closed(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    const Slice mark = answer->body;

    if (result.status != OBJECT_OK && result.status != OBJECT_CONFLICT) {
        end_deletion(op, result);
    } else if (++op->tries > TRIES_MAX) {
        end_deletion(op, (ObjectResult){OBJECT_CONFLICT});
    } else if (result.status == OBJECT_CONFLICT) {
        ask(op, &CLOSE_VERB, (Slice){0}, delete_if_closed);
    } else if (mark.len == 0 && jetstream_has_level(op->access->js, RECOVERY_LEVEL)) {
        change_stream(op, stream_change_of_mark(true), on_marked);
    } else {
        /* Without a mark the bucket must stay closed for as long as the deletion may come. */
        op->must_reopen = mark.len > 0;
        change_stream(op, (StreamChange){STREAM_DELETE, .mark = mark}, on_deleted);
    }
}

bool bucket_delete(BucketOp *op) {
    if (!is_permitted(op, MAY_DELETE_BUCKET))
        return false;
    op->tries = 0;
    op->must_reopen = jetstream_has_level(op->access->js, RECOVERY_LEVEL);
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

static void drop_unseen_buckets(BucketOp *op) {
    ObjectAccess access = *op->access;
    size_t kept = 0;

    for (size_t i = 0; i < op->buckets.len; i++) {
        access.bucket = op->buckets.at[i].name;
        if (object_would_be_permitted(&access, MAY_SEE_BUCKET, (Slice){0}))
            op->buckets.at[kept++] = op->buckets.at[i];
    }
    op->buckets.len = kept;
}

static void on_buckets(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    BucketOp *op = op_of(call);
    uint64_t has_more = 0;

    if (result.status == OBJECT_OK && !take_buckets(op, answer->body, &has_more)) {
        op->done(op, (ObjectResult){OBJECT_CORRUPT, LIT("The list of buckets is not understood.")});
    } else if (has_more) {
        ask(op, &BUCKETS_VERB, op->buckets.at[op->buckets.len - 1].name, on_buckets);
    } else {
        drop_unseen_buckets(op);
        op->done(op, result);
    }
}

bool bucket_list(BucketOp *op) {
    if (!is_permitted(op, MAY_LIST_BUCKETS))
        return false;
    vec_clear(&op->buckets);
    ask(op, &BUCKETS_VERB, (Slice){0}, on_buckets);
    return true;
}

void bucket_op_end(BucketOp *op) {
    op->must_reopen |= op->call.open && op->call.done == delete_if_closed;
    reopen(op);
    object_call_cancel(&op->call);
    stream_request_cancel(&op->request);
    vec_done(&op->buckets);
}
