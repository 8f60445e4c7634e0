/* The bodies of a stored key's requests. One that cannot be read is refused here, since the server
 * that handles it may be less strict. */
#include "front/client/key/key_publish.h"
#include "proto/bucket.h"
#include "proto/grants/bucket_grants.h"
#include "proto/subject.h"
#include "stream/config/consumer_config.h"
#include "stream/config/settings.h"

typedef struct Body {
    Slice subjects_filter, filter, bind;
    struct Body *ops; /* of a transaction; each has the fields below */
    size_t op_count;
    Slice stream, bucket, op;
    JsonPair *headers;
    size_t header_count;
} Body;

#define TEXT(field) JSON_ROW(Body, field, #field, JSON_STRING)
static const JsonField op_rows[] = {
    TEXT(stream), TEXT(bucket), TEXT(op),
    JSON_LIST_ROW(Body, headers, header_count, "headers", JSON_MAP)};
static const JsonSchema op_schema = JSON_SCHEMA("Operation", op_rows);
static const JsonField body_rows[] = {
    TEXT(subjects_filter), TEXT(filter), TEXT(bind),
    JSON_STRUCTS_ROW(Body, ops, op_count, Body, "ops", &op_schema, "[]Operation")};
static const JsonSchema body_schema = JSON_SCHEMA("Request", body_rows);

static bool read_body(KeyPublish *publish, Body *out_body) {
    Arena *turn = publish->home->turn;
    Buf why = {0};

    *out_body = (Body){0};
    const bool is_read =
        publish->payload.len == 0 ||
        json_read(publish->payload, &body_schema, JSON_LOOSE, turn, out_body, &why) == OK;
    if (!is_read)
        publish->error = api_error_with(turn, JSInvalidJSONErr, buf_slice(&why));
    buf_done(&why);
    return is_read;
}

/* Takes text. */
static void set_payload(KeyPublish *publish, Buf *text) {
    publish->payload = arena_copy(publish->home->turn, buf_slice(text));
    buf_done(text);
}

static bool need(KeyPublish *publish, unsigned access) {
    return key_need_access(publish, publish->target.stream, access);
}

/* ---- streams ---- */

/* A stream reads its subjects, and answers their publishers. */
static bool check_subject(KeyPublish *publish, Slice subject) {
    const bool is_of_bucket = slice_starts_with(subject, LIT(KV_SUBJECT_PREFIX)) ||
                              slice_starts_with(subject, LIT(OBJECT_SUBJECT_PREFIX));

    return (is_of_bucket && slice_equal(key_target_of(subject, publish->home->turn).stream,
                                        publish->target.stream)) ||
           key_need_subscribe(publish, subject);
}

/* Such metadata can make a bucket public, or copy it to other regions. */
static bool is_setting(Slice key) {
    return (slice_starts_with(key, LIT("holdwater.")) ||
            slice_starts_with(key, LIT("_holdwater."))) &&
           !slice_equal(key, LIT("holdwater.audit")) && !slice_equal(key, LIT(EVICT_KEY));
}

/* A copy or a republish would go on after the key has lost its grants, so none allows them. */
static bool check_stream_config(KeyPublish *publish, const StreamConfig *config) {
    if (config->has_mirror || config->source_count || config->has_republish ||
        config->has_subject_transform)
        return key_forbid(publish, "a mirror, source, republish or transform in",
                          publish->target.stream);
    for (size_t i = 0; i < config->metadata_count; i++)
        if (is_setting(config->metadata[i].key) && !need(publish, BUCKET_ACCESS_OWN))
            return false;
    for (size_t i = 0; i < config->subject_count; i++)
        if (!check_subject(publish, config->subjects[i]))
            return false;
    return config->subject_count > 0 || check_subject(publish, publish->target.stream);
}

/* Applications create their buckets at each start. Without the right to, that succeeds if it
 * changes nothing. */
static bool check_stream_change(KeyPublish *publish, unsigned access) {
    StreamConfig *config;
    bool is_pedantic;

    publish->error = stream_config_parse(publish->payload, &(ConfigLimits){0}, publish->home->turn,
                                         &config, &is_pedantic);
    if (api_failed(publish->error))
        return false;
    if (!need(publish, access) || !check_stream_config(publish, config)) {
        Buf why = {0};
        json_go_escape(&why, publish->error.text);
        key_set_header(publish, RESTRICT_TO_UNCHANGED, buf_slice(&why));
        buf_done(&why);
    }
    stream_config_free(config);
    return true;
}

/* Clients purge one subject to delete an object or a key's markers. The handler purges everything
 * if it does not take the body for JSON. */
static bool check_purge(KeyPublish *publish, const Body *body) {
    return (json_looks_structured(publish->payload) && subject_is_literal(body->filter)) ||
           need(publish, BUCKET_ACCESS_OWN);
}

/* ---- consumers ---- */

/* False: the key may use all consumers of the stream. */
static bool restrict_to_owner(KeyPublish *publish) {
    const Slice stream = publish->target.stream;

    if (key_rights_have(publish->rights, stream, restriction_consumer_access(stream)))
        return false;
    key_set_header(publish, RESTRICT_TO_OWNER, publish->rights->name);
    return true;
}

static bool check_consumer(KeyPublish *publish) {
    const JetStream *js = publish->home->jetstream;
    ConsumerRequest request;
    Buf text = {0};

    publish->error = consumer_request_parse(publish->payload, &js->options->limits,
                                            publish->home->turn, &request);
    if (api_failed(publish->error))
        return false;
    ConsumerConfig *config = request.config;
    const bool is_permitted =
        config->direct || config->sourcing
            ? key_forbid(publish, "the consumer of a mirror or source of", publish->target.stream)
            : key_need_destination(publish, &config->deliver_subject);
    if (is_permitted) {
        const Slice key = restrict_to_owner(publish) ? CONSUMER_OWNER_KEY : CONSUMER_CREATOR_KEY;
        metadata_set(METADATA_OF(config), key, publish->rights->name);
        consumer_request_write(&text, &request);
        set_payload(publish, &text);
    }
    consumer_config_free(config);
    return is_permitted;
}

/* ---- extensions: bus/extensions.h checks their subjects afterwards ---- */

/* If two members have one name, the last counts. */
static void move_bound_inbox(KeyPublish *publish, Slice bind) {
    const Slice moved = key_rights_move_inbox(publish->rights, bind, publish->home->turn);
    const Slice body = slice_trim(publish->payload);
    Buf text = {0};

    if (moved.ptr == bind.ptr)
        return;
    buf_append(&text, slice_first(body, body.len - 1));
    buf_append_lit(&text, ",\"bind\":");
    json_write_string(&text, moved);
    buf_append_char(&text, '}');
    set_payload(publish, &text);
}

static bool check_operation(KeyPublish *publish, const Body *op) {
    const Slice stream =
        op->bucket.len ? bucket_kv_stream(publish->home->turn, op->bucket) : op->stream;
    const bool is_read = slice_equal(op->op, LIT("check"));

    if (!key_need_access(publish, stream, is_read ? BUCKET_ACCESS_READ : BUCKET_ACCESS_WRITE))
        return false;
    for (size_t i = 0; i < op->header_count; i++)
        if (!key_check_header(publish, stream, op->headers[i].key, op->headers[i].value))
            return false;
    return true;
}

static bool check_transaction(KeyPublish *publish, const Body *body) {
    bool has_headers = false;

    for (size_t i = 0; i < body->op_count; i++) {
        if (!check_operation(publish, &body->ops[i]))
            return false;
        has_headers |= body->ops[i].header_count > 0;
    }
    if (has_headers)
        key_set_header(publish, RESTRICT_TO_HERE, LIT("1"));
    return true;
}

bool key_check_request(KeyPublish *publish) {
    Body body;

    switch (publish->target.action) {
    case ACTION_PLAIN:
        return true;
    case ACTION_LIST:
        key_set_header(publish, RESTRICT_TO_STREAMS, publish->rights->stream_names);
        return true;
    case ACTION_INFO:
        return read_body(publish, &body) &&
               (body.subjects_filter.len == 0 || need(publish, BUCKET_ACCESS_READ));
    case ACTION_CREATE:
        return check_stream_change(publish, BUCKET_ACCESS_WRITE);
    case ACTION_UPDATE:
        return check_stream_change(publish, BUCKET_ACCESS_OWN);
    case ACTION_PURGE:
        return read_body(publish, &body) && check_purge(publish, &body);
    case ACTION_CREATE_CONSUMER:
        return check_consumer(publish);
    case ACTION_USE_CONSUMER:
        (void)restrict_to_owner(publish);
        return true;
    case ACTION_TOUCH:
        if (!read_body(publish, &body))
            return false;
        move_bound_inbox(publish, body.bind);
        return true;
    case ACTION_TRANSACTION:
        return read_body(publish, &body) && check_transaction(publish, &body);
    }
    return false;
}
