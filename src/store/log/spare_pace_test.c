#include "store/log/spare_pace.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "io/clock.h"
#include "io/disk.h"

enum { KIB = 1024, MIB = 1024 * KIB, SLOW_DISK = 400, FAST_DISK = 2000 };

typedef struct Load {
    uint64_t disk_mb_per_s, log_mb_per_s, commit_bytes;
} Load;

typedef struct Filled {
    uint64_t head_used, paused_ns, took_ns;
    unsigned large_writes;
} Filled;

/* Fills 64 MiB while the log writes into 16 MiB. It has only just left a full segment. */
static Filled fill(Load load, bool may_pause, bool has_small_waits) {
    SparePace pace = {.may_pause = may_pause};
    SpareProgress progress = {.now_ns = NS_PER_S,
                              .bytes = 64 * MIB,
                              .head = log_position_of(1, 4 * MIB),
                              .head_bytes = 16 * MIB,
                              .has_small_waits = has_small_waits};
    Filled filled = {0};

    while (progress.done < progress.bytes) {
        SpareWrite write = spare_pace_next(&pace, &progress);
        filled.large_writes += write.bytes > SPARE_WRITE_BYTES_GENTLE;
        filled.paused_ns += write.pause_ns;
        filled.took_ns += write.pause_ns + write.bytes * 1000 / load.disk_mb_per_s;
        progress.last_block = filled.took_ns * load.log_mb_per_s / 1000 / load.commit_bytes;
        filled.head_used = progress.last_block * load.commit_bytes;
        progress.done += write.bytes;
        progress.now_ns = NS_PER_S + filled.took_ns;
        if (filled.head_used)
            progress.head = log_position_of(2, filled.head_used);
    }
    return filled;
}

static void small_commits_on_a_slow_disk_meet_one_large_write(void **state) {
    (void)state;
    Filled filled = fill((Load){SLOW_DISK, 5, 8 * KIB}, true, false);
    assert_int_equal(filled.large_writes, 1);
    assert_true(filled.paused_ns > filled.took_ns / 2);
}

static void a_quick_log_gets_its_spare_in_time(void **state) {
    (void)state;
    for (uint64_t rate = 10; rate <= 50; rate += 10)
        assert_true(fill((Load){SLOW_DISK, rate, 8 * KIB}, true, false).head_used < 10 * MIB);
    assert_int_equal(fill((Load){SLOW_DISK, 50, 8 * KIB}, true, true).large_writes, 0);
}

static void nothing_else_pays_for_pauses(void **state) {
    const uint64_t quiet_ns = (uint64_t)SPARE_QUIET_MS * NS_PER_MS;
    (void)state;
    assert_int_equal(fill((Load){FAST_DISK, 5, 8 * KIB}, true, false).paused_ns, 0);
    assert_int_equal(fill((Load){SLOW_DISK, 5, 8 * KIB}, false, false).paused_ns, 0);
    assert_true(fill((Load){SLOW_DISK, 5, 128 * KIB}, true, false).paused_ns <= quiet_ns);
    assert_true(fill((Load){SLOW_DISK, 0, 8 * KIB}, true, false).paused_ns <= quiet_ns);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(small_commits_on_a_slow_disk_meet_one_large_write),
        cmocka_unit_test(a_quick_log_gets_its_spare_in_time),
        cmocka_unit_test(nothing_else_pays_for_pauses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
