/* Servers on volumes of a fixed size: see README.md.
 *
 *     space_sim_test [first [count]]   one seed alone tells what it does
 *     space_sim_test mutations [part of a name] */
#include <inttypes.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/arith.h"
#include "base/hash.h"
#include "disk_sim.h"
#include "journal/journal_private.h"
#include "machine_sim.h"
#include "seeds_sim.h"
#include "space_client.h"
#include "space_mutants.h"
#include "store/format/block.h"
#include "store/log/log_space.h"

enum {
    SEEDS = 40,
    MUTANT_SEEDS = 200,
    SEEDS_OF_ALL_RUNS = 40,
    PROBLEM_BYTES = 512,
    KEYS_MAX = 128 * 1024,
    KEYS_READ = 40,
    /* What the limit does not count of each message: the head of its record, and its index. */
    MESSAGE_OVERHEAD = 100,
    RECORD_BYTES = 56, /* besides the value */
    SETTLE_MS = 60 * 1000,
    SLOW_PUT_MS = 500,
    CLIENT_TIMEOUT_MS = 5000,
};

/* What a seed has chosen. */
static struct {
    uint64_t volume_bytes, segment_bytes;
    uint64_t window_bytes; /* of the client */
    uint64_t value_min, value_max;
    unsigned tiny_from, tiny_to;  /* these keys have values of 8 bytes */
    unsigned key_bytes, id_bytes; /* these three are as in ClientOptions */
    const char *config;
    unsigned keys; /* that were put so far */
} plan;

static uint64_t value_bytes(unsigned key) {
    if (key >= plan.tiny_from && key < plan.tiny_to)
        return 8;
    return plan.value_min + hash_u64(key) % (plan.value_max - plan.value_min + 1);
}

static uint64_t message_bytes(unsigned key) {
    return value_bytes(key) + plan.key_bytes + plan.id_bytes + MESSAGE_OVERHEAD;
}

static uint64_t percent_of_volume(unsigned percent) {
    return plan.volume_bytes * percent / 100;
}

/* The default limit is 75 %. On a scaled volume the padding of blocks and the checkpoints of small
 * values take `scale` times their share. */
static uint64_t limit_bytes(void) {
    return percent_of_volume(world.scale == 1 ? 74 : plan.value_min < KIB ? 50 : 62);
}

/* ---- what a seed chooses ---- */

static void choose_sizes(void) {
    static const struct {
        unsigned scale, mib, segment_kib;
    } volumes[] = {{16, 2, 64}, {16, 3, 64}, {16, 2, 64}, {16, 4, 128}, {8, 4, 128}, {1, 32, 1024}};
    const unsigned volume = world.count == 1 && pick(64) == 0 ? 5 : pick(5);

    world.scale = volumes[volume].scale;
    plan.volume_bytes = (uint64_t)volumes[volume].mib * MIB;
    plan.segment_bytes = (uint64_t)volumes[volume].segment_kib * KIB;
    plan.window_bytes = plan.segment_bytes >> pick(3);
    plan.value_max = pick(8) || world.scale == 1 ? plan.segment_bytes / (4u << pick(4)) : 600;
    plan.value_min = pick(2) ? plan.value_max : plan.value_max / 4;
    world.segment_bytes = plan.segment_bytes << (1 + pick(2));
    world.checkpoint_bytes = (pick(3) ? 256 * MIB : 8 * MIB) / world.scale;
    world.blob_bytes_min = pick(2) ? 8 * KIB : 0;
}

static void choose_world(void) {
    choose_sizes();
    world.is_cleaned = true;
    world.is_encrypted = pick(8) == 0;
    world.sync_interval_ns = pick(8) ? 0 : 100 * NS_PER_MS;
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].volume_bytes = plan.volume_bytes;
    seed_tell("%u servers; %" PRIu64 " KiB at a scale of %" PRIu64 "; values of %" PRIu64
              " to %" PRIu64 " bytes\n",
              world.count, plan.volume_bytes / KIB, world.scale, plan.value_min, plan.value_max);
}

static void begin(void) {
    world_begin();
    client_begin(&(ClientOptions){.value_bytes = value_bytes,
                                  .window_bytes = plan.window_bytes,
                                  .keys_max = KEYS_MAX,
                                  .key_bytes = plan.key_bytes,
                                  .id_bytes = plan.id_bytes,
                                  .config = plan.config});
}

static void begin_faults(void) {
    world.fault_one_in = pick(2) ? 0 : 150 * world.count;
    world.backup_one_in = pick(4) ? 0 : 20u << pick(4);
}

/* ---- steps ---- */

static void put_new_keys(uint64_t bytes) {
    for (uint64_t sum = 0; (sum += message_bytes(plan.keys)) <= bytes && !client_refusals();)
        client_write(WRITE_PUT, plan.keys++);
}

/* Random keys, a few hot ones, or all in turn. */
static void overwrite(uint64_t bytes) {
    const unsigned how = pick(4), among = how == 0 ? plan.keys / 8 + 1 : plan.keys;
    for (uint64_t sum = 0, i = 0; sum < bytes; i++) {
        const unsigned key = how == 1 ? (unsigned)(i % among) : pick(among);
        client_write(WRITE_PUT, key);
        sum += message_bytes(key);
    }
}

static void put_until_refused(void) {
    client_expect(REFUSAL_IS_COUNTED, "a full store refuses puts");
    put_new_keys(2 * plan.volume_bytes);
    client_drain();
    if (!client_refusals())
        seed_fail("more is acknowledged than a volume holds");
}

static uint64_t stored_bytes(void) {
    uint64_t bytes = 0;
    for (unsigned key = 0; key < plan.keys; key++)
        bytes += client_seq(key) ? message_bytes(key) : 0;
    return bytes;
}

static uint64_t middle_seq(unsigned stream) {
    uint64_t last = 0;
    for (unsigned key = stream; key < plan.keys; key += STREAMS)
        last = client_seq(key) > last ? client_seq(key) : last;
    return last / 2 + 1;
}

/* A marker is about as large as a small value, so those need a purge of their stream. */
static void remove_half(void) {
    const unsigned how = pick(plan.value_min < 4 * KIB || plan.tiny_to ? 3 : 5);

    client_expect(REFUSAL_IS_REPEATED, "a full store lets data be removed");
    seed_tell("half is removed, in way %u\n", how);
    if (how == 0)
        client_purge_stream(0, 0);
    else if (how == 1)
        client_replace_stream(0);
    for (unsigned stream = 0; how == 2 && stream < STREAMS; stream++)
        client_purge_stream(stream, middle_seq(stream));
    for (unsigned key = 0; how > 2 && key < plan.keys; key++)
        if (key / STREAMS % 2 && client_seq(key))
            client_write(how == 3 ? WRITE_DELETE : WRITE_PURGE, key);
    client_drain();
}

static void check_that_writes_resume(void) {
    const uint64_t before = stored_bytes();
    remove_half();
    const uint64_t removed = before - stored_bytes();
    client_expect(REFUSAL_IS_REPEATED, "writes resume after half of the data is removed");
    put_new_keys(removed / 3);
}

static bool has_caught_up(unsigned n, const char *name) {
    for (unsigned other = 0; other < world.count; other++) {
        const Stream *mine = server_stream(n, name), *theirs = server_stream(other, name);
        if (!mine || (theirs && mine->group.index_applied < theirs->group.index_applied))
            return false;
    }
    return true;
}

static bool has_recovered(unsigned n) {
    return world.servers[n].is_up && !store_space_is_full(world.servers[n].store->space) &&
           has_caught_up(n, "KV_S0") && has_caught_up(n, "KV_S1");
}

static void finish(void) {
    client_drain();
    world.fault_one_in = 0;
    client_check(KEYS_READ);
    const uint64_t until_ms = world.now_ms + SETTLE_MS;
    for (unsigned n = 0; n < world.count; n++)
        while (!has_recovered(n)) {
            if (world.now_ms > until_ms)
                seed_fail("a server stays full or behind; %s", server_describe(n));
            world_run(100);
        }
}

/* ---- runs ---- */

static void data_within_the_limit_is_overwritten(void) {
    begin();
    begin_faults();
    client_expect(REFUSAL_FAILS, "data within the limit is overwritten without a refusal");
    put_new_keys(limit_bytes() - (pick(2) ? 0 : percent_of_volume(pick(25))));
    overwrite(percent_of_volume(60));
}

/* A publish need not wait for the headroom until cleaning has made it. */
static void cleaning_is_slow(void) {
    plan.value_min = plan.value_max = plan.segment_bytes / 16;
    begin();
    client_expect(REFUSAL_FAILS, "data within the limit is overwritten without a refusal");
    put_new_keys(percent_of_volume(2));
    client_drain();
    world.are_jobs_held = true;
    uint64_t waited_ms = 0;
    while (waited_ms < SLOW_PUT_MS) {
        const uint64_t began_ms = world.now_ms;
        client_write(WRITE_PUT, pick(plan.keys));
        client_drain();
        waited_ms = world.now_ms - began_ms;
    }
    if (waited_ms > CLIENT_TIMEOUT_MS)
        seed_fail("a put waits for %" PRIu64 " ms; %s", waited_ms, server_describe(0));
    world.are_jobs_held = false;
    overwrite(percent_of_volume(20));
}

/* The store is not full while it waits for a checkpoint, and schedules wait for nobody. */
static void schedules_reach_the_reserve(void) {
    begin();
    client_schedule();
    world.are_jobs_held = true;
    client_expect(REFUSAL_FAILS, "data within the limit is stored");
    put_new_keys(percent_of_volume(20));
    client_drain();
    server_occupy(0);
    world_run(10 * 1000);
    world.servers[0].foreign_bytes = 0;
    world.are_jobs_held = false;
}

static void clients_fill_the_volume(void) {
    begin();
    if (pick(2))
        client_schedule();
    begin_faults();
    put_until_refused();
    if (pick(2))
        world_run(pick(3000));
    check_that_writes_resume();
}

static bool has_its_spares(unsigned n) {
    const JournalStore *store = world.servers[n].store;
    return !log_is_tight(store->log) &&
           log_spare_bytes(store->log) >= store_space_budget(store->space).allocated;
}

static void fill_beside_another_program(uint64_t stay_ms) {
    bool had_spares[SERVERS_MAX] = {0};

    begin();
    if (pick(2))
        client_schedule();
    client_expect(REFUSAL_FAILS, "data within the limit is stored");
    put_new_keys(limit_bytes() - percent_of_volume(pick(15)));
    overwrite(percent_of_volume(pick(20)));
    client_drain();
    world_run(pick(1000));
    begin_faults();
    seed_tell("another program takes all free space\n");
    for (unsigned n = 0; n < world.count; n++) {
        had_spares[n] = has_its_spares(n);
        server_occupy(n);
    }
    world.foreign_one_in = 1u << 2 * pick(4);
    put_until_refused();
    world_run(stay_ms + pick(3000));
    seed_tell("the other program stops\n");
    world.foreign_one_in = 0;
    /* A tight log has used up its spares. The manual then says to remove some of the files. */
    for (unsigned n = 0; n < world.count; n++)
        if (!had_spares[n] || pick(8) == 0)
            world.servers[n].foreign_bytes =
                minus_or_zero(world.servers[n].foreign_bytes, 3 * plan.segment_bytes);
    check_that_writes_resume();
}

static void another_program_fills_the_volume(void) {
    fill_beside_another_program(0);
}

/* A follower with a smaller volume falls behind, and then the majority needs it. */
static void a_follower_fills_first(void) {
    const unsigned small = pick(world.count), away = (small + 1) % world.count;

    world.servers[small].volume_bytes = percent_of_volume(78 + pick(10));
    begin();
    put_until_refused();
    server_end(away, END_KILL);
    world.servers[away].is_kept_down = true;
    world_run(1000 + pick(4000));
    server_start(away);
    check_that_writes_resume();
}

/* The leader has messages that only a follower without free space can commit. */
static void a_needed_follower_has_no_room(void) {
    plan.value_min = plan.value_max = plan.segment_bytes / 16;
    plan.window_bytes = plan.segment_bytes;
    begin();
    client_expect(REFUSAL_FAILS, "data within the limit is stored");
    put_new_keys(percent_of_volume(10 + pick(10)));
    client_drain();
    const unsigned full = (client_leader() + 1) % world.count, away = (full + 1) % world.count;
    client_expect(REFUSAL_IS_REPEATED, "writes resume when the follower has room");
    server_end(full, END_STOP);
    world.servers[full].is_kept_down = true;
    server_leave_free(full, 0);
    server_end(away, END_KILL);
    world.servers[away].is_kept_down = true;
    put_new_keys(plan.window_bytes);
    world_run(50);
    server_start(full);
    world_run(4000);
    world.servers[full].volume_bytes = plan.volume_bytes;
    server_start(away);
}

/* The others give up the log that it lacks. */
static void leave_behind(unsigned late, uint64_t bytes) {
    begin();
    client_expect(REFUSAL_FAILS, "data within the limit is stored");
    server_end(late, END_STOP);
    world.servers[late].is_kept_down = true;
    put_new_keys(bytes);
    client_drain();
    world_checkpoint();
}

/* The purges come after the snapshots that fill it. */
static void a_follower_fills_in_a_snapshot_transfer(void) {
    const unsigned small = pick(world.count);

    world.servers[small].volume_bytes = percent_of_volume(35);
    leave_behind(small, percent_of_volume(45));
    server_start(small);
    world_run(3000 + pick(3000));
    client_expect(REFUSAL_IS_REPEATED, "a full follower lets data be removed");
    for (unsigned stream = 0; stream < STREAMS; stream++)
        client_purge_stream(stream, middle_seq(stream) * 7 / 4);
}

/* It is silent meanwhile, and a new leader must not take that for room. */
static void a_follower_cannot_save_its_snapshot(void) {
    const unsigned late = pick(world.count);

    leave_behind(late, percent_of_volume(25));
    server_start(late);
    disk_sim_freeze("checkpoint.");
    world_run(3000);
    const unsigned leader = client_leader();
    server_end(leader, END_KILL);
    server_start(leader);
    put_until_refused();
    machine_enter(late);
    disk_sim_freeze(NULL);
    check_that_writes_resume();
}

static bool is_snapshot_sent(void) {
    for (unsigned n = 0; n < world.count; n++)
        if (world.servers[n].is_up && atomic_count_get(&world.servers[n].store->snapshot_readers))
            return true;
    return false;
}

/* The leader's snapshot holds the values that are overwritten, and its follower has gone. */
static void a_snapshot_transfer_stalls(void) {
    const unsigned late = pick(world.count);

    leave_behind(late, limit_bytes() - percent_of_volume(pick(10)));
    server_start(late);
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; !is_snapshot_sent(); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the follower gets no snapshot; %s", server_describe(late));
    server_end(late, END_KILL);
    world.servers[late].is_kept_down = true;
    client_expect(REFUSAL_FAILS, "data within the limit is overwritten beside a snapshot transfer");
    overwrite(percent_of_volume(60));
    client_drain();
    server_start(late);
}

/* As release 0.3.0 or a larger volume leave a store: it is not cleaned, and has such segments. */
static void begin_old_store(uint64_t segment_bytes) {
    world.segment_bytes = segment_bytes;
    world.is_cleaned = false;
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].volume_bytes = 0;
    begin();
    client_expect(REFUSAL_FAILS, "an endless volume takes all");
}

/* Each overwrite of key 0 leaves a dead value between the others. */
static void put_partly_dead(uint64_t bytes, unsigned dead_percent) {
    for (uint64_t sum = 0, dead = 0; sum < bytes;) {
        const unsigned key = dead * 100 < sum * dead_percent ? 0 : plan.keys++;
        client_write(WRITE_PUT, key);
        sum += value_bytes(key) + RECORD_BYTES;
        dead += key ? 0 : value_bytes(key);
    }
    client_drain();
}

static void shrink_old_store(uint64_t free_bytes) {
    for (unsigned n = 0; n < world.count; n++) {
        server_end(n, END_STOP);
        server_leave_free(n, free_bytes);
    }
    world.segment_bytes = 2 * plan.segment_bytes;
    world.is_cleaned = true;
}

static void old_segments_fill_the_volume(void) {
    const uint64_t large = plan.segment_bytes << (2 + pick(2));

    begin_old_store(large);
    put_new_keys(percent_of_volume(30));
    put_partly_dead(percent_of_volume(60), 30 + pick(30));
    world_checkpoint();
    shrink_old_store(3 * plan.segment_bytes + pick_wide(large / 2));
    begin_faults();
    client_expect(REFUSAL_IS_REPEATED, "a store of old segments frees itself");
    overwrite(percent_of_volume(15));
}

/* Returns what is left of the head. */
static uint64_t fill_head(const Log *log) {
    for (;;) {
        client_drain();
        const LogPosition head = log_head(log);
        const uint64_t rest =
            log_size_of(log, log_position_segment(head)) - log_position_offset(head);
        if (rest < plan.value_max + 2 * BLOCK_ALIGN)
            return rest;
        client_write(WRITE_PUT, plan.keys++);
        put_new_keys(rest / 2 - plan.value_max / 2);
    }
}

/* One segment is worth cleaning, and the room is about as large as its live records. */
static void a_segment_barely_fits(bool is_large) {
    const bool is_tiny = is_large && pick(2);
    const uint64_t bytes = is_large ? plan.segment_bytes * 8 : MIB / world.scale;
    LogSegment segment;

    plan.value_min = plan.value_max =
        is_large ? plan.segment_bytes / (is_tiny ? 16 : 2 + pick(3)) : bytes / (4 + pick(3));
    begin_old_store(bytes);
    const Log *log = world.servers[0].store->log;
    put_new_keys(percent_of_volume(50));
    (void)fill_head(log);
    const uint64_t number = log_position_segment(log_head(log)) + 1;
    plan.tiny_from = plan.keys;
    plan.tiny_to = is_tiny ? KEYS_MAX : 0;
    put_partly_dead(bytes * 9 / 10, 25 + pick(15));
    plan.tiny_to = is_tiny ? plan.keys : 0;
    put_new_keys(bytes / 2);
    const uint64_t rest = fill_head(log);
    world_checkpoint();
    if (!log_segment_at(log, number, &segment))
        seed_fail("the log has no segment %" PRIu64, number);
    const uint64_t room = segment.live * (100 + pick(40)) / 100 + plan.segment_bytes / 4;
    shrink_old_store(is_large ? room - rest : room);
    server_start(0);
    world_run(5000);
    const JournalStore *store = world.servers[0].store;
    if (!is_large && atomic_count_get(&store->moved_bytes) && store_space_is_full(store->space) &&
        log_live_bytes(store->log, number) && log_live_bytes(store->log, number) < segment.live)
        seed_fail("a round of cleaning does not come to its end; %s", server_describe(0));
    if (is_large)
        check_that_writes_resume();
    else /* it lacks the room for two segments, which the manual asks for */
        world.servers[0].volume_bytes = 2 * plan.volume_bytes;
}

/* Tiny records grow when they move, here by more than the padding of their blocks. */
static void cleaning_gains_nothing(void) {
    enum { SEGMENTS = 10, KEYS_OF_A_BLOCK = 236 };

    plan.tiny_to = KEYS_MAX;
    plan.window_bytes = plan.segment_bytes;
    begin_old_store(plan.segment_bytes);
    while (log_bytes_used(world.servers[0].store->log) < SEGMENTS * plan.segment_bytes) {
        put_new_keys(KEYS_OF_A_BLOCK * message_bytes(0));
        client_drain();
    }
    world_checkpoint();
    shrink_old_store(2 * plan.segment_bytes);
    server_start(0);
    world_run(5000);
    unsigned cleaned = 0; /* the first and the last segment are emptier, and may be worth it */
    for (uint64_t number = 2; number < SEGMENTS; number++)
        cleaned += log_live_bytes(world.servers[0].store->log, number) == 0;
    if (cleaned > 1)
        seed_fail("cleaning goes on though it loses room; %s", server_describe(0));
    world.servers[0].volume_bytes = plan.volume_bytes;
}

/* ---- runs in which checkpoints and index files take much of the volume ---- */

/* The heads and the parity of index files are not scaled, so the volume stands for 128 MiB. What
 * is in flight is in no forecast yet, and may take four times its size. */
static void choose_small_values(void) {
    world.scale = 16;
    plan.volume_bytes = 8 * MIB;
    plan.segment_bytes = 256 * KIB;
    world.segment_bytes = 2 * plan.segment_bytes;
    world.checkpoint_bytes = (pick(3) ? 256 * MIB : 8 * MIB) / world.scale;
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].volume_bytes = plan.volume_bytes;
    plan.value_min = plan.value_max = 8u << pick(4);
    plan.window_bytes = plan.segment_bytes / 4;
}

static void check_that_all_was_written(void) {
    if (world.unwritten)
        seed_fail("a checkpoint or an index file finds no room; %s", server_describe(0));
}

static void maybe_restart(void) {
    client_drain();
    if (pick(3))
        return;
    const unsigned n = pick(world.count);
    server_end(n, END_KILL);
    server_start(n);
}

static void lower_limits(void) {
    client_expect(REFUSAL_IS_REPEATED, "a full store lets its limits be lowered");
    for (unsigned stream = 0; stream < STREAMS; stream++)
        client_limit_stream(stream, middle_seq(stream));
    for (unsigned stream = 0; stream < STREAMS; stream++)
        client_limit_stream(stream, 0);
}

/* The removal comes at once, while many keys are in no index file yet. */
static void fill_and_remove_half(void) {
    begin();
    put_until_refused();
    const uint64_t stored = stored_bytes();
    maybe_restart();
    if (pick(3))
        remove_half();
    else
        lower_limits();
    maybe_restart();
    client_expect(REFUSAL_IS_REPEATED, "writes resume after half of the data is removed");
    put_new_keys(stored / (plan.id_bytes ? 16 : 4)); /* ids outlive their messages */
    client_drain();
    check_that_all_was_written();
}

static void long_keys_fill_the_volume(void) {
    choose_small_values();
    plan.key_bytes = 100u << pick(2);
    fill_and_remove_half();
}

static void message_ids_fill_the_volume(void) {
    choose_small_values();
    plan.id_bytes = 100u << pick(2);
    plan.config = ",\"duplicate_window\":3600000000000";
    fill_and_remove_half();
}

/* Each key leaves a marker, which is larger than its value. Checkpoints hold many of them. */
static void sessions_fill_the_volume(void) {
    enum { SESSION_MS = 200 * 1000, MARKER_MS = 60 * 1000 };

    choose_small_values();
    plan.key_bytes = 30u << pick(3);
    plan.config = ",\"max_age\":200000000000,\"allow_msg_ttl\":true,"
                  "\"subject_delete_marker_ttl\":60000000000";
    begin();
    put_until_refused();
    const uint64_t stored = stored_bytes();
    world_run(SESSION_MS + MARKER_MS / 4);
    maybe_restart();
    client_expect(REFUSAL_IS_REPEATED, "writes resume when the markers are gone");
    const bool is_purged = pick(2);
    for (unsigned stream = 0; stream < STREAMS; stream++)
        if (is_purged)
            client_purge_stream(stream, 0);
        else
            client_forget(stream, 0);
    world_run(is_purged ? 0 : MARKER_MS);
    put_new_keys(stored / 2);
    client_drain();
    check_that_all_was_written();
}

/* Release 0.5.0 kept no room for a merge. The first purge is too small for one, and an index file
 * without it would take the room that the purge frees. */
static void an_old_store_has_no_room_for_a_merge(void) {
    choose_small_values();
    plan.key_bytes = 200u << pick(2);
    begin_old_store(plan.segment_bytes);
    put_new_keys(percent_of_volume(50));
    client_drain();
    world_checkpoint();
    shrink_old_store(4 * plan.segment_bytes);
    server_start(0);
    const uint64_t stored = stored_bytes();
    client_expect(REFUSAL_IS_REPEATED, "an old store lets data be removed, and writes resume");
    for (uint64_t tenths = 3; tenths <= 7; tenths += 4) {
        for (unsigned stream = 0; stream < STREAMS; stream++)
            client_purge_stream(stream, middle_seq(stream) * tenths / 5);
        world_run(pick(5000));
    }
    put_new_keys(stored / 5);
}

static uint64_t seed_now;

/* A seed's remainder of SEEDS_OF_ALL_RUNS chooses its run, so that a search can keep to one. */
static void run(void) {
    static void (*const runs[])(void) = {data_within_the_limit_is_overwritten,
                                         clients_fill_the_volume, another_program_fills_the_volume,
                                         old_segments_fill_the_volume};
    static void (*const follower_runs[])(void) = {
        a_follower_fills_first, a_needed_follower_has_no_room,
        a_follower_fills_in_a_snapshot_transfer, a_follower_cannot_save_its_snapshot};
    static void (*const counted_runs[])(void) = {
        long_keys_fill_the_volume, sessions_fill_the_volume, message_ids_fill_the_volume,
        an_old_store_has_no_room_for_a_merge};
    const uint64_t digit = seed_now % 10;

    world.count = digit < 8 ? 1 : 3;
    choose_world();
    if (digit == 9)
        follower_runs[seed_now / 10 % 4]();
    else if (digit == 1)
        counted_runs[seed_now / 10 % 4]();
    else if (seed_now % SEEDS_OF_ALL_RUNS == 28)
        counted_runs[seed_now / SEEDS_OF_ALL_RUNS % 2]();
    else if (seed_now % SEEDS_OF_ALL_RUNS == 24)
        schedules_reach_the_reserve();
    else if (seed_now % SEEDS_OF_ALL_RUNS == 34)
        cleaning_is_slow();
    else if (seed_now % SEEDS_OF_ALL_RUNS == 35 && world.scale == 16)
        cleaning_gains_nothing();
    else if (seed_now % SEEDS_OF_ALL_RUNS == 36)
        fill_beside_another_program(40 * 1000);
    else if (seed_now % SEEDS_OF_ALL_RUNS == 38)
        a_snapshot_transfer_stalls();
    else if (digit == 7 && world.scale > 1)
        a_segment_barely_fits(seed_now / 10 % 2);
    else
        runs[digit < 8 ? digit % 4 : pick(4)]();
    finish();
}

static bool run_seed(uint64_t seed, bool is_telling, char *out_problem, size_t problem_size) {
    seed_now = seed;
    return seed_run_apart(seed, is_telling, run, out_problem, problem_size);
}

static void the_rules_for_space_hold(void **state) {
    seeds_check(run_seed);
}

static void seeds_that_found_faults_pass(void **state) {
    static const uint64_t seeds[] = {995,  1217, 2219, 2337, 2642, 2715, 3219,
                                     3480, 4168, 4878, 5207, 6298, 6568, 8358};
    char problem[PROBLEM_BYTES];

    for (size_t i = 0; i < sizeof seeds / sizeof *seeds; i++)
        if (!run_seed(seeds[i], false, problem, sizeof problem))
            fail_msg("seed %" PRIu64 ": %s", seeds[i], problem);
}

/* By a seed that passes without it. */
static bool is_caught(SpaceMutation mutation) {
    const SpaceMutant *mutant = &space_mutants[mutation];
    char problem[PROBLEM_BYTES], other[PROBLEM_BYTES];

    for (uint64_t i = 0; i < MUTANT_SEEDS; i++) {
        const uint64_t seed = mutant->first_seed + i * SEEDS_OF_ALL_RUNS;
        space_mutation = mutation;
        const bool has_passed = run_seed(seed, false, problem, sizeof problem);
        space_mutation = SPACE_UNCHANGED;
        if (!has_passed && run_seed(seed, false, other, sizeof other)) {
            (void)printf("%-48s seed %" PRIu64 ": %s\n", mutant->name, seed, problem);
            return true;
        }
    }
    (void)printf("missed: %s\n", mutant->name);
    return false;
}

static bool are_mutations_caught(const char *part) {
    unsigned missed = 0;
    for (SpaceMutation one = SPACE_UNCHANGED + 1; one < SPACE_MUTATIONS; one++)
        missed += strstr(space_mutants[one].name, part) && !is_caught(one);
    return missed == 0;
}

int main(int argc, char **argv) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_rules_for_space_hold),
                                       cmocka_unit_test(seeds_that_found_faults_pass)};

    if (argc > 1 && strcmp(argv[1], "mutations") == 0)
        return !are_mutations_caught(argc > 2 ? argv[2] : "");
    seeds_read(argc, argv, SEEDS);
    if (argc > 1)
        cmocka_set_test_filter("the_rules_for_space_hold");
    return cmocka_run_group_tests(tests, NULL, NULL);
}
