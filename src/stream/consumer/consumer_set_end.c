/* The end of consumers and of whole sets: what their clients hear, and freeing them. Both go in
 * steps if there are many consumers, or many pulls that wait. */
#include "io/chore.h"
#include "io/clock.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"
#include "stream/consumer/unsent.h"

enum { FREES_PER_STEP = 512, STATUSES_PER_STEP = 1024 };
/* A step waits for another worker that is behind with its mail, but no longer than this: publishers
 * may keep that worker behind for ever. */
#define STEP_WAIT_NS ((uint64_t)10 * NS_PER_MS)

static const char chores_owner;

static bool is_large(const ConsumerSet *set) {
    return set->all.len > FREES_PER_STEP || set->pull_count > PULLS_ENDED_AT_ONCE;
}

/* False: the step waits. */
static bool begin_step(ConsumerSet *set) {
    if (set->home->now_ns < set->step_ns + STEP_WAIT_NS && bus_has_worker_behind(set->home->bus))
        return false;
    set->step_ns = set->home->now_ns;
    return true;
}

/* ---- answers that follow the statuses ---- */

static void answer(Wait *wait, WaitEnd end) {
    (void)end;
    api_reply_success(CONTAINER_OF(wait, ApiCall, wait));
}

void consumer_set_answer_later(ConsumerSet *set, ApiCall *call) {
    call->wait.done = answer;
    wait_add(&set->answers, &call->wait);
}

bool consumer_set_holds_answer(ConsumerSet *set, ApiCall *call) {
    if (!is_large(set) || set->pull_count == 0)
        return false;
    consumer_set_answer_later(set, call);
    return true;
}

/* ---- the sweep: deleted consumers, and the pulls of a set that is not served ---- */

/* False: some have pulls left. */
static bool free_gone(ConsumerSet *set, size_t *allowance) {
    while (set->gone.len) {
        Consumer *consumer = vec_pop(&set->gone); /* a status may delete another one */
        if (!pull_end_some(consumer, PULL_END_DELETED, allowance)) {
            vec_push(&set->gone, consumer);
            return false;
        }
        consumer_free(consumer);
    }
    vec_done(&set->gone);
    return true;
}

static void free_retired(ConsumerSet *set) {
    for (size_t i = 0; i < set->retired.len; i++)
        mem_free(set->retired.at[i]);
    vec_done(&set->retired);
}

/* Goes down from the last consumer, so one that takes the place of a deleted one is not missed.
 * False: some have pulls left. */
static bool end_unserved_pulls(ConsumerSet *set, size_t *allowance) {
    for (; set->unended > 0 && set->pull_count > 0; set->unended--) {
        if (set->unended > set->all.len)
            continue;
        if (!pull_end_some(set->all.at[set->unended - 1], PULL_END_SHUTDOWN, allowance) ||
            *allowance == 0)
            return false;
        --*allowance;
    }
    set->unended = 0;
    return true;
}

void consumer_set_run_sweep(Task *task) {
    ConsumerSet *set = CONTAINER_OF(task, ConsumerSet, sweep);
    size_t allowance = begin_step(set) ? STATUSES_PER_STEP : 0;
    const bool are_all_freed = free_gone(set, &allowance);
    if (are_all_freed)
        waits_end(&set->answers, WAIT_READY);
    if (!are_all_freed || !end_unserved_pulls(set, &allowance))
        worker_run_next_turn(set->home, task);
    free_retired(set);
}

/* ---- whole sets ---- */

static void end_all_pulls(ConsumerSet *set, PullEnd why) {
    for (size_t i = 0; set->pull_count > 0 && i < set->gone.len; i++)
        pull_end_all(set->gone.at[i], PULL_END_DELETED);
    for (size_t i = 0; set->pull_count > 0 && i < set->all.len; i++)
        pull_end_all(set->all.at[i], why);
    waits_end(&set->answers, WAIT_READY);
}

void consumer_set_end_pulls(ConsumerSet *set) {
    ASSERT_HOME(set);
    set = set->local ? set->local : set;
    unsent_end_all(set);
    end_all_pulls(set, PULL_END_SHUTDOWN);
    consumer_set_report_hosted(set);
}

void consumer_set_end_pulls_in_steps(ConsumerSet *set) {
    if (set->pull_count <= PULLS_ENDED_AT_ONCE) {
        end_all_pulls(set, PULL_END_SHUTDOWN);
        return;
    }
    set->unended = set->all.len;
    worker_run_next_turn(set->home, &set->sweep);
}

static PullEnd pull_end_of(const ConsumerSet *set) {
    return set->end == SET_END_DELETED ? PULL_END_DELETED : PULL_END_LEAD_LOST;
}

/* Its clients hear why the set ends. False: it has pulls left. */
static bool tell_end(Consumer *consumer, size_t *allowance) {
    const SetEnd end = consumer->set->end;
    if (end == SET_END_NONE)
        return true;
    if (consumer->push &&
        (end == SET_END_DELETED ? consumer_config(consumer)->sourcing : !consumer->is_logged))
        push_show_gap(consumer);
    return pull_end_some(consumer, pull_end_of(consumer->set), allowance);
}

static void tell_all(ConsumerSet *set) {
    end_all_pulls(set, pull_end_of(set));
    for (size_t i = set->all.len; i-- > 0;)
        (void)tell_end(set->all.at[i], &(size_t){SIZE_MAX});
    set->end = SET_END_NONE;
}

static void free_rest(ConsumerSet *set) {
    while (set->all.len)
        consumer_free(set->all.at[set->all.len - 1]);
    while (set->gone.len)
        consumer_free(vec_pop(&set->gone));
    waits_end(&set->answers, WAIT_READY);
    task_cancel(&set->sweep);
    free_retired(set);
    vec_done(&set->gone);
    vec_done(&set->all);
    map_done(&set->by_name);
    consumer_options_end_table(&set->options);
    map64_done(&set->searching);
    name_order_done(&set->order);
    filter_index_done(&set->index);
    filter_index_done(&set->in_flight);
    mem_free(set);
}

/* Ends a large set, which may outlive its stream. */
typedef struct Freeing {
    Chore chore; /* first */
    ConsumerSet *set;
    JetStream *js;
    size_t name_len;
    char name[]; /* of the stream */
} Freeing;

static bool freeing_step(Chore *chore) {
    Freeing *freeing = (Freeing *)chore;
    ConsumerSet *set = freeing->set;
    size_t allowance = STATUSES_PER_STEP;
    if (!begin_step(set) || !free_gone(set, &allowance))
        return false;
    for (unsigned i = 0; i < FREES_PER_STEP && set->all.len; i++) {
        Consumer *consumer = set->all.at[set->all.len - 1];
        if (!tell_end(consumer, &allowance))
            return false;
        if (set->owes_advisories && !consumer->stub)
            consumer_advise_action_of(freeing->js, set->last_account,
                                      slice_from(freeing->name, freeing->name_len),
                                      consumer_name(consumer), false);
        consumer_free(consumer);
    }
    if (set->pull_count == 0)
        waits_end(&set->answers, WAIT_READY);
    return set->all.len == 0;
}

static void freeing_end(Chore *chore) {
    Freeing *freeing = (Freeing *)chore;
    const bool tells = freeing->set->end != SET_END_NONE;
    freeing->js->ending_sets -= tells;
    if (tells && freeing->js->api) /* JetStream does not close yet */
        tell_all(freeing->set);
    free_rest(freeing->set);
    mem_free(freeing);
}

void consumer_sets_finish_ending(JetStream *js) {
    chores_abandon(js->home, &chores_owner);
}

/* Nothing else that a consumer waits for needs the stream. */
static void stop_searches(ConsumerSet *set) {
    Map64 searching = set->searching;
    uint64_t address;
    void *consumer;
    set->searching = (Map64){0};
    for (size_t at = 0; map64_next(&searching, &at, &address, &consumer);)
        consumer_stop_search(consumer);
    map64_done(&searching);
}

static void free_in_steps(ConsumerSet *set) {
    const Stream *stream = set->stream;
    const Slice name = stream_name(stream);
    Freeing *freeing = mem_alloc(sizeof *freeing + name.len);
    *freeing =
        (Freeing){.chore = {.owner = &chores_owner, .step = freeing_step, .end = freeing_end},
                  .set = set,
                  .js = stream->js,
                  .name_len = name.len};
    memcpy(freeing->name, name.ptr, name.len);
    stream->js->ending_sets += set->end != SET_END_NONE;
    stop_searches(set);
    task_cancel(&set->sweep);
    set->last_account = stream->account;
    set->stream = NULL;
    chore_begin(set->home, &freeing->chore);
}

void consumer_set_free(ConsumerSet *set) {
    if (set == NULL)
        return;
    unsent_free_all(set);
    hosting_free(set);
    consumer_set_cancel_copy(set);
    consumer_set_archive_rest(set);
    consumer_set_drop_drafts(set, false);
    consumer_set_forget_prepared(set);
    task_cancel(&set->start);
    task_cancel(&set->reconfigure);
    if (is_large(set) || set->end != SET_END_NONE)
        free_in_steps(set);
    else
        free_rest(set);
}

/* The clients of a small set hear it at once, the others as the set is freed. */
static void end_set(ConsumerSet *set, SetEnd end) {
    unsent_end_all(set);
    set->end = end;
    if (!is_large(set))
        tell_all(set);
}

void consumer_set_hand_over(ConsumerSet *set) {
    ASSERT_HOME(set);
    end_set(set, SET_END_LEAD_LOST);
    consumer_set_free(set);
}

void consumer_set_stop(ConsumerSet *set) {
    ASSERT_HOME(set);
    if (set->local)
        consumer_set_stop(set->local);
    map_done(&set->by_name);
    end_set(set, SET_END_DELETED);
    set->owes_advisories = set->is_started && set->all.len > FREES_PER_STEP;
    for (size_t i = set->all.len <= FREES_PER_STEP ? set->all.len : 0; i-- > 0;)
        consumer_advise_action(set->all.at[i], false);
    consumer_set_drop_drafts(set, true);
    set->is_started = false;
}
