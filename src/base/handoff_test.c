#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/handoff.h"

static Handoff handoff;
static char bytes[HANDOFF_BYTES_MAX + 1];

static size_t take(size_t room) {
    return handoff_take(&handoff, 1, bytes, room);
}

static void only_an_open_handoff_carries_a_message(void **state) {
    handoff = (Handoff){0};
    assert_false(handoff_put(&handoff, LIT("a"), LIT("bc")));
    handoff_open(&handoff);
    assert_true(handoff_put(&handoff, LIT("d"), LIT("ef")));
    assert_int_equal(take(sizeof bytes), 3);
    assert_memory_equal(bytes, "def", 3);
}

static void a_late_message_is_left_to_the_socket(void **state) {
    handoff_open(&handoff);
    assert_int_equal(take(sizeof bytes), 0);
    assert_false(handoff_put(&handoff, LIT("a"), LIT("")));
}

static void a_large_message_is_left_to_the_socket(void **state) {
    const Slice largest = slice_from(bytes, HANDOFF_BYTES_MAX);

    handoff_open(&handoff);
    assert_true(handoff_put(&handoff, LIT(""), largest));
    assert_int_equal(take(sizeof bytes), largest.len);
    handoff_open(&handoff);
    assert_false(handoff_put(&handoff, LIT("a"), largest));
    assert_int_equal(take(sizeof bytes), 0);
}

static void no_state_makes_the_receiver_copy_too_much(void **state) {
    for (uint32_t i = 0; i < 2 * HANDOFF_BYTES_MAX; i++) {
        handoff.state = i;
        assert_in_range(take(5), 0, 5);
        handoff.state = i;
        assert_in_range(take(sizeof bytes), 0, HANDOFF_BYTES_MAX);
    }
    handoff.state = UINT32_MAX;
    assert_int_equal(take(sizeof bytes), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_an_open_handoff_carries_a_message),
        cmocka_unit_test(a_late_message_is_left_to_the_socket),
        cmocka_unit_test(a_large_message_is_left_to_the_socket),
        cmocka_unit_test(no_state_makes_the_receiver_copy_too_much),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
