/* Runs in which a careless cluster loses data or stands still. The seed still decides the order of
 * turns, and all invariants are watched. */
#include "cluster_stage.h"
#include "stream/consumer/consumer.h"

/* ---- quiescent groups ---- */

/* A quiescent group sends no heartbeats, and must still notice that it needs an election. */
static void quiet_leader_restarts(void) {
    begin(3);
    restart(a, END_KILL);
    publish_within(b, book, FAILOVER_MS);
    cluster_finish();
}

static void quiet_leader_dies(void) {
    begin(3);
    server_end(a, END_KILL);
    publish_within(b, book, FAILOVER_MS / 2);
    world_run(FAILOVER_MS);
    if (!watch_is_quiet(b, book) || !watch_is_quiet(c, book))
        seed_fail("a server that is away keeps the group awake");
    cluster_finish();
}

static void quiet_leader_is_cut_off(void) {
    begin(3);
    fault_isolate(a);
    publish_within(b, book, FAILOVER_MS);
    for (unsigned i = 0; i < 2 * KEYS; i++)
        (void)client_read(a, book);
    cluster_finish();
}

static void quiet_leader_loses_its_disk(void) {
    begin(3);
    machine_enter(a);
    disk_sim_fail_for(1, UINT32_MAX);
    publish_within(b, book, ELECTIONS_MS);
    cluster_finish();
}

static void minority_answers_gets(void) {
    begin(3);
    publish(a, book, 30);
    world_run(FAILOVER_MS);
    unsigned alone = pick(3);
    fault_isolate(alone);
    world_run(ELECTIONS_MS);
    must(client_get(alone, book, book->at[1]->key), "a get in a minority");
    cluster_finish();
}

/* ---- leaders ---- */

/* An append that was answered before its sync would be lost here. */
static void power_cut_and_pause(void) {
    begin(3);
    fault_isolate(c);
    world.servers[b].is_disk_stalled = true;
    (void)client_publish(a, book);
    world_run(100);
    world.servers[a].is_paused = true;
    link_sim_break(a, c);
    restart(b, END_POWER_CUT);
    fault_heal(c);
    publish_within(c, book, PEER_WAIT_MS + ELECTIONS_MS); /* B waits for A first */
    cluster_finish();
}

static void publish_during_step_down(void) {
    begin(3);
    for (unsigned i = 0; i < 30; i++) {
        (void)client_publish(pick(3), book);
        if (i == 10)
            (void)client_step_down(a, book);
        world_run(1);
    }
    world_run(FAILOVER_MS);
    publish(a, book, 1);
    cut_all_power();
    cluster_finish();
}

/* Cuts A off. Then B leads, and C still has the subscriptions of both. */
static void depose_unnoticed(void) {
    fault_isolate(a);
    publish_within(b, book, FAILOVER_MS);
    b = watch_leader_of(book);
    c = 3 - a - b;
}

static void rejoin(unsigned one, unsigned other) {
    link_sim_cut(one, other, false);
    link_sim_cut(other, one, false);
}

/* B stores what C sends to both. A gets it when it leads again. */
static void publish_outlasts_two_leaders(void) {
    begin(3);
    depose_unnoticed();
    publish(c, book, 3);
    rejoin(a, b);
    for (unsigned i = 0; i < 50 && watch_leader_of(book) != a; i++) {
        world_run(FAILOVER_MS);
        (void)client_step_down(b, book);
        world_run(FAILOVER_MS);
    }
    rejoin(a, c);
    cluster_finish();
}

/* Its first replica stands for election as soon as the others exist, and waits for no tick. */
static void new_stream_is_led_at_once(void) {
    enum { STREAMS = 5 };
    begin(3);
    uint64_t before_ms = world.now_ms;
    for (unsigned i = 0; i < STREAMS; i++)
        (void)cluster_make_book(BOOK_LOG, 3);
    if (world.now_ms - before_ms >= STREAMS * REPLICA_TICK_MS)
        seed_fail("%u streams take %" PRIu64 " ms", STREAMS, world.now_ms - before_ms);
    cluster_finish();
}

/* C sends to both while A tries to hand over a lead that it has lost. */
static void deposed_leader_steps_down(void) {
    begin(3);
    fault_isolate(a);
    (void)client_step_down(a, book);
    world_run(RETRY_MS);
    world.servers[a].is_paused = true; /* else it would notice that it is alone */
    while (watch_leader_of(book) == a)
        world_step(RETRY_MS);
    world_run(RETRY_MS);
    c = 3 - a - watch_leader_of(book);
    (void)client_publish(c, book);
    fault_heal(a);
    cluster_finish();
}

/* A pause, as of a step-down, holds back what A has delivered. A loses the lead, and is elected
 * again. */
static void pause_outlasts_the_term(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 2));
    b = next_replica(a);
    publish(a, book, 6);
    must(client_add_consumer(a, book), "a consumer");
    fault_isolate(b);
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    Stream *stream = server_stream(a, book->name);
    journal_pause(stream->js->journal, &stream->group, NULL, NULL);
    (void)client_wait(client_pull(a, book, 3));
    world_run(ELECTIONS_MS);
    fault_heal_all();
    world_run(ELECTIONS_MS);
    machine_enter(a);
    journal_resume(stream->js->journal, &stream->group);
    cluster_finish();
}

static const Replica *replica_on(unsigned n) {
    return server_stream(n, book->name)->group.replica;
}

/* Cuts it off, and loses what is under way. */
static void unplug(unsigned n) {
    fault_isolate(n);
    for (unsigned other = 0; other < world.count; other++)
        link_sim_break(n, other);
}

/* B's disk never gets its vote for C. Afterwards A and B elect in the same term. */
static void voter_loses_power(void) {
    begin(3);
    unplug(a);
    world.servers[b].is_disk_stalled = true;
    world_run(FAILOVER_MS);
    unplug(c);
    restart(b, END_POWER_CUT);
    rejoin(a, b);
    restart(a, END_KILL);
    publish_within(b, book, SETTLE_MS);
    cluster_finish();
}

/* Figure 8 of the Raft paper: A's entry reaches C two terms later, and B still overwrites it. */
static void old_entry_reaches_a_majority(void) {
    begin(3);
    world.sends_entries_singly = true;
    unplug(a);
    (void)client_publish(a, book);
    for (unsigned ms = 0;
         ms < SETTLE_MS && !replica_on(b)->is_leading && !replica_on(c)->is_leading; ms++)
        world_step(1);
    b = replica_on(b)->is_leading ? b : c;
    c = 3 - a - b;
    unplug(b);
    rejoin(a, c);
    uint64_t index = replica_tail_last(&replica_on(a)->tail);
    for (unsigned ms = 0; ms < SETTLE_MS && replica_tail_last(&replica_on(c)->tail) < index; ms++)
        world_step(1);
    link_sim_cut(a, c, true);
    world_run(RETRY_MS);
    unplug(a);
    rejoin(b, c);
    publish_within(b, book, SETTLE_MS);
    cluster_finish();
}

static void deposed_meta_leader_misses_a_stream(void) {
    begin(5);
    unsigned old = 0;
    while (!leads_catalog(old))
        old++;
    unplug(old);
    world.servers[old].is_paused = true;
    world_run(ELECTIONS_MS);
    book = client_new_book(BOOK_LOG, 3);
    must(client_create((old + 1) % 5, book), "a create");
    world.servers[old].is_paused = false;
    (void)client_info(old, book);
    (void)client_scale(old, book, 3);
    cluster_finish();
}

/* C still has the old stream of that name. */
static void read_waits_on_a_deleted_stream(void) {
    begin(3);
    c = leads_catalog(c) ? b : c;
    world.servers[c].is_disk_stalled = true;
    must(client_delete(a, book), "a delete");
    book = client_new_book(BOOK_LOG, 3);
    must(client_create(a, book), "a create");
    publish(a, book, 12);
    (void)client_read(c, book);
    world_run(RETRY_MS);
    cluster_finish();
}

static void memory_stream_waits_for_its_commit(void) {
    begin(3);
    book = client_new_book(BOOK_LOG, 3);
    book->storage = "\"storage\":\"memory\"";
    must(client_create(a, book), "a create");
    a = watch_leader_of(book);
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].is_disk_stalled = n != a;
    const Request *waiting = client_publish(a, book);
    world_run(3 * REPLICA_KEEP_TICKS * REPLICA_TICK_MS);
    fault_heal_all();
    must(waiting, "a publish that has waited");
    cluster_finish();
}

static void overwritten_tail_is_read_again(void) {
    begin(3);
    fault_isolate(a);
    (void)client_publish(a, book);
    publish_within(b, book, FAILOVER_MS);
    link_sim_break(a, b);
    link_sim_break(a, c);
    fault_heal(a);
    for (unsigned i = 0; i < 1000 && server_stream(a, book->name)->state.last_seq < book->last_seq;
         i++)
        world_step(RETRY_MS);
    restart(a, END_KILL);
    cluster_finish();
}

static void put_then_get(void) {
    begin(3);
    for (unsigned i = 0; i < 20; i++) {
        world.servers[c].is_disk_stalled = pick(3) == 0;
        publish(c, book, 1);
        must(client_get(c, book, book->at[book->last_seq]->key), "a get");
    }
    cluster_finish();
}

static void old_replica_looks_new(void) {
    begin(3);
    fault_isolate(c);
    publish(a, book, 3);
    server_end(a, END_KILL);
    fault_heal(c);
    while (journal_term(&server_stream(c, book->name)->group) == CONSENSUS_BOOTSTRAP_TERM + 1)
        world_step(RETRY_MS);
    server_end(b, END_KILL);
    checkpoint(c);
    restart(c, END_STOP);
    server_start(a);
    publish_within(c, book, ELECTIONS_MS);
    cluster_finish();
}

/* ---- checkpoints and snapshots ---- */

/* The late server gets the catalog as a snapshot, and so makes the stream with its last config. */
static void late_replica_is_born_after_an_update(void) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    server_end(2, END_KILL);
    world_run(ELECTIONS_MS);
    must(client_create(0, book = client_new_book(BOOK_AGING, 2)), "a create");
    publish(0, book, 300); /* the log of the catalog is let go */
    must(client_create(0, book = client_new_book(BOOK_MIXED, 3)), "a create");
    for (unsigned round = 0; round < 40; round++) {
        (void)client_wait(client_publish(0, book));
        client_do_anything(0, book);
        world_run(RETRY_MS * pick(20));
    }
    cluster_finish();
}

static void late_replica_is_born_after_another_first_seq(void) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    server_end(2, END_KILL);
    world_run(ELECTIONS_MS);
    must(client_create(0, book = client_new_book(BOOK_AGING, 2)), "a create");
    publish(0, book, 300); /* the log of the catalog is let go */
    book = client_new_book(BOOK_LOG, 3);
    book->storage = "\"first_seq\":100";
    must(client_create(0, book), "a create");
    publish(0, book, 3);
    book->storage = pick(2) ? "\"first_seq\":200" : "\"storage\":\"file\"";
    must(client_scale(0, book, 3), "an update");
    cluster_finish();
}

/* Both servers of a new stream get the catalog as a snapshot, in which its replicas have changed.
 */
static void no_replica_is_born_before_a_change(void) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(5);
    while (!leads_catalog(a)) {
        (void)client_wait(client_step_down(a, NULL));
        watch_until_settled(SETTLE_MS);
    }
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].is_paused = n != a && n != b && n != c;
    Book *unborn = client_new_book(BOOK_LOG, 2);
    (void)client_create(a, unborn);
    world_run(4 * RETRY_MS);
    (void)client_ask(a, unborn, "$JS.API.ACCOUNT.STREAM.MOVE.$G.S1", "");
    world_run(ELECTIONS_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (world.servers[n].is_paused)
            server_end(n, END_KILL);
    publish(a, book, 300); /* the log of the catalog is let go */
    fault_heal_all();
    publish_within(a, unborn, SETTLE_MS);
    cluster_finish();
}

/* B has the stream's new config from its log, and an old one with lower limits in its catalog. */
static void new_leader_has_an_old_catalog(void) {
    world_begin(5);
    watch_until_settled(SETTLE_MS);
    make_book(BOOK_BUCKET);
    unsigned meta = 0;
    while (server_stream(meta, book->name) || !leads_catalog(meta)) {
        meta = pick(world.count);
        if (leads_catalog(meta) && server_stream(meta, book->name))
            (void)client_wait(client_step_down(meta, NULL));
        world_run(RETRY_MS);
    }
    for (unsigned i = 0; i < 2; i++) {
        link_sim_cut(meta, i ? b : c, true);
        link_sim_cut(i ? b : c, meta, true);
    }
    book->purge_asked = book->last_seq + 1; /* the old limit has removed some */
    book->kind = BOOK_LOG;
    must(client_scale(a, book, 3), "an update");
    publish(a, book, 12);
    must(client_step_down(a, book), "a step-down");
    world_run(FAILOVER_MS);
    cluster_finish();
}

static void checkpoint_during_create(void) {
    begin(3);
    Book *second = client_new_book(BOOK_LOG, 3);
    const Request *create = client_create(a, second);
    for (unsigned n = 0; n < world.count; n++) {
        world_run(pick(5));
        server_checkpoint(n);
    }
    must(create, "a create");
    publish(a, second, 3);
    cut_all_power();
    cluster_finish();
}

/* It must not keep the log of the other groups from being freed. */
static void one_group_without_quorum(void) {
    enum { LOG_BYTES_MAX = 2 * 1024 * 1024 }; /* half of what is written */
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    Book *single = cluster_make_book(BOOK_BUCKET, 1);
    unsigned home = watch_leader_of(single);
    while (watch_leader_of(book) != home) {
        restart(watch_leader_of(book), END_STOP);
        watch_until_settled(SETTLE_MS);
    }
    fault_isolate(home);
    (void)client_publish(home, book);
    for (unsigned i = 0; i < 500; i++) {
        publish(home, single, 1);
        world_run(RETRY_MS);
    }
    machine_enter(home);
    if (disk_sim_used() > LOG_BYTES_MAX)
        seed_fail("one entry holds %" PRIu64 " bytes of log", disk_sim_used());
    restart(home, END_POWER_CUT);
    cluster_finish();
}

/* C comes back when the logs of the others begin after what it has. */
static void leave_behind(void) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    must(client_add_consumer(a, book), "a new consumer");
    server_end(c, END_KILL);
    must(client_purge(a, book), "a purge");
    must(client_remove_message(a, book->at[5]), "a delete");
    (void)client_pull(a, book, 5);
    publish(a, book, 200);
    world_run(FAILOVER_MS);
    server_start(c);
}

static void snapshot_meets_entries(void) {
    leave_behind();
    publish(a, book, 60);
    cluster_finish();
}

static void snapshot_is_interrupted(void) {
    leave_behind();
    for (unsigned i = 0; i < 6; i++) {
        world_run(pick(250));
        client_do_anything(b, book);
        server_checkpoint(c);
        world_run(pick(20));
        restart(pick(4) ? c : a, END_POWER_CUT);
    }
    cluster_finish();
}

/* No checkpoint of C knows of the snapshot transfer, while the leader still waits for C to go on
 * with it. */
static void snapshot_is_forgotten(void) {
    leave_behind();
    for (unsigned ms = 0; ms < SETTLE_MS && !server_stream(c, book->name)->group.snapshot_index;
         ms++)
        world_step(1);
    restart(c, END_POWER_CUT);
    cluster_finish();
}

/* After its restart A does not know that the snapshot's entries are committed, and needs C. */
static void snapshot_outlives_its_commit(void) {
    leave_behind();
    server_end(c, END_KILL);
    publish(a, book, 1);
    server_start(c);
    for (unsigned ms = 0; ms < SETTLE_MS && !server_stream(c, book->name)->group.snapshot_index;
         ms++)
        world_step(1);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    server_start(a);
    publish_within(a, book, SETTLE_MS);
    cluster_finish();
}

static void on_paused(JournalGroup *group, void *cookie) {
}

/* The group is paused as during a step-down, which can outlast the lead. */
static void snapshot_meets_a_pause(void) {
    leave_behind();
    Stream *stream = server_stream(c, book->name);
    journal_pause(stream->js->journal, &stream->group, on_paused, NULL);
    world_run(FAILOVER_MS);
    stream = server_stream(c, book->name);
    journal_resume(stream->js->journal, &stream->group);
    cluster_finish();
}

static void replica_diverges(void) {
    begin(3);
    unsigned odd = pick(3);
    damage_note_loss(odd);
    stream_drop(server_stream(odd, book->name), 3, false);
    server_stream(odd, book->name)->group.replica->snapshots.digest.index =
        0; /* as after an entry */
    replica_wake(server_stream(odd, book->name)->group.replica);
    world_run(SETTLE_MS);
    if (!msg_index_get(server_stream(odd, book->name)->index, 3))
        seed_fail("a replica that lacks a message is not filled");
    cluster_finish();
}

/* Earlier releases could save a new assignment together with the replica that it replaces. B
 * starts from such a checkpoint. Returns the replica that it should have. */
static uint64_t start_with_a_replaced_replica(unsigned replicas) {
    begin(3);
    const uint64_t replaced = replica_on(b)->id;
    damage_note_loss(b);
    machine_enter(b);
    replica_diverged(server_stream(b, book->name)->group.replica, "the test says so");
    world_run(SETTLE_MS);
    publish(a, book, 3);
    watch_until_settled(SETTLE_MS);
    if (replicas < 3) {
        give_lead_to(b);
        must(client_scale(b, book, replicas), "a scaling");
        world_run(SETTLE_MS);
    }
    const uint64_t assigned = replica_on(b)->id;
    if (assigned == replaced)
        seed_fail("a diverged replica is not replaced");
    server_stream(b, book->name)->group.replica->id = replaced;
    /* No checkpoint is made of a log that has not grown since the last one. */
    must(client_create(b, client_new_book(BOOK_LOG, 3)), "a create");
    checkpoint(b);
    restart(b, END_KILL);
    if (replica_on(b)->id != replaced)
        seed_fail("the checkpoint does not have the replaced replica");
    return assigned;
}

static void only_replica_is_a_replaced_one(void) {
    (void)start_with_a_replaced_replica(1);
    world_run(30 * SETTLE_MS);
    const Stream *stream = server_stream(b, book->name);
    if (!stream || stream->state.last_seq != book->last_seq)
        seed_fail("the only copy of a stream is given up");
    if (client_wait(client_publish(a, book)))
        seed_fail("a stream goes on without its only copy");
    must(client_delete(a, book), "a delete");
    cluster_finish();
}

static void replaced_replica_is_one_of_two(void) {
    (void)start_with_a_replaced_replica(2);
    publish_within(a, book, SETTLE_MS);
    cluster_finish();
}

static void checkpoint_has_a_replaced_replica(void) {
    const uint64_t assigned = start_with_a_replaced_replica(3);
    publish_within(a, book, FAILOVER_MS);
    world_run(SETTLE_MS);
    if (replica_on(b)->id <= assigned)
        seed_fail("the server keeps a replica that the cluster has replaced");
    cluster_finish();
}

/* Sequences, sizes and times agree. */
static void payload_diverges(void) {
    begin(3);
    damage_note_loss(b);
    world.garbled_replica = replica_on(b)->id;
    while (!world.has_garbled)
        publish(a, book, 1);
    world_run(SETTLE_MS);
    cluster_finish();
}

static void other_release_has_other_digests(void) {
    begin(3);
    world_run(ELECTIONS_MS);
    const uint64_t others[] = {replica_on(a)->id, replica_on(c)->id};
    const Replica *replica = replica_on(b);
    for (unsigned i = 0; i < 2; i++) {
        const ConsensusMessage digest = {.type = (ConsensusMessageType)MESSAGE_DIGEST,
                                         .from = others[i],
                                         .to = replica->id,
                                         .index = replica->snapshots.digest.index,
                                         .hint = ~replica->snapshots.digest.hash,
                                         .commit = UINT32_MAX};
        replica_receive(replica->journal, replica->group->id, &digest, (Slice){0});
    }
    cluster_finish();
}

static void rolling_restart(void) {
    begin(3);
    for (unsigned n = 0; n < world.count; n++) {
        checkpoint(n);
        server_end(n, END_STOP);
        for (unsigned i = 0; i < 20; i++)
            publish_within((n + 1) % world.count, book, FAILOVER_MS);
        server_start(n);
        watch_until_settled(SETTLE_MS);
    }
    cluster_finish();
}

/* A purge must still get through. */
static void majority_is_full(void) {
    begin(3);
    for (unsigned n = 0; n < world.count; n++) {
        machine_enter(n);
        disk_sim_set_capacity(n == a ? 0 : disk_sim_used() + 8 * CHECKPOINT_BYTES_MIN);
    }
    for (unsigned i = 0; i < 300 && client_wait(client_publish(a, book)); i++)
        continue;
    (void)client_wait(client_purge(a, book));
    cluster_finish();
}

/* ---- members ---- */

static void one_three_one_three(void) {
    begin(3);
    for (unsigned i = 0; i < 4; i++) {
        must(client_scale(pick(3), book, i % 2 ? 3 : 1), "scaling");
        watch_until_settled(SETTLE_MS);
        publish(pick(3), book, 3);
        if (pick(2))
            checkpoint(watch_leader_of(book));
    }
    cut_all_power();
    cluster_finish();
}

/* One message waits for its ack, and one for the end of its NAK's delay. */
static void deadlines_go_on_while_a_stream_is_scaled(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    publish(a, book, 2);
    must(client_ask(a, book, "$JS.API.CONSUMER.CREATE.S0.D",
                    "{\"stream_name\":\"S0\",\"config\":{\"durable_name\":\"D\","
                    "\"ack_policy\":\"explicit\",\"ack_wait\":3600000000000}}"),
         "a consumer");
    (void)client_ask(a, book, "$JS.API.CONSUMER.MSG.NEXT.S0.D", "10");
    world_run(RETRY_MS);
    must(client_ask(a, book, "$JS.ACK.S0.D.1.1.1.0.0", "-NAK {\"delay\":3600000000000}"), "a NAK");
    must(client_scale(a, book, 3), "scaling");
    world_run(ELECTIONS_MS);
    const Consumer *consumer = consumer_set_find(server_stream(a, book->name)->consumers, LIT("D"));
    if (consumer->delivered.dseq != 2)
        seed_fail("2 messages had %" PRIu64 " deliveries", consumer->delivered.dseq);
    cluster_finish();
}

/* The cleaner moves a blob from the time when the stream had one replica. A start reads the
 * note of that, and saves the stream before any entry follows. */
static void blob_moves_in_a_replica(void) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    Book *busy = book;
    book = client_new_book(BOOK_LOG, 1);
    book->storage = "\"compression\":\"s2\"";
    must(client_create(a, book), "a create");
    a = watch_leader_of(book);
    publish(a, book, 14);
    must(client_scale(a, book, 3), "scaling");
    for (unsigned i = 0; i < 6; i++) {
        publish(a, busy, 10);
        checkpoint(a);
        world_run(FAILOVER_MS);
        restart(a, END_KILL);
        checkpoint(a);
        checkpoint(a);
        restart(a, END_STOP);
        watch_until_settled(SETTLE_MS);
    }
    cluster_finish();
}

/* The old members and the new ones must not each elect a leader in one term. */
static void members_change_in_a_partition(void) {
    begin(4);
    fault_isolate(b);
    world_run(ELECTIONS_MS);
    must(client_remove_peer(a, book, b), "removing a peer");
    world_run(pick(1500));
    restart(a, END_POWER_CUT);
    fault_isolate(a);
    link_sim_cut(a, b, false);
    link_sim_cut(b, a, false);
    for (unsigned i = 0; i < 40; i++) {
        (void)client_publish(pick(4), book);
        world_run(100);
    }
    cluster_finish();
}

/* A still has a request in flight when it hears that its replica is gone. */
static void deposed_leader_is_removed(void) {
    begin(5);
    unsigned meta = 0;
    while (server_stream(meta, book->name))
        meta++;
    while (!leads_catalog(meta)) {
        (void)client_step_down(a, NULL);
        world_run(FAILOVER_MS);
    }
    fault_isolate(a);
    (void)client_add_consumer(a, book);
    world_run(RETRY_MS);
    world.servers[a].is_paused = true;
    world_run(ELECTIONS_MS);
    must(client_scale(b, book, 1), "scaling");
    world_run(ELECTIONS_MS);
    world.servers[a].is_paused = false;
    rejoin(a, meta);
    world_run(FAILOVER_MS);
    cluster_finish();
}

/* The stream's server learns of both updates at once, and no request reaches it. */
static void update_is_taken_back(void) {
    begin(3);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    b = (a + 1) % 3;
    fault_isolate(a);
    world_run(FAILOVER_MS);
    for (unsigned replicas = 2; replicas > 0; replicas--) {
        (void)client_scale(b, book, replicas);
        world_run(RETRY_MS);
    }
    unplug(a);
    cluster_finish();
}

/* ---- bootstrap ---- */

static void run_until_promised(unsigned n) {
    for (unsigned ms = 0; ms < SETTLE_MS && !server_has_promised(n); ms++)
        world_step(1);
}

static void finish_bootstrap(void) {
    world_run(SETTLE_MS);
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    book = cluster_make_book(BOOK_LOG, world.count);
    cut_all_power();
    cluster_finish();
}

/* Nobody hears of its promise, and the others wait for it. */
static void founder_is_cut_off(void) {
    world_begin(3);
    run_until_promised(0);
    unplug(0);
    if (pick(2))
        restart(0, (ServerEnd)pick(3));
    finish_bootstrap();
}

/* Two of five founders promise, and the other three are cut off from them. */
static void founders_are_split(void) {
    world_begin(5);
    run_until_promised(0);
    unplug(2);
    unplug(3);
    unplug(4);
    rejoin(2, 3);
    rejoin(2, 4);
    rejoin(3, 4);
    finish_bootstrap();
}

const ClusterScenario cluster_scenarios[] = {
    SCENARIO(quiet_leader_restarts),
    SCENARIO(quiet_leader_dies),
    SCENARIO(quiet_leader_is_cut_off),
    SCENARIO(quiet_leader_loses_its_disk),
    SCENARIO(minority_answers_gets),
    SCENARIO(power_cut_and_pause),
    SCENARIO(publish_during_step_down),
    SCENARIO(publish_outlasts_two_leaders),
    SCENARIO(new_stream_is_led_at_once),
    SCENARIO(deposed_leader_steps_down),
    SCENARIO(pause_outlasts_the_term),
    SCENARIO(voter_loses_power),
    SCENARIO(old_entry_reaches_a_majority),
    SCENARIO(deposed_meta_leader_misses_a_stream),
    SCENARIO(read_waits_on_a_deleted_stream),
    SCENARIO(memory_stream_waits_for_its_commit),
    SCENARIO(overwritten_tail_is_read_again),
    SCENARIO(put_then_get),
    SCENARIO(old_replica_looks_new),
    SCENARIO(late_replica_is_born_after_an_update),
    SCENARIO(no_replica_is_born_before_a_change),
    SCENARIO(late_replica_is_born_after_another_first_seq),
    SCENARIO(new_leader_has_an_old_catalog),
    SCENARIO(checkpoint_during_create),
    SCENARIO(one_group_without_quorum),
    SCENARIO(snapshot_meets_entries),
    SCENARIO(snapshot_is_interrupted),
    SCENARIO(snapshot_is_forgotten),
    SCENARIO(snapshot_outlives_its_commit),
    SCENARIO(snapshot_meets_a_pause),
    SCENARIO(replica_diverges),
    SCENARIO(checkpoint_has_a_replaced_replica),
    SCENARIO(only_replica_is_a_replaced_one),
    SCENARIO(replaced_replica_is_one_of_two),
    SCENARIO(payload_diverges),
    SCENARIO(other_release_has_other_digests),
    SCENARIO(rolling_restart),
    SCENARIO(majority_is_full),
    SCENARIO(one_three_one_three),
    SCENARIO(deadlines_go_on_while_a_stream_is_scaled),
    SCENARIO(blob_moves_in_a_replica),
    SCENARIO(members_change_in_a_partition),
    SCENARIO(deposed_leader_is_removed),
    SCENARIO(update_is_taken_back),
    SCENARIO(founder_is_cut_off),
    SCENARIO(founders_are_split),
    {0},
};
