/* The life of a round, from its pause to its answers. database_private.h has the steps. */
#include "io/clock.h"
#include "io/memory_share.h"
#include "journal/store_memory.h"
#include "redis/database_private.h"
#include "store/format/delete_flag.h"
#include "stream/message/large_gets.h"

#define LATER_NS ((uint64_t)50 * NS_PER_MS)

static Stream *stream_of(const Round *round) {
    return unit_stream(&round->unit);
}

void round_ask(Round *round) {
    round->is_asked = true;
    if (round->phase == ROUND_NONE)
        worker_run_this_turn(stream_of(round)->group.home, &round->task);
}

static bool may_run(const Stream *stream) {
    return stream_is_served(stream) && database_is_possible(stream) &&
           jetstream_has_level(stream->js, REDIS_LEVEL);
}

static void on_timer(Timer *timer) {
    Round *round = CONTAINER_OF(timer, Round, timer);
    const Database *database = round->unit.database;
    Worker *home = stream_of(round)->group.home;

    if (!database->refreshes.len && !sweep_has_work(&database->sweep))
        return;
    if (may_run(stream_of(round)))
        round_ask(round);
    else if (database_is_possible(stream_of(round)))
        timer_set(home, timer, home->now_ns + NS_PER_S);
}

void round_ask_later(Round *round) {
    Worker *home = stream_of(round)->group.home;

    if (!timer_is_set(&round->timer))
        timer_set(home, &round->timer, home->now_ns + LATER_NS);
}

void round_add(Round *round, ApiCall *call) {
    wait_add(&round->waiting, &call->wait);
    if (!round->is_asked)
        round_ask(round);
}

void round_add_first(Round *round, ApiCall *call) {
    list_push_front(&round->waiting, &call->wait.link);
    if (round->phase == ROUND_NONE)
        round_ask(round);
}

static void on_memory_poll(Wait *wait, WaitEnd end) {
    ApiCall *call = CONTAINER_OF(wait, ApiCall, wait);
    Stream *stream = end == WAIT_READY ? api_call_stream(call) : NULL;

    if (!stream || !stream_is_served(stream))
        object_abandon(call);
    else if (unit_may_find_memory(stream))
        round_add(&database_of(stream)->round, call);
    else
        large_get_wait(stream, wait);
}

void round_add_when_memory_is_back(Round *round, ApiCall *call) {
    call->wait.done = on_memory_poll;
    large_get_wait(stream_of(round), &call->wait);
}

/* ---- the end ---- */

static void end_pause(Round *round) {
    Stream *stream = stream_of(round);

    if (!round->pause.held)
        return;
    /* A server that stops has freed the readers' API, and the transactions that wait. */
    if (!stream->js->api) {
        journal_forget_pause(&stream->group, &round->pause);
        return;
    }
    journal_end_pause(stream->js->journal, &stream->group, &round->pause);
    if (stream->has_waits) /* Readers have counted the pause as an entry. */
        stream_wake(stream);
}

/* The round has no calls left. */
static void end(Round *round, RoundAdmission next) {
    Sweep *sweep = &round->unit.database->sweep;

    sweep_end_round(sweep, false);
    if (sweep_has_work(sweep))
        round_ask_later(round);
    end_pause(round);
    vec_clear(&round->calls);
    buf_reset(&round->answers);
    buf_reset(&round->receipts);
    buf_done(&round->expired);
    writes_clear(&round->writes);
    unit_give_memory(&round->unit);
    round->phase = ROUND_NONE;
    round->admission = next;
    round->is_stopped = round->is_interrupted = round->is_flush = false;
    round->may_grow = round->has_drawn = false;
    if (round->is_asked || !list_is_empty(&round->waiting))
        round_ask(round);
}

static Slice answer_of(const Round *round, const RoundCall *one) {
    return slice_from(round->answers.ptr + one->answer_at, one->answer_len);
}

static void answer_calls(Round *round) {
    sweep_end_round(&round->unit.database->sweep, true);
    for (size_t i = 0; i < round->calls.len; i++)
        object_answer(round->calls.at[i].call, (ObjectResult){0},
                      &(ObjectMessage){.body = answer_of(round, &round->calls.at[i])});
    end(round, ADMITS_ALL);
}

static void abandon_waiting(Round *round) {
    for (Link *link; (link = list_pop_front(&round->waiting));)
        object_abandon(CONTAINER_OF(link, ApiCall, wait.link));
    map64_done(&round->unit.database->refreshes);
    if (round->unit.database->waiters)
        waiters_abandon(round->unit.database->waiters);
    round->is_asked = false;
}

/* Their senders try again, at the next leader if there is one. */
static void abandon_calls(Round *round) {
    for (size_t i = 0; i < round->calls.len; i++)
        object_abandon(round->calls.at[i].call);
    if (round->is_stopped)
        abandon_waiting(round);
    if (round->unit.database->waiters)
        waiters_look_again(round->unit.database->waiters);
    end(round, ADMITS_ALL);
}

/* Nobody has seen anything of the round. */
static void run_again(Round *round, RoundAdmission admission) {
    while (round->calls.len)
        list_push_front(&round->waiting, &vec_pop(&round->calls).call->wait.link);
    round->is_asked = true;
    if (round->unit.database->waiters)
        waiters_look_again(round->unit.database->waiters);
    end(round, admission);
}

/* ---- the entry ---- */

static void on_applied(RoundProposal *proposal) {
    Round *round = CONTAINER_OF(proposal, Round, proposal);

    /* The commit has confirmed the lead, also for the calls that have only read. */
    for (size_t i = 0; i < round->calls.len; i++)
        object_call_end_entry(round->calls.at[i].call, true);
    reserve_on_applied(round);
    writes_log_flushes(&round->writes, stream_of(round), round->time_ns);
    answer_calls(round);
}

static ApiError error_of(const Stream *stream, Status why) {
    if (why == ERR_IO)
        return (ApiError){.code = JSStreamStoreFailedF, .text = LIT("write error on the log")};
    return journal_lacks_memory(stream->js->journal, &stream->group)
               ? api_error_no_memory()
               : api_error(JSStorageResourcesExceededErr);
}

static void on_refused(RoundProposal *proposal, Status why, bool may_count) {
    Round *round = CONTAINER_OF(proposal, Round, proposal);

    for (size_t i = 0; i < round->calls.len; i++)
        object_call_end_entry(round->calls.at[i].call, may_count && round->calls.at[i].has_written);
    if (may_count || round->is_stopped || (why != ERR_FULL && why != ERR_IO)) {
        abandon_calls(round);
        return;
    }
    round->refusal = error_of(stream_of(round), why);
    run_again(round, why == ERR_FULL && round->may_grow ? ADMITS_FREEING : ADMITS_NONE);
}

static void propose(Round *round) {
    Stream *stream = stream_of(round);
    Buf headers = {0}, messages = {0};

    writes_append_cleared(&round->writes, stream, &headers);
    buf_append(&headers, buf_slice(&round->receipts));
    writes_append_messages(&round->writes, stream, round->time_ns, &messages);
    for (size_t i = 0; i < round->calls.len; i++)
        object_call_begin_entry(round->calls.at[i].call, stream);
    round->phase = ROUND_IN_FLIGHT;
    round_entry_propose(stream,
                        &(Record){.type = RECORD_ROUND,
                                  .flags = round->may_grow ? 0 : RECORD_DELETES,
                                  .time_ns = round->time_ns,
                                  .headers = buf_slice(&headers),
                                  .payload = buf_slice(&messages)},
                        &round->proposal);
    buf_done(&headers);
    buf_done(&messages);
    end_pause(round);
}

static void on_purged(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    Round *round = CONTAINER_OF(step, Round, purge);

    if (!call || result.status == OBJECT_NOT_DONE || result.status == OBJECT_OUTCOME_UNKNOWN) {
        if (call)
            object_abandon(call);
        end(round, ADMITS_ALL);
        return;
    }
    if (result.status != OBJECT_OK)
        round_refuse_flush(round, result);
    answer_calls(round);
}

/* A purge depends on no state, so the entries that have waited may go first. */
static void purge(Round *round) {
    const RoundCall *flush = &round->calls.at[0];
    const WriteReceipt receipt = {.id = object_call_history(flush->call)->id,
                                  .reply = answer_of(round, flush)};

    round->phase = ROUND_PURGING;
    end_pause(round);
    object_store_commit_purge(&round->purge, flush->call, stream_of(round), LIT(">"), 0, &receipt);
}

/* ---- running ---- */

static bool has_expired_write(const Round *round) {
    for (size_t i = 0; i < round->calls.len; i++)
        if (round->calls.at[i].has_written &&
            object_call_has_expired(round->calls.at[i].call, stream_of(round)))
            return true;
    return false;
}

static void go_on(Round *round) {
    round->is_on_fiber = true;
    const bool has_run = fiber_resume(round->fiber);
    round->is_on_fiber = false;
    if (!has_run)
        return;
    const bool is_served = stream_is_served(stream_of(round));
    round->is_stopped |= !is_served;
    if (round->is_interrupted && is_served)
        run_again(round, round->admission);
    else if (round->is_stopped)
        abandon_calls(round);
    else if (round->is_flush)
        purge(round);
    else if (!round->writes.all.len)
        answer_calls(round);
    else if (has_expired_write(round))
        run_again(round, round->admission);
    else
        propose(round);
}

static void stop_running(Round *round) {
    round->is_stopped = true;
    round->is_interrupted = false;
    round->unit.state = UNIT_POSTPONED;
}

static void interrupt(void *cookie) {
    Round *round = cookie;
    const bool was_stopped = round->is_stopped;

    stop_running(round);
    round->is_interrupted = !was_stopped;
    wait_cancel(&round->wait);
    go_on(round);
}

static void on_wait_over(Wait *wait, WaitEnd end) {
    Round *round = CONTAINER_OF(wait, Round, wait);

    if (end != WAIT_READY)
        stop_running(round);
    go_on(round);
}

static void on_drained(QueuedPause *pause) {
    Round *round = CONTAINER_OF(pause, Round, pause);
    Stream *stream = stream_of(round);

    if (!round->fiber)
        round->fiber = fiber_new(round_run, interrupt, round);
    /* The bucket's config may have changed since the calls arrived. */
    if (!round->fiber || !may_run(stream)) {
        round->is_stopped = true;
        abandon_calls(round);
        return;
    }
    round->phase = ROUND_RUNNING;
    round->is_asked = false;
    round->proposal.next_seq = stream_next_seq(stream);
    go_on(round);
}

/* The entries behind the pause take their times later. */
static void begin(Task *task) {
    Round *round = CONTAINER_OF(task, Round, task);
    Stream *stream = stream_of(round);

    if (memory_share_is_short(SHARE_ANSWERS)) { /* Their workers take them in a moment. */
        worker_run_next_turn(stream->group.home, task);
        return;
    }
    round->phase = ROUND_PAUSING;
    round->time_ns = stream_clock(stream);
    journal_queue_pause(stream->js->journal, &stream->group, &round->pause);
}

/* ---- set-up ---- */

void round_init(Database *database) {
    Round *round = &database->round;

    list_init(&round->waiting);
    task_init(&round->task, begin);
    timer_init(&round->timer, on_timer);
    round->pause.drained = on_drained;
    round->wait.done = on_wait_over;
    link_init(&round->wait.link);
    round->proposal = (RoundProposal){on_applied, on_refused};
    round->purge.then = on_purged;
    round->unit.round = round;
    round->unit.wait = &round->wait;
    round->unit.arena = arena_new_small();
}

/* An entry in flight ends by itself. */
void round_stop(Round *round) {
    task_cancel(&round->task);
    timer_cancel(stream_of(round)->group.home, &round->timer);
    abandon_waiting(round);
    if (round->phase == ROUND_NONE)
        return;
    stop_running(round);
    if (round->phase == ROUND_PAUSING) {
        abandon_calls(round);
    } else if (round->phase == ROUND_RUNNING && !round->is_on_fiber) {
        wait_cancel(&round->wait);
        go_on(round);
    }
}

void round_done(Round *round) {
    ASSERT(round->phase == ROUND_NONE);
    task_cancel(&round->task);
    timer_cancel(stream_of(round)->group.home, &round->timer);
    fiber_free(round->fiber);
    arena_free(round->unit.arena);
    vec_done(&round->calls);
    buf_done(&round->answers);
    buf_done(&round->receipts);
    writes_done(&round->writes);
}
