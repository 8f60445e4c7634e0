#include "journal/raft/catch_up.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { SELF = 1, B = 2, C = 4, D = 8, E = 16 };

static void absent_voters_count_if_they_may_have_the_only_copy(void **state) {
    static const struct {
        Voters voters;
        uint64_t condition;
    } cases[] = {
        {{1, SELF, 0, 0, true}, 0},
        {{2, SELF, B, 0, true}, B},
        {{3, SELF, B | C, 0, false}, B | C},
        {{3, SELF, B, C, false}, B},
        {{3, SELF, B, C, true}, B | C},
        {{4, SELF, B | C, D, true}, B | C},
        {{5, SELF, B | C | D, E, true}, B | C | D},
        {{5, SELF, B | C, D | E, true}, B | C | D | E},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_int_equal(catch_up_condition(&(CatchUp){0}, &cases[i].voters), cases[i].condition);
}

static void a_voter_that_returns_late_gets_time_to_win(void **state) {
    const Voters two = {3, SELF, B, C, true}, all = {3, SELF, B | C, 0, true};
    CatchUp catch_up = {0};
    assert_int_equal(catch_up_wait(&catch_up, &two, DROPPED_BLOCK_WAIT_MS - 1), TIMEOUT_NONE);
    assert_int_equal(catch_up_wait(&catch_up, &all, PEER_WAIT_MS - 1), TIMEOUT_NONE);
    assert_int_equal(catch_up_condition(&catch_up, &all), B | C);
    assert_int_equal(catch_up_wait(&catch_up, &all, 1), TIMEOUT_OF_PRESENT);
    assert_int_equal(catch_up_condition(&catch_up, &all), 0);
}

static void the_wait_ends_although_all_known_voters_were_replaced(void **state) {
    const Voters old = {3, SELF, 0, B | C, true};
    CatchUp catch_up = {0};
    assert_int_equal(catch_up_wait(&catch_up, &old, DROPPED_BLOCK_WAIT_MS), TIMEOUT_NONE);
    catch_up_grant(&catch_up, &old, &(ConsensusMessage){.term = 9});
    assert_int_equal(catch_up_wait(&catch_up, &old, DROPPED_BLOCK_WAIT_MS), TIMEOUT_OF_ABSENT);
}

static void a_vote_needs_a_prevote_from_after_the_start(void **state) {
    const Voters all = {3, SELF, B | C, 0, false};
    const ConsensusMessage request = {.type = CONSENSUS_VOTE, .term = 9};
    CatchUp catch_up = {0};
    assert_false(catch_up_may_vote(&catch_up, &all, &request));
    catch_up_grant(&catch_up, &all, &(ConsensusMessage){.term = 9});
    assert_true(catch_up_may_vote(&catch_up, &all, &request));
}

static void it_needs_the_first_commit_that_it_hears_and_an_entry_of_that_leader(void **state) {
    ConsensusMessage heartbeat = {.type = CONSENSUS_HEARTBEAT, .term = 9, .hint = 20};
    CatchUp catch_up = {0};
    assert_false(catch_up_is_done(&catch_up, 20, 9));
    catch_up_on_message(&catch_up, &heartbeat);
    heartbeat.hint = 30;
    catch_up_on_message(&catch_up, &heartbeat);
    assert_false(catch_up_is_done(&catch_up, 19, 9));
    assert_false(catch_up_is_done(&catch_up, 20, 8));
    assert_true(catch_up_is_done(&catch_up, 20, 9));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(absent_voters_count_if_they_may_have_the_only_copy),
        cmocka_unit_test(a_voter_that_returns_late_gets_time_to_win),
        cmocka_unit_test(the_wait_ends_although_all_known_voters_were_replaced),
        cmocka_unit_test(a_vote_needs_a_prevote_from_after_the_start),
        cmocka_unit_test(it_needs_the_first_commit_that_it_hears_and_an_entry_of_that_leader),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
