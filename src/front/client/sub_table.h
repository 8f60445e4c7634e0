/* SubTable: a client's subscriptions by sid. Zero-initialised is empty. Owns the
 * table, not the subs. */
#pragma once

#include <stdint.h>

#include "bus/bus.h"
#include "bus/ref_table.h"

typedef RefTable SubTable;

void sub_table_done(SubTable *table);

/* NULL when there is none. */
Sub *sub_table_get(const SubTable *table, Slice sid);

/* There must be none of that sid. */
void sub_table_add(SubTable *table, Sub *sub);

/* It must be there; before the sub is freed. */
void sub_table_remove(SubTable *table, Sub *sub);

/* for (uint32_t i = 0; (sub = sub_table_next(&table, &i));)  No changes while iterating. */
Sub *sub_table_next(const SubTable *table, uint32_t *at);
/* Later walks pass over what sub_table_next has just given. Only walks and sub_table_done may
 * follow. */
void sub_table_skip(SubTable *table, uint32_t at);

/* A walk in parts, between which the table may change: a sub that stays comes exactly once. */
typedef struct SubCursor {
    uint32_t hash; /* zero-initialised is the start */
} SubCursor;
/* Visits some hundred subs. True: that was the last part. */
bool sub_table_each_part(const SubTable *table, SubCursor *cursor,
                         void (*each)(void *cookie, const Sub *sub), void *cookie);

/* This is a cursor for a walk that may remove most subs. Its parts come from all over the table, or
 * else the rest would crowd into one end when the table shrinks. */
typedef struct SubSweep {
    uint32_t done, bits; /* of 1 << bits parts; zero-initialised is the start */
} SubSweep;
bool sub_table_sweep_part(const SubTable *table, SubSweep *sweep,
                          void (*each)(void *cookie, const Sub *sub), void *cookie);
