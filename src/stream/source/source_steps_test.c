/* Very many sources come and go in steps, and those that stay copy each message once meanwhile. The
 * tests count the sources that a step makes and frees. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/source/source_origin.h"

enum { LISTED = 6000, CHANGES_MAX = LISTED / 2, STEPS = 40 };

static unsigned made, freed, asked;

WRAP(SourceOrigin *, source_origin_new, Sources *sources, const SourceConfig *config, Slice label,
     size_t origin_len, bool is_mirror) {
    made++;
    return __real_source_origin_new(sources, config, label, origin_len, is_mirror);
}

WRAP(void, source_origin_free, SourceOrigin *source) {
    freed++;
    __real_source_origin_free(source);
}

WRAP(void, source_ask, SourceOrigin *source) {
    asked++;
    __real_source_ask(source);
}

static void short_steps(unsigned count) {
    for (unsigned i = 0; i < count; i++) {
        const unsigned before = made + freed;
        world_step(1);
        assert_in_range(made + freed - before, 0, CHANGES_MAX);
    }
}

/* The sources are LISTED streams that do not exist, and last. */
static const char *config(char prefix, const char *last) {
    Buf json = {0};
    buf_append_lit(&json, "{\"name\":\"S\",\"sources\":[");
    for (unsigned i = 0; i < LISTED; i++)
        buf_printf(&json, "{\"name\":\"%c%u\"},", prefix, i);
    buf_printf(&json, "{\"name\":\"%s\"}]}", last);
    const char *text = arena_copy(world.arena, buf_slice(&json)).ptr;
    buf_done(&json);
    return text;
}

static void expect(const char *answer, const char *part) {
    if (!strstr(answer, part))
        fail_msg("no %s in %.300s", part, answer);
}

static void until_copied(uint64_t messages) {
    const Stream *stream = world_find_stream("S");
    for (unsigned i = 0; i < 100 * STEPS && stream->state.messages < messages; i++)
        world_step(1);
    world_step(STEPS);
    assert_int_equal(stream->state.messages, messages);
}

/* S has copied the one message of O. */
static void create(void) {
    world_succeed("$JS.API.STREAM.CREATE.O", "{\"name\":\"O\"}");
    world_succeed("O", "x");
    made = freed = 0;
    world_tell("$JS.API.STREAM.CREATE.S", "_INBOX.create", config('a', "O"));
    short_steps(STEPS);
    assert_int_equal(made, LISTED + 1);
    expect(world_next(), "{\"name\":\"O\",\"lag\":0,\"active\":-1}]");
    until_copied(1);
    made = freed = 0;
}

/* Until so many sources are made or freed. */
static void begin_update(const char *body, unsigned changes) {
    made = freed = 0;
    world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.update", body);
    for (unsigned i = 0; i < STEPS && made + freed < changes; i++)
        short_steps(1);
    assert_in_range(made + freed, changes, 2 * LISTED - 1);
}

static void a_source_that_stays_goes_on_through_the_steps(void **state) {
    create();
    begin_update(config('b', "O"), 1);
    for (unsigned i = 0; i < STEPS; i++) {
        world_tell("O", "", "x");
        short_steps(1);
    }
    assert_int_equal(made, LISTED);
    assert_int_equal(freed, LISTED);
    expect(world_next(), "stream_update_response\",\"config\"");
    until_copied(1 + STEPS);
    assert_int_equal(world_find_stream("S")->state.last_seq, 1 + STEPS);
}

static void a_source_that_goes_brings_nothing_after_the_first_step(void **state) {
    create();
    begin_update(config('b', "P"), 1);
    world_tell("O", "", "x");
    short_steps(STEPS);
    until_copied(1);
    expect(world_ask("$JS.API.STREAM.INFO.O", ""), "\"consumer_count\":0");
    world_tell("$JS.API.STREAM.UPDATE.S", "", config('a', "O"));
    until_copied(2);
}

static void info_between_the_steps_has_all_sources_with_their_state(void **state) {
    Buf info = {0};
    create();
    begin_update(config('b', "O"), 1);
    sources_info_write(&info, world_find_stream("S"));
    expect(buf_text(&info), "[{\"name\":\"b0\",\"lag\":0,\"active\":-1},");
    expect(buf_text(&info), "{\"name\":\"b5999\",\"lag\":0,\"active\":-1},"
                            "{\"name\":\"O\",\"lag\":0,\"seq\":1,\"active\":");
    assert_false(slice_ends_with(buf_slice(&info), LIT("-1}]")));
    buf_done(&info);
}

static void the_sources_of_a_deleted_stream_are_freed_in_steps(void **state) {
    create();
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    short_steps(STEPS);
    assert_int_equal(freed, LISTED + 1);
    expect(world_ask("$JS.API.STREAM.INFO.O", ""), "\"consumer_count\":0");
}

static void the_stream_or_its_server_may_go_between_the_steps(void **state) {
    for (unsigned changes = 1; changes < 2 * LISTED; changes += LISTED) {
        create();
        begin_update(config('b', "O"), changes);
        world_close();
        world_open();
        world_succeed("O", "x");
        until_copied(2);
        begin_update(config('c', "O"), changes);
        world_succeed("$JS.API.STREAM.DELETE.O", "");
        begin_update(config('d', "O"), changes);
        world_tell("$JS.API.STREAM.DELETE.S", "", "");
        world_step(STEPS);
        assert_null(world_find_stream("S"));
        world.got_seen = world.got_count;
    }
}

static void the_lead_may_go_between_the_steps(void **state) {
    world.options.are_streams_replicated = true;
    create();
    JournalGroup *group = &world_find_stream("S")->group;
    begin_update(config('b', "O"), 1);
    stream_group_ops.lead(group, false);
    world_step(STEPS);
    assert_int_equal(freed, LISTED);
    stream_group_ops.lead(group, true);
    world_succeed("O", "x");
    until_copied(2);
}

static void sources_that_are_due_ask_no_faster_than_the_workers_answer(void **state) {
    enum { ASKS_PER_TURN = 256, ASKS_AHEAD = 1500 };
    create();
    begin_update(config('b', "O"), 1);
    short_steps(STEPS);
    asked = 0;
    for (unsigned i = 0; i < 10 * STEPS; i++) { /* the other worker stands still */
        const unsigned before = asked;
        world.wall_ns += 10 * NS_PER_MS;
        worker_turn(world_find_stream("S")->group.home, false);
        assert_in_range(asked - before, 0, ASKS_PER_TURN);
    }
    assert_in_range(asked, 1, ASKS_AHEAD);
    for (unsigned i = 0; i < 100 * STEPS && asked < LISTED - ASKS_AHEAD; i++)
        world_step(1);
    assert_in_range(asked, LISTED - ASKS_AHEAD, 2 * LISTED);
}

static void a_long_config_that_repeats_a_source_is_refused(void **state) {
    expect(world_ask("$JS.API.STREAM.CREATE.S", config('a', "a7")), "10140");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_source_that_stays_goes_on_through_the_steps),
        TEST(a_source_that_goes_brings_nothing_after_the_first_step),
        TEST(info_between_the_steps_has_all_sources_with_their_state),
        TEST(the_sources_of_a_deleted_stream_are_freed_in_steps),
        TEST(the_stream_or_its_server_may_go_between_the_steps),
        TEST(the_lead_may_go_between_the_steps),
        TEST(sources_that_are_due_ask_no_faster_than_the_workers_answer),
        TEST(a_long_config_that_repeats_a_source_is_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
