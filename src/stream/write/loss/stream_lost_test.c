/* The header of a damaged record may name another entry. A start must not take it for that one. A
 * checkpoint saves its groups one after the other, so a state may hold entries behind the floor. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "catalog/catalog.h"
#include "io/disk.h"
#include "rig/world_stream.h"
#include "sim/disk_sim.h"
#include "store/index_file/index_file.h"
#include "stream/index/msg_base.h"

enum {
    MESSAGES = INDEX_FILE_PAGE_SLOTS,
    ROTTEN = 10,
    GROUP_AT = 8,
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

static LogPosition publish_for_place(const char *name) {
    const Stream *target = world_find_stream(name);
    world_succeed(name, "rots");
    return msg_index_get(target->index, target->state.last_seq)->place;
}

static void publish_rotten(void) {
    rotten = publish_for_place("S");
}

/* Its record lies behind that of the last message which the stream keeps. */
static void publish_and_delete_rotten(void) {
    char body[64];
    publish("S", MESSAGES - ROTTEN);
    rotten = publish_for_place("S");
    (void)snprintf(body, sizeof body, "{\"seq\":%d,\"no_erase\":true}", MESSAGES);
    world_succeed("$JS.API.STREAM.MSG.DELETE.S", body);
}

static void commit_rotten(void) {
    world_succeed("$JS.API.HW.TXN", "{\"ops\":[{\"stream\":\"OTHER\",\"subject\":\"OTHER\"}]}");
    rotten = msg_index_get(world_find_stream("OTHER")->index, 1)->place - PART_HEAD_BYTES -
             RECORD_HEADER_BYTES;
    publish("S", 1);
}

static void make_streams(void) {
    world_new();
    world.options.journal.log.segment_bytes = 16 * 1024 * 1024;
    world.options.journal.is_cleaned = false;
    world_open();
    world_succeed("$JS.API.STREAM.CREATE.FIRST", "{\"name\":\"FIRST\"}");
    world_succeed("$JS.API.STREAM.CREATE.OTHER", "{\"name\":\"OTHER\"}");
    world_succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\"}");
    stream = world_find_stream("S");
}

/* The index file of stream FIRST holds the checkpoint up, while S gets all its messages. One more
 * follows the checkpoint. */
static void snapshot_during_a_checkpoint(void (*store_rotten)(void)) {
    make_streams();
    publish("FIRST", MESSAGES);
    world_find_stream("FIRST")->group.wants_index_file = stream->group.wants_index_file = true;
    world.holds_jobs = true;
    uint64_t checkpoint = journal_want_checkpoint(world.all[0]->journal);
    world_step(10);
    publish("S", ROTTEN - 1);
    store_rotten();
    publish("S", MESSAGES - (unsigned)stream->state.last_seq);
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

static void must_be_whole(const char *name, unsigned last_seq, unsigned but) {
    char subject[64], body[32];
    assert_int_equal(world_find_stream(name)->state.last_seq, last_seq);
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.GET.%s", name);
    for (unsigned seq = 1; seq <= last_seq; seq++) {
        (void)snprintf(body, sizeof body, "{\"seq\":%u}", seq);
        if (seq != but)
            world_succeed(subject, body);
    }
}

static void all_others_must_be_whole(unsigned rotten_seq) {
    world_open();
    assert_int_equal(world_find_stream("S")->group.index_loaded, next_index - 1);
    must_be_whole("S", MESSAGES + 1, rotten_seq);
    world_done();
}

static void an_entry_that_rots_into_the_next_index_costs_only_itself(void **state) {
    (void)state;
    for (int is_rebuilt = 1; is_rebuilt >= 0; is_rebuilt--) {
        snapshot_during_a_checkpoint(publish_rotten);
        world_close();
        rot_entry(INDEX_AT, next_index, sizeof next_index);
        if (is_rebuilt)
            rot_index_files();
        all_others_must_be_whole(ROTTEN);
    }
}

static void an_entry_behind_the_last_message_does_not_displace_the_next_one(void **state) {
    (void)state;
    for (int is_rebuilt = 1; is_rebuilt >= 0; is_rebuilt--) {
        snapshot_during_a_checkpoint(publish_and_delete_rotten);
        world_close();
        rot_entry(INDEX_AT, next_index, sizeof next_index);
        if (is_rebuilt)
            rot_index_files();
        all_others_must_be_whole(MESSAGES);
    }
}

/* Both streams have as many entries. */
static void an_entry_that_rots_into_another_stream_keeps_its_own_sequence(void **state) {
    (void)state;
    for (unsigned later = 0; later <= 2; later++) {
        make_streams();
        uint32_t group = stream->group.id;
        publish("S", 1);
        publish("OTHER", 1);
        rotten = publish_for_place("OTHER");
        publish("S", later);
        publish("OTHER", 1);
        world_close();
        rot_entry(GROUP_AT, group, sizeof group);
        world_open();
        must_be_whole("S", 1 + later, 0);
        must_be_whole("OTHER", 3, 2);
        world_done();
    }
}

static void an_entry_that_rots_into_the_catalog_costs_no_stream(void **state) {
    (void)state;
    make_streams();
    const JournalGroup *catalog = catalog_group(world.all[0]->jetstream->catalog);
    while (stream->group.index_last < catalog->index_last)
        publish("S", 1);
    rotten = publish_for_place("S");
    world_succeed("$JS.API.STREAM.CREATE.LATE", "{\"name\":\"LATE\"}");
    publish("LATE", 1);
    world_close();
    rot_entry(GROUP_AT, 0, sizeof catalog->id);
    world_open();
    world_succeed("$JS.API.STREAM.MSG.GET.LATE", "{\"seq\":1}");
    world_done();
}

static void an_entry_that_rots_into_a_transaction_costs_only_itself(void **state) {
    (void)state;
    snapshot_during_a_checkpoint(publish_rotten);
    world_close();
    rot_entry(TYPE_AT, RECORD_TRANSACTION, 1);
    rot_index_files();
    all_others_must_be_whole(ROTTEN);
}

static void a_transaction_that_rots_into_another_stream_costs_only_itself(void **state) {
    (void)state;
    snapshot_during_a_checkpoint(commit_rotten);
    uint32_t group = stream->group.id;
    world_close();
    rot_entry(RECORD_HEADER_BYTES, group, sizeof group);
    rot_index_files();
    all_others_must_be_whole(ROTTEN);
}

static void remove_index_files(void) {
    for (size_t i = 0; disk_sim_name(i); i++) {
        char path[128];
        (void)snprintf(path, sizeof path, "%s", disk_sim_name(i));
        if (strstr(path, "/idx/")) {
            assert_int_equal(disk_remove(path), OK);
            remove_index_files();
            return;
        }
    }
}

static void a_rebuild_writes_index_files_as_it_goes(void **state) {
    (void)state;
    enum { COUNT = 8 * MESSAGES, HEAP_MAX = 2 * MESSAGES };
    make_streams();
    publish("S", COUNT);
    stream->group.wants_index_file = true;
    const uint64_t checkpoint = journal_want_checkpoint(world.all[0]->journal);
    while (!journal_has_checkpoint(world.all[0]->journal, checkpoint))
        world_step(1);
    world_close();
    remove_index_files();
    world.options.journal.checkpoint_bytes = 256 * 1024;
    world_open();
    stream = world_find_stream("S");
    assert_true(stream->group.rebuilt_end - stream->group.rebuilt_from >= COUNT / HEAP_MAX);
    assert_true(msg_index_base_end(stream->index) >= COUNT - HEAP_MAX);
    must_be_whole("S", COUNT, 0);
    world_close();
    world_open();
    must_be_whole("S", COUNT, 0);
    world_done();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_entry_that_rots_into_the_next_index_costs_only_itself),
        cmocka_unit_test(an_entry_behind_the_last_message_does_not_displace_the_next_one),
        cmocka_unit_test(an_entry_that_rots_into_another_stream_keeps_its_own_sequence),
        cmocka_unit_test(an_entry_that_rots_into_the_catalog_costs_no_stream),
        cmocka_unit_test(an_entry_that_rots_into_a_transaction_costs_only_itself),
        cmocka_unit_test(a_transaction_that_rots_into_another_stream_costs_only_itself),
        cmocka_unit_test(a_rebuild_writes_index_files_as_it_goes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
