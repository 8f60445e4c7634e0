/* What counts of a log in which nothing is ever cut off. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "journal/raft/replica_tail.h"

enum { BEFORE = 9, TERM = 5 };

static ReplicaTail tail;

static int begin(void **state) {
    (void)state;
    replica_tail_begin(&tail, BEFORE, TERM);
    return 0;
}

static int done(void **state) {
    (void)state;
    replica_tail_done(&tail);
    tail = (ReplicaTail){0};
    return 0;
}

static LogPosition at(uint64_t offset) {
    return log_position_of(1, offset);
}

static void read(uint64_t index, uint64_t term, uint64_t offset) {
    replica_tail_read(&tail, index, &(ConsensusEntry){.term = term}, at(offset));
}

static void append(uint64_t term, EntryKind kind) {
    replica_tail_append(&tail, &(ConsensusEntry){.term = term, .kind = kind, .replica = 1});
}

static void a_start_lists_what_follows_the_state(void **state) {
    (void)state;
    read(9, 4, 0); /* the state has it, and what became of it is nobody's concern */
    read(10, 5, 64);
    read(11, 5, 128);
    read(12, 6, 192);
    assert_int_equal(replica_tail_first(&tail), 10);
    assert_int_equal(replica_tail_last(&tail), 12);
    assert_int_equal(replica_tail_term(&tail, 9), TERM);
    assert_int_equal(replica_tail_term(&tail, 11), 5);
    assert_int_equal(replica_tail_term(&tail, 12), 6);
    assert_int_equal(replica_tail_find(&tail, 11), at(64));
    assert_true(replica_tail_is_whole(&tail, 12));
    assert_false(replica_tail_is_whole(&tail, 13)); /* the end is lost */
}

static void what_is_void_is_replaced_by_lower_terms_too(void **state) {
    (void)state;
    read(10, 7, 64);
    read(11, 7, 128);
    replica_tail_cut(&tail, 10);
    read(10, 5, 256);
    assert_int_equal(replica_tail_last(&tail), 10);
    assert_int_equal(replica_tail_term(&tail, 10), 5);
    assert_int_equal(replica_tail_floor(&tail, 9), at(256));
    assert_true(replica_tail_is_whole(&tail, 10));
}

static void a_lost_note_or_entry_is_noticed(void **state) {
    (void)state;
    read(10, 7, 64);
    read(10, 8, 128); /* nothing made the first one void */
    assert_false(replica_tail_is_whole(&tail, 9));

    replica_tail_begin(&tail, BEFORE, TERM);
    read(11, 5, 64);
    assert_false(replica_tail_is_whole(&tail, 9)); /* 10 is lost */
    read(10, 5, 128); /* no: the tail was appended again, and the log begins in the midst of it */
    assert_false(replica_tail_is_whole(&tail, 9));
    read(11, 5, 192);
    assert_true(replica_tail_is_whole(&tail, 9));
}

static void what_the_state_replaced_does_not_count(void **state) {
    (void)state;
    read(10, 4, 64); /* followed an entry 9 of term 4 */
    read(11, 4, 128);
    assert_true(replica_tail_is_whole(&tail, 9));
    assert_int_equal(replica_tail_last(&tail), 9);
    read(10, 6, 192); /* so did this one */
    read(11, 5, 256);
    assert_false(replica_tail_is_whole(&tail, 9));
    replica_tail_cut(&tail, 9);
    read(9, TERM, 320);
    read(10, 5, 384);
    assert_true(replica_tail_is_whole(&tail, 9));
    assert_int_equal(replica_tail_term(&tail, 10), 5);
}

static void what_was_aside_may_become_void(void **state) {
    (void)state;
    read(13, 5, 64);
    replica_tail_cut(&tail, 12);
    read(10, 5, 128);
    assert_false(replica_tail_is_whole(&tail, 9)); /* 11 was there */
    read(11, 5, 192);
    assert_true(replica_tail_is_whole(&tail, 9));
}

static void places_come_when_a_batch_is_durable(void **state) {
    (void)state;
    for (int i = 0; i < 4; i++)
        append(6, ENTRY_PLAIN);
    assert_int_equal(replica_tail_find(&tail, 10), 0);
    assert_int_equal(replica_tail_floor(&tail, 9), 0);
    replica_tail_cut(&tail, 13);
    append(7, ENTRY_FIRST);
    replica_tail_place(&tail, 10, 2, 6, at(64));
    replica_tail_place(&tail, 12, 2, 6, at(512)); /* 13 is another one by now */
    assert_int_equal(replica_tail_find(&tail, 11), at(64));
    assert_int_equal(replica_tail_find(&tail, 12), at(512));
    assert_int_equal(replica_tail_find(&tail, 13), 0);
    assert_int_equal(replica_tail_floor(&tail, 11), at(512));
}

static void changes_of_members_are_known(void **state) {
    (void)state;
    append(6, ENTRY_FIRST);
    append(6, ENTRY_ADD_LEARNER);
    append(6, ENTRY_PLAIN);
    append(6, ENTRY_ADD_VOTER);
    assert_int_equal(tail.changes.len, 2);
    assert_int_equal(tail.changes.at[1].index, 13);
    replica_tail_cut(&tail, 13);
    assert_int_equal(tail.changes.len, 1);
    replica_tail_place(&tail, 10, 3, 6, at(64));
    replica_tail_forget(&tail, at(512), 12);
    assert_int_equal(tail.changes.len, 0);
}

static void what_lies_before_the_floor_is_forgotten_unless_it_waits(void **state) {
    (void)state;
    read(10, 5, 64);
    read(11, 6, 128);
    read(12, 7, 192);
    replica_tail_forget(&tail, at(192), 10);
    assert_int_equal(replica_tail_first(&tail), 11);
    assert_int_equal(replica_tail_term(&tail, 10), 5);
    replica_tail_forget(&tail, at(192), 12);
    assert_int_equal(replica_tail_first(&tail), 12);
    replica_tail_forget(&tail, at(4096), 12);
    assert_int_equal(replica_tail_first(&tail), 13);
    assert_int_equal(replica_tail_last(&tail), 12);
    assert_int_equal(replica_tail_term(&tail, 12), 7);
}

static void a_tail_that_was_appended_again_lies_there_as_a_whole(void **state) {
    (void)state;
    for (uint64_t index = 10; index < 14; index++)
        read(index, 5, 64 * (index - 9));
    assert_false(replica_tail_reappended(&tail, 11, 5, at(1024)));
    assert_false(replica_tail_reappended(&tail, 12, 5, at(1088)));
    assert_int_equal(replica_tail_floor(&tail, 10), at(64)); /* not yet */
    append(5, ENTRY_PLAIN);                                  /* and now not at all */
    assert_false(replica_tail_reappended(&tail, 13, 5, at(1152)));
    for (uint64_t index = 11; index < 14; index++)
        assert_false(replica_tail_reappended(&tail, index, 5, at(1024 + 64 * index)));
    assert_true(replica_tail_reappended(&tail, 14, 5, at(1024 + 64 * 14)));
    assert_int_equal(replica_tail_floor(&tail, 10), at(1024 + 64 * 11));
    assert_int_equal(replica_tail_find(&tail, 10), at(64));
    assert_int_equal(replica_tail_find(&tail, 13), at(1024 + 64 * 11));
}

static void the_floor_waits_for_a_note(void **state) {
    (void)state;
    read(10, 5, 64);
    read(11, 5, 128);
    replica_tail_overwrite(&tail, 10);
    assert_int_equal(replica_tail_last(&tail), 9);
    assert_int_equal(replica_tail_floor(&tail, 9), at(64));
    replica_tail_replace(&tail, 20, 7);
    replica_tail_noted(&tail);
    assert_int_equal(replica_tail_floor(&tail, 20), at(64));
    replica_tail_noted(&tail);
    assert_int_equal(replica_tail_floor(&tail, 20), 0);
    assert_int_equal(replica_tail_last(&tail), 20);
}

static void what_was_cut_in_flight_holds_the_floor_too(void **state) {
    (void)state;
    append(6, ENTRY_PLAIN);
    replica_tail_overwrite(&tail, 10);
    replica_tail_place(&tail, 10, 1, 6, at(64));
    assert_int_equal(replica_tail_floor(&tail, 9), at(64));
    replica_tail_noted(&tail);
    assert_int_equal(replica_tail_floor(&tail, 9), 0);
}

static void what_was_forgotten_meanwhile_is_not_brought_back(void **state) {
    (void)state;
    for (uint64_t index = 10; index < 14; index++)
        read(index, index, 64 * (index - 9));
    for (uint64_t index = 10; index < 13; index++)
        assert_false(replica_tail_reappended(&tail, index, index, at(1024 + 64 * index)));
    replica_tail_forget(&tail, at(192), 12);
    assert_true(replica_tail_reappended(&tail, 13, 13, at(1024 + 64 * 13)));
    assert_int_equal(replica_tail_first(&tail), 12);
    assert_int_equal(replica_tail_find(&tail, 12), at(1024 + 64 * 12));
}

static void a_copy_of_what_was_replaced_since_is_none(void **state) {
    (void)state;
    read(10, 5, 64);
    replica_tail_cut(&tail, 10);
    append(6, ENTRY_FIRST);
    replica_tail_place(&tail, 10, 1, 6, at(256));
    assert_false(replica_tail_reappended(&tail, 10, 5, at(128)));
    assert_int_equal(replica_tail_find(&tail, 10), at(256));
}

int main(void) {
    static const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_start_lists_what_follows_the_state, begin, done),
        cmocka_unit_test_setup_teardown(what_is_void_is_replaced_by_lower_terms_too, begin, done),
        cmocka_unit_test_setup_teardown(a_lost_note_or_entry_is_noticed, begin, done),
        cmocka_unit_test_setup_teardown(what_the_state_replaced_does_not_count, begin, done),
        cmocka_unit_test_setup_teardown(what_was_aside_may_become_void, begin, done),
        cmocka_unit_test_setup_teardown(places_come_when_a_batch_is_durable, begin, done),
        cmocka_unit_test_setup_teardown(changes_of_members_are_known, begin, done),
        cmocka_unit_test_setup_teardown(what_lies_before_the_floor_is_forgotten_unless_it_waits,
                                        begin, done),
        cmocka_unit_test_setup_teardown(a_tail_that_was_appended_again_lies_there_as_a_whole, begin,
                                        done),
        cmocka_unit_test_setup_teardown(the_floor_waits_for_a_note, begin, done),
        cmocka_unit_test_setup_teardown(what_was_cut_in_flight_holds_the_floor_too, begin, done),
        cmocka_unit_test_setup_teardown(what_was_forgotten_meanwhile_is_not_brought_back, begin,
                                        done),
        cmocka_unit_test_setup_teardown(a_copy_of_what_was_replaced_since_is_none, begin, done),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
