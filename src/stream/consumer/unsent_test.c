/* Deliveries that wait for a majority or for their commit. */
#include "stream/consumer/unsent.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "journal/raft/replica.h"
#include "stream/consumer/push.h"

#include "rig/consumer_script.h"

#define ONCE "{" EXPLICIT ",\"max_deliver\":1}"

/* The stream has the messages "ab" and the consumer C, and commits nothing by itself. */
static void begin(const char *config) {
    start(STORAGE_FILE, RETENTION_LIMITS);
    store("ab");
    create("C", config);
    rig_sub(rig, "in");
    rig->holds_commits = true;
}

/* The script's journal never looks at the replica. */
static void begin_replicated(const char *config) {
    begin(config);
    rig->stream->group.replica = (struct Replica *)rig->stream;
    script.read = NULL;
}

static void end(void) {
    rig->stream->group.replica = NULL;
    const JetStream *js = rig->stream->js;
    unsent_end_all(rig->set);
    assert_int_equal(js->unsent_bytes, 0);
    rig_free(rig);
}

/* The round that has begun since the last call. It is under way until confirm. */
static JournalRead *take_round(void) {
    static List under_way = {&under_way, &under_way};
    JournalRead *read = script.read;

    assert_non_null(read);
    script.read = NULL;
    list_push_back(&under_way, &read->link);
    return read;
}

static void confirm(JournalRead *read) {
    list_remove(&read->link);
    read->ready(read);
    rig_run(rig);
}

static void commit(void) {
    while (rig_proposals())
        rig_commit_one(rig);
}

static void a_delivery_waits_for_a_round_that_began_after_it(void **state) {
    (void)state;
    begin_replicated("{" EXPLICIT "}");
    rig_pull(rig, "C", "in", "1");
    JournalRead *first = take_round();
    rig_pull(rig, "C", "in", "1");
    JournalRead *second = take_round();
    sent("");
    confirm(first);
    sent("in s.a 1.1.1.1 x\n");
    confirm(second);
    sent("in s.b 1.2.2.0 x\n");
    assert_null(script.read);
    end();
}

static void consumers_share_a_round_and_watchers_need_none(void **state) {
    (void)state;
    start(STORAGE_FILE, RETENTION_LIMITS);
    rig_sub(rig, "one");
    rig_sub(rig, "two");
    rig_sub(rig, "watcher");
    create("A", "{\"deliver_subject\":\"one\"," EXPLICIT "}");
    create("B", "{\"deliver_subject\":\"two\"," EXPLICIT "}");
    create("W", "{\"deliver_subject\":\"watcher\",\"max_deliver\":1,\"mem_storage\":true}");
    rig->holds_commits = true;
    stream_on_publish(rig->stream, &(Message){.subject = LIT("s.a"), .payload = LIT("x")});
    rig->stream->group.replica = (struct Replica *)rig->stream;
    rig_commit_one(rig);
    sent("watcher s.a 1.1.1.0 x\n");
    confirm(take_round());
    const char *trace = rig_trace(rig);
    assert_true(strstr(trace, "one s.a 1.1.1.0 x\n") && strstr(trace, "two s.a 1.1.1.0 x\n"));
    end();
}

static void a_status_follows_the_deliveries_before_it(void **state) {
    (void)state;
    begin(ONCE);
    rig_pull(rig, "C", "in", "{\"batch\":1,\"no_wait\":true}");
    rig_pull(rig, "C", "in", "{\"batch\":3,\"expires\":1000000}");
    rig_advance_ms(rig, 2);
    rig_pull(rig, "C", "in", "{\"no_wait\":true}");
    commit();
    sent("in s.a 1.1.1.1 x\nin s.b 1.2.2.0 x\n"
         "in 408 Request Timeout|Nats-Pending-Messages: 2|Nats-Pending-Bytes: 0\n"
         "in 404 No Messages\n");
    end();
}

static void with_max_deliver_a_delivery_waits_for_its_own_entry(void **state) {
    (void)state;
    begin(ONCE);
    rig_pull(rig, "C", "in", "1");
    rig_pull(rig, "C", "in", "1");
    sent("");
    rig_commit_one(rig);
    sent("in s.a 1.1.1.1 x\n");
    rig_commit_one(rig);
    sent("in s.b 1.2.2.0 x\n");
    end();
}

static void with_one_replica_other_deliveries_leave_at_once(void **state) {
    (void)state;
    static const char *const configs[] = {"{" EXPLICIT "}",
                                          "{\"max_deliver\":1,\"num_replicas\":1}"};
    for (size_t i = 0; i < sizeof configs / sizeof configs[0]; i++) {
        begin(configs[i]);
        rig_pull(rig, "C", "in", "1");
        sent("in s.a 1.1.1.1 x\n");
        end();
    }
}

static void the_ack_wait_begins_when_the_delivery_leaves(void **state) {
    (void)state;
    begin("{" EXPLICIT ",\"max_deliver\":2}");
    rig_pull(rig, "C", "in", "3");
    rig_advance_ms(rig, 5000);
    commit();
    sent("in s.a 1.1.1.1 x\nin s.b 1.2.2.0 x\n");
    rig->holds_commits = false;
    rig_advance_ms(rig, 999);
    sent("");
    rig_advance_ms(rig, 1);
    sent("in s.a 2.1.3.0 x\n");
    end();
}

static void a_delivery_whose_client_has_gone_does_not_count(void **state) {
    (void)state;
    begin(ONCE);
    rig_pull(rig, "C", "in", "1");
    rig_unsub(rig, "in");
    rig->holds_commits = false;
    rig_sub(rig, "other");
    sent("");
    rig_pull(rig, "C", "other", "5");
    sent("other s.a 1.1.2.1 x\nother s.b 1.2.3.0 x\n");
    rig_advance_ms(rig, 3000);
    sent("");
    end();
}

static void a_refused_entry_is_proposed_again(void **state) {
    (void)state;
    begin(ONCE);
    rig_pull(rig, "C", "in", "1");
    rig_refuse(rig, ERR_FULL);
    rig_advance_ms(rig, 1000);
    sent("");
    commit();
    sent("in s.a 1.1.1.1 x\n");
    end();
}

static void a_pull_hears_why_its_deliveries_are_dropped(void **state) {
    (void)state;
    begin(ONCE);
    rig_sub(rig, "other");
    rig_pull(rig, "C", "in", "1");
    rig_pull(rig, "C", "other", "{\"batch\":3,\"max_bytes\":1000}");
    consumer_set_end_pulls(rig->set);
    sent("in 409 Server Shutdown|Nats-Pending-Messages: 1|Nats-Pending-Bytes: 0\n"
         "other 409 Server Shutdown|Nats-Pending-Messages: 3|Nats-Pending-Bytes: 1000\n");
    end();
}

static void a_server_that_stops_counts_no_further_delivery(void **state) {
    (void)state;
    begin(ONCE);
    rig_pull(rig, "C", "in", "1");
    rig->stream->js->is_stopping = true;
    rig_pull(rig, "C", "in", "1");
    commit();
    sent("in s.a 1.1.1.1 x\n");
    info("C", "delivered 1/1 floor 0/0 ack 1 redelivered 0 waiting 1 pending 1");
    end();
}

static void a_position_is_logged_when_its_message_leaves(void **state) {
    (void)state;
    begin_replicated("{}");
    rig_pull(rig, "C", "in", "1");
    assert_int_equal(rig_proposals(), 0);
    confirm(take_round());
    sent("in s.a 1.1.1.1 x\n");
    assert_int_equal(rig_proposals(), 1);
    end();
}

static void a_new_mqtt_connection_gets_its_messages_in_order(void **state) {
    (void)state;
    begin("{\"deliver_subject\":\"to\"," EXPLICIT ",\"max_deliver\":5,\"max_ack_pending\":1}");
    rig_consumer(rig, "C")->push->watch.tells_of_newcomers = true;
    rig_sub(rig, "to");
    rig_sub(rig, "to");
    commit();
    sent("to s.a 1.1.2.1 x\n");
    end();
}

/* ---- advisories ---- */

#define GIVEN_UP(seq)                                                                              \
    "! max_deliver \"stream\":\"S\",\"consumer\":\"C\",\"stream_seq\":" #seq ",\"deliveries\":1\n"
#define TERMINATED                                                                                 \
    "! terminated \"stream\":\"S\",\"consumer\":\"C\",\"consumer_seq\":1,\"stream_seq\":1,"        \
    "\"deliveries\":1"

/* Both messages have had their only delivery, half a second apart. */
static void begin_with_last_deliveries(void) {
    begin_replicated(ONCE);
    for (unsigned i = 0; i < 2; i++) {
        rig_advance_ms(rig, 500);
        rig_pull(rig, "C", "in", "1");
        commit();
    }
    sent("in s.a 1.1.1.1 x\nin s.b 1.2.2.0 x\n");
    rig->hides_advisories = false;
}

/* If the entry came first, a leader could die after it, and nobody would send the advisory. */
static void a_message_is_given_up_by_a_round_and_logged_after_its_advisory(void **state) {
    (void)state;
    begin_with_last_deliveries();
    rig_advance_ms(rig, 500);
    sent("");
    JournalRead *first = take_round();
    rig_advance_ms(rig, 500);
    JournalRead *second = take_round();
    assert_int_equal(rig_proposals(), 0);
    confirm(first);
    sent(GIVEN_UP(1));
    assert_int_equal(rig_proposals(), 1);
    confirm(second);
    sent(GIVEN_UP(2));
    assert_int_equal(rig_proposals(), 2);
    end();
}

static void an_ack_overtakes_the_advisory_that_waits(void **state) {
    (void)state;
    begin_with_last_deliveries();
    rig_advance_ms(rig, 500);
    JournalRead *round = take_round();
    rig_ack(rig, "C", "1.1.1", "+ACK", "");
    commit();
    confirm(round);
    sent("");
    assert_int_equal(rig_proposals(), 0);
    end();
}

static void the_advisory_of_a_termination_waits_for_a_round(void **state) {
    (void)state;
    begin_with_last_deliveries();
    rig_ack(rig, "C", "1.1.1", "+TERM bad job", "");
    sent("");
    confirm(take_round());
    sent(TERMINATED ",\"reason\":\"bad job\"\n");
    end();
}

static void a_deleted_consumer_drops_its_advisories(void **state) {
    (void)state;
    begin_with_last_deliveries();
    rig_ack(rig, "C", "1.1.1", "+TERM", "");
    JournalRead *round = take_round();
    consumer_remove(rig_consumer(rig, "C"));
    (void)rig_trace(rig);
    confirm(round);
    sent("");
    end();
}

static size_t count_lines(const char *text) {
    size_t count = 0;
    for (; *text; text++)
        count += *text == '\n';
    return count;
}

static void what_waits_is_bounded_and_all_of_it_leaves(void **state) {
    (void)state;
    enum { MESSAGES = 20, CONSUMERS = 8, PAYLOAD_BYTES = 100 * 1000 };
    static char payload[PAYLOAD_BYTES + 1];
    const size_t one_more = 2 * (size_t)PAYLOAD_BYTES;

    memset(payload, 'x', PAYLOAD_BYTES);
    start(STORAGE_FILE, RETENTION_LIMITS);
    rig_sub(rig, "in");
    for (unsigned i = 0; i < MESSAGES; i++)
        rig_store(rig, "s.a", payload);
    for (char name[] = "A"; name[0] < 'A' + CONSUMERS; name[0]++)
        create(name, ONCE);
    rig->holds_commits = true;
    rig_pull(rig, "A", "in", "100");
    assert_in_range(script.js->unsent_bytes, 1, UNSENT_CONSUMER_BYTES_MAX + one_more);
    for (char name[] = "B"; name[0] < 'A' + CONSUMERS; name[0]++)
        rig_pull(rig, name, "in", "100");
    assert_in_range(script.js->unsent_bytes, 1, UNSENT_STREAM_BYTES_MAX + one_more);
    commit();
    assert_int_equal(count_lines(rig_trace(rig)), MESSAGES * CONSUMERS);
    end();
}

static void a_full_worker_lets_one_delivery_of_a_stream_wait(void **state) {
    (void)state;
    begin(ONCE);
    script.js->unsent_bytes += UNSENT_WORKER_BYTES_MAX; /* of other streams */
    rig_pull(rig, "C", "in", "2");
    info("C", "delivered 1/1 floor 0/0 ack 1 redelivered 0 waiting 1 pending 1");
    commit();
    sent("in s.a 1.1.1.1 x\nin s.b 1.2.2.0 x\n");
    script.js->unsent_bytes -= UNSENT_WORKER_BYTES_MAX;
    end();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_delivery_waits_for_a_round_that_began_after_it),
        cmocka_unit_test(consumers_share_a_round_and_watchers_need_none),
        cmocka_unit_test(a_status_follows_the_deliveries_before_it),
        cmocka_unit_test(with_max_deliver_a_delivery_waits_for_its_own_entry),
        cmocka_unit_test(with_one_replica_other_deliveries_leave_at_once),
        cmocka_unit_test(the_ack_wait_begins_when_the_delivery_leaves),
        cmocka_unit_test(a_delivery_whose_client_has_gone_does_not_count),
        cmocka_unit_test(a_refused_entry_is_proposed_again),
        cmocka_unit_test(a_pull_hears_why_its_deliveries_are_dropped),
        cmocka_unit_test(a_server_that_stops_counts_no_further_delivery),
        cmocka_unit_test(a_position_is_logged_when_its_message_leaves),
        cmocka_unit_test(a_new_mqtt_connection_gets_its_messages_in_order),
        cmocka_unit_test(a_message_is_given_up_by_a_round_and_logged_after_its_advisory),
        cmocka_unit_test(an_ack_overtakes_the_advisory_that_waits),
        cmocka_unit_test(the_advisory_of_a_termination_waits_for_a_round),
        cmocka_unit_test(a_deleted_consumer_drops_its_advisories),
        cmocka_unit_test(what_waits_is_bounded_and_all_of_it_leaves),
        cmocka_unit_test(a_full_worker_lets_one_delivery_of_a_stream_wait),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
