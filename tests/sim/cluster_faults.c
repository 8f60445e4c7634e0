#include "cluster_faults.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "clock_sim.h"
#include "cluster_damage.h"
#include "disk_sim.h"
#include "file_damage.h"
#include "link_sim.h"
#include "machine_sim.h"

static unsigned other_than(unsigned n) {
    return (n + 1 + pick(world.count - 1)) % world.count;
}

/* ---- processes ---- */

static void end(unsigned n) {
    server_end(n, (ServerEnd)pick(3));
}

static void restart(unsigned n) {
    end(n);
    server_start(n);
}

static void end_in_a_write(unsigned n) {
    if (world.servers[n].is_up)
        disk_sim_stop_after(1 + pick(8));
}

static void cut_all_power(unsigned n) {
    for (unsigned i = 0; i < world.count; i++)
        server_end(i, END_POWER_CUT);
    for (unsigned i = 0; i < world.count; i++)
        if (i != n)
            server_start(i);
}

static void pause_server(unsigned n) {
    seed_tell("n%u is paused\n", n);
    world.servers[n].is_paused = world.servers[n].is_up;
}

void fault_set_clock(unsigned n, int64_t seconds) {
    machine_enter(n);
    seed_tell("the time of day of n%u jumps by %lld s\n", n, (long long)seconds);
    clock_sim_set_wall(seconds * NS_PER_S);
    world.has_clock_steps = true;
    world_note_clock();
}

static void set_clock(unsigned n) {
    fault_set_clock(n, (int64_t)pick(21) - 10);
}

void fault_take_account(unsigned n) {
    world.servers[n].has_lost_account = true;
    if (server_is_running(n))
        server_enable_account(n, false);
}

/* A server that cannot open the account's streams yet asks for a restart. */
static void give_account_back(unsigned n) {
    SimServer *server = &world.servers[n];
    server->has_lost_account = false;
    server->account_returns++;
    if (!server->is_up)
        return;
    server_enable_account(n, true);
    if (!server->enabled[0])
        server_end(n, END_STOP);
}

/* ---- links ---- */

void fault_isolate(unsigned n) {
    seed_tell("n%u is isolated\n", n);
    for (unsigned i = 0; i < world.count; i++) {
        link_sim_cut(n, i, true);
        link_sim_cut(i, n, true);
    }
}

void fault_move_away(unsigned n, unsigned round_trip_ms) {
    const LinkPath path = {round_trip_ms / 2, 1250u << pick(4), 5 * round_trip_ms};
    seed_tell("n%u is %u ms away, at %u kB/s\n", n, round_trip_ms, path.bytes_per_ms);
    for (unsigned i = 0; i < SERVERS_MAX; i++)
        link_sim_set_path(n, i, path);
}

static void cut_pair(unsigned n) {
    unsigned other = other_than(n), way = pick(3);
    seed_tell("cut: n%u %s n%u\n", n, (const char *[]){"from", "to", "and"}[way], other);
    link_sim_cut(n, other, way != 0);
    link_sim_cut(other, n, way != 1);
}

void fault_break_link(unsigned one, unsigned other) {
    const unsigned way = pick(4);
    seed_tell("the link is broken: n%u %s n%u\n", one,
              (const char *[]){"from", "to", "and", "closed with"}[way], other);
    if (way == 3) {
        link_sim_close(one, other);
        return;
    }
    link_sim_cut(one, other, way != 0);
    link_sim_cut(other, one, way != 1);
}

static void mend(unsigned one, unsigned other) {
    if ((link_sim_is_cut(one, other) || link_sim_is_cut(other, one)) && pick(2))
        link_sim_break(one, other); /* else what waited arrives */
    link_sim_cut(one, other, false);
    link_sim_cut(other, one, false);
}

void fault_mend_link(unsigned one, unsigned other) {
    seed_tell("the link of n%u and n%u is mended\n", one, other);
    mend(one, other);
}

static void cut_both_ways(unsigned one, unsigned other) {
    seed_tell("cut: n%u and n%u\n", one, other);
    link_sim_cut(one, other, true);
    link_sim_cut(other, one, true);
}

void fault_cut_off_from_leader(unsigned n, unsigned leader) {
    unsigned first = NOBODY;

    cut_both_ways(n, leader);
    for (unsigned other = 0; other < world.count; other++) {
        if (other == n || other == leader)
            continue;
        if (first == NOBODY)
            first = other;
        else
            cut_both_ways(first, other);
    }
}

static void break_links(unsigned n) {
    unsigned other = other_than(n);
    seed_tell("links of n%u and n%u break\n", n, other);
    link_sim_break(n, other);
}

static void break_lanes(unsigned n) {
    unsigned other = other_than(n);
    seed_tell("some lanes of n%u and n%u break\n", n, other);
    for (unsigned lane = 0; lane < LINK_LANES; lane++)
        if (pick(2))
            link_sim_break_lane(n, other, lane);
}

/* ---- disks ---- */

static void stall_disk(unsigned n) {
    seed_tell("the disk of n%u stalls\n", n);
    world.servers[n].is_disk_stalled = true;
}

static void fail_disk(unsigned n) {
    if (!world.servers[n].is_up || world.keeps_unsynced)
        return;
    seed_tell("the disk of n%u is going to fail\n", n);
    uint64_t after = 1 + pick(4);
    disk_sim_fail_for(after, 1 + pick(3));
}

static void fill_disk(unsigned n) {
    if (!world.servers[n].is_up)
        return;
    seed_tell("the disk of n%u fills up\n", n);
    world.has_filled_disk = true;
    disk_sim_set_capacity(disk_sim_used() + 1 + pick(2) * pick(4 * CHECKPOINT_BYTES_MIN));
}

void fault_back_up(unsigned n) {
    machine_enter(n);
    seed_tell("the store of n%u is backed up\n", n);
    files_back_up();
}

void fault_wipe(unsigned n) {
    machine_enter(n);
    seed_tell("the store of n%u is wiped\n", n);
    disk_sim_reset(pick_wide(UINT64_MAX), 0);
    damage_note_loss(n);
}

void fault_restore(unsigned n) {
    fault_wipe(n);
    seed_tell("and put back from its backup\n");
    if (disk_make_dirs("/sim") != OK || disk_make_dirs("/sim/log") != OK)
        seed_fail("no folders");
    files_put_back();
}

void fault_roll_back(unsigned n) {
    fault_restore(n);
    seed_tell("which is a snapshot of its disk\n");
    files_put_back_births();
}

static void rot_sector(const char *path, uint64_t at) {
    seed_tell("%s of n%u rots at %llu\n", path, machine_entered(), (unsigned long long)at);
    for (unsigned k = 0; k < SECTOR_BYTES; k++)
        (void)disk_sim_flip(path, at + k, pick(DISK_SIM_FLIPS));
}

void fault_rot_at(unsigned n, LogPosition place) {
    char path[64];
    machine_enter(n);
    damage_note_corruption(n);
    (void)snprintf(path, sizeof path, "/sim/log/%llu.log",
                   (unsigned long long)log_position_segment(place));
    rot_sector(path, log_position_offset(place) / SECTOR_BYTES * SECTOR_BYTES);
}

void fault_rot(unsigned n) {
    enum { PAGE_BYTES = 4096, TRIES = 1000, FILES = 64 };
    machine_enter(n);
    damage_note_corruption(n);
    for (unsigned i = 0; i < TRIES; i++) {
        const char *path = disk_sim_name(pick(FILES));
        uint64_t len = 0;
        const char *bytes = path && strstr(path, "/log/") ? disk_sim_bytes(path, &len) : NULL;
        uint64_t at = len > PAGE_BYTES ? pick_wide(len / PAGE_BYTES) * PAGE_BYTES : 0;
        if (at == 0 || bytes[at] == 0)
            continue;
        /* A rotten last block looks like a torn write: that is a case of fault_roll_back. */
        uint64_t segment = strtoull(strrchr(path, '/') + 1, NULL, 10);
        if (log_position_of(segment, at) >= world.servers[n].last_block_at)
            continue;
        rot_sector(path, at);
        return;
    }
}

/* ---- any, and their end ---- */

void fault_any(unsigned n, unsigned kinds) {
    static void (*const faults[])(unsigned n) = {
        end,           restart,           end_in_a_write, cut_all_power, pause_server,
        fault_isolate, cut_pair,          break_links,    break_lanes,   stall_disk,
        fail_disk,     server_checkpoint, fill_disk,      set_clock};
    enum { KINDS = sizeof faults / sizeof faults[0] };
    unsigned kind = pick(KINDS);
    for (unsigned i = 0; i < KINDS && !(kinds & 1u << kind); i++)
        kind = pick(KINDS);
    machine_enter(n);
    faults[kind](n);
}

void fault_any_of_one(unsigned n) {
    static void (*const faults[])(unsigned n) = {end,          restart,           end_in_a_write,
                                                 pause_server, fault_isolate,     stall_disk,
                                                 fail_disk,    server_checkpoint, fill_disk};
    machine_enter(n);
    faults[pick(sizeof faults / sizeof faults[0])](n);
}

void fault_heal(unsigned n) {
    SimServer *server = &world.servers[n];
    machine_enter(n);
    seed_tell("n%u is healed\n", n);
    disk_sim_stop_after(0);
    disk_sim_set_capacity(0);
    disk_sim_fail_for(0, 0);
    server->is_paused = server->is_disk_stalled = server->are_jobs_stalled = false;
    server->disk_ms = 0;
    for (unsigned i = 0; i < world.count; i++)
        mend(n, i);
    if (server->has_lost_account)
        give_account_back(n);
    if (!server->is_up)
        server_start(n);
}

void fault_heal_all(void) {
    for (unsigned n = 0; n < world.count; n++)
        fault_heal(n);
}
