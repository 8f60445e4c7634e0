/* Snapshots of a stream whose disk refuses reads, and a restore on a slow server. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "proto/archive.h"
#include "proto/s2.h"
#include "rig/world.h"
#include "sim/disk_sim.h"

#define API "$JS.API."

enum { STEPS_MAX = 20 * 1000 };

/* The snapshot has two messages that are on disk only. The first read has not begun. */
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

/* The beginning of an archive, which takes some turns to decode. */
static void send_long_piece(const char *subject) {
    enum { BYTES = 6 * 1024 * 1024 };
    static const char zeros[S2_WRITE_BYTES_MAX];
    Buf head = {0}, piece = {0};
    archive_write_magic(&head);
    archive_write_head(&head, &(ArchiveEntry){.name = LIT("state.json"), .payload_len = BYTES + 1});
    s2_write_magic(&piece);
    s2_write_chunk(&piece, buf_slice(&head));
    for (size_t at = 0; at < BYTES; at += sizeof zeros)
        s2_write_chunk(&piece, slice_from(zeros, sizeof zeros));
    Message message = {.subject = slice_of_text(subject),
                       .reply = LIT("_INBOX.piece"),
                       .payload = buf_slice(&piece)};
    assert_int_equal(
        bus_publish(bus_account(world.all[0]->bus, 0), message.subject, &message, NULL), 1);
    buf_done(&head);
    buf_done(&piece);
}

static void a_restore_waits_for_the_next_piece_from_its_answer_on(void **state) {
    char subject[128];
    const char *answer =
        world_ask(API "STREAM.RESTORE.S", "{\"config\":{\"name\":\"S\"},\"state\":{}}");
    assert_int_equal(sscanf(strstr(answer, "$JS.SNAPSHOT"), "%127[^\"]", subject), 1);
    send_long_piece(subject);
    world_step(3);
    assert_int_equal(world.got_count, world.got_seen);
    world.wall_ns += 4ll * NS_PER_S; /* the server stalls */
    assert_non_null(strstr(world_next(), "_INBOX.piece"));
    world.wall_ns += 4ll * NS_PER_S; /* the client does */
    world_step(5);
    assert_non_null(strstr(world_ask(subject, ""), "unexpected EOF"));
}

#define WORLD_TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        WORLD_TEST(a_read_that_fails_once_is_repeated),
        WORLD_TEST(messages_that_stay_unreadable_are_left_out),
        WORLD_TEST(unreadable_messages_that_were_removed_meanwhile_are_left_out),
        WORLD_TEST(a_restore_waits_for_the_next_piece_from_its_answer_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
