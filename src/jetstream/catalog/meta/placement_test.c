#include "jetstream/catalog/meta/placement.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const Slice east[] = {LIT("az:1"), LIT("ssd")}, west[] = {LIT("az:2"), LIT("SSD")},
                   remote[] = {LIT("az:2")}, closed[] = {LIT("!jetstream")};

static const PlacementServer servers[] = {
    {LIT("n1"), LIT("C"), east, 2, true, 1000, 5, true, 0},
    {LIT("n2"), LIT("C"), west, 2, true, 900, 2, true, 0},
    {LIT("n3"), LIT("C"), remote, 1, true, 10, 2, true, 0},
    {LIT("n4"), LIT("C"), NULL, 0, false, 1000, 0, true, 0},
    {LIT("n5"), LIT("C"), closed, 1, true, 1000, 0, true, 0},
};
enum { SERVERS = sizeof servers / sizeof servers[0] };

static void the_least_full_servers_that_suit_are_chosen(void **state) {
    static const Slice ssd = LIT("ssd"), no_ssd = LIT("!ssd"), zone = LIT("az:2");
    static const size_t kept[] = {0}, avoided[] = {1};
    const struct {
        PlacementAsk ask;
        size_t want[3];
    } cases[] = {
        {{.replicas = 1}, {1}},
        {{.replicas = 3}, {1, 2, 0}},
        {{.replicas = 1, .cluster = LIT("C"), .bytes = 950}, {0}},
        {{.replicas = 2, .tags = &ssd, .tag_count = 1}, {1, 0}},
        {{.replicas = 1, .tags = &no_ssd, .tag_count = 1}, {2}},
        {{.replicas = 2, .unique_tag = LIT("az:")}, {1, 0}},
        {{.replicas = 2, .kept = kept, .kept_count = 1}, {0, 1}},
        {{.replicas = 2, .avoided = avoided, .avoided_count = 1}, {2, 0}},
        {{.replicas = 2, .unique_tag = LIT("az:"), .tags = &zone, .tag_count = 1}, {1, 2}},
        {{.replicas = 3, .takes_offline = true}, {1, 2, 0}},
        {{.replicas = 3, .takes_offline = true, .bytes = 11}, {1, 0, 3}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t chosen[3] = {0};
        Buf why = {0};
        assert_int_equal(placement_choose(servers, SERVERS, &cases[i].ask, chosen, &why), OK);
        assert_memory_equal(chosen, cases[i].want, sizeof chosen);
        buf_done(&why);
    }
}

static void what_stood_in_the_way_is_told(void **state) {
    static const Slice tags[] = {LIT("az:9"), LIT("!ssd")};
    const struct {
        PlacementAsk ask;
        const char *want;
    } cases[] = {
        {{.replicas = 1, .cluster = LIT("D")}, "no suitable peers for placement"},
        {{.replicas = 2, .takes_offline = true, .bytes = 950},
         "no suitable peers for placement, peer offline, exclude tag set, insufficient storage"},
        {{.replicas = 4}, "no suitable peers for placement, peer offline, exclude tag set"},
        {{.replicas = 3, .unique_tag = LIT("az:"), .bytes = 11},
         "no suitable peers for placement, peer offline, exclude tag set, insufficient storage"},
        {{.replicas = 3, .unique_tag = LIT("AZ:")},
         "no suitable peers for placement, peer offline, exclude tag set, server tag not unique"},
        {{.replicas = 1, .tags = tags, .tag_count = 2},
         "no suitable peers for placement, exclude tag set, tags not matched ['az:9'], tags "
         "excluded ['ssd']"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        size_t chosen[4];
        Buf why = {0};
        assert_int_equal(placement_choose(servers, SERVERS, &cases[i].ask, chosen, &why),
                         ERR_NOT_FOUND);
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
