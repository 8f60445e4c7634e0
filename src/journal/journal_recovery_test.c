/* What a start does with unknown entries, damage and lost checkpoints. */
#include "journal/journal_rig.h"

static void entries_of_an_unknown_group_are_skipped(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false), *gone = tally_new(2, 0, false);
    start();
    append(one, 5);
    append(gone, 7);
    append(one, 6);
    turns_until_applied(one);
    turns_until_applied(gone);
    close_store();
    open_store(0);
    one = tally_new(1, 0, false);
    start();
    assert_true(one->sum == 11);
    close_store();
}

static void a_log_with_entries_of_a_later_version_is_refused(void **state) {
    (void)state;
    open_store(0);
    Tally *one = tally_new(1, 0, false);
    start();
    append(one, 5);
    Record draft = {.type = (RecordType)99, .payload = LIT("12345678")};
    journal_append(all[0]->journal, &one->group, &draft, &(ProposalContext){.kind = 1}, false);
    turns_until_applied(one);
    close_store();
    JournalRecovery recovery = {.find = find, .damaged = on_damaged};
    for (int tries = 0; tries < 2; tries++) { /* and again: nothing was changed */
        open_store(0);
        one = tally_new(1, 0, false);
        assert_int_equal(journal_store_recover(store, &recovery), ERR_VERSION);
        assert_int_equal(one->entries, 1);
        log_report_done(&report);
        close_store();
    }
}

static void damage_payload(uint64_t value) {
    char path[100];
    (void)snprintf(path, sizeof path, "%s/log/1.log", dir);
    FILE *file = fopen(path, "r+b");
    assert_non_null(file);
    char *bytes = mem_alloc(1024 * 1024);
    size_t len = fread(bytes, 1, 1024 * 1024, file);
    char *at = memmem(bytes, len, &value, sizeof value);
    assert_non_null(at);
    *at ^= 3;
    assert_int_equal(fseek(file, at - bytes, SEEK_SET), 0);
    assert_int_equal(fwrite(at, 1, 1, file), 1);
    assert_int_equal(fclose(file), 0);
    mem_free(bytes);
}

static void who_wants_its_records_gets_the_intact_ones(void **state) {
    (void)state;
    const uint64_t value = 0x1122334455667788;
    open_store(1024 * 1024);
    Tally *one = tally_new(1, 0, false);
    start();
    append(one, 1);
    append(one, value);
    append(one, 3);
    turns_until_applied(one);
    ask_for_checkpoint();
    close_store();

    damage_payload(value);
    does_load_ask_for_records = true;
    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    start();
    does_load_ask_for_records = false;
    assert_true(one->sum == value + 4 && one->placed == 2);
    close_store();
    damaged_bytes = 0;
}

/* Else its group would take what was refused for stored and lost, and what follows shifts. */
static void damage_elsewhere_does_not_explain_what_was_refused(void **state) {
    (void)state;
    const uint64_t value = 0x1122334455667788;
    open_store(512 * 1024);
    Tally *large = tally_new(1, 0, false), *small = tally_new(2, 0, false);
    Tally *other = tally_new(3, 0, false);
    start();
    append(small, 1);
    append(other, value);
    turns_until_applied(other);
    append_bytes(large, 1, 1200 * 1024);
    append(small, 2);
    append(small, 4);
    turns_until_applied(small);
    assert_int_equal(small->refused, 2);
    turns(20);
    append(small, 8);
    turns_until_applied(small);
    close_store();

    damage_payload(value);
    open_store(512 * 1024);
    small = tally_new(2, 0, false);
    other = tally_new(3, 0, false);
    start();
    assert_int_equal(other->lost, 1);
    assert_int_equal(small->lost, 0);
    assert_int_equal(small->sum, 9);
    close_store();
    damaged_bytes = 0;
}

static void all_checkpoints_may_be_lost_while_the_log_has_everything(void **state) {
    (void)state;
    open_store(1024 * 1024);
    Tally *one = tally_new(1, 0, false);
    start();
    for (uint64_t i = 1; i <= 4; i++) {
        append(one, i);
        turns_until_applied(one);
        ask_for_checkpoint();
    }
    assert_true(log_floor(journal_log(all[0]->journal)) > 0);
    close_store();

    for (unsigned generation = 1; generation <= 5; generation++) {
        char path[100];
        (void)snprintf(path, sizeof path, "%s/checkpoint.%u", dir, generation);
        (void)unlink(path);
    }
    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    start();
    assert_true(one->sum == 10 && one->entries == 4);
    append(one, 5);
    turns_until_applied(one);
    ask_for_checkpoint(); /* they are made again */
    close_store();

    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    start();
    assert_true(one->group.index_loaded == 5 && one->sum == 15);
    close_store();
}

/* What a start does that is to be tried again with one checkpoint fewer. */
static void give_up_a_checkpoint(void) {
    JournalRecovery recovery = {.find = find, .damaged = on_damaged};
    open_store(1024 * 1024);
    (void)tally_new(1, 0, false);
    assert_int_equal(journal_store_recover(store, &recovery), ERR_AGAIN);
    log_report_done(&report);
    close_store();
}

static bool is_set_aside(unsigned generation) {
    char path[100];
    (void)snprintf(path, sizeof path, "%s/bad/checkpoint.%u", dir, generation);
    return access(path, F_OK) == 0;
}

static void
a_state_that_is_not_understood_gives_way_to_the_one_before_and_to_the_log(void **state) {
    (void)state;
    open_store(1024 * 1024);
    Tally *one = tally_new(1, 0, false);
    start();
    for (uint64_t i = 1; i <= 3; i++) {
        append(one, 10 * i);
        turns_until_applied(one);
        if (i < 3)
            ask_for_checkpoint();
    }
    close_store();

    sum_not_understood = 30; /* of the second checkpoint */
    give_up_a_checkpoint();
    assert_true(is_set_aside(2) && !is_set_aside(1));
    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    start();
    assert_true(one->group.index_loaded == 1 && one->sum == 60 && one->entries == 3);
    close_store();

    sum_not_understood = 10; /* of the first: the log has everything */
    give_up_a_checkpoint();
    assert_true(is_set_aside(1));
    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    start();
    assert_true(one->group.index_loaded == 0 && one->sum == 60 && one->entries == 3);
    close_store();
    sum_not_understood = 0;
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(entries_of_an_unknown_group_are_skipped),
        TEST(a_log_with_entries_of_a_later_version_is_refused),
        TEST(who_wants_its_records_gets_the_intact_ones),
        TEST(damage_elsewhere_does_not_explain_what_was_refused),
        TEST(all_checkpoints_may_be_lost_while_the_log_has_everything),
        TEST(a_state_that_is_not_understood_gives_way_to_the_one_before_and_to_the_log),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
