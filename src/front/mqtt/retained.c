#include "front/mqtt/retained.h"

#include "base/log.h"
#include "front/mqtt/layout.h"
#include "proto/base64.h"
#include "proto/headers.h"
#include "proto/json.h"
#include "proto/mqtt.h"
#include "proto/mqtt_topic.h"

/* Older versions of nats-server stored JSON without headers. */
static const JsonField OLD_FIELDS[] = {
    JSON_ROW(RetainedMessage, origin, "origin", JSON_STRING),
    JSON_ROW(RetainedMessage, source, "source", JSON_STRING),
    JSON_ROW(RetainedMessage, payload, "msg", JSON_STRING),
    JSON_ROW(RetainedMessage, flags, "flags", JSON_UINT),
};
static const JsonSchema OLD_SCHEMA = JSON_SCHEMA("RetainedMessage", OLD_FIELDS);

unsigned flags_parse(Slice text) {
    const Slice digits = LIT("0123456789abcdef");
    return (unsigned)(text.len == 1 ? slice_find(digits, text.ptr[0]) : digits.len);
}

static bool is_one_line(Slice text) {
    return slice_find(text, '\r') == text.len && slice_find(text, '\n') == text.len;
}

void retained_store(Job *job, OnAnswer *done, void *cookie, const RetainedMessage *retained) {
    Buf headers = {0};

    buf_append_lit(&headers, "NATS/1.0\r\n" HEADER_TOPIC ":");
    mqtt_subject_to_topic(retained->subject, &headers);
    buf_printf(&headers, "\r\n" HEADER_FLAGS ":%s%x\r\n" HEADER_ORIGIN ":%.*s\r\n",
               retained->payload.len ? "" : "-", (unsigned)retained->flags,
               SLICE_ARG(retained->origin));
    if (retained->source.len && is_one_line(retained->source))
        buf_printf(&headers, HEADER_SOURCE ":%.*s\r\n", SLICE_ARG(retained->source));
    header_end(&headers);
    const Message message = {
        .subject = turn_printf(job_home(job), RETAINED_PREFIX "%.*s", SLICE_ARG(retained->subject)),
        .headers = buf_slice(&headers),
        .payload = retained->payload};
    job_store(job, done, cookie, LIT(REPLY_STORED), &message);
    buf_done(&headers);
}

static bool parse_old(Slice json, Arena *arena, RetainedMessage *out) {
    Buf payload = {0};
    bool is_sound = json_read(json, &OLD_SCHEMA, JSON_LOOSE, arena, out, NULL) == OK &&
                    base64_read(&payload, out->payload) == OK && payload.len > 0;
    out->payload = arena_copy(arena, buf_slice(&payload));
    buf_done(&payload);
    return is_sound;
}

static bool parse(const Answer *loaded, Arena *arena, RetainedMessage *out) {
    MqttPublish checked;
    Slice flags;

    *out = (RetainedMessage){.subject = slice_from_at(loaded->subject, LIT(RETAINED_PREFIX).len)};
    if (header_get(loaded->headers, LIT(HEADER_FLAGS), &flags)) {
        out->payload = loaded->payload;
        out->flags = flags_parse(slice_from_at(flags, flags.ptr[0] == '-'));
        (void)header_get(loaded->headers, LIT(HEADER_ORIGIN), &out->origin);
        (void)header_get(loaded->headers, LIT(HEADER_SOURCE), &out->source);
    } else if (!parse_old(loaded->payload, arena, out)) {
        return false;
    }
    return out->flags <= 0xf && mqtt_publish_set_flags(&checked, (unsigned)out->flags) &&
           out->subject.len > 0 && slice_find(out->subject, 0x7f) == out->subject.len;
}

bool retained_read(Job *job, const Answer *loaded, RetainedMessage *out) {
    if (!parse(loaded, job_home(job)->turn, out)) {
        LOG_WARNING("failed to decode retained message", "for subject \"%.*s\"",
                    SLICE_ARG(out->subject));
        return false;
    }
    if (out->payload.len == 0)
        job_delete(job, NULL, NULL, RETAINED_STREAM, loaded->seq);
    return out->payload.len > 0;
}
