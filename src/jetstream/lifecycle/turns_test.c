/* Long work leaves room for other clients: each turn of a worker does a bounded part of it. The
 * tests count messages, bytes and freed blocks, so the speed of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/consumer/consumer.h"
#include "jetstream/index/subject_index_private.h"
#include "jetstream/stream/stream_parts.h"
#include "proto/subject.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "store/index_file/index_file.h"

enum {
    MESSAGES = 30000,
    CONSUMERS = 4000,
    MOST_PER_TURN = 5000, /* of the work that is counted */
    STEPS = 120,          /* any of the jobs is over by then */
};

static uint64_t frees;

WRAP(void, mem_free, void *ptr) {
    frees += ptr != NULL;
    __real_mem_free(ptr);
}

static uint64_t looks;         /* at messages or subjects */
static uint64_t subjects_seen; /* in a scan */

WRAP(MsgSlot *, msg_scan_next_up, MsgScan *scan, uint64_t *out_seq) {
    looks++;
    return __real_msg_scan_next_up(scan, out_seq);
}

WRAP(size_t, stream_last_per_subject, Stream *stream, const Filters *filters, uint64_t upto,
     uint64_t **out_seqs) {
    size_t len = __real_stream_last_per_subject(stream, filters, upto, out_seqs);
    looks += len;
    return len;
}

WRAP(SubjectEntry *, subject_index_entry, const SubjectIndex *index, SubjectId id) {
    subjects_seen++;
    return __real_subject_index_entry(index, id);
}

WRAP(bool, index_file_scan_next, IndexFileScan *scan, uint32_t *out_ordinal, Slice *out_text) {
    subjects_seen++;
    return __real_index_file_scan_next(scan, out_ordinal, out_text);
}

WRAP(uint32_t, subject_index_find_node, const SubjectIndex *index, uint32_t parent, Slice token) {
    subjects_seen++;
    return __real_subject_index_find_node(index, parent, token);
}

WRAP(uint64_t, subject_chain_count, const MsgIndex *msgs, const SubjectIndex *subjects,
     SubjectId id, const SubjectEntry *entry, uint64_t from) {
    subjects_seen++;
    return __real_subject_chain_count(msgs, subjects, id, entry, from);
}

static uint64_t comparisons; /* of a subject with another one, or with the index */

WRAP(bool, subject_matches, Slice pattern, Slice subject) {
    comparisons++;
    return __real_subject_matches(pattern, subject);
}

WRAP(bool, subject_overlaps, Slice a, Slice b) {
    comparisons++;
    return __real_subject_overlaps(a, b);
}

WRAP(bool, subject_is_subset, Slice inner, Slice outer) {
    comparisons++;
    return __real_subject_is_subset(inner, outer);
}

WRAP(SubjectId, subject_index_find, SubjectIndex *index, Slice subject) {
    comparisons++;
    return __real_subject_index_find(index, subject);
}

/* Looking at five takes as long as one of the other things that are counted. */
static uint64_t count_subjects_seen(void) {
    return subjects_seen / 5;
}

static uint64_t count_looks(void) {
    return looks;
}

static uint64_t count_messages(void) {
    return world_find_stream("S")->state.messages;
}

static uint64_t count_frees(void) {
    return frees;
}

/* In messages of fill. */
static uint64_t count_in_log(void) {
    JournalSpace space;
    journal_store_space(world.store, &space);
    return space.live_bytes / (RECORD_HEADER_BYTES + strlen("s.00000x"));
}

/* Returns the count at the end. When an answer comes, *out_answered_at is the count then. */
static uint64_t step_and_watch(uint64_t (*count)(void), uint64_t *out_answered_at) {
    uint64_t before = count();
    for (unsigned i = 0; i < STEPS; i++) {
        size_t got = world.got_count;
        world_step(1);
        uint64_t now = count();
        assert_in_range(now > before ? now - before : before - now, 0, MOST_PER_TURN);
        if (out_answered_at && world.got_count > got)
            *out_answered_at = now;
        before = now;
    }
    return before;
}

static const char *config(const char *more) {
    static char json[256];
    (void)snprintf(json, sizeof json,
                   "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_rollup_hdrs\":true%s}", more);
    return json;
}

static void flood(unsigned subjects) {
    for (unsigned i = 0; i < MESSAGES; i++) {
        char subject[16];
        (void)snprintf(subject, sizeof subject, "s.%05u", i % subjects);
        world_tell(subject, "", "x");
    }
}

static void fill(const char *more, unsigned subjects) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(more));
    flood(subjects);
    world_step(STEPS);
}

static void expect_after_restart(uint64_t messages) {
    world_close();
    world_open();
    assert_int_equal(count_messages(), messages);
}

static void a_flood_is_stored_in_steps(void **state) {
    static const char *const storages[] = {"", ",\"storage\":\"memory\""};
    for (unsigned i = 0; i < 2; i++) {
        world_succeed("$JS.API.STREAM.CREATE.S", config(storages[i]));
        flood(100);
        assert_int_equal(step_and_watch(count_messages, NULL), MESSAGES);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void a_checkpoint_has_what_waited_for_its_turn(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(""));
    flood(100);
    while (count_messages() == 0)
        world_step(1);
    uint64_t number = journal_want_checkpoint(world.all[0]->journal);
    while (!journal_has_checkpoint(world.all[0]->journal, number))
        world_step(1);
    world_step(STEPS);
    expect_after_restart(MESSAGES);
}

static void lower_limits_remove_in_steps_and_answer_after_them(void **state) {
    static const struct {
        const char *limit;
        uint64_t left;
    } cases[] = {
        {",\"max_msgs\":10", 10},
        {",\"max_bytes\":380", 10},
        {",\"max_msgs_per_subject\":2", 200},
        {",\"max_age\":100000000", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint64_t answered_at = MESSAGES;
        fill("", 100);
        world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.x", config(cases[i].limit));
        assert_int_equal(step_and_watch(count_messages, &answered_at), cases[i].left);
        assert_int_equal(answered_at, cases[i].left);
        expect_after_restart(cases[i].left);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void publish_rollup(const char *headers) {
    Message message = {
        .subject = LIT("s.00000"), .reply = LIT("_INBOX.x"), .headers = slice_of_text(headers)};
    world.got_seen = world.got_count;
    (void)bus_publish(bus_account(world.all[0]->bus, 0), message.subject, &message, &world.port);
}

static void a_rollup_removes_in_steps_and_is_acknowledged_after_them(void **state) {
    static const char *const headers[] = {"NATS/1.0\r\nNats-Rollup: all\r\n\r\n",
                                          "NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"};
    for (unsigned i = 0; i < 2; i++) {
        uint64_t answered_at = MESSAGES, left = (i ? MESSAGES / 2 : 0) + 2;
        fill("", 2);
        publish_rollup(headers[i]);
        world_tell("s.00000", "", "behind it");
        assert_int_equal(step_and_watch(count_messages, &answered_at), left);
        assert_in_range(answered_at, left - 1, left);
        assert_string_equal(world_next(), "_INBOX.x {\"stream\":\"S\",\"seq\":30001}");
        assert_string_equal(world_next(), "silence");
        expect_after_restart(left);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void create_consumer(const char *name, const char *more) {
    char subject[64], body[256];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S.%s", name);
    (void)snprintf(
        body, sizeof body,
        "{\"stream_name\":\"S\",\"config\":{\"name\":\"%s\",\"ack_policy\":\"explicit\"%s}}", name,
        more);
    world_tell(subject, "_INBOX.x", body);
}

static void fill_for_two(const char *first) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"retention\":\"interest\""));
    create_consumer("a", first);
    create_consumer("b", ",\"durable_name\":\"b\",\"filter_subject\":\"s.00007\"");
    world_step(STEPS);
    flood(100);
    world_step(STEPS);
    assert_int_equal(count_messages(), MESSAGES);
}

static void what_only_a_deleted_consumer_wanted_goes_in_steps(void **state) {
    static const char *const kinds[] = {",\"durable_name\":\"a\",\"filter_subject\":\"s.*\"",
                                        ",\"mem_storage\":true"};
    for (unsigned i = 0; i < 2; i++) {
        fill_for_two(kinds[i]);
        world_tell("$JS.API.CONSUMER.DELETE.S.a", "_INBOX.x", "");
        assert_int_equal(step_and_watch(count_messages, NULL), MESSAGES / 100);
        if (i == 0)
            expect_after_restart(MESSAGES / 100);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void what_one_ack_covers_goes_in_steps(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"retention\":\"interest\""));
    world_succeed(
        "$JS.API.CONSUMER.CREATE.S.a",
        "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"a\",\"ack_policy\":\"all\","
        "\"max_ack_pending\":-1}}");
    create_consumer("b", ",\"durable_name\":\"b\",\"filter_subject\":\"s.00007\"");
    world_step(STEPS);
    flood(100);
    world_step(STEPS);
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.a", "_INBOX.x", "30000");
    world_step(2 * STEPS);
    world_tell("$JS.ACK.S.a.1.29999.29999.1.1", "", "+ACK");
    assert_int_equal(step_and_watch(count_messages, NULL), MESSAGES / 100 + 1);
    world.got_seen = world.got_count;
    expect_after_restart(MESSAGES / 100 + 1);
}

static void a_stream_may_go_between_the_steps(void **state) {
    for (unsigned way = 0; way < 3; way++) {
        fill_for_two(",\"durable_name\":\"a\"");
        world.got_seen = world.got_count;
        if (way == 0)
            world_tell("$JS.API.CONSUMER.DELETE.S.a", "_INBOX.x", "");
        else if (way == 1)
            world_tell("$JS.API.STREAM.UPDATE.S", "_INBOX.x",
                       config(",\"retention\":\"interest\",\"max_msgs\":1"));
        else
            publish_rollup("NATS/1.0\r\nNats-Rollup: all\r\n\r\n");
        while (count_messages() >= MESSAGES)
            world_step(1);
        world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.x", "");
        world_step(STEPS);
        assert_int_equal(world.got_count - world.got_seen, way < 2 ? 2 : 1);
        assert_int_equal(count_in_log(), 0);
    }
}

/* Until world.holds_jobs is cleared. */
static void begin_index_file(void) {
    world.holds_jobs = true;
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(STEPS);
    assert_non_null(world_find_stream("S")->parts->build);
}

static void all_messages_give_their_space_back_in_steps(void **state) {
    for (unsigned way = 0; way < 6; way++) {
        bool is_deleted = way % 2;
        fill("", MESSAGES);
        if (way >= 2)
            begin_index_file();
        assert_int_equal(count_in_log(), MESSAGES);
        world_tell(is_deleted ? "$JS.API.STREAM.DELETE.S" : "$JS.API.STREAM.PURGE.S", "_INBOX.x",
                   "");
        while (way >= 4 && count_in_log() >= MESSAGES)
            world_step(1);
        world.holds_jobs &= way < 4; /* else the file is finished between the steps */
        assert_int_equal(step_and_watch(count_in_log, NULL), 0);
        world.holds_jobs = false;
        world_step(STEPS);
        if (is_deleted)
            continue;
        expect_after_restart(0);
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void fill_with_few_rare(const char *more) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(more));
    for (unsigned i = 0; i < MESSAGES; i++) {
        char subject[24];
        (void)snprintf(subject, sizeof subject, "s.%u.%s.x", i, i % 1000 ? "common" : "rare");
        world_tell(subject, "", "x");
    }
    world_step(STEPS);
}

/* The subjects lie on the heap, are set aside, move to an index file meanwhile, or lie in one. */
static void a_purge_looks_for_few_subjects_in_steps(void **state) {
    for (unsigned way = 0; way < 4; way++) {
        fill_with_few_rare("");
        if (way >= 1)
            begin_index_file();
        world.holds_jobs &= way < 3;
        world_step(STEPS);
        uint64_t before = subjects_seen;
        world_tell("$JS.API.STREAM.PURGE.S", "_INBOX.x", "{\"filter\":\"s.*.rare.x\",\"keep\":3}");
        while (way == 2 && subjects_seen == before)
            world_step(1);
        world.holds_jobs &= way < 2;
        if (way == 2)
            world_step(STEPS);
        (void)step_and_watch(count_subjects_seen, NULL);
        assert_int_equal(count_messages(), MESSAGES - MESSAGES / 1000 + 3);
        world.holds_jobs = false;
        world_step(STEPS);
        world.got_seen = world.got_count;
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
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

enum { KEYS = 20000 }; /* the last messages of these begin at MESSAGES - KEYS + 1 */

static void create_watcher(const char *name) {
    create_consumer(name, ",\"mem_storage\":true,\"filter_subject\":\"s.>\","
                          "\"deliver_policy\":\"last_per_subject\"");
}

static void expect_watcher(const char *name, uint64_t first, uint64_t pending) {
    ConsumerStats stats;
    Consumer *consumer = consumer_set_find(world_find_stream("S")->serving, slice_of_text(name));
    assert_non_null(consumer);
    consumer_stats(consumer, &stats);
    assert_int_equal(stats.delivered_sseq + 1, first);
    assert_int_equal(stats.pending, pending);
}

static void watchers_of_many_keys_start_in_steps(void **state) {
    fill("", KEYS);
    for (unsigned way = 0; way < 2; way++) {
        create_watcher("a");
        create_watcher("b");
        (void)step_and_watch(count_looks, NULL);
        expect_watcher("a", MESSAGES - KEYS + 1, KEYS);
        expect_watcher("b", MESSAGES - KEYS + 1, KEYS);
        (void)journal_want_checkpoint(world.all[0]->journal);
        world_step(STEPS);
        expect_after_restart(MESSAGES); /* then from the index file */
    }
}

static void a_watcher_of_most_keys_starts_in_steps(void **state) {
    fill("", MESSAGES);
    world_tell("s.00000", "", "newer");
    world_succeed("s.not.watched", "x");
    create_consumer("a", ",\"mem_storage\":true,\"filter_subjects\":[\"s.*\",\"s.no.*\"],"
                         "\"deliver_policy\":\"last_per_subject\"");
    looks = 0;
    while (looks == 0)
        world_step(1);
    assert_in_range(looks, 1, MOST_PER_TURN);
    world_tell("s.meanwhile", "", "x");
    (void)step_and_watch(count_subjects_seen, NULL);
    expect_watcher("a", 2, MESSAGES + 1);
}

static void a_watcher_looks_for_few_keys_in_steps(void **state) {
    fill_with_few_rare(",\"max_msgs_per_subject\":1");
    create_consumer("a", ",\"mem_storage\":true,\"filter_subject\":\"s.*.rare.x\","
                         "\"deliver_policy\":\"last_per_subject\"");
    (void)step_and_watch(count_subjects_seen, NULL);
    expect_watcher("a", 1, MESSAGES / 1000);
    world.got_seen = world.got_count;
    world_succeed("s.0.rare.x", "newer");
    expect_watcher("a", 1, MESSAGES / 1000);
}

static void messages_may_come_and_go_while_a_watcher_starts(void **state) {
    for (unsigned way = 0; way < 3; way++) {
        fill(",\"storage\":\"memory\"", KEYS);
        world.got_seen = world.got_count;
        looks = 0;
        create_watcher("a");
        while (looks <= MESSAGES - KEYS)
            world_step(1);
        if (way == 0) {
            world_tell("$JS.API.STREAM.MSG.DELETE.S", "_INBOX.x", "{\"seq\":10001}");
            world_tell("$JS.API.STREAM.MSG.DELETE.S", "_INBOX.x", "{\"seq\":19999}");
        } else {
            world_tell(way == 1 ? "$JS.API.STREAM.PURGE.S" : "$JS.API.STREAM.DELETE.S", "_INBOX.x",
                       "");
        }
        world_tell("s.09999", "", "newer");
        world_step(STEPS);
        assert_int_equal(world.got_count - world.got_seen, way == 0 ? 3 : 2);
        if (way == 2)
            break;
        expect_watcher("a", way == 0 ? 10002 : MESSAGES + 1, way == 0 ? KEYS - 2 + 1 : 1);
        world.got_seen = world.got_count;
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

/* All but the last message match "s.*.*.x", and a few "s.*.rare.x". */
static void fill_for_searches(bool has_index_file) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"allow_direct\":true"));
    for (unsigned i = 0; i < MESSAGES; i++) {
        char subject[24];
        (void)snprintf(subject, sizeof subject, "s.%u.%s.x", i,
                       i == 1 || i == 2 ? "rare" : "common");
        world_tell(subject, "", "x");
    }
    world_succeed("s.other", "x");
    if (has_index_file)
        (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(STEPS);
}

static void consumers_of_wide_filters_start_and_change_in_steps(void **state) {
    static const struct {
        const char *filter, *policy;
        uint64_t first, pending;
    } cases[] = {
        {"s.*.*.x", "\"all\"", 1, MESSAGES},
        {"s.*.rare.x", "\"all\"", 1, 2},
        {"s.*.*.x", "\"by_start_sequence\",\"opt_start_seq\":11", 11, MESSAGES - 10},
        {"s.*.rare.x", "\"by_start_time\",\"opt_start_time\":\"2001-01-01T00:00:00Z\"", 2, 2},
        {"s.*.rare.x", "\"last\"", 3, 1},
        {"s.*.*.x", "\"last_per_subject\"", 1, MESSAGES},
    };
    for (unsigned way = 0; way < 4; way++) {
        if (way % 2 == 0)
            fill_for_searches(way == 2);
        for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
            char name[8], more[160];
            (void)snprintf(name, sizeof name, "c%u%zu", way,
                           i < 2 ? 0 : i); /* the second is a change */
            (void)snprintf(more, sizeof more,
                           ",\"mem_storage\":%s,\"filter_subject\":\"%s\",\"deliver_policy\":%s",
                           way % 2 ? "true" : "false", cases[i].filter, cases[i].policy);
            create_consumer(name, more);
            (void)step_and_watch(count_subjects_seen, NULL);
            expect_watcher(name, cases[i].first, cases[i].pending);
        }
        world.got_seen = world.got_count;
        if (way % 2 == 0) {
            expect_after_restart(MESSAGES + 1); /* a replay finds the same at once */
            expect_watcher(way ? "c24" : "c04", 3, 1);
        } else {
            world_succeed("$JS.API.STREAM.DELETE.S", "");
        }
    }
}

static void consumers_count_in_steps_when_their_stream_starts(void **state) {
    fill_for_searches(true);
    create_consumer("a", ",\"filter_subject\":\"s.*.*.x\"");
    create_consumer("b", ",\"filter_subject\":\"s.*.*.x\",\"deliver_policy\":\"last_per_subject\"");
    create_consumer("c", ",\"filter_subject\":\"s.*.none.x\"");
    create_consumer("d", ",\"filter_subject\":\"s.*.rare.x\"");
    world_step(STEPS);
    world_close();
    world_open();
    ConsumerSet *set = world_find_stream("S")->serving;
    assert_true(consumer_set_find(set, LIT("c"))->is_counting);
    assert_true(consumer_set_find(set, LIT("d"))->is_counting);
    expect_watcher("d", 1, 2); /* whoever asks gets the true count */
    world.got_seen = world.got_count;
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.c", "_INBOX.c", "{\"no_wait\":true}");
    world_tell("$JS.API.STREAM.MSG.DELETE.S", "", "{\"seq\":9}");
    world_tell("s.new.common.x", "", "x");
    (void)step_and_watch(count_subjects_seen, NULL);
    assert_non_null(strstr(world_next(), "404 No Messages"));
    for (size_t i = 0; i < set->all.len; i++)
        assert_false(set->all.at[i]->is_counting);
    expect_watcher("a", 1, count_messages() - 1);
    expect_watcher("b", 1, count_messages() - 1);
}

static void expect_in_steps(const char *subject, const char *body, size_t answers,
                            const char *in_last) {
    world.got_seen = world.got_count;
    world_tell(subject, "_INBOX.x", body);
    (void)step_and_watch(count_subjects_seen, NULL);
    assert_int_equal(world.got_count - world.got_seen, answers);
    world.got_seen = world.got_count - 1;
    assert_non_null(strstr(world_next(), in_last));
}

static void info_waits_for_the_count_of_its_consumer(void **state) {
    enum { COUNTING = 12 };
    fill_for_searches(true);
    for (unsigned i = 0; i < COUNTING; i++)
        create_consumer((const char[]){(char)('a' + i), '\0'}, ",\"filter_subject\":\"s.*.*.x\"");
    world_step(4 * STEPS);
    for (unsigned way = 0; way < 3; way++) {
        world_close();
        world_open();
        world.got_seen = world.got_count;
        ConsumerSet *set = world_find_stream("S")->serving;
        Consumer *last = set->all.at[COUNTING - 1];
        char info[32];
        (void)snprintf(info, sizeof info, "$JS.API.CONSUMER.INFO.S.%c", consumer_name(last).ptr[0]);
        assert_true(last->is_counting);
        world_tell(way == 1 ? "$JS.API.CONSUMER.LIST.S" : info, "_INBOX.x", "");
        if (way == 2)
            world_tell("$JS.API.STREAM.DELETE.S", "", "");
        for (unsigned i = 0; i < 4 * STEPS && world.got_count == world.got_seen; i++) {
            subjects_seen = 0;
            world_step(1);
            assert_in_range(count_subjects_seen(), 0, MOST_PER_TURN);
        }
        assert_non_null(strstr(world_next(), way == 2 ? "10059" : "\"num_pending\":30000,"));
        if (way == 0) /* it has overtaken the others */
            assert_true(set->all.at[COUNTING - 2]->is_counting);
    }
}

static void gets_and_pulls_search_in_steps(void **state) {
    static const char direct[] = "$JS.API.DIRECT.GET.S";
    for (unsigned way = 0; way < 2; way++) {
        fill_for_searches(way);
        expect_in_steps(direct, "{\"next_by_subj\":\"s.*.*.x\",\"batch\":2}", 3, "Pending: 29998");
        expect_in_steps(direct, "{\"next_by_subj\":\"s.*.rare.x\",\"batch\":9}", 3, "Pending: 0");
        expect_in_steps(direct, "{\"next_by_subj\":\"s.*.rare.x\",\"seq\":4}", 1, "404");
        expect_in_steps(direct, "{\"last_by_subj\":\"s.*.rare.x\"}", 1, "Sequence: 3");
        expect_in_steps(direct, "{\"multi_last\":[\"s.*.rare.x\"]}", 3, "Last-Sequence: 3");
        expect_in_steps(direct, "{\"multi_last\":[\"s.*.*.x\"]}", 1, "413");
        expect_in_steps("$JS.API.STREAM.MSG.GET.S", "{\"last_by_subj\":\"s.*.rare.x\"}", 1,
                        "\"seq\":3,");
        world_succeed("s.new.rare.x", "far behind");
        create_consumer("a", ",\"filter_subject\":\"s.*.rare.x\"");
        world_step(STEPS);
        expect_in_steps("$JS.API.CONSUMER.MSG.NEXT.S.a", "{\"batch\":3,\"no_wait\":true}", 3,
                        "far behind");
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    }
}

static void a_reset_counts_in_steps(void **state) {
    fill_for_searches(false);
    create_consumer("a", ",\"filter_subject\":\"s.*.*.x\"");
    create_consumer("b", ",\"filter_subject\":\"s.*.*.x\",\"deliver_policy\":\"last_per_subject\"");
    world_step(STEPS);
    expect_in_steps("$JS.API.CONSUMER.RESET.S.a", "{\"seq\":11}", 1, "\"num_pending\":29990,");
    expect_in_steps("$JS.API.CONSUMER.RESET.S.b", "", 1, "\"num_pending\":30000,");
}

static void a_consumer_that_is_not_stored_answers_a_reset_before_it_delivers(void **state) {
    static const char reset[] = "$JS.API.CONSUMER.RESET.S.a";
    fill_for_searches(false);
    create_consumer("a", ",\"mem_storage\":true,\"filter_subject\":\"s.*.*.x\"");
    world_step(STEPS);
    world.got_seen = world.got_count;
    subjects_seen = 0;
    world_tell(reset, "_INBOX.x", "{\"seq\":11}");
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.a", "_INBOX.x", "1");
    assert_in_range(count_subjects_seen(), 0, MOST_PER_TURN);
    (void)step_and_watch(count_subjects_seen, NULL);
    const char *answer = world_next();
    assert_true(strstr(answer, "\"num_pending\":29990,") && strstr(answer, "\"reset_seq\":11}"));
    assert_non_null(strstr(world_next(), "s.10.common.x"));

    for (unsigned way = 0; way < 2; way++) {
        world.got_seen = world.got_count;
        world_tell(reset, "_INBOX.x", "{\"seq\":11}");
        world_tell(way ? "$JS.API.STREAM.DELETE.S" : "$JS.API.CONSUMER.DELETE.S.a", "", "");
        create_consumer("a", ",\"mem_storage\":true,\"filter_subject\":\"s.*.*.x\"");
        world_step(STEPS);
        assert_int_equal(world.got_count - world.got_seen, 2);
    }
}

/* more: whole lines of headers. */
static void publish_expecting_of(const char *pattern, const char *last, const char *more,
                                 Slice payload) {
    char headers[256];
    (void)snprintf(headers, sizeof headers,
                   "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %s\r\n"
                   "Nats-Expected-Last-Subject-Sequence-Subject: %s\r\n%s\r\n",
                   last, pattern, more);
    const Message message = {.subject = LIT("s.new"),
                             .reply = LIT("_INBOX.x"),
                             .headers = slice_of_text(headers),
                             .payload = payload};
    (void)bus_publish(bus_account(world.all[0]->bus, 0), message.subject, &message, NULL);
}

static void publish_expecting(const char *last) {
    publish_expecting_of("s.*.rare.x", last, "", (Slice){0});
}

static void expect_last_in_steps(const char *in_answer) {
    assert_in_range(count_subjects_seen(), 0, MOST_PER_TURN);
    (void)step_and_watch(count_subjects_seen, NULL);
    world.got_seen = world.got_count - 1;
    assert_non_null(strstr(world_next(), in_answer));
    subjects_seen = 0;
}

static void batches_and_blobs_find_their_last_sequences_in_steps(void **state) {
    static const char first[] = "Nats-Batch-Id: b\r\nNats-Batch-Sequence: 1\r\n",
                      second[] = "Nats-Batch-Id: b\r\nNats-Batch-Sequence: 2\r\n"
                                 "Nats-Batch-Commit: 1\r\n",
                      large[2 * BLOB_PAYLOAD_MIN];
    fill_for_searches(false);
    world_succeed("$JS.API.STREAM.UPDATE.S", config(",\"allow_atomic\":true"));
    subjects_seen = 0;
    for (unsigned is_right = 0; is_right < 2; is_right++) {
        publish_expecting_of("s.*.rare.x", "3", first, (Slice){0});
        publish_expecting_of("s.*.none.x", is_right ? "0" : "1", second, (Slice){0});
        expect_last_in_steps(is_right ? "\"seq\":30003," : "wrong last sequence: 0");
    }
    for (unsigned is_right = 0; is_right < 2; is_right++) {
        publish_expecting_of("s.*.rare.x", is_right ? "3" : "2", "",
                             slice_from(large, sizeof large));
        expect_last_in_steps(is_right ? "\"seq\":30004}" : "wrong last sequence: 3");
    }
    assert_int_equal(world_find_stream("S")->blob_uses.len, 1);
    expect_after_restart(MESSAGES + 4);
}

static void the_last_sequence_of_a_wildcard_is_found_in_steps(void **state) {
    fill_for_searches(false);
    world.got_seen = world.got_count;
    subjects_seen = 0;
    publish_expecting("2");
    publish_expecting("3");
    world_tell("s.later", "_INBOX.x", "x");
    assert_in_range(count_subjects_seen(), 0, MOST_PER_TURN);
    (void)step_and_watch(count_subjects_seen, NULL);
    assert_non_null(strstr(world_next(), "wrong last sequence: 3"));
    assert_non_null(strstr(world_next(), "\"seq\":30002"));
    assert_non_null(strstr(world_next(), "\"seq\":30003"));
    expect_after_restart(MESSAGES + 3);
    publish_expecting("3");
    while (!world_find_stream("S")->is_searched)
        world_step(1);
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(STEPS);
    assert_null(world_find_stream("S"));
}

static void a_stream_may_go_while_it_is_searched(void **state) {
    fill_for_searches(false);
    world.got_seen = world.got_count;
    for (unsigned i = 0; i < 8; i++)
        world_tell("$JS.API.DIRECT.GET.S", "_INBOX.x", "{\"last_by_subj\":\"s.*.rare.x\"}");
    world_tell("$JS.API.STREAM.MSG.GET.S", "_INBOX.x", "{\"last_by_subj\":\"s.*.rare.x\"}");
    create_consumer("a", ",\"filter_subject\":\"s.*.*.x\"");
    create_consumer("b", ",\"filter_subject\":\"s.*.*.x\",\"mem_storage\":true");
    while (!world_find_stream("S")->is_searched)
        world_step(1);
    world_tell("$JS.API.STREAM.DELETE.S", "_INBOX.x", "");
    world_step(STEPS);
    assert_int_equal(world.got_count - world.got_seen, 12);
}

static uint64_t count_comparisons(void) {
    return comparisons / 2; /* a step of a walk makes two for each that MOST_PER_TURN counts */
}

/* Each request looks at all subjects, and finds two. */
static void requests_for_many_subjects_take_turns(void **state) {
    enum { REQUESTS = 6 };
    static const char request[] = "{\"subjects_filter\":\"*.*.rare.x\"}";
    fill_for_searches(false);
    for (unsigned way = 0; way < 3; way++) {
        world.got_seen = world.got_count;
        for (unsigned i = 0; i < REQUESTS; i++)
            world_tell("$JS.API.STREAM.INFO.S", "_INBOX.x", request);
        world_step(way ? 4 : 0);
        if (way == 1) {
            expect_after_restart(MESSAGES + 1);
            continue;
        }
        if (way == 2)
            world_tell("$JS.API.STREAM.DELETE.S", "", "");
        (void)step_and_watch(count_comparisons, NULL);
        assert_int_equal(world.got_count - world.got_seen, REQUESTS);
        world.got_seen = world.got_count - 1;
        assert_non_null(strstr(world_next(), way ? "10059" : "\"total\":2,"));
    }
}

enum { LISTED = 500, COMPARISONS_PER_ITEM = 20 };

/* The body is before, then LISTED items with their numbers between left and right, then after. */
static void expect_linear(const char *subject, const char *before, const char *left,
                          const char *right, const char *after) {
    Buf body = {0};
    buf_printf(&body, "%s", before);
    for (unsigned i = 0; i < LISTED; i++)
        buf_printf(&body, "%s%s%u%s", i ? "," : "", left, i, right);
    buf_printf(&body, "%s", after);
    comparisons = 0;
    world_succeed(subject, buf_text(&body));
    assert_in_range(comparisons, 0, LISTED * COMPARISONS_PER_ITEM);
    buf_done(&body);
}

static void long_lists_in_a_config_cost_by_their_length(void **state) {
    expect_linear("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[", "\"s.", "\"", "]}");
    expect_linear("$JS.API.STREAM.CREATE.W", "{\"name\":\"W\",\"subjects\":[", "\"w.", ".*\"",
                  "]}");
    assert_non_null(strstr(world_ask("$JS.API.STREAM.CREATE.X",
                                     "{\"name\":\"X\",\"subjects\":[\"a.*\",\"b.*\",\"c.*\",\"d.*"
                                     "\",\"e.*\",\"f.*\",\"g.*\",\"h.*\",\"s.*\"]}"),
                           "10065"));
    expect_linear("$JS.API.STREAM.CREATE.M",
                  "{\"name\":\"M\",\"mirror\":{\"name\":\"O\",\"subject_transforms\":[",
                  "{\"src\":\"o.", "\"}", "]}}");
    expect_linear("$JS.API.STREAM.CREATE.N",
                  "{\"name\":\"N\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[",
                  "{\"src\":\"o.", "\"}", "]}]}");
    for (unsigned i = 0; i < LISTED; i++) {
        char subject[16];
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        world_tell(subject, "", "x");
    }
    world_step(STEPS);
    expect_linear("$JS.API.CONSUMER.CREATE.S.a",
                  "{\"stream_name\":\"S\",\"config\":{\"name\":\"a\",\"filter_subjects\":[", "\"s.",
                  "\"", "]}}");
    comparisons = 0;
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.a", "_INBOX.x", "100");
    world_step(STEPS);
    expect_watcher("a", 101, LISTED - 100);
    world.got_seen = world.got_count;
    world_succeed("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.*\"}");
    assert_in_range(comparisons, 0, LISTED * COMPARISONS_PER_ITEM);
}

static uint64_t lookups;

WRAP(void *, map_get, const Map *map, Slice key) {
    lookups++;
    return __real_map_get(map, key);
}

static void wildcards_that_cross_cost_by_their_number(void **state) {
    static const char *const requests[][3] = {
        {"$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[", "]}"},
        {"$JS.API.CONSUMER.CREATE.S.a",
         "{\"stream_name\":\"S\",\"config\":{\"name\":\"a\",\"filter_subjects\":[", "]}}"},
    };
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        Buf body = {0};
        buf_printf(&body, "%s", requests[i][1]);
        for (unsigned n = 0; n < LISTED; n++)
            buf_printf(&body, "%s\"a.*.%u.b\",\"a.%u.*.c\"", n ? "," : "", n, n);
        buf_printf(&body, "%s", requests[i][2]);
        lookups = comparisons = 0;
        world_succeed(requests[i][0], buf_text(&body));
        assert_in_range(lookups + comparisons, 0, 2 * LISTED * 60);
        buf_done(&body);
    }
    lookups = 0;
    expect_linear("$JS.API.STREAM.CREATE.T", "{\"name\":\"T\",\"subjects\":[", "\"a.*.", ".d\"",
                  "]}");
    assert_in_range(lookups, 0, 3 * LISTED * 60);
    expect_linear("$JS.API.STREAM.UPDATE.T", "{\"name\":\"T\",\"subjects\":[", "\"a.*.", ".d\"",
                  ",\"more\"]}");
    Buf body = {0};
    buf_printf(&body, "{\"name\":\"U\",\"subjects\":[");
    for (unsigned n = 0; n < LISTED; n++)
        buf_printf(&body, "\"u.%u.*\",", n);
    buf_printf(&body, "\"a.7.7.d\"]}");
    assert_non_null(strstr(world_ask("$JS.API.STREAM.CREATE.U", buf_text(&body)), "10065"));
    buf_done(&body);
}

#define FILTERS_BEGIN                                                                              \
    "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"explicit\",\"filter_subjects\":["

static void the_filters_of_a_work_queue_cost_by_their_number(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"retention\":\"workqueue\""));
    expect_linear("$JS.API.CONSUMER.CREATE.S.a", FILTERS_BEGIN, "\"s.", ".*.c\"", "]}}");
    lookups = 0;
    expect_linear("$JS.API.CONSUMER.CREATE.S.b", FILTERS_BEGIN, "\"s.*.", ".b\"", "]}}");
    expect_linear("$JS.API.CONSUMER.CREATE.S.b", FILTERS_BEGIN, "\"s.*.", ".b\"", ",\"s.more\"]}}");
    assert_in_range(lookups, 0, 4 * LISTED * 60);
    Buf body = {0};
    buf_printf(&body, FILTERS_BEGIN);
    for (unsigned n = 0; n < LISTED; n++)
        buf_printf(&body, "\"s.*.%u.d\",", n);
    buf_printf(&body, "\"s.*.x.c\"]}}");
    assert_non_null(strstr(world_ask("$JS.API.CONSUMER.CREATE.S.c", buf_text(&body)), "10100"));
    buf_done(&body);
}

static uint64_t indexed;

WRAP(void *, map_put, Map *map, Slice key, void *value) {
    indexed++;
    return __real_map_put(map, key, value);
}

static void a_literal_subject_is_indexed_once(void **state) {
    indexed = 0;
    expect_linear("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[", "\"s.", "\"", "]}");
    assert_in_range(indexed, LISTED, LISTED + 50);
    indexed = 0;
    expect_linear("$JS.API.STREAM.UPDATE.S", "{\"name\":\"S\",\"subjects\":[", "\"s.", "\"",
                  "],\"description\":\"the same subjects\"}");
    expect_linear("$JS.API.CONSUMER.CREATE.S.a", FILTERS_BEGIN, "\"s.", "\"", "]}}");
    assert_in_range(indexed, LISTED, LISTED + 50);
    world_succeed("s.7", "x");
    assert_non_null(strstr(
        world_ask("$JS.API.STREAM.CREATE.T", "{\"name\":\"T\",\"subjects\":[\"s.7\"]}"), "10065"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_flood_is_stored_in_steps),
        TEST(a_checkpoint_has_what_waited_for_its_turn),
        TEST(lower_limits_remove_in_steps_and_answer_after_them),
        TEST(a_rollup_removes_in_steps_and_is_acknowledged_after_them),
        TEST(what_only_a_deleted_consumer_wanted_goes_in_steps),
        TEST(what_one_ack_covers_goes_in_steps),
        TEST(a_stream_may_go_between_the_steps),
        TEST(all_messages_give_their_space_back_in_steps),
        TEST(a_purge_looks_for_few_subjects_in_steps),
        TEST(many_consumers_are_freed_in_steps),
        TEST(many_consumers_take_a_new_config_in_steps),
        TEST(a_purge_of_everything_visits_the_consumers_once),
        TEST(the_advisories_of_many_deleted_consumers_go_in_steps),
        TEST(watchers_of_many_keys_start_in_steps),
        TEST(a_watcher_of_most_keys_starts_in_steps),
        TEST(a_watcher_looks_for_few_keys_in_steps),
        TEST(messages_may_come_and_go_while_a_watcher_starts),
        TEST(consumers_of_wide_filters_start_and_change_in_steps),
        TEST(consumers_count_in_steps_when_their_stream_starts),
        TEST(info_waits_for_the_count_of_its_consumer),
        TEST(gets_and_pulls_search_in_steps),
        TEST(a_reset_counts_in_steps),
        TEST(a_consumer_that_is_not_stored_answers_a_reset_before_it_delivers),
        TEST(batches_and_blobs_find_their_last_sequences_in_steps),
        TEST(requests_for_many_subjects_take_turns),
        TEST(the_last_sequence_of_a_wildcard_is_found_in_steps),
        TEST(a_stream_may_go_while_it_is_searched),
        TEST(long_lists_in_a_config_cost_by_their_length),
        TEST(wildcards_that_cross_cost_by_their_number),
        TEST(the_filters_of_a_work_queue_cost_by_their_number),
        TEST(a_literal_subject_is_indexed_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
