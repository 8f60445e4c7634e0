/* Starts that are killed at each of their steps. The next one finds what the system still had in
 * memory; nothing of it may be missing when power is cut after that. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "clock_sim.h"
#include "disk_sim.h"
#include "store/log/log.h"

enum {
    SEGMENT_BYTES = 32768,
    CALLS_OF_NEW = 16,
    CALLS_MAX = 200,
    SEEDS = 12,
    PAYLOAD_BYTES = 3000
};

static LogOptions options;
static uint64_t found, damaged;

static void on_record(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    (void)cookie;
    (void)record;
    (void)at;
    found += damaged_bytes == 0;
    damaged += damaged_bytes != 0;
}

static void on_done(Worker *home, WriteBatch *batch) {
    (void)home;
    assert_int_equal(batch->status, OK);
}

/* NULL: the disk was stopped before it was open. */
static Log *open_log(bool *out_has_repaired) {
    Log *log;
    LogReport report;
    found = damaged = 0;
    if (log_open(&options, on_record, NULL, &report, &log) != OK)
        return NULL;
    *out_has_repaired = strstr(buf_text(&report.text), "set right") != NULL;
    log_report_done(&report);
    return log;
}

static void write_one(Log *log) {
    static const char payload[PAYLOAD_BYTES] = "some";
    static uint64_t index;
    Record record = {.type = RECORD_PUBLISH,
                     .group = 1,
                     .index = ++index,
                     .subject = LIT("s"),
                     .payload = {payload, sizeof payload}};
    WriteBatch batch = {
        .bytes = shared_new(record_bytes(&record)), .record_count = 1, .done = on_done};
    batch.len = record_bytes(&record);
    record_write(&record, shared_bytes(batch.bytes));
    log_submit(log, &batch);
    log_commit_now(log);
    shared_unref(batch.bytes);
}

/* Not in order. */
static void end(Log *log) {
    disk_sim_stop_now();
    log_close(log);
}

/* False: the start has made fewer calls, and came to its end. */
static bool start_and_kill(unsigned calls) {
    bool has_repaired;
    disk_sim_stop_after(calls);
    Log *log = open_log(&has_repaired);
    bool is_killed = disk_sim_is_stopped();
    end(log);
    disk_sim_kill();
    return is_killed;
}

/* Two starts are killed, the third one takes a record. False: the second one came to its end. */
static bool check_new_store(uint64_t seed, unsigned first_calls, unsigned calls) {
    bool has_repaired;
    disk_sim_reset(seed, 0);
    (void)start_and_kill(first_calls);
    bool is_killed = start_and_kill(calls);
    Log *log = open_log(&has_repaired);
    assert_non_null(log);
    write_one(log);
    end(log);
    disk_sim_power_cut();
    log = open_log(&has_repaired);
    assert_non_null(log);
    assert_int_equal(found, 1);
    log_close(log);
    return is_killed;
}

static void check_new_stores(void) {
    for (unsigned first_calls = 1; first_calls < CALLS_OF_NEW; first_calls++)
        for (uint64_t seed = 0; seed < SEEDS; seed++)
            for (unsigned calls = 1; check_new_store(seed, first_calls, calls); calls++)
                assert_true(calls < CALLS_MAX);
    disk_sim_done();
}

static void a_store_that_was_made_in_three_starts_outlives_a_power_cut(void **state) {
    (void)state;
    options = (LogOptions){.dir = "/store", .segment_bytes = SEGMENT_BYTES};
    check_new_stores();
}

static void an_encrypted_one_too(void **state) {
    (void)state;
    options = (LogOptions){
        .dir = "/store", .segment_bytes = SEGMENT_BYTES, .cipher = {CIPHER_AES, LIT("key"), {0}}};
    check_new_stores();
}

static void make_store_with_a_flipped_bit(uint64_t seed) {
    bool has_repaired;
    disk_sim_reset(seed, 0);
    Log *log = open_log(&has_repaired);
    assert_non_null(log);
    for (unsigned i = 0; i < 2 * SEGMENT_BYTES / PAYLOAD_BYTES; i++)
        write_one(log);
    log_close(log);
    assert_true(disk_sim_flip("/store/log/1.log", PAYLOAD_BYTES / 2, 3));
}

static void what_a_start_has_set_right_stays_right(void **state) {
    (void)state;
    bool is_killed = true, has_repaired;
    options = (LogOptions){.dir = "/store", .segment_bytes = SEGMENT_BYTES};
    for (unsigned calls = 1; is_killed; calls++) {
        assert_true(calls < CALLS_MAX);
        for (uint64_t seed = 0; seed < SEEDS; seed++) {
            make_store_with_a_flipped_bit(seed);
            is_killed = start_and_kill(calls);
            Log *log = open_log(&has_repaired);
            assert_non_null(log);
            end(log);
            disk_sim_power_cut();
            log = open_log(&has_repaired);
            assert_non_null(log);
            assert_false(has_repaired);
            assert_int_equal(damaged, 0);
            log_close(log);
        }
    }
    disk_sim_done();
}

static void a_full_disk_starts_without_the_third_copy_of_the_key(void **state) {
    (void)state;
    options = (LogOptions){
        .dir = "/store", .segment_bytes = SEGMENT_BYTES, .cipher = {CIPHER_AES, LIT("key"), {0}}};
    bool has_repaired;
    disk_sim_reset(1, 0);
    Log *log = open_log(&has_repaired);
    write_one(log);
    log_close(log);
    assert_true(disk_sim_flip("/store/KEY", 20, 3));
    disk_sim_set_capacity(disk_sim_used());
    log = open_log(&has_repaired);
    assert_non_null(log);
    assert_int_equal(found, 1);
    log_close(log);
    disk_sim_done();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_store_that_was_made_in_three_starts_outlives_a_power_cut),
        cmocka_unit_test(an_encrypted_one_too),
        cmocka_unit_test(what_a_start_has_set_right_stays_right),
        cmocka_unit_test(a_full_disk_starts_without_the_third_copy_of_the_key),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
