/* Consumers on a server that lacks memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/memory_share.h"
#include "journal/store_memory.h"
#include "rig/world.h"
#include "stream/consumer/consumer.h"

enum {
    AMPLE_MIB = 10,
    /* The limit is 256. The server deducts up to 22 for the real heap's unused pages, of which a
     * sanitizer has many. Each size lies within its level with or without them. */
    FULL_MIB = 214,
    LAST_MIB = 248,
    MESSAGES = 40,
    /* With so many other consumers, each has a part of 7 in the reserve. */
    OTHERS = 4096,
    OTHERS_BYTES = OTHERS * 512,
    PART = 7,
};

static uint64_t size_mib;

static MemoryUse measure(void) {
    return (MemoryUse){.size = size_mib << 20, .limit = 256 << 20};
}

static void set_size(uint64_t mib) {
    size_mib = mib;
    world_step(100);
    (void)world_ask("S", "");
    world_step(2500);
    const Journal *journal = world_find_stream("S")->js->journal;
    assert_int_equal(journal_memory_state(journal), mib == AMPLE_MIB ? MEMORY_AMPLE : MEMORY_FULL);
}

static int set_up(void **state) {
    (void)state;
    size_mib = AMPLE_MIB;
    memory_share_take(PROMISED_TO_CONSUMERS, OTHERS_BYTES);
    world_new();
    world.options.journal.measure_memory = measure;
    world_open();
    world_succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\"}");
    world_succeed("$JS.API.STREAM.CREATE.Q", "{\"name\":\"Q\",\"retention\":\"workqueue\"}");
    for (unsigned i = 0; i < MESSAGES; i++) {
        world_succeed("S", "m");
        world_succeed("Q", "m");
    }
    return 0;
}

static int tear_down(void **state) {
    (void)world_teardown(state);
    memory_share_give(PROMISED_TO_CONSUMERS, OTHERS_BYTES);
    return memory_share_taken(PROMISED_TO_CONSUMERS) ? -1 : 0;
}

/* key: "durable_name" or "name". */
static bool creates(const char *stream, const char *key, const char *name) {
    char subject[64], body[256];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.%s.%s", stream, name);
    (void)snprintf(body, sizeof body,
                   "{\"stream_name\":\"%s\",\"config\":{\"%s\":\"%s\",\"ack_policy\":\"explicit\","
                   "\"inactive_threshold\":3600000000000}}",
                   stream, key, name);
    const char *answer = world_ask(subject, body);
    assert_true(!strstr(answer, "\"error\"") || strstr(answer, "memory is full"));
    return strstr(answer, "\"ack_floor\"") != NULL;
}

/* Returns how many messages come for it. */
static size_t tell(const char *subject, const char *reply, const char *body) {
    const size_t before = world.got_count;
    world_tell(subject, reply, body);
    world_step(20);
    return world.got_count - before;
}

static void a_full_server_makes_few_first_deliveries_and_all_others(void **state) {
    (void)state;
    assert_true(creates("S", "durable_name", "C"));
    set_size(FULL_MIB);
    const size_t first = world.got_count;
    assert_int_equal(tell("$JS.API.CONSUMER.MSG.NEXT.S.C", "_INBOX.c", "100"), PART);
    assert_int_equal(tell(world.got[first].reply, "", "-NAK"), 1);
    assert_int_equal(tell(world.got[first + 1].reply, "", "+ACK"), 1);
    set_size(AMPLE_MIB);
    const Consumer *consumer = consumer_set_find(world_find_stream("S")->serving, LIT("C"));
    assert_true(consumer->delivered.sseq >= MESSAGES);
}

static void a_full_server_refuses_durable_consumers_before_readers(void **state) {
    (void)state;
    char name[16];
    assert_true(creates("S", "durable_name", "old"));
    set_size(FULL_MIB);
    assert_false(creates("S", "durable_name", "new"));
    assert_true(creates("S", "durable_name", "old"));
    for (unsigned i = 0; i < 20; i++) {
        (void)snprintf(name, sizeof name, "reader%u", i);
        assert_true(creates("S", "name", name));
    }
    set_size(LAST_MIB);
    assert_false(creates("S", "name", "reader"));
    world_succeed("$JS.API.CONSUMER.DELETE.S.old", "");
    set_size(AMPLE_MIB);
    assert_true(creates("S", "durable_name", "new"));
}

static void a_work_queue_is_drained_without_any_memory(void **state) {
    (void)state;
    set_size(LAST_MIB);
    assert_true(creates("Q", "durable_name", "W"));
    const size_t first = world.got_count;
    assert_int_equal(tell("$JS.API.CONSUMER.MSG.NEXT.Q.W", "_INBOX.w", "100"), MESSAGES);
    for (size_t i = 0; i < MESSAGES; i++)
        (void)tell(world.got[first + i].reply, "", "+ACK");
    assert_non_null(strstr(world_ask("$JS.API.STREAM.INFO.Q", ""), "\"messages\":0,"));
}

static void few_pulls_wait_without_any_memory(void **state) {
    (void)state;
    assert_true(creates("S", "durable_name", "C"));
    world_succeed("$JS.API.STREAM.PURGE.S", "");
    set_size(LAST_MIB);
    (void)tell("$JS.API.CONSUMER.MSG.NEXT.S.C", "_INBOX.c", "100");
    assert_non_null(strstr(world_ask("$JS.API.CONSUMER.MSG.NEXT.S.C", "1"), "Exceeded MaxWaiting"));
}

static MemoryUse nothing_is_free(void) {
    return (MemoryUse){0};
}

/* The redelivery saves the consumer first, which opens and packs all its blocks. */
static void a_packed_entry_is_redelivered_during_a_checkpoint(void **state) {
    (void)state;
    enum { MORE = 600 };
    Buf saved = {0};

    memory_shares_begin(nothing_is_free);
    memory_share_take(SHARE_OPEN_PENDING, memory_share());
    for (unsigned i = 0; i < MORE; i++)
        world_tell("S", "", "m");
    assert_true(creates("S", "durable_name", "C"));
    const size_t first = world.got_count;
    assert_int_equal(tell("$JS.API.CONSUMER.MSG.NEXT.S.C", "_INBOX.c", "1000"), MESSAGES + MORE);
    ConsumerSet *set = world_find_stream("S")->serving;
    Consumer *consumer = consumer_set_find(set, LIT("C"));
    consumer_queue(consumer, pending_find(&consumer->acks->pending, 1));
    consumer_set_save_begin(set, &saved);
    consumer_pump(consumer);
    consumer_set_save_end(set, NULL);
    world_step(20);
    assert_int_equal(world.got_count - first, MESSAGES + MORE + 1);
    assert_int_equal(pending_find(&consumer->acks->pending, 1)->deliveries, 2);
    memory_share_give(SHARE_OPEN_PENDING, memory_share());
    memory_shares_begin(NULL);
}

static void a_checkpoint_waits_while_the_consumers_do_not_fit(void **state) {
    (void)state;
    enum { MANY_BYTES = 80 << 20 };
    Journal *journal = world_find_stream("S")->js->journal;

    size_mib = FULL_MIB;
    memory_share_take(PROMISED_TO_CONSUMERS, MANY_BYTES);
    const uint64_t number = journal_want_checkpoint(journal);
    world_succeed("$JS.API.STREAM.PURGE.S", "");
    world_step(1000);
    assert_false(journal_has_checkpoint(journal, number));
    memory_share_give(PROMISED_TO_CONSUMERS, MANY_BYTES);
    world_step(1000);
    assert_true(journal_has_checkpoint(journal, number));
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_full_server_makes_few_first_deliveries_and_all_others),
        TEST(a_full_server_refuses_durable_consumers_before_readers),
        TEST(a_work_queue_is_drained_without_any_memory),
        TEST(few_pulls_wait_without_any_memory),
        TEST(a_packed_entry_is_redelivered_during_a_checkpoint),
        TEST(a_checkpoint_waits_while_the_consumers_do_not_fit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
