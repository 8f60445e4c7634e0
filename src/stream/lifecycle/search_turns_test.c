/* A search among many subjects goes in steps. */
#include "rig/comparisons.h"
#include "rig/turns.h"
#include "store/index_file/index_file.h"
#include "stream/index/subject_index_private.h"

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

/* Looking at five takes as long as one of the other things that are counted. */
static uint64_t count_subjects_seen(void) {
    return subjects_seen / 5;
}

static uint64_t count_looks(void) {
    return looks;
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

enum { KEYS = 20000 }; /* the last messages of these begin at MESSAGES - KEYS + 1 */

static void create_watcher(const char *name) {
    create_consumer(name, ",\"mem_storage\":true,\"filter_subject\":\"s.>\","
                          "\"deliver_policy\":\"last_per_subject\"");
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

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_purge_looks_for_few_subjects_in_steps),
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
        TEST(the_last_sequence_of_a_wildcard_is_found_in_steps),
        TEST(a_stream_may_go_while_it_is_searched),
        TEST(requests_for_many_subjects_take_turns),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
