#include "io/memory_share.h"
#include "stream/consumer/pending.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/rand.h"
#include "stream/index/seq_queue.h"

enum { ENTRIES = 3000, STEPS = 30000 };

typedef struct Naive {
    bool is_in;
    uint64_t due_ns;
} Naive;

static void check_order(const Pending *pending, const Naive *naive) {
    size_t count = 0;
    uint64_t before = 0;
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        PendingEntry *entry = pending_find(pending, i * 3);
        assert_int_equal(entry != NULL, naive[i].is_in);
        assert_null(pending_find(pending, i * 3 + 1));
        if (entry == NULL)
            continue;
        count++;
        assert_ptr_equal(pending_above(pending, before), entry);
        assert_int_equal(entry->due_ns, naive[i].due_ns);
        before = i * 3;
    }
    assert_null(pending_above(pending, before));
    assert_int_equal(pending->count, count);
}

static void check_due(Pending *pending, Naive *naive, uint64_t now_ns, Rand *rand) {
    uint64_t at = 0, earliest = 0, last = 0;
    for (PendingEntry *entry; (entry = pending_next_due(pending, now_ns, &at)) != NULL;) {
        uint64_t i = entry->sseq / 3;
        assert_true(naive[i].is_in && naive[i].due_ns != 0 && naive[i].due_ns <= now_ns);
        assert_true(entry->sseq > last); /* lowest first, each once */
        last = entry->sseq;
        naive[i].due_ns = rand_below(rand, 2) ? now_ns + 1 + rand_below(rand, 500) : 0;
        pending_set_due(pending, entry, naive[i].due_ns);
    }
    for (uint64_t i = 1; i <= ENTRIES; i++) {
        if (!naive[i].is_in || naive[i].due_ns == 0)
            continue;
        assert_true(naive[i].due_ns > now_ns); /* none was missed */
        if (earliest == 0 || naive[i].due_ns < earliest)
            earliest = naive[i].due_ns;
    }
    uint64_t bound = pending_due(pending);
    assert_true(earliest == 0 || (bound != 0 && bound > now_ns && bound <= earliest));
}

/* It empties whole blocks, at the front, in the middle and at the end. */
static void remove_run(Pending *pending, Naive *naive, uint64_t from, uint64_t end) {
    for (uint64_t i = from; i < end && i < from + 200; i++) {
        if (naive[i].is_in)
            pending_remove(pending, pending_find(pending, i * 3));
        naive[i].is_in = false;
    }
}

static void random_entries_agree_with_a_plain_table(void **state) {
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        Naive naive[ENTRIES + 1] = {0};
        Pending pending = {0};
        Rand rand;
        uint64_t next = 1, now_ns = 1000;
        rand_init(&rand, seed);
        for (size_t step = 0; step < STEPS && next <= ENTRIES; step++) {
            uint64_t i = rand_below(&rand, next) + (next == 1);
            PendingEntry *entry = pending_find(&pending, i * 3);
            switch (rand_below(&rand, 8)) {
            case 0:
            case 1:
            case 2:
                naive[next] =
                    (Naive){true, rand_below(&rand, 4) ? now_ns + rand_below(&rand, 1000) : 0};
                (void)pending_add(&pending, next * 3, next, 1, naive[next].due_ns);
                next++;
                break;
            case 3:
            case 4:
            case 5:
                if (entry)
                    pending_remove(&pending, entry);
                naive[i].is_in = false;
                break;
            case 6:
                if (entry)
                    pending_set_due(&pending, entry,
                                    naive[i].due_ns = now_ns + 1 + rand_below(&rand, 300));
                break;
            default:
                now_ns += rand_below(&rand, 20);
                check_due(&pending, naive, now_ns, &rand);
                break;
            }
            if (seed % 2 && rand_below(&rand, 300) == 0)
                remove_run(&pending, naive, rand_below(&rand, next), next);
            if (step % 512 == 0)
                check_order(&pending, naive);
        }
        check_order(&pending, naive);
        pending_done(&pending);
    }
}

static MemoryUse nothing_is_free(void) {
    return (MemoryUse){0};
}

/* Other consumers have much pending. */
static int begin_packing(void **state) {
    (void)state;
    memory_shares_begin(nothing_is_free);
    memory_share_take(SHARE_OPEN_PENDING, memory_share());
    return 0;
}

static int end_packing(void **state) {
    (void)state;
    memory_share_give(SHARE_OPEN_PENDING, memory_share());
    memory_shares_begin(NULL);
    return memory_share_taken(SHARE_OPEN_PENDING) || memory_share_taken(PROMISED_TO_PENDING) ? -1
                                                                                             : 0;
}

static void packed_entries_agree_with_a_plain_table(void **state) {
    random_entries_agree_with_a_plain_table(state);
}

static void packed_entries_are_small_and_keep_every_field(void **state) {
    (void)state;
    enum { COUNT = 100000 };
    const uint64_t first = UINT64_MAX - COUNT;
    Pending pending = {0};

    pending_add(&pending, 1, UINT64_MAX, UINT32_MAX, UINT64_MAX)->flags = PENDING_DELAYED;
    for (uint64_t i = 0; i < COUNT; i++)
        (void)pending_add(&pending, first + i, i, 1, i / 1000);
    assert_true(pending_bytes(&pending) < 8 * COUNT);
    assert_true(memory_share_taken(PROMISED_TO_PENDING) > 8 * COUNT);
    PendingEntry *entry = pending_above(&pending, 0);
    const PendingEntry odd = {1, UINT64_MAX, UINT64_MAX, UINT32_MAX, PENDING_DELAYED};
    assert_memory_equal(entry, &odd, sizeof odd);
    pending_remove(&pending, entry);
    for (uint64_t i = 0; i < COUNT; i++) {
        const PendingEntry usual = {first + i, i, i / 1000, 1, 0};
        entry = pending_above(&pending, 0);
        assert_memory_equal(entry, &usual, sizeof usual);
        pending_remove(&pending, entry);
    }
    assert_int_equal(pending_bytes(&pending), 0);
}

static void an_old_entry_costs_no_memory_for_those_behind_it(void **state) {
    (void)state;
    Pending pending = {0};
    (void)pending_add(&pending, 1, 1, 1, 0);
    for (uint64_t i = 2; i < 100000; i++)
        pending_remove(&pending, pending_add(&pending, i, i, 1, 0));
    assert_true(pending_bytes(&pending) < 5000);
    assert_non_null(pending_find(&pending, 1));
    pending_remove(&pending, pending_find(&pending, 1));
    assert_int_equal(pending_last_sseq(&pending), 0);
    (void)pending_add(&pending, 5, 1, 1, 0); /* begins anew */
    pending_done(&pending);
}

static void the_queue_keeps_order_and_takes_back(void **state) {
    (void)state;
    SeqQueue queue = {0};
    uint64_t pushed = 0, popped = 0;
    Rand rand;
    rand_init(&rand, 1);
    for (int i = 0; i < 100000; i++) {
        if (queue.len == 0 || rand_below(&rand, 100) < 51) {
            seq_queue_push(&queue, ++pushed);
            continue;
        }
        assert_int_equal(seq_queue_first(&queue), ++popped);
        seq_queue_pop(&queue);
        if (rand_below(&rand, 10) == 0)
            seq_queue_push_front(&queue, popped--);
    }
    seq_queue_done(&queue);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_entries_agree_with_a_plain_table),
        cmocka_unit_test_setup_teardown(packed_entries_agree_with_a_plain_table, begin_packing,
                                        end_packing),
        cmocka_unit_test_setup_teardown(packed_entries_are_small_and_keep_every_field,
                                        begin_packing, end_packing),
        cmocka_unit_test(an_old_entry_costs_no_memory_for_those_behind_it),
        cmocka_unit_test(the_queue_keeps_order_and_takes_back),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
