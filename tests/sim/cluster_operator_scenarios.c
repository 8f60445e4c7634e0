/* Scenarios with an operator or far servers. */
#include "catalog/meta/barrier.h"
#include "cluster_copies.h"
#include "cluster_healing.h"
#include "cluster_operator.h"
#include "cluster_stage.h"
#include "cluster_transfers.h"
#include "jetstream/api/api.h"
#include "stream/lifecycle/stream_assignment.h"

enum { FAR_MS = 250 };

/* Only A knows that B has acknowledged the last messages, and its handshake takes over a second. */
static void only_witness_is_far(void) {
    begin(3);
    fault_move_away(a, 2 * FAR_MS);
    fault_back_up(b);
    server_end(c, END_KILL);
    publish(a, book, 3);
    server_end(b, END_KILL);
    fault_roll_back(b);
    fault_heal_all();
    for (unsigned i = 0; i < ELECTIONS_MS / FAR_MS; i++) {
        (void)client_publish(c, book);
        world_run(FAR_MS);
    }
    cluster_finish();
}

static void replace(unsigned n) {
    server_end(n, END_KILL);
    fault_wipe(n);
    server_start(n);
    operator_await_health(n);
}

static void replacement_follows_a_removal(void) {
    begin(3);
    world_grow();
    operator_await_health(3);
    server_end(3, END_STOP);
    world_run(FAILOVER_MS);
    must(client_ask(0, NULL, "$JS.API.SERVER.REMOVE", "{\"peer\":\"n3\"}"), "a removal");
    world.count--;
    operator_await_health_of_all();
    replace(pick(world.count));
    cluster_finish();
}

/* The meta leader places a stream on the empty server while its removal is not applied yet. */
static void creation_follows_a_removal_in_the_log(void) {
    unsigned leader = 0;

    begin(3);
    world_grow();
    operator_await_health(3);
    watch_until_settled(SETTLE_MS);
    while (!leads_catalog(leader))
        leader++;
    healing_propose_removal(3);
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].is_paused = n != leader;
    Book *late = client_new_book(BOOK_LOG, 1 + pick(2));
    (void)client_create(leader, late);
    world_run(RETRY_MS);
    server_end(3, END_KILL);
    world.count--;
    fault_heal_all();
    world_run(SETTLE_MS);
    publish_within(leader, late, SETTLE_MS);
    cluster_finish();
}

static bool has_two_voters(unsigned n) {
    const Stream *stream = server_stream(n, book->name);
    ConsensusMember members[2];
    return stream->group.replica && journal_members(&stream->group, members, 2) == 2 &&
           !members[0].is_learner && !members[1].is_learner;
}

static void replacement_follows_a_scaling(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, 1);
    must(client_scale(a, book, 2), "a scaling");
    operator_await_health(a);
    if (!has_two_voters(a))
        seed_fail("the only copy of a stream with two replicas is on a healthy server");
    operator_await_health_of_all();
    replace(a);
    cluster_finish();
}

/* The catalog has not heard that the scaling has ended, so the rescue and the repair count as parts
 * of it. The next replica may go to another server than A. */
static void restore_follows_a_scaling(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, 1);
    must(client_scale(a, book, 2), "a scaling");
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !has_two_voters(a); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the new replica gets no vote");
    b = next_replica(a);
    fault_back_up(a);
    server_end(a, END_KILL);
    fault_restore(a);
    server_start(a);
    operator_await_health(a);
    if (!has_two_voters(server_stream(b, book->name) ? b : a)) /* the rescue may drop B's */
        seed_fail("a restored server is healthy while its stream has one replica");
    cluster_finish();
}

/* The backup has the stream from before it was replicated, and a transaction holds it there until
 * A's catalog is repaired. B gets its vote, and C keeps the scaling from ending. */
static void unreplicated_copy_returns_during_a_scaling(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_BUCKET, 1);
    Book *deciding = cluster_make_book(BOOK_BUCKET, 3);
    b = (a + 1) % world.count;
    c = (a + 2) % world.count;
    transfer_faults.loses_outcomes = true;
    (void)transfer_send(b, (Book *[]){book, deciding}, 2);
    world_run(FAILOVER_MS);
    fault_back_up(a);
    transfer_faults.loses_outcomes = false;
    publish_within(a, book, SETTLE_MS);
    must(client_scale(a, book, book->replicas = 3), "a scaling");
    world.servers[c].is_paused = true;
    world_run(SETTLE_MS);
    if (copies_count(book) != 2)
        seed_fail("the scaling does not stop at two voters");
    publish(a, book, 3);
    server_end(a, END_KILL);
    fault_restore(a);
    cluster_finish();
}

/* A commits the promotion alone. */
static void second_voter_lacks_its_promotion(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, 1);
    fault_move_away(a, 80);
    must(client_scale(a, book, 2), "a scaling");
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !has_two_voters(a); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the new replica gets no vote");
    world.servers[next_replica(a)].is_disk_stalled = true;
    world_run(FAILOVER_MS);
    if (server_stream(a, book->name)->assigned->assignment.change == CHANGE_NONE)
        seed_fail("a scaling ends while only one replica knows of the second voter");
    cluster_finish();
}

static bool has_committed_a_removal(unsigned n) {
    const Replica *replica = server_stream(n, book->name)->group.replica;
    const size_t count = replica->tail.changes.len;
    return count && replica->tail.changes.at[count - 1].entry.kind == ENTRY_REMOVE &&
           replica->committed >= replica_last_change(replica);
}

/* B moves. The followers that stay have its removal on disk, but not the commit. Without A they
 * need three votes of four. */
static void followers_forget_a_committed_removal(void) {
    char body[32];

    begin(5);
    fault_move_away(a, 80);
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", b);
    (void)client_ask(a, book, "$JS.API.STREAM.PEER.EVACUATE.S0", body);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !has_committed_a_removal(a); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the replica is not removed");
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].is_disk_stalled = n != a && n != b && server_stream(n, book->name);
    world_run(FAILOVER_MS);
    cut_all_power();
    server_end(a, END_KILL);
    publish_within(c, book, SETTLE_MS);
    cluster_finish();
}

/* B does not hear the meta leader, so its catalog does not learn that its replica goes. */
static void removed_replica_is_asked(void) {
    begin(3);
    for (c = 0; !leads_catalog(c);)
        c++;
    give_lead_to(a = next_replica(c));
    b = next_replica(a);
    const JournalGroup *group = &server_stream(b, book->name)->group;
    link_sim_cut(c, b, true);
    healing_evacuate_as_level_10(b);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS, before = group->index_applied;
         group->index_applied == before; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the replica is not removed");
    publish(b, book, 1);
    must(client_get(b, book, book->at[book->last_seq]->key), "a get");
    world_grow();
    cluster_finish();
}

/* The publish reaches both leaders. The old one has the old limit. */
static void deposed_leader_refuses_a_publish(void) {
    begin_with(BOOK_LOG, "\"max_msg_size\":1");
    watch_until_settled(SETTLE_MS);
    world.servers[a].is_paused = true;
    world_run(ELECTIONS_MS);
    book->storage = "\"max_msg_size\":-1";
    must(client_scale(b, book, 3), "an update");
    publish(b, book, 2);
    publish(c, book, 2);
    cluster_finish();
}

static void delay_replicas_of(unsigned leader, unsigned delay_ms) {
    for (unsigned n = 0; n < world.count; n++)
        if (n != leader && server_stream(n, book->name))
            link_sim_set_path(leader, n, (LinkPath){.delay_ms = delay_ms});
}

/* Now the journal refuses: the old leader remembers that its followers are full. */
static void deposed_leader_lacks_room(void) {
    unsigned outsider = 0;

    begin(4);
    while (!stream_is_file(server_stream(a, book->name)))
        make_book(BOOK_LOG);
    while (server_stream(outsider, book->name))
        outsider++;
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; !replica_majority_refuses(
             server_stream(a, book->name)->group.replica, &(Record){.type = RECORD_PUBLISH});
         world_run(RETRY_MS)) {
        if (world.now_ms > until_ms)
            seed_fail("the leader does not learn that its followers are full");
        for (unsigned n = 0; n < world.count; n++) { /* each time: cleaning makes room */
            machine_enter(n);
            if (n == b || n == c)
                disk_sim_set_capacity(disk_sim_used() + 1);
        }
        (void)client_publish(a, book);
    }
    world.servers[a].is_paused = true;
    fault_heal(b);
    fault_heal(c);
    delay_replicas_of(a, SETTLE_MS); /* the publishes reach it before the new term */
    publish_within(outsider, book, SETTLE_MS);
    world.servers[a].is_paused = false;
    world_run(RETRY_MS);
    delay_replicas_of(a, 0);
    world_run(SETTLE_MS);
    cluster_finish();
}

/* The old leader wakes up with a committed update that it has yet to apply. The competitor of that
 * update came later, and the new leader has answered it. */
static void deposed_leader_ends_a_race(void) {
    static const char expects_none[] = "Nats-Expected-Last-Subject-Sequence: 0";
    char subject[16];
    unsigned outsider = 0;

    begin(4);
    book = cluster_make_book(BOOK_LOG, 3);
    watch_until_settled(SETTLE_MS);
    const unsigned old = watch_leader_of(book);
    while (server_stream(outsider, book->name))
        outsider++;
    (void)snprintf(subject, sizeof subject, "s%u.0", book->number);
    delay_replicas_of(old, 40);
    (void)client_ask_with(outsider, book, subject, expects_none, "");
    world_run(70); /* the followers' replies are on their way */
    world.servers[old].is_paused = true;
    delay_replicas_of(old, 2 * ELECTIONS_MS);
    world_run(ELECTIONS_MS);
    const Request *late = client_ask_with(outsider, book, subject, expects_none, "");
    (void)client_wait(late);
    world.servers[old].is_paused = false;
    world_run(3 * ELECTIONS_MS);
    if (client_answer_count(late) != 1)
        seed_fail("an update gets %u answers", client_answer_count(late));
}

/* Only B has the last message, and does not know that A had it too. */
static void leader_loses_its_unwitnessed_block(void) {
    begin(3);
    world_run(FAILOVER_MS);
    server_end(c, END_KILL);
    fault_back_up(a);
    publish(a, book, 1);
    server_end(a, END_POWER_CUT);
    server_end(b, END_POWER_CUT);
    fault_roll_back(a);
    cluster_finish();
}

/* A crashes before it has saved that B had the last message. It is far away, so B and C could
 * elect one of them before its vote arrives. */
static void only_witness_crashes(void) {
    begin(3);
    fault_move_away(a, FAR_MS);
    world_run(FAILOVER_MS);
    server_end(c, END_KILL);
    fault_back_up(b);
    publish(a, book, 1);
    server_end(a, END_POWER_CUT);
    server_end(b, END_POWER_CUT);
    fault_roll_back(b);
    cluster_finish();
}

/* The old store has the commit and could come back, so the held stream waits until the operator
 * gives that store up, as the log advises. */
static void deciding_stream_loses_its_store(void) {
    char subject[64], body[32];
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    Book *held = cluster_make_book(BOOK_BUCKET, 1), *deciding = cluster_make_book(BOOK_BUCKET, 1);
    const unsigned lost = watch_leader_of(deciding), up = watch_leader_of(held);
    transfer_faults.loses_outcomes = true;
    (void)transfer_send(up, (Book *[]){held, deciding}, 2);
    world_run(FAILOVER_MS);
    server_end(lost, END_KILL);
    transfer_faults.loses_outcomes = false;
    ledger_write_off(deciding);
    watch_forget_group(deciding->group);
    fault_wipe(lost);
    server_start(lost);
    world_run(SETTLE_MS);
    if (server_stream(up, held->name)->hold == HOLD_NONE)
        seed_fail("the held stream decides alone");
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PEER.REMOVE.%s", deciding->name);
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", lost);
    must(client_ask(up, deciding, subject, body), "the removal of a peer");
    publish_within(up, held, ELECTIONS_MS);
    cluster_finish();
}

/* The plain probe passes beside the absent server, for the sake of a startup probe. */
static void nothing_is_settled_beside_an_absent_server(void) {
    begin(3);
    operator_await_settled(a);
    if (pick(2))
        world.servers[c].is_paused = true;
    else
        fault_isolate(c);
    if (!operator_probe_settled(pick(2) ? a : b))
        seed_fail("all is settled while a server is silent");
    server_end(c, END_KILL);
    world_run(ELECTIONS_MS);
    restart(b, END_STOP);
    operator_await_health(b);
    if (!operator_probe_settled(b))
        seed_fail("all is settled while a server is down");
    fault_heal_all();
    operator_await_settled(pick(3));
    cluster_finish();
}

/* The catalog of the far server is the last to hear of the scaling. */
static void settled_after_a_scaling(void) {
    fault_move_away(2, FAR_MS);
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, pick(2) ? 1 : 3);
    operator_await_settled(2);
    book->replicas = 4 - book->replicas;
    must(client_scale(a, book, book->replicas), "a scaling");
    operator_await_settled(pick(3));
    cluster_finish();
}

/* B has lost nothing and has its old store, and the change is no repair. */
static void restart_follows_a_scaling(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, 2);
    fault_move_away(3 - a - b, 2 * FAR_MS);
    must(client_scale(a, book, book->replicas = 3), "a scaling");
    restart(b, END_STOP);
    operator_await_health(b);
    copies_require(book, 3);
    cluster_finish();
}

/* The survivor C hears the leader of the mirror or source, and not that of the origin. */
static void origin_is_rescued(void) {
    begin(3);
    Book *origin = book;
    must(client_create(a, book = client_new_follower(origin, 3)), "a create");
    give_lead_to(b);
    link_sim_cut(a, c, true);
    publish(a, origin, 1 + pick(4));
    world_run(pick(200));
    server_end(a, END_KILL);
    fault_wipe(a);
    cluster_rescue(c, true);
    cluster_finish();
}

/* The survivor has joined a moment ago: it has the catalog, but no vote. */
static void only_a_learner_survives(void) {
    begin(3);
    fault_move_away(c, FAR_MS);
    server_end(c, END_KILL);
    fault_wipe(c);
    server_start(c);
    const JournalGroup *meta = catalog_group(world.servers[c].all[0]->jetstream->catalog);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS;
         !journal_leader(meta) || !meta->index_applied || meta->snapshot_index;) {
        if (world.now_ms > until_ms)
            seed_fail("n%u does not get the catalog", c);
        world_step(1);
    }
    cluster_rescue(c, true);
    cluster_finish();
}

static void fail_on_message(Port *port, Sub *sub, const Message *message) {
    seed_fail("a client gets %.*s", SLICE_ARG(message->payload));
}

/* The reply of a barrier is a server's name. A server that has yet to join refuses it. */
static void refused_barrier_reaches_no_client(void) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = fail_on_message};
    static Port client;
    const RemoteRequest barrier = {.subject = BARRIER_SUBJECT,
                                   .reply = LIT("n1"),
                                   .payload = LIT("12345678"),
                                   .catalog_index = 1};

    world_begin(3);
    fault_isolate(0);
    client = (Port){.ops = &ops, .home = server_enter(0)->home};
    Account *account = bus_account(client.home->bus, 0);
    Sub *sub = sub_add(account, &client, barrier.reply, (Slice){0}, (Slice){0}, false);
    api_on_remote_request(client.home->jetstream, account, &barrier);
    world_run(ELECTIONS_MS);
    server_unsubscribe(0, sub);
}

static bool needs_repair(unsigned n) {
    const Replica *replica = server_stream(n, book->name)->group.replica;
    return replica_is_damaged(replica) || replica->snapshots.receiver ||
           witness_is_catalog_damaged(replica->journal->store->witness);
}

/* A has saved C's loss, and writes no entry between C's repair and its own end. */
static void peer_is_killed_soon_after_a_repair(void) {
    begin(3);
    fault_back_up(c);
    publish(a, book, 3);
    server_end(c, END_STOP);
    fault_restore(c);
    server_start(c);
    world.servers[c].is_disk_stalled = true;
    world_run(FAILOVER_MS);
    world.servers[c].is_disk_stalled = false;
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; needs_repair(c); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the store is not repaired");
    world_run((uint64_t)2 * RETRY_MS);
    restart(a, END_KILL);
    restart(c, END_STOP);
    for (const uint64_t until_ms = world.now_ms + FAILOVER_MS; world.now_ms < until_ms;
         world_step(1))
        if (needs_repair(c))
            seed_fail("a repaired store counts as rolled back again");
    cluster_finish();
}

const ClusterScenario cluster_operator_scenarios[] = {
    SCENARIO(peer_is_killed_soon_after_a_repair),
    {"operator_does_anything", cluster_run_operator},
    {"rescue_is_sudden", cluster_run_sudden_rescue},
    SCENARIO(only_witness_is_far),
    SCENARIO(only_witness_crashes),
    SCENARIO(replacement_follows_a_removal),
    SCENARIO(creation_follows_a_removal_in_the_log),
    SCENARIO(replacement_follows_a_scaling),
    SCENARIO(restore_follows_a_scaling),
    SCENARIO(unreplicated_copy_returns_during_a_scaling),
    SCENARIO(second_voter_lacks_its_promotion),
    SCENARIO(followers_forget_a_committed_removal),
    SCENARIO(removed_replica_is_asked),
    SCENARIO(deposed_leader_refuses_a_publish),
    SCENARIO(deposed_leader_lacks_room),
    SCENARIO(deposed_leader_ends_a_race),
    SCENARIO(leader_loses_its_unwitnessed_block),
    SCENARIO(deciding_stream_loses_its_store),
    SCENARIO(nothing_is_settled_beside_an_absent_server),
    SCENARIO(settled_after_a_scaling),
    SCENARIO(restart_follows_a_scaling),
    SCENARIO(origin_is_rescued),
    SCENARIO(only_a_learner_survives),
    SCENARIO(refused_barrier_reaches_no_client),
    {0},
};
