/* SeqSort: sorts sequences in steps. It is a radix sort by their distance to the lowest. */
#pragma once

#include <stddef.h>
#include <stdint.h>

typedef struct SeqSort SeqSort;

/* Takes seqs, which come from mem_alloc and lie from low to high. */
SeqSort *seq_sort_new(uint64_t *seqs, size_t len, uint64_t low, uint64_t high);
/* Counts or moves up to max of them. True: they are sorted. */
bool seq_sort_step(SeqSort *sort, size_t max);
/* Frees sort, sorted or not. The caller owns the sequences, which may have another address. */
uint64_t *seq_sort_end(SeqSort *sort);
