/* Large gets wait while another worker is behind with its mail, and small ones do not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "journal/store_memory.h"
#include "rig/world.h"
#include "rig/wrap.h"

#define API   "$JS.API."
#define LARGE "{\"seq\":1}"
#define SMALL "{\"seq\":2}"

/* With these figures a large get waits about a second. */
enum { LIMIT_BYTES = 8 << 20, LARGE_BYTES = 32 << 10, WAIT_MS = 1000 };

static bool is_behind;
static unsigned looks_at_workers;

WRAP(bool, bus_has_worker_behind, Bus *bus) {
    looks_at_workers++;
    return is_behind;
}

WRAP(MemoryRoom, journal_memory_room, const Journal *journal) {
    MemoryRoom room = __real_journal_memory_room(journal);
    room.limit = LIMIT_BYTES;
    return room;
}

static int set_up(void **state) {
    static char payload[LARGE_BYTES + 1];

    is_behind = false;
    (void)world_setup(state);
    world_succeed(API "STREAM.CREATE.S", "{\"name\":\"S\",\"allow_direct\":true}");
    world_succeed("S", memset(payload, 'v', LARGE_BYTES));
    world_succeed("S", "small");
    world_step(WAIT_MS);
    looks_at_workers = 0;
    return 0;
}

static void expect_large(const char *answer) {
    assert_true(strlen(answer) >= LARGE_BYTES);
}

static void expect_small_get(void) {
    assert_non_null(strstr(world_ask(API "DIRECT.GET.S", SMALL), "|small"));
}

static void a_large_get_waits_until_no_worker_is_behind(void **state) {
    static const char *const gets[][2] = {{API "DIRECT.GET.S", LARGE},
                                          {API "STREAM.MSG.GET.S", LARGE},
                                          {API "DIRECT.GET.S", "{\"seq\":1,\"batch\":1}"}};

    expect_large(world_ask(API "DIRECT.GET.S", LARGE));
    for (size_t i = 0; i < sizeof gets / sizeof gets[0]; i++) {
        is_behind = true;
        assert_string_equal(world_ask(gets[i][0], gets[i][1]), "silence");
        expect_small_get();
        is_behind = false;
        expect_large(world_next());
    }
}

static void a_worker_that_stays_behind_only_slows_large_gets(void **state) {
    expect_large(world_ask(API "DIRECT.GET.S", LARGE));
    is_behind = true;
    for (unsigned i = 0; i < 3; i++) {
        assert_string_equal(world_ask(API "DIRECT.GET.S", LARGE), "silence");
        world_step(WAIT_MS / 10 * 7);
        expect_large(world_next());
    }
}

static void small_gets_alone_look_at_no_worker(void **state) {
    expect_small_get();
    assert_int_equal(looks_at_workers, 0);
    expect_large(world_ask(API "DIRECT.GET.S", LARGE));
    world_step(2 * WAIT_MS);
    looks_at_workers = 0;
    expect_small_get();
    assert_int_equal(looks_at_workers, 0);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, world_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_large_get_waits_until_no_worker_is_behind),
        TEST(a_worker_that_stays_behind_only_slows_large_gets),
        TEST(small_gets_alone_look_at_no_worker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
