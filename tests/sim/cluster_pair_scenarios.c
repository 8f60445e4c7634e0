/* Runs in which a second fault meets the first one, or its repair. */
#include "../rig/wrap.h"
#include "cluster_stage.h"
#include "journal/store_space.h"
#include "store/log/log_space.h"

enum { REPAIR_MS = 60 * 1000, SMALL_DISK_BYTES = 2 << 20, LARGE_BYTES = 12 * 1024 };

/* A start finds the size of the disk, and keeps a share of that free. */
static void start_on_a_small_disk(unsigned n) {
    server_end(n, END_STOP);
    machine_enter(n);
    disk_sim_set_capacity(SMALL_DISK_BYTES);
    server_start(n);
}

static bool is_full(unsigned n) {
    return journal_health(world.servers[n].all[0]->journal) == ERR_FULL;
}

static void purge_all(unsigned via, Book *of) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PURGE.%s", of->name);
    of->purge_asked = of->last_seq + 1;
    must(client_ask(via, of, subject, ""), "a purge");
}

/* The ledger does not know these messages, so a purge must follow. */
static const Request *publish_large(Book *to) {
    static char payload[LARGE_BYTES + 1];
    char subject[16];
    (void)snprintf(subject, sizeof subject, "s%u.0", to->number);
    for (size_t i = 0; i < LARGE_BYTES; i++) /* a stream may compress them */
        payload[i] = (char)('a' + pick(26));
    return client_ask(a, to, subject, payload);
}

static void publish_bytes(Book *to, uint64_t bytes) {
    for (uint64_t sent = 0; sent < bytes; sent += LARGE_BYTES)
        (void)client_wait(publish_large(to));
}

static void fill_disk(unsigned n) {
    machine_enter(n);
    disk_sim_set_capacity(disk_sim_used());
    world_run(FAILOVER_MS);
}

/* Something else fills the disk, when the log has just begun a segment. The store counts as full
 * only when a checkpoint has failed. */
static void take_free_space(unsigned n) {
    while (!leads_catalog(a)) { /* an election would take much of so small a segment */
        (void)client_wait(client_step_down(a, NULL));
        world_run(FAILOVER_MS);
    }
    const Log *log = world.servers[n].store->log;
    for (world_run(ELECTIONS_MS); log_file_bytes(log) - log_bytes_used(log) < 7 * LARGE_BYTES;
         world_run(ELECTIONS_MS)) /* the cleaner comes to rest */
        publish(a, book, 2);
    fill_disk(n);
}

/* Nobody enlarges the disk. */
static void until_there_is_room(unsigned n) {
    watch_until_settled(REPAIR_MS);
    for (uint64_t until_ms = world.now_ms + REPAIR_MS; is_full(n); world_run(RETRY_MS))
        if (world.now_ms > until_ms)
            seed_fail("the disk of n%u stays full", n);
}

/* ---- a follower's disk is full of messages ---- */

/* The purge lies behind entries for which C has no room. */
static void full_follower_misses_a_purge(void) {
    begin(3);
    start_on_a_small_disk(c);
    publish_bytes(book, SMALL_DISK_BYTES + pick(SMALL_DISK_BYTES / 2));
    world_run(pick(SETTLE_MS));
    purge_all(a, book);
    until_there_is_room(c);
    cluster_finish();
}

/* The entries of another stream must leave C the room that a purge or a delete takes. */
static void follower_uses_the_last_room(void) {
    Book *single;
    begin(3);
    do
        single = cluster_make_book(BOOK_LOG, 1);
    while (watch_leader_of(single) != c);
    start_on_a_small_disk(c);
    watch_until_settled(SETTLE_MS);
    publish_bytes(single, SMALL_DISK_BYTES / 2);
    take_free_space(c);
    publish(a, book, 100);
    world_run(SETTLE_MS);
    if (pick(2))
        purge_all(a, single);
    else
        must(client_delete(a, single), "a delete");
    until_there_is_room(c);
    cluster_finish();
}

/* The leader has room, and needs one of the two. */
static void both_followers_are_full(void) {
    begin(3);
    take_free_space(b);
    fill_disk(c); /* its log has the same entries */
    must(client_publish(a, book), "a publish for which a follower has room");
    while (client_wait(client_publish(a, book)))
        continue;
    must(client_delete(a, book), "a delete");
    cluster_finish();
}

/* C has fallen behind, and has room for that. */
static void full_follower_is_needed_later(void) {
    begin(3);
    take_free_space(c);
    publish(a, book, 2);
    server_end(b, END_KILL);
    publish_within(a, book, ELECTIONS_MS);
    cluster_finish();
}

static const Replica *full_when_quiet;

WRAP(bool, store_space_is_full, const StoreSpace *space) {
    return __real_store_space_is_full(space) ||
           (full_when_quiet && full_when_quiet->quiescence.is_quiescent &&
            full_when_quiet->journal->store->space == space);
}

/* B is full only between two of its ticks, when it sends its last reply. */
static void follower_is_full_as_it_falls_quiet(void) {
    begin(3);
    server_end(c, END_KILL);
    world_run(SETTLE_MS);
    publish(a, book, 1);
    full_when_quiet = server_stream(b, book->name)->group.replica;
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !full_when_quiet->quiescence.is_quiescent;
         world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the follower stays awake");
    full_when_quiet = NULL;
    world_run(SETTLE_MS);
    must(client_publish(a, book), "a publish after the space is back");
    cluster_finish();
}

/* The followers lose most of their room while the group is quiescent. Then a burst that is larger
 * than their disks arrives, before either has answered. */
static void followers_get_nearly_full_while_quiescent(void) {
    begin(3);
    world_run(SETTLE_MS);
    for (unsigned i = 0; i < 2; i++) {
        machine_enter(i ? b : c);
        disk_sim_set_capacity(SMALL_DISK_BYTES);
    }
    world_run(SETTLE_MS);
    if (is_full(b) || is_full(c))
        seed_fail("a follower is full before the burst");
    for (uint64_t sent = 0; sent < SMALL_DISK_BYTES + SMALL_DISK_BYTES / 2; sent += LARGE_BYTES)
        (void)publish_large(book);
    world_run(SETTLE_MS);
    purge_all(a, book);
    until_there_is_room(b);
    until_there_is_room(c);
    cluster_finish();
}

/* ---- old stores ---- */

/* The backup is of the time before the server was removed and joined with an empty store. */
static void removed_store_comes_back(void) {
    begin(3 + pick(2));
    fault_back_up(b);
    if (pick(2))
        server_end(b, END_KILL);
    world_run(ELECTIONS_MS);
    char body[32];
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", b);
    must(client_ask(a, NULL, "$JS.API.SERVER.REMOVE", body), "a removal");
    world_run(SETTLE_MS);
    server_end(b, END_STOP);
    fault_wipe(b);
    server_start(b);
    world_run(pick(2) ? SETTLE_MS : pick(FAILOVER_MS));
    publish_within(c, book, ELECTIONS_MS);
    server_end(b, END_KILL);
    (pick(2) ? fault_restore : fault_roll_back)(b);
    server_start(b);
    publish_within(c, book, ELECTIONS_MS);
    world_run(SETTLE_MS);
    if (!server_is_removed(b))
        seed_fail("the store of a removed server takes part again");
    publish_within(b, book, ELECTIONS_MS);
    server_end(b, END_STOP);
    fault_wipe(b);
    cluster_finish();
}

/* The backup is of the time before the server lost its store and got a snapshot. */
static void replaced_store_comes_back(void) {
    begin(3);
    fault_back_up(b);
    for (unsigned i = 0; i < 2; i++) {
        server_end(b, END_KILL);
        (i == 0 ? fault_wipe : pick(2) ? fault_restore : fault_roll_back)(b);
        server_start(b);
        world_run(pick(2) ? SETTLE_MS : pick(FAILOVER_MS));
        publish_within(c, book, ELECTIONS_MS);
    }
    cluster_finish();
}

/* ---- a fault in a snapshot transfer ---- */

static bool is_receiving_snapshot(unsigned n) {
    const Stream *stream = server_stream(n, book->name);
    return stream && stream->group.snapshot_index > 1;
}

/* C was away, has lost its store, or has an old one. */
static void begin_a_snapshot(void) {
    unsigned cause = pick(3);
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    fault_back_up(c);
    server_end(c, END_KILL);
    publish(a, book, cause == 0 ? 700 : 150);
    if (cause > 0)
        (cause == 1 ? fault_wipe : fault_restore)(c);
    server_start(c);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !is_receiving_snapshot(c); world_step(1))
        if (world.now_ms > until_ms)
            break;
    world_run(pick(2) ? pick(30) : pick(300));
}

static void harm_disk(unsigned n) {
    unsigned kind = pick(6);
    seed_tell("the disk of n%u has fault %u\n", n, kind);
    machine_enter(n);
    if (kind == 0)
        world.servers[n].is_disk_stalled = true;
    else if (kind == 1)
        world.servers[n].are_jobs_stalled = true;
    else if (kind == 2)
        world.servers[n].disk_ms = 100u << pick(6);
    else if (kind == 3)
        disk_sim_fail_for(1 + pick(4), UINT32_MAX);
    else if (kind == 4)
        disk_sim_fail_reads(1, UINT64_MAX);
    else
        disk_sim_set_capacity(disk_sim_used() + 1);
}

static void disk_fails_in_a_snapshot(void) {
    begin_a_snapshot();
    unsigned hit = pick(2) ? c : a;
    harm_disk(hit);
    for (unsigned i = pick(40); i > 0; i--) {
        (void)client_publish(pick(3), book);
        world_run(pick(1500));
    }
    if (hit == c)
        publish_within(b, book, ELECTIONS_MS);
    machine_enter(hit);
    disk_sim_fail_reads(0, 0);
    if (pick(2))
        cut_all_power();
    damage_note_loss(hit);
    cluster_finish();
}

/* C misses so many bytes, and then needs a snapshot. A new replica would wait for room instead. */
static void leave_c_behind(uint64_t bytes) {
    server_end(c, END_KILL);
    publish_bytes(book, bytes);
    for (unsigned i = 0; i < JOURNAL_RETAINED_CHECKPOINTS + 2; i++) {
        publish_bytes(book, 1);
        checkpoint(a);
    }
}

/* The snapshot that C began with has messages that are purged meanwhile. */
static void purge_meets_a_snapshot_on_a_full_disk(void) {
    begin(3);
    leave_c_behind(SMALL_DISK_BYTES * 3 / 2);
    start_on_a_small_disk(c);
    world_run(SETTLE_MS);
    if (!is_full(c) || !is_receiving_snapshot(c))
        seed_fail("the snapshot fits on the disk");
    purge_all(a, book);
    until_there_is_room(c);
    cluster_finish();
}

/* C's disk is nearly full, and slower than its link. The log would write all that it was handed. */
static void snapshot_leaves_the_last_room(void) {
    enum { FREE_BYTES = SMALL_DISK_BYTES / 11 };
    begin(3);
    server_end(c, END_KILL);
    publish_bytes(book, SMALL_DISK_BYTES / 2);
    fault_wipe(c);
    start_on_a_small_disk(c);
    for (unsigned ms = 0; ms < SETTLE_MS && !server_stream(c, book->name); ms++)
        world_step(1); /* only a server with room gets the replica */
    const Log *log = world.servers[c].store->log;
    for (unsigned ms = 0; ms < SETTLE_MS && !is_receiving_snapshot(c); ms++) {
        machine_enter(c);
        disk_sim_set_capacity(disk_sim_used() + FREE_BYTES);
        world_step(1);
    }
    world.servers[c].is_disk_stalled = true;
    world_run(FAILOVER_MS);
    if (log_submitted_bytes(log) == 0 || log_room(log) < LARGE_BYTES)
        seed_fail("a fill has handed the log %" PRIu64 " bytes, and left room for %" PRIu64,
                  log_submitted_bytes(log), log_room(log));
    purge_all(a, book);
    cluster_finish();
}

/* A keeps what its snapshot has, also when that is removed. */
static void snapshot_waits_for_a_hanging_disk(void) {
    begin(3);
    server_end(c, END_KILL);
    publish_bytes(book, SMALL_DISK_BYTES / 2);
    fault_wipe(c);
    server_start(c);
    for (unsigned ms = 0; ms < SETTLE_MS && !is_receiving_snapshot(c); ms++)
        world_step(1);
    world.servers[c].is_disk_stalled = true;
    world_run(REPAIR_MS);
    if (server_stream(a, book->name)->group.replica->snapshots.senders.len)
        seed_fail("the leader keeps a snapshot for a disk that hangs");
    purge_all(a, book);
    cluster_finish();
}

/* The server, other than A, whose replica has a state; NOBODY: none has. */
static unsigned server_with_partial_replica(void) {
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = n == a ? NULL : server_stream(n, book->name);
        if (stream && stream->group.index_applied && !stream->group.snapshot_index)
            return n;
    }
    return NOBODY;
}

/* B's old log says that A is the only voter, and so needs no help. A needs B's vote. */
static void one_of_two_goes_back_to_being_a_learner(void) {
    begin(3);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    publish(a, book, 6);
    (void)client_scale(a, book, 2);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS;
         (b = server_with_partial_replica()) == NOBODY; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("no replica is filled");
    fault_isolate(b);
    checkpoint(b);
    fault_back_up(b);
    fault_heal(b);
    watch_until_settled(SETTLE_MS);
    publish(a, book, 6);
    world_run(FAILOVER_MS);
    server_end(b, END_KILL);
    world_run(ELECTIONS_MS);
    (pick(2) ? fault_restore : fault_roll_back)(b);
    server_start(b);
    cluster_finish();
}

const ClusterScenario cluster_pair_scenarios[] = {
    SCENARIO(full_follower_misses_a_purge),
    SCENARIO(follower_uses_the_last_room),
    SCENARIO(both_followers_are_full),
    SCENARIO(full_follower_is_needed_later),
    SCENARIO(follower_is_full_as_it_falls_quiet),
    SCENARIO(followers_get_nearly_full_while_quiescent),
    SCENARIO(removed_store_comes_back),
    SCENARIO(replaced_store_comes_back),
    SCENARIO(disk_fails_in_a_snapshot),
    SCENARIO(purge_meets_a_snapshot_on_a_full_disk),
    SCENARIO(snapshot_waits_for_a_hanging_disk),
    SCENARIO(snapshot_leaves_the_last_room),
    SCENARIO(one_of_two_goes_back_to_being_a_learner),
    {0},
};
