/* What concerns all consumers of a stream takes no long turn: they start, end or are saved, or the
 * last of them acknowledges a message. */
#include "io/clock.h"
#include "rig/turns.h"
#include "stream/lifecycle/stream_group_ops.h"

enum { CONSUMERS = 3000 };

static Stream *stream;
static uint64_t changes;  /* of consumers that start, end or are saved */
static uint64_t looks;    /* for a message among those that a consumer has pending */
static size_t most_moved; /* bytes, by one memmove */

WRAP(void *, memmove, void *to, const void *from, size_t len) {
    most_moved = len > most_moved ? len : most_moved;
    return __real_memmove(to, from, len);
}

WRAP(void, consumer_start, Consumer *consumer, bool may_search) {
    changes++;
    __real_consumer_start(consumer, may_search);
}

WRAP(void, consumer_delta_free, Consumer *consumer) {
    changes++;
    __real_consumer_delta_free(consumer);
}

WRAP(PendingEntry *, pending_find, const Pending *pending, uint64_t sseq) {
    looks++;
    return __real_pending_find(pending, sseq);
}

WRAP(bool, consumer_set_save_one, ConsumerSet *set) {
    changes++;
    return __real_consumer_set_save_one(set);
}

/* Each takes as long as four of the other things that are counted. */
static uint64_t count_changes(void) {
    return 4 * changes;
}

/* Returns those since the last call. */
static uint64_t watch_changes(void) {
    assert_in_range(count_changes(), 0, MOST_PER_TURN);
    (void)step_and_watch(count_changes, NULL);
    const uint64_t all = changes;
    changes = 0;
    return all;
}

static const char *ask(const char *subject, const char *body) {
    world.got_seen = world.got_count;
    return world_ask(subject, body);
}

static void succeed(const char *subject, const char *body) {
    world.got_seen = world.got_count;
    world_succeed(subject, body);
}

static void create_durable(const char *name, const char *more) {
    char fields[128];
    (void)snprintf(fields, sizeof fields, ",\"durable_name\":\"%s\"%s", name, more);
    create_consumer(name, fields);
}

static void create_crowd(void) {
    world.options.are_streams_replicated = true;
    succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s\"]}");
    succeed("s", "x");
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%04u", i);
        create_durable(name, "");
    }
    world_step(STEPS);
    stream = world_find_stream("S");
    assert_int_equal(consumer_set_count(stream->serving), CONSUMERS);
    changes = 0;
}

static void lead(bool leads) {
    stream_group_ops.lead(&stream->group, leads);
}

static void consumers_stop_start_and_go_in_steps(void **state) {
    create_crowd();
    lead(false);
    assert_int_equal(watch_changes(), CONSUMERS);
    lead(true);
    assert_int_equal(watch_changes(), CONSUMERS);
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    assert_int_equal(watch_changes(), 2 * CONSUMERS);
}

static void ask_each(const char *before, const char *after, const char *reply, const char *body) {
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char subject[64];
        (void)snprintf(subject, sizeof subject, "%s.S.c%04u%s", before, i, after);
        world_tell(subject, reply, body);
    }
    world_step(STEPS);
}

/* Redeliveries, heartbeats and the ends of pulls fall due, and a watcher's client comes. */
static void the_consumers_of_a_former_leader_only_end_their_pulls(void **state) {
    create_crowd();
    create_durable("c0000", ",\"inactive_threshold\":1000000000");
    world_tell("$JS.API.CONSUMER.DELETE.S.c0001", "", "");
    world_step(4);
    create_durable("c0001", ",\"deliver_subject\":\"watch\",\"idle_heartbeat\":1000000000");
    world_step(4);
    ask_each("$JS.API.CONSUMER.MSG.NEXT", "", "_INBOX.pull",
             "{\"batch\":2,\"expires\":9000000000,\"idle_heartbeat\":1000000000}");
    world.got_seen = world.got_count;
    lead(false);
    (void)world_subscribe("watch");
    world.wall_ns += 60 * (int64_t)NS_PER_S;
    world_step(STEPS);
    assert_int_equal(world.got_count - world.got_seen, CONSUMERS - 1);
    while (world.got_seen < world.got_count)
        assert_non_null(strstr(world_next(), "409 Leadership Change|Nats-Pending-Messages: 1|"));
}

static void lead_anew(void) {
    lead(false);
    lead(true);
    while (!stream->is_started)
        world_step(1);
    assert_false(stream->serving->all.at[0]->is_started);
}

static void a_consumer_that_is_asked_for_starts_before_its_turn(void **state) {
    create_crowd();
    lead_anew();
    assert_non_null(strstr(ask("$JS.API.CONSUMER.INFO.S.c0000", ""), "\"num_pending\":1,"));
    lead_anew();
    assert_null(strstr(ask("$JS.API.CONSUMER.LIST.S", ""), "\"num_pending\":0,"));
    lead_anew();
    world_step(1); /* the other worker learns of its subject */
    world_tell("s", "", "y");
    assert_string_equal(ask("$JS.API.CONSUMER.MSG.NEXT.S.c0000", "1"), "x");
    world_step(STEPS);
    assert_int_equal(stream->state.messages, 2);
    for (size_t i = 0; i < CONSUMERS; i++)
        assert_int_equal(stream->serving->all.at[i]->num_pending, i == 0 ? 1 : 2);
    lead_anew();
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(STEPS);
}

static void a_long_turn_does_not_make_the_next_step_of_a_checkpoint_long(void **state) {
    create_crowd();
    world.mono_step_ns = 50 * 1000;
    (void)journal_want_checkpoint(world.all[0]->journal);
    for (unsigned i = 0; i < STEPS; i++) {
        const uint64_t before = count_changes();
        world.wall_ns += NS_PER_S / 10;
        world_step(1);
        assert_in_range(count_changes() - before, 0, MOST_PER_TURN);
    }
    assert_true(changes >= CONSUMERS);
}

static void a_checkpoint_leaves_the_consumers_where_its_steps_wrote_them(void **state) {
    create_crowd();
    most_moved = 0;
    const uint64_t number = journal_want_checkpoint(world.all[0]->journal);
    world_step(STEPS);
    assert_true(journal_has_checkpoint(world.all[0]->journal, number));
    assert_in_range(most_moved, 0, CONSUMERS * 32);
    world_close();
    world_open();
    assert_int_equal(consumer_set_count(world_find_stream("S")->consumers), CONSUMERS);
}

/* ---- interest retention ---- */

/* "last" and CONSUMERS others. Every second of those has more_config too. */
static void create_interested_consumers(const char *more_config) {
    succeed("$JS.API.STREAM.CREATE.S",
            "{\"name\":\"S\",\"subjects\":[\"s\",\"t\"],\"retention\":\"interest\"}");
    stream = world_find_stream("S");
    create_durable("last", "");
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%04u", i);
        create_durable(name, i % 2 ? "" : more_config);
    }
    world_step(STEPS);
}

/* All consumers have got three messages, and all but "last" have acknowledged the first two. */
static void leave_two_to_the_last(bool is_replicated) {
    world.options.are_streams_replicated = is_replicated;
    create_interested_consumers(",\"filter_subjects\":[\"s\",\"t\"]");
    for (unsigned i = 0; i < 3; i++)
        succeed("s", "x");
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.last", "_INBOX.pull", "3");
    ask_each("$JS.API.CONSUMER.MSG.NEXT", "", "_INBOX.pull", "3");
    ask_each("$JS.ACK", ".1.1.1.0.0", "", "+ACK");
    ask_each("$JS.ACK", ".1.2.2.0.0", "", "+ACK");
    assert_int_equal(stream->state.messages, 3);
}

static void the_last_ack_of_a_message_asks_few_consumers(void **state) {
    for (unsigned way = 0; way < 2; way++) {
        leave_two_to_the_last(way == 1);
        looks = 0;
        world_tell("$JS.ACK.S.last.1.1.1.0.0", "", "+ACK");
        world_tell("$JS.ACK.S.last.1.2.2.0.0", "", "+ACK");
        world_tell("$JS.ACK.S.last.1.3.3.0.0", "", "+ACK");
        world_step(STEPS);
        assert_in_range(looks, 1, 50);
        assert_int_equal(stream->state.messages, 1);
        succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void the_last_ack_behind_an_awaited_one_asks_each_consumer_once(void **state) {
    create_interested_consumers("");
    succeed("s", "x");
    succeed("s", "x");
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.last", "_INBOX.pull", "2");
    ask_each("$JS.API.CONSUMER.MSG.NEXT", "", "_INBOX.pull", "2");
    ask_each("$JS.ACK", ".1.2.2.0.0", "", "+ACK");
    assert_int_equal(stream->state.messages, 2);
    looks = 0;
    world_tell("$JS.ACK.S.last.1.2.2.0.0", "", "+ACK");
    world_step(STEPS);
    assert_in_range(looks, 1, CONSUMERS + 50);
    assert_int_equal(stream->state.messages, 1);
    assert_int_equal(stream->state.first_seq, 1);
}

static void a_consumer_that_is_reset_or_new_keeps_what_all_others_have_acknowledged(void **state) {
    static const char *const resets[] = {"$JS.API.CONSUMER.RESET.S.c0006",
                                         "$JS.API.CONSUMER.RESET.S.c0007"};
    for (unsigned way = 0; way < 3; way++) {
        leave_two_to_the_last(false);
        world_tell("$JS.ACK.S.last.1.1.1.0.0", "", "+ACK");
        world_step(4);
        assert_int_equal(stream->state.first_seq, 2);
        if (way < 2)
            succeed(resets[way], "{\"seq\":2}");
        else
            create_durable("new", "");
        world_step(4);
        world_tell("$JS.ACK.S.last.1.2.2.0.0", "", "+ACK");
        world_step(4);
        assert_int_equal(stream->state.first_seq, 2);
        succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(consumers_stop_start_and_go_in_steps),
        TEST(the_consumers_of_a_former_leader_only_end_their_pulls),
        TEST(a_consumer_that_is_asked_for_starts_before_its_turn),
        TEST(a_long_turn_does_not_make_the_next_step_of_a_checkpoint_long),
        TEST(a_checkpoint_leaves_the_consumers_where_its_steps_wrote_them),
        TEST(the_last_ack_of_a_message_asks_few_consumers),
        TEST(the_last_ack_behind_an_awaited_one_asks_each_consumer_once),
        TEST(a_consumer_that_is_reset_or_new_keeps_what_all_others_have_acknowledged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
