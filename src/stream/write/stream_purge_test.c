/* What purges take away, and how much of it at a time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world_stream.h"
#include "stream/write/remains.h"

static void purge_takes_by_filter_sequence_and_keep(void **state) {
    (void)state;
    static const struct {
        const char *filter;
        uint64_t seq, keep, purged, first, last, messages;
    } cases[] = {
        {"", 4, 0, 3, 4, 10, 7},
        {"s.x", 0, 0, 0, 1, 10, 10},
        {"s.a", 0, 0, 5, 2, 10, 5},
        {"s.a", 0, 2, 3, 2, 10, 7},
        {"s.a", 6, 0, 3, 2, 10, 7},
        {"", 0, 1, 9, 10, 10, 1},
        {"", 0, 20, 0, 1, 10, 10},
        {"", 0, 0, 10, 11, 10, 0},
        {"", 20, 0, 10, 20, 19, 0},
        {">", 40, 0, 10, 40, 39, 0},
        {"s.>", 40, 0, 10, 11, 10, 0},
        {"a..b", 0, 0, 0, 1, 10, 10},
        {"", 1, 0, 0, 1, 10, 10},
        {"s.*", 0, 1, 9, 10, 10, 1},
        {"", UINT64_MAX, 0, 10, 11, 10, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char want[128];
        Stream *stream = world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
        for (int n = 0; n < 10; n++)
            world_request(stream, n % 2 ? "s.b" : "s.a", NULL, "x");
        stream_propose_purge(stream, slice_of_text(cases[i].filter), cases[i].seq, cases[i].keep,
                             world_call());
        world_flush(stream);
        snprintf(want, sizeof want, "{\"type\":\"t\",\"success\":true,\"purged\":%llu}\n",
                 (unsigned long long)cases[i].purged);
        assert_string_equal(world_api_text(), want);
        assert_int_equal(stream->state.first_seq, cases[i].first);
        assert_int_equal(stream->state.last_seq, cases[i].last);
        assert_int_equal(stream->state.messages, cases[i].messages);
        stream_free(stream);
    }
}

static void sequences_do_not_wrap(void **state) {
    (void)state;
    Stream *stream =
        world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"first_seq\":18446744073709551615}");
    assert_non_null(strstr(world_request(stream, "s.a", NULL, "x"), "no sequences left"));
    stream_free(stream);
}

static void the_count_of_a_subject_does_not_wrap(void **state) {
    (void)state;
    Stream *stream = world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    world_request(stream, "s.a", NULL, "x");
    SubjectId id = subject_index_find(&stream->subjects, LIT("s.a"));
    stream->state.messages = subject_index_entry(&stream->subjects, id)->count = UINT32_MAX - 1;
    assert_non_null(strstr(world_request(stream, "s.a", NULL, "x"), "per subject exceeded"));
    assert_non_null(strstr(world_request(stream, "s.b", NULL, "x"), "\"seq\":2"));
    subject_index_entry(&stream->subjects, id)->count = 1;
    stream->state.messages = 2;
    stream_free(stream);
}

/* Removing the messages of a page together takes a fraction of the time. */
enum { STEP_MESSAGES_MAX = 4 * STREAM_DROPS_PER_TURN + MSG_PAGE_SLOTS };

static uint64_t messages_before, steps;

static void count_step(Stream *stream) {
    assert_in_range(messages_before - stream->state.messages, 0, STEP_MESSAGES_MAX);
    messages_before = stream->state.messages;
    steps++;
}

/* The stream has 40,000 messages, a quarter for each of a, b, c and x. */
static void long_purges_go_in_steps(void **state) {
    (void)state;
    static const struct {
        const char *filter;
        uint64_t seq, keep, purged, first;
    } cases[] = {
        {"s.a.*", 0, 0, 10000, 2},    {"s.a.*", 0, 1, 9999, 2},      {"s.*.*", 0, 0, 30000, 4},
        {"s.*.*", 0, 3, 29997, 4},    {"s.*.*", 30000, 0, 22500, 4}, {"s.*.*", 30000, 5, 22495, 4},
        {"s.*.1", 0, 100, 9900, 1},   {"x", 0, 10, 9990, 1},         {"x", 20001, 10, 4990, 1},
        {"", 20001, 0, 20000, 20001}, {"", 0, 7, 39993, 39994},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char want[128];
        Stream *stream = world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\",\"x\"]}");
        script.is_caught_up = true;
        for (int n = 0; n < 40000; n++) {
            static const char *const kinds[] = {"s.a.%d", "s.b.%d", "s.c.%d", "x"};
            char subject[32];
            snprintf(subject, sizeof subject, kinds[n % 4], n % 3);
            world_publish(stream, subject, NULL, (Slice){0}, NULL);
            world_flush(stream);
        }
        messages_before = stream->state.messages;
        steps = 0;
        script.between_steps = count_step;
        stream_propose_purge(stream, slice_of_text(cases[i].filter), cases[i].seq, cases[i].keep,
                             world_call());
        world_flush(stream);
        script.between_steps = NULL;
        snprintf(want, sizeof want, "{\"type\":\"t\",\"success\":true,\"purged\":%llu}\n",
                 (unsigned long long)cases[i].purged);
        assert_string_equal(world_api_text(), want);
        assert_int_equal(stream->state.messages, 40000 - cases[i].purged);
        assert_int_equal(stream->state.first_seq, cases[i].first);
        assert_true(steps >= cases[i].purged / STEP_MESSAGES_MAX);
        stream_free(stream);
        script_teardown(NULL);
        script_setup(NULL);
    }
}

/* Whether it is given back in steps, or the stream goes before. */
static void what_very_many_messages_took_is_given_back(void **state) {
    (void)state;
    static const char *const storages[] = {"file", "memory"};
    for (unsigned way = 0; way < 4; way++) {
        char json[96];
        snprintf(json, sizeof json, "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"storage\":\"%s\"}",
                 storages[way % 2]);
        Stream *stream = world_stream(json);
        script.is_caught_up = true;
        for (int n = 0; n < REMAINS_MIN + 100; n++) {
            char subject[32];
            snprintf(subject, sizeof subject, "s.%d", n % 5000);
            world_publish(stream, subject, NULL, LIT("x"), NULL);
            world_flush(stream);
        }
        stream_propose_purge(stream, (Slice){0}, 0, 0, world_call());
        world_flush(stream);
        assert_int_equal(stream->state.messages, 0);
        assert_int_equal(stream->subjects.entry_count, 0);
        while (way < 2 && world_run_ready()) {
        }
        world_publish(stream, "s.1", NULL, LIT("x"), NULL);
        world_flush(stream);
        assert_int_equal(stream->state.messages, 1);
        stream_delete(stream);
        while (world_run_ready()) {
        }
        for (size_t i = 0; i < script.entry_count; i++)
            assert_int_equal(script.entries[i].live, 0);
        script_teardown(NULL);
        script_setup(NULL);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(purge_takes_by_filter_sequence_and_keep),    TEST(sequences_do_not_wrap),
        TEST(the_count_of_a_subject_does_not_wrap),       TEST(long_purges_go_in_steps),
        TEST(what_very_many_messages_took_is_given_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
