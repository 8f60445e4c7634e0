/* While one stream's index reads are held up, its worker goes on, and never reads itself. */
#include "stream/message/stream_index.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "sim/disk_sim.h"
#include "sim/offload_sim.h"
#include "store/format/path.h"
#include "store/index_file/index_parity.h"
#include "stream/message/blob_read.h"
#include "stream/write/stream_parts.h"

enum { KEYS = 20480, KEYS_PER_STEP = 512, AGE_S = 3600 };

static Stream *cold;
static char neighbour[2]; /* the name and subject of a stream on the same worker */
static unsigned held_jobs, worker_reads;

WRAP(Status, index_handle_read, IndexHandle *handle, void *to, size_t len, uint64_t offset) {
    worker_reads += world.holds_jobs;
    return __real_index_handle_read(handle, to, len, offset);
}

WRAP(IndexFile *, index_file_ref, IndexFile *file) {
    held_jobs += world.holds_jobs;
    return __real_index_file_ref(file);
}

static void checkpoint(void) {
    const uint64_t number = journal_want_checkpoint(world.all[0]->journal);
    world_step(100);
    assert_true(journal_has_checkpoint(world.all[0]->journal, number));
}

static void evict(void) {
    const IndexStack *stack = subject_index_stack(&cold->subjects);
    for (size_t l = 0; l < stack->len; l++)
        index_file_forget(stack->levels[l].file);
}

static void put(unsigned key, const char *reply) {
    char subject[32];
    (void)snprintf(subject, sizeof subject, "s.%u.%u", key % 10, key);
    world_tell(subject, reply, subject);
}

static void add_neighbour(void) {
    char subject[64], body[64];
    neighbour[0] = 'A';
    do {
        neighbour[0]++;
        (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.%s", neighbour);
        (void)snprintf(body, sizeof body, "{\"name\":\"%s\"}", neighbour);
        world_succeed(subject, body);
    } while (world_find_stream(neighbour)->group.home != cold->group.home);
}

static int setup(void **state) {
    world_new();
    world.options.journal.is_cleaned = false; /* it would ask for checkpoints */
    world_open();
    world_succeed("$JS.API.STREAM.CREATE.S",
                  "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_direct\":true,"
                  "\"max_msgs_per_subject\":1,\"max_age\":3600000000000}");
    cold = world_find_stream("S");
    add_neighbour();
    for (unsigned key = 1; key <= KEYS; key++) {
        put(key, "");
        world_step(key % KEYS_PER_STEP ? 0 : 4);
    }
    checkpoint();
    disk_sim_set_cold_index(true);
    evict();
    held_jobs = worker_reads = 0;
    return 0;
}

static int teardown(void **state) {
    world.holds_jobs = false;
    disk_sim_set_cold_index(false);
    return world_teardown(state);
}

/* Jobs run only between the workers' turns, so every other read is a worker's. */
static void run_reads(void) {
    for (unsigned i = 0; i < 400; i++) {
        world.holds_jobs = false;
        while (offload_sim_run(world.offload))
            continue;
        world.holds_jobs = true;
        world_step(1);
    }
    assert_int_equal(worker_reads, 0);
}

static void expect(const char *answer, const char *part) {
    if (!strstr(answer, part))
        fail_msg("%s lacks %s", answer, part);
}

static void a_request_waits_alone(void **state) {
    static const struct {
        const char *subject, *headers, *body, *answer;
        bool is_absent; /* so the filters answer at once */
    } cases[] = {
        {"$JS.API.DIRECT.GET.S.s.1.7001", NULL, "", "Nats-Sequence: 7001"},
        {"$JS.API.DIRECT.GET.S.s.none", NULL, "", "404", true},
        {"$JS.API.DIRECT.GET.S", NULL, "{\"seq\":9002}", "s.2.9002"},
        {"$JS.API.DIRECT.GET.S", NULL, "{\"seq\":9,\"next_by_subj\":\"s.*.15003\"}", "s.3.15003"},
        {"$JS.API.STREAM.MSG.GET.S", NULL, "{\"last_by_subj\":\"s.4.804\"}", "\"seq\":804"},
        {"$JS.API.STREAM.MSG.GET.S", NULL, "{\"last_by_subj\":\"s.*.905\"}", "\"seq\":905"},
        {"s.5.5005", NULL, "", "\"seq\":20481"},
        {"s.new", NULL, "", "\"seq\":20482", true},
        {"s.6.6006", "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: 1\r\n\r\n", "",
         "sequence: 6006"},
        {"$JS.API.STREAM.MSG.DELETE.S", NULL, "{\"seq\":12000,\"no_erase\":true}", "success"},
        {"$JS.API.STREAM.PURGE.S", NULL, "{\"filter\":\"s.7.*\"}", "\"purged\":2048"},
        {"$JS.API.CONSUMER.CREATE.S.C", NULL,
         "{\"stream_name\":\"S\",\"config\":{\"durable_name\":\"C\",\"filter_subject\":\"s.8.*\"}}",
         "\"num_pending\":2048"},
        {"$JS.API.CONSUMER.MSG.NEXT.S.C", NULL, "1", "s.8.8"},
        {"$JS.API.HW.KEYS.S", NULL, "{\"count_only\":true,\"prefix\":\"s.3.\"}", "\"count\":2048,"},
        {"$JS.API.HW.KEYS.S", NULL, "{\"folders\":true,\"prefix\":\"s.\"}",
         "\"s.6.\",\"s.8.\",\"s.9.\",\"s.new\"]"},
        {"$JS.API.STREAM.INFO.S", NULL, "{\"subjects_filter\":\"s.2.4442\"}", "{\"s.2.4442\":1}"},
        {"$JS.API.STREAM.INFO.S", NULL, "{\"subjects_filter\":\"s.9.*\"}", "\"total\":2048,"},
        {"$JS.API.STREAM.INFO.S", NULL, "{\"subjects_filter\":\"*.*.*\"}", "\"total\":18431,"},
        {"$JS.API.STREAM.PURGE.S", NULL, "{\"filter\":\"s.*.*\",\"keep\":431}", "\"purged\":18000"},
    };

    world.holds_jobs = true;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        evict();
        const char *at_once = world_ask_with(cases[i].subject, cases[i].headers, cases[i].body);
        expect(at_once, cases[i].is_absent ? cases[i].answer : "silence");
        if (cases[i].is_absent)
            continue;
        world_succeed(neighbour, "");
        run_reads();
        expect(world_next(), cases[i].answer);
    }
}

static void waiting_entries_fetch_together_and_keep_their_order(void **state) {
    enum { PUTS = 32 };
    char wanted[32];

    world.holds_jobs = true;
    for (unsigned i = 1; i <= PUTS; i++) {
        (void)snprintf(wanted, sizeof wanted, "_INBOX.put%u", KEYS + i);
        put(i * 601, wanted);
    }
    world_step(20);
    assert_int_equal(cold->state.last_seq, KEYS);
    assert_in_range(held_jobs, PUTS / 4, PUTS + 1);
    run_reads();
    for (unsigned i = 1; i <= PUTS; i++) {
        const char *answer = world_next();
        (void)snprintf(wanted, sizeof wanted, "put%u ", KEYS + i);
        expect(answer, wanted);
        (void)snprintf(wanted, sizeof wanted, "\"seq\":%u", KEYS + i);
        expect(answer, wanted);
    }
    assert_int_equal(cold->state.messages, KEYS);
}

static void watchers_of_a_bucket_with_history_wait_alone(void **state) {
    static const char *const filters[] = {"s.>", "s.4.*"}, *const counts[] = {":20480,", ":2048,"};
    char body[256];

    world_succeed("$JS.API.STREAM.UPDATE.S", "{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    world.holds_jobs = true;
    for (unsigned i = 0; i < 2; i++) {
        (void)snprintf(
            body, sizeof body,
            "{\"stream_name\":\"S\",\"config\":{\"filter_subject\":\"%s\",\"mem_storage\":true,"
            "\"ack_policy\":\"none\",\"deliver_policy\":\"last_per_subject\"}}",
            filters[i]);
        evict();
        expect(world_ask("$JS.API.CONSUMER.CREATE.S", body), "silence");
        run_reads();
        expect(world_next(), counts[i]);
    }
}

static void expiry_waits_for_its_blocks(void **state) {
    world.holds_jobs = true;
    world.wall_ns += (int64_t)2 * AGE_S * NS_PER_S;
    world_succeed(neighbour, "");
    assert_int_equal(cold->state.messages, KEYS);
    run_reads();
    assert_int_equal(cold->state.messages, 0);
}

static void a_stream_is_deleted_while_it_waits(void **state) {
    world.holds_jobs = true;
    put(1000, "");
    world_tell("$JS.API.DIRECT.GET.S.s.1.7001", "nobody", "");
    world_step(10);
    world_succeed("$JS.API.STREAM.DELETE.S", "");
    run_reads();
}

static Wait probe;
static unsigned probe_ends;

static void on_probe_end(Wait *wait, WaitEnd end) {
    probe_ends++;
}

/* A repair lists its probe unless that waits already. */
static void expect_waiting_probe(Stream *stream, uint64_t seq, Slice subject, bool is_damaged) {
    assert_true(link_is_listed(&probe.link));
}

/* After a wait for the index, the fetch is the first to read the message. */
static void a_fetch_that_finds_damage_has_its_wait_listed(void **state) {
    static char payload[40 * 1024];
    memset(payload, 'x', sizeof payload - 1);
    world_succeed("s.blob", payload);
    Blob *blob = stream_blob_use(cold, KEYS + 1)->blob;
    blob_mark_damaged(cold->js->blobs, blob, blob_state(cold->js->blobs, blob).place);
    cold->on_damaged = expect_waiting_probe;
    probe.done = on_probe_end;
    link_init(&probe.link);
    stream_fetch(cold, KEYS + 1, &probe);
    assert_int_equal(cold->state.damaged, 1);
    world_step(4);
    assert_int_equal(probe_ends, 1);
}

static void lose_index_file(void) {
    const IndexFolder folder = journal_index_folder(cold->js->journal, cold->group.id);
    const uint64_t generation = subject_index_stack(&cold->subjects)->layout.files.at[0];
    char *paths[] = {index_folder_path(folder, generation), index_parity_path(folder, generation)};

    for (unsigned i = 0; i < 2; i++) {
        for (uint64_t at = 4096; disk_sim_flip(paths[i], at, i); at += 4096)
            continue;
        path_free(paths[i]);
    }
}

static void expect_offline_until_restart(uint64_t last_seq) {
    world_step(100);
    expect(world_ask("$JS.API.STREAM.INFO.S", ""), "restart this server");
    expect(world_ask("$JS.API.STREAM.ACCEPT_LOSS.S", ""), "restart this server");
    for (unsigned i = 0; i < 4; i++) {
        world.wall_ns += (int64_t)20 * NS_PER_S;
        world_succeed(neighbour, "");
        checkpoint();
    }
    world_close();
    world_open();
    assert_int_equal(world_find_stream("S")->state.last_seq, last_seq);
    assert_int_equal(world_find_stream("S")->state.messages, KEYS);
    expect(world_ask("$JS.API.DIRECT.GET.S.s.1.7001", ""), "Nats-Sequence: 7001");
}

static void a_put_that_needs_a_lost_block_stops_only_its_stream(void **state) {
    lose_index_file();
    put(1000, "");
    expect_offline_until_restart(KEYS + 1);
}

static void a_checkpoint_that_needs_a_lost_block_stops_only_its_stream(void **state) {
    world_succeed("s.5.5005", "");
    evict();
    lose_index_file();
    cold->group.wants_index_file = true;
    (void)journal_want_checkpoint(world.all[0]->journal);
    expect_offline_until_restart(KEYS + 1);
}

static void a_stream_with_a_lost_block_can_be_deleted(void **state) {
    lose_index_file();
    put(1000, "");
    world_step(20);
    assert_true(stream_index_is_lost(cold));
    world_succeed("$JS.API.STREAM.DELETE.S", "");
    checkpoint();
}

/* The job's result is never delivered. Only the leak checker notices if nobody frees it. */
static void a_stop_frees_the_index_file_that_is_being_written(void **state) {
    for (unsigned key = 1; key <= KEYS_PER_STEP; key++)
        put(KEYS + key, "");
    world_step(100);
    cold->group.wants_index_file = true;
    world.holds_jobs = true;
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(100);
    assert_non_null(cold->parts->build);
    world_close();
    world.holds_jobs = false;
    world_open();
    assert_int_equal(world_find_stream("S")->state.last_seq, KEYS + KEYS_PER_STEP);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_request_waits_alone),
        TEST(waiting_entries_fetch_together_and_keep_their_order),
        TEST(watchers_of_a_bucket_with_history_wait_alone),
        TEST(expiry_waits_for_its_blocks),
        TEST(a_stream_is_deleted_while_it_waits),
        TEST(a_fetch_that_finds_damage_has_its_wait_listed),
        TEST(a_put_that_needs_a_lost_block_stops_only_its_stream),
        TEST(a_checkpoint_that_needs_a_lost_block_stops_only_its_stream),
        TEST(a_stream_with_a_lost_block_can_be_deleted),
        TEST(a_stop_frees_the_index_file_that_is_being_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
