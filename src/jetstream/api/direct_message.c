#include "jetstream/api/direct_message.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/api/direct_get.h"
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
        api_send_stored(api, stream->account, reply, (Slice){0}, msg->payload, msg->owner);
        return;
    }
    direct_write_headers(headers, stream, msg);
    direct_write_as_of(headers, as_of);
    header_end(headers);
    api_send_stored(api, stream->account, reply, buf_slice(headers), msg->payload, msg->owner);
}

DirectPick direct_pick_copy(const DirectPick *pick, char *bytes) {
    DirectPick copy = *pick;
    copy.reply.ptr = memcpy(bytes, pick->reply.ptr, pick->reply.len);
    if (pick->filter.len)
        copy.filter.ptr = memcpy(bytes + pick->reply.len, pick->filter.ptr, pick->filter.len);
    return copy;
}

void direct_pick_renew(DirectPick *pick, Stream *stream) {
    const Filters filters = {&pick->filter, pick->filter.len > 0};
    if (pick->rule == PICK_BY_SEQ || msg_index_get(stream->index, pick->seq))
        return;
    pick->seq = pick->rule == PICK_LAST ? stream_last(stream, &filters, 0)
                                        : stream_next(stream, &filters, pick->seq);
}

/* A replica may learn of a delete so late that another stream has the name by now. */
void direct_send_interrupted(const Stream *stream, Slice reply, WaitEnd end) {
    bool is_absent = end == WAIT_GONE && !stream->is_replicated;

    if (stream->js->api) /* else the server stops */
        api_send_status(stream->js->api, stream->account, reply,
                        is_absent ? not_found : LIT("503"));
}

void direct_send_unread(Api *api, const Stream *stream, Slice reply) {
    api_send_status(api, stream->account, reply, damaged);
}

/* A single message that comes from the disk. */
typedef struct SingleWait {
    Wait wait;
    Stream *stream;
    DirectPick pick;
    unsigned tries;
    char bytes[];
} SingleWait;

static void single_ready(Wait *wait, WaitEnd end);

static void answer(Api *api, Stream *stream, const DirectPick *pick, SingleWait *waiting) {
    StoredMsg msg;
    Status status = pick->seq ? stream_read(stream, pick->seq, &msg) : ERR_NOT_FOUND;

    if (status == OK) {
        send_message(api, stream, pick->reply, &msg, pick->no_hdr, pick->as_of);
        stored_msg_done(&msg);
    } else if (status == ERR_AGAIN && (!waiting || waiting->tries < FETCH_TRIES_MAX)) {
        if (!waiting) {
            waiting = mem_alloc(sizeof *waiting + pick->reply.len + pick->filter.len);
            *waiting = (SingleWait){.wait.done = single_ready, .stream = stream};
            waiting->pick = direct_pick_copy(pick, waiting->bytes);
        }
        waiting->tries++;
        stream_fetch(stream, pick->seq, &waiting->wait);
        return;
    } else if (status != ERR_IO || !direct_get_ask_leader(api, stream, pick)) {
        api_send_status(api, stream->account, pick->reply,
                        status == ERR_NOT_FOUND ? not_found : damaged);
    }
    mem_free(waiting);
}

static void single_ready(Wait *wait, WaitEnd end) {
    SingleWait *waiting = CONTAINER_OF(wait, SingleWait, wait);
    Stream *stream = waiting->stream;

    if (end == WAIT_READY) {
        direct_pick_renew(&waiting->pick, stream);
        answer(stream->js->api, stream, &waiting->pick, waiting);
        return;
    }
    direct_send_interrupted(stream, waiting->pick.reply, end);
    mem_free(waiting);
}

void direct_message_send(Api *api, Stream *stream, const DirectPick *pick) {
    answer(api, stream, pick, NULL);
}
