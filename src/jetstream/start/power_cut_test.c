/* Power cuts at random disk operations, while the log shortens segments and while it holds dead
 * ones for a backup. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/rand.h"
#include "rig/world.h"
#include "sim/disk_sim.h"
#include "store/log/log_hold.h"

enum { MIB = 1024 * 1024, TEXT_BYTES = 64, KEYS_MAX = 2048, SEEDS = 4 };
enum { SMALL_BYTES = 20000, BLOB_BYTES = 100000, LARGE_SEGMENT = 16 * MIB };
enum { SHORTENED = 3, CUTS_MAX = 400, STEPS_MAX = 5000 };

static struct {
    Rand rand;
    unsigned value_bytes, last;
    unsigned values[KEYS_MAX]; /* acknowledged; 0: none */
    unsigned open[KEYS_MAX];   /* sent later, and not acknowledged */
} model;

static Log *the_log(void) {
    return journal_log(world.all[0]->journal);
}

static const char *text_of(unsigned value) {
    static char text[BLOB_BYTES + 1];
    snprintf(text, sizeof text, "%-*u", (int)model.value_bytes, value);
    return text;
}

/* The payload of the answer, without the copies of world_ask. */
static const char *request(const char *prefix, unsigned key, const char *body) {
    char subject[TEXT_BYTES];

    snprintf(subject, sizeof subject, "%ss.%u", prefix, key);
    world_client_forget();
    world_tell(subject, "_INBOX.x", body);
    for (unsigned i = 0; !world.got_count && !disk_sim_is_stopped(); i++) {
        assert_true(i < 10 * STEPS_MAX);
        world_step(1);
    }
    return world.got_count ? world.got[0].payload : "";
}

static bool put(unsigned key) {
    const char *answer = request("", key, text_of(model.open[key] = ++model.last));
    if (!*answer || strstr(answer, "error"))
        return false;
    model.values[key] = model.last;
    return true;
}

static void check_values(void) {
    for (unsigned key = 0; key < KEYS_MAX; key++) {
        if (!model.values[key])
            continue;
        const char *found = request("$JS.API.DIRECT.GET.S.", key, "");
        if (strcmp(found, text_of(model.open[key])) == 0)
            model.values[key] = model.open[key];
        else if (strcmp(found, text_of(model.values[key])) != 0)
            fail_msg("key %u has \"%.8s\" instead of %u", key, found, model.values[key]);
    }
}

static void begin(uint64_t seed) {
    memset(&model, 0, sizeof model);
    rand_init(&model.rand, seed);
    model.value_bytes = seed % 2 ? SMALL_BYTES : BLOB_BYTES;
    world_new();
    disk_sim_reset(seed, 0);
}

static void create_stream(void) {
    world_open();
    world_succeed(
        "$JS.API.STREAM.CREATE.S",
        "{\"name\":\"S\",\"subjects\":[\"s.*\"],\"max_msgs_per_subject\":1,\"allow_direct\":true}");
}

static void cut_power(void) {
    disk_sim_stop_now();
    world_close();
    disk_sim_power_cut();
    world_open_still();
    assert_false(journal_has_damage(world.all[0]->journal));
    assert_false(journal_store_needs_repair(world.store));
}

/* 0: it has no file. */
static uint64_t segment_bytes(uint64_t number) {
    char path[TEXT_BYTES];
    uint64_t bytes;

    snprintf(path, sizeof path, "/world/log/%llu.log", (unsigned long long)number);
    return disk_sim_bytes(path, &bytes) ? bytes : 0;
}

/* ---- shortening ---- */

/* Segments 2 and 3 are large and half live. The later one has to be shortened first. */
static void fill_large_segments(void) {
    const LogPosition first = log_position_of(2, 0);
    const LogPosition end = log_position_of(SHORTENED, LARGE_SEGMENT - MIB / 4);

    world.options.journal.log.segment_bytes = LARGE_SEGMENT;
    world.options.journal.is_cleaned = false;
    create_stream();
    for (unsigned key = 0; log_head(the_log()) < end; key++)
        assert_true(key < KEYS_MAX && put(key % 2 || log_head(the_log()) < first ? key : 0));
    world_close();
    for (size_t n = 0; disk_sim_name(n);)
        if (!strstr(disk_sim_name(n), "/spare.") || disk_remove(disk_sim_name(n)) != OK)
            n++;
    assert_int_equal(disk_sync_dir("/world/log"), OK);
}

static void a_segment_is_shortened_across_power_cuts(void **state) {
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        begin(seed);
        fill_large_segments();
        disk_sim_set_capacity(disk_sim_used() + 3 * MIB);
        world.options.journal.is_cleaned = true;
        world_open_still();
        unsigned short_cuts = 0;
        bool is_idle = false;
        for (unsigned cuts = 0; !is_idle; cuts++) {
            const uint64_t before = segment_bytes(SHORTENED);
            assert_true(cuts < CUTS_MAX);
            disk_sim_stop_after(1 + rand_below(&model.rand, 400));
            for (unsigned i = 0;
                 i < STEPS_MAX && !disk_sim_is_stopped() && segment_bytes(SHORTENED) == before; i++)
                world_step(1);
            is_idle = !disk_sim_is_stopped() && segment_bytes(SHORTENED) == before;
            world_step((unsigned)rand_below(&model.rand, 2) * 20);
            short_cuts += segment_bytes(SHORTENED) && segment_bytes(SHORTENED) < before;
            cut_power();
        }
        assert_true(short_cuts > 0);
        world_step(4);
        check_values();
        assert_true(put(0));
        world_done();
    }
}

/* ---- holding ---- */

enum { HELD_KEYS = 8, HELD_CUTS = 12 };

static bool put_any(void) {
    return put((unsigned)rand_below(&model.rand, HELD_KEYS));
}

static void unsent_segments_survive_power_cuts_and_yield_to_writes(void **state) {
    LogOptions *options = &world.options.journal.log;

    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        uint64_t held_bytes = 0;
        begin(seed);
        world.options.journal.checkpoint_bytes = options->segment_bytes;
        options->hold_from = 1;
        options->hold_bytes_max = UINT32_MAX;
        create_stream();
        for (unsigned cut = 1; cut <= HELD_CUTS; cut++) {
            disk_sim_stop_after(1 + rand_below(&model.rand, 300));
            if (cut % 4 == 0) { /* a backup has ended */
                options->hold_from = log_position_segment(log_head(the_log()));
                log_hold_from(the_log(), options->hold_from, options->hold_bytes_max);
            }
            while (put_any())
                continue;
            assert_true(disk_sim_is_stopped());
            held_bytes += log_held_bytes(the_log());
            cut_power();
            world_step(4);
            check_values();
            for (uint64_t n = options->hold_from; n < log_position_segment(log_head(the_log()));
                 n++)
                assert_true(segment_bytes(n) > 0);
        }
        assert_true(held_bytes > 0);
        assert_int_equal(segment_bytes(1), 0);
        disk_sim_set_capacity(disk_sim_used() + 8 * MIB);
        for (unsigned i = 0; i < 12 * MIB / model.value_bytes; i++)
            assert_true(put_any());
        assert_true(log_hold_is_broken(the_log()));
        check_values();
        world_done();
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_segment_is_shortened_across_power_cuts),
        cmocka_unit_test(unsent_segments_survive_power_cuts_and_yield_to_writes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
