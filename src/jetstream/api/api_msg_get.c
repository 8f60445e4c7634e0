/* Answers STREAM.MSG.GET. */
#include <string.h>

#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/api/api_private.h"
#include "jetstream/api/msg_answer.h"
#include "proto/subject.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/message/get_options.h"
#include "stream/message/large_gets.h"
#include "stream/message/messages.h"
#include "stream/message/msg_query.h"
#include "stream/message/stream_index.h"
#include "stream/message/stream_wait.h"
#include "stream/write/expired.h"
#include "stream/write/stream_write.h"

/* The call while its message comes from the disk, or while it waits for a turn. */
typedef struct GetWait {
    Wait wait;
    Stream *stream;
    ApiCall *call;
    uint64_t seq;
    bool no_hdr;
    unsigned tries;
} GetWait;

enum { FETCH_TRIES_MAX = 8 };

static bool is_good_request(const MsgQuery *request) {
    bool has_seq = request->seq > 0, has_time = request->has_start_time;
    bool has_last = request->last_by_subj.len > 0, has_next = request->next_by_subj.len > 0;

    if (request->batch > 0 || request->max_bytes > 0)
        return false;
    if (!has_seq && !has_last && !has_next && !has_time)
        return false;
    if ((has_seq && has_last) || (has_last && has_next) || (has_seq && has_time) ||
        (has_last && has_time))
        return false;
    return true;
}

static void get_ready(Wait *wait, WaitEnd end);
static void answer_late(ApiCall *call, Stream *stream);

static GetWait *wait_new(ApiCall *call, Stream *stream, uint64_t seq, bool no_hdr) {
    GetWait *waiting = mem_alloc(sizeof *waiting);
    *waiting = (GetWait){
        .wait = {.done = get_ready}, .stream = stream, .call = call, .seq = seq, .no_hdr = no_hdr};
    return waiting;
}

/* The leader is late with a removal, as on a full disk. Unless the request means that one message,
 * the answer is known only afterwards. */
static void answer_expired(ApiCall *call, const Stream *stream) {
    MsgQuery request = {0};

    if (!api_read_body(call, &MSG_QUERY_SCHEMA, JSON_STRICT, &request))
        return;
    bool is_only = request.last_by_subj.len
                       ? !stream->config->allow_msg_ttl ||
                             (stream_is_bucket(stream) && subject_is_literal(request.last_by_subj))
                       : !request.next_by_subj.len && !request.has_start_time;
    api_reply_error(call, api_error(is_only ? JSNoMessageFoundErr : JSClusterNotAvailErr));
}

/* Answers call now, or when the message was read; waiting is the earlier wait, or NULL. */
static void get(ApiCall *call, Stream *stream, uint64_t seq, bool no_hdr, GetWait *waiting) {
    if (!stream_index_has_message(stream, seq)) {
        waiting = waiting ? waiting : wait_new(call, stream, seq, no_hdr);
        stream_index_wait(stream, &waiting->wait);
        return;
    }
    if (large_get_must_wait(stream, seq, call->reply)) {
        waiting = waiting ? waiting : wait_new(call, stream, seq, no_hdr);
        waiting->tries = 0;
        large_get_wait(stream, &waiting->wait);
        return;
    }
    if ((!waiting || waiting->tries == 0) && !msg_answer_takes_turn(call, stream, seq)) {
        waiting = waiting ? waiting : wait_new(call, stream, seq, no_hdr);
        stream_wait_for_turn(stream, &waiting->wait);
        return;
    }
    StoredMsg msg;
    Status status = stream_read_unexpired(stream, seq, &msg);

    if (status == ERR_AGAIN && (!waiting || waiting->tries < FETCH_TRIES_MAX)) {
        waiting = waiting ? waiting : wait_new(call, stream, seq, no_hdr);
        waiting->tries++;
        stream_fetch(stream, seq, &waiting->wait);
        return;
    }
    mem_free(waiting);
    if (status == OK) {
        large_get_count(stream, &msg);
        msg_answer_send(call, stream, &msg, no_hdr);
    } else if (status == ERR_NOT_FOUND && msg_index_get(stream->index, seq)) {
        answer_expired(call, stream);
    } else if (status == ERR_NOT_FOUND) {
        api_reply_error(call, api_error(JSNoMessageFoundErr));
    } else if (status == ERR_IO) {
        api_reply_error(
            call, api_error_with(api_arena(call), JSStreamGeneralErrorF,
                                 LIT("the message cannot be read now; see the server's log")));
    } else {
        api_reply_error(call, api_error_with_u64(api_arena(call), JSStreamMsgDamagedErrF, seq));
    }
}

static void get_ready(Wait *wait, WaitEnd end) {
    GetWait *waiting = CONTAINER_OF(wait, GetWait, wait);

    if (end == WAIT_READY && msg_index_next(waiting->stream->index, waiting->seq) == waiting->seq) {
        get(waiting->call, waiting->stream, waiting->seq, waiting->no_hdr, waiting);
        return;
    }
    if (end == WAIT_READY) /* removed meanwhile: another one may answer the request */
        answer_late(waiting->call, waiting->stream);
    else
        stream_end_call(waiting->call, end);
    mem_free(waiting);
}

static void answer_now(ApiCall *call, Stream *stream, const MsgQuery *request,
                       const GetOptions *options) {
    uint64_t seq = msg_query_find(request, stream);

    if (seq && (request->next_by_subj.len || request->has_start_time) && stream_has_expired(stream))
        seq = stream_next(stream, &(Filters){&request->next_by_subj, request->next_by_subj.len > 0},
                          stream_skip_aged(stream, seq));
    if (seq == 0)
        api_reply_error(call, api_error(JSNoMessageFoundErr));
    else if (options->has_if_not_seq && options->if_not_seq == seq &&
             stream_is_expired(stream, seq) == EXPIRED_NO)
        api_reply_error(call, api_error_with_u64(api_arena(call), HWNotModifiedF, seq));
    else
        get(call, stream, seq, request->no_hdr, NULL);
}

static GetOptions options_of(const ApiCall *call) {
    GetOptions options;
    Slice bad;

    return get_options_parse(call->headers, &options, &bad) ? (GetOptions){0} : options;
}

static void on_searched(void *call, Stream *stream, const MsgQuery *request, WaitEnd end) {
    const GetOptions options = options_of(call);

    if (end == WAIT_READY)
        answer_now(call, stream, request, &options);
    else
        stream_end_call(call, end);
}

static void answer(ApiCall *call, Stream *stream, const MsgQuery *request,
                   const GetOptions *options) {
    if (msg_query_may_be_long(request, stream))
        msg_query_search(request, stream, on_searched, call);
    else
        answer_now(call, stream, request, options);
}

/* Again from the start, as the turn in which it was read is over. */
static void answer_late(ApiCall *call, Stream *stream) {
    MsgQuery request = {0};
    const GetOptions options = options_of(call);

    if (api_read_body(call, &MSG_QUERY_SCHEMA, JSON_STRICT, &request))
        answer(call, stream, &request, &options);
}

/* A call that waits until its stream has applied what it wants to see. */
typedef struct CallWait {
    StateWait wait;
    ApiCall *call;
    bool is_plain; /* its client has not asked for the wait, and knows no error of ours */
} CallWait;

static void on_state(StateWait *wait, WaitEnd end) {
    CallWait *waiting = CONTAINER_OF(wait, CallWait, wait);
    ApiCall *call = waiting->call;

    if (end == WAIT_READY)
        answer_late(call, wait->stream);
    else if (end == WAIT_TIMED_OUT && waiting->is_plain)
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    else if (end == WAIT_TIMED_OUT)
        api_reply_error(call, api_error_with_u64(api_arena(call), HWSequenceNotReachedF,
                                                 wait->stream->state.last_seq));
    else
        stream_end_call(call, end);
    mem_free(waiting);
}

/* A leader that is cut off does not know at once that another one has stored newer messages. So a
 * majority confirms every get of a replicated stream. True: took call, which waits or was refused.
 */
static bool wait_for_state(ApiCall *call, Stream *stream, const GetOptions *options) {
    const StateWanted wanted = {.seq = options->min_seq,
                                .is_settling = options->is_linearizable,
                                .is_linearizable = options->is_linearizable ||
                                                   !stream_is_cut_off_read_replica(stream)};
    if (stream_has_state(stream, wanted))
        return false;
    CallWait *waiting = mem_alloc(sizeof *waiting);
    *waiting = (CallWait){.wait = {.wanted = wanted, .done = on_state},
                          .call = call,
                          .is_plain = !get_options_must_wait(options)};
    if (stream_wait_for_state(stream, &waiting->wait, options->wait_ns)) {
        mem_free(waiting);
        api_reply_error(call, api_error(HWTooManyWaitingErr));
    }
    return true;
}

void api_on_stream_msg_get(ApiCall *call) {
    MsgQuery request = {0};
    GetOptions options = {.wait_ns = GET_WAIT_DEFAULT_MS * (int64_t)NS_PER_MS};
    Slice bad;

    if (!api_read_body(call, &MSG_QUERY_SCHEMA, JSON_STRICT, &request))
        return;
    Stream *stream = api_call_stream(call);
    if (!is_good_request(&request))
        api_reply_error(call, api_error(JSBadRequestErr));
    else if (!stream)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (call->headers.len && get_options_check(call->headers, api_arena(call), &options, &bad))
        api_reply_error(call, api_error_with(api_arena(call), HWBadHeaderF, bad));
    else if (!wait_for_state(call, stream, &options))
        answer(call, stream, &request, &options);
}
