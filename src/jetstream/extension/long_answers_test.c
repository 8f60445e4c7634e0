/* Answers about all keys or messages of a stream leave room for other clients. The tests count
 * looks at subjects and messages, so the speed of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "jetstream/index/msg_index.h"
#include "jetstream/index/subject_index.h"
#include "rig/world.h"
#include "rig/wrap.h"

enum { MESSAGES = 30000, STEPS = 120 /* any of the jobs is over by then */ };

static uint64_t subjects_seen, messages_seen;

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

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(many_walks_over_keys_share_a_turn),
        TEST(deleted_messages_are_listed_without_a_look_at_the_others),
        TEST(a_long_list_of_deleted_messages_is_whole),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
