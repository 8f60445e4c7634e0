#include "stream/config/priority_groups.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"

PriorityGroups *priority_groups_take(const ConsumerConfig *config) {
    const size_t count = config->priority_group_count;
    size_t bytes = 0;
    if (count == 0)
        return NULL;
    if (config->indexed_groups) {
        (void)atomic_count_add(&config->indexed_groups->refs, 1);
        return config->indexed_groups;
    }
    for (size_t i = 0; i < count; i++)
        bytes += config->priority_groups[i].len;
    PriorityGroups *groups = mem_alloc(sizeof *groups + count * sizeof(Slice) + bytes);
    char *to = (char *)&groups->names[count];
    *groups = (PriorityGroups){.count = (uint32_t)count};
    atomic_count_set(&groups->refs, 1);
    subject_table_init(&groups->table, groups->names, count);
    for (size_t i = 0; i < count; i++) {
        const Slice name = config->priority_groups[i];
        groups->names[i] = slice_from(to, name.len);
        to = bytes_put(to, name);
        groups->hash = hash_u64(groups->hash ^ hash_slice(name));
        (void)subject_table_add(&groups->table, i);
    }
    return groups;
}

void priority_groups_unref(PriorityGroups *groups) {
    if (!groups || atomic_count_sub(&groups->refs, 1) > 0)
        return;
    subject_table_done(&groups->table);
    mem_free(groups);
}

bool priority_groups_equal(const PriorityGroups *a, const PriorityGroups *b) {
    if (a == b)
        return true;
    if (!a || !b || a->count != b->count)
        return false;
    for (size_t i = 0; i < a->count; i++)
        if (!slice_equal(a->names[i], b->names[i]))
            return false;
    return true;
}
