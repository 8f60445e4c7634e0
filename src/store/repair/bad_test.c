#include "store/repair/bad.h"

#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#include <cmocka.h>

#include "base/mem.h"
#include "io/disk.h"

static void keep_with_room_for(rlim_t bytes, const char *dir, Slice damaged) {
    struct rlimit usual;
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &usual), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){bytes, usual.rlim_max}), 0);
    bad_keep_block(dir, log_position_of(1, 0), damaged.ptr, damaged.len);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &usual), 0);
}

static void the_first_whole_copy_stays(void **state) {
    char dir[] = "/tmp/bad-XXXXXX", path[64], *text;
    size_t len;
    (void)signal(SIGXFSZ, SIG_IGN);
    (void)snprintf(path, sizeof path, "%s/log-1-0.block", mkdtemp(dir));
    keep_with_room_for(2, dir, LIT("first"));
    keep_with_room_for(100, dir, LIT("second"));
    keep_with_room_for(100, dir, LIT("third"));
    assert_int_equal(disk_read_file(path, 100, &text, &len), OK);
    assert_string_equal(text, "second");
    mem_free(text);
    assert_int_equal(remove(path), 0);
    assert_int_equal(remove(dir), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_first_whole_copy_stays),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
