#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/hash.h"
#include "bus/ref_table.h"

enum { REFS = 40000, MOVED_MAX = 4096 };

static Ref ref_of(uint32_t i) {
    return (Ref)(i + 1) * 4;
}

/* Two share each hash. */
static uint32_t hash_of(uint32_t i) {
    return ref_hash(hash_u64(i / 2));
}

static bool has(const RefTable *table, uint32_t i) {
    const RefTable *part = ref_table_of(table, hash_of(i));
    uint32_t at = ref_table_home(part, hash_of(i));
    for (Ref ref; (ref = ref_table_probe(part, hash_of(i), &at)); at = ref_table_after(part, at))
        if (ref == ref_of(i))
            return true;
    return false;
}

static void add_up(void *sum, Ref ref) {
    *(uint64_t *)sum += ref;
}

/* It has those from first to before end. */
static void expect(const RefTable *table, uint32_t first, uint32_t end) {
    uint64_t sum = 0, in_parts = 0, in_a_row = 0;
    for (uint32_t i = 0; i < REFS; i++) {
        assert_int_equal(has(table, i), i >= first && i < end);
        sum += i >= first && i < end ? ref_of(i) : 0;
    }
    for (uint32_t hash = 0, last = 0; last != UINT32_MAX; hash = last + 1) {
        last = ref_table_part_end(table->cap, hash);
        ref_table_each_between(table, hash, last, add_up, &in_parts);
    }
    Ref ref;
    for (uint32_t at = 0; (ref = ref_table_next(table, &at));)
        in_a_row += ref;
    assert_int_equal(table->len, end - first);
    assert_int_equal(in_parts, sum);
    assert_int_equal(in_a_row, sum);
}

static uint32_t count_in_new_slots(const RefTable *table) {
    uint32_t count = 0;
    for (uint32_t at = 0; at < table->cap; at++)
        count += table->slots[at].hash != 0;
    return count;
}

static void a_large_table_grows_and_shrinks_in_steps(void **state) {
    RefTable table = {0};
    unsigned checks[2] = {0};
    for (uint32_t i = 0; i < 2 * REFS; i++) {
        const uint32_t cap = table.cap;
        const bool grows = i < REFS;
        if (grows)
            ref_table_add(&table, hash_of(i), ref_of(i));
        else
            ref_table_remove(&table, hash_of(i - REFS), ref_of(i - REFS));
        if (table.cap != cap)
            assert_in_range(count_in_new_slots(&table), 0, MOVED_MAX);
        if (table.move && i % 128 == 0) {
            expect(&table, grows ? 0 : i + 1 - REFS, grows ? i + 1 : REFS);
            checks[grows]++;
        }
    }
    assert_true(checks[0] && checks[1]);
    assert_in_range(table.cap, 0, 64);
    ref_table_done(&table);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_large_table_grows_and_shrinks_in_steps)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
