/* Traces and wiping, with real files and without threads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "io/disk.h"
#include "rig/wrap.h"
#include "store/log/log_traces.h"
#include "store/log/log_wipe.h"

enum { SEGMENT_BYTES = 1024 * 1024, LARGE_BYTES = 600 * 1024 };

static const char secret[] = "nobody-may-read-this";
static char dir[64];
static Log *store;

static CipherOptions cipher;

static enum { CUT_WORKS, CUT_FAILS, CUT_WAITS_FOR_SYNC } cutting;
static DiskFile *cut_file; /* a power cut would undo its cut */
static uint64_t cut_bytes;

WRAP(Status, disk_cut, DiskFile *file, uint64_t bytes) {
    if (cutting != CUT_WAITS_FOR_SYNC)
        return cutting == CUT_FAILS ? ERR_IO : __real_disk_cut(file, bytes);
    cut_file = file;
    cut_bytes = bytes;
    return OK;
}

WRAP(Status, disk_sync, DiskFile *file) {
    if (file == cut_file) {
        assert_int_equal(__real_disk_cut(file, cut_bytes), OK);
        cut_file = NULL;
    }
    return __real_disk_sync(file);
}

static void visit(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    assert_int_equal(damaged_bytes, 0);
}

static void open_log_with(uint64_t segment_bytes) {
    LogReport report;
    const LogOptions options = {.dir = dir, .segment_bytes = segment_bytes, .cipher = cipher};
    assert_int_equal(log_open(&options, visit, NULL, &report, &store), OK);
    log_report_done(&report);
}

static void open_log(void) {
    open_log_with(SEGMENT_BYTES);
}

static int set_up(void **state) {
    (void)snprintf(dir, sizeof dir, "/tmp/log_wipe_test.XXXXXX");
    assert_non_null(mkdtemp(dir));
    open_log();
    return 0;
}

static int tear_down(void **state) {
    char command[100];
    log_close(store);
    cutting = CUT_WORKS;
    cut_file = NULL;
    cipher = (CipherOptions){0};
    (void)snprintf(command, sizeof command, "rm -r %s", dir);
    return system(command);
}

static bool has_secret(void) {
    char command[200];
    (void)snprintf(command, sizeof command, "grep -rq %s %s", secret, dir);
    return system(command) == 0;
}

static void on_done(Worker *home, WriteBatch *batch) {
    assert_int_equal(batch->status, OK);
}

/* A record whose payload ends with text. */
static LogPosition append(size_t len, const char *text) {
    char *payload = mem_zalloc(len + 1);
    memcpy(payload + len - strlen(text), text, strlen(text) + 1);
    const Record record = {
        .type = RECORD_PUBLISH, .group = 1, .index = 1, .payload = slice_from(payload, len)};
    WriteBatch batch = {.len = record_bytes(&record), .record_count = 1, .done = on_done};
    batch.bytes = shared_new(batch.len);
    record_write(&record, shared_bytes(batch.bytes));
    log_submit(store, &batch);
    log_commit_now(store);
    shared_unref(batch.bytes);
    mem_free(payload);
    return batch.place;
}

static void give_up_all_but_the_head(void) {
    log_set_floor(store, log_head(store));
    log_commit_now(store);
}

/* The head is a file that was a segment before, and has the secret behind its last block. */
static void reuse_a_copy(void) {
    log_note_copy(store, append(LARGE_BYTES + 100 * 1024, secret), log_trace_of(1));
    (void)append(LARGE_BYTES, "");
    give_up_all_but_the_head();
    (void)append(LARGE_BYTES, "");
    assert_true(has_secret());
}

static void wipe(void) {
    uint64_t number = log_wipe(store);
    while (!log_is_wiped(store, number))
        log_commit_now(store);
}

static void a_reused_segment_keeps_no_copy_behind_its_last_block(void **state) {
    reuse_a_copy();
    (void)append(LARGE_BYTES, "");
    assert_false(has_secret());
}

static void a_wipe_clears_the_rest_of_the_head_also_after_a_start(void **state) {
    reuse_a_copy();
    log_close(store);
    open_log();
    wipe();
    assert_false(has_secret());
    log_close(store);
    open_log();
    assert_int_equal(log_records(store), 2);
}

static void expect_due(const uint64_t *wanted, size_t count) {
    SegmentNumbers due = {0};
    (void)log_begin_erasing(store, &due);
    assert_int_equal(due.len, count);
    assert_memory_equal(due.at, wanted, count * sizeof *wanted);
    vec_done(&due);
}

static void a_due_segment_is_wiped_before_it_is_a_spare(void **state) {
    LogPosition place = append(100, secret);
    log_erase(store, place, log_trace_of(1));
    expect_due((uint64_t[]){1}, 1);
    log_leave_segment(store, log_position_segment(place));
    assert_int_equal(log_position_segment(append(100, "")), log_position_segment(place) + 1);
    assert_true(has_secret());
    give_up_all_but_the_head();
    assert_false(has_secret());
}

/* Leaves the head, which is segment 3, for a smaller one. */
static void shrink(void) {
    log_shrink(store, SEGMENT_BYTES / 4);
    log_commit_now(store);
    assert_int_equal(log_position_segment(append(100, "")), 4);
}

static void a_pass_takes_a_head_that_a_shrinking_log_could_not_cut(void **state) {
    reuse_a_copy();
    cutting = CUT_FAILS;
    shrink();
    expect_due((uint64_t[]){3}, 1);
}

static void a_pass_takes_a_head_that_an_encrypted_start_could_not_cut(void **state) {
    reuse_a_copy();
    log_close(store);
    cutting = CUT_FAILS;
    cipher = (CipherOptions){.kind = CIPHER_CHACHA, .key = LIT("key")};
    open_log();
    expect_due((uint64_t[]){3}, 1);
}

static void no_power_cut_brings_back_what_a_shrinking_log_has_cut_off(void **state) {
    reuse_a_copy();
    cutting = CUT_WAITS_FOR_SYNC;
    shrink();
    assert_false(has_secret());
}

static void no_segment_is_wiped_between_two_passes(void **state) {
    log_erase(store, append(LARGE_BYTES, secret), log_trace_of(1));
    (void)append(LARGE_BYTES, "");
    give_up_all_but_the_head();
    assert_int_equal(log_wiped_bytes(store), 0);
    wipe();
    assert_false(has_secret());
}

static void segments_grow_only_when_they_are_full(void **state) {
    log_close(store);
    open_log_with(64 * SEGMENT_BYTES);
    for (int i = 0; i < 3; i++) {
        log_leave_segment(store, log_position_segment(append(100, "")));
        assert_true(log_size_of(store, log_position_segment(append(100, ""))) <= 4 * SEGMENT_BYTES);
    }
    for (int i = 0; i < 16; i++)
        (void)append(LARGE_BYTES, "");
    assert_int_equal(log_size_of(store, log_position_segment(log_head(store))), 16 * SEGMENT_BYTES);
}

static void an_erasure_takes_the_segments_that_may_hold_a_copy(void **state) {
    LogPosition places[6];
    Buf saved = {0};
    for (size_t i = 0; i < 6; i++)
        places[i] = append(LARGE_BYTES, "");
    log_note_copy(store, places[0], log_trace_of(10));
    log_note_copy(store, places[0], log_trace_of(30));
    log_note_copy(store, places[1], log_trace_of(21));
    log_note_copy(store, places[2], LOG_TRACE_BLOB);
    log_note_late_copy(store, places[3], places[4]); /* nothing was erased there yet */
    log_erase(store, places[3], log_trace_of(20));
    log_note_eraser(store, 7, 100);
    log_note_late_copy(store, places[3], places[5]);

    log_traces_save(store, &saved);
    log_close(store);
    open_log();
    assert_false(log_has_pending_erasures(store));
    assert_int_equal(log_traces_load(store, slice_first(buf_slice(&saved), 40)), ERR_CORRUPT);
    assert_int_equal(log_traces_load(store, buf_slice(&saved)), OK);
    buf_done(&saved);
    assert_true(log_has_pending_erasures(store));
    assert_true(log_has_erased_since(store, 7, 100));
    assert_false(log_has_erased_since(store, 7, 101));
    assert_false(log_has_erased_since(store, 7 + 64, 0));

    expect_due((uint64_t[]){1, 4, 6}, 3);
    log_erase(store, places[3], LOG_TRACE_BLOB);
    expect_due((uint64_t[]){1, 3, 4, 6}, 4);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_reused_segment_keeps_no_copy_behind_its_last_block),
        TEST(a_wipe_clears_the_rest_of_the_head_also_after_a_start),
        TEST(a_due_segment_is_wiped_before_it_is_a_spare),
        TEST(a_pass_takes_a_head_that_a_shrinking_log_could_not_cut),
        TEST(a_pass_takes_a_head_that_an_encrypted_start_could_not_cut),
        TEST(no_power_cut_brings_back_what_a_shrinking_log_has_cut_off),
        TEST(no_segment_is_wiped_between_two_passes),
        TEST(segments_grow_only_when_they_are_full),
        TEST(an_erasure_takes_the_segments_that_may_hold_a_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
