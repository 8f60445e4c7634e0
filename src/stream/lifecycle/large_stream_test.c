/* Consumers and purges in a large stream: their work at two sizes, and their results while the
 * stream changes. */
#include "base/rand.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "proto/subject.h"
#include "rig/turns.h"
#include "stream/index/msg_base.h"
#include "stream/index/subject_base.h"
#include "stream/write/purge/purge_walk.h"

enum { SMALL = 2 * MESSAGES, LARGE = 8 * MESSAGES, SUBJECTS = 20, TURNS_MAX = 1000 };

static uint64_t single_reads; /* of messages in index files, on any thread */

WRAP(void, index_file_message, const IndexFile *file, const IndexFilePage *page, unsigned i,
     IndexFileMessage *out_message) {
    single_reads++;
    __real_index_file_message(file, page, i, out_message);
}

static uint64_t frees;

WRAP(void, mem_free, void *memory) {
    frees += memory != NULL;
    __real_mem_free(memory);
}

static Stream *stream(void) {
    return world_find_stream("S");
}

/* The text lasts until the next call. */
__attribute__((format(printf, 1, 2))) static const char *text(const char *format, ...) {
    static char made[200];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(made, sizeof made, format, args);
    va_end(args);
    return made;
}

/* One in SUBJECTS is "s.N.rare", the others are "s.N.x". */
static void publish(unsigned count, unsigned subjects) {
    for (unsigned i = 0; i < count; i++) {
        world_tell(text("s.%u.%s", i % subjects, i % SUBJECTS ? "x" : "rare"), "", "x");
        if (i % 1000 == 999)
            world_step(2);
    }
    world_step(STEPS);
}

static void checkpoint(void) {
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(STEPS);
    assert_null(stream()->parts->build);
}

static void begin_stream(const char *more) {
    world.got_seen = world.got_count;
    if (stream())
        world_succeed("$JS.API.STREAM.DELETE.S", "");
    world_succeed("$JS.API.STREAM.CREATE.S", config(more));
}

static void fill_two_files(unsigned count, unsigned subjects) {
    begin_stream("");
    publish(count / 4 * 3, subjects);
    checkpoint();
    publish(count / 4, subjects);
    checkpoint();
    assert_int_equal(stream()->index->base->stack->len, 2);
}

static uint64_t count_each(const char *filter, uint64_t from) {
    Stream *of = stream();
    uint64_t count = 0;
    Slice subject;
    for (uint64_t seq = from; seq <= of->state.last_seq; seq++)
        count += stream_subject_of(of, seq, &subject) == OK &&
                 subject_matches(slice_of_text(filter), subject);
    return count;
}

static Consumer *consumer(const char *name) {
    return consumer_set_find(stream()->serving, slice_of_text(name));
}

static void expect_pending(const char *name, const char *filter) {
    assert_false(consumer(name)->is_counting);
    assert_int_equal(consumer(name)->num_pending,
                     count_each(filter, consumer(name)->delivered.sseq + 1));
}

static void create_from(const char *name, const char *filter, uint64_t seq, bool is_logged) {
    create_consumer(name, text(",\"filter_subject\":\"%s\",\"mem_storage\":%s,\"deliver_policy\":"
                               "\"by_start_sequence\",\"opt_start_seq\":%u",
                               filter, is_logged ? "false" : "true", (unsigned)seq));
}

/* Publishes in each turn until the answer comes. No publish may wait for the request. */
static const char *answer_beside_writes(void) {
    uint64_t published = stream()->state.last_seq;
    for (unsigned turn = 0; world.got_count == world.got_seen; turn++) {
        assert_in_range(turn, 0, TURNS_MAX);
        world_tell("s.beside", "", "x");
        world_step(1);
        assert_in_range(++published - stream()->state.last_seq, 0, 4);
        assert_false(stream()->is_searched || stream()->consumers->prepared);
    }
    world_step(8);
    return world_next();
}

static void expect_count_beside_writes(const char *filter, uint64_t from) {
    const char *answer = answer_beside_writes();
    assert_in_range(single_reads, 0, 8000);
    assert_non_null(
        strstr(answer, text("\"num_pending\":%u,", (unsigned)count_each(filter, from))));
    single_reads = 0;
}

static void a_count_from_the_middle_holds_no_writes_at_any_size(void **state) {
    for (unsigned size = SMALL; size <= LARGE; size *= 4) {
        fill_two_files(size, SUBJECTS);
        single_reads = 0;
        for (unsigned is_logged = 0; is_logged < 2; is_logged++) {
            create_from("c", "s.*.x", size / 2, is_logged);
            expect_count_beside_writes("s.*.x", size / 2);
            create_from("c", "s.*.*", size / 2, is_logged);
            expect_count_beside_writes("s.*.*", size / 2);
            world_tell("$JS.API.CONSUMER.RESET.S.c", "_INBOX.x",
                       text("{\"seq\":%u}", size / 2 + 9));
            expect_count_beside_writes("s.*.*", size / 2 + 9);
            world_succeed("$JS.API.CONSUMER.DELETE.S.c", "");
        }
    }
}

static void the_reply_comes_before_heartbeats_and_messages(void **state) {
    fill_two_files(LARGE, SUBJECTS);
    (void)world_subscribe("out");
    create_consumer("c",
                    text(",\"filter_subject\":\"s.*.x\",\"deliver_subject\":\"out\","
                         "\"idle_heartbeat\":100000000,\"max_ack_pending\":1,\"deliver_policy\":"
                         "\"by_start_sequence\",\"opt_start_seq\":%u",
                         LARGE / 4));
    for (unsigned turn = 0; turn < 20; turn++) {
        world.wall_ns += NS_PER_S / 5;
        world_step(1);
    }
    assert_non_null(strstr(world_next(), "consumer_create_response"));
    assert_int_equal(consumer_pending_count(consumer("c")), 1);
    assert_non_null(strstr(world.got[world.got_count - 1].headers, "Idle Heartbeat"));
}

static void publish_to(const char *subject, unsigned count) {
    while (count--)
        world_tell(subject, "", "x");
    world_step(STEPS);
}

/* The subject has many messages before the start time, and its next one is the stream's last. */
static void a_start_at_a_time_finds_a_distant_match_beside_writes(void **state) {
    for (unsigned size = SMALL; size <= LARGE; size *= 4) {
        Buf more = {0};
        begin_stream("");
        publish_to("s.paused", MESSAGES);
        publish(size, SUBJECTS);
        publish_to("s.paused", 1);
        buf_append_lit(&more,
                       ",\"filter_subject\":\"s.paused\",\"deliver_policy\":\"by_start_time\"");
        json_add_time(&more, "opt_start_time",
                      msg_index_get(stream()->index, MESSAGES + 5000)->time_ns);
        create_consumer("c", buf_text(&more));
        buf_done(&more);
        assert_non_null(strstr(answer_beside_writes(), "\"num_pending\":1,"));
        expect_watcher("c", MESSAGES + size + 1, 1);
        expect_after_restart(count_messages());
        expect_watcher("c", MESSAGES + size + 1, 1);
    }
}

static void purge_soon(const char *body) {
    world_tell("$JS.API.STREAM.PURGE.S", "", body);
}

static void change_during_a_scan(unsigned way, uint64_t from) {
    if (way == 0)
        (void)journal_want_checkpoint(world.all[0]->journal);
    else if (way == 1)
        purge_soon("{\"filter\":\"s.*.rare\"}");
    else if (way == 2)
        purge_soon(text("{\"seq\":%u}", (unsigned)from + 3000));
    else
        purge_soon("");
}

static void a_count_is_exact_though_messages_come_and_go(void **state) {
    Rand rand;
    rand_init(&rand, 1);
    for (unsigned way = 0; way < 4; way++) {
        begin_stream("");
        publish(SMALL / 2, SUBJECTS);
        checkpoint();
        publish(2 * SMALL, 5000);
        const uint64_t from = SMALL / 2 - 4000;
        publish(SUBJECTS, SUBJECTS);
        create_from("c", "s.*.*", from, true);
        for (unsigned turn = 0; !stream()->scan; turn++) {
            assert_in_range(turn, 0, TURNS_MAX);
            world_step(1);
        }
        change_during_a_scan(way, from);
        for (unsigned turn = 0; world.got_count == world.got_seen; turn++) {
            const uint64_t seq = from + (turn % 2 ? rand_below(&rand, 2 * SMALL) : turn / 2);
            assert_in_range(turn, 0, TURNS_MAX);
            world_tell("$JS.API.STREAM.MSG.DELETE.S", "",
                       text("{\"seq\":%u,\"no_erase\":true}", (unsigned)seq));
            world_tell(turn % 3 ? "s.new.x" : "s.beside", "", "x");
            world_step(1);
        }
        world_step(STEPS);
        expect_pending("c", "s.*.*");
    }
}

/* They stand at the start, in the middle with messages that await acks, and near the end. */
static void add_consumers(unsigned size) {
    create_from("a", "s.>", 1, true);
    create_from("b", "s.*.x", size / 3, true);
    create_from("c", "s.1.x", size - 500, false);
    world_step(STEPS);
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.b", "_INBOX.x", "100");
    world_step(STEPS);
    assert_int_equal(consumer_pending_count(consumer("b")), 100);
    world.got_seen = world.got_count;
}

/* Returns how many messages it has read one by one. */
static uint64_t expect_purged(const char *body, uint64_t count) {
    const uint64_t left = count_messages() - count;
    single_reads = 0;
    const char *answer = world_ask("$JS.API.STREAM.PURGE.S", body);
    const uint64_t reads = single_reads;
    assert_non_null(strstr(answer, text("\"purged\":%u}", (unsigned)count)));
    assert_int_equal(count_messages(), left);
    assert_int_equal(stream_count(stream(), &(Filters){&LIT("s.*.*"), 1}, 0), left);
    expect_pending("a", "s.>");
    expect_pending("b", "s.*.x");
    expect_pending("c", "s.1.x");
    return reads;
}

static void a_purge_visits_few_single_messages_at_any_size(void **state) {
    for (unsigned size = SMALL; size <= LARGE; size *= 4) {
        fill_two_files(size, SUBJECTS);
        add_consumers(size);
        uint64_t reads = expect_purged(text("{\"seq\":%u}", size / 4 + 1), size / 4);
        reads += expect_purged(text("{\"keep\":%u}", size / 2), size / 4);
        assert_int_equal(consumer_pending_count(consumer("b")), 0);
        reads += expect_purged("{\"filter\":\"s.*.x\",\"keep\":19}", size / 2 / SUBJECTS * 19 - 19);
        assert_in_range(reads, 0, 3000);
        assert_int_equal(consumer("b")->delivered.sseq, size - 19);
        const uint64_t bytes = stream()->state.bytes;
        expect_after_restart(size / 2 / SUBJECTS + 19);
        assert_int_equal(stream()->state.bytes, bytes);
    }
}

/* The index file that is being written arrives in the middle of the purge. */
static void a_purge_of_many_subjects_takes_little_memory_beside_a_checkpoint(void **state) {
    fill_two_files(SMALL, 5000);
    publish(10000, 5000);
    add_consumers(SMALL);
    begin_index_file();
    purge_soon("{\"keep\":4000}");
    while (count_messages() > SMALL - 5000)
        world_step(1);
    const MsgAside *aside = stream()->index->aside;
    assert_in_range(aside->removed.len + aside->dead.len, 1, SMALL / 64);
    world.holds_jobs = false;
    while (stream()->parts->build)
        world_step(1);
    assert_non_null(stream()->parts->split_purges);
    world_step(STEPS);
    (void)expect_purged("{\"filter\":\"s.*.rare\"}", 4000 / SUBJECTS);
    checkpoint();
    expect_after_restart(4000 - 4000 / SUBJECTS);
    assert_int_equal(stream()->state.num_subjects, count_messages());
}

/* The second purge meets a checkpoint, and one of its keys returns meanwhile. */
static void a_purge_of_keys_takes_no_memory_for_them(void **state) {
    for (unsigned size = MESSAGES / 2; size <= SMALL; size *= 4) {
        begin_stream("");
        publish(size, size);
        checkpoint();
        add_consumers(size);
        (void)expect_purged(text("{\"seq\":%u}", size - 4999), size - 5000);
        assert_in_range(stream()->subjects.base->taken.len, 0, 3 * MSG_PAGE_SLOTS);
        begin_index_file();
        (void)expect_purged("{\"keep\":1000}", 4000);
        publish_to(text("s.%u.x", size - 1999), 2);
        world.holds_jobs = false;
        world_step(STEPS);
        (void)expect_purged("{\"keep\":1001}", 1);
        stream()->group.wants_index_file = true;
        checkpoint();
        expect_after_restart(1001);
        assert_int_equal(stream()->state.num_subjects, 1000);
        assert_int_equal(stream_count(stream(), &(Filters){&LIT("s.*.*"), 1}, 0), 1001);
    }
}

/* The publishes match the filters, and the first one follows the request at once. */
static void a_purge_of_many_subjects_lets_writes_pass_and_keeps_them(void **state) {
    enum { SIZE = 60000, RARE = SIZE / SUBJECTS, PASSED_MAX = 2 * (4096 + MSG_PAGE_SLOTS) };
    static const struct {
        const char *body;
        unsigned purged;
    } cases[] = {
        {"{\"seq\":40001}", 40000},
        {"{\"keep\":1000}", SIZE + 1 - 1000},
        {"{\"filter\":\"s.*.x\"}", SIZE + 1 - RARE},
        {"{\"filter\":\"s.*.x\",\"keep\":777}", SIZE + 1 - RARE - 777},
        {"{\"filter\":\"s.*.rare\",\"seq\":30001}", RARE / 2},
        {"{\"filter\":\"s.*.rare\",\"keep\":5000}", 0},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        fill_two_files(SIZE, SIZE / 3);
        add_consumers(SIZE);
        world_tell("s.before.x", "", "x");
        world_tell("$JS.API.STREAM.PURGE.S", "_INBOX.x", cases[i].body);
        uint64_t published = 0;
        while (world.got_count == world.got_seen) {
            const uint64_t before = count_messages();
            world_tell("s.1.x", "", "x");
            assert_in_range(++published, 1, TURNS_MAX);
            for (unsigned turn = 0; stream()->state.last_seq < SIZE + 1 + published; turn++) {
                assert_in_range(turn, 0, TURNS_MAX);
                world_step(1);
            }
            assert_true(count_messages() + PASSED_MAX >= before);
        }
        assert_non_null(strstr(world_next(), text("\"purged\":%u}", cases[i].purged)));
        assert_int_equal(count_each("s.1.x", SIZE + 2), published);
        expect_pending("a", "s.>");
        expect_pending("b", "s.*.x");
        expect_after_restart(SIZE + 1 + published - cases[i].purged);
    }
}

static void a_purge_in_parts_fails_when_its_stream_is_deleted(void **state) {
    for (unsigned turns = 2; turns < 6; turns++) {
        begin_stream("");
        publish(30000, 30000);
        world_tell("$JS.API.STREAM.PURGE.S", "_INBOX.x", "{\"filter\":\"s.*.x\"}");
        world_step(turns);
        world_tell("$JS.API.STREAM.DELETE.S", "", "");
        assert_non_null(strstr(world_next(), "stream not found"));
    }
}

/* As an ack does in an unreplicated memory stream. The first purge follows chains, the second one
 * sweeps. */
static void a_purge_keeps_its_number_though_messages_go_between_its_steps(void **state) {
    static const char *const filters[] = {"s.few", "s.*.x"};
    begin_stream(",\"storage\":\"memory\"");
    publish_to("s.few", 1500);
    publish(LARGE, SUBJECTS);
    for (unsigned i = 0; i < 2; i++) {
        const Slice filter = slice_of_text(filters[i]);
        PurgeWalk *walk = purge_walk_new(stream(), filter, 0, 7);
        assert_false(purge_walk_step(walk, false));
        stream_drop(stream(), stream_next(stream(), &(Filters){&filter, 1}, 0), false);
        stream_drop(stream(), stream_last(stream(), &(Filters){&filter, 1}, 0), false);
        while (!purge_walk_step(walk, false)) {
        }
        purge_walk_free(walk);
        assert_int_equal(count_each(filters[i], 1), 7);
    }
}

/* Very many small blocks that are freed together stall the worker's next malloc. */
static void a_checkpoint_does_not_free_a_block_for_each_changed_subject(void **state) {
    begin_stream("");
    publish(MESSAGES, MESSAGES);
    checkpoint();
    publish(MESSAGES, MESSAGES);
    assert_true(stream()->index->base->edits.len > MESSAGES / 2);
    frees = 0;
    checkpoint();
    assert_in_range(frees, 1, MESSAGES / 10);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_count_from_the_middle_holds_no_writes_at_any_size),
        TEST(the_reply_comes_before_heartbeats_and_messages),
        TEST(a_start_at_a_time_finds_a_distant_match_beside_writes),
        TEST(a_count_is_exact_though_messages_come_and_go),
        TEST(a_purge_visits_few_single_messages_at_any_size),
        TEST(a_purge_of_many_subjects_takes_little_memory_beside_a_checkpoint),
        TEST(a_purge_of_keys_takes_no_memory_for_them),
        TEST(a_purge_of_many_subjects_lets_writes_pass_and_keeps_them),
        TEST(a_purge_in_parts_fails_when_its_stream_is_deleted),
        TEST(a_purge_keeps_its_number_though_messages_go_between_its_steps),
        TEST(a_checkpoint_does_not_free_a_block_for_each_changed_subject),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
