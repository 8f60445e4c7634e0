#include "stream/consumer/touch_feed.h"

#include "base/vec.h"
#include "io/clock.h"
#include "proto/headers.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/consumer/push.h"

enum { TOUCHES_PER_TICK = 512 };
#define TICK_NS ((uint64_t)10 * NS_PER_MS)

struct TouchFeed {
    Consumer *consumer;
    uint64_t sent;
    VEC(uint64_t)
    earlier; /* sequences that were touched before its start, and are yet to be sent */
};

TouchFeed *touch_feed_new(Consumer *consumer) {
    const ConsumerConfig *config = consumer_config(consumer);
    uint64_t seq;
    void *due;

    if (!config->direct || !config->sourcing ||
        !slice_starts_with(consumer_name(consumer), LIT("JS_MIRROR_")))
        return NULL;
    const Map64 *dues = stream_given_dues(consumer_stream(consumer));
    TouchFeed *feed = mem_zalloc(sizeof *feed);
    feed->consumer = consumer;
    for (size_t at = 0; map64_next(dues, &at, &seq, &due);)
        if (seq < consumer->next_seq)
            vec_push(&feed->earlier, seq);
    if (feed->earlier.len)
        consumer_arm(consumer, consumer->home->now_ns + TICK_NS);
    return feed;
}

void touch_feed_free(TouchFeed *feed) {
    if (!feed)
        return;
    vec_done(&feed->earlier);
    consumer_retire(feed->consumer, feed);
}

void touch_feed_write_count(const TouchFeed *feed, Buf *headers) {
    if (feed->sent)
        header_append_u64(headers, LIT(HEADER_TOUCHES), feed->sent);
}

static void send_as(TouchFeed *feed, uint64_t seq, Slice status) {
    const Consumer *consumer = feed->consumer;
    Stream *stream = consumer_stream(consumer);
    const Filters filters = consumer_filters(consumer);
    const void *due = map64_get(stream_given_dues(stream), seq);
    Buf lines = {0};
    Slice subject;

    if (!due || stream_subject_of(stream, seq, &subject) != OK || !filters_match(&filters, subject))
        return;
    feed->sent++;
    buf_printf(&lines, HEADER_TOUCH ": %llu %lld %.*s\r\n", (unsigned long long)seq,
               (long long)(intptr_t)due, SLICE_ARG(subject));
    touch_feed_write_count(feed, &lines);
    consumer_send_status(consumer, push_subject(consumer), (Slice){0}, status, buf_slice(&lines));
    buf_done(&lines);
}

void touch_feed_send(TouchFeed *feed, uint64_t seq) {
    if (feed->consumer->owes_reply) /* the mirror does not know this consumer yet */
        vec_push(&feed->earlier, seq);
    else
        send_as(feed, seq, LIT("100 Touched"));
}

uint64_t touch_feed_tick(TouchFeed *feed, uint64_t now_ns) {
    for (unsigned i = 0; i < TOUCHES_PER_TICK && feed->earlier.len && push_may_send(feed->consumer);
         i++)
        send_as(feed, feed->earlier.at[--feed->earlier.len], LIT(STATUS_TOUCHED_EARLIER));
    if (feed->earlier.len)
        return now_ns + TICK_NS;
    vec_done(&feed->earlier);
    return 0;
}

void touch_feeds_on_touch(Stream *stream, uint64_t seq) {
    const ConsumerSet *set = stream->serving;

    for (size_t i = 0; set->direct_count && i < set->all.len; i++) {
        const Consumer *consumer = set->all.at[i];
        if (consumer->push && consumer->push->touches && seq < consumer->next_seq)
            touch_feed_send(consumer->push->touches, seq);
    }
}
