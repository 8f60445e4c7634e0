/* What a listing costs: descriptions that are read, names that are decoded, and turns. */
#include "object/bucket/object_list.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "proto/base64.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "sim/disk_sim.h"
#include "store/index_file/index_handle.h"
#include "store/index_file/index_try.h"
#include "stream/message/messages_private.h"

enum { OBJECTS = 20000, FOLDERS = 20, STEPS_MAX = 100000 };

typedef struct Costs {
    uint64_t reads, names;
} Costs;

static Costs costs, most_in_a_step;
static ObjectAccess access_to_b;
static ObjectList *list;
static const ListPage *page;
static ObjectStatus status;

WRAP(Status, object_info_parse_brief, Slice json, Arena *arena, ObjectInfo *out_info) {
    costs.reads++;
    return __real_object_info_parse_brief(json, arena, out_info);
}

WRAP(Status, base64_read_url, Buf *out, Slice text) {
    costs.names++;
    return __real_base64_read_url(out, text);
}

static unsigned index_reads, index_reads_of_jobs;

WRAP(Status, index_handle_read, IndexHandle *handle, void *to, size_t len, uint64_t offset) {
    index_reads++;
    return __real_index_handle_read(handle, to, len, offset);
}

WRAP(Status, index_block_load, IndexBlock block) {
    const unsigned before = index_reads;
    const Status loaded = __real_index_block_load(block);
    index_reads_of_jobs += index_reads - before;
    return loaded;
}

static Slice name_of(unsigned number) {
    char name[32];
    (void)snprintf(name, sizeof name, "f%02u/%05u", number / (OBJECTS / FOLDERS), number);
    return arena_copy(world.arena, slice_of_text(name));
}

static void describe(unsigned number, bool is_deleted) {
    const Slice subject = object_description_subject(world.arena, LIT("b"), name_of(number));
    char json[96];

    (void)snprintf(json, sizeof json, "{\"name\":\"%s\",\"nuid\":\"n\",\"size\":%u,\"deleted\":%s}",
                   name_of(number).ptr, number, is_deleted ? "true" : "false");
    world_tell(arena_copy(world.arena, subject).ptr, "", json);
}

/* Not in the order of their names. Those below deleted_below are deleted. */
static void fill(unsigned deleted_below) {
    world_succeed("$JS.API.STREAM.CREATE.OBJ_b",
                  "{\"name\":\"OBJ_b\",\"subjects\":[\"$O.b.C.>\",\"$O.b.M.>\"]}");
    for (unsigned i = 0; i < OBJECTS; i++) {
        describe(i * 7919 % OBJECTS, i * 7919 % OBJECTS < deleted_below);
        if (i % 1000 == 999)
            world_step(4);
    }
    assert_int_equal(world_find_stream("OBJ_b")->state.messages, OBJECTS);
}

static void on_page(void *cookie, ObjectResult result, const ListPage *got) {
    (void)cookie;
    status = result.status;
    page = got;
}

static void begin(ListQuery query) {
    Worker *home = world.all[0];

    object_list_free(list);
    access_to_b =
        (ObjectAccess){home->jetstream, bus_account(home->bus, 0), &world.port, .bucket = LIT("b")};
    costs = most_in_a_step = (Costs){0};
    status = OBJECT_STATUSES;
    list = object_list_open(&access_to_b, MAY_LIST, &query, on_page, NULL);
}

static void finish(ObjectStatus want) {
    for (unsigned i = 0; status == OBJECT_STATUSES && i < STEPS_MAX; i++) {
        const Costs before = costs;
        world_step(1);
        if (costs.reads - before.reads > most_in_a_step.reads)
            most_in_a_step.reads = costs.reads - before.reads;
        if (costs.names - before.names > most_in_a_step.names)
            most_in_a_step.names = costs.names - before.names;
    }
    assert_int_equal(status, want);
}

static void expect_objects(unsigned first, size_t count, bool has_more) {
    finish(OBJECT_OK);
    assert_int_equal(page->count, count);
    assert_int_equal(page->has_more, has_more);
    for (unsigned i = 0; i < count; i++) {
        assert_true(slice_equal(page->entries[i].name, name_of(first + i)));
        assert_int_equal(page->entries[i].size, first + i);
    }
}

static void a_page_costs_only_its_entries_and_turns_are_short(void **state) {
    (void)state;
    fill(0);
    begin((ListQuery){.after = name_of(4999), .max = 1000});
    expect_objects(5000, 1000, true);
    assert_int_equal(costs.reads, 1001);
    assert_in_range(most_in_a_step.names, 1, OBJECTS / 2);
    assert_in_range(most_in_a_step.reads, 1, 800);

    begin((ListQuery){.after = name_of(5999), .max = 1000});
    expect_objects(6000, 1000, true);
    assert_in_range(costs.names, 1000, 4000);

    begin((ListQuery){.delimiter = LIT("/"), .max = 1000});
    finish(OBJECT_OK);
    assert_int_equal(page->count, FOLDERS);
    assert_int_equal(costs.reads, FOLDERS);
    assert_in_range(costs.names, FOLDERS, FOLDERS * 300);
}

static void deleted_objects_are_read_once_and_come_back(void **state) {
    (void)state;
    fill(OBJECTS - 10);
    begin((ListQuery){.max = 10});
    expect_objects(OBJECTS - 10, 10, false);
    assert_in_range(most_in_a_step.reads, 1, 800);

    begin((ListQuery){.max = 10});
    expect_objects(OBJECTS - 10, 10, false);
    assert_int_equal(costs.reads, 10);
    assert_in_range(costs.names, 10, 30);

    describe(7, false);
    world_step(4);
    begin((ListQuery){.max = 1});
    expect_objects(7, 1, true);
}

static void an_object_with_a_damaged_description_stays_listed(void **state) {
    (void)state;
    fill(0);
    Stream *stream = world_find_stream("OBJ_b");
    const Slice subject = object_description_subject(world.arena, LIT("b"), name_of(1));
    assert_true(stream_mark_damaged(stream, stream_last_of(stream, subject)));
    begin((ListQuery){.max = 3});
    finish(OBJECT_OK);
    assert_int_equal(page->count, 3);
    assert_true(slice_equal(page->entries[1].name, name_of(1)));
    assert_int_equal(page->entries[1].size, 0);
}

static size_t count_fetches(void) {
    size_t count = 0;
    LIST_FOR_EACH(link, &world_find_stream("OBJ_b")->messages->fetches) {
        count++;
    }
    return count;
}

static void restart(void) {
    object_list_free(list);
    list = NULL;
    world_close();
    world_open();
}

static void cold_descriptions_are_fetched_together(void **state) {
    (void)state;
    fill(0);
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(200);
    restart();
    assert_non_null(subject_index_stack(&world_find_stream("OBJ_b")->subjects));
    world.holds_jobs = true;
    begin((ListQuery){.max = 1000});
    world_step(100);
    assert_in_range(count_fetches(), 10, 33);
    world.holds_jobs = false;
    expect_objects(0, 1000, true);
}

static void objects_that_are_overwritten_during_a_page_are_listed_once(void **state) {
    (void)state;
    fill(0);
    begin((ListQuery){.max = 1000});
    for (unsigned step = 0; status == OBJECT_STATUSES && step < STEPS_MAX; step++) {
        for (unsigned i = 0; i < 1000 && costs.reads; i++)
            describe(i, false);
        world_step(1);
    }
    expect_objects(0, 1000, true);
}

static void a_listing_ends_with_its_bucket_or_its_server(void **state) {
    (void)state;
    fill(0);
    begin((ListQuery){.max = 1000});
    world_step(3);
    restart();
    begin((ListQuery){.max = 1000});
    world_step(3);
    world_succeed("$JS.API.STREAM.DELETE.OBJ_b", "");
    finish(OBJECT_NO_BUCKET);
}

static void a_listing_leaves_cold_index_blocks_to_other_threads(void **state) {
    (void)state;
    fill(0);
    (void)journal_want_checkpoint(world.all[0]->journal);
    world_step(100);
    const IndexFile *file =
        subject_index_stack(&world_find_stream("OBJ_b")->subjects)->levels->file;
    disk_sim_set_cold_index(true);
    index_reads = index_reads_of_jobs = 0;
    for (unsigned first = 5000; first < 7000; first += 1000) {
        index_file_forget(file);
        begin((ListQuery){.after = name_of(first - 1), .max = 1000});
        expect_objects(first, 1000, true);
    }
    index_file_forget(file);
    begin((ListQuery){.delimiter = LIT("/"), .max = 1000});
    finish(OBJECT_OK);
    disk_sim_set_cold_index(false);
    assert_int_equal(page->count, FOLDERS);
    assert_true(index_reads > 0);
    assert_int_equal(index_reads, index_reads_of_jobs);
}

static int teardown(void **state) {
    object_list_free(list);
    list = NULL;
    return world_teardown(state);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, world_setup, teardown)

static void a_request_for_objects_keeps_its_prefix_over_many_turns(void **state) {
    (void)state;
    fill(0);
    const char *got = world_ask("$JS.API.HW.KEYS.OBJ_b",
                                "{\"objects\":true,\"prefix\":\"f07/070\",\"folders\":true}");
    for (unsigned i = 0; strcmp(got, "silence") == 0 && i < STEPS_MAX; i++)
        got = world_next();
    assert_non_null(strstr(got, "\"keys\":[{\"key\":\"f07/07000\""));
    assert_non_null(strstr(got, "\"size\":7099}],\"more\":false"));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_page_costs_only_its_entries_and_turns_are_short),
        TEST(a_request_for_objects_keeps_its_prefix_over_many_turns),
        TEST(deleted_objects_are_read_once_and_come_back),
        TEST(an_object_with_a_damaged_description_stays_listed),
        TEST(cold_descriptions_are_fetched_together),
        TEST(objects_that_are_overwritten_during_a_page_are_listed_once),
        TEST(a_listing_leaves_cold_index_blocks_to_other_threads),
        TEST(a_listing_ends_with_its_bucket_or_its_server),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
