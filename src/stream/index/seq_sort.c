#include "stream/index/seq_sort.h"

#include <string.h>

#include "base/mem.h"
#include "base/sort.h"

enum { DIGIT_BITS = 11, BUCKETS = 1 << DIGIT_BITS, RADIX_MIN = 2048 };

struct SeqSort {
    uint64_t *seqs, *spare;
    size_t len, at;
    uint64_t low;
    uint64_t digits; /* not 0 while a digit is left to sort by */
    unsigned shift;
    bool is_moving;  /* else it counts */
    size_t starts[]; /* BUCKETS, if there are digits */
};

SeqSort *seq_sort_new(uint64_t *seqs, size_t len, uint64_t low, uint64_t high) {
    bool are_few = len < RADIX_MIN;
    SeqSort *sort = mem_zalloc(sizeof *sort + (are_few ? 0 : BUCKETS * sizeof *sort->starts));
    *sort = (SeqSort){.seqs = seqs, .len = len, .low = low, .digits = are_few ? 0 : high - low};
    if (!are_few)
        sort->spare = mem_alloc(len * sizeof *seqs);
    else if (len > 1)
        sort_array(seqs, len, compare_u64);
    return sort;
}

static void pass_over(SeqSort *sort, size_t end) {
    const uint64_t *seqs = sort->seqs, low = sort->low;
    const unsigned shift = sort->shift;
    uint64_t *to = sort->is_moving ? sort->spare : NULL;
    for (size_t i = sort->at; i < end; i++) {
        size_t place = sort->starts[(seqs[i] - low) >> shift & (BUCKETS - 1)]++;
        if (to)
            to[place] = seqs[i];
    }
    sort->at = end;
}

static void end_counting(SeqSort *sort) {
    for (size_t i = 0, sum = 0; i < BUCKETS; i++) {
        size_t count = sort->starts[i];
        sort->starts[i] = sum;
        sum += count;
    }
}

static void end_moving(SeqSort *sort) {
    uint64_t *moved = sort->spare;
    sort->spare = sort->seqs;
    sort->seqs = moved;
    sort->shift += DIGIT_BITS;
    sort->digits >>= DIGIT_BITS;
    memset(sort->starts, 0, BUCKETS * sizeof *sort->starts);
}

bool seq_sort_step(SeqSort *sort, size_t max) {
    while (sort->digits) {
        size_t left = sort->len - sort->at;
        pass_over(sort, left > max ? sort->at + max : sort->len);
        if (left > max)
            return false;
        max -= left;
        if (sort->is_moving)
            end_moving(sort);
        else
            end_counting(sort);
        sort->is_moving = !sort->is_moving;
        sort->at = 0;
    }
    return true;
}

uint64_t *seq_sort_end(SeqSort *sort) {
    uint64_t *seqs = sort->seqs;
    mem_free(sort->spare);
    mem_free(sort);
    return seqs;
}
