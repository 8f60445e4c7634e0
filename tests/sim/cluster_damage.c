#include "cluster_damage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cluster_ledger.h"
#include "disk_sim.h"
#include "file_damage.h"
#include "journal/journal_private.h"
#include "journal/maintenance/scrubber.h"
#include "journal/raft/witness_private.h"
#include "machine_sim.h"
#include "store/format/block.h"

/* ---- who has failed ---- */

static bool is_loss_new[SERVERS_MAX]; /* the server has not started since */
static bool may_warn;                 /* some server has a reason to warn its peers */

void damage_note_loss(unsigned n) {
    is_loss_new[n] = true;
    world.has_damage = world.servers[n].is_failed = true;
}

void damage_note_corruption(unsigned n) {
    damage_note_loss(n);
    world.servers[n].has_corrupt_files = true;
}

/* Corrupt messages stay until somebody reads them: the final audit does. */
static void check_caught_up(unsigned n) {
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++) {
        const Stream *stream = server_stream(n, book->name);
        if (book_is_live(book) && stream && ledger_book_of(stream) == book &&
            stream->state.last_seq < book->last_seq)
            seed_fail("%s on n%u has not caught up with %" PRIu64, book->name, n, book->last_seq);
    }
}

void damage_check_repairs(void) {
    for (unsigned n = 0; n < world.count; n++) {
        if (!world.servers[n].is_failed)
            continue;
        check_caught_up(n);
        seed_tell("n%u has caught up\n", n);
        world.servers[n].is_failed = false;
    }
}

/* Both sides log a difference, each with the name of the other. */
static bool concerns_failed_server(const char *facts) {
    for (unsigned n = 0; n < SERVERS_MAX; n++) {
        char name[16];
        (void)snprintf(name, sizeof name, "=n%u ", n);
        if (world.servers[n].is_failed && (n == machine_entered() || strstr(facts, name)))
            return true;
    }
    return false;
}

/* A store that comes back with a missed peer cannot tell whether its loss is older than that. */
void damage_on_start(unsigned n) {
    const Witness *witness = world.servers[n].store->witness;

    for (size_t i = 0; is_loss_new[n] && i < witness->peers.len; i++)
        may_warn |= witness->peers.at[i].earlier_miss != 0;
    is_loss_new[n] = false;
}

void damage_check_warning(uint32_t group) {
    if (!may_warn)
        seed_fail("n%u stops its replica of group %u for a warning, though nobody has voted with "
                  "lost data",
                  machine_entered(), group);
}

void damage_on_log_line(const char *event, const char *facts) {
    may_warn |= (world.servers[machine_entered()].is_failed &&
                 strstr(event, "start continues without an answer")) ||
                strstr(event, "continue without the write that this server dropped");
    world.has_dropped_block |= strstr(event, "unfinished last write dropped") != NULL;
    world.has_failed_log |= strstr(event, "log failed") != NULL;
    world.has_reported_archive |= strstr(event, "replica was archived") != NULL;
    if ((strstr(event, "replicas differ") || strstr(event, "snapshot does not fit")) &&
        !concerns_failed_server(facts))
        seed_fail("n%u: %s %s", machine_entered(), event, facts);
}

/* ---- files ---- */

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
    damage_note_corruption(n);
    files_damage(harm);
}

void damage_files(unsigned n) {
    damage_some(n, file_harm_somehow);
}

void damage_last_block(unsigned n) {
    const LogPosition place = world.servers[n].last_block_at;
    char path[64];
    machine_enter(n);
    seed_tell("the last block of n%u is corrupt\n", n);
    damage_note_corruption(n);
    (void)snprintf(path, sizeof path, "/sim/log/%" PRIu64 ".log", log_position_segment(place));
    for (unsigned i = 0; i < 4; i++)
        (void)disk_sim_flip(path, log_position_offset(place) + BLOCK_HEAD_BYTES + i, 0);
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
