/* Many lists that are asked for at once are answered over many turns, and so are many creations and
 * deletions of streams. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "catalog/catalog_private.h"
#include "io/chore.h"
#include "proto/base64.h"
#include "rig/world.h"
#include "stream/call/call.h"
#include "stream/call/jetstream_root.h"

enum { ASSETS = 300, REQUESTS = 200, STEPS_MAX = 1000 };

static void create_assets(void) {
    char subject[64], body[64];
    for (unsigned i = 0; i < ASSETS; i++) {
        (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.S%u", i);
        (void)snprintf(body, sizeof body, "{\"name\":\"S%u\",\"subjects\":[\"s.%u.*\"]}", i, i);
        assert_null(strstr(world_ask(subject, body), "\"error\""));
        (void)snprintf(subject, sizeof subject, "s.0.%u", i);
        (void)world_ask(subject, "x");
        (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S0.c%u", i);
        assert_null(
            strstr(world_ask(subject, "{\"stream_name\":\"S0\",\"config\":{}}"), "\"error\""));
    }
}

static void ask_many_times(const char *subject, const char *body) {
    world.got_seen = world.got_count;
    for (unsigned i = 0; i < REQUESTS; i++)
        world_tell(subject, "_INBOX.x", body);
}

static void step_until_answered(size_t answers, size_t most_per_step) {
    assert_in_range(world.got_count - world.got_seen, 0, most_per_step);
    for (unsigned i = 0; i < STEPS_MAX && world.got_count - world.got_seen < answers; i++) {
        size_t before = world.got_count;
        world_step(1);
        assert_in_range(world.got_count - before, 0, most_per_step);
    }
    assert_int_equal(world.got_count - world.got_seen, answers);
}

static void each_kind_of_list_leaves_room_for_others(void **state) {
    static const struct {
        const char *subject, *body;
        size_t most_per_step;
    } kinds[] = {
        {"$JS.API.STREAM.NAMES", "", 80},
        {"$JS.API.STREAM.NAMES", "{\"subject\":\">\"}", 10},
        {"$JS.API.STREAM.LIST", "", 3},
        {"$JS.API.INFO", "", 80},
        {"$JS.API.CONSUMER.NAMES.S0", "", 80},
        {"$JS.API.CONSUMER.LIST.S0", "", 3},
        {"$JS.API.STREAM.INFO.S0", "{\"subjects_filter\":\">\"}", 40},
    };
    create_assets();
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        ask_many_times(kinds[i].subject, kinds[i].body);
        step_until_answered(REQUESTS, kinds[i].most_per_step);
        assert_null(strstr(world.got[world.got_count - 1].payload, "\"error\""));
    }
}

static size_t streams_known(void) {
    return world.all[0]->jetstream->catalog->by_group.len;
}

/* The log syncs all of their entries at once. */
static void change_many_streams(const char *verb, size_t streams_after) {
    enum { STREAMS = 1000, MOST_PER_TURN = 80 };
    char subject[64];
    for (unsigned i = 0; i < STREAMS; i++) {
        (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.%s.S%u", verb, i);
        char body[32] = "";
        if (streams_after)
            (void)snprintf(body, sizeof body, "{\"name\":\"S%u\"}", i);
        world_tell(subject, "_INBOX.x", body);
    }
    for (unsigned i = 0; i < STEPS_MAX && streams_known() != streams_after; i++) {
        const size_t before = streams_known();
        world_step(1);
        const size_t now = streams_known();
        assert_in_range(now > before ? now - before : before - now, 0, MOST_PER_TURN);
    }
    assert_int_equal(streams_known(), streams_after);
}

static void a_turn_creates_or_deletes_few_streams(void **state) {
    change_many_streams("CREATE", 1000);
    world_step(100);
    change_many_streams("DELETE", 0);
}

static void create_with_many_subjects(const char *subject, const char *before, const char *after) {
    Buf body = {0};
    buf_printf(&body, "%s[\"l.0\"", before);
    for (unsigned i = 1; i < 2000; i++)
        buf_printf(&body, ",\"l.%u\"", i);
    buf_printf(&body, "]%s", after);
    assert_null(strstr(world_ask(subject, buf_text(&body)), "\"error\""));
    buf_done(&body);
}

static void the_info_of_a_long_config_is_a_list(void **state) {
    create_with_many_subjects("$JS.API.STREAM.CREATE.L", "{\"name\":\"L\",\"subjects\":", "}");
    create_with_many_subjects("$JS.API.CONSUMER.CREATE.L.c",
                              "{\"stream_name\":\"L\",\"config\":{\"filter_subjects\":", "}}");
    ask_many_times("$JS.API.STREAM.INFO.L", "");
    step_until_answered(REQUESTS, 10);
    ask_many_times("$JS.API.CONSUMER.INFO.L.c", "");
    step_until_answered(REQUESTS, 10);
    assert_null(strstr(world.got[world.got_count - 1].payload, "\"error\""));
}

static void a_turn_encodes_few_large_messages(void **state) {
    static char body[100 * 1024];
    (void)world_ask("$JS.API.STREAM.CREATE.L", "{\"name\":\"L\",\"storage\":\"memory\"}");
    (void)world_ask("L", memset(body, 'x', sizeof body - 1));
    ask_many_times("$JS.API.STREAM.MSG.GET.L", "{\"seq\":1}");
    step_until_answered(REQUESTS, 20);
    assert_true(strlen(world.got[world.got_count - 1].payload) > sizeof body);
    ask_many_times("$JS.API.STREAM.MSG.GET.L", "{\"seq\":1}");
    world_step(2);
    world_tell("$JS.API.STREAM.DELETE.L", "_INBOX.x", "");
    step_until_answered(REQUESTS + 1, REQUESTS + 1);
}

/* Stores a message of 6 MB, and asks for it. Returns the "data" of the answer that is to come. */
static Buf begin_get_of_a_huge_message(void) {
    Buf payload = {0}, data = {0};
    for (unsigned i = 0; payload.len < 6000000; i++)
        buf_append_u64(&payload, i);
    buf_append_lit(&data, "\"data\":\"");
    base64_write(&data, buf_slice(&payload));
    buf_append_lit(&data, "\",\"time\":\"2");
    (void)world_ask("$JS.API.STREAM.CREATE.L", "{\"name\":\"L\",\"storage\":\"memory\"}");
    assert_null(strstr(world_ask("L", buf_text(&payload)), "error"));
    buf_done(&payload);
    world.got_seen = world.got_count;
    world_tell("$JS.API.STREAM.MSG.GET.L", "_INBOX.x", "{\"seq\":1}");
    world_step(3);
    assert_int_equal(world.got_count, world.got_seen);
    return data;
}

static void a_huge_message_is_encoded_over_turns_and_may_be_purged_meanwhile(void **state) {
    Buf data = begin_get_of_a_huge_message();
    world_tell("$JS.API.STREAM.PURGE.L", "_INBOX.x", "");
    step_until_answered(2, 2);
    assert_non_null(strstr(world.got[world.got_count - 1].payload, buf_text(&data)));
    buf_done(&data);
}

static void the_server_may_stop_while_it_encodes_a_huge_message(void **state) {
    Buf data = begin_get_of_a_huge_message();
    buf_done(&data);
}

enum { SMALL_STREAM = 4000 };

static void fill_small_stream(void) {
    char subject[32];
    (void)world_ask("$JS.API.STREAM.CREATE.L", "{\"name\":\"L\",\"subjects\":[\"l.>\"],"
                                               "\"storage\":\"memory\",\"allow_direct\":true}");
    for (unsigned i = 1; i < SMALL_STREAM; i++) {
        (void)snprintf(subject, sizeof subject, "l.%u.k", i);
        world_tell(subject, "", "");
    }
    assert_non_null(strstr(world_ask("l.0.k", ""), "\"seq\":4000"));
}

static void a_turn_answers_few_gets_that_scan(void **state) {
    static const char *const kinds[][2] = {
        {"$JS.API.DIRECT.GET.L", "{\"multi_last\":[\"l.*.x\"]}"},
        {"$JS.API.DIRECT.GET.L", "{\"next_by_subj\":\"l.*.x\"}"},
        {"$JS.API.STREAM.MSG.GET.L", "{\"last_by_subj\":\"l.*.x\"}"},
    };
    fill_small_stream();
    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        ask_many_times(kinds[i][0], kinds[i][1]);
        step_until_answered(REQUESTS, REQUESTS / 2);
    }
    ask_many_times(kinds[2][0], kinds[2][1]);
    world_tell("$JS.API.STREAM.DELETE.L", "_INBOX.x", "");
    step_until_answered(REQUESTS + 1, REQUESTS + 1);
    fill_small_stream();
    ask_many_times(kinds[0][0], kinds[0][1]); /* the server stops while they wait */
}

static unsigned steps_of_get(const char *body) {
    unsigned steps = 0;
    world.got_seen = world.got_count;
    world_tell("$JS.API.DIRECT.GET.L", "_INBOX.x", body);
    for (; steps < STEPS_MAX && world.got_count == world.got_seen; steps++)
        world_step(1);
    return steps;
}

/* Their scans are short, whatever else the stream has. */
static void many_narrow_filters_take_no_search(void **state) {
    char subject[32];
    Buf body = {0};
    fill_small_stream();
    for (unsigned i = 0; i < 5 * SMALL_STREAM; i++) {
        (void)snprintf(subject, sizeof subject, "l.other.%u", i);
        world_tell(subject, "", "");
    }
    assert_non_null(strstr(world_ask("l.0.k", ""), "\"seq\":24001"));
    buf_append_lit(&body, "{\"multi_last\":[\"l.0.*.x\"");
    for (unsigned i = 1; i < 300; i++)
        buf_printf(&body, ",\"l.%u.*.x\"", i);
    buf_append_lit(&body, "]}");
    assert_int_equal(steps_of_get(buf_text(&body)), steps_of_get("{\"seq\":1}"));
    buf_done(&body);
}

static void the_stream_may_go_and_the_server_may_stop_while_lists_wait(void **state) {
    create_assets();
    ask_many_times("$JS.API.CONSUMER.LIST.S0", "");
    world_tell("$JS.API.STREAM.DELETE.S0", "_INBOX.x", "");
    step_until_answered(REQUESTS + 1, REQUESTS + 1);
    ask_many_times("$JS.API.STREAM.NAMES", "{\"subject\":\">\"}");
    world_step(1);
}

static bool step_for_ever(Chore *chore) {
    return false;
}

static void end_nothing(Chore *chore) {
}

static void lists_do_not_take_turns_with_chores(void **state) {
    Chore chores[100];
    create_assets();
    for (size_t i = 0; i < sizeof chores / sizeof chores[0]; i++) {
        chores[i] = (Chore){.owner = chores, .step = step_for_ever, .end = end_nothing};
        chore_begin(world.all[0], &chores[i]);
    }
    ask_many_times("$JS.API.STREAM.LIST", "");
    world_step(2 * REQUESTS);
    chores_abandon(world.all[0], chores);
    assert_int_equal(world.got_count - world.got_seen, REQUESTS);
}

static unsigned count_got(const char *subject) {
    unsigned count = 0;
    for (size_t i = world.got_seen; i < world.got_count; i++)
        count += strcmp(world.got[i].subject, subject) == 0;
    return count;
}

/* It waits for its stream's entries first. Some of the streams share the catalog's worker. */
static void a_list_of_a_stream_keeps_its_place_among_other_lists(void **state) {
    enum { STREAMS = 8 };
    char subject[64];
    create_assets();
    ask_many_times("$JS.API.STREAM.LIST", "");
    for (unsigned i = 0; i < STREAMS; i++) {
        (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.NAMES.S%u", i);
        world_tell(subject, "_INBOX.names", "");
    }
    for (unsigned i = 0; i < 2 * REQUESTS; i++) {
        world_tell("$JS.API.STREAM.LIST", "_INBOX.x", "");
        world_step(1);
    }
    unsigned answers = count_got("_INBOX.names");
    world_step(2 * REQUESTS);
    assert_int_equal(answers, STREAMS);
}

static void a_flood_of_lists_leaves_room_for_other_requests(void **state) {
    create_assets();
    for (unsigned i = 0; i < API_CALLS_MAX + REQUESTS; i++)
        world_tell("$JS.API.STREAM.LIST", "", "");
    assert_non_null(strstr(world_ask("$JS.API.STREAM.INFO.S1", ""), "\"name\":\"S1\""));
    assert_non_null(strstr(world_ask("$JS.API.STREAM.DELETE.S1", ""), "\"success\":true"));
    for (unsigned i = 0; i < REQUESTS; i++)
        world_tell("$JS.API.STREAM.LIST", "", "");
    assert_non_null(strstr(world_ask("$JS.API.STREAM.NAMES", ""), "\"err_code\":10008"));
}

static void another_accounts_requests_leave_room(void **state) {
    JetStream *js = world.all[0]->jetstream;
    const Account *quiet = bus_account(js->home->bus, 0);
    assert_ptr_not_equal(quiet, js->system);
    api_count_call(js->api, js->system, API_CALLS_MAX);
    assert_false(api_has_room(js->api, js->system, API_CALLS_MAX));
    assert_true(api_has_room(js->api, quiet, API_CALLS_MAX / 2));
    assert_non_null(strstr(world_ask("$JS.API.INFO", ""), "account_info_response"));
    api_count_call(js->api, js->system, -API_CALLS_MAX);
}

static void requests_beyond_the_limit_are_told_of(void **state) {
    static const char subject[] = "$JS.EVENT.ADVISORY.API.LIMIT_REACHED";
    JetStream *js = world.all[0]->jetstream;
    (void)sub_add(js->system, &world.port, slice_of_text(subject), (Slice){0}, (Slice){0}, false);
    api_count_call(js->api, bus_account(js->home->bus, 0), API_CALLS_MAX);
    for (unsigned i = 0; i < 3; i++)
        world_tell("$JS.API.INFO", "_INBOX.x", "");
    api_count_call(js->api, bus_account(js->home->bus, 0), -API_CALLS_MAX);
    assert_non_null(strstr(world_next(), "\"dropped\":1"));
    world_step(1000);
    world_tell("$JS.API.INFO", "", "");
    assert_non_null(strstr(world_next(), "\"dropped\":2"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_turn_encodes_few_large_messages, world_setup,
                                        world_teardown),
        cmocka_unit_test_setup_teardown(the_info_of_a_long_config_is_a_list, world_setup,
                                        world_teardown),
        TEST(a_huge_message_is_encoded_over_turns_and_may_be_purged_meanwhile),
        TEST(the_server_may_stop_while_it_encodes_a_huge_message),
        TEST(a_turn_creates_or_deletes_few_streams),
        TEST(a_turn_answers_few_gets_that_scan),
        TEST(requests_beyond_the_limit_are_told_of),
        TEST(another_accounts_requests_leave_room),
        TEST(many_narrow_filters_take_no_search),
        TEST(each_kind_of_list_leaves_room_for_others),
        TEST(a_flood_of_lists_leaves_room_for_other_requests),
        TEST(lists_do_not_take_turns_with_chores),
        TEST(a_list_of_a_stream_keeps_its_place_among_other_lists),
        TEST(the_stream_may_go_and_the_server_may_stop_while_lists_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
