/* Each turn makes some of many costly increments. The tests count, so the speed of the machine does
 * not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"
#include "stream/write/stream_parts.h"

enum {
    INCREMENTS = 300,
    DIGITS = 60000,
    MOST_PER_TURN = 30,
    STEPS = 120, /* all are stored by then */
};

static void increment(unsigned worker, const char *headers, const char *reply) {
    Message message = {
        .subject = LIT("s.n"), .reply = slice_of_text(reply), .headers = slice_of_text(headers)};
    (void)bus_publish(bus_account(world.all[worker]->bus, 0), message.subject, &message, NULL);
}

/* From another worker than the stream's, so that they come in one mail. */
static void increment_a_long_counter(const char *storage) {
    Buf text = {0};
    buf_printf(&text,
               "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_msg_counter\":true,"
               "\"max_msgs\":10,\"storage\":\"%s\"}",
               storage);
    world_succeed("$JS.API.STREAM.CREATE.S", buf_text(&text));
    const unsigned other = !world_find_stream("S")->group.home->index;
    buf_clear(&text);
    buf_printf(&text, "NATS/1.0\r\nNats-Incr: 1%0*d\r\n\r\n", DIGITS, 0);
    increment(other, buf_text(&text), "");
    world_step(STEPS);
    for (unsigned i = 0; i < INCREMENTS; i++) {
        buf_clear(&text);
        buf_printf(&text, "_INBOX.%u", i);
        increment(other, "NATS/1.0\r\nNats-Incr: 1\r\n\r\n", buf_text(&text));
    }
    buf_done(&text);
}

static void step_and_watch(void) {
    for (unsigned i = 0; i < STEPS; i++) {
        const uint64_t before = world_find_stream("S")->group.index_last;
        world_step(1);
        assert_in_range(world_find_stream("S")->group.index_last - before, 0, MOST_PER_TURN);
    }
}

static void increments_of_a_long_counter_go_in_steps_and_in_order(void **state) {
    static const char *const storages[] = {"file", "memory"};
    for (unsigned i = 0; i < 2; i++) {
        increment_a_long_counter(storages[i]);
        const size_t first = world.got_count;
        step_and_watch();
        assert_int_equal(world.got_count - first, INCREMENTS);
        for (unsigned k = 0; k < INCREMENTS; k++) {
            char text[32];
            (void)snprintf(text, sizeof text, "_INBOX.%u", k);
            assert_string_equal(world.got[first + k].subject, text);
            (void)snprintf(text, sizeof text, "000%u\"}", k + 1);
            assert_true(
                slice_ends_with(slice_of_text(world.got[first + k].payload), slice_of_text(text)));
        }
        world.got_seen = world.got_count;
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void publishers_wait_while_increments_do(void **state) {
    increment_a_long_counter("memory");
    Account *account = bus_account(world.all[!world_find_stream("S")->group.home->index]->bus, 0);
    world_step(4);
    assert_true(bus_is_stream_congested(account, LIT("s.n")));
    world_step(STEPS);
    assert_false(bus_is_stream_congested(account, LIT("s.n")));
}

static void a_stream_may_go_while_increments_wait(void **state) {
    increment_a_long_counter("file");
    world_step(2);
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(STEPS);
    assert_null(world_find_stream("S"));
    world.got_seen = world.got_count;
    increment_a_long_counter("file");
    world_step(2); /* and the server stops */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(increments_of_a_long_counter_go_in_steps_and_in_order),
        TEST(publishers_wait_while_increments_do),
        TEST(a_stream_may_go_while_increments_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
