#include "stream/consumer/consumer.h"

#include "stream/consumer/consumer_memory.h"
#include "stream/consumer/initial_list.h"

#include "io/clock.h"
#include "journal/raft/replica.h"
#include "proto/subject.h"
#include "stream/consumer/hosting_private.h"
#include "stream/consumer/listing.h"
#include "stream/consumer/pacing.h"
#include "stream/consumer/priority.h"
#include "stream/consumer/pull.h"
#include "stream/consumer/push.h"
#include "stream/consumer/start_search.h"
#include "stream/consumer/unsent.h"

Slice consumer_name(const Consumer *consumer) {
    return slice_from(consumer->text + consumer->name_at, consumer->name_len);
}

bool consumer_takes_acks(const Consumer *consumer) {
    return consumer->ack_policy == ACK_EXPLICIT || consumer->ack_policy == ACK_ALL;
}

/* Zeroed but for its text. */
static Consumer *new_with_text(const Stream *stream, Slice name) {
    const JetStreamOptions *options = stream->js->options;
    Buf text = {0};
    buf_append_lit(&text, "$JS.ACK.");
    if (options->has_long_acks)
        account_prefix_write(&text, options->domain, account_name(stream->account));
    buf_append(&text, stream_name(stream));
    buf_append_char(&text, '.');
    size_t name_at = text.len;
    buf_append(&text, name);
    buf_append_char(&text, '.');
    Consumer *consumer = mem_zalloc(sizeof *consumer + text.len);
    memcpy(consumer->text, text.ptr, text.len);
    consumer->name_at = (uint16_t)name_at;
    consumer->name_len = (uint16_t)name.len;
    buf_done(&text);
    return consumer;
}

static void index_filters(Consumer *consumer) {
    FilterIndex *index = &consumer->set->index;
    const ConsumerFilters *filters = consumer->filters;
    if (filters == NULL || filters->count == 1) {
        Slice filter = filters ? filters->patterns[0] : (Slice){0};
        filter_index_add(index, filter, consumer, &consumer->link);
        return;
    }
    consumer->links =
        filter_index_add_list(index, filters->patterns, filters->count, filters->lookup, consumer);
}

static void unindex_filters(Consumer *consumer) {
    filter_index_remove(&consumer->set->index, &consumer->link);
    filter_index_remove_list(&consumer->set->index, consumer->links);
    consumer->links = NULL;
}

static void initial_free(Consumer *consumer) {
    if (consumer->initial)
        mem_free(consumer->initial->seqs);
    mem_free(consumer->initial);
    consumer->initial = NULL;
}

/* Damaged messages stay in the list, as a repair may bring them back. */
static size_t count_undamaged(const Stream *stream, const Initial *initial) {
    size_t count = initial->len - initial->at;
    for (size_t i = initial->at; stream->state.damaged && i < initial->len; i++)
        count -= stream_is_damaged(stream, initial->seqs[i]);
    return count;
}

/* The last message of each subject up to initial_upto, those not delivered yet. */
static void initial_build(Consumer *consumer) {
    initial_free(consumer);
    Initial *initial = mem_zalloc(sizeof *initial);
    Filters filters = consumer_filters(consumer);
    initial->len = stream_last_per_subject(consumer_stream(consumer), &filters,
                                           consumer->initial_upto, &initial->seqs);
    while (initial->at < initial->len && initial->seqs[initial->at] <= consumer->delivered.sseq)
        initial->at++;
    consumer->initial = initial;
}

/* With one message per subject at most, the last of each subject are all there are. */
static uint64_t start_at_last_per_subject(Consumer *consumer, InitialList *list) {
    Stream *stream = consumer_stream(consumer);
    if (stream->config->max_msgs_per_subject == 1 && !list)
        return stream->state.first_seq;
    if (!consumer->set->is_started) { /* it lists them when it starts */
        Filters filters = consumer_filters(consumer);
        uint64_t first = stream_first_of_lasts(stream, &filters);
        consumer->initial_upto = stream->state.last_seq;
        consumer->is_initial = first != 0;
        return first ? first : consumer->initial_upto + 1;
    }
    if (list) {
        consumer->initial = initial_list_take(list, &consumer->initial_upto);
    } else {
        consumer->initial_upto = stream->state.last_seq;
        initial_build(consumer);
    }
    Initial *initial = consumer->initial;
    uint64_t start = initial->len ? initial->seqs[0] : consumer->initial_upto + 1;
    consumer->is_initial = initial->len > 0;
    if (!consumer->is_initial)
        initial_free(consumer);
    return start;
}

static uint64_t first_match(Stream *stream, const Filters *filters, uint64_t from,
                            uint64_t no_match_below) {
    uint64_t seq = filters->count
                       ? stream_next(stream, filters, from > no_match_below ? from : no_match_below)
                       : 0;
    return seq ? seq : from;
}

static uint64_t start_sequence(Consumer *consumer, const ConsumerCreation *creation) {
    Stream *stream = consumer_stream(consumer);
    const ConsumerConfig *config = consumer_config(consumer);
    Filters filters = consumer_filters(consumer);
    switch (config->deliver_policy) {
    case DELIVER_LAST:
        return stream_last(stream, &filters, 0);
    case DELIVER_NEW:
        return stream->state.last_seq + 1;
    case DELIVER_BY_START_SEQUENCE:
        return config->opt_start_seq;
    case DELIVER_BY_START_TIME:
        return first_match(stream, &filters, stream_seq_at_time(stream, config->opt_start_time_ns),
                           creation->no_match_below);
    case DELIVER_LAST_PER_SUBJECT:
        return start_at_last_per_subject(consumer, creation->initial);
    case DELIVER_ALL:
        break;
    }
    return stream->state.first_seq;
}

static void seek_to_start(Consumer *consumer, const ConsumerCreation *creation) {
    uint64_t start = start_sequence(consumer, creation);
    if (start < consumer_stream(consumer)->state.first_seq)
        start = consumer_stream(consumer)->state.first_seq;
    if (start == 0)
        start = 1;
    consumer->delivered = consumer->floor = (SeqPair){0, start - 1};
    consumer->next_seq = start;
}

/* What hangs on the config and is made anew when it changes. */
static void make_parts(Consumer *consumer, const ConsumerConfig *config) {
    consumer->ack_policy = (uint8_t)config->ack_policy;
    consumer->is_durable = config->durable_name.len > 0;
    consumer->has_given_name = config->name.len > 0;
    if (config->deliver_subject.len && consumer->push == NULL)
        push_new(consumer, config->deliver_subject, config->deliver_group);
    else if (config->deliver_subject.len == 0 && consumer->pull == NULL)
        pull_new(consumer);
    pacing_refresh(consumer);
    priority_refresh(consumer);
}

/* Takes options. */
static Consumer *new_outside_set(ConsumerSet *set, const ConsumerConfig *config,
                                 ConsumerOptions *options, const ConsumerCreation *creation) {
    Consumer *consumer = new_with_text(set->stream, creation->name);
    consumer->home = set->home;
    consumer->set = set;
    consumer->created_ns = creation->created_ns;
    consumer->is_logged = creation->is_logged;
    link_init(&consumer->behind);
    link_init(&consumer->fetch.link);
    consumer->fetch.done = consumer_on_fetched;
    timer_init(&consumer->timer, consumer_on_timer);
    consumer->options = options;
    consumer->filters = consumer_filters_new(config);
    make_parts(consumer, config);
    consumer_memory_promise(consumer);
    return consumer;
}

/* delta: 1 when a consumer with that config comes, -1 when it goes. */
static void count_kind(ConsumerSet *set, const ConsumerConfig *config, int delta) {
    if (config->direct)
        set->direct_count += (uint32_t)delta;
    else if (config->sourcing)
        set->sourcing_count += (uint32_t)delta;
}

static void enter_set(Consumer *consumer) {
    ConsumerSet *set = consumer->set;
    const ConsumerConfig *config = consumer_config(consumer);
    if (!consumer->stub)
        index_filters(consumer);
    consumer->set_at = (uint32_t)set->all.len;
    consumer->saved_in = set->save_round; /* what is being saved knows nothing of it */
    vec_push(&set->all, consumer);
    map_put(&set->by_name, consumer_name(consumer), consumer);
    count_kind(set, config, 1);
    if (!config->direct)
        consumer_set_note_shown(set, consumer);
    consumer_set_order_if_large(set);
    if (consumer->ack_policy == ACK_NONE &&
        (consumer->is_logged || set->stream->config->retention != RETENTION_LIMITS))
        consumer_need_delta(consumer);
}

Consumer *consumer_new(ConsumerSet *set, const ConsumerConfig *config,
                       const ConsumerCreation *creation) {
    ConsumerOptions *options = consumer_options_take(&set->options, config);
    Consumer *consumer = new_outside_set(set, config, options, creation);
    seek_to_start(consumer, creation);
    enter_set(consumer);
    return consumer;
}

Consumer *consumer_new_copy(ConsumerSet *set, const Consumer *original) {
    const ConsumerConfig config = consumer_whole_config(original);
    const ConsumerCreation creation = {consumer_name(original), true, original->created_ns, NULL};
    ConsumerOptions *options = consumer_options_ref(original->options);
    Consumer *consumer = new_outside_set(set, &config, options, &creation);
    consumer->delivered_at_ns = original->delivered_at_ns;
    consumer->acked_at_ns = original->acked_at_ns;
    enter_set(consumer);
    return consumer;
}

Consumer *consumer_new_stub(ConsumerSet *set, const ConsumerConfig *config, Slice name,
                            int64_t created_ns, const Stub *stub) {
    ConsumerOptions *options = consumer_options_take(&set->options, config);
    Consumer *consumer =
        new_outside_set(set, config, options, &(ConsumerCreation){name, false, created_ns, NULL});
    consumer->stub = mem_alloc(sizeof *stub);
    *consumer->stub = *stub;
    enter_set(consumer);
    return consumer;
}

void consumer_leave_stub(Consumer *consumer) {
    mem_free(consumer->stub);
    consumer->stub = NULL;
    index_filters(consumer);
}

void consumer_skip_to(Consumer *consumer, uint64_t seq) {
    if (seq <= consumer->delivered.sseq + 1)
        return;
    initial_free(consumer);
    consumer->delivered.sseq = consumer->floor.sseq = seq - 1;
}

static void leave_set(Consumer *consumer) {
    ConsumerSet *set = consumer->set;
    consumer_will_change(consumer);
    consumer_will_change(set->all.at[set->all.len - 1]); /* it may move to where all are saved */
    unindex_filters(consumer);
    map_remove(&set->by_name, consumer_name(consumer));
    set->all.at[consumer->set_at] = set->all.at[set->all.len - 1];
    set->all.at[consumer->set_at]->set_at = consumer->set_at;
    set->all.len--;
    count_kind(set, consumer_config(consumer), -1);
    if (!consumer_config(consumer)->direct)
        consumer_set_note_hidden(set, consumer);
    consumer_leave_lagging(consumer);
}

void consumer_keep_search(Consumer *consumer, Search *search) {
    ASSERT(consumer->search == NULL);
    consumer->search = search;
    if (search)
        (void)map64_put(&consumer->set->searching, (uintptr_t)consumer, consumer);
}

void consumer_stop_search(Consumer *consumer) {
    if (consumer->search == NULL)
        return;
    search_free(consumer->search);
    consumer->search = NULL;
    (void)map64_remove(&consumer->set->searching, (uintptr_t)consumer);
}

static void stop_waiting(Consumer *consumer) {
    consumer_stop_search(consumer);
    timer_cancel(consumer->home, &consumer->timer);
    if (consumer->pump_task.run)
        task_cancel(&consumer->pump_task);
    if (consumer->is_fetching)
        wait_cancel(&consumer->fetch);
    consumer->is_fetching = false;
}

void consumer_forget_acks(Consumer *consumer) {
    if (consumer->acks == NULL)
        return;
    pending_done(&consumer->acks->pending);
    seq_queue_done(&consumer->acks->queue);
    max_delivered_done(&consumer->acks->max_delivered);
    *consumer->acks = (Acks){0};
}

void consumer_free(Consumer *consumer) {
    if (consumer == NULL)
        return;
    if (!consumer->is_gone)
        leave_set(consumer);
    unsent_free(consumer);
    stop_waiting(consumer);
    consumer_delta_free(consumer);
    push_free(consumer);
    pull_free(consumer);
    pacing_free(consumer);
    priority_free(consumer);
    listing_end(consumer);
    initial_free(consumer);
    consumer_forget_acks(consumer);
    mem_free(consumer->acks);
    consumer_memory_release(consumer);
    consumer_options_release(consumer->options);
    consumer_filters_free(consumer->filters);
    mem_free(consumer->stub);
    mem_free(consumer);
}

static void withdraw(Consumer *consumer) {
    ConsumerSet *set = consumer->set;
    leave_set(consumer);
    consumer->is_gone = true;
    unsent_free(consumer);
    stop_waiting(consumer);
    if (consumer->push)
        push_stop(consumer);
    consumer_delta_free(consumer);
    vec_push(&set->gone, consumer);
    worker_run_next_turn(set->home, &set->sweep);
}

void consumer_remove(Consumer *consumer) {
    ConsumerSet *set = consumer->set;
    ASSERT(!consumer->is_gone);
    unsent_end(consumer);
    if (consumer_pulls_at_most(consumer) <= PULLS_ENDED_AT_ONCE && !worker_is_spent(set->home))
        pull_end_all(consumer, PULL_END_DELETED);
    if (consumer->push && consumer_config(consumer)->sourcing)
        push_show_gap(consumer);
    consumer_advise_action(consumer, false);
    hosting_on_remove(consumer);
    withdraw(consumer);
}

void consumer_discard(Consumer *consumer) {
    withdraw(consumer);
    pull_end_all(consumer, PULL_END_LEAD_LOST);
}

Acks *consumer_need_acks(Consumer *consumer) {
    if (consumer->acks == NULL)
        consumer->acks = mem_zalloc(sizeof *consumer->acks);
    return consumer->acks;
}

void consumer_retire(Consumer *consumer, void *memory) {
    if (!consumer->is_pumping) {
        mem_free(memory);
        return;
    }
    vec_push(&consumer->set->retired, memory);
    worker_run_next_turn(consumer->home, &consumer->set->sweep);
}

void consumer_note_lagging(Consumer *consumer) {
    if (consumer->is_gone || link_is_listed(&consumer->behind) || consumer_is_caught_up(consumer))
        return;
    list_push_back(&consumer->set->behind, &consumer->behind);
    consumer->set->lagging_count++;
}

static void note_pending_outside_filters(Consumer *consumer, bool has_pending_outside_filters) {
    if (consumer->has_pending_outside_filters == has_pending_outside_filters)
        return;
    consumer->has_pending_outside_filters = has_pending_outside_filters;
    if (has_pending_outside_filters)
        consumer->set->outside_filters_count++;
    else
        consumer->set->outside_filters_count--;
}

void consumer_doubt_filters(Consumer *consumer) {
    note_pending_outside_filters(
        consumer, consumer->initial != NULL || consumer_pending_count(consumer) > 0 ||
                      (consumer->acks && consumer->acks->max_delivered.len > 0));
}

void consumer_leave_lagging(Consumer *consumer) {
    note_pending_outside_filters(consumer, false);
    if (!link_is_listed(&consumer->behind))
        return;
    list_remove(&consumer->behind);
    consumer->set->lagging_count--;
}

void consumer_move(Consumer *consumer, ConsumerSet *to) {
    ConsumerSet *from = consumer->set;
    const bool has_pending_outside_filters = consumer->has_pending_outside_filters;
    const size_t pulls = consumer_pulls_at_most(consumer);
    leave_set(consumer);
    consumer->set = to;
    from->pull_count -= pulls;
    to->pull_count += pulls;
    if (consumer->search) {
        (void)map64_remove(&from->searching, (uintptr_t)consumer);
        (void)map64_put(&to->searching, (uintptr_t)consumer, consumer);
    }
    enter_set(consumer);
    note_pending_outside_filters(consumer, has_pending_outside_filters);
    if (!consumer->stub)
        consumer_note_lagging(consumer);
}

uint64_t consumer_first_needed(const Consumer *consumer) {
    uint64_t seq = consumer->delivered.sseq + 1;
    if (!consumer_tracks_acks(consumer))
        return consumer->delta ? consumer->delta->consumed_sseq + 1 : seq;
    if (consumer->acks == NULL)
        return seq;
    const PendingEntry *entry = pending_above(&consumer->acks->pending, 0);
    if (entry && entry->sseq < seq)
        seq = entry->sseq;
    const MaxDelivered *given_up = max_delivered_above(&consumer->acks->max_delivered, 0);
    return given_up && given_up->sseq < seq ? given_up->sseq : seq;
}

/* From what lay in the stream at the start of a last_per_subject consumer, only the last per
 * subject is ever sent, as the filters were then: new ones are for what came after. (After a
 * restart, when the old ones are forgotten, new ones choose among what was not delivered.) */
void consumer_recount(Consumer *consumer) {
    Stream *stream = consumer_stream(consumer);
    Filters filters = consumer_filters(consumer);
    if (consumer->is_initial && consumer->delivered.sseq < consumer->initial_upto) {
        if (consumer->initial == NULL)
            initial_build(consumer);
        consumer->next_seq = consumer->initial_upto + 1;
        consumer->num_pending = count_undamaged(stream, consumer->initial);
    } else {
        initial_free(consumer);
        consumer->is_initial = false;
        consumer->next_seq = consumer->delivered.sseq + 1;
        if (consumer->next_seq <= consumer->initial_upto)
            consumer->next_seq = consumer->initial_upto + 1;
        consumer->num_pending = 0;
    }
    if (consumer->set->seen_seq < stream->state.last_seq)
        consumer->set->seen_seq = stream->state.last_seq;
    if (consumer->next_seq <= stream->state.last_seq)
        consumer->num_pending += stream_count(stream, &filters, consumer->next_seq);
    if (consumer->is_counting)
        consumer_stop_search(consumer);
    consumer->is_counting = false;
    consumer_note_lagging(consumer);
}

void consumer_settle_pending(Consumer *consumer) {
    Acks *acks = consumer->acks;
    if (acks == NULL)
        return;
    Stream *stream = consumer_stream(consumer);
    Filters filters = consumer_filters(consumer);
    Slice subject;
    bool has_pending_outside_filters = false;
    uint64_t now_ns = clock_mono_ns(); /* home has that of before the recovery */
    int64_t wall_ns = stream_delay_clock(stream);
    for (PendingEntry *entry = pending_above(&acks->pending, 0); entry;) {
        uint64_t sseq = entry->sseq;
        bool is_there = stream_subject_of(stream, sseq, &subject) == OK;
        has_pending_outside_filters |= is_there && !filters_match(&filters, subject);
        if (!is_there)
            consumer_drop_removed(consumer, sseq);
        else if (consumer->is_started)
            consumer_wake_entry(consumer, entry, now_ns, wall_ns);
        entry = pending_above(&acks->pending, sseq);
    }
    for (MaxDelivered *entry = max_delivered_above(&acks->max_delivered, 0); entry;) {
        uint64_t sseq = entry->sseq;
        if (stream_subject_of(stream, sseq, &subject) == ERR_NOT_FOUND)
            max_delivered_remove(&acks->max_delivered, entry);
        else
            has_pending_outside_filters |= !filters_match(&filters, subject);
        entry = max_delivered_above(&acks->max_delivered, sseq);
    }
    note_pending_outside_filters(consumer, has_pending_outside_filters);
    consumer_arm(consumer, pending_due(&acks->pending));
}

static void on_counted(void *consumer) {
    consumer_recount(consumer);
    consumer_pump_soon(consumer);
}

/* Until the count is known, no pull hears that there is nothing, and removals cannot use it up. */
static void recount_in_steps(Consumer *consumer) {
    listing_end(consumer);
    consumer_stop_search(consumer);
    consumer_restart_progress(consumer);
    consumer->is_counting = true;
    consumer->num_pending = UINT32_MAX;
    consumer_keep_search(consumer, start_search_recount(consumer, on_counted));
    if (search_is_done(consumer->search))
        consumer_recount(consumer);
    else
        consumer_note_lagging(consumer);
}

void consumer_start(Consumer *consumer, bool may_search) {
    consumer->is_started = true;
    consumer->may_lack_deliveries = false;
    consumer_settle_pending(consumer);
    consumer_restart_progress(consumer);
    if (may_search)
        recount_in_steps(consumer);
    else
        consumer_recount(consumer);
    pacing_refresh(consumer);
    consumer_refresh_pause(consumer);
    if (consumer->push)
        push_start(consumer);
    else
        consumer_set_active(consumer, false);
    consumer_pump_soon(consumer);
}

void consumer_change(Consumer *consumer, const ConsumerConfig *config) {
    ConsumerSet *set = consumer->set;
    ConsumerOptions *old = consumer->options;
    bool has_new_filters = !consumer_filters_equal(consumer->filters, config);
    bool was_active = consumer->push && push_is_active(consumer);
    bool has_moved =
        consumer->push && !slice_equal(push_subject(consumer), config->deliver_subject);
    /* Its receiver may have yet to answer a request of flow control. A mirror or source begins
     * anew. */
    bool keeps_push = consumer->push && !has_moved && !config->sourcing &&
                      slice_equal(consumer->push->watch.queue, config->deliver_group);
    count_kind(set, &old->config, -1);
    count_kind(set, config, 1);
    if (config->direct && !old->config.direct)
        consumer_set_note_hidden(set, consumer);
    else if (!config->direct && old->config.direct)
        consumer_set_note_shown(set, consumer);
    if (!keeps_push)
        push_free(consumer);
    ConsumerFilters *old_filters = NULL;
    Filters before = consumer_filters(consumer);
    if (has_new_filters) {
        consumer_stop_search(consumer);
        unindex_filters(consumer);
        old_filters = consumer->filters;
        consumer->filters = consumer_filters_new(config);
        consumer_doubt_filters(consumer);
    }
    if (consumer->filters)
        consumer->filters->are_plural = config->filters_are_plural;
    consumer->options = consumer_options_take(&set->options, config);
    make_parts(consumer, config);
    if (has_new_filters)
        index_filters(consumer);
    consumer_redate(consumer, &old->config, has_moved);
    consumer_options_release(old);
    if (consumer->is_started && has_new_filters)
        recount_in_steps(consumer);
    if (has_new_filters && consumer_set_decides(set))
        stream_on_consumer_gone(set->stream, &before, consumer_first_needed(consumer));
    consumer_filters_free(old_filters);
    if (!consumer->is_started)
        return;
    consumer_refresh_pause(consumer);
    if (consumer->push && !keeps_push)
        push_start(consumer);
    if (was_active != (consumer->push && push_is_active(consumer)) || consumer->inactive_ns)
        consumer_set_active(consumer, consumer->push && push_is_active(consumer));
    consumer_pump_soon(consumer);
}

void consumer_pass_all(Consumer *consumer, uint64_t last_seq) {
    consumer_will_change(consumer);
    if (consumer->is_started && consumer_pending_count(consumer) > 0)
        consumer->acked_at_ns = consumer->set->wall_ns;
    consumer_forget_acks(consumer);
    listing_end(consumer);
    initial_free(consumer);
    consumer->is_initial = false;
    if (consumer->delivered.sseq < last_seq)
        consumer->delivered.sseq = last_seq;
    consumer->floor = consumer->delivered;
    if (consumer->next_seq <= consumer->delivered.sseq)
        consumer->next_seq = consumer->delivered.sseq + 1;
    consumer->num_pending = 0;
    if (consumer->is_started && pull_has_no_wait(consumer))
        consumer_pump_soon(consumer);
}

/* The first sequence that may still be of interest after a purge; 0 when the purge does not concern
 * the consumer. */
static uint64_t first_after_purge(const Consumer *consumer, Slice filter, uint64_t first_kept) {
    Stream *stream = consumer_stream(consumer);
    Filters wanted = consumer_filters(consumer);
    bool is_whole = filter.len == 0 || slice_equal(filter, LIT(">"));
    bool is_subset = wanted.count > 0, is_concerned = is_whole || wanted.count == 0;
    for (size_t i = 0; i < wanted.count && !is_whole; i++) {
        is_subset &= subject_is_subset(wanted.patterns[i], filter);
        is_concerned |= subject_overlaps(wanted.patterns[i], filter);
    }
    if (!is_concerned)
        return 0;
    if (is_whole || !is_subset)
        return stream->state.first_seq;
    return first_kept ? first_kept : stream->state.last_seq + 1;
}

void consumer_pass_purged(Consumer *consumer, Slice filter, uint64_t first_kept) {
    uint64_t first = first_after_purge(consumer, filter, first_kept);
    if (first && consumer->listing)
        first = listing_first(consumer, first);
    if (first <= consumer->delivered.sseq + 1)
        return;
    consumer_will_change(consumer);
    consumer->delivered.sseq = first - 1;
    if (consumer->next_seq < first)
        consumer->next_seq = first;
    if (consumer_pending_count(consumer) == 0)
        consumer->floor = consumer->delivered;
}

void consumer_on_stream_config(Consumer *consumer) {
    pacing_refresh(consumer);
    if (consumer->is_started)
        consumer_pump_soon(consumer);
}

static void reset(Consumer *consumer, uint64_t seq, DeliverPolicy policy) {
    unsent_take_back(consumer);
    consumer_will_change(consumer);
    consumer_forget_acks(consumer);
    consumer_lower_marks(consumer);
    consumer->delivered = consumer->floor = (SeqPair){0, seq - 1};
    consumer->delivered_at_ns = consumer->acked_at_ns = 0;
    consumer->next_seq = seq;
    if (consumer->delta)
        consumer->delta->consumed_sseq = seq - 1;
    initial_free(consumer);
    consumer->is_initial = policy == DELIVER_LAST_PER_SUBJECT &&
                           consumer_stream(consumer)->config->max_msgs_per_subject != 1;
    consumer->initial_upto = consumer->is_initial ? consumer_stream(consumer)->state.last_seq : 0;
    if (!consumer->is_started)
        return;
    recount_in_steps(consumer);
    consumer_pump_soon(consumer);
}

void consumer_reset(Consumer *consumer, uint64_t seq) {
    reset(consumer, seq, consumer_config(consumer)->deliver_policy);
}

void consumer_reset_to_lasts(Consumer *consumer) {
    reset(consumer, 1, DELIVER_LAST_PER_SUBJECT);
}

ConsumerConfig consumer_whole_config(const Consumer *consumer) {
    ConsumerConfig config = *consumer_config(consumer);
    if (consumer->filters) {
        config.filters = consumer->filters->patterns;
        config.filter_count = consumer->filters->count;
        config.filters_are_plural = consumer->filters->are_plural;
    }
    if (consumer->is_durable)
        config.durable_name = consumer_name(consumer);
    if (consumer->has_given_name)
        config.name = consumer_name(consumer);
    if (consumer->push)
        config.deliver_subject = push_subject(consumer);
    return config;
}
