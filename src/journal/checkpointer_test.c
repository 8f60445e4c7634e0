/* When checkpoints are made and what they free; the pace of the work beside them. */
#include "io/clock.h"
#include "journal/group_share.h"
#include "journal/journal_rig.h"
#include "store/log/log_space.h"

enum { MIB = 1024 * 1024, VALUE_BYTES = 128 * 1024 };

static void checkpoints_free_the_log_and_are_what_a_restart_begins_with(void **state) {
    (void)state;
    open_store(1024 * 1024);
    Tally *one = tally_new(1, 0, false), *two = tally_new(2, 1, false);
    Tally *passing = tally_new(3, 1, true);
    start();
    append(passing, 1);
    append(two, 77);
    turns_until_applied(two);
    for (uint64_t i = 1; i <= 1000; i++) {
        append_bytes(one, i, 60000);
        if (i % 10 == 0)
            turns_until_applied(one);
    }
    for (int i = 0; i < 1000; i++)
        for (unsigned k = 0; k <= WORKERS; k++)
            worker_turn(all[k], false);
    assert_true(log_bytes_used(journal_log(all[0]->journal)) <
                25 * 1024 * 1024); /* of 60 MB written */
    close_store();

    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    two = tally_new(2, 1, false);
    start();
    assert_true(one->group.index_loaded > 0);
    assert_true(one->entries == 1000 && one->sum == 500500);
    assert_true(one->group.index_last == 1000);
    assert_true(two->entries == 1 && two->sum == 77 && two->placed == 0);
    assert_true(report.records < 500); /* of 1002: what the checkpoint covers is not read */
    append(one, 500);
    turns_until_applied(one);
    assert_true(one->sum == 501000 && one->group.index_applied == 1001);
    close_store();

    /* One that wants its records gets them. */
    does_load_ask_for_records = true;
    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    two = tally_new(2, 1, false);
    start();
    does_load_ask_for_records = false;
    assert_true(two->entries == 1 && two->sum == 77 && two->placed == 1);
    assert_true(one->sum == 501000);
    close_store();
    assert_true(damaged_bytes == 0);
}

static void checkpoints_are_made_of_many_small_entries_too(void **state) {
    (void)state;
    open_store(1024 * 1024);
    Tally *one = tally_new(1, 0, false);
    start();
    /* 2.8 MB, of the 4 MB after which size would count. */
    for (uint64_t i = 1; i <= 50000; i++) {
        append(one, i);
        if (i % 1000 == 0)
            turns_until_applied(one);
    }
    for (int i = 0; i < 1000; i++)
        for (unsigned k = 0; k <= WORKERS; k++)
            worker_turn(all[k], false);
    close_store();

    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    start();
    assert_true(one->group.index_loaded > 0);
    assert_true(one->entries == 50000 && one->group.index_last == 50000);
    close_store();
}

static void a_worker_that_sleeps_makes_checkpoints_of_what_others_write(void **state) {
    (void)state;
    open_store(1024 * 1024);
    Tally *two = tally_new(2, 1, false);
    start();
    worker_turn(all[0], false);
    for (uint64_t i = 1; i <= 100; i++) {
        append_bytes(two, i, 60000);
        while (two->group.in_flight)
            worker_turn(all[1], false);
    }
    char path[100];
    (void)snprintf(path, sizeof path, "%s/checkpoint.1", dir);
    worker_turn(all[0], true); /* it is woken */
    for (int i = 0; i < 1000 && access(path, F_OK) != 0; i++)
        for (unsigned k = 0; k <= WORKERS; k++)
            worker_turn(all[k], false);
    assert_int_equal(access(path, F_OK), 0);
    close_store();
}

/* With the default sizes, and too little for a checkpoint by growth. Returns the log's size. */
static uint64_t write_values(unsigned mib, bool do_stay) {
    open_store(64 * MIB);
    Tally *one = tally_new(1, 0, false);
    start();
    Log *log = journal_log(all[0]->journal);
    for (uint64_t i = 1; i <= mib * (MIB / VALUE_BYTES); i++) {
        append_bytes(one, i, VALUE_BYTES);
        if (i % 16)
            continue;
        turns_until_applied(one);
        if (do_stay)
            log_add_live(log, one->live[i % LIVE_MAX].place, 16 * VALUE_BYTES);
    }
    uint64_t bytes = log_bytes_used(log);
    assert_true((log_floor(log) == 0) == do_stay);
    close_store();
    return bytes;
}

static void a_log_that_is_mostly_dead_is_given_up_sooner(void **state) {
    (void)state;
    assert_in_range(write_values(240, false), 8 * MIB, 160 * MIB);
}

static void a_log_that_only_grows_gets_no_checkpoint_for_space(void **state) {
    (void)state;
    char path[100];
    (void)write_values(170, true);
    (void)snprintf(path, sizeof path, "%s/checkpoint.1", dir);
    assert_int_not_equal(access(path, F_OK), 0);
}

static void turns_until_at_rest(void) {
    while (!journal_store_is_at_rest(store))
        for (unsigned i = 0; i <= WORKERS; i++)
            worker_turn(all[i], false);
}

static void a_store_is_at_rest_until_something_is_to_be_done(void **state) {
    (void)state;
    clean_ns = 1; /* a look each turn */
    open_store(1024 * 1024);
    clean_ns = 0;
    Tally *two = tally_new(2, 1, false);
    start();
    turns_until_at_rest();
    const Log *log = journal_log(all[0]->journal);
    const LogPosition head = log_head(log);
    append(two, 1);
    while (two->group.in_flight || log_head(log) == head) /* The log moves its head last. */
        worker_turn(all[1], false);
    assert_false(journal_store_is_at_rest(store)); /* though worker 0 sleeps */
    turns_until_at_rest();
    journal_request_checkpoints(store);
    worker_turn(all[0], false);
    assert_false(journal_store_is_at_rest(store));
    turns_until_at_rest();
    char path[100];
    (void)snprintf(path, sizeof path, "%s/checkpoint.2", dir);
    assert_int_equal(access(path, F_OK), 0);
    close_store();
}

/* As an entry of a move does. */
static void append_moved(Tally *tally, GroupMove *move) {
    append_bytes(tally, 1, 10000);
    move->entries++;
    move->bytes += 10000;
    turns_until_applied(tally);
}

static void share_for_long(Journal *journal) {
    disk_share_note_small(journal_disk_share(journal), clock_mono_ns() + UINT64_C(3600) * NS_PER_S);
}

static void a_move_goes_on_in_small_pieces_with_pauses_once_clients_write(void **state) {
    (void)state;
    offload = offload_new(1);
    open_store(4 * 1024 * 1024);
    Journal *journal = all[0]->journal;
    start();
    GroupMove move = {.entry_bytes = 500000, .piece_bytes = 20000, .bytes = MIB};
    assert_int_equal(journal_move_pause_ns(journal, &move), 0);
    assert_int_equal(move.piece_bytes, 500000); /* nobody is there */
    share_for_long(journal);
    move.bytes += MIB;
    assert_true(journal_move_pause_ns(journal, &move) > 0);
    assert_true(move.piece_bytes < 100000);
    assert_int_equal(journal_move_pause_ns(journal, &move), 0); /* nothing was written since */
    offload_stop(offload);
    offload = NULL;
    close_store();
}

static void a_move_keeps_up_with_clients_when_the_log_needs_space(void **state) {
    (void)state;
    offload = offload_new(1);
    open_store(64 * MIB);
    Tally *one = tally_new(1, 0, false);
    start();
    Journal *journal = all[0]->journal;
    log_set_size_goal(journal_log(journal), 64 * MIB);
    GroupMove move = {.kind = MOVE_OUT, .entry_bytes = 500000, .piece_bytes = 20000};
    share_for_long(journal);
    log_keep_all(journal_log(journal));
    for (unsigned mib = 1; mib <= 100; mib++) {
        append_bytes(one, 1, MIB);
        turns_until_applied(one); /* the log's head may lag by the last block */
        append_moved(one, &move);
        uint64_t pause_ns = journal_move_pause_ns(journal, &move);
        if (mib == 20)
            assert_true(disk_share_is_shared(journal_disk_share(journal), clock_mono_ns()));
        if (mib == 40)
            assert_true(move.piece_bytes > MIB / 4);
        if (mib == 100)
            assert_true(pause_ns == 0 &&
                        !disk_share_is_shared(journal_disk_share(journal), clock_mono_ns()));
    }
    offload_stop(offload);
    offload = NULL;
    close_store();
}

static void a_checkpoint_that_is_asked_for_is_made_though_little_is_new(void **state) {
    (void)state;
    open_store(1024 * 1024);
    Tally *one = tally_new(1, 0, false);
    (void)tally_new(2, 1, false);
    start();
    for (uint64_t i = 1; i <= 10; i++)
        append(one, i);
    turns_until_applied(one);
    ask_for_checkpoint();
    append(one, 100);
    turns_until_applied(one);
    close_store();

    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    (void)tally_new(2, 1, false);
    start();
    assert_true(one->group.index_loaded == 10);
    assert_true(one->entries == 11 && one->sum == 155);
    ask_for_checkpoint();
    ask_for_checkpoint(); /* nothing is new: answered all the same */
    close_store();

    open_store(1024 * 1024);
    one = tally_new(1, 0, false);
    (void)tally_new(2, 1, false);
    start();
    assert_true(one->group.index_loaded == 11 && one->sum == 155);
    close_store();
}

static unsigned mails_arrived, groups_saved_before_mail, groups_saved_after_mail;

static void on_catalog_mail(Worker *here, Mail *mail) {
    mails_arrived++;
    mem_free(mail);
}

static void save_with_mail(JournalGroup *group, Buf *out) {
    if (group->id != 0) {
        groups_saved_after_mail += mails_arrived > 0;
        groups_saved_before_mail += mails_arrived == 0;
    } else if (mails_arrived == 0) {
        Mail *mail = mem_zalloc(sizeof *mail);
        mail->arrive = on_catalog_mail;
        worker_post(group->home, group->home, mail);
    }
    tally_save(group, out);
}

static void mail_from_the_catalog_arrives_before_a_stream_is_saved(void **state) {
    static GroupOps ops;
    ops = tally_ops;
    ops.save = save_with_mail;
    open_store(1 << 20);
    Tally *catalog = tally_new(0, 0, false), *stream = tally_new(2, 0, false);
    catalog->group.ops = stream->group.ops = &ops;
    start();
    for (unsigned i = 0; i < 2; i++) { /* the log reports a write before it moves its head */
        append(stream, 1);
        turns_until_applied(stream);
    }
    ask_for_checkpoint();
    assert_true(groups_saved_after_mail > 0);
    assert_int_equal(groups_saved_before_mail, 0);
    close_store();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(mail_from_the_catalog_arrives_before_a_stream_is_saved),
        TEST(checkpoints_free_the_log_and_are_what_a_restart_begins_with),
        TEST(checkpoints_are_made_of_many_small_entries_too),
        TEST(a_worker_that_sleeps_makes_checkpoints_of_what_others_write),
        TEST(a_log_that_is_mostly_dead_is_given_up_sooner),
        TEST(a_log_that_only_grows_gets_no_checkpoint_for_space),
        TEST(a_store_is_at_rest_until_something_is_to_be_done),
        TEST(a_move_goes_on_in_small_pieces_with_pauses_once_clients_write),
        TEST(a_move_keeps_up_with_clients_when_the_log_needs_space),
        TEST(a_checkpoint_that_is_asked_for_is_made_though_little_is_new),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
