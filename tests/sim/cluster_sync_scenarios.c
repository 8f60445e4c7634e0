/* Runs that count what a request writes to the log, and that it saves no write that it needs. */
#include "cluster_stage.h"
#include "stream/consumer/consumer.h"
#include "stream/write/stream_parts.h"

static Stream *stream_on(unsigned n) {
    return server_stream(n, book->name);
}

static void stall_disks(bool is_stalled) {
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].is_disk_stalled = is_stalled;
}

static void expect_entries(uint64_t index_before, uint64_t count) {
    const uint64_t made = stream_on(a)->group.index_last - index_before;
    if (made != count)
        seed_fail("%" PRIu64 " entries are made, not %" PRIu64, made, count);
}

/* ---- compare-and-swap ---- */

/* It expects a sequence that the stream never reaches. */
static const Request *swap_in_vain(unsigned via) {
    return client_ask_with(via, book, "s0.0",
                           pick(2) ? "Nats-Expected-Last-Subject-Sequence: 1000000"
                                   : "Nats-Expected-Last-Sequence: 1000000",
                           "");
}

static void expect_refusal(const Request *swap) {
    if (client_wait(swap) || client_error_of(swap) != JSStreamWrongLastSequenceErrF)
        seed_fail("a swap is not refused for its sequence");
}

static void expect_no_answer(const Request *swap) {
    if (client_answer_count(swap))
        seed_fail("a swap is refused by a state that may be outdated");
}

static void refused_swap_needs_no_disk(void) {
    world.is_never_cleaned = true; /* a move of messages would be in flight */
    begin(3);
    const uint64_t index = stream_on(a)->group.index_last;
    stall_disks(true);
    for (unsigned n = 0; n < world.count; n++)
        expect_refusal(swap_in_vain(n));
    expect_entries(index, 0);
    stall_disks(false);
    cluster_finish();
}

static void swap_waits_for_a_write_in_flight(void) {
    begin(3);
    stall_disks(true);
    (void)client_publish(a, book);
    const Request *swap = swap_in_vain(a);
    world_run(RETRY_MS);
    expect_no_answer(swap);
    stall_disks(false);
    expect_refusal(swap);
    cluster_finish();
}

static bool is_last_overdue(void) {
    Stream *stream = stream_on(a);
    return stream->state.messages == 1 && stream_first_due(stream) <= stream_clock(stream);
}

/* The stream removes the second message only some time after it is due. */
static void swap_sees_no_expired_message(void) {
    begin_with(BOOK_AGING, "\"storage\":\"file\"");
    publish(a, book, 1);
    world_run(RETRY_MS / 2);
    publish(a, book, 1);
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; !is_last_overdue(); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the second message does not outlive its age");
    expect_refusal(swap_in_vain(a));
    if (stream_on(a)->state.messages)
        seed_fail("a swap is refused by a state with an expired message");
    cluster_finish();
}

/* More swaps come than can wait for a confirmation of the lead. */
static void cut_off_leader_refuses_no_swap(void) {
    enum { SWAPS = 5100 };
    static const Request *swaps[SWAPS];
    begin(3);
    fault_isolate(a);
    for (unsigned i = 0; i < SWAPS; i++)
        swaps[i] = swap_in_vain(a);
    publish_within(b, book, ELECTIONS_MS);
    fault_heal(a);
    world_run(ELECTIONS_MS);
    for (unsigned i = 0; i < SWAPS; i++)
        expect_no_answer(swaps[i]);
    cluster_finish();
}

/* They are too large, and more than can wait one by one. */
static void many_refusals_wait_for_a_majority(void) {
    enum { PUBLISHES = 5100 };
    static const Request *publishes[PUBLISHES];
    const bool is_cut_off = pick(2);
    begin_with(BOOK_LOG, "\"max_msg_size\":1");
    if (is_cut_off)
        fault_isolate(a);
    for (unsigned i = 0; i < PUBLISHES; i++)
        publishes[i] = client_ask(a, book, "s0.0", "large");
    world_run(ELECTIONS_MS);
    for (unsigned i = 0; i < PUBLISHES; i++)
        if (client_answer_count(publishes[i]) != !is_cut_off)
            seed_fail("publish %u has %s", i, is_cut_off ? "an unconfirmed refusal" : "no answer");
    fault_heal(a);
    book->storage = "\"max_msg_size\":-1";
    watch_until_settled(SETTLE_MS);
    must(client_scale(b, book, 3), "an update");
    cluster_finish();
}

static void swaps_are_answered_during_a_step_down(void) {
    enum { SWAPS = 40 };
    const Request *swaps[SWAPS];
    begin(3);
    for (unsigned i = 0; i < SWAPS; i++) {
        if (i == 2)
            (void)client_step_down(pick(3), book);
        swaps[i] = swap_in_vain(pick(3));
        world_run(pick(8));
    }
    for (unsigned i = 0; i < SWAPS; i++)
        expect_refusal(swaps[i]);
    cluster_finish();
}

/* ---- deliveries and acks ---- */

static uint64_t delivered_by(const ConsumerSet *set) {
    return consumer_set_find(set, LIT("D"))->delivered.sseq;
}

static bool has_ended_turn_of(uint64_t seq) {
    const Consumer *consumer = consumer_set_find(stream_on(a)->serving, LIT("D"));
    return consumer->delivered.sseq == seq && !task_is_listed(&consumer->delta->soon);
}

/* Returns the sequence, after the turn in which A has sent the message. */
static uint64_t fetch(void) {
    const uint64_t seq = delivered_by(stream_on(a)->serving) + 1;

    (void)client_ask(a, book, "$JS.API.CONSUMER.MSG.NEXT.S0.D", "1");
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; !has_ended_turn_of(seq); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("message %" PRIu64 " is not delivered", seq);
    return seq;
}

static void ack(uint64_t seq) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.ACK.S0.D.1.%" PRIu64 ".%" PRIu64 ".0.0", seq, seq);
    must(client_ask(a, book, subject, ""), "an ack");
}

/* A round of the simulation takes 1 ms, and an ack takes several. So A's clock runs slower. */
static void fetch_and_ack_at_once(uint64_t entries) {
    const uint64_t index = stream_on(a)->group.index_last;
    const unsigned rate = world.servers[a].clock_per_1000;

    world.servers[a].clock_per_1000 = 100;
    ack(fetch());
    world.servers[a].clock_per_1000 = rate;
    expect_entries(index, entries);
}

/* more: members of the consumer's config. Its first message is acknowledged at once. */
static void begin_with_a_fast_worker(const char *more) {
    char body[256];

    begin(3);
    (void)snprintf(body, sizeof body,
                   "{\"stream_name\":\"S0\",\"config\":{\"durable_name\":\"D\","
                   "\"ack_policy\":\"explicit\",\"ack_wait\":3600000000000%s}}",
                   more);
    must(client_ask(a, book, "$JS.API.CONSUMER.CREATE.S0.D", body), "a consumer");
    fetch_and_ack_at_once(2);
}

static void expect_logged_delivery(uint64_t seq) {
    watch_until_settled(SETTLE_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (delivered_by(stream_on(n)->consumers) != seq)
            seed_fail("n%u does not know of delivery %" PRIu64, n, seq);
}

static void fast_ack_shares_the_entry_of_its_delivery(void) {
    begin_with_a_fast_worker("");
    for (unsigned i = 0; i < 3; i++)
        fetch_and_ack_at_once(1);
    cut_all_power();
    expect_logged_delivery(4);
    for (unsigned n = 0; n < world.count; n++)
        if (consumer_set_find(stream_on(n)->consumers, LIT("D"))->floor.sseq != 4)
            seed_fail("n%u has lost an ack", n);
    cluster_finish();
}

static void slow_worker_has_its_deliveries_logged_at_once(void) {
    begin_with_a_fast_worker("");
    const uint64_t late = fetch();
    expect_logged_delivery(late);
    for (unsigned i = 0; i < 2; i++) { /* without an ack, and after a late one */
        const uint64_t index = stream_on(a)->group.index_last, seq = fetch();
        expect_entries(index, 1);
        world_run(RETRY_MS);
        ack(seq);
    }
    cluster_finish();
}

static void limited_deliveries_are_logged_at_once(void) {
    begin_with_a_fast_worker(",\"max_deliver\":3");
    fetch_and_ack_at_once(2);
    cluster_finish();
}

static void step_down_keeps_a_delivery_that_waits_for_its_ack(void) {
    begin_with_a_fast_worker("");
    const bool is_first = pick(2);
    const Request *step_down = is_first ? client_step_down(a, book) : NULL;
    const uint64_t seq = fetch();
    must(is_first ? step_down : client_step_down(a, book), "a step-down");
    expect_logged_delivery(seq);
    cluster_finish();
}

const ClusterScenario cluster_sync_scenarios[] = {
    SCENARIO(refused_swap_needs_no_disk),
    SCENARIO(swap_waits_for_a_write_in_flight),
    SCENARIO(swap_sees_no_expired_message),
    SCENARIO(cut_off_leader_refuses_no_swap),
    SCENARIO(many_refusals_wait_for_a_majority),
    SCENARIO(swaps_are_answered_during_a_step_down),
    SCENARIO(fast_ack_shares_the_entry_of_its_delivery),
    SCENARIO(slow_worker_has_its_deliveries_logged_at_once),
    SCENARIO(limited_deliveries_are_logged_at_once),
    SCENARIO(step_down_keeps_a_delivery_that_waits_for_its_ack),
    {0},
};
