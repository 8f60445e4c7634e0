#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "catalog/catalog_private.h"
#include "io/clock.h"
#include "rig/world.h"
#include "sim/disk_sim.h"

/* Streams that come and go, also several at a time. */

#define API "$JS.API."

static void make(const char *name, const char *subject) {
    char to[64], config[128];
    (void)snprintf(to, sizeof to, API "STREAM.CREATE.%s", name);
    (void)snprintf(config, sizeof config, "{\"name\":\"%s\",\"subjects\":[\"%s\"]}", name, subject);
    world_tell(to, "_INBOX.made", config);
}

static void next_has(const char *want) {
    const char *got = world_next();
    if (!strstr(got, want))
        fail_msg("%s instead of %s", got, want);
}

/* The next ones, from different homes, in whatever order. */
static void next_have(const char *const *wants, size_t count) {
    const char *got[8];
    assert_true(count <= sizeof got / sizeof got[0]);
    for (size_t i = 0; i < count; i++)
        got[i] = world_next();
    for (size_t i = 0; i < count; i++) {
        size_t at = 0;
        while (at < count && !(got[at] && strstr(got[at], wants[i])))
            at++;
        if (at == count)
            fail_msg("no %s", wants[i]);
        got[at] = NULL;
    }
}

static void what_is_on_its_way_counts_before_a_create_is_refused(void **state) {
    (void)state;
    world.limits[0].max_streams = 1;
    make("A", "a.*");
    next_has("\"did_create\":true");
    world_tell(API "STREAM.DELETE.A", "_INBOX.gone", "");
    make("B", "a.*");
    next_have((const char *[]){"\"success\":true", "\"did_create\":true"}, 2);
    make("C", "c.*");
    next_has("\"err_code\":10027");

    world.limits[0].max_streams = -1;
    make("C", "a.1");
    next_has("\"err_code\":10065");
    world_tell(API "STREAM.UPDATE.B", "_INBOX.other", "{\"name\":\"B\",\"subjects\":[\"b.*\"]}");
    make("C", "a.1");
    next_have((const char *[]){"\"subjects\":[\"b.*\"]", "\"did_create\":true"}, 2);
}

static void of_two_that_overlap_one_comes(void **state) {
    (void)state;
    for (int i = 0; i < 8; i++) {
        make("A", "a.*");
        make("B", "a.b");
        make("A", "a.*"); /* the same once more */
        next_have(
            (const char *[]){"\"did_create\":true", "\"err_code\":10065", "\"did_create\":true"},
            3);
        world_tell(API "STREAM.DELETE.A", "_INBOX.gone", "");
        next_has("\"success\":true");
    }
}

static void restores_are_counted_while_they_come(void **state) {
    (void)state;
    unsigned refused = 0, taken = 0;
    for (unsigned i = 0; i < 80; i++) {
        char to[64], request[128];
        (void)snprintf(to, sizeof to, API "STREAM.RESTORE.R%u", i);
        (void)snprintf(request, sizeof request, "{\"config\":{\"name\":\"R%u\"},\"state\":{}}", i);
        world_tell(to, "_INBOX.restore", request);
    }
    for (unsigned i = 0; i < 80; i++) {
        const char *got = world_next();
        refused += strstr(got, "\"err_code\":10023") != NULL;
        taken += strstr(got, "\"deliver_subject\":\"$JS.") != NULL;
    }
    assert_int_equal(taken, 64);
    assert_int_equal(refused, 16);
}

static void streams_of_an_account_without_jetstream_are_kept_and_not_served(void **state) {
    (void)state;
    assert_non_null(
        strstr(world_ask_as(2, API "STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s\"]}"),
               "\"did_create\":true"));
    assert_string_equal(world_ask_as(2, "s", "one"), "{\"stream\":\"S\",\"seq\":1}");
    world_close();
    world.enabled[2] = false;
    world_open();
    assert_string_equal(world_ask_as(2, "s", "two"), "no responders");
    assert_non_null(strstr(world_ask_as(2, API "STREAM.INFO.S", ""), "\"err_code\":10039"));
    world_close();
    world.enabled[2] = true;
    world_open();
    assert_string_equal(world_ask_as(2, "s", "two"), "{\"stream\":\"S\",\"seq\":2}");
}

static void a_purge_of_an_account_takes_all_its_streams(void **state) {
    (void)state;
    enum { STREAMS = 600 };
    for (unsigned i = 0; i < STREAMS; i++) {
        char to[64], config[64];
        (void)snprintf(to, sizeof to, API "STREAM.CREATE.S%u", i);
        (void)snprintf(config, sizeof config, "{\"name\":\"S%u\",\"storage\":\"%s\"}", i,
                       i % 2 ? "file" : "memory");
        (void)world_ask_as(2, to, config);
    }
    make("KEPT", "kept");
    next_has("\"did_create\":true");
    assert_string_equal(world_ask_as(1, API "ACCOUNT.PURGE.other", ""),
                        "{\"type\":\"io.nats.jetstream.api.v1.account_purge_response\","
                        "\"initiated\":true}");
    assert_non_null(strstr(world_ask_as(2, API "STREAM.NAMES", ""), "\"total\":0"));
    assert_non_null(strstr(world_ask(API "STREAM.NAMES", ""), "\"streams\":[\"KEPT\"]"));
    world_close();
    world_open();
    assert_non_null(strstr(world_ask_as(2, API "STREAM.NAMES", ""), "\"total\":0"));
}

static void a_lost_memory_stream_stays_gone_when_the_log_fails_at_the_start(void **state) {
    assert_non_null(
        strstr(world_ask(API "STREAM.CREATE.S", "{\"name\":\"S\",\"storage\":\"memory\"}"),
               "\"did_create\":true"));
    world_close();
    world_open_still();
    disk_sim_fail_after(1);
    world_step(4);
    assert_int_equal(journal_health(world.all[0]->journal), ERR_IO);
    world.wall_ns += NS_PER_S;
    world_step(4);
    make("S", "s");
    next_has("\"did_create\":true");
    assert_string_equal(world_ask("s", "one"), "{\"stream\":\"S\",\"seq\":1}");
    world_close();
    world_open();
    assert_string_equal(world_ask("s", "two"), "{\"stream\":\"S\",\"seq\":2}");
}

static void no_stream_is_made_when_the_group_numbers_are_used_up(void **state) {
    world.all[0]->jetstream->catalog->group_last = UINT32_MAX - 2;
    make("A", "a");
    next_has("\"did_create\":true");
    make("B", "b");
    next_has("\"err_code\":10023");
    assert_non_null(
        strstr(world_ask(API "STREAM.RESTORE.C", "{\"config\":{\"name\":\"C\"},\"state\":{}}"),
               "\"err_code\":10023"));
    world_close();
    world_open();
    assert_string_equal(world_ask("a", "one"), "{\"stream\":\"A\",\"seq\":1}");
}

enum { MANY_STREAMS = 1000 };

static void make_many(void) {
    for (int i = 0; i < MANY_STREAMS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "S%d", i);
        make(name, name);
        next_has("\"did_create\":true");
    }
}

static bool is_done;

static void on_frozen(GroupFreeze *freeze) {
    is_done = true;
}

static void on_checkpoint(CheckpointAsk *ask) {
    is_done = true;
}

static unsigned steps_until_done(void) {
    unsigned steps = 0;
    for (; !is_done; steps++) {
        assert_true(steps < 10 * MANY_STREAMS);
        world_step(1);
    }
    is_done = false;
    return steps;
}

static void a_large_catalog_is_saved_in_steps(void **state) {
    make_many();
    JournalGroup *group = catalog_group(world.all[0]->jetstream->catalog);
    GroupFreeze freeze = {.done = on_frozen};
    Buf at_once = {0};
    assert_true(group->ops->freeze && group->ops->freeze(group, &freeze));
    assert_true(steps_until_done() > 2);
    group->ops->give(group, &at_once);
    assert_int_equal(freeze.status, OK);
    assert_int_equal(freeze.index, group->index_applied);
    assert_true(slice_equal(buf_slice(&freeze.state), buf_slice(&at_once)));
    buf_done(&freeze.state);
    buf_done(&at_once);
}

static void a_change_waits_while_the_catalog_is_saved(void **state) {
    make_many();
    JournalGroup *group = catalog_group(world.all[0]->jetstream->catalog);
    GroupFreeze freeze = {.done = on_frozen};
    Buf before = {0};
    group->ops->give(group, &before);
    assert_true(group->ops->freeze(group, &freeze));
    world.got_seen = world.got_count;
    world_tell(API "STREAM.DELETE.S7", "_INBOX.x", "");
    (void)steps_until_done();
    assert_int_equal(freeze.status, OK);
    assert_true(slice_equal(buf_slice(&freeze.state), buf_slice(&before)));
    assert_non_null(strstr(world_next(), "\"success\":true"));
    buf_done(&freeze.state);
    buf_done(&before);
}

/* Each round sends its request one step later in the checkpoint. */
static void a_checkpoint_has_what_changes_while_the_catalog_is_saved(void **state) {
    make_many();
    for (unsigned round = 0; round < 8; round++) {
        char subject[64], config[64];
        CheckpointAsk ask = {.store = world.store, .home = world.all[0], .done = on_checkpoint};
        assert_non_null(strstr(world_ask("S999", "news"), "\"seq\""));
        journal_store_checkpoint(&ask);
        world_step(round);
        (void)snprintf(subject, sizeof subject, API "STREAM.UPDATE.S%u", round);
        (void)snprintf(config, sizeof config, "{\"name\":\"S%u\",\"max_msgs\":7}", round);
        assert_non_null(strstr(world_ask(subject, config), "\"max_msgs\":7"));
        (void)steps_until_done();
        world_close();
        world_open();
        (void)snprintf(subject, sizeof subject, API "STREAM.INFO.S%u", round);
        assert_non_null(strstr(world_ask(subject, ""), "\"max_msgs\":7"));
        assert_non_null(strstr(world_ask(API "INFO", ""), "\"streams\":1000,"));
    }
}

static void the_server_may_stop_while_the_catalog_is_saved(void **state) {
    make_many();
    JournalGroup *group = catalog_group(world.all[0]->jetstream->catalog);
    GroupFreeze freeze = {.done = on_frozen};
    assert_true(group->ops->freeze(group, &freeze));
    world_close();
    assert_int_equal(steps_until_done(), 0);
    assert_int_equal(freeze.status, ERR_CLOSED);
    buf_done(&freeze.state);
    world_open();
}

static void a_start_applies_the_change_that_waited_for_the_save(void **state) {
    make_many();
    JournalGroup *group = catalog_group(world.all[0]->jetstream->catalog);
    GroupFreeze freeze = {.done = on_frozen};
    assert_true(group->ops->freeze(group, &freeze));
    world_tell(API "STREAM.DELETE.S7", "_INBOX.x", "");
    while (!group->backlog) {
        assert_false(is_done);
        world_step(1);
    }
    world_close();
    assert_int_equal(steps_until_done(), 0);
    buf_done(&freeze.state);
    world_open();
    assert_non_null(strstr(world_ask(API "INFO", ""), "\"streams\":999,"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(what_is_on_its_way_counts_before_a_create_is_refused),
        TEST(of_two_that_overlap_one_comes),
        TEST(restores_are_counted_while_they_come),
        TEST(streams_of_an_account_without_jetstream_are_kept_and_not_served),
        TEST(a_purge_of_an_account_takes_all_its_streams),
        TEST(a_lost_memory_stream_stays_gone_when_the_log_fails_at_the_start),
        TEST(no_stream_is_made_when_the_group_numbers_are_used_up),
        TEST(a_large_catalog_is_saved_in_steps),
        TEST(a_change_waits_while_the_catalog_is_saved),
        TEST(a_start_applies_the_change_that_waited_for_the_save),
        TEST(a_checkpoint_has_what_changes_while_the_catalog_is_saved),
        TEST(the_server_may_stop_while_the_catalog_is_saved),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
