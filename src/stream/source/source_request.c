/* Creates the consumer at the origin, with the same request as nats-server, so that either server
 * may be the origin. */
#include "base/log.h"
#include "base/nuid.h"
#include "proto/headers.h"
#include "proto/json.h"
#include "proto/subject.h"
#include "proto/timefmt.h"
#include "stream/call/account_hash.h"
#include "stream/source/mirror_direct.h"
#include "stream/source/source_origin.h"

void source_unsubscribe(SourceOrigin *source) {
    if (source->reply_sub)
        sub_remove(source->reply_sub);
    if (source->deliver_sub)
        sub_remove(source->deliver_sub);
    source->reply_sub = source->deliver_sub = NULL;
}

static void write_inbox(SourceOrigin *source, Buf *out, Slice prefix) {
    char token[SOURCE_TOKEN_LEN];
    nuid_write(&source_home(source)->rand, token, sizeof token);
    buf_append(out, prefix);
    buf_append_char(out, '.');
    buf_append_bytes(out, token, sizeof token);
}

/* Where the origin answers. With its names a user of another server may be allowed this alone; the
 * domain is that of its API, "$JS.<domain>.API". */
static void write_reply(SourceOrigin *source, Slice consumer, Buf *out) {
    const SourceConfig *config = source->config;
    Buf prefix = {0};
    buf_append_lit(&prefix, "$JSC.R");
    if (source_stream(source)->js->options->has_long_replies) {
        buf_append_char(&prefix, '.');
        account_prefix_write(&prefix, subject_token(config->external_api, 1),
                             account_name(source_stream(source)->account));
        buf_append(&prefix, config->name);
        buf_append_char(&prefix, '.');
        buf_append(&prefix, consumer);
    }
    write_inbox(source, out, buf_slice(&prefix));
    buf_done(&prefix);
}

static void subscribe(SourceOrigin *source, Slice name, Buf *reply, Buf *deliver) {
    const SourceConfig *config = source->config;
    Account *account = source_stream(source)->account;
    Slice prefix = source->is_mirror ? LIT("$JS.M") : LIT("$JS.S");
    if (config->has_external && config->external_deliver.len)
        prefix = config->external_deliver;
    write_reply(source, config->has_consumer ? config->consumer_name : name, reply);
    if (config->has_consumer)
        buf_append(deliver, config->consumer_deliver);
    else
        write_inbox(source, deliver, prefix);
    source->reply_sub =
        sub_add(account, &source->port, buf_slice(reply), (Slice){0}, (Slice){0}, false);
    source->deliver_sub =
        sub_add(account, &source->port, buf_slice(deliver), (Slice){0}, (Slice){0}, false);
}

static void write_start(const SourceOrigin *source, Buf *out) {
    const SourceConfig *config = source->config;
    uint64_t position = source_position(source);
    uint64_t seq = position ? position + 1 : config->opt_start_seq;
    const SourcePosition last = source_last_copied(source);
    const bool origin_compares = source_origin_account(source) &&
                                 jetstream_has_level(source_stream(source)->js, OPERATIONS_LEVEL);
    if (last.time_ns && ((last.seq == position && !origin_compares) || source_has_diverged(source)))
        seq = last.seq; /* once more, to compare it */
    if (seq) {
        buf_append_lit(out, ",\"deliver_policy\":\"by_start_sequence\",\"opt_start_seq\":");
        buf_append_u64(out, seq);
    } else if (last.time_ns || config->has_opt_start_time) {
        buf_append_lit(out, ",\"deliver_policy\":\"by_start_time\",\"opt_start_time\":\"");
        time_write(out, last.time_ns ? last.time_ns : config->opt_start_time_ns);
        buf_append_char(out, '"');
    } else {
        buf_append_lit(out, ",\"deliver_policy\":\"all\"");
    }
}

static void write_filter(const SourceConfig *config, Buf *out) {
    if (config->transform_count > 1) {
        buf_append_lit(out, ",\"filter_subjects\":[");
        for (size_t i = 0; i < config->transform_count; i++) {
            if (i)
                buf_append_char(out, ',');
            json_write_string(out, config->transforms[i].src);
        }
        buf_append_char(out, ']');
        return;
    }
    Slice filter = config->transform_count ? config->transforms[0].src : config->filter_subject;
    if (filter.len) {
        buf_append_lit(out, ",\"filter_subject\":");
        json_write_string(out, filter);
    }
}

static void write_metadata(const SourceOrigin *source, Buf *out) {
    const Stream *stream = source_stream(source);
    const char *kind = source->is_mirror ? "mirror" : "src";
    buf_printf(out, ",\"metadata\":{\"_nats.%s.acc\":", kind);
    json_write_string(out, account_name(stream->account));
    if (stream->js->options->domain.len) {
        buf_printf(out, ",\"_nats.%s.domain\":", kind);
        json_write_string(out, stream->js->options->domain);
    }
    buf_printf(out, ",\"_nats.%s.stream\":", kind);
    json_write_string(out, stream_name(stream));
    buf_append_char(out, '}');
}

static void write_create(const SourceOrigin *source, Slice name, Slice deliver, Buf *out) {
    buf_append_lit(out, "{\"stream_name\":");
    json_write_string(out, source->config->name);
    buf_append_lit(out, ",\"config\":{\"name\":");
    json_write_string(out, name);
    write_start(source, out);
    buf_append_lit(out, ",\"ack_policy\":\"none\",\"ack_wait\":79200000000000,\"max_deliver\":1");
    write_filter(source->config, out);
    buf_append_lit(out,
                   ",\"replay_policy\":\"instant\",\"flow_control\":true,\"deliver_subject\":");
    json_write_string(out, deliver);
    buf_append_lit(out, ",\"idle_heartbeat\":1000000000,\"inactive_threshold\":10000000000,"
                        "\"num_replicas\":0,\"direct\":true");
    if (source->level >= SOURCE_LEVEL_SOURCING)
        buf_append_lit(out, ",\"sourcing\":true");
    write_metadata(source, out);
    buf_append_lit(out, "},\"action\":\"\"}");
}

static void write_subject(const SourceOrigin *source, Slice verb, Slice consumer, Buf *out) {
    const SourceConfig *config = source->config;
    buf_append(out, source_has_own_api(source) ? config->external_api : LIT("$JS.API"));
    buf_append(out, verb);
    buf_append(out, config->name);
    if (consumer.len) {
        buf_append_char(out, '.');
        buf_append(out, consumer);
    }
}

static void write_headers(const SourceOrigin *source, Buf *out) {
    const bool demands_level = !source->is_mirror || !source->config->has_consumer;
    if (source->level == SOURCE_LEVEL_ANY || (!demands_level && !source_last_copied(source).seq))
        return;
    header_begin(out, (Slice){0});
    source_write_last_copied(source, out);
    if (demands_level)
        header_append_u64(out, LIT("Nats-Required-Api-Level"), source->level);
    if (source->level >= SOURCE_LEVEL_IDENTITY) {
        const SourcePosition *position =
            source_positions_find(&source->sources->positions, source->key);
        Slice identity = {0};
        if (position && !source->has_forgotten && position->identity[0])
            identity = slice_from(position->identity, SOURCE_IDENTITY_LEN);
        header_append(out, LIT("Nats-Stream-Identity"), identity);
    }
    header_end(out);
}

static size_t publish(SourceOrigin *source, Buf *subject, Slice reply, Buf *headers, Buf *body) {
    Message message = {.subject = buf_slice(subject),
                       .reply = reply,
                       .headers = headers ? buf_slice(headers) : (Slice){0},
                       .payload = body ? buf_slice(body) : (Slice){0}};
    return bus_publish(source_stream(source)->account, message.subject, &message, NULL);
}

void source_note_error(SourceOrigin *source, uint16_t http, uint16_t code, Slice text) {
    if (code)
        mirror_direct_note_lag(source_stream(source), UINT64_MAX);
    source->error_http = http;
    source->error_code = code;
    buf_clear(&source->error);
    buf_append(&source->error, text);
}

void source_write_question(const SourceOrigin *source, Slice name, Buf *out) {
    const SourceConfig *config = source->config;
    if (config->has_consumer) {
        write_subject(source, LIT(".CONSUMER.RESET."), config->consumer_name, out);
        return;
    }
    Slice filter =
        config->transform_count == 1 ? config->transforms[0].src : config->filter_subject;
    Buf tail = {0};
    if (filter.len)
        buf_printf(&tail, "%.*s.%.*s", SLICE_ARG(name), SLICE_ARG(filter));
    write_subject(source, LIT(".CONSUMER.CREATE."), buf_slice(&tail), out);
    buf_done(&tail);
}

bool source_may_ask(const SourceOrigin *source) {
    const Stream *stream = source_stream(source);
    const SourceConfig *config = source->config;
    if (!subject_is_literal(config->name))
        return true; /* and learn why not */
    if (!source_has_own_api(source))
        return source->error_code != JSStreamNotFoundErr ||
               jetstream_find(stream->js, stream->account, config->name);
    Buf subject = {0};
    source_write_question(source, source_name(source), &subject);
    bool has_interest = bus_has_interest(stream->account, buf_slice(&subject));
    buf_done(&subject);
    return has_interest;
}

/* Each try begins at the top, as the origin may have been upgraded. */
static SourceLevel take_level(SourceOrigin *source) {
    const bool was_refused = source->is_level_refused;
    source->is_level_refused = false;
    if (was_refused)
        return source->level == SOURCE_LEVEL_IDENTITY ? SOURCE_LEVEL_SOURCING : SOURCE_LEVEL_ANY;
    return source->is_mirror ? SOURCE_LEVEL_SOURCING : SOURCE_LEVEL_IDENTITY;
}

static void write_name(SourceOrigin *source, Buf *out) {
    char token[SOURCE_TOKEN_LEN];
    buf_append(out, source_name(source));
    if (source->level >= SOURCE_LEVEL_SOURCING)
        return;
    nuid_write(&source_home(source)->rand, token, sizeof token);
    buf_append_char(out, '_');
    buf_append_bytes(out, token, sizeof token);
}

void source_ask(SourceOrigin *source) {
    const SourceConfig *config = source->config;
    Buf name = {0}, subject = {0}, reply = {0}, deliver = {0}, headers = {0}, body = {0};

    source_unsubscribe(source);
    /* Nobody checks the name of a stream of another server; a stored config may be too long. */
    if (!subject_is_literal(config->name) || source_config_is_too_long(config)) {
        ApiError error =
            api_error(source->is_mirror ? JSMirrorInvalidStreamName : JSSourceInvalidStreamName);
        source_note_error(source, error.http, error.code, error.text);
        return;
    }
    /* The last one; a durable one keeps what is not acknowledged. */
    if (source->consumer.len &&
        (!source->acks_by_flow || !slice_equal(buf_slice(&source->consumer), source_name(source))))
        source_give_up_consumer(source);
    buf_clear(&source->consumer);
    source->level = take_level(source);
    write_name(source, &name);
    subscribe(source, buf_slice(&name), &reply, &deliver);
    source->tried_ns = source_home(source)->now_ns;
    source->state = SOURCE_ASKING;
    source->has_missed = false;
    source->touches = 0;
    source->next_touch = (MirrorTouch){0};
    source->taken_seq = source_position(source);
    write_headers(source, &headers);
    source_write_question(source, buf_slice(&name), &subject);
    if (config->has_consumer) {
        if (source->taken_seq || config->opt_start_seq)
            buf_printf(&body, "{\"seq\":%llu}",
                       (unsigned long long)(source->taken_seq ? source->taken_seq + 1
                                                              : config->opt_start_seq));
    } else {
        write_create(source, buf_slice(&name), buf_slice(&deliver), &body);
    }
    (void)publish(source, &subject, buf_slice(&reply), &headers, &body);
    buf_done(&name);
    buf_done(&subject);
    buf_done(&reply);
    buf_done(&deliver);
    buf_done(&headers);
    buf_done(&body);
}

void source_delete_consumer(SourceOrigin *source, Slice name) {
    Buf subject = {0}, reply = {0};
    write_subject(source, LIT(".CONSUMER.DELETE."), name, &subject);
    write_reply(source, source_name(source), &reply);
    (void)publish(source, &subject, buf_slice(&reply), NULL, NULL);
    buf_done(&subject);
    buf_done(&reply);
}

void source_give_up_consumer(SourceOrigin *source) {
    if (!source->config->has_consumer)
        source_delete_consumer(source, buf_slice(&source->consumer));
}

/* What an answer says; the rest of consumer info is passed over. */
typedef struct Answer {
    bool has_error;
    int64_t http, code;
    Slice text, name, ack_policy;
    bool has_config, has_delivered;
    uint64_t num_pending, delivered_dseq, delivered_sseq;
    Slice history; /* with the next two: consumer/origin_check.h */
    uint64_t common_seq;
    int64_t common_time_ns;
} Answer;

static const JsonField error_rows[] = {
    JSON_ROW(Answer, http, "code", JSON_INT),
    JSON_ROW(Answer, code, "err_code", JSON_INT),
    JSON_ROW(Answer, text, "description", JSON_STRING),
};
static const JsonSchema error_schema = JSON_SCHEMA("ApiError", error_rows);
static const JsonField config_rows[] = {
    JSON_ROW(Answer, ack_policy, "ack_policy", JSON_STRING),
};
static const JsonSchema config_schema = JSON_SCHEMA("ConsumerConfig", config_rows);
static const JsonField delivered_rows[] = {
    JSON_ROW(Answer, delivered_dseq, "consumer_seq", JSON_UINT),
    JSON_ROW(Answer, delivered_sseq, "stream_seq", JSON_UINT),
};
static const JsonSchema delivered_schema = JSON_SCHEMA("SequenceInfo", delivered_rows);
static const JsonField answer_rows[] = {
    JSON_OBJECT_ROW("error", &error_schema, offsetof(Answer, has_error)),
    JSON_ROW(Answer, name, "name", JSON_STRING),
    JSON_OBJECT_ROW("config", &config_schema, offsetof(Answer, has_config)),
    JSON_OBJECT_ROW("delivered", &delivered_schema, offsetof(Answer, has_delivered)),
    JSON_ROW(Answer, num_pending, "num_pending", JSON_UINT),
    JSON_ROW(Answer, history, "hw_history", JSON_STRING),
    JSON_ROW(Answer, common_seq, "hw_seq", JSON_UINT),
    JSON_ROW(Answer, common_time_ns, "hw_time", JSON_INT),
};
static const JsonSchema answer_schema = JSON_SCHEMA("JSApiConsumerCreateResponse", answer_rows);

/* A server that knows no levels refuses the field "sourcing". Only SOURCE_LEVEL_SOURCING can reset
 * a consumer that the config names. */
static bool may_ask_lower(const SourceOrigin *source, const Answer *answer) {
    const SourceLevel lowest =
        source->config->has_consumer ? SOURCE_LEVEL_SOURCING : SOURCE_LEVEL_ANY;
    return (answer->code == JSRequiredApiLevelErr || answer->code == JSInvalidJSONErr) &&
           source->level > lowest;
}

static void on_error(SourceOrigin *source, const Answer *answer) {
    const bool had_forgotten = source->has_forgotten;
    if (may_ask_lower(source, answer)) {
        source->is_level_refused = true;
        source_unsubscribe(source);
        source_origin_start(source, 0);
        return;
    }
    if (answer->code == JSConsumerStreamIdentityMismatchF && !source->is_mirror)
        source->has_forgotten = true;
    else
        source_note_error(source, (uint16_t)answer->http, (uint16_t)answer->code, answer->text);
    source->lacks_origin |= answer->code == JSStreamNotFoundErr;
    LOG_DEBUG("source consumer refused", "account=%.*s stream=%.*s origin=%.*s error=%.*s",
              SLICE_ARG(account_name(source_stream(source)->account)),
              SLICE_ARG(stream_name(source_stream(source))), SLICE_ARG(source->config->name),
              SLICE_ARG(answer->text));
    source_origin_restart(source);
    if (source->has_forgotten && !had_forgotten) /* the origin is there, and takes the next try */
        source_origin_start(source, 0);
}

/* The origin, or what answers in its place, says nothing of use. */
static void on_bad_answer(SourceOrigin *source, const char *what) {
    Arena *turn = source_home(source)->turn;
    unsigned code =
        source->is_mirror ? JSMirrorConsumerSetupFailedErrF : JSSourceConsumerSetupFailedErrF;
    ApiError error = api_error_with(turn, code, slice_of_text(what));
    source_note_error(source, error.http, error.code, error.text);
    source_origin_restart(source);
}

/* Not even JSON: nats-server tells it of mirrors alone, and without saying why. */
static void on_nonsense(SourceOrigin *source) {
    ApiError error = api_error(JSInvalidJSONErr);
    if (source->is_mirror)
        source_note_error(source, error.http, error.code, error.text);
    source_origin_restart(source);
}

/* False: the origin went back, and has made no consumer. */
static bool take_history(SourceOrigin *source, const Answer *answer) {
    source->history = slice_equal(answer->history, LIT("same")) ? SOURCE_HISTORY_CONFIRMED
                                                                : SOURCE_HISTORY_UNCHECKED;
    if (slice_equal(answer->history, LIT("behind")))
        source_on_origin_behind(source);
    else if (slice_equal(answer->history, LIT("diverged")))
        source_on_origin_diverged(source, answer->common_seq, answer->common_time_ns);
    return source->state == SOURCE_ASKING;
}

void source_on_answer(SourceOrigin *source, const Message *message) {
    Answer answer = {0};
    Slice identity;
    if (source->state != SOURCE_ASKING)
        return;
    if (json_read(message->payload, &answer_schema, JSON_LOOSE, source_home(source)->turn, &answer,
                  NULL)) {
        on_nonsense(source);
        return;
    }
    if (answer.has_error) {
        on_error(source, &answer);
        return;
    }
    if (!take_history(source, &answer))
        return;
    if (!answer.name.len) {
        on_bad_answer(source, "invalid consumer create response");
        return;
    }
    if (!asset_name_is_valid(answer.name) || !subject_is_literal(answer.name)) {
        on_bad_answer(source, "malformed subject"); /* it would become a part of subjects */
        return;
    }
    source->acks_by_flow = slice_equal(answer.ack_policy, LIT("flow_control"));
    if (source->config->has_consumer && !source->acks_by_flow) {
        ApiError error = api_error(source->is_mirror ? JSMirrorConsumerRequiresAckFCErr
                                                     : JSSourceConsumerRequiresAckFCErr);
        source_note_error(source, error.http, error.code, error.text);
        source_origin_restart(source);
        return;
    }
    memset(source->identity, 0, sizeof source->identity);
    if (message->headers.len &&
        header_get(message->headers, LIT("Nats-Stream-Identity"), &identity) &&
        identity.len == SOURCE_IDENTITY_LEN)
        memcpy(source->identity, identity.ptr, SOURCE_IDENTITY_LEN);
    source_adopt_identity(source);
    source->is_ahead = source->lacks_origin = false;
    mirror_direct_configure(source_stream(source));
    mirror_direct_offer(source_stream(source));
    buf_clear(&source->consumer);
    buf_append(&source->consumer, answer.name);
    if (!source_has_diverged(source))
        source_note_error(source, 0, 0, (Slice){0});
    /* A durable one was reset. An origin that ignores "sourcing" keeps the name, and may only have
     * updated an earlier consumer: then a gap shows. */
    const bool is_same_name = slice_equal(answer.name, source_name(source));
    source->dseq = source->acks_by_flow || is_same_name ? 0 : answer.delivered_dseq;
    source->lag = answer.num_pending;
    if (source->has_missed) {
        source_origin_restart(source);
        return;
    }
    if (!source_has_diverged(source))
        mirror_direct_note_lag(source_stream(source), source->lag + answer.delivered_dseq);
    source->failures = 0;
    source->state = SOURCE_RUNNING;
    if (!source->heard_ns || source->heard_ns < source->tried_ns)
        source->heard_ns = source->tried_ns;
    timer_set(source_home(source), &source->timer, source_home(source)->now_ns + 1);
    if (answer.delivered_dseq == 0)
        source_adopt_start(source, answer.delivered_sseq);
}
