/* Stream info with the subjects of a large stream. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "rig/world.h"
#include "stream/message/messages_private.h"

enum { SUBJECTS = 9100 }; /* more than are gathered at once */

/* How many subjects are on the page; every one of them is marked in seen. */
static unsigned page(const char *filter, unsigned offset, unsigned total, unsigned char *seen) {
    char body[64], head[64];
    unsigned count = 0;
    (void)snprintf(body, sizeof body, "{\"subjects_filter\":\"%s\",\"offset\":%u}", filter, offset);
    const char *answer = world_ask("$JS.API.STREAM.INFO.S", body);
    (void)snprintf(head, sizeof head, "\"total\":%u,\"offset\":%u,", total, offset);
    if (!strstr(answer, head))
        printf("%.300s\n%s\n", answer, head);
    assert_non_null(strstr(answer, head));
    const char *at = strstr(answer, "\"subjects\":{");
    for (; at && (at = strstr(at, "\"s.")); count++) {
        at = strchr(at + 3, '.') + 1;
        seen[strtoul(at, NULL, 10)]++;
    }
    return count;
}

static void fill(const char *config) {
    (void)world_ask("$JS.API.STREAM.CREATE.S", config);
    for (unsigned i = 0; i < SUBJECTS; i++) {
        char subject[32];
        (void)snprintf(subject, sizeof subject, "s.%u.%u", i % 7, i);
        world_tell(subject, "", "x");
        if (i % 1000 == 0)
            world_step(1);
    }
    world_step(4);
}

static void a_page_has_every_subject_once(void **state) {
    (void)state;
    static unsigned char seen[SUBJECTS];
    fill("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"storage\":\"memory\"}");
    static const char *const filters[] = {">", "s.*.*"};
    for (unsigned f = 0; f < 2; f++) {
        memset(seen, 0, sizeof seen);
        assert_int_equal(page(filters[f], 0, SUBJECTS, seen), SUBJECTS);
        for (unsigned i = 0; i < SUBJECTS; i++)
            assert_int_equal(seen[i], 1);
    }
    memset(seen, 0, sizeof seen);
    assert_int_equal(page(">", SUBJECTS - 3, SUBJECTS, seen), 3);
    assert_int_equal(page("s.*.77", 0, 1, seen), 1);
    assert_int_equal(seen[77], 1);
    assert_int_equal(page("s.3.*", 1300 - 2, 1300, seen), 2);
}

static void a_filter_that_passes_many_subjects_takes_steps_however_few_match(void **state) {
    (void)state;
    static unsigned char seen[SUBJECTS];
    fill("{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(60);
    const Stream *stream = world_find_stream("S");
    assert_non_null(subject_index_stack(&stream->subjects));
    assert_int_equal(page("s.3.*", 0, 1300, seen), 1300);
    assert_int_equal(page("s.3.3", 0, 1, seen), 1);
    assert_int_equal(stream->messages->looks, 0); /* only a search counts them */
    assert_int_equal(page("s.*.77", 0, 1, seen), 1);
    assert_int_equal(seen[77], 1);
    assert_in_range(stream->messages->looks, 8192, 2 * SUBJECTS);
    assert_int_equal(page("s.*.77", 1, 1, seen), 0);
    assert_null(stream->subjects.order);

    world_tell("$JS.API.STREAM.INFO.S", "r", "{\"subjects_filter\":\"s.*.77\"}");
    world_tell("$JS.API.STREAM.DELETE.S", "", "");
    world_step(60);
    assert_null(world_find_stream("S"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_page_has_every_subject_once, world_setup, world_teardown),
        cmocka_unit_test_setup_teardown(
            a_filter_that_passes_many_subjects_takes_steps_however_few_match, world_setup,
            world_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
