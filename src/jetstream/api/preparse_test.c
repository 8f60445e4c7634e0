/* Another thread parses, checks and indexes a long config, and nothing overtakes it meanwhile. The
 * tests count what the workers do of that, so the speed of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "io/conn_rig.h"
#include "jetstream/config/pattern_clash.h"
#include "jetstream/index/subject_table.h"
#include "proto/json.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "sim/offload_sim.h"

enum { LISTED = 8000, WORK_MAX = LISTED / 2, STEPS = 60, REQUESTS_MAX = 16 };

static uint64_t work; /* bytes that were parsed, and patterns that were compared or indexed */

WRAP(Status, json_read, Slice text, const JsonSchema *schema, JsonMode mode, Arena *arena,
     void *out, Buf *out_error) {
    work += text.len;
    return __real_json_read(text, schema, mode, arena, out, out_error);
}

WRAP(PatternClash, patterns_find_clash, const Slice *patterns, size_t count, bool may_cross) {
    work += count;
    return __real_patterns_find_clash(patterns, count, may_cross);
}

WRAP(FilterLookup *, filter_lookup_new, const Slice *filters, size_t count) {
    work += count;
    return __real_filter_lookup_new(filters, count);
}

static uint64_t names_indexed;

WRAP(size_t, subject_table_add, SubjectTable *table, size_t position) {
    names_indexed++;
    return __real_subject_table_add(table, position);
}

/* A connection of worker 0. Each byte of its input stands for the next request. */
static struct {
    Conn conn;
    int peer;
    const char *subjects[REQUESTS_MAX], *bodies[REQUESTS_MAX];
    size_t sent, taken;
} client;

static size_t on_data(Conn *conn, char *data, size_t len) {
    size_t used = 0;
    do {
        size_t at = client.taken++;
        world_tell(client.subjects[at], "_INBOX.answer", client.bodies[at]);
        used++;
    } while (!conn_yields(conn) && used < len);
    return used;
}

static void send_request(const char *subject, const char *body) {
    assert_in_range(client.sent, 0, REQUESTS_MAX - 1);
    client.subjects[client.sent] = subject;
    client.bodies[client.sent++] = body;
    conn_unread(&client.conn, LIT("."));
}

static int set_up(void **state) {
    static const ConnOps ops = {.on_data = on_data};
    (void)world_setup(state);
    world.holds_jobs = true;
    client.sent = client.taken = work = names_indexed = 0;
    client.peer = rig_conn_open(&client.conn, world.all[0], &ops);
    return client.peer < 0;
}

static int tear_down(void **state) {
    conn_done(&client.conn);
    (void)close(client.peer);
    return world_teardown(state);
}

static bool run_a_job(void) {
    const uint64_t before = work, names_before = names_indexed;
    bool has_run = offload_sim_run(world.offload);
    work = before;
    names_indexed = names_before;
    return has_run;
}

static void settle(void) {
    for (unsigned i = 0; i < STEPS; i++) {
        world_step(1);
        while (run_a_job())
            continue;
    }
}

static void expect_next(const char *part) {
    const char *answer = world_next();
    if (!strstr(answer, part))
        fail_msg("no %s in %.300s", part, answer);
}

static void ask(const char *subject, const char *body, const char *part) {
    send_request(subject, body);
    settle();
    expect_next(part);
}

#define SUBJECTS "{\"name\":\"S\",\"subjects\":["
#define FILTERS(more)                                                                              \
    "{\"stream_name\":\"S\",\"config\":{" more "\"inactive_threshold\":3600000000000,"             \
    "\"filter_subjects\":["
#define PLAIN_STREAM "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_direct\":true}"

static void no_worker_parses_the_config_of_a_stream(void **state) {
    ask("$JS.API.STREAM.CREATE.S", world_long_body(LISTED, SUBJECTS, "s.", ".*", "]}"),
        "did_create");
    ask("$JS.API.STREAM.UPDATE.S",
        world_long_body(LISTED, SUBJECTS, "s.", ".*", "],\"max_msgs\":9}"), "\"max_msgs\":9");
    ask("$JS.API.STREAM.NAMES", "{\"subject\":\"s.7.x\"}", "[\"S\"]");
    ask("$JS.API.STREAM.UPDATE.S", world_long_body(LISTED, SUBJECTS, "t.", ".*", "]}"),
        "\"t.7.*\"");
    ask("$JS.API.STREAM.CREATE.T", "{\"name\":\"T\",\"subjects\":[\"t.7.x\"]}", "10065");
    ask("t.7.x", "x", "\"seq\":1");
    assert_in_range(work, 0, WORK_MAX);
}

static void no_worker_parses_the_config_of_a_restore(void **state) {
    const char *subject = "$JS.API.STREAM.RESTORE.S", *head = "{\"config\":" SUBJECTS;
    ask(subject, world_long_body(LISTED, head, "s.", ".*", "]},\"state\":{}}"), "$JS.SNAPSHOT");
    assert_in_range(work, 0, WORK_MAX);
    ask(subject, world_long_body(LISTED, head, "s.", ".*", "],\"max_msgs\":\"9\"}}"),
        "JSApiStreamRestoreRequest.config.");
    ask(subject, world_long_body(LISTED, head, "s.", ".*", ",\"s.7.x\"]}}"), "overlaps");
}

static void no_worker_parses_the_config_of_a_consumer(void **state) {
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    ask("s.7.x", "x", "\"seq\":1");
    ask("$JS.API.CONSUMER.CREATE.S.a", world_long_body(LISTED, FILTERS(""), "s.", ".*", "]}}"),
        "\"num_pending\":1");
    ask("$JS.API.CONSUMER.CREATE.S.a", world_long_body(LISTED, FILTERS(""), "s.", ".y", "]}}"),
        "\"num_pending\":0");
    ask("$JS.API.CONSUMER.CREATE.S.b",
        world_long_body(LISTED, FILTERS("\"mem_storage\":true,"), "s.", ".*", "]}}"),
        "\"num_pending\":1");
    assert_in_range(work, 0, WORK_MAX);
}

#define GROUPS(more)                                                                               \
    "{\"stream_name\":\"S\",\"config\":{" more                                                     \
    "\"priority_policy\":\"overflow\",\"priority_groups\":["

static void no_worker_indexes_priority_groups(void **state) {
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    ask("s.7.x", "payload", "\"seq\":1");
    ask("$JS.API.CONSUMER.CREATE.S.a", world_long_body(LISTED, GROUPS(""), "group", "", "]}}"),
        "{\"group\":\"group7\",\"pinned_ts\":\"0001-01-01T00:00:00Z\"}");
    ask("$JS.API.CONSUMER.CREATE.S.b",
        world_long_body(LISTED, GROUPS("\"mem_storage\":true,"), "group", "", "]}}"),
        "\"num_pending\":1");
    ask("$JS.API.CONSUMER.PAUSE.S.b", "{\"pause_until\":\"2000-01-01T00:00:00Z\"}",
        "\"paused\":false");
    ask("$JS.API.CONSUMER.MSG.NEXT.S.a", "{\"group\":\"group7\"}", "payload");
    ask("$JS.API.CONSUMER.MSG.NEXT.S.b", "{\"group\":\"group7\"}", "payload");
    assert_in_range(work + names_indexed, 0, WORK_MAX);
}

static void a_work_queue_borrows_the_index_of_filters_in_flight(void **state) {
    static const char filters[] = FILTERS("\"ack_policy\":\"explicit\",");
    ask("$JS.API.STREAM.CREATE.S",
        "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"retention\":\"workqueue\"}", "did_create");
    send_request("$JS.API.CONSUMER.CREATE.S.a",
                 world_long_body(LISTED, filters, "s.", ".*", "]}}"));
    ask("$JS.API.CONSUMER.CREATE.S.b", world_long_body(LISTED, filters, "s.*.", "", "]}}"),
        "\"num_pending\":0");
    expect_next("10100");
    assert_in_range(work, 0, WORK_MAX);
}

static void no_worker_parses_a_long_multi_last(void **state) {
    static const char patterns[] = "{\"multi_last\":[";
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    ask("s.7.x", "earlier", "\"seq\":1");
    send_request("$JS.API.DIRECT.GET.S", world_long_body(LISTED, patterns, "s.", ".*", "]}"));
    send_request("s.7.x", "later");
    settle();
    expect_next("earlier");
    expect_next("204");
    expect_next("\"seq\":2");
    ask("$JS.API.DIRECT.GET.T", world_long_body(LISTED, patterns, "s.", ".*", "]}"), "503");
    assert_in_range(work, 0, WORK_MAX);
    ask("$JS.API.DIRECT.GET.S",
        world_long_body(LISTED, patterns, "s.", ".*", "],\"next_by_subj\":\"a\"}"), "408");
    ask("$JS.API.DIRECT.GET.S.s.7.x", world_long_body(LISTED, patterns, "s.", ".*", "]}"), "408");
}

static void a_bad_long_config_gets_its_usual_error(void **state) {
    ask("$JS.API.STREAM.CREATE.S", world_long_body(LISTED, SUBJECTS, "s.", ".*", ",7]}"), "10025");
    ask("$JS.API.STREAM.CREATE.S", world_long_body(LISTED, SUBJECTS, "s.", ".*", ",\"s.7.x\"]}"),
        "overlaps");
    ask("$JS.API.STREAM.CREATE.S", world_long_body(LISTED, SUBJECTS, "s.", ".*", ",\"s..\"]}"),
        "invalid subject");
    ask("$JS.API.CONSUMER.CREATE.S.a", world_long_body(LISTED, FILTERS(""), "s.", ".*", "]}}"),
        "10059");
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    ask("$JS.API.CONSUMER.CREATE.S.a",
        world_long_body(LISTED, FILTERS(""), "s.", ".*", ",\"s.7.x\"]}}"), "10138");
    ask("$JS.API.CONSUMER.CREATE.S.a", world_long_body(LISTED, FILTERS(""), "s.", ".*", ",\"\"]}}"),
        "10139");
    ask("$JS.API.CONSUMER.CREATE.S.a",
        world_long_body(LISTED, FILTERS(""), "s.", ".*", ",\"s..\"]}}"), "10052");
}

static void later_requests_of_the_connection_wait_and_others_do_not(void **state) {
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    send_request(
        "$JS.API.CONSUMER.CREATE.S.a",
        world_long_body(LISTED, FILTERS("\"deliver_policy\":\"new\","), "s.", ".*", "]}}"));
    send_request("s.7.x", "later");
    send_request("$JS.API.CONSUMER.INFO.S.a", "");
    world_step(STEPS);
    world_succeed("s.8.x", "of another client");
    assert_int_equal(client.taken, client.sent - 2);
    settle();
    expect_next("consumer_create_response");
    expect_next("\"seq\":2");
    expect_next("\"num_pending\":1");
}

/* Runs so many jobs, each followed by the turns that it leads to. */
static void advance(unsigned jobs) {
    for (world_step(5); jobs > 0 && run_a_job(); jobs--)
        world_step(5);
}

static void a_stream_may_go_while_its_entry_is_parsed(void **state) {
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    send_request("$JS.API.CONSUMER.CREATE.S.a",
                 world_long_body(LISTED, FILTERS(""), "s.", ".*", "]}}"));
    advance(1);
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(5);
    expect_next("10059");
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "\"consumer_count\":0");
}

static void the_server_may_stop_while_a_request_and_an_entry_are_parsed(void **state) {
    send_request("$JS.API.STREAM.CREATE.S", world_long_body(LISTED, SUBJECTS, "s.", ".*", "]}"));
    send_request("$JS.API.CONSUMER.CREATE.S.a",
                 world_long_body(LISTED, FILTERS(""), "s.", ".*", "]}}"));
    advance(1);
    conn_done(&client.conn);
    world_close();
    world.holds_jobs = false;
    world_open();
    world_succeed("s.7.x", "x");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(no_worker_parses_the_config_of_a_stream),
        TEST(no_worker_parses_the_config_of_a_restore),
        TEST(no_worker_parses_the_config_of_a_consumer),
        TEST(no_worker_indexes_priority_groups),
        TEST(a_work_queue_borrows_the_index_of_filters_in_flight),
        TEST(no_worker_parses_a_long_multi_last),
        TEST(a_bad_long_config_gets_its_usual_error),
        TEST(later_requests_of_the_connection_wait_and_others_do_not),
        TEST(a_stream_may_go_while_its_entry_is_parsed),
        TEST(the_server_may_stop_while_a_request_and_an_entry_are_parsed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
