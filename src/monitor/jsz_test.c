/* /jsz, /metrics and /streamz list many consumers and streams in steps, whatever changes between
 * the steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "monitor/metrics.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "stream/consumer/consumer_set.h"
#include "stream/write/stream_state_info.h"

enum { CONSUMERS = 4000, MOST_PER_TURN = 300, MOST_BYTES_PER_TURN = 700 * 1024 };

static const MonitorFacts facts = {.server_id = LIT("ID"), .jetstream = &world.options};

static uint64_t written;
static Page page;
static bool is_done;

WRAP(void, consumer_info_write, Buf *out, Consumer *consumer, ShownConfig shown) {
    written++;
    assert_false(consumer_hurry_count(consumer));
    __real_consumer_info_write(out, consumer, shown);
}

WRAP(void, consumer_stats, Consumer *consumer, ConsumerStats *out_stats) {
    written++;
    assert_false(consumer_hurry_count(consumer));
    __real_consumer_stats(consumer, out_stats);
}

WRAP(void, stream_state_write, Buf *out, Stream *stream, const StateInfoOptions *options) {
    written++;
    __real_stream_state_write(out, stream, options);
}

static void on_done(Page *done) {
    is_done = true;
}

static void step(void) {
    uint64_t before = written;
    size_t bytes = page.body.len;
    worker_turn(page.home, false);
    assert_in_range(page.body.len - bytes, 0, MOST_BYTES_PER_TURN);
    world_step(1);
    assert_in_range(written - before, 0, MOST_PER_TURN);
}

/* Returns after the first step that writes something. */
static void begin_page(Slice path, Slice query) {
    static const MetricsFacts metrics = {.monitor = &facts};
    Pages *pages = pages_new();
    pages_add(pages, LIT("/jsz"), jsz_page, (void *)(uintptr_t)&facts);
    pages_add(pages, LIT("/streamz"), streamz_page, (void *)(uintptr_t)&facts);
    metrics_add_page(pages, &metrics);
    page = (Page){.home = world.all[WORLD_WORKERS], .query = query, .done = on_done};
    is_done = false;
    written = 0;
    assert_true(pages_serve(pages, path, &page));
    pages_free(pages);
    while (written == 0 && !is_done)
        step();
}

static void create_consumers(void) {
    (void)world_ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\"}");
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char subject[64];
        (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S.c%04u",
                       i * 7 % CONSUMERS);
        world_tell(subject, "_INBOX.x", "{\"stream_name\":\"S\",\"config\":{}}");
    }
    world_step(120);
}

static void begin_listing(void) {
    create_consumers();
    begin_page(LIT("/jsz"), LIT("consumers=1"));
}

static const char *answer(void) {
    while (!is_done)
        step();
    assert_int_equal(json_check(buf_slice(&page.body), &(size_t){0}, false, NULL), OK);
    return buf_text(&page.body);
}

static void consumers_that_stay_are_listed_once_and_in_order(void **state) {
    static const char begin[] = "{\"stream_name\":\"S\",\"name\":\"c";
    unsigned count = 0;
    begin_listing();
    world_tell("$JS.API.CONSUMER.DELETE.S.c0000", "_INBOX.x", "");
    world_tell("$JS.API.CONSUMER.DELETE.S.c3999", "_INBOX.x", "");
    for (const char *text = answer(); *text; text++)
        if (strncmp(text, begin, sizeof begin - 1) == 0)
            assert_int_equal(strtoul(text + sizeof begin - 1, NULL, 10), count++);
    assert_int_equal(count, CONSUMERS - 1);
    buf_done(&page.body);
}

static void a_stream_may_go_between_steps(void **state) {
    begin_listing();
    world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.x", "");
    assert_null(strstr(answer(), "_detail\""));
    buf_done(&page.body);
}

/* In the lines of the finished page that begin so, what follows label must count up from first. */
static unsigned count_series(Slice begin, Slice label, unsigned first) {
    unsigned count = 0;
    while (!is_done)
        step();
    for (Slice rest = buf_slice(&page.body), line; slice_cut(&rest, '\n', &line);)
        if (slice_starts_with(line, begin))
            assert_int_equal(
                strtoul(line.ptr + slice_find_slice(line, label) + label.len, NULL, 10),
                first + count++);
    return count;
}

static void consumers_that_stay_have_each_series_once(void **state) {
    static const Slice label = LIT("consumer_name=\"c");
    create_consumers();
    begin_page(LIT("/metrics"), LIT("offset=150&limit=450&prefix=x"));
    assert_int_equal(count_series(LIT("x_consumer_num_pending{"), label, 150), 450);
    buf_done(&page.body);

    begin_page(LIT("/metrics"), LIT("consumers=1"));
    world_tell("$JS.API.CONSUMER.DELETE.S.c0000", "_INBOX.x", "");
    world_tell("$JS.API.CONSUMER.DELETE.S.c3999", "_INBOX.x", "");
    assert_int_equal(count_series(LIT("jetstream_consumer_num_waiting{"), label, 0), CONSUMERS - 1);
    assert_int_equal(count_series(LIT("jetstream_stream_last_seq{"), LIT("} "), 0), 1);
    buf_done(&page.body);

    begin_page(LIT("/metrics"), LIT("consumers=1"));
    world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.x", "");
    assert_in_range(count_series(LIT("jetstream_consumer_num_waiting{"), label, 1), 1, 1000);
    buf_done(&page.body);
}

static void many_streams_are_shown_in_steps(void **state) {
    for (unsigned i = 0; i < 1000; i++) {
        char subject[64], body[32];
        (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.S%03u", i * 7 % 1000);
        (void)snprintf(body, sizeof body, "{\"name\":\"S%03u\"}", i * 7 % 1000);
        (void)world_ask(subject, body);
    }
    begin_page(LIT("/streamz"), LIT(""));
    assert_non_null(strstr(answer(), "\"total\":1000,"));
    buf_done(&page.body);
    begin_page(LIT("/metrics"), LIT(""));
    assert_int_equal(count_series(LIT("jetstream_stream_last_seq{"), LIT("stream_name=\"S"), 0),
                     1000);
    buf_done(&page.body);
}

static void restart_and_begin_page(Slice path, Slice query) {
    world_close();
    world_open();
    begin_page(path, query);
}

static void pages_wait_for_consumers_that_count_after_a_start(void **state) {
    char text[64];
    (void)world_ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    for (unsigned i = 0; i < 30000; i++) {
        (void)snprintf(text, sizeof text, "s.%u.x", i);
        world_tell(text, "", "x");
    }
    world_tell("s.other", "", "x");
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(120);
    for (unsigned i = 0; i < 12; i++) {
        (void)snprintf(text, sizeof text, "$JS.API.CONSUMER.CREATE.S.c%02u", i);
        world_tell(text, "_INBOX.x",
                   "{\"stream_name\":\"S\",\"config\":{\"filter_subject\":\"s.*.x\","
                   "\"inactive_threshold\":3600000000000}}");
    }
    world_step(500);
    restart_and_begin_page(LIT("/metrics"), LIT("offset=2"));
    assert_int_equal(
        count_series(LIT("jetstream_consumer_num_pending{"), LIT("consumer_name=\"c"), 2), 10);
    assert_non_null(strstr(buf_text(&page.body), "} 30000\n"));
    buf_done(&page.body);
    restart_and_begin_page(LIT("/jsz"), LIT("consumers=1"));
    assert_non_null(strstr(answer(), "\"num_pending\":30000,"));
    buf_done(&page.body);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(consumers_that_stay_are_listed_once_and_in_order),
        TEST(a_stream_may_go_between_steps),
        TEST(consumers_that_stay_have_each_series_once),
        TEST(pages_wait_for_consumers_that_count_after_a_start),
        TEST(many_streams_are_shown_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
