#include "jetstream/api/direct_message.h"

#include <string.h>

#include "base/mem.h"
#include "proto/headers.h"
#include "proto/timefmt.h"

static const Slice not_found = LIT("404 Message Not Found"), damaged = LIT("500 Message Damaged");

enum { FETCH_TRIES_MAX = 8 };

void direct_write_headers(Buf *out, const Stream *stream, const StoredMsg *msg) {
    buf_clear(out);
    if (msg->headers.len > 2)
        buf_append(out,
                   slice_first(msg->headers, msg->headers.len - 2)); /* all but the closing CRLF */
    else
        buf_append_lit(out, "NATS/1.0\r\n");
    buf_append_lit(out, "Nats-Stream: ");
    buf_append(out, stream_name(stream));
    buf_append_lit(out, "\r\nNats-Subject: ");
    buf_append(out, msg->subject);
    buf_append_lit(out, "\r\nNats-Sequence: ");
    buf_append_u64(out, msg->seq);
    buf_append_lit(out, "\r\nNats-Time-Stamp: ");
    time_write(out, msg->time_ns);
    buf_append_lit(out, "\r\n");
    if (__builtin_expect(stream->unled_ns != 0, 0)) { /* there may be newer ones elsewhere */
        buf_append_lit(out, "HW-No-Leader-Since: ");
        time_write(out, stream->unled_ns);
        buf_append_lit(out, "\r\n");
    }
}

void direct_write_as_of(Buf *headers, AsOf as_of) {
    if (!as_of.upto)
        return;
    header_append_u64(headers, LIT("HW-As-Of-Seq"), as_of.upto);
    header_append(headers, LIT("HW-As-Of-Exact"), as_of.is_exact ? LIT("1") : LIT("0"));
}

static void send_message(Api *api, Stream *stream, Slice reply, const StoredMsg *msg, bool no_hdr,
                         AsOf as_of) {
    Buf *headers = &api->headers;

    if (no_hdr) {
        api_send(api, stream->account, reply, (Slice){0}, msg->payload);
        return;
    }
    direct_write_headers(headers, stream, msg);
    direct_write_as_of(headers, as_of);
    header_end(headers);
    api_send(api, stream->account, reply, buf_slice(headers), msg->payload);
}

/* A single message that comes from the disk. */
typedef struct SingleWait {
    Wait wait;
    Api *api;
    Stream *stream;
    uint64_t seq;
    AsOf as_of;
    unsigned tries;
    bool no_hdr;
    size_t reply_len;
    char reply[];
} SingleWait;

static void single_ready(Wait *wait, WaitEnd end);

static void answer(Api *api, Stream *stream, uint64_t seq, bool no_hdr, AsOf as_of, Slice reply,
                   SingleWait *waiting) {
    StoredMsg msg;
    Status status = seq ? stream_read(stream, seq, &msg) : ERR_NOT_FOUND;

    if (status == OK) {
        send_message(api, stream, reply, &msg, no_hdr, as_of);
        stored_msg_done(&msg);
    } else if (status == ERR_AGAIN && (!waiting || waiting->tries < FETCH_TRIES_MAX)) {
        if (!waiting) {
            waiting = mem_zalloc(sizeof *waiting + reply.len);
            *waiting = (SingleWait){.wait = {.done = single_ready},
                                    .api = api,
                                    .stream = stream,
                                    .seq = seq,
                                    .as_of = as_of,
                                    .no_hdr = no_hdr,
                                    .reply_len = reply.len};
            memcpy(waiting->reply, reply.ptr, reply.len);
        }
        waiting->tries++;
        stream_fetch(stream, seq, &waiting->wait);
        return;
    } else {
        api_send_status(api, stream->account, reply, status == ERR_NOT_FOUND ? not_found : damaged);
    }
    mem_free(waiting);
}

static void single_ready(Wait *wait, WaitEnd end) {
    SingleWait *waiting = CONTAINER_OF(wait, SingleWait, wait);
    Slice reply = slice_from(waiting->reply, waiting->reply_len);

    if (end == WAIT_READY) {
        answer(waiting->api, waiting->stream, waiting->seq, waiting->no_hdr, waiting->as_of, reply,
               waiting);
        return;
    }
    if (end == WAIT_GONE)
        api_send_status(waiting->api, waiting->stream->account, reply, not_found);
    mem_free(waiting);
}

void direct_message_send(Api *api, Stream *stream, uint64_t seq, bool no_hdr, AsOf as_of,
                         Slice reply) {
    answer(api, stream, seq, no_hdr, as_of, reply, NULL);
}
