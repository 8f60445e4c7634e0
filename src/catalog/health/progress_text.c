#include "catalog/health/progress_text.h"

#include "base/shell_word.h"
#include "proto/json_members.h"
#include "stream/call/jetstream_root.h"
#include "stream/config/stuck_after.h"

static const char *const state_names[] = {
    [PROGRESS_IDLE] = "idle",           [PROGRESS_PAUSED] = "paused",
    [PROGRESS_DELAYED] = "delayed",     [PROGRESS_DELIVERING] = "delivering",
    [PROGRESS_NO_WORKER] = "no_worker", [PROGRESS_UNACKNOWLEDGED] = "unacknowledged",
    [PROGRESS_FAILING] = "failing",     [PROGRESS_GAVE_UP] = "gave_up",
};

/* "<before>3 messages" */
static void write_count(Buf *out, const char *before, uint64_t count) {
    buf_printf(out, "%s%llu message%s", before, (unsigned long long)count, count == 1 ? "" : "s");
}

void progress_write_cause(Buf *out, const ConsumerProgress *progress) {
    const unsigned long long seq = progress->message.seq;

    switch (progress->state) {
    case PROGRESS_IDLE:
        buf_append_lit(out, "it has nothing to deliver");
        return;
    case PROGRESS_PAUSED:
        buf_append_lit(out, "it is paused");
        return;
    case PROGRESS_DELIVERING:
        write_count(out,
                    progress->is_stuck ? "a worker is connected, but does not take its "
                                       : "a worker asks for its ",
                    progress->ready);
        return;
    case PROGRESS_NO_WORKER:
        write_count(out, "no worker asks for its ", progress->ready);
        if (progress->held_back)
            buf_printf(out,
                       ", and max_ack_pending holds back %llu of them behind message %llu, which "
                       "has no ack",
                       (unsigned long long)progress->held_back, seq);
        return;
    case PROGRESS_GAVE_UP:
        write_count(out, "it has given up on ", progress->given_up);
        buf_append_lit(out, " that reached max_deliver");
        return;
    case PROGRESS_DELAYED:
        if (seq)
            buf_printf(out, "message %llu waits for a NAK's delay or a backoff", seq);
        else
            buf_append_lit(out, "its rate limit or replay policy delays the next message");
        break;
    case PROGRESS_UNACKNOWLEDGED:
        buf_printf(out, "it waits for the ack of message %llu", seq);
        break;
    case PROGRESS_FAILING:
        buf_printf(out, "message %llu was delivered %u times without an ack", seq,
                   progress->message.deliveries);
        break;
    }
    if (progress->held_back)
        write_count(out, ", and max_ack_pending holds back ", progress->held_back);
    if (progress->is_unasked)
        buf_append_lit(out, "; no worker asks for messages");
}

/* ---- next steps ---- */

/* "`nats <verb> STREAM" */
static void begin_command(Buf *out, const char *verb, const ConsumerProgress *progress) {
    buf_printf(out, "`nats %s ", verb);
    shell_word_write(out, stream_name(progress->stream));
}

static void write_message_command(Buf *out, const char *verb, const ConsumerProgress *progress) {
    begin_command(out, verb, progress);
    buf_printf(out, " %llu`", (unsigned long long)progress->message.seq);
}

/* "`nats consumer <verb> STREAM CONSUMER" */
static void begin_consumer_command(Buf *out, const char *verb, const ConsumerProgress *progress) {
    begin_command(out, verb, progress);
    buf_append_char(out, ' ');
    shell_word_write(out, progress->name);
}

/* The server ignores the time and the count at its end. */
static void write_ack_subject(Buf *out, const ConsumerProgress *progress) {
    const AwaitedMessage *message = &progress->message;

    buf_printf(out, "%.*s%u.%llu.%llu.0.0", SLICE_ARG(progress->ack_prefix), message->deliveries,
               (unsigned long long)message->seq, (unsigned long long)message->ack_dseq);
}

static void write_skip(Buf *out, const ConsumerProgress *progress) {
    Buf subject = {0};

    write_ack_subject(&subject, progress);
    buf_append(
        out,
        progress->is_unasked
            ? LIT("Start its workers if they have stopped. If they run, read the message with ")
            : LIT("Read it with "));
    write_message_command(out, "stream get", progress);
    buf_append_lit(out, ", and see the workers' logs. To skip it for good, run `nats request ");
    shell_word_write(out, buf_slice(&subject));
    buf_append_lit(out, " +TERM`.");
    buf_done(&subject);
}

static void write_reset_command(Buf *out, const ConsumerProgress *progress) {
    const unsigned long long seq = progress->retry_seq;
    Buf subject = {0};

    if (progress->delivers_all) {
        begin_consumer_command(out, "consumer reset", progress);
        buf_printf(out, " --sequence %llu`", seq);
        return;
    }
    buf_printf(&subject, "$JS.API.CONSUMER.RESET.%.*s.%.*s",
               SLICE_ARG(stream_name(progress->stream)), SLICE_ARG(progress->name));
    buf_append_lit(out, "`nats request ");
    shell_word_write(out, buf_slice(&subject));
    buf_printf(out, " '{\"seq\":%llu,\"hw_force\":true}'`", seq);
    buf_done(&subject);
}

static void write_retry(Buf *out, const ConsumerProgress *progress) {
    const Retention retention = progress->stream->config->retention;

    buf_append_lit(out, "Read the first with ");
    write_message_command(out, "stream get", progress);
    buf_append_lit(out, ". When the workers are mended, ");
    write_reset_command(out, progress);
    buf_printf(out, " delivers it again with all later messages%s.",
               retention == RETENTION_WORKQUEUE ? " that are not done"
                                                : ", also those that were acknowledged");
    if (retention == RETENTION_LIMITS)
        return;
    buf_append_lit(out, " To delete it instead, run ");
    write_message_command(out, "stream rmm", progress);
    buf_append_char(out, '.');
}

void progress_write_remedy(Buf *out, const ConsumerProgress *progress) {
    if (progress->state == PROGRESS_FAILING || progress->state == PROGRESS_UNACKNOWLEDGED) {
        write_skip(out, progress);
    } else if (progress->state == PROGRESS_GAVE_UP) {
        write_retry(out, progress);
    } else if (progress->is_stuck && progress->state == PROGRESS_NO_WORKER) {
        buf_append_lit(out, "Start its workers, or see in their logs why they fetch nothing. If "
                            "they run only at times, give it the metadata " STUCK_AFTER_KEY
                            ". If nobody needs it, run ");
        begin_consumer_command(out, "consumer rm", progress);
        buf_append_lit(out, "`.");
    } else if (progress->is_stuck) {
        buf_append_lit(out, "Restart the worker: it may hang, or not answer flow control. Also "
                            "check its priority group, and that the server's memory is not full.");
    }
}

/* ---- consumer info ---- */

static void add_message(Buf *out, const ConsumerProgress *progress, int64_t now_ns) {
    const AwaitedMessage *message = &progress->message;
    Buf subject = {0};

    buf_append_lit(out, ",\"message\":{");
    json_add_u64(out, "seq", message->seq);
    if (message->deliveries) {
        json_add_u64(out, "deliveries", message->deliveries);
        if (message->is_with_worker)
            json_add_time(out, "delivered", now_ns - (int64_t)message->age_ns);
        write_ack_subject(&subject, progress);
        json_add_text(out, "ack_subject", buf_slice(&subject));
    }
    buf_append_char(out, '}');
    buf_done(&subject);
}

void progress_add_to_info(Buf *out, Consumer *consumer) {
    ConsumerProgress progress;
    Buf text = {0};

    if (!consumer_progress(consumer, &progress))
        return;
    const int64_t now_ns = jetstream_now_ns(progress.stream->js);
    buf_append_lit(out, ",\"hw_progress\":{");
    json_add_text(out, "state", slice_of_text(state_names[progress.state]));
    json_add_bool(out, "stuck", progress.is_stuck);
    if (progress.state != PROGRESS_IDLE && progress.state != PROGRESS_PAUSED)
        json_add_time(out, "since", now_ns - (int64_t)progress.waited_ns);
    progress_write_cause(&text, &progress);
    json_add_text(out, "text", buf_slice(&text));
    buf_clear(&text);
    progress_write_remedy(&text, &progress);
    json_add_text_unless_empty(out, "next", buf_slice(&text));
    json_add_true_if(out, "blocked", progress.held_back > 0);
    if (progress.given_up)
        json_add_u64(out, "given_up", progress.given_up);
    if (progress.message.seq)
        add_message(out, &progress, now_ns);
    buf_append_char(out, '}');
    buf_done(&text);
}
