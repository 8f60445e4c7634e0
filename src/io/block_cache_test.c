#include "io/block_cache.h"

#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#include "base/rand.h"
#include "io/atomic_count.h"
#include "io/io_memory.h"
#include "io/thread.h"

/* The process uses more than MEMORY, so the cache has its least share of that. */
enum { BLOCKS = 2000, MEMORY = 1024 * 1024, THREADS = 3, ROUNDS = 30000 };

static BlockTable table;
static AtomicCount seeds, wrong;

/* The process is then larger than MEMORY, whatever the cache holds. */
static volatile char ballast[4 * MEMORY];

static int begin(void **state) {
    (void)state;
    for (size_t at = 0; at < sizeof ballast; at += BLOCK_CACHE_BLOCK_BYTES)
        ballast[at] = 1;
    block_cache_set_memory(MEMORY);
    block_table_init(&table, BLOCKS);
    return 0;
}

static int end(void **state) {
    (void)state;
    block_table_done(&table);
    return block_cache_bytes() != 0;
}

static const char *use(size_t block, unsigned pin) {
    char bytes[BLOCK_CACHE_BLOCK_BYTES];
    const char *cached = block_cache_get(&table, block, pin);
    return cached ? cached
                  : block_cache_put(&table, block, pin, memset(bytes, (int)block, sizeof bytes));
}

static bool is_block(const char *bytes, size_t block) {
    return bytes[0] == (char)block && bytes[BLOCK_CACHE_BLOCK_BYTES - 1] == (char)block;
}

static void the_cache_follows_the_memory(void **state) {
    (void)state;
    block_cache_set_memory(UINT64_C(1) << 40);
    for (size_t block = 0; block < BLOCKS; block++)
        (void)use(block, 0);
    for (size_t block = 0; block < BLOCKS; block++)
        assert_true(block_cache_has(&table, block));
    block_cache_set_memory(MEMORY);
    block_cache_fit();
    assert_in_range(block_cache_bytes(), 1, IO_MEMORY_HUGE_BYTES);
}

static void a_block_in_use_outlives_a_scan(void **state) {
    (void)state;
    unsigned misses = 0;
    for (size_t block = 2; block < BLOCKS; block++) {
        misses += !block_cache_has(&table, 1);
        (void)use(1, 0);
        (void)use(block - 1, 0); /* takes the pin off */
        (void)use(block, 0);
    }
    assert_in_range(misses, 1, 3);
    assert_in_range(block_cache_bytes(), 1, MEMORY / 32);
}

static void a_pinned_block_stays(void **state) {
    (void)state;
    const char *pinned = use(7, 1);
    for (size_t block = 0; block < BLOCKS; block++)
        assert_true(is_block(use(block, 0), block));
    block_table_evict(&table);
    assert_true(is_block(pinned, 7));
    assert_false(block_cache_has(&table, BLOCKS - 2));
}

static void read_at_random(void *cookie) {
    (void)cookie;
    Rand rand;
    rand_init(&rand, atomic_count_add(&seeds, 1));
    for (unsigned round = 0; round < ROUNDS; round++) {
        const size_t one = rand_below(&rand, 16), other = rand_below(&rand, 16);
        const char *first = use(one, 0), *second = use(other, 1);
        if (round % 1000 == 0)
            block_table_evict(&table);
        if (!is_block(first, one) || !is_block(second, other))
            (void)atomic_count_add(&wrong, 1);
    }
}

static void threads_read_while_others_evict(void **state) {
    (void)state;
    Thread *threads[THREADS];
    for (size_t i = 0; i < THREADS; i++)
        assert_int_equal(thread_start("reader", read_at_random, NULL, &threads[i]), OK);
    for (size_t i = 0; i < THREADS; i++)
        thread_join(threads[i]);
    assert_int_equal(atomic_count_get(&wrong), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_cache_follows_the_memory, begin, end),
        cmocka_unit_test_setup_teardown(a_block_in_use_outlives_a_scan, begin, end),
        cmocka_unit_test_setup_teardown(a_pinned_block_stays, begin, end),
        cmocka_unit_test_setup_teardown(threads_read_while_others_evict, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
