/* Runs in which single records rot, and other replicas have them whole. */
#include "cluster_damage.h"
#include "cluster_healing.h"
#include "cluster_stage.h"
#include "stream/lifecycle/stream_assignment.h"

/* Overwrites its first occurrence in each file of a server. */
static void rot_text(unsigned n, const char *text) {
    size_t len = strlen(text);
    const char *path;
    machine_enter(n);
    for (size_t i = 0; (path = disk_sim_name(i)) != NULL; i++) {
        uint64_t size;
        const char *bytes = disk_sim_bytes(path, &size);
        const char *found = size ? memmem(bytes, size, text, len) : NULL;
        for (size_t k = 0; found && k < len; k++)
            (void)disk_sim_flip(path, (uint64_t)(found - bytes) + k, pick(DISK_SIM_FLIPS));
    }
}

static void rot_message(unsigned n, const Value *value) {
    char text[PAYLOAD_BYTES_MAX];
    rot_text(n, ledger_payload(value, text));
}

/* No start reads the first messages. */
static void begin_with_old_messages_on(unsigned servers, unsigned replicas) {
    world.is_never_cleaned = true;   /* the cleaner would find the rot */
    world.is_never_encrypted = true; /* rot_message looks for the payload */
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    world_begin(servers);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, replicas);
    publish(a, book, 200);
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++) {
        checkpoint(n);
        checkpoint(n);
    }
}

static void begin_with_old_messages(void) {
    begin_with_old_messages_on(3, 3);
}

/* All stores count as damaged, and each has an old message that is rotten only there. */
static void begin_rescue_with_rot(void) {
    begin_with_old_messages();
    for (unsigned n = 0; n < world.count; n++) {
        server_end(n, END_STOP);
        fault_back_up(n);
        fault_restore(n);
    }
    fault_heal_all();
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++)
        rot_message(n, book->at[20 + 10 * n]);
}

static void seed_of_a_rescue_has_rot(void) {
    begin_rescue_with_rot();
    cluster_finish();
}

/* The server that is the only replica in its stream's assignment, or the seed of a rescue that is
 * over; world.count: none is. */
static unsigned server_left_alone(void) {
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = server_stream(n, book->name);
        const StreamAssignment *assigned = stream ? stream->assigned : NULL;
        if (assigned && stream->is_started && !assigned->assignment.rescue &&
            (assigned->assignment.count == 1 || assigned->assignment.rescue_epoch))
            return n;
    }
    return world.count;
}

static void await_server_left_alone(void) {
    for (uint64_t until_ms = world.now_ms + 3 * SETTLE_MS; server_left_alone() == world.count;
         world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the other replicas do not go");
}

static void kill_server_left_alone(void) {
    await_server_left_alone();
    restart(server_left_alone(), END_KILL);
}

static void seed_of_a_rescue_is_killed_after_a_repair(void) {
    begin_rescue_with_rot();
    kill_server_left_alone();
    cluster_finish();
}

/* A leads, and does not know of the rot. */
static void begin_with_rot_on_the_leader(void) {
    begin_with_old_messages();
    restart(a, END_STOP);
    give_lead_to(a);
    rot_message(a, book->at[20]);
}

/* The other replicas stay until the last one has saved its repair, and no longer. */
static void last_replica_has_rot(void) {
    begin_with_rot_on_the_leader();
    must(client_scale(a, book, 1), "a scaling");
    kill_server_left_alone();
    cluster_finish();
}

static void last_replica_has_rot_and_read_errors(void) {
    begin_with_rot_on_the_leader();
    machine_enter(a);
    disk_sim_fail_reads(1, UINT32_MAX);
    must(client_scale(a, book, 1), "a scaling");
    world_run(FAILOVER_MS);
    machine_enter(a);
    disk_sim_fail_reads(0, 0);
    kill_server_left_alone();
    cluster_finish();
}

/* Only C has the message whole. */
static void begin_with_rot_that_only_c_lacks(void) {
    begin_with_rot_on_the_leader();
    restart(b, END_STOP);
    give_lead_to(a);
    rot_message(b, book->at[20]);
    server_end(c, END_STOP);
    world_run(ELECTIONS_MS);
}

static void begin_scaling_that_waits_for_c(void) {
    begin_with_rot_that_only_c_lacks();
    must(client_scale(a, book, 1), "a scaling");
    world_run(SETTLE_MS);
    if (server_left_alone() != world.count)
        seed_fail("the only whole copy of a message is given up");
}

static void last_replica_has_rot_while_a_peer_is_away(void) {
    begin_scaling_that_waits_for_c();
    server_start(c);
    kill_server_left_alone();
    cluster_finish();
}

static void last_replica_has_rot_and_the_absent_peer_is_removed(void) {
    begin_scaling_that_waits_for_c();
    must(client_remove_peer(a, book, c), "a peer-remove");
    await_server_left_alone();
    must(client_remove_message(a, book->at[20]), "a removal");
    cluster_finish();
}

static void last_replica_has_rot_that_is_deleted(void) {
    begin_scaling_that_waits_for_c();
    must(client_remove_message(a, book->at[20]), "a removal");
    await_server_left_alone();
    cluster_finish();
}

static void last_replica_is_whole_and_busy_while_a_peer_is_away(void) {
    begin_with_old_messages();
    give_lead_to(a);
    server_end(c, END_STOP);
    world_run(ELECTIONS_MS);
    must(client_scale(a, book, 1), "a scaling");
    for (unsigned n = 0; server_left_alone() == world.count; n++) {
        if (n == 1000)
            seed_fail("the other replicas do not go");
        (void)client_publish(a, book);
        world_run(10);
    }
    cluster_finish();
}

static void last_replica_has_rot_that_all_have(void) {
    begin_with_old_messages();
    for (unsigned n = 0; n < world.count; n++) {
        restart(n, END_STOP);
        rot_message(n, book->at[20]);
    }
    give_lead_to(a);
    must(client_scale(a, book, 1), "a scaling");
    kill_server_left_alone();
    watch_until_settled(SETTLE_MS);
    must(client_remove_message(a, book->at[20]), "a removal");
    cluster_finish();
}

/* A has found its rotten message, and waits for C. */
static void two_last_replicas_have_rot_while_a_peer_is_away(void) {
    char subject[128], body[64];
    begin_with_rot_that_only_c_lacks();
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.MSG.GET.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"seq\":%" PRIu64 "}", book->at[20]->seq);
    (void)client_wait(client_ask(a, book, subject, body));
    must(client_scale(a, book, 2), "a scaling");
    world_run(SETTLE_MS);
    server_start(c);
    cluster_finish();
}

/* No start reads the first messages of a stream that only A has. */
static void begin_with_one_old_replica(void) {
    world.is_never_cleaned = true;
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    publish(a, book, 200);
    checkpoint(a);
    checkpoint(a);
    restart(a, END_STOP);
    world_run(ELECTIONS_MS);
}

/* Returns when the new replica, B, has got its snapshot. */
static void begin_move(void) {
    char subject[128];
    (void)snprintf(subject, sizeof subject, "$JS.API.ACCOUNT.STREAM.MOVE.$G.%s", book->name);
    (void)client_ask(a, book, subject, "");
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; world.now_ms < until_ms; world_step(1))
        for (b = 0; b < world.count; b++) {
            const Stream *stream = b == a ? NULL : server_stream(b, book->name);
            if (stream && !stream->group.snapshot_index && stream->state.messages == book->last_seq)
                return;
        }
    seed_fail("no server is filled");
}

/* Nobody has the message whole. That holds nothing up, and costs no other message. */
static void moved_replica_has_rot_at_its_source(void) {
    world.is_never_encrypted = true;
    begin_with_one_old_replica();
    rot_message(a, book->at[20]);
    begin_move();
    kill_server_left_alone();
    watch_until_settled(SETTLE_MS);
    if (server_left_alone() != b || server_stream(b, book->name)->state.damaged != 1)
        seed_fail("the stream has not moved with one damaged message");
    must(client_remove_message(b, book->at[20]), "a removal");
    cluster_finish();
}

/* B has a checkpoint of its snapshot transfer, and has forgotten the records that it wrote. */
static void moved_replica_has_rot_at_its_target(void) {
    world.is_never_encrypted = true;
    begin_with_one_old_replica();
    begin_move();
    fault_isolate(b);
    checkpoint(b);
    checkpoint(b);
    restart(b, END_STOP);
    world_run(FAILOVER_MS);
    rot_message(b, book->at[20]);
    fault_heal(b);
    kill_server_left_alone();
    cluster_finish();
}

static void begin_scaling_from_a_disk_that_does_not_read(void) {
    begin_with_one_old_replica();
    machine_enter(a);
    disk_sim_fail_reads(1, UINT32_MAX);
    must(client_scale(a, book, 3), "a scaling");
}

static void finish_with_a_disk_that_reads(void) {
    machine_enter(a);
    disk_sim_fail_reads(0, 0);
    world_run(2 * SETTLE_MS);
    cluster_finish();
}

/* The snapshot transfer gives a message up, and the new replicas get it as damaged. */
static void only_replica_does_not_read_during_a_scaling(void) {
    begin_scaling_from_a_disk_that_does_not_read();
    world_run(SETTLE_MS);
    finish_with_a_disk_that_reads();
}

/* Learners have nothing that the leader lacks, so they go at once. */
static void only_replica_does_not_read_and_the_scaling_is_taken_back(void) {
    begin_scaling_from_a_disk_that_does_not_read();
    world_run(ELECTIONS_MS);
    must(client_scale(a, book, 1), "a scaling");
    await_server_left_alone();
    finish_with_a_disk_that_reads();
}

/* ---- rot when some of several replicas leave ---- */

/* The replicas read all their messages, which the audit expects to be whole. */
static void finish_after_scrubbing(void) {
    fault_heal_all();
    watch_until_settled(3 * SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        damage_scrub(n);
    world_run(SETTLE_MS);
    cluster_finish();
}

/* Bit n: the stream's leader wants a replica on server n. */
static unsigned wanted_servers(void) {
    const Stream *led = server_stream(watch_leader_of(book), book->name);
    unsigned servers = 0;
    for (unsigned n = 0; led->assigned && n < world.count; n++) {
        const Stream *stream = server_stream(n, book->name);
        if (stream &&
            !(assignment_marks(&led->assigned->assignment, journal_replica(&stream->group)) &
              MARK_LEAVING))
            servers |= 1u << n;
    }
    return servers;
}

/* A leads, and all servers have forgotten the records that they wrote. */
static void begin_with_old_replicas(unsigned servers, unsigned replicas) {
    begin_with_old_messages_on(servers, replicas);
    for (unsigned n = 0; n < world.count; n++)
        restart(n, END_STOP);
    give_lead_to(a);
}

/* The rot is on A and on so many other replicas that stay, and nobody knows of it. */
static void scale_down_with_rot(unsigned from, unsigned to, unsigned others) {
    begin_with_old_replicas(5, from);
    rot_message(a, book->at[20]);
    (void)client_scale(a, book, to);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !wanted_servers(); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the scaling does not begin");
    for (unsigned n = 0, staying = wanted_servers(); n < world.count && others; n++)
        if (n != a && staying >> n & 1) {
            rot_message(n, book->at[20]);
            others--;
        }
    watch_until_settled(3 * SETTLE_MS);
    cut_all_power();
    finish_after_scrubbing();
}

/* A scaling must not remove the only intact copy of a message. */
static void scaling_to_three_meets_rot_on_two(void) {
    scale_down_with_rot(5, 3, 1);
}

static void scaling_to_three_meets_rot_on_all_that_stay(void) {
    scale_down_with_rot(5, 3, 2);
}

static void scaling_to_two_meets_rot_on_all_that_stay(void) {
    scale_down_with_rot(3 + pick(3), 2, 1);
}

static void evacuate(unsigned n) {
    char subject[128], body[32];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PEER.EVACUATE.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", n);
    must(client_ask(a, book, subject, body), "an evacuation");
}

static void replace(unsigned n) {
    if (pick(2))
        evacuate(n);
    else
        must(client_remove_peer(a, book, n), "a peer-remove");
}

/* Only the replica that goes has message 20 whole, and only it has 30 rotten. */
static void replaced_replica_has_the_whole_copy(void) {
    begin_with_old_replicas(4, 3);
    const unsigned going = (unsigned[]){a, b}[pick(2)];
    for (unsigned n = 0; n < world.count; n++)
        rot_message(n, book->at[n == going ? 30 : 20]);
    replace(going);
    watch_until_settled(3 * SETTLE_MS);
    cut_all_power();
    finish_after_scrubbing();
}

/* The snapshot transfer has the leader's damage, and only B can repair that. */
static void absent_peer_is_removed_beside_rot(void) {
    begin_with_old_replicas(4, 3);
    rot_message(a, book->at[20]);
    rot_message(b, book->at[30]);
    server_end(c, END_KILL);
    world_run(ELECTIONS_MS);
    must(client_remove_peer(a, book, c), "a peer-remove");
    world_run(SETTLE_MS);
    finish_after_scrubbing();
}

/* No server is spare, so no snapshot reads the messages. C gets its replica back afterwards. */
static void evacuated_server_has_the_whole_copy(void) {
    begin_with_old_replicas(3, 3);
    give_lead_to(pick(2) ? a : c);
    rot_message(a, book->at[20]);
    rot_message(b, book->at[20]);
    healing_evacuate_as_level_10(c);
    world_run(SETTLE_MS);
    if (server_stream(c, book->name))
        seed_fail("the evacuated server keeps its replica");
    must(client_scale(a, book, 3), "an update");
    finish_after_scrubbing();
}

static void disturb(unsigned n) {
    switch (pick(6)) {
    case 0:
        restart(n, END_KILL);
        break;
    case 1:
        fault_any(n, UINT32_MAX);
        break;
    case 2:
        (void)client_step_down(n, book);
        break;
    case 3:
        fault_heal(n);
        break;
    default:
        break;
    }
}

/* Each of some messages is rotten on all replicas but one. */
static void rot_meets_changes(void) {
    begin_with_old_replicas(5, 2 + pick(4));
    for (unsigned seq = 20; seq <= 100; seq += 20) {
        unsigned whole = next_replica(pick(world.count));
        for (unsigned n = 0; n < world.count; n++)
            if (n != whole && pick(4))
                rot_message(n, book->at[seq]);
    }
    for (unsigned left = 1 + pick(4); left; left--) {
        unsigned n = pick(world.count);
        (void)(pick(2) ? client_scale(n, book, 1 + pick(5)) : client_move(n, book));
        for (unsigned steps = pick(4); steps; steps--) {
            world_run(pick(2) ? pick(300) : pick(FAILOVER_MS));
            (void)client_publish(pick(world.count), book);
            disturb(pick(world.count));
        }
        if (pick(2))
            fault_heal_all();
    }
    finish_after_scrubbing();
}

/* ---- rot before a checkpoint has the replica, which a note creates ---- */

static void rot_creation(unsigned n, uint32_t group) {
    enum { GROUP_AT = 8, TIME_AT = 32 };
    const Record note = {.type = RECORD_REPLICA, .flags = REPLICA_NOTE_STATE, .group = group};
    char head[RECORD_HEADER_BYTES], path[64];
    record_write(&note, head);
    machine_enter(n);
    damage_note_corruption(n);
    for (unsigned segment = 1;; segment++) {
        uint64_t size;
        (void)snprintf(path, sizeof path, "/sim/log/%u.log", segment);
        const char *bytes = disk_sim_bytes(path, &size);
        if (!bytes)
            seed_fail("n%u has no note of its replica", n);
        const char *found = memmem(bytes, size, head + GROUP_AT, TIME_AT - GROUP_AT);
        for (uint64_t k = 0; found && k < sizeof group; k++)
            (void)disk_sim_flip(path, (uint64_t)(found - bytes) + k, pick(DISK_SIM_FLIPS));
        if (found)
            return;
    }
}

static void begin_without_checkpoints(void) {
    world.is_never_cleaned = world.is_never_encrypted = true;
    world.checkpoint_bytes = 1ull << 30;
    begin(3);
}

static void kill_and_rot_creation(unsigned n) {
    uint32_t group = server_stream(n, book->name)->group.id;
    server_end(n, END_KILL);
    rot_creation(n, group);
}

/* The next leader has replaced two entries of A's log, so its messages keep their sequences. */
static void creation_rots_before_a_void_entry(void) {
    begin_without_checkpoints();
    give_lead_to(a);
    fault_isolate(a);
    (void)client_add_consumer(a, book);
    world_run(RETRY_MS);
    (void)client_publish(a, book);
    world_run(ELECTIONS_MS);
    publish(b, book, 3);
    fault_heal(a);
    watch_until_settled(SETTLE_MS);
    kill_and_rot_creation(a);
    server_start(a);
    cluster_finish();
}

/* A state that the start has guessed must neither serve nor be the base of a snapshot. */
static void creation_rots_with_a_message(void) {
    begin_without_checkpoints();
    kill_and_rot_creation(b);
    rot_message(b, book->at[3]);
    server_start(b);
    cluster_finish();
}

static void creation_rots_and_a_checkpoint_precedes_the_snapshot(void) {
    begin_without_checkpoints();
    kill_and_rot_creation(b);
    rot_message(b, book->at[3]);
    fault_isolate(b);
    server_start(b);
    checkpoint(b);
    checkpoint(b);
    restart(b, END_KILL);
    fault_heal(b);
    cluster_finish();
}

static void begin_with_a_scaled_stream(void) {
    begin_without_checkpoints();
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    publish(a, book, 6);
    must(client_scale(a, book, 3), "a scaling");
    watch_until_settled(SETTLE_MS);
}

/* A's catalog takes the stream for one with one replica, and no meta leader corrects it. */
static void creation_rots_with_its_assignment(void) {
    begin_with_a_scaled_stream();
    kill_and_rot_creation(a);
    rot_text(a, "\"since\"");
    fault_isolate(a);
    server_start(a);
    world_run(ELECTIONS_MS);
    if (client_wait(client_publish(a, book)))
        seed_fail("one of three replicas acknowledges a publish");
    cluster_finish();
}

/* The start replays the entries from before the creation without a replica too. */
static void creation_follows_a_rotten_message(void) {
    begin_with_a_scaled_stream();
    server_end(a, END_KILL);
    damage_note_corruption(a);
    rot_message(a, book->at[4]);
    server_start(a);
    cluster_finish();
}

/* The stream has one replica, and the header of its third message names a replicated group. */
static void header_rots_into_a_replicated_group(void) {
    enum { GROUP_AT = 8 };
    char path[64];
    begin_without_checkpoints();
    Book *single = client_new_book(BOOK_LOG, 1);
    single->storage = "\"storage\":\"file\"";
    must(client_create(a, single), "a create");
    a = watch_leader_of(single);
    publish(a, single, 6);
    const Stream *stream = server_stream(a, single->name);
    const LogPosition place = msg_index_get(stream->index, 3)->place;
    const uint32_t named = pick(2) ? 0 : server_stream(a, book->name)->group.id;
    const uint32_t flips = stream->group.id ^ named;
    server_end(a, END_KILL);
    machine_enter(a);
    damage_note_corruption(a);
    (void)snprintf(path, sizeof path, "/sim/log/%" PRIu64 ".log", log_position_segment(place));
    for (unsigned bit = 0; bit < 8; bit++)
        if (flips >> bit & 1)
            (void)disk_sim_flip(path, log_position_offset(place) + GROUP_AT, bit);
    rot_message(a, single->at[3]); /* a start sets a few bits right */
    server_start(a);
    if (server_stream(a, single->name)->state.last_seq != 6)
        seed_fail("the sequences behind a damaged message have shifted");
    watch_until_settled(SETTLE_MS);
    must(client_delete(a, single), "a delete"); /* the ledger accepts no lost message */
    cluster_finish();
}

static void creation_rots_on_all(void) {
    begin_without_checkpoints();
    for (unsigned n = 0; n < world.count; n++)
        kill_and_rot_creation(n);
    cluster_finish();
}

static void creation_rots_on_the_last_replica(void) {
    begin_without_checkpoints();
    must(client_scale(a, book, 1), "a scaling");
    await_server_left_alone();
    publish(a, book, 3);
    kill_and_rot_creation(server_left_alone());
    cluster_finish();
}

static void work_a_while(void) {
    for (unsigned left = 5 + pick(25); left; left--) {
        client_do_anything(pick(world.count), book);
        world_run(pick(RETRY_MS));
    }
}

static void change_something(void) {
    unsigned n = pick(world.count);
    switch (pick(7)) {
    case 0:
    case 1:
        (void)client_wait(client_scale(n, book, 1 + pick(3)));
        break;
    case 2:
        (void)client_wait(client_move(n, book));
        break;
    case 3:
        fault_isolate(n);
        work_a_while();
        world_run(ELECTIONS_MS);
        work_a_while();
        fault_heal(n);
        break;
    case 4:
        restart(n, END_KILL);
        break;
    case 5:
        checkpoint(n);
        break;
    default:
        (void)client_wait(client_step_down(n, book));
    }
}

/* A log with few checkpoints has all kinds of notes, and anything in it may rot. */
static void page_rots_after_changes(void) {
    world.checkpoint_bytes = 1ull << 30;
    world.is_never_cleaned = true; /* the cleaner would make checkpoints */
    world_begin(3 + pick(2));
    watch_until_settled(SETTLE_MS);
    book = cluster_make_book((BookKind)pick(BOOK_MIXED), pick(2) ? 1 : 3);
    (void)client_wait(client_add_consumer(0, book));
    for (unsigned left = pick(5); left; left--) {
        work_a_while();
        change_something();
        watch_until_settled(3 * SETTLE_MS);
    }
    must(client_scale(0, book, 3), "a scaling");
    work_a_while();
    watch_until_settled(3 * SETTLE_MS);
    b = next_replica(pick(world.count));
    fault_back_up(b);
    work_a_while();
    for (unsigned round = 1 + pick(2); round; round--) {
        server_end(b, END_KILL);
        world_run(FAILOVER_MS);
        for (unsigned left = 1 + pick(8); left; left--)
            (pick(4) ? fault_rot : damage_files)(b);
        server_start(b);
        work_a_while();
        if (pick(2))
            checkpoint(b);
    }
    cluster_finish();
}

const ClusterScenario cluster_rot_scenarios[] = {
    SCENARIO(seed_of_a_rescue_has_rot),
    SCENARIO(seed_of_a_rescue_is_killed_after_a_repair),
    SCENARIO(last_replica_has_rot),
    SCENARIO(last_replica_has_rot_and_read_errors),
    SCENARIO(last_replica_has_rot_while_a_peer_is_away),
    SCENARIO(last_replica_has_rot_and_the_absent_peer_is_removed),
    SCENARIO(last_replica_has_rot_that_is_deleted),
    SCENARIO(last_replica_is_whole_and_busy_while_a_peer_is_away),
    SCENARIO(last_replica_has_rot_that_all_have),
    SCENARIO(two_last_replicas_have_rot_while_a_peer_is_away),
    SCENARIO(moved_replica_has_rot_at_its_source),
    SCENARIO(moved_replica_has_rot_at_its_target),
    SCENARIO(only_replica_does_not_read_during_a_scaling),
    SCENARIO(only_replica_does_not_read_and_the_scaling_is_taken_back),
    SCENARIO(scaling_to_three_meets_rot_on_two),
    SCENARIO(scaling_to_three_meets_rot_on_all_that_stay),
    SCENARIO(scaling_to_two_meets_rot_on_all_that_stay),
    SCENARIO(replaced_replica_has_the_whole_copy),
    SCENARIO(absent_peer_is_removed_beside_rot),
    SCENARIO(evacuated_server_has_the_whole_copy),
    SCENARIO(rot_meets_changes),
    SCENARIO(creation_rots_before_a_void_entry),
    SCENARIO(creation_rots_with_a_message),
    SCENARIO(creation_rots_and_a_checkpoint_precedes_the_snapshot),
    SCENARIO(creation_follows_a_rotten_message),
    SCENARIO(creation_rots_with_its_assignment),
    SCENARIO(creation_rots_on_all),
    SCENARIO(creation_rots_on_the_last_replica),
    SCENARIO(header_rots_into_a_replicated_group),
    SCENARIO(page_rots_after_changes),
    {0},
};
