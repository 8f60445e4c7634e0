/* A very long list of filters or subjects is indexed as a whole. A stream changes very many
 * subscriptions in steps. The tests count those, blocks of memory and entries of maps, so the speed
 * of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/map.h"
#include "base/mem.h"
#include "rig/world.h"
#include "rig/wrap.h"

enum { LISTED = 10000, WORK_MAX = LISTED / 5, STEPS = 50 };

static uint64_t frees, puts_in_maps, sub_changes;

WRAP(Sub *, sub_add, Account *account, Port *port, Slice subject, Slice queue, Slice sid,
     bool is_local) {
    sub_changes++;
    return __real_sub_add(account, port, subject, queue, sid, is_local);
}

WRAP(void, sub_remove, Sub *sub) {
    sub_changes++;
    __real_sub_remove(sub);
}

WRAP(void, mem_free, void *ptr) {
    frees += ptr != NULL;
    __real_mem_free(ptr);
}

WRAP(void *, map_put, Map *map, Slice key, void *value) {
    puts_in_maps++;
    return __real_map_put(map, key, value);
}

/* The body is before, then LISTED subjects with their numbers between left and right, then after.
 */
static const char *long_body(const char *before, const char *left, const char *right,
                             const char *after) {
    Buf body = {0};
    buf_printf(&body, "%s", before);
    for (unsigned i = 0; i < LISTED; i++)
        buf_printf(&body, "%s\"%s%u%s\"", i ? "," : "", left, i, right);
    buf_printf(&body, "%s", after);
    const char *text = arena_copy(world.arena, buf_slice(&body)).ptr;
    buf_done(&body);
    return text;
}

static const char *ask_long(const char *subject, const char *before, const char *left,
                            const char *right, const char *after) {
    return world_ask(subject, long_body(before, left, right, after));
}

static void expect(const char *answer, const char *part) {
    if (!strstr(answer, part))
        fail_msg("no %s in %.300s", part, answer);
}

static void expect_success(const char *answer) {
    if (answer[0] != '{' || strstr(answer, "\"error\""))
        fail_msg("%.300s", answer);
}

#define FILTERS                                                                                    \
    "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"explicit\",\"inactive_threshold\":"       \
    "3600000000000,\"filter_subjects\":["

static const char subjects[] = "{\"name\":\"S\",\"subjects\":[";

static void create_stream(const char *body) {
    expect_success(world_ask("$JS.API.STREAM.CREATE.S", body));
    frees = puts_in_maps = 0;
}

static void expect_pending(const char *pending) {
    expect(world_ask("$JS.API.CONSUMER.INFO.S.a", ""), pending);
}

static void a_consumer_with_very_many_filters_comes_and_goes_as_a_whole(void **state) {
    create_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    expect_success(world_ask("s.1.before", "x"));
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.", ".*", ",\"s.one\"]}}"));
    static const char *const published[] = {"s.7.x", "s.one", "s.7", "s.7.x.y", "s.x.x", "s.t.7"};
    for (size_t i = 0; i < sizeof published / sizeof *published; i++)
        expect_success(world_ask(published[i], "x"));
    expect_pending("\"num_pending\":3,");
    expect_success(world_ask("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.*.before\"}"));
    expect_pending("\"num_pending\":2,");
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.t.", "", "]}}"));
    expect_success(world_ask("s.8.x", "x"));
    expect_pending("\"num_pending\":1,");
    expect_success(world_ask("$JS.API.CONSUMER.DELETE.S.a", ""));
    world_step(5);
    assert_in_range(frees + puts_in_maps, 0, WORK_MAX);
}

static void very_many_filters_keep_others_out_of_a_work_queue(void **state) {
    create_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"retention\":\"workqueue\"}");
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.", ".*.a", "]}}"));
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.b", FILTERS, "s.*.", ".b", "]}}"));
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.", ".*.a", ",\"s.x\"]}}"));
    assert_in_range(puts_in_maps, 0, WORK_MAX);
    expect(ask_long("$JS.API.CONSUMER.CREATE.S.c", FILTERS, "s.*.", ".a", "]}}"), "10100");
    expect(world_ask("$JS.API.CONSUMER.CREATE.S.c", FILTERS "\"s.x.7.b\"]}}"), "10100");
    expect(world_ask("$JS.API.CONSUMER.CREATE.S.c", FILTERS "\"s.*\"]}}"), "10100");
    expect_success(world_ask("$JS.API.CONSUMER.CREATE.S.c", FILTERS "\"s.*.*.c\"]}}"));
}

static void a_get_of_very_many_patterns_frees_them_at_once(void **state) {
    create_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_direct\":true}");
    expect_success(world_ask("s.7.x", "found"));
    expect(ask_long("$JS.API.DIRECT.GET.S", "{\"multi_last\":[", "s.", ".*", "]}"), "found");
    assert_in_range(frees + puts_in_maps, 0, WORK_MAX);
}

static void the_catalog_indexes_very_many_subjects_as_a_whole(void **state) {
    static const char other[] = "{\"name\":\"T\",\"subjects\":[\"s.7.>\"]}";
    puts_in_maps = 0;
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    expect_success(ask_long("$JS.API.STREAM.UPDATE.S", subjects, "s.", ".*", "],\"max_msgs\":9}"));
    world_close();
    world_open();
    expect(world_ask("$JS.API.STREAM.CREATE.T", other), "10065");
    expect(world_ask("$JS.API.STREAM.NAMES", "{\"subject\":\"s.9.x\"}"), "[\"S\"]");
    expect_success(ask_long("$JS.API.STREAM.UPDATE.S", subjects, "t.", "", "]}"));
    expect(world_ask("$JS.API.STREAM.NAMES", "{\"subject\":\"*.9\"}"), "[\"S\"]");
    expect_success(world_ask("$JS.API.STREAM.CREATE.T", other));
    expect(ask_long("$JS.API.STREAM.UPDATE.S", subjects, "s.", ".*", "]}"), "10065");
    assert_in_range(puts_in_maps, 0, WORK_MAX);
}

static void begin_update(const char *left, const char *right) {
    world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.update", long_body(subjects, left, right, "]}"));
}

static bool is_answered(void) {
    return world.got_count > world.got_seen;
}

static void other_subjects_come_in_steps_and_the_answer_after_them(void **state) {
    uint64_t all = 0;
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    begin_update("t.", ".*");
    for (unsigned i = 0; i < STEPS && !is_answered(); i++, all += sub_changes) {
        sub_changes = 0;
        world_step(1);
        assert_in_range(sub_changes, 0, LISTED / 2);
    }
    assert_int_equal(all, 2 * LISTED);
    expect(world_next(), "stream_update_response");
    expect_success(world_ask("t.0.x", "x"));
    expect_success(world_ask("t.9999.x", "x"));
    assert_false(bus_has_interest(bus_account(world.all[0]->bus, 0), LIT("s.0.x")));
}

static void a_message_for_an_old_and_a_new_subject_is_stored_once(void **state) {
    char messages[32];
    unsigned sent = 0;
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    begin_update("s.*.", "");
    for (; sent < STEPS; sent++) {
        world_tell("s.0.9999", "", "x");
        world_step(1);
    }
    world_step(5);
    expect(world_next(), "stream_update_response");
    (void)snprintf(messages, sizeof messages, "\"messages\":%u,", sent);
    expect(world_ask("$JS.API.STREAM.INFO.S", ""), messages);
}

static void begin_steps(void) {
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    sub_changes = 0;
    begin_update("t.", ".*");
    for (unsigned i = 0; i < STEPS && sub_changes == 0; i++)
        world_step(1);
    assert_in_range(sub_changes, 1, LISTED);
}

static void a_stream_or_its_server_may_go_between_the_steps(void **state) {
    begin_steps();
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(STEPS);
    for (unsigned i = 0; i < WORLD_WORKERS; i++) {
        Account *account = bus_account(world.all[i]->bus, 0);
        assert_false(
            bus_has_interest(account, LIT("s.0.x")) || bus_has_interest(account, LIT("s.9999.x")) ||
            bus_has_interest(account, LIT("t.0.x")) || bus_has_interest(account, LIT("t.9999.x")));
    }
    world.got_seen = world.got_count;
    begin_steps();
    world_close();
    world_open();
    world.got_seen = world.got_count;
    expect_success(world_ask("t.9999.x", "x"));
}

static void begin_create(const char *name) {
    world_tell("$JS.API.STREAM.CREATE.S", name, long_body(subjects, "s.", ".*", "]}"));
}

/* Steps until there is an answer, and returns how many subscriptions came or went. */
static uint64_t take_short_steps(void) {
    uint64_t all = 0;
    for (unsigned i = 0; i < STEPS && !is_answered(); i++, all += sub_changes) {
        sub_changes = 0;
        world_step(1);
        assert_in_range(sub_changes, 0, LISTED / 2);
    }
    return all;
}

static void a_new_stream_subscribes_in_steps_and_all_answers_come_after_them(void **state) {
    begin_create("_INBOX.first");
    begin_create("_INBOX.again");
    world_tell("$JS.API.CONSUMER.CREATE.S.a", "_INBOX.consumer",
               "{\"stream_name\":\"S\",\"config\":{\"mem_storage\":true}}");
    assert_int_equal(take_short_steps(), LISTED);
    expect(world_next(), "_INBOX.first");
    world_step(5);
    assert_int_equal(world.got_count - world.got_seen, 2);
    world.got_seen = world.got_count;
    expect_success(world_ask("s.9999.x", "x"));
}

static void begin_subscribing(void) {
    sub_changes = 0;
    begin_create("_INBOX.create");
    for (unsigned i = 0; i < STEPS && sub_changes == 0; i++)
        world_step(1);
    assert_in_range(sub_changes, 1, LISTED / 2);
}

static void a_new_stream_or_its_server_may_go_between_the_steps(void **state) {
    begin_subscribing();
    world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.delete", "");
    expect(world_next(), "did_create");
    expect(world_next(), "\"success\":true");
    world_step(STEPS);
    begin_subscribing();
    world_tell("$JS.API.STREAM.INFO.S", "_INBOX.info", "");
    world_close();
    world_open();
    world.got_seen = world.got_count;
    expect_success(world_ask("s.9999.x", "x"));
}

static void the_subscriptions_of_a_deleted_stream_go_in_steps_and_take_nothing(void **state) {
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.delete", "");
    assert_in_range(take_short_steps(), 0, LISTED / 2);
    expect(world_next(), "\"success\":true");
    expect(world_ask("s.0.x", "x"), "503");
    expect_success(
        world_ask("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s.1.x\"]}"));
    assert_true(bus_has_interest(bus_account(world.all[0]->bus, 0), LIT("s.0.x")));
    expect(world_ask("s.1.x", "x"), "\"seq\":1");
    (void)take_short_steps();
    assert_false(is_answered());
    assert_false(bus_has_interest(bus_account(world.all[0]->bus, 0), LIT("s.0.x")));
}

static void the_server_may_stop_while_they_go(void **state) {
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    expect_success(world_ask("$JS.API.STREAM.DELETE.S", ""));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_consumer_with_very_many_filters_comes_and_goes_as_a_whole),
        TEST(very_many_filters_keep_others_out_of_a_work_queue),
        TEST(a_get_of_very_many_patterns_frees_them_at_once),
        TEST(the_catalog_indexes_very_many_subjects_as_a_whole),
        TEST(other_subjects_come_in_steps_and_the_answer_after_them),
        TEST(a_message_for_an_old_and_a_new_subject_is_stored_once),
        TEST(a_stream_or_its_server_may_go_between_the_steps),
        TEST(a_new_stream_subscribes_in_steps_and_all_answers_come_after_them),
        TEST(a_new_stream_or_its_server_may_go_between_the_steps),
        TEST(the_subscriptions_of_a_deleted_stream_go_in_steps_and_take_nothing),
        TEST(the_server_may_stop_while_they_go),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
