/* Notices that the origin went back, as after a restore, and uses copied sequences again.
 *
 * Each request for a consumer names the last copied message, and the origin compares
 * (consumer/origin_check.h). nats-server does not, so behind a leafnode the consumer also begins
 * with that message, and its time is compared here. A source then resumes behind the last message
 * that both have. A mirror cannot store a sequence twice: it stops until the origin delivers its
 * last message again. Both are entries, as the evidence may be gone after a restart or under
 * another leader. */
#include <string.h>

#include "base/log.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/consumer/origin_check.h"
#include "stream/source/mirror_direct.h"
#include "stream/source/source_origin.h"

/* In place of the identity in a mirror's position. No identity has a space. */
static const char stopped_mark[SOURCE_IDENTITY_LEN + 1] = "stopped ";

#define MIRROR_STOPPED_TEXT                                                                        \
    "the origin no longer has the history that this mirror copied: it was restored, recreated or " \
    "lost messages. The mirror has stopped and keeps its messages. To follow the origin again, "   \
    "back the mirror up, delete it and create it again (nats stream backup, rm, add). To keep it " \
    "as a stream of its own, remove its mirror setting (nats stream edit --no-mirror)"

static const SourcePosition *position_of(const SourceOrigin *source) {
    return source_positions_find(&source->sources->positions,
                                 source->is_mirror ? MIRROR_POSITION_KEY : source->key);
}

/* The mirror has copied nothing since it was restored or upgraded. */
static SourcePosition newest_of_mirror(const SourceOrigin *source) {
    const Stream *stream = source_stream(source);
    const uint64_t last = stream->state.last_seq, seq = msg_index_prev(stream->index, last);

    if (seq && !stream_is_damaged(stream, seq))
        return (SourcePosition){.seq = seq, .time_ns = msg_index_get(stream->index, seq)->time_ns};
    /* A mirror skips to its start even if the origin has not reached that. */
    return (SourcePosition){.seq = last < source->config->opt_start_seq ? 0 : last};
}

SourcePosition source_last_copied(const SourceOrigin *source) {
    const SourcePosition *position = position_of(source);
    if (source->has_forgotten)
        return (SourcePosition){0};
    if (position)
        return *position;
    return source->is_mirror ? newest_of_mirror(source) : (SourcePosition){0};
}

bool source_has_diverged(const SourceOrigin *source) {
    const SourcePosition *position = source->is_mirror ? position_of(source) : NULL;
    return position && memcmp(position->identity, stopped_mark, SOURCE_IDENTITY_LEN) == 0;
}

ApiError source_diverged_error(const SourceOrigin *source) {
    return api_error_with(source_home(source)->turn, JSMirrorConsumerSetupFailedErrF,
                          LIT(MIRROR_STOPPED_TEXT));
}

void source_write_last_copied(const SourceOrigin *source, Buf *headers) {
    const SourcePosition last = source_last_copied(source);
    const int64_t stored_ns = source_stream(source)->state.last_time_ns;
    const int64_t latest_ns = stored_ns > 0 ? stored_ns : INT64_MAX;

    if (last.seq)
        buf_printf(headers, HEADER_LAST_COPIED ": %llu %s %lld\r\n", (unsigned long long)last.seq,
                   last.time_ns ? "at" : "by",
                   (long long)(last.time_ns ? last.time_ns : latest_ns));
}

#define LOG_OF_SOURCE(log, source, what, format, ...)                                              \
    log(what, "account=%.*s stream=%.*s origin=%.*s last_copied=%llu" format,                      \
        SLICE_ARG(account_name(source_stream(source)->account)),                                   \
        SLICE_ARG(stream_name(source_stream(source))), SLICE_ARG((source)->config->name),          \
        (unsigned long long)source_last_copied(source).seq, __VA_ARGS__)

/* Shows the reason in the stream's info, logs it once, and asks again later. */
static void wait_because(SourceOrigin *source, const char *why) {
    const ApiError error = api_error_with(source_home(source)->turn,
                                          source->is_mirror ? JSMirrorConsumerSetupFailedErrF
                                                            : JSSourceConsumerSetupFailedErrF,
                                          slice_of_text(why));
    if (!slice_equal(buf_slice(&source->error), error.text))
        LOG_OF_SOURCE(LOG_ERR, source, "mirror or source stopped, as its origin was rolled back",
                      ": %s", why);
    source->is_ahead = true;
    source_note_error(source, error.http, error.code, error.text);
    mirror_direct_configure(source_stream(source));
    source_origin_restart(source);
}

/* Asks again as soon as the position is applied. */
static void resume_at(SourceOrigin *source, const SourcePosition *position) {
    source_origin_restart(source);
    if (stream_log_works(source_stream(source)))
        source_origin_start(source, 0);
    source_propose_position(source, position, SOURCE_BEFORE_ANY);
}

void source_on_origin_behind(SourceOrigin *source) {
    source->failures = 0; /* the origin answers: no reason to ask less often */
    wait_because(source, source->is_mirror
                             ? MIRROR_STOPPED_TEXT
                             : "the origin ends before the last copied message, as after a "
                               "restore. The source resumes with the origin's next message");
}

static bool precedes_start(const SourceConfig *config, uint64_t seq, int64_t time_ns) {
    return seq && (seq < config->opt_start_seq ||
                   (config->has_opt_start_time && time_ns < config->opt_start_time_ns));
}

void source_on_origin_diverged(SourceOrigin *source, uint64_t seq, int64_t time_ns) {
    const Stream *stream = source_stream(source);
    SourcePosition position = source_last_copied(source);

    if (seq >= position.seq) { /* no answer to what was asked */
        source_origin_restart(source);
    } else if (source->is_mirror) {
        wait_because(source, MIRROR_STOPPED_TEXT);
        memcpy(position.identity, stopped_mark, SOURCE_IDENTITY_LEN);
        if (!source_has_diverged(source))
            source_propose_position(source, &position, SOURCE_BEFORE_ANY);
    } else if (stream->is_replicated && !jetstream_has_level(stream->js, OPERATIONS_LEVEL)) {
        wait_because(source,
                     "the origin was rolled back, as after a restore. The source resumes when "
                     "all servers of this cluster are upgraded");
    } else {
        LOG_OF_SOURCE(LOG_WARNING, source, "source resumes by time, as its origin was rolled back",
                      ": %s", "it keeps the copies of messages that the origin has lost");
        const bool starts_over = precedes_start(source->config, seq, time_ns);
        position.seq = starts_over ? 0 : seq;
        position.time_ns = starts_over ? 0 : time_ns;
        resume_at(source, &position);
    }
}

bool source_contradicts_copies(const SourceOrigin *source, uint64_t seq, int64_t time_ns) {
    const SourcePosition last = source_last_copied(source);
    return last.time_ns && seq <= last.seq &&
           (seq == last.seq ? time_ns != last.time_ns : time_ns > last.time_ns);
}

bool source_check_delivery(SourceOrigin *source, uint64_t seq, int64_t time_ns) {
    const SourcePosition last = source_last_copied(source);

    if (source_has_diverged(source)) {
        if (seq == last.seq && time_ns == last.time_ns) {
            LOG_OF_SOURCE(LOG_WARNING, source, "mirror resumes", ": %s",
                          "its origin has the copied history again");
            resume_at(source, &(SourcePosition){.seq = seq, .time_ns = time_ns});
        } else {
            wait_because(source, MIRROR_STOPPED_TEXT);
        }
        return false;
    }
    if (source->history == SOURCE_HISTORY_UNCHECKED &&
        source_contradicts_copies(source, seq, time_ns)) {
        source_on_origin_diverged(source, 0, time_ns > last.time_ns ? last.time_ns : 0);
        return false;
    }
    /* A durable consumer ignores the time at which it was asked to start. */
    const bool is_by_time = last.seq == 0 && last.time_ns;
    if (is_by_time ? time_ns <= last.time_ns : seq <= source->taken_seq)
        return false;
    source->history = SOURCE_HISTORY_CONTINUED;
    return true;
}
