#include "cluster_damage.h"

#include <stdlib.h>
#include <string.h>

#include "cluster_world.h"
#include "file_damage.h"
#include "journal/journal_private.h"
#include "journal/maintenance/scrubber.h"
#include "machine_sim.h"

/* A rotten last block looks like a torn write, and a running server may soon be alone with it. */
static void rot_unless_last(const char *path) {
    const char *segment = strstr(path, "/log/");
    if (!segment || log_position_of(strtoull(segment + strlen("/log/"), NULL, 10) + 1, 0) <=
                        world.servers[machine_entered()].last_block_at)
        file_rot(path);
}

static void damage_some(unsigned n, FileHarm *harm) {
    machine_enter(n);
    seed_tell("files of n%u are damaged\n", n);
    world.has_damage = true;
    files_damage(harm);
}

void damage_files(unsigned n) {
    damage_some(n, file_harm_somehow);
}

void damage_scrub(unsigned n) {
    machine_enter(n);
    JournalStore *store = world.servers[n].store;
    store->is_started = true; /* a simulated store has no log thread, and so never is */
    (void)journal_scrub_now(store);
    store->is_started = false;
    world.servers[n].due = UINT32_MAX;
}

void damage_running(unsigned n) {
    damage_some(n, rot_unless_last);
    damage_scrub(n);
}
