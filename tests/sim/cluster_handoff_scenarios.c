/* Leaders that go while clients publish: at a request, or because of their disk. */
#include "bus/stream_interest.h"
#include "catalog/health/diagnosis.h"
#include "cluster_stage.h"
#include "stream/client/requests.h"
#include "stream/write/handoff.h"

enum { SLOW_MS = 1000, HAND_OVER_MS = 10 * 1000, FAR_MS = 125 };

/* ---- publishers, one on each server ---- */

static struct {
    const Value *value;
    const Request *request; /* NULL: it has no reply subject */
    unsigned via;
} sent[VALUES_MAX];
static unsigned sent_count;

static void send_one(unsigned via) {
    Value *value = &ledger.values[ledger.value_count];
    char subject[32], payload[PAYLOAD_BYTES_MAX];

    sent[sent_count].value = value;
    sent[sent_count++].via = via;
    if (pick(2)) {
        sent[sent_count - 1].request = client_publish(via, book);
        return;
    }
    ASSERT(ledger.value_count < VALUES_MAX);
    ledger.value_count++;
    *value = (Value){.book = book};
    (void)snprintf(subject, sizeof subject, "s%u.0", book->number);
    (void)server_publish(via, false,
                         &(Message){.subject = slice_of_text(subject),
                                    .payload = slice_of_text(ledger_payload(value, payload))});
}

static void send_and_run(unsigned ms) {
    const unsigned via = pick(world.count);
    if (server_is_running(via))
        send_one(via);
    world_run(ms);
}

/* The audit gives each value its sequence, and fails if one has two. */
static void finish_with_all_stored(bool are_all_answered) {
    uint64_t last[SERVERS_MAX] = {0};

    cluster_finish();
    for (unsigned i = 0; i < sent_count; i++) {
        if (sent[i].value->seq <= last[sent[i].via])
            seed_fail("publish %u through n%u is %s", i, sent[i].via,
                      sent[i].value->seq ? "out of order" : "not stored");
        if (are_all_answered && sent[i].request && client_answer_count(sent[i].request) != 1)
            seed_fail("publish %u has %u answers", i, client_answer_count(sent[i].request));
        last[sent[i].via] = sent[i].value->seq;
    }
}

static void send_until_moved_from(unsigned leader, unsigned pause_ms) {
    const uint64_t until_ms = world.now_ms + HAND_OVER_MS;

    while (watch_leader_of(book) == leader || watch_leader_of(book) == NOBODY) {
        if (world.now_ms > until_ms)
            seed_fail("n%u does not hand over", leader);
        send_and_run(pause_ms);
    }
    for (unsigned i = 0; i < 20; i++)
        send_and_run(pause_ms);
}

static void stretch_all(void) {
    for (unsigned n = 0; n < 3; n++)
        link_sim_set_path(n, (n + 1) % 3, (LinkPath){.delay_ms = FAR_MS});
    world_run(ELECTIONS_MS);
}

/* ---- step-downs ---- */

static void ignore_message(Port *port, Sub *sub, const Message *message) {
}

/* That server gets all publishes, whoever leads. */
static void listen_on(unsigned n) {
    static const PortOps ops = {.kind = PORT_CLIENT, .deliver = ignore_message};
    static Port port;

    machine_enter(n);
    port = (Port){.ops = &ops, .home = world.servers[n].all[0]};
    (void)sub_add(bus_account(port.home->bus, 0), &port, LIT("s0.*"), LIT(""), LIT(""), false);
}

/* The step-downs of another stream raise the generation at any moment. */
static void step_downs_store_each_publish(void) {
    begin(3 + pick(2));
    Book *other = cluster_make_book(BOOK_LOG, 3);
    if (pick(2))
        listen_on(pick(world.count));
    for (unsigned round = 0; round < 4; round++) {
        const unsigned leader = watch_leader_of(book);
        (void)client_step_down(pick(world.count), other);
        for (unsigned i = pick(30); i > 0; i--)
            send_and_run(1);
        (void)client_step_down(leader, book);
        send_until_moved_from(leader, 1);
    }
    finish_with_all_stored(true);
}

static void far_step_downs_store_each_publish(void) {
    begin(3);
    stretch_all();
    for (unsigned round = 0; round < 3; round++) {
        const unsigned leader = watch_leader_of(book);
        (void)client_step_down(leader, book);
        send_until_moved_from(leader, 25);
    }
    finish_with_all_stored(true);
}

/* ---- a leader that dies ---- */

static bool is_missed_on(unsigned n) {
    return stream_interest_is_missing(bus_account(server_enter(n)->home->bus, 0), LIT("s0.0"));
}

static void ignore_task(Task *task) {
}

static void note_stored(void *cookie, const Answer *answer) {
    if (answer->error.len)
        seed_fail("a store fails: %.*s", SLICE_ARG(answer->error));
    *(uint64_t *)cookie = answer->seq;
}

/* MQTT stores its messages so. */
static void own_stores_wait_for_the_next_leader_beside_a_subscriber(void) {
    enum { STORES = 3 };
    static Requests requests;
    static Job job;
    uint64_t seqs[STORES] = {0};
    char payload[PAYLOAD_BYTES_MAX];

    begin(3);
    listen_on(pick(2) ? b : c);
    world_run(RETRY_MS);
    server_end(a, END_KILL);
    for (const uint64_t until_ms = world.now_ms + FAILOVER_MS; !is_missed_on(b); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("n%u sees no gap", b);
    Worker *home = server_enter(b)->home;
    requests_init(&requests, home, bus_account(home->bus, 0), "own.", (Slice){0},
                  (uint64_t)ELECTIONS_MS * NS_PER_MS);
    job_init(&job, &requests, ignore_task);
    for (unsigned i = 0; i < STORES; i++) {
        Value *value = &ledger.values[ledger.value_count++];
        *value = (Value){.book = book};
        job_store(&job, note_stored, &seqs[i], LIT("store"),
                  &(Message){.subject = LIT("s0.0"),
                             .payload = slice_of_text(ledger_payload(value, payload))});
    }
    world_run(ELECTIONS_MS + RETRY_MS);
    for (unsigned i = 0; i < STORES; i++)
        if (seqs[i] != seqs[0] + i || !seqs[i])
            seed_fail("store %u has the sequence %" PRIu64, i, seqs[i]);
    (void)server_enter(b);
    requests_done(&requests);
    cluster_finish();
}

static void gap_ends_when_no_leader_comes(void) {
    begin(3);
    server_end(c, END_KILL);
    server_end(a, END_KILL);
    world_run(FAILOVER_MS);
    if (!is_missed_on(b))
        seed_fail("n%u sees no gap", b);
    world_run(STREAM_GAP_NS / NS_PER_MS);
    if (stream_interest_has_gaps(bus_account(server_enter(b)->home->bus, 0)))
        seed_fail("the gap stays");
    cluster_finish();
}

/* ---- handoffs that fail ---- */

static HandoffState state_on(unsigned n) {
    return handoff_state(server_stream(n, book->name));
}

/* Returns the successor. */
static unsigned step_down_until(HandoffState state) {
    (void)client_step_down(a, book);
    for (unsigned i = 0; state_on(a) != state; i++) {
        if (i == FAILOVER_MS)
            seed_fail("the handoff does not reach state %d", state);
        send_one(a);
        world_run(1);
    }
    return state_on(b) != HANDOFF_NONE ? b : c;
}

/* The leader stores what it has left to the successor. */
static void successor_fails_in_a_handoff(void) {
    begin(3);
    const unsigned successor = step_down_until(HANDOFF_RAISING);
    if (pick(2))
        server_end(successor, END_KILL);
    else
        world.servers[successor].is_paused = true;
    for (unsigned i = 0; i < 200; i++)
        send_and_run(i < 100 ? 2 : RETRY_MS);
    finish_with_all_stored(true);
}

/* The successor has the seal, misses that the leader stays, and may then win the next term. */
static void successor_is_elected_after_a_failed_handoff(void) {
    begin(3);
    world.servers[a].disk_ms = 100; /* the transfer waits for that */
    const unsigned successor = step_down_until(HANDOFF_SEALED);
    world.servers[a].is_disk_stalled = true;
    for (unsigned i = 0; i < 100 && state_on(a) == HANDOFF_SEALED; i++) {
        if (i == 30)
            link_sim_cut(a, successor, true);
        send_and_run(RETRY_MS);
    }
    link_sim_break(a, successor);
    fault_heal_all();
    world_run(pick(FAILOVER_MS));
    server_end(a, END_KILL);
    world_run(FAILOVER_MS);
    cluster_finish();
}

/* The successor lags, so Raft gives the transfer up. Between far servers the leader then keeps the
 * publishes for seconds more, while its group is quiescent. The audit must not begin in that time.
 */
static void failed_transfer_ends_before_the_cluster_settles(void) {
    char subject[64], body[64];

    begin(3);
    stretch_all();
    world.servers[b].is_disk_stalled = true;
    publish(a, book, 1);
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.LEADER.STEPDOWN.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"placement\":{\"preferred\":\"n%u\"}}", b);
    (void)client_ask(a, book, subject, body);
    for (unsigned ms = 0; state_on(a) != HANDOFF_SEALED; ms++) {
        if (ms == HAND_OVER_MS)
            seed_fail("the leader does not seal");
        world_run(1);
    }
    const Request *kept = client_publish(a, book);
    world_run(FAILOVER_MS * 3 / 4);
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    if (client_answer_count(kept) != 1)
        seed_fail("the cluster counts as settled while its leader keeps a publish");
    cluster_finish();
}

/* The successor's election waits for its disk, and the leader gives up. Its own disk has failed, so
 * it makes no further entry: the successor still wins, and stores what the leader would refuse. */
static void failed_leader_refuses_nothing_that_its_successor_stores(void) {
    begin(3);
    Book *other = cluster_make_book(BOOK_LOG, 3);
    machine_enter(a);
    disk_sim_fail_for(1, UINT32_MAX);
    for (unsigned ms = 0; state_on(a) != HANDOFF_SEALED; ms++) {
        if (ms == HAND_OVER_MS)
            seed_fail("the leader does not step down");
        if (ms % RETRY_MS == 0)
            (void)client_publish(a, other);
        world_run(1);
    }
    const unsigned successor = state_on(b) != HANDOFF_NONE ? b : c;
    world.servers[successor].is_disk_stalled = true;
    for (unsigned ms = 0; state_on(a) == HANDOFF_SEALED && ms < HAND_OVER_MS; ms++) {
        if (ms % RETRY_MS == 0)
            send_one(a);
        world_run(1);
    }
    const uint64_t failed_writes = server_stream(a, book->name)->failed_writes;
    world_run(2 * RETRY_MS);
    if (state_on(a) == HANDOFF_RESUMING &&
        server_stream(a, book->name)->failed_writes != failed_writes)
        seed_fail("the leader's tries to void its seal count as failed writes");
    world.servers[successor].is_disk_stalled = false;
    world_run(4 * RETRY_MS);
    fault_heal_all();
    cluster_finish();
}

/* Clients take the name of a leader as the sign that they may publish. */
static void leader_without_majority_does_not_name_itself(void) {
    Buf info = {0};

    begin(3);
    publish(a, book, 1);
    server_end(b, END_KILL);
    server_end(c, END_KILL);
    world_run(RETRY_MS);
    stream_cluster_write(&info, server_stream(a, book->name));
    if (strstr(buf_text(&info), "\"leader"))
        seed_fail("its info is %s", buf_text(&info));
    buf_done(&info);
    cluster_finish();
}

/* ---- slow disks ---- */

/* n may be NOBODY. */
static void check_all_blame_the_disk_of(unsigned n) {
    for (unsigned asked = 0; asked < world.count; asked++) {
        machine_enter(asked);
        Diagnosis *found =
            diagnosis_new(world.servers[asked].all[0]->jetstream->catalog, (DiagnosisQuery){0});
        for (unsigned i = 0; i < world.count; i++)
            if ((found->servers[i].fault == FAULT_DISK) != (i == n))
                seed_fail("n%u misjudges the disk of n%u", asked, i);
        diagnosis_free(found);
    }
}

/* A leads the meta group, book, and the stream that is returned. */
static Book *begin_with_one_leader(void) {
    begin(3);
    for (a = 0; !leads_catalog(a);)
        a++;
    b = (a + 1) % 3;
    give_lead_to(a);
    Book *quiet = book;
    book = cluster_make_book(BOOK_LOG, 3);
    give_lead_to(a);
    return quiet;
}

static void check_disk_is_left(Book *quiet) {
    send_until_moved_from(a, 100);
    for (unsigned i = 0; i < 4; i++) {
        if (leads_catalog(a) || watch_leader_of(quiet) == a || watch_leader_of(book) == a)
            seed_fail("a server with a bad disk leads");
        check_all_blame_the_disk_of(a);
        publish(pick(3), quiet, 1);
        must(client_step_down(b, i % 2 ? quiet : NULL), "a step-down");
        world_run(2 * FAILOVER_MS);
    }
    fault_heal(a);
    world_run(SETTLE_MS); /* no client writes */
    check_all_blame_the_disk_of(NOBODY);
    give_lead_to(a);
    world_run(ELECTIONS_MS);
    if (watch_leader_of(book) != a)
        seed_fail("a server whose disk has recovered does not lead");
}

static void slow_disk_gives_up_all_its_leads(void) {
    Book *quiet = begin_with_one_leader();
    world.servers[a].disk_ms = pick(2) ? SLOW_MS : SLOW_MS / 3;
    check_disk_is_left(quiet);
    finish_with_all_stored(true);
}

static void hanging_disk_gives_up_all_its_leads(void) {
    Book *quiet = begin_with_one_leader();
    world.servers[a].is_disk_stalled = true;
    check_disk_is_left(quiet);
    finish_with_all_stored(false);
}

static void check_leader_stays(unsigned ms) {
    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;) {
        send_and_run(200);
        if (watch_leader_of(book) != a)
            seed_fail("the leader has gone for no gain");
    }
}

/* Or all but one, which is no majority. */
static void leader_stays_when_all_disks_are_slow(void) {
    begin(3);
    world.servers[a].disk_ms = SLOW_MS;
    world.servers[b].disk_ms = SLOW_MS / 2 + pick(SLOW_MS);
    world.servers[c].disk_ms = pick(2) * SLOW_MS;
    check_leader_stays(SETTLE_MS);
    check_all_blame_the_disk_of(NOBODY);
    finish_with_all_stored(true);
}

/* The two fast servers have no replica. */
static void leader_stays_when_its_followers_are_slower(void) {
    begin(5);
    world.servers[a].disk_ms = SLOW_MS / 2;
    world.servers[b].disk_ms = world.servers[c].disk_ms = SLOW_MS;
    check_leader_stays(SETTLE_MS);
    finish_with_all_stored(true);
}

static void leader_stays_through_long_syncs_and_far_links(void) {
    begin(3);
    if (pick(2))
        stretch_all();
    for (unsigned i = 0; i < 6; i++) {
        world.servers[a].is_disk_stalled = i % 2 == 0;
        check_leader_stays(3 * SLOW_MS);
    }
    finish_with_all_stored(true);
}

const ClusterScenario cluster_handoff_scenarios[] = {
    SCENARIO(step_downs_store_each_publish),
    SCENARIO(far_step_downs_store_each_publish),
    SCENARIO(own_stores_wait_for_the_next_leader_beside_a_subscriber),
    SCENARIO(gap_ends_when_no_leader_comes),
    SCENARIO(successor_fails_in_a_handoff),
    SCENARIO(successor_is_elected_after_a_failed_handoff),
    SCENARIO(failed_transfer_ends_before_the_cluster_settles),
    SCENARIO(failed_leader_refuses_nothing_that_its_successor_stores),
    SCENARIO(leader_without_majority_does_not_name_itself),
    SCENARIO(slow_disk_gives_up_all_its_leads),
    SCENARIO(hanging_disk_gives_up_all_its_leads),
    SCENARIO(leader_stays_when_all_disks_are_slow),
    SCENARIO(leader_stays_when_its_followers_are_slower),
    SCENARIO(leader_stays_through_long_syncs_and_far_links),
    {0},
};
