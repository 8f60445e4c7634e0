/* A stream stores and removes many messages in steps. */
#include "rig/turns.h"

/* In messages of fill. */
static uint64_t count_in_log(void) {
    JournalSpace space;
    journal_store_space(world.store, &space);
    return space.live_bytes / (RECORD_HEADER_BYTES + strlen("s.00000x"));
}

static void a_flood_is_stored_in_steps(void **state) {
    static const char *const storages[] = {"", ",\"storage\":\"memory\""};
    for (unsigned i = 0; i < 2; i++) {
        world_succeed("$JS.API.STREAM.CREATE.S", config(storages[i]));
        flood(100);
        assert_int_equal(step_and_watch(count_messages, NULL), MESSAGES);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void a_checkpoint_has_what_waited_for_its_turn(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    flood(100);
    while (count_messages() == 0)
        world_step(1);
    uint64_t number = journal_want_checkpoint(world.all[0]->journal);
    while (!journal_has_checkpoint(world.all[0]->journal, number))
        world_step(1);
    world_step(STEPS);
    expect_after_restart(MESSAGES);
}

static void lower_limits_remove_in_steps_and_answer_after_them(void **state) {
    static const struct {
        const char *limit;
        uint64_t left;
    } cases[] = {
        {",\"max_msgs\":10", 10},
        {",\"max_bytes\":380", 10},
        {",\"max_msgs_per_subject\":2", 200},
        {",\"max_age\":100000000", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t answered_at = MESSAGES;
        fill("", 100);
        world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.x", config(cases[i].limit));
        assert_int_equal(step_and_watch(count_messages, &answered_at), cases[i].left);
        assert_int_equal(answered_at, cases[i].left);
        expect_after_restart(cases[i].left);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void publish_rollup(const char *headers) {
    Message message = {
        .subject = LIT("s.00000"), .reply = LIT("_INBOX.x"), .headers = slice_of_text(headers)};
    world.got_seen = world.got_count;
    (void)bus_publish(bus_account(world.all[0]->bus, 0), message.subject, &message, &world.port);
}

static void a_rollup_removes_in_steps_and_is_acknowledged_after_them(void **state) {
    static const char *const headers[] = {"NATS/1.0\r\nNats-Rollup: all\r\n\r\n",
                                          "NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"};
    for (unsigned i = 0; i < 2; i++) {
        uint64_t answered_at = MESSAGES, left = (i ? MESSAGES / 2 : 0) + 2;
        fill("", 2);
        publish_rollup(headers[i]);
        world_tell("s.00000", "", "behind it");
        assert_int_equal(step_and_watch(count_messages, &answered_at), left);
        assert_in_range(answered_at, left - 1, left);
        assert_string_equal(world_next(), "_INBOX.x {\"stream\":\"S\",\"seq\":30001}");
        assert_string_equal(world_next(), "silence");
        expect_after_restart(left);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void fill_for_two(const char *first) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"retention\":\"interest\""));
    create_consumer("a", first);
    create_consumer("b", ",\"durable_name\":\"b\",\"filter_subject\":\"s.00007\"");
    world_step(STEPS);
    flood(100);
    world_step(STEPS);
    assert_int_equal(count_messages(), MESSAGES);
}

static void what_only_a_deleted_consumer_wanted_goes_in_steps(void **state) {
    static const char *const kinds[] = {",\"durable_name\":\"a\",\"filter_subject\":\"s.*\"",
                                        ",\"mem_storage\":true"};
    for (unsigned i = 0; i < 2; i++) {
        fill_for_two(kinds[i]);
        world_tell("$JS.API.CONSUMER.DELETE.S.a", "_INBOX.x", "");
        assert_int_equal(step_and_watch(count_messages, NULL), MESSAGES / 100);
        if (i == 0)
            expect_after_restart(MESSAGES / 100);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void what_one_ack_covers_goes_in_steps(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"retention\":\"interest\""));
    world_succeed(
        "$JS.API.CONSUMER.CREATE.S.a",
        "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"a\",\"ack_policy\":\"all\","
        "\"max_ack_pending\":-1}}");
    create_consumer("b", ",\"durable_name\":\"b\",\"filter_subject\":\"s.00007\"");
    world_step(STEPS);
    flood(100);
    world_step(STEPS);
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.a", "_INBOX.x", "30000");
    world_step(2 * STEPS);
    world_tell("$JS.ACK.S.a.1.29999.29999.1.1", "", "+ACK");
    assert_int_equal(step_and_watch(count_messages, NULL), MESSAGES / 100 + 1);
    world.got_seen = world.got_count;
    expect_after_restart(MESSAGES / 100 + 1);
}

static void a_stream_may_go_between_the_steps(void **state) {
    for (unsigned way = 0; way < 3; way++) {
        fill_for_two(",\"durable_name\":\"a\"");
        world.got_seen = world.got_count;
        if (way == 0)
            world_tell("$JS.API.CONSUMER.DELETE.S.a", "_INBOX.x", "");
        else if (way == 1)
            world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.x",
                       config(",\"retention\":\"interest\",\"max_msgs\":1"));
        else
            publish_rollup("NATS/1.0\r\nNats-Rollup: all\r\n\r\n");
        while (count_messages() >= MESSAGES)
            world_step(1);
        world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.x", "");
        world_step(STEPS);
        assert_int_equal(world.got_count - world.got_seen, way < 2 ? 2 : 1);
        assert_int_equal(count_in_log(), 0);
    }
}

static void all_messages_give_their_space_back_in_steps(void **state) {
    for (unsigned way = 0; way < 6; way++) {
        bool is_deleted = way % 2;
        fill("", MESSAGES);
        if (way >= 2)
            begin_index_file();
        assert_int_equal(count_in_log(), MESSAGES);
        world_tell(is_deleted ? "$JS.API.STREAM.DELETE.S" : "$JS.API.STREAM.PURGE.S", "_INBOX.x",
                   "");
        while (way >= 4 && count_in_log() >= MESSAGES)
            world_step(1);
        world.holds_jobs &= way < 4; /* else the file is finished between the steps */
        assert_int_equal(step_and_watch(count_in_log, NULL), 0);
        world.holds_jobs = false;
        world_step(STEPS);
        if (is_deleted)
            continue;
        expect_after_restart(0);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_flood_is_stored_in_steps),
        TEST(a_checkpoint_has_what_waited_for_its_turn),
        TEST(lower_limits_remove_in_steps_and_answer_after_them),
        TEST(a_rollup_removes_in_steps_and_is_acknowledged_after_them),
        TEST(what_only_a_deleted_consumer_wanted_goes_in_steps),
        TEST(what_one_ack_covers_goes_in_steps),
        TEST(a_stream_may_go_between_the_steps),
        TEST(all_messages_give_their_space_back_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
