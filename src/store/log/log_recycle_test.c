/* Recycling leaves a log that a start can read, whenever the power fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rig/wrap.h"
#include "store/log/log_private.h"
#include "store/log/log_space.h"

enum { SEGMENT_BYTES = 64 * 1024, SEGMENTS = 4 };

static Log *raised; /* its floor rises to the head at the next write of SUPER */

WRAP(Status, super_write, const char *dir, Super *super, bool is_first) {
    if (raised)
        log_set_floor(raised, log_head(raised));
    raised = NULL;
    return __real_super_write(dir, super, is_first);
}

static unsigned unsynced_renames, cuts;

WRAP(Status, disk_rename, const char *from, const char *to) {
    unsynced_renames++;
    return __real_disk_rename(from, to);
}

WRAP(Status, disk_sync_dir, const char *path) {
    unsynced_renames = 0;
    return __real_disk_sync_dir(path);
}

static uint64_t free_bytes; /* 0: those of the real volume */

WRAP(Status, disk_free_bytes, const char *path, uint64_t *out_free, uint64_t *out_total) {
    const Status status = __real_disk_free_bytes(path, out_free, out_total);
    if (free_bytes)
        *out_free = free_bytes;
    return status;
}

WRAP(Status, disk_cut, DiskFile *file, uint64_t bytes) {
    uint64_t before;
    assert_int_equal(disk_size(file, &before), OK);
    if (free_bytes)
        free_bytes += before - bytes;
    assert_int_equal(unsynced_renames, 0);
    cuts++;
    return __real_disk_cut(file, bytes);
}

static void visit(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    assert_int_equal(damaged_bytes, 0);
}

static Log *open_log(const char *dir) {
    const LogOptions options = {.dir = dir, .segment_bytes = SEGMENT_BYTES};
    LogReport report;
    Log *log;
    assert_int_equal(log_open(&options, visit, NULL, &report, &log), OK);
    log_report_done(&report);
    return log;
}

static void on_done(Worker *home, WriteBatch *batch) {
    assert_int_equal(batch->status, OK);
}

static void fill_a_segment(Log *log) {
    static char payload[SEGMENT_BYTES / 2];
    const Record record = {.type = RECORD_PUBLISH,
                           .group = 1,
                           .index = 1,
                           .payload = slice_from(payload, sizeof payload)};
    WriteBatch batch = {.len = record_bytes(&record), .record_count = 1, .done = on_done};
    batch.bytes = shared_new(batch.len);
    record_write(&record, shared_bytes(batch.bytes));
    log_submit(log, &batch);
    log_commit_now(log);
    shared_unref(batch.bytes);
}

static Log *make_filled_log(char *dir_template) {
    assert_non_null(mkdtemp(dir_template));
    Log *log = open_log(dir_template);
    for (int i = 0; i < SEGMENTS; i++)
        fill_a_segment(log);
    return log;
}

static void remove_log(Log *log, const char *dir) {
    char command[100];
    log_close(log);
    (void)snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

/* A checkpoint raises the floor while the log thread recycles. */
static void a_start_misses_no_segment_that_was_recycled(void **state) {
    char dir[] = "/tmp/log_recycle_test.XXXXXX";
    Log *log = make_filled_log(dir);
    raised = log;
    log_set_floor(log, log_position_of(2, 0));
    log_commit_now(log);
    log_close(log);

    log = open_log(dir);
    assert_int_equal(log_size_of(log, SEGMENTS - 1), 0);
    remove_log(log, dir);
}

/* Else a power cut could bring it back as a segment that lacks its end. */
static void check_cut_of_new_spare(void (*cut)(Log *log)) {
    char dir[] = "/tmp/log_recycle_test.XXXXXX";
    Log *log = make_filled_log(dir);
    log_set_floor(log, log_position_of(2, 0));
    log_commit_now(log);
    assert_int_equal(unsynced_renames, 1);
    cuts = 0;
    cut(log);
    log_commit_now(log);
    assert_int_equal(cuts, 1);
    remove_log(log, dir);
}

static void roll_to_a_smaller_segment(Log *log) {
    log_set_limits(log, &(LogLimits){.segment_bytes = SEGMENT_BYTES - BLOCK_ALIGN});
    fill_a_segment(log);
}

static void a_loan_truncates_a_spare_only_after_its_rename_is_synced(void **state) {
    check_cut_of_new_spare(log_lend_space);
}

static void a_roll_truncates_a_spare_only_after_its_rename_is_synced(void **state) {
    check_cut_of_new_spare(roll_to_a_smaller_segment);
}

static void a_roll_keeps_a_needed_spare_whole_while_little_space_is_free(void **state) {
    char dir[] = "/tmp/log_recycle_test.XXXXXX";
    Log *log = make_filled_log(dir);
    log_set_floor(log, log_position_of(2, 0));
    log_commit_now(log);
    log_set_limits(log, &(LogLimits){.segment_bytes = SEGMENT_BYTES - BLOCK_ALIGN,
                                     .free_for_spares = UINT64_MAX / 2,
                                     .spare_bytes_min = SEGMENT_BYTES});
    fill_a_segment(log);
    assert_int_equal(log_size_of(log, SEGMENTS + 1), SEGMENT_BYTES);
    remove_log(log, dir);
}

/* The head has 7 unused pages, the spare has 2, and the log leaves 2 free. */
static void check_block_after(uint64_t free_before, uint64_t free_pages, uint64_t pages,
                              Status expected) {
    char dir[] = "/tmp/log_recycle_test.XXXXXX";
    Log *log = make_filled_log(dir);
    log_set_floor(log, log_position_of(2, 0));
    log_commit_now(log);
    assert_int_equal(log_spare_count(log), 1);
    log_cut_spare(log, log_spare_at(log, 0), 2 * BLOCK_ALIGN);
    log_set_limits(log,
                   &(LogLimits){.segment_bytes = 6 * BLOCK_ALIGN, .free_min = 2 * BLOCK_ALIGN});
    free_bytes = free_before;
    log_measure_space(log);
    free_bytes = free_pages * BLOCK_ALIGN;
    cuts = 0;
    const Status status = log_make_room(log, pages * BLOCK_ALIGN);
    free_bytes = 0;
    assert_int_equal(status, expected);
    assert_int_equal(cuts != 0, status == OK);
    log_close(log);
    remove_log(open_log(dir), dir);
}

static void check_block(uint64_t free_pages, uint64_t pages, Status expected) {
    check_block_after(free_pages * BLOCK_ALIGN, free_pages, pages, expected);
}

static void a_block_gets_room_that_lies_in_several_pieces(void **state) {
    check_block(3, 10, OK);
    check_block(3, 11, ERR_FULL);
}

/* Checkpoints may leave that little for ever. */
static void a_block_gets_room_while_less_is_free_than_the_log_leaves(void **state) {
    check_block(1, 8, OK);
    check_block(1, 9, ERR_FULL);
}

static void no_room_is_freed_while_another_program_takes_the_space(void **state) {
    check_block_after(1, 3, 8, ERR_FULL);
}

static void room_is_freed_once_another_program_gives_space_back(void **state) {
    check_block_after(1, 12, 12, OK);
}

/* Only log_start knows how many the reserve needs. */
static void a_start_keeps_the_spares_of_the_reserve(void **state) {
    char dir[] = "/tmp/log_recycle_test.XXXXXX";
    Log *log = make_filled_log(dir);
    log_set_floor(log, log_position_of(SEGMENTS, 0));
    log_commit_now(log);
    for (size_t i = 0; i < log_spare_count(log); i++)
        log_cut_spare(log, log_spare_at(log, i), SEGMENT_BYTES / 2);
    const uint64_t bytes = log_spare_bytes(log);
    assert_true(bytes > SEGMENT_BYTES);
    log_close(log);

    log = open_log(dir);
    log_set_limits(log, &(LogLimits){.segment_bytes = SEGMENT_BYTES / 2, .spare_bytes_min = bytes});
    assert_int_equal(log_start(log), OK);
    log_stop(log);
    assert_int_equal(log_spare_bytes(log), bytes);
    remove_log(log, dir);
}

static void no_room_is_freed_for_a_huge_block(void **state) {
    check_block(12, 12, OK);
    check_block(12, 13, ERR_FULL);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_misses_no_segment_that_was_recycled),
        cmocka_unit_test(a_loan_truncates_a_spare_only_after_its_rename_is_synced),
        cmocka_unit_test(a_roll_truncates_a_spare_only_after_its_rename_is_synced),
        cmocka_unit_test(a_roll_keeps_a_needed_spare_whole_while_little_space_is_free),
        cmocka_unit_test(a_block_gets_room_that_lies_in_several_pieces),
        cmocka_unit_test(a_block_gets_room_while_less_is_free_than_the_log_leaves),
        cmocka_unit_test(no_room_is_freed_while_another_program_takes_the_space),
        cmocka_unit_test(room_is_freed_once_another_program_gives_space_back),
        cmocka_unit_test(a_start_keeps_the_spares_of_the_reserve),
        cmocka_unit_test(no_room_is_freed_for_a_huge_block),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
