/* A backup of a log that is written while it is read, or lies on a failing sector. */
#include <ftw.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "io/disk.h"
#include "rig/wrap.h"
#include "store/format/checkpoint.h"
#include "store/log/log.h"
#include "store/log/log_shorten.h"
#include "store/log/log_traces.h"
#include "store/log/log_wipe.h"
#include "store/tool/backup.h"
#include "store/tool/store_check.h"
#include "store/tool/store_snapshot.h"

enum { SEGMENT_BYTES = 64 * 1024, PAGE_BYTES = 4096, OVERTAKING = 5 };

static Log *served;
static size_t overtaken_at; /* in the next read of a segment; 0: nowhere */
static uint64_t failing_at; /* the page of the store's segments that no read gives; 0: none */

static unsigned opens;        /* of files, so far */
static unsigned failing_open; /* the one that fails; 0: none */
static bool is_killed;        /* all later ones fail too */

static bool is_slow;           /* the store makes two checkpoints whenever a segment is opened */
static bool is_checkpoint_due; /* or one, once */
static uint64_t generation;

static void write_checkpoint(void) {
    LogPosition older_floor;
    CheckpointWriter *writer = checkpoint_begin("./store", ++generation);
    assert_int_equal(checkpoint_finish(writer, log_head(served), &older_floor), OK);
}

static void on_done(Worker *home, WriteBatch *batch) {
    assert_int_equal(batch->status, OK);
}

static void write_block(void) {
    static const char payload[3000] = "some";
    const Record record = {
        .type = RECORD_PUBLISH, .group = 1, .payload = {payload, sizeof payload}};
    size_t len = record_bytes(&record);
    WriteBatch batch = {.bytes = shared_new(len), .len = len, .record_count = 1, .done = on_done};
    record_write(&record, shared_bytes(batch.bytes));
    log_submit(served, &batch);
    log_commit_now(served);
    shared_unref(batch.bytes);
}

static unsigned erasing_in; /* opens and reads until the store erases; 0: never */

/* Gives up and overwrites the segments so far that have nothing live. */
static void count_down_to_erasing(void) {
    if (erasing_in == 0 || --erasing_in)
        return;
    SegmentNumbers due = {0};
    uint64_t head = log_position_segment(log_head(served));
    for (uint64_t segment = 2; segment <= head; segment++)
        log_erase(served, log_position_of(segment, 0), log_trace_of(1));
    (void)log_begin_erasing(served, &due);
    vec_done(&due);
    log_leave_segment(served, head);
    write_block();
    log_set_floor(served, log_head(served));
    log_commit_now(served);
}

static unsigned shortening_in;        /* opens until the store shortens; 0: never */
static uint64_t shortened_generation; /* older checkpoints need the end that has gone */

/* Keeps two blocks. */
static void shorten(uint64_t segment) {
    log_shorten(served, log_position_of(segment, PAGE_BYTES + 200));
    log_commit_now(served);
}

static void count_down_to_shortening(void) {
    if (shortening_in == 0 || --shortening_in)
        return;
    shortened_generation = generation + 1;
    write_checkpoint();
    write_checkpoint();
    shorten(1);
}

WRAP(Status, disk_read, DiskFile *file, void *to, size_t len, uint64_t offset) {
    count_down_to_erasing();
    size_t first = overtaken_at;
    uint64_t size;
    assert_int_equal(disk_size(file, &size), OK);
    if (failing_at && size == SEGMENT_BYTES && offset <= failing_at && failing_at < offset + len)
        return ERR_IO;
    if (!first || len != SEGMENT_BYTES)
        return __real_disk_read(file, to, len, offset);
    overtaken_at = 0;
    static char early[SEGMENT_BYTES]; /* an unbuffered read cannot end within a page */
    assert_int_equal(__real_disk_read(file, to, len, offset), OK);
    memcpy(early, to, first);
    for (int i = 0; i < OVERTAKING; i++)
        write_block();
    const Status status = __real_disk_read(file, to, len, offset);
    memcpy(to, early, first);
    return status;
}

WRAP(Status, disk_open, const char *path, int flags, DiskFile **out_file) {
    count_down_to_erasing();
    count_down_to_shortening();
    bool is_first_segment = strstr(path, "store/") && strstr(path, "/1.log");
    for (int i = 0; i < 2 && is_slow && strstr(path, "store/") && strstr(path, ".log"); i++)
        write_checkpoint();
    if (is_checkpoint_due && is_first_segment) {
        is_checkpoint_due = false;
        write_checkpoint();
    }
    if (is_killed && failing_open && opens >= failing_open)
        return ERR_IO;
    return ++opens == failing_open ? ERR_IO : __real_disk_open(path, flags, out_file);
}

static void count_whole(void *cookie, const Record *record, LogPosition at,
                        uint64_t damaged_bytes) {
    assert_int_equal(damaged_bytes, 0);
    ++*(unsigned *)cookie;
}

static Log *open_log(const char *dir, unsigned *out_records) {
    Log *log;
    LogReport report;
    *out_records = 0;
    const LogOptions options = {.dir = dir, .segment_bytes = SEGMENT_BYTES};
    assert_int_equal(log_open(&options, count_whole, out_records, &report, &log), OK);
    log_report_done(&report);
    return log;
}

static int remove_entry(const char *path, const struct stat *info, int kind, struct FTW *where) {
    return remove(path);
}

static void a_writer_that_overtakes_the_reader_leaves_no_hole(void **state) {
    for (size_t at = PAGE_BYTES; at <= OVERTAKING * PAGE_BYTES; at += PAGE_BYTES / 2) {
        BackupReport report;
        unsigned records;
        char dir[] = "/tmp/backup_race_XXXXXX";
        assert_int_equal(chdir(mkdtemp(dir)), 0);
        served = open_log("./store", &records);
        write_block();
        overtaken_at = at;
        assert_int_equal(backup_run("./store", "./backup", &report), OK);
        assert_int_equal(overtaken_at, 0);
        log_close(served);
        log_close(open_log("./backup", &records));
        assert_int_equal(records, 1 + OVERTAKING);
        assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    }
}

static uint64_t back_up_over(uint64_t page) {
    BackupReport report;
    failing_at = page * PAGE_BYTES;
    assert_int_equal(backup_run("./store", "./backup", &report), OK);
    failing_at = 0;
    return report.damaged_blocks;
}

/* Each block takes a page. */
static void a_block_that_the_disk_does_not_give_is_counted(void **state) {
    enum { BLOCKS = 4 };
    for (uint64_t page = 1; page < BLOCKS; page++) {
        unsigned records;
        char dir[] = "/tmp/backup_race_XXXXXX";
        assert_int_equal(chdir(mkdtemp(dir)), 0);
        served = open_log("./store", &records);
        for (int i = 0; i < BLOCKS; i++)
            write_block();
        log_close(served);
        assert_int_equal(back_up_over(page), 1);
        assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    }
}

/* While the server runs, nothing else tells that its last block was acknowledged. */
static void an_unreadable_end_of_the_log_is_not_taken_for_unwritten(void **state) {
    char dir[] = "/tmp/backup_race_XXXXXX";
    StoreCheck check;
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    served = open_log("./store", &(unsigned){0});
    write_block();
    write_block();
    assert_int_equal(back_up_over(1), 1);
    failing_at = PAGE_BYTES;
    assert_int_equal(store_check("./store", (Slice){0}, NULL, &check), OK);
    failing_at = 0;
    assert_false(store_check_is_whole(&check));
    store_check_done(&check);
    log_close(served);
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void a_backup_keeps_a_block_that_the_disk_no_longer_gives(void **state) {
    enum { BLOCKS = 4 };
    for (uint64_t page = 1; page < BLOCKS; page++) {
        unsigned records;
        char dir[] = "/tmp/backup_race_XXXXXX";
        assert_int_equal(chdir(mkdtemp(dir)), 0);
        served = open_log("./store", &records);
        for (int i = 0; i < BLOCKS; i++)
            write_block();
        assert_int_equal(back_up_over(0), 0);
        write_block();
        log_close(served);
        uint64_t damaged_blocks = back_up_over(page);
        log_close(open_log("./backup", &records));
        assert_int_equal(records, BLOCKS + 1);
        assert_int_equal(damaged_blocks, 0);
        assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    }
}

static void write_store(const char *dir, int blocks) {
    served = open_log(dir, &(unsigned){0});
    for (int i = 0; i < blocks; i++)
        write_block();
    log_close(served);
}

static unsigned count_records(const char *dir) {
    unsigned records;
    log_close(open_log(dir, &records));
    return records;
}

/* False: the backup has opened fewer than nth files. */
static bool back_up_with_failing_open(unsigned nth, const char *target, Status *out_status) {
    BackupReport report;
    opens = 0;
    failing_open = nth;
    *out_status = backup_run("./store", target, &report);
    failing_open = 0;
    return opens >= nth;
}

static void a_file_that_does_not_open_is_not_taken_for_recycled(void **state) {
    enum { BLOCKS = 20 }; /* two segments */
    char dir[] = "/tmp/backup_race_XXXXXX";
    Status status;
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    write_store("./store", BLOCKS);
    for (unsigned nth = 1; back_up_with_failing_open(nth, "./backup", &status); nth++) {
        if (status == OK)
            assert_int_equal(count_records("./backup"), BLOCKS);
        (void)nftw("./backup", remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    }
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void a_file_that_does_not_open_leaves_a_target_of_other_entries_refused(void **state) {
    static const char *const targets[] = {"./other", "./later"};
    char dir[] = "/tmp/backup_race_XXXXXX";
    BackupReport report;
    Status status;
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    write_store("./other", 2);
    write_store("./first", 2);
    assert_int_equal(system("cp -r first store"), 0);
    write_store("./first", 5);
    assert_int_equal(backup_run("./first", "./later", &report), OK);
    for (size_t i = 0; i < sizeof targets / sizeof targets[0]; i++)
        for (unsigned nth = 1; back_up_with_failing_open(nth, targets[i], &status); nth++)
            assert_int_not_equal(status, OK);
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void a_backup_ends_though_its_log_takes_longer_than_two_checkpoints(void **state) {
    enum { BLOCKS = 40 }; /* three segments */
    char dir[] = "/tmp/backup_race_XXXXXX";
    BackupReport report;
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    write_store("./store", BLOCKS);
    served = open_log("./store", &(unsigned){0});
    write_checkpoint();
    is_slow = true;
    Status status = backup_run("./store", "./backup", &report);
    is_slow = false;
    log_close(served);
    assert_int_equal(status, OK);
    assert_int_equal(report.segments, 3);
    assert_int_equal(report.damaged_blocks, 0);
    assert_int_equal(count_records("./backup"), BLOCKS);
    assert_int_not_equal(access("./backup/checkpoint.1", F_OK), 0);
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void a_checkpoint_that_the_store_dropped_during_the_run_is_left_out(void **state) {
    char dir[] = "/tmp/backup_race_XXXXXX";
    BackupReport report;
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    write_store("./store", 20);
    served = open_log("./store", &(unsigned){0});
    generation = 0;
    write_checkpoint();
    write_checkpoint();
    is_checkpoint_due = true;
    assert_int_equal(backup_run("./store", "./backup", &report), OK);
    log_close(served);
    assert_int_not_equal(access("./backup/checkpoint.1", F_OK), 0);
    assert_int_equal(access("./backup/checkpoint.2", F_OK), 0);
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void expect_whole(const char *dir) {
    StoreCheck check;
    assert_int_equal(store_check(dir, (Slice){0}, NULL, &check), OK);
    assert_true(store_check_is_whole(&check));
    store_check_done(&check);
}

/* The first run has block 1. The store recycles block 2 before the second run, which has 3 to 22.
 */
static void a_run_that_is_killed_leaves_the_run_before_it(void **state) {
    char dir[] = "/tmp/backup_race_XXXXXX";
    BackupReport first;
    RestoreReport report;
    Status status;
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    served = open_log("./store", &(unsigned){0});
    write_block();
    write_checkpoint();
    assert_int_equal(backup_run("./store", "./first", &first), OK);
    write_block();
    log_leave_segment(served, 1);
    for (int i = 0; i < 20; i++)
        write_block();
    write_checkpoint();
    log_add_live(served, log_position_of(2, 0), 1);
    log_set_floor(served, log_head(served));
    log_commit_now(served);
    log_close(served);
    for (unsigned nth = 1;; nth++) {
        assert_int_equal(system("rm -rf backup copy && cp -r first backup"), 0);
        is_killed = true;
        bool was_killed = back_up_with_failing_open(nth, "./backup", &status);
        is_killed = false;
        expect_whole("./backup");
        assert_int_equal(backup_restore("./backup", "./copy", &(RestorePoint){0}, &report), OK);
        assert_int_equal(report.damaged_blocks, 0);
        assert_int_equal(report.last_block, status == OK ? 22 : 1);
        assert_int_equal(report.checkpoint, status == OK ? generation : generation - 1);
        expect_whole("./copy");
        if (!was_killed)
            break;
    }
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void a_segment_that_is_erased_during_a_check_is_no_damage(void **state) {
    for (unsigned nth = 1, left = 0; left == 0; nth++) {
        char dir[] = "/tmp/backup_race_XXXXXX";
        assert_int_equal(chdir(mkdtemp(dir)), 0);
        write_store("./store", 50);
        served = open_log("./store", &(unsigned){0});
        log_add_live(served, log_position_of(1, 0), 1);
        if (nth % 2 == 0)
            log_add_live(served, log_position_of(3, 0), 1);
        erasing_in = (nth + 1) / 2;
        expect_whole("./store");
        left = erasing_in;
        erasing_in = 0;
        log_close(served);
        assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    }
}

/* The entry that made a segment dead lies in a newer one than the run has listed. */
static void a_run_that_misses_a_segment_copies_the_log_that_came_since(void **state) {
    for (unsigned nth = 1, left = 0; left == 0; nth++) {
        char dir[] = "/tmp/backup_race_XXXXXX";
        BackupReport report;
        assert_int_equal(chdir(mkdtemp(dir)), 0);
        write_store("./store", 50);
        served = open_log("./store", &(unsigned){0});
        erasing_in = nth;
        assert_int_equal(backup_run("./store", "./backup", &report), OK);
        left = erasing_in;
        erasing_in = 0;
        log_close(served);
        if (access("./backup/log/2.log", F_OK) != 0)
            assert_int_equal(report.last_block, 51);
        assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    }
}

/* Leaves the segments 1, 3 and 4. */
static void recycle_second_segment(void) {
    while (log_position_segment(log_head(served)) < 4)
        write_block();
    log_add_live(served, log_position_of(1, 0), 1);
    log_add_live(served, log_position_of(3, 0), 1);
    write_checkpoint();
    log_set_floor(served, log_head(served));
    log_commit_now(served);
}

/* The first run ends in the part that goes. */
static void a_shortened_segment_is_no_damage_and_no_other_history(void **state) {
    char dir[] = "/tmp/backup_race_XXXXXX";
    assert_int_equal(chdir(mkdtemp(dir)), 0);
    write_store("./store", 10);
    assert_int_equal(back_up_over(0), 0);
    served = open_log("./store", &(unsigned){0});
    recycle_second_segment();
    shorten(1);
    shorten(3);
    assert_int_equal(log_size_of(served, 1), 2 * PAGE_BYTES);
    assert_int_equal(log_size_of(served, 3), SEGMENT_BYTES); /* it has a successor */
    log_close(served);
    assert_int_equal(back_up_over(0), 0);
    expect_whole("./store");
    expect_whole("./backup");
    assert_int_equal(count_records("./store"), 2 + 16 + 1);
    assert_int_equal(count_records("./backup"), 10 + 16 + 1);
    assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void a_snapshot_notices_a_segment_that_is_shortened_before_it_is_read(void **state) {
    for (unsigned nth = 1, left = 0; left == 0; nth++) {
        char dir[] = "/tmp/backup_race_XXXXXX";
        StoreScan scan;
        StoreSnapshot snapshot;
        assert_int_equal(chdir(mkdtemp(dir)), 0);
        served = open_log("./store", &(unsigned){0});
        recycle_second_segment();
        assert_int_equal(store_scan_open("./store", &scan), OK);
        shortening_in = nth;
        assert_int_equal(store_snapshot_open(&scan, (const char *const[]){NULL}, &snapshot), OK);
        assert_int_equal(store_scan_read(&scan, 1), OK);
        left = shortening_in;
        shortening_in = 0;
        if (left)
            assert_false(store_snapshot_is_shortened(&snapshot, &scan));
        else if (scan.bytes_len < SEGMENT_BYTES &&
                 snapshot.files.at[0].name.number < shortened_generation)
            assert_true(store_snapshot_is_shortened(&snapshot, &scan));
        store_snapshot_close(&snapshot);
        store_scan_done(&scan);
        log_close(served);
        assert_int_equal(nftw(dir, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_writer_that_overtakes_the_reader_leaves_no_hole),
        cmocka_unit_test(a_block_that_the_disk_does_not_give_is_counted),
        cmocka_unit_test(an_unreadable_end_of_the_log_is_not_taken_for_unwritten),
        cmocka_unit_test(a_backup_keeps_a_block_that_the_disk_no_longer_gives),
        cmocka_unit_test(a_file_that_does_not_open_is_not_taken_for_recycled),
        cmocka_unit_test(a_file_that_does_not_open_leaves_a_target_of_other_entries_refused),
        cmocka_unit_test(a_backup_ends_though_its_log_takes_longer_than_two_checkpoints),
        cmocka_unit_test(a_checkpoint_that_the_store_dropped_during_the_run_is_left_out),
        cmocka_unit_test(a_run_that_is_killed_leaves_the_run_before_it),
        cmocka_unit_test(a_run_that_misses_a_segment_copies_the_log_that_came_since),
        cmocka_unit_test(a_segment_that_is_erased_during_a_check_is_no_damage),
        cmocka_unit_test(a_shortened_segment_is_no_damage_and_no_other_history),
        cmocka_unit_test(a_snapshot_notices_a_segment_that_is_shortened_before_it_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
