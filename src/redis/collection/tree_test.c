#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/map.h"
#include "base/rand.h"
#include "base/vec.h"
#include "redis/collection/tree_private.h"

typedef struct Pages {
    TreeStore store;
    Map64 by_number; /* It has a Buf for each page. */
    uint64_t serial, reads, breaks;
} Pages;

static Pages pages;
static Rand rand_state;

static bool read_page(TreeStore *store, uint64_t number, Slice *out_bytes) {
    const Buf *page = map64_get(&pages.by_number, number);

    pages.reads++;
    if (page)
        *out_bytes = buf_slice(page);
    return page != NULL;
}

static PageRef allocate_page(TreeStore *store) {
    uint64_t number = rand_below(&rand_state, 2 * pages.by_number.len + 1);

    while (map64_get(&pages.by_number, number))
        number++;
    return (PageRef){number, ++pages.serial};
}

static void write_page(TreeStore *store, uint64_t number, Slice bytes) {
    Buf *page = map64_get(&pages.by_number, number);

    if (!page)
        map64_put(&pages.by_number, number, page = mem_zalloc(sizeof *page));
    buf_clear(page);
    buf_append(page, bytes);
}

static void remove_page(TreeStore *store, uint64_t number) {
    Buf *page = map64_remove(&pages.by_number, number);

    assert_non_null(page);
    buf_done(page);
    mem_free(page);
}

static void count_break(TreeStore *store) {
    pages.breaks++;
}

static Tree new_tree(uint64_t seed) {
    rand_init(&rand_state, seed);
    pages = (Pages){{read_page, allocate_page, write_page, remove_page, count_break}};
    return (Tree){.store = &pages.store};
}

static void reopen(Tree *tree) {
    tree_flush(tree);
    const Tree saved = {.store = tree->store,
                        .root = {.page = tree->root.page, .count = tree_len(tree)},
                        .level = tree->level};
    tree_done(tree);
    *tree = saved;
}

static void empty_and_check_pages(Tree *tree) {
    tree_remove(tree, 0, tree_len(tree));
    assert_int_equal(pages.by_number.len, 0);
    assert_int_equal(pages.breaks, 0);
    map64_done(&pages.by_number);
    tree_done(tree);
}

/* ---- the model ---- */

typedef struct Pair {
    Slice key, value;
} Pair;

static VEC(Pair) model;
static Arena *texts;

/* Long texts share a long beginning, which makes the keys of inner pages long too. */
static Slice random_text(size_t usual_max) {
    const size_t common = rand_below(&rand_state, 60) ? 0 : rand_below(&rand_state, 3000);
    const size_t len = common + rand_below(&rand_state, usual_max + 1);
    char *text = arena_alloc(texts, len + 1);

    for (size_t i = 0; i < len; i++)
        text[i] = (char)(i < common ? 'x' : rand_below(&rand_state, 256));
    return slice_from(text, len);
}

static size_t model_rank(Slice key) {
    size_t low = 0;

    for (size_t high = model.len; low < high;)
        if (slice_compare(model.at[(low + high) / 2].key, key) < 0)
            low = (low + high) / 2 + 1;
        else
            high = (low + high) / 2;
    return low;
}

static size_t random_rank(size_t end) {
    const uint64_t kind = rand_below(&rand_state, 4);
    return kind == 0 ? 0 : kind == 1 ? end - 1 : rand_below(&rand_state, end);
}

static void insert_random(Tree *tree, bool has_keys, size_t value_max) {
    const Pair pair = {has_keys ? random_text(12) : LIT(""), random_text(value_max)};
    const size_t rank = has_keys ? model_rank(pair.key) : random_rank(model.len + 1);
    uint64_t found_rank;
    Slice value;

    if (has_keys) {
        const bool is_there = rank < model.len && slice_equal(model.at[rank].key, pair.key);
        assert_int_equal(tree_find(tree, pair.key, &found_rank, &value), is_there);
        assert_int_equal(found_rank, rank);
        if (is_there)
            return;
        tree_insert(tree, pair.key, pair.value);
    } else {
        tree_insert_at(tree, rank, pair.key, pair.value);
    }
    vec_push(&model, pair);
    memmove(model.at + rank + 1, model.at + rank, (model.len - 1 - rank) * sizeof pair);
    model.at[rank] = pair;
}

static void remove_random(Tree *tree) {
    const size_t first = random_rank(model.len);
    const size_t count =
        rand_below(&rand_state, 400) ? 1 : 1 + rand_below(&rand_state, (model.len - first + 3) / 4);

    tree_remove(tree, first, count);
    model.len -= count;
    memmove(model.at + first, model.at + first + count, (model.len - first) * sizeof(Pair));
}

static void check_rank(Tree *tree, size_t rank, bool has_keys) {
    Slice key, value;
    uint64_t found;

    assert_true(tree_at(tree, rank, &key, &value));
    assert_true(slice_equal(key, model.at[rank].key) && slice_equal(value, model.at[rank].value));
    assert_true(!has_keys || (tree_find(tree, key, &found, &value) && found == rank));
}

static unsigned run_against_model(uint64_t seed) {
    enum { STEPS = 12000 };
    const bool has_keys = seed % 2;
    const size_t value_max = (size_t[]){4, 200, 1500}[seed / 2 % 3];
    Tree tree = new_tree(seed);
    unsigned level_max = 0;

    texts = arena_new();
    for (unsigned step = 0; step < STEPS; step++) {
        const uint64_t choice = rand_below(&rand_state, 10);
        if (!model.len || choice < (step < STEPS / 2 ? 8 : 2)) {
            insert_random(&tree, has_keys, value_max);
        } else if (choice == 9) {
            const size_t rank = random_rank(model.len);
            tree_replace_at(&tree, rank, model.at[rank].value = random_text(value_max));
        } else {
            remove_random(&tree);
        }
        assert_int_equal(tree_len(&tree), model.len);
        tree_trim(&tree);
        if (rand_below(&rand_state, seed % 4 < 2 ? 3 : 2000) == 0)
            reopen(&tree);
        for (size_t rank = 0; step % 2000 == 0 && rank < model.len; rank++)
            check_rank(&tree, rank, has_keys);
        if (model.len)
            check_rank(&tree, random_rank(model.len), has_keys);
        level_max = tree.level > level_max ? tree.level : level_max;
    }
    empty_and_check_pages(&tree);
    vec_done(&model);
    arena_free(texts);
    return level_max;
}

static void a_tree_agrees_with_an_array_and_frees_each_page(void **state) {
    for (uint64_t seed = 0; seed < 12; seed++)
        assert_in_range(run_against_model(seed), 1, 8);
}

/* ---- costs and damage ---- */

static Tree filled_queue(size_t count) {
    static const char value[100];
    Tree tree = new_tree(1);

    for (size_t i = 0; i < count; i++)
        tree_insert_at(&tree, i, LIT(""), slice_from(value, sizeof value));
    reopen(&tree);
    return tree;
}

static void a_queue_fills_its_pages_and_reads_one_for_each_level(void **state) {
    Tree tree = filled_queue(100000);

    assert_in_range(pages.by_number.len, 5000, 5500);
    assert_int_equal(tree.level, 3);
    pages.reads = 0;
    tree_remove(&tree, 0, 1);
    assert_int_equal(pages.reads, 4);
    empty_and_check_pages(&tree);
}

static void pages_merge_when_most_of_their_entries_go(void **state) {
    Tree tree = filled_queue(20000);

    for (size_t rank = 1; rank + 20 < tree_len(&tree); rank++)
        for (int i = 0; i < 19; i++)
            tree_remove(&tree, rank, 1);
    reopen(&tree);
    assert_in_range(tree_len(&tree), 1000, 1020);
    assert_in_range(pages.by_number.len, 50, 250);
    empty_and_check_pages(&tree);
}

static void a_page_of_another_serial_breaks_the_tree(void **state) {
    Tree tree = filled_queue(100);
    Slice key, value;

    tree.root.page.serial++;
    assert_false(tree_at(&tree, 0, &key, &value));
    tree_remove(&tree, 0, 1);
    assert_int_equal(pages.breaks, 1);
    tree.root.page.serial--;
    reopen(&tree);
    pages.breaks = 0;
    empty_and_check_pages(&tree);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tree_agrees_with_an_array_and_frees_each_page),
        cmocka_unit_test(a_queue_fills_its_pages_and_reads_one_for_each_level),
        cmocka_unit_test(pages_merge_when_most_of_their_entries_go),
        cmocka_unit_test(a_page_of_another_serial_breaks_the_tree),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
