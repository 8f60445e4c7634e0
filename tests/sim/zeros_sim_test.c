/* Who fills the log's space with zeros, and how much a commit has to wait for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "clock_sim.h"
#include "disk_sim.h"
#include "store/format/path.h"
#include "store/log/log_private.h"

enum {
    SEGMENT_BYTES = 4 * 1024 * 1024,
    PAGE_BYTES = 4096,
    SMALL_BYTES = 100, /* its block takes one page */
    LARGE_BYTES = 16 * 1024,
    LAP_BYTES = SEGMENT_BYTES / 32, /* so much tells the log its pace */
    SMALL_PER_SEGMENT = SEGMENT_BYTES / PAGE_BYTES,
    LARGE_PER_SEGMENT = SEGMENT_BYTES / LARGE_BYTES,
    FAST_MS = 1, /* between two commits */
    SLOW_MS = 100,
};

static LogOptions options;
static uint64_t found, acknowledged;
static bool makes_spares_early;  /* as the log thread does */
static DiskSimWrites awaited;    /* before the commits were handed back */
static uint64_t unawaited_bytes; /* after that */

static void on_record(void *cookie, const Record *record, LogPosition at, uint64_t damaged_bytes) {
    assert_int_equal(damaged_bytes, 0);
    assert_int_equal(record->index, ++found);
}

static void on_done(Worker *home, WriteBatch *batch) {
    const DiskSimWrites writes = disk_sim_take_writes();
    awaited.bytes += writes.bytes;
    awaited.zeroed_bytes += writes.zeroed_bytes;
    awaited.into_unwritten += writes.into_unwritten;
    acknowledged += batch->status == OK;
}

static Log *open_log(void) {
    Log *log;
    LogReport report;
    found = 0;
    assert_int_equal(log_open(&options, on_record, NULL, &report, &log), OK);
    log_report_done(&report);
    assert_true(found >= acknowledged);
    acknowledged = found;
    return log;
}

static Log *new_log(uint64_t seed, uint64_t sync_interval_ns) {
    disk_sim_reset(seed, 0);
    options = (LogOptions){
        .dir = "/store", .segment_bytes = SEGMENT_BYTES, .sync_interval_ns = sync_interval_ns};
    acknowledged = 0;
    makes_spares_early = false;
    return open_log();
}

/* Returns the writes that these commits have waited for. */
static DiskSimWrites commit(Log *log, unsigned count, size_t payload_len, uint64_t pause_ms) {
    static const char payload[LAP_BYTES] = "some";
    (void)disk_sim_take_writes();
    awaited = (DiskSimWrites){0};
    unawaited_bytes = 0;
    for (unsigned i = 0; i < count && !disk_sim_is_stopped(); i++) {
        Record record = {.type = RECORD_PUBLISH,
                         .group = 1,
                         .index = acknowledged + 1,
                         .payload = {payload, payload_len}};
        WriteBatch batch = {.bytes = shared_new(record_bytes(&record)),
                            .len = record_bytes(&record),
                            .record_count = 1,
                            .done = on_done};
        record_write(&record, shared_bytes(batch.bytes));
        if (makes_spares_early && log_spare_count(log) == 0 && !log_is_failed(log))
            log_ask_for_spare(log, 0);
        log_submit(log, &batch);
        log_commit_now(log);
        unawaited_bytes += disk_sim_take_writes().bytes;
        shared_unref(batch.bytes);
        clock_sim_move(pause_ms * NS_PER_MS);
    }
    return awaited;
}

static void end(Log *log) {
    log_close(log);
    disk_sim_done();
}

/* Some commits bring the zeros, and all others find them. */
static void assert_few_first_writes(DiskSimWrites writes, unsigned commits) {
    assert_in_range(writes.into_unwritten, 1, commits / 10);
}

static void commits_of_a_slow_log_find_zeros_everywhere(void **state) {
    Log *log = new_log(1, 0);
    (void)commit(log, 100, SMALL_BYTES, FAST_MS); /* a burst in the past counts for nothing */
    DiskSimWrites writes = commit(log, 2 * SMALL_PER_SEGMENT, SMALL_BYTES, SLOW_MS);
    assert_int_equal(writes.zeroed_bytes, 2 * SEGMENT_BYTES);
    assert_int_equal(writes.into_unwritten, 0);
    end(log);
}

static void rare_large_blocks_do_not_make_a_log_fast(void **state) {
    Log *log = new_log(1, 0);
    for (unsigned i = 0; i < 3 * SEGMENT_BYTES / LAP_BYTES; i++) {
        assert_int_equal(commit(log, 3, SMALL_BYTES, FAST_MS).into_unwritten, 0);
        (void)commit(log, 1, LAP_BYTES, 60000);
    }
    end(log);
}

static void commits_of_a_fast_log_wait_for_no_segment_of_zeros(void **state) {
    Log *log = new_log(1, 0);
    (void)commit(log, SMALL_PER_SEGMENT - 100, SMALL_BYTES, SLOW_MS);
    DiskSimWrites writes = commit(log, 2 * SMALL_PER_SEGMENT, SMALL_BYTES, FAST_MS);
    assert_int_equal(writes.zeroed_bytes, 0);
    assert_few_first_writes(writes, 2 * SMALL_PER_SEGMENT);
    end(log);
}

/* The first segment of a new store is a sixteenth of a whole one. */
static void the_first_upload_into_a_store_waits_for_no_segment_of_zeros(void **state) {
    Log *log = new_log(1, 0);
    (void)commit(log, SMALL_PER_SEGMENT - SMALL_PER_SEGMENT / 16, SMALL_BYTES, SLOW_MS);
    clock_sim_move(60 * (uint64_t)NS_PER_S);
    assert_int_equal(commit(log, LARGE_PER_SEGMENT, LARGE_BYTES, FAST_MS).zeroed_bytes, 0);
    end(log);
}

static void an_upload_is_written_once_with_small_blocks_between(void **state) {
    Log *log = new_log(1, 0);
    for (unsigned i = 0; i < LARGE_PER_SEGMENT; i++) {
        DiskSimWrites large = commit(log, 1, LARGE_BYTES, FAST_MS);
        DiskSimWrites small = commit(log, 3, SMALL_BYTES, FAST_MS);
        assert_int_equal(large.zeroed_bytes + small.zeroed_bytes, 0);
        assert_in_range(large.bytes, LARGE_BYTES, LARGE_BYTES + PAGE_BYTES);
        assert_int_equal(small.bytes, 3 * PAGE_BYTES);
    }
    end(log);
}

static void small_commits_get_their_zeros_soon_after_an_upload(void **state) {
    enum { IN_A_ROW = 16 };
    Log *log = new_log(1, 0);
    (void)commit(log, LARGE_PER_SEGMENT, LARGE_BYTES, FAST_MS);
    assert_int_equal(commit(log, IN_A_ROW, SMALL_BYTES, FAST_MS).bytes, IN_A_ROW * PAGE_BYTES);
    assert_true(commit(log, 1, SMALL_BYTES, FAST_MS).bytes > PAGE_BYTES);
    assert_int_equal(commit(log, 1, SMALL_BYTES, FAST_MS).bytes, PAGE_BYTES);
    DiskSimWrites writes = commit(log, 2 * SMALL_PER_SEGMENT, SMALL_BYTES, FAST_MS);
    assert_in_range(writes.bytes, 3 * SEGMENT_BYTES, 4 * SEGMENT_BYTES); /* each byte twice */
    log_close(log);
    end(open_log());
}

static void a_single_put_waits_for_few_zeros(void **state) {
    enum { WHOLE_SEGMENT_BYTES = 64 * 1024 * 1024, COMMITS = 600 };
    log_close(new_log(1, 0));
    options.segment_bytes = WHOLE_SEGMENT_BYTES;
    Log *log = open_log();
    (void)commit(log, 4 * SEGMENT_BYTES / LAP_BYTES, LAP_BYTES, FAST_MS);
    uint64_t with_zeros = 0;
    for (unsigned i = 0; i < COMMITS; i++) {
        uint64_t bytes = commit(log, 1, SMALL_BYTES, FAST_MS).bytes;
        assert_in_range(bytes, PAGE_BYTES, PAGE_BYTES + 128 * 1024);
        with_zeros += bytes > PAGE_BYTES;
    }
    assert_in_range(with_zeros, 1, COMMITS / 30);
    end(log);
}

static void small_commits_get_their_zeros_after_a_restart_too(void **state) {
    Log *log = new_log(1, 0);
    (void)commit(log, LARGE_PER_SEGMENT, LARGE_BYTES, FAST_MS);
    log_close(log);
    log = open_log();
    assert_few_first_writes(commit(log, 500, SMALL_BYTES, SLOW_MS), 500);
    end(log);
}

static void with_sync_interval_a_fast_log_writes_no_zeros(void **state) {
    Log *log = new_log(1, 60 * (uint64_t)NS_PER_S);
    DiskSimWrites writes = commit(log, 2 * SMALL_PER_SEGMENT, SMALL_BYTES, FAST_MS);
    assert_int_equal(writes.zeroed_bytes, 0);
    assert_int_equal(writes.bytes, 2 * SEGMENT_BYTES);
    end(log);
}

/* open_log compares. The cuts go through all commits from one with zeros to the next. */
static void zeros_cost_no_block_in_a_power_cut(void **state) {
    Log *log = new_log(1, 0);
    (void)commit(log, SMALL_PER_SEGMENT + 1, SMALL_BYTES, FAST_MS);
    uint64_t with_zeros = 0;
    for (unsigned calls = 1; calls <= 40; calls++) {
        disk_sim_stop_after(calls);
        with_zeros += commit(log, 100, SMALL_BYTES, FAST_MS).into_unwritten;
        log_close(log);
        disk_sim_power_cut();
        log = open_log();
    }
    assert_true(with_zeros > 10);
    end(log);
}

/* The head has only just begun. It and the spare are only allocated. */
static Log *new_fast_log(uint64_t seed, uint64_t sync_interval_ns) {
    Log *log = new_log(seed, sync_interval_ns);
    (void)commit(log, SMALL_PER_SEGMENT + 1, SMALL_BYTES, FAST_MS);
    makes_spares_early = true;
    log_ask_for_spare(log, 0);
    return log;
}

static void the_helper_zeroes_the_next_segment_in_step_with_a_fast_log(void **state) {
    Log *log = new_fast_log(1, 0);
    for (unsigned i = 1; i < SMALL_PER_SEGMENT; i++) {
        (void)commit(log, 1, SMALL_BYTES, FAST_MS);
        assert_in_range(unawaited_bytes, 0, 2 * PAGE_BYTES);
    }
    DiskSimWrites writes = commit(log, 2 * SMALL_PER_SEGMENT, SMALL_BYTES, FAST_MS);
    assert_int_equal(writes.into_unwritten, 0);
    assert_int_equal(writes.zeroed_bytes, 0);
    assert_int_equal(writes.bytes, 2 * SEGMENT_BYTES);
    assert_int_equal(unawaited_bytes, 2 * SEGMENT_BYTES);
    log_close(log);
    end(open_log());
}

/* In segments of the usual size, these blocks are not large ones. */
static void the_helper_adds_no_writes_to_blocks_of_16_kib(void **state) {
    Log *log = new_fast_log(1, 0);
    (void)disk_sim_take_writes();
    log_zeros_keep_step(log, LARGE_BYTES);
    assert_int_equal(disk_sim_take_writes().bytes, 0);
    log_zeros_keep_step(log, LARGE_BYTES - PAGE_BYTES);
    assert_int_not_equal(disk_sim_take_writes().bytes, 0);
    end(log);
}

static void the_helper_writes_no_zeros_that_are_not_needed(void **state) {
    Log *log = new_fast_log(1, 0);
    (void)commit(log, 2 * LARGE_PER_SEGMENT, LARGE_BYTES, FAST_MS);
    assert_int_equal(unawaited_bytes, 0);
    end(log);

    log = new_fast_log(1, 60 * (uint64_t)NS_PER_S);
    (void)commit(log, 2 * SMALL_PER_SEGMENT, SMALL_BYTES, FAST_MS);
    assert_int_equal(unawaited_bytes, 0);
    end(log);

    log = new_log(1, 0); /* a slow log gets its spares with zeros */
    makes_spares_early = true;
    (void)commit(log, 2 * SMALL_PER_SEGMENT, SMALL_BYTES, SLOW_MS);
    assert_int_equal(unawaited_bytes, 0);
    end(log);
}

static void the_helper_does_not_zero_a_segment_that_is_larger_than_the_head(void **state) {
    Log *log = new_fast_log(1, 0);
    log_cut_head(log, SEGMENT_BYTES / 4);
    (void)commit(log, SMALL_PER_SEGMENT / 8, SMALL_BYTES, FAST_MS);
    assert_int_equal(unawaited_bytes, 0);
    end(log);
}

static void a_late_piece_does_not_lengthen_a_spare_that_was_cut(void **state) {
    Log *log = new_fast_log(1, 0);
    const Segment *spare = log_spare_at(log, 0);
    CLEANUP(path_free) char *path = path_numbered(log->log_dir, "spare.", spare->number, "");
    assert_int_equal(mailbox_open(&log->box), OK);
    assert_int_equal(mailbox_open(&log->helper_box), OK);
    log->is_threaded = true;
    log_zeros_keep_step(log, PAGE_BYTES);
    log->is_threaded = false;
    Mail *piece = mailbox_take(log->helper_box);
    assert_non_null(piece);

    log_cut_spare(log, spare, PAGE_BYTES);
    piece->arrive(NULL, piece);
    (void)commit(log, 10, SMALL_BYTES, FAST_MS);
    uint64_t bytes;
    (void)disk_sim_bytes(path, &bytes);
    assert_int_equal(bytes, PAGE_BYTES);
    assert_int_equal(log->jobs_out, 0);
    mailbox_close(log->helper_box);
    end(log);
}

/* open_log compares. Each call around the change of segments fails once, or is the last one. */
static void pieces_cost_no_block_in_a_failure_or_a_power_cut(void **state) {
    enum { CALLS = 30, COMMITS_LEFT = 4 };
    for (unsigned run = 0; run < 2 * CALLS; run++) {
        Log *log = new_fast_log(run, 0);
        (void)commit(log, SMALL_PER_SEGMENT - 1 - COMMITS_LEFT, SMALL_BYTES, FAST_MS);
        assert_int_equal(unawaited_bytes, SEGMENT_BYTES);
        if (run < CALLS)
            disk_sim_stop_after(1 + run);
        else
            disk_sim_fail_after(1 + run - CALLS);
        (void)commit(log, CALLS, SMALL_BYTES, FAST_MS);
        disk_sim_stop_now();
        log_close(log);
        disk_sim_power_cut();
        end(open_log());
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(commits_of_a_slow_log_find_zeros_everywhere),
        cmocka_unit_test(rare_large_blocks_do_not_make_a_log_fast),
        cmocka_unit_test(commits_of_a_fast_log_wait_for_no_segment_of_zeros),
        cmocka_unit_test(the_first_upload_into_a_store_waits_for_no_segment_of_zeros),
        cmocka_unit_test(an_upload_is_written_once_with_small_blocks_between),
        cmocka_unit_test(small_commits_get_their_zeros_soon_after_an_upload),
        cmocka_unit_test(a_single_put_waits_for_few_zeros),
        cmocka_unit_test(small_commits_get_their_zeros_after_a_restart_too),
        cmocka_unit_test(with_sync_interval_a_fast_log_writes_no_zeros),
        cmocka_unit_test(zeros_cost_no_block_in_a_power_cut),
        cmocka_unit_test(the_helper_zeroes_the_next_segment_in_step_with_a_fast_log),
        cmocka_unit_test(the_helper_adds_no_writes_to_blocks_of_16_kib),
        cmocka_unit_test(the_helper_writes_no_zeros_that_are_not_needed),
        cmocka_unit_test(the_helper_does_not_zero_a_segment_that_is_larger_than_the_head),
        cmocka_unit_test(a_late_piece_does_not_lengthen_a_spare_that_was_cut),
        cmocka_unit_test(pieces_cost_no_block_in_a_failure_or_a_power_cut),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
