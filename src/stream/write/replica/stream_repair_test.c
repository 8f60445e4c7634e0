/* Before a snapshot transfer, a damaged replica searches its index for messages that no repair
 * brings back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "rig/world_stream.h"
#include "stream/write/replica/stream_repair.h"

enum { MESSAGES = 50000, SLOTS_PER_TURN_MAX = 20000 };

static Stream *long_damaged_stream(void) {
    Stream *stream = world_stream("{\"name\":\"S\",\"subjects\":[\"s\"]}");
    script.is_caught_up = true;
    for (unsigned i = 0; i < MESSAGES; i++) {
        world_publish(stream, "s", NULL, LIT("v"), NULL);
        world_flush(stream);
    }
    assert_true(stream_mark_damaged(stream, 1));
    while (world_run_ready())
        continue;
    return stream;
}

/* Nobody asks meanwhile, as the snapshot transfer does so only ten times a second. */
static Status check_in_turns(Stream *stream) {
    unsigned turns = 1;
    assert_int_equal(stream_repair_check(stream), ERR_BUSY);
    assert_int_equal(stream_repair_check(stream), ERR_BUSY);
    while (world_run_ready())
        turns++;
    assert_true(turns > MESSAGES / SLOTS_PER_TURN_MAX);
    return stream_repair_check(stream);
}

static void a_long_index_is_searched_in_several_turns_and_only_once(void **state) {
    Stream *stream = long_damaged_stream();
    assert_int_equal(check_in_turns(stream), OK);
    assert_int_equal(stream_repair_check(stream), OK);
    stream_delete(stream);
}

static void the_last_message_is_found_beyond_repair_at_each_check(void **state) {
    Stream *stream = long_damaged_stream();
    assert_true(stream_mark_damaged(stream, MESSAGES));
    msg_index_edit(stream->index, MESSAGES)->size |= MSG_UNSEEN;
    assert_int_equal(check_in_turns(stream), ERR_CORRUPT);
    assert_int_equal(stream_repair_check(stream), ERR_CORRUPT);
    msg_index_edit(stream->index, MESSAGES)->size &= ~(uint32_t)MSG_UNSEEN;
    stream_delete(stream);
}

static void a_stream_may_be_deleted_during_the_search(void **state) {
    Stream *stream = long_damaged_stream();
    assert_int_equal(stream_repair_check(stream), ERR_BUSY);
    stream_delete(stream);
    while (world_run_ready())
        continue;
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_long_index_is_searched_in_several_turns_and_only_once),
        TEST(the_last_message_is_found_beyond_repair_at_each_check),
        TEST(a_stream_may_be_deleted_during_the_search),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
