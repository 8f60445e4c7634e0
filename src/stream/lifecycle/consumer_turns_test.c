/* Many consumers, and many requests for them, take their turns. */
#include <unistd.h>

#include "base/mem.h"
#include "io/clock.h"
#include "io/conn_rig.h"
#include "io/crowd.h"
#include "rig/turns.h"
#include "stream/consumer/pull.h"
#include "stream/lifecycle/stream_lifecycle.h"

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

WRAP(void, consumer_pass_purged, Consumer *consumer, Slice filter, uint64_t first_kept) {
    consumers_told++;
    __real_consumer_pass_purged(consumer, filter, first_kept);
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

static uint64_t deliveries;

WRAP(void, delivery_send, const Delivery *delivery, Consumer *consumer, Slice to,
     const Slice *pin) {
    deliveries++;
    __real_delivery_send(delivery, consumer, to, pin);
}

static uint64_t count_deliveries(void) {
    return deliveries;
}

/* A turn may offer one message to 8192 consumers, and pump half as many. */
static uint64_t count_deliveries_of_one_message(void) {
    return deliveries / 3;
}

static void create_many(unsigned count, const char *more) {
    for (unsigned i = 0; i < count; i++) {
        char subject[64], body[256];
        (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S.c%u", i);
        (void)snprintf(body, sizeof body,
                       "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"none\"%s}}", more);
        world_tell(subject, "", body);
        if (i % 100 == 0)
            world_step(1);
    }
    world_step(STEPS);
    assert_int_equal(consumer_set_count(world_find_stream("S")->consumers), count);
    deliveries = 0;
}

static const char watcher[] = ",\"mem_storage\":true,\"deliver_subject\":\"watch\"";

/* Streams take turns among the workers. Deliveries to the client's worker, 0, need no mail, which
 * has a limit of its own. */
static void create_stream_on(unsigned worker, const char *more) {
    do {
        world_tell("$JS.API.STREAM.DELETE.S", "", "");
        world_step(STEPS);
        world_succeed("$JS.API.STREAM.CREATE.S", config(more));
    } while (world_find_stream("S")->group.home->index != worker);
}

static void a_burst_for_many_watchers_goes_in_steps_and_each_gets_every_value(void **state) {
    enum { WATCHERS = 200, PUTS = 200 };
    static const char *const buckets[] = {",\"max_msgs_per_subject\":1",
                                          ",\"max_msgs_per_subject\":1,\"storage\":\"memory\""};
    (void)world_subscribe("watch");
    for (unsigned i = 0; i < 2; i++) {
        create_stream_on(0, buckets[i]);
        create_many(WATCHERS, watcher);
        for (unsigned n = 0; n < PUTS; n++)
            world_tell("s.key", "", "x");
        assert_int_equal(step_and_watch(count_deliveries, NULL), WATCHERS * PUTS);
        for (unsigned n = 0; n < PUTS; n++)
            world_tell("s.key", "", "x");
        while (deliveries == WATCHERS * PUTS)
            world_step(1);
        world_tell("$JS.API.STREAM.DELETE.S", "", ""); /* between the steps */
        world_step(STEPS);
        assert_null(world_find_stream("S"));
    }
}

static void a_burst_that_has_waited_for_a_purge_goes_in_steps(void **state) {
    enum { WATCHERS = 200, PUTS = 200 };
    (void)world_subscribe("watch");
    create_stream_on(0, "");
    flood(100);
    create_many(WATCHERS, ",\"deliver_subject\":\"watch\",\"filter_subject\":\"s.key.x\"");
    world_tell("$JS.API.STREAM.PURGE.S", "", "{\"filter\":\"s.*\"}");
    for (unsigned n = 0; n < PUTS; n++)
        world_tell("s.key.x", "", "x");
    assert_int_equal(step_and_watch(count_deliveries, NULL), WATCHERS * PUTS);
}

/* Mail that is made in the submit step of a turn goes alone, and each is a block to free. */
static void the_steps_of_a_burst_for_another_worker_go_in_few_mails(void **state) {
    enum { WATCHERS = 200, PUTS = 200 };
    (void)world_subscribe("watch");
    create_stream_on(1, "");
    create_many(WATCHERS, watcher);
    const uint64_t before = frees;
    for (unsigned n = 0; n < PUTS; n++)
        world_tell("s.key", "", "x");
    assert_int_equal(step_and_watch(count_deliveries, NULL), WATCHERS * PUTS);
    assert_in_range(frees - before, 0, WATCHERS * PUTS / 4);
}

static void a_message_for_very_many_watchers_goes_in_steps(void **state) {
    enum { WATCHERS = 20000 };
    (void)world_subscribe("watch");
    create_stream_on(0, "");
    create_many(WATCHERS, watcher);
    world_tell("s.key", "", "x");
    (void)step_and_watch(count_deliveries_of_one_message, NULL);
    assert_int_equal(deliveries, WATCHERS);
    assert_int_equal(world_find_stream("S")->serving->lagging_count, 0);
    world_tell("s.key", "", "x");
    while (deliveries == WATCHERS)
        world_step(1);
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(STEPS);
}

static void turn_without_log(unsigned worker, unsigned turns) {
    for (; turns; turns--)
        worker_turn(world.all[worker], false);
}

static uint64_t receivers_asked;
static bool are_receivers_congested;

WRAP(bool, bus_is_congested, Account *account, Slice literal) {
    receivers_asked++;
    return are_receivers_congested || __real_bus_is_congested(account, literal);
}

static uint64_t count_receivers_asked(void) {
    return receivers_asked;
}

static void watchers_that_have_waited_for_another_worker_go_on_in_steps(void **state) {
    (void)world_subscribe("watch");
    create_stream_on(1, ",\"storage\":\"memory\"");
    create_many(MESSAGES, watcher);
    world_tell("s.key", "", "x");
    turn_without_log(0, 1);
    turn_without_log(1, STEPS);
    assert_in_range(deliveries, 1, MESSAGES / 2);
    (void)step_and_watch(count_receivers_asked, NULL);
    assert_int_equal(deliveries, MESSAGES);
}

/* A turn may ask for 8192 consumers as it stores the message, and for half as many that pump. */
static uint64_t count_receivers_asked_for_one_message(void) {
    return receivers_asked / 3;
}

static void a_message_for_very_many_congested_watchers_goes_in_steps(void **state) {
    enum { WATCHERS = 20000 };
    (void)world_subscribe("watch");
    create_stream_on(0, "");
    create_many(WATCHERS, watcher);
    are_receivers_congested = true;
    world_tell("s.key", "", "x");
    (void)step_and_watch(count_receivers_asked_for_one_message, NULL);
    are_receivers_congested = false;
    assert_int_equal(deliveries, 0);
    expect_watcher("c0", 1, 1);
    expect_watcher("c19999", 1, 1);
}

/* Making or ending one takes as long as five of the other things that are counted. */
static uint64_t count_consumers(void) {
    return 5 * consumer_set_count(world_find_stream("S")->consumers);
}

static void creations_that_become_durable_together_are_applied_in_steps(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    for (unsigned i = 0; i < CONSUMERS; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "c%u", i);
        create_consumer(name, "");
    }
    turn_without_log(0, 2);
    turn_without_log(1, 2);
    assert_int_equal(step_and_watch(count_consumers, NULL), 5 * CONSUMERS);
}

static void many_inactive_consumers_end_in_steps(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    create_many(CONSUMERS, ",\"mem_storage\":true");
    world.wall_ns += 60 * (int64_t)NS_PER_S;
    assert_int_equal(step_and_watch(count_consumers, NULL), 0);
}

static void pull_from(unsigned consumer, const char *body) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.MSG.NEXT.S.c%u", consumer);
    world_tell(subject, "_INBOX.x", body);
}

/* A turn delivers for the pulls that come, and for those that have waited. */
static uint64_t count_deliveries_to_pulls(void) {
    return deliveries / 2;
}

/* With max_waiting 1, a pull that waits only for its turn would have the next one refused. */
static void many_large_pulls_are_served_in_steps_and_none_is_refused(void **state) {
    enum { PULLING = 100, BATCH = 400 };
    create_stream_on(0, "");
    flood(100);
    create_many(PULLING, ",\"max_waiting\":1");
    world.got_seen = world.got_count;
    for (unsigned i = 0; i < PULLING; i++)
        pull_from(i, "400");
    pull_from(PULLING - 1, "400");
    assert_in_range(count_deliveries_to_pulls(), 0, MOST_PER_TURN);
    (void)step_and_watch(count_deliveries_to_pulls, NULL);
    assert_int_equal(deliveries, (PULLING + 1) * BATCH);
    assert_int_equal(world.got_count - world.got_seen, deliveries);
}

static uint64_t slots_seen;

WRAP(MsgSlot *, msg_scan_next_up, MsgScan *scan, uint64_t *out_seq) {
    slots_seen++;
    return __real_msg_scan_next_up(scan, out_seq);
}

/* Looking at forty takes as long as one of the other things that are counted. */
static uint64_t count_slots_seen(void) {
    return slots_seen / 40;
}

static void pulls_that_pass_over_the_messages_of_others_are_served_in_steps(void **state) {
    enum { PULLING = 100, BATCH = 100, APART = 60 };
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    for (unsigned i = 0; i < BATCH * APART; i++)
        world_tell(i % APART ? "s.other.x" : "s.mine.x", "", "x");
    create_many(PULLING, ",\"filter_subject\":\"s.mine.*\"");
    slots_seen = 0;
    for (unsigned i = 0; i < PULLING; i++)
        pull_from(i, "100");
    assert_in_range(count_slots_seen(), 0, MOST_PER_TURN);
    (void)step_and_watch(count_slots_seen, NULL);
    assert_int_equal(deliveries, PULLING * BATCH);
}

/* A connection on worker 0, for which each byte of input is a request. */
static struct {
    Conn conn;
    const char *subject, *body;
} sender;

static size_t on_requests(Conn *conn, char *data, size_t len) {
    size_t used = 0;
    do
        world_tell(sender.subject, "_INBOX.x", sender.body);
    while (++used < len && !conn_yields(conn));
    return used;
}

static void on_conn_closed(Conn *conn, ConnEnd end) {
}

/* The stream's worker stands still at first, so that its mail would pile up. */
static void send_flood(const char *subject, const char *body, uint64_t (*count)(void)) {
    static const ConnOps ops = {.on_data = on_requests, .on_closed = on_conn_closed};
    static const char requests[MESSAGES / 2];
    int peer = rig_conn_open(&sender.conn, world.all[0], &ops);
    assert_true(peer >= 0);
    sender.subject = subject;
    sender.body = body;
    conn_unread(&sender.conn, slice_from(requests, sizeof requests));
    if (world_find_stream("S")->group.home->index != 0)
        turn_without_log(0, STEPS);
    for (unsigned i = 0; i < 3; i++)
        (void)step_and_watch(count, NULL);
    conn_close(&sender.conn, CONN_END_READ_ERROR);
    world_step(1);
    assert_int_equal(close(peer), 0);
}

static uint64_t count_waiting(void) {
    return consumer_set_find(world_find_stream("S")->serving, LIT("c0"))->pull->count;
}

static void a_flood_of_pulls_takes_turns_on_either_worker(void **state) {
    for (unsigned way = 0; way < WORLD_WORKERS; way++) {
        create_stream_on(way, "");
        create_many(1, ",\"max_waiting\":100000");
        send_flood("$JS.API.CONSUMER.MSG.NEXT.S.c0", "", count_waiting);
        assert_int_equal(count_waiting(), MESSAGES / 2);
    }
}

static void a_flood_of_creations_takes_turns_on_either_worker(void **state) {
    for (unsigned way = 0; way < WORLD_WORKERS; way++) {
        create_stream_on(way, "");
        send_flood("$JS.API.CONSUMER.CREATE.S",
                   "{\"stream_name\":\"S\",\"config\":{\"mem_storage\":true}}", count_consumers);
        assert_int_equal(count_consumers(), 5 * (MESSAGES / 2));
    }
}

enum { RECEIVERS = 4 * CROWD_SHARE };
static Conn receivers[RECEIVERS];

/* Each delivery is for another connection. */
static void write_to_next(Port *port, Sub *sub, const Message *message) {
    conn_append(&receivers[(deliveries - 1) % RECEIVERS], LIT("x"));
}

/* One turn may write to two shares, not to all. */
static uint64_t count_written(void) {
    uint64_t written = deliveries;
    for (unsigned i = 0; i < RECEIVERS; i++)
        written -= receivers[i].pending_bytes != 0;
    return written * (MOST_PER_TURN / (2 * CROWD_SHARE));
}

/* The watchers get a message as it is stored, or read it when they are served again. */
static void a_turn_writes_to_some_of_the_connections_of_many_watchers(void **state) {
    static const ConnOps conn_ops = {.on_closed = on_conn_closed};
    static const PortOps port_ops = {.kind = PORT_CLIENT, .deliver = write_to_next};
    Port port = {.home = world.all[0], .ops = &port_ops};
    int peers[RECEIVERS];
    for (unsigned i = 0; i < RECEIVERS; i++)
        peers[i] = rig_conn_open(&receivers[i], port.home, &conn_ops);
    create_stream_on(0, "");
    Stream *stream = world_find_stream("S");
    Sub *sub = sub_add(stream->account, &port, LIT("watch"), (Slice){0}, LIT("1"), false);
    create_many(RECEIVERS, watcher);
    world_tell("s.key", "", "x");
    (void)step_and_watch(count_written, NULL);
    assert_int_equal(deliveries, RECEIVERS);

    consumer_set_serve(stream->serving, false);
    world_succeed("s.key", "x");
    consumer_set_serve(stream->serving, true);
    (void)step_and_watch(count_written, NULL);
    assert_int_equal(deliveries, 2 * RECEIVERS);

    sub_remove(sub);
    for (unsigned i = 0; i < RECEIVERS; i++) {
        assert_int_equal(receivers[i].pending_bytes, 0);
        conn_close(&receivers[i], CONN_END_READ_ERROR);
        assert_int_equal(close(peers[i]), 0);
    }
    world_step(1);
}

static uint64_t inboxes_asked;

WRAP(bool, bus_has_interest, Account *account, Slice literal) {
    inboxes_asked++;
    return __real_bus_has_interest(account, literal);
}

/* Asking for five takes as long as one of the other things that are counted. */
static uint64_t count_inboxes_asked(void) {
    return inboxes_asked / 5;
}

/* Every other request has an inbox that goes with the result. */
static Sub *wait_in_crowd(unsigned requests) {
    create_stream_on(0, "");
    create_many(1, ",\"max_waiting\":100000");
    Sub *sub = world_subscribe("leaves");
    for (unsigned i = 0; i < requests; i++)
        world_tell("$JS.API.CONSUMER.MSG.NEXT.S.c0", i % 2 ? "leaves" : "_INBOX.stays", "");
    world_step(STEPS);
    return sub;
}

static void expect_waiting(const char *subject, unsigned times, unsigned waiting) {
    char field[32];
    (void)snprintf(field, sizeof field, "\"num_waiting\":%u,", waiting);
    world.got_seen = world.got_count;
    inboxes_asked = 0;
    for (unsigned i = 0; i < times; i++)
        world_tell(subject, "_INBOX.x", "");
    (void)step_and_watch(count_inboxes_asked, NULL);
    for (unsigned i = 0; i < times; i++)
        assert_non_null(strstr(world_next(), field));
}

static void infos_count_the_waiting_pulls_in_steps_and_truly(void **state) {
    static const struct {
        const char *subject;
        unsigned times, requests;
    } cases[] = {
        {"$JS.API.CONSUMER.INFO.S.c0", 50, MESSAGES},
        {"$JS.API.CONSUMER.LIST.S", 5, MESSAGES},
        {"$JS.API.CONSUMER.INFO.S.c0", 200, 500},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Sub *sub = wait_in_crowd(cases[i].requests);
        expect_waiting(cases[i].subject, cases[i].times, cases[i].requests);
        sub_remove(sub);
        expect_waiting(cases[i].subject, cases[i].times, cases[i].requests / 2);
    }
}

static void pulls_and_their_consumer_may_go_while_they_are_counted(void **state) {
    for (unsigned way = 0; way < 3; way++) {
        sub_remove(wait_in_crowd(MESSAGES));
        world.got_seen = world.got_count;
        world_tell("$JS.API.CONSUMER.INFO.S.c0", "_INBOX.info", "");
        while (count_waiting() == MESSAGES)
            world_step(1);
        if (way == 0)
            flood(1);
        else
            world_tell(way == 1 ? "$JS.API.CONSUMER.DELETE.S.c0" : "$JS.API.STREAM.DELETE.S", "",
                       "");
        world_step(STEPS);
        unsigned answers = 0;
        while (world.got_seen < world.got_count)
            answers += strcmp(world.got[world.got_seen++].subject, "_INBOX.info") == 0;
        assert_int_equal(answers, 1);
    }
}

static uint64_t count_got(void) {
    return world.got_count;
}

/* Since world.got_seen, so many pulls have got that status. What follows them is not taken. */
static void expect_statuses(const char *status, unsigned count) {
    for (unsigned i = 0; i < count; i++)
        assert_non_null(strstr(world_next(), status));
}

static void wait_in_each(unsigned consumers, unsigned pulls, const char *more, const char *body) {
    create_stream_on(0, "");
    create_many(consumers, more);
    for (unsigned i = 0; i < consumers * pulls; i++)
        pull_from(i % consumers, body);
    world_step(STEPS);
    world.got_seen = world.got_count;
}

static const char roomy[] = ",\"max_waiting\":100000";
static const char roomy_unlogged[] = ",\"max_waiting\":100000,\"mem_storage\":true";

static void pulls_hear_of_a_deletion_in_steps_and_before_its_answer(void **state) {
    static const struct {
        const char *subject, *more;
        unsigned consumers;
    } cases[] = {
        {"$JS.API.CONSUMER.DELETE.S.c0", roomy, 1},
        {"$JS.API.CONSUMER.DELETE.S.c0", roomy_unlogged, 1},
        {"$JS.API.STREAM.DELETE.S", roomy, 1},
        {"$JS.API.STREAM.DELETE.S", roomy, 100},
        {"$JS.API.STREAM.DELETE.S", roomy, 3000},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        wait_in_each(cases[i].consumers, MESSAGES / cases[i].consumers, cases[i].more, "");
        world_tell(cases[i].subject, "_INBOX.answer", "");
        assert_in_range(world.got_count - world.got_seen, 0, MOST_PER_TURN);
        (void)step_and_watch(count_got, NULL);
        expect_statuses("409 Consumer Deleted", MESSAGES);
        assert_non_null(strstr(world_next(), "\"success\":true"));
    }
}

static void many_deletions_at_once_share_the_steps(void **state) {
    enum { PULLING = 100 };
    wait_in_each(PULLING, MESSAGES / PULLING, "", "");
    for (unsigned i = 0; i < PULLING; i++) {
        char subject[64];
        (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.DELETE.S.c%u", i);
        world_tell(subject, "_INBOX.answer", "");
    }
    assert_int_equal(step_and_watch(count_got, NULL) - world.got_seen, MESSAGES + PULLING);
}

/* Each pull gets one status, and each deletion its answer. */
static void the_stream_the_time_and_the_server_may_end_between_the_statuses(void **state) {
    for (unsigned way = 0; way < 5; way++) {
        const bool is_of_stream = way >= 3;
        wait_in_each(1, MESSAGES, roomy, "{\"expires\":2000000000}");
        world_tell(is_of_stream ? "$JS.API.STREAM.DELETE.S" : "$JS.API.CONSUMER.DELETE.S.c0",
                   "_INBOX.answer", "");
        while (world.got_count == world.got_seen)
            world_step(1);
        if (way == 0)
            world_tell("$JS.API.STREAM.DELETE.S", "", "");
        if (way == 1 || way == 3)
            world.wall_ns += 3 * (int64_t)NS_PER_S;
        if (way == 2 || way == 4)
            jetstream_end_pulls(world.all[0]);
        else
            world_step(STEPS);
        assert_int_equal(world.got_count - world.got_seen, MESSAGES + 1);
        expect_statuses("409 Consumer Deleted", MESSAGES);
        world.got_seen = world.got_count;
    }
    wait_in_each(1, MESSAGES, roomy, "");
    world_tell("$JS.API.CONSUMER.DELETE.S.c0", "_INBOX.answer", "");
    while (world.got_count == world.got_seen)
        world_step(1); /* and JetStream closes */
}

/* Only for that stream: the API stays, and later streams serve. */
static void set_enabled(Stream *stream, bool is_enabled) {
    world.enabled[0] = is_enabled;
    stream_update_serving(stream);
    world.enabled[0] = true;
}

static void pulls_hear_in_steps_that_jetstream_is_switched_off(void **state) {
    for (unsigned consumers = 1; consumers <= 3000; consumers *= 3000) {
        wait_in_each(consumers, MESSAGES / consumers, roomy, "");
        set_enabled(world_find_stream("S"), false);
        assert_in_range(world.got_count - world.got_seen, 0, MOST_PER_TURN);
        (void)step_and_watch(count_got, NULL);
        expect_statuses("409 Server Shutdown", MESSAGES);
        assert_int_equal(world.got_seen, world.got_count);
    }
}

/* A message was on its way to the disk. Each pull gets one status, or waits on and is served. */
static void a_stream_that_is_switched_off_may_return_or_end_between_the_statuses(void **state) {
    for (unsigned way = 0; way < 4; way++) {
        wait_in_each(1, MESSAGES, roomy, "");
        Stream *stream = world_find_stream("S");
        world_tell("s.key", "", "x");
        set_enabled(stream, false);
        while (stream->state.last_seq == 0 || world.got_count == world.got_seen)
            world_step(1);
        const unsigned left = (unsigned)count_waiting();
        assert_true(left > 0);
        expect_statuses("409 Server Shutdown", MESSAGES - left);
        if (way == 0)
            set_enabled(stream, true);
        else if (way == 1)
            jetstream_end_pulls(world.all[0]);
        else if (way == 2)
            world_tell("$JS.API.STREAM.DELETE.S", "", "");
        else
            return; /* and JetStream closes */
        world_step(STEPS);
        assert_int_equal(world.got_count - world.got_seen, way == 0 ? 1 : left);
        if (way > 0)
            expect_statuses(way == 1 ? "409 Server Shutdown" : "409", left);
    }
}

static void a_message_ends_the_pulls_that_it_does_not_fit_in_steps(void **state) {
    wait_in_each(1, MESSAGES, roomy, "{\"max_bytes\":1}");
    pull_from(0, "");
    world_tell("s.x", "", "payload");
    (void)step_and_watch(count_got, NULL);
    expect_statuses("409 Message Size Exceeds MaxBytes", MESSAGES);
    expect_statuses("payload", 1);
}

static void a_message_passes_the_pulls_of_a_client_that_left_in_steps(void **state) {
    create_stream_on(0, "");
    create_many(1, roomy);
    Sub *sub = world_subscribe("leaves");
    for (unsigned i = 0; i < MESSAGES; i++)
        world_tell("$JS.API.CONSUMER.MSG.NEXT.S.c0", "leaves", "");
    pull_from(0, "");
    world_step(STEPS);
    sub_remove(sub);
    world.got_seen = world.got_count;
    world_tell("s.x", "", "payload");
    (void)step_and_watch(count_inboxes_asked, NULL);
    expect_statuses("payload", 1);
}

/* They wait because the consumer may have no more messages unacknowledged. */
static void a_pause_ends_the_pulls_that_would_not_wait_in_steps(void **state) {
    create_stream_on(0, "");
    flood(1);
    world_succeed("s.x", "x");
    create_consumer("c0", ",\"max_waiting\":100000,\"max_ack_pending\":1");
    world_step(STEPS);
    for (unsigned i = 0; i <= MESSAGES; i++)
        pull_from(0, "{\"no_wait\":true}");
    world_step(STEPS);
    assert_int_equal(count_waiting(), MESSAGES);
    world.got_seen = world.got_count;
    world_tell("$JS.API.CONSUMER.PAUSE.S.c0", "", "{\"pause_until\":\"2100-01-01T00:00:00Z\"}");
    (void)step_and_watch(count_got, NULL);
    expect_statuses("404 No Messages", MESSAGES);
}

static void the_last_of_very_many_priority_groups_takes_pulls(void **state) {
    static const char start[] = "{\"stream_name\":\"S\",\"config\":{\"mem_storage\":true,"
                                "\"priority_policy\":\"pinned_client\",\"priority_groups\":[";
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    world_succeed("s.x", "payload");
    world_tell("$JS.API.CONSUMER.CREATE.S.c0", "",
               world_long_body(70000, start, "g", "", ",\"last\"]}}"));
    world_step(STEPS);
    const char *answer = world_ask("$JS.API.CONSUMER.MSG.NEXT.S.c0", "{\"group\":\"last\"}");
    assert_non_null(strstr(answer, "Nats-Pin-Id"));
    assert_non_null(strstr(answer, "payload"));
}

static void only_consumers_with_the_same_priority_groups_share_their_options(void **state) {
    static const char *const lists[] = {"\"a\",\"b\"", "\"a\",\"b\"", "\"b\",\"a\"", "\"ab\""};
    const ConsumerOptions *options[4];
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    for (unsigned i = 0; i < 4; i++) {
        const char name[] = {(char)('a' + i), '\0'};
        char more[96];
        (void)snprintf(more, sizeof more,
                       ",\"priority_groups\":[%s],\"priority_policy\":\"overflow\"", lists[i]);
        create_consumer(name, more);
        world_step(4);
        assert_non_null(strstr(world_next(), more));
        options[i] =
            consumer_set_find(world_find_stream("S")->serving, slice_of_text(name))->options;
        assert_int_equal(options[i] == options[0], i < 2);
    }
}

/* Without the list of all consumers, a visit to one would crash. */
static void a_refusal_at_the_limit_visits_no_consumer(void **state) {
    static const char create[] = "$JS.API.CONSUMER.CREATE.S";
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"max_consumers\":3"));
    create_many(2, "");
    assert_non_null(
        strstr(world_ask(create, "{\"stream_name\":\"S\",\"config\":{\"sourcing\":true}}"),
               "\"created\""));
    world_succeed(create, "{\"stream_name\":\"S\",\"config\":{}}");
    ConsumerSet *set = world_find_stream("S")->serving;
    Consumer **all = set->all.at;
    set->all.at = NULL;
    const char *answer = world_ask(create, "{\"stream_name\":\"S\",\"config\":{}}");
    set->all.at = all;
    assert_non_null(strstr(answer, "10026"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(many_consumers_are_freed_in_steps),
        TEST(many_consumers_take_a_new_config_in_steps),
        TEST(a_purge_of_everything_visits_the_consumers_once),
        TEST(the_advisories_of_many_deleted_consumers_go_in_steps),
        TEST(a_burst_for_many_watchers_goes_in_steps_and_each_gets_every_value),
        TEST(a_burst_that_has_waited_for_a_purge_goes_in_steps),
        TEST(the_steps_of_a_burst_for_another_worker_go_in_few_mails),
        TEST(a_message_for_very_many_watchers_goes_in_steps),
        TEST(watchers_that_have_waited_for_another_worker_go_on_in_steps),
        TEST(a_message_for_very_many_congested_watchers_goes_in_steps),
        TEST(creations_that_become_durable_together_are_applied_in_steps),
        TEST(many_inactive_consumers_end_in_steps),
        TEST(many_large_pulls_are_served_in_steps_and_none_is_refused),
        TEST(pulls_that_pass_over_the_messages_of_others_are_served_in_steps),
        TEST(a_flood_of_pulls_takes_turns_on_either_worker),
        TEST(a_flood_of_creations_takes_turns_on_either_worker),
        TEST(a_turn_writes_to_some_of_the_connections_of_many_watchers),
        TEST(infos_count_the_waiting_pulls_in_steps_and_truly),
        TEST(pulls_and_their_consumer_may_go_while_they_are_counted),
        TEST(pulls_hear_of_a_deletion_in_steps_and_before_its_answer),
        TEST(many_deletions_at_once_share_the_steps),
        TEST(pulls_hear_in_steps_that_jetstream_is_switched_off),
        TEST(a_stream_that_is_switched_off_may_return_or_end_between_the_statuses),
        TEST(the_stream_the_time_and_the_server_may_end_between_the_statuses),
        TEST(a_message_ends_the_pulls_that_it_does_not_fit_in_steps),
        TEST(a_message_passes_the_pulls_of_a_client_that_left_in_steps),
        TEST(a_pause_ends_the_pulls_that_would_not_wait_in_steps),
        TEST(the_last_of_very_many_priority_groups_takes_pulls),
        TEST(only_consumers_with_the_same_priority_groups_share_their_options),
        TEST(a_refusal_at_the_limit_visits_no_consumer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
