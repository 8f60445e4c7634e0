#include "jetstream/api/msg_answer.h"

#include "base/mem.h"
#include "catalog/listings.h"
#include "proto/base64.h"
#include "proto/json.h"
#include "proto/timefmt.h"
#include "stream/message/messages.h"
#include "stream/message/stream_wait.h"

enum {
    LARGE_MESSAGE_BYTES = 64 * 1024,
    ENCODED_BYTES_PER_COST = 64,
    /* Whole groups of base64, and more than the default max_payload. */
    STEP_BYTES = 3 * 342 * 1024,
    END_BYTES_MAX = 64, /* of the JSON behind the payload */
};

typedef struct MsgAnswer {
    Wait turn;
    Stream *stream;
    ApiCall *call;
    StoredMsg msg; /* its payload is the part that is not encoded yet */
    Buf json;
} MsgAnswer;

bool msg_answer_takes_turn(const ApiCall *call, const Stream *stream, uint64_t seq) {
    const MsgSlot *slot = msg_index_get(stream->index, seq);
    const size_t bytes = slot ? stream_accounted_bytes(stream, 0, slot->size) : 0;
    if (bytes <= LARGE_MESSAGE_BYTES)
        return true;
    if (listing_turn_is_full(call))
        return false;
    listing_count(call, bytes / ENCODED_BYTES_PER_COST);
    return true;
}

static void begin(MsgAnswer *answer, bool no_hdr) {
    const StoredMsg *msg = &answer->msg;
    Buf *json = &answer->json;

    api_begin(answer->call, json);
    buf_append_lit(json, ",\"message\":{\"subject\":");
    json_write_string(json, msg->subject);
    buf_append_lit(json, ",\"seq\":");
    buf_append_u64(json, msg->seq);
    if (msg->headers.len && !no_hdr) {
        buf_append_lit(json, ",\"hdrs\":\"");
        base64_write(json, msg->headers);
        buf_append_char(json, '"');
    }
    if (msg->payload.len)
        buf_append_lit(json, ",\"data\":\"");
    (void)buf_reserve(json, msg->payload.len / 3 * 4 + END_BYTES_MAX); /* no step moves it */
}

static void finish(MsgAnswer *answer) {
    Buf *json = &answer->json;

    if (answer->msg.payload.len) {
        base64_write(json, answer->msg.payload);
        buf_append_char(json, '"');
    }
    buf_append_lit(json, ",\"time\":\"");
    time_write(json, answer->msg.time_ns);
    buf_append_lit(json, "\"}");
    api_finish(answer->call, json);
    stored_msg_done(&answer->msg);
}

static void step(MsgAnswer *answer) {
    Slice *payload = &answer->msg.payload;

    base64_write(&answer->json, slice_first(*payload, STEP_BYTES));
    *payload = slice_from_at(*payload, STEP_BYTES);
    listing_count(answer->call, STEP_BYTES / ENCODED_BYTES_PER_COST);
    stream_wait_for_turn(answer->stream, &answer->turn);
}

static void on_turn(Wait *turn, WaitEnd end) {
    MsgAnswer *answer = CONTAINER_OF(turn, MsgAnswer, turn);

    if (end == WAIT_READY && answer->msg.payload.len > STEP_BYTES) {
        step(answer);
        return;
    }
    finish(answer); /* also when the stream goes: the message was read before that */
    mem_free(answer);
}

void msg_answer_send(ApiCall *call, Stream *stream, const StoredMsg *msg, bool no_hdr) {
    MsgAnswer answer = {.turn.done = on_turn, .stream = stream, .call = call, .msg = *msg};

    begin(&answer, no_hdr);
    if (msg->payload.len <= STEP_BYTES) {
        finish(&answer);
        return;
    }
    MsgAnswer *kept = mem_alloc(sizeof *kept);
    *kept = answer;
    step(kept);
}
