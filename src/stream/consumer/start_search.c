#include "stream/consumer/start_search.h"

/* False: the position needs no search. */
static bool plan(const ConsumerSet *set, const ConsumerConfig *config, uint64_t no_match_below,
                 SearchWanted *wanted) {
    switch (config->deliver_policy) {
    case DELIVER_LAST:
        wanted->what = SEARCH_LAST;
        return true;
    case DELIVER_BY_START_TIME:
        wanted->what = SEARCH_NEXT;
        wanted->from = stream_seq_at_time(set->stream, config->opt_start_time_ns);
        wanted->from = wanted->from > no_match_below ? wanted->from : no_match_below;
        return true;
    case DELIVER_LAST_PER_SUBJECT:
        wanted->what = set->is_started ? SEARCH_LASTS : SEARCH_FIRST_OF_LASTS;
        return set->stream->config->max_msgs_per_subject != 1;
    default:
        return false;
    }
}

Search *start_search_begin(const ConsumerSet *set, const ConsumerConfig *config,
                           uint64_t no_match_below, void (*done)(void *cookie), void *cookie) {
    SearchWanted wanted = {.filters = {config->filters, config->filter_count}};
    return plan(set, config, no_match_below, &wanted)
               ? search_begin(set->stream, &wanted, done, cookie)
               : NULL;
}

static uint64_t first_counted(const Consumer *consumer) {
    uint64_t passed = consumer->delivered.sseq;
    return (passed > consumer->initial_upto ? passed : consumer->initial_upto) + 1;
}

Search *start_search_recount(Consumer *consumer, void (*done)(void *consumer)) {
    SearchWanted wanted = {SEARCH_COUNT, consumer_filters(consumer), first_counted(consumer)};
    if (consumer->is_initial && !consumer->initial &&
        consumer->delivered.sseq < consumer->initial_upto)
        wanted = (SearchWanted){SEARCH_LASTS, wanted.filters, .upto = consumer->initial_upto};
    return search_begin(consumer_stream(consumer), &wanted, done, consumer);
}

/* Other replicas may know the subject of a message that is damaged here. */
uint64_t start_search_no_match_below(Stream *stream, const ConsumerConfig *config) {
    const Filters filters = {config->filters, config->filter_count};
    uint64_t seq;
    if (config->deliver_policy != DELIVER_BY_START_TIME || !filters.count ||
        !stream_is_large(stream) || stream->state.damaged ||
        !stream_next_nearby(stream, &filters, stream_seq_at_time(stream, config->opt_start_time_ns),
                            &seq))
        return 0;
    return seq ? seq : stream->state.last_seq + 1;
}
