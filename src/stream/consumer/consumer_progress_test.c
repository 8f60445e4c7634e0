/* When a consumer counts as stuck, and why. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "catalog/health/progress_text.h"
#include "io/clock.h"
#include "rig/world_consumer.h"

#include "rig/consumer_script.h"

#define DURABLE      "\"durable_name\":\"W\",\"ack_policy\":\"explicit\""
#define HOUR         "3600000000000"
#define LIMIT(value) "\"metadata\":{\"holdwater.stuck_after\":\"" value "\"}"

enum { PATIENCE_MS = 45000, HOUR_MS = 3600000 };

static void begin(Retention retention, const char *config) {
    start(STORAGE_FILE, retention);
    rig_sub(rig, "in");
    create("W", config);
}

static void count_one(void *count, const ConsumerProgress *progress) {
    ++*(int *)count;
}

static ConsumerProgress expect(ProgressState state, bool is_stuck) {
    ConsumerProgress progress;
    int count = 0;

    assert_true(consumer_progress(rig_consumer(rig, "W"), &progress));
    assert_int_equal(progress.state, state);
    assert_int_equal(progress.is_stuck, is_stuck);
    (void)consumers_each_stuck(rig->stream, count_one, &count);
    assert_int_equal(count, is_stuck);
    return progress;
}

/* The consumer becomes stuck after just that time. */
static void expect_stuck_after(int64_t ms, ProgressState state, const char *cause) {
    Buf text = {0};

    rig_advance_ms(rig, ms - 1);
    (void)expect(state, false);
    rig_advance_ms(rig, 1);
    const ConsumerProgress progress = expect(state, true);
    progress_write_cause(&text, &progress);
    assert_string_equal(buf_text(&text), cause);
    buf_done(&text);
}

static void fetch(const char *batch) {
    rig_pull(rig, "W", "in", batch);
}

static void answer(const char *tokens, const char *verb) {
    rig_ack(rig, "W", tokens, verb, "");
}

static void a_backlog_without_a_worker_is_stuck_from_its_first_message(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE "}");
    rig_advance_ms(rig, HOUR_MS);
    (void)expect(PROGRESS_IDLE, false);
    store("a");
    rig_advance_ms(rig, 1000);
    store("a");
    expect_stuck_after(PATIENCE_MS - 1000, PROGRESS_NO_WORKER, "no worker asks for its 2 messages");
    fetch("2");
    (void)expect(PROGRESS_UNACKNOWLEDGED, false);
    rig_free(rig);
}

static void a_push_consumer_is_stuck_without_a_subscriber(void **state) {
    begin(RETENTION_LIMITS, "{\"durable_name\":\"W\",\"deliver_subject\":\"d\"}");
    store("a");
    expect_stuck_after(PATIENCE_MS, PROGRESS_NO_WORKER, "no worker asks for its 1 message");
    rig_sub(rig, "d");
    rig_run(rig);
    (void)expect(PROGRESS_IDLE, false);
    rig_free(rig);
}

static void a_worker_that_asks_but_takes_nothing_is_named(void **state) {
    begin(RETENTION_LIMITS,
          "{" DURABLE ",\"priority_policy\":\"overflow\",\"priority_groups\":[\"g\"]}");
    store("a");
    fetch("{\"batch\":1,\"group\":\"g\",\"min_pending\":100}");
    expect_stuck_after(PATIENCE_MS, PROGRESS_DELIVERING,
                       "a worker is connected, but does not take its 1 message");
    rig_unsub(rig, "in");
    (void)expect(PROGRESS_NO_WORKER, true);
    rig_free(rig);
}

static void a_bad_message_blocks_until_it_is_skipped(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE ",\"max_ack_pending\":1,\"ack_wait\":10000000000}");
    store("aaa");
    fetch("100");
    rig_advance_ms(rig, 10000);
    expect_stuck_after(PATIENCE_MS - 10000, PROGRESS_FAILING,
                       "message 1 was delivered 5 times without an ack, and max_ack_pending holds "
                       "back 2 messages");
    answer("5.1.1", "+TERM");
    assert_int_equal(expect(PROGRESS_UNACKNOWLEDGED, false).message.seq, 2);
    rig_free(rig);
}

static void expect_remedy_begins(ProgressState state, const char *words) {
    const ConsumerProgress progress = expect(state, true);
    Buf text = {0};

    progress_write_remedy(&text, &progress);
    assert_true(slice_starts_with(buf_slice(&text), slice_of_text(words)));
    buf_done(&text);
}

static void a_blocked_queue_without_a_worker_needs_a_worker_before_a_skip(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE ",\"max_ack_pending\":1,\"ack_wait\":" HOUR "}");
    store("aaa");
    fetch("1");
    answer("1.1.1", "-NAK");
    fetch("1");
    expect_stuck_after(PATIENCE_MS, PROGRESS_FAILING,
                       "message 1 was delivered 2 times without an ack, and max_ack_pending holds "
                       "back 2 messages; no worker asks for messages");
    expect_remedy_begins(PROGRESS_FAILING, "Start its workers");
    fetch("1");
    expect_remedy_begins(PROGRESS_FAILING, "Read it with");
    rig_unsub(rig, "in");
    expect_remedy_begins(PROGRESS_FAILING, "Start its workers");
    rig_free(rig);
}

static void a_long_job_has_its_ack_wait_unless_a_limit_is_set(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE ",\"max_ack_pending\":1,\"ack_wait\":" HOUR "}");
    store("aaa");
    fetch("1");
    rig_advance_ms(rig, HOUR_MS / 2);
    const ConsumerProgress progress = expect(PROGRESS_UNACKNOWLEDGED, false);
    assert_int_equal(progress.message.seq, 1);
    assert_int_equal(progress.message.age_ns, (uint64_t)HOUR_MS / 2 * NS_PER_MS);
    assert_int_equal(progress.held_back, 2);
    create("W", "{" DURABLE ",\"max_ack_pending\":1,\"ack_wait\":" HOUR "," LIMIT("40m") "}");
    expect_stuck_after(600000, PROGRESS_UNACKNOWLEDGED,
                       "it waits for the ack of message 1, and max_ack_pending holds back 2 "
                       "messages; no worker asks for messages");
    answer("1.1.1", "+WPI");
    assert_true(expect(PROGRESS_UNACKNOWLEDGED, false).has_limit);
    rig_free(rig);
}

static void a_slow_worker_with_a_backlog_is_not_stuck(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE ",\"ack_wait\":" HOUR "}");
    store("aaaa");
    fetch("2");
    rig_advance_ms(rig, HOUR_MS - 1);
    (void)expect(PROGRESS_UNACKNOWLEDGED, false);
    answer("1.1.1", "+ACK");
    answer("1.2.2", "+ACK");
    expect_stuck_after(PATIENCE_MS, PROGRESS_NO_WORKER, "no worker asks for its 2 messages");
    rig_free(rig);
}

static void a_delayed_job_is_stuck_only_when_nobody_fetches_it_afterwards(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE ",\"max_ack_pending\":1,\"ack_wait\":" HOUR "}");
    store("aa");
    fetch("1");
    answer("1.1.1", "-NAK 1h");
    rig_advance_ms(rig, HOUR_MS - 1);
    (void)expect(PROGRESS_DELAYED, false);
    rig_advance_ms(rig, 1);
    expect_stuck_after(PATIENCE_MS, PROGRESS_NO_WORKER,
                       "no worker asks for its 2 messages, and max_ack_pending holds back 1 of "
                       "them behind message 1, which has no ack");
    fetch("1");
    rig_advance_ms(rig, HOUR_MS - 1);
    (void)expect(PROGRESS_UNACKNOWLEDGED, false);
    rig_free(rig);
}

static void a_new_job_beside_a_delayed_one_gets_its_whole_time(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE "}");
    store("a");
    fetch("1");
    answer("1.1.1", "-NAK 24h");
    rig_advance_ms(rig, HOUR_MS);
    store("a");
    rig_advance_ms(rig, PATIENCE_MS);
    (void)expect(PROGRESS_DELAYED, false);
    rig_advance_ms(rig, PATIENCE_MS);
    (void)expect(PROGRESS_NO_WORKER, true);
    rig_free(rig);
}

static void a_backoff_is_no_fault_until_it_has_long_held_others_back(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE ",\"max_ack_pending\":1,\"backoff\":[" HOUR "]}");
    store("a");
    fetch("100");
    rig_advance_ms(rig, 8 * HOUR_MS + 1);
    store("a");
    assert_int_equal(expect(PROGRESS_DELAYED, false).message.deliveries, 9);
    rig_advance_ms(rig, HOUR_MS);
    (void)expect(PROGRESS_FAILING, true);
    rig_delete(rig, 2);
    (void)expect(PROGRESS_DELAYED, false);
    rig_free(rig);
}

static void a_pause_is_no_fault_and_its_time_does_not_count(void **state) {
    begin(RETENTION_WORKQUEUE, "{" DURABLE "}");
    store("a");
    rig_pause(rig, "W", clock_wall_ns() + (int64_t)HOUR_MS * NS_PER_MS);
    rig_advance_ms(rig, HOUR_MS - 1);
    (void)expect(PROGRESS_PAUSED, false);
    rig_advance_ms(rig, 1);
    expect_stuck_after(PATIENCE_MS, PROGRESS_NO_WORKER, "no worker asks for its 1 message");
    rig_free(rig);
}

/* A further message fails meanwhile, which is no progress. */
static void give_up_two(Retention retention) {
    begin(retention, "{" DURABLE ",\"max_deliver\":1,\"ack_wait\":1000000000}");
    fetch("100");
    store("a");
    rig_advance_ms(rig, 20000);
    store("a");
    rig_advance_ms(rig, 1000);
    expect_stuck_after(PATIENCE_MS - 20000, PROGRESS_GAVE_UP,
                       "it has given up on 2 messages that reached max_deliver");
    store("a");
    answer("1.3.3", "+ACK");
}

static void given_up_jobs_of_a_work_queue_count_until_they_are_delivered_again(void **state) {
    give_up_two(RETENTION_WORKQUEUE);
    assert_int_equal(expect(PROGRESS_GAVE_UP, true).retry_seq, 1);
    rig_reset(rig, "W", 1);
    (void)expect(PROGRESS_UNACKNOWLEDGED, false);
    rig_free(rig);
}

static void given_up_messages_of_a_log_count_until_the_next_ack(void **state) {
    give_up_two(RETENTION_LIMITS);
    rig_advance_ms(rig, HOUR_MS);
    assert_int_equal(expect(PROGRESS_IDLE, false).given_up, 2);
    rig_free(rig);
}

static void the_limit_can_be_off_and_must_be_a_time(void **state) {
    begin(RETENTION_LIMITS, "{" DURABLE "," LIMIT("Off") "}");
    store("a");
    rig_advance_ms(rig, HOUR_MS);
    (void)expect(PROGRESS_NO_WORKER, false);
    assert_non_null(
        strstr(rig_create(rig, "W", "{" DURABLE "," LIMIT("10") "}"), "must be a time"));
    assert_non_null(
        strstr(rig_create(rig, "W", "{" DURABLE "," LIMIT("0s") "}"), "must be a time"));
    rig_free(rig);
}

static void only_durable_consumers_are_judged(void **state) {
    ConsumerProgress progress;

    begin(RETENTION_LIMITS, "{\"inactive_threshold\":" HOUR "}");
    store("a");
    assert_false(consumer_progress(rig_consumer(rig, "W"), &progress));
    rig_free(rig);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_backlog_without_a_worker_is_stuck_from_its_first_message),
        cmocka_unit_test(a_push_consumer_is_stuck_without_a_subscriber),
        cmocka_unit_test(a_worker_that_asks_but_takes_nothing_is_named),
        cmocka_unit_test(a_bad_message_blocks_until_it_is_skipped),
        cmocka_unit_test(a_blocked_queue_without_a_worker_needs_a_worker_before_a_skip),
        cmocka_unit_test(a_long_job_has_its_ack_wait_unless_a_limit_is_set),
        cmocka_unit_test(a_slow_worker_with_a_backlog_is_not_stuck),
        cmocka_unit_test(a_delayed_job_is_stuck_only_when_nobody_fetches_it_afterwards),
        cmocka_unit_test(a_new_job_beside_a_delayed_one_gets_its_whole_time),
        cmocka_unit_test(a_backoff_is_no_fault_until_it_has_long_held_others_back),
        cmocka_unit_test(a_pause_is_no_fault_and_its_time_does_not_count),
        cmocka_unit_test(given_up_jobs_of_a_work_queue_count_until_they_are_delivered_again),
        cmocka_unit_test(given_up_messages_of_a_log_count_until_the_next_ack),
        cmocka_unit_test(the_limit_can_be_off_and_must_be_a_time),
        cmocka_unit_test(only_durable_consumers_are_judged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
