/* How a journal orders, applies and refuses entries. */
#include "journal/journal_rig.h"

static void entries_are_applied_after_the_sync_and_again_after_a_restart(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false), *two = tally_new(2, 1, false);
    start();
    for (uint64_t i = 1; i <= 1000; i++) {
        append(one, i);
        append(two, 2 * i);
    }
    assert_true(one->group.in_flight == 1000);
    assert_true(one->entries == 0);
    turns_until_applied(one);
    turns_until_applied(two);
    assert_true(one->entries == 1000 && one->sum == 500500 && one->group.index_applied == 1000);
    assert_true(two->sum == 1001000);
    assert_string_equal(one->last_data, "reply.1000");
    assert_ptr_equal(one->last_pointer, &all[0]);
    assert_false(one->is_replayed);
    close_store();

    open_store(0);
    one = tally_new(1, 0, false);
    two = tally_new(2, 1, false);
    start();
    assert_true(one->entries == 1000 && one->sum == 500500 && one->is_replayed);
    assert_true(one->group.index_last == 1000);
    assert_true(two->sum == 1001000);
    close_store();
}

/* In turns and through the log thread by chance: one order all the same, over several segments. */
static void with_a_sync_interval_entries_are_applied_in_the_turn_that_made_them(void **state) {
    (void)state;
    enum { ROUNDS = 3000, BYTES = 900 };
    sync_interval_ns = UINT64_C(3600000000000);
    open_store(1024 * 1024);
    Tally *one = tally_new(1, 0, false), *two = tally_new(2, 1, false);
    start();
    unsigned in_turn = 0;
    uint64_t sum = 0;
    for (uint64_t i = 1; i <= ROUNDS; i++) {
        append_bytes(one, i, BYTES);
        append_bytes(two, 2 * i, BYTES);
        worker_turn(all[0], false);
        worker_turn(all[1], false);
        in_turn += one->group.in_flight == 0;
        sum += i;
        if (i % 8 == 0) { /* what the log thread has, comes back, and the turn is ours again */
            turns_until_applied(one);
            turns_until_applied(two);
        }
    }
    assert_true(in_turn > ROUNDS / 10);
    turns_until_applied(one);
    turns_until_applied(two);
    assert_true(one->entries == ROUNDS && one->sum == sum && one->group.index_applied == ROUNDS);
    assert_true(two->entries == ROUNDS && two->sum == 2 * sum);
    close_store();

    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    two = tally_new(2, 1, false);
    start();
    assert_true(damaged_bytes == 0);
    assert_true(one->entries == ROUNDS && one->sum == sum && one->group.index_last == ROUNDS);
    assert_true(two->entries == ROUNDS && two->sum == 2 * sum);
    close_store();
    sync_interval_ns = 0;
}

static void memory_entries_are_applied_in_the_same_turn_with_what_they_append(void **state) {
    (void)state;
    open_store(0);
    Tally *source = tally_new(1, 0, true), *sink = tally_new(2, 0, true);
    Tally *kept = tally_new(3, 0, false);
    start();
    source->echo = source;
    source->echo_left = 10;
    sink->echo = kept;
    sink->echo_left = 1;
    append(source, 1);
    append(sink, 9);
    worker_turn(all[0], false);
    assert_true(source->entries == 11 && sink->entries == 1);
    turns_until_applied(kept);
    assert_true(kept->sum == 9);
    close_store();
}

static void endless_echoes_do_not_hold_up_the_turn(void **state) {
    (void)state;
    open_store(0);
    Tally *source = tally_new(1, 0, true);
    start();
    source->echo = source;
    source->echo_left = 100000;
    append(source, 1);
    worker_turn(all[0], false);
    assert_true(source->entries > 1000 && source->entries < 50000);
    turns_until_applied(source);
    assert_true(source->entries == 100001);
    close_store();
}

static void a_group_that_leaves_has_its_entries_refused(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false), *two = tally_new(2, 0, false);
    start();
    for (int i = 0; i < 10; i++) {
        append(one, 1);
        append(two, 1);
    }
    worker_turn(all[0], false); /* these are with the log now */
    append(two, 1);
    journal_remove_group(all[0]->journal, &two->group);
    assert_true(two->group.in_flight == 0);
    assert_true(two->refused + two->entries == 11);
    assert_int_equal(two->why, ERR_CLOSED);
    uint64_t entries = two->entries;
    turns_until_applied(one);
    assert_true(one->entries == 10);
    assert_true(two->entries == entries);
    close_store();
}

static void a_group_may_leave_while_its_chunk_is_applied(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false), *two = tally_new(2, 0, false);
    start();
    append(two, 1);
    append(one, 1);
    append(two, 1);
    append(one, 1);
    one->remove = two;
    turns_until_applied(one);
    assert_true(two->entries == 1 && two->refused == 1);
    assert_true(one->entries == 2);
    close_store();
}

static void an_entry_that_is_too_large_is_refused(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false);
    start();
    append_bytes(one, 1, RECORD_BYTES_MAX);
    assert_true(one->refused == 0); /* not from within append */
    worker_turn(all[0], false);
    assert_true(one->refused == 1 && one->why == ERR_FULL);
    assert_true(one->group.in_flight == 0 && one->group.index_last == 0);
    append(one, 1);
    turns_until_applied(one);
    assert_true(one->entries == 1);
    close_store();
}

static void what_was_made_before_a_refusal_was_known_is_refused_too(void **state) {
    (void)state;
    open_store(512 * 1024);
    Tally *large = tally_new(1, 0, false), *small = tally_new(2, 0, false);
    start();
    append_bytes(large, 1, 1200 * 1024); /* fits into no segment, and fills a chunk */
    append(small, 2);
    append(small, 4);
    turns_until_applied(large);
    turns_until_applied(small);
    assert_int_equal(large->refused, 1);
    assert_int_equal(large->why, ERR_FULL);
    assert_int_equal(small->refused, 2);
    assert_int_equal(small->sum, 0);
    turns(20); /* what was refused comes back from the log */
    append(small, 8);
    turns_until_applied(small);
    assert_int_equal(small->sum, 8);
    close_store();

    open_store(512 * 1024);
    small = tally_new(2, 0, false);
    start();
    assert_int_equal(small->sum, 8);
    close_store();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(entries_are_applied_after_the_sync_and_again_after_a_restart),
        TEST(with_a_sync_interval_entries_are_applied_in_the_turn_that_made_them),
        TEST(memory_entries_are_applied_in_the_same_turn_with_what_they_append),
        TEST(endless_echoes_do_not_hold_up_the_turn),
        TEST(a_group_that_leaves_has_its_entries_refused),
        TEST(a_group_may_leave_while_its_chunk_is_applied),
        TEST(an_entry_that_is_too_large_is_refused),
        TEST(what_was_made_before_a_refusal_was_known_is_refused_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
