#include "journal/memory_budget.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)

static void the_levels_are_in_order_and_a_large_limit_has_a_small_margin(void **state) {
    (void)state;
    for (uint64_t limit = 16 * MIB; limit; limit *= 2) {
        const MemoryBudget budget = memory_budget(limit);
        assert_true(budget.early < budget.slow && budget.slow < budget.resume);
        assert_true(budget.resume < budget.wait && budget.wait < budget.follow);
        assert_true(budget.follow < budget.last && budget.last < limit);
    }
    assert_int_equal(memory_budget(256 * MIB).wait, 192 * MIB);
    assert_int_equal(memory_budget(16384 * MIB).wait, 15312 * MIB);
    assert_int_equal(memory_budget(256 * MIB).segment, 8 * MIB);
    assert_int_equal(memory_budget(1536 * MIB).segment, 64 * MIB);
}

static void publishers_wait_before_they_are_refused_and_resume_at_a_lower_level(void **state) {
    (void)state;
    static const struct {
        uint64_t need_mib;
        MemoryState before;
        bool is_saving, has_wait_ended;
        MemoryState after;
    } cases[] = {
        {127, MEMORY_FULL, false, true, MEMORY_AMPLE},
        {127, MEMORY_FULL, true, true, MEMORY_FULL},
        {128, MEMORY_AMPLE, true, false, MEMORY_SHORT},
        {180, MEMORY_SHORT, false, false, MEMORY_SHORT}, /* slowing down would gain nothing */
        {180, MEMORY_SHORT, true, false, MEMORY_SLOW},
        {191, MEMORY_SLOW, true, false, MEMORY_SLOW},
        {255, MEMORY_AMPLE, false, true, MEMORY_WAIT},
        {185, MEMORY_WAIT, true, false, MEMORY_WAIT},
        {185, MEMORY_WAIT, false, true, MEMORY_FULL},
        {183, MEMORY_WAIT, false, true, MEMORY_SHORT},
        {185, MEMORY_FULL, true, false, MEMORY_FULL},
        {183, MEMORY_FULL, false, false, MEMORY_SHORT},
    };
    const MemoryBudget budget = memory_budget(256 * MIB);

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const MemoryFacts facts = {cases[i].need_mib * MIB, cases[i].is_saving,
                                   cases[i].has_wait_ended};
        assert_int_equal(memory_state_after(cases[i].before, &budget, &facts), cases[i].after);
    }
}

static void a_checkpoint_must_free_enough_for_its_size(void **state) {
    (void)state;
    const MemoryBudget budget = memory_budget(256 * MIB);

    assert_false(memory_is_worth_saving(&budget, 100000, 0));
    assert_true(memory_is_worth_saving(&budget, 150000, 0));
    assert_false(memory_is_worth_saving(&budget, 150000, 100 * MIB));
}

static void a_snapshot_is_loaded_if_its_state_is_small_or_fits(void **state) {
    (void)state;
    const MemoryBudget budget = memory_budget(256 * MIB);

    assert_true(memory_fits_state(&budget, 100 * MIB, 80 * MIB));
    assert_false(memory_fits_state(&budget, 130 * MIB, 80 * MIB));
    assert_true(memory_fits_state(&budget, 230 * MIB, 1 * MIB));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_levels_are_in_order_and_a_large_limit_has_a_small_margin),
        cmocka_unit_test(publishers_wait_before_they_are_refused_and_resume_at_a_lower_level),
        cmocka_unit_test(a_checkpoint_must_free_enough_for_its_size),
        cmocka_unit_test(a_snapshot_is_loaded_if_its_state_is_small_or_fits),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
