#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/hash.h"
#include "base/mem.h"
#include "object/object_call_private.h"
#include "object/object_service.h"
#include "object/write/chunk_writer.h"
#include "rig/world.h"
#include "stream/index/packed.h"
#include "stream/write/object/object_closing.h"
#include "stream/write/object/object_state.h"

/* Calls and their steps on two workers, with verbs of the test's own. */

#define ROLLUP LIT("NATS/1.0\r\nNats-Rollup: sub\r\n\r\n")

enum { PATIENCE_MS = 100 };

/* ---- verbs ---- */

static const TxnOp *next_ops;
static size_t next_op_count;
static ApiCall *held_call;
static unsigned ended_steps;

static void answer_step(ObjectStep *step, ApiCall *call, Stream *stream, ObjectResult result) {
    if (call)
        object_answer(call, result, &(ObjectMessage){.body = step->payload});
    ended_steps++;
    mem_free(step);
}

static ObjectStep *new_step(void) {
    ObjectStep *step = mem_zalloc(sizeof *step);
    step->then = answer_step;
    return step;
}

static void run_write(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    object_store_write(new_step(), call, stream, next_ops, next_op_count);
}

static void run_load(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    object_store_load(new_step(), call, stream, request->body);
}

static void run_purge(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    object_store_purge(new_step(), call, stream, request->body, 0);
}

static void run_echo(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    object_answer(call, (ObjectResult){0}, request);
}

static void run_token(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    object_answer(call, (ObjectResult){0}, &(ObjectMessage){.body = object_store_token(stream)});
}

static void let_go(ObjectState *state) {
    if (held_call)
        object_abandon(held_call);
    held_call = NULL;
}

static void run_hold(ApiCall *call, Stream *stream, const ObjectMessage *request) {
    static const ObjectStateOps ops = {.size = sizeof(ObjectState), .stop = let_go};
    (void)object_state_get(stream, &ops);
    held_call = call;
}

static const ObjectVerb writes = {LIT("write"), VERB_COMMITS, run_write},
                        loads = {LIT("load"), VERB_READS, run_load},
                        purges = {LIT("purge"), VERB_REPEATABLE, run_purge},
                        echoes = {LIT("echo"), VERB_READS_REPLICA, run_echo},
                        echoes_anywhere = {LIT("catalog"), VERB_CATALOG, run_echo},
                        tokens = {LIT("token"), VERB_READS, run_token},
                        holds = {LIT("hold"), VERB_READS, run_hold};

/* ---- a caller ---- */

typedef struct Asked {
    ObjectCall call;
    unsigned answers;
    ObjectStatus status;
    char reason[128], body[64];
    const char *chunk_at;
} Asked;

static void on_done(ObjectCall *call, ObjectResult result, const ObjectMessage *answer) {
    Asked *asked = CONTAINER_OF(call, Asked, call);
    asked->answers++;
    asked->status = result.status;
    asked->chunk_at = answer->chunk_count ? answer->chunks[0].bytes.ptr : NULL;
    (void)snprintf(asked->reason, sizeof asked->reason, "%.*s", SLICE_ARG(result.reason));
    (void)snprintf(asked->body, sizeof asked->body, "%.*s", SLICE_ARG(answer->body));
}

static ObjectAccess access_to(const char *bucket, unsigned worker) {
    return (ObjectAccess){world.all[worker]->jetstream, bus_account(world.all[worker]->bus, 0),
                          &world.port, .bucket = slice_of_text(bucket)};
}

static void send_from(unsigned worker, Asked *asked, const char *bucket, const ObjectVerb *verb,
                      ObjectMessage request) {
    const ObjectAccess access = access_to(bucket, worker);
    *asked = (Asked){.call.done = on_done};
    object_call_send(&asked->call, &access, verb, &request);
    assert_int_equal(asked->answers, 0);
}

static ObjectStatus await(const Asked *asked) {
    for (unsigned i = 0; i < PATIENCE_MS && !asked->answers; i++)
        world_step(1);
    assert_int_equal(asked->answers, 1);
    return asked->status;
}

static Asked last;

/* From each worker in turn. */
static ObjectStatus ask(const char *bucket, const ObjectVerb *verb, const char *body) {
    static unsigned turn;
    send_from(turn++ % WORLD_WORKERS, &last, bucket, verb,
              (ObjectMessage){.body = slice_of_text(body)});
    return await(&last);
}

static ObjectStatus write_ops(const char *bucket, const TxnOp *ops, size_t count) {
    next_ops = ops;
    next_op_count = count;
    return ask(bucket, &writes, "");
}

static TxnOp put_op(const char *subject, const char *payload) {
    return (TxnOp){.subject = slice_of_text(subject),
                   .headers = ROLLUP,
                   .payload = slice_of_text(payload),
                   .is_write = true};
}

static ObjectStatus put(const char *bucket, const char *subject, const char *payload) {
    const TxnOp op = put_op(subject, payload);
    return write_ops(bucket, &op, 1);
}

static void expect_stored(const char *bucket, const char *subject, const char *payload) {
    assert_int_equal(ask(bucket, &loads, subject), OBJECT_OK);
    assert_string_equal(last.body, payload);
}

static void create(const char *bucket, const char *more) {
    char subject[64], config[512];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.OBJ_%s", bucket);
    (void)snprintf(config, sizeof config,
                   "{\"name\":\"OBJ_%s\",\"subjects\":[\"$O.%s.C.>\",\"$O.%s.M.>\"],"
                   "\"discard\":\"new\",\"allow_rollup_hdrs\":true%s}",
                   bucket, bucket, bucket, more);
    world_succeed(subject, config);
}

static int with_bucket(void **state) {
    (void)world_setup(state);
    create("b", "");
    return 0;
}

/* ---- on one server ---- */

static void a_write_is_one_entry_and_survives_restarts(void **state) {
    create("m", ",\"storage\":\"memory\"");
    assert_int_equal(put("m", "$HW.U.1", "in memory"), OBJECT_OK);
    expect_stored("m", "$HW.U.1", "in memory");
    assert_int_equal(put("b", "$O.b.M.a", "old"), OBJECT_OK);
    const uint64_t before = world_find_stream("OBJ_b")->group.index_last;
    TxnOp ops[] = {put_op("$O.b.C.n", "bytes"), put_op("$HW.U.1", "part"),
                   put_op("$O.b.M.a", "new")};
    ops[2].has_expected = true;
    assert_int_equal(write_ops("b", ops, 3), OBJECT_CONFLICT);
    assert_int_equal(ask("b", &loads, "$HW.U.1"), OBJECT_NOT_FOUND);
    ops[2].expected = 1;
    assert_int_equal(write_ops("b", ops, 3), OBJECT_OK);
    assert_int_equal(world_find_stream("OBJ_b")->group.index_last, before + 2);
    for (int restarts = 0; restarts < 3; restarts++) {
        expect_stored("b", "$HW.U.1", "part");
        expect_stored("b", "$O.b.M.a", "new");
        assert_int_equal(world_find_stream("OBJ_b")->state.messages, 3);
        if (restarts == 1)
            (void)journal_want_checkpoint(world.all[0]->journal);
        world_step(PATIENCE_MS);
        world_close();
        world_open();
    }
    assert_int_equal(ask("b", &purges, ""), OBJECT_INVALID);
    assert_int_equal(ask("b", &purges, "$HW.U.>"), OBJECT_OK);
    assert_int_equal(world_find_stream("OBJ_b")->state.messages, 2);
}

static void clients_neither_hear_calls_nor_write_private_subjects(void **state) {
    create("a", ",\"allow_atomic\":true");
    Sub *all = world_subscribe(">");
    world_step(PATIENCE_MS);
    const size_t got = world.got_count;
    assert_int_equal(put("a", "$HW.U.1", "part"), OBJECT_OK);
    assert_int_equal(ask("a", &purges, "$O.a.C.n"), OBJECT_OK);
    assert_int_equal(ask("none", &loads, "$HW.U.1"), OBJECT_NO_BUCKET);
    assert_int_equal(world.got_count, got);
    sub_remove(all);

    world_tell("$HW.U.1", "", "mine");
    (void)world_ask_with("$HW.U.1",
                         "NATS/1.0\r\nNats-Batch-Id: 1\r\nNats-Batch-Sequence: 1\r\n"
                         "Nats-Batch-Commit: 1\r\n\r\n",
                         "mine");
    assert_non_null(strstr(
        world_ask("$JS.API.HW.TXN",
                  "{\"ops\":[{\"stream\":\"OBJ_a\",\"subject\":\"$HW.U.1\",\"text\":\"mine\"}]}"),
        "no subject of the stream"));
    expect_stored("a", "$HW.U.1", "part");
}

static void filtered_consumers_pass_private_subjects_by(void **state) {
    assert_int_equal(put("b", "$O.b.M.a", "a"), OBJECT_OK);
    assert_int_equal(put("b", "$HW.U.1", "part"), OBJECT_OK);
    assert_non_null(strstr(world_ask("$JS.API.CONSUMER.CREATE.OBJ_b.c",
                                     "{\"stream_name\":\"OBJ_b\",\"config\":{\"name\":\"c\","
                                     "\"ack_policy\":\"explicit\",\"filter_subject\":\"$O.b.>\"}}"),
                           "\"num_pending\":1,"));
    assert_int_equal(put("b", "$HW.U.2", "part"), OBJECT_OK);
    assert_non_null(strstr(world_ask("$JS.API.CONSUMER.INFO.OBJ_b.c", ""), "\"num_pending\":1,"));
}

static void chunks_go_by_reference(void **state) {
    const ObjectChunk chunk = {LIT("borrowed"), NULL};
    Shared *owner = shared_new(100000);
    const ObjectChunk shared = {slice_from(shared_bytes(owner), 100000), owner};

    for (unsigned worker = 0; worker < WORLD_WORKERS; worker++) {
        send_from(worker, &last, "b", &echoes, (ObjectMessage){LIT(""), &shared, 1});
        assert_int_equal(await(&last), OBJECT_OK);
        assert_ptr_equal(last.chunk_at, shared.bytes.ptr);
        assert_true(shared_is_held_once(owner));
        send_from(worker, &last, "", &echoes_anywhere, (ObjectMessage){LIT("body"), &chunk, 1});
        assert_int_equal(await(&last), OBJECT_OK);
        assert_ptr_not_equal(last.chunk_at, chunk.bytes.ptr);
        assert_string_equal(last.body, "body");
    }
    shared_unref(owner);
}

static void buckets_refuse_what_their_config_forbids(void **state) {
    static const struct {
        const char *bucket, *config;
        ObjectStatus write, purge;
    } cases[] = {
        {"bytes", ",\"max_bytes\":50", OBJECT_FULL, OBJECT_OK},
        {"size", ",\"max_msg_size\":10", OBJECT_FULL, OBJECT_OK},
        {"kept", ",\"allow_rollup_hdrs\":false,\"deny_purge\":true", OBJECT_READ_ONLY,
         OBJECT_READ_ONLY},
        {"wanted", ",\"retention\":\"interest\"", OBJECT_READ_ONLY, OBJECT_READ_ONLY},
        {"renamed", ",\"subject_transform\":{\"src\":\">\",\"dest\":\"x.>\"}", OBJECT_UNSUPPORTED,
         OBJECT_UNSUPPORTED},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        create(cases[i].bucket, cases[i].config);
        assert_int_equal(put(cases[i].bucket, "$HW.U.1", "more than ten bytes"), cases[i].write);
        assert_true(last.reason[0]);
        assert_int_equal(ask(cases[i].bucket, &purges, "$HW.U.1"), cases[i].purge);
    }
    assert_int_equal(put("b", "$O.other.M.a", ""), OBJECT_UNSUPPORTED);
    world.limits[0].max_file = 1;
    assert_int_equal(put("b", "$O.b.M.a", "a"), OBJECT_FULL);
    assert_int_equal(write_ops("b", &(TxnOp){.subject = LIT("$O.b.M.a")}, 1), OBJECT_OK);
    world.options.max_cluster_level = REGIONS_LEVEL;
    assert_int_equal(ask("b", &loads, "$O.b.M.a"), OBJECT_UNSUPPORTED);
    assert_non_null(strstr(last.reason, "max_cluster_level, on: srv"));
    world.enabled[0] = false;
    assert_int_equal(ask("b", &loads, "$O.b.M.a"), OBJECT_UNSUPPORTED);
    assert_non_null(strstr(last.reason, "not enabled"));
    world.enabled[0] = true;
}

static void a_mirror_is_read_by_the_subjects_of_its_origin(void **state) {
    assert_int_equal(put("b", "$O.b.M.a", "a"), OBJECT_OK);
    assert_int_equal(put("b", "$HW.U.1", "part"), OBJECT_OK);
    world_succeed(
        "$JS.API.STREAM.CREATE.OBJ_m",
        "{\"name\":\"OBJ_m\",\"mirror\":{\"name\":\"OBJ_b\"},\"allow_rollup_hdrs\":true}");
    for (unsigned i = 0; i < 5000 && world_find_stream("OBJ_m")->state.last_seq < 2; i++)
        world_step(1);
    assert_int_equal(ask("m", &tokens, ""), OBJECT_OK);
    assert_string_equal(last.body, "b");
    expect_stored("m", "$O.b.M.a", "a");
    assert_int_equal(put("m", "$O.b.M.a", "b"), OBJECT_READ_ONLY);
}

static void a_closed_bucket_takes_no_writes_for_a_while(void **state) {
    Stream *stream = world_find_stream("OBJ_b");

    assert_int_equal(put("b", "$O.b.M.a", "a"), OBJECT_OK);
    assert_false(object_store_close(stream, 0));
    assert_true(object_store_close(stream, 1));
    assert_int_equal(put("b", "$O.b.M.a", "b"), OBJECT_NO_BUCKET);
    assert_non_null(
        strstr(world_ask("$O.b.M.Yg==", "{\"name\":\"b\",\"nuid\":\"n\"}"), "stream not found"));
    object_store_reopen(stream);
    assert_int_equal(put("b", "$O.b.M.a", "c"), OBJECT_OK);
    assert_true(object_store_close(stream, 2));
    world.wall_ns += 10ll * NS_PER_S;
    assert_int_equal(put("b", "$O.b.M.a", "d"), OBJECT_OK);
}

static void ignore_drained(JournalGroup *group, void *cookie) {
}

static void writes_wait_for_a_paused_or_congested_stream(void **state) {
    enum { WRITES = 400 }; /* more than a quarter of STREAM_IN_FLIGHT_BYTES_MAX */
    static char bytes[100 * 1024];
    const TxnOp op = {
        .subject = LIT("$O.b.C.n"), .payload = slice_from(bytes, sizeof bytes), .is_write = true};
    const ObjectChunk chunk = {LIT("x"), NULL};
    static Asked asked[WRITES];

    Stream *stream = world_find_stream("OBJ_b");
    next_ops = &op;
    next_op_count = 1;
    journal_pause(stream->js->journal, &stream->group, ignore_drained, NULL);
    for (size_t i = 0; i < WRITES; i++)
        send_from(0, &asked[i], "b", &writes, (ObjectMessage){LIT(""), &chunk, 1});
    world_step(2);
    world.wall_ns += 60ll * NS_PER_S;
    world_step(PATIENCE_MS);
    assert_int_equal(asked[0].answers, 0);
    assert_in_range(stream->group.in_flight, 1, WRITES - 1);
    journal_resume(stream->js->journal, &stream->group);
    for (size_t i = 0; i < WRITES; i++)
        assert_int_equal(await(&asked[i]), OBJECT_OK);
    assert_int_equal(stream->state.messages, WRITES);
}

static void a_call_outlives_its_bucket_and_its_sender(void **state) {
    Asked asked;

    send_from(0, &asked, "b", &holds, (ObjectMessage){0});
    world_step(PATIENCE_MS);
    object_call_cancel(&asked.call);
    object_answer(held_call, (ObjectResult){0}, NULL);
    held_call = NULL;
    world_step(PATIENCE_MS);
    assert_int_equal(asked.answers, 0);

    send_from(0, &asked, "b", &holds, (ObjectMessage){0});
    world_step(PATIENCE_MS);
    world_succeed("$JS.API.STREAM.DELETE.OBJ_b", "");
    assert_int_equal(await(&asked), OBJECT_NO_BUCKET);
}

static void a_shutdown_ends_the_calls_in_flight(void **state) {
    const TxnOp op = put_op("$O.b.M.a", "a");
    Stream *stream = world_find_stream("OBJ_b");
    Asked held, writing;

    next_ops = &op;
    next_op_count = 1;
    ended_steps = 0;
    journal_pause(stream->js->journal, &stream->group, ignore_drained, NULL);
    send_from(0, &held, "b", &holds, (ObjectMessage){0});
    send_from(1, &writing, "b", &writes, (ObjectMessage){0});
    world_close();
    assert_null(held.call.open);
    assert_null(writing.call.open);
    assert_int_equal(held.answers + writing.answers, 0);
    assert_int_equal(ended_steps, 1);
    world_open();
}

static void each_right_needs_its_subjects(void **state) {
    static const struct {
        const char *denied;
        ObjectRight right;
        bool is_permitted;
    } cases[] = {
        {"$JS.>", MAY_WRITE, true},
        {"$O.b.M.YQ==", MAY_WRITE, false},
        {"$O.b.M.Yg==", MAY_WRITE, true},
        {"$O.b.C.one", MAY_WRITE, false},
        {"$JS.API.DIRECT.> $JS.API.CONSUMER.>", MAY_READ, true},
        {"$JS.API.STREAM.> $JS.API.CONSUMER.>", MAY_READ, true},
        {"$JS.API.STREAM.> $JS.API.DIRECT.>", MAY_READ, true},
        {"$JS.API.STREAM.> $JS.API.DIRECT.> $JS.API.CONSUMER.CREATE.OBJ_b.c", MAY_READ, false},
        {"$JS.API.STREAM.CREATE.OBJ_b", MAY_CREATE_BUCKET, false},
        {"$JS.API.STREAM.CREATE.OBJ_c", MAY_CREATE_BUCKET, true},
        {"$JS.API.STREAM.DELETE.OBJ_b", MAY_DELETE_BUCKET, false},
        {"$JS.API.STREAM.UPDATE.OBJ_b", MAY_CONFIGURE_BUCKET, false},
        {"$JS.API.STREAM.NAMES", MAY_LIST_BUCKETS, false},
    };
    ObjectAccess access = access_to("b", 0);

    access.rules = (BucketRules){access.bucket, .allows_direct = true};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        world.denied = cases[i].denied;
        if (object_is_permitted(&access, cases[i].right, LIT("a")) != cases[i].is_permitted)
            fail_msg("%s", cases[i].denied);
    }
    assert_string_equal(world.refused, "$JS.API.STREAM.NAMES");
}

/* ---- with another server that leads the bucket "far", and is played by the test ---- */

static RemoteServer *other;
static RemoteOffer link_state;
static uint64_t sent_ids[8];
static size_t sent_count;
static ObjectFrame last_frame; /* without its slices */
static LeaderClock other_clock;

static RemoteOffer offer(void *cookie, Account *account, Slice server, const RemoteRequest *request,
                         const RemotePiece *pieces, size_t piece_count, bool insists) {
    ObjectFrame frame;

    if (link_state == OFFER_NO_LINK || (link_state == OFFER_CONGESTED && !insists))
        return link_state;
    assert_true(object_frame_parse(request->payload, NULL, world.arena, &frame));
    last_frame = frame;
    assert_in_range(sent_count, 0, 7);
    sent_ids[sent_count++] = frame.id;
    return OFFER_SENT;
}

static uint32_t named(void *cookie) {
    return 1;
}

static Account *account_at_home(void) {
    return bus_account(account_home(bus_account(world.all[0]->bus, 0))->bus, 0);
}

static JetStream *js_at_home(void) {
    return account_home(account_at_home())->jetstream;
}

static void pass_ms(unsigned ms, bool other_reports) {
    for (unsigned i = 0; i < ms / 10; i++) {
        world.wall_ns += 9ll * NS_PER_MS;
        if (other_reports)
            atomic_count_set(&other->reported_ns, clock_mono_ns());
        world_step(1);
    }
}

static int with_other_server(void **state) {
    static const RemoteOps ops = {.named = named, .offer = offer};

    (void)world_setup(state);
    other = arena_zalloc(world.arena, sizeof *other + 1);
    other->name[other->name_len++] = 'o';
    link_state = OFFER_SENT;
    sent_count = 0;
    other_clock = (LeaderClock){0};
    world.options.max_cluster_level = OBJECTS_LEVEL;
    js_at_home()->remote_ops = &ops;
    for (unsigned i = 0; i < WORLD_WORKERS; i++)
        jetstream_add_ref(world.all[i]->jetstream, bus_account(world.all[i]->bus, 0),
                          LIT("OBJ_far"), 99, other);
    pass_ms(10, true);
    return 0;
}

static void answer_from(const char *server, uint64_t id, AttemptEnd end, bool has_proposed) {
    Buf bytes = {0};

    object_frame_write_head(&bytes, &(ObjectFrame){.is_answer = true,
                                                   .id = id,
                                                   .end = end,
                                                   .clock = other_clock,
                                                   .has_proposed = has_proposed});
    object_service_on_request(
        js_at_home(), account_at_home(),
        &(RemoteRequest){.payload = buf_slice(&bytes), .sender = slice_of_text(server)});
    buf_done(&bytes);
}

static void a_lost_link_repeats_reads_and_no_writes(void **state) {
    Asked writing, reading;

    send_from(0, &writing, "far", &writes, (ObjectMessage){0});
    send_from(1, &reading, "far", &loads, (ObjectMessage){0});
    pass_ms(30000, true);
    assert_int_equal(writing.answers + reading.answers, 0);
    object_service_on_unlinked(js_at_home(), LIT("o"), account_lane(LIT("$G")));
    assert_int_equal(await(&writing), OBJECT_OUTCOME_UNKNOWN);
    pass_ms(100, true);
    assert_int_equal(sent_count, 3);
    answer_from("o", sent_ids[0], ATTEMPT_ANSWERED, false);
    answer_from("o", sent_ids[1], ATTEMPT_ANSWERED, false);
    answer_from("stranger", sent_ids[2], ATTEMPT_ANSWERED, false);
    pass_ms(100, true);
    assert_int_equal(reading.answers, 0);
    answer_from("o", sent_ids[2], ATTEMPT_ANSWERED, false);
    assert_int_equal(await(&reading), OBJECT_OK);
}

static void a_write_is_repeated_until_it_may_be_stored(void **state) {
    send_from(0, &last, "far", &writes, (ObjectMessage){0});
    pass_ms(100, true);
    answer_from("o", sent_ids[0], ATTEMPT_INTERRUPTED, false);
    pass_ms(100, true);
    answer_from("o", sent_ids[1], ATTEMPT_INTERRUPTED, true);
    assert_int_equal(await(&last), OBJECT_OUTCOME_UNKNOWN);
    assert_int_equal(sent_count, 2);
}

static void a_silent_leader_ends_its_calls(void **state) {
    Asked writing, repeatable, reading;

    send_from(0, &writing, "far", &writes, (ObjectMessage){0});
    send_from(0, &repeatable, "far", &purges, (ObjectMessage){0});
    send_from(0, &reading, "far", &loads, (ObjectMessage){0});
    pass_ms(5200, false);
    assert_int_equal(await(&writing), OBJECT_OUTCOME_UNKNOWN);
    assert_int_equal(repeatable.answers + reading.answers, 0);
    send_from(0, &writing, "far", &writes, (ObjectMessage){0});
    pass_ms(4200, false);
    assert_int_equal(await(&writing), OBJECT_NOT_DONE);
    assert_int_equal(await(&repeatable), OBJECT_OUTCOME_UNKNOWN);
    assert_int_equal(await(&reading), OBJECT_NOT_DONE);
    assert_int_equal(sent_count, 3);
}

static void calls_wait_in_order_for_a_congested_link(void **state) {
    static Asked asked[3]; /* the last is still waiting at the shutdown */

    link_state = OFFER_CONGESTED;
    for (size_t i = 0; i < 3; i++)
        send_from(0, &asked[i], "far", &writes, (ObjectMessage){0});
    pass_ms(100, true);
    assert_int_equal(sent_count, 0);
    for (size_t i = 0; i < 2; i++) {
        object_service_on_drained(js_at_home(), LIT("o"), account_lane(LIT("$G")));
        assert_int_equal(sent_count, i + 1);
        answer_from("o", sent_ids[i], ATTEMPT_ANSWERED, true);
        assert_int_equal(await(&asked[i]), OBJECT_OK);
    }
}

static void another_server_has_its_reads_passed_on_and_no_writes(void **state) {
    static const Slice verbs[] = {LIT("COMMIT"), LIT("open")};
    Buf bytes = {0};

    for (size_t i = 0; i < 2; i++) {
        buf_clear(&bytes);
        object_frame_write_head(&bytes, &(ObjectFrame){.verb = verbs[i], .stream = LIT("OBJ_far")});
        assert_non_null(object_verb_by_name(verbs[i]));
        object_service_on_request(
            js_at_home(), account_at_home(),
            &(RemoteRequest){.payload = buf_slice(&bytes), .sender = LIT("third"), .hops = 1});
        pass_ms(100, true);
        assert_int_equal(sent_count, i + 1);
        assert_int_equal(last_frame.is_answer, i == 0);
    }
    buf_done(&bytes);
}

static void a_detached_call_is_delivered(void **state) {
    send_from(0, &last, "far", &writes, (ObjectMessage){0});
    object_call_cancel(&last.call);
    send_from(0, &last, "far", &writes, (ObjectMessage){0});
    object_call_detach(&last.call);
    pass_ms(100, true);
    assert_int_equal(sent_count, 1);
    answer_from("o", sent_ids[0], ATTEMPT_ANSWERED, true);
    pass_ms(100, true);
    assert_int_equal(last.answers, 0);
}

/* ---- fences ---- */

/* The other server's clock is far from this one's. */
static void send_fenced(void) {
    world.options.max_cluster_level = RECOVERY_LEVEL;
    other_clock = (LeaderClock){.led_ns = 7, .now_ns = 1000, .receipts_end = 5};
    send_from(0, &last, "far", &writes, (ObjectMessage){0});
    pass_ms(50, true);
    assert_int_equal(last_frame.fence.deadline_ns, 0);
    answer_from("o", last_frame.id, ATTEMPT_EXPIRED, false);
    pass_ms(50, true);
    assert_int_equal(last_frame.fence.led_ns, 7);
    assert_in_range(last_frame.fence.deadline_ns, 3ull * NS_PER_S, 4ull * NS_PER_S);
}

static void a_lost_commit_is_repeated_at_once_only_under_another_leadership(void **state) {
    send_fenced();
    const WriteId id = last_frame.history.id;
    object_service_on_unlinked(js_at_home(), LIT("o"), account_lane(LIT("$G")));
    pass_ms(100, true);
    assert_int_equal(last_frame.fence.deadline_ns, 0);
    other_clock = (LeaderClock){.led_ns = 8, .now_ns = 2000, .receipts_end = 9};
    answer_from("o", last_frame.id, ATTEMPT_EXPIRED, false);
    pass_ms(100, true);
    assert_int_equal(last_frame.fence.led_ns, 8);
    assert_true(last_frame.history.may_have_stored);
    assert_int_equal(last_frame.history.receipts_end, 5);
    assert_memory_equal(&last_frame.history.id, &id, sizeof id);
    answer_from("o", last_frame.id, ATTEMPT_ANSWERED, false);
    assert_int_equal(await(&last), OBJECT_OK);
}

static void a_slow_leader_gets_more_time_and_the_sender_outwaits_it(void **state) {
    send_fenced();
    answer_from("o", last_frame.id, ATTEMPT_EXPIRED, false);
    pass_ms(50, true);
    assert_in_range(last_frame.fence.deadline_ns, 6ull * NS_PER_S, 8ull * NS_PER_S);
    link_state = OFFER_NO_LINK;
    object_service_on_unlinked(js_at_home(), LIT("o"), account_lane(LIT("$G")));
    pass_ms(7500, true);
    assert_int_equal(last.answers, 0);
    pass_ms(600, true);
    assert_int_equal(await(&last), OBJECT_OUTCOME_UNKNOWN);
}

/* The other server puts an empty object "a" into the bucket "b". */
static void receive_put(WriteFence fence, WriteHistory history) {
    Buf body = {0}, bytes = {0};

    buf_append_lit(&body, "\0\0\0"); /* COMMIT_OBJECT, without a condition */
    object_info_write(
        &body, LIT("b"),
        &(ObjectInfo){.name = LIT("a"), .nuid = object_new_nuid(world.all[0], world.arena)});
    object_frame_write_head(&bytes, &(ObjectFrame){.verb = LIT("COMMIT"),
                                                   .stream = LIT("OBJ_b"),
                                                   .fence = fence,
                                                   .history = history,
                                                   .message.body = buf_slice(&body)});
    object_service_on_request(
        js_at_home(), account_at_home(),
        &(RemoteRequest){.payload = buf_slice(&bytes), .sender = LIT("o"), .hops = 1});
    buf_done(&body);
    buf_done(&bytes);
    pass_ms(200, true);
}

static WriteFence for_a_second(const Stream *stream) {
    return (WriteFence){stream->led_ns, clock_mono_ns() + NS_PER_S};
}

static void a_leader_proposes_no_late_write_and_reads_wait_for_a_slow_one(void **state) {
    create("b", "");
    Stream *stream = world_find_stream("OBJ_b");

    receive_put((WriteFence){stream->led_ns, clock_mono_ns()}, (WriteHistory){{1}});
    assert_int_equal(last_frame.end, ATTEMPT_EXPIRED);
    receive_put((WriteFence){stream->led_ns - 1, UINT64_MAX}, (WriteHistory){{2}});
    assert_int_equal(stream->state.last_seq, 0);

    journal_pause(stream->js->journal, &stream->group, ignore_drained, NULL);
    receive_put(for_a_second(stream), (WriteHistory){{3}});
    receive_put(for_a_second(stream), (WriteHistory){{4}}); /* expires in the key's queue */
    assert_int_equal(ask("b", &loads, "$O.b.M.YQ=="), OBJECT_NOT_FOUND);
    pass_ms(1000, true);
    send_from(0, &last, "b", &loads, (ObjectMessage){LIT("$O.b.M.YQ==")});
    pass_ms(200, true);
    assert_int_equal(last.answers, 0);
    journal_resume(stream->js->journal, &stream->group);
    assert_int_equal(await(&last), OBJECT_OK);
    pass_ms(200, true);
    assert_int_equal(last_frame.end, ATTEMPT_EXPIRED);
    assert_int_equal(stream->state.last_seq, 1);
}

static void a_repeated_commit_whose_receipt_is_dropped_has_an_unknown_outcome(void **state) {
    const WriteHistory repeated = {{1}, .may_have_stored = true};
    create("b", "");
    Stream *stream = world_find_stream("OBJ_b");

    receive_put(for_a_second(stream), (WriteHistory){{1}});
    receive_put(for_a_second(stream), (WriteHistory){{2}});
    receive_put(for_a_second(stream), repeated);
    assert_int_equal(last_frame.result.status, OBJECT_OK);
    assert_int_equal(stream->state.last_seq, 2);
    world.wall_ns += (int64_t)WRITE_RECEIPT_AGE_S_MAX * NS_PER_S;
    pass_ms(10, true);
    receive_put(for_a_second(stream), (WriteHistory){{3}});
    receive_put(for_a_second(stream), repeated);
    assert_int_equal(last_frame.result.status, OBJECT_OUTCOME_UNKNOWN);
    assert_int_equal(stream->state.last_seq, 3);
}

/* ---- chunks ---- */

/* unconfirmed: one letter for each chunk. */
static ObjectStatus resume(ChunkPosition confirmed, const char *unconfirmed) {
    Buf body = {0};

    packed_write_slice(&body, LIT("n"));
    packed_write_u64(&body, confirmed.count);
    packed_write_u64(&body, confirmed.last_seq);
    packed_write_u64(&body, false);
    for (; *unconfirmed; unconfirmed++)
        packed_write_u64(&body, hash_checksum(unconfirmed, 1));
    send_from(0, &last, "b", &CHUNK_RESUME_VERB, (ObjectMessage){buf_slice(&body)});
    buf_done(&body);
    return await(&last);
}

static void an_upload_resumes_only_if_no_chunk_is_missing(void **state) {
    world_succeed("$O.b.C.n", "a");
    world_succeed("$O.b.C.n", "b");
    world_succeed("$O.b.C.n", "d");
    assert_int_equal(resume((ChunkPosition){0}, "abde"), OBJECT_OK);
    assert_int_equal(resume((ChunkPosition){2, 2}, "dd"), OBJECT_OK);
    assert_string_equal(last.body, "\3\3");
    assert_int_equal(resume((ChunkPosition){1, 1}, "bcd"), OBJECT_CONFLICT);
    assert_int_equal(resume((ChunkPosition){1, 1}, "b"), OBJECT_CONFLICT);
    world_succeed("$JS.API.STREAM.MSG.DELETE.OBJ_b", "{\"seq\":1,\"no_erase\":true}");
    assert_int_equal(resume((ChunkPosition){2, 2}, "dd"), OBJECT_CONFLICT);
}

#define HERE(name) cmocka_unit_test_setup_teardown(name, with_bucket, world_teardown)
#define FAR(name)  cmocka_unit_test_setup_teardown(name, with_other_server, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        HERE(a_write_is_one_entry_and_survives_restarts),
        HERE(clients_neither_hear_calls_nor_write_private_subjects),
        HERE(filtered_consumers_pass_private_subjects_by),
        HERE(chunks_go_by_reference),
        HERE(buckets_refuse_what_their_config_forbids),
        HERE(a_mirror_is_read_by_the_subjects_of_its_origin),
        HERE(a_closed_bucket_takes_no_writes_for_a_while),
        HERE(writes_wait_for_a_paused_or_congested_stream),
        HERE(a_call_outlives_its_bucket_and_its_sender),
        HERE(a_shutdown_ends_the_calls_in_flight),
        HERE(each_right_needs_its_subjects),
        FAR(a_lost_link_repeats_reads_and_no_writes),
        FAR(a_write_is_repeated_until_it_may_be_stored),
        FAR(a_silent_leader_ends_its_calls),
        FAR(calls_wait_in_order_for_a_congested_link),
        FAR(another_server_has_its_reads_passed_on_and_no_writes),
        FAR(a_detached_call_is_delivered),
        FAR(a_lost_commit_is_repeated_at_once_only_under_another_leadership),
        FAR(a_slow_leader_gets_more_time_and_the_sender_outwaits_it),
        FAR(a_leader_proposes_no_late_write_and_reads_wait_for_a_slow_one),
        FAR(a_repeated_commit_whose_receipt_is_dropped_has_an_unknown_outcome),
        HERE(an_upload_resumes_only_if_no_chunk_is_missing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
