/* Checkpoints that fail give up the space of moved and removed records too. A start from the last
 * good one must not need it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "io/clock.h"
#include "journal/offline.h"
#include "rig/world.h"
#include "rig/wrap.h"
#include "sim/disk_sim.h"
#include "store/format/checkpoint.h"
#include "stream/write/stream_group.h"

enum { KEPT = 8, FILLERS = 12, SMALL_BYTES = 16 * 1024, BLOB_BYTES = 33 * 1024, DISKS = 4 };

static enum Failure { FAILS_NOT, FAILS_AT_INDEX_FILE, FAILS_AT_THE_END } failure;

WRAP(bool, stream_build_begin, Stream *stream, GroupFreeze *freeze, const StateSaver *saver) {
    if (failure != FAILS_AT_INDEX_FILE || !slice_equal(stream_name(stream), LIT("LARGE")))
        return __real_stream_build_begin(stream, freeze, saver);
    freeze->status = ERR_IO;
    freeze->done(freeze);
    return true;
}

WRAP(Status, checkpoint_finish, CheckpointWriter *writer, LogPosition floor,
     LogPosition *out_older_floor) {
    if (failure == FAILS_NOT)
        return __real_checkpoint_finish(writer, floor, out_older_floor);
    checkpoint_abandon(writer);
    return ERR_IO;
}

static const char *succeed(const char *subject, const char *body) {
    const char *answer = world_ask(subject, body);
    assert_true(answer[0] == '{' && !strstr(answer, "\"error\""));
    return answer;
}

static void put(const char *subject, size_t bytes) {
    static char text[BLOB_BYTES + 1];
    static unsigned number;
    memset(text, 'x', bytes);
    text[bytes] = '\0';
    text[snprintf(text, 16, "%u", number++)] = ' ';
    (void)succeed(subject, text);
}

static void try_checkpoint(void) {
    (void)journal_want_checkpoint(world.all[0]->journal);
    world.wall_ns += NS_PER_S / 2;
    world_step(30);
}

static bool has_first_segment(void) {
    return log_size_of(journal_log(world.all[0]->journal), 1) != 0;
}

static void fail_and_lose_power(enum Failure how, uint64_t sync_interval_ns, uint64_t seed) {
    failure = FAILS_NOT;
    world_new();
    disk_sim_reset(seed, 0);
    world.options.journal.log.sync_interval_ns = sync_interval_ns;
    world_open();
    (void)succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\",\"subjects\":[\"s.*\"]}");
    (void)succeed("$JS.API.STREAM.CREATE.LARGE", "{\"name\":\"LARGE\"}");
    for (unsigned i = 0; i < KEPT; i++) {
        put("s.kept", i ? 100 : BLOB_BYTES);
        for (unsigned k = 0; k < FILLERS; k++)
            put("s.gone", k ? SMALL_BYTES : BLOB_BYTES);
    }
    for (unsigned i = 0; i < 3; i++)
        try_checkpoint();
    failure = how;
    (void)succeed("$JS.API.STREAM.PURGE.S", "{\"filter\":\"s.gone\"}");
    for (unsigned i = 0; i < 100 && has_first_segment(); i++)
        try_checkpoint();
    assert_false(has_first_segment());
    world_step(30);

    disk_sim_stop_now();
    world_close();
    disk_sim_power_cut();
    failure = FAILS_NOT;
    world_open();
    for (unsigned i = 0; i < KEPT; i++) {
        char body[32];
        (void)snprintf(body, sizeof body, "{\"seq\":%u}", 1 + i * (FILLERS + 1));
        (void)succeed("$JS.API.STREAM.MSG.GET.S", body);
    }
    assert_non_null(strstr(succeed("$JS.API.STREAM.INFO.S", ""), "\"messages\":8,"));
    world_done();
}

static void moved_messages_outlast_failed_checkpoints(void **state) {
    fail_and_lose_power(FAILS_AT_THE_END, 0, 1);
    fail_and_lose_power(FAILS_AT_INDEX_FILE, 0, 1);
}

static void they_do_so_with_a_sync_interval_too(void **state) {
    for (uint64_t seed = 1; seed <= DISKS; seed++) {
        fail_and_lose_power(FAILS_AT_THE_END, 3600 * (uint64_t)NS_PER_S, seed);
        fail_and_lose_power(FAILS_AT_INDEX_FILE, 3600 * (uint64_t)NS_PER_S, seed);
    }
}

static void note_beginning(void *begun, uint32_t group, uint64_t index, Slice state) {
    if (group == CHECKPOINT_TRACES)
        *(LogPosition *)begun = index;
}

/* A restore to an earlier time must not take it. */
static void a_checkpoint_whose_floor_is_held_back_tells_where_it_began(void **state) {
    LogPosition floor, begun = 0;
    failure = FAILS_NOT;
    world_new();
    world_open();
    journal_keep_floor(world.all[0]->journal, true);
    (void)succeed("$JS.API.STREAM.CREATE.S", "{\"name\":\"S\"}");
    put("S", 100);
    const LogPosition head = log_head(journal_log(world.all[0]->journal));
    try_checkpoint();
    assert_int_equal(checkpoint_load(world.options.journal.log.dir, NULL, note_beginning, &begun,
                                     &(uint64_t){0}, &floor, &(unsigned){0}, &(bool){0}),
                     OK);
    assert_true(floor < head);
    assert_int_equal(begun, head);
    world_done();
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(moved_messages_outlast_failed_checkpoints),
        cmocka_unit_test(they_do_so_with_a_sync_interval_too),
        cmocka_unit_test(a_checkpoint_whose_floor_is_held_back_tells_where_it_began),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
