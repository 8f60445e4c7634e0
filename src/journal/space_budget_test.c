#include "journal/space_budget.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MIB (UINT64_C(1) << 20)
#define GIB (UINT64_C(1) << 30)

static void the_levels_follow_the_volume_its_segments_and_its_merges(void **state) {
    (void)state;
    static const struct {
        uint64_t capacity, segment_max, largest, merge; /* all in MiB */
        uint64_t segment, reserve, publish, wanted, tight;
    } cases[] = {
        {64, 64, 2, 0, 2, 4, 8, 9, 13},
        {512, 64, 4, 0, 4, 8, 16, 24, 32},
        {4096, 64, 32, 0, 32, 64, 128, 192, 256},
        {65536, 64, 64, 0, 64, 128, 256, 1280, 2304},
        {4096, 1, 1, 0, 1, 64, 128, 192, 256},           /* small segments reserve no less */
        {65536, 256, 256, 0, 256, 320, 448, 1472, 2496}, /* large ones more */
        {1024, 64, 64, 0, 8, 72, 88, 104, 120},          /* also old ones */
        {128, 64, 64, 0, 4, 20, 28, 30, 38},             /* but not half of the volume */
        {4096, 64, 32, 500, 32, 64, 628, 692, 756},      /* publishes leave room for a merge */
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const SpaceFacts facts = {.capacity = cases[i].capacity * MIB,
                                  .segment_max = cases[i].segment_max * MIB,
                                  .largest_segment = cases[i].largest * MIB,
                                  .merge_bytes = cases[i].merge * MIB};
        const SpaceBudget budget = space_budget(&facts);
        assert_int_equal(budget.segment, cases[i].segment * MIB);
        assert_int_equal(budget.reserve, cases[i].reserve * MIB);
        assert_int_equal(budget.publish, cases[i].publish * MIB);
        assert_int_equal(budget.wanted, cases[i].wanted * MIB);
        assert_int_equal(budget.tight, cases[i].tight * MIB);
    }
}

static void only_messages_leave_the_room_of_the_forecast(void **state) {
    (void)state;
    static const struct {
        uint64_t checkpoint, kept, state, markers, unsaved, forecast; /* all in MiB */
    } cases[] = {
        {10, 20, 10, 0, 0, 0},  /* each checkpoint takes the place of an older one */
        {10, 20, 5, 0, 0, 0},   /* the counts do not have all that a checkpoint has */
        {10, 20, 15, 0, 0, 15}, /* growth comes into three of them */
        {10, 12, 10, 0, 0, 8},  {0, 0, 0, 7, 0, 21},
        {0, 0, 0, 0, 40, 8}, /* the reserve has a step for new index files */
    };
    const SpaceBudget plain = space_budget(&(SpaceFacts){.capacity = 4 * GIB, .segment_max = MIB});

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        const SpaceBudget budget =
            space_budget(&(SpaceFacts){.capacity = 4 * GIB,
                                       .segment_max = MIB,
                                       .checkpoint_bytes = cases[i].checkpoint * MIB,
                                       .kept_bytes = cases[i].kept * MIB,
                                       .state_bytes = cases[i].state * MIB,
                                       .marker_bytes = cases[i].markers * MIB,
                                       .unsaved_bytes = cases[i].unsaved * MIB});
        assert_int_equal(budget.publish, plain.publish + cases[i].forecast * MIB);
        assert_int_equal(budget.follow, plain.follow + cases[i].forecast * MIB);
        assert_int_equal(budget.reserve, plain.reserve);
        assert_int_equal(budget.deletion, plain.deletion);
        assert_int_equal(budget.checkpoint_free, plain.checkpoint_free + cases[i].checkpoint * MIB);
    }
}

static void a_checkpoint_that_cannot_fit_leaves_the_free_space_to_a_purge(void **state) {
    (void)state;
    const SpaceFacts facts = {.capacity = 128 * MIB,
                              .used = 100 * MIB,
                              .segment_max = 64 * MIB,
                              .checkpoint_bytes = 50 * MIB};
    const SpaceBudget budget = space_budget(&facts);
    assert_true(budget.checkpoint_free < MIB);
    assert_true(budget.publish > facts.checkpoint_bytes);
}

static void every_volume_holds_the_default_limit_and_can_clean_a_segment(void **state) {
    (void)state;
    for (uint64_t capacity = 32 * MIB; capacity < 1000000 * GIB; capacity += capacity / 7) {
        const SpaceFacts facts = {.capacity = capacity,
                                  .live = capacity / 4 * 3,
                                  .segment_max = 64 * MIB,
                                  .checkpoint_bytes = capacity / 100,
                                  .kept_bytes = capacity / 50};
        const SpaceBudget b = space_budget(&facts);
        const uint64_t levels[] = {b.tight,   b.wanted,   b.publish, b.follow, b.move,
                                   b.reserve, b.deletion, b.last,    0};

        for (size_t i = 1; i < sizeof levels / sizeof levels[0]; i++)
            assert_true(levels[i - 1] > levels[i]);
        assert_true(facts.live + b.retained + b.tight + b.checkpoint_free < capacity);
        assert_true(b.retained > 0);
        assert_true(b.publish - b.move > b.segment);
        assert_true(b.reserve - b.last > b.segment);
        assert_true(b.checkpoint_free > facts.checkpoint_bytes);
    }
}

static void a_volume_of_live_records_keeps_no_log_for_followers(void **state) {
    (void)state;
    SpaceFacts facts = {.capacity = 10 * GIB, .segment_max = 64 * MIB};
    assert_int_equal(space_budget(&facts).retained, GIB);
    facts.live = facts.capacity - space_budget(&facts).tight;
    assert_int_equal(space_budget(&facts).retained, 0);
}

static void the_spares_suffice_for_deletes_and_cleaning_without_free_space(void **state) {
    (void)state;
    for (uint64_t used = 32 * MIB; used < 1000 * GIB; used += used / 7) {
        SpaceFacts facts = {.capacity = 2 * used, .used = used, .segment_max = 64 * MIB};
        const uint64_t allocated = space_budget(&facts).allocated;

        facts.capacity = used + allocated;
        const SpaceBudget full = space_budget(&facts);
        assert_true(allocated > full.window + full.deletion + full.segment);
        assert_true(allocated < used / 10);
        assert_int_equal(full.allocated, allocated); /* or it would give them away now */
    }
}

/* A block in flight can fill a segment, which is larger than a step here. */
static void a_small_log_keeps_three_segments(void **state) {
    (void)state;
    const SpaceFacts facts = {.capacity = 32 * MIB, .used = 16 * MIB, .segment_max = 64 * MIB};
    const SpaceBudget budget = space_budget(&facts);
    assert_int_equal(budget.allocated, 3 * budget.segment);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_levels_follow_the_volume_its_segments_and_its_merges),
        cmocka_unit_test(only_messages_leave_the_room_of_the_forecast),
        cmocka_unit_test(a_checkpoint_that_cannot_fit_leaves_the_free_space_to_a_purge),
        cmocka_unit_test(every_volume_holds_the_default_limit_and_can_clean_a_segment),
        cmocka_unit_test(a_volume_of_live_records_keeps_no_log_for_followers),
        cmocka_unit_test(the_spares_suffice_for_deletes_and_cleaning_without_free_space),
        cmocka_unit_test(a_small_log_keeps_three_segments),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
