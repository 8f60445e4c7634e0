/* KeySet: byte strings, each once, in the order in which they were added. Zeroed, it is empty. */
#pragma once

#include "base/map.h"

typedef struct KeySet {
    Map by_key;
    struct SetKey *first, *last;
} KeySet;

/* Copies key. False: it was there already. */
bool key_set_add(KeySet *set, Slice key);
/* The set must not be empty. The key is borrowed until it is dropped. */
Slice key_set_first(const KeySet *set);
void key_set_drop_first(KeySet *set);
void key_set_clear(KeySet *set);

static inline size_t key_set_len(const KeySet *set) {
    return set->by_key.len;
}
