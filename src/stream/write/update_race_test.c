/* Updates that expect a last sequence, several of them at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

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

static void who_competes_again_and_again_waits_in_line(void **state) {
    (void)state;
    Stream *stream = stream_of("");
    update(stream, "s.a", 0, "A");
    update(stream, "s.a", 0, "B");
    update(stream, "s.a", 0, "C");
    world_flush(stream);
    assert_string_equal(answers(), "B:!1 C:!1 A:1");

    /* A is the quickest once more. From now on one at a time is answered. */
    update(stream, "s.a", 1, "A");
    update(stream, "s.a", 1, "B");
    update(stream, "s.a", 1, "C");
    world_flush(stream);
    assert_string_equal(answers(), "B:!2");
    update(stream, "s.a", 2, "B");
    world_flush(stream);
    assert_string_equal(answers(), "C:!3");
    update(stream, "s.a", 2, "D"); /* comes late, and joins */
    assert_string_equal(answers(), "");
    update(stream, "s.a", 3, "C");
    world_flush(stream);
    assert_string_equal(answers(), "A:2");
    assert_int_equal(stream->state.last_seq, 4);

    /* A has enough. */
    fire();
    assert_string_equal(answers(), "B:3 D:!4 C:4");
    update(stream, "s.a", 4, "B");
    world_flush(stream);
    assert_string_equal(answers(), "B:5");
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
        TEST(nobody_stays_in_line_when_the_stream_stops),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
