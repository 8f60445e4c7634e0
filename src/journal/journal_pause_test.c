/* Entries that wait behind a pause or a reserved slot. */
#include "journal/journal_rig.h"
#include "journal/retire.h"

static unsigned drained_count;

static void on_drained(JournalGroup *group, void *cookie) {
    (void)cookie;
    assert_true(group->in_flight == group->held);
    drained_count++;
}

static void entries_of_a_held_group_wait_in_order(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false), *memory = tally_new(3, 0, true);
    start();
    Journal *journal = all[0]->journal;
    drained_count = 0;
    append(one, 1);
    journal_pause(journal, &one->group, on_drained, NULL);
    assert_int_equal(drained_count, 0); /* one is in flight */
    append(one, 10);
    append(one, 100);
    while (!drained_count)
        turns(1);
    assert_true(one->sum == 1 && one->group.in_flight == 2 && one->group.held == 2);
    uint64_t value = 1000;
    Record draft = {.type = RECORD_PUBLISH, .payload = slice_from(&value, sizeof value)};
    journal_append_past_pause(journal, &one->group, &draft, &(ProposalContext){0}, false);
    while (one->group.in_flight > 2)
        turns(1);
    assert_true(one->sum == 1001 && drained_count == 1);
    journal_resume(journal, &one->group);
    turns_until_applied(one);
    assert_true(one->sum == 1111 && one->group.index_applied == 4);
    assert_string_equal(one->last_data, "reply.100");

    journal_pause(journal, &memory->group, on_drained, NULL);
    assert_int_equal(drained_count, 2); /* nothing was in flight */
    append(memory, 7);
    turns(2);
    assert_true(memory->sum == 0);
    journal_remove_group(journal, &memory->group);
    assert_true(memory->refused == 1 && memory->why == ERR_CLOSED && memory->group.in_flight == 0);
    close_store();
}

/* The owner of the pause cannot find the group any more, and may be gone when it drains. */
static void retiring_a_group_ends_its_pause(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false);
    start();
    Journal *journal = all[0]->journal;
    drained_count = 0;
    append(one, 1);
    journal_pause(journal, &one->group, on_drained, NULL);
    append(one, 10);
    journal_retire_group(journal, &one->group);
    while (!journal_apply_rest(&one->group))
        turns(1);
    assert_int_equal(drained_count, 0);
    assert_false(journal_is_paused(&one->group));
    assert_true(one->sum == 1 && one->refused == 1 && one->why == ERR_CLOSED);
    journal_remove_group(journal, &one->group);
    close_store();
}

static Task at_front;
static unsigned fronts;

static void on_front(Task *task) {
    (void)task;
    fronts++;
}

static void reserve_slot(Tally *tally) {
    journal_reserve_slot(all[0]->journal, &tally->group, &at_front);
}

/* With two entries. */
static void fill_place(Tally *tally, uint64_t value) {
    Journal *journal = all[0]->journal;
    Record draft = {.type = RECORD_PUBLISH, .payload = slice_from(&value, sizeof value)};
    assert_true(journal_is_reserved_first(&tally->group));
    journal_append_past_pause(journal, &tally->group, &draft, NULL, false);
    journal_append_past_pause(journal, &tally->group, &draft, NULL, false);
    journal_leave_slot(journal, &tally->group);
}

static void entries_wait_behind_a_reserved_slot(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false), *two = tally_new(2, 0, false);
    start();
    reserve_slot(one);
    append(one, 10);
    reserve_slot(one);
    append(one, 1000);
    turns(3);
    assert_true(one->sum == 0 && one->group.in_flight == 4 && one->group.held == 4);
    assert_false(journal_is_paused(&one->group));
    fill_place(one, 1);
    assert_true(one->group.in_flight == 5 && one->group.held == 2);
    fill_place(one, 100);
    assert_true(one->group.in_flight == 6 && one->group.held == 0);
    turns_until_applied(one);
    assert_true(one->sum == 1212 && one->group.index_applied == 6);
    assert_string_equal(one->last_data, "reply.1000");

    reserve_slot(two);
    append(two, 7);
    journal_remove_group(all[0]->journal, &two->group);
    assert_true(two->refused == 1 && two->why == ERR_CLOSED && two->group.in_flight == 0);
    close_store();
}

static void a_pause_begins_behind_a_reserved_slot(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false);
    start();
    Journal *journal = all[0]->journal;
    task_init(&at_front, on_front);
    for (unsigned way = 0; way < 3; way++) {
        one->sum = drained_count = fronts = 0;
        reserve_slot(one);
        journal_pause(journal, &one->group, on_drained, NULL);
        assert_true(journal_is_paused(&one->group));
        if (way < 2)
            append(one, 10);
        turns(3);
        assert_true(one->sum == 0 && drained_count == 0);
        if (way == 1) { /* it is given up before it began */
            journal_resume(journal, &one->group);
            assert_false(journal_is_paused(&one->group));
            append(one, 100);
        }
        fill_place(one, 1);
        if (way != 1) {
            while (!drained_count)
                turns(1);
            assert_true(one->sum == 2 && journal_is_paused(&one->group));
            reserve_slot(one);
            assert_false(journal_is_reserved_first(&one->group));
            journal_resume(journal, &one->group);
            assert_false(journal_is_paused(&one->group));
            while (one->group.in_flight > 1 || !fronts)
                turns(1);
            assert_true(one->sum == (way ? 2 : 12) && one->group.held == 1);
            fill_place(one, 100);
        }
        turns_until_applied(one);
        assert_int_equal(one->sum, way == 0 ? 212 : way == 1 ? 112 : 202);
    }
    close_store();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(entries_of_a_held_group_wait_in_order),
        TEST(retiring_a_group_ends_its_pause),
        TEST(entries_wait_behind_a_reserved_slot),
        TEST(a_pause_begins_behind_a_reserved_slot),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
