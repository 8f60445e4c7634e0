/* What consumers find again: from the log, from a checkpoint, beside a server that serves. */
#include "rig/world_consumer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "io/clock.h"

#include "base/varint.h"
#include "rig/consumer_script.h"

static const uint64_t MS = NS_PER_MS;

static void deliveries_whose_entry_was_refused_are_told_again(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_WORKQUEUE);
    rig_sub(rig, "in");
    store("abcd");
    create("C", "{" EXPLICIT "}");
    rig->holds_commits = true;
    rig_pull(rig, "C", "in", "3");
    rig_refuse(rig, ERR_IO);
    rig->holds_commits = false;
    rig_pull(rig, "C", "in", "1");
    rig_ack(rig, "C", "1.2.2", "", "r");
    info("C", "delivered 4/4 floor 0/0 ack 3 redelivered 0 waiting 0 pending 0");

    ConsumerSet *other = rig_other_set(rig, 0);
    rig_replay(rig, other, 0);
    consumer_set_start(other);
    Consumer *consumer = consumer_set_find(other, LIT("C"));
    assert_non_null(consumer);
    assert_int_equal(consumer->delivered.sseq, 4);
    assert_int_equal(consumer_pending_count(consumer), 3);
    assert_null(pending_find(&consumer->acks->pending, 2));
    rig_other_free(other);
    rig_free(rig);
}

static ConsumerSet *replay_without(size_t damaged) {
    ConsumerSet *other = rig_other_set(rig, 0);
    for (size_t i = 0; i < script.entry_count; i++) {
        const ScriptEntry *entry = &script.entries[i];
        JournalGroup *group = &other->stream->group;
        if (i == damaged)
            stream_group_ops.lost(group, &entry->record, entry->place);
        else
            stream_group_ops.apply(group, &entry->record, entry->place, entry->bytes, NULL);
    }
    consumer_set_start(other);
    return other;
}

static void deliveries_whose_entry_is_damaged_are_pending_after_a_restart(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_WORKQUEUE);
    rig_sub(rig, "in");
    store("aabaaa");
    create("C", "{" EXPLICIT ",\"filter_subject\":\"s.a\"}");
    rig_pull(rig, "C", "in", "1");
    rig_ack(rig, "C", "1.1.1", "", "r");
    size_t damaged = script.entry_count;
    rig_pull(rig, "C", "in", "2");
    rig_pull(rig, "C", "in", "1");
    info("C", "delivered 4/5 floor 1/1 ack 3 redelivered 0 waiting 0 pending 1");

    ConsumerSet *other = replay_without(damaged);
    Consumer *consumer = consumer_set_find(other, LIT("C"));
    assert_int_equal(consumer->delivered.sseq, 5);
    assert_int_equal(consumer_pending_count(consumer), 3);
    assert_int_equal(pending_find(&consumer->acks->pending, 2)->dseq, 2);
    assert_int_equal(pending_find(&consumer->acks->pending, 4)->dseq, 3);
    rig_other_free(other);
    rig_free(rig);
}

static void a_consumer_whose_state_was_refused_enters_the_log_with_the_config(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_LIMITS);
    create("C", "{" EXPLICIT ",\"durable_name\":\"C\",\"mem_storage\":true}");
    StreamConfig *config = stream_config_copy(rig->stream->config);
    config->retention = RETENTION_INTEREST;
    stream_propose_config(rig->stream, config, NULL);
    size_t refused = script.entry_count;
    rig_refuse(rig, ERR_IO);
    rig_advance_ms(rig, 1000);
    assert_int_equal(rig->stream->config->retention, RETENTION_INTEREST);
    store("a");

    ConsumerSet *other = rig_other_set(rig, 0);
    rig_replay(rig, other, refused);
    assert_int_equal(other->stream->state.messages, 1);
    assert_non_null(consumer_set_find(other, LIT("C")));
    rig_other_free(other);
    rig_free(rig);
}

static void a_damaged_reset_brings_back_nothing_that_it_has_passed(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_LIMITS);
    rig_sub(rig, "in");
    store("aaaaa");
    create("C", "{" EXPLICIT "}");
    size_t damaged = script.entry_count;
    (void)rig_reset(rig, "C", 5);
    rig_pull(rig, "C", "in", "1");

    ConsumerSet *other = replay_without(damaged);
    assert_int_equal(consumer_pending_count(consumer_set_find(other, LIT("C"))), 1);
    rig_other_free(other);
    rig_free(rig);
}

/* The log refuses the change at first. A publish follows the second try before that is applied. */
static void check_publish_behind_a_repeated_config(const char *name, const char *consumer) {
    (void)rig_new(STORAGE_FILE, RETENTION_LIMITS);
    create(name, consumer);
    StreamConfig *config = stream_config_copy(rig->stream->config);
    config->retention = RETENTION_INTEREST;
    stream_propose_config(rig->stream, config, NULL);
    size_t refused = script.entry_count;
    rig_refuse(rig, ERR_IO);
    rig->holds_commits = true;
    rig_advance_ms(rig, 1000);
    world_publish(rig->stream, "s.a", NULL, LIT("x"), "r");
    rig->holds_commits = false;
    rig_run(rig);
    assert_int_equal(rig->stream->state.messages, 1);

    ConsumerSet *other = rig_other_set(rig, 0);
    rig_replay(rig, other, refused);
    assert_int_equal(other->stream->state.messages, 1);
    rig_other_free(other);
    rig_free(rig);
}

static void a_repeated_config_follows_the_consumers_that_it_needs(void **state) {
    (void)state;
    check_publish_behind_a_repeated_config("C", "{" EXPLICIT
                                                ",\"durable_name\":\"C\",\"mem_storage\":true}");
}

static void a_repeated_config_follows_the_durable_consumer_of_a_source(void **state) {
    (void)state;
    check_publish_behind_a_repeated_config(
        "JS_SRC_a-abcdefgh", "{\"deliver_subject\":\"d\",\"ack_policy\":\"none\",\"direct\":true,"
                             "\"sourcing\":true,\"inactive_threshold\":10000000000}");
}

static void a_position_whose_entry_was_refused_is_told_again(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_INTEREST);
    rig_sub(rig, "in");
    create("C", "{\"ack_policy\":\"none\",\"durable_name\":\"C\"}");
    store("ab");
    rig->holds_commits = true;
    rig_pull(rig, "C", "in", "2");
    script.health = ERR_IO;
    rig_refuse(rig, ERR_IO);
    rig->holds_commits = false;
    rig_advance_ms(rig, 2500);
    assert_int_equal(rig->stream->state.messages, 2);
    script.health = OK;
    rig_advance_ms(rig, 1000);
    assert_int_equal(rig->stream->state.messages, 0);
    size_t entries = script.entry_count;
    rig_advance_ms(rig, 3000);
    assert_int_equal(script.entry_count, entries);
    rig_free(rig);
}

/* An ack that came in the turn in which the refusal becomes known. */
static void
what_was_collected_before_a_refusal_was_known_stands_behind_what_is_told_again(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_WORKQUEUE);
    rig_sub(rig, "in");
    store("abcd");
    create("C", "{" EXPLICIT "}");
    rig->holds_commits = true;
    rig_pull(rig, "C", "in", "3");
    rig_collect_ack(rig, "C", "1.2.2", "", "r");
    rig_refuse(rig, ERR_FULL);
    rig->holds_commits = false;
    rig_trace(rig);
    rig_run(rig);
    sent("r -\n");
    info("C", "delivered 3/3 floor 0/0 ack 2 redelivered 0 waiting 0 pending 1");

    ConsumerSet *other = rig_other_set(rig, 0);
    rig_replay(rig, other, 0);
    consumer_set_start(other);
    Consumer *consumer = consumer_set_find(other, LIT("C"));
    assert_non_null(consumer);
    assert_int_equal(consumer->delivered.sseq, 3);
    assert_int_equal(consumer_pending_count(consumer), 2);
    assert_null(pending_find(&consumer->acks->pending, 2));
    rig_other_free(other);
    rig_free(rig);
}

static void a_delay_that_is_over_is_not_waited_for_again_after_a_restart(void **state) {
    (void)state;
    Buf saved = {0};
    rig = rig_new(STORAGE_FILE, RETENTION_LIMITS);
    rig_sub(rig, "in");
    store("ab");
    create("C", "{" EXPLICIT "}");
    rig_pull(rig, "C", "in", "2");
    rig_ack(rig, "C", "1.1.1", "-NAK 300ms", "");
    rig_run(rig);
    rig_advance_ms(rig, 300); /* it waits for a request */
    consumer_set_save(rig->set, &saved);
    ConsumerSet *loaded = rig_other_set(rig, script.applied_count);
    assert_int_equal(consumer_set_load(loaded, buf_slice(&saved)), OK);
    consumer_set_start(loaded);
    const Consumer *consumer = consumer_set_find(loaded, LIT("C"));
    const Pending *pending = &consumer->acks->pending;
    uint64_t wake_ns = script.worker->now_ns + consumer_wake_ns(consumer);
    assert_int_equal(pending_find(pending, 1)->due_ns, wake_ns);
    uint64_t left_ns = script.worker->now_ns + 700 * MS;
    assert_int_equal(pending_find(pending, 2)->due_ns, left_ns > wake_ns ? left_ns : wake_ns);
    rig_other_free(loaded);
    buf_done(&saved);
    rig_free(rig);
}

/* How long after a start each message of C is due again, in ms; those that were due before are due
 * when it wakes: 0. */
static void check_waits(ConsumerSet *set, const uint64_t *waits_ms) {
    consumer_set_start(set);
    const Consumer *consumer = consumer_set_find(set, LIT("C"));
    uint64_t wake_ns = consumer_wake_ns(consumer);
    assert_true(wake_ns >= 500 * MS && wake_ns < 1500 * MS);
    for (uint64_t seq = 1; seq <= 5; seq++) {
        const PendingEntry *entry = pending_find(&consumer->acks->pending, seq);
        uint64_t wait_ns = waits_ms[seq - 1] ? waits_ms[seq - 1] * MS : wake_ns;
        assert_int_equal(entry->due_ns - script.worker->now_ns, wait_ns);
    }
    rig_other_free(set);
}

/* From the log, and from a checkpoint. */
static void deadlines_go_on_after_a_restart(void **state) {
    (void)state;
    static const struct {
        int64_t down_ms, clock_ms; /* by how much the time of day is set */
        uint64_t waits_ms[5];
    } cases[] = {
        {0, 0, {7000, 8000, 10000, 18000, 60000}},
        {2000, 0, {5000, 6000, 8000, 16000, 58000}},
        {8000, 0, {0, 0, 2000, 10000, 52000}},
        {0, -3600000, {7000, 8000, 10000, 18000, 60000}}, /* as if no time had passed */
        {0, 3600000, {0, 0, 0, 0, 0}},
    };
    Buf saved = {0};
    rig = rig_new(STORAGE_FILE, RETENTION_LIMITS);
    rig_sub(rig, "in");
    store("abcde");
    create("C", "{\"ack_policy\":\"explicit\",\"backoff\":[10000000000,20000000000]}");
    rig_pull(rig, "C", "in", "1");
    rig_advance_ms(rig, 1000);
    rig_pull(rig, "C", "in", "4"); /* 2 to 5 */
    rig_ack(rig, "C", "1.4.4", "-NAK", "");
    rig_pull(rig, "C", "in", "1"); /* 4 once more */
    rig_ack(rig, "C", "1.5.5", "-NAK 62s", "");
    rig_advance_ms(rig, 2000);
    rig_ack(rig, "C", "1.3.3", "+WPI", "");
    consumer_set_save(rig->set, &saved);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int64_t later_ns = (cases[i].down_ms + cases[i].clock_ms) * (int64_t)MS;
        ConsumerSet *replayed = rig_other_set(rig, 0),
                    *loaded = rig_other_set(rig, script.applied_count);
        rig_replay(rig, replayed, 0);
        assert_int_equal(consumer_set_load(loaded, buf_slice(&saved)), OK);
        replayed->stream->clock_ns = loaded->stream->clock_ns =
            world.wall_ns; /* a stream's clock never goes back */
        world.wall_ns += later_ns;
        world.mono_ns -= (uint64_t)later_ns;
        check_waits(replayed, cases[i].waits_ms);
        check_waits(loaded, cases[i].waits_ms);
        world.wall_ns -= later_ns;
        world.mono_ns += (uint64_t)later_ns;
    }
    buf_done(&saved);
    rig_free(rig);
}

/* What was pushed elsewhere comes to the new subject at once, also at the next start. */
static void who_is_pushed_elsewhere_gets_everything_again_after_a_restart(void **state) {
    (void)state;
    static const uint64_t waits_ms[5] = {0};
    rig = rig_new(STORAGE_FILE, RETENTION_LIMITS);
    rig_sub(rig, "d");
    store("abcde");
    create("C", "{" EXPLICIT ",\"deliver_subject\":\"d\"}");
    rig_unsub(rig, "d");
    create("C", "{" EXPLICIT ",\"deliver_subject\":\"e\"}");
    ConsumerSet *replayed = rig_other_set(rig, 0);
    rig_replay(rig, replayed, 0);
    check_waits(replayed, waits_ms);
    rig_free(rig);
}

/* It has no times of deliveries. */
static void a_checkpoint_of_version_2_lets_deadlines_begin_anew(void **state) {
    (void)state;
    static const Slice config =
        LIT("{\"durable_name\":\"C\",\"ack_policy\":\"explicit\",\"ack_wait\":10000000000}");
    static const uint64_t numbers[] = {0 /* flags */,
                                       2,
                                       2,
                                       0,
                                       0,
                                       0,
                                       0,
                                       /* pending */ 2,
                                       1,
                                       1,
                                       1,
                                       1,
                                       2,
                                       3,
                                       /* given up, delayed */ 0,
                                       0};
    Buf old = {0};
    rig = rig_new(STORAGE_FILE, RETENTION_LIMITS);
    store("ab");
    buf_append_lit(&old, "\2\1\1C\1");
    varint_write(&old, config.len);
    buf_append(&old, config);
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++)
        varint_write(&old, numbers[i]);
    ConsumerSet *loaded = rig_other_set(rig, script.applied_count);
    assert_int_equal(consumer_set_load(loaded, buf_slice(&old)), OK);
    consumer_set_start(loaded);
    const Pending *pending = &consumer_set_find(loaded, LIT("C"))->acks->pending;
    assert_int_equal(pending_find(pending, 1)->due_ns, script.worker->now_ns + 10000 * MS);
    assert_int_equal(pending_find(pending, 2)->due_ns, script.worker->now_ns + 10000 * MS);
    assert_int_equal(pending_find(pending, 2)->deliveries, 3);
    rig_other_free(loaded);
    buf_done(&old);
    rig_free(rig);
}

/* The replay gets the entries alone, and must find by itself what goes with them. */
static void a_new_filter_lets_messages_go_in_a_replay_too(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_INTEREST);
    create("A", "{" EXPLICIT ",\"filter_subject\":\"s.a\"}");
    store("a");
    create("A", "{" EXPLICIT ",\"filter_subject\":\"s.b\"}");
    assert_false(rig_is_live(1));

    ConsumerSet *replayed = rig_other_set(rig, 0);
    rig_replay(rig, replayed, 0);
    assert_int_equal(replayed->stream->state.last_seq, 1);
    assert_int_equal(replayed->stream->state.messages, 0);
    rig_other_free(replayed);
    rig_free(rig);
}

static void a_reset_lets_messages_go_in_a_replay_too_unless_it_was_forced(void **state) {
    (void)state;
    for (unsigned is_forced = 0; is_forced < 2; is_forced++) {
        (void)rig_new(STORAGE_FILE, RETENTION_INTEREST);
        create("A", "{" EXPLICIT "}");
        store("aaaaa");
        consumer_set_reset(rig->set, LIT("A"), 4, is_forced, world_call());
        rig_run(rig);
        assert_int_equal(rig->stream->state.messages, is_forced ? 5 : 2);

        ConsumerSet *replayed = rig_other_set(rig, 0);
        rig_replay(rig, replayed, 0);
        assert_int_equal(replayed->stream->state.messages, is_forced ? 5 : 2);
        rig_other_free(replayed);
        rig_free(rig);
    }
}

/* As on the server that leads a replicated stream. */
static void who_serves_changes_nothing_before_the_others_are_told(void **state) {
    (void)state;
    (void)rig_new(STORAGE_FILE, RETENTION_WORKQUEUE);
    rig_replicate(rig);
    rig_sub(rig, "in");
    create("C", "{" EXPLICIT "}");
    store("ab");
    const Consumer *told = consumer_set_find(rig->stream->consumers, LIT("C"));
    rig->holds_commits = true;
    rig_pull(rig, "C", "in", "2");
    rig_ack(rig, "C", "1.1.1", "", "r");
    assert_int_equal(rig_consumer(rig, "C")->delivered.sseq, 2);
    assert_int_equal(told->delivered.sseq, 0);
    assert_true(rig_is_live(1));

    rig->holds_commits = false;
    rig_run(rig);
    info("C", "delivered 2/2 floor 1/1 ack 1 redelivered 0 waiting 0 pending 0");
    assert_false(rig_is_live(1));
    assert_true(rig_is_live(2));
    assert_int_equal(told->delivered.sseq, 2);
    assert_int_equal(consumer_pending_count(told), 1);
    rig_free(rig);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(deliveries_whose_entry_was_refused_are_told_again),
        cmocka_unit_test(
            what_was_collected_before_a_refusal_was_known_stands_behind_what_is_told_again),
        cmocka_unit_test(a_delay_that_is_over_is_not_waited_for_again_after_a_restart),
        cmocka_unit_test(deadlines_go_on_after_a_restart),
        cmocka_unit_test(who_is_pushed_elsewhere_gets_everything_again_after_a_restart),
        cmocka_unit_test(a_checkpoint_of_version_2_lets_deadlines_begin_anew),
        cmocka_unit_test(a_new_filter_lets_messages_go_in_a_replay_too),
        cmocka_unit_test(a_reset_lets_messages_go_in_a_replay_too_unless_it_was_forced),
        cmocka_unit_test(who_serves_changes_nothing_before_the_others_are_told),
        cmocka_unit_test(deliveries_whose_entry_is_damaged_are_pending_after_a_restart),
        cmocka_unit_test(a_consumer_whose_state_was_refused_enters_the_log_with_the_config),
        cmocka_unit_test(a_damaged_reset_brings_back_nothing_that_it_has_passed),
        cmocka_unit_test(a_repeated_config_follows_the_consumers_that_it_needs),
        cmocka_unit_test(a_repeated_config_follows_the_durable_consumer_of_a_source),
        cmocka_unit_test(a_position_whose_entry_was_refused_is_told_again),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
