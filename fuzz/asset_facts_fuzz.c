/* Any bytes may be a catalog entry's. An assignment that is read can be changed, written and read
 * again. */
#include "base/assert.h"
#include "catalog/asset_facts.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len) {
    static const uint32_t servers[] = {1, 2, 3};
    Arena *arena = arena_new();
    AssetFacts facts, again;
    Buf written = {0};

    if (asset_facts_read(slice_from(bytes, len), arena, &facts) == OK) {
        facts.origin = (Slice){0};
        facts.assignment = assignment_next(&facts.assignment, CHANGE_MOVE, 1);
        (void)assignment_want(&facts.assignment, servers, sizeof servers / sizeof servers[0]);
        asset_facts_write(&written, &facts, &(StreamConfig){.name = LIT("S")});
        ASSERT(asset_facts_read(buf_slice(&written), arena, &again) == OK);
        ASSERT(assignment_equal(&facts.assignment, &again.assignment));
    }
    buf_done(&written);
    arena_free(arena);
    return 0;
}
