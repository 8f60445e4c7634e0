#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "bus/import.h"
#include "io/clock.h"
#include "rig/world.h"
#include "sim/disk_sim.h"
#include "stream/source/source_origin.h"
#include "stream/source/source_positions.h"

/* Mirrors and sources, end to end over the bus, the log and restarts. */

#define API "$JS.API."

static void make(const char *name, const char *more) {
    char subject[64], config[512];
    (void)snprintf(subject, sizeof subject, API "STREAM.CREATE.%s", name);
    (void)snprintf(config, sizeof config, "{\"name\":\"%s\"%s}", name, more);
    assert_non_null(strstr(world_ask(subject, config), "\"did_create\":true"));
}

static void put(const char *subject, const char *headers, const char *value) {
    assert_non_null(strstr(world_ask_with(subject, headers, value), "\"seq\":"));
}

/* Steps until the stream's info says so. */
static void await(const char *name, const char *part) {
    char subject[64];
    const char *got = "";
    (void)snprintf(subject, sizeof subject, API "STREAM.INFO.%s", name);
    for (uint64_t until_ns = clock_mono_ns() + UINT64_C(600) * NS_PER_S;
         clock_mono_ns() < until_ns;) {
        got = world_ask(subject, "");
        if (strstr(got, part))
            return;
        world_step(4);
    }
    assert_string_equal(got, part);
}

static const char *get(const char *name, unsigned seq) {
    char subject[64], body[32];
    (void)snprintf(subject, sizeof subject, API "DIRECT.GET.%s", name);
    (void)snprintf(body, sizeof body, "{\"seq\":%u}", seq);
    return world_ask(subject, body);
}

#define ORIGIN ",\"subjects\":[\"o.>\"],\"allow_direct\":true"
#define DIRECT ",\"allow_direct\":true"

static void three_messages(void) {
    make("O", ORIGIN);
    put("o.a", "NATS/1.0\r\nNats-Expected-Stream: O\r\nKept: 1\r\n\r\n", "one");
    put("o.b", "", "two");
    put("o.a", "", "three");
}

static void a_restarted_mirror_knows_how_far_the_sources_of_its_origin_had_come(void **state) {
    three_messages();
    make("A", ",\"sources\":[{\"name\":\"O\"}]");
    make("M", ",\"mirror\":{\"name\":\"A\"}");
    await("M", "\"last_seq\":3");
    world_succeed(API "STREAM.PURGE.M", "");
    world_close();
    world_open();
    world_succeed(API "STREAM.UPDATE.M",
                  "{\"name\":\"M\",\"sources\":[{\"name\":\"O\"}]" DIRECT "}");
    put("o.c", "", "four");
    await("M", "\"seq\":4");
    assert_non_null(strstr(get("M", 4), "|four"));
}

static unsigned answers_of_mirror(const char *subject, const char *value) {
    unsigned count = 0;
    for (int i = 0; i < 10; i++) {
        const char *got = world_ask(subject, "");
        assert_non_null(strstr(got, value));
        count += strstr(got, "Nats-Stream: M|") != NULL;
    }
    return count;
}

static void a_direct_mirror_shares_the_gets_of_messages_that_it_has(void **state) {
    three_messages();
    make("M", ",\"mirror\":{\"name\":\"O\"},\"mirror_direct\":true");
    await("M", "\"last_seq\":3");
    assert_int_equal(answers_of_mirror(API "DIRECT.GET.O.o.a", "|three"), 5);
    (void)world_ask(API "STREAM.MSG.DELETE.M", "{\"seq\":3}");
    assert_int_equal(answers_of_mirror(API "DIRECT.GET.O.o.a", "|three"), 0);
    (void)world_ask(API "STREAM.PURGE.O", "{\"filter\":\"o.b\"}");
    assert_int_equal(answers_of_mirror(API "DIRECT.GET.O.o.b", "404"), 0);
    (void)world_ask(API "STREAM.DELETE.M", "");
    assert_int_equal(answers_of_mirror(API "DIRECT.GET.O.o.a", "|three"), 0);
}

static void mirror_with_messages_on_disk(void) {
    three_messages();
    make("M", ",\"mirror\":{\"name\":\"O\"},\"mirror_direct\":true");
    await("M", "\"last_seq\":3");
    world_close();
    world_open();
    put("o.c", "", "four");
    await("M", "\"last_seq\":4");
}

static void a_direct_mirror_shares_the_gets_of_messages_on_disk(void **state) {
    mirror_with_messages_on_disk();
    assert_int_equal(answers_of_mirror(API "DIRECT.GET.O.o.a", "|three"), 5);
}

static void the_origin_answers_for_a_mirror_that_is_deleted_while_it_reads(void **state) {
    mirror_with_messages_on_disk();
    world.holds_jobs = true;
    for (int i = 0; i < 2; i++) /* one of them is the mirror's */
        assert_string_equal(world_ask(API "DIRECT.GET.O.o.a", ""), "silence");
    world_succeed(API "STREAM.DELETE.M", "");
    world.holds_jobs = false;
    for (int i = 0; i < 2; i++) {
        const char *got = world_next();
        assert_non_null(strstr(got, "Nats-Stream: O|"));
        assert_non_null(strstr(got, "|three"));
    }
}

static void a_mirror_answers_no_get_of_a_deleted_origin(void **state) {
    three_messages();
    make("M", DIRECT ",\"mirror\":{\"name\":\"O\"},\"mirror_direct\":true");
    await("M", "\"last_seq\":3");
    (void)world_ask(API "STREAM.DELETE.O", "");
    for (unsigned i = 0; i < 2500; i++) /* also while the mirror asks for a new consumer */
        assert_non_null(strstr(world_ask(API "DIRECT.GET.O.o.a", ""), "NATS/1.0 503"));
    assert_non_null(strstr(world_ask(API "DIRECT.GET.M.o.a", ""), "|three"));
}

static void a_mirror_has_sequence_time_and_bytes_of_its_origin(void **state) {
    (void)state;
    three_messages();
    make("M", DIRECT ",\"mirror\":{\"name\":\"O\"}");
    await("M", "\"messages\":3");
    assert_string_equal(get("M", 1), "NATS/1.0|Kept: 1|Nats-Stream: M|Nats-Subject: o.a|"
                                     "Nats-Sequence: 1|Nats-Time-Stamp: T||one");
    assert_string_equal(get("M", 3), "NATS/1.0|Nats-Stream: M|Nats-Subject: o.a|Nats-Sequence: 3|"
                                     "Nats-Time-Stamp: T||three");
    put("o.c", "", "later");
    await("M", "\"last_seq\":4");
}

/* Who writes to the origin and reads at the mirror has only the origin's acknowledgement. */
static void a_mirror_shows_what_has_come_to_it(void **state) {
    (void)state;
    make("O", ORIGIN);
    put("o.a", "", "0");
    make("M", DIRECT ",\"mirror\":{\"name\":\"O\"}");
    await("M", "\"messages\":1");
    static const int together[] = {1, 8}; /* several of a turn are answered together */
    for (unsigned i = 1; i <= 50; i++) {
        char value[8], want[16];
        (void)snprintf(value, sizeof value, "%u", i);
        (void)snprintf(want, sizeof want, "||%u", i);
        put("o.a", "", value);
        for (int k = 0; k < together[i % 2]; k++)
            world_tell(API "DIRECT.GET.M.o.a", "_INBOX.get", "");
        for (int k = 0; k < together[i % 2]; k++) {
            const char *got = world_next();
            assert_non_null(strstr(got, "Nats-Stream: M|"));
            assert_string_equal(strstr(got, "||"), want);
        }
    }
}

static void sources_say_where_a_message_is_from(void **state) {
    (void)state;
    three_messages();
    make("S", DIRECT ",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"o.a\","
                     "\"dest\":\"n.a\"}]},{\"name\":\"O\",\"filter_subject\":\"o.b\"}]");
    await("S", "\"messages\":3");
    unsigned transformed = 0;
    for (unsigned seq = 1; seq <= 3; seq++) {
        const char *got = get("S", seq);
        transformed += strstr(got, "Nats-Stream-Source: O 1 o.a n.a o.a ") != NULL;
        transformed += strstr(got, "Nats-Stream-Source: O 3 o.a n.a o.a ") != NULL;
        transformed += strstr(got, "Nats-Stream-Source: O 2 o.b > o.b ") != NULL;
    }
    assert_int_equal(transformed, 3);
}

static void a_restart_copies_nothing_twice_and_leaves_nothing_out(void **state) {
    (void)state;
    three_messages();
    make("M", DIRECT ",\"mirror\":{\"name\":\"O\"}");
    make("S", DIRECT ",\"sources\":[{\"name\":\"O\"}]");
    await("M", "\"messages\":3");
    await("S", "\"messages\":3");
    world_close();
    world_open();
    put("o.d", "", "four");
    await("M", "\"messages\":4");
    await("S", "\"messages\":4");
    assert_string_equal(get("M", 4), "NATS/1.0|Nats-Stream: M|Nats-Subject: o.d|Nats-Sequence: 4|"
                                     "Nats-Time-Stamp: T||four");
    assert_non_null(strstr(get("S", 4), "Nats-Stream-Source: O 4 > > o.d "));
    assert_non_null(strstr(get("S", 3), "||three"));
}

static void a_promoted_mirror_goes_on_by_itself(void **state) {
    (void)state;
    three_messages();
    make("M", ",\"mirror\":{\"name\":\"O\"}");
    await("M", "\"messages\":3");
    world_ask(API "STREAM.UPDATE.M", "{\"name\":\"M\",\"subjects\":[\"m.>\"]}");
    assert_string_equal(world_ask("m.x", "mine"), "{\"stream\":\"M\",\"seq\":4}");
    put("o.a", "", "not copied");
    world_step(50);
    await("M", "\"messages\":4");
}

static void a_work_queue_is_emptied_by_its_mirror(void **state) {
    (void)state;
    make("W", ",\"subjects\":[\"w.>\"],\"retention\":\"workqueue\"");
    put("w.a", "", "1");
    put("w.a", "", "2");
    make("M", ",\"mirror\":{\"name\":\"W\"}");
    await("M", "\"messages\":2");
    assert_non_null(strstr(world_ask(API "CONSUMER.NAMES.W", ""), "JS_MIRROR_"));
}

static void a_full_stream_takes_up_where_it_stopped(void **state) {
    (void)state;
    three_messages();
    make("F", DIRECT ",\"discard\":\"new\",\"max_msgs\":2,\"sources\":[{\"name\":\"O\"}]");
    await("F", "\"messages\":2");
    world_step(50);
    await("F", "\"last_seq\":2");
    world_ask(API "STREAM.PURGE.F", "{\"keep\":1}");
    world_close(); /* a new start does not wait for the next try */
    world_open();
    await("F", "\"last_seq\":3");
    assert_non_null(strstr(get("F", 3), "Nats-Stream-Source: O 3 > > o.a "));
}

static void check_wait_for_account(const char *origin) {
    char config[128];
    three_messages();
    world.limits[0].max_memory = 10;
    (void)snprintf(config, sizeof config, ",\"storage\":\"memory\",%s", origin);
    make("M", config);
    await("M", "\"lag\":2,");
    assert_non_null(strstr(world_ask(API "STREAM.INFO.M", ""), "\"messages\":0,"));
    world.limits[0].max_memory = -1;
    await("M", "\"messages\":3,");
}

static void a_mirror_waits_while_its_account_is_full(void **state) {
    check_wait_for_account("\"mirror\":{\"name\":\"O\"}");
}

static void a_source_waits_while_its_account_is_full(void **state) {
    check_wait_for_account("\"sources\":[{\"name\":\"O\"}]");
}

/* The origin has five times what the account may hold. A wait for room would take 2 s. */
static void check_catch_up_near_limit(const char *limit) {
    char config[128];
    make("O", ORIGIN);
    for (unsigned i = 0; i < 200; i++)
        put("o.a", "", "123456");
    world.limits[0].max_memory = 1000;
    (void)snprintf(config, sizeof config, ",\"storage\":\"memory\",\"mirror\":{\"name\":\"O\"},%s",
                   limit);
    make("M", config);
    world_step(1000);
    assert_non_null(strstr(world_ask(API "STREAM.INFO.M", ""), "\"last_seq\":200,"));
}

static void a_mirror_may_have_all_the_room_of_its_account_as_max_bytes(void **state) {
    check_catch_up_near_limit("\"max_bytes\":1000");
}

static void copies_in_flight_do_not_make_a_mirror_wait_for_room(void **state) {
    check_catch_up_near_limit("\"max_msgs_per_subject\":1");
}

static void a_counter_waits_at_a_message_that_is_no_total(void **state) {
    (void)state;
    make("O", ORIGIN);
    put("o.a", "", "no total");
    put("o.a", "", ""); /* it passes over one without a payload, as over a marker */
    make("C", DIRECT ",\"allow_msg_counter\":true,\"sources\":[{\"name\":\"O\"}]");
    await("C", "\"lag\":1,\"active\"");
    world_step(50);
    await("C", "\"lag\":1,\"active\"");
    world_ask(API "STREAM.MSG.DELETE.O", "{\"seq\":1}");
    await("C", "\"lag\":0,\"seq\":2,");
}

static void another_incarnation_of_the_origin_is_refused(void **state) {
    (void)state;
    three_messages();
    const char *got = world_ask_with(
        API "CONSUMER.CREATE.O", "NATS/1.0\r\nNats-Stream-Identity: WRONGxxx\r\n\r\n",
        "{\"stream_name\":\"O\",\"config\":{\"name\":\"JS_SRC_x\",\"deliver_subject\":\"$JS.S.x\","
        "\"direct\":true,\"sourcing\":true,\"ack_policy\":\"none\"}}");
    assert_non_null(strstr(got, "\"err_code\":10225"));
}

/* Nothing else tells a source in another account, or behind a leafnode. */
static void an_origin_that_is_deleted_shows_its_sources_a_gap(void **state) {
    make("O", ORIGIN);
    world_subscribe("$JS.S.x");
    world_ask(API "CONSUMER.CREATE.O",
              "{\"stream_name\":\"O\",\"config\":{\"name\":\"JS_SRC_x\",\"deliver_subject\":"
              "\"$JS.S.x\",\"direct\":true,\"sourcing\":true,\"idle_heartbeat\":1000000000}}");
    world_tell(API "STREAM.DELETE.O", "_INBOX.deleted", "");
    assert_non_null(strstr(world_next(), "100 Idle Heartbeat|Nats-Last-Consumer: 1|"));
}

/* Whoever answers for the origin says a name, and whom to ask: both become subjects. */
static void what_an_origin_says_is_no_other_subject(void **state) {
    (void)state;
    const char *reply = NULL;
    world_subscribe("ext.>");
    make("M",
         ",\"mirror\":{\"name\":\"O\",\"external\":{\"api\":\"ext.API\",\"deliver\":\"ext.d\"}}");
    for (size_t i = 0; i < world.got_count; i++)
        if (strstr(world.got[i].subject, "CONSUMER.CREATE"))
            reply = world.got[i].reply;
    assert_non_null(reply);
    world_tell(reply, "",
               "{\"name\":\"n 1 2\\r\\nMSG x\",\"config\":{\"ack_policy\":\"none\"},\"delivered\":"
               "{\"consumer_seq\":0}}");
    world_step(4);
    size_t before = world.got_count;
    world_ask(API "STREAM.DELETE.M", "");
    world_step(4);
    for (size_t i = before; i < world.got_count; i++)
        assert_null(strchr(world.got[i].subject, ' '));
}

/* The name of a stream elsewhere is not checked as that of one here. */
static void what_a_config_calls_an_origin_is_no_other_subject(void **state) {
    (void)state;
    world_subscribe("ext.>");
    make("M", ",\"mirror\":{\"name\":\"O 1\\r\\nMSG x\",\"external\":{\"api\":\"ext.API\"}}");
    world_step(50);
    for (size_t i = 0; i < world.got_count; i++)
        assert_null(strchr(world.got[i].subject, ' '));
    await("M", "\"err_code\":10142");
}

static void a_stream_keeps_the_positions_of_very_many_sources(void **state) {
    enum { COUNT = SOURCE_POSITIONS_MAX + 1 };
    Buf config = {0};
    make("O", ORIGIN);
    buf_append_lit(&config, "{\"name\":\"S\"" DIRECT ",\"sources\":[");
    for (unsigned i = 0; i < COUNT; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "o.%u", i);
        put(subject, "", "first");
        buf_printf(&config, "%s{\"name\":\"O\",\"filter_subject\":\"%s\"}", i ? "," : "", subject);
    }
    buf_append_lit(&config, "]}");
    assert_non_null(strstr(world_ask(API "STREAM.CREATE.S", buf_text(&config)), "did_create"));
    world_step(200);
    assert_non_null(strstr(get("S", COUNT), "||first"));
    world_close();
    world_open();
    world_step(200);
    put("o.0", "", "second");
    world_step(20);
    assert_non_null(strstr(get("S", COUNT + 1), "||second"));
    buf_done(&config);
}

static void a_source_keeps_its_position_while_others_come_and_go(void **state) {
    enum { COUNT = SOURCE_POSITIONS_MAX + 4 };
    make("O", ORIGIN);
    put("o.stays", "", "first");
    make("S", DIRECT ",\"sources\":[{\"name\":\"O\",\"filter_subject\":\"o.stays\"}]");
    await("S", "\"messages\":1,");
    for (unsigned i = 0; i < COUNT; i++) {
        char subject[32], text[256];
        (void)snprintf(subject, sizeof subject, "o.%u", i);
        put(subject, "", "passing");
        (void)snprintf(text, sizeof text,
                       "{\"name\":\"S\"" DIRECT ",\"sources\":[{\"name\":\"O\",\"filter_subject\":"
                       "\"o.stays\"},{\"name\":\"O\",\"filter_subject\":\"%s\"}]}",
                       subject);
        assert_null(strstr(world_ask(API "STREAM.UPDATE.S", text), "error"));
        (void)snprintf(text, sizeof text, "\"messages\":%u,", i + 2);
        await("S", text);
    }
    put("o.stays", "", "second");
    world_step(20);
    assert_non_null(strstr(get("S", COUNT + 2), "||second"));
}

/* Damages the last record of the log that has this text. */
static void rot(const char *text) {
    const char *path, *found_path = NULL;
    uint64_t found_at = 0, len;
    for (size_t n = 0; (path = disk_sim_name(n)); n++) {
        const char *bytes = disk_sim_bytes(path, &len);
        for (uint64_t at = 0; at + strlen(text) <= len; at++)
            if (bytes[at] == text[0] && memcmp(bytes + at, text, strlen(text)) == 0) {
                found_path = path;
                found_at = at;
            }
    }
    assert_non_null(found_path);
    assert_true(disk_sim_flip(found_path, found_at, 8));
}

/* The work queue has let the messages go, so the copy is all there is. */
static void check_copies_behind_a_rotten_one(const char *config) {
    static const char *const payloads[] = {"first", "rotten", "third", "fourth"};
    make("W", ",\"subjects\":[\"w.>\"],\"retention\":\"workqueue\"");
    make("C", config);
    for (unsigned i = 0; i < 4; i++) {
        put("w.a", "", payloads[i]);
        await("W", "\"messages\":0");
    }
    world_close();
    rot("rotten");
    world_open();
    assert_non_null(strstr(get("C", 3), "||third"));
    assert_non_null(strstr(get("C", 4), "||fourth"));
    assert_non_null(strstr(get("C", 2), "NATS/1.0 500"));
    put("w.a", "", "fifth");
    await("C", "\"last_seq\":5");
    assert_non_null(strstr(get("C", 5), "||fifth"));
}

static void a_rotten_entry_costs_a_mirror_only_its_own_message(void **state) {
    check_copies_behind_a_rotten_one(DIRECT ",\"mirror\":{\"name\":\"W\"}");
}

static void a_rotten_entry_costs_a_source_only_its_own_message(void **state) {
    check_copies_behind_a_rotten_one(DIRECT ",\"sources\":[{\"name\":\"W\"}]");
}

static void positions_come_back_as_they_were_saved(void **state) {
    (void)state;
    SourcePositions positions = {0}, loaded = {0};
    Buf saved = {0};
    for (uint64_t i = 0; i < SOURCE_POSITIONS_MAX + 3; i++) {
        SourceEntry entry = {
            .key = ~i, .seq = i * i, .identity = {'a', 'b', 'c', 'd', 'e', 'f', 'g', 'h'}};
        source_positions_set(&positions, &entry);
    }
    assert_null(source_positions_find(&positions, ~(uint64_t)2));
    source_positions_save(&positions, &saved);
    assert_int_equal(source_positions_load(&loaded, buf_slice(&saved)), OK);
    assert_int_equal(loaded.len, SOURCE_POSITIONS_MAX);
    source_positions_add(&positions, 1);
    buf_clear(&saved);
    source_positions_save(&positions, &saved);
    assert_int_equal(source_positions_load(&loaded, buf_slice(&saved)), OK);
    assert_int_equal(loaded.len, SOURCE_POSITIONS_MAX + 1);
    assert_int_equal(source_positions_find(&loaded, ~(uint64_t)9)->seq, 81);
    assert_memory_equal(source_positions_find(&loaded, ~(uint64_t)9)->identity, "abcdefgh", 8);
    for (size_t cut = 0; cut < 40; cut++)
        assert_int_equal(source_positions_load(&loaded, slice_first(buf_slice(&saved), cut)),
                         ERR_CORRUPT);
    source_positions_done(&positions);
    source_positions_done(&loaded);
    buf_done(&saved);
}

/* ---- an origin behind a link: the test's subscription stands for it, in that account ---- */

enum { DIRECTLY = 0, BY_IMPORT = 2 };

static Sub *link_up(size_t account) {
    return sub_add(bus_account(world.all[0]->bus, account), &world.port, LIT("$JS.hub.API.>"),
                   (Slice){0}, (Slice){0}, false);
}

/* The reply subject of a request for a consumer that comes in time, or NULL. */
static const char *next_create(unsigned within_ms) {
    for (unsigned ms = 0; ms < within_ms; ms++) {
        world_step(1);
        while (world.got_seen < world.got_count)
            if (strstr(world.got[world.got_seen++].subject, ".CONSUMER.CREATE."))
                return world.got[world.got_seen - 1].reply;
    }
    return NULL;
}

static void answer_create(size_t account, const char *json) {
    const char *reply = next_create(1000);
    assert_non_null(reply);
    const Message answer = {.subject = slice_of_text(reply), .payload = slice_of_text(json)};
    assert_true(
        bus_publish(bus_account(world.all[0]->bus, account), answer.subject, &answer, NULL));
    world_step(4);
}

/* Its server restarts between two looks of the mirror or source, in each of their states. */
static void check_return_of_link(size_t account, const char *config) {
    static const char *const created = "{\"name\":\"C\"}",
                             *const refused = "{\"error\":{\"code\":503,\"err_code\":10008}}";
    const char *const answers[] = {created, refused, NULL, created};
    const ImportSpec import = {.exporter = account,
                               .remote = LIT("$JS.hub.API.>"),
                               .local = LIT("hub.>"),
                               .export = LIT("$JS.hub.API.>"),
                               .is_service = true};
    for (unsigned i = 0; account == BY_IMPORT && i < WORLD_WORKERS; i++)
        account_set_imports(bus_account(world.all[i]->bus, 0), &import, 1);
    make("M", config);
    world_step(100);
    Sub *link = link_up(account);
    for (unsigned i = 0; i < sizeof answers / sizeof answers[0]; i++) {
        if (answers[i])
            answer_create(account, answers[i]);
        else
            assert_non_null(next_create(1000));
        assert_null(next_create(1200));
        sub_remove(link);
        world_step(i == 3 ? 3000 : i);
        link = link_up(account);
    }
    assert_non_null(next_create(1000));
}

static void a_mirror_asks_again_when_its_link_is_back_at_once(void **state) {
    check_return_of_link(DIRECTLY,
                         ",\"mirror\":{\"name\":\"O\",\"external\":{\"api\":\"$JS.hub.API\"}}");
}

#define FAR_DIRECT_MIRROR                                                                          \
    ",\"mirror_direct\":true,\"mirror\":{\"name\":\"O\",\"external\":{\"api\":\"$JS.hub.API\"}}"

static void a_mirror_answers_no_linearizable_get_in_place_of_its_origin(void **state) {
    make("M", FAR_DIRECT_MIRROR);
    assert_non_null(strstr(world_ask(API "DIRECT.GET.O.o.a", ""), "NATS/1.0 404"));
    const char *got =
        world_ask_with(API "DIRECT.GET.O.o.a", "NATS/1.0\r\nHW-Linearizable: 1\r\n\r\n", "");
    assert_non_null(strstr(got, "NATS/1.0 503"));
}

static void a_mirror_answers_no_get_while_the_hub_lacks_its_origin(void **state) {
    make("M", FAR_DIRECT_MIRROR);
    (void)link_up(DIRECTLY);
    answer_create(DIRECTLY, "{\"error\":{\"code\":404,\"err_code\":10059}}");
    assert_non_null(strstr(world_ask(API "DIRECT.GET.O.o.a", ""), "NATS/1.0 503"));
    world_step(1500);
    answer_create(DIRECTLY, "{\"name\":\"C\"}");
    assert_non_null(strstr(world_ask(API "DIRECT.GET.O.o.a", ""), "NATS/1.0 404"));
}

#define TTLS ",\"allow_msg_ttl\":true"

static void put_for_2s(const char *subject) {
    put(subject, "NATS/1.0\r\nNats-TTL: 2s\r\n\r\n", "value");
}

static void touch(const char *stream, const char *key, const char *ttl) {
    char subject[64], body[128];
    (void)snprintf(subject, sizeof subject, API "HW.TOUCH.%s", stream);
    (void)snprintf(body, sizeof body, "{\"subject\":\"%s\",\"ttl\":\"%s\"}", key, ttl);
    world_succeed(subject, body);
}

static bool has(const char *name, unsigned seq) {
    return strstr(get(name, seq), "|value") != NULL;
}

static void mirrors_follow_touches_from_before_and_after_the_copy(void **state) {
    make("O", ORIGIN TTLS);
    put_for_2s("o.before");
    touch("O", "o.before", "6s");
    put_for_2s("o.never");
    touch("O", "o.never", "never");
    world_step(2500);
    make(
        "M", DIRECT TTLS
        ",\"mirror\":{\"name\":\"O\",\"subject_transforms\":[{\"src\":\"o.>\",\"dest\":\"m.>\"}]}");
    make("N", DIRECT TTLS ",\"mirror\":{\"name\":\"M\"}");
    put_for_2s("o.after");
    put("o.shortened", "", "value");
    await("N", "\"last_seq\":4");
    touch("O", "o.after", "1h");
    touch("O", "o.shortened", "1s");
    world_step(2500);
    assert_true(has("N", 1) && has("N", 2) && has("N", 3) && !has("N", 4));
    world_succeed(API "STREAM.DELETE.O", "");
    world_close();
    world_open();
    world_step(2500);
    assert_true(!has("M", 1) && has("M", 2) && has("M", 3));
}

static void a_new_consumer_repeats_the_touches_within_its_filter(void **state) {
    make("O", ORIGIN TTLS);
    make("M", DIRECT TTLS ",\"mirror\":{\"name\":\"O\",\"filter_subject\":\"o.a\"}");
    put_for_2s("o.private");
    put_for_2s("o.a");
    touch("O", "o.private", "1h");
    touch("O", "o.a", "1h");
    world_step(20);
    touch("M", "o.a", "2s"); /* as if it had missed that */
    world_close();
    world_open();
    world_step(2500);
    assert_true(has("M", 2));

    (void)world_subscribe("$JS.M.>");
    world_step(1000);
    assert_non_null(strstr(world_next(), "HW-Touches: 1|"));
}

static void a_mirror_asks_again_when_a_touch_was_lost(void **state) {
    make("M", TTLS FAR_DIRECT_MIRROR);
    (void)link_up(DIRECTLY);
    answer_create(DIRECTLY, "{\"name\":\"C\"}");
    assert_null(next_create(2500));
    const Message heartbeat = {
        .subject = arena_copy(world.arena,
                              sub_subject(world_find_stream("M")->sources->at[0]->deliver_sub)),
        .headers = LIT("NATS/1.0 100 Idle Heartbeat\r\nHW-Touches: 1\r\n\r\n")};
    assert_true(
        bus_publish(bus_account(world.all[0]->bus, 0), heartbeat.subject, &heartbeat, NULL));
    assert_non_null(next_create(100));
}

static void a_source_sees_its_link_come_back_beside_a_subscriber_of_more(void **state) {
    (void)world_subscribe("$JS.hub.>");
    make("M", ",\"sources\":[{\"name\":\"O\",\"external\":{\"api\":\"$JS.hub.API\"}}]");
    while (next_create(1000)) /* only that subscriber hears it */
        continue;
    (void)link_up(DIRECTLY);
    assert_non_null(next_create(1000));
}

static void a_source_sees_its_link_come_back_behind_an_import(void **state) {
    check_return_of_link(BY_IMPORT,
                         ",\"sources\":[{\"name\":\"O\",\"external\":{\"api\":\"hub\"}}]");
}

#define WORLD_TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        WORLD_TEST(a_mirror_has_sequence_time_and_bytes_of_its_origin),
        WORLD_TEST(a_mirror_shows_what_has_come_to_it),
        WORLD_TEST(a_mirror_asks_again_when_its_link_is_back_at_once),
        WORLD_TEST(a_source_sees_its_link_come_back_beside_a_subscriber_of_more),
        WORLD_TEST(a_source_sees_its_link_come_back_behind_an_import),
        WORLD_TEST(sources_say_where_a_message_is_from),
        WORLD_TEST(a_restart_copies_nothing_twice_and_leaves_nothing_out),
        WORLD_TEST(a_promoted_mirror_goes_on_by_itself),
        WORLD_TEST(a_work_queue_is_emptied_by_its_mirror),
        WORLD_TEST(what_an_origin_says_is_no_other_subject),
        WORLD_TEST(what_a_config_calls_an_origin_is_no_other_subject),
        WORLD_TEST(a_full_stream_takes_up_where_it_stopped),
        WORLD_TEST(a_mirror_waits_while_its_account_is_full),
        WORLD_TEST(a_source_waits_while_its_account_is_full),
        WORLD_TEST(a_mirror_may_have_all_the_room_of_its_account_as_max_bytes),
        WORLD_TEST(copies_in_flight_do_not_make_a_mirror_wait_for_room),
        WORLD_TEST(a_counter_waits_at_a_message_that_is_no_total),
        WORLD_TEST(another_incarnation_of_the_origin_is_refused),
        WORLD_TEST(an_origin_that_is_deleted_shows_its_sources_a_gap),
        WORLD_TEST(a_stream_keeps_the_positions_of_very_many_sources),
        WORLD_TEST(a_source_keeps_its_position_while_others_come_and_go),
        WORLD_TEST(a_rotten_entry_costs_a_mirror_only_its_own_message),
        WORLD_TEST(a_rotten_entry_costs_a_source_only_its_own_message),
        cmocka_unit_test(positions_come_back_as_they_were_saved),
        WORLD_TEST(a_restarted_mirror_knows_how_far_the_sources_of_its_origin_had_come),
        WORLD_TEST(a_direct_mirror_shares_the_gets_of_messages_that_it_has),
        WORLD_TEST(a_direct_mirror_shares_the_gets_of_messages_on_disk),
        WORLD_TEST(the_origin_answers_for_a_mirror_that_is_deleted_while_it_reads),
        WORLD_TEST(a_mirror_answers_no_get_of_a_deleted_origin),
        WORLD_TEST(mirrors_follow_touches_from_before_and_after_the_copy),
        WORLD_TEST(a_new_consumer_repeats_the_touches_within_its_filter),
        WORLD_TEST(a_mirror_asks_again_when_a_touch_was_lost),
        WORLD_TEST(a_mirror_answers_no_get_while_the_hub_lacks_its_origin),
        WORLD_TEST(a_mirror_answers_no_linearizable_get_in_place_of_its_origin),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
