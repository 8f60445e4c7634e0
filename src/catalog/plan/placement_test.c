#include "catalog/plan/placement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define MB(n) ((uint64_t)(n) << 20)
#define SERVER(n, tags_, count, is_up, max, has)                                                   \
    {n,                                                                                            \
     .cluster = LIT("C"),                                                                          \
     .tags = (tags_),                                                                              \
     .tag_count = (count),                                                                         \
     .is_online = (is_up),                                                                         \
     .has_reported = true,                                                                         \
     .room.limit = {MB(max)},                                                                      \
     .load.replicas = (has)}

static const Slice east[] = {LIT("az:1"), LIT("ssd")}, west[] = {LIT("az:2"), LIT("SSD")},
                   remote[] = {LIT("az:2")}, closed[] = {LIT("!jetstream")};

typedef struct Case {
    PlacementGoal goal;
    PlanStream stream;
    Slice unique_tag;
    uint64_t used_on_2;
    ServerUse use_of_2;
} Case;

static Status choose(Case one, uint32_t *out_servers, Buf *out_why) {
    static const Assignment none;
    PlanServer servers[] = {
        SERVER(1, east, 2, true, 1000, 5),   SERVER(2, west, 2, true, 900, 2),
        SERVER(3, remote, 1, true, 10, 2),   SERVER(4, NULL, 0, false, 1000, 0),
        SERVER(5, closed, 1, true, 1000, 0),
    };
    const Planner planner = {servers, sizeof servers / sizeof servers[0],
                             .unique_tag = one.unique_tag};

    servers[1].use = one.use_of_2;
    servers[1].load.taken[STORAGE_FILE] = servers[1].load.weight[STORAGE_FILE] = one.used_on_2;
    one.stream.assignment = &none;
    return placement_choose(&planner, &one.stream, &one.goal, out_servers, out_why);
}

static void the_least_full_servers_that_suit_are_chosen(void **state) {
    static const Slice ssd = LIT("ssd"), no_ssd = LIT("!ssd"), zone = LIT("az:2");
    const struct {
        Case one;
        uint32_t want[3];
    } cases[] = {
        {{{1}}, {2}},
        {{{3}}, {2, 3, 1}},
        {{{3}, .used_on_2 = MB(80)}, {2, 3, 1}},
        {{{3}, .used_on_2 = MB(100)}, {3, 1, 2}},
        {{{2}, .use_of_2 = USE_EVACUATED}, {3, 1}},
        {{{1}, {.cluster = LIT("C"), .reserved = MB(950)}}, {1}},
        {{{2}, {.tags = &ssd, .tag_count = 1}}, {2, 1}},
        {{{1}, {.tags = &no_ssd, .tag_count = 1}}, {3}},
        {{{2}, .unique_tag = LIT("az:")}, {2, 1}},
        {{{2, .kept = {1}, .kept_count = 1}}, {1, 2}},
        {{{2, .avoided = 2}}, {3, 1}},
        {{{2}, {.tags = &zone, .tag_count = 1}, LIT("az:")}, {2, 3}},
        {{{3, .takes_offline = true}}, {2, 3, 1}},
        {{{3, .takes_offline = true}, {.reserved = MB(11)}}, {2, 1, 4}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t chosen[3] = {0};
        assert_int_equal(choose(cases[i].one, chosen, NULL), OK);
        assert_memory_equal(chosen, cases[i].want, sizeof chosen);
    }
}

static void what_stood_in_the_way_is_told(void **state) {
    static const Slice tags[] = {LIT("az:9"), LIT("!ssd")};
    const struct {
        Case one;
        const char *want;
    } cases[] = {
        {{{1}, {.cluster = LIT("D")}}, "no suitable peers for placement"},
        {{{2, .takes_offline = true}, {.reserved = MB(950)}},
         "no suitable peers for placement, peer offline, exclude tag set, insufficient storage"},
        {{{4}}, "no suitable peers for placement, peer offline, exclude tag set"},
        {{{3}, .use_of_2 = USE_EVACUATED},
         "no suitable peers for placement, peer offline, exclude tag set, peer evacuated"},
        {{{3}, {.reserved = MB(11)}, LIT("az:")},
         "no suitable peers for placement, peer offline, exclude tag set, insufficient storage"},
        {{{3}, .unique_tag = LIT("AZ:")},
         "no suitable peers for placement, peer offline, exclude tag set, server tag not unique"},
        {{{1}, {.tags = tags, .tag_count = 2}},
         "no suitable peers for placement, exclude tag set, tags not matched ['az:9'], tags "
         "excluded ['ssd']"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        uint32_t chosen[4];
        Buf why = {0};
        assert_int_equal(choose(cases[i].one, chosen, &why), ERR_NOT_FOUND);
        assert_string_equal(buf_text(&why), cases[i].want);
        buf_done(&why);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_least_full_servers_that_suit_are_chosen),
        cmocka_unit_test(what_stood_in_the_way_is_told),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
