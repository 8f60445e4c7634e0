/* The disk space of what was removed comes back within seconds, by the world's clock. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "rig/world.h"

enum {
    MIB = 1024 * 1024,
    SEGMENT_BYTES = 16 * MIB,
    PIECE_BYTES = 128 * 1024,
    OBJECT_CHUNKS = 8 * SEGMENT_BYTES / PIECE_BYTES,
    STEPS_PER_SECOND = 20,
    SECONDS = 8,
};

static void put_piece(const char *subject) {
    static char piece[PIECE_BYTES + 1];
    static unsigned number;
    memset(piece, 'x', PIECE_BYTES);
    piece[snprintf(piece, 16, "%u", number++)] = ' ';
    world_succeed(subject, piece);
}

/* A busy client writes 640 KiB a second. */
static void let_seconds_pass(unsigned seconds, bool is_busy) {
    for (unsigned i = 0; i < seconds * STEPS_PER_SECOND; i++) {
        if (is_busy && i % 4 == 0)
            put_piece("K");
        world.wall_ns += NS_PER_S / STEPS_PER_SECOND;
        world_step(4);
    }
}

static uint64_t disk_bytes(void) {
    JournalSpace space;
    journal_store_space(world.store, &space);
    return space.log_bytes + space.spare_bytes;
}

static int set_up(void **state) {
    world_new();
    world.options.journal.log.segment_bytes = SEGMENT_BYTES;
    world_open();
    world_succeed("$JS.API.STREAM.CREATE.K", "{\"name\":\"K\",\"max_msgs\":1}");
    world_succeed("$JS.API.STREAM.CREATE.O", "{\"name\":\"O\"}");
    return 0;
}

static int set_up_with_an_object(void **state) {
    (void)set_up(state);
    for (unsigned i = 0; i < OBJECT_CHUNKS; i++)
        put_piece("O");
    let_seconds_pass(1, true);
    return 0;
}

static void an_idle_store_shrinks_after_a_purge(void **state) {
    world_succeed("$JS.API.STREAM.PURGE.O", "");
    let_seconds_pass(SECONDS, false);
    assert_in_range(disk_bytes(), 0, 24 * MIB);
}

static void an_idle_store_shrinks_after_a_stream_is_deleted(void **state) {
    world_succeed("$JS.API.STREAM.DELETE.O", "");
    let_seconds_pass(SECONDS, false);
    assert_in_range(disk_bytes(), 0, 24 * MIB);
}

/* The clock stands still, so the object comes and goes between two looks of the cleaner. */
static void an_idle_store_shrinks_after_a_quick_upload_is_purged(void **state) {
    const int64_t start_ns = world.wall_ns;
    for (unsigned i = 0; i < OBJECT_CHUNKS / 2; i++) {
        put_piece("O");
        world.wall_ns = start_ns;
    }
    an_idle_store_shrinks_after_a_purge(state);
}

static void restart(void) {
    world_close();
    world_open();
}

static void an_idle_store_shrinks_after_a_purge_that_follows_a_start(void **state) {
    restart();
    an_idle_store_shrinks_after_a_purge(state);
}

static void an_idle_store_shrinks_after_a_start_that_follows_a_purge(void **state) {
    world_succeed("$JS.API.STREAM.PURGE.O", "");
    restart();
    let_seconds_pass(SECONDS, false);
    assert_in_range(disk_bytes(), 0, 24 * MIB);
}

static void a_busy_store_keeps_only_segments_to_write_into(void **state) {
    world_succeed("$JS.API.STREAM.PURGE.O", "");
    let_seconds_pass(SECONDS, true);
    assert_in_range(disk_bytes(), 0, 4 * SEGMENT_BYTES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up_with_an_object, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_idle_store_shrinks_after_a_purge),
        TEST(an_idle_store_shrinks_after_a_stream_is_deleted),
        cmocka_unit_test_setup_teardown(an_idle_store_shrinks_after_a_quick_upload_is_purged,
                                        set_up, world_teardown),
        TEST(an_idle_store_shrinks_after_a_purge_that_follows_a_start),
        TEST(an_idle_store_shrinks_after_a_start_that_follows_a_purge),
        TEST(a_busy_store_keeps_only_segments_to_write_into),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
