#include "stream/message/stream_wait.h"

#include "base/mem.h"
#include "io/clock.h"
#include "stream/call/call.h"
#include "stream/message/messages_private.h"

static List *waits_for(Stream *stream, WaitEvent event) {
    return &stream->messages->waits[event];
}

static void on_turn(Task *task) {
    List *waits = CONTAINER_OF(task, Messages, turn_task)->waits;
    waits_end(&waits[FOR_TURN], WAIT_READY);
    waits_end(&waits[FOR_CALL_TURN], WAIT_READY);
}

void stream_wait_for_turn(Stream *stream, Wait *wait) {
    wait_add(waits_for(stream, FOR_TURN), wait);
    worker_run_next_turn(stream->group.home, &stream->messages->turn_task);
}

void stream_wait_for_end(Stream *stream, Wait *wait) {
    wait_add(waits_for(stream, FOR_END), wait);
}

static void wait_for_apply(Stream *stream, WaitEvent event, Wait *wait, uint64_t mark) {
    wait_add_until(waits_for(stream, event), wait, mark);
    stream->has_waits = true;
}

/* A refused entry is never applied: with nothing in flight, every index counts as reached. */
static uint64_t index_reached(const Stream *stream) {
    return stream->group.in_flight && stream->hold != HOLD_OVERDUE ? stream->group.index_applied
                                                                   : UINT64_MAX;
}

void stream_wake(Stream *stream) {
    List *waits = stream->messages->waits;
    waits_reach(&waits[FOR_CALL_INDEX], index_reached(stream));
    waits_reach(&waits[FOR_INDEX], index_reached(stream));
    waits_reach(&waits[FOR_SEQ], stream->state.last_seq);
    stream->has_waits = !list_is_empty(&waits[FOR_CALL_INDEX]) ||
                        !list_is_empty(&waits[FOR_INDEX]) || !list_is_empty(&waits[FOR_SEQ]);
}

void stream_end_hold(Stream *stream) {
    stream->hold = HOLD_NONE;
    waits_end(waits_for(stream, FOR_END_OF_HOLD), WAIT_READY);
}

/* ---- calls ----
 * A client sees what it did, though it may not have asked for an acknowledgement. So a call that
 * reads the state waits for the end of the turn's input (consumers gather their entries until
 * then), then for the entries in flight. */

void stream_end_call(ApiCall *call, WaitEnd end) {
    if (end == WAIT_GONE)
        api_on_stream_gone(call);
    else if (!(call->endpoint->flags & API_READS) || !call->js->api) /* the server stops */
        api_drop(call);
    else if (call->js->retry_unwritten)
        api_on_lead_lost(call, &(Record){0});
    else /* a single server has no lead to lose */
        api_reply_error(call, api_error(JSStreamOfflineErr));
}

static void on_call_settled(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);
    if (end == WAIT_READY)
        call->endpoint->run(call);
    else
        stream_end_call(call, end);
}

static void on_end_of_input(Task *task) {
    Stream *stream = CONTAINER_OF(task, Messages, input_task)->stream;
    for (Link *link; (link = list_pop_front(waits_for(stream, FOR_END_OF_INPUT)));) {
        Wait *wait = CONTAINER_OF(link, Wait, link);
        wait->mark = stream->group.index_last + stream->group.held;
        wait_add(waits_for(stream, FOR_CALL_INDEX), wait); /* no call overtakes another */
    }
    stream_wake(stream);
}

void stream_run_settled(Stream *stream, ApiCall *call) {
    call->wait.done = on_call_settled;
    wait_add(waits_for(stream, FOR_END_OF_INPUT), &call->wait);
    worker_run_this_turn(stream->group.home, &stream->messages->input_task);
}

void stream_run_after_roster(Stream *stream, ApiCall *call, uint64_t index) {
    call->wait.done = on_call_settled;
    wait_add_until(waits_for(stream, FOR_CALL_ROSTER), &call->wait, index);
}

void stream_wake_for_roster(Stream *stream, uint64_t index) {
    LIST_FOR_EACH(link, waits_for(stream, FOR_CALL_ROSTER)) {
        ApiCall *call = CONTAINER_OF(link, ApiCall, wait.link);
        if (call->wait.mark > index)
            return;
        wait_cancel(&call->wait);
        stream_run_settled(stream, call);
    }
}

void stream_run_next_turn(Stream *stream, ApiCall *call) {
    call->wait.done = on_call_settled;
    wait_add(waits_for(stream, FOR_CALL_TURN), &call->wait);
    worker_run_next_turn(stream->group.home, &stream->messages->turn_task);
}

void stream_abandon_calls(Stream *stream) {
    waits_end(waits_for(stream, FOR_CALL_INDEX), WAIT_ABANDONED);
    waits_end(waits_for(stream, FOR_CALL_ROSTER), WAIT_ABANDONED);
    waits_end(waits_for(stream, FOR_END_OF_INPUT), WAIT_ABANDONED);
    waits_end(waits_for(stream, FOR_CALL_TURN), WAIT_ABANDONED);
}

/* ---- states: the quorum first, then the entries in flight, then the sequence ---- */

/* Another server may have acknowledged a write, or shown its part of a transaction. */
static bool may_be_outdated(const Stream *stream) {
    return stream->group.replica || stream->hold != HOLD_NONE;
}

bool stream_has_state(const Stream *stream, StateWanted wanted) {
    return stream->state.last_seq >= wanted.seq &&
           (!wanted.is_settling || stream->group.in_flight == 0) &&
           (!wanted.is_linearizable || !may_be_outdated(stream));
}

static void wait_for_entries(StateWait *wait) {
    if (wait->wanted.is_settling)
        wait_for_apply(wait->stream, FOR_INDEX, &wait->step, wait->step.mark);
    else
        wait_for_apply(wait->stream, FOR_SEQ, &wait->step, wait->wanted.seq);
}

static void on_step(Wait *step, WaitEnd end) {
    StateWait *wait = CONTAINER_OF(step, StateWait, step);
    Stream *stream = wait->stream;
    if (end == WAIT_READY && stream->state.last_seq < wait->wanted.seq) {
        wait->wanted.is_settling = false;
        wait_for_entries(wait);
        return;
    }
    if (end == WAIT_READY && wait->wanted.is_linearizable && stream->hold != HOLD_NONE) {
        wait_add(waits_for(stream, FOR_END_OF_HOLD), step);
        return;
    }
    list_remove(&wait->read.link);
    timer_cancel(stream->group.home, &wait->deadline);
    stream->messages->state_wait_count--;
    wait->done(wait, end);
}

static void on_deadline(Timer *timer) {
    Wait *step = &CONTAINER_OF(timer, StateWait, deadline)->step;
    wait_cancel(step);
    on_step(step, WAIT_TIMED_OUT);
}

static void on_confirmed(JournalRead *read) {
    StateWait *wait = CONTAINER_OF(read, StateWait, read);
    wait_cancel(&wait->step);
    wait_for_entries(wait);
    stream_wake(wait->stream);
}

Status stream_wait_for_state(Stream *stream, StateWait *wait, int64_t wait_ns_max) {
    ASSERT_HOME(&stream->group);
    if (stream->messages->state_wait_count >= STATE_WAITS_MAX)
        return ERR_FULL;
    stream->messages->state_wait_count++;
    wait->stream = stream;
    wait->step = (Wait){.mark = stream->group.index_last, .done = on_step};
    if (wait->wanted.counts_held)
        wait->step.mark += stream->group.held;
    wait->read.ready = on_confirmed;
    link_init(&wait->read.link);
    timer_init(&wait->deadline, on_deadline);
    timer_set(stream->group.home, &wait->deadline, clock_mono_ns() + (uint64_t)wait_ns_max);
    if (wait->wanted.is_linearizable && stream->group.replica) {
        stream_wait_for_end(stream, &wait->step);
        journal_confirm(stream->js->journal, &stream->group, &wait->read);
    } else {
        wait_for_entries(wait);
    }
    return OK;
}

/* ---- calls that only the true leader may answer ---- */

#define CONFIRM_WAIT_NS ((int64_t)4 * NS_PER_S)

typedef struct LeadWait {
    StateWait wait;
    ApiCall *call;
} LeadWait;

static void on_lead_confirmed(StateWait *wait, WaitEnd end) {
    LeadWait *waiting = CONTAINER_OF(wait, LeadWait, wait);
    ApiCall *call = waiting->call;
    bool leads = wait->stream->is_started;

    wait->stream->messages->lead_wait_count--;
    mem_free(waiting);
    if (end == WAIT_TIMED_OUT) {
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    } else if (end != WAIT_READY) {
        stream_end_call(call, end);
    } else if (leads) {
        call->is_lead_confirmed = true;
        call->endpoint->run(call);
    } else {
        api_on_lead_lost(call, &(Record){0});
    }
}

bool stream_confirm_lead(Stream *stream, ApiCall *call) {
    if (!may_be_outdated(stream) || call->is_lead_confirmed)
        return false;
    LeadWait *waiting = mem_alloc(sizeof *waiting);
    *waiting = (LeadWait){{.wanted.is_linearizable = true, .done = on_lead_confirmed}, call};
    if (stream_wait_for_state(stream, &waiting->wait, CONFIRM_WAIT_NS) != OK) {
        mem_free(waiting);
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    } else {
        stream->messages->lead_wait_count++;
    }
    return true;
}

bool stream_queue_behind_confirmations(Stream *stream, ApiCall *call) {
    return stream->messages->lead_wait_count > 0 && stream_confirm_lead(stream, call);
}

void stream_waits_init(Stream *stream) {
    for (WaitEvent event = 0; event < WAIT_EVENTS; event++)
        list_init(waits_for(stream, event));
    task_init(&stream->messages->turn_task, on_turn);
    task_init(&stream->messages->input_task, on_end_of_input);
}

void stream_end_waits(Stream *stream, WaitEnd end) {
    task_cancel(&stream->messages->turn_task);
    task_cancel(&stream->messages->input_task);
    timer_cancel(stream->group.home, &stream->messages->large_get_timer);
    stream_end_fetch_waits(stream, end);
    for (WaitEvent event = 0; event < WAIT_EVENTS; event++)
        waits_end(waits_for(stream, event), end);
}
