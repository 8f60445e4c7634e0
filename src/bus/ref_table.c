#include "bus/ref_table.h"

#include "base/assert.h"
#include "base/mem.h"

enum { CAP_MIN = 4, AT_ONCE_SLOTS = 4096, PART_SLOTS = 256, MOVE_SLOTS = 32 };

static void end_move(RefTable *table) {
    if (table->move)
        mem_free(table->move->old.slots);
    mem_free(table->move);
    table->move = NULL;
}

void ref_table_done(RefTable *table) {
    end_move(table);
    mem_free(table->slots);
    *table = (RefTable){0};
}

static void insert(const RefTable *table, RefSlot slot) {
    uint32_t at = ref_table_home(table, slot.hash);
    while (table->slots[at].hash)
        at = ref_table_after(table, at);
    table->slots[at] = slot;
}

/* Visits the slots of those hashes. A Ref lies at its home or later in the same run, so the scan
 * ends with the run of last. */
static void each_slot(const RefTable *table, uint32_t first, uint32_t last,
                      void (*each)(void *cookie, const RefSlot *slot), void *cookie) {
    uint32_t at = ref_table_home(table, first), homes = ref_table_home(table, last) - at + 1;
    for (uint32_t i = 0; i < table->cap; i++, at = ref_table_after(table, at)) {
        uint32_t hash = table->slots[at].hash;
        if (hash == 0 && i >= homes)
            return;
        if (hash != 0 && hash >= first && hash <= last)
            each(cookie, &table->slots[at]);
    }
}

static uint32_t range_end(uint64_t ranges, uint32_t first) {
    uint32_t span = (uint32_t)(UINT32_MAX / ranges);
    return span < UINT32_MAX - first ? first + span : UINT32_MAX;
}

uint32_t ref_table_part_end(uint64_t slots, uint32_t first) {
    return range_end(slots / PART_SLOTS + 1, first);
}

static void take_slot(void *table, const RefSlot *slot) {
    insert(table, *slot);
}

static void move_part(RefTable *table) {
    RefMove *move = table->move;
    uint32_t last = range_end(move->old.cap / MOVE_SLOTS, move->from);
    each_slot(&move->old, move->from, last, take_slot, table);
    move->from = last + 1;
    if (last == UINT32_MAX)
        end_move(table);
}

/* A move ends long before the old or the new slots are full. */
static void resize(RefTable *table, uint32_t cap) {
    RefTable old = *table;
    table->slots = mem_zalloc(cap * sizeof *table->slots);
    table->cap = cap;
    if (old.cap > AT_ONCE_SLOTS) {
        table->move = mem_alloc(sizeof *table->move);
        *table->move = (RefMove){old, 0};
        return;
    }
    each_slot(&old, 0, UINT32_MAX, take_slot, table);
    mem_free(old.slots);
}

void ref_table_add(RefTable *table, uint32_t hash, Ref ref) {
    ASSERT(hash != 0 && ref != 0);
    if (table->move)
        move_part(table);
    else if ((uint64_t)(table->len + 1) * 5 > (uint64_t)table->cap * 4)
        resize(table, table->cap < CAP_MIN ? CAP_MIN : table->cap + table->cap / 2);
    RefSlot slot = {.hash = hash};
    memcpy(slot.ref, &ref, sizeof ref);
    insert(ref_table_of(table, hash), slot);
    table->len++;
}

/* Later slots of the run move up, so no tombstones are needed. */
static void close_hole(const RefTable *table, uint32_t hole) {
    const uint32_t cap = table->cap;
    for (uint32_t i = ref_table_after(table, hole); table->slots[i].hash;
         i = ref_table_after(table, i)) {
        uint32_t home = ref_table_home(table, table->slots[i].hash);
        uint32_t from_home = i >= home ? i - home : i + cap - home;
        uint32_t from_hole = i >= hole ? i - hole : i + cap - hole;
        if (from_home >= from_hole) {
            table->slots[hole] = table->slots[i];
            hole = i;
        }
    }
    table->slots[hole] = (RefSlot){0};
}

/* A table much too large shrinks. */
void ref_table_remove(RefTable *table, uint32_t hash, Ref ref) {
    const RefTable *part = ref_table_of(table, hash);
    uint32_t at = ref_table_home(part, hash);
    for (Ref found; (found = ref_table_probe(part, hash, &at)) != ref;
         at = ref_table_after(part, at))
        ASSERT(found != 0);
    close_hole(part, at);
    table->len--;
    if (table->move)
        move_part(table);
    else if (table->cap > 64 && table->len < table->cap / 8)
        resize(table, table->cap / 4);
}

typedef struct EachRef {
    void (*each)(void *cookie, Ref ref);
    void *cookie;
} EachRef;

static void give_ref(void *cookie, const RefSlot *slot) {
    const EachRef *to = cookie;
    Ref ref;
    memcpy(&ref, slot->ref, sizeof ref);
    to->each(to->cookie, ref);
}

void ref_table_each_between(const RefTable *table, uint32_t first, uint32_t last,
                            void (*each)(void *cookie, Ref ref), void *cookie) {
    const RefMove *move = table->move;
    EachRef to = {each, cookie};
    each_slot(table, first, last, give_ref, &to);
    if (move && last >= move->from)
        each_slot(&move->old, first > move->from ? first : move->from, last, give_ref, &to);
}

/* The old slots follow the new ones. */
Ref ref_table_next(const RefTable *table, uint32_t *at) {
    const RefMove *move = table->move;
    while (*at < table->cap)
        if (table->slots[(*at)++].hash)
            return ref_table_get_at(table, *at - 1);
    while (move && *at - table->cap < move->old.cap) {
        uint32_t i = (*at)++ - table->cap, hash = move->old.slots[i].hash;
        if (hash && hash >= move->from)
            return ref_table_get_at(&move->old, i);
    }
    return 0;
}

void ref_table_skip(RefTable *table, uint32_t at) {
    if (at <= table->cap)
        table->slots[at - 1].hash = 0;
    else
        table->move->old.slots[at - 1 - table->cap].hash = 0;
}
