#include "store/log/spare_plan.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MIB = 1024 * 1024, SPARES = 4 };

/* Sizes are in MiB, and segments have 8 unless a case says otherwise. */
static const struct {
    const char *what;
    uint64_t spares[SPARES];
    SpareFacts facts;
    SpareStep step;
} cases[] = {
    {"enough stay", {8, 8}, {.count_max = 2}, {SPARE_NOTHING}},
    {"the smallest goes", {8, 6, 8}, {.count_max = 2}, {SPARE_REMOVE, 1}},
    {"none goes unasked", {16, 1, 8}, {0}, {SPARE_NOTHING}},
    {"the reserve stays", {8, 8, 8}, {.count_max = 1, .bytes_min = 17}, {SPARE_NOTHING}},
    {"a scrap goes", {8, 1}, {.count_max = 6}, {SPARE_REMOVE, 1}},
    {"a scrap of the reserve stays", {8, 1}, {.count_max = 6, .bytes_min = 9}, {SPARE_NOTHING}},
    {"a large one goes", {32, 8}, {.count_max = 6}, {SPARE_REMOVE, 0}},
    {"a large one keeps the reserve",
     {32, 8},
     {.count_max = 6, .bytes_min = 20},
     {SPARE_CUT, 0, 16}},
    {"the only one may be large", {32}, {.count_max = 6}, {SPARE_NOTHING}},
    {"but not for a shrinking log",
     {32},
     {.count_max = 6, .is_shrinking = true},
     {SPARE_REMOVE, 0}},
    {"one that a block awaits stays",
     {8, 16},
     {.count_max = 6, .awaited_bytes = 9},
     {SPARE_NOTHING}},
    {"small segments need one", {8, 8}, {.count_max = 6, .usual_bytes = 64}, {SPARE_REMOVE, 0}},
    {"the reserve is made", {8}, {.bytes_min = 9, .free_bytes = 8}, {SPARE_MAKE}},
    {"but not from the space of index files",
     {8},
     {.bytes_min = 9, .free_bytes = 7},
     {SPARE_NOTHING}},
    {"a full log tries to get one", {0}, {.is_full = true}, {SPARE_MAKE}},
    {"and only one", {8}, {.is_full = true}, {SPARE_NOTHING}},
};

static void spares_are_made_cut_and_removed(void **state) {
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        Segment spares[SPARES];
        SpareFacts facts = cases[i].facts;
        const SpareStep want = cases[i].step;

        for (; facts.count < SPARES && cases[i].spares[facts.count]; facts.count++)
            spares[facts.count] = (Segment){.bytes = cases[i].spares[facts.count] * MIB};
        facts.spares = spares;
        facts.next_bytes = 8 * MIB;
        facts.usual_bytes = facts.usual_bytes ? facts.usual_bytes * MIB : facts.next_bytes;
        facts.bytes_min *= MIB;
        facts.awaited_bytes *= MIB;
        facts.free_bytes *= MIB;
        const SpareStep step = spare_plan(&facts);
        if (step.action != want.action || step.index != want.index ||
            step.bytes != want.bytes * MIB)
            fail_msg("%s: action %d for spare %zu", cases[i].what, step.action, step.index);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(spares_are_made_cut_and_removed)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
