/* Runs in which requests for a consumer overlap in the log, or meet a change of leader. */
#include <stdio.h>

#include "base/hash.h"
#include "cluster_stage.h"
#include "link_sim.h"
#include "proto/json_members.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/unsent.h"
#include "stream/write/handoff.h"
#include "stream/write/replica/stream_repair.h"
#include "stream/write/roster.h"
#include "stream/write/schedule/schedules.h"
#include "stream/write/stream_parts.h"

enum { TEXT_BYTES = 256 };

#define SOURCING "\"sourcing\":true,\"ack_policy\":\"flow_control\""
#define EXPLICIT "\"ack_policy\":\"explicit\""

/* Creates or updates it through A. config: the members beside its name. */
static Request *put_consumer(const char *name, const char *config) {
    char subject[TEXT_BYTES], body[TEXT_BYTES];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.CREATE.S0.%s", name);
    (void)snprintf(body, sizeof body,
                   "{\"stream_name\":\"S0\",\"config\":{\"durable_name\":\"%s\",%s}}", name,
                   config);
    return client_ask(a, book, subject, body);
}

static void pull(const char *body) {
    (void)client_ask(a, book, "$JS.API.CONSUMER.MSG.NEXT.S0.D", body);
    world_run(RETRY_MS);
}

static const Consumer *consumer_on(unsigned n, const char *name) {
    return consumer_set_find(server_stream(n, book->name)->consumers, slice_of_text(name));
}

static void expect_pending(size_t count) {
    watch_until_settled(SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (consumer_pending_count(consumer_on(n, "D")) != count)
            seed_fail("n%u has %zu pending, not %zu", n,
                      consumer_pending_count(consumer_on(n, "D")), count);
}

/* Meanwhile A proposes, and commits nothing. */
static void stall_followers(bool is_stalled) {
    world_run(RETRY_MS);
    world.servers[b].is_disk_stalled = world.servers[c].is_disk_stalled = is_stalled;
}

/* ---- acks ---- */

/* The acks carry the numbers of an earlier leader, whose deliveries the log never got. */
static void acks_of_all_have_other_numbers(void) {
    begin(3);
    must(put_consumer("D", "\"ack_policy\":\"all\""), "a consumer");
    pull("6");
    must(client_ask(a, book, "$JS.ACK.S0.D.1.1.50.0.0", ""), "an ack");
    must(client_ask(a, book, "$JS.ACK.S0.D.1.2.2.0.0", ""), "an ack");
    expect_pending(4);
    stall_followers(true);
    (void)client_ask(a, book, "$JS.ACK.S0.D.1.3.60.0.0", "");
    const Request *ack = client_ask(a, book, "$JS.ACK.S0.D.1.4.4.0.0", "");
    stall_followers(false);
    must(ack, "an ack");
    give_lead_to(b);
    expect_pending(2);
    must(client_ask(a, book, "$JS.ACK.S0.D.1.6.6.0.0", ""), "an ack");
    expect_pending(0);
    cluster_finish();
}

static uint64_t shown_floor(unsigned n) {
    ConsumerStats stats;
    machine_enter(n);
    consumer_stats(consumer_set_find(server_stream(n, book->name)->serving, LIT("D")), &stats);
    return stats.floor_sseq;
}

static void publish_to(const char *subject, unsigned count) {
    while (count--)
        must(client_ask(a, book, subject, ""), "a publish");
}

/* Only the consumer that serves notices the end of its initial messages. */
static void purge_behind_the_last_per_subject(void) {
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    publish_to("s0.a", 1);
    publish_to("s0.b", 3);
    must(put_consumer("D", EXPLICIT
                      ",\"filter_subject\":\"s0.a\",\"deliver_policy\":\"last_per_subject\""),
         "a consumer");
    pull("1");
    publish_to("s0.a", 1);
    pull("1");
    publish_to("s0.a", 3);
    must(client_ask(a, book, "$JS.API.STREAM.PURGE.S0", "{\"seq\":8}"), "a purge");
    give_lead_to(b);
    if (shown_floor(b) != 7)
        seed_fail("the ack floor is %" PRIu64, shown_floor(b));
    must(client_delete(a, book), "a delete");
    cluster_finish();
}

enum { FLOOD = 2500 };

static void flood(const char *subject) {
    for (unsigned i = 1; i < FLOOD; i++) {
        (void)server_publish(a, false, &(Message){.subject = slice_of_text(subject)});
        if (i % 100 == 0)
            world_run(10);
    }
    publish_to(subject, 1);
}

/* Large enough for searches and for a purge in steps. s0.a pauses for longer than a seek goes. */
static void begin_large(void) {
    world.checkpoint_bytes = 64 << 20;
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    flood("s0.a");
    checkpoint(b);
    flood("s0.b");
    publish_to("s0.a", 3);
}

static void expect_everywhere(uint64_t messages, uint64_t position) {
    watch_until_settled(SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (server_stream(n, book->name)->state.messages != messages ||
            consumer_on(n, "D")->delivered.sseq != position)
            seed_fail("n%u has %" PRIu64 " messages, and its consumer is at %" PRIu64, n,
                      server_stream(n, book->name)->state.messages,
                      consumer_on(n, "D")->delivered.sseq);
}

static void consumer_starts_far_behind_its_start_time(void) {
    Buf config = {0};
    begin_large();
    buf_append_lit(&config,
                   EXPLICIT ",\"filter_subject\":\"s0.a\",\"deliver_policy\":\"by_start_time\"");
    json_add_time(&config, "opt_start_time",
                  msg_index_get(server_stream(a, book->name)->index, FLOOD + 200)->time_ns);
    must(put_consumer("D", buf_text(&config)), "a consumer");
    buf_done(&config);
    restart(c, END_POWER_CUT);
    expect_everywhere(2 * FLOOD + 3, 2 * FLOOD);
    must(client_delete(a, book), "a delete");
    cluster_finish();
}

/* The purge is committed, so A answers it although it leads no longer. */
static void leader_changes_during_a_purge(void) {
    begin_large();
    /* Beside such a consumer, A removes the messages one by one. */
    must(put_consumer("D", EXPLICIT
                      ",\"filter_subject\":\"s0.*\",\"deliver_policy\":\"last_per_subject\""),
         "a consumer");
    const Request *purge = client_ask(pick(2) ? a : b, book, "$JS.API.STREAM.PURGE.S0",
                                      "{\"filter\":\"s0.*\",\"keep\":2}");
    Stream *stream = server_stream(a, book->name);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !stream->parts->purge; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the purge takes no steps");
    stream->is_searched = true; /* it makes the purge last */
    world.servers[a].is_paused = true;
    world_run(ELECTIONS_MS);
    fault_heal(a);
    world_run(FAILOVER_MS);
    if (stream->is_started)
        seed_fail("n%u still leads", a);
    stream->is_searched = false;
    must(purge, "the purge");
    restart(a, END_POWER_CUT);
    expect_everywhere(2, 2 * FLOOD + 1);
    must(client_delete(a, book), "a delete");
    cluster_finish();
}

/* The clock of A says that the step-down has failed, while its engine still waits for the heir. */
static void leader_is_paused_in_a_step_down(void) {
    begin(3);
    must(put_consumer("D", EXPLICIT), "a consumer");
    watch_until_settled(SETTLE_MS);
    (void)client_step_down(a, book);
    for (const Stream *led = server_stream(a, book->name); led->group.replica->accepts_proposals;
         world_step(1))
        if (handoff_state(led) == HANDOFF_SEALED)
            world.servers[b].is_paused = world.servers[c].is_paused = true;
    for (unsigned lane = 0; lane < CLUSTER_LANES; lane++) { /* the call to stand is lost */
        link_sim_break_lane(a, b, lane);
        link_sim_break_lane(a, c, lane);
    }
    world.servers[a].is_paused = true;
    world_run(FAILOVER_MS + RETRY_MS);
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].is_paused = false;
    world_run(RETRY_MS);
    pull("2");
    expect_pending(2);
    cluster_finish();
}

/* ---- updates ---- */

/* The stream waits for a meta leader, and takes requests meanwhile. */
static void push_consumer_is_created_during_a_start(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    fault_isolate(a);
    restart(a, END_KILL);
    must(put_consumer("D", EXPLICIT ",\"deliver_subject\":\"push.0.0\""), "a consumer");
    cluster_finish();
}

/* The log has the removal of message 1 before its delivery, so a replay finds another ack floor
 * than the one that A gives to the new replicas. */
static void delivery_precedes_a_removal_and_a_scaling(void) {
    world.is_never_cleaned = true; /* the cleaner would make a checkpoint */
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = client_new_book(BOOK_LOG, 1);
    must(client_create(0, book), "a create");
    a = watch_leader_of(book);
    publish_to("s0.a", 1);
    publish_to("s0.b", 1);
    publish_to("s0.a", 1);
    must(put_consumer("D", EXPLICIT ",\"filter_subject\":\"s0.a\""), "a consumer");
    world.servers[a].is_disk_stalled = true;
    const Request *removal =
        client_ask(a, book, "$JS.API.STREAM.MSG.DELETE.S0", "{\"seq\":1,\"no_erase\":true}");
    world_run(RETRY_MS);
    pull("2");
    world.servers[a].is_disk_stalled = false;
    must(removal, "a removal");
    must(client_scale(a, book, 3), "a scaling");
    b = (a + 1) % 3;
    for (unsigned ms = 0; ms < SETTLE_MS && !(server_stream(b, "S0") && consumer_on(b, "D")); ms++)
        world_step(1);
    restart(a, END_KILL);
    expect_pending(1);
    if (consumer_on(a, "D")->floor.sseq != consumer_on(b, "D")->floor.sseq)
        seed_fail("the replicas have different ack floors");
    must(client_delete(a, book), "a delete");
    cluster_finish();
}

/* A fails at any moment while its memory stream becomes the first of three replicas. */
static void memory_stream_keeps_consumers_while_it_is_scaled(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = client_new_book(BOOK_LOG, 1);
    book->storage = "\"storage\":\"memory\"";
    must(client_create(0, book), "a create");
    a = watch_leader_of(book);
    must(put_consumer("D", EXPLICIT), "a consumer");
    if (pick(2))
        checkpoint(a);
    must(put_consumer("GONE", EXPLICIT), "a consumer");
    (void)client_scale(a, book, 3);
    world_run(pick(10));
    const Request *late = put_consumer("LATE", EXPLICIT);
    must(client_ask(a, book, "$JS.API.CONSUMER.DELETE.S0.GONE", ""), "a delete");
    must(late, "a consumer");
    world_run(pick(2) * pick(FAILOVER_MS));
    bool is_saved = !roster_exists(server_stream(a, book->name));
    server_end(a, pick(2) ? END_KILL : END_POWER_CUT);
    if (!is_saved) /* it has its consumers back at a later index */
        watch_forget();
    server_start(a);
    world_run(ELECTIONS_MS);
    watch_until_settled(SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (server_stream(n, book->name) &&
            (!consumer_on(n, "D") || !consumer_on(n, "LATE") || consumer_on(n, "GONE")))
            seed_fail("n%u has other consumers than before", n);
    cluster_finish();
}

static void consumer_update_is_taken_back(void) {
    begin(3);
    must(put_consumer("D", EXPLICIT), "a consumer");
    stall_followers(true);
    (void)client_ask(a, book, "$JS.API.CONSUMER.PAUSE.S0.D", "");
    (void)put_consumer("D", EXPLICIT ",\"description\":\"new\"");
    world_run(RETRY_MS);
    const Request *back = put_consumer("D", EXPLICIT);
    stall_followers(false);
    must(back, "an update");
    watch_until_settled(SETTLE_MS);
    if (consumer_config(consumer_on(b, "D"))->description.len)
        seed_fail("an update has overtaken a later one");
    cluster_finish();
}

/* A client sends creates and deletes of one consumer without waiting for their answers. */
static void creates_and_deletes_are_pipelined(void) {
    begin(3);
    for (unsigned round = 0; round < 20; round++) {
        const Request *last = NULL;
        bool is_wanted = false;
        must(put_consumer("D", EXPLICIT), "a consumer");
        for (unsigned left = 1 + pick(4); left > 0; left--, is_wanted = !is_wanted)
            last = is_wanted ? client_ask(a, book, "$JS.API.CONSUMER.DELETE.S0.D", "")
                             : put_consumer("D", EXPLICIT);
        must(last, "the last request");
        world_run(RETRY_MS);
        if ((consumer_on(a, "D") != NULL) != is_wanted)
            seed_fail("a request has overtaken an earlier one");
    }
    cluster_finish();
}

/* The meta leader has a slow disk, so A applies the delete of the stream before it does. */
static void updates_wait_while_their_stream_is_deleted(void) {
    const Request *last = NULL;
    begin(3);
    if (leads_catalog(a)) {
        give_lead_to(b);
        a = b;
    }
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].disk_ms = leads_catalog(n) ? 50 : 5;
    for (unsigned i = 0; i < 60; i++)
        last = put_consumer("D", i % 2 ? EXPLICIT : EXPLICIT ",\"description\":\"other\"");
    must(client_delete(a, book), "a delete");
    if (client_wait(last) || client_error_of(last) != JSStreamNotFoundErr)
        seed_fail("an update that waited does not hear that its stream is gone");
}

static void two_consumers_ask_for_one_subject_of_a_queue(void) {
    static const char wanted[] = EXPLICIT ",\"filter_subject\":\"s0.0\"";
    begin_with(BOOK_QUEUE, "\"storage\":\"file\"");
    must(put_consumer("D", EXPLICIT ",\"filter_subject\":\"s0.1\""), "a consumer");
    if (pick(2))
        must(put_consumer("E", EXPLICIT ",\"filter_subject\":\"s0.2\""), "a consumer");
    stall_followers(true);
    bool is_d_first = pick(2);
    const Request *first = put_consumer(is_d_first ? "D" : "E", wanted);
    const Request *second = put_consumer(is_d_first ? "E" : "D", wanted);
    stall_followers(false);
    if (client_wait(first) == client_wait(second))
        seed_fail("not exactly one consumer gets the subject");
}

static void ignore(Port *port, Sub *sub, const Message *message) {
}

/* The update makes the consumer of a source begin anew. A message is applied just before it. */
static void delivery_precedes_the_return_of_a_source(void) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = ignore};
    static Port port = {.ops = &ops};
    begin(3);
    Stream *stream = server_stream(a, book->name);
    port.home = stream->group.home;
    (void)sub_add(stream->account, &port, LIT("to"), (Slice){0}, (Slice){0}, false);
    must(put_consumer("D", SOURCING ",\"deliver_subject\":\"to\""), "a consumer");
    expect_pending(6);
    stall_followers(true);
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    const Request *update =
        put_consumer("D", SOURCING ",\"deliver_subject\":\"to\",\"description\":\"again\"");
    stall_followers(false);
    must(update, "an update");
    expect_pending(7);
    cluster_finish();
}

/* The log has the delivery behind the update. E alone has a filter for the message. */
static void delivery_precedes_new_filters(void) {
    begin(3);
    must(put_consumer("D", EXPLICIT ",\"deliver_policy\":\"new\",\"filter_subject\":\"s0.*\""),
         "a consumer");
    must(put_consumer("E", EXPLICIT), "a consumer");
    (void)client_ask(a, book, "$JS.API.CONSUMER.MSG.NEXT.S0.E", "1");
    pull("1");
    stall_followers(true);
    (void)client_publish(a, book);
    world_run(RETRY_MS);
    (void)put_consumer("D", EXPLICIT ",\"deliver_policy\":\"new\",\"filter_subject\":\"s0.x\"");
    stall_followers(false);
    expect_pending(1);
    must(client_remove_message(a, book->at[7]), "a delete");
    expect_pending(0);
    cluster_finish();
}

/* ---- what a replica has of its own ---- */

/* B asks for a repair only after it has made the consumer. */
static void last_of_a_subject_is_rotten(void) {
    begin(3);
    damage_note_loss(b);
    Stream *stream = server_stream(b, book->name);
    void (*on_damaged)(Stream *, uint64_t, Slice, bool) = stream->on_damaged;
    stream->on_damaged = NULL;
    (void)stream_mark_damaged(stream, book->last_of_key[book->at[1]->key]);
    (void)stream_mark_damaged(stream, book->last_of_key[book->at[2]->key]);
    stream->on_damaged = on_damaged;
    must(put_consumer("D", EXPLICIT
                      ",\"deliver_policy\":\"last_per_subject\",\"filter_subject\":\"s0.*\""),
         "a consumer");
    world_run(FAILOVER_MS);
    stream_repair_start(server_stream(b, book->name), 0);
    give_lead_to(b);
    pull("6");
    expect_pending(server_stream(a, book->name)->state.num_subjects);
}

static void rot_on(unsigned n, uint64_t seq) {
    damage_note_loss(n);
    (void)stream_mark_damaged(server_stream(n, book->name), seq);
}

/* Only C can give the last message of a key. A newer message of another key must wait behind it. */
static void whole_copy_is_away(void) {
    bool is_of_lasts = pick(2);
    begin(3);
    server_end(c, END_KILL);
    uint64_t seq = book->last_of_key[book->at[1 + pick(6)]->key];
    size_t count = is_of_lasts ? server_stream(a, book->name)->state.num_subjects : 6;
    rot_on(b, seq);
    rot_on(a, seq);
    must(put_consumer("D", is_of_lasts ? EXPLICIT ",\"deliver_policy\":\"last_per_subject\","
                                                  "\"filter_subject\":\"s0.*\""
                                       : EXPLICIT),
         "a consumer");
    pull("7");
    world_run(pick(12 * 1000));
    publish(a, book, 1);
    world_run(pick(2000));
    server_start(c);
    world_run(ELECTIONS_MS);
    expect_pending(count + 1);
}

/* C answers, but has yet to apply the message. */
static void whole_copy_is_late(void) {
    begin(3);
    world.servers[c].is_disk_stalled = true;
    publish(a, book, 2);
    world_run(RETRY_MS);
    rot_on(b, 7);
    rot_on(a, 7);
    must(put_consumer("D", EXPLICIT), "a consumer");
    pull("8");
    world_run(ELECTIONS_MS);
    world.servers[c].is_disk_stalled = false;
    world_run(ELECTIONS_MS);
    expect_pending(8);
}

/* The consumer goes on once every replica has said that it lacks the message. */
static void no_copy_is_whole(void) {
    begin(3);
    uint64_t seq = 1 + pick(6);
    for (unsigned n = 0; n < world.count; n++)
        rot_on(n, seq);
    must(put_consumer("D", EXPLICIT), "a consumer");
    pull("6");
    world_run(ELECTIONS_MS);
    if (consumer_pending_count(consumer_on(a, "D")) != 5)
        seed_fail("the consumer waits for a message that no replica has");
}

/* Only C can give the schedule, or the message that it copies. */
static void schedule_waits_for_a_repair(void) {
    enum { SOURCE_SEQ = 1, SCHEDULE_SEQ, FIRED_SEQ };
    StoredMsg fired;
    begin_with(BOOK_LOG, "\"allow_msg_schedules\":true");
    must(client_ask(a, book, "s0.source", "copied"), "a publish");
    must(client_ask_with(a, book, "s0.timer",
                         "Nats-Schedule: @every 2s\r\nNats-Schedule-Target: s0.0\r\n"
                         "Nats-Schedule-Source: s0.source",
                         ""),
         "a schedule");
    world_run(RETRY_MS);
    server_end(c, END_KILL);
    uint64_t seq = pick(2) ? SOURCE_SEQ : SCHEDULE_SEQ;
    rot_on(b, seq);
    rot_on(a, seq);
    world_run(2 * ELECTIONS_MS);
    server_start(c);
    world_run(ELECTIONS_MS);
    if (stream_read_now(server_stream(a, book->name), FIRED_SEQ, &fired) != OK ||
        !slice_equal(fired.payload, LIT("copied")))
        seed_fail("the schedule has not copied its source");
    stored_msg_done(&fired);
}

static void follower_sees_schedules_fire(void) {
    enum { SCHEDULES = 200, FIRINGS = 2000 };
    char subject[TEXT_BYTES];
    begin_with(BOOK_LOG, "\"allow_msg_schedules\":true");
    for (unsigned i = 0; i < SCHEDULES; i++) {
        (void)snprintf(subject, sizeof subject, "s0.timer%u", i);
        (void)client_ask_with(a, book, subject,
                              "Nats-Schedule: @every 1s\r\nNats-Schedule-Target: s0.0", "");
    }
    for (unsigned i = 0; i < 60 && server_stream(b, "S0")->state.last_seq < SCHEDULES + FIRINGS;
         i++)
        world_run(1000);
    if (server_stream(b, "S0")->state.last_seq < SCHEDULES + FIRINGS)
        seed_fail("the schedules do not fire");
    if (schedules_queue_len(server_stream(b, "S0")) >= FIRINGS)
        seed_fail("a follower keeps every time at which a schedule was due");
}

/* ---- anything, at close quarters ---- */

static uint64_t digest(const Consumer *consumer) {
    const Acks *acks = consumer->acks;
    const Filters filters = consumer_filters(consumer);
    uint64_t next = stream_next(consumer_stream(consumer), &filters, consumer->delivered.sseq + 1);
    uint64_t sum = hash_u64(next) + consumer->delivered.dseq;
    for (const PendingEntry *entry = acks ? pending_above(&acks->pending, 0) : NULL; entry;
         entry = pending_above(&acks->pending, entry->sseq))
        sum = hash_u64(sum + entry->sseq) + entry->deliveries;
    for (const MaxDelivered *entry = acks ? max_delivered_above(&acks->max_delivered, 0) : NULL;
         entry; entry = max_delivered_next(&acks->max_delivered, entry))
        sum = hash_u64(sum - entry->sseq);
    return sum;
}

/* With nothing in flight, a consumer that serves is as its entries tell. */
static void compare_with_the_log(void) {
    unsigned leader = watch_leader_of(book);
    Stream *stream = leader == NOBODY ? NULL : server_stream(leader, book->name);
    if (!stream || stream->group.in_flight || stream->jobs)
        return;
    for (size_t i = 0; i < stream->serving->all.len; i++) {
        const Consumer *serving = stream->serving->all.at[i];
        const Consumer *logged = consumer_set_find(stream->consumers, consumer_name(serving));
        if (!serving->is_logged || !unsent_is_empty(serving) || unsent_has_advisories(serving) ||
            (serving->delta && !delta_is_empty(&serving->delta->writer)))
            continue;
        if (!logged || digest(logged) != digest(serving))
            seed_fail("%.*s is not as its entries tell", SLICE_ARG(consumer_name(serving)));
        if (consumer_tracks_acks(serving) && logged->floor.sseq >= consumer_first_needed(logged) &&
            !(logged->acks && logged->acks->max_delivered.len))
            seed_fail("%.*s needs a message below its floor", SLICE_ARG(consumer_name(serving)));
    }
}

static void use_rare_features(unsigned via) {
    static const char *const asks[][2] = {
        {"$JS.API.CONSUMER.PAUSE.S0.D0", "{\"pause_until\":\"2100-01-01T00:00:00Z\"}"},
        {"$JS.API.CONSUMER.PAUSE.S0.D0", ""},
        {"$JS.API.CONSUMER.RESET.S0.D1", "{\"seq\":3}"},
        {"$JS.API.CONSUMER.MSG.NEXT.S0.P", "{\"batch\":3,\"group\":\"g\",\"expires\":500000000}"},
        {"$JS.API.CONSUMER.UNPIN.S0.P", "{\"group\":\"g\"}"},
        {"$JS.API.HW.KEYS.S0", "{}"}};
    static const char *const configs[][2] = {
        {"P", EXPLICIT ",\"priority_policy\":\"pinned_client\",\"priority_groups\":[\"g\"],\"max_"
                       "deliver\":4,\"backoff\":[100000000,300000000]"},
        {"F", SOURCING ",\"deliver_subject\":\"r.0.0\""},
        {"F", SOURCING ",\"deliver_subject\":\"r.0.0\",\"description\":\"again\""}};
    unsigned what = pick(9);
    a = via;
    if (what < 6)
        (void)client_ask(via, book, asks[what][0], asks[what][1]);
    else
        (void)put_consumer(configs[what - 6][0], configs[what - 6][1]);
}

/* The consumer that serves must agree with its entries in the log. */
static void consumers_do_anything(void) {
    enum { STEPS = 600 };
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = ignore};
    static Port port = {.ops = &ops};
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = cluster_make_book(BOOK_MIXED, 1 + 2 * pick(2));
    machine_enter(0);
    port.home =
        world.servers[0].port.home; /* a push consumer wants a subscription without wildcards */
    (void)sub_add(bus_account(port.home->bus, 0), &port, LIT("r.0.0"), (Slice){0}, (Slice){0},
                  false);
    for (unsigned i = 0; i < STEPS; i++) {
        unsigned what = pick(100), n = pick(3);
        if (what < 1)
            (void)client_step_down(n, book);
        else if (what < 2 && n)
            restart(n, END_KILL);
        else if (what < 3)
            server_checkpoint(n);
        else if (what < 4)
            (void)client_scale(n, book, book->replicas = 1 + 2 * pick(2));
        else if (what < 12)
            world.servers[n].is_disk_stalled = pick(4) == 0;
        else if (what < 24)
            use_rare_features(n);
        else
            client_do_anything(n, book);
        if (pick(2))
            world_run(pick(pick(10) ? 10 : 400));
        compare_with_the_log();
    }
    cluster_finish();
}

/* ---- a leader that has yet to notice that it is none ---- */

/* It must not answer from its old state. */
static void deposed_leader_is_asked(void) {
    begin(3);
    must(put_consumer("D", EXPLICIT), "a consumer");
    fault_isolate(a);
    world.servers[a].is_paused = true;
    publish_within(b, book, ELECTIONS_MS);
    must(client_ask(b, book, "$JS.API.CONSUMER.DELETE.S0.D", ""), "a delete");
    must(client_add_consumer(b, book), "a consumer");
    world.servers[a].is_paused = false;
    const Request *delete = client_ask(a, book, "$JS.API.CONSUMER.DELETE.S0.C", "");
    book->has_consumer = MAYBE;
    const Request *asked[] = {
        put_consumer("D", EXPLICIT), client_ask(a, book, "$JS.API.HW.KEYS.S0", "{}"),
        client_ask(a, book, "$JS.API.STREAM.SNAPSHOT.S0", "{\"deliver_subject\":\"nobody\"}")};
    for (unsigned i = 0; i < 3; i++)
        if (client_wait(asked[i]))
            seed_fail("a deposed leader answers request %u from its old state", i);
    if (client_error_of(delete) == JSConsumerNotFoundErr)
        seed_fail("a deposed leader denies a consumer");
    cluster_finish();
}

/* A client publishes in every step, often on another worker than the stream's or the account's.
 * The leader's own are stored; another server may say that nobody responds. */
static void publishes_cross_a_step_down(void) {
    enum { STEPS = 80 };
    const Request *sent[STEPS];
    begin(3);
    for (unsigned round = 0; round < 8; round++) {
        unsigned leader = watch_leader_of(book);
        unsigned via = round % 2 ? leader : (leader + 1 + pick(2)) % 3;
        (void)client_step_down(leader, book);
        for (unsigned i = 0; i < STEPS; i++, world_step(1))
            sent[i] = client_publish(via, book);
        watch_until_settled(SETTLE_MS);
        for (unsigned i = 0; i < STEPS; i++)
            if (client_had_receiver(sent[i]) && !client_wait(sent[i]) &&
                (via == leader || client_answer_count(sent[i]) != 1))
                seed_fail("publish %u of round %u is not stored", i, round);
    }
    cluster_finish();
}

/* The link for control overtakes the account's. */
static void publishes_wait_in_a_link_at_a_step_down(void) {
    const unsigned lane = account_lane(LIT("$G"));
    begin(3);
    link_sim_slow_lane(b, a, lane, true);
    const Request *sent = client_publish(b, book);
    world_run(20);
    (void)client_step_down(a, book);
    world_run(200);
    link_sim_slow_lane(b, a, lane, false);
    if (client_had_receiver(sent) && !client_wait(sent))
        seed_fail("the publish is not stored");
    cluster_finish();
}

/* A has confirmed the step-down, and may have chosen B. */
static void follower_dies_in_a_step_down(void) {
    begin(3);
    for (unsigned i = 0; i < 4; i++) {
        give_lead_to(a);
        world.servers[b].is_paused = true;
        must(client_step_down(a, book), "a step-down");
        world_run(pick(RETRY_MS));
        server_end(b, END_KILL);
        publish_within(c, book, FAILOVER_MS / 2);
        world_run(FAILOVER_MS / 2);
        if (watch_leader_of(book) != c)
            seed_fail("the leader stays");
        server_start(b);
    }
    cluster_finish();
}

/* C has an empty store, or a catalog that is older than the stream. */
static void server_is_asked_before_it_has_the_catalog(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    for (a = 0; !leads_catalog(a);)
        a++;
    server_end(c = (a + 1) % 3, END_KILL);
    if (pick(2))
        fault_wipe(c);
    world_run(FAILOVER_MS);
    must(client_create(a, book = client_new_book(BOOK_LOG, 2)), "a create");
    publish(a, book, 2);
    must(put_consumer("D", EXPLICIT), "a consumer");
    pull("1");
    server_start(c);
    unsigned unanswered = book->unanswered + 1; /* a delivery does not count as an answer */
    (void)client_ask(c, book, "$JS.API.CONSUMER.MSG.NEXT.S0.D", "1");
    const Request *ack = client_ask(c, book, "$JS.ACK.S0.D.1.1.1.0.0", "+ACK");
    (void)client_ask(c, book, "$JS.API.CONSUMER.MSG.NEXT.NONE.D", "1");
    must(client_get(c, book, book->at[1]->key), "a get");
    must(ack, "an ack");
    world_run(FAILOVER_MS);
    if (book->unanswered != unanswered ||
        consumer_pending_count(consumer_on(watch_leader_of(book), "D")) != 1)
        seed_fail("a pull gets the wrong answer");
    cluster_finish();
}

const ClusterScenario cluster_consumer_scenarios[] = {
    SCENARIO(acks_of_all_have_other_numbers),
    SCENARIO(purge_behind_the_last_per_subject),
    SCENARIO(consumer_starts_far_behind_its_start_time),
    SCENARIO(leader_changes_during_a_purge),
    SCENARIO(leader_is_paused_in_a_step_down),
    SCENARIO(push_consumer_is_created_during_a_start),
    SCENARIO(delivery_precedes_a_removal_and_a_scaling),
    SCENARIO(memory_stream_keeps_consumers_while_it_is_scaled),
    SCENARIO(consumer_update_is_taken_back),
    SCENARIO(creates_and_deletes_are_pipelined),
    SCENARIO(updates_wait_while_their_stream_is_deleted),
    SCENARIO(two_consumers_ask_for_one_subject_of_a_queue),
    SCENARIO(delivery_precedes_the_return_of_a_source),
    SCENARIO(delivery_precedes_new_filters),
    SCENARIO(last_of_a_subject_is_rotten),
    SCENARIO(whole_copy_is_away),
    SCENARIO(whole_copy_is_late),
    SCENARIO(no_copy_is_whole),
    SCENARIO(schedule_waits_for_a_repair),
    SCENARIO(follower_sees_schedules_fire),
    SCENARIO(consumers_do_anything),
    SCENARIO(deposed_leader_is_asked),
    SCENARIO(publishes_cross_a_step_down),
    SCENARIO(publishes_wait_in_a_link_at_a_step_down),
    SCENARIO(follower_dies_in_a_step_down),
    SCENARIO(server_is_asked_before_it_has_the_catalog),
    {0},
};
