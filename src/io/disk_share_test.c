/* Bulk jobs with real files. */
#include "io/disk_share.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "io/clock.h"
#include "io/disk.h"

enum { BYTES = 8 * BULK_PIECE_BYTES, FIRST_BYTES = BULK_PIECE_BYTES + 70001 };

static char dir[64], path[80], written[BYTES], found[BYTES];
static DiskShare *share;
static AtomicCount is_hurried;

static int set_up(void **state) {
    (void)snprintf(dir, sizeof dir, "/tmp/hw-share-XXXXXX");
    assert_non_null(mkdtemp(dir));
    (void)snprintf(path, sizeof path, "%s/file", dir);
    share = disk_share_new();
    disk_share_note_small(share, clock_mono_ns() + UINT64_C(3600) * NS_PER_S);
    atomic_count_set(&is_hurried, false);
    return 0;
}

static int tear_down(void **state) {
    bulk_job_end();
    disk_share_unref(share);
    return disk_remove(path) != OK || disk_remove(dir) != OK;
}

/* Returns the bytes that were paced. */
static uint64_t write_and_read(BulkKind kind) {
    const struct iovec parts[] = {{written, FIRST_BYTES},
                                  {written + FIRST_BYTES, BYTES - FIRST_BYTES}};
    const uint64_t before = disk_share_stats(share).paced_bytes;
    DiskFile *file;

    for (size_t i = 0; i < BYTES; i++)
        written[i] = (char)((i + before) % 127);
    assert_int_equal(disk_open(path, DISK_READ | DISK_WRITE | DISK_CREATE, &file), OK);
    bulk_job_begin((BulkJob){share, kind, &is_hurried});
    assert_int_equal(disk_write(file, parts, 2, 3), OK);
    assert_int_equal(disk_read(file, found, BYTES, 3), OK);
    disk_close(file);
    assert_memory_equal(found, written, BYTES);
    return disk_share_stats(share).paced_bytes - before;
}

static void a_job_pays_for_its_kind_unless_it_is_hurried_or_space_is_short(void **state) {
    assert_int_equal(write_and_read(BULK_WRITES), BYTES);
    assert_int_equal(write_and_read(BULK_READS), BYTES);
    disk_share_suspend(share, true);
    assert_int_equal(write_and_read(BULK_WRITES), 0);
    disk_share_suspend(share, false);
    atomic_count_set(&is_hurried, true);
    assert_int_equal(write_and_read(BULK_WRITES), 0);
}

static void zeroing_that_is_hurried_leaves_a_whole_file(void **state) {
    static char zeros[BYTES];
    DiskFile *file;

    atomic_count_set(&is_hurried, true);
    bulk_job_begin((BulkJob){share, BULK_WRITES, &is_hurried});
    assert_int_equal(disk_create_zeroed(path, BYTES, ZEROS_WRITTEN), OK);
    assert_int_equal(disk_open(path, DISK_READ, &file), OK);
    assert_int_equal(disk_read(file, found, BYTES, 0), OK);
    disk_close(file);
    assert_memory_equal(found, zeros, BYTES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_job_pays_for_its_kind_unless_it_is_hurried_or_space_is_short),
        TEST(zeroing_that_is_hurried_leaves_a_whole_file),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
