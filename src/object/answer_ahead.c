/* The answer travels as a call in the other direction, with one attempt:
 *
 *   body    the id of the sender's attempt (packed) | the stand-in
 *   chunk   the answer */
#include "object/answer_ahead.h"

#include "base/arith.h"
#include "io/memory_share.h"
#include "object/object_call_private.h"
#include "stream/index/packed.h"

/* The bucket's writes wait for the sender: for this share of what is left of its fence, and for a
 * transfer at 10 MB/s. A sender that needs longer doubles its fence. */
constexpr uint64_t FENCE_SHARE = 4;
constexpr uint64_t NS_PER_BYTE = 100;

const ObjectVerb ANSWER_AHEAD_VERB = {LIT("answer"), VERB_READS};

/* ---- the sender ---- */

void answer_ahead_forget(OpenCall *open) {
    if (open->ahead.message.chunk_count)
        memory_share_give(SHARE_HELD, open->ahead.message.chunks[0].bytes.len);
    kept_message_done(&open->ahead);
}

/* Not SHARE_ANSWERS: no round begins while that is short, and the repeated call needs one. */
static void keep(OpenCall *open, Slice stand_in, const ObjectChunk *answer) {
    answer_ahead_forget(open);
    kept_message_init(&open->ahead, stand_in, &(ObjectMessage){.chunks = answer, .chunk_count = 1});
    memory_share_take(SHARE_HELD, answer->bytes.len);
}

/* Addresses open to the server from which `asked` has come. */
static void send_to_asker(JetStream *js, OpenCall *open, const OpenCall *asked, Slice stand_in,
                          const ObjectChunk *answer) {
    KeptMessage request;
    Buf body = {0};

    packed_write_u64(&body, asked->asker_id);
    buf_append(&body, stand_in);
    kept_message_init(&request, (Slice){0}, &(ObjectMessage){buf_slice(&body), answer, 1});
    buf_done(&body);
    kept_message_done(&open->request);
    open->request = request;
    open->attempt.lane = asked->asker;
    api_continue(object_dispatch_make(js, open), asked->origin, object_remote_send_back);
}

void answer_ahead_on_call(JetStream *js, OpenCall *open) {
    const ObjectMessage message = open->request.message;
    Slice stand_in = message.body;
    uint64_t id;
    OpenCall *asked = message.chunk_count == 1 && packed_read_u64(&stand_in, &id)
                          ? object_remote_find(js->objects, object_lane_server(open->asker), id)
                          : NULL;

    if (asked && asked->asker) { /* The leader limits the time. */
        open->attempt.expires_ns = UINT64_MAX;
        send_to_asker(js, open, asked, stand_in, message.chunks);
        return;
    }
    /* The leaders of many buckets may have more memory than this server. A refused call is
     * repeated. */
    const bool is_kept = asked && !memory_share_is_spent(SHARE_HELD);
    if (is_kept)
        keep(asked, stand_in, message.chunks);
    object_remote_answer_at_once(open, (ObjectResult){is_kept ? OBJECT_OK : OBJECT_NOT_DONE});
}

ObjectMessage answer_ahead_put_in(const OpenCall *open, ObjectMessage answer) {
    const KeptMessage *ahead = &open->ahead;

    return ahead->message.chunk_count && slice_equal(answer.body, ahead->text)
               ? (ObjectMessage){.body = ahead->message.chunks[0].bytes}
               : answer;
}

/* ---- the leader ---- */

bool answer_ahead_send(ObjectCall *sent, ApiCall *call, Slice stand_in, Slice answer) {
    OpenCall *asked = call->cookie;
    const ObjectChunk chunk = {answer};
    const uint64_t now_ns = clock_mono_ns();

    if (!asked->asker) {
        keep(asked, stand_in, &chunk);
        return true;
    }
    OpenCall *open = open_call_new(call->js, call->account, &ANSWER_AHEAD_VERB, (Slice){0}, NULL);
    open->waiter = sent;
    sent->open = open;
    open->attempt.expires_ns =
        now_ns + minus_or_zero(asked->attempt.fence.deadline_ns, now_ns) / FENCE_SHARE +
        answer.len * NS_PER_BYTE;
    send_to_asker(call->js, open, asked, stand_in, &chunk);
    return false;
}

void answer_ahead_give_up(ApiCall *call, const ApiCall *unheard) {
    OpenCall *open = call->cookie;

    if (open->asker == ((const OpenCall *)unheard->cookie)->asker)
        open->attempt.fence.deadline_ns = 0;
}

bool answer_ahead_is_slow(const ApiCall *call) {
    const struct Lane *asker = ((const OpenCall *)call->cookie)->asker;
    uint64_t number;
    void *server;

    for (size_t at = 0; asker && map64_next(&call->js->servers, &at, &number, &server);)
        if (slice_equal(remote_server_name(server), object_lane_server(asker)))
            return jetstream_is_far(call->js, (uint32_t)number);
    return false;
}
