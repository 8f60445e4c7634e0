#include "stream/config/pattern_clash.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/buf.h"
#include "base/hash.h"
#include "proto/subject.h"

enum { PATTERNS_MAX = 40, LISTS = 4000 };

static uint64_t draw(uint64_t below) {
    static uint64_t drawn;
    return hash_u64(++drawn) % below;
}

/* With many literals to choose from, few patterns clash. */
static void write_pattern(Buf *out, uint64_t literals) {
    uint64_t tokens = draw(20) ? 2 + draw(4) : draw(2);
    for (uint64_t i = 0; i < tokens; i++) {
        buf_printf(out, "%s", i ? "." : "");
        if (i + 1 == tokens && draw(literals * 2) == 0)
            buf_append_char(out, '>');
        else if (draw(4) == 0)
            buf_append_char(out, '*');
        else
            buf_append_u64(out, draw(i ? literals : 2));
    }
}

static PatternClash compare_each_with_each(const Slice *patterns, size_t count, bool may_cross) {
    PatternClash found = {SIZE_MAX, SIZE_MAX};
    for (size_t i = 0; i < count; i++)
        for (size_t k = i + 1; k < count; k++) {
            Slice a = patterns[i], b = patterns[k];
            if (!a.len || !b.len ||
                !(may_cross ? subject_is_subset(a, b) || subject_is_subset(b, a)
                            : subject_overlaps(a, b)))
                continue;
            found.with_later = i < found.with_later ? i : found.with_later;
            found.with_earlier = k < found.with_earlier ? k : found.with_earlier;
        }
    return found;
}

static void the_join_finds_what_comparing_each_with_each_finds(void **state) {
    (void)state;
    unsigned clashes = 0;
    hash_set_seed(1);
    for (unsigned list = 0; list < LISTS; list++) {
        Buf texts[PATTERNS_MAX] = {0};
        Slice patterns[PATTERNS_MAX];
        size_t count = draw(PATTERNS_MAX + 1);
        uint64_t literals = 1 + draw(30);
        for (size_t i = 0; i < count; i++) {
            write_pattern(&texts[i], literals);
            patterns[i] = buf_slice(&texts[i]);
        }
        PatternClash found = patterns_find_clash(patterns, count, list % 2);
        PatternClash wanted = compare_each_with_each(patterns, count, list % 2);
        assert_int_equal(found.with_later, wanted.with_later);
        assert_int_equal(found.with_earlier, wanted.with_earlier);
        clashes += wanted.with_later != SIZE_MAX;
        for (size_t i = 0; i < count; i++)
            buf_done(&texts[i]);
    }
    assert_in_range(clashes, LISTS / 10, LISTS - LISTS / 10);
}

static bool counts_all(void *cookie, FilterNode *node) {
    return true;
}

/* The fillers overlap nothing, and are too many to be looked up one by one. */
static void the_join_with_an_index_finds_what_its_lookups_find(void **state) {
    enum { FILLERS = 70, OWN_MAX = 6 };
    unsigned overlaps = 0;
    for (unsigned list = 0; list < LISTS; list++) {
        Buf texts[OWN_MAX] = {0}, text = {0};
        Slice own[OWN_MAX + FILLERS];
        FilterLink links[PATTERNS_MAX] = {0};
        FilterIndex index = {0};
        size_t count = 0;
        uint64_t literals = 1 + draw(30);
        for (size_t i = draw(PATTERNS_MAX); i-- > 0; buf_clear(&text)) {
            write_pattern(&text, literals);
            if (text.len > 1 || draw(10) == 0)
                filter_index_add(&index, buf_slice(&text), links, &links[i]);
        }
        for (size_t i = draw(OWN_MAX + 1); i-- > 0;) {
            write_pattern(&texts[i], literals);
            own[count++] = buf_slice(&texts[i]);
        }
        for (size_t i = 0; i < FILLERS; i++)
            own[count++] = LIT("f.i.l.l.e.*");
        bool wanted = filter_index_overlaps(&index, own, count, counts_all, NULL);
        assert_int_equal(patterns_overlap_index(own, count, &index, counts_all, NULL), wanted);
        overlaps += wanted;
        filter_index_done(&index);
        buf_done(&text);
        for (size_t i = 0; i < OWN_MAX; i++)
            buf_done(&texts[i]);
    }
    assert_in_range(overlaps, LISTS / 10, LISTS - LISTS / 10);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_join_finds_what_comparing_each_with_each_finds),
        cmocka_unit_test(the_join_with_an_index_finds_what_its_lookups_find),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
