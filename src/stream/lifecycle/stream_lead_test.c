/* A replicated stream stops leading, applies what others decide, and leads again. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world_stream.h"

#define PLAIN "{\"name\":\"S\",\"subjects\":[\"s.>\"]}"
#define AGED  "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"max_age\":10000000000}"
#define ALL                                                                                        \
    "{\"name\":\"S\",\"subjects\":[\"s.>\",\"t.>\"],\"allow_batched\":true,\"allow_atomic\":true," \
    "\"allow_msg_schedules\":true,\"allow_msg_ttl\":true}"

static Stream *replicated_stream(const char *json) {
    world.options.are_streams_replicated = true;
    return world_stream(json);
}

static void lead(Stream *stream, bool leads) {
    stream_group_ops.lead(&stream->group, leads);
}

/* The oldest entry that waits, as another server's. */
static void apply_as_follower(Stream *stream) {
    const ScriptEntry *entry = &script.entries[script.applied_count];
    stream_group_ops.apply(&stream->group, &entry->record, entry->place, entry->bytes, NULL);
}

static unsigned led, lost;

static void on_lead(Stream *stream, bool leads) {
    assert_true(stream->is_started == leads);
    led += leads;
    lost += !leads;
}

static void who_lost_the_lead_applies_and_answers_nobody(void **state) {
    (void)state;
    Stream *stream = replicated_stream(PLAIN);
    world_publish(stream, "s.a", NULL, LIT("x"), "reply");
    stream_propose_delete(stream, 7, true, world_call());
    script.js->on_lead = on_lead;
    lead(stream, false);
    lead(stream, false); /* another one leads, or none */
    assert_false(stream->is_started);
    assert_false(bus_has_interest(script.account, LIT("s.a")));
    apply_as_follower(stream);
    world_refuse(stream, ERR_LEAD_LOST);
    assert_int_equal(stream->state.messages, 1);
    assert_int_equal(stream->parts->intake.bytes, 0);
    assert_int_equal(script.sent_count, 0);
    assert_string_equal(world_api_text(), "");

    lead(stream, true);
    assert_int_equal(led, 1);
    assert_int_equal(lost, 1);
    assert_int_equal(account_interest(script.account, LIT("s.>"), (Slice){0}), 1);
    assert_string_equal(world_request(stream, "s.b", NULL, "y"), "{\"stream\":\"S\",\"seq\":2}");
    stream_free(stream);
}

/* Another update of the same key is on its way, which will make it wrong or not. */
static void an_update_that_waits_for_another_ends_with_the_lead(void **state) {
    (void)state;
    Stream *stream = replicated_stream(PLAIN);
    for (int i = 0; i < 2; i++)
        world_publish(stream, "s.a", "Nats-Expected-Last-Subject-Sequence: 0\n", LIT("x"), "reply");
    size_t appended = script.entry_count;
    lead(stream, false);
    world_refuse(stream, ERR_LEAD_LOST);
    assert_true(script.entry_count <= appended);
    assert_int_equal(script.sent_count, 0);
    stream_free(stream);
}

/* Their messages so far are for the next leader to store; clients begin anew. */
static void batches_end_with_the_lead(void **state) {
    (void)state;
    Stream *stream = replicated_stream(ALL);
    world_publish(stream, "s.a", NULL, LIT("1"), "i.f.3.fail.1.0.$FI");
    world_publish(stream, "s.a", "Nats-Expected-Last-Sequence: 1\n", LIT("2"),
                  "i.f.3.fail.2.1.$FI");
    world_publish(stream, "s.a", NULL, LIT("3"), "i.f.3.fail.3.1.$FI"); /* waits for the second */
    world_publish(stream, "s.a", "Nats-Batch-Id: a\nNats-Batch-Sequence: 1\n", LIT("4"), "atomic");
    size_t sent = script.sent_count;
    lead(stream, false);
    world_refuse(stream, ERR_LEAD_LOST);
    assert_int_equal(script.sent_count, sent);

    lead(stream, true);
    assert_non_null(strstr(
        world_request(stream, "s.a", "Nats-Batch-Id: a\nNats-Batch-Sequence: 2\n", "5"), "10176"));
    world_publish(stream, "s.a", NULL, LIT("6"), "i.f.3.fail.3.1.$FI");
    assert_non_null(strstr(script.sent[script.sent_count - 1].payload, "10208"));
    assert_int_equal(stream->state.last_seq, 0);
    stream_free(stream);
}

/* The schedule waits for its leader, and fires then. */
static void nothing_happens_by_itself_without_the_lead(void **state) {
    (void)state;
    Stream *stream = replicated_stream(ALL);
    world_request(stream, "s.a", "Nats-Schedule: @every 5s\nNats-Schedule-Target: t.a\n", "x");
    lead(stream, false);
    assert_null(world_timer());
    world.wall_ns += 6ll * NS_PER_S;
    lead(stream, true);
    world.wall_ns += NS_PER_S;
    world_fire(stream);
    assert_int_equal(stream->state.last_seq, 2);
    stream_free(stream);
}

/* The clocks of the others may say something else. */
static void what_is_due_goes_by_an_entry(void **state) {
    (void)state;
    Stream *stream = replicated_stream(AGED);
    world_request(stream, "s.a", NULL, "x");
    world.wall_ns += 11ll * NS_PER_S;
    size_t appended = script.entry_count;
    Timer *timer = world_timer();
    assert_non_null(timer);
    timer->fire(timer);
    assert_int_equal(stream->state.messages, 1);
    assert_int_equal(script.entry_count, appended + 1);
    assert_int_equal(script.entries[appended].record.type, RECORD_EXPIRE);
    apply_as_follower(stream);
    assert_int_equal(stream->state.messages, 0);
    stream_free(stream);
}

/* Each server moves records when it likes. */
static void a_note_lets_no_time_pass(void **state) {
    (void)state;
    Stream *stream = replicated_stream(AGED);
    world_request(stream, "s.a", NULL, "x");
    world.wall_ns += 11ll * NS_PER_S;
    const Record note = {.type = RECORD_MOVED, .time_ns = clock_wall_ns()};
    stream_group_ops.apply(&stream->group, &note, log_position_of(9, 96), NULL, NULL);
    assert_int_equal(stream->state.messages, 1);
    stream_free(stream);
}

static void who_leads_from_now_on_expires_by_an_entry_too(void **state) {
    (void)state;
    Stream *stream = replicated_stream(AGED);
    world_request(stream, "s.a", NULL, "x");
    lead(stream, false);
    world.wall_ns += 11ll * NS_PER_S;
    lead(stream, true);
    assert_int_equal(stream->state.messages, 1);
    world_flush(stream);
    assert_int_equal(stream->state.messages, 0);
    stream_free(stream);
}

/* What the state says now may have been changed by another leader: the entry is decided on. */
static void nothing_is_refused_without_an_entry(void **state) {
    (void)state;
    Stream *stream = replicated_stream(PLAIN);
    world_publish(stream, "s.a", "Nats-Expected-Last-Sequence: 5\n", LIT("x"), "reply");
    assert_int_equal(script.sent_count, 0);
    world_flush(stream);
    assert_non_null(strstr(script.sent[0].payload, "10071"));
    stream_free(stream);
}

/* It runs, unlike a start that replays. */
static void a_long_purge_goes_in_steps_on_followers_too(void **state) {
    (void)state;
    enum { MESSAGES = 8 * STREAM_DROPS_PER_TURN + 1 };
    Stream *stream = replicated_stream(PLAIN);
    for (int i = 0; i < MESSAGES; i++)
        world_request(stream, "s.a", NULL, "x");
    stream_propose_purge(stream, LIT("s.a"), 0, 1, world_call());
    lead(stream, false);
    stream->group.replica = (struct Replica *)stream;
    unsigned steps = 0;
    do {
        script.is_again = false;
        apply_as_follower(stream);
        steps++;
    } while (script.is_again);
    assert_true(steps > 1);
    assert_int_equal(stream->state.messages, 1);
    stream->group.replica = NULL;
    world_refuse(stream, ERR_LEAD_LOST);
    stream_free(stream);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)
    const struct CMUnitTest tests[] = {
        TEST(who_lost_the_lead_applies_and_answers_nobody),
        TEST(an_update_that_waits_for_another_ends_with_the_lead),
        TEST(batches_end_with_the_lead),
        TEST(nothing_happens_by_itself_without_the_lead),
        TEST(what_is_due_goes_by_an_entry),
        TEST(a_note_lets_no_time_pass),
        TEST(who_leads_from_now_on_expires_by_an_entry_too),
        TEST(nothing_is_refused_without_an_entry),
        TEST(a_long_purge_goes_in_steps_on_followers_too),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
