/* Answers about very many keys, messages or streams leave room for other clients. The tests count
 * looks and comparisons, so the speed of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"
#include "rig/wrap.h"
#include "stream/index/msg_index.h"
#include "stream/index/subject_index.h"

enum { MESSAGES = 30000, STEPS = 120 /* any of the jobs is over by then */ };

static uint64_t subjects_seen, messages_seen, comparisons;

WRAP(int, slice_compare, Slice a, Slice b) {
    comparisons++;
    return __real_slice_compare(a, b);
}

WRAP(SubjectEntry *, subject_index_entry, const SubjectIndex *index, SubjectId id) {
    subjects_seen++;
    return __real_subject_index_entry(index, id);
}

WRAP(MsgSlot *, msg_scan_next_up, MsgScan *scan, uint64_t *out_seq) {
    messages_seen++;
    return __real_msg_scan_next_up(scan, out_seq);
}

static void fill(unsigned subjects) {
    world_succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    for (unsigned i = 0; i < MESSAGES; i++) {
        char subject[16];
        (void)snprintf(subject, sizeof subject, "s.%05u", i % subjects);
        world_tell(subject, "", "x");
    }
    world_step(STEPS);
}

static void many_walks_over_keys_share_a_turn(void **state) {
    enum { REQUESTS = 30, KEYS_PER_STEP_MAX = 50000 };
    fill(MESSAGES);
    world_succeed("$JS.API.HW.KEYS.S", "{}"); /* puts them in order */
    world.got_seen = world.got_count;
    for (unsigned i = 0; i < REQUESTS; i++)
        world_tell("$JS.API.HW.KEYS.S", "_INBOX.x", "{\"count_only\":true}");
    world_tell("$JS.API.HW.KEYS.S", "_INBOX.x", "{}");
    for (unsigned i = 0; i < STEPS; i++) {
        subjects_seen = 0;
        world_step(1);
        assert_in_range(subjects_seen, 0, KEYS_PER_STEP_MAX);
    }
    assert_int_equal(world.got_count - world.got_seen, REQUESTS + 1);
    assert_non_null(strstr(world_next(), "\"more\":true,\"last\":\"s.00999\"")); /* it has passed */
    for (unsigned i = 0; i < REQUESTS; i++)
        assert_non_null(strstr(world_next(), "\"count\":30000,"));
}

static void the_receivers_of_a_long_answer_need_no_copy(void **state) {
    static const char start[] = "{\"type\":\"io.nats.jetstream.api.v1.stream_create_response\"";
    const char *body =
        world_long_body(MESSAGES / 3, "{\"name\":\"S\",\"subjects\":[", "s.", "", "]}");
    const char *answer = world_ask("$JS.API.STREAM.CREATE.S", body);
    assert_true(world.got[world.got_count - 1].had_owner);
    assert_memory_equal(answer, start, sizeof start - 1);
    assert_non_null(strstr(answer, "\"s.9998\",\"s.9999\"]"));
    assert_int_equal(answer[strlen(answer) - 1], '}');
}

static void expect_deleted(const char *list) {
    messages_seen = 0;
    assert_non_null(strstr(world_ask("$JS.API.STREAM.INFO.S", "{\"deleted_details\":true}"), list));
    assert_in_range(messages_seen, 0, MESSAGES / 100);
}

static void deleted_messages_are_listed_without_a_look_at_the_others(void **state) {
    fill(MESSAGES);
    world_succeed("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.00063\"}");
    world_succeed("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.29999\"}");
    expect_deleted("\"deleted\":[64,30000]");
}

static void a_long_list_of_deleted_messages_is_whole(void **state) {
    Buf list = {0};
    fill(3);
    (void)journal_want_checkpoint(world.all[0]->journal); /* most lie in an index file then */
    world_step(STEPS);
    world_succeed("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.00001\"}");
    for (unsigned seq = 2; seq <= MESSAGES; seq += 3)
        buf_printf(&list, "%s%u", seq == 2 ? "\"deleted\":[" : ",", seq);
    buf_append_char(&list, ']');
    expect_deleted(buf_text(&list));
    buf_done(&list);
}

enum { STREAMS = 300 };

/* The answer has every stride-th stream from first on. */
static void expect_names(const char *request, unsigned first, unsigned stride) {
    Buf list = {0};
    for (unsigned i = first; i < STREAMS; i += stride)
        buf_printf(&list, "%s\"S%03u\"", i == first ? "\"streams\":[" : ",", i);
    buf_append_char(&list, ']');
    comparisons = 0;
    assert_non_null(strstr(world_ask("$JS.API.STREAM.NAMES", request), buf_text(&list)));
    assert_in_range(comparisons, 0, STREAMS);
    buf_done(&list);
}

static void many_streams_that_match_a_subject_need_no_sorting(void **state) {
    for (unsigned k = 0; k < STREAMS; k++) {
        const unsigned i = k * 7 % STREAMS;
        char subject[32], body[96];
        (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.S%03u", i);
        (void)snprintf(
            body, sizeof body,
            "{\"name\":\"S%03u\",\"subjects\":[\"half.%u.%u\",\"few.%u.%u\",\"few.%u.%u.x\"]}", i,
            i % 2, i, i % 100, i, i % 100, i);
        world_succeed(subject, body);
    }
    expect_names("{\"subject\":\">\"}", 0, 1);
    expect_names("{\"subject\":\"half.1.*\",\"offset\":10}", 21, 2);
    expect_names("{\"subject\":\"few.7.>\"}", 7, 100);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(many_walks_over_keys_share_a_turn),
        TEST(the_receivers_of_a_long_answer_need_no_copy),
        TEST(deleted_messages_are_listed_without_a_look_at_the_others),
        TEST(a_long_list_of_deleted_messages_is_whole),
        TEST(many_streams_that_match_a_subject_need_no_sorting),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
