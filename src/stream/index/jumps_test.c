#include "stream/index/jumps.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "stream/index/subject_chain.h"

static void distances_leave_out_what_is_skipped(void **state) {
    static const uint64_t ranges[][2] = {{0, 3}, {5, 5}, {7, 12}, {12, 15}, {16, 20}};
    static const uint64_t kept[] = {4, 5, 6, 7, 16, 21, 22};
    Jumps jumps = {0};

    for (size_t i = 0; i < sizeof ranges / sizeof ranges[0]; i++)
        assert_true(jumps_add(&jumps, (Jump){.from = ranges[i][0], .to = ranges[i][1]}));
    for (uint64_t from = 0; from < 22; from++) {
        uint64_t distance = 0;
        bool is_kept = from == 0;
        for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++) {
            is_kept |= kept[i] == from;
            if (kept[i] <= from)
                continue;
            assert_int_equal(jumps_distance(&jumps, from, kept[i]), ++distance);
            assert_int_equal(jumps_advance(&jumps, from, distance), kept[i]);
        }
        assert_int_equal(jumps_over(&jumps, from) == NULL, is_kept);
    }
    jumps_done(&jumps);
}

static void jumps_ascend_and_the_oldest_is_forgotten(void **state) {
    Jumps jumps = {0};

    for (unsigned i = 0; i <= JUMPS_MAX; i++)
        assert_true(jumps_add(&jumps, (Jump){i, 0, jumps.floor + 1, jumps.floor + 9}));
    assert_false(jumps_add(&jumps, (Jump){.from = jumps.floor - 1, .to = jumps.floor + 9}));
    assert_false(jumps_add(&jumps, (Jump){.from = jumps.floor + 9, .to = jumps.floor}));
    assert_false(jumps_add(&jumps, (Jump){.from = jumps.floor, .to = UINT64_MAX}));
    assert_false(jumps_have_event(&jumps, 0));
    assert_true(jumps_have_event(&jumps, 1) && jumps_have_event(&jumps, JUMPS_MAX));
    jumps_done(&jumps);
}

/* A scan would stop at the decoy, and would make the update of all keys quadratic. */
static void a_link_over_a_jump_is_followed_without_a_scan(void **state) {
    const uint64_t decoy = 1ull << 47, next = decoy + INDEX_FILE_NEXT_PERIOD + 5;
    MsgIndex index = {0};

    *msg_index_add(&index, 7) =
        (MsgSlot){.subject = 1, .next = index_file_next(7, next) & MSG_NEXT_FAR};
    msg_index_add(&index, decoy)->subject = 1;
    msg_index_add(&index, next - INDEX_FILE_NEXT_PERIOD)->subject = 2;
    msg_index_add(&index, next)->subject = 1;
    assert_int_equal(subject_chain_next(&index, 7, msg_index_get(&index, 7)), next);
    msg_index_done(&index);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(distances_leave_out_what_is_skipped),
        cmocka_unit_test(jumps_ascend_and_the_oldest_is_forgotten),
        cmocka_unit_test(a_link_over_a_jump_is_followed_without_a_scan),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
