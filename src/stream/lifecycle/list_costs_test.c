/* The lists of a config cost by their length, not by its square. */
#include "rig/comparisons.h"
#include "rig/turns.h"

enum { LISTED = 500, COMPARISONS_PER_ITEM = 20 };

/* The body is before, then LISTED items with their numbers between left and right, then after. */
static void expect_linear(const char *subject, const char *before, const char *left,
                          const char *right, const char *after) {
    Buf body = {0};
    buf_printf(&body, "%s", before);
    for (unsigned i = 0; i < LISTED; i++)
        buf_printf(&body, "%s%s%u%s", i ? "," : "", left, i, right);
    buf_printf(&body, "%s", after);
    comparisons = 0;
    world_succeed(subject, buf_text(&body));
    assert_in_range(comparisons, 0, LISTED * COMPARISONS_PER_ITEM);
    buf_done(&body);
}

static void long_lists_in_a_config_cost_by_their_length(void **state) {
    expect_linear("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[", "\"s.", "\"", "]}");
    expect_linear("$JS.API.STREAM.CREATE.W", "{\"name\":\"W\",\"subjects\":[", "\"w.", ".*\"",
                  "]}");
    assert_non_null(strstr(world_ask("$JS.API.STREAM.CREATE.X",
                                     "{\"name\":\"X\",\"subjects\":[\"a.*\",\"b.*\",\"c.*\",\"d.*"
                                     "\",\"e.*\",\"f.*\",\"g.*\",\"h.*\",\"s.*\"]}"),
                           "10065"));
    expect_linear("$JS.API.STREAM.CREATE.M",
                  "{\"name\":\"M\",\"mirror\":{\"name\":\"O\",\"subject_transforms\":[",
                  "{\"src\":\"o.", "\"}", "]}}");
    expect_linear("$JS.API.STREAM.CREATE.N",
                  "{\"name\":\"N\",\"sources\":[{\"name\":\"O\",\"subject_transforms\":[",
                  "{\"src\":\"o.", "\"}", "]}]}");
    for (unsigned i = 0; i < LISTED; i++) {
        char subject[16];
        (void)snprintf(subject, sizeof subject, "s.%u", i);
        world_tell(subject, "", "x");
    }
    world_step(STEPS);
    expect_linear("$JS.API.CONSUMER.CREATE.S.a",
                  "{\"stream_name\":\"S\",\"config\":{\"name\":\"a\",\"filter_subjects\":[", "\"s.",
                  "\"", "]}}");
    comparisons = 0;
    world_tell("$JS.API.CONSUMER.MSG.NEXT.S.a", "_INBOX.x", "100");
    world_step(STEPS);
    expect_watcher("a", 101, LISTED - 100);
    world.got_seen = world.got_count;
    world_succeed("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.*\"}");
    assert_in_range(comparisons, 0, LISTED * COMPARISONS_PER_ITEM);
}

static uint64_t lookups;

WRAP(void *, map_get, const Map *map, Slice key) {
    lookups++;
    return __real_map_get(map, key);
}

static void wildcards_that_cross_cost_by_their_number(void **state) {
    static const char *const requests[][3] = {
        {"$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[", "]}"},
        {"$JS.API.CONSUMER.CREATE.S.a",
         "{\"stream_name\":\"S\",\"config\":{\"name\":\"a\",\"filter_subjects\":[", "]}}"},
    };
    for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++) {
        Buf body = {0};
        buf_printf(&body, "%s", requests[i][1]);
        for (unsigned n = 0; n < LISTED; n++)
            buf_printf(&body, "%s\"a.*.%u.b\",\"a.%u.*.c\"", n ? "," : "", n, n);
        buf_printf(&body, "%s", requests[i][2]);
        lookups = comparisons = 0;
        world_succeed(requests[i][0], buf_text(&body));
        assert_in_range(lookups + comparisons, 0, 2 * LISTED * 60);
        buf_done(&body);
    }
    lookups = 0;
    expect_linear("$JS.API.STREAM.CREATE.T", "{\"name\":\"T\",\"subjects\":[", "\"a.*.", ".d\"",
                  "]}");
    assert_in_range(lookups, 0, 3 * LISTED * 60);
    expect_linear("$JS.API.STREAM.UPDATE.T", "{\"name\":\"T\",\"subjects\":[", "\"a.*.", ".d\"",
                  ",\"more\"]}");
    Buf body = {0};
    buf_printf(&body, "{\"name\":\"U\",\"subjects\":[");
    for (unsigned n = 0; n < LISTED; n++)
        buf_printf(&body, "\"u.%u.*\",", n);
    buf_printf(&body, "\"a.7.7.d\"]}");
    assert_non_null(strstr(world_ask("$JS.API.STREAM.CREATE.U", buf_text(&body)), "10065"));
    buf_done(&body);
}

static void a_source_costs_one_lookup(void **state) {
    lookups = 0;
    expect_linear("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"sources\":[", "{\"name\":\"O",
                  "\"}", "]}");
    assert_in_range(lookups, LISTED, 2 * LISTED - 1);
}

#define FILTERS_BEGIN                                                                              \
    "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"explicit\",\"filter_subjects\":["

static void the_filters_of_a_work_queue_cost_by_their_number(void **state) {
    world_succeed("$JS.API.STREAM.CREATE.S", config(",\"retention\":\"workqueue\""));
    expect_linear("$JS.API.CONSUMER.CREATE.S.a", FILTERS_BEGIN, "\"s.", ".*.c\"", "]}}");
    lookups = 0;
    expect_linear("$JS.API.CONSUMER.CREATE.S.b", FILTERS_BEGIN, "\"s.*.", ".b\"", "]}}");
    expect_linear("$JS.API.CONSUMER.CREATE.S.b", FILTERS_BEGIN, "\"s.*.", ".b\"", ",\"s.more\"]}}");
    assert_in_range(lookups, 0, 4 * LISTED * 60);
    Buf body = {0};
    buf_printf(&body, FILTERS_BEGIN);
    for (unsigned n = 0; n < LISTED; n++)
        buf_printf(&body, "\"s.*.%u.d\",", n);
    buf_printf(&body, "\"s.*.x.c\"]}}");
    assert_non_null(strstr(world_ask("$JS.API.CONSUMER.CREATE.S.c", buf_text(&body)), "10100"));
    buf_done(&body);
}

static uint64_t indexed;

WRAP(void *, map_put, Map *map, Slice key, void *value) {
    indexed++;
    return __real_map_put(map, key, value);
}

static void a_literal_subject_is_indexed_once(void **state) {
    indexed = 0;
    expect_linear("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[", "\"s.", "\"", "]}");
    assert_in_range(indexed, LISTED, LISTED + 50);
    indexed = 0;
    expect_linear("$JS.API.STREAM.UPDATE.S", "{\"name\":\"S\",\"subjects\":[", "\"s.", "\"",
                  "],\"description\":\"the same subjects\"}");
    expect_linear("$JS.API.CONSUMER.CREATE.S.a", FILTERS_BEGIN, "\"s.", "\"", "]}}");
    assert_in_range(indexed, LISTED, LISTED + 50);
    world_succeed("s.7", "x");
    assert_non_null(strstr(
        world_ask("$JS.API.STREAM.CREATE.T", "{\"name\":\"T\",\"subjects\":[\"s.7\"]}"), "10065"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(long_lists_in_a_config_cost_by_their_length),
        TEST(wildcards_that_cross_cost_by_their_number),
        TEST(a_source_costs_one_lookup),
        TEST(the_filters_of_a_work_queue_cost_by_their_number),
        TEST(a_literal_subject_is_indexed_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
