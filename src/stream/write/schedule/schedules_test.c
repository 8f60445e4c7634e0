#include "stream/write/schedule/schedules.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world_stream.h"
#include "sim/disk_sim.h"

/* The world begins at 2023-11-14T22:13:20Z. */
#define CONFIG                                                                                     \
    "{\"name\":\"S\",\"subjects\":[\"s.>\",\"t.>\"],\"allow_msg_schedules\":true,"                 \
    "\"allow_msg_ttl\":true}"
#define IN_10_S  "Nats-Schedule: @at 2023-11-14T22:13:30Z\nNats-Schedule-Target: t.a\n"
#define EVERY_5S "Nats-Schedule: @every 5s\nNats-Schedule-Target: t.a\n"
#define ACK(seq) "{\"stream\":\"S\",\"seq\":" #seq "}"

/* Time passes, and what is due happens. */
static void pass(Stream *stream, int64_t ns) {
    world.wall_ns += ns;
    if (stream->parts->schedules && world_timer())
        world_timer()->due_ns = 0;
    world_fire(stream);
    world_fire(stream); /* expiry has a timer too */
}

static void expect(Stream *stream, uint64_t seq, const char *subject, const char *headers,
                   const char *payload) {
    StoredMsg msg;
    assert_int_equal(stream_read(stream, seq, &msg), OK);
    assert_true(slice_equal(msg.subject, slice_of_text(subject)));
    if (!slice_equal(msg.headers, slice_of_text(headers)))
        fail_msg("headers are %.*s", SLICE_ARG(msg.headers));
    assert_true(slice_equal(msg.payload, slice_of_text(payload)));
    stored_msg_done(&msg);
}

static void expect_gone(Stream *stream, uint64_t seq) {
    StoredMsg msg;
    assert_int_equal(stream_read(stream, seq, &msg), ERR_NOT_FOUND);
}

#define PURGE(scheduler)                                                                           \
    "NATS/1.0\r\nNats-Scheduler: " scheduler "\r\nNats-Schedule-Next: purge\r\n\r\n"

static void a_time_comes_once(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    assert_string_equal(world_request(stream, "s.a", IN_10_S, "body"), ACK(1));
    pass(stream, 9ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 1);
    pass(stream, 1ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    expect(stream, 2, "t.a", PURGE("s.a"), "body");
    expect_gone(stream, 1);
    pass(stream, 100ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    assert_int_equal(stream->parts->intake.bytes, 0);
    stream_free(stream);
}

static void a_repetition_comes_again_and_again(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", EVERY_5S "Nats-Schedule-TTL: 1h\nX: 1\n", "body");
    pass(stream, 5ll * NS_PER_S);
    expect(stream, 2, "t.a",
           "NATS/1.0\r\nX: 1\r\nNats-Scheduler: s.a\r\nNats-Schedule-Next: "
           "2023-11-14T22:13:30Z\r\nNats-TTL: 1h\r\n\r\n",
           "body");
    pass(stream, 4ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    pass(stream, 1ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 3);
    pass(stream, 3600ll * NS_PER_S); /* many were missed: one comes */
    assert_int_equal(stream->state.last_seq, 4);
    pass(stream, 5ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 5);
    stream_free(stream);
}

static void a_schedule_outlives_what_another_delivers_to_its_subject(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "t.a", "Nats-Schedule: @every 7s\nNats-Schedule-Target: t.b\n",
                        "inner");
    (void)world_request(stream, "s.a", EVERY_5S, "outer");
    pass(stream, 5ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 3);
    pass(stream, 2ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 4);
    stream_free(stream);
}

static void nothing_fires_into_a_sealed_stream(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", EVERY_5S, "body");
    stream->config->sealed = true;
    pass(stream, 5ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 1);
    stream_free(stream);
}

static void a_schedule_waits_while_its_account_is_full(void **state) {
    JetStreamAccountLimits limits = {-1, -1, -1, -1, -1, -1, -1, false};
    world.options.account_limits = &limits;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", IN_10_S, "body");
    limits.max_file = (int64_t)stream->state.bytes;
    pass(stream, 10ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 1);
    limits.max_file = -1;
    pass(stream, NS_PER_S);
    expect(stream, 2, "t.a", PURGE("s.a"), "body");
    stream_free(stream);
}

static void a_schedule_waits_while_its_server_is_full(void **state) {
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", EVERY_5S, "body");
    world.options.max_file = (int64_t)stream->state.bytes - 1;
    pass(stream, 5ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 1);
    world.options.max_file = -1;
    pass(stream, NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    stream_free(stream);
}

static void a_schedule_waits_while_its_message_is_too_large(void **state) {
    char large[200] = {0};
    Stream *stream = world_stream(CONFIG);
    stream->config->max_msg_size = sizeof large;
    memset(large, 'x', sizeof large - 1);
    assert_string_equal(world_request(stream, "s.from", NULL, large), ACK(1));
    assert_string_equal(world_request(stream, "s.a", IN_10_S "Nats-Schedule-Source: s.from\n", ""),
                        ACK(2));
    pass(stream, 10ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    (void)world_request(stream, "s.from", NULL, "small");
    pass(stream, NS_PER_S);
    expect(stream, 4, "t.a", PURGE("s.a"), "small");
    stream_free(stream);
}

static void what_follows_on_the_subject_ends_it(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", IN_10_S, "1");
    (void)world_request(stream, "s.a", NULL, "plain");
    (void)world_request(stream, "s.b", IN_10_S, "2");
    stream_propose_delete(stream, 3, false, world_call());
    (void)world_request(stream, "s.c", IN_10_S, "3");
    stream_propose_purge(stream, LIT("s.c"), 0, 0, world_call());
    (void)world_request(stream, "s.d", IN_10_S, "old");
    (void)world_request(stream, "s.d", IN_10_S, "new");
    pass(stream, 10ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 7);
    expect(stream, 7, "t.a", PURGE("s.d"), "new");
    stream_free(stream);
}

static void one_that_is_replaced_while_it_fires_does_not_fire(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", IN_10_S, "old");
    world.wall_ns += 10ll * NS_PER_S;
    world_publish(stream, "s.a", EVERY_5S, LIT("new"), NULL); /* in flight, in front */
    pass(stream, 0);
    assert_int_equal(stream->state.last_seq, 2);
    pass(stream, 5ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 3);
    stream_free(stream);
}

static void a_source_gives_headers_and_body(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.src", "A: 1\nNats-Msg-Id: x\n", "of source");
    (void)world_request(stream, "s.a", IN_10_S "Nats-Schedule-Source: s.src\n", "own");
    (void)world_request(stream, "s.b", IN_10_S "B: 1\nNats-Schedule-Source: s.none\n", "own");
    pass(stream, 10ll * NS_PER_S);
    expect(stream, 4, "t.a",
           "NATS/1.0\r\nA: 1\r\nNats-Scheduler: s.a\r\nNats-Schedule-Next: purge\r\n\r\n",
           "of source");
    expect(stream, 5, "t.a",
           "NATS/1.0\r\nB: 1\r\nNats-Scheduler: s.b\r\nNats-Schedule-Next: purge\r\n\r\n", "own");
    stream_free(stream);
}

static void copies_of_a_large_source_take_several_ticks(void **state) {
    enum { SCHEDULES = 40, SOURCE_BYTES = 512 * 1024 };
    static char body[SOURCE_BYTES + 1];
    char subject[16];
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "t.large", "", memset(body, 'x', SOURCE_BYTES));
    for (unsigned i = 0; i < SCHEDULES; i++) {
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        (void)world_request(stream, subject, IN_10_S "Nats-Schedule-Source: t.large\n", "");
    }
    const uint64_t before = stream->state.last_seq;
    pass(stream, 10ll * NS_PER_S);
    assert_in_range(stream->state.last_seq - before, 1, SCHEDULES / 2);
    for (unsigned i = 0; i < SCHEDULES; i++)
        pass(stream, 1ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq - before, SCHEDULES);
    stream_free(stream);
}

static void one_on_disk_is_read_first(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.src", NULL, "of source");
    (void)world_request(stream, "s.a", IN_10_S "Nats-Schedule-Source: s.src\n", "own");
    script.is_cold = true;
    pass(stream, 10ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    script.fetch_done(script.fetch_cookie, OK); /* the schedule; then its source is wanted */
    world_flush(stream);
    assert_int_equal(stream->state.last_seq, 2);
    script.is_cold = false;
    script.fetch_done(script.fetch_cookie, OK);
    world_flush(stream);
    expect(stream, 3, "t.a", PURGE("s.a"), "of source");

    (void)world_request(stream, "s.a", EVERY_5S, "own"); /* a stream that goes while one is read */
    script.is_cold = true;
    pass(stream, 10ll * NS_PER_S);
    stream_free(stream);
    script.fetch_done(script.fetch_cookie, OK);
}

static void one_that_the_log_refused_fires_later(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    (void)world_request(stream, "s.a", IN_10_S, "body");
    world.wall_ns += 10ll * NS_PER_S;
    Timer *timer = world_timer();
    timer_cancel(script.worker, timer);
    timer->fire(timer);
    world_refuse(stream, ERR_FULL);
    assert_int_equal(stream->state.last_seq, 1);
    assert_int_equal(stream->parts->intake.bytes, 0);
    pass(stream, 2ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    stream_free(stream);
}

/* From every entry on: a checkpoint there, the rest applied again. */
static void recovery_knows_what_is_due(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    Account *account = stream->account;
    (void)world_request(stream, "s.a", IN_10_S, "once");
    (void)world_request(stream, "s.b", EVERY_5S, "again");
    pass(stream, 5ll * NS_PER_S);
    pass(stream, 5ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 5);
    size_t count = script.entry_count;
    stream_free(stream);

    for (size_t saved_at = 0; saved_at <= count; saved_at++) {
        Buf checkpoint = {0};
        Stream *copy = stream_new(script.js, account, 7, world_config(CONFIG), world.wall_ns);
        for (size_t i = 0; i < saved_at; i++)
            stream_group_ops.apply(&copy->group, &script.entries[i].record, script.entries[i].place,
                                   script.entries[i].bytes, NULL);
        stream_save(&copy->group, &checkpoint);
        stream_free(copy);

        copy = stream_new(script.js, account, 7, world_config(CONFIG), world.wall_ns);
        copy->group.index_last = count;
        assert_int_equal(stream_load(&copy->group, buf_slice(&checkpoint)), OK);
        for (size_t i = saved_at; i < count; i++)
            stream_group_ops.apply(&copy->group, &script.entries[i].record, script.entries[i].place,
                                   script.entries[i].bytes, NULL);
        int64_t now_ns = world.wall_ns;
        stream_start(copy);
        assert_int_equal(copy->state.last_seq, 5);
        expect_gone(copy, 1);
        expect(copy, 2, "s.b",
               "NATS/1.0\r\n"
               "Nats-Schedule: @every 5s\r\nNats-Schedule-Target: t.a"
               "\r\nNats-Rollup: sub\r\n\r\n",
               "again");
        pass(copy, 5ll * NS_PER_S);
        assert_int_equal(copy->state.last_seq, 6);
        stream_free(copy);
        world_forget(count);
        world.wall_ns = now_ns;
        buf_done(&checkpoint);
    }
}

/* Whether it has fired by then or not, and over a restart. */
static void a_repetition_follows_a_clock_that_was_ahead(void **state) {
    (void)state;
    const int64_t ahead_ns = 30 * 86400ll * NS_PER_S;
    for (unsigned is_restarted = 0; is_restarted < 2; is_restarted++) {
        Stream *stream = world_stream(CONFIG);
        Account *account = stream->account;
        Buf checkpoint = {0};
        world.wall_ns += ahead_ns;
        (void)world_request(stream, "s.b", EVERY_5S, "again");
        if (is_restarted) {
            stream_save(&stream->group, &checkpoint);
            uint64_t index_last = stream->group.index_last;
            stream_free(stream);
            stream = stream_new(script.js, account, 7, world_config(CONFIG), world.wall_ns);
            stream->group.index_last = index_last;
            assert_int_equal(stream_load(&stream->group, buf_slice(&checkpoint)), OK);
            stream_start(stream);
        }
        world.wall_ns -= ahead_ns;
        (void)world_request(stream, "s.c", NULL, "x");
        uint64_t last_seq = stream->state.last_seq;
        pass(stream, 6ll * NS_PER_S);
        assert_int_equal(stream->state.last_seq, last_seq + 1);
        stream_free(stream);
        buf_done(&checkpoint);
    }
}

static void a_message_stays_when_the_entry_that_fired_it_is_lost(void **state) {
    (void)state;
    Stream *stream = world_stream(CONFIG);
    Account *account = stream->account;
    (void)world_request(stream, "s.a", IN_10_S, "once");
    (void)world_request(stream, "s.b", EVERY_5S, "again");
    pass(stream, 5ll * NS_PER_S);
    pass(stream, 5ll * NS_PER_S);
    assert_string_equal(world_request(stream, "t.b", NULL, "later"), ACK(6));
    stream_free(stream);

    stream = stream_new(script.js, account, 7, world_config(CONFIG), world.wall_ns);
    stream->group.index_last = script.entry_count;
    for (size_t i = 0; i < script.entry_count; i++) {
        const ScriptEntry *entry = &script.entries[i];
        if (entry->record.type == RECORD_SCHEDULE_FIRE)
            stream_group_ops.lost(&stream->group, &entry->record, entry->place);
        else
            stream_group_ops.apply(&stream->group, &entry->record, entry->place, entry->bytes,
                                   NULL);
    }
    stream_start(stream);
    expect(stream, 6, "t.b", "", "later");
    expect_gone(stream, 1);
    pass(stream, 4ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 6);
    pass(stream, 1ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 7);
    stream_free(stream);
}

static void put_zone(bool is_readable) {
    static const char counts[] = "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1\0\0\0\4";
    Buf file = {0};
    for (unsigned i = 0; i < 2; i++) {
        buf_append_lit(&file, "TZif2\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0");
        buf_append_bytes(&file, counts, 24);
        buf_append_lit(&file, "\0\0\0\0\0\0LMT\0");
    }
    buf_append_lit(&file, "\nIST-5:30\n");
    disk_sim_put("/usr/share/zoneinfo/Asia/Kolkata", file.ptr, is_readable ? file.len : 1);
    buf_done(&file);
}

/* The stream comes back from its checkpoint, or from its log as a follower has it. */
static void check_zone_that_comes_late(bool has_checkpoint) {
    Stream *stream = world_stream(CONFIG);
    Account *account = stream->account;
    Buf checkpoint = {0};
    put_zone(true);
    assert_string_equal(world_request(stream, "s.a",
                                      "Nats-Schedule: 0 * * * * *\nNats-Schedule-Target: t.a\n"
                                      "Nats-Schedule-Time-Zone: Asia/Kolkata\n",
                                      "body"),
                        ACK(1));
    stream_save(&stream->group, &checkpoint);
    stream_free(stream);

    put_zone(false);
    const ScriptEntry *entry = &script.entries[0];
    stream = stream_new(script.js, account, 7, world_config(CONFIG), world.wall_ns);
    stream->group.index_last = 1;
    if (has_checkpoint)
        assert_int_equal(stream_load(&stream->group, buf_slice(&checkpoint)), OK);
    else
        stream_group_ops.apply(&stream->group, &entry->record, entry->place, entry->bytes, NULL);
    stream_start(stream);
    pass(stream, (has_checkpoint ? 40ll : 10ll) * NS_PER_S);
    put_zone(true);
    if (!has_checkpoint)
        pass(stream, 29ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 1);
    pass(stream, 1ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 2);
    pass(stream, 60ll * NS_PER_S);
    assert_int_equal(stream->state.last_seq, 3);
    stream_free(stream);
    buf_done(&checkpoint);
}

static void one_whose_zone_is_unreadable_when_it_is_due_fires_later(void **state) {
    check_zone_that_comes_late(true);
}

static void one_whose_zone_is_unreadable_when_it_is_applied_fires_on_time(void **state) {
    check_zone_that_comes_late(false);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_time_comes_once, script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(a_repetition_comes_again_and_again, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(a_schedule_outlives_what_another_delivers_to_its_subject,
                                        script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(a_repetition_follows_a_clock_that_was_ahead, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(nothing_fires_into_a_sealed_stream, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(a_schedule_waits_while_its_account_is_full, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(a_schedule_waits_while_its_server_is_full, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(a_schedule_waits_while_its_message_is_too_large,
                                        script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(what_follows_on_the_subject_ends_it, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(one_that_is_replaced_while_it_fires_does_not_fire,
                                        script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(a_source_gives_headers_and_body, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(copies_of_a_large_source_take_several_ticks, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(one_on_disk_is_read_first, script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(one_that_the_log_refused_fires_later, script_setup,
                                        script_teardown),
        cmocka_unit_test_setup_teardown(recovery_knows_what_is_due, script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(one_whose_zone_is_unreadable_when_it_is_due_fires_later,
                                        script_setup, script_teardown),
        cmocka_unit_test_setup_teardown(
            one_whose_zone_is_unreadable_when_it_is_applied_fires_on_time, script_setup,
            script_teardown),
        cmocka_unit_test_setup_teardown(a_message_stays_when_the_entry_that_fired_it_is_lost,
                                        script_setup, script_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
