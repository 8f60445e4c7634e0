#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "bus/import.h"
#include "rig/world_stream.h"
#include "stream/source/source_origin.h"

#define PLAIN "{\"name\":\"S\",\"subjects\":[\"s.>\"]}"

static void copy(Stream *stream, uint64_t seq, int64_t time_ns, Slice headers, Slice payload) {
    StoredMsg msg = {.seq = seq,
                     .time_ns = time_ns,
                     .subject = LIT("s.a"),
                     .headers = headers,
                     .payload = payload};
    stream_propose_copy(stream, &msg, (CopyEnd){0});
}

static void check_read(Stream *stream, uint64_t seq, int64_t time_ns, Slice headers,
                       Slice payload) {
    StoredMsg msg;
    assert_int_equal(stream_read(stream, seq, &msg), OK);
    assert_int_equal(msg.time_ns, time_ns);
    assert_true(slice_equal(msg.headers, headers));
    assert_true(slice_equal(msg.payload, payload));
    stored_msg_done(&msg);
}

static void sources_keep_sequence_time_and_bytes(void **state) {
    (void)state;
    Slice headers = LIT("NATS/1.0\r\nA: b\r\n\r\n"), none = {NULL, 0};
    Stream *stream = world_stream(PLAIN);
    copy(stream, 5, 1000, headers, LIT("five"));
    copy(stream, 6, 1001, none, none);
    copy(stream, 9, 1005, none, LIT("nine"));
    copy(stream, 9, 1006, none, LIT("again")); /* taken already: nothing happens */
    copy(stream, 3, 1006, none, LIT("late"));
    world_flush(stream);
    assert_int_equal(stream->state.messages, 3);
    assert_int_equal(stream->state.first_seq, 5);
    assert_int_equal(stream->state.last_seq, 9);
    assert_int_equal(stream->state.last_time_ns, 1005);
    assert_int_equal(stream->parts->intake.bytes, 0);
    check_read(stream, 5, 1000, headers, LIT("five"));
    check_read(stream, 6, 1001, none, none);
    check_read(stream, 9, 1005, none, LIT("nine"));
    world_request(stream, "s.b", NULL, "x");
    assert_int_equal(stream->state.last_seq, 10);
    stream_delete(stream);
    for (size_t i = 0; i < script.entry_count; i++)
        assert_int_equal(script.entries[i].live, 0);
}

static void skipped_sequences_hold_nothing(void **state) {
    (void)state;
    Slice none = {NULL, 0};
    Stream *stream = world_stream(PLAIN);
    stream_propose_skip(stream, 10, 700);
    world_flush(stream);
    assert_int_equal(stream->state.first_seq, 11);
    assert_int_equal(stream->state.last_seq, 10);
    assert_int_equal(stream->state.last_time_ns, 700);
    copy(stream, 11, 800, none, LIT("x"));
    stream_propose_skip(stream, 4, 900); /* taken already */
    stream_propose_skip(stream, 20, TIME_ZERO);
    world_flush(stream);
    assert_int_equal(stream->state.messages, 1);
    assert_int_equal(stream->state.first_seq, 11);
    assert_int_equal(stream->state.last_seq, 20);
    assert_int_equal(stream->state.last_time_ns, 800);
    stream_free(stream);
}

static void sources_come_back_from_a_checkpoint(void **state) {
    (void)state;
    Slice none = {NULL, 0};
    Buf saved = {0};
    Stream *stream = world_stream(PLAIN);
    copy(stream, 5, 1000, none, LIT("five"));
    copy(stream, 8, 1001, none, none);
    world_request(stream, "s.a", NULL, "nine");
    stream_save(&stream->group, &saved);
    Account *account = stream->account;
    stream_free(stream);

    stream = stream_new(script.js, account, 7, world_config(PLAIN), 0);
    assert_int_equal(stream_load(&stream->group, buf_slice(&saved)), OK);
    for (size_t i = 0; i < script.entry_count; i++)
        stream_group_ops.place(&stream->group, &script.entries[i].record, script.entries[i].place);
    stream_start(stream);
    assert_int_equal(stream->state.damaged, 0);
    assert_int_equal(stream->state.messages, 3);
    check_read(stream, 5, 1000, none, LIT("five"));
    check_read(stream, 8, 1001, none, none);
    stream_free(stream);
    buf_done(&saved);
}

static void a_refused_copy_is_remembered(void **state) {
    (void)state;
    Slice none = {NULL, 0};
    Stream *stream = world_stream(PLAIN);
    copy(stream, 1, 1000, none, LIT("x"));
    world_refuse(stream, ERR_FULL);
    assert_int_equal(script.restore_refused, ERR_FULL);
    assert_int_equal(stream->parts->intake.bytes, 0);
    stream_free(stream);
}

/* An archive of version 1 has what was deleted, and then says so. */
static void what_an_archive_says_is_deleted_goes_though_clients_may_not(void **state) {
    (void)state;
    Stream *stream = world_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"deny_delete\":true}");
    stream->is_hidden = true;
    copy(stream, 1, 1000, (Slice){0}, LIT("one"));
    copy(stream, 2, 1001, (Slice){0}, LIT("two"));
    stream_propose_removed(stream, 1);
    world_flush(stream);
    assert_int_equal(stream->state.messages, 1);
    assert_int_equal(stream->state.first_seq, 2);
    stream->is_hidden = false;
    stream_free(stream);
}

static SourceOrigin *origin_of(Stream *stream) {
    return stream->sources->at[0];
}

static void an_origin_that_is_not_there_is_not_asked(void **state) {
    (void)state;
    Stream *stream = world_stream("{\"name\":\"M\",\"mirror\":{\"name\":\"O\"}}");
    assert_true(source_may_ask(origin_of(stream))); /* once, to learn why */
    origin_of(stream)->error_code = JSStreamNotFoundErr;
    assert_false(source_may_ask(origin_of(stream)));
    jetstream_add_ref(script.js, stream->account, LIT("O"), 7, NULL);
    assert_true(source_may_ask(origin_of(stream)));
    jetstream_remove_ref(script.js, stream->account, LIT("O"));
    stream_free(stream);

    stream = world_stream(
        "{\"name\":\"M\",\"mirror\":{\"name\":\"O\",\"external\":{\"api\":\"$JS.hub.API\"}}}");
    assert_false(source_may_ask(origin_of(stream)));
    (void)world_listen(LIT("$JS.hub.API.>"), (Slice){0}); /* the link is there */
    assert_true(source_may_ask(origin_of(stream)));
    stream_free(stream);
}

/* True: it has asked its origin for a consumer without waiting. */
static bool asks_at_once(SourceOrigin *source) {
    if (source->state != SOURCE_WAITING || source->timer.due_ns > script.worker->now_ns + NS_PER_MS)
        return false;
    timer_cancel(script.worker, &source->timer);
    source->timer.fire(&source->timer);
    return source->state == SOURCE_ASKING;
}

static void a_mirror_asks_the_next_leader_of_its_origin_at_once(void **state) {
    RemoteServer other = {.number = 2};
    (void)state;
    map64_put(&script.js->servers, other.number, &other);
    jetstream_add_ref(script.js, script.account, LIT("O"), 8, NULL);
    StreamRef *origin = jetstream_find(script.js, script.account, LIT("O"));
    Stream *stream = world_stream("{\"name\":\"M\",\"mirror\":{\"name\":\"O\"}}");
    SourceOrigin *source = origin_of(stream);
    assert_true(asks_at_once(source));

    jetstream_lead_ref(script.js, origin, NULL, true); /* it answers the open request */
    assert_false(asks_at_once(source));
    source->state = SOURCE_RUNNING;
    jetstream_lead_ref(script.js, origin, NULL, false);
    assert_false(asks_at_once(source));
    jetstream_lead_ref(script.js, origin, NULL, true);
    assert_true(asks_at_once(source));

    source_origin_restart(source); /* it was refused, and backs off */
    assert_false(asks_at_once(source));
    jetstream_lead_ref(script.js, origin, NULL, true);
    assert_true(asks_at_once(source));

    source->error_code = JSClusterNotAvailErr; /* its server has only just started */
    source_origin_restart(source);
    assert_true(source->timer.due_ns < source->tried_ns + NS_PER_S);

    jetstream_remove_ref(script.js, script.account, LIT("O"));
    stream_free(stream);
    map64_done(&script.js->servers);
}

static void a_mirror_asks_the_next_leader_of_an_origin_in_another_account_at_once(void **state) {
    RemoteServer other = {.number = 2};
    Account *exporter = bus_account(script.worker->bus, 2);
    const ImportSpec import = {.exporter = 2,
                               .remote = LIT("$JS.API.CONSUMER.>"),
                               .local = LIT("other.CONSUMER.>"),
                               .export = LIT("$JS.API.CONSUMER.>"),
                               .is_service = true};
    account_set_imports(script.account, &import, 1);
    map64_put(&script.js->servers, other.number, &other);
    jetstream_add_ref(script.js, exporter, LIT("O"), 8, NULL);
    Stream *stream = world_stream(
        "{\"name\":\"M\",\"mirror\":{\"name\":\"O\",\"external\":{\"api\":\"other\"}}}");
    SourceOrigin *source = origin_of(stream);
    assert_true(asks_at_once(source));

    source->state = SOURCE_RUNNING;
    jetstream_lead_ref(script.js, jetstream_find(script.js, exporter, LIT("O")), NULL, true);
    assert_true(asks_at_once(source));

    jetstream_remove_ref(script.js, exporter, LIT("O"));
    stream_free(stream);
    map64_done(&script.js->servers);
}

static void a_mirror_notices_at_once_that_its_origin_is_deleted(void **state) {
    (void)state;
    jetstream_add_ref(script.js, script.account, LIT("O"), 8, NULL);
    Stream *stream = world_stream("{\"name\":\"M\",\"mirror\":{\"name\":\"O\"}}");
    SourceOrigin *source = origin_of(stream);
    assert_true(asks_at_once(source));
    source->state = SOURCE_RUNNING;
    jetstream_remove_ref(script.js, script.account, LIT("O"));
    assert_int_equal(source->state, SOURCE_WAITING);
    assert_true(timer_is_set(&source->timer));
    stream_free(stream);
}

/* The origin's server may have restarted, and then the consumer there has gone. */
static void a_mirror_notices_a_short_loss_of_its_link(void **state) {
    Sub *link = world_listen(LIT("$JS.hub.API.>"), (Slice){0});
    Stream *stream = world_stream(
        "{\"name\":\"M\",\"mirror\":{\"name\":\"O\",\"external\":{\"api\":\"$JS.hub.API\"}}}");
    SourceOrigin *source = origin_of(stream);
    assert_true(asks_at_once(source));
    source->state = SOURCE_RUNNING;
    source->heard_ns = script.worker->now_ns;
    source->timer.fire(&source->timer);
    assert_int_equal(source->state, SOURCE_RUNNING);
    assert_true(source->timer.due_ns < script.worker->now_ns + NS_PER_S);
    sub_remove(link);
    source->timer.fire(&source->timer);
    assert_int_equal(source->state, SOURCE_WAITING);
    stream_free(stream);
}

/* nats-server may deliver before it answers. One that always does is not flooded. */
static void a_mirror_soon_asks_again_for_a_message_that_came_before_the_answer(void **state) {
    const Message early = {.subject = LIT("o"), .reply = LIT("$JS.ACK.O.C.1.1.1.1.0")},
                  answer = {.payload = LIT("{\"name\":\"C\"}")};
    Stream *stream = world_stream("{\"name\":\"M\",\"mirror\":{\"name\":\"O\"}}");
    SourceOrigin *source = origin_of(stream);
    for (unsigned i = 0; i < 10; i++) {
        source_origin_start(source, 0);
        assert_true(asks_at_once(source));
        source_on_message(source, &early);
        source_on_answer(source, &answer);
        assert_int_equal(source->state, SOURCE_WAITING);
        assert_in_range((source->timer.due_ns - source->tried_ns) / NS_PER_MS, i < 9 ? 1 : 1000,
                        i == 0 ? 100 : 2000);
    }
    stream_free(stream);
}

static void a_source_asks_a_new_incarnation_of_its_origin_at_once(void **state) {
    const Message mismatch = {.payload = LIT("{\"error\":{\"code\":400,\"err_code\":10225}}")};
    (void)world_listen(LIT("$JS.hub.API.>"), (Slice){0});
    Stream *stream = world_stream(
        "{\"name\":\"S\",\"sources\":[{\"name\":\"O\",\"external\":{\"api\":\"$JS.hub.API\"}}]}");
    SourceOrigin *source = origin_of(stream);
    assert_true(asks_at_once(source));
    source_on_answer(source, &mismatch);
    assert_true(asks_at_once(source));
    source_on_answer(source, &mismatch); /* an origin that refuses every request is not flooded */
    assert_false(asks_at_once(source));
    stream_free(stream);
}

static void many_sources_ask_a_few_at_a_time(void **state) {
    enum { SOURCES = 1000 };
    Buf json = {0};
    buf_append_lit(&json, "{\"name\":\"S\",\"sources\":[");
    for (unsigned i = 0; i < SOURCES; i++)
        buf_printf(&json, "{\"name\":\"O%u\"}%s", i, i + 1 < SOURCES ? "," : "]}");
    Stream *stream = world_stream(buf_text(&json));
    unsigned soon = 0;
    for (unsigned i = 0; i < SOURCES; i++) {
        const SourceOrigin *source = stream->sources->at[i];
        soon += source->state != SOURCE_WAITING || source->tried_ns ||
                source->timer.due_ns < script.worker->now_ns + NS_PER_MS;
        assert_true(timer_is_set(&source->timer));
    }
    assert_in_range(soon, 1, 100);
    stream_free(stream);
    buf_done(&json);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, script_setup, script_teardown)

/* Earlier releases have logged such configs. */
static void stored_configs_with_overlong_subjects_start(void **state) {
    (void)state;
    static const char *const around[][2] = {
        {"\"subjects\":[\"", "\"]"},
        {"\"mirror_direct\":true,\"mirror\":{\"name\":\"", "\"}"},
        {"\"sources\":[{\"name\":\"o\",\"external\":{\"deliver\":\"", "\"}}]"},
    };
    for (size_t i = 0; i < sizeof around / sizeof around[0]; i++) {
        Buf json = {0};
        StreamConfig *config;
        buf_printf(&json, "{\"name\":\"S\",%s%065536d%s}", around[i][0], 0, around[i][1]);
        assert_int_equal(stream_config_parse_stored(buf_slice(&json), &config), OK);
        Stream *stream = stream_new(script.js, script.account, 7, config, world.wall_ns);
        stream_start(stream);
        assert_true(stream->is_started);
        if (stream->sources)
            assert_false(asks_at_once(stream->sources->at[0]));
        stream_free(stream);
        buf_done(&json);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(sources_keep_sequence_time_and_bytes),
        TEST(skipped_sequences_hold_nothing),
        TEST(sources_come_back_from_a_checkpoint),
        TEST(a_refused_copy_is_remembered),
        TEST(a_mirror_asks_the_next_leader_of_its_origin_at_once),
        TEST(a_mirror_notices_at_once_that_its_origin_is_deleted),
        TEST(a_mirror_asks_the_next_leader_of_an_origin_in_another_account_at_once),
        TEST(a_mirror_soon_asks_again_for_a_message_that_came_before_the_answer),
        TEST(a_mirror_notices_a_short_loss_of_its_link),
        TEST(a_source_asks_a_new_incarnation_of_its_origin_at_once),
        TEST(many_sources_ask_a_few_at_a_time),
        TEST(an_origin_that_is_not_there_is_not_asked),
        TEST(what_an_archive_says_is_deleted_goes_though_clients_may_not),
        TEST(stored_configs_with_overlong_subjects_start),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
