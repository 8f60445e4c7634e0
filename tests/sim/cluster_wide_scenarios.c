/* Uploads, elections and changes of replicas over links that are long and slow. */
#include "cluster_stage.h"
#include "journal/group_share.h"
#include "stream/lifecycle/stream_assignment.h"

enum { RTT_MS = 80, BYTES_PER_MS = 100, UPLOAD_PUBLISHES = 120 };

static void begin_with_large_payloads(void) {
    world.has_large_payloads = true;
    world.checkpoint_bytes = 64 * CHECKPOINT_BYTES_MIN; /* the log keeps a whole upload */
    begin(3);
}

static void stretch(unsigned one, unsigned other) {
    link_sim_set_path(one, other, (LinkPath){RTT_MS / 2, BYTES_PER_MS, 2 * RTT_MS});
}

/* Through A. It keeps a stretched link busy for about ten seconds. Returns the last publish. */
static const Request *upload(void) {
    const Request *last = NULL;
    for (unsigned i = 0; i < UPLOAD_PUBLISHES; i++) {
        last = client_publish(a, book);
        world_run(1);
    }
    return last;
}

static uint64_t applied_on(unsigned n, const Book *of) {
    return server_stream(n, of->name)->group.index_applied;
}

/* Runs until that server has all that A has, and A has answered the request. */
static void run_with_one_leader(const Request *request, unsigned n) {
    uint64_t term = journal_term(&server_stream(a, book->name)->group);
    uint64_t until_ms = world.now_ms + 3 * SETTLE_MS;

    while (!client_answer_count(request) || applied_on(n, book) < applied_on(a, book)) {
        if (world.now_ms > until_ms)
            seed_fail("n%u does not get the upload", n);
        world_run(RETRY_MS);
        for (unsigned i = 0; i < world.count; i++) {
            const JournalGroup *group = &server_stream(i, book->name)->group;
            if (!journal_leader(group) || journal_term(group) != term)
                seed_fail("n%u loses its leader during an upload", i);
        }
    }
}

/* The publishes come at once, so one append may take longer than an election time-out. */
static void upload_causes_no_election(void) {
    const Request *last = NULL;

    begin_with_large_payloads();
    stretch(a, b);
    stretch(a, c);
    stretch(b, c);
    for (unsigned i = 0; i < UPLOAD_PUBLISHES; i++)
        last = client_publish(a, book);
    run_with_one_leader(last, c);
    must(last, "the end of an upload");
    cluster_finish();
}

/* Some of the other groups would share a lane with the upload. */
static void small_appends_overtake_an_upload(void) {
    enum { OTHERS = CLUSTER_LANES };
    Book *others[OTHERS];

    begin_with_large_payloads();
    Book *uploaded = book;
    for (unsigned i = 0; i < OTHERS; i++) {
        book = others[i] = cluster_make_book(BOOK_LOG, 3);
        give_lead_to(a);
    }
    book = uploaded;
    for (unsigned i = 0; i < world.servers[a].all[0]->count; i++) /* else no entry is small */
        world.servers[a].all[i]->journal->bulk.lag_bytes = 0;
    stretch(a, c);
    stretch(b, c);
    const Request *last = upload();
    world.has_large_payloads = false;
    world_run(FAILOVER_MS / 2); /* its first 64 KiB take the Raft lane */
    for (unsigned i = 0; i < OTHERS; i++) {
        publish(a, others[i], 1);
        world_run(3 * RTT_MS);
        if (applied_on(c, others[i]) < applied_on(a, others[i]))
            seed_fail("an entry of %s waits behind an upload", others[i]->name);
    }
    world.has_large_payloads = true;
    run_with_one_leader(last, c);
    cluster_finish();
}

static DiskShare *share_of(unsigned n) {
    return journal_disk_share(world.servers[n].all[0]->journal);
}

/* A leads both streams, and n has a disk for which an upload is seconds of work. At a larger scale
 * the flags would be bulk work too. */
static Book *begin_with_flags(const unsigned *n) {
    begin_with_large_payloads();
    Book *uploaded = book, *flags = book = cluster_make_book(BOOK_LOG, 3);
    give_lead_to(a);
    book = uploaded;
    for (unsigned i = 0; i < world.count; i++)
        disk_share_set_scale(share_of(i), n && i == *n ? 64 : 1);
    for (unsigned i = 0; i < world.servers[a].all[0]->count; i++)
        world.servers[a].all[i]->journal->bulk.lag_bytes = 0;
    return flags;
}

/* The flags reach n while the upload does not, and the upload ends though they go on. */
static void flags_overtake_on(unsigned n, Book *flags) {
    enum { UPLOADS = 2, ROUNDS_MAX = 600 };
    const uint64_t end = applied_on(a, book) + UPLOADS * UPLOAD_PUBLISHES;
    unsigned overtaken = 0;

    for (unsigned round = 0; applied_on(n, book) < end; round++) {
        world.has_large_payloads = false;
        publish(a, flags, 1);
        disk_share_note_small(share_of(n), world.servers[n].all[0]->now_ns); /* at any scale */
        world.has_large_payloads = true;
        if (round < UPLOADS)
            (void)upload();
        world_run(RTT_MS);
        overtaken += applied_on(n, flags) == applied_on(a, flags);
        if (round == ROUNDS_MAX)
            seed_fail("flags starve an upload on n%u", n);
    }
    if (overtaken < 5)
        seed_fail("only %u flags overtake an upload on n%u", overtaken, n);
    cluster_finish();
}

static void upload_yields_the_leaders_disk(void) {
    Book *flags = begin_with_flags(&a);
    flags_overtake_on(a, flags);
}

static void upload_yields_a_followers_disk(void) {
    Book *flags = begin_with_flags(&c);
    flags_overtake_on(c, flags);
}

static void upload_yields_a_near_link(void) {
    Book *flags = begin_with_flags(NULL);
    link_sim_set_path(a, c, (LinkPath){1, BYTES_PER_MS, 4});
    flags_overtake_on(c, flags);
}

/* No entry follows the upload, so only the leader's own checks can show a gap at its end. */
static void bulk_lane_breaks(void) {
    begin_with_large_payloads();
    stretch(a, c);
    stretch(b, c);
    link_sim_slow_lane(a, c, LANE_BULK, true);
    must(upload(), "an upload");
    world_run(pick(2) * SETTLE_MS);
    for (unsigned i = 0; i < 3; i++) {
        link_sim_break_lane(a, c, LANE_BULK);
        link_sim_slow_lane(a, c, LANE_BULK, false);
        world_run(pick(FAILOVER_MS));
    }
    world_run(SETTLE_MS);
    if (applied_on(c, book) < applied_on(a, book))
        seed_fail("n%u does not get what a broken lane has lost", c);
    cluster_finish();
}

/* A leads again while C, which it has paced in its last term, lacks little. */
static void pacing_ends_with_the_term(void) {
    begin_with_large_payloads();
    stretch(a, c);
    stretch(b, c);
    must(upload(), "an upload");
    give_lead_to(b);
    give_lead_to(a);
    server_end(b, END_KILL);
    publish_within(a, book, FAILOVER_MS);
    cluster_finish();
}

static void snapshot_and_upload_share_a_link(void) {
    begin_with_large_payloads();
    server_end(c, END_KILL);
    must(upload(), "an upload");
    stretch(a, c);
    stretch(b, c);
    fault_wipe(c);
    server_start(c);
    world_run(pick(ELECTIONS_MS));
    must(upload(), "an upload");
    world_run(SETTLE_MS);
    cluster_finish();
}

static void time_out_now(unsigned n) {
    Replica *replica = server_stream(n, book->name)->group.replica;

    machine_enter(n);
    if (replica->is_leading && consensus_resign(replica->engine) != OK)
        seed_fail("n%u does not resign", n);
    for (unsigned i = 0; i < REPLICA_ELECTION_TICKS_MAX; i++)
        if (consensus_tick(replica->engine) != OK)
            seed_fail("n%u takes no tick", n);
    replica_schedule(replica);
    world.servers[n].due = UINT32_MAX;
}

static void two_voters_stand_at_once(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, 2);
    stretch(a, b);
    const JournalGroup *group = &server_stream(a, book->name)->group;
    const uint64_t term = journal_term(group);

    time_out_now(a);
    time_out_now(b);
    world_run(ELECTIONS_MS);
    if (!journal_leader(group) || journal_term(group) != term + 1)
        seed_fail("the first election gives no leader");
    cluster_finish();
}

/* A needs two round trips to confirm its catalog, and one to confirm its lead. They overlap. */
static void change_of_replicas_begins_within_three_round_trips(void) {
    enum { FAR_MS = 250 };
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    make_book_on(BOOK_LOG, 2);
    if (leads_catalog(a))
        give_lead_to(a = b);
    for (unsigned n = 0; n < world.count; n++)
        fault_move_away(n, FAR_MS);
    watch_until_settled(SETTLE_MS);
    const Stream *led = server_stream(a, book->name);
    const uint64_t change_before = replica_last_change(led->group.replica);
    const uint64_t until_ms = world.now_ms + SETTLE_MS;

    (void)client_scale(a, book, 3);
    for (; !led->assigned || led->assigned->assignment.change == CHANGE_NONE; world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the leader gets no new assignment");
    world_run((uint64_t)3 * FAR_MS);
    if (replica_last_change(led->group.replica) <= change_before)
        seed_fail("the leader has not proposed the new replica");
    cluster_finish();
}

const ClusterScenario cluster_wide_scenarios[] = {
    SCENARIO(upload_causes_no_election),
    SCENARIO(small_appends_overtake_an_upload),
    SCENARIO(upload_yields_the_leaders_disk),
    SCENARIO(upload_yields_a_followers_disk),
    SCENARIO(upload_yields_a_near_link),
    SCENARIO(bulk_lane_breaks),
    SCENARIO(pacing_ends_with_the_term),
    SCENARIO(snapshot_and_upload_share_a_link),
    SCENARIO(two_voters_stand_at_once),
    SCENARIO(change_of_replicas_begins_within_three_round_trips),
    {0},
};
