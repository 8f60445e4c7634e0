/* What the commands for collections share: ranges of ranks, and elements as replies. */
#pragma once

#include "redis/collection/collection.h"
#include "redis/commands/arguments.h"

/* It says what a reply shows of each element. */
typedef enum Shown {
    SHOW_NAME,
    SHOW_VALUE,
    SHOW_NAME_AND_VALUE,
    SHOW_NAME_AND_SCORE,
    SHOW_ENTRY, /* of a stream */
} Shown;

/* These are the ranks from start to last, as LRANGE takes them. Negative ones count from the end.
 */
Range rank_range(int64_t start, int64_t last, uint64_t len);
/* These are the first or the last ranks of range, and at most count. */
Range range_end(Range range, uint64_t count, bool is_last);

static inline uint64_t range_len(Range range) {
    return range.end - range.first;
}

static inline Range all_ranks(const Collection *collection) {
    return (Range){0, collection_len(collection)};
}

void remove_ranks(Collection *collection, Range range);

/* A pair is two replies, or with is_nested one array. */
void write_element(Unit *unit, const Element *element, Shown shown, bool is_nested);
void write_ranks(Unit *unit, Collection *collection, Range range, bool is_reversed, Shown shown,
                 bool is_nested);
/* This is the head of an array whose pairs are nested in RESP3 only. */
void write_elements_head(Unit *unit, uint64_t count, Shown shown);
/* This writes such an array with its elements. */
void reply_ranks(Unit *unit, Collection *collection, Range range, bool is_reversed, Shown shown);

/* These are whole commands that several types have, with the key as the first argument. */
void reply_len(Unit *unit, Slice key, CollectionType type);
void reply_has_name(Unit *unit, RedisArgs args, CollectionType type);
void remove_names(Unit *unit, RedisArgs args, CollectionType type);

/* This finds the first key whose collection has an element. If there is none, or a key of another
 * type comes first, it writes the reply and returns NULL. */
Collection *open_first_filled(Unit *unit, RedisArgs keys, CollectionType type, Slice *out_key);

/* It is what LMPOP, ZMPOP and their blocking forms ask for. */
typedef struct MultiPop {
    RedisArgs keys;
    bool is_last; /* The elements come from the right end, or have the highest scores. */
    int64_t count;
} MultiPop;

/* False means that an error is the reply. */
bool argument_multi_pop(Unit *unit, RedisArgs args, bool has_timeout, Slice first_word,
                        Slice last_word, MultiPop *out_pop);

/* A sorted set has one zero. */
static inline double without_minus_zero(double score) {
    return score == 0 ? 0 : score;
}
