#include "stream/consumer/max_delivered.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#include "base/rand.h"

enum { SEQS = 200, STEPS = 20000 };

static void any_sequence_of_changes_keeps_the_order(void **state) {
    MaxDeliveredSet set = {0};
    uint64_t dseqs[SEQS + 1] = {0}; /* 0: not in */
    Rand rand;
    rand_init(&rand, 1);
    for (uint64_t step = 1; step <= STEPS; step++) {
        uint64_t sseq = 1 + rand_below(&rand, SEQS);
        MaxDelivered *entry = max_delivered_find(&set, sseq);
        assert_int_equal(entry ? entry->dseq : 0, dseqs[sseq]);
        if (entry) {
            max_delivered_remove(&set, entry);
            dseqs[sseq] = 0;
        } else if (step / 1000 % 3 != 0) { /* at times it runs empty */
            max_delivered_add(&set, sseq, dseqs[sseq] = step);
        }
        size_t count = 0;
        entry = max_delivered_above(&set, 0);
        for (uint64_t i = 1; i <= SEQS; i++) {
            assert_ptr_equal(max_delivered_above(&set, i - 1), entry);
            if (dseqs[i] == 0)
                continue;
            assert_int_equal(entry->sseq, i);
            entry = max_delivered_next(&set, entry);
            count++;
        }
        assert_null(entry);
        assert_int_equal(set.len, count);
    }
    max_delivered_done(&set);
}

static void few_removals_move_the_others(void **state) {
    enum { ENTRIES = 1 << 16 };
    for (uint64_t stride = 1; stride <= 7919; stride += 7918) {
        MaxDeliveredSet set = {0};
        unsigned moves = 0;
        for (uint64_t sseq = 1; sseq <= ENTRIES + 1; sseq++)
            max_delivered_add(&set, sseq, sseq);
        for (uint64_t i = 0; i < ENTRIES; i++) {
            const MaxDelivered *last = max_delivered_find(&set, ENTRIES + 1);
            max_delivered_remove(&set, max_delivered_find(&set, 1 + i * stride % ENTRIES));
            moves += max_delivered_find(&set, ENTRIES + 1) != last;
        }
        assert_in_range(moves, 1, 17);
        max_delivered_done(&set);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(any_sequence_of_changes_keeps_the_order),
        cmocka_unit_test(few_removals_move_the_others),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
