#include "rig/world.h"

#include "io/clock.h"
#include "sim/disk_sim.h"
#include "sim/offload_sim.h"

World world;

int64_t clock_wall_ns(void) {
    return world.wall_ns;
}

uint64_t clock_mono_ns(void) {
    world.mono_ns += world.mono_step_ns;
    return (uint64_t)world.wall_ns + world.mono_ns;
}

void world_new(void) {
    world = (World){.arena = arena_new(), .wall_ns = 1700000000ll * NS_PER_S};
    disk_sim_reset(1, 0);
    for (size_t i = 0; i < WORLD_ACCOUNTS; i++) {
        world.enabled[i] = i != 1;
        world.limits[i] = (JetStreamAccountLimits){-1, -1, -1, -1, -1, -1, -1, false, true};
    }
    world.options = (JetStreamOptions){
        .is_enabled = true,
        .is_stepped = true,
        .journal = {.log = {.dir = "/world", .segment_bytes = 256 * 1024}, .is_cleaned = true},
        .is_deduplicated = true,
        .max_memory = -1,
        .max_file = -1,
        .server_name = LIT("srv"),
        .server_id = LIT("ID"),
        .version = LIT("2.15.1"),
        .limits = {.max_stream_bytes = -1, .is_strict = true},
        .max_consumers_default = -1,
        .account_is_enabled = world.enabled,
        .account_limits = world.limits,
    };
}

void world_open_still(void) {
    static const Slice names[WORLD_ACCOUNTS] = {LIT("$G"), LIT("$SYS"), LIT("other")};

    world.offload = offload_new(1);
    world.options.journal.log.offload = world.offload;
    ASSERT(workers_new(WORLD_WORKERS, &world.all) == OK);
    for (unsigned i = 0; i < WORLD_WORKERS; i++)
        (void)bus_new(world.all[i], names, WORLD_ACCOUNTS);
    ASSERT(jetstream_open(&world.options, world.all, &world.store) == OK);
    world_client_connect();
}

void world_open(void) {
    world_open_still();
    world_step(4);
}

void world_close(void) {
    world_step(4);
    workers_drain(world.all); /* as the server does */
    offload_stop(world.offload);
    jetstream_close(world.all, world.store);
    for (unsigned i = 0; i < WORLD_WORKERS; i++)
        bus_free(world.all[i]->bus);
    workers_free(world.all);
    world_client_forget();
}

void world_done(void) {
    world_close();
    disk_sim_done();
    arena_free(world.arena);
}

int world_setup(void **state) {
    world_new();
    world_open();
    return 0;
}

int world_teardown(void **state) {
    world_done();
    return 0;
}

void world_step(unsigned steps) {
    for (; steps; steps--) {
        while (!world.holds_jobs && offload_sim_run(world.offload))
            continue;
        for (unsigned i = 0; i < WORLD_WORKERS; i++)
            worker_turn(world.all[i], false);
        log_commit_now(journal_log(world.all[0]->journal));
        world.wall_ns += NS_PER_MS;
    }
}

Stream *world_find_stream(const char *name) {
    for (unsigned i = 0; i < WORLD_WORKERS; i++) {
        Worker *worker = world.all[i];
        StreamRef *ref =
            jetstream_find(worker->jetstream, bus_account(worker->bus, 0), slice_of_text(name));
        if (ref && ref->stream)
            return ref->stream;
    }
    return NULL;
}
