#include "stream/index/subject_table.h"

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"

void subject_table_init(SubjectTable *table, const Slice *subjects, size_t count) {
    ASSERT(count <= INT32_MAX);
    size_t cap = 1;
    while (cap * 2 <= count * 3) /* at most two thirds full */
        cap += cap;
    *table = (SubjectTable){subjects, mem_zalloc(cap * sizeof *table->slots), (uint32_t)(cap - 1)};
}

void subject_table_done(SubjectTable *table) {
    mem_free(table->slots);
    *table = (SubjectTable){0};
}

/* The slot of subject, or the free one where it belongs. *out_tag is the part of a slot that comes
 * from the hash: it spares most comparisons. */
static uint32_t *slot_of(const SubjectTable *table, Slice subject, uint32_t *out_tag) {
    const uint32_t hash = (uint32_t)hash_slice(subject), mask = table->mask;
    *out_tag = hash & ~mask;
    for (uint32_t at = hash & mask;; at = (at + 1) & mask) {
        uint32_t slot = table->slots[at];
        if (slot == 0 || ((slot & ~mask) == *out_tag &&
                          slice_equal(table->subjects[(slot & mask) - 1], subject)))
            return &table->slots[at];
    }
}

size_t subject_table_add(SubjectTable *table, size_t position) {
    uint32_t tag, *slot = slot_of(table, table->subjects[position], &tag);
    if (*slot == 0)
        *slot = tag | ((uint32_t)position + 1);
    return (*slot & table->mask) - 1;
}

size_t subject_table_find(const SubjectTable *table, Slice subject) {
    uint32_t tag, slot = *slot_of(table, subject, &tag);
    return slot ? (slot & table->mask) - 1 : SIZE_MAX;
}
