/* Endpoints of consumers: create, info, list, delete, pause, unpin, reset. */
#include "base/limits.h"
#include "catalog/health/progress_text.h"
#include "catalog/listings.h"
#include "catalog/route/host_route.h"
#include "jetstream/api/api_private.h"
#include "proto/timefmt.h"
#include "stream/consumer/consumer_owner.h"
#include "stream/consumer/consumer_resume.h"
#include "stream/consumer/hosting.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/message/stream_wait.h"

/* CONSUMER.* on the stream's home. */

/* The account may not use JetStream: endpoints that look at the body before that say it here. */
static bool is_refused(ApiCall *call) {
    if (api_is_enabled(call))
        return false;
    api_reply_error(call, api_error(JSNotEnabledForAccountErr));
    return true;
}

/* The stream of the call; NULL: answered. */
static Stream *need_stream(ApiCall *call) {
    if (is_refused(call))
        return NULL;
    Stream *stream = api_call_stream(call);

    if (!stream)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    return stream;
}

static ConsumerSet *set_of(const Stream *stream, const ApiCall *call) {
    return hosting_set_of(stream, call->consumer);
}

/* True: it has taken call. */
static bool is_for_other_owner(const Stream *stream, ApiCall *call) {
    const Consumer *consumer = consumer_set_find(set_of(stream, call), call->consumer);
    return consumer && consumer_owner_refuses_call(stream, consumer, NULL, call);
}

/* Create: the three forms of the subject. */

typedef enum CreateForm { FORM_EPHEMERAL, FORM_NAMED, FORM_DURABLE } CreateForm;

static ApiError check_filter_tokens(const ConsumerConfig *config, Slice tokens) {
    if (tokens.len == 0)
        return API_OK;
    if (config->filters_are_plural)
        return api_error(JSConsumerMultipleFiltersNotAllowed);
    if (config->filter_count != 1 || !slice_equal(config->filters[0], tokens))
        return api_error(JSConsumerCreateFilterSubjectMismatchErr);
    return API_OK;
}

/* What the subject and the request must agree on; on success config.name is the asked name, or
 * empty for a generated one. */
static ApiError check_form(ApiCall *call, CreateForm form, const ConsumerRequest *request) {
    ConsumerConfig *config = request->config;

    if (!slice_equal(request->stream_name, call->stream))
        return api_error(JSStreamMismatchErr);
    if (form == FORM_EPHEMERAL && config->durable_name.len)
        return api_error(JSConsumerEphemeralWithDurableNameErr);
    if (form == FORM_DURABLE && config->durable_name.len == 0)
        return api_error(JSConsumerDurableNameNotSetErr);
    if (form != FORM_EPHEMERAL) {
        if (config->durable_name.len && !slice_equal(config->durable_name, call->consumer))
            return api_error(JSConsumerDurableNameNotMatchSubjectErr);
        config->name = arena_copy(config->arena, call->consumer);
    }
    ApiError error = check_filter_tokens(config, call->rest);
    if (form == FORM_DURABLE && !api_failed(error) && config->name.len > LIMIT_NAME_BYTES)
        error = api_error_with_u64(api_arena(call), JSConsumerNameTooLongErrF, LIMIT_NAME_BYTES);
    if (!api_failed(error) && config->name.len)
        error = consumer_name_check(config->name, api_arena(call));
    return error;
}

/* Without a leader, this replica cannot tell whether the client has seen lost writes or new ones.
 */
static bool resumes_in_doubt(const Stream *stream, const ConsumerConfig *config,
                             const ApiCall *call) {
    return call->stage != API_FOR_HOST && config->opt_start_seq > stream_next_seq(stream) &&
           stream_has_missed_rollback(stream) && !hosting_find(stream, config->name);
}

static void create(ApiCall *call, CreateForm form) {
    ConsumerRequest request;
    ApiError error =
        consumer_request_parse(call->body, &call->js->options->limits, api_arena(call), &request);

    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    if (!api_is_enabled(call)) {
        consumer_config_free(request.config);
        api_reply_error(call, api_error(JSNotEnabledForAccountErr));
        return;
    }
    Stream *stream = NULL;
    error = check_form(call, form, &request);
    if (!api_failed(error) && !(stream = api_call_stream(call)))
        error = api_error(request.config->num_replicas > 1 ? JSStreamReplicasNotSupportedErr
                                                           : JSStreamNotFoundErr);
    if (api_failed(error)) {
        consumer_config_free(request.config);
        api_reply_error(call, error);
        return;
    }
    if (stream->group.replica && !stream->is_started) {
        if (resumes_in_doubt(stream, request.config, call) ||
            !hosting_create(stream, &request, call)) {
            consumer_config_free(request.config);
            host_route_to_leader(call);
        }
        return;
    }
    /* A repeated request needs no entry, which would prove the lead. Sources repeat none. */
    bool is_repeat = request.config->name.len && !request.config->sourcing &&
                     consumer_set_find(stream->serving, request.config->name);
    const bool may_be_ahead =
        !request.config->sourcing &&
        consumer_starts_beyond_dense_end(stream, request.config->opt_start_seq,
                                         jetstream_now_ns(call->js));
    if (is_repeat || may_be_ahead ? stream_confirm_lead(stream, call)
                                  : stream_queue_behind_confirmations(stream, call)) {
        consumer_config_free(request.config);
        return;
    }
    consumer_set_create(stream->serving, &request, request.config->name, call);
}

void api_on_consumer_create(ApiCall *call) {
    create(call, call->consumer.len ? FORM_NAMED : FORM_EPHEMERAL);
}

void api_on_consumer_durable_create(ApiCall *call) {
    create(call, FORM_DURABLE);
}

/* Infos and lists. */

/* The info of a consumer with so many waiting pulls counts as a list: it looks up each inbox. */
enum { LISTING_PULLS_MIN = 64, LISTING_COST_OF_PULL = 2 };

/* True: the numbers of one of the consumers take more turns. Then it takes call, and runs it
 * again. */
static bool waits_for_numbers(Stream *stream, ApiCall *call, Consumer **consumers, size_t count) {
    if (!call->asked_ns)
        call->asked_ns = call->home->now_ns;
    for (size_t i = 0; i < count; i++)
        if (consumer_hurry_count(consumers[i]) ||
            consumer_checks_pulls(consumers[i], call->asked_ns)) {
            stream_run_next_turn(stream, call);
            return true;
        }
    return false;
}

typedef struct PagedRequest {
    int64_t offset;
    bool wants_progress;
} PagedRequest;

static const JsonField paged_rows[] = {
    JSON_ROW(PagedRequest, offset, "offset", JSON_INT, .go_type = "int"),
    JSON_ROW(PagedRequest, wants_progress, "hw_progress", JSON_BOOL),
};
static const JsonSchema paged_schema = JSON_SCHEMA("JSApiConsumersRequest", paged_rows);

static void list(ApiCall *call, bool is_info) {
    PagedRequest request = {0};
    Buf out;

    if (listing_waits(call))
        return;
    if (json_looks_structured(call->body) &&
        !api_read_body(call, &paged_schema, JSON_STRICT, &request))
        return;
    Stream *stream = need_stream(call);
    if (!stream)
        return;

    Consumer **consumers;
    size_t total = consumer_set_visible_count(stream->serving);
    size_t limit = is_info ? LIMIT_API_INFOS_PER_PAGE : LIMIT_API_NAMES_PER_PAGE;
    size_t offset = api_clamp_offset(request.offset, total);
    size_t count = consumer_set_page(stream->serving, offset, limit, &consumers);
    if (is_info && waits_for_numbers(stream, call, consumers, count))
        return;

    listing_count(call, count * (is_info ? LISTING_COST_OF_INFO : LISTING_COST_OF_NAME));
    api_begin(call, &out);
    api_write_page(&out, total, offset, limit);
    buf_append_lit(&out, ",\"consumers\":[");
    for (size_t i = 0; i < count; i++) {
        if (i > 0)
            buf_append_char(&out, ',');
        if (is_info) {
            listing_count(call, consumer_pulls_at_most(consumers[i]) * LISTING_COST_OF_PULL);
            buf_append_char(&out, '{');
            consumer_info_write(&out, consumers[i], SHOW_CONFIG);
            if (request.wants_progress)
                progress_add_to_info(&out, consumers[i]);
            buf_append_char(&out, '}');
        } else {
            json_write_string(&out, consumer_name(consumers[i]));
        }
    }
    buf_append_char(&out, ']');
    api_finish(call, &out);
}

void api_on_consumer_names(ApiCall *call) {
    list(call, false);
}

void api_on_consumer_list(ApiCall *call) {
    list(call, true);
}

typedef struct InfoRequest {
    bool wants_progress;
} InfoRequest;

static const JsonField info_rows[] = {
    JSON_ROW(InfoRequest, wants_progress, "hw_progress", JSON_BOOL)};
static const JsonSchema info_schema = JSON_SCHEMA("JSApiConsumerInfoRequest", info_rows);

void api_on_consumer_info(ApiCall *call) {
    InfoRequest request = {0};
    Buf out;

    if (!json_is_empty_object(call->body) &&
        !api_read_body(call, &info_schema, JSON_STRICT, &request))
        return;
    Stream *stream = need_stream(call);
    if (!stream)
        return;
    Consumer *consumer = consumer_set_find(set_of(stream, call), call->consumer);
    if (!consumer) { /* a replica without a leader may have missed its creation */
        api_reply_error(
            call, api_error(stream->is_started ? JSConsumerNotFoundErr : JSClusterNotAvailErr));
        return;
    }
    if (waits_for_numbers(stream, call, &consumer, 1))
        return;
    const size_t pulls = consumer_pulls_at_most(consumer);
    const bool is_long =
        pulls >= LISTING_PULLS_MIN || consumer_config_items(consumer) >= LISTING_CONFIG_ITEMS_MIN;
    if (is_long && listing_waits(call))
        return;
    api_begin(call, &out);
    consumer_info_write(&out, consumer,
                        consumer_owner_is_asking(consumer, call)
                            ? SHOW_CONFIG_TO_OWNER
                            : SHOW_CONFIG_WITH_DYNAMIC_METADATA);
    if (request.wants_progress)
        progress_add_to_info(&out, consumer);
    if (is_long)
        listing_count(call, out.len / LISTING_BYTES_PER_COST + pulls * LISTING_COST_OF_PULL);
    api_finish(call, &out);
}

void api_on_consumer_delete(ApiCall *call) {
    Stream *stream = need_stream(call);

    if (!stream)
        return;
    if (hosting_find(stream, call->consumer)) {
        consumer_set_delete(set_of(stream, call), call->consumer, call);
        return;
    }
    /* Clients take "not found" for a delete, so only the true leader may say it. */
    bool is_waiting = consumer_set_knows(stream->serving, call->consumer)
                          ? stream_queue_behind_confirmations(stream, call)
                          : stream_confirm_lead(stream, call);
    if (!is_waiting)
        consumer_set_delete(stream->serving, call->consumer, call);
}

/* Pause, unpin, reset. */

typedef struct PauseRequest {
    bool has_until;
    int64_t until_ns;
} PauseRequest;

static const JsonField pause_rows[] = {
    JSON_TIME_ROW(PauseRequest, until_ns, has_until, JSON_NONE, "pause_until"),
};
static const JsonSchema pause_schema = JSON_SCHEMA("JSApiConsumerPauseRequest", pause_rows);

void api_on_consumer_pause(ApiCall *call) {
    PauseRequest request = {.until_ns = TIME_ZERO};

    if (json_looks_structured(call->body) &&
        !api_read_body(call, &pause_schema, JSON_STRICT, &request))
        return;
    Stream *stream = need_stream(call);
    if (stream && !is_for_other_owner(stream, call))
        consumer_set_pause(set_of(stream, call), call->consumer, request.until_ns, call);
}

typedef struct UnpinRequest {
    Slice group;
} UnpinRequest;

static const JsonField unpin_rows[] = {JSON_ROW(UnpinRequest, group, "group", JSON_STRING)};
static const JsonSchema unpin_schema = JSON_SCHEMA("JSApiConsumerUnpinRequest", unpin_rows);

void api_on_consumer_unpin(ApiCall *call) {
    UnpinRequest request = {0};

    if (!api_read_body(call, &unpin_schema, JSON_LOOSE, &request))
        return;
    if (request.group.len == 0) {
        api_reply_error(call, api_error_with(api_arena(call), JSInvalidJSONErr,
                                             LIT("consumer group not specified")));
        return;
    }
    if (!consumer_group_name_is_valid(request.group)) {
        api_reply_error(call, api_error(JSConsumerInvalidGroupNameErr));
        return;
    }
    Stream *stream = need_stream(call);
    if (stream && !is_for_other_owner(stream, call))
        consumer_set_unpin(set_of(stream, call), call->consumer, request.group, call);
}

typedef struct ResetRequest {
    uint64_t seq;
    bool is_forced;
} ResetRequest;

static const JsonField reset_rows[] = {
    JSON_ROW(ResetRequest, seq, "seq", JSON_UINT),
    JSON_ROW(ResetRequest, is_forced, "hw_force", JSON_BOOL),
};
static const JsonSchema reset_schema = JSON_SCHEMA("JSApiConsumerResetRequest", reset_rows);

void api_on_consumer_reset(ApiCall *call) {
    ResetRequest request = {0};
    Stream *stream = api_call_stream(call);

    /* nats-server serves this by a subscription of the consumer: nobody answers for a missing one.
     */
    if (!stream || !consumer_set_find(set_of(stream, call), call->consumer)) {
        api_drop(call);
        return;
    }
    if (!api_level_is_met(call->headers)) {
        api_reply_error(call, api_error(JSRequiredApiLevelErr));
        return;
    }
    if (call->body.len && !api_read_body(call, &reset_schema, JSON_LOOSE, &request))
        return;
    if (!is_for_other_owner(stream, call))
        consumer_set_reset(set_of(stream, call), call->consumer, request.seq, request.is_forced,
                           call);
}
