#include "base/shared.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/mem.h"

static void adopted_memory_stays_where_it_is_until_the_last_reference_goes(void **state) {
    char *bytes = mem_copy("value", 5);
    Shared *shared = shared_adopt(bytes, 5);
    shared_unref(shared_ref(shared));
    assert_ptr_equal(shared_bytes(shared), bytes);
    assert_true(slice_equal(slice_from(bytes, shared_len(shared)), LIT("value")));
    shared_unref(shared);
}

static void it_holds_its_own_bytes_and_those_under_it(void **state) {
    char *bytes = mem_copy("value", 5);
    Shared *over = shared_new_over(3, shared_adopt(bytes, 4));
    assert_true(shared_holds(over, slice_from(shared_bytes(over), 3)));
    assert_true(shared_holds(over, slice_from(bytes + 1, 3)));
    assert_false(shared_holds(over, slice_from(bytes + 1, 4)));
    assert_false(shared_holds(over, LIT("val")));
    assert_false(shared_holds(NULL, slice_from(bytes, 1)));
    shared_unref(over);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(adopted_memory_stays_where_it_is_until_the_last_reference_goes),
        cmocka_unit_test(it_holds_its_own_bytes_and_those_under_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
