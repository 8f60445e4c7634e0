#include "stream/index/subject_base.h"

#include <string.h>

#include "base/mem.h"
#include "stream/index/base_order.h"

SubjectBase *subject_base_new(const IndexStack *stack) {
    const size_t bitmap_bytes = (stack->ordinal_count / 64 + 1) * sizeof *stack->stale;
    SubjectBase *base = mem_zalloc(sizeof *base);
    base->stack = stack;
    base->sought_ordinal = INDEX_FILE_NO_SUBJECT;
    for (unsigned i = 0; i < SUBJECT_BASE_FOUND; i++)
        base->found[i].ordinal = UINT32_MAX;
    base->changed = memcpy(mem_alloc(bitmap_bytes), stack->stale, bitmap_bytes);
    index_stack_common_prefix(stack, &base->common);
    return base;
}

void subject_base_drop_orders(SubjectBase *base) {
    for (size_t l = 0; l < INDEX_FILES_MAX; l++) {
        base_order_free(base->orders[l]);
        base->orders[l] = NULL;
    }
}

void subject_base_free(SubjectBase *base) {
    if (!base)
        return;
    for (unsigned i = 0; i < SUBJECT_BASE_COPIES; i++)
        mem_free(base->copies[i]);
    subject_base_drop_orders(base);
    map64_done(&base->taken);
    buf_done(&base->text);
    buf_done(&base->sought);
    buf_done(&base->common);
    mem_free(base->purged_ids);
    mem_free(base->changed);
    mem_free(base);
}

void subject_base_take(SubjectBase *base, uint32_t ordinal, SubjectId id) {
    base->changed[ordinal / 64] |= 1ull << (ordinal % 64);
    if (id)
        map64_put(&base->taken, ordinal, (void *)(uintptr_t)id);
}

SubjectId subject_base_taken(const SubjectBase *base, uint32_t ordinal) {
    return (SubjectId)(uintptr_t)map64_get(&base->taken, ordinal);
}

/* NULL: it was not found lately. */
static SubjectEntry *found_copy(const SubjectBase *base, uint32_t ordinal) {
    const SubjectFound *found = &base->found[ordinal % SUBJECT_BASE_FOUND];
    /* Good for some time yet. */
    if (found->ordinal == ordinal &&
        base->copy_at - found->copy_at < SUBJECT_BASE_COPIES - SUBJECT_BASE_KEPT)
        return base->copies[found->copy_at % SUBJECT_BASE_COPIES];
    return NULL;
}

SubjectId subject_base_find(SubjectBase *base, Slice subject, uint64_t hash) {
    uint32_t ordinal = base->sought_ordinal;

    if (hash != base->sought_hash || !slice_equal(subject, buf_slice(&base->sought))) {
        if (!index_stack_find(base->stack, subject, &ordinal))
            ordinal = INDEX_FILE_NO_SUBJECT;
        base->sought_ordinal = ordinal;
        base->sought_hash = hash;
        buf_clear(&base->sought);
        buf_append(&base->sought, subject);
    }
    if (ordinal == INDEX_FILE_NO_SUBJECT || subject_base_is_changed(base, ordinal))
        return 0;
    if (!found_copy(base, ordinal)) {
        (void)subject_base_copy_as(base, ordinal, subject);
        base->found[ordinal % SUBJECT_BASE_FOUND] = (SubjectFound){ordinal, base->copy_at - 1};
    }
    return ordinal | SUBJECT_OF_BASE;
}

Slice subject_base_text(SubjectBase *base, uint32_t ordinal) {
    const SubjectEntry *copy = found_copy(base, ordinal);
    if (copy)
        return subject_entry_text(copy);
    index_stack_subject_text(base->stack, ordinal, &base->text);
    return buf_slice(&base->text);
}

SubjectEntry *subject_base_copy(SubjectBase *base, uint32_t ordinal) {
    SubjectEntry *copy = found_copy(base, ordinal);
    return copy ? copy : subject_base_copy_as(base, ordinal, subject_base_text(base, ordinal));
}

SubjectEntry *subject_base_copy_as(SubjectBase *base, uint32_t ordinal, Slice text) {
    unsigned at = (unsigned)(base->copy_at++ % SUBJECT_BASE_COPIES);
    size_t need = sizeof(SubjectEntry) + text.len;
    if (base->copy_caps[at] < need) {
        base->copies[at] = mem_realloc(base->copies[at], need + 32);
        base->copy_caps[at] = need + 32;
    }
    IndexFileSubject state;
    index_stack_subject(base->stack, ordinal, &state);
    SubjectEntry *copy = base->copies[at];
    *copy = (SubjectEntry){.first = state.first,
                           .last = state.last,
                           .count = (uint32_t)state.count,
                           .len = (uint16_t)text.len};
    memcpy(copy->text, text.ptr, text.len);
    return copy;
}
