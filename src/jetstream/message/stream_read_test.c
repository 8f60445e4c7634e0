/* Messages that the disk does not give. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "jetstream/message/messages_private.h"
#include "rig/world.h"
#include "sim/disk_sim.h"

enum { MESSAGES = 3 * UNREADABLE_MAX, TRIES = 10 };

static const Stream *start_on_a_disk_that_does_not_read(void) {
    (void)world_ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"allow_direct\":true}");
    for (unsigned i = 0; i < MESSAGES; i++)
        (void)world_ask("S", "text");
    world_close();
    world_open();
    disk_sim_fail_reads(1, UINT32_MAX);
    return map64_get(&jetstream_home_of(world.all[0], 1)->jetstream->streams, 1);
}

static void get_again_and_again(unsigned first, unsigned last, unsigned rounds) {
    for (; rounds; rounds--) {
        for (unsigned seq = first; seq <= last; seq++) {
            char body[32];
            (void)snprintf(body, sizeof body, "{\"seq\":%u}", seq);
            (void)world_ask("$JS.API.STREAM.MSG.GET.S", body);
        }
        world.wall_ns += NS_PER_S;
    }
}

static void very_many_unreadable_messages_are_given_up_too(void **state) {
    const Stream *stream = start_on_a_disk_that_does_not_read();
    get_again_and_again(1, MESSAGES, 4 * TRIES);
    assert_int_equal(stream->state.damaged, MESSAGES);
}

static void those_that_nobody_asks_for_any_more_make_room(void **state) {
    const Stream *stream = start_on_a_disk_that_does_not_read();
    get_again_and_again(1, UNREADABLE_MAX, TRIES - 1);
    assert_int_equal(stream->state.damaged, 0);
    world.wall_ns += 3600 * (int64_t)NS_PER_S;
    get_again_and_again(UNREADABLE_MAX + 1, 2 * UNREADABLE_MAX, TRIES);
    assert_int_equal(stream->state.damaged, UNREADABLE_MAX);
}

static void a_batch_skips_no_message_that_may_be_read_later(void **state) {
    static const char *const requests[] = {"{\"seq\":1,\"batch\":1}", "{\"multi_last\":[\"S\"]}"};
    (void)start_on_a_disk_that_does_not_read();
    for (size_t i = 0; i < 2; i++)
        assert_non_null(strstr(world_ask("$JS.API.DIRECT.GET.S", requests[i]), "NATS/1.0 500"));
    disk_sim_fail_reads(0, 0);
    world.wall_ns += NS_PER_S;
    assert_non_null(strstr(world_ask("$JS.API.DIRECT.GET.S", requests[0]), "Nats-Sequence: 1|"));
}

static void a_page_of_keys_calls_no_value_damaged_that_may_be_read_later(void **state) {
    static const char subject[] = "$JS.API.HW.KEYS.S", body[] = "{\"values\":true}";
    (void)start_on_a_disk_that_does_not_read();
    assert_non_null(strstr(world_ask(subject, body), "\"err_code\":10008"));
    disk_sim_fail_reads(0, 0);
    world.wall_ns += NS_PER_S;
    assert_non_null(strstr(world_ask(subject, body), "\"value\":\"dGV4dA==\""));
}

static void a_page_of_keys_goes_past_a_value_that_was_given_up(void **state) {
    (void)start_on_a_disk_that_does_not_read();
    get_again_and_again(MESSAGES, MESSAGES, TRIES);
    assert_non_null(
        strstr(world_ask("$JS.API.HW.KEYS.S", "{\"values\":true}"), "\"damaged\":true"));
}

static void put_keys(unsigned from, unsigned count) {
    for (unsigned key = from; key < from + count; key++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "k.%06u", key);
        world_tell(subject, "", "");
    }
    world_step(1);
}

static void a_search_with_values_ends_while_keys_keep_coming(void **state) {
    enum { PER_STEP = 1000, STEPS = 20 };
    (void)world_ask("$JS.API.STREAM.CREATE.K", "{\"name\":\"K\",\"subjects\":[\"k.*\"]}");
    put_keys(0, PER_STEP);
    (void)world_ask("$JS.API.HW.KEYS.K", "{\"limit\":1}");
    world_tell("$JS.API.HW.KEYS.K", "_INBOX.keys", "{\"contains\":\"x\",\"values\":true}");
    for (unsigned step = 1; world.got_count == world.got_seen; step++) {
        assert_true(step < STEPS);
        put_keys(step * PER_STEP, PER_STEP);
    }
    assert_non_null(strstr(world_next(), "\"keys\":[]"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(very_many_unreadable_messages_are_given_up_too),
        TEST(those_that_nobody_asks_for_any_more_make_room),
        TEST(a_batch_skips_no_message_that_may_be_read_later),
        TEST(a_page_of_keys_calls_no_value_damaged_that_may_be_read_later),
        TEST(a_page_of_keys_goes_past_a_value_that_was_given_up),
        TEST(a_search_with_values_ends_while_keys_keep_coming),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
