#include "takeover/takeover_world.h"

#include "io/thread.h"

enum { OFFLOAD_THREADS = 2, WORKERS_MAX = 4 };

/* The account of each stream, after the two that every bus has. In arena. */
static Slice *name_accounts(const Takeover *takeover, size_t *out_count) {
    Slice *names = arena_alloc(takeover->store.arena, (takeover->streams.len + 2) * sizeof *names);
    size_t count = 2;
    names[0] = LIT("$G");
    names[1] = LIT("$SYS");
    for (size_t i = 0; i < takeover->streams.len; i++) { /* in their order */
        Slice name = takeover->streams.at[i].dir->account;
        if (!slice_equal(name, names[0]) && !slice_equal(name, names[1]) &&
            !slice_equal(name, names[count - 1]))
            names[count++] = name;
    }
    *out_count = count;
    return names;
}

static void set_options(TakeoverWorld *world, const Takeover *takeover, size_t accounts) {
    bool *is_enabled = arena_alloc(takeover->store.arena, accounts * sizeof *is_enabled);
    memset(is_enabled, true, accounts * sizeof *is_enabled);
    JetStreamOptions *options = &world->options;
    *options = *takeover->options;
    options->max_memory = options->max_file = -1;
    options->journal.scrub_interval_ns = 0;
    options->links = NULL;
    options->domain = (Slice){0};
    options->limits = (ConfigLimits){.max_stream_bytes = -1};
    options->max_consumers_default = -1;
    options->account_is_enabled = is_enabled;
    options->account_limits = NULL;
    options->journal.log.offload = world->offload;
    options->journal.progress = NULL;
}

Status takeover_world_open(TakeoverWorld *world, const Takeover *takeover,
                           const LocalArchives *archives) {
    unsigned cpus = thread_cpu_count();
    size_t account_count;
    Status status = workers_new(cpus < WORKERS_MAX ? cpus : WORKERS_MAX, &world->all);
    if (status != OK)
        return status;
    world->main = world->all[world->all[0]->count];
    world->offload = offload_new(OFFLOAD_THREADS);
    const Slice *accounts = name_accounts(takeover, &account_count);
    for (unsigned i = 0; i < world->main->count; i++)
        (void)bus_new(world->all[i], accounts, account_count);
    set_options(world, takeover, account_count);
    world->options.archives = archives;
    return jetstream_open(&world->options, world->all, &world->store);
}

void takeover_world_close(TakeoverWorld *world) {
    offload_stop(world->offload); /* before those go whose jobs it runs */
    if (world->store)
        jetstream_close(world->all, world->store);
    for (unsigned i = 0; world->all && i < world->main->count; i++)
        if (world->all[i]->bus)
            bus_free(world->all[i]->bus);
    workers_free(world->all);
}

void takeover_turn_workers(Worker **all) {
    for (unsigned i = 0; i <= all[0]->count; i++)
        worker_turn(all[i], false);
}
