/* Runs in which stores lose what they had: wiped, restored, rotten, or without syncs. */
#include "cluster_stage.h"
#include "file_damage.h"
#include "jetstream/lifecycle/stream_assignment.h"
#include "jetstream/message/stream_read.h"
#include "store/index_file/index_file.h"

/* ---- stores that forget ---- */

static void publish_in_vain(void) {
    for (unsigned i = 0; i < 20; i++) {
        (void)client_publish(c, book);
        world_run(300);
    }
}

/* Only A and B have the last messages; B loses them, and then has a majority with C. */
static void forget_with_a_late_witness(void (*forget)(unsigned n)) {
    link_sim_cut(a, c, true);
    publish(a, book, 3);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    forget(b);
    server_start(b);
    publish_in_vain();
    cluster_finish();
}

static void back_up(unsigned n) {
    server_end(n, END_STOP);
    fault_back_up(n);
    server_start(n);
    watch_until_settled(SETTLE_MS);
}

static void wiped_store_votes(void) {
    begin(3);
    forget_with_a_late_witness(fault_wipe);
}

static void restored_store_votes(void) {
    begin(3);
    back_up(b);
    forget_with_a_late_witness(fault_roll_back);
}

/* Only A knows that B has acknowledged the last messages. */
static void forget_behind_c(void (*forget)(unsigned n), uint64_t idle_ms) {
    begin(3);
    back_up(b);
    fault_isolate(c);
    publish(a, book, 3);
    world_run(idle_ms);
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_POWER_CUT);
    forget(b);
}

static void copied_store_has_no_witness(void) {
    forget_behind_c(fault_restore, 0);
    fault_heal(b);
    world_run(pick(1500));
    restart(b, END_POWER_CUT);
    fault_heal(c);
    publish_in_vain();
    cluster_finish();
}

/* A has restarted too. Its pulses arrive, but its lanes keep breaking. */
static void only_witness_is_slow(void) {
    forget_behind_c(fault_roll_back, FAILOVER_MS);
    fault_heal_all();
    link_sim_cut(a, c, true);
    for (uint64_t until_ms = world.now_ms + 2700; world.now_ms < until_ms;) {
        for (unsigned lane = 0; lane < CLUSTER_LANES; lane++)
            link_sim_break_lane(a, b, lane);
        if (pick(100) == 0)
            (void)client_publish(c, book);
        world_step(1);
    }
    cluster_finish();
}

static void restart_while_one_is_down(void) {
    begin(3);
    server_end(a, END_KILL);
    publish_within(b, book, FAILOVER_MS);
    restart(b, (ServerEnd)pick(3));
    publish_within(c, book, ELECTIONS_MS);
    cluster_finish();
}

static void all_stores_move_to_new_disks(void) {
    begin(3);
    for (unsigned n = 0; n < world.count; n++) {
        server_end(n, END_STOP);
        fault_back_up(n);
        fault_restore(n);
    }
    cluster_finish();
}

static void rotten_store_votes(void) {
    begin(3);
    forget_with_a_late_witness(fault_rot);
}

/* The second block of a founder's log says that its catalog is a replica. */
static void catalog_loses_its_birth(void) {
    enum { SECOND_BLOCK = 4096 };
    begin(3);
    server_end(b, END_KILL);
    machine_enter(b);
    world.has_damage = true;
    for (unsigned i = 0; i < SECTOR_BYTES; i++)
        (void)disk_sim_flip("/sim/log/1.log", SECOND_BLOCK + i, pick(DISK_SIM_FLIPS));
    server_start(b);
    cluster_finish();
}

/* Stops B when its log has lost its first segments, and hands each of its files to harm. */
static void harm_all_files(FileHarm *harm) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    for (unsigned i = 0; i < 4; i++) {
        publish(a, book, 20);
        checkpoint(b);
    }
    publish(a, cluster_make_book(BOOK_LOG, 3), 1); /* only the log has this one */
    server_end(b, END_STOP);
    world.has_damage = true;
    machine_enter(b);
    files_harm_all(harm);
    cluster_finish();
}

static void leave_super(const char *path) {
    if (strstr(path, "/checkpoint.") && pick(2))
        file_cut(path);
    else if (!strstr(path, "SUPER"))
        file_lose(path);
}

/* At most the beginning of a checkpoint shows that it was a member. */
static void member_loses_all_but_super(void) {
    harm_all_files(leave_super);
}

static void lose_store_id(const char *path) {
    if (strstr(path, "SUPER") || strstr(path, "/log/"))
        file_lose(path);
}

/* Its catalog is whole, and names a store that is no more. */
static void member_loses_its_store_id(void) {
    harm_all_files(lose_store_id);
}

static void leave_log(const char *path) {
    if (!strstr(path, "/log/"))
        file_lose(path);
}

/* Nothing says that the log had a beginning. */
static void member_loses_all_but_its_log(void) {
    harm_all_files(leave_log);
}

static void harm_most(const char *path) {
    if (pick(3))
        file_harm_somehow(path);
}

static void member_loses_most_files(void) {
    harm_all_files(harm_most);
}

/* Nothing tells the server that the name is another stream's, until it hears the meta leader. */
static void deleted_stream_is_cut_off(void) {
    begin(3);
    Book *old = cluster_make_book(BOOK_LOG, 1);
    unsigned home = watch_leader_of(old), other = (home + 1) % world.count;
    fault_isolate(home);
    world_run(ELECTIONS_MS);
    must(client_delete(other, old), "a delete");
    must(client_create(other, book = client_new_book(BOOK_LOG, 1)), "a create");
    publish(other, book, 20);
    (void)client_wait(client_read(home, book));
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    must(client_read(home, book), "a read");
    cluster_finish();
}

/* The stream's server hears no meta leader after its start, and so holds the stream back. */
static void only_replica_is_asked_during_its_start(void) {
    begin(3);
    for (a = 0; !leads_catalog(a);)
        a++;
    do
        b = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    while (b == a);
    c = 3 - a - b;
    watch_until_settled(SETTLE_MS);
    link_sim_cut(a, b, true);
    link_sim_cut(b, a, true);
    restart(b, END_STOP);
    world_run(FAILOVER_MS);
    machine_enter(c);
    char subject[16];
    (void)snprintf(subject, sizeof subject, "s%u.0", book->number);
    const Worker *first = world.servers[c].all[0];
    if (!catalog_expects_leader(first->jetstream->catalog, account_name(bus_account(first->bus, 0)),
                                slice_of_text(subject)))
        seed_fail("a publish through another server does not wait for the stream");
    must(client_info(c, book), "an info");
    must(client_publish(c, book), "a publish after an info");
    restart(b, END_STOP);
    world_run(FAILOVER_MS);
    must(client_add_consumer(c, book), "a consumer");
    must(client_publish(c, book), "a publish after a consumer's creation");
    cluster_finish();
}

/* Clients of a leader without a majority would wait for answers that never come. */
static void leader_loses_both_followers(void) {
    begin(3);
    if (pick(2)) /* else the group is quiet */
        publish(a, book, 1);
    server_end(b, END_KILL);
    server_end(c, END_KILL);
    world_run(FAILOVER_MS / 3);
    if (watch_leader_of(book) != NOBODY)
        seed_fail("the leader takes publishes that it cannot commit");
    server_start(b);
    publish_within(a, book, ELECTIONS_MS);
    server_start(c);
    cluster_finish();
}

/* Only the terms of later entries show that it was a member. */
static void catalog_loses_its_members(void) {
    world.checkpoint_bytes = UINT64_C(1) << 30;
    begin(3);
    publish(a, book, 20);
    publish(a, cluster_make_book(BOOK_LOG, 3), 1);
    server_end(b, END_STOP);
    machine_enter(b);
    world.has_damage = true;
    disk_sim_put("/sim/log/1.log", "", 0);
    cluster_finish();
}

static void backup_is_older_than_the_stream(void) {
    begin(3);
    unsigned old = a;
    back_up(old);
    make_book(BOOK_LOG);
    if (a == old)
        must(client_step_down(a, book), "a step-down");
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    b = old;
    c = 3 - a - b;
    forget_with_a_late_witness(pick(2) ? fault_restore : fault_roll_back);
}

static void store_loses_its_last_write(void) {
    begin(3);
    fault_back_up(b);
    link_sim_cut(a, c, true);
    publish(a, book, 1);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
    cluster_finish();
}

/* C tells B that it has lost the end of its log. B writes more than it lost, and is killed before
 * a checkpoint ends. Only one of the two has written its WITNESS file by then. */
static void forget_twice(bool is_own_file_late) {
    Book *single;
    begin(3);
    do
        single = cluster_make_book(BOOK_LOG, 1);
    while (watch_leader_of(single) != b);
    watch_until_settled(SETTLE_MS);
    fault_back_up(b);
    link_sim_cut(a, c, true);
    publish(a, book, 3);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    fault_roll_back(b);
    server_start(b);
    checkpointer_disable(world.servers[b].store->checkpointer);
    world.servers[is_own_file_late ? b : c].are_jobs_stalled = true;
    world_run(ELECTIONS_MS);
    publish(b, single, 30);
    restart(c, END_KILL);
    restart(b, END_KILL);
    world_run(SETTLE_MS);
    cluster_finish();
}

static void store_forgets_before_its_checkpoint(void) {
    forget_twice(false);
}

static void store_forgets_before_its_witness_file(void) {
    forget_twice(true);
}

static bool has_healed(unsigned n) {
    const Stream *stream = server_stream(n, book->name);
    const JournalGroup *catalog = catalog_group(world.servers[n].all[0]->jetstream->catalog);
    return !catalog->replica->fills.receiver && !stream->group.replica->fills.receiver;
}

/* Neither its WITNESS file nor a peer may take B for damaged then: C needs its vote. */
static void healed_store_restarts_at_once(void) {
    begin(3);
    back_up(b);
    publish(a, book, 20);
    world_run(FAILOVER_MS);
    server_end(b, END_KILL);
    (pick(2) ? fault_restore : fault_roll_back)(b);
    server_start(b);
    while (has_healed(b))
        world_step(1);
    while (!has_healed(b))
        world_step(1);
    world_run(RETRY_MS);
    server_end(a, END_KILL);
    restart(b, END_KILL);
    publish_within(c, book, SETTLE_MS);
    cluster_finish();
}

static void rot_if_index_file(const char *path) {
    if (strstr(path, "/idx/"))
        file_rot(path);
}

/* Only the place of the message is left, and no repair can tell whether another one fits. */
static void message_rots_with_its_index_file(void) {
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    publish(a, book, INDEX_FILE_PAGE_SLOTS);
    watch_until_settled(SETTLE_MS);
    server_stream(b, book->name)->group.wants_index_file = true;
    checkpoint(b);
    LogPosition place = msg_index_get(server_stream(b, book->name)->index, 3)->place;
    server_end(b, END_STOP);
    fault_rot_at(b, place);
    files_harm_all(rot_if_index_file);
    fault_back_up(b);
    fault_restore(b);
    server_start(b);
    const JournalGroup *group = &server_stream(b, book->name)->group;
    while (journal_is_damaged(group))
        world_step(1);
    for (uint64_t until_ms = world.now_ms + FAILOVER_MS; world.now_ms < until_ms; world_step(1))
        if (journal_is_damaged(group))
            seed_fail("the replica was healed, and is damaged again");
    cluster_finish();
}

/* A byte of its first section: both copies of the positions stay whole. */
static void flip_if_index_file(const char *path) {
    if (strstr(path, "/idx/"))
        (void)disk_sim_flip(path, 4096, 1);
}

static void must_have_a_page(unsigned n) {
    StoredMsg msg;
    machine_enter(n);
    for (uint64_t seq = 1; seq <= INDEX_FILE_PAGE_SLOTS; seq++) {
        if (stream_read_now(server_stream(n, book->name), seq, &msg) != OK)
            seed_fail("n%u has lost message %" PRIu64, n, seq);
        stored_msg_done(&msg);
    }
}

/* B makes checkpoints, and recycles segments, before it hears of a leader. */
static void index_file_rots_and_nobody_leads(void) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    publish(a, book, INDEX_FILE_PAGE_SLOTS);
    watch_until_settled(SETTLE_MS);
    server_stream(b, book->name)->group.wants_index_file = true;
    checkpoint(b);
    server_end(b, END_STOP);
    fault_isolate(b);
    machine_enter(b);
    files_harm_all(flip_if_index_file);
    server_start(b);
    for (unsigned i = 0; i < 3; i++)
        checkpoint(b);
    restart(b, END_KILL);
    fault_heal(b);
    watch_until_settled(SETTLE_MS);
    must_have_a_page(b);
    cluster_finish();
}

static void on_moved(GroupMove *move) {
    (void)move;
}

static void end_move(const Stream *stream) {
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; stream->move; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("a move does not end");
}

/* As the cleaner does, with the segment of the first message. */
static void move_records(unsigned n) {
    Stream *stream = server_stream(n, book->name);
    end_move(stream);
    uint64_t segment = log_position_segment(msg_index_get(stream->index, 1)->place);
    GroupMove move = {.segments = &segment,
                      .segment_count = 1,
                      .bytes_left = UINT64_MAX,
                      .entry_bytes = 1000,
                      .piece_bytes = 2000,
                      .done = on_moved};
    machine_enter(n);
    if (!stream->group.ops->move(&stream->group, &move))
        seed_fail("n%u moves nothing", n);
    end_move(stream);
}

/* An entry without a majority holds A's floor back, so its checkpoint covers moves behind that. */
static void index_file_rots_after_a_move(void) {
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    publish(a, book, INDEX_FILE_PAGE_SLOTS);
    watch_until_settled(SETTLE_MS);
    fault_isolate(a);
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    move_records(a);
    server_stream(a, book->name)->group.wants_index_file = true;
    checkpoint(a);
    server_end(a, END_KILL);
    machine_enter(a);
    files_harm_all(flip_if_index_file);
    server_start(a);
    if (server_stream(a, book->name)->state.damaged)
        seed_fail("n%u takes moved messages for lost", a);
    fault_heal(a);
    watch_until_settled(SETTLE_MS);
    must_have_a_page(a);
    cluster_finish();
}

static void power_cuts_with_sync_interval(void) {
    world.sync_interval_ns = 1000ull * 1000 * 1000;
    world.has_damage = true;
    begin(3);
    for (unsigned i = 0; i < 3; i++) {
        publish(b, book, 5);
        restart(pick(3), END_POWER_CUT);
        watch_until_settled(SETTLE_MS);
    }
    world_run(FAILOVER_MS);
    cut_all_power();
    cluster_finish();
}

static void disk_is_not_mounted(void) {
    begin(3);
    unsigned home = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    publish(home, book, 3);
    server_end(home, END_STOP);
    fault_back_up(home);
    fault_wipe(home);
    server_start(home);
    world_run(SETTLE_MS);
    (void)client_wait(client_publish(home, book));
    server_end(home, END_STOP);
    fault_roll_back(home);
    cluster_finish();
}

/* The leader has the longer log, but only the follower has all messages. */
static void rescue_prefers_a_whole_replica(void) {
    begin(3);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 2));
    publish(a, book, 6);
    world_run(FAILOVER_MS);
    server_end(next_replica(a), END_KILL);
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    world.has_damage = true;
    stream_drop(server_stream(a, book->name), 3, false);
    journal_refill(&server_stream(a, book->name)->group, "its index file is lost");
    cluster_finish();
}

/* Only A and B have the last messages. B forgets them, and A is removed while it is down. */
static void peer_is_removed_beside_a_damaged_one(void) {
    begin(5);
    back_up(b);
    give_lead_to(a);
    link_sim_cut(a, c, true);
    publish(a, book, 3);
    server_end(a, END_KILL);
    server_end(b, END_KILL);
    fault_restore(b);
    server_start(b);
    world_run(SETTLE_MS);
    must(client_remove_peer(c, book, a), "a peer-remove");
    publish_in_vain();
    cluster_finish();
}

/* C is only down, and may have entries of the catalog that B has forgotten. */
static void rescue_waits_for_a_server_that_has_just_gone(void) {
    begin(3);
    for (c = 0; !leads_catalog(c);)
        c++;
    a = (c + 1) % 3;
    b = (c + 2) % 3;
    server_end(b, END_STOP);
    fault_back_up(b);
    fault_restore(b);
    world_run(pick(1000));
    server_end(c, END_KILL);
    server_start(b);
    world_run(SETTLE_MS);
    if (leads_catalog(a))
        seed_fail("the meta group goes on without a majority");
    cluster_finish();
}

/* Overwrites the payload of one message on the disk of a server. */
static void rot_message(unsigned n, const Value *value) {
    char text[PAYLOAD_BYTES_MAX];
    size_t len = strlen(ledger_payload(value, text));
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

/* No start reads the first messages. */
static void begin_with_old_messages(void) {
    world.is_never_cleaned = true;   /* the cleaner would find the rot */
    world.is_never_encrypted = true; /* rot_message looks for the payload */
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    publish(a, book, 200);
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++) {
        checkpoint(n);
        checkpoint(n);
    }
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

/* Returns when the new replica, B, has been filled. */
static void begin_move(void) {
    char subject[128];
    (void)snprintf(subject, sizeof subject, "$JS.API.ACCOUNT.STREAM.MOVE.$G.%s", book->name);
    (void)client_ask(a, book, subject, "");
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; world.now_ms < until_ms; world_step(1))
        for (b = 0; b < world.count; b++) {
            const Stream *stream = b == a ? NULL : server_stream(b, book->name);
            if (stream && !stream->group.fill_index && stream->state.messages == book->last_seq)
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

/* B has a checkpoint of its fill, and has forgotten the records that it wrote. */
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

/* The fill gives a message up, and the new replicas get it as damaged. */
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

/* ---- sync_interval: a majority may lose messages, but all replicas must agree afterwards ---- */

static void begin_unsynced(void) {
    world.sync_interval_ns = (uint64_t)3600 * NS_PER_S;
    begin(3);
    for (unsigned n = 0; n < world.count; n++)
        checkpoint(n);
    publish(a, book, 1 + pick(12));
    world_run(RETRY_MS);
    world.has_damage = true;
}

static void unsynced_majority_loses_power(void) {
    begin_unsynced();
    unsigned spared = pick(3);
    ledger_forget(book);
    for (unsigned n = 0; n < world.count; n++)
        if (n != spared)
            server_end(n, END_POWER_CUT);
    cluster_finish();
}

static void unsynced_cluster_loses_power(void) {
    begin_unsynced();
    if (pick(2))
        (void)cluster_make_book(BOOK_LOG, 3);
    if (pick(2))
        checkpoint(pick(3));
    ledger_forget(book);
    cut_all_power();
    cluster_finish();
}

/* The others give the sequences of its last messages to new ones. */
static void unsynced_longest_log_returns_last(void) {
    world.checkpoint_bytes = pick(2) ? CHECKPOINT_BYTES_MIN : 0; /* then it may need a snapshot */
    begin_unsynced();
    unsigned late = pick(3), via = (late + 1) % 3;
    checkpoint(late);
    ledger_forget(book);
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_POWER_CUT);
    server_start(via);
    server_start((late + 2) % 3);
    world_run(ELECTIONS_MS);
    for (unsigned left = pick(pick(2) ? 10 : 300); left && client_wait(client_publish(via, book));)
        left--;
    cluster_finish();
}

const ClusterScenario cluster_loss_scenarios[] = {
    SCENARIO(wiped_store_votes),
    SCENARIO(restored_store_votes),
    SCENARIO(copied_store_has_no_witness),
    SCENARIO(only_witness_is_slow),
    SCENARIO(restart_while_one_is_down),
    SCENARIO(all_stores_move_to_new_disks),
    SCENARIO(rotten_store_votes),
    SCENARIO(catalog_loses_its_birth),
    SCENARIO(member_loses_all_but_super),
    SCENARIO(member_loses_its_store_id),
    SCENARIO(member_loses_all_but_its_log),
    SCENARIO(member_loses_most_files),
    SCENARIO(deleted_stream_is_cut_off),
    SCENARIO(only_replica_is_asked_during_its_start),
    SCENARIO(leader_loses_both_followers),
    SCENARIO(catalog_loses_its_members),
    SCENARIO(backup_is_older_than_the_stream),
    SCENARIO(store_loses_its_last_write),
    SCENARIO(store_forgets_before_its_checkpoint),
    SCENARIO(store_forgets_before_its_witness_file),
    SCENARIO(healed_store_restarts_at_once),
    SCENARIO(message_rots_with_its_index_file),
    SCENARIO(index_file_rots_and_nobody_leads),
    SCENARIO(index_file_rots_after_a_move),
    SCENARIO(power_cuts_with_sync_interval),
    SCENARIO(disk_is_not_mounted),
    SCENARIO(rescue_prefers_a_whole_replica),
    SCENARIO(peer_is_removed_beside_a_damaged_one),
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
    SCENARIO(rescue_waits_for_a_server_that_has_just_gone),
    SCENARIO(unsynced_majority_loses_power),
    SCENARIO(unsynced_cluster_loses_power),
    SCENARIO(unsynced_longest_log_returns_last),
    {0},
};
