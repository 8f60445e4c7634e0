#include "stream/write/batch/batch_counts.h"

#include "base/mem.h"
#include "io/atomic_count.h"

struct BatchCounts {
    AtomicCount at[BATCH_COUNT_KINDS];
};

BatchCounts *batch_counts_new(void) {
    return mem_zalloc(sizeof(BatchCounts));
}

void batch_counts_free(BatchCounts *counts) {
    mem_free(counts);
}

uint64_t batch_counts_add(BatchCounts *counts, BatchCount kind, uint64_t n) {
    return atomic_count_add(&counts->at[kind], n);
}

uint64_t batch_counts_sub(BatchCounts *counts, BatchCount kind, uint64_t n) {
    return atomic_count_sub(&counts->at[kind], n);
}
