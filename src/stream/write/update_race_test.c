/* Updates that expect a last sequence, several of them at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world_stream.h"

static Stream *stream_of(const char *more) {
    char json[256];
    snprintf(json, sizeof json, "{\"name\":\"S\",\"subjects\":[\"s.>\"]%s}", more);
    Stream *stream = world_stream(json);
    stream->is_started = true;
    return stream;
}

static void update(Stream *stream, const char *subject, unsigned expected, const char *who) {
    char headers[64];
    snprintf(headers, sizeof headers, "Nats-Expected-Last-Subject-Sequence: %u\n", expected);
    world_publish(stream, subject, headers, slice_of_text(who), who);
}

/* What was sent since the last time: "who:sequence", or "who:!last" of a refusal. */
static const char *answers(void) {
    static char text[512];
    static size_t at;
    text[0] = 0;
    if (at > script.sent_count)
        at = 0;
    for (; at < script.sent_count; at++) {
        const ScriptSent *sent = &script.sent[at];
        const char *last = strstr(sent->payload, "wrong last sequence: "),
                   *seq = strstr(sent->payload, "\"seq\":");
        size_t len = strlen(text);
        snprintf(text + len, sizeof text - len, "%s%s:%s%d", len ? " " : "", sent->to,
                 last ? "!" : "", (int)strtol(last ? last + 21 : seq + 6, NULL, 10));
    }
    return text;
}

static int setup(void **state) {
    int status = script_setup(state);
    (void)answers();
    return status;
}

static void who_must_lose_waits_and_writes_nothing(void **state) {
    (void)state;
    Stream *stream = stream_of("");
    update(stream, "s.a", 0, "A");
    update(stream, "s.b", 0, "other");
    update(stream, "s.a", 0, "B");
    update(stream, "s.a", 0, "C");
    assert_int_equal(script.entry_count, 2);
    assert_string_equal(answers(), "");
    world_flush(stream);
    assert_string_equal(answers(), "B:!1 C:!1 A:1 other:2");
    assert_int_equal(script.entry_count, 2);
    stream_free(stream);
}

static void the_stream_s_last_sequence_is_competed_for_too(void **state) {
    (void)state;
    Stream *stream = stream_of("");
    const char *expects = "Nats-Expected-Last-Sequence: 0\n";
    world_publish(stream, "s.a", expects, LIT("x"), "A");
    world_publish(stream, "s.b", expects, LIT("x"), "B");
    assert_int_equal(script.entry_count, 1);
    world_flush(stream);
    assert_string_equal(answers(), "B:!1 A:1");
    stream_free(stream);
}

/* It may be right when it is applied. */
static void who_may_still_win_is_written(void **state) {
    (void)state;
    Stream *stream = stream_of("");
    update(stream, "s.a", 0, "A");
    update(stream, "s.a", 1, "B"); /* knows what A will get */
    assert_int_equal(script.entry_count, 2);
    world_flush(stream);
    assert_string_equal(answers(), "A:1 B:2");

    update(stream, "s.a", 2, "A");
    stream_propose_purge(stream, LIT("s.a"), 0, 0, world_call());
    update(stream, "s.a", 0, "B"); /* behind the purge there is nothing */
    world_flush(stream);
    assert_string_equal(answers(), "A:3 B:4");

    world_publish(stream, "s.a", NULL, LIT("x"), "plain");
    update(stream, "s.a", 4, "A"); /* loses, but not to an update */
    update(stream, "s.a", 5, "B");
    world_flush(stream);
    assert_string_equal(answers(), "plain:5 A:!5 B:6");
    stream_free(stream);
}

static void when_the_log_refuses_the_winner_the_others_get_their_own_answer(void **state) {
    (void)state;
    Stream *stream = stream_of("");
    update(stream, "s.a", 0, "A");
    update(stream, "s.a", 0, "B");
    world_refuse(stream, ERR_FULL);
    assert_int_equal(script.entry_count, 2);
    assert_string_equal(answers(), "A:0 B:0");
    update(stream, "s.a", 0, "B");
    world_flush(stream);
    assert_string_equal(answers(), "B:1");
    stream_free(stream);
}

static void fire(void) {
    Timer *timer = world_timer();
    assert_non_null(timer);
    timer_cancel(script.worker, timer);
    timer->fire(timer);
}

/* A wins twice against B and C. The second race gives B the turn, and C and A wait. */
static Stream *stream_with_line(void) {
    Stream *stream = stream_of("");
    for (unsigned race = 0; race < 2; race++) {
        update(stream, "s.a", race, "A");
        update(stream, "s.a", race, "B");
        update(stream, "s.a", race, "C");
        world_flush(stream);
        assert_string_equal(answers(), race ? "B:!2" : "B:!1 C:!1 A:1");
    }
    return stream;
}

static void who_competes_again_and_again_waits_in_line(void **state) {
    (void)state;
    Stream *stream = stream_with_line();
    update(stream, "s.a", 2, "B");
    world_flush(stream);
    assert_string_equal(answers(), "C:!3");
    update(stream, "s.a", 2, "D"); /* comes late, and joins */
    assert_string_equal(answers(), "");
    update(stream, "s.a", 3, "C");
    world_flush(stream);
    assert_string_equal(answers(), "D:!4");

    /* D gives up. */
    fire();
    assert_string_equal(answers(), "A:2 B:3 C:4");
    update(stream, "s.a", 4, "B");
    world_flush(stream);
    assert_string_equal(answers(), "B:5");
    stream_free(stream);
}

static void nobody_waits_for_a_winner_to_come_back(void **state) {
    (void)state;
    Stream *stream = stream_with_line();
    update(stream, "s.a", 2, "B");
    world_flush(stream);
    assert_string_equal(answers(), "C:!3");
    update(stream, "s.a", 3, "C");
    world_flush(stream);
    assert_string_equal(answers(), "A:2 B:3 C:4");
    update(stream, "s.a", 3, "D");
    assert_string_equal(answers(), "D:!4");
    stream_free(stream);
}

/* With a message ID, an update is no certain winner. */
static void any_message_of_the_subject_ends_a_turn(void **state) {
    (void)state;
    Stream *stream = stream_with_line();
    world_publish(stream, "s.b", NULL, LIT("x"), "other");
    world_flush(stream);
    assert_string_equal(answers(), "other:3");
    world_publish(stream, "s.a", "Nats-Expected-Last-Subject-Sequence: 2\nNats-Msg-Id: 1\n",
                  LIT("x"), "B");
    world_flush(stream);
    assert_string_equal(answers(), "C:!4 B:4");
    world_publish(stream, "s.a", NULL, LIT("x"), "plain");
    world_flush(stream);
    assert_string_equal(answers(), "A:2 plain:5");
    stream_free(stream);
}

static void winners_are_answered_although_new_losers_keep_coming(void **state) {
    (void)state;
    Stream *stream = stream_with_line();
    update(stream, "s.a", 2, "B");
    update(stream, "s.a", 2, "D");
    world_flush(stream);
    assert_string_equal(answers(), "C:!3");
    world.mono_ns += (uint64_t)60 * NS_PER_MS;
    update(stream, "s.a", 3, "C");
    update(stream, "s.a", 3, "E");
    world_flush(stream);
    assert_string_equal(answers(), "D:!4 A:2 B:3 C:4");
    update(stream, "s.a", 4, "D");
    world_flush(stream);
    assert_string_equal(answers(), "E:!5");
    stream_free(stream);
}

/* All clients that have an answer update at once, and the earlier letter is always the quicker. */
static void the_slowest_client_wins_as_often_as_the_quickest(void **state) {
    (void)state;
    enum { CLIENTS = 4, ROUNDS = 5 };
    Stream *stream = stream_with_line();
    char answered[64] = "B D";
    unsigned wins[CLIENTS] = {0};
    for (unsigned seq = 2; seq < 2 + CLIENTS * ROUNDS; seq++) {
        bool is_first = true;
        for (char who[] = "A"; who[0] < 'A' + CLIENTS; who[0]++) {
            if (!strchr(answered, who[0]))
                continue;
            update(stream, "s.a", seq, who);
            wins[who[0] - 'A'] += is_first;
            is_first = false;
        }
        world_flush(stream);
        assert_int_equal(stream->state.last_seq, seq + 1);
        snprintf(answered, sizeof answered, "%s", answers());
    }
    for (unsigned i = 0; i < CLIENTS; i++)
        assert_in_range(wins[i], ROUNDS - 1, ROUNDS + 1);
    stream_free(stream);
}

static void nobody_stays_in_line_when_the_stream_stops(void **state) {
    (void)state;
    Stream *stream = stream_of("");
    for (unsigned race = 0; race < 2; race++) {
        update(stream, "s.a", race, "A");
        update(stream, "s.a", race, "B");
        world_flush(stream);
    }
    assert_string_equal(answers(), "B:!1 A:1 B:!2");
    stream_parts_stop(stream);
    assert_string_equal(answers(), "A:2");
    stream_free(stream);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, script_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(who_must_lose_waits_and_writes_nothing),
        TEST(the_stream_s_last_sequence_is_competed_for_too),
        TEST(who_may_still_win_is_written),
        TEST(when_the_log_refuses_the_winner_the_others_get_their_own_answer),
        TEST(who_competes_again_and_again_waits_in_line),
        TEST(nobody_waits_for_a_winner_to_come_back),
        TEST(any_message_of_the_subject_ends_a_turn),
        TEST(winners_are_answered_although_new_losers_keep_coming),
        TEST(the_slowest_client_wins_as_often_as_the_quickest),
        TEST(nobody_stays_in_line_when_the_stream_stops),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
