#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"
#include "stream/call/remote_request.h"

/* Leases, touches, transactions and schedules beside each setting that removes messages. */

#define API    "$JS.API."
#define H(...) "NATS/1.0\r\n" __VA_ARGS__ "\r\n"
#define BOUND  H("HW-Lease: 30s\r\nHW-Lease-Bind: holder\r\n")
#define TTLS   "\"allow_msg_ttl\":true,"
#define AGE    "\"max_age\":10000000000"

/* What a setting does, under press(), to a message that is no lease. */
typedef enum Removal { AGES, EVICTS, CONSUMES, SPARES } Removal;

typedef struct Setting {
    const char *config;
    Removal removal;
} Setting;

static const Setting settings[] = {
    {AGE, AGES},
    {AGE ",\"max_msgs_per_subject\":1", AGES},
    {AGE ",\"max_msgs_per_subject\":1,\"subject_delete_marker_ttl\":60000000000", AGES},
    {AGE ",\"storage\":\"memory\"", AGES},
    {"\"max_msgs\":1", EVICTS},
    {"\"max_msgs\":4", EVICTS},
    {"\"max_msgs\":4,\"max_msgs_per_subject\":1", EVICTS},
    {"\"max_bytes\":1000", EVICTS},
    {"\"max_bytes\":1000,\"max_msgs_per_subject\":1", EVICTS},
    {"\"max_msgs_per_subject\":1", SPARES},
    {"\"retention\":\"interest\"", CONSUMES},
    {"\"retention\":\"workqueue\"", CONSUMES},
};

/* The stream has the setting from its creation, or gets it when the feature is in use. */
typedef struct Case {
    const Setting *setting;
    const char *allows; /* what the feature needs in the config */
    bool is_updated;
} Case;
static Case now;

static const char *text(const char *format, ...) __attribute__((format(printf, 1, 2)));
static const char *text(const char *format, ...) {
    char *out = arena_alloc(world.arena, 512);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(out, 512, format, arguments);
    va_end(arguments);
    return out;
}

static void expect(const char *got, const char *part) {
    if (!strstr(got, part))
        fail_msg("%s%s%s: %s lacks %s", now.allows, now.setting->config,
                 now.is_updated ? " by an update" : "", got, part);
}

static void configure(const char *verb, const char *setting) {
    world_succeed(text(API "STREAM.%s.KV_b", verb),
                  text("{\"name\":\"KV_b\",\"subjects\":[\"$KV.b.>\"],\"allow_direct\":true,%s%s}",
                       now.allows, setting));
}

static bool has(const char *word) {
    return strstr(now.setting->config, word) != NULL;
}

static void create(void) {
    configure("CREATE", now.is_updated ? "\"max_msgs\":-1" : now.setting->config);
    if (now.setting->removal == CONSUMES)
        world_succeed(API "CONSUMER.CREATE.KV_b.c",
                      "{\"stream_name\":\"KV_b\",\"config\":{\"durable_name\":\"c\","
                      "\"ack_policy\":\"explicit\"}}");
}

static void pass_seconds(int64_t seconds) {
    world.wall_ns += seconds * NS_PER_S;
    world_step(300);
}

static void consume_all(void) {
    while (strncmp(world_ask(API "CONSUMER.MSG.NEXT.KV_b.c", "{\"batch\":1,\"no_wait\":true}"),
                   "NATS/1.0 404", 12) != 0)
        (void)world_ask(world.got[world.got_count - 1].reply, "+ACK");
}

/* Takes the stream beyond each of the settings: 20 keys, consumed, and 15 s. */
static void press(void) {
    for (unsigned i = 0; i < 20; i++)
        world_succeed(text("$KV.b.other.%u", i), text("%0100u", i));
    if (now.setting->removal == CONSUMES)
        consume_all();
    if (now.is_updated)
        configure("UPDATE", now.setting->config);
    pass_seconds(15);
}

/* Both kinds of get agree. A marker is no value. */
static bool has_value(const char *key) {
    const char *direct = world_ask(text(API "DIRECT.GET.KV_b.$KV.b.%s", key), "");
    const char *got =
        world_ask(API "STREAM.MSG.GET.KV_b", text("{\"last_by_subj\":\"$KV.b.%s\"}", key));
    assert_int_equal(strstr(direct, "404 Message") != NULL, strstr(got, "10037") != NULL);
    return strstr(direct, "Nats-Sequence") && !strstr(direct, "KV-Operation");
}

static void expect_key(const char *key, bool is_there) {
    expect(text("%s is %s", key, has_value(key) ? "there" : "gone"), is_there ? "there" : "gone");
}

static const char *touch(const char *key, const char *more) {
    return world_ask(API "HW.TOUCH.KV_b", text("{\"subject\":\"$KV.b.%s\",%s}", key, more));
}

static void restart(void) {
    world_close();
    world_open();
}

/* ---- the features ---- */

static void expect_held(void) {
    expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1h\r\n"), "you"), "wrong last sequence: 1\"");
    expect_key("lock", true);
    expect(world_ask(API "HW.KEYS.KV_b", "{\"prefix\":\"$KV.b.lock\",\"expiry\":true}"),
           "\"seq\":1,\"time\":\"T\",\"lease\":{");
    expect(world_ask(API "DIRECT.GET.KV_b", "{\"seq\":1,\"next_by_subj\":\"$KV.b.>\"}"),
           "Nats-Sequence: 1|");
}

/* The lock has a new holder, and the limits apply to the old one's message again. */
static void expect_handed_over(const char *why) {
    expect(world_ask(API "DIRECT.GET.KV_b.$KV.b.lock", ""), why);
    expect(touch("lock", "\"seq\":1"), "\"err_code\":10071");
    expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1h\r\n"), "you"), "{\"stream\"");
    expect(world_ask(API "STREAM.MSG.GET.KV_b", "{\"seq\":1}"), "\"err_code\":10037");
}

static void a_bound_lease_lasts_while_its_holder_listens(void) {
    Sub *holder = world_subscribe("holder");
    expect(world_ask_with("$KV.b.lock", BOUND, "me"), "\"seq\":1}");
    press();
    expect_held();
    expect_key("other.0", now.setting->removal == SPARES);
    if (!has("memory")) {
        restart();
        holder = world_subscribe("holder");
        pass_seconds(60);
        expect_held();
    }
    for (unsigned i = 0; now.setting->removal == EVICTS && i < 20; i++) /* it is full again */
        world_succeed(text("$KV.b.other.%u", i), text("%0100u", i));
    sub_remove(holder);
    world_step(300);
    expect_handed_over("HW-Lease-Ended: gone holder");
}

static void a_lease_lasts_while_it_is_refreshed(void) {
    expect(world_ask_with("$KV.b.lock", H("HW-Lease: 20s\r\n"), "me"), "\"seq\":1}");
    press();
    for (unsigned i = 0; i < 3; i++) {
        expect(touch("lock", "\"seq\":1"), "\"success\":true");
        pass_seconds(15);
        expect_held();
    }
    pass_seconds(5);
    expect_handed_over("HW-Lease-Ended: expired");
}

static void a_touch_outlasts_only_max_age_and_only_with_never(void) {
    const Removal removal = now.setting->removal;
    world_succeed("$KV.b.never", "v");
    expect(touch("never", "\"ttl\":\"never\""), "\"success\":true");
    world_succeed("$KV.b.hour", "v");
    expect(touch("hour", "\"ttl\":\"1h\""), "\"success\":true");
    press();
    expect_key("never", removal == AGES || removal == SPARES);
    expect_key("hour", removal == SPARES);
    expect(touch("hour", "\"ttl\":\"1h\""), removal == SPARES ? "\"success\"" : "10037");
}

static const char *transact(const char *checked_key, unsigned seq) {
    return world_ask(
        API "HW.TXN",
        text("{\"ops\":[{\"bucket\":\"b\",\"key\":\"%s\",\"op\":\"check\",\"expected_seq\":%u},"
             "{\"bucket\":\"b\",\"key\":\"x\",\"text\":\"v\"},"
             "{\"bucket\":\"b\",\"key\":\"y\",\"text\":\"v\"}]}",
             checked_key, seq));
}

static void a_transaction_sees_a_lease_and_misses_what_is_removed(void) {
    (void)world_subscribe("holder");
    expect(world_ask_with("$KV.b.lock", BOUND, "me"), "\"seq\":1}");
    expect(transact("lock", 1), "\"seq\":3}]");
    press();
    expect(transact("y", 3), now.setting->removal == SPARES ? "results" : "\"err_code\":19201");
    expect(transact("lock", 1), "results");
    expect_key("y", true);
    expect_held();
}

/* As in nats-server, a schedule is a message like any other, and does not fire once it is gone. */
static void a_schedule_fires_unless_it_is_removed(void) {
    (void)world_subscribe("holder");
    expect(world_ask_with("$KV.b.lock", BOUND, "me"), "\"seq\":1}");
    expect(world_ask_with("$KV.b.plan",
                          H("Nats-Schedule: @every 20s\r\nNats-Schedule-Target: $KV.b.job\r\n"),
                          "v"),
           "\"seq\":2}");
    press();
    pass_seconds(5);
    expect_key("job", now.setting->removal == SPARES);
    expect_held();
}

static void each_feature_works_beside_each_setting_that_removes_messages(void **state) {
    (void)state;
    static const struct {
        void (*run)(void);
        const char *allows;
    } features[] = {
        {a_bound_lease_lasts_while_its_holder_listens, ""},
        {a_bound_lease_lasts_while_its_holder_listens, TTLS},
        {a_lease_lasts_while_it_is_refreshed, ""},
        {a_touch_outlasts_only_max_age_and_only_with_never, TTLS},
        {a_transaction_sees_a_lease_and_misses_what_is_removed, ""},
        {a_schedule_fires_unless_it_is_removed, "\"allow_msg_schedules\":true,"},
    };
    for (size_t f = 0; f < sizeof features / sizeof features[0]; f++)
        for (size_t i = 0; i < 2 * sizeof settings / sizeof settings[0]; i++) {
            now = (Case){&settings[i / 2], features[f].allows, i % 2};
            if (now.is_updated && (has("memory") || has("workqueue"))) /* no update can do that */
                continue;
            world_new();
            world_open();
            create();
            features[f].run();
            world_done();
        }
}

/* ---- single cases ---- */

static void begin(const char *config) {
    static Setting setting;
    setting = (Setting){config, SPARES};
    now = (Case){&setting, "", false};
    create();
}

static void a_stream_that_is_full_of_leases_stores_its_newest_message(void **state) {
    (void)state;
    begin("\"max_msgs\":2");
    for (unsigned i = 0; i < 3; i++)
        (void)world_ask_with(text("$KV.b.lock%u", i), H("HW-Lease: 1m\r\n"), "me");
    world_succeed("$KV.b.older", "v");
    world_succeed("$KV.b.newer", "v");
    expect_key("older", false);
    expect_key("newer", true);
    expect(world_ask(API "STREAM.INFO.KV_b", ""), "\"messages\":4,");
    pass_seconds(60);
    expect(world_ask(API "STREAM.INFO.KV_b", ""), "\"messages\":2,");
}

static void no_limit_refuses_the_end_of_a_lease(void **state) {
    (void)state;
    static const char *const full[] = {
        "\"discard\":\"new\",\"max_msgs\":1",
        "\"discard\":\"new\",\"max_bytes\":10",
        "\"discard\":\"new\",\"max_msgs_per_subject\":1,\"discard_new_per_subject\":true",
    };
    for (size_t i = 0; i < sizeof full / sizeof full[0]; i++) {
        begin("\"max_msgs\":-1");
        expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1m\r\n"), "me"), "\"seq\":1}");
        configure("UPDATE", full[i]);
        expect_key("lock", true);
        pass_seconds(60);
        expect(world_ask(API "DIRECT.GET.KV_b.$KV.b.lock", ""), "HW-Lease-Ended: expired");
        world_succeed(API "STREAM.DELETE.KV_b", "");
    }
}

static void a_lease_is_held_and_ends_in_an_interest_stream_without_consumers(void **state) {
    (void)state;
    begin("\"retention\":\"interest\"");
    expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1m\r\n"), "me"), "\"seq\":1}");
    restart();
    expect_held();
    pass_seconds(60);
    expect(touch("lock", "\"seq\":1"), "\"err_code\":10071");
    expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1m\r\n"), "you"), "\"seq\":3}");
}

static void a_touch_tells_the_holder_of_an_end_without_a_marker(void **state) {
    (void)state;
    static const struct {
        const char *subject, *headers, *body;
    } removals[] = {
        {API "STREAM.PURGE.KV_b", "", ""},
        {API "STREAM.PURGE.KV_b", "", "{\"filter\":\"$KV.b.lock\"}"},
        {API "STREAM.MSG.DELETE.KV_b", "", "{\"seq\":1,\"no_erase\":true}"},
        {"$KV.b.other", H("Nats-Rollup: all\r\n"), "v"},
    };
    for (size_t i = 0; i < sizeof removals / sizeof removals[0]; i++) {
        begin("\"allow_rollup_hdrs\":true");
        expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1m\r\n"), "me"), "\"seq\":1}");
        assert_null(strstr(touch("lock", "\"seq\":1"), "error"));
        (void)world_ask_with(removals[i].subject, removals[i].headers, removals[i].body);
        expect(touch("lock", "\"seq\":1"), "\"err_code\":10071");
        expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1m\r\n"), "you"), "\"seq\":");
        expect_key("lock", true);
        expect(touch("lock", "\"seq\":1"), "\"err_code\":10071");
        world_succeed(API "STREAM.DELETE.KV_b", "");
    }
}

static void restart_at_level(uint8_t level) {
    world_close();
    world.options.max_cluster_level = level;
    world_open();
}

static void a_lease_of_an_earlier_level_is_kept_once_the_level_allows(void **state) {
    (void)state;
    restart_at_level(LIMITS_LEVEL - 1);
    begin(AGE);
    expect(world_ask_with("$KV.b.early", H("HW-Lease: 1h\r\n"), "me"), "\"seq\":1}");
    pass_seconds(15);
    expect_key("early", false); /* as on the replicas of that release */
    expect(world_ask_with("$KV.b.late", H("HW-Lease: 1h\r\n"), "me"), "\"seq\":2}");
    restart_at_level(0);
    pass_seconds(15);
    restart();
    expect_key("early", false);
    expect_key("late", true);
}

static void a_mirror_keeps_the_leases_of_its_origin(void **state) {
    (void)state;
    begin(AGE);
    world_succeed(API "STREAM.CREATE.M", "{\"name\":\"M\",\"mirror\":{\"name\":\"KV_b\"}," AGE "}");
    expect(world_ask_with("$KV.b.lock", H("HW-Lease: 1m\r\n"), "me"), "\"seq\":1}");
    world_succeed("$KV.b.other", "v");
    while (!strstr(world_ask(API "STREAM.INFO.M", ""), "\"messages\":2,"))
        world_step(1);
    pass_seconds(15);
    expect(world_ask(API "STREAM.MSG.GET.M", "{\"seq\":1}"), "\"message\"");
    expect(world_ask(API "STREAM.MSG.GET.M", "{\"seq\":2}"), "\"err_code\":10037");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_feature_works_beside_each_setting_that_removes_messages),
        TEST(a_stream_that_is_full_of_leases_stores_its_newest_message),
        TEST(no_limit_refuses_the_end_of_a_lease),
        TEST(a_lease_is_held_and_ends_in_an_interest_stream_without_consumers),
        TEST(a_touch_tells_the_holder_of_an_end_without_a_marker),
        TEST(a_lease_of_an_earlier_level_is_kept_once_the_level_allows),
        TEST(a_mirror_keeps_the_leases_of_its_origin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
