#include "stream/write/puback.h"

#include <string.h>

#include "base/limits.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/store_memory.h"
#include "proto/json.h"
#include "stream/call/late_answer.h"
#include "stream/index/packed.h"
#include "stream/message/stream_wait.h"
#include "stream/write/stream_parts.h"

enum { ACK_BYTES_MAX = 2 * LIMIT_NAME_BYTES + 96 };
/* Further ones share a wait, so that readers can still wait. */
enum { HELD_REFUSALS_MAX = STATE_WAITS_MAX / 2 };
/* Beyond this, or if the memory is used up, a refused publish gets no answer. */
enum { LATE_REFUSAL_BYTES_MAX = 16 * 1024 * 1024 };
/* Further ones take an entry. They leave most of the room to refusals that cannot. */
enum { EARLY_REFUSALS_MAX = HELD_REFUSALS_MAX / 10 };

#define REFUSAL_WAIT_NS ((int64_t)4 * NS_PER_S)

/* A deposed leader still gets the publishes that its successor stores. So a refusal that has no
 * entry waits until a majority has confirmed the lead; without that there is no answer. */
typedef struct HeldRefusal {
    StateWait wait;
    uint64_t term;
    Buf messages; /* subject, headers and payload of each, as packed slices */
} HeldRefusal;

char *puback_prefix(Slice stream, Slice domain, size_t *out_len) {
    Buf text = {0};
    buf_append_lit(&text, "{\"stream\":");
    json_write_string(&text, stream);
    if (domain.len) {
        buf_append_lit(&text, ",\"domain\":");
        json_write_string(&text, domain);
    }
    buf_append_lit(&text, ",\"seq\":");
    *out_len = text.len;
    return text.ptr;
}

static HeldRefusal *held_new(const Stream *stream) {
    HeldRefusal *held = mem_zalloc(sizeof *held);
    held->term = journal_term(&stream->group);
    return held;
}

static void held_add(HeldRefusal *held, const Message *message) {
    packed_write_slice(&held->messages, message->subject);
    packed_write_slice(&held->messages, message->headers);
    packed_write_slice(&held->messages, message->payload);
}

static void held_free(HeldRefusal *held) {
    buf_done(&held->messages);
    mem_free(held);
}

static void on_lead_confirmed(StateWait *wait, WaitEnd end);

/* Takes held. False: too many readers wait, and it is freed. */
static bool confirm(Stream *stream, HeldRefusal *held) {
    held->wait = (StateWait){.wanted.is_linearizable = true, .done = on_lead_confirmed};
    if (stream_wait_for_state(stream, &held->wait, REFUSAL_WAIT_NS) != OK) {
        held_free(held);
        return false;
    }
    stream->parts->intake.held_refusals++;
    return true;
}

static void on_lead_confirmed(StateWait *wait, WaitEnd end) {
    HeldRefusal *held = CONTAINER_OF(wait, HeldRefusal, wait);
    Stream *stream = wait->stream;
    Intake *intake = &stream->parts->intake;
    HeldRefusal *late = intake->late_refusals;
    const bool leads = end == WAIT_READY && journal_term(&stream->group) == held->term;
    Slice rest = buf_slice(&held->messages);
    Message message = {0};

    intake->held_refusals--;
    intake->late_refusals = NULL;
    if (late && leads)
        (void)confirm(stream, late);
    else if (late)
        held_free(late);
    while (leads && packed_read_slice(&rest, &message.subject) &&
           packed_read_slice(&rest, &message.headers) && packed_read_slice(&rest, &message.payload))
        bus_publish(stream->account, message.subject, &message, NULL);
    held_free(held);
}

/* False: too many wait. */
static bool hold_refusal(Stream *stream, const Message *message) {
    if (stream->parts->intake.held_refusals == HELD_REFUSALS_MAX)
        return false;
    HeldRefusal *held = held_new(stream);
    held_add(held, message);
    return confirm(stream, held);
}

/* These share a confirmation, which begins when the next one has ended. */
static void hold_late_refusal(Stream *stream, const Message *message) {
    Intake *intake = &stream->parts->intake;

    if (intake->held_refusals == 0)
        return;
    if (!intake->late_refusals)
        intake->late_refusals = held_new(stream);
    const size_t bytes = intake->late_refusals->messages.len;
    if (bytes < LATE_REFUSAL_BYTES_MAX &&
        bytes < journal_memory_room(stream->js->journal).for_merge)
        held_add(intake->late_refusals, message);
}

void puback_send_bytes(Stream *stream, Slice reply, Slice headers, Slice payload) {
    Message message = {.subject = reply, .headers = headers, .payload = payload};
    /* The empty answer to a part of a batch promises nothing. */
    if (!stream->parts->intake.is_checking || !stream->group.replica || payload.len == 0)
        bus_publish(stream->account, reply, &message, NULL);
    else if (!hold_refusal(stream, &message))
        hold_late_refusal(stream, &message);
}

void puback_send(Stream *stream, Slice reply, uint64_t seq, bool is_duplicate) {
    char text[ACK_BYTES_MAX];
    StreamParts *parts = stream->parts;
    size_t len = parts->ack_prefix_len;

    if (!reply.len || stream->config->no_ack)
        return;
    if (len > sizeof text - 64) { /* a name of many escapes */
        Buf buf = {0};
        buf_append_bytes(&buf, parts->ack_prefix, len);
        buf_append_u64(&buf, seq);
        buf_append(&buf, is_duplicate ? LIT(",\"duplicate\": true}") : LIT("}"));
        puback_send_bytes(stream, reply, (Slice){0}, buf_slice(&buf));
        buf_done(&buf);
        return;
    }
    memcpy(text, parts->ack_prefix, len);
    len += u64_to_decimal(seq, text + len);
    Slice tail = is_duplicate ? LIT(",\"duplicate\": true}") : LIT("}");
    memcpy(text + len, tail.ptr, tail.len);
    puback_send_bytes(stream, reply, (Slice){0}, slice_from(text, len + tail.len));
}

void puback_send_counted(Stream *stream, Slice reply, uint64_t seq, Slice payload) {
    StreamParts *parts = stream->parts;
    CounterValue value;
    if (!reply.len || stream->config->no_ack || counter_read((Slice){0}, payload, &value))
        return;
    Buf text = {0};
    buf_append_bytes(&text, parts->ack_prefix, parts->ack_prefix_len);
    buf_append_u64(&text, seq);
    buf_append_lit(&text, ",\"val\":\"");
    buf_append(&text, value.total);
    buf_append_lit(&text, "\"}");
    puback_send_bytes(stream, reply, (Slice){0}, buf_slice(&text));
    buf_done(&text);
}

void puback_write_api_error(Buf *out, ApiError error) {
    buf_append_lit(out, "{\"code\":");
    buf_append_u64(out, error.http);
    buf_append_lit(out, ",\"err_code\":");
    buf_append_u64(out, error.code);
    buf_append_lit(out, ",\"description\":");
    json_write_string(out, error.text);
    buf_append_char(out, '}');
}

void puback_write_error(Buf *out, Stream *stream, ApiError error) {
    buf_append_lit(out, "{\"error\":");
    puback_write_api_error(out, error);
    buf_append_lit(out, ",\"stream\":");
    json_write_string(out, stream_name(stream));
    buf_append_lit(out, ",\"seq\":0}");
}

void puback_batch(Stream *stream, Slice reply, uint64_t seq, Slice batch, uint64_t count,
                  bool is_unsure) {
    Buf text = {0};
    buf_append_bytes(&text, stream->parts->ack_prefix, stream->parts->ack_prefix_len);
    buf_append_u64(&text, seq);
    buf_append_lit(&text, ",\"batch\":");
    json_write_string(&text, batch);
    buf_append_lit(&text, ",\"count\":");
    buf_append_u64(&text, count);
    buf_append_char(&text, '}');
    puback_text(stream, reply, buf_slice(&text), is_unsure);
    buf_done(&text);
}

void puback_text(Stream *stream, Slice reply, Slice text, bool is_unsure) {
    if (!reply.len || stream->config->no_ack)
        return;
    if (is_unsure)
        late_answer_send(stream->js, stream->account, reply, (Slice){0}, text);
    else
        puback_send_bytes(stream, reply, (Slice){0}, text);
}

void puback_refuse(Stream *stream, Slice reply, ApiError error) {
    Buf text = {0};
    puback_write_error(&text, stream, error);
    puback_text(stream, reply, buf_slice(&text), error.is_unsure);
    buf_done(&text);
}

bool puback_refuse_when_confirmed(Stream *stream, Slice reply, ApiError error) {
    if (!reply.len || stream->config->no_ack)
        return true;
    if (stream->parts->intake.held_refusals >= EARLY_REFUSALS_MAX)
        return false;
    Buf text = {0};
    puback_write_error(&text, stream, error);
    const bool is_held =
        hold_refusal(stream, &(Message){.subject = reply, .payload = buf_slice(&text)});
    buf_done(&text);
    return is_held;
}

void puback_too_many(Stream *stream, Slice reply) {
    if (!reply.len || stream->config->no_ack)
        return;
    Buf text = {0};
    puback_write_error(&text, stream, api_error(JSStreamTooManyRequests));
    puback_send_bytes(stream, reply, LIT("NATS/1.0 429 Too Many Requests\r\n\r\n"),
                      buf_slice(&text));
    buf_done(&text);
}
