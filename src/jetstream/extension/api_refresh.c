/* Answers HW.TOUCH: a new time to live for a message or lease. */
#include "jetstream/extension/hw_api.h"
#include "jetstream/extension/lease.h"
#include "jetstream/extension/stream_refresh.h"
#include "proto/json_subject.h"
#include "proto/subject.h"
#include "stream/call/call.h"
#include "stream/message/stream_subjects.h"
#include "stream/write/pub_headers.h"

/* HW.TOUCH: another time to live for a key. */

typedef struct RefreshBody {
    Slice subject, ttl, bind;
    uint64_t seq;
    bool connection;
} RefreshBody;

static const JsonField refresh_rows[] = {
    JSON_ROW(RefreshBody, subject, "subject", JSON_STRING),
    JSON_ROW(RefreshBody, ttl, "ttl", JSON_STRING),
    JSON_ROW(RefreshBody, bind, "bind", JSON_STRING),
    JSON_ROW(RefreshBody, seq, "seq", JSON_UINT),
    JSON_ROW(RefreshBody, connection, "connection", JSON_BOOL),
};
static const JsonSchema refresh_schema = JSON_SCHEMA("TouchRequest", refresh_rows);

/* Whether a publish to the subject could remove or end its last message too. */
static bool is_replaceable(Stream *stream, Slice subject) {
    const StreamConfig *config = stream->config;
    const uint64_t seq = stream_last_of(stream, subject);
    return stream_takes_subject(stream, subject) &&
           (stream_is_bucket(stream) || config->allow_rollup_hdrs ||
            (config->max_msgs_per_subject > 0 && !config->discard_new_per_subject) ||
            (seq && lease_find(stream, seq)));
}

void api_on_hw_touch(ApiCall *call) {
    RefreshBody body = {0};
    RefreshRequest request;

    if (!api_read_body(call, &refresh_schema, JSON_STRICT, &body))
        return;
    body.subject = json_subject_of(body.subject, api_arena(call));
    Stream *stream = api_call_stream(call);
    if (!stream) {
        api_reply_error(call, api_error(JSStreamNotFoundErr));
        return;
    }
    if (stream_is_fenced(stream)) { /* its successor would not learn of it */
        api_reply_error(call, api_error(JSStreamSealedErr));
        return;
    }
    if (body.connection) {
        if (body.bind.len || !call->presence.len) {
            api_reply_error(call, api_error(JSBadRequestErr));
            return;
        }
        body.bind = call->presence;
    }
    if (body.subject.len > UINT16_MAX || !subject_is_literal(body.subject) ||
        body.bind.len > LEASE_BIND_BYTES_MAX || (body.bind.len && !subject_is_valid(body.bind))) {
        api_reply_error(call, api_error(JSBadRequestErr));
        return;
    }
    if (hw_call_is_limited(call) && !is_replaceable(stream, body.subject)) {
        hw_refuse_limited(call, "STREAM.MSG.DELETE");
        return;
    }
    request = (RefreshRequest){.subject = body.subject, .bind = body.bind, .seq = body.seq};
    TtlKind kind = body.ttl.len ? ttl_parse(body.ttl, &request.ttl_ns) : TTL_NONE;
    if (kind == TTL_INVALID) {
        api_reply_error(call, api_error(JSMessageTTLInvalidErr));
        return;
    }
    if (kind == TTL_FOREVER)
        request.ttl_ns = REFRESH_NEVER;
    stream_propose_refresh(stream, &request, call);
}
