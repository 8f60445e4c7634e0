/* A very long list of filters or subjects is indexed as a whole. The tests count blocks of memory
 * and entries of maps, so the speed of the machine does not matter. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/map.h"
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "rig/long_lists.h"
#include "rig/world.h"
#include "rig/wrap.h"

enum { WORK_MAX = LISTED / 5 };

static uint64_t frees, puts_in_maps;

WRAP(void, mem_free, void *ptr) {
    frees += ptr != NULL;
    __real_mem_free(ptr);
}

WRAP(void *, map_put, Map *map, Slice key, void *value) {
    puts_in_maps++;
    return __real_map_put(map, key, value);
}

#define FILTERS                                                                                    \
    "{\"stream_name\":\"S\",\"config\":{\"ack_policy\":\"explicit\",\"inactive_threshold\":"       \
    "3600000000000,\"filter_subjects\":["

static const char subjects[] = "{\"name\":\"S\",\"subjects\":[";

static void create_stream(const char *body) {
    expect_success(world_ask("$JS.API.STREAM.CREATE.S", body));
    frees = puts_in_maps = 0;
}

static void expect_pending(const char *pending) {
    expect(world_ask("$JS.API.CONSUMER.INFO.S.a", ""), pending);
}

static void a_consumer_with_very_many_filters_comes_and_goes_as_a_whole(void **state) {
    create_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"]}");
    expect_success(world_ask("s.1.before", "x"));
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.", ".*", ",\"s.one\"]}}"));
    static const char *const published[] = {"s.7.x", "s.one", "s.7", "s.7.x.y", "s.x.x", "s.t.7"};
    for (size_t i = 0; i < sizeof published / sizeof *published; i++)
        expect_success(world_ask(published[i], "x"));
    expect_pending("\"num_pending\":3,");
    expect_success(world_ask("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.*.before\"}"));
    expect_pending("\"num_pending\":2,");
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.t.", "", "]}}"));
    expect_success(world_ask("s.8.x", "x"));
    expect_pending("\"num_pending\":1,");
    expect_success(world_ask("$JS.API.CONSUMER.DELETE.S.a", ""));
    world_step(5);
    assert_in_range(frees + puts_in_maps, 0, WORK_MAX);
}

static void very_many_filters_keep_others_out_of_a_work_queue(void **state) {
    create_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"retention\":\"workqueue\"}");
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.", ".*.a", "]}}"));
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.b", FILTERS, "s.*.", ".b", "]}}"));
    expect_success(ask_long("$JS.API.CONSUMER.CREATE.S.a", FILTERS, "s.", ".*.a", ",\"s.x\"]}}"));
    assert_in_range(puts_in_maps, 0, WORK_MAX);
    expect(ask_long("$JS.API.CONSUMER.CREATE.S.c", FILTERS, "s.*.", ".a", "]}}"), "10100");
    expect(world_ask("$JS.API.CONSUMER.CREATE.S.c", FILTERS "\"s.x.7.b\"]}}"), "10100");
    expect(world_ask("$JS.API.CONSUMER.CREATE.S.c", FILTERS "\"s.*\"]}}"), "10100");
    expect_success(world_ask("$JS.API.CONSUMER.CREATE.S.c", FILTERS "\"s.*.*.c\"]}}"));
}

static void a_get_of_very_many_patterns_frees_them_at_once(void **state) {
    create_stream("{\"name\":\"S\",\"subjects\":[\"s.>\"],\"allow_direct\":true}");
    expect_success(world_ask("s.7.x", "found"));
    expect(ask_long("$JS.API.DIRECT.GET.S", "{\"multi_last\":[", "s.", ".*", "]}"), "found");
    assert_in_range(frees + puts_in_maps, 0, WORK_MAX);
}

static void the_catalog_indexes_very_many_subjects_as_a_whole(void **state) {
    static const char other[] = "{\"name\":\"T\",\"subjects\":[\"s.7.>\"]}";
    puts_in_maps = 0;
    expect_success(ask_long("$JS.API.STREAM.CREATE.S", subjects, "s.", ".*", "]}"));
    expect_success(ask_long("$JS.API.STREAM.UPDATE.S", subjects, "s.", ".*", "],\"max_msgs\":9}"));
    world_close();
    world_open();
    expect(world_ask("$JS.API.STREAM.CREATE.T", other), "10065");
    expect(world_ask("$JS.API.STREAM.NAMES", "{\"subject\":\"s.9.x\"}"), "[\"S\"]");
    expect_success(ask_long("$JS.API.STREAM.UPDATE.S", subjects, "t.", "", "]}"));
    expect(world_ask("$JS.API.STREAM.NAMES", "{\"subject\":\"*.9\"}"), "[\"S\"]");
    expect_success(world_ask("$JS.API.STREAM.CREATE.T", other));
    expect(ask_long("$JS.API.STREAM.UPDATE.S", subjects, "s.", ".*", "]}"), "10065");
    assert_in_range(puts_in_maps, 0, WORK_MAX);
}

/* The check of a config does this for each of its sources. */
static void the_catalog_finds_a_stream_without_allocating(void **state) {
    static char too_long[4096];
    create_stream("{\"name\":\"S\"}");
    const Catalog *catalog = world.all[0]->jetstream->catalog;
    assert_non_null(catalog_find(catalog, LIT("$G"), LIT("S")));
    assert_null(catalog_find(catalog, LIT("$G"), LIT("T")));
    assert_int_equal(frees, 0);
    memset(too_long, 'S', sizeof too_long);
    for (size_t len = 2; len <= sizeof too_long; len++)
        assert_null(catalog_find(catalog, LIT("$G"), slice_from(too_long, len)));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, world_teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_consumer_with_very_many_filters_comes_and_goes_as_a_whole),
        TEST(very_many_filters_keep_others_out_of_a_work_queue),
        TEST(a_get_of_very_many_patterns_frees_them_at_once),
        TEST(the_catalog_indexes_very_many_subjects_as_a_whole),
        TEST(the_catalog_finds_a_stream_without_allocating),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
