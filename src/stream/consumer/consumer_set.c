#include "stream/consumer/consumer_set.h"

#include "base/sort.h"
#include "stream/call/account_hash.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/origin_check.h"
#include "stream/consumer/priority.h"
#include "stream/consumer/push.h"

enum { STARTS_PER_STEP = 512, CONFIGS_PER_STEP = 2048 };

/* Goes down from the last consumer, so one that takes the place of a deleted one is not missed. */
static void reconfigure(Task *task) {
    ConsumerSet *set = CONTAINER_OF(task, ConsumerSet, reconfigure);
    if (set->unconfigured > set->all.len)
        set->unconfigured = set->all.len;
    for (unsigned i = 0; i < CONFIGS_PER_STEP && set->unconfigured; i++)
        consumer_on_stream_config(set->all.at[--set->unconfigured]);
    if (set->unconfigured)
        worker_run_next_turn(set->home, task);
}

void consumer_start_if_due(Consumer *consumer) {
    if (consumer->is_started || consumer->set->unstarted == 0 || consumer->stub)
        return;
    /* It counts the newest message, which the set may be offering at this moment. */
    consumer->offered_seq = consumer_stream(consumer)->state.last_seq;
    consumer_start(consumer, true);
}

/* Goes down as reconfigure does. */
static void start_next(ConsumerSet *set) {
    if (set->unstarted > set->all.len)
        set->unstarted = set->all.len;
    if (set->unstarted == 0)
        return;
    consumer_start_if_due(set->all.at[set->unstarted - 1]);
    set->unstarted--;
}

static void start_some(Task *task) {
    ConsumerSet *set = CONTAINER_OF(task, ConsumerSet, start);
    for (unsigned i = 0; i < STARTS_PER_STEP && set->unstarted; i++)
        start_next(set);
    if (set->unstarted)
        worker_run_next_turn(set->home, task);
}

ConsumerSet *consumer_set_new(Stream *stream) {
    ConsumerSet *set = mem_zalloc(sizeof *set);
    set->home = stream->group.home;
    set->stream = stream;
    list_init(&set->behind);
    list_init(&set->answers);
    list_init(&set->drafts);
    list_init(&set->initial_lists);
    list_init(&set->archivings);
    task_init(&set->sweep, consumer_set_run_sweep);
    task_init(&set->start, start_some);
    task_init(&set->reconfigure, reconfigure);
    return set;
}

void consumer_set_note_time(ConsumerSet *set) {
    set->wall_ns = jetstream_now_ns(set->stream->js);
}

size_t consumer_set_count(const ConsumerSet *set) {
    return set->all.len;
}

uint64_t consumer_set_count_pending_acks(const ConsumerSet *set) {
    uint64_t count = 0;
    for (size_t i = 0; i < set->all.len; i++)
        count += consumer_pending_count(set->all.at[i]);
    return count;
}

size_t consumer_set_visible_count(const ConsumerSet *set) {
    return set->all.len - set->direct_count;
}

Consumer *consumer_set_find(const ConsumerSet *set, Slice name) {
    Consumer *consumer = map_get(&set->by_name, name);
    if (__builtin_expect(set->unstarted > 0, 0) && consumer)
        consumer_start_if_due(consumer);
    return consumer;
}

static int compare_names(const void *a, const void *b) {
    return slice_compare(consumer_name(*(Consumer *const *)a),
                         consumer_name(*(Consumer *const *)b));
}

void consumer_sort(Consumer **consumers, size_t n) {
    sort_array(consumers, n, compare_names);
}

void consumer_set_note_shown(ConsumerSet *set, Consumer *consumer) {
    consumer_archive_never(consumer);
    if (set->is_ordered)
        name_order_add(&set->order, consumer);
}

void consumer_set_note_hidden(ConsumerSet *set, const Consumer *consumer) {
    if (set->is_ordered)
        name_order_remove(&set->order, consumer);
}

static Slice name_of(const void *consumer) {
    return consumer_name(consumer);
}

static void make_order(ConsumerSet *set) {
    name_order_init(&set->order, name_of);
    set->is_ordered = true;
    for (size_t i = 0; i < set->all.len; i++)
        if (!consumer_config(set->all.at[i])->direct)
            name_order_add(&set->order, set->all.at[i]);
}

void consumer_set_order_if_large(ConsumerSet *set) {
    enum { UNORDERED_MAX = 1024 };
    if (!set->is_ordered && set->all.len > UNORDERED_MAX)
        make_order(set);
}

size_t consumer_set_index_after(ConsumerSet *set, Slice name) {
    if (!set->is_ordered)
        make_order(set);
    return name_order_index_after(&set->order, name);
}

size_t consumer_set_page(ConsumerSet *set, size_t from, size_t max, Consumer ***out_consumers) {
    size_t count = consumer_set_visible_count(set);
    if (!set->is_ordered)
        make_order(set);
    ASSERT(set->order.len == count);
    from = from < count ? from : count;
    max = max < count - from ? max : count - from;
    *out_consumers = arena_alloc(set->home->turn, (max + 1) * sizeof(Consumer *));
    return name_order_page(&set->order, from, max, (void **)*out_consumers);
}

size_t consumer_set_direct(const ConsumerSet *set, Consumer ***out_consumers) {
    size_t count = set->all.len - consumer_set_visible_count(set), found = 0;
    *out_consumers = arena_alloc(set->home->turn, (count + 1) * sizeof(Consumer *));
    for (size_t i = 0; i < set->all.len && found < count; i++)
        if (consumer_config(set->all.at[i])->direct)
            (*out_consumers)[found++] = set->all.at[i];
    return found;
}

void consumer_set_on_account(ConsumerSet *set) {
    const JetStreamOptions *options = set->stream->js->options;
    Buf start = {0};
    if (!options->has_long_acks)
        return;
    buf_append_lit(&start, "$JS.ACK.");
    account_prefix_write(&start, options->domain, account_name(set->stream->account));
    for (size_t i = 0; i < set->all.len; i++) /* the hashes of all accounts are of one length */
        memcpy(set->all.at[i]->text, start.ptr, start.len);
    buf_done(&start);
}

void consumer_set_start(ConsumerSet *set) {
    ASSERT_HOME(set);
    set->is_started = true;
    set->seen_seq = set->stream->state.last_seq;
    consumer_set_note_time(set);
    if (set->all.len > STARTS_PER_STEP && !consumer_set_decides(set)) {
        set->unstarted = set->all.len;
        worker_run_next_turn(set->home, &set->start);
        return;
    }
    for (size_t i = 0; i < set->all.len; i++)
        consumer_start(set->all.at[i], true);
}

void consumer_set_serve(ConsumerSet *set, bool is_served) {
    ASSERT_HOME(set);
    while (set->unstarted)
        start_next(set);
    if (is_served)
        set->unended = 0;
    else
        consumer_set_end_pulls_in_steps(set);
    for (size_t i = 0; i < set->all.len; i++) {
        Consumer *consumer = set->all.at[i];
        if (consumer->push) /* one that was created or moved meanwhile has started */
            push_stop(consumer);
        if (consumer->push && is_served && consumer->is_started)
            push_start(consumer);
        if (!is_served)
            continue;
        consumer_note_work(consumer, consumer->home->now_ns); /* its threshold begins again */
        consumer_restart_progress(consumer);
        consumer_pump_soon(consumer);
    }
}

void consumer_set_on_config(ConsumerSet *set) {
    ASSERT_HOME(set);
    if (set->local)
        consumer_set_on_config(set->local);
    set->unconfigured = set->all.len;
    reconfigure(&set->reconfigure);
}

void consumer_set_unpin(ConsumerSet *set, Slice name, Slice group, ApiCall *call) {
    ASSERT_HOME(set);
    Consumer *consumer = consumer_set_find(set, name);
    Buf out = {0};
    if (consumer == NULL) {
        api_reply_error(call, api_error(JSConsumerNotFoundErr));
    } else if (!priority_unpin(consumer, group)) {
        api_reply_error(call, api_error(JSConsumerInvalidPriorityGroupErr));
    } else {
        api_begin(call, &out);
        api_finish(call, &out);
    }
}

/* 0: *out_why says why not. */
static uint64_t reset_target(const Consumer *consumer, uint64_t seq, Slice *out_why) {
    const ConsumerConfig *config = consumer_config(consumer);
    SeqPair floor = consumer_tracks_acks(consumer) ? consumer->floor : consumer->delivered;
    if (seq == 0)
        return floor.sseq + 1;
    uint64_t least = 1;
    switch (config->deliver_policy) {
    case DELIVER_ALL:
        break;
    case DELIVER_BY_START_SEQUENCE:
        least = config->opt_start_seq;
        *out_why = LIT("below start seq");
        break;
    case DELIVER_BY_START_TIME:
        least = stream_seq_at_time(consumer_stream(consumer), config->opt_start_time_ns);
        *out_why = LIT("below start time");
        break;
    case DELIVER_LAST:
    case DELIVER_NEW:
    case DELIVER_LAST_PER_SUBJECT:
        *out_why = LIT("not allowed");
        return 0;
    }
    return seq < least ? 0 : seq;
}

/* Whether the stream lets go of what a reset to seq skips. In a work queue only a mirror or source
 * may do that: it resets its consumer behind what it has stored, and never acknowledges the rest. A
 * position beyond the end is one in another stream, such as an origin that was made anew. */
static bool reset_consumes(const Consumer *consumer, uint64_t seq) {
    const Stream *stream = consumer_stream(consumer);
    Retention retention = stream->config->retention;
    return seq - 1 <= stream->state.last_seq &&
           jetstream_has_level(stream->js, RESET_CONSUMES_LEVEL) &&
           (retention == RETENTION_INTEREST ||
            (retention == RETENTION_WORKQUEUE && consumer->ack_policy == ACK_FLOW_CONTROL));
}

void consumer_set_reset(ConsumerSet *set, Slice name, uint64_t seq, bool is_forced, ApiCall *call) {
    ASSERT_HOME(set);
    Consumer *consumer = consumer_set_find(set, name);
    Slice why = {0};
    if (consumer == NULL) {
        api_drop(call);
        return;
    }
    if (!origin_check_admits(set->stream, call))
        return;
    uint64_t target = is_forced && seq ? seq : reset_target(consumer, seq, &why);
    if (target == 0) {
        api_reply_error(call, api_error_with(set->home->turn, JSConsumerInvalidResetErr, why));
        return;
    }
    consumer_propose_reset(consumer, target, !is_forced && reset_consumes(consumer, target), call);
}
