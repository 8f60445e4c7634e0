/* AtomicCount: a number that several threads read and change; AtomicCountTable: many of them, found
 * by index. Relaxed unless the name says otherwise: they count, they do not hand anything over. */
#pragma once

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "base/mem.h"

typedef struct AtomicCount {
    _Atomic(uint64_t) value;
} AtomicCount;

static inline uint64_t atomic_count_get(const AtomicCount *counter) {
    return atomic_load_explicit(&((AtomicCount *)(uintptr_t)counter)->value, memory_order_relaxed);
}

static inline void atomic_count_set(AtomicCount *counter, uint64_t value) {
    atomic_store_explicit(&counter->value, value, memory_order_relaxed);
}

/* What was done before atomic_count_publish is seen after atomic_count_observe has returned its
 * value. */
static inline void atomic_count_publish(AtomicCount *counter, uint64_t value) {
    atomic_store_explicit(&counter->value, value, memory_order_release);
}

static inline uint64_t atomic_count_observe(const AtomicCount *counter) {
    return atomic_load_explicit(&((AtomicCount *)(uintptr_t)counter)->value, memory_order_acquire);
}

/* Both return the new value. */
static inline uint64_t atomic_count_add(AtomicCount *counter, uint64_t n) {
    return atomic_fetch_add_explicit(&counter->value, n, memory_order_acq_rel) + n;
}

static inline uint64_t atomic_count_sub(AtomicCount *counter, uint64_t n) {
    return atomic_fetch_sub_explicit(&counter->value, n, memory_order_acq_rel) - n;
}

/* Returns the old value. Of two threads that swap, the second sees what the first did before. */
static inline uint64_t atomic_count_swap(AtomicCount *counter, uint64_t value) {
    return atomic_exchange_explicit(&counter->value, value, memory_order_acq_rel);
}

/* Never falls. True when it rose. */
static inline bool atomic_count_raise(AtomicCount *counter, uint64_t value) {
    uint64_t now = atomic_count_get(counter);
    while (now < value)
        if (atomic_compare_exchange_weak_explicit(&counter->value, &now, value,
                                                  memory_order_acq_rel, memory_order_relaxed))
            return true;
    return false;
}

enum { ATOMIC_COUNT_PAGE_LEN = 4096, ATOMIC_COUNT_TABLE_PAGES = 64 * 1024 };

typedef struct AtomicCountPage {
    AtomicCount at[ATOMIC_COUNT_PAGE_LEN];
} AtomicCountPage;

/* 512 KiB of addresses, of which only what is used takes memory. */
typedef struct AtomicCountTable {
    _Atomic(AtomicCountPage *) pages[ATOMIC_COUNT_TABLE_PAGES];
} AtomicCountTable;

static inline AtomicCountTable *atomic_count_table_new(void) {
    return mem_zalloc(sizeof(AtomicCountTable));
}

static inline void atomic_count_table_free(AtomicCountTable *table) {
    for (size_t i = 0; table != NULL && i < ATOMIC_COUNT_TABLE_PAGES; i++) {
        AtomicCountPage *page = atomic_load_explicit(&table->pages[i], memory_order_relaxed);
        if (page == NULL)
            break; /* they are made in order */
        mem_free(page);
    }
    mem_free(table);
}

/* NULL when there is none yet, or index is out of range. Any thread. */
static inline AtomicCount *atomic_count_table_find(AtomicCountTable *table, uint64_t index) {
    uint64_t page_index = index / ATOMIC_COUNT_PAGE_LEN;
    if (page_index >= ATOMIC_COUNT_TABLE_PAGES)
        return NULL;
    AtomicCountPage *page = atomic_load_explicit(&table->pages[page_index], memory_order_acquire);
    return page ? &page->at[index % ATOMIC_COUNT_PAGE_LEN] : NULL;
}

/* One thread only: makes the pages up to index's. NULL when index is out of range. */
static inline AtomicCount *atomic_count_table_make(AtomicCountTable *table, uint64_t index) {
    uint64_t page_index = index / ATOMIC_COUNT_PAGE_LEN;
    if (page_index >= ATOMIC_COUNT_TABLE_PAGES)
        return NULL;
    for (uint64_t i = page_index + 1; i-- > 0;) {
        if (atomic_load_explicit(&table->pages[i], memory_order_relaxed) != NULL)
            break;
        AtomicCountPage *page = mem_zalloc(sizeof *page);
        atomic_store_explicit(&table->pages[i], page, memory_order_release);
    }
    return atomic_count_table_find(table, index);
}
