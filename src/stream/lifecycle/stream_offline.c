#include "stream/lifecycle/stream_offline.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "journal/offline.h"
#include "stream/archive/snapshot.h"
#include "stream/compact/stream_move.h"
#include "stream/consumer/hosting.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/message/messages.h"
#include "stream/message/stream_index.h"
#include "stream/write/object/chunk_sweep.h"
#include "stream/write/object/object_state.h"
#include "stream/write/purge/purge_walk.h"
#include "stream/write/stream_jump.h"

/* holdwater accept-loss tells the two kinds of loss apart by the names of the requests. */
#define NEXT_STEP                                                                                  \
    "Put the file back and restart, or continue with what is left by `holdwater accept-loss "      \
    "STREAM` "                                                                                     \
    "(the request $JS.API.STREAM.ACCEPT_LOSS.<stream>)"

#define NEXT_STEP_OF_SERVER                                                                        \
    "Put the files back and restart, restore a backup, or continue with what is left by "          \
    "`holdwater accept-loss` (the request $JS.API.SERVER.ACCEPT_LOSS)"

typedef struct Acceptance {
    Stream *stream;
    Timer timer;
    uint64_t checkpoint, polls;
    List calls;
} Acceptance;

const char *catalog_loss_text(const JetStream *js) {
    static const char *const texts[] = {
        [CATALOG_LACKS_CREATION] =
            "a log file is damaged, and a stream's name and config are lost. " NEXT_STEP_OF_SERVER,
        [CATALOG_LACKS_CHECKPOINT] = "all checkpoints are damaged or lost, so streams and messages "
                                     "may be missing. " NEXT_STEP_OF_SERVER,
    };
    return texts[journal_catalog_loss(js->journal)];
}

const char *stream_offline_text(const Stream *stream) {
    const char *of_catalog = catalog_loss_text(stream->js);
    if (stream->group.offline == OFFLINE_INDEX_UNREADABLE)
        return "an index file is corrupt beyond its parity. Check the disk. Unless other replicas "
               "repair the stream, restart this server: it then rebuilds the file from the log";
    if (of_catalog)
        return of_catalog;
    if (journal_has_skipped(stream->js->journal, stream->group.id))
        return "a log file is damaged, and the start did not know this stream. Restart this "
               "server, which then reads its messages";
    return stream->group.offline == OFFLINE_INDEX_LOST
               ? "an index file and its positions file are lost. " NEXT_STEP
               : "a log file is damaged, and the outcome of later writes is unknown. " NEXT_STEP;
}

ApiError stream_offline_error(const Stream *stream) {
    return api_error_with(stream->group.home->turn, JSStreamOfflineReasonErrF,
                          slice_of_text(stream_offline_text(stream)));
}

void stream_offline_log(const Stream *stream) {
    LOG_ERR("stream is offline", "account=%.*s stream=%.*s messages_left=%llu next=\"%s\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)(stream->state.messages - stream->state.damaged),
            stream_offline_text(stream));
}

bool stream_offline_if_skipped(Stream *stream) {
    Journal *journal = stream->js->journal;

    if (stream->group.is_memory || !journal_has_skipped(journal, stream->group.id))
        return false;
    journal_take_offline(journal, &stream->group);
    (void)journal_want_checkpoint(journal); /* so that the next start knows the stream */
    return true;
}

static void end_acceptance(Stream *stream, WaitEnd end) {
    Acceptance *acceptance = stream->acceptance;

    stream->acceptance = NULL;
    timer_cancel(stream->group.home, &acceptance->timer);
    waits_end(&acceptance->calls, end);
    mem_free(acceptance);
}

void stream_acceptance_free(Stream *stream) {
    if (stream->acceptance)
        end_acceptance(stream, WAIT_ABANDONED);
}

void stream_stop_unreadable(Stream *stream) {
    stream_acceptance_free(stream);
    stream_abandon_purge(stream);
    if (stream->move)
        stream_move_leave(stream);
    journal_stop_unreadable(stream->js->journal, &stream->group);
    stream_offline_log(stream);
    stream_update_serving(stream);
    hosting_release(stream);
    object_states_stop(stream);
    chunk_sweep_done(stream);
    stream_end_waits(stream, WAIT_ABANDONED);
    snapshot_end_all(stream, LIT("500 stream is offline"));
}

static void go_online(Stream *stream) {
    JetStream *js = stream->js;

    LOG_WARNING("loss accepted: the stream continues with what is left",
                "account=%.*s stream=%.*s next=\"older values may be current again; check them\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
    journal_end_offline(js->journal, &stream->group);
    stream_update_serving(stream);
    stream_assignment_tick(stream);
    end_acceptance(stream, WAIT_READY);
}

static void on_timer(Timer *timer) {
    Acceptance *acceptance = CONTAINER_OF(timer, Acceptance, timer);
    Stream *stream = acceptance->stream;
    JetStream *js = stream->js;

    if (!journal_has_checkpoint(js->journal, acceptance->checkpoint)) {
        if (++acceptance->polls % ACCEPTANCE_POLLS_PER_CHECKPOINT == 0)
            (void)journal_want_checkpoint(js->journal);
        timer_set(js->home, timer, js->home->now_ns + ACCEPTANCE_POLL_NS);
        return;
    }
    go_online(stream);
}

static void begin_acceptance(Stream *stream) {
    Acceptance *acceptance = stream->acceptance = mem_zalloc(sizeof *acceptance);
    JetStream *js = stream->js;

    if (stream->group.offline == OFFLINE_LOG_DAMAGED || journal_has_damage(js->journal))
        stream_jump_at_once(stream);
    journal_accept_loss(&stream->group);
    acceptance->stream = stream;
    acceptance->checkpoint = journal_want_checkpoint(js->journal);
    list_init(&acceptance->calls);
    timer_init(&acceptance->timer, on_timer);
    timer_set(js->home, &acceptance->timer, js->home->now_ns + ACCEPTANCE_POLL_NS);
}

static void answer(Wait *wait, WaitEnd end) {
    (end == WAIT_READY ? api_reply_success : api_drop)(CONTAINER_OF(wait, ApiCall, wait));
}

void api_on_stream_accept_loss(ApiCall *call) {
    Stream *stream = api_call_stream(call);

    if (!stream) {
        api_reply_error(call, api_error(JSStreamNotFoundErr));
        return;
    }
    if (!stream->group.offline) {
        api_reply_success(call);
        return;
    }
    /* Nothing is lost that could be accepted, or only for the whole server. */
    if (stream_index_is_lost(stream) || journal_catalog_loss(stream->js->journal)) {
        api_reply_error(call, stream_offline_error(stream));
        return;
    }
    if (!stream->acceptance)
        begin_acceptance(stream);
    call->wait.done = answer;
    wait_add(&stream->acceptance->calls, &call->wait);
}

void streams_begin_acceptance(JetStream *js) {
    uint64_t id;
    void *stream;

    for (size_t at = 0; map64_next(journal_offline_groups(js->journal), &at, &id, &stream);)
        if (!((Stream *)stream)->acceptance && !stream_index_is_lost(stream))
            begin_acceptance(stream);
}

void streams_end_acceptance(JetStream *js) {
    uint64_t id;
    void *value;

    for (size_t at = 0; map64_next(&js->streams, &at, &id, &value);) {
        Stream *stream = value;
        if (stream->acceptance &&
            journal_has_checkpoint(js->journal, stream->acceptance->checkpoint))
            go_online(stream);
    }
}
