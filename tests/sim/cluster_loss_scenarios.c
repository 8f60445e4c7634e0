/* Runs in which stores lose what they had: wiped, restored, rotten, or without syncs. */
#include "cluster_stage.h"
#include "file_damage.h"
#include "journal/raft/replica_private.h"
#include "store/index_file/index_file.h"
#include "stream/message/stream_read.h"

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
    world_run(FAILOVER_MS); /* B writes its WITNESS file */
    fault_isolate(c);
    fault_back_up(b);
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

/* A has restarted too. Its peer heartbeats arrive, but its lanes bring nothing. */
static void only_witness_is_slow(void) {
    forget_behind_c(fault_roll_back, FAILOVER_MS);
    fault_heal_all();
    link_sim_cut(a, c, true);
    link_sim_set_path(a, b, (LinkPath){.delay_ms = 2}); /* no frame slips between two breaks */
    for (unsigned lane = 0; lane < CLUSTER_LANES; lane++)
        link_sim_slow_lane(a, b, lane, true);
    for (uint64_t until_ms = world.now_ms + 2700; world.now_ms < until_ms; world_step(1))
        if (pick(100) == 0)
            (void)client_publish(c, book);
    for (unsigned lane = 0; lane < CLUSTER_LANES; lane++)
        link_sim_slow_lane(a, b, lane, false);
    cluster_finish();
}

/* A has restarted too, and dies as soon as B has heard it: before it could win an election. */
static void only_witness_speaks_and_dies(void) {
    forget_behind_c(fault_roll_back, FAILOVER_MS);
    fault_heal_all();
    do
        world_step(1);
    while (witness_is_waiting(world.servers[b].all[0]->journal->store->witness));
    server_end(a, END_KILL);
    publish_in_vain();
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
    damage_note_corruption(b);
    for (unsigned i = 0; i < SECTOR_BYTES; i++)
        (void)disk_sim_flip("/sim/log/1.log", SECOND_BLOCK + i, pick(DISK_SIM_FLIPS));
    server_start(b);
    cluster_finish();
}

/* The others know B by the id in SUPER, and its checkpoint has the replica of its second store. */
static void member_has_files_of_two_stores(void) {
    uint64_t len;
    Buf super = {0};
    world.is_never_encrypted = true;
    begin(3);
    server_end(b, END_STOP);
    machine_enter(b);
    const char *bytes = disk_sim_bytes("/sim/SUPER.a", &len);
    buf_append_bytes(&super, bytes, len);
    fault_wipe(b);
    server_start(b);
    watch_until_settled(3 * SETTLE_MS);
    checkpoint(b);
    server_end(b, END_STOP);
    machine_enter(b);
    disk_sim_put("/sim/SUPER.a", super.ptr, super.len);
    disk_sim_put("/sim/SUPER.b", super.ptr, super.len);
    buf_done(&super);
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
    damage_note_corruption(b);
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

/* The stream serves until its server hears the meta leader, so its name stays taken. */
static void deleted_stream_is_cut_off(void) {
    begin(3);
    Book *old = cluster_make_book(BOOK_LOG, 1);
    unsigned home = watch_leader_of(old), other = (home + 1) % world.count;
    fault_isolate(home);
    world_run(ELECTIONS_MS);
    must(client_delete(other, old), "a delete");
    if (client_wait(client_create(other, book = client_new_book(BOOK_LOG, 1))))
        seed_fail("two streams have one name");
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    must(client_create(other, book), "a create");
    publish(other, book, 20);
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
    if (pick(2)) /* else the group is quiescent */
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
    damage_note_corruption(b);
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
    grow_damaged_log(b, single, 30);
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
    return !catalog->replica->snapshots.receiver && !stream->group.replica->snapshots.receiver;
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

/* Its replica of that stream is made only when the account returns, and has forgotten nothing. */
static void healed_store_lacks_the_account_of_a_new_stream(void) {
    begin(3);
    back_up(b);
    server_end(b, END_KILL);
    fault_restore(b);
    server_start(b);
    watch_until_settled(SETTLE_MS);
    Book *later = client_new_book(BOOK_LOG, 3);
    world.servers[b].is_paused = true; /* it gets a replica, and applies that too late */
    (void)client_create(a, later);
    world_run(RETRY_MS);
    world.servers[b].is_paused = false;
    fault_take_account(b);
    world_run(ELECTIONS_MS);
    fault_heal(b);
    publish_within(a, later, SETTLE_MS);
    cluster_finish();
}

static void rot_if_index_file(const char *path) {
    if (strstr(path, "/idx/"))
        file_rot(path);
    else if (strstr(path, "/parity."))
        file_cut(path);
}

/* A byte of its first section, and its parity: both copies of the positions stay whole. */
static void flip_if_index_file(const char *path) {
    if (strstr(path, "/idx/") || strstr(path, "/parity."))
        (void)disk_sim_flip(path, 4096, 1);
}

/* Only the place of the message is left, and no repair can tell whether another one fits. */
static void begin_with_rot_in_a_message_and_its_index_file(void (*harm)(const char *path)) {
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    publish(a, book, INDEX_FILE_PAGE_SLOTS);
    watch_until_settled(SETTLE_MS);
    server_stream(b, book->name)->group.wants_index_file = true;
    checkpoint(b);
    LogPosition place = msg_index_get(server_stream(b, book->name)->index, 3)->place;
    server_end(b, END_STOP);
    fault_rot_at(b, place);
    files_harm_all(harm);
}

static void replica_starts_with_a_message_beyond_repair(void) {
    world.is_never_cleaned = true; /* the cleaner would make a second copy of the message */
    begin_with_rot_in_a_message_and_its_index_file(flip_if_index_file);
    server_start(b);
    const Stream *stream = server_stream(b, book->name);
    if (!stream->state.damaged)
        seed_fail("no message is damaged");
    if (!journal_is_damaged(&stream->group))
        seed_fail("the replica takes part with a message that it cannot repair");
    cluster_finish();
}

/* The second start has a whole index again, in which the message has no subject. */
static void replica_restarts_with_a_message_beyond_repair(void) {
    world.is_never_cleaned = true;
    begin_with_rot_in_a_message_and_its_index_file(flip_if_index_file);
    fault_isolate(b);
    server_start(b);
    checkpoint(b);
    restart(b, (ServerEnd)pick(3));
    if (!journal_is_damaged(&server_stream(b, book->name)->group))
        seed_fail("the replica takes part with a message that it cannot repair");
    cluster_finish();
}

/* A new replica knows no voters until its snapshot is installed. */
static void first_snapshot_rots_with_its_index_file(void) {
    Stream *stream;
    world.is_never_cleaned = true;
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    publish(a, book, 3 * INDEX_FILE_PAGE_SLOTS);
    server_end(b, END_STOP);
    fault_wipe(b);
    server_start(b);
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS;
         !(stream = server_stream(b, book->name)) || stream->state.last_seq < INDEX_FILE_PAGE_SLOTS;
         world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("no snapshot comes");
    journal_snapshot_failed(&stream->group);
    fault_isolate(b);
    stream->group.wants_index_file = true;
    checkpoint(b);
    checkpoint(b);
    const LogPosition place = msg_index_get(stream->index, 3)->place;
    server_end(b, END_STOP);
    fault_rot_at(b, place);
    files_harm_all(flip_if_index_file);
    server_start(b);
    cluster_finish();
}

static void message_rots_with_its_index_file(void) {
    begin_with_rot_in_a_message_and_its_index_file(rot_if_index_file);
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
    begin(3);
    for (unsigned i = 0; i < 3; i++) {
        publish(b, book, 5);
        const unsigned n = pick(3);
        damage_note_loss(n);
        restart(n, END_POWER_CUT);
        watch_until_settled(SETTLE_MS);
    }
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++)
        damage_note_loss(n);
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
    damage_note_loss(a);
    stream_drop(server_stream(a, book->name), 3, false);
    journal_want_whole_snapshot(&server_stream(a, book->name)->group, "its index file is lost");
    cluster_finish();
}

/* The stream is never idle, and far from the next regular digest. */
static void shift_sequences(unsigned n) {
    char subject[128];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PURGE.%s", book->name);
    damage_note_loss(n);
    Stream *stream = server_stream(n, book->name);
    watch_outvote(stream->group.id, journal_replica(&stream->group));
    stream->state.last_seq += 1000;
    for (unsigned i = 0; !journal_is_damaged(&server_stream(n, book->name)->group); i++) {
        if (i == 6)
            seed_fail("n%u keeps its different sequences", n);
        (void)client_ask(a, book, subject, "{\"keep\":1000}");
        world_run(RETRY_MS);
    }
    cluster_finish();
}

static void follower_with_other_sequences_stops_at_once(void) {
    begin(3);
    shift_sequences(b);
}

static void leader_with_other_sequences_stops_at_once(void) {
    begin(3);
    shift_sequences(watch_leader_of(book));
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

/* ---- sync_interval: a majority may lose messages, but all replicas must agree afterwards ---- */

static void begin_unsynced(void) {
    world.sync_interval_ns = (uint64_t)3600 * NS_PER_S;
    begin(3);
    for (unsigned n = 0; n < world.count; n++)
        checkpoint(n);
    publish(a, book, 1 + pick(12));
    world_run(RETRY_MS);
    for (unsigned n = 0; n < world.count; n++)
        damage_note_loss(n);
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
    SCENARIO(only_witness_speaks_and_dies),
    SCENARIO(restart_while_one_is_down),
    SCENARIO(all_stores_move_to_new_disks),
    SCENARIO(rotten_store_votes),
    SCENARIO(catalog_loses_its_birth),
    SCENARIO(member_loses_all_but_super),
    SCENARIO(member_loses_its_store_id),
    SCENARIO(member_loses_all_but_its_log),
    SCENARIO(member_loses_most_files),
    SCENARIO(member_has_files_of_two_stores),
    SCENARIO(deleted_stream_is_cut_off),
    SCENARIO(only_replica_is_asked_during_its_start),
    SCENARIO(leader_loses_both_followers),
    SCENARIO(catalog_loses_its_members),
    SCENARIO(backup_is_older_than_the_stream),
    SCENARIO(store_loses_its_last_write),
    SCENARIO(store_forgets_before_its_checkpoint),
    SCENARIO(store_forgets_before_its_witness_file),
    SCENARIO(healed_store_restarts_at_once),
    SCENARIO(healed_store_lacks_the_account_of_a_new_stream),
    SCENARIO(replica_starts_with_a_message_beyond_repair),
    SCENARIO(replica_restarts_with_a_message_beyond_repair),
    SCENARIO(first_snapshot_rots_with_its_index_file),
    SCENARIO(message_rots_with_its_index_file),
    SCENARIO(index_file_rots_and_nobody_leads),
    SCENARIO(index_file_rots_after_a_move),
    SCENARIO(power_cuts_with_sync_interval),
    SCENARIO(disk_is_not_mounted),
    SCENARIO(rescue_prefers_a_whole_replica),
    SCENARIO(follower_with_other_sequences_stops_at_once),
    SCENARIO(leader_with_other_sequences_stops_at_once),
    SCENARIO(peer_is_removed_beside_a_damaged_one),
    SCENARIO(rescue_waits_for_a_server_that_has_just_gone),
    SCENARIO(unsynced_majority_loses_power),
    SCENARIO(unsynced_cluster_loses_power),
    SCENARIO(unsynced_longest_log_returns_last),
    {0},
};
