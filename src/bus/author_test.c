#include "bus/author.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void assert_text(Slice text, Slice want) {
    assert_int_equal(text.len, want.len);
    assert_memory_equal(text.ptr, want.ptr, want.len);
}

static void no_name_reads_as_another_author(void **state) {
    static const struct {
        Slice name, want;
        AuthorKind kind;
    } cases[] = {
        {LIT("CN=ann,O=A shop"), LIT("CN=ann,O=A shop"), AUTHOR_LOGIN},
        {LIT(""), LIT("(anonymous)"), AUTHOR_LOGIN},
        {LIT("(server)"), LIT("%28server)"), AUTHOR_LOGIN},
        {LIT("%28server)"), LIT("%2528server)"), AUTHOR_LOGIN},
        {LIT(" ann "), LIT("%20ann%20"), AUTHOR_LOGIN},
        {LIT("Zo\xc3\xab"), LIT("Zo%C3%AB"), AUTHOR_LOGIN},
        {LIT("x\r\nA: b"), LIT("(leafnode x%0D%0AA: b)"), AUTHOR_LEAFNODE},
    };
    AuthorText text;

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        author_text_write(&text, author_of(cases[i].kind, cases[i].name));
        assert_text(author_text(&text), cases[i].want);
    }
    author_text_parse(LIT("a\rb"), &text);
    assert_text(author_text(&text), LIT("(unknown)"));
}

static void long_names_fit_and_stay_distinct(void **state) {
    const char name[300] = "ab";
    AuthorText last = {0}, text;

    for (size_t len = 0; len < sizeof name; len++, last = text) {
        author_text_write(&text, author_of(AUTHOR_LEAFNODE, slice_from(name, len)));
        assert_in_range(text.len, 1, AUTHOR_TEXT_BYTES_MAX);
        assert_false(slice_equal(author_text(&text), author_text(&last)));
    }
}

#define STORED(rest) LIT("NATS/1.0\r\nHW-Author: ann\r\n" rest "\r\n")

static void a_clients_own_header_is_removed_in_any_spelling(void **state) {
    static const struct {
        Slice sent, want;
    } cases[] = {
        {LIT(""), STORED("")},
        {LIT("NATS/1.0\r\nHW-Author: x\r\nA: 1\r\nHW-Author: y\r\n\r\n"), STORED("A: 1\r\n")},
        {LIT("NATS/1.0\r\nhw-author:x\r\nHw-Author : x\r\n\tHW-Author: x\r\n\r\n"), STORED("")},
        {LIT("NATS/1.0\r\n\xc2\xa0HW-Author: x\r\n\r\n"), STORED("")},
        {LIT("NATS/1.0\r\n continued\r\n and: more\r\n\r\n"), STORED("")},
        {LIT("NATS/1.0\r\nA: 1\rHW-Author: x\r\n\r\n"), STORED("A: 1?HW-Author: x\r\n")},
        {LIT("NATS/1.0\nA:\nB:\n\nHW-Author: x"), STORED("A: \r\nB: \r\n")},
        {LIT("HW-Author: x\r\n\r\n"), STORED("")},
    };
    Arena *arena = arena_new();
    AuthorText ann;

    author_text_parse(LIT("ann"), &ann);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        assert_text(author_add_header(arena, cases[i].sent, &ann), cases[i].want);
    arena_free(arena);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_name_reads_as_another_author),
        cmocka_unit_test(long_names_fit_and_stay_distinct),
        cmocka_unit_test(a_clients_own_header_is_removed_in_any_spelling),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
