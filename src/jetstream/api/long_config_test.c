/* Requests that list thousands of subjects, filters or priority groups. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"

enum { LISTED = 8000, STEPS = 60 };

static void send_request(const char *subject, const char *body) {
    world_tell(subject, "_INBOX.answer", body);
}

static void expect_next(const char *part) {
    const char *answer = world_next();
    if (!strstr(answer, part))
        fail_msg("no %s in %.300s", part, answer);
}

static void ask(const char *subject, const char *body, const char *part) {
    send_request(subject, body);
    world_step(STEPS);
    expect_next(part);
}

#define SUBJECTS "{\"name\":\"S\",\"subjects\":["
#define FILTERS(more)                                                                              \
    "{\"stream_name\":\"S\",\"config\":{" more "\"inactive_threshold\":3600000000000,"             \
    "\"filter_subjects\":["
#define PLAIN_STREAM "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_direct\":true}"

static void a_stream_takes_a_long_config(void **state) {
    ask("$JS.API.STREAM.CREATE.S", world_long_body(LISTED, SUBJECTS, "s.", ".*", "]}"),
        "did_create");
    ask("$JS.API.STREAM.UPDATE.S",
        world_long_body(LISTED, SUBJECTS, "s.", ".*", "],\"max_msgs\":9}"), "\"max_msgs\":9");
    ask("$JS.API.STREAM.NAMES", "{\"subject\":\"s.7.x\"}", "[\"S\"]");
    ask("$JS.API.STREAM.UPDATE.S", world_long_body(LISTED, SUBJECTS, "t.", ".*", "]}"),
        "\"t.7.*\"");
    ask("$JS.API.STREAM.CREATE.T", "{\"name\":\"T\",\"subjects\":[\"t.7.x\"]}", "10065");
    ask("t.7.x", "x", "\"seq\":1");
}

static void a_restore_takes_a_long_config(void **state) {
    const char *subject = "$JS.API.STREAM.RESTORE.S", *head = "{\"config\":" SUBJECTS;
    ask(subject, world_long_body(LISTED, head, "s.", ".*", "]},\"state\":{}}"), "$JS.SNAPSHOT");
    ask(subject, world_long_body(LISTED, head, "s.", ".*", "],\"max_msgs\":\"9\"}}"),
        "JSApiStreamRestoreRequest.config.");
    ask(subject, world_long_body(LISTED, head, "s.", ".*", ",\"s.7.x\"]}}"), "overlaps");
}

static void a_consumer_takes_a_long_config(void **state) {
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    ask("s.7.x", "x", "\"seq\":1");
    ask("$JS.API.CONSUMER.CREATE.S.a", world_long_body(LISTED, FILTERS(""), "s.", ".*", "]}}"),
        "\"num_pending\":1");
    ask("$JS.API.CONSUMER.CREATE.S.a", world_long_body(LISTED, FILTERS(""), "s.", ".y", "]}}"),
        "\"num_pending\":0");
    ask("$JS.API.CONSUMER.CREATE.S.b",
        world_long_body(LISTED, FILTERS("\"mem_storage\":true,"), "s.", ".*", "]}}"),
        "\"num_pending\":1");
}

#define GROUPS(more)                                                                               \
    "{\"stream_name\":\"S\",\"config\":{" more                                                     \
    "\"priority_policy\":\"overflow\",\"priority_groups\":["

static void a_consumer_takes_many_priority_groups(void **state) {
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
}

static void a_work_queue_compares_long_filter_lists_in_flight(void **state) {
    static const char filters[] = FILTERS("\"ack_policy\":\"explicit\",");
    ask("$JS.API.STREAM.CREATE.S",
        "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"retention\":\"workqueue\"}", "did_create");
    send_request("$JS.API.CONSUMER.CREATE.S.a",
                 world_long_body(LISTED, filters, "s.", ".*", "]}}"));
    ask("$JS.API.CONSUMER.CREATE.S.b", world_long_body(LISTED, filters, "s.*.", "", "]}}"),
        "\"num_pending\":0");
    expect_next("10100");
}

static void a_long_multi_last_is_answered_in_order(void **state) {
    static const char patterns[] = "{\"multi_last\":[";
    ask("$JS.API.STREAM.CREATE.S", PLAIN_STREAM, "did_create");
    ask("s.7.x", "earlier", "\"seq\":1");
    send_request("$JS.API.DIRECT.GET.S", world_long_body(LISTED, patterns, "s.", ".*", "]}"));
    send_request("s.7.x", "later");
    world_step(STEPS);
    expect_next("earlier");
    expect_next("204");
    expect_next("\"seq\":2");
    ask("$JS.API.DIRECT.GET.T", world_long_body(LISTED, patterns, "s.", ".*", "]}"), "503");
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

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_stream_takes_a_long_config),
        TEST(a_restore_takes_a_long_config),
        TEST(a_consumer_takes_a_long_config),
        TEST(a_consumer_takes_many_priority_groups),
        TEST(a_work_queue_compares_long_filter_lists_in_flight),
        TEST(a_long_multi_last_is_answered_in_order),
        TEST(a_bad_long_config_gets_its_usual_error),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
