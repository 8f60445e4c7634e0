/* A checkpoint raises the floor while the log thread recycles. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "rig/wrap.h"
#include "store/log/log_private.h"

enum { SEGMENT_BYTES = 64 * 1024, SEGMENTS = 4 };

static Log *raised; /* its floor rises to the head at the next write of SUPER */

WRAP(Status, super_write, const char *dir, Super *super, bool is_first) {
    if (raised)
        log_set_floor(raised, log_head(raised));
    raised = NULL;
    return __real_super_write(dir, super, is_first);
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

static void a_start_misses_no_segment_that_was_recycled(void **state) {
    char dir[] = "/tmp/log_recycle_test.XXXXXX", command[100];
    assert_non_null(mkdtemp(dir));
    Log *log = open_log(dir);
    for (int i = 0; i < SEGMENTS; i++)
        fill_a_segment(log);
    raised = log;
    log_set_floor(log, log_position_of(2, 0));
    log_commit_now(log);
    log_close(log);

    log = open_log(dir);
    assert_int_equal(log_size_of(log, SEGMENTS - 1), 0);
    log_close(log);
    (void)snprintf(command, sizeof command, "rm -r %s", dir);
    assert_int_equal(system(command), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_start_misses_no_segment_that_was_recycled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
