/* Runs that count what a request writes to the log, and that it saves no write that it needs. */
#include "cluster_stage.h"
#include "jetstream/stream/stream_parts.h"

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

const ClusterScenario cluster_sync_scenarios[] = {
    SCENARIO(refused_swap_needs_no_disk),
    SCENARIO(swap_waits_for_a_write_in_flight),
    SCENARIO(swap_sees_no_expired_message),
    SCENARIO(cut_off_leader_refuses_no_swap),
    SCENARIO(swaps_are_answered_during_a_step_down),
    {0},
};
