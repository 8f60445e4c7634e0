#include "jetstream/lifecycle/stream_offline.h"

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/archive/snapshot.h"
#include "jetstream/compact/stream_move.h"
#include "jetstream/consumer/hosting.h"
#include "jetstream/lifecycle/stream_assignment.h"
#include "jetstream/message/messages.h"
#include "jetstream/message/stream_index.h"
#include "jetstream/stream/object/object_state.h"
#include "jetstream/stream/purge/purge_walk.h"
#include "journal/offline.h"

#define POLL_NS ((uint64_t)20 * NS_PER_MS)
/* A checkpoint that fails is not repeated by itself. */
enum { POLLS_PER_CHECKPOINT = 100 };

#define NEXT_STEP                                                                                  \
    "Put the file back and restart, or continue with what is left by a request to "                \
    "$JS.API.STREAM.ACCEPT_LOSS.<stream>"

typedef struct Acceptance {
    Stream *stream;
    Timer timer;
    uint64_t checkpoint, polls;
    List calls;
} Acceptance;

const char *stream_offline_text(OfflineCause cause) {
    if (cause == OFFLINE_INDEX_UNREADABLE)
        return "an index file is corrupt beyond its parity. Check the disk. Unless other replicas "
               "repair the stream, restart this server: it then rebuilds the file from the log";
    return cause == OFFLINE_INDEX_LOST
               ? "an index file and its positions file are lost. " NEXT_STEP
               : "a log file is damaged, and the outcome of later writes is unknown. " NEXT_STEP;
}

ApiError stream_offline_error(const Stream *stream) {
    return api_error_with(stream->group.home->turn, JSStreamOfflineReasonErrF,
                          slice_of_text(stream_offline_text(stream->group.offline)));
}

void stream_offline_log(const Stream *stream) {
    LOG_ERR("stream is offline", "account=%.*s stream=%.*s messages_left=%llu next=\"%s\"",
            SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)),
            (unsigned long long)(stream->state.messages - stream->state.damaged),
            stream_offline_text(stream->group.offline));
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
    stream_serve(stream, false);
    hosting_release(stream);
    object_states_stop(stream);
    stream_end_waits(stream, WAIT_ABANDONED);
    snapshot_end_all(stream, LIT("500 stream is offline"));
}

static void on_timer(Timer *timer) {
    Acceptance *acceptance = CONTAINER_OF(timer, Acceptance, timer);
    Stream *stream = acceptance->stream;
    JetStream *js = stream->js;

    if (!journal_has_checkpoint(js->journal, acceptance->checkpoint)) {
        if (++acceptance->polls % POLLS_PER_CHECKPOINT == 0)
            (void)journal_want_checkpoint(js->journal);
        timer_set(js->home, timer, js->home->now_ns + POLL_NS);
        return;
    }
    LOG_WARNING("loss accepted: the stream continues with what is left",
                "account=%.*s stream=%.*s next=\"older values may be current again; check them\"",
                SLICE_ARG(account_name(stream->account)), SLICE_ARG(stream_name(stream)));
    journal_end_offline(js->journal, &stream->group);
    stream_serve(stream, js->options->account_is_enabled[account_index(stream->account)]);
    stream_assignment_tick(stream);
    end_acceptance(stream, WAIT_READY);
}

static void begin_acceptance(Stream *stream) {
    Acceptance *acceptance = stream->acceptance = mem_zalloc(sizeof *acceptance);
    JetStream *js = stream->js;

    journal_accept_loss(&stream->group);
    acceptance->stream = stream;
    acceptance->checkpoint = journal_want_checkpoint(js->journal);
    list_init(&acceptance->calls);
    timer_init(&acceptance->timer, on_timer);
    timer_set(js->home, &acceptance->timer, js->home->now_ns + POLL_NS);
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
    if (stream_index_is_lost(stream)) { /* nothing is lost that could be accepted */
        api_reply_error(call, stream_offline_error(stream));
        return;
    }
    if (!stream->acceptance)
        begin_acceptance(stream);
    call->wait.done = answer;
    wait_add(&stream->acceptance->calls, &call->wait);
}
