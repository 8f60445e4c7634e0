/* A try may be left at any look-up (index_try.h). Each run leaves the tries of each request at
 * another one, and must give the answers of a run without that. ASan finds what is left behind. */
#include "store/index_file/index_try.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/hash.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "store/index_file/index_file_private.h"
#include "stream/message/match_scan.h"

enum {
    KEYS = 6000,
    KEYS_PER_STEP = 500,
    /* Beyond so many look-ups a request is in a loop, of which the runs take samples. */
    EACH_LOOKUP_UNTIL = 32,
};

#define API           "$JS.API."
#define CONSUMER(...) "{\"stream_name\":\"S\",\"config\":{" __VA_ARGS__ "}}"

static const struct {
    const char *subject, *body, *headers;
} requests[] = {
    {API "DIRECT.GET.S.s.1.1001", ""},
    {API "DIRECT.GET.S.s.none", ""},
    {API "DIRECT.GET.S", "{\"seq\":2002}"},
    {API "DIRECT.GET.S", "{\"seq\":9,\"next_by_subj\":\"s.*.5003\"}"},
    {API "STREAM.MSG.GET.S", "{\"last_by_subj\":\"s.*.905\"}"},
    {API "CONSUMER.CREATE.S.C", CONSUMER("\"filter_subject\":\"s.8.*\"")},
    {API "CONSUMER.CREATE.S.D", CONSUMER("\"filter_subject\":\"*.7.*\"")},
    {API "CONSUMER.CREATE.S.E",
     CONSUMER("\"filter_subject\":\"*.4.*\",\"deliver_policy\":\"last_per_subject\"")},
    {API "CONSUMER.MSG.NEXT.S.D", "1"},
    {"s.5.3005", ""},
    {"s.new", ""},
    {"s.6.4006", "", "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: 1\r\n\r\n"},
    {"s.6.4016", "", "NATS/1.0\r\nNats-Rollup: sub\r\n\r\n"},
    {API "STREAM.MSG.DELETE.S", "{\"seq\":1208,\"no_erase\":true}"},
    {API "HW.KEYS.S", "{\"count_only\":true,\"prefix\":\"s.3.\"}"},
    {API "HW.KEYS.S", "{\"folders\":true,\"prefix\":\"s.\"}"},
    {API "STREAM.INFO.S", "{\"subjects_filter\":\"s.9.*\"}"},
    {API "STREAM.PURGE.S", "{\"filter\":\"s.7.*\"}"},
    {API "STREAM.PURGE.S", "{\"filter\":\"*.2.*\",\"keep\":31}"},
    {API "STREAM.PURGE.S", "{\"seq\":1500}"},
    {API "STREAM.INFO.S", "{\"subjects_filter\":\">\",\"deleted_details\":true}"},
    {API "CONSUMER.INFO.S.C", ""},
    {API "CONSUMER.INFO.S.D", ""},
};
enum { REQUESTS = sizeof requests / sizeof requests[0] };

/* Shared with the runs, which are processes of their own. */
typedef struct Results {
    uint64_t answers[REQUESTS]; /* checksums, of the first run */
    unsigned abandoned;
} Results;

static Results *results;
static unsigned lookups_left;

WRAP(const char *, block_cache_get, const BlockTable *table, size_t block, unsigned pin) {
    if (!index_try_may_wait() && lookups_left && --lookups_left == 0) {
        IndexFile *file = CONTAINER_OF((BlockTable *)(uintptr_t)table, IndexFile, blocks);
        results->abandoned++;
        index_try_abandon((IndexBlock){file, block}, ERR_AGAIN);
    }
    return __real_block_cache_get(table, block, pin);
}

static int setup(void **state) {
    char subject[32];

    world_new();
    world.options.journal.is_cleaned = false;
    world_open();
    world_succeed(API "STREAM.CREATE.S",
                  "{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_direct\":true,"
                  "\"allow_rollup_hdrs\":true,\"max_msgs_per_subject\":1}");
    for (unsigned key = 1; key <= KEYS; key++) {
        (void)snprintf(subject, sizeof subject, "s.%u.%u", key % 10, key);
        world_tell(subject, "", subject);
        world_step(key % KEYS_PER_STEP ? 0 : 4);
    }
    world_find_stream("S")->group.wants_index_file = true;
    const uint64_t number = journal_want_checkpoint(world.all[0]->journal);
    world_step(100);
    assert_true(journal_has_checkpoint(world.all[0]->journal, number));
    return 0;
}

/* nth is 0 for the first run, which leaves no try. */
static void ask_all(unsigned nth) {
    for (size_t i = 0; i < REQUESTS; i++) {
        lookups_left = nth;
        const char *answer =
            world_ask_with(requests[i].subject, requests[i].headers, requests[i].body);
        const uint64_t sum = hash_checksum(answer, strlen(answer));
        assert_string_not_equal(answer, "silence");
        if (nth == 0)
            results->answers[i] = sum;
        if (sum != results->answers[i])
            fail_msg("left at look-up %u, %s %s answers %.900s", nth, requests[i].subject,
                     requests[i].body, answer);
    }
}

/* Returns how many tries it has left. */
static unsigned run(unsigned nth) {
    int status;

    results->abandoned = 0;
    (void)fflush(NULL);
    const pid_t child = fork();
    if (child == 0) {
        (void)setenv("CMOCKA_TEST_ABORT", "1", 1);
        ask_all(nth);
        world_done();
        exit(EXIT_SUCCESS);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(status, 0);
    return results->abandoned;
}

static void answers_are_the_same_wherever_a_try_is_left(void **state) {
    assert_int_equal(run(0), 0);
    assert_in_range(run(1), REQUESTS / 2, REQUESTS);
    for (unsigned nth = 2; run(nth) > 0;)
        nth += nth < EACH_LOOKUP_UNTIL ? 1 : nth / 2;
}

typedef struct Scan {
    Stream *stream;
    bool is_over;
    uint64_t first, count;
} Scan;

static void take_step(void *cookie) {
    Scan *scan = cookie;
    scan->is_over = match_scan_step(scan->stream->scan, &scan->first, &scan->count);
}

/* Only the requests to a far larger stream come to a scan. */
static void a_scan_skips_no_page_wherever_it_is_left(void **state) {
    const Slice filter = LIT("*.7.*");
    IndexBlock missing;
    unsigned nth = 0;

    do {
        Scan scan = {.stream = world_find_stream("S")};
        lookups_left = ++nth;
        match_scan_begin(scan.stream, &(Filters){&filter, 1}, 1, true);
        while (!scan.is_over)
            if (!index_try(take_step, &scan, &missing))
                assert_int_equal(index_block_load(missing), OK);
        match_scan_end(scan.stream);
        assert_int_equal(scan.first, 7);
        assert_int_equal(scan.count, KEYS / 10);
    } while (lookups_left == 0);
    lookups_left = 0;
    assert_true(nth > KEYS / MSG_PAGE_SLOTS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(answers_are_the_same_wherever_a_try_is_left),
        TEST(a_scan_skips_no_page_wherever_it_is_left),
    };
    results =
        mmap(NULL, sizeof *results, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(results != MAP_FAILED);
    return cmocka_run_group_tests(tests, NULL, NULL);
}
