#include "admin/redis/key_set.h"

#include <string.h>

#include "base/mem.h"

struct SetKey {
    struct SetKey *next;
    size_t len;
    char bytes[];
};

bool key_set_add(KeySet *set, Slice key) {
    if (map_get(&set->by_key, key))
        return false;
    struct SetKey *added = mem_alloc(sizeof *added + key.len);
    *added = (struct SetKey){.len = key.len};
    if (key.len)
        memcpy(added->bytes, key.ptr, key.len);
    map_put(&set->by_key, slice_from(added->bytes, key.len), added);
    *(set->first ? &set->last->next : &set->first) = added;
    set->last = added;
    return true;
}

Slice key_set_first(const KeySet *set) {
    return slice_from(set->first->bytes, set->first->len);
}

void key_set_drop_first(KeySet *set) {
    struct SetKey *first = map_remove(&set->by_key, key_set_first(set));
    set->first = first->next;
    mem_free(first);
}

void key_set_clear(KeySet *set) {
    map_done_with_values(&set->by_key);
    *set = (KeySet){0};
}
