#include "jetstream/consumer/start_search.h"

/* A set that has started counts what is pending. Any other needs only the place to begin at.
 * False: it asks the stream nothing. */
static bool plan_new(const ConsumerSet *set, const ConsumerConfig *config, SearchWanted *wanted) {
    switch (config->deliver_policy) {
    case DELIVER_NEW:
        return false;
    case DELIVER_LAST:
        wanted->what = SEARCH_LAST;
        return true;
    case DELIVER_BY_START_TIME:
        wanted->what = set->is_started ? SEARCH_COUNT : SEARCH_NEXT;
        wanted->from = stream_seq_at_time(set->stream, config->opt_start_time_ns);
        return true;
    case DELIVER_LAST_PER_SUBJECT:
        if (set->stream->config->max_msgs_per_subject == 1)
            break;
        wanted->what = set->is_started ? SEARCH_LASTS : SEARCH_FIRST_OF_LASTS;
        return true;
    case DELIVER_BY_START_SEQUENCE:
        wanted->from = config->opt_start_seq;
        break;
    case DELIVER_ALL:
        break;
    }
    return set->is_started;
}

static uint64_t first_counted(const Consumer *consumer) {
    uint64_t passed = consumer->delivered.sseq;
    return (passed > consumer->initial_upto ? passed : consumer->initial_upto) + 1;
}

static bool plan_change(const Consumer *consumer, const ConsumerConfig *config,
                        SearchWanted *wanted) {
    wanted->from = first_counted(consumer);
    return consumer->is_started && !consumer_filters_equal(consumer->filters, config);
}

Search *start_search_begin(const ConsumerSet *set, const Consumer *existing,
                           const ConsumerConfig *config, void (*done)(void *cookie), void *cookie) {
    SearchWanted wanted = {SEARCH_COUNT, {config->filters, config->filter_count}};
    bool asks = existing ? plan_change(existing, config, &wanted) : plan_new(set, config, &wanted);
    return asks ? search_begin(set->stream, &wanted, done, cookie) : NULL;
}

Search *start_search_recount(Consumer *consumer, void (*done)(void *consumer)) {
    SearchWanted wanted = {SEARCH_COUNT, consumer_filters(consumer), first_counted(consumer)};
    if (consumer->is_initial && consumer->delivered.sseq < consumer->initial_upto)
        wanted = (SearchWanted){SEARCH_LASTS, wanted.filters, .upto = consumer->initial_upto};
    return search_begin(consumer_stream(consumer), &wanted, done, consumer);
}

Search *start_search_reset(const Consumer *consumer, uint64_t seq) {
    Stream *stream = consumer_stream(consumer);
    SearchWanted wanted = {SEARCH_COUNT, consumer_filters(consumer), seq};
    if (consumer_config(consumer)->deliver_policy == DELIVER_LAST_PER_SUBJECT &&
        stream->config->max_msgs_per_subject != 1)
        wanted = (SearchWanted){SEARCH_LASTS, wanted.filters};
    return search_begin(stream, &wanted, NULL, NULL);
}
