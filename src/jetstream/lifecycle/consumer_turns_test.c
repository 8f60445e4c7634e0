/* Many consumers, and many requests for them, take their turns. */
#include "base/mem.h"
#include "rig/turns.h"

enum { CONSUMERS = 4000 };

static uint64_t frees;

WRAP(void, mem_free, void *ptr) {
    frees += ptr != NULL;
    __real_mem_free(ptr);
}

static uint64_t count_frees(void) {
    return frees;
}

static void create_crowd(void) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%u", i);
        create_consumer(name, ",\"filter_subject\":\"s.x\"");
    }
    world_step(STEPS);
    assert_int_equal(consumer_set_count(world_find_stream("S")->consumers), CONSUMERS);
    world.got_seen = world.got_count;
}

static void many_consumers_are_freed_in_steps(void **state) {
    for (unsigned way = 0; way < 2; way++) {
        create_crowd();
        if (way == 1)
            break; /* JetStream closes with them */
        uint64_t before = frees;
        world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.x", "");
        assert_true(step_and_watch(count_frees, NULL) - before >= 2 * CONSUMERS);
    }
}

static uint64_t consumers_told;

WRAP(void, consumer_on_stream_config, Consumer *consumer) {
    consumers_told++;
    __real_consumer_on_stream_config(consumer);
}

WRAP(void, consumer_pass_purged, Consumer *consumer, Slice filter) {
    consumers_told++;
    __real_consumer_pass_purged(consumer, filter);
}

/* Each counts twice, so that one turn may not tell all CONSUMERS. */
static uint64_t count_consumers_told(void) {
    return 2 * consumers_told;
}

static void many_consumers_take_a_new_config_in_steps(void **state) {
    create_crowd();
    consumers_told = 0;
    world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.x", config(",\"max_msg_size\":99"));
    (void)step_and_watch(count_consumers_told, NULL);
    assert_int_equal(consumers_told, CONSUMERS);
    world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.x", config(""));
    while (consumers_told == CONSUMERS)
        world_step(1);
    world_close(); /* between the steps */
    world_open();
}

static void a_purge_of_everything_visits_the_consumers_once(void **state) {
    create_crowd();
    world_succeed("s.x", "x");
    consumers_told = 0;
    world_succeed("$JS.API.STREAM.PURGE.S", "");
    assert_int_equal(consumers_told, 0);
    assert_non_null(strstr(world_ask("$JS.API.CONSUMER.INFO.S.c7", ""),
                           "\"delivered\":{\"consumer_seq\":0,\"stream_seq\":1}"));
}

static void on_advisory(Port *port, Sub *sub, const Message *message) {
    Slice name = slice_from_at(message->subject, strlen("$JS.EVENT.ADVISORY.CONSUMER.DELETED.S."));
    char fields[80];
    (void)snprintf(fields, sizeof fields,
                   "\"stream\":\"S\",\"consumer\":\"%.*s\",\"action\":\"delete\"", SLICE_ARG(name));
    assert_true(slice_find_slice(message->payload, slice_of_text(fields)) < message->payload.len);
    consumers_told++;
}

static void the_advisories_of_many_deleted_consumers_go_in_steps(void **state) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = on_advisory};
    create_crowd();
    Port port = {.home = world_find_stream("S")->group.home, .ops = &ops};
    Sub *sub = sub_add(world_find_stream("S")->account, &port,
                       LIT("$JS.EVENT.ADVISORY.CONSUMER.DELETED.S.*"), (Slice){0}, LIT("1"), false);
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.c7", "_INBOX.pull", "1");
    world_step(STEPS);
    consumers_told = 0;
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    (void)step_and_watch(count_consumers_told, NULL);
    assert_int_equal(consumers_told, CONSUMERS);
    assert_non_null(strstr(world_next(), "409 Consumer Deleted"));
    sub_remove(sub);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(many_consumers_are_freed_in_steps),
        TEST(many_consumers_take_a_new_config_in_steps),
        TEST(a_purge_of_everything_visits_the_consumers_once),
        TEST(the_advisories_of_many_deleted_consumers_go_in_steps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
