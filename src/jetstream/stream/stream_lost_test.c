/* A checkpoint saves its groups one after the other, so a state may hold entries behind the floor.
 * A start must not take a damaged one of them for an entry that the state lacks. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "rig/world_stream.h"
#include "sim/disk_sim.h"
#include "store/index_file/index_file.h"

enum {
    MESSAGES = INDEX_FILE_PAGE_SLOTS,
    ROTTEN = 10,
    TYPE_AT = 12,
    INDEX_AT = 16,
    PART_HEAD_BYTES = 16
};
#define SEGMENT "/world/log/1.log"

static Stream *stream;
static LogPosition rotten;
static uint64_t next_index;

static void publish(const char *subject, unsigned count) {
    while (count--)
        world_succeed(subject, "whole");
}

static void publish_rotten(void) {
    world_succeed("S", "rots");
    rotten = msg_index_get(stream->index, ROTTEN)->place;
}

static void commit_rotten(void) {
    world_succeed("$JS.API.HW.TXN", "{\"ops\":[{\"stream\":\"OTHER\",\"subject\":\"OTHER\"}]}");
    rotten = msg_index_get(world_find_stream("OTHER")->index, 1)->place - PART_HEAD_BYTES -
             RECORD_HEADER_BYTES;
    publish("S", 1);
}

/* The index file of stream FIRST holds the checkpoint up, while S gets all its messages. One more
 * follows the checkpoint. */
static void fill_during_a_checkpoint(void (*store_rotten)(void)) {
    world_new();
    world.options.journal.log.segment_bytes = 16 * 1024 * 1024;
    world.options.journal.is_cleaned = false;
    world_open();
    world_succeed("$JS.API.STREAM.CREATE.FIRST", "{\"name\":\"FIRST\"}");
    world_succeed("$JS.API.STREAM.CREATE.OTHER", "{\"name\":\"OTHER\"}");
    world_succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\"}");
    stream = world_find_stream("S");
    publish("FIRST", MESSAGES);
    world_find_stream("FIRST")->group.wants_index_file = stream->group.wants_index_file = true;
    world.holds_jobs = true;
    uint64_t checkpoint = journal_want_checkpoint(world.all[0]->journal);
    world_step(10);
    publish("S", ROTTEN - 1);
    store_rotten();
    publish("S", MESSAGES - ROTTEN);
    world.holds_jobs = false;
    while (!journal_has_checkpoint(world.all[0]->journal, checkpoint))
        world_step(1);
    next_index = stream->group.index_last + 1;
    publish("S", 1);
}

static void rot_entry(size_t at, uint64_t value, size_t bytes) {
    uint64_t len;
    const char *old = disk_sim_bytes(SEGMENT, &len);
    char *now = mem_alloc(len), *record = now + log_position_offset(rotten);
    memcpy(now, old, len);
    memcpy(record + at, &value, bytes);
    record[4] ^= 3; /* of its checksum: a start sets a single bit right */
    disk_sim_put(SEGMENT, now, len);
    mem_free(now);
}

static void rot_index_files(void) {
    for (size_t i = 0; disk_sim_name(i); i++)
        if (strstr(disk_sim_name(i), "/idx/"))
            assert_true(disk_sim_flip(disk_sim_name(i), 4096, 1));
}

static void all_others_must_be_whole(void) {
    char body[32];
    world_open();
    assert_int_equal(world_find_stream("S")->group.index_loaded, next_index - 1);
    assert_int_equal(world_find_stream("S")->state.last_seq, MESSAGES + 1);
    for (unsigned seq = 1; seq <= MESSAGES + 1; seq++) {
        (void)snprintf(body, sizeof body, "{\"seq\":%u}", seq);
        if (seq != ROTTEN)
            world_succeed("$JS.API.STREAM.MSG.GET.S", body);
    }
    world_done();
}

static void an_entry_that_rots_into_the_next_index_costs_only_itself(void **state) {
    (void)state;
    for (int is_rebuilt = 1; is_rebuilt >= 0; is_rebuilt--) {
        fill_during_a_checkpoint(publish_rotten);
        world_close();
        rot_entry(INDEX_AT, next_index, sizeof next_index);
        if (is_rebuilt)
            rot_index_files();
        all_others_must_be_whole();
    }
}

static void an_entry_that_rots_into_a_transaction_costs_only_itself(void **state) {
    (void)state;
    fill_during_a_checkpoint(publish_rotten);
    world_close();
    rot_entry(TYPE_AT, RECORD_TRANSACTION, 1);
    rot_index_files();
    all_others_must_be_whole();
}

static void a_transaction_that_rots_into_another_stream_costs_only_itself(void **state) {
    (void)state;
    fill_during_a_checkpoint(commit_rotten);
    uint32_t group = stream->group.id;
    world_close();
    rot_entry(RECORD_HEADER_BYTES, group, sizeof group);
    rot_index_files();
    all_others_must_be_whole();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_that_rots_into_the_next_index_costs_only_itself),
        cmocka_unit_test(an_entry_that_rots_into_a_transaction_costs_only_itself),
        cmocka_unit_test(a_transaction_that_rots_into_another_stream_costs_only_itself),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
