#include "front/client/sub_table.h"

#include "base/hash.h"
#include "base/mem.h"

enum { CAP_MIN = 4, PREFETCH_AHEAD = 16, PART_CLASSES = 256 };

void sub_table_done(SubTable *table) {
    mem_free(table->slots);
    *table = (SubTable){0};
}

static uint32_t home_of(const SubTable *table, Slice sid) {
    return (uint32_t)hash_slice(sid) & (table->cap - 1);
}

Sub *sub_table_get(const SubTable *table, Slice sid) {
    if (table->len == 0)
        return NULL;
    for (uint32_t i = home_of(table, sid);; i = (i + 1) & (table->cap - 1)) {
        Sub *sub = table->slots[i];
        if (!sub || slice_equal(sub_sid(sub), sid))
            return sub;
    }
}

static void insert(SubTable *table, Sub *sub) {
    uint32_t i = home_of(table, sub_sid(sub));
    while (table->slots[i])
        i = (i + 1) & (table->cap - 1);
    table->slots[i] = sub;
}

static void resize(SubTable *table, uint32_t cap) {
    SubTable old = *table;
    table->slots = mem_zalloc(cap * sizeof(Sub *));
    table->cap = cap;
    for (uint32_t i = 0; i < old.cap; i++) {
        if (i + PREFETCH_AHEAD < old.cap && old.slots[i + PREFETCH_AHEAD])
            __builtin_prefetch(old.slots[i + PREFETCH_AHEAD]->text);
        if (old.slots[i])
            insert(table, old.slots[i]);
    }
    mem_free(old.slots);
}

void sub_table_add(SubTable *table, Sub *sub) {
    if ((table->len + 1) * 4 > table->cap * 3)
        resize(table, table->cap ? table->cap * 2 : CAP_MIN);
    insert(table, sub);
    table->len++;
}

void sub_table_remove(SubTable *table, Sub *sub) {
    uint32_t mask = table->cap - 1, hole = home_of(table, sub_sid(sub));

    while (table->slots[hole] != sub)
        hole = (hole + 1) & mask;
    /* Close the gap: whoever could stand in the hole moves there. */
    for (uint32_t i = (hole + 1) & mask; table->slots[i]; i = (i + 1) & mask) {
        uint32_t home = home_of(table, sub_sid(table->slots[i]));
        if (((i - home) & mask) >= ((i - hole) & mask)) {
            table->slots[hole] = table->slots[i];
            hole = i;
        }
    }
    table->slots[hole] = NULL;
    table->len--;
    if (table->len == 0)
        sub_table_done(table);
    else if (table->cap > 64 && table->len < table->cap / 8)
        resize(table, table->cap / 4);
}

Sub *sub_table_next(const SubTable *table, uint32_t *at) {
    while (*at < table->cap) {
        Sub *sub = table->slots[(*at)++];
        if (sub)
            return sub;
    }
    return NULL;
}

void sub_table_skip(SubTable *table, uint32_t at) {
    table->slots[at - 1] = NULL;
}

/* A table that has grown meanwhile has each class in several stretches. In one that has shrunk,
 * classes share their homes. */
bool sub_table_each_part(const SubTable *table, SubCursor *cursor,
                         void (*each)(void *cookie, const Sub *sub), void *cookie) {
    if (table->len == 0)
        return true;
    if (cursor->classes == 0)
        cursor->classes = table->cap < PART_CLASSES ? PART_CLASSES : table->cap;
    uint32_t mask = table->cap - 1, wide_mask = mask | (cursor->classes - 1);
    for (uint32_t first = cursor->at; first <= wide_mask; first += cursor->classes) {
        for (uint32_t i = 0; i < table->cap; i++) {
            const Sub *sub = table->slots[(first + i) & mask];
            if (!sub && i >= PART_CLASSES)
                break;
            if (sub && ((uint32_t)hash_slice(sub_sid(sub)) & wide_mask) - first < PART_CLASSES)
                each(cookie, sub);
        }
    }
    cursor->at += PART_CLASSES;
    return cursor->at == cursor->classes;
}
