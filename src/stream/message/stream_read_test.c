/* Messages that the disk does not give. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world.h"
#include "sim/disk_sim.h"
#include "stream/message/messages_private.h"

enum { MESSAGES = 3 * UNREADABLE_MAX, TRIES = 10 };

static Stream *the_stream(void) {
    return map64_get(&jetstream_home_of(world.all[0], 1)->jetstream->streams, 1);
}

static Stream *start_with(const char *payload) {
    (void)world_ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"allow_direct\":true}");
    for (unsigned i = 0; i < MESSAGES; i++)
        (void)world_ask("S", payload);
    world_close();
    world_open();
    disk_sim_fail_reads(1, UINT32_MAX);
    return the_stream();
}

static const Stream *start_on_a_disk_that_does_not_read(void) {
    return start_with("text");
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

static void pass_seconds(unsigned seconds) {
    for (; seconds; seconds--) {
        world.wall_ns += NS_PER_S;
        for (unsigned turn = 0; turn < 4 * MESSAGES; turn++)
            world_step(1);
    }
}

static const char *blob_text(void) {
    static char text[64 * 1024];
    memset(text, 'b', sizeof text - 1);
    return text;
}

static void give_up_until_the_disk_reads(const char *payload) {
    const Stream *stream = start_with(payload);
    get_again_and_again(1, 3, TRIES);
    pass_seconds(3);
    assert_int_equal(stream->state.damaged, 3);
    disk_sim_fail_reads(0, 0);
    pass_seconds(2);
    assert_int_equal(stream->state.damaged, 0);
    assert_null(strstr(world_ask("$JS.API.STREAM.MSG.GET.S", "{\"seq\":2}"), "error"));
}

static void what_was_given_up_is_whole_when_the_disk_reads_again(void **state) {
    give_up_until_the_disk_reads("text");
}

static void a_blob_that_was_given_up_is_whole_when_the_disk_reads_again(void **state) {
    give_up_until_the_disk_reads(blob_text());
}

static void what_was_given_up_is_whole_after_the_next_start(void **state) {
    const Stream *stream = start_on_a_disk_that_does_not_read();
    get_again_and_again(1, 3, TRIES);
    assert_int_equal(stream->state.damaged, 3);
    (void)world_ask("S", "more");
    (void)journal_want_checkpoint(stream->js->journal);
    pass_seconds(1);
    world_close();
    disk_sim_fail_reads(0, 0);
    world_open();
    pass_seconds(1);
    assert_int_equal(the_stream()->state.damaged, 0);
}

static void readers_get_past_a_blob_that_was_given_up(void **state) {
    Stream *stream = start_with(blob_text());
    get_again_and_again(1, 1, TRIES);
    (void)world_ask("$JS.API.STREAM.MSG.GET.S", "{\"seq\":1}");
    assert_int_equal(stream_read(stream, 1, &(StoredMsg){0}), ERR_CORRUPT);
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
        TEST(what_was_given_up_is_whole_when_the_disk_reads_again),
        TEST(a_blob_that_was_given_up_is_whole_when_the_disk_reads_again),
        TEST(what_was_given_up_is_whole_after_the_next_start),
        TEST(readers_get_past_a_blob_that_was_given_up),
        TEST(a_search_with_values_ends_while_keys_keep_coming),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
