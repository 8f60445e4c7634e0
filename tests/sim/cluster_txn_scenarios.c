/* Runs in which a transaction over several streams could be split, or hold a stream for good. */
#include "cluster_stage.h"
#include "cluster_transfers.h"
#include "cluster_watchers.h"
#include "stream/call/api_error.h"

enum { LONG_HOLD_MS = 7000 };

/* By ascending group: the last of a transaction decides. */
static Book *buckets[3], *first, *second, *third;

static void begin_with_buckets(unsigned replicas) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    for (unsigned i = 0; i < 3; i++) {
        book = buckets[i] = cluster_make_book(BOOK_BUCKET, replicas);
        if (replicas > 1)
            give_lead_to(i);
    }
    first = book = buckets[0], second = buckets[1], third = buckets[2];
    watch_until_settled(SETTLE_MS);
    if (transfer_wait(transfer_send(pick(3), buckets, 3)))
        seed_fail("a healthy cluster refuses a transfer");
}

static Stream *leader_of(const Book *bucket) {
    const unsigned n = watch_leader_of(bucket);
    return n == NOBODY ? NULL : server_stream(n, bucket->name);
}

static void await_hold(const Book *bucket, bool is_held) {
    for (uint64_t until_ms = world.now_ms + SETTLE_MS;
         !leader_of(bucket) || (leader_of(bucket)->hold != HOLD_NONE) != is_held; world_run(1))
        if (world.now_ms > until_ms)
            seed_fail(is_held ? "%s is not held" : "%s stays held", bucket->name);
}

/* The last of so many buckets commits a second transfer, and the others do not hear of it. */
static void commit_unheard(unsigned count) {
    transfer_faults.loses_outcomes = true;
    (void)transfer_send(pick(3), buckets, count);
    await_hold(buckets[count - 2], true);
    world_run(200);
    const Transfer *read = transfer_read(pick(3), buckets[count - 1], first, true);
    if (transfer_wait(read) || transfer_count_read(read) != 2)
        seed_fail("the deciding stream has not committed");
}

static void expect_count(Book *own, Book *other, uint64_t count) {
    await_hold(own, false);
    watch_until_settled(SETTLE_MS);
    const Transfer *read = transfer_read(pick(3), own, other, true);
    if (transfer_wait(read) || transfer_count_read(read) != count)
        seed_fail("%s has not had %" PRIu64 " transfers", own->name, count);
}

/* A put that expects what the transfer has replaced must lose, whenever it comes. */
static void end_with_rival_puts(void) {
    for (unsigned i = 0; i < ELECTIONS_MS / 200; i++) {
        const Transfer *put = transfer_put(pick(3), first, second);
        world_run(200);
        if (transfer_is_answered(put) && transfer_wait(put) == 0)
            seed_fail("a held stream takes a put");
    }
    transfer_faults.loses_outcomes = false;
    fault_heal_all();
    expect_count(first, second, 2);
    cluster_finish();
}

static void held_stream_never_decides_alone(void) {
    begin_with_buckets(3);
    commit_unheard(2);
    world_run(LONG_HOLD_MS);
    must(client_info(pick(3), first), "the info of a held stream");
    end_with_rival_puts();
}

/* Each of them would hold the stream for round trips, long after its client has given up. The hold
 * ahead of them is a long one, or there are many short ones. */
static void held_stream_keeps_no_backlog(void) {
    enum { WAITING = 60, CLIENT_WAIT_MS = 5000 };
    const Transfer *waiting[WAITING];
    begin_with_buckets(3);
    fault_move_away(1, 250);
    world_run(SETTLE_MS);
    if (pick(2)) {
        transfer_faults.loses_outcomes = true;
        (void)transfer_send(0, buckets, 2);
        await_hold(first, true);
    } else { /* those that wait pass their check in the first stream, and fail in the second */
        (void)transfer_put(1, second, first);
    }
    for (unsigned i = 0; i < WAITING; i++)
        waiting[i] = transfer_send(pick(3), buckets, 2);
    world_run(CLIENT_WAIT_MS);
    for (unsigned i = 0; i < WAITING; i++)
        if (!transfer_is_answered(waiting[i]))
            seed_fail("a transaction still waits for the held stream");
    if (transfer_wait(waiting[WAITING - 1]) != HWTransactionAbortedErr)
        seed_fail("the last transaction is not aborted");
    transfer_faults.loses_outcomes = false;
    await_hold(first, false);
    cluster_finish();
}

static void held_stream_loses_its_leader(void) {
    begin_with_buckets(3);
    commit_unheard(2);
    server_end(0, (ServerEnd)pick(3));
    end_with_rival_puts();
}

static void hold_is_in_a_checkpoint(void) {
    begin_with_buckets(pick(2) ? 3 : 1);
    commit_unheard(2);
    for (unsigned n = 0; n < 3; n++)
        checkpoint(n);
    cut_all_power();
    end_with_rival_puts();
}

/* In the end no replica has seen the entries of the transaction. */
static void hold_is_in_a_snapshot(void) {
    begin_with_buckets(3);
    commit_unheard(2);
    for (unsigned n = 0; n < 3; n++) {
        server_end(n, END_KILL);
        fault_wipe(n);
        server_start(n);
        world_run(SETTLE_MS);
        const Stream *filled = server_stream(n, first->name);
        if (!filled || filled->hold == HOLD_NONE)
            seed_fail("the new replica on n%u is not held", n);
    }
    end_with_rival_puts();
}

static void held_stream_is_scaled(void) {
    const unsigned replicas = pick(2) ? 3 : 1;
    begin_with_buckets(replicas);
    commit_unheard(2);
    (void)client_scale(pick(3), first, 4 - replicas);
    (void)client_scale(pick(3), second, 4 - replicas);
    end_with_rival_puts();
}

/* It gets its replicas only after the outcome. Its server learns of the change after the others
 * have restarted, so they do not know who serves the stream. */
static void held_stream_is_scaled_over_a_restart(void) {
    begin_with_buckets(1);
    commit_unheard(2);
    const unsigned own = watch_leader_of(first), other = (own + 1) % world.count;
    fault_move_away(own, 80);
    restart(own, END_KILL);
    world_run(pick(1500));
    (void)client_scale(other, first, 3);
    for (unsigned ms = 0; ms < ELECTIONS_MS && !server_stream(other, first->name); ms++)
        world_step(1);
    fault_isolate(own);
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (n != own)
            restart(n, END_STOP);
    restart(own, END_KILL);
    world_run(ELECTIONS_MS);
    fault_heal_all();
    end_with_rival_puts();
}

static void held_stream_steps_down(void) {
    begin_with_buckets(3);
    commit_unheard(2);
    (void)client_step_down(pick(3), first);
    world_run(pick(3000));
    end_with_rival_puts();
}

/* The first leader's step waits in a link while the next leader is told of an abort. */
static void decision_comes_after_the_abort(void) {
    begin_with_buckets(3);
    link_sim_cut(0, 1, true);
    const Transfer *late = transfer_send(2, buckets, 2);
    await_hold(first, true);
    world_run(RETRY_MS);
    fault_isolate(0);
    await_hold(first, false);
    for (unsigned n = 0; n < 3; n++) {
        link_sim_cut(0, n, false);
        link_sim_cut(n, 0, false);
    }
    if (transfer_wait(late) != HWTransactionAbortedErr)
        seed_fail("the late transfer is not aborted");
    expect_count(second, first, 1);
    cluster_finish();
}

static void outcome_comes_twice(void) {
    begin_with_buckets(3);
    commit_unheard(2);
    const uint64_t before = leader_of(first)->state.last_seq;
    transfer_faults = (TransferFaults){.asks_twice = true};
    expect_count(first, second, 2);
    if (leader_of(first)->state.last_seq != before + 1)
        seed_fail("the part is stored twice");
    cluster_finish();
}

/* Neither a limit that comes later nor full disks refuse a part that is committed. */
static void committed_part_meets_limits(void) {
    char subject[64], config[256];
    begin_with_buckets(3);
    commit_unheard(2);
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.UPDATE.%s", first->name);
    (void)snprintf(config, sizeof config,
                   "{\"name\":\"%s\",\"description\":\"0\",\"subjects\":[\"s0.*\"],%s,"
                   "\"num_replicas\":3,\"allow_direct\":true,\"max_msgs_per_subject\":2,"
                   "\"max_msg_size\":1}",
                   first->name, first->storage);
    (void)client_ask(pick(3), first, subject, config);
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < 3; n++) {
        machine_enter(n);
        disk_sim_set_capacity(disk_sim_used() + 1);
    }
    world_run(FAILOVER_MS);
    transfer_faults.loses_outcomes = false;
    await_hold(first, false);
    fault_heal_all();
    expect_count(first, second, 2);
    if (leader_of(first)->config->max_msg_size != 1)
        seed_fail("the update has not followed");
    must(client_scale(pick(3), first, 3), "an update");
    cluster_finish();
}

/* commit_unheard has read the new balance of the deciding stream. */
static void reader_meets_a_held_stream(void) {
    begin_with_buckets(pick(2) ? 3 : 1);
    commit_unheard(2);
    for (unsigned n = 0; n < 3; n++)
        if (transfer_wait(transfer_read(n, first, second, true)) == 0)
            seed_fail("a held stream is read");
    transfer_faults.loses_outcomes = false;
    const Transfer *read = transfer_read(pick(3), first, second, true);
    if (transfer_wait(read) || transfer_count_read(read) != 2)
        seed_fail("the read does not follow the outcome");
    cluster_finish();
}

/* The client's server hears from the deciding stream's leader later than it has the answer. */
static void transfer_then_get(void) {
    begin_with_buckets(3);
    watch_until_settled(SETTLE_MS);
    link_sim_cut(1, 2, true);
    if (transfer_wait(transfer_send(2, buckets, 2)))
        seed_fail("the transfer fails");
    const Transfer *read = transfer_read(2, second, first, false);
    world_run(RETRY_MS);
    link_sim_cut(1, 2, false);
    if (transfer_wait(read))
        seed_fail("the get fails");
    cluster_finish();
}

static void deciding_stream_is_deleted(void) {
    begin_with_buckets(3);
    commit_unheard(3);
    must(client_delete(pick(3), third), "a deletion");
    if (pick(2))
        (void)cluster_make_book(BOOK_BUCKET, 3); /* it takes the name */
    transfer_faults.loses_outcomes = false;
    expect_count(first, second, 1);
    expect_count(second, first, 1);
    cluster_finish();
}

static void middle_stream_is_deleted(void) {
    begin_with_buckets(3);
    commit_unheard(3);
    must(client_delete(pick(3), second), "a deletion");
    transfer_faults.loses_outcomes = false;
    expect_count(first, third, 2);
    cluster_finish();
}

/* The deciding stream has later transactions before the held one asks. */
static void deciding_stream_goes_on(void) {
    begin_with_buckets(3);
    transfer_faults.loses_outcomes = true;
    (void)transfer_send(pick(3), (Book *[]){first, third}, 2);
    await_hold(first, true);
    world_run(200);
    fault_isolate(0);
    server_end(0, END_KILL);
    (void)transfer_send(1, (Book *[]){second, third}, 2);
    await_hold(second, true);
    world_run(FAILOVER_MS);
    transfer_faults.loses_outcomes = false;
    fault_heal_all();
    expect_count(first, third, 2);
    expect_count(second, third, 2);
    cluster_finish();
}

static void unsynced_transfer_loses_power(void) {
    world.sync_interval_ns = (uint64_t)60 * NS_PER_S;
    begin_with_buckets(1);
    commit_unheard(2);
    server_end(watch_leader_of(pick(2) ? first : second), END_POWER_CUT);
    end_with_rival_puts();
}

/* A stream that is certain not to have got the transaction holds no other. */
static void deciding_stream_is_down(void) {
    begin_with_buckets(1);
    const unsigned up = watch_leader_of(first), down = watch_leader_of(second);
    if (up == down)
        seed_fail("both streams are on one server");
    server_end(down, END_KILL);
    world_run(ELECTIONS_MS);
    if (transfer_wait(transfer_send(up, buckets, 2)) != JSStreamOfflineErr)
        seed_fail("the transfer is not refused");
    publish(up, first, 1);
    cluster_finish();
}

/* The disk of a stream's only replica goes back to when an earlier transaction held it. */
static void restored_stream_is_held(void) {
    begin_with_buckets(1);
    const unsigned n = watch_leader_of(first);
    commit_unheard(2);
    fault_back_up(n);
    transfer_faults.loses_outcomes = false;
    expect_count(first, second, 2);
    if (transfer_wait(transfer_send(n, buckets, 2)))
        seed_fail("the next transfer fails");
    server_end(n, END_KILL);
    fault_restore(n);
    transfers_forget();
    server_start(n);
    await_hold(first, false);
    watch_until_settled(SETTLE_MS);
    if (transfer_wait(transfer_send(n, buckets, 2)))
        seed_fail("the restored stream takes no transfer");
    cluster_finish();
}

/* One server is left, with all that the streams know. */
static void held_stream_is_rescued(void) {
    begin_with_buckets(3);
    commit_unheard(2);
    world_run(FAILOVER_MS);
    for (unsigned n = 1; n < 3; n++) {
        server_end(n, END_KILL);
        fault_wipe(n);
    }
    world_run(ELECTIONS_MS);
    must(client_ask(0, NULL, "$JS.API.META.RESCUE", "{\"quorum_needed\":1}"), "the rescue");
    world_run(ELECTIONS_MS);
    for (unsigned n = 1; n < 3; n++) {
        server_start(n);
        world_run(SETTLE_MS);
    }
    end_with_rival_puts();
}

/* The entry that has stored a transfer's message rots in a stream's only replica. */
static void entry_of_a_transfer_rots(void) {
    char path[64], subject[64], body[32];
    world.checkpoint_bytes = (uint64_t)CHECKPOINT_BYTES_MIN << 6;
    begin_with_buckets(1);
    Book *victim = buckets[pick(3)];
    const unsigned n = watch_leader_of(victim);
    const uint64_t seq = leader_of(victim)->state.last_seq;
    const LogPosition place = msg_index_get(leader_of(victim)->index, seq)->place;
    publish(n, victim, 2);
    server_end(n, END_KILL);
    damage_note_corruption(n);
    (void)snprintf(path, sizeof path, "/sim/log/%" PRIu64 ".log", log_position_segment(place));
    for (unsigned i = 0; i < 4; i++)
        (void)disk_sim_flip(path, log_position_offset(place) + RECORD_HEADER_BYTES + i, 0);
    server_start(n);
    watch_until_settled(SETTLE_MS);
    const Stream *stream = leader_of(victim);
    if (stream->hold != HOLD_NONE || stream->state.last_seq != seq + 2 ||
        !stream_is_damaged(stream, seq))
        seed_fail("the lost entry does not keep its sequences");
    transfers_forget();
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PURGE.%s", victim->name);
    (void)snprintf(body, sizeof body, "{\"seq\":%" PRIu64 "}", seq + 1);
    must(client_ask(n, victim, subject, body), "a purge");
    cluster_finish();
}

static void transfers_are_watched(void) {
    begin_with_buckets(3);
    for (unsigned i = 0; i < 12; i++) {
        if (i < 3)
            watchers_add(i, buckets[pick(3)]);
        if (transfer_wait(transfer_send(pick(3), buckets, 1 + pick(3))))
            seed_fail("a transfer fails");
    }
    cluster_finish();
}

/* A replica of an older release would stop at the entry. */
static void transaction_needs_the_level(void) {
    begin_with_buckets(3);
    const uint64_t before = leader_of(first)->group.index_last;
    server_end(2, END_KILL);
    const JetStream *js = world.servers[0].all[0]->jetstream;
    uint64_t number;
    void *value;
    world_run(ELECTIONS_MS);
    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);) {
        RemoteServer *server = value;
        atomic_count_set(&server->required_level, 0); /* the catalog has committed none */
        if (slice_equal(remote_server_name(server), LIT("n2")))
            atomic_count_set(&server->level, REGIONS_LEVEL - 1);
    }
    for (unsigned count = 1; count <= 2; count++)
        if (transfer_wait(transfer_send(0, buckets, count)) != JSClusterUnSupportFeatureErr)
            seed_fail("a transaction is not refused");
    if (leader_of(first)->group.index_last != before)
        seed_fail("a refused transaction has an entry");
    for (size_t at = 0; map64_next(&js->servers, &at, &number, &value);)
        atomic_count_set(&((RemoteServer *)value)->required_level, REGIONS_LEVEL);
    cluster_finish();
}

/* The stream with one replica is the newer one, and its server dies during the transaction. */
static void most_replicas_decide(void) {
    begin_with_buckets(3);
    Book *single = pick(2) ? cluster_make_book(BOOK_BUCKET, 1) : second;
    must(client_scale(pick(3), single, 1), "a scaling");
    watch_until_settled(SETTLE_MS);
    if (pick(2))
        cut_all_power();
    watch_until_settled(SETTLE_MS);
    const unsigned down = watch_leader_of(single), up = (down + 1) % world.count;
    transfer_faults.loses_outcomes = true;
    (void)transfer_send(pick(3), (Book *[]){first, single}, 2);
    world_run(pick(200));
    server_end(down, END_KILL);
    transfer_faults.loses_outcomes = false;
    publish_within(up, first, ELECTIONS_MS);
    cluster_finish();
}

/* One server has not heard of a scaling, so each transaction holds what the other waits for. */
static void transactions_take_opposite_orders(void) {
    begin_with_buckets(3);
    link_sim_set_path(0, 1, (LinkPath){.delay_ms = 100});
    link_sim_set_path(1, 0, (LinkPath){.delay_ms = 100});
    for (unsigned i = 0; i < world.servers[1].all[0]->count; i++) {
        Worker *worker = world.servers[1].all[i];
        jetstream_find(worker->jetstream, bus_account(worker->bus, 0), slice_of_text(second->name))
            ->replication.replicas = 2;
    }
    const Transfer *one = transfer_send(0, buckets, 2), *other = transfer_send(1, buckets, 2);
    await_hold(first, true);
    await_hold(second, true);
    if (transfer_wait(one) == UINT64_MAX || transfer_wait(other) == UINT64_MAX)
        seed_fail("two transactions wait for each other");
    cluster_finish();
}

const ClusterScenario cluster_txn_scenarios[] = {
    SCENARIO(held_stream_never_decides_alone),
    SCENARIO(held_stream_keeps_no_backlog),
    SCENARIO(held_stream_loses_its_leader),
    SCENARIO(hold_is_in_a_checkpoint),
    SCENARIO(hold_is_in_a_snapshot),
    SCENARIO(held_stream_is_scaled),
    SCENARIO(held_stream_is_scaled_over_a_restart),
    SCENARIO(held_stream_steps_down),
    SCENARIO(decision_comes_after_the_abort),
    SCENARIO(outcome_comes_twice),
    SCENARIO(committed_part_meets_limits),
    SCENARIO(reader_meets_a_held_stream),
    SCENARIO(transfer_then_get),
    SCENARIO(deciding_stream_is_deleted),
    SCENARIO(middle_stream_is_deleted),
    SCENARIO(deciding_stream_goes_on),
    SCENARIO(unsynced_transfer_loses_power),
    SCENARIO(deciding_stream_is_down),
    SCENARIO(restored_stream_is_held),
    SCENARIO(transaction_needs_the_level),
    SCENARIO(held_stream_is_rescued),
    SCENARIO(entry_of_a_transfer_rots),
    SCENARIO(transfers_are_watched),
    SCENARIO(most_replicas_decide),
    SCENARIO(transactions_take_opposite_orders),
    {0},
};
