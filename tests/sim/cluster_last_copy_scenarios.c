/* Runs in which one server has the last copy of acknowledged messages. The cluster must go on from
 * that copy, or the server must archive it. */
#include "cluster_stage.h"
#include "journal/raft/witness_private.h"
#include "proto/archive.h"

/* ---- witnesses that must speak up ---- */

/* Only A and B have the last messages. B's snapshot lacks them. */
static void write_behind_c(void) {
    fault_back_up(b);
    server_end(c, END_KILL);
    publish(a, book, 6);
}

static void must_notice_loss(void) {
    const JournalGroup *catalog = catalog_group(world.servers[b].all[0]->jetstream->catalog);
    for (uint64_t until_ms = world.now_ms + ELECTIONS_MS; !journal_is_damaged(catalog);
         world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("n%u does not notice that it was rolled back", b);
}

static void witness_crashes_before_its_file_is_written(void) {
    begin(3);
    world.servers[a].are_jobs_stalled = true;
    write_behind_c();
    server_end(a, END_POWER_CUT);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(a);
    server_start(b);
    must_notice_loss();
    cluster_finish();
}

/* Returns a stream whose only replica is on B. */
static Book *begin_with_a_single_on_b(void) {
    Book *single;
    begin(3);
    do
        single = cluster_make_book(BOOK_LOG, 1);
    while (watch_leader_of(single) != b);
    watch_until_settled(SETTLE_MS);
    return single;
}

static void store_outgrows_its_loss_and_restarts(void) {
    Book *single = begin_with_a_single_on_b();
    write_behind_c();
    world_run(FAILOVER_MS);
    server_end(a, END_STOP);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
    world_run(ELECTIONS_MS);
    publish(b, single, 40);
    restart(b, (ServerEnd)pick(3));
    server_start(a);
    must_notice_loss();
    cluster_finish();
}

/* The snapshot shows a run that has heard no peer, and has not voted either. Peers that were warned
 * would give up each replica that needs a snapshot. */
static void snapshot_from_a_start_warns_nobody(void) {
    begin(3);
    world_run(FAILOVER_MS);
    restart(b, END_STOP);
    fault_back_up(b);
    watch_until_settled(SETTLE_MS);
    publish(b, book, 6);
    world_run(FAILOVER_MS);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
    must_notice_loss();
    watch_until_settled(SETTLE_MS);
    if (witness_blind_voters(world.servers[a].store->witness))
        seed_fail("n%u is warned, though n%u has not voted without it", a, b);
    cluster_finish();
}

/* B learns of its loss from C before it could go on without A. It writes, and restarts, but never
 * votes. A warning would make A give up its intact replica as soon as that needs a snapshot. */
static void damaged_store_restarts_without_a_vote(void) {
    Book *single = begin_with_a_single_on_b();
    world_run(FAILOVER_MS);
    fault_back_up(b);
    publish(a, book, 6);
    world_run(FAILOVER_MS);
    server_end(a, END_STOP);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
    must_notice_loss();
    world_run(ELECTIONS_MS);
    grow_damaged_log(b, single, 3);
    restart(b, END_STOP);
    world_run(FAILOVER_MS);
    server_start(a);
    watch_until_settled(SETTLE_MS);
    const uint64_t replica = journal_replica(&server_stream(a, book->name)->group);
    server_end(a, END_STOP);
    fault_back_up(a);
    fault_restore(a);
    server_start(a);
    watch_until_settled(SETTLE_MS);
    if (journal_replica(&server_stream(a, book->name)->group) != replica)
        seed_fail("n%u has given up its replica", a);
    cluster_finish();
}

static bool is_waiting(unsigned n) {
    return witness_is_waiting(world.servers[n].store->witness);
}

static Book *single_on_b; /* a group of one, which elects and writes without the others */

/* B is rolled back and starts without A, which alone knows that. */
static void begin_blind_run(void) {
    single_on_b = begin_with_a_single_on_b();
    for (unsigned replicas = 2; replicas > 0; replicas--) {
        must(client_scale(b, single_on_b, replicas), "a scaling");
        watch_until_settled(SETTLE_MS);
    }
    world_run(FAILOVER_MS);
    write_behind_c();
    world_run(FAILOVER_MS);
    server_end(a, END_STOP);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
}

/* C stays down meanwhile, so that nobody goes on without the messages. */
static void must_warn_a_after_a_restart(void) {
    restart(b, END_POWER_CUT);
    server_start(a);
    world_run(ELECTIONS_MS);
    if (!witness_blind_voters(world.servers[a].store->witness))
        seed_fail("n%u is not warned", a);
}

static void blind_voter_restarts(void) {
    begin_blind_run();
    world.servers[b].are_jobs_stalled = true;
    world_run(SETTLE_MS);
    if (!is_waiting(b))
        seed_fail("n%u votes before it has saved whom it has missed", b);
    world.servers[b].are_jobs_stalled = false;
    while (is_waiting(b))
        world_step(1);
    must_warn_a_after_a_restart();
}

/* Its file does not say whom it has missed, but its log has grown. */
static void blind_voter_is_upgraded(void) {
    begin_blind_run();
    world_run(ELECTIONS_MS);
    publish(b, single_on_b, 1);
    world.reads_older_witness = true;
    must_warn_a_after_a_restart();
}

/* The log takes what the file cannot, with the vote of a stream that has only this replica. */
static void blind_voter_cannot_write_its_file(void) {
    begin_blind_run();
    machine_enter(b);
    disk_sim_freeze("WITNESS");
    world_run(ELECTIONS_MS);
    publish_within(b, single_on_b, SETTLE_MS);
    server_end(b, END_POWER_CUT);
    machine_enter(b);
    disk_sim_freeze(NULL);
    must_warn_a_after_a_restart();
}

/* A server without a replica warns C, which then needs a snapshot. */
static void warning_spares_the_streams_of_other_servers(void) {
    unsigned outsider = 0;

    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(4);
    while (server_stream(outsider, book->name))
        outsider++;
    const uint64_t replica = journal_replica(&server_stream(c, book->name)->group);
    server_end(c, END_STOP);
    world_run(ELECTIONS_MS);
    publish(a, book, 200);
    restart(a, END_STOP);
    restart(b, END_STOP);
    world_run(ELECTIONS_MS);
    machine_enter(outsider);
    witness_give_up_block(witness_catalog(world.servers[outsider].store->witness));
    server_start(c);
    watch_until_settled(SETTLE_MS);
    if (!witness_blind_voters(world.servers[c].store->witness))
        seed_fail("n%u is not warned", c);
    const Stream *stream = server_stream(c, book->name);
    if (!stream || journal_replica(&stream->group) != replica)
        seed_fail("n%u has given up its replica", c);
    cluster_finish();
}

/* C cannot tell B of its loss, as it has restarted. */
static void unsynced_server_loses_power_beside_a_late_one(void) {
    world.sync_interval_ns = (uint64_t)3600 * NS_PER_S;
    begin(3);
    server_end(c, END_STOP);
    publish(a, book, 6);
    server_end(a, END_STOP);
    damage_note_loss(b);
    restart(b, END_POWER_CUT);
    world_run(pick(FAILOVER_MS));
    restart(b, (ServerEnd)pick(3));
    server_start(c);
    world_run(SETTLE_MS);
    if (client_wait(client_publish(c, book)))
        seed_fail("the stream goes on without the only whole replica");
    cluster_finish();
}

/* A kill loses no write, and neither does a boot after a clean stop. */
static void unsynced_server_restarts_without_loss(void) {
    world.sync_interval_ns = (uint64_t)3600 * NS_PER_S;
    begin(3);
    server_end(a, END_STOP);
    restart(b, END_KILL);
    server_end(c, END_STOP);
    machine_enter(c);
    disk_sim_power_cut();
    server_start(c);
    publish_within(c, book, SETTLE_MS);
    cluster_finish();
}

/* ---- rescues ---- */

/* The term is that of its last entry. */
static uint64_t meta_term(unsigned n) {
    const Replica *meta_replica =
        catalog_group(world.servers[n].all[0]->jetstream->catalog)->replica;
    return replica_tail_term(&meta_replica->tail, replica_tail_last(&meta_replica->tail));
}

/* Returns the server, 0 or 1, as soon as it has written a rescue. */
static unsigned await_rescuer(unsigned via, const char *request) {
    const uint64_t term = meta_term(via), until_ms = world.now_ms + SETTLE_MS;
    (void)client_ask(via, NULL, "$JS.API.META.RESCUE", request);
    for (; world.now_ms < until_ms; world_step(1))
        for (unsigned n = 0; n < 2; n++)
            if (world.servers[n].is_up && meta_term(n) > term)
                return n;
    seed_fail("the meta group is not rescued");
}

static void rescuer_dies_before_anybody_hears_of_it(void) {
    begin(5);
    for (unsigned n = 2; n < world.count; n++)
        server_end(n, END_KILL);
    world_run(ELECTIONS_MS);
    const unsigned first = await_rescuer(0, "{\"quorum_needed\":2}");
    const uint64_t first_term = meta_term(first);
    fault_isolate(first);
    world_run(RETRY_MS);
    server_end(first, END_KILL);
    world_run(ELECTIONS_MS);
    if (meta_term(await_rescuer(1 - first, "{\"quorum_needed\":1}")) <= first_term)
        seed_fail("two rescues have written entries of one term");
}

/* ---- archives. The ledger does not know the stream T, whose sequences are given twice ---- */

static Book *blank; /* stands for T in the ledger, and stays empty */
static unsigned stored;

static void ask(unsigned via, const char *subject, const char *body) {
    for (unsigned tries = 0; !client_wait(client_ask(via, blank, subject, body)); world_run(500))
        if (++tries == 20)
            seed_fail("%s fails", subject);
}

static void configure_t(unsigned via, const char *subject, unsigned replicas) {
    char config[128];
    (void)snprintf(
        config, sizeof config,
        "{\"name\":\"T\",\"subjects\":[\"t\"],\"num_replicas\":%u,\"description\":\"%u\"}",
        replicas, blank->number);
    ask(via, subject, config);
    world_run(SETTLE_MS);
}

static void store(unsigned via, unsigned count, const char *payload) {
    while (count--)
        ask(via, "t", payload);
}

/* A witness logs the block of one write with the next one. */
static void store_precious(unsigned via) {
    stored = 3 + pick(10);
    store(via, stored, "precious");
}

static void find_t(void) {
    for (a = 0; !server_stream(a, "T") || !server_stream(a, "T")->is_started;)
        a++;
    b = (a + 1) % world.count;
    c = (a + 2) % world.count;
}

/* A leads it. */
static void begin_with_t(unsigned replicas) {
    world.is_never_encrypted = true;
    begin(3);
    blank = client_new_book(BOOK_LOG, replicas);
    configure_t(a, "$JS.API.STREAM.CREATE.T", replicas);
    find_t();
    store(a, 3, "common");
    world_run(FAILOVER_MS);
}

static bool is_in_archive(const char *path, const char *name) {
    return strstr(path, "/bad/stream-_G-T-") &&
           slice_ends_with(slice_of_text(path), slice_of_text(name));
}

/* NULL: there is none. */
static const char *find_file(unsigned n, const char *name) {
    const char *path;
    machine_enter(n);
    for (size_t i = 0; (path = disk_sim_name(i)) != NULL; i++)
        if (is_in_archive(path, name))
            break;
    return path;
}

static unsigned count_archived(const char *path) {
    ArchiveReader *reader = archive_reader_new(LIT("T"));
    ArchiveItem item;
    unsigned count = 0;
    uint64_t len;
    const char *bytes = disk_sim_bytes(path, &len);

    archive_reader_feed(reader, slice_from(bytes, len));
    do {
        if (archive_reader_next(reader, &item) != OK)
            seed_fail("the archive is not whole");
        count += item.kind == ARCHIVE_MESSAGE && slice_equal(item.payload, LIT("precious"));
    } while (item.kind != ARCHIVE_END);
    archive_reader_free(reader);
    return count;
}

static void finish_with_t(void) {
    (void)client_wait(client_ask(b, blank, "$JS.API.STREAM.DELETE.T", ""));
    cluster_finish();
}

static bool is_archiving(unsigned n) {
    return atomic_count_get(&world.servers[n].store->retired_groups) > 0;
}

static void meet_the_others(void) {
    damage_note_loss(a); /* it differs from the others now */
    watch_forget();
    fault_heal_all();
}

static void must_have_archive(void) {
    if (!find_file(a, "backup.json") || is_archiving(a))
        seed_fail("n%u has no archive", a);
    const char *path;
    unsigned count = 0;
    /* After a crash A may archive the next replica too, which has none of those messages. */
    for (size_t i = 0; count == 0 && (path = disk_sim_name(i)) != NULL; i++)
        if (is_in_archive(path, "stream.arc.s2"))
            count = count_archived(path);
    if (count != stored)
        seed_fail("the archive has %u of %u messages", count, stored);
}

/* A may crash while it archives, or fail to write for a while. */
static void must_archive(void) {
    meet_the_others();
    for (uint64_t until_ms = world.now_ms + 3 * SETTLE_MS; !is_archiving(a); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("n%u does not archive its replica", a);
    if (pick(2)) {
        machine_enter(a);
        disk_sim_freeze("stream.arc");
        world_run(ELECTIONS_MS);
        checkpoint(a);
        checkpoint(a);
    }
    const unsigned crashes = pick(3);
    for (unsigned i = 0; i < crashes; i++) {
        world_run(pick(20));
        restart(a, (ServerEnd)pick(3));
    }
    machine_enter(a);
    disk_sim_freeze(NULL);
    world_run(2 * SETTLE_MS);
    must_have_archive();
    if (!world.has_reported_archive && !crashes)
        seed_fail("n%u does not report its archive", a);
    finish_with_t();
}

/* B loses writes that only A has too, and A is away for longer than B waits. After a restart A does
 * not know that its last entries were committed. */
static void lose_writes_behind_a(bool is_rollback) {
    world.checkpoint_bytes = is_rollback && pick(2)
                                 ? CHECKPOINT_BYTES_MIN /* A may need a snapshot */
                                 : UINT64_C(1) << 30;
    world.is_never_cleaned = !is_rollback;
    begin_with_t(3);
    server_end(c, END_KILL);
    world_run(ELECTIONS_MS);
    fault_back_up(b);
    store_precious(a);
    const JournalGroup *group = &server_stream(a, "T")->group;
    watch_outvote(group->id, journal_replica(group));
    if (is_rollback)
        world_run(RETRY_MS);
    fault_isolate(a);
    if (pick(2))
        server_end(a, (ServerEnd)pick(3));
    server_end(b, END_KILL);
    (is_rollback ? fault_roll_back : damage_last_block)(b);
    watch_forget();
    server_start(b);
    server_start(c);
    world_run(SETTLE_MS + (is_rollback ? 0 : DROPPED_BLOCK_WAIT_MS));
    store(b, pick(pick(2) ? 10 : 200), "other");
    if (pick(2)) {
        restart(b, (ServerEnd)pick(3));
        world_run(SETTLE_MS);
    }
}

void cluster_run_majority_failure(void) {
    lose_writes_behind_a(pick(2));
    must_archive();
}

/* B repairs its catalog before T has a leader again. From then on its log looks whole to A. */
static void last_copy_restarts_before_it_meets_a_leader(void) {
    lose_writes_behind_a(true);
    meet_the_others();
    for (unsigned restarts = 1 + pick(2); restarts > 0; restarts--) {
        world_run(pick(2 * FAILOVER_MS));
        restart(a, (ServerEnd)pick(3));
    }
    world_run(3 * SETTLE_MS);
    must_have_archive();
    finish_with_t();
}

static void given_up_store_returns(void) {
    char body[32];
    begin_with_t(1);
    store_precious(a);
    server_end(a, (ServerEnd)pick(3));
    fault_back_up(a);
    fault_wipe(a);
    server_start(a);
    world_run(SETTLE_MS);
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", a);
    ask(b, "$JS.API.STREAM.PEER.REMOVE.T", body);
    store(b, 1, "other");
    server_end(a, END_STOP);
    fault_roll_back(a);
    must_archive();
}

static void deleted_stream_takes_writes(void) {
    begin_with_t(1);
    fault_isolate(a);
    world_run(SETTLE_MS);
    ask(b, "$JS.API.STREAM.DELETE.T", "");
    world_run(ELECTIONS_MS);
    store_precious(a);
    must_archive();
}

/* A's disk goes back to the time when it had the only replica. */
static void stale_copy_takes_writes(void) {
    begin_with_t(1);
    fault_back_up(a);
    configure_t(a, "$JS.API.STREAM.UPDATE.T", 3);
    store(a, pick(20), "other");
    if (pick(2))
        ask(a, "$JS.API.STREAM.PURGE.T", "");
    server_end(a, END_KILL);
    fault_roll_back(a);
    fault_isolate(a);
    server_start(a);
    world_run(SETTLE_MS);
    store_precious(a);
    must_archive();
}

static void ordinary_changes_leave_no_archive(void) {
    begin_with_t(1);
    configure_t(a, "$JS.API.STREAM.UPDATE.T", 3);
    restart(b, END_KILL);
    configure_t(a, "$JS.API.STREAM.UPDATE.T", 1);
    (void)client_ask(a, blank, "$JS.API.STREAM.DELETE.T", "");
    for (unsigned i = 0; i < 20; i++, world_step(1))
        (void)client_ask(a, blank, "t", "late");
    world_run(FAILOVER_MS);
    cut_all_power();
    cluster_finish();
    for (unsigned n = 0; n < world.count; n++)
        if (find_file(n, "stream.arc.s2"))
            seed_fail("n%u has an archive", n);
}

/* ---- damage in the log of an only replica ---- */

static void must_have_all_but(uint64_t lost, uint64_t last) {
    Stream *stream = server_stream(a, "T");
    StoredMsg msg;
    if (stream->state.last_seq != last)
        seed_fail("the stream ends at %" PRIu64 ", not at %" PRIu64, stream->state.last_seq, last);
    for (uint64_t seq = 1; seq <= last; seq++) {
        if (stream_read_now(stream, seq, &msg) == OK)
            stored_msg_done(&msg);
        else if (seq != lost)
            seed_fail("message %" PRIu64 " is lost", seq);
    }
}

static void once_scaled_stream_goes_on_behind_damage(void) {
    char path[64];
    world.checkpoint_bytes = UINT64_C(1) << 30;
    world.is_never_cleaned = true;
    begin_with_t(3);
    configure_t(a, "$JS.API.STREAM.UPDATE.T", 1);
    find_t();
    store(a, 7, "a message");
    LogPosition place = msg_index_get(server_stream(a, "T")->index, 6)->place;
    server_end(a, END_KILL);
    (void)snprintf(path, sizeof path, "/sim/log/%" PRIu64 ".log", log_position_segment(place));
    damage_note_corruption(a);
    if (pick(2))
        fault_rot_at(a, place);
    else
        (void)disk_sim_flip(path, log_position_offset(place) + RECORD_HEADER_BYTES + 2, 1);
    watch_forget();
    server_start(a);
    world_run(pick(ELECTIONS_MS));
    restart(a, (ServerEnd)pick(3));
    world_run(SETTLE_MS);
    store(a, 1, "a message");
    must_have_all_but(6, 11);
    configure_t(a, "$JS.API.STREAM.UPDATE.T", 3);
    a = b;
    must_have_all_but(6, 11);
    finish_with_t();
}

const ClusterScenario cluster_last_copy_scenarios[] = {
    SCENARIO(witness_crashes_before_its_file_is_written),
    SCENARIO(store_outgrows_its_loss_and_restarts),
    SCENARIO(snapshot_from_a_start_warns_nobody),
    SCENARIO(damaged_store_restarts_without_a_vote),
    SCENARIO(blind_voter_restarts),
    SCENARIO(blind_voter_is_upgraded),
    SCENARIO(blind_voter_cannot_write_its_file),
    SCENARIO(warning_spares_the_streams_of_other_servers),
    SCENARIO(unsynced_server_loses_power_beside_a_late_one),
    SCENARIO(unsynced_server_restarts_without_loss),
    SCENARIO(rescuer_dies_before_anybody_hears_of_it),
    {"majority_fails", cluster_run_majority_failure},
    SCENARIO(last_copy_restarts_before_it_meets_a_leader),
    SCENARIO(given_up_store_returns),
    SCENARIO(deleted_stream_takes_writes),
    SCENARIO(stale_copy_takes_writes),
    SCENARIO(ordinary_changes_leave_no_archive),
    SCENARIO(once_scaled_stream_goes_on_behind_damage),
    {0},
};
