#include "stream/write/republish.h"

#include "base/log.h"
#include "proto/headers.h"
#include "stream/index/packed.h"
#include "stream/message/stream_wait.h"
#include "stream/write/stream_parts.h"
#include "stream/write/subject_mapping.h"

enum {
    /* A position is logged one interval after it was reached, when its messages have left. */
    POSITION_INTERVAL_NS = 100 * NS_PER_MS,
    BACKLOG_PER_TURN = 4096, /* more than a turn stores, so the leader catches up */
    FETCH_TRIES_MAX = 8,
};

/* Messages lie under the subjects that they were published to: republished there, those of a copy
 * would come back to the origin for ever. */
static bool keeps_subjects(const StreamConfig *config) {
    if (config->has_subject_transform || config->mirror.transform_count)
        return false;
    for (size_t i = 0; i < config->source_count; i++)
        if (config->sources[i].transform_count)
            return false;
    return true;
}

static void send(Stream *stream, const StoredMsg *msg, uint64_t last_seq) {
    StreamParts *parts = stream->parts;
    Buf to = {0}, headers = {0}, time = {0};
    if (!subject_mapping_apply(parts->republish.transform, msg->subject, &stream->group.home->rand,
                               &to) ||
        to.len == 0 || to.len > TRANSFORM_BYTES_MAX ||
        (slice_equal(buf_slice(&to), msg->subject) && keeps_subjects(stream->config))) {
        buf_done(&to);
        return;
    }
    if (msg->headers.len)
        buf_append(&headers, slice_first(msg->headers, msg->headers.len - 2));
    else
        header_begin(&headers, (Slice){0});
    time_write(&time, msg->time_ns);
    header_append(&headers, LIT("Nats-Stream"), stream_name(stream));
    header_append(&headers, LIT("Nats-Subject"), msg->subject);
    header_append_u64(&headers, LIT("Nats-Sequence"), msg->seq);
    header_append(&headers, LIT("Nats-Time-Stamp"), buf_slice(&time));
    header_append_u64(&headers, LIT("Nats-Last-Sequence"), last_seq);
    Slice payload = msg->payload;
    if (stream->config->republish_headers_only) {
        header_append_u64(&headers, LIT("Nats-Msg-Size"), payload.len);
        payload = (Slice){0};
    }
    header_end(&headers);
    /* The config changed while it was on its way as a blob. */
    StoredMsg whole = {0};
    if (payload.len && !payload.ptr && stream_read_now(stream, msg->seq, &whole) == OK)
        payload = whole.payload;
    Message message = {.subject = buf_slice(&to),
                       .headers = buf_slice(&headers),
                       .payload = payload,
                       .author = author_of(AUTHOR_STREAM, stream_name(stream))};
    if (!payload.len || payload.ptr)
        bus_publish(stream->account, message.subject, &message, NULL);
    stored_msg_done(&whole);
    buf_done(&to);
    buf_done(&headers);
    buf_done(&time);
}

void republish_stored(Stream *stream, const StoredMsg *msg, uint64_t last_seq) {
    if (!stream->parts->republish.backlog) /* else it follows in order */
        send(stream, msg, last_seq);
}

/* ---- the position ---- */

static uint64_t position(const Stream *stream) {
    const uint64_t backlog = stream->parts->republish.backlog;
    return backlog ? backlog : stream->state.last_seq + 1;
}

/* A stream that was scaled down keeps its position current, as it may be scaled up again. */
static bool has_news(const Stream *stream) {
    const Republish *republish = &stream->parts->republish;
    return republish->transform && stream->is_started && republish->logged != position(stream) &&
           (republish->logged ||
            (stream->is_replicated && jetstream_has_level(stream->js, OPERATIONS_LEVEL)));
}

static bool is_urgent(const Stream *stream) {
    const Republish *republish = &stream->parts->republish;
    return !republish->logged && !republish->sent;
}

void republish_arm(Stream *stream) {
    Timer *timer = &stream->parts->republish.timer;
    Worker *home = stream->group.home;

    if (!has_news(stream))
        return;
    if (is_urgent(stream))
        timer_set(home, timer, home->now_ns);
    else if (!timer_is_set(timer))
        timer_set(home, timer, home->now_ns + POSITION_INTERVAL_NS);
}

void republish_hand_over(Stream *stream) {
    if (!has_news(stream))
        return;
    stream->parts->republish.sent = position(stream);
    stream_log_expiry(stream);
}

static void on_timer(Timer *timer) {
    StreamParts *parts = CONTAINER_OF(timer, StreamParts, republish.timer);
    Republish *republish = &parts->republish;
    Stream *stream = parts->stream;

    if (!has_news(stream))
        return;
    const bool is_now = is_urgent(stream);
    if (is_now)
        republish->sent = position(stream);
    if (is_now ||
        (republish->sent && republish->sent != republish->logged && !parts->expiry.is_in_flight))
        stream_log_expiry(stream);
    republish->sent = position(stream);
    republish_arm(stream);
}

void republish_write_position(const Stream *stream, Buf *out) {
    if (stream->parts->republish.sent)
        packed_write_u64(out, stream->parts->republish.sent);
}

void republish_apply_position(Stream *stream, Slice payload) {
    uint64_t logged;
    if (stream->parts->republish.transform && packed_read_u64(&payload, &logged))
        stream->parts->republish.logged = logged;
}

void republish_save(Stream *stream, Buf *out) {
    if (stream->parts->republish.logged)
        packed_write_u64(out, stream->parts->republish.logged);
}

Status republish_load(Stream *stream, Slice bytes) {
    return packed_read_u64(&bytes, &stream->parts->republish.logged) ? OK : ERR_CORRUPT;
}

/* ---- a new leader ---- */

static void send_again(Stream *stream, const StoredMsg *msg) {
    const Filters subject = {&msg->subject, 1};

    if (stream_has_markers(stream) &&
        header_get(msg->headers, LIT("Nats-Marker-Reason"), &(Slice){0}))
        return; /* the markers of expiry are never republished */
    send(stream, msg, msg->seq > 1 ? stream_last(stream, &subject, msg->seq - 1) : 0);
}

static void catch_up(Wait *wait, WaitEnd end) {
    StreamParts *parts = CONTAINER_OF(wait, StreamParts, republish.wait);
    Republish *republish = &parts->republish;
    Stream *stream = parts->stream;
    StoredMsg msg;

    if (end != WAIT_READY)
        return;
    for (unsigned i = 0; i < BACKLOG_PER_TURN; i++) {
        const uint64_t seq = republish->backlog = msg_index_next(stream->index, republish->backlog);
        if (!seq) {
            republish_arm(stream);
            return;
        }
        const Status status = stream_read(stream, seq, &msg);
        if (status == ERR_AGAIN && republish->fetches++ < FETCH_TRIES_MAX) {
            stream_fetch(stream, seq, wait);
            return;
        }
        if (status == OK) {
            send_again(stream, &msg);
            stored_msg_done(&msg);
        } else {
            LOG_WARNING("a message cannot be read and is not republished",
                        "account=%.*s stream=%.*s seq=%llu "
                        "next=\"subscribers miss it; check the disk\"",
                        SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
                        (unsigned long long)seq);
        }
        republish->fetches = 0;
        republish->backlog++;
    }
    stream_wait_for_turn(stream, wait);
}

void republish_init(Stream *stream) {
    timer_init(&stream->parts->republish.timer, on_timer);
    stream->parts->republish.wait.done = catch_up;
}

void republish_start(Stream *stream) {
    Republish *republish = &stream->parts->republish;

    if (!republish->transform || !republish->logged || republish->logged > stream->state.last_seq)
        return;
    republish->backlog = republish->logged;
    stream_wait_for_turn(stream, &republish->wait);
}

void republish_stop(Stream *stream) {
    Republish *republish = &stream->parts->republish;

    if (republish->backlog)
        wait_cancel(&republish->wait);
    timer_cancel(stream->group.home, &republish->timer);
    republish->sent = republish->backlog = republish->fetches = 0;
}
