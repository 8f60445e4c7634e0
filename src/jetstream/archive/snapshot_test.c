/* Snapshots of a stream whose disk refuses reads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"
#include "sim/disk_sim.h"

#define API "$JS.API."

enum { STEPS_MAX = 20 * 1000 };

/* Of two messages that are on disk only. The first read has not begun. */
static void begin_snapshot(void) {
    (void)world_ask(API "STREAM.CREATE.S", "{\"name\":\"S\"}");
    for (unsigned i = 0; i < 2; i++)
        assert_non_null(strstr(world_ask("S", "value"), "\"seq\":"));
    world_close();
    world_open();
    world_step(20);
    world.holds_jobs = true;
    assert_non_null(strstr(world_ask(API "STREAM.SNAPSHOT.S", "{\"deliver_subject\":\"_INBOX.s\"}"),
                           "\"messages\":2"));
}

/* The headers of the snapshot's last message, after so many reads have failed. */
static const char *end_snapshot(uint64_t failures) {
    disk_sim_fail_reads(1, failures);
    world.holds_jobs = false;
    for (unsigned i = 0; i < STEPS_MAX; i++) {
        const WorldReply *last = &world.got[world.got_count - 1];
        if (strcmp(last->subject, "_INBOX.s") == 0 && !last->payload[0]) {
            disk_sim_fail_reads(0, 0);
            return last->headers ? last->headers : "";
        }
        world_step(1);
    }
    disk_sim_fail_reads(0, 0);
    return "no end";
}

#define LEFT_OUT "NATS/1.0 500 2 damaged messages left out, the first is sequence 1\r\n\r\n"

static void a_read_that_fails_once_is_repeated(void **state) {
    (void)state;
    begin_snapshot();
    assert_string_equal(end_snapshot(1), "");
}

static void messages_that_stay_unreadable_are_left_out(void **state) {
    (void)state;
    begin_snapshot();
    assert_string_equal(end_snapshot(UINT32_MAX), LEFT_OUT);
}

static void unreadable_messages_that_were_removed_meanwhile_are_left_out(void **state) {
    (void)state;
    begin_snapshot();
    assert_non_null(strstr(world_ask(API "STREAM.PURGE.S", ""), "\"purged\":2"));
    assert_string_equal(end_snapshot(UINT32_MAX), LEFT_OUT);
}

#define WORLD_TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        WORLD_TEST(a_read_that_fails_once_is_repeated),
        WORLD_TEST(messages_that_stay_unreadable_are_left_out),
        WORLD_TEST(unreadable_messages_that_were_removed_meanwhile_are_left_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
