/* Uploads leave room in the log for the small puts of others. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "io/disk_share.h"
#include "rig/world.h"
#include "stream/write/stream_parts.h"

enum { STEPS = 120 }; /* the log has stored everything by then */

enum { CHUNK_BYTES = 128 * 1024, UPLOADS_MAX = 8 };

static bool must_wait(const char *subject) {
    return bus_is_stream_congested(bus_account(world.all[0]->bus, 0), slice_of_text(subject));
}

/* The disk stands still, and each client sends chunks until it has to wait. Only so many workers
 * get turns; the first has the clients. Returns the bytes of the chunks. */
static uint64_t upload_until_paused(unsigned uploads, unsigned workers) {
    static char chunk[CHUNK_BYTES + 1];
    static unsigned number;
    uint64_t bytes = 0, before;
    memset(chunk, 'x', CHUNK_BYTES);
    do {
        before = bytes;
        for (unsigned i = 0; i < uploads; i++) {
            const char subject[] = {'O', (char)('0' + i), '\0'};
            if (must_wait(subject))
                continue;
            chunk[snprintf(chunk, 16, "%u", number++)] = ' ';
            world_tell(subject, "", chunk);
            bytes += CHUNK_BYTES;
        }
        for (unsigned i = 0; i < 2 * WORLD_WORKERS; i++)
            worker_turn(world.all[i % workers], false);
    } while (bytes > before);
    return bytes;
}

static void create_upload_streams(void) {
    world_succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    for (unsigned i = 0; i < UPLOADS_MAX; i++) {
        char subject[32], body[32];
        (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.CREATE.O%u", i);
        (void)snprintf(body, sizeof body, "{\"name\":\"O%u\"}", i);
        world_succeed(subject, body);
    }
}

static void a_small_put_waits_behind_little_of_the_uploads(void **state) {
    create_upload_streams();
    for (unsigned uploads = 1; uploads <= UPLOADS_MAX; uploads *= 2) {
        assert_in_range(upload_until_paused(uploads, WORLD_WORKERS), 1 << 20, 3 << 20);
        assert_false(must_wait("s.small"));
        world_succeed("s.small", "x");
        world_step(STEPS);
        assert_in_range(upload_until_paused(uploads, WORLD_WORKERS), 1, uploads * CHUNK_BYTES);
        world_step(STEPS);
        world.mono_ns += (uint64_t)DISK_SHARED_MS * NS_PER_MS;
    }
}

static void uploads_send_little_to_a_worker_that_was_congested(void **state) {
    create_upload_streams();
    (void)upload_until_paused(UPLOADS_MAX, WORLD_WORKERS);
    world_succeed("s.small", "x");
    world_step(STEPS);
    assert_in_range(upload_until_paused(UPLOADS_MAX, 1), 1, UPLOADS_MAX * CHUNK_BYTES);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_small_put_waits_behind_little_of_the_uploads),
        TEST(uploads_send_little_to_a_worker_that_was_congested),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
