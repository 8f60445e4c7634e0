#include "object/bucket/description_order.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/rand.h"
#include "base/sort.h"

enum { SEQS = 20000, NAME_LEN_MAX = 16 };

static struct {
    char name[NAME_LEN_MAX];
    bool is_there;
} messages[SEQS + 1];
static uint64_t last_seq, names_asked;

static bool name_of(DescriptionOrder *order, uint64_t seq, Buf *out_name) {
    (void)order;
    names_asked += out_name != NULL;
    if (messages[seq].is_there && out_name)
        buf_append(out_name, slice_of_text(messages[seq].name));
    return messages[seq].is_there;
}

static DescriptionOrder new_order(void) {
    last_seq = names_asked = 0;
    return (DescriptionOrder){.name_of = name_of};
}

/* The number 0 gives the empty name. */
static void add(DescriptionOrder *order, unsigned number, int digits) {
    const uint64_t seq = ++last_seq;
    (void)snprintf(messages[seq].name, NAME_LEN_MAX, "%.*x", digits, number);
    messages[seq].is_there = true;
    description_order_add(order, slice_of_text(messages[seq].name), seq);
}

static int by_name_and_seq(const void *a, const void *b) {
    const int by_name =
        strcmp(messages[*(const uint64_t *)a].name, messages[*(const uint64_t *)b].name);
    return by_name ? by_name : compare_u64(a, b);
}

/* From (name of `from`, from) on. It removes what is gone, and one in 50 of the others. */
static void expect_walk(DescriptionOrder *order, uint64_t from, Rand *rand) {
    static uint64_t want[SEQS];
    size_t count = 0, at = 0;

    for (uint64_t seq = 1; seq <= last_seq; seq++)
        if (messages[seq].is_there && by_name_and_seq(&seq, &from) >= 0)
            want[count++] = seq;
    sort_array(want, count, by_name_and_seq);
    DescriptionCursor cursor =
        description_order_seek(order, slice_of_text(messages[from].name), from);
    for (uint64_t seq; (seq = description_order_at(order, &cursor)) != 0;) {
        if (messages[seq].is_there) {
            assert_true(at < count);
            assert_int_equal(seq, want[at++]);
            messages[seq].is_there = rand_below(rand, 50) != 0;
        }
        if (messages[seq].is_there)
            description_cursor_advance(&cursor);
        else
            description_order_remove(order, &cursor);
    }
    assert_int_equal(at, count);
}

static void it_agrees_with_a_sorted_list(void **state) {
    static const unsigned name_counts[] = {3, 500, 1000000};

    (void)state;
    for (size_t i = 0; i < sizeof name_counts / sizeof name_counts[0]; i++) {
        DescriptionOrder order = new_order();
        Rand rand;
        rand_init(&rand, i + 1);
        while (last_seq + 1000 <= SEQS) {
            for (uint64_t n = rand_below(&rand, 1000) + 1; n > 0; n--)
                add(&order, (unsigned)rand_below(&rand, name_counts[i]), 0);
            const uint64_t gone_percent = rand_below(&rand, 10) ? 5 : 100;
            for (uint64_t seq = 1; seq <= last_seq; seq++)
                messages[seq].is_there &= rand_below(&rand, 100) >= gone_percent;
            if (rand_below(&rand, 3))
                expect_walk(&order, rand_below(&rand, last_seq + 1), &rand);
        }
        expect_walk(&order, 0, &rand);
        description_order_done(&order);
    }
}

static void adding_and_seeking_ask_for_few_names(void **state) {
    DescriptionOrder order = new_order();
    Rand rand;

    (void)state;
    rand_init(&rand, 1);
    while (last_seq < SEQS)
        add(&order, (unsigned)rand_below(&rand, UINT32_MAX), 8);
    assert_in_range(names_asked, 0, 3 * SEQS);
    assert_in_range(order.blocks.len, 1, SEQS / 100);
    (void)description_order_seek(&order, LIT("8"), 0);
    names_asked = 0;
    (void)description_order_seek(&order, LIT("8"), 0);
    assert_in_range(names_asked, 1, 9);
    description_order_done(&order);
}

static void names_that_expire_unlisted_do_not_pile_up(void **state) {
    enum { KEPT = 500 };
    DescriptionOrder order = new_order();

    (void)state;
    while (last_seq < SEQS) {
        add(&order, (unsigned)last_seq, 8);
        if (last_seq > KEPT)
            messages[last_seq - KEPT].is_there = false;
    }
    assert_in_range(order.blocks.len, 1, 10);
    description_order_done(&order);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(it_agrees_with_a_sorted_list),
        cmocka_unit_test(adding_and_seeking_ask_for_few_names),
        cmocka_unit_test(names_that_expire_unlisted_do_not_pile_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
