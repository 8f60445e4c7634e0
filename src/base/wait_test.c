#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/wait.h"

static List list;
static Wait waits[4];
static char ended[16]; /* a letter for each wait that was ready, a capital for other ends */

static void note(Wait *wait, WaitEnd end) {
    ended[strlen(ended)] = (char)((end == WAIT_READY ? 'a' : 'A') + (wait - waits));
}

static int setup(void **state) {
    list_init(&list);
    memset(ended, 0, sizeof ended);
    for (size_t i = 0; i < 4; i++)
        waits[i] = (Wait){.done = note};
    return 0;
}

static void waits_end_by_mark_and_equal_ones_as_they_came(void **state) {
    const uint64_t marks[] = {7, 5, 9, 5};
    for (size_t i = 0; i < 4; i++)
        wait_add_until(&list, &waits[i], marks[i]);
    waits_reach(&list, 4);
    assert_string_equal(ended, "");
    waits_reach(&list, 7);
    assert_string_equal(ended, "bda");
    waits_end(&list, WAIT_GONE);
    assert_string_equal(ended, "bdaC");
}

static void cancel_the_next_and_wait_again(Wait *wait, WaitEnd end) {
    note(wait, end);
    wait_cancel(wait + 1);
    wait_add(&list, wait);
}

static void a_waiter_may_cancel_another_and_wait_again(void **state) {
    waits[0].done = cancel_the_next_and_wait_again;
    for (size_t i = 0; i < 3; i++)
        wait_add(&list, &waits[i]);
    waits_end(&list, WAIT_READY);
    assert_string_equal(ended, "ac");
    waits_end(&list, WAIT_READY);
    assert_string_equal(ended, "aca");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(waits_end_by_mark_and_equal_ones_as_they_came, setup),
        cmocka_unit_test_setup(a_waiter_may_cancel_another_and_wait_again, setup),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
