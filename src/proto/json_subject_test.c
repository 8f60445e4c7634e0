#include "proto/json_subject.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/rand.h"
#include "base/utf8.h"
#include "proto/json.h"

#define FFFD "\xef\xbf\xbd"

static void only_bytes_that_are_no_text_are_spelled(void **state) {
    static const struct {
        const char *subject, *json;
    } cases[] = {
        {"a.b", "\"a.b\""},
        {"n\xc3\xa4me", "\"n\xc3\xa4me\""},
        {"n\xe4me.\xff", "\"n\\ufffdE4me.\\ufffdFF\""},
        {FFFD "7F" FFFD "e4", "\"" FFFD "7F" FFFD "e4\""},
        {FFFD "E4", "\"\\ufffdEF\\ufffdBF\\ufffdBDE4\""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        Buf json = {0};
        json_write_subject(&json, slice_of_text(cases[i].subject));
        assert_string_equal(buf_text(&json), cases[i].json);
        buf_done(&json);
    }
}

/* A permission that denies "ä" must not be passed by the spelling of its bytes. */
static void text_has_no_second_name(void **state) {
    Arena *arena = arena_new();
    const Slice text = LIT(FFFD "C3" FFFD "A4");

    assert_true(slice_equal(json_subject_of(text, arena), text));
    arena_free(arena);
}

static void each_subject_comes_back(void **state) {
    static const Slice pieces[] = {LIT(FFFD), LIT("\xef"), LIT("\xbf"), LIT("\xbd"), LIT("\xc3"),
                                   LIT("E"),  LIT("4"),    LIT("."),    LIT("\\"),   LIT("\xff")};
    Arena *arena = arena_new();
    Buf subject = {0}, json = {0};
    Rand rand;

    rand_init(&rand, 1);
    for (int i = 0; i < 20000; i++) {
        buf_clear(&subject);
        buf_clear(&json);
        arena_reset(arena);
        for (int k = 0; k <= i % 8; k++)
            buf_append(&subject, pieces[rand_u64(&rand) % (sizeof pieces / sizeof pieces[0])]);
        json_write_subject(&json, buf_slice(&subject));
        assert_true(utf8_is_valid(buf_slice(&json)));
        const Slice text = json_unescape(slice_from(json.ptr + 1, json.len - 2), arena);
        assert_true(slice_equal(json_subject_of(text, arena), buf_slice(&subject)));
    }
    buf_done(&subject);
    buf_done(&json);
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_bytes_that_are_no_text_are_spelled),
                                       cmocka_unit_test(text_has_no_second_name),
                                       cmocka_unit_test(each_subject_comes_back)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
