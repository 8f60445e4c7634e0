/* A stream changes very many subscriptions in steps, and meanwhile stores each message once. The
 * tests count the changes, so the speed of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "catalog/meta/step_down.h"
#include "io/clock.h"
#include "jetstream/start/jetstream.h"
#include "proto/archive.h"
#include "proto/s2.h"
#include "rig/heir.h"
#include "rig/long_lists.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/write/handoff.h"

enum { CHANGES_MAX = LISTED / 2, STEPS = 50 };

static uint64_t sub_changes;

WRAP(Sub *, sub_add, Account *account, Port *port, Slice subject, Slice queue, Slice sid,
     bool is_local) {
    sub_changes++;
    return __real_sub_add(account, port, subject, queue, sid, is_local);
}

WRAP(void, sub_remove, Sub *sub) {
    sub_changes++;
    __real_sub_remove(sub);
}

static bool is_behind;

WRAP(bool, bus_has_worker_behind, Bus *bus) {
    return is_behind || __real_bus_has_worker_behind(bus);
}

static const char subjects[] = "{\"name\":\"S\",\"subjects\":[";

static bool has_interest(const char *subject) {
    return bus_has_interest(bus_account(world.all[0]->bus, 0), slice_of_text(subject));
}

static void begin_update(const char *left, const char *right) {
    world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.update",
               world_long_body(LISTED, subjects, left, right, "]}"));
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
        assert_in_range(sub_changes, 0, CHANGES_MAX);
    }
    assert_int_equal(all, 2 * LISTED);
    expect(world_next(), "stream_update_response");
    expect_success(world_ask("t.0.x", "x"));
    expect_success(world_ask("t.9999.x", "x"));
    assert_false(has_interest("s.0.x"));
}

/* Fails if the step, or what came since the last one, changes too many subscriptions. */
static void short_step(void) {
    assert_in_range(sub_changes, 0, CHANGES_MAX);
    sub_changes = 0;
    world_step(1);
    assert_in_range(sub_changes, 0, CHANGES_MAX);
    sub_changes = 0;
}

static void short_steps(void) {
    for (unsigned i = 0; i < STEPS; i++)
        short_step();
}

static void create(bool is_replicated) {
    world.options.are_streams_replicated = is_replicated;
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    sub_changes = 0;
}

/* A message in the mail to another worker is dropped if the subscription goes meanwhile. */
static void create_beside_the_client(bool is_replicated) {
    world_succeed("$JS.API.STREAM.CREATE.A", "{\"name\":\"A\"}");
    create(is_replicated);
    assert_ptr_equal(world_find_stream("S")->group.home, world.port.home);
}

/* Only the answers that have not been seen count. */
static unsigned count_answers(const char *inbox, const char *part) {
    unsigned count = 0;
    for (const WorldReply *got = world.got + world.got_seen; got < world.got + world.got_count;
         got++)
        count += strcmp(got->subject, inbox) == 0 &&
                 strstr(got->headers ? got->headers : got->payload, part);
    return count;
}

static uint64_t stored(void) {
    return world_find_stream("S")->state.messages;
}

/* The first and the last subscription of each set, and so all the steps between them. */
static void publish_to_both_ends(void) {
    world_tell("s.0.9999", "_INBOX.ack", "x");
    world_tell("s.9999.0", "_INBOX.ack", "x");
}

static void expect_each_stored_once(unsigned sent) {
    short_steps();
    assert_int_equal(count_answers("_INBOX.ack", ""), sent);
    assert_int_equal(count_answers("_INBOX.ack", "\"seq\":"), sent);
    assert_int_equal(stored(), sent);
}

static void a_message_for_an_old_and_a_new_subject_is_stored_once(void **state) {
    create(false);
    begin_update("s.*.", "");
    world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.update",
               "{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    begin_update("s.", ".*");
    for (unsigned i = 0; i < 2 * STEPS; i++) {
        publish_to_both_ends();
        short_step();
    }
    expect_each_stored_once(4 * STEPS);
    assert_int_equal(count_answers("_INBOX.update", "\"config\""), 3);
}

static void a_message_for_only_one_of_them_is_stored_or_has_no_responders(void **state) {
    static const char *const only[] = {"s.0.x", "s.9999.x", "s.x.0", "s.x.9999"};
    unsigned unheard = 0;
    create_beside_the_client(false);
    begin_update("s.*.", "");
    for (unsigned i = 0; i < STEPS; i++) {
        for (size_t k = 0; k < 4; k++) {
            unheard += !has_interest(only[k]);
            world_tell(only[k], "_INBOX.ack", "x");
        }
        short_step();
    }
    short_steps();
    assert_int_equal(stored(), count_answers("_INBOX.ack", "\"seq\":"));
    assert_int_equal(stored(), 2 * STEPS); /* one of the configs holds at any time */
    assert_int_equal(unheard + count_answers("_INBOX.ack", "503"), 2 * STEPS);
}

static void the_same_subjects_keep_their_subscriptions(void **state) {
    create(false);
    expect_success(ask_long("$JS.API.STREAM.UPDATE.S", subjects, "s.", ".*", "],\"max_msgs\":9}"));
    assert_int_equal(sub_changes, 0);
}

/* Until so many subscriptions have changed. */
static void begin_steps(uint64_t changes) {
    create(false);
    begin_update("t.", ".*");
    for (unsigned i = 0; i < STEPS && sub_changes < changes; i++)
        world_step(1);
    assert_in_range(sub_changes, changes, changes + CHANGES_MAX);
    sub_changes = 0;
}

static void expect_no_subscriptions(void) {
    assert_false(has_interest("s.0.x") || has_interest("s.9999.x") || has_interest("t.0.x") ||
                 has_interest("t.9999.x"));
}

static void a_stream_or_its_server_may_go_between_the_steps(void **state) {
    for (uint64_t changes = 1; changes < 2 * LISTED; changes += LISTED) {
        begin_steps(changes);
        world_tell("$JS.API.STREAM.DELETE.S", "", "");
        short_steps();
        expect_no_subscriptions();
        begin_steps(changes);
        world_close();
        world_open();
        expect_success(world_ask("t.9999.x", "x"));
        expect_success(world_ask("$JS.API.STREAM.DELETE.S", ""));
        world_step(STEPS);
    }
}

static void begin_create(const char *name) {
    world_tell("$JS.API.STREAM.CREATE.S", name,
               world_long_body(LISTED, subjects, "s.", ".*", "]}"));
}

/* Steps until there is an answer, and returns how many subscriptions came or went. */
static uint64_t take_short_steps(void) {
    uint64_t all = 0;
    for (unsigned i = 0; i < STEPS && !is_answered(); i++, all += sub_changes) {
        sub_changes = 0;
        world_step(1);
        assert_in_range(sub_changes, 0, CHANGES_MAX);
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

static void send_empty_archive(const char *subject) {
    Buf plain = {0}, packed = {0};
    archive_write_magic(&plain);
    archive_write_head(&plain, &(ArchiveEntry){.name = LIT("state.json"), .payload_len = 2});
    buf_append_lit(&plain, "{}");
    archive_write_head(&plain, &(ArchiveEntry){0});
    s2_write_magic(&packed);
    s2_write_chunk(&packed, buf_slice(&plain));
    const Message piece = {
        .subject = slice_of_text(subject), .reply = LIT("nobody"), .payload = buf_slice(&packed)};
    assert_int_equal(bus_publish(bus_account(world.all[0]->bus, 0), piece.subject, &piece, NULL),
                     1);
    world_tell(subject, "_INBOX.restore", "");
    buf_done(&plain);
    buf_done(&packed);
}

static void begin_restore(void) {
    char subject[128];
    const char *answer =
        ask_long("$JS.API.STREAM.RESTORE.S", "{\"config\":{\"subjects\":[", "s.", ".*", "]}}");
    assert_int_equal(sscanf(strstr(answer, "$JS.SNAPSHOT"), "%127[^\"]", subject), 1);
    send_empty_archive(subject);
}

static void a_restored_stream_subscribes_in_steps_and_the_answer_comes_after_them(void **state) {
    begin_restore();
    assert_int_equal(take_short_steps(), LISTED + 1); /* the subscription for pieces goes */
    assert_int_equal(count_answers("_INBOX.restore", "did_create"), 0);
    expect(world_next(), "\"created\"");
    expect_success(world_ask("s.9999.x", "x"));
}

static void a_restored_stream_may_go_between_the_steps(void **state) {
    begin_restore();
    for (unsigned i = 0; i < STEPS && !has_interest("s.0.x") && !has_interest("s.9999.x"); i++)
        world_step(1);
    assert_false(is_answered());
    world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.delete", "");
    world_step(STEPS);
    assert_int_equal(count_answers("_INBOX.restore", "\"created\""), 1);
    assert_int_equal(count_answers("_INBOX.delete", "\"success\":true"), 1);
    assert_false(has_interest("s.0.x") || has_interest("s.9999.x"));
}

static void begin_subscribing(void) {
    sub_changes = 0;
    begin_create("_INBOX.create");
    for (unsigned i = 0; i < STEPS && sub_changes == 0; i++)
        world_step(1);
    assert_in_range(sub_changes, 1, CHANGES_MAX);
    sub_changes = 0;
}

static void an_update_waits_for_the_steps_of_a_new_stream(void **state) {
    (void)world_subscribe("$JS.EVENT.ADVISORY.STREAM.>");
    begin_subscribing();
    world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.update", "{\"name\":\"S\",\"subjects\":[\"t\"]}");
    short_steps();
    expect(world_next(), "\"s.0.*\"");
    expect(world_next(), "STREAM.CREATED");
    expect(world_next(), "STREAM.UPDATED");
    expect(world_next(), "[\"t\"]");
    expect_no_subscriptions();
    expect_success(world_ask("t", "x"));
}

static void a_new_stream_or_its_server_may_go_between_the_steps(void **state) {
    begin_subscribing();
    world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.delete", "");
    short_steps();
    expect_no_subscriptions();
    expect(world_next(), "did_create");
    expect(world_next(), "\"success\":true");
    begin_subscribing();
    world_tell("$JS.API.STREAM.INFO.S", "_INBOX.info", "");
    begin_update("s.", ".*");
    world_step(4);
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
    assert_true(has_interest("s.0.x"));
    expect(world_ask("s.1.x", "x"), "\"seq\":1");
    (void)take_short_steps();
    assert_false(is_answered());
    assert_false(has_interest("s.0.x"));
}

static void reload_with_jetstream(bool is_enabled) {
    world.enabled[0] = is_enabled;
    jetstream_on_accounts(world.all);
}

static void a_reload_switches_the_subscriptions_off_and_on_in_steps(void **state) {
    create_beside_the_client(false);
    reload_with_jetstream(false);
    short_step();
    expect(world_ask("s.0.9999", "x"), "503");
    short_steps();
    assert_false(has_interest("s.0.9999") || has_interest("s.9999.0"));
    for (unsigned i = 0; i < 3; i++) { /* also between the steps */
        reload_with_jetstream(i != 1);
        short_step();
    }
    short_steps();
    publish_to_both_ends();
    expect_each_stored_once(2);
}

static void the_server_may_stop_while_they_go(void **state) {
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    expect_success(world_ask("$JS.API.STREAM.DELETE.S", ""));
}

static void steps_wait_for_a_worker_that_is_behind_but_not_for_ever(void **state) {
    create(false);
    is_behind = true;
    begin_update("t.", ".*");
    world_step(STEPS);
    assert_in_range(sub_changes, 1, LISTED);
    world_step(10 * STEPS);
    is_behind = false;
    expect(world_next(), "stream_update_response");
}

/* ---- a replicated stream ---- */

static void lead(bool leads) {
    stream_group_ops.lead(&world_find_stream("S")->group, leads);
}

static void a_new_leader_subscribes_in_steps_and_answers_after_them(void **state) {
    create(true);
    lead(false);
    short_steps();
    expect_no_subscriptions();
    lead(true);
    world_tell("$JS.API.STREAM.INFO.S", "_INBOX.info", "");
    assert_int_equal(take_short_steps(), LISTED);
    expect(world_next(), "stream_info_response");
    publish_to_both_ends();
    expect_each_stored_once(2);
}

/* The next leader may get the same publish, and store it. */
static void what_a_former_leader_has_left_answers_nothing(void **state) {
    create(true);
    lead(false);
    publish_to_both_ends();
    short_steps();
    assert_false(is_answered());
    assert_int_equal(stored(), 0);
}

static void the_lead_may_come_and_go_between_the_steps(void **state) {
    create(true);
    for (unsigned i = 0; i < 6; i++) {
        lead(i % 2);
        short_step();
        short_step();
    }
    world_tell("s.0.0", "_INBOX.ack", "x");
    expect_each_stored_once(1);
    begin_update("t.", ".*");
    for (unsigned i = 0; i < STEPS && !has_interest("t.0.x"); i++)
        short_step();
    lead(false);
    short_steps();
    expect_no_subscriptions();
    lead(true);
    short_steps();
    assert_false(has_interest("s.0.x"));
    expect_success(world_ask("t.9999.x", "x"));
}

static void begin_step_down(void) {
    Stream *stream = world_find_stream("S");
    has_heir = true;
    assert_int_equal(step_down(stream->js, &stream->group, 0), OK);
    has_heir = false;
}

/* No successor answers here. */
static void a_leader_that_steps_down_stores_all_that_reaches_it(void **state) {
    unsigned sent = 0;
    create_beside_the_client(true);
    const Stream *stream = world_find_stream("S");
    begin_step_down();
    assert_int_equal(handoff_state(stream), HANDOFF_ASKING);
    for (; sent < 2 * STEPS && stream->js->step_downs.len; sent += 2) {
        publish_to_both_ends();
        short_step();
        world.wall_ns += NS_PER_S / 4;
    }
    assert_int_equal(stream->js->step_downs.len, 0);
    short_steps();
    publish_to_both_ends();
    expect_each_stored_once(sent + 2);
}

static void the_config_the_lead_or_the_stream_may_go_during_a_step_down(void **state) {
    for (unsigned steps = 1; steps < STEPS; steps += 11) {
        create(true);
        begin_step_down();
        begin_update("t.", ".*");
        world_step(steps);
        lead(false);
        lead(true);
        for (unsigned i = 0; i < 3; i++) {
            world_step(STEPS);
            world.wall_ns += 3 * (int64_t)NS_PER_S;
        }
        world_step(STEPS);
        assert_false(has_interest("s.0.x"));
        expect(world_ask("t.9999.x", "x"), "\"seq\":1");
        begin_step_down();
        world_step(steps);
        expect_success(world_ask("$JS.API.STREAM.DELETE.S", ""));
        world_step(STEPS);
        expect_no_subscriptions();
    }
    create(true);
    begin_step_down(); /* and the server stops */
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(other_subjects_come_in_steps_and_the_answer_after_them),
        TEST(a_message_for_an_old_and_a_new_subject_is_stored_once),
        TEST(a_message_for_only_one_of_them_is_stored_or_has_no_responders),
        TEST(the_same_subjects_keep_their_subscriptions),
        TEST(a_stream_or_its_server_may_go_between_the_steps),
        TEST(a_new_stream_subscribes_in_steps_and_all_answers_come_after_them),
        TEST(a_restored_stream_subscribes_in_steps_and_the_answer_comes_after_them),
        TEST(a_restored_stream_may_go_between_the_steps),
        TEST(an_update_waits_for_the_steps_of_a_new_stream),
        TEST(a_new_stream_or_its_server_may_go_between_the_steps),
        TEST(the_subscriptions_of_a_deleted_stream_go_in_steps_and_take_nothing),
        TEST(a_reload_switches_the_subscriptions_off_and_on_in_steps),
        TEST(the_server_may_stop_while_they_go),
        TEST(steps_wait_for_a_worker_that_is_behind_but_not_for_ever),
        TEST(a_new_leader_subscribes_in_steps_and_answers_after_them),
        TEST(what_a_former_leader_has_left_answers_nothing),
        TEST(the_lead_may_come_and_go_between_the_steps),
        TEST(a_leader_that_steps_down_stores_all_that_reaches_it),
        TEST(the_config_the_lead_or_the_stream_may_go_during_a_step_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
