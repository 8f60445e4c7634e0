/* /jsz lists many consumers in steps, whatever changes between the steps. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "jetstream/consumer/consumer_set.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json.h"
#include "rig/world.h"
#include "rig/wrap.h"

enum { CONSUMERS = 4000, MOST_PER_TURN = 300 };

static uint64_t written;
static Page page;
static bool is_done;

WRAP(void, consumer_info_write, Buf *out, Consumer *consumer, bool has_dynamic_metadata) {
    written++;
    __real_consumer_info_write(out, consumer, has_dynamic_metadata);
}

static void on_done(Page *done) {
    is_done = true;
}

static void step(void) {
    uint64_t before = written;
    worker_turn(page.home, false);
    world_step(1);
    assert_in_range(written - before, 0, MOST_PER_TURN);
}

/* Returns after the first step that writes a consumer. */
static void begin_listing(void) {
    static MonitorFacts facts = {.server_id = LIT("ID"), .jetstream = &world.options};
    (void)world_ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\"}");
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char subject[64];
        (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S.c%04u",
                       i * 7 % CONSUMERS);
        world_tell(subject, "_INBOX.x", "{\"stream_name\":\"S\",\"config\":{}}");
    }
    world_step(120);
    page = (Page){.home = world.all[WORLD_WORKERS], .query = LIT("consumers=1"), .done = on_done};
    is_done = false;
    written = 0;
    jsz_page(&page, &facts);
    while (written == 0 && !is_done)
        step();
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

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(consumers_that_stay_are_listed_once_and_in_order),
        TEST(a_stream_may_go_between_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
