/* Runs in which messages expire while their servers are down, and leave markers. */
#include "cluster_stage.h"
#include "stream/write/stream_parts.h"

enum { AGE_MS = 2000 }; /* of BOOK_AGING */

static uint64_t marker_count; /* that the stream makes in all */

static Stream *stream_on(unsigned n) {
    return server_stream(n, book->name);
}

static void run_until(bool (*is_done)(unsigned n), unsigned n) {
    for (const uint64_t until_ms = world.now_ms + SETTLE_MS; !is_done(n); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the expiry does not go on on n%u", n);
}

static bool has_begun(unsigned n) {
    return stream_on(n) && stream_on(n)->state.first_seq > 1;
}

static bool has_ended(unsigned n) {
    return stream_on(n) && stream_on(n)->state.last_seq && !stream_on(n)->state.messages;
}

/* Each message has a subject of its own. All servers are down for longer than max_age. */
static void begin_with_overdue(unsigned count) {
    const Request *last = NULL;
    char subject[32];

    begin_with(BOOK_AGING, "\"storage\":\"file\",\"allow_msg_ttl\":true,\"allow_rollup_hdrs\":true,"
                           "\"subject_delete_marker_ttl\":1000000000");
    watch_until_settled(SETTLE_MS);
    for (unsigned i = 1; i <= count; i++) {
        (void)snprintf(subject, sizeof subject, "s0.key%u", i);
        last = client_ask(a, book, subject, "");
    }
    must(last, "a publish");
    marker_count = stream_on(a)->state.last_seq;
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_POWER_CUT);
    world_run(2 * AGE_MS);
    fault_heal_all();
}

/* The watch compares the replicas after each entry. */
static void expect_one_marker_each(void) {
    for (unsigned n = 0; n < world.count; n++) {
        run_until(has_ended, n);
        if (stream_on(n)->state.last_seq != 2 * marker_count)
            seed_fail("n%u has %" PRIu64 " sequences for %" PRIu64 " messages", n,
                      stream_on(n)->state.last_seq, marker_count);
    }
    cluster_finish();
}

static void bounded_expiry_outlasts_restarts(void) {
    char subject[32];

    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN;
    begin_with_overdue(300);
    for (unsigned round = 0; round < 3; round++) {
        const unsigned n = pick(3);
        run_until(has_begun, n);
        (void)snprintf(subject, sizeof subject, "s0.key%u", 300 - round);
        (void)client_ask_with(pick(3), book, subject,
                              "Nats-Expected-Last-Subject-Sequence: 1000000", "");
        if (pick(2))
            server_checkpoint(n);
        world_run(pick(40));
        restart(n, END_POWER_CUT);
    }
    expect_one_marker_each();
}

/* The replica waits between two steps as if its markers had asked for a checkpoint. */
static bool is_held_in_steps(unsigned n) {
    Stream *stream = stream_on(n);

    stream->parts->expiry.checkpoint = UINT64_MAX;
    stream->parts->expiry.checkpoint_ns = stream->group.home->now_ns;
    return stream->group.is_resumable;
}

static bool has_saved_steps(unsigned n) {
    return is_held_in_steps(n) && !world.servers[n].is_checkpointing;
}

static void pinned_expiry_resumes_from_a_checkpoint(void) {
    const unsigned n = pick(3);

    world.max_cluster_level = LIMITS_LEVEL;
    world.checkpoint_bytes = CHECKPOINT_BYTES_MIN << 6;
    begin_with_overdue(STREAM_DROPS_PER_TURN / 2 * 3);
    run_until(is_held_in_steps, n);
    server_checkpoint(n);
    run_until(has_saved_steps, n);
    server_end(n, END_POWER_CUT);
    watch_forget_group(stream_on((n + 1) % 3)->group.id); /* it starts between two entries */
    server_start(n);
    if (!has_begun(n))
        seed_fail("the checkpoint has none of the markers");
    expect_one_marker_each();
}

/* A start replays the touch, which has made the lease shorter. */
static void shortened_lease_runs_out_while_all_are_down(void) {
    enum { TTL_MS = 60 * 1000 };

    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    watch_until_settled(SETTLE_MS);
    must(client_ask_with(a, book, "s0.lock", "HW-Lease: 1h", "x"), "a lease");
    must(client_ask(a, book, "$JS.API.HW.TOUCH.S0",
                    "{\"subject\":\"s0.lock\",\"seq\":1,\"ttl\":\"60s\"}"),
         "a touch");
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_POWER_CUT);
    world_run(TTL_MS);
    fault_heal_all();
    world_run(SETTLE_MS);
    if (stream_on(a)->state.last_seq != 2)
        seed_fail("the lease has not ended");
}

const ClusterScenario cluster_expiry_scenarios[] = {
    SCENARIO(bounded_expiry_outlasts_restarts),
    SCENARIO(pinned_expiry_resumes_from_a_checkpoint),
    SCENARIO(shortened_lease_runs_out_while_all_are_down),
    {0},
};
