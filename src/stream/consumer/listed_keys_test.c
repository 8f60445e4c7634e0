/* A watcher's initial values have every key that exists throughout, whichever way its client counts
 * them. A trace line is "inbox subject deliveries.sseq.dseq.pending value". */
#include "rig/world_consumer.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rand.h"
#include "journal/store_memory.h"
#include "proto/subject.h"
#include "rig/consumer_script.h"
#include "rig/wrap.h"
#include "stream/consumer/push.h"

#define ORDERED                                                                                    \
    "\"deliver_subject\":\"d\",\"ack_policy\":\"none\",\"max_deliver\":1,\"num_replicas\":1,"      \
    "\"flow_control\":true,\"idle_heartbeat\":5000000000,\"inactive_threshold\":3600000000000"
#define LASTS     "\"deliver_policy\":\"last_per_subject\",\"filter_subject\":\"s.>\""
#define IN_MEMORY "\"mem_storage\":true"
#define DELETED   "NATS/1.0\r\nKV-Operation: DEL\r\n\r\n"
#define ROLLUP    "NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"

static uint64_t memory_limit = UINT64_MAX;

WRAP(MemoryRoom, journal_memory_room, const Journal *journal) {
    MemoryRoom room = __real_journal_memory_room(journal);
    room.limit = memory_limit;
    return room;
}

static void begin_named(const char *name, Storage storage, int history, const char *more) {
    char json[256];
    start(storage, RETENTION_LIMITS);
    (void)snprintf(json, sizeof json,
                   "{\"name\":\"%s\",\"subjects\":[\"s.>\"],\"storage\":\"%s\","
                   "\"max_msgs_per_subject\":%d,\"allow_rollup_hdrs\":true%s}",
                   name, storage == STORAGE_FILE ? "file" : "memory", history, more);
    stream_delete(rig->stream);
    rig->stream = world_stream(json);
    rig->set = rig->stream->serving;
    memory_limit = UINT64_MAX;
}

static void begin(int history) {
    begin_named("KV_b", STORAGE_FILE, history, "");
}

/* Returns the number of messages that the reply announces. */
static uint64_t watch(const char *config) {
    const char *pending = strstr(rig_create(rig, "W", config), "\"num_pending\":");
    assert_non_null(pending);
    return strtoull(pending + strlen("\"num_pending\":"), NULL, 10);
}

static void put(const char *subject, const char *value) {
    (void)rig_store(rig, subject, value);
}

/* The stream's bytes that only a listing can hold in the log. */
static int64_t pinned_bytes(uint64_t seq) {
    return script.entries[seq - 1].live - script.entries[seq - 1].dead;
}

static void an_overwritten_key_comes_in_its_place(void **state) {
    (void)state;
    for (size_t i = 0; i < 4; i++) {
        begin_named("KV_b", storages[i % 2], 1, "");
        store("abc");
        assert_int_equal(
            watch(i < 2 ? "{" ORDERED "," LASTS "," IN_MEMORY "}" : "{" ORDERED "," LASTS "}"), 3);
        put("s.n", "new");
        put("s.c", "y");
        put("s.c", "z");
        put("s.a", "y");
        info("W", "delivered 0/0 floor 0/0 ack 0 redelivered 0 waiting 0 pending 6");
        rig_sub(rig, "d");
        sent("d s.a 1.1.1.2 x\nd s.b 1.2.2.1 x\nd s.c 1.3.3.0 x\n"
             "d s.n 1.4.4.2 new\nd s.c 1.6.5.1 z\nd s.a 1.7.6.0 y\n");
        assert_null(rig_consumer(rig, "W")->listing);
        rig_free(rig);
    }
}

static void an_object_that_is_replaced_comes_in_its_place(void **state) {
    (void)state;
    begin_named("OBJ_b", STORAGE_FILE, -1, "");
    store("ab");
    assert_int_equal(watch("{" ORDERED "," LASTS "," IN_MEMORY "}"), 2);
    put("s.n", "new");
    (void)rig_store_with(rig, "s.b", ROLLUP, "y");
    rig_sub(rig, "d");
    sent("d s.a 1.1.1.1 x\nd s.b 1.2.2.0 x\nd s.n 1.3.3.1 new\n"
         "d s.b 1.4.4.0 y {Nats-Rollup: sub}\n");
    rig_free(rig);
}

static void other_streams_deliver_only_live_messages(void **state) {
    (void)state;
    begin_named("S", STORAGE_FILE, 1, "");
    store("ab");
    assert_int_equal(watch("{" ORDERED "," LASTS "," IN_MEMORY "}"), 2);
    put("s.a", "y");
    rig_sub(rig, "d");
    sent("d s.b 1.2.1.1 x\nd s.a 1.3.2.0 y\n");
    rig_free(rig);
}

static void deleted_and_expired_keys_are_not_kept(void **state) {
    (void)state;
    begin_named("KV_b", STORAGE_FILE, 2, ",\"max_age\":2000000000");
    store("ab");
    rig_advance_ms(rig, 1500);
    store("cd");
    assert_int_equal(watch("{" ORDERED "," LASTS "," IN_MEMORY "}"), 4);
    put("s.b", "y");
    (void)rig_store_with(rig, "s.c", DELETED, "");
    put("s.c", "y");
    rig_advance_ms(rig, 1000); /* a expires, and so does the first value of b */
    rig_sub(rig, "d");
    sent("d s.b 1.2.1.1 x\nd s.d 1.4.2.0 x\nd s.b 1.5.3.2 y\n"
         "d s.c 1.6.4.1 {KV-Operation: DEL}\nd s.c 1.7.5.0 y\n");
    rig_free(rig);
}

static void a_list_of_keys_ends_though_its_last_key_expires(void **state) {
    (void)state;
    for (size_t i = 0; i < 2; i++) {
        begin_named("KV_b", storages[i], 5, ",\"max_age\":1000000000");
        store("ab");
        assert_int_equal(watch("{" ORDERED "," LASTS ",\"headers_only\":true," IN_MEMORY "}"), 2);
        rig_advance_ms(rig, 1500);
        assert_int_equal(rig->stream->state.messages, 0);
        rig_sub(rig, "d");
        sent("d s.b 1.2.1.0 {Nats-Msg-Size: 1}\n");
        assert_null(rig_consumer(rig, "W")->listing);
        rig_free(rig);
    }
}

static void kept_values_are_fetched_and_then_let_go(void **state) {
    (void)state;
    begin(1);
    store("ab");
    assert_int_equal(watch("{" ORDERED "," LASTS "," IN_MEMORY "}"), 2);
    put("s.a", "y");
    assert_true(pinned_bytes(1) > 0);
    script.is_cold = true;
    rig_sub(rig, "d");
    sent("d s.a 1.1.1.1 x\nd s.b 1.2.2.0 x\nd s.a 1.3.3.0 y\n");
    assert_false(script.is_cold);
    assert_int_equal(pinned_bytes(1), 0);
    rig_free(rig);
}

static void a_purge_of_one_key_passes_no_other(void **state) {
    (void)state;
    begin(1);
    store("abc");
    assert_int_equal(watch("{" ORDERED "," LASTS "," IN_MEMORY "}"), 3);
    put("s.a", "y");
    stream_propose_purge(rig->stream, LIT("s.b"), 0, 0, world_call());
    rig_run(rig);
    rig_sub(rig, "d");
    sent("d s.a 1.1.1.1 x\nd s.c 1.3.2.0 x\nd s.a 1.4.3.0 y\n");
    rig_free(rig);
}

typedef enum End { DELETE, PURGE, MEMORY, DISK, STALL, CORRUPTION, ENDS } End;

static void nothing_stays_pinned(void **state) {
    (void)state;
    for (End end = DELETE; end < ENDS; end++) {
        begin(1);
        store("abc");
        assert_int_equal(watch("{" ORDERED "," LASTS "," IN_MEMORY "}"), 3);
        put("s.a", "y");
        rig_advance_ms(rig, 2000);
        assert_true(pinned_bytes(1) > 0);
        if (end == DELETE)
            (void)rig_delete_consumer(rig, "W");
        if (end == PURGE)
            rig_purge_all(rig);
        memory_limit = end == MEMORY ? 1000 : UINT64_MAX;
        put("s.b", "y");
        script.health = end == DISK ? ERR_FULL : OK;
        script.entries[0].is_unreadable = end == CORRUPTION;
        rig_advance_ms(rig, end == STALL ? 600 * 1000 : 1000);
        assert_int_equal(pinned_bytes(1) > 0, end == CORRUPTION);
        rig_sub(rig, "d");
        sent(end == DELETE  ? ""
             : end == PURGE ? "d s.b 1.5.1.0 y\n"
                            : "d s.c 1.3.1.2 x\nd s.a 1.4.2.1 y\nd s.b 1.5.3.0 y\n");
        assert_int_equal(pinned_bytes(1) + pinned_bytes(2), 0);
        rig_free(rig);
    }
}

static void nats_js_gets_no_heartbeat_before_the_end(void **state) {
    (void)state;
    for (int is_js = 0; is_js < 2; is_js++) {
        begin(1);
        store("a");
        rig_congest(rig, "d", true);
        (void)watch(is_js ? "{" ORDERED "," LASTS "}" : "{" ORDERED "," LASTS "," IN_MEMORY "}");
        for (int round = 0; round < 2; round++) {
            rig_advance_ms(rig, 5000);
            const char *trace = rig_trace(rig);
            assert_int_equal(strstr(trace, "100 FlowControl Request") != NULL, is_js);
            assert_int_equal(strstr(trace, "100 Idle Heartbeat") != NULL, !is_js);
        }
        push_show_gap(rig_consumer(rig, "W"));
        rig_congest(rig, "d", false);
        assert_int_equal(strstr(rig_trace(rig), "100 Idle Heartbeat") != NULL, !is_js);
        rig_advance_ms(rig, 5000);
        assert_non_null(strstr(rig_trace(rig), "100 Idle Heartbeat|Nats-Last-Consumer: 1|"));
        rig_free(rig);
    }
}

static void nats_js_gets_no_update_with_the_end_of_its_keys(void **state) {
    (void)state;
    begin(1);
    store("a");
    assert_int_equal(watch("{" ORDERED "," LASTS ",\"headers_only\":true}"), 1);
    put("s.a", "yy");
    rig_sub(rig, "d");
    const char *trace = rig_trace(rig);
    assert_non_null(strstr(trace, "d s.a 1.1.1.0 {Nats-Msg-Size: 1}\nd 100 FlowControl Request"));
    assert_null(strstr(trace, "1.2.2.0"));
    rig_flow_reply(rig, "W", "");
    sent("d s.a 1.2.2.0 {Nats-Msg-Size: 2}\n");
    rig_free(rig);
}

/* ---- random writes beside a client that reads a few messages at a time ---- */

enum { KEYS = 24, SEEDS = 150, WRITES_MAX = 512 };

typedef struct Model {
    Rand rand;
    unsigned key_of[WRITES_MAX]; /* by sequence */
    uint64_t last_of[KEYS];      /* 0: it is purged */
    bool exists[KEYS];
    bool is_owed[KEYS];     /* it has existed since the watcher began, and was not delivered yet */
    uint64_t seen_of[KEYS]; /* the last sequence that the client has */
    uint64_t announced, received, sseq;
    size_t read;
} Model;

static void write_one(Model *model) {
    const unsigned key = (unsigned)rand_below(&model->rand, KEYS);
    const uint64_t kind = rand_below(&model->rand, 12);
    char subject[16], value[24];

    (void)snprintf(subject, sizeof subject, "s.%c.%u", key % 3 ? 'a' : 'b', key);
    (void)snprintf(value, sizeof value, "%llu", (unsigned long long)stream_next_seq(rig->stream));
    if (kind == 0) {
        stream_propose_purge(rig->stream, slice_of_text(subject), 0, 0, world_call());
        rig_run(rig);
        model->last_of[key] = 0;
    } else {
        model->last_of[key] = rig_store_with(rig, subject,
                                             kind == 1   ? DELETED
                                             : kind == 2 ? ROLLUP
                                                         : "",
                                             value);
        model->key_of[model->last_of[key]] = key;
    }
    model->exists[key] = kind > 1;
    model->is_owed[key] &= model->exists[key];
}

static uint64_t token(const char *reply, size_t at) {
    uint64_t number;
    assert_int_equal(slice_parse_u64(subject_token(slice_of_text(reply), at), &number), OK);
    return number;
}

static void read_deliveries(Model *model) {
    for (; model->read < script.sent_count; model->read++) {
        const ScriptSent *msg = &script.sent[model->read];
        if (strcmp(msg->to, "d") != 0 || !strstr(msg->reply, "$JS.ACK."))
            continue;
        const uint64_t sseq = token(msg->reply, 5);
        assert_true(sseq > model->sseq);
        assert_int_equal(strtoull(msg->payload, NULL, 10), sseq);
        assert_int_equal(token(msg->reply, 6), ++model->received);
        model->seen_of[model->key_of[sseq]] = model->sseq = sseq;
        model->is_owed[model->key_of[sseq]] = false;
        if (model->received >= model->announced || token(msg->reply, 8) == 0)
            for (unsigned key = 0; key < KEYS; key++)
                assert_false(model->is_owed[key]);
    }
}

/* The window of flow control is full after one more message. */
static void let_one_through(void) {
    Consumer *consumer = rig_consumer(rig, "W");
    consumer->push->out_bytes = consumer->push->window_bytes;
    consumer_pump(consumer);
    rig_run(rig);
}

static void run_seed(uint64_t seed) {
    static const int histories[] = {1, 1, 2, 5, -1};
    Model model = {0};
    char config[512];

    rand_init(&model.rand, seed);
    const bool has_filter = rand_below(&model.rand, 2);
    begin_named("KV_b", storages[seed % 2], histories[seed % 5], "");
    for (unsigned i = 0; i < 3 * KEYS; i++)
        write_one(&model);
    (void)snprintf(config, sizeof config,
                   "{" ORDERED ",\"deliver_policy\":\"%s\",\"filter_subject\":\"%s\"%s}",
                   rand_below(&model.rand, 3) ? "last_per_subject" : "all",
                   has_filter ? "s.a.*" : "s.>", rand_below(&model.rand, 2) ? "," IN_MEMORY : "");
    model.announced = watch(config);
    for (unsigned key = 0; key < KEYS; key++)
        model.is_owed[key] = model.exists[key] && (!has_filter || key % 3);
    rig_congest(rig, "d", true);
    rig_consumer(rig, "W")->push->out_bytes = UINT32_MAX;
    rig_congest(rig, "d", false);
    for (unsigned i = 0; i < WRITES_MAX - 4 * KEYS; i++) {
        if (rand_below(&model.rand, 4))
            write_one(&model);
        else
            let_one_through();
        read_deliveries(&model);
    }
    while (rig_consumer(rig, "W")->num_pending)
        let_one_through();
    read_deliveries(&model);
    for (unsigned key = 0; key < KEYS; key++)
        if (model.last_of[key] && (!has_filter || key % 3))
            assert_int_equal(model.seen_of[key], model.last_of[key]);
    assert_null(rig_consumer(rig, "W")->listing);
    rig_free(rig);
}

static void every_key_comes_before_the_end_of_a_slow_listing(void **state) {
    (void)state;
    for (uint64_t seed = 0; seed < SEEDS; seed++)
        run_seed(seed);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_overwritten_key_comes_in_its_place),
        cmocka_unit_test(an_object_that_is_replaced_comes_in_its_place),
        cmocka_unit_test(other_streams_deliver_only_live_messages),
        cmocka_unit_test(deleted_and_expired_keys_are_not_kept),
        cmocka_unit_test(a_list_of_keys_ends_though_its_last_key_expires),
        cmocka_unit_test(kept_values_are_fetched_and_then_let_go),
        cmocka_unit_test(a_purge_of_one_key_passes_no_other),
        cmocka_unit_test(nothing_stays_pinned),
        cmocka_unit_test(nats_js_gets_no_heartbeat_before_the_end),
        cmocka_unit_test(nats_js_gets_no_update_with_the_end_of_its_keys),
        cmocka_unit_test(every_key_comes_before_the_end_of_a_slow_listing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
