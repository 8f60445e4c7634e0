#include "jetstream/api/direct_message.h"

#include <string.h>

#include "base/mem.h"
#include "jetstream/api/direct_get.h"
#include "proto/headers.h"
#include "proto/subject.h"
#include "proto/timefmt.h"
#include "store/log/scattered_reads.h"
#include "stream/message/large_gets.h"
#include "stream/message/stream_wait.h"
#include "stream/write/expired.h"
#include "stream/write/stream_write.h"

static const Slice not_found = LIT("404 Message Not Found"), damaged = LIT("500 Message Damaged");

enum {
    FETCH_TRIES_MAX = 8,
    EXPIRED_SKIPS_MAX = 4096, /* by one get, each in a turn of its own; then it gets a 503 */
};

/* There may be newer messages elsewhere. */
static void write_no_leader(Buf *out, const Stream *stream) {
    buf_append_lit(out, "HW-No-Leader-Since: ");
    time_write(out, stream->unled_ns);
    buf_append_lit(out, "\r\n");
}

void direct_send_absent(Api *api, const Stream *stream, Slice reply, Slice status) {
    Buf *headers = &api->headers;

    buf_clear(headers);
    header_begin(headers, status);
    if (stream->unled_ns)
        write_no_leader(headers, stream);
    header_end(headers);
    api_send(api, stream->account, reply, buf_slice(headers), (Slice){0});
}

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
    if (__builtin_expect(stream->unled_ns != 0, 0))
        write_no_leader(out, stream);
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
    if (pick->rule == PICK_BY_SEQ ||
        (pick->seq && msg_index_next(stream->index, pick->seq) == pick->seq))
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
    unsigned tries, skips;
    char bytes[];
} SingleWait;

static void single_ready(Wait *wait, WaitEnd end);

static SingleWait *keep(Stream *stream, const DirectPick *pick, SingleWait *waiting) {
    if (!waiting) {
        waiting = mem_alloc(sizeof *waiting + pick->reply.len + pick->filter.len);
        *waiting = (SingleWait){.wait.done = single_ready, .stream = stream};
        waiting->pick = direct_pick_copy(pick, waiting->bytes);
    }
    return waiting;
}

/* What the rule picks when its message has expired; 0: nothing. An older message can outlive a
 * newer one only by a time to live, and never as the value of the same key. */
static uint64_t pick_instead(Stream *stream, const DirectPick *pick) {
    const Filters filters = {&pick->filter, pick->filter.len > 0};

    if (pick->rule == PICK_NEXT)
        return stream_next(stream, &filters, stream_skip_aged(stream, pick->seq + 1));
    if (pick->rule != PICK_LAST || !stream->config->allow_msg_ttl || pick->seq == 1 ||
        (stream_is_bucket(stream) && subject_is_literal(pick->filter)))
        return 0;
    return stream_last(stream, &filters, pick->seq - 1);
}

static void answer_missing(Api *api, Stream *stream, const DirectPick *pick, SingleWait *waiting) {
    const uint64_t seq = pick->seq ? pick_instead(stream, pick) : 0;

    if (!seq || (waiting && waiting->skips == EXPIRED_SKIPS_MAX)) {
        direct_send_absent(api, stream, pick->reply, seq ? LIT("503") : not_found);
        mem_free(waiting);
        return;
    }
    waiting = keep(stream, pick, waiting);
    waiting->pick.seq = seq;
    waiting->tries = 0;
    waiting->skips++;
    stream_wait_for_turn(stream, &waiting->wait);
}

static void answer(Api *api, Stream *stream, const DirectPick *pick, SingleWait *waiting) {
    StoredMsg msg;
    if (pick->seq && large_get_must_wait(stream, pick->seq, pick->reply)) {
        waiting = keep(stream, pick, waiting);
        waiting->tries = 0;
        large_get_wait(stream, &waiting->wait);
        return;
    }
    LogReader *reader = journal_reader(stream->js->journal);
    log_reader_set_scattered(reader, pick->rule == PICK_LAST); /* keys lie all over the log */
    Status status = pick->seq ? stream_read_unexpired(stream, pick->seq, &msg) : ERR_NOT_FOUND;
    log_reader_set_scattered(reader, false);

    if (status == OK) {
        large_get_count(stream, &msg);
        send_message(api, stream, pick->reply, &msg, pick->no_hdr, pick->as_of);
        stored_msg_done(&msg);
    } else if (status == ERR_NOT_FOUND) {
        answer_missing(api, stream, pick, waiting);
        return;
    } else if (status == ERR_AGAIN && (!waiting || waiting->tries < FETCH_TRIES_MAX)) {
        waiting = keep(stream, pick, waiting);
        waiting->tries++;
        stream_fetch(stream, pick->seq, &waiting->wait);
        return;
    } else if (status != ERR_IO || !direct_get_ask_leader(api, stream, pick)) {
        direct_send_unread(api, stream, pick->reply);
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
