/* Runs in which a server's memory differs from its log: clocks, consumers, sources, restores. */
#include <stdio.h>

#include "catalog/catalog_takeover.h"
#include "cluster_stage.h"
#include "stream/lifecycle/stream_assignment.h"

enum { TEXT_BYTES = 128, FOLLOW_MS = 15 * 1000 };
/* Less than the shortest election time-out. */
enum { AT_ONCE_MS = 900 };

/* ---- clocks ---- */

/* B reads its wrong clock only to save a consumer. */
static void follower_was_a_day_ahead(void) {
    enum { DAY_S = 24 * 3600 };
    begin_with(BOOK_LOG, "\"max_age\":3600000000000");
    must(client_add_consumer(a, book), "a consumer");
    publish(a, book, 3);
    watch_until_settled(SETTLE_MS);
    fault_set_clock(b, DAY_S);
    checkpoint(b);
    fault_set_clock(b, -DAY_S);
    give_lead_to(b);
    publish(b, book, 1);
    cluster_finish();
}

/* B saves its state minutes after the entries that it has yet to get. No clock is wrong. */
static void late_follower_sees_no_clock_step(void) {
    enum { AWAY_MS = 150 * 1000 };
    char body[TEXT_BYTES];
    begin_with(BOOK_LOG, "\"allow_msg_ttl\":true");
    must(client_add_consumer(a, book), "a consumer");
    publish(a, book, 1);
    (void)snprintf(body, sizeof body, "{\"subject\":\"s0.%u\",\"ttl\":\"200s\"}", book->at[1]->key);
    must(client_ask(a, book, "$JS.API.HW.TOUCH.S0", body), "a touch");
    Book *single = cluster_make_book(BOOK_LOG, 1);
    b = watch_leader_of(single);
    give_lead_to(a = next_replica(b));
    fault_isolate(b);
    publish(a, book, 1);
    world_run(AWAY_MS);
    for (unsigned i = 0; i < 2; i++) {
        publish(b, single, 1); /* a checkpoint needs something new in the log */
        checkpoint(b);
    }
    restart(b, END_KILL);
    cluster_finish();
}

/* ---- resets ---- */

/* The consumer has delivered all six messages, and a pull waits. */
static void begin_with_a_pull(void) {
    begin(3);
    must(client_add_consumer(a, book), "a consumer");
    (void)client_pull(a, book, 100);
    world_run(RETRY_MS);
}

static Request *reset(const char *body) {
    return client_ask(a, book, "$JS.API.CONSUMER.RESET.S0.C", body);
}

static void two_resets_are_in_flight(void) {
    begin_with_a_pull();
    (void)reset("{\"seq\":5}");
    must(reset("{\"seq\":1}"), "a reset");
    world_run(RETRY_MS);
    give_lead_to(b);
    cluster_finish();
}

static void ack_follows_a_reset(void) {
    static const char ack[] = "$JS.ACK.S0.C.1.1.1.0.0";
    begin_with_a_pull();
    (void)reset("{\"seq\":1}");
    (void)client_ask(a, book, ack, "+ACK");
    world_run(RETRY_MS);
    must(client_ask(a, book, ack, "+ACK"), "an ack");
    book->at[1]->acked = YES;
    give_lead_to(b);
    cluster_finish();
}

/* A still leads a stream that the others have deleted and made anew. */
static void calls_wait_on_a_deleted_stream(void) {
    begin(3);
    if (leads_catalog(a))
        give_lead_to(a = b);
    b = next_replica(a);
    world.servers[a].is_disk_stalled = true;
    must(client_delete(b, book), "a delete");
    bool is_made_anew = pick(2);
    if (is_made_anew)
        must(client_create(b, book = client_new_book(BOOK_LOG, 3)), "a create");
    (void)client_purge(a, book);
    (void)client_add_consumer(a, book);
    (void)client_info(a, book);
    world_run(RETRY_MS);
    world.servers[a].is_disk_stalled = false;
    world_run(FAILOVER_MS);
    if (!is_made_anew && book->unanswered)
        seed_fail("a call does not hear that the stream is gone");
    cluster_finish();
}

/* ---- origins that remove what their mirror or source has acknowledged ---- */

static Book *follower;

/* A leads the origin. C has the only replica of the follower. */
static void begin_with_a_follower(BookKind kind) {
    begin_with(kind, "\"storage\":\"file\"");
    book->purge_asked = VALUES_MAX; /* the follower's acks remove messages */
    follower = client_new_follower(book, 1);
    must(client_create(a, follower), "a create");
    c = watch_leader_of(follower);
    a = next_replica(c);
    b = next_replica(a);
    give_lead_to(a);
    world_run(FOLLOW_MS);
}

static void finish_following(void) {
    fault_heal_all();
    world_run(FOLLOW_MS);
    uint64_t has = server_stream(c, follower->name)->state.messages;
    uint64_t due = server_stream(watch_leader_of(book), book->name)->state.last_seq;
    if (has != due)
        seed_fail("%s has %" PRIu64 " of %" PRIu64 " messages", follower->name, has, due);
    cluster_finish();
}

/* A source must not acknowledge what it has not stored. */
static void first_deliveries_are_lost(void) {
    begin_with_a_follower(BOOK_QUEUE);
    link_sim_cut(a, c, true);
    publish(a, book, 2);
    link_sim_break(a, c);
    link_sim_cut(a, c, false);
    world_run(RETRY_MS);
    publish(a, book, 2);
    finish_following();
}

/* A delivers a message and applies its delete. The next leader never hears of the delivery, and
 * gives its number to another message. */
static void next_leader_numbers_deliveries_anew(void) {
    begin_with_a_follower(BOOK_QUEUE);
    publish(a, book, 1);
    world.servers[a].is_disk_stalled = true;
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    (void)client_ask(a, book, "$JS.API.STREAM.MSG.DELETE.S0", "{\"seq\":2,\"no_erase\":true}");
    world_run(RETRY_MS);
    Stream *stream = server_stream(a, book->name);
    journal_pause(stream->js->journal, &stream->group, NULL, NULL);
    world.servers[a].is_disk_stalled = false;
    world_run(RETRY_MS);
    server_end(a, END_KILL);
    publish_within(b, book, FAILOVER_MS);
    publish(b, book, 2);
    finish_following();
}

/* A has the queue, and leads its follower. The queue asks for an ack of messages that the follower
 * never commits, and then A loses that lead. */
static void deposed_follower_is_asked_for_an_ack(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    Book *queue = cluster_make_book(BOOK_QUEUE, 1);
    queue->purge_asked = VALUES_MAX;
    must(client_create(0, book = follower = client_new_follower(queue, 3)), "a create");
    give_lead_to(a = watch_leader_of(queue));
    b = next_replica(a);
    c = next_replica(b);
    book = queue;
    world_run(FOLLOW_MS);
    world.servers[b].is_disk_stalled = world.servers[c].is_disk_stalled = true;
    publish(a, queue, 2);
    world_run(FAILOVER_MS);
    fault_isolate(a);
    restart(b, END_POWER_CUT);
    restart(c, END_POWER_CUT);
    world_run(ELECTIONS_MS);
    finish_following();
}

/* The log does not keep the follower's consumer while the origin has limits retention. */
static void origin_gets_interest_retention(void) {
    begin_with_a_follower(BOOK_LOG);
    book->storage = "\"retention\":\"interest\"";
    (void)client_scale(a, book, 3);
    for (unsigned i = 0; i < 20; i++) {
        (void)client_publish(a, book);
        world_run(pick(3));
    }
    world_run(RETRY_MS);
    if (pick(2))
        restart(pick(2) ? a : b, END_KILL);
    publish_within(b, book, FAILOVER_MS);
    finish_following();
}

/* The follower's consumer is of the time of limits retention, and acknowledges nothing. */
static void follower_is_cut_off_after_interest_retention(void) {
    begin_with_a_follower(BOOK_LOG);
    book->storage = "\"retention\":\"interest\"";
    must(client_scale(a, book, 3), "an update");
    world_run(pick(2) ? 0 : FOLLOW_MS);
    link_sim_cut(a, c, true);
    publish(a, book, 4);
    link_sim_break(a, c);
    finish_following();
}

/* The follower remembers the ids of messages whose times go back. */
static void origin_was_an_hour_ahead(void) {
    enum { HOUR_S = 3600 };
    begin(3);
    follower = client_new_follower(book, 1);
    follower->is_mirror = true;
    follower->storage = "\"duplicate_window\":7200000000000";
    must(client_create(a, follower), "a create");
    for (int64_t seconds = HOUR_S; seconds >= -HOUR_S; seconds -= 2 * (int64_t)HOUR_S) {
        for (unsigned n = 0; n < world.count; n++)
            fault_set_clock(n, seconds);
        world_run(FAILOVER_MS);
        publish(a, book, 10);
    }
    world_run(FOLLOW_MS);
    c = watch_leader_of(follower);
    checkpoint(c);
    publish(a, book, 1);
    checkpoint(c);
    restart(c, END_STOP);
    finish_following();
}

static void expect_same_total(void) {
    char totals[2][TEXT_BYTES];
    Book *const both[] = {book, follower};

    for (size_t i = 0; i < 2; i++) {
        Stream *stream = server_stream(watch_leader_of(both[i]), both[i]->name);
        StoredMsg last;
        if (stream_read(stream, stream->state.last_seq, &last) != OK)
            seed_fail("the last message of %s is not in memory", both[i]->name);
        (void)snprintf(totals[i], TEXT_BYTES, "%.*s", SLICE_ARG(last.payload));
        stored_msg_done(&last);
    }
    if (strcmp(totals[0], totals[1]) != 0)
        seed_fail("the counter has %s, and its source %s", totals[0], totals[1]);
}

/* A replicated counter sources another one under a new subject. */
static void counter_is_sourced_under_faults(void) {
    enum { STEPS = 300 };
    begin_with(BOOK_COUNTER, "\"storage\":\"file\"");
    follower = client_new_follower(book, 3);
    follower->is_mirror = false;
    follower->storage = "\"allow_msg_counter\":true,\"max_msgs_per_subject\":1,"
                        "\"subject_transform\":{\"src\":\"s0.*\",\"dest\":\"sum.$1\"}";
    must(client_create(a, follower), "a create");
    for (unsigned i = 0; i < STEPS; i++) {
        unsigned what = pick(100), n = pick(3);
        if (what < 3)
            fault_any(n, UINT32_MAX);
        else if (what < 9)
            fault_heal_all();
        else if (what < 11)
            (void)client_step_down(n, pick(2) ? book : follower);
        else if (what < 12)
            (void)client_scale(n, follower, 1 + pick(3));
        else
            (void)client_publish(n, book);
        world_run(pick(pick(10) ? 10 : 1000));
    }
    fault_heal_all();
    world_run(2 * FOLLOW_MS);
    publish_within(a, book, SETTLE_MS);
    world_run(FAILOVER_MS);
    expect_same_total();
    must(client_delete(a, follower), "a delete"); /* the ledger expects copies */
    cluster_finish();
}

/* The follower's first leader logs its config, and may not acknowledge messages meanwhile. */
static void new_follower_of_a_queue_copies_at_once(void) {
    begin_with(BOOK_QUEUE, "\"storage\":\"file\"");
    book->purge_asked = VALUES_MAX;
    publish(a, book, 2);
    must(client_create(a, follower = client_new_follower(book, 3)), "a create");
    world_run(AT_ONCE_MS);
    c = watch_leader_of(follower);
    if (server_stream(c, follower->name)->state.messages != 2)
        seed_fail("%s pauses", follower->name);
    finish_following();
}

/* ---- restores, and scaling from one replica ---- */

/* The only replica of a stream that gets more needs no election time-out. */
static void first_replica_leads_at_once(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = cluster_make_book(BOOK_LOG, 1);
    a = watch_leader_of(book);
    uint64_t until_ms = world.now_ms + AT_ONCE_MS;
    must(client_scale(a, book, 3), "an update");
    publish(a, book, 1);
    if (world.now_ms > until_ms)
        seed_fail("%s pauses", book->name);
    cluster_finish();
}

/* A leads the catalog, and so restores the stream. */
static void begin_restore(const char *storage, unsigned replicas) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    for (a = 0; !leads_catalog(a);)
        a++;
    b = (a + 1) % 3;
    book = client_new_book(BOOK_LOG, replicas);
    book->storage = storage;
    must(client_begin_restore(a, book), "a restore");
    world_run(FAILOVER_MS);
}

/* B learns from a snapshot of the catalog that the restore has ended. */
static void server_misses_the_end_of_a_restore(void) {
    begin_restore("\"storage\":\"file\"", 2);
    server_end(b, END_STOP);
    must(client_end_restore(a, book), "the end of a restore");
    world_run(ELECTIONS_MS);
    publish(a, book, 300); /* the log of the catalog is let go */
    server_start(b);
    watch_until_settled(SETTLE_MS);
    while (!leads_catalog(b)) {
        (void)client_step_down(a, NULL);
        world_run(FAILOVER_MS);
    }
    cluster_finish();
}

/* B gets the catalog as a snapshot, which has a stream and an unfinished restore of one name. */
static void stream_takes_the_name_of_a_restore(void) {
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin(3);
    server_end(b, END_STOP);
    world_run(ELECTIONS_MS);
    must(client_scale(a, book, 3), "an update");
    publish(a, book, 300); /* the log of the catalog is let go */
    book = client_new_book(BOOK_LOG, 2);
    must(client_begin_restore(a, book), "a restore");
    must(client_create(a, book), "a create");
    server_start(b);
    watch_until_settled(SETTLE_MS);
    machine_enter(b);
    JetStream *js = world.servers[b].all[0]->jetstream;
    if (!jetstream_find(js, bus_account(js->home->bus, 0), slice_of_text(book->name)))
        seed_fail("n%u does not know %s", b, book->name);
    cluster_finish();
}

static void restore_of_a_memory_stream_is_killed(void) {
    begin_restore("\"storage\":\"memory\"", 2);
    restart(a, END_KILL);
    cluster_finish();
}

/* A has read the archive, and loses its store as soon as a client has heard of a success. */
static void restored_stream_loses_its_first_replica(void) {
    begin_restore(pick(2) ? "\"storage\":\"file\"" : "\"storage\":\"memory\"", 3);
    const Request *restore = client_end_restore(b, book);
    if (pick(2))
        must(restore, "the end of a restore");
    else
        while (!client_wait(client_publish(b, book)) && world.now_ms < 10 * SETTLE_MS)
            world_run(1);
    server_end(a, END_KILL);
    fault_wipe(a);
    cluster_finish();
}

/* The stream exists on A alone, and the restore waits for its answer. */
static const Request *restore_until_revealed(void) {
    const Request *restore = client_end_restore(a, book);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !server_stream(a, book->name); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the restored stream does not come");
    return restore;
}

/* The catalog has the stream, so it must come back with all of the archive. */
static void restored_memory_stream_is_killed_before_its_snapshot(void) {
    begin_restore("\"storage\":\"memory\"", 3);
    (void)restore_until_revealed();
    world_run(pick(2) * pick(FAILOVER_MS));
    restart(a, pick(2) ? END_KILL : END_POWER_CUT);
    book->created = YES;
    for (unsigned i = 0; i < ledger.value_count; i++)
        ledger_note_stored(&ledger.values[i], i + 1);
    cluster_finish();
}

/* The assignment no longer shows that its only copy is that of a restore. */
static void restored_stream_is_scaled_before_its_snapshot(void) {
    begin_restore("\"storage\":\"file\"", 3);
    const Request *restore = restore_until_revealed();
    unsigned replicas = 1 + pick(2);
    (void)client_scale(a, book, replicas);
    must(restore, "the end of a restore");
    if (replicas > 1) {
        server_end(a, END_KILL);
        fault_wipe(a);
    }
    cluster_finish();
}

static const Assignment *assignment_on_a(void) {
    static const Assignment none;
    const Stream *stream = server_stream(a, book->name);
    return stream->assigned ? &stream->assigned->assignment : &none;
}

/* A is a seed no more when it restarts, and is still the only voter. */
static void restored_stream_restarts_before_its_snapshot(void) {
    begin_restore("\"storage\":\"file\"", 3);
    (void)restore_until_revealed();
    for (uint64_t until_ms = world.now_ms + SETTLE_MS;
         !assignment_on_a()->epoch || assignment_on_a()->marks[0] & MARK_SEED; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the restored stream stays a seed");
    book->created = YES;
    for (unsigned i = 0; i < ledger.value_count; i++)
        ledger_note_stored(&ledger.values[i], i + 1);
    fault_isolate(a);
    restart(a, (ServerEnd)pick(3));
    world_run(SETTLE_MS);
    if (client_wait(client_publish(a, book)))
        seed_fail("a restored stream takes a message with one replica");
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    if (assignment_on_a()->is_restored)
        seed_fail("the stream keeps its mark");
    cluster_finish();
}

static void finish_without_hidden_streams(void) {
    fault_heal_all();
    world_run(SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (server_has_hidden_streams(n))
            seed_fail("n%u keeps a half restored stream", n);
    cluster_finish();
}

/* The lead changes before the end of the archive, or while the catalog decides on it. */
static void restore_outlasts_meta_leaders(void) {
    begin_restore(pick(2) ? "\"storage\":\"file\"" : "\"storage\":\"memory\"", 1 + pick(3));
    must(client_step_down(a, NULL), "a step-down");
    if (pick(2))
        world_run(FAILOVER_MS);
    const Request *restore = client_end_restore(a, book);
    world_run(pick(4));
    if (leads_catalog(b) && pick(2))
        restart(b, END_KILL);
    else
        (void)client_step_down(b, NULL);
    must(restore, "the end of a restore");
    finish_without_hidden_streams();
}

/* A knows no meta leader when the archive ends, and the others have given the restore up. */
static void restoring_server_is_cut_off(void) {
    begin_restore("\"storage\":\"file\"", 3);
    fault_isolate(a);
    world_run(FAILOVER_MS + FAILOVER_MS / 4);
    const Request *restore = client_end_restore(a, book);
    if (pick(2))
        fault_heal_all();
    if (!client_wait(restore) && client_error_of(restore) == UINT64_MAX)
        seed_fail("the end of a restore gets no answer");
    finish_without_hidden_streams();
}

/* The meta leader stays, so no election ends the restore. */
static void restoring_follower_is_killed(void) {
    begin_restore("\"storage\":\"file\"", 3);
    must(client_step_down(a, NULL), "a step-down");
    world_run(FAILOVER_MS);
    restart(a, END_KILL);
    finish_without_hidden_streams();
}

static JournalGroup *enter_catalog(unsigned n) {
    machine_enter(n);
    return (JournalGroup *)catalog_group(world.servers[n].all[0]->jetstream->catalog);
}

/* As after a rescue of the meta group: each server gets a snapshot from before the restore's
 * end. */
static void snapshot_hides_a_restored_stream(void) {
    Buf state = {0};
    begin_restore(pick(2) ? "\"storage\":\"file\"" : "\"storage\":\"memory\"", 1 + pick(3));
    JournalGroup *catalog = enter_catalog(a);
    catalog->ops->give(catalog, &state);
    must(client_end_restore(a, book), "the end of a restore");
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++) {
        catalog = enter_catalog(n);
        if (catalog->ops->take(catalog, buf_slice(&state)) != OK)
            seed_fail("n%u refuses the snapshot", n);
    }
    buf_done(&state);
    book->created = NO;
    world_run(RETRY_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (server_stream(n, book->name))
            seed_fail("n%u has the stream both hidden and by its name", n);
    world_run(SETTLE_MS);
    finish_without_hidden_streams();
}

/* ---- requests that overlap, or do not fit ---- */

/* A leads the catalog. The stream is scaled to a server whose disk stalls, so the change lasts. */
static void cancel_of_a_move_meets_an_update(void) {
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    must(client_scale(a, book, 1), "an update");
    world_run(SETTLE_MS);
    for (a = 0; !leads_catalog(a);)
        a++;
    b = watch_leader_of(book);
    c = (a + 1) % 3 == b ? (a + 2) % 3 : (a + 1) % 3;
    world.servers[c].is_disk_stalled = true;
    must(client_scale(a, book, 3), "an update");
    book->storage = "\"max_msgs\":1000";
    const Request *update = client_scale(a, book, 3);
    must(client_ask(a, pick(2) ? book : NULL, "$JS.API.ACCOUNT.STREAM.CANCEL_MOVE.$G.S0", ""),
         "a cancel");
    must(update, "an update");
    fault_heal_all();
    world_run(SETTLE_MS);
    if (server_stream(watch_leader_of(book), book->name)->config->max_msgs != 1000)
        seed_fail("the update is lost");
    cluster_finish();
}

/* Each is stored or refused, and a new replica gets what was stored. */
static void messages_are_as_large_as_a_segment(void) {
    enum { STEP = 1500, COUNT = 10 };
    static char payload[128 * 1024];
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 2));
    size_t segment = world.servers[a].options.journal.log.segment_bytes;
    for (size_t len = segment - COUNT * STEP; len < segment + STEP; len += STEP) {
        memset(payload, 0, sizeof payload);
        must(client_ask(a, book, "s0.0", memset(payload, 'x', segment / 10)), "a publish");
        const Request *large = client_ask(a, book, "s0.0", memset(payload, 'x', len));
        if (!client_wait(large) && client_error_of(large) == UINT64_MAX)
            seed_fail("a publish of %zu bytes gets no answer", len);
    }
    must(client_scale(a, book, 3), "an update");
    world_run(SETTLE_MS);
    for (unsigned n = 1; n < world.count; n++)
        if (server_stream(n, "S0")->state.bytes != server_stream(0, "S0")->state.bytes)
            seed_fail("the new replica is not filled");
    must(client_delete(a, book), "a delete"); /* the ledger does not know its messages */
    cluster_finish();
}

/* A server ends its takeover only then, and the meta leader may be the last to do so. */
static void every_catalog_catches_up(void) {
    begin(3);
    world_run(FOLLOW_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (!catalog_has_caught_up(world.servers[n].all[0]->jetstream->catalog))
            seed_fail("the catalog of n%u never catches up", n);
    cluster_finish();
}

const ClusterScenario cluster_state_scenarios[] = {
    SCENARIO(every_catalog_catches_up),
    SCENARIO(follower_was_a_day_ahead),
    SCENARIO(late_follower_sees_no_clock_step),
    SCENARIO(two_resets_are_in_flight),
    SCENARIO(ack_follows_a_reset),
    SCENARIO(first_deliveries_are_lost),
    SCENARIO(next_leader_numbers_deliveries_anew),
    SCENARIO(deposed_follower_is_asked_for_an_ack),
    SCENARIO(origin_gets_interest_retention),
    SCENARIO(follower_is_cut_off_after_interest_retention),
    SCENARIO(calls_wait_on_a_deleted_stream),
    SCENARIO(origin_was_an_hour_ahead),
    SCENARIO(counter_is_sourced_under_faults),
    SCENARIO(new_follower_of_a_queue_copies_at_once),
    SCENARIO(first_replica_leads_at_once),
    SCENARIO(server_misses_the_end_of_a_restore),
    SCENARIO(stream_takes_the_name_of_a_restore),
    SCENARIO(restore_of_a_memory_stream_is_killed),
    SCENARIO(restored_stream_loses_its_first_replica),
    SCENARIO(restored_memory_stream_is_killed_before_its_snapshot),
    SCENARIO(restored_stream_is_scaled_before_its_snapshot),
    SCENARIO(restored_stream_restarts_before_its_snapshot),
    SCENARIO(restore_outlasts_meta_leaders),
    SCENARIO(restoring_server_is_cut_off),
    SCENARIO(restoring_follower_is_killed),
    SCENARIO(snapshot_hides_a_restored_stream),
    SCENARIO(cancel_of_a_move_meets_an_update),
    SCENARIO(messages_are_as_large_as_a_segment),
    {0},
};
