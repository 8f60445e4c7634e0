#include "io/page_guard.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/rand.h"
#include "io/disk.h"

enum { PAGES = 200 };
#define PAGE_BYTES ((size_t)getpagesize())
#define BYTES      (PAGES * PAGE_BYTES - 100)

static char path[64];
static char *want;

static int set_up(void **state) {
    (void)state;
    Rand rand;
    rand_init(&rand, 7);
    want = mem_alloc(BYTES);
    for (size_t i = 0; i < BYTES; i++)
        want[i] = (char)rand_u64(&rand);
    (void)snprintf(path, sizeof path, "/tmp/page_guard_test.XXXXXX");
    int fd = mkstemp(path);
    bool is_written = fd >= 0 && write(fd, want, BYTES) == (ssize_t)BYTES;
    return is_written && close(fd) == 0 ? 0 : -1;
}

static int tear_down(void **state) {
    (void)state;
    mem_free(want);
    return unlink(path);
}

static const char *map_guarded(PageGuard **out_guard) {
    DiskFile *file;
    const void *mapped;
    assert_int_equal(disk_open(path, DISK_READ, &file), OK);
    assert_int_equal(disk_map(file, BYTES, &mapped), OK);
    disk_close(file);
    PageGuard *guard = page_guard_new(path, BYTES);
    page_guard_add(guard, want, 5000, 0); /* in whatever pieces */
    page_guard_add(guard, want + 5000, BYTES - 5000, 5000);
    page_guard_watch(guard, mapped);
    *out_guard = guard;
    return mapped;
}

/* Behind the end of a file there are no pages, as where a sector fails. */
static void lose(unsigned pages) {
    assert_int_equal(truncate(path, (PAGES - pages) * PAGE_BYTES), 0);
}

/* The guard gets no lease on a file that is open for writing. */
static const char *map_without_lease(PageGuard **out_guard) {
    int writer = open(path, O_WRONLY | O_CLOEXEC);
    const char *mapped = map_guarded(out_guard);
    assert_int_equal(close(writer), 0);
    return mapped;
}

static void pages_that_the_disk_lost_are_made_again(void **state) {
    (void)state;
    PageGuard *guard;
    const char *mapped = map_without_lease(&guard);
    assert_false(page_guard_has_repaired(guard));
    lose(16);
    assert_memory_equal(mapped, want, BYTES);
    assert_true(page_guard_has_repaired(guard));
    assert_memory_equal(mapped, want, BYTES);
    page_guard_free(guard);
    disk_unmap(mapped, BYTES);
}

static void what_cannot_be_made_again_is_never_read(void **state) {
    (void)state;
    PageGuard *guard;
    const char *mapped = map_without_lease(&guard);
    int status = 0;
    lose(17);
    pid_t child = fork();
    assert_true(child >= 0);
    if (child == 0)
        _exit(memcmp(mapped, want, BYTES) ? 1 : 2);
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGBUS);
    page_guard_free(guard);
    disk_unmap(mapped, BYTES);
}

static void check_unchanged(PageGuard *guard, const char *mapped) {
    assert_memory_equal(mapped, want, BYTES);
    assert_true(page_guard_has_repaired(guard));
    page_guard_forget(guard);
    assert_memory_equal(mapped, want, BYTES);
    page_guard_free(guard);
    disk_unmap(mapped, BYTES);
}

static void a_write_does_not_reach_the_mapping(void **state) {
    (void)state;
    PageGuard *guard;
    const char *mapped = map_guarded(&guard);
    int writer = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(writer, "rotten", 6, 9000), 6);
    assert_int_equal(close(writer), 0);
    check_unchanged(guard, mapped);
}

static void a_cut_does_not_reach_the_mapping(void **state) {
    (void)state;
    PageGuard *guard;
    const char *mapped = map_guarded(&guard);
    assert_int_equal(truncate(path, 100), 0);
    check_unchanged(guard, mapped);
}

static void a_reader_costs_no_copy(void **state) {
    (void)state;
    PageGuard *guard;
    const char *mapped = map_guarded(&guard);
    assert_int_equal(close(open(path, O_RDONLY | O_CLOEXEC)), 0);
    assert_false(page_guard_has_repaired(guard));
    page_guard_free(guard);
    disk_unmap(mapped, BYTES);
}

static unsigned lease_warnings;

static void count_warnings(LogLevel level, const char *event, const char *facts) {
    lease_warnings += level == LOG_WARN && strstr(event, "no lease") && strstr(facts, path);
}

/* It runs first: the process warns once. */
static void the_first_file_without_a_lease_is_logged(void **state) {
    (void)state;
    for (unsigned i = 0; i < 3; i++) {
        PageGuard *guard;
        const char *mapped = i ? map_without_lease(&guard) : map_guarded(&guard);
        assert_int_equal(lease_warnings, i > 0);
        page_guard_free(guard);
        disk_unmap(mapped, BYTES);
    }
}

int main(void) {
    log_init(count_warnings, LOG_WARN);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_first_file_without_a_lease_is_logged, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(pages_that_the_disk_lost_are_made_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(what_cannot_be_made_again_is_never_read, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_write_does_not_reach_the_mapping, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_cut_does_not_reach_the_mapping, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_reader_costs_no_copy, set_up, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
