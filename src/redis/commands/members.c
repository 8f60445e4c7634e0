#include "redis/commands/members.h"

enum {
    /* The list and the map both grow by doubling. */
    BYTES_PER_MEMBER = sizeof(Member) + 16 + 2 * sizeof(Member *) + 3 * sizeof(MapSlot),
    CHECK_BYTES = 1024 * 1024,
};

void members_done(Members *members) {
    vec_done(&members->all);
    map_done(&members->by_name);
    if (members->arena)
        arena_free(members->arena);
}

Member *members_get(const Members *members, Slice name) {
    return map_get(&members->by_name, name);
}

void members_put(Unit *unit, Members *members, Slice name, double score) {
    const size_t bytes = members->bytes + BYTES_PER_MEMBER + name.len;

    if (bytes / CHECK_BYTES != members->bytes / CHECK_BYTES)
        unit_check_memory(unit, bytes);
    if (unit_has_failed(unit))
        return;
    if (!members->arena)
        members->arena = arena_new_small();
    Member *member = arena_alloc(members->arena, sizeof *member);
    *member = (Member){arena_copy(members->arena, name), score};
    vec_push(&members->all, member);
    (void)map_put(&members->by_name, member->name, member);
    members->bytes = bytes;
}

void members_reply_set(Unit *unit, const Members *members) {
    resp_write_set(unit_out(unit), members->all.len);
    for (size_t i = 0; i < members->all.len && !unit_has_failed(unit); i++) {
        resp_write_bulk(unit_out(unit), members->all.at[i]->name);
        unit_count_work(unit, i % 8 == 0);
    }
}

static bool is_before(const Member *a, const Member *b) {
    return a->score != b->score ? a->score < b->score : slice_compare(a->name, b->name) < 0;
}

static void sift_down(Member **heap, size_t len, size_t at) {
    for (size_t child = 2 * at + 1; child < len; at = child, child = 2 * at + 1) {
        child += child + 1 < len && is_before(heap[child + 1], heap[child]);
        if (!is_before(heap[child], heap[at]))
            return;
        Member *parent = heap[at];
        heap[at] = heap[child];
        heap[child] = parent;
    }
}

/* A heap sorts in small steps, between which the worker can go on. qsort would stop it. */
void members_reply_sorted(Unit *unit, Members *members, Shown shown) {
    Member **heap = members->all.at;
    size_t len = members->all.len;

    for (size_t at = len / 2; at > 0 && !unit_has_failed(unit); at--) {
        sift_down(heap, len, at - 1);
        unit_count_work(unit, 1);
    }
    write_elements_head(unit, len, shown);
    while (len && !unit_has_failed(unit)) {
        write_element(unit, &(Element){.name = heap[0]->name, .score = heap[0]->score}, shown,
                      unit_out(unit).is_resp3);
        heap[0] = heap[--len];
        sift_down(heap, len, 0);
        unit_count_work(unit, 1);
    }
}
