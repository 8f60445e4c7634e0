#include "front/client/sub_table.h"

#include "base/hash.h"

void sub_table_done(SubTable *table) {
    ref_table_done(table);
}

/* The bus takes the other half of the hash, and a sid may equal its subject. Subscriptions that
 * leave in the order of the bus's table crowd the rest into one end of it when it shrinks. */
static uint32_t hash_of(Slice sid) {
    return ref_hash(hash_slice(sid) << 32);
}

Sub *sub_table_get(const SubTable *table, Slice sid) {
    const uint32_t hash = hash_of(sid);
    const RefTable *part = ref_table_of(table, hash);
    uint32_t at = ref_table_home(part, hash);
    for (Ref ref; (ref = ref_table_probe(part, hash, &at)) != 0; at = ref_table_after(part, at))
        if (slice_equal(sub_sid(ref_ptr(ref)), sid))
            return ref_ptr(ref);
    return NULL;
}

void sub_table_add(SubTable *table, Sub *sub) {
    ref_table_add(table, hash_of(sub_sid(sub)), ref_make(sub, REF_SUB));
}

void sub_table_remove(SubTable *table, Sub *sub) {
    ref_table_remove(table, hash_of(sub_sid(sub)), ref_make(sub, REF_SUB));
    if (table->len == 0)
        sub_table_done(table);
}

Sub *sub_table_next(const SubTable *table, uint32_t *at) {
    return ref_ptr(ref_table_next(table, at));
}

void sub_table_skip(SubTable *table, uint32_t at) {
    ref_table_skip(table, at);
}

typedef struct EachSub {
    void (*each)(void *cookie, const Sub *sub);
    void *cookie;
} EachSub;

static void give_sub(void *cookie, Ref ref) {
    const EachSub *to = cookie;
    to->each(to->cookie, ref_ptr(ref));
}

bool sub_table_each_part(const SubTable *table, SubCursor *cursor,
                         void (*each)(void *cookie, const Sub *sub), void *cookie) {
    uint32_t last = ref_table_part_end(table->cap, cursor->hash);
    ref_table_each_between(table, cursor->hash, last, give_sub, &(EachSub){each, cookie});
    cursor->hash = last + 1;
    return last == UINT32_MAX;
}

bool sub_table_sweep_part(const SubTable *table, SubSweep *sweep,
                          void (*each)(void *cookie, const Sub *sub), void *cookie) {
    enum { PART_SUBS = 64 };
    while (sweep->done == 0 && table->len >> sweep->bits > PART_SUBS)
        sweep->bits++;
    uint32_t first = 0; /* the bits of done in reverse */
    for (uint32_t i = 0; i < sweep->bits; i++)
        first |= (sweep->done >> i & 1) << (31 - i);
    ref_table_each_between(table, first, first | UINT32_MAX >> sweep->bits, give_sub,
                           &(EachSub){each, cookie});
    return ++sweep->done >> sweep->bits != 0;
}
