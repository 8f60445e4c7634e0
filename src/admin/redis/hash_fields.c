#include "admin/redis/hash_fields.h"

#include "base/sort.h"
#include "base/vec.h"
#include "proto/redis/collection_json.h"

typedef VEC(Element) Fields;

static bool collect(void *fields, const Element *field) {
    vec_push((Fields *)fields, *field);
    return true;
}

static int by_name(const void *a, const void *b) {
    return slice_compare(((const Element *)a)->name, ((const Element *)b)->name);
}

static bool read_sorted(Slice json, Arena *arena, Fields *fields) {
    if (!collection_json_read(json, COLLECTION_HASH, arena, collect, fields, &(EntryId){0}))
        return false;
    sort_vec(fields, by_name);
    return true;
}

bool hash_fields_are_same(Slice a, Slice b) {
    Arena *arena = arena_new_small();
    Fields of_a = {0}, of_b = {0};
    bool are_same =
        read_sorted(a, arena, &of_a) && read_sorted(b, arena, &of_b) && of_a.len == of_b.len;

    for (size_t i = 0; are_same && i < of_a.len; i++)
        are_same = slice_equal(of_a.at[i].name, of_b.at[i].name) &&
                   slice_equal(of_a.at[i].value, of_b.at[i].value);
    vec_done(&of_a);
    vec_done(&of_b);
    arena_free(arena);
    return are_same;
}
