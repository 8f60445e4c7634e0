/* The filters of index files: they never hide a subject, they spare the reads for absent ones, and
 * they stay within their memory. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "base/mem.h"
#include "base/rand.h"
#include "io/memory_use.h"
#include "io/thread.h"
#include "store/format/path.h"
#include "store/index_file/index_file_private.h"
#include "store/index_file/index_stack_write.h"

enum { SLOTS = INDEX_FILE_PAGE_SLOTS, ABSENT = 2000, AMPLE_BYTES = 1 << 30 };
/* A thread keeps its last bucket that lay in two blocks. */
enum { NEARLY_ALL = ABSENT - ABSENT / 100 };

/* Each key has one message. */
typedef struct Bucket {
    Rand rand;
    VEC(Buf) keys;
    size_t written; /* of the keys */
    uint64_t generation, end;
    IndexStack *stack;
} Bucket;

static char dir[64];
static Cipher *cipher; /* all tests run without and with one */
static MemoryUse memory;

MemoryUse __wrap_memory_use(void);
MemoryUse __wrap_memory_use(void) {
    (void)block_cache_fit_into(AMPLE_BYTES, &(uint64_t){0});
    return memory;
}

static int make_dir(void **state) {
    memory = (MemoryUse){.limit = AMPLE_BYTES};
    snprintf(dir, sizeof dir, "/tmp/index_filter_test-XXXXXX");
    return mkdtemp(dir) ? 0 : -1;
}

static void remove_file(void *cookie, const char *name, bool is_dir) {
    CLEANUP(path_free) char *path = path_join(dir, name);
    assert_int_equal(remove(path), 0);
}

static int remove_dir(void **state) {
    assert_int_equal(disk_list(dir, remove_file, NULL), OK);
    return remove(dir);
}

static IndexFolder folder(void) {
    return (IndexFolder){dir, 1, NULL};
}

/* ---- the bucket ---- */

static Bucket bucket_new(uint64_t seed) {
    Bucket bucket = {.end = SLOTS};
    rand_init(&bucket.rand, seed);
    return bucket;
}

static void bucket_done(Bucket *bucket) {
    index_stack_free(bucket->stack);
    for (size_t i = 0; i < bucket->keys.len; i++)
        buf_done(&bucket->keys.at[i]);
    vec_done(&bucket->keys);
    assert_int_equal(index_filter_total_bytes(), 0);
}

static Slice text_of(void *cookie, uint32_t name) {
    const Bucket *bucket = cookie;
    return buf_slice(&bucket->keys.at[bucket->written + name]);
}

static uint64_t first_of(void *cookie, uint32_t name) {
    return ((const Bucket *)cookie)->end + name;
}

static void fill_page(void *cookie, size_t p, IndexFileFill *page) {
    const Bucket *bucket = cookie;
    const size_t left = bucket->keys.len - bucket->written - p * SLOTS;

    *page =
        (IndexFileFill){.number = bucket->end / SLOTS + p, .count = left < SLOTS ? left : SLOTS};
    for (uint32_t i = 0; i < page->count; i++) {
        index_file_set_bit(page->has, i);
        page->messages[i].subject = (uint32_t)(p * SLOTS + i);
    }
}

/* Writes the next file, with so many new keys of up to about len_max bytes. */
static void add_keys(Bucket *bucket, uint32_t count, uint64_t len_max) {
    const size_t pages = (count + SLOTS - 1) / SLOTS;
    IndexStack *next;

    for (uint32_t i = 0; i < count; i++) {
        Buf key = {0};
        for (uint64_t len = rand_below(&bucket->rand, len_max); len; len--)
            buf_append_char(&key, "ab."[rand_below(&bucket->rand, 3)]);
        buf_printf(&key, "%zu", bucket->keys.len);
        vec_push(&bucket->keys, key);
    }
    const IndexInput input = {.folder = folder(),
                              .generation = ++bucket->generation,
                              .end = bucket->end + pages * SLOTS,
                              .base = bucket->stack,
                              .merge_from = UINT64_MAX,
                              .cookie = bucket,
                              .name_count = count,
                              .text = text_of,
                              .first = first_of,
                              .page_count = pages,
                              .page = fill_page,
                              .cipher = cipher};
    assert_int_equal(index_stack_write(&input, &next), OK);
    index_stack_free(bucket->stack);
    bucket->stack = next;
    bucket->written = bucket->keys.len;
    bucket->end = input.end;
}

static void restart(Bucket *bucket) {
    IndexLayout layout;

    assert_true(
        index_layout_parse(buf_slice(&bucket->stack->layout_bytes), bucket->generation, &layout));
    index_stack_free(bucket->stack);
    assert_int_equal(
        index_stack_open(folder(), &layout, cipher, NULL, &(uint64_t){0}, &bucket->stack), OK);
    index_layout_done(&layout);
}

static size_t count_hidden(const Bucket *bucket) {
    size_t hidden = 0;
    for (size_t i = 0; i < bucket->keys.len; i++)
        hidden += !index_stack_find(bucket->stack, buf_slice(&bucket->keys.at[i]), &(uint32_t){0});
    return hidden;
}

/* This makes ABSENT searches for new keys with an empty cache, and counts those that read. */
static unsigned count_reading_searches(const Bucket *bucket) {
    unsigned reading = 0;
    bool has_read = true;

    for (unsigned i = 0; i < ABSENT; i++) {
        char key[32];
        const uint64_t reads = index_file_stats().reads;
        for (size_t l = 0; has_read && l < bucket->stack->len; l++)
            index_file_forget(bucket->stack->levels[l].file);
        snprintf(key, sizeof key, "new.%u", i);
        assert_false(index_stack_find(bucket->stack, slice_of_text(key), &(uint32_t){0}));
        has_read = index_file_stats().reads != reads;
        reading += has_read;
    }
    return reading;
}

static IndexFile *oldest_file(const Bucket *bucket) {
    return bucket->stack->levels[0].file;
}

/* A start has opened its one file, and searches have missed the filter. */
static Bucket bucket_without_filter(uint32_t keys) {
    Bucket bucket = bucket_new(1);
    add_keys(&bucket, keys, 20);
    restart(&bucket);
    assert_in_range(count_reading_searches(&bucket), NEARLY_ALL, ABSENT);
    return bucket;
}

/* ---- tests ---- */

static void no_key_is_hidden_by_merges_starts_or_unfinished_filters(void **state) {
    for (uint64_t seed = 1; seed <= (cipher ? 3 : 12); seed++) {
        Bucket bucket = bucket_new(seed);
        const bool has_long_keys = seed % 3 == 0;
        for (unsigned round = 0; round < 8; round++) {
            const uint64_t count = rand_below(&bucket.rand, has_long_keys ? 40 : 3000);
            add_keys(&bucket, (uint32_t)count, has_long_keys ? 20000 : 30);
            assert_int_equal(count_hidden(&bucket), 0);
            if (rand_below(&bucket.rand, 3) == 0)
                restart(&bucket);
            for (size_t l = 0; l < bucket.stack->len; l++) {
                IndexFile *file = bucket.stack->levels[l].file;
                for (unsigned i = 0; i < ABSENT; i++)
                    index_filter_note_miss(file);
                index_filter_catch_up(file, &(uint64_t){rand_below(&bucket.rand, 2 * count + 1)});
            }
            assert_int_equal(count_hidden(&bucket), 0);
        }
        bucket_done(&bucket);
    }
}

static void a_new_key_is_not_searched_in_the_files(void **state) {
    Bucket bucket = bucket_new(1);
    for (unsigned round = 0; round < 7; round++) {
        add_keys(&bucket, 3000, 20);
        assert_in_range(count_reading_searches(&bucket), 0, ABSENT / 100);
    }
    assert_int_equal(bucket.stack->len, 3);
    bucket_done(&bucket);
}

static void after_a_start_a_filter_is_made_once_searches_have_missed_it(void **state) {
    Bucket bucket = bucket_new(1);
    add_keys(&bucket, 5000, 20);
    restart(&bucket);
    assert_int_equal(count_hidden(&bucket), 0);
    index_file_inspect(1);
    assert_int_equal(index_filter_total_bytes(), 0);
    assert_in_range(count_reading_searches(&bucket), NEARLY_ALL, ABSENT);
    index_file_inspect(1);
    assert_in_range(count_reading_searches(&bucket), 0, ABSENT / 100);
    assert_int_equal(count_hidden(&bucket), 0);
    bucket_done(&bucket);
}

static void filters_stay_within_a_sixth_of_the_memory(void **state) {
    enum { SHARE = 20000 };
    Bucket bucket = bucket_new(1);

    memory.limit = (uint64_t)6 * SHARE;
    for (unsigned round = 1; round <= 16; round++) {
        add_keys(&bucket, 2000, 20);
        assert_in_range(index_filter_total_bytes(), 0, SHARE);
        assert_int_equal(count_hidden(&bucket), 0);
        if (round == 8) /* the merged file's filter fits only in place of the others */
            assert_in_range(count_reading_searches(&bucket), 0, ABSENT / 20);
    }
    assert_in_range(count_reading_searches(&bucket), NEARLY_ALL, ABSENT);
    bucket_done(&bucket);
}

static void a_filter_waits_for_free_memory(void **state) {
    Bucket bucket = bucket_new(1);

    memory.size = memory.limit / 8 * 7;
    add_keys(&bucket, 2000, 20);
    assert_in_range(count_reading_searches(&bucket), NEARLY_ALL, ABSENT);
    memory.size = memory.limit / 4 * 3;
    index_file_inspect(1);
    assert_int_equal(index_filter_total_bytes(), 0);
    memory.cache_bytes = memory.limit / 4;
    index_file_inspect(1);
    assert_in_range(count_reading_searches(&bucket), 0, ABSENT / 100);
    bucket_done(&bucket);
}

static void a_file_whose_texts_are_lost_gets_no_filter(void **state) {
    Bucket bucket = bucket_without_filter(20000);
    CLEANUP(path_free) char *path = index_folder_path(folder(), 1);

    index_filter_catch_up(oldest_file(&bucket), &(uint64_t){100});
    assert_int_not_equal(index_filter_total_bytes(), 0);
    assert_int_equal(truncate(path, INDEX_FILE_HEAD_BYTES), 0);
    index_filter_catch_up(oldest_file(&bucket), &(uint64_t){UINT64_MAX});
    assert_false(index_filter_is_whole(&oldest_file(&bucket)->filter));
    assert_int_equal(index_filter_total_bytes(), 0);
    bucket_done(&bucket);
}

typedef struct Searcher {
    const Bucket *bucket;
    size_t hidden;
} Searcher;

/* It helps to fill the filter, and searches before, meanwhile and afterwards. */
static void search_and_fill(void *cookie) {
    Searcher *searcher = cookie;
    IndexFile *file = oldest_file(searcher->bucket);

    for (bool was_whole = false; !was_whole;) {
        was_whole = index_filter_is_whole(&file->filter);
        searcher->hidden += count_hidden(searcher->bucket);
        index_filter_catch_up(file, &(uint64_t){200});
    }
}

static void threads_search_while_the_filter_is_filled(void **state) {
    enum { THREADS = 3 };
    Bucket bucket = bucket_without_filter(5000);
    Searcher searchers[THREADS];
    Thread *threads[THREADS];

    for (unsigned i = 0; i < THREADS; i++) {
        searchers[i] = (Searcher){&bucket};
        assert_int_equal(thread_start("searcher", search_and_fill, &searchers[i], &threads[i]), OK);
    }
    for (unsigned i = 0; i < THREADS; i++)
        thread_join(threads[i]);
    for (unsigned i = 0; i < THREADS; i++)
        assert_int_equal(searchers[i].hidden, 0);
    bucket_done(&bucket);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, make_dir, remove_dir)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(no_key_is_hidden_by_merges_starts_or_unfinished_filters),
        TEST(a_new_key_is_not_searched_in_the_files),
        TEST(after_a_start_a_filter_is_made_once_searches_have_missed_it),
        TEST(filters_stay_within_a_sixth_of_the_memory),
        TEST(a_filter_waits_for_free_memory),
        TEST(a_file_whose_texts_are_lost_gets_no_filter),
        TEST(threads_search_while_the_filter_is_filled),
    };
    int failed = cmocka_run_group_tests_name("plain", tests, NULL, NULL);
    if (cipher_new(CIPHER_AES, &cipher) != OK)
        return 1;
    failed += cmocka_run_group_tests_name("encrypted", tests, NULL, NULL);
    cipher_free(cipher);
    return failed;
}
