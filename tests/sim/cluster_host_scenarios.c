/* Runs in which followers serve watchers and other consumers in memory (consumer/hosting.h).
 * cluster_watchers.c checks that each watcher gets every message once and in order. */
#include "cluster_stage.h"
#include "cluster_watchers.h"
#include "stream/consumer/consumer.h"
#include "stream/consumer/hosting.h"

enum { NOT_FOUND = 10014, TOO_MANY = 10026, NOT_AVAILABLE = 10008 };
enum { NEXT_UPDATE_MS = 1000, REPORTS_MS = 4000 };

#define IN_MEMORY "\"mem_storage\":true,\"inactive_threshold\":3600000000000"

static Consumer *known_to(unsigned n, const char *name) {
    const Stream *stream = server_stream(n, book->name);
    if (!stream)
        return NULL;
    const ConsumerSet *local = stream->consumers->local;
    return consumer_set_find(local ? local : stream->serving, slice_of_text(name));
}

static bool hosts(unsigned n, const char *name) {
    const Consumer *consumer = known_to(n, name);
    return consumer && !consumer_is_stub(consumer);
}

/* The others have a stub. NOBODY: no replica knows it. */
static void expect_host(const char *name, unsigned host) {
    for (unsigned n = 0; n < world.count; n++)
        if (server_stream(n, book->name) &&
            (hosts(n, name) != (n == host) || !known_to(n, name) != (host == NOBODY)))
            seed_fail("n%u is wrong about %s, whose host is n%u", n, name, host);
}

static const char *name_of(const Watcher *watcher) {
    static char name[16];
    (void)snprintf(name, sizeof name, "W%u", watcher->number);
    return name;
}

static void expect_current(const Watcher *watcher, uint64_t ms) {
    for (uint64_t until_ms = world.now_ms + ms; watcher->stream_seq < book->last_seq;) {
        if (world.now_ms > until_ms)
            seed_fail("a watcher on n%u lacks %" PRIu64, watcher->via, book->last_seq);
        world_step(RETRY_MS);
    }
}

static Watcher *watch(unsigned via) {
    Watcher *watcher = watchers_add(via, book);
    expect_current(watcher, SETTLE_MS);
    return watcher;
}

static void expect_undisturbed(const Watcher *watcher) {
    expect_current(watcher, NEXT_UPDATE_MS);
    if (watcher->consumers != 1 || !hosts(watcher->via, name_of(watcher)))
        seed_fail("the watcher on n%u has lost its consumer", watcher->via);
}

static const Request *call(unsigned via, const char *verb, const char *name, const char *body) {
    char subject[128];
    (void)snprintf(subject, sizeof subject, "$JS.API.CONSUMER.%s.%s.%s", verb, book->name, name);
    return client_ask(via, book, subject, body);
}

static const Request *create(unsigned via, const char *name, const char *members) {
    char body[256];
    (void)snprintf(body, sizeof body, "{\"stream_name\":\"%s\",\"config\":{%s}}", book->name,
                   members);
    return call(via, "CREATE", name, body);
}

static void expect_error(const Request *request, uint64_t code) {
    if (client_wait(request) || client_error_of(request) != code)
        seed_fail("the answer has error %" PRIu64 ", not %" PRIu64, client_error_of(request), code);
}

static void watchers_run_through_changes_of_leader(void) {
    begin(3);
    const Watcher *on_a = watch(a), *on_b = watch(b), *on_c = watch(c);
    const unsigned leaders[] = {b, c, a};
    for (size_t i = 0; i < sizeof leaders / sizeof *leaders; i++) {
        give_lead_to(leaders[i]);
        publish(pick(3), book, 2);
        expect_undisturbed(on_a);
    }
    expect_host(name_of(on_b), b);
    server_end(a, END_KILL);
    publish_within(b, book, ELECTIONS_MS);
    expect_undisturbed(on_b);
    expect_undisturbed(on_c);
    cluster_finish();
}

/* Its server has no replica, so the leader hosts its consumer. */
static void watcher_outlives_its_host(void) {
    unsigned outsider = 0;
    begin(5);
    while (server_stream(outsider, book->name))
        outsider++;
    const Watcher *watcher = watch(outsider);
    world_run(pick(REPORTS_MS));
    publish(a, book, pick(3));
    expect_host(name_of(watcher), a);
    server_end(a, END_KILL);
    publish_within(b, book, ELECTIONS_MS);
    expect_current(watcher, NEXT_UPDATE_MS);
    cluster_finish();
}

/* The host dies before it has reported a delivery, so the next one numbers from 1 again, and its
 * first deliveries are lost. Had messages gone meanwhile, a number that fits would hide a gap. */
static void next_host_reuses_no_delivery_number(void) {
    unsigned outsider = 0;
    begin(5);
    while (server_stream(outsider, book->name))
        outsider++;
    publish(a, book, 3);
    Watcher *watcher = watch(outsider);
    for (const uint64_t until_ms = world.now_ms + RETRY_MS;
         !known_to(b, name_of(watcher)) || !known_to(c, name_of(watcher)); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the followers do not hear of the watcher");
    server_end(a, END_KILL);
    watcher->lost_upto = watcher->consumer_seq;
    watcher->resume_ms = world.now_ms + 2 * ELECTIONS_MS;
    publish_within(b, book, ELECTIONS_MS);
    expect_current(watcher, NEXT_UPDATE_MS);
    if (watcher->consumers == 1)
        seed_fail("the watcher takes another host's numbers for those of its own");
    cluster_finish();
}

/* No replica can take the consumer over. Its client misses the heartbeats and creates another. */
static void host_dies_before_its_first_report(void) {
    unsigned outsider = 0;
    begin(5);
    while (server_stream(outsider, book->name))
        outsider++;
    Watcher *watcher = watch(outsider);
    server_end(a, END_KILL);
    for (unsigned n = 0; n < world.count; n++) {
        Consumer *stub = known_to(n, name_of(watcher));
        if (stub) /* as if the report had been lost */
            consumer_discard(stub);
    }
    publish_within(b, book, ELECTIONS_MS);
    expect_current(watcher, ELECTIONS_MS);
    if (watcher->consumers == 1)
        seed_fail("the watcher has not created its consumer again");
    cluster_finish();
}

/* A short lag is waited for. After a long one the leader serves the listing. */
static void listing_follows_a_put(void) {
    begin(3);
    for (unsigned is_stalled = 0; is_stalled < 2; is_stalled++) {
        world.servers[c].disk_ms = 300;
        world.servers[c].is_disk_stalled = is_stalled;
        publish(pick(3), book, 2);
        const Watcher *watcher = watch(c);
        if (watcher->listed != book->last_seq || watcher->consumers != 1)
            seed_fail("a listing ends at %" PRIu64, watcher->listed);
        if (!hosts(is_stalled ? a : c, name_of(watcher)))
            seed_fail("the wrong server serves a listing");
    }
    cluster_finish();
}

static void cut_off_replica_serves_watchers(void) {
    static const char purge[] = "{\"filter\":\"s0.none\"}";
    begin(3);
    const Watcher *old = watch(c);
    fault_isolate(c);
    world_run(FAILOVER_MS + pick(SETTLE_MS));
    const Watcher *young = watch(c);
    must(call(c, "INFO", name_of(young), ""), "an info");
    publish(a, book, 3);
    world_run(FAILOVER_MS);
    if (!old->is_stale || !young->is_stale)
        seed_fail("heartbeats do not say that the replica has no leader");
    if (pick(2))
        link_sim_break(c, a);
    fault_heal(c);
    world_run(REPORTS_MS);
    expect_undisturbed(old);
    expect_undisturbed(young);
    expect_host(name_of(young), c);
    if (old->is_stale)
        seed_fail("heartbeats still say that the replica has no leader");
    expect_error(client_ask(c, book, "$JS.API.STREAM.PURGE.S0", purge), NOT_AVAILABLE);
    must(client_ask(b, book, "$JS.API.STREAM.PURGE.S0", purge), "a purge through another server");
    world_run(2 * SETTLE_MS);
    must(client_ask(c, book, "$JS.API.STREAM.PURGE.S0", purge), "a later purge");
    cluster_finish();
}

static void cut_off_replica_ends_heartbeats_after_30_s(void) {
    begin(3);
    const Watcher *old = watch(c);
    fault_isolate(c);
    world_run(29 * 1000);
    if (old->consumers != 1)
        seed_fail("heartbeats end before 30 s");
    world_run(2 * ELECTIONS_MS);
    if (old->consumers == 1)
        seed_fail("heartbeats go on after 30 s");
    if (known_to(c, name_of(old)))
        seed_fail("a watcher resumes in vain, so its client reports no error");
    const Watcher *young = watch(c); /* it gets the stale values */
    publish(a, book, 1);
    fault_heal(c);
    expect_current(old, SETTLE_MS);
    expect_current(young, SETTLE_MS);
    world_run(SETTLE_MS);
    const unsigned consumers = old->consumers;
    world_run(SETTLE_MS);
    if (old->consumers != consumers)
        seed_fail("heartbeats do not return with the leader");
    cluster_finish();
}

static void cut_off_replica_keeps_heartbeats_if_configured(void) {
    begin(3);
    world.servers[c].options.stale_watcher_timeout_ns = (int64_t)3600 * NS_PER_S;
    const Watcher *watcher = watch(c);
    fault_isolate(c);
    world_run(2 * SETTLE_MS);
    if (watcher->consumers != 1)
        seed_fail("heartbeats end before stale_watcher_timeout");
    cluster_finish();
}

static void cut_off_replica_ends_heartbeats_if_configured(void) {
    begin(3);
    world.servers[c].options.stale_watcher_timeout_ns = (int64_t)SETTLE_MS * NS_PER_MS;
    const Watcher *watcher = watch(c);
    fault_isolate(c);
    world_run(SETTLE_MS);
    if (watcher->consumers != 1)
        seed_fail("heartbeats end before stale_watcher_timeout");
    world_run(SETTLE_MS);
    if (watcher->consumers == 1)
        seed_fail("heartbeats go on after stale_watcher_timeout");
    if (client_wait(create(c, "L", "\"ack_policy\":\"none\"," IN_MEMORY)))
        seed_fail("a watcher is created after stale_watcher_timeout");
    fault_heal(c);
    world_run(SETTLE_MS);
    const unsigned consumers = watcher->consumers;
    world_run(SETTLE_MS);
    if (watcher->consumers != consumers)
        seed_fail("heartbeats do not return with the leader");
    cluster_finish();
}

static void cut_off_replica_lacks_an_acknowledged_put(void) {
    begin(3);
    world.servers[c].is_disk_stalled = true;
    publish(c, book, 1);
    fault_isolate(c);
    world_run(ELECTIONS_MS);
    if (client_wait(create(c, "L", "\"ack_policy\":\"none\"," IN_MEMORY)))
        seed_fail("a listing may miss the client's own put");
    cluster_finish();
}

/* It knows no leader, and hears of no commits. */
static void replica_with_a_failed_disk_creates_nothing(void) {
    begin(3);
    machine_enter(c);
    disk_sim_fail_for(1, UINT32_MAX);
    publish(a, book, 3);
    world_run(FAILOVER_MS);
    for (unsigned i = 0; i < 300; i++) {
        (void)create(c, "L", "\"ack_policy\":\"none\"," IN_MEMORY);
        world_run(7);
        if (hosts(c, "L"))
            seed_fail("a replica that lacks messages serves a listing");
    }
    world_run(FAILOVER_MS);
    if (!hosts(a, "L"))
        seed_fail("the leader does not serve the listing");
    cluster_finish();
}

static void cut_off_replica_lists_nothing_expired(void) {
    begin_with(BOOK_AGING, "\"storage\":\"file\"");
    publish(a, book, 3);
    world_run(RETRY_MS);
    fault_isolate(c);
    world_run(SETTLE_MS);
    must(create(c, "L", "\"ack_policy\":\"none\"," IN_MEMORY), "a listing");
    if (server_stream(c, book->name)->state.messages == 0 || known_to(c, "L")->num_pending > 0)
        seed_fail("a listing has expired messages, or the replica has none");
    cluster_finish();
}

/* It starts with the damage, and no repair begins before it hears of a leader. */
static void cut_off_replica_skips_no_damaged_message(void) {
    const uint64_t seq = 1 + pick(5);
    char path[64];
    begin(3);
    fault_isolate(c);
    Stream *stream = server_stream(c, book->name);
    const LogPosition place = msg_index_get(stream->index, seq)->place;
    (void)snprintf(path, sizeof path, "/sim/log/%" PRIu64 ".log", log_position_segment(place));
    damage_note_corruption(c);
    for (unsigned i = 0; i < 4; i++)
        (void)disk_sim_flip(path, log_position_offset(place) + RECORD_HEADER_BYTES + i, 0);
    (void)stream_mark_damaged(stream, seq);
    checkpoint(c);
    world_run(FAILOVER_MS);
    restart(c, END_STOP);
    fault_isolate(c);
    world_run(ELECTIONS_MS);
    if (!server_stream(c, book->name)->state.damaged)
        seed_fail("the replica starts without damage");
    const Watcher *watcher = watchers_add(c, book);
    world_run(ELECTIONS_MS);
    fault_heal(c);
    expect_current(watcher, SETTLE_MS);
    cluster_finish();
}

static void watcher_sees_no_entry_that_is_cut(void) {
    begin(3);
    const Watcher *watcher = watch(a);
    fault_isolate(a);
    (void)client_publish(a, book);
    publish_within(b, book, ELECTIONS_MS);
    if (watcher->stream_seq != 6)
        seed_fail("a watcher gets an entry that is not committed");
    fault_heal(a);
    world_run(FAILOVER_MS);
    expect_undisturbed(watcher);
    cluster_finish();
}

/* Soon after a rescue, a start beyond the end means that the watcher has seen lost messages. Not so
 * if the followers have only applied more than the leader. */
static void watcher_is_ahead_of_a_rescued_leader(void) {
    begin(3);
    book->created = MAYBE; /* so that no client deletes it meanwhile */
    cluster_rescue(a, false);
    book->created = YES;
    give_lead_to(a);
    publish(a, book, 2);
    Watcher *watcher = watch(b);
    const uint64_t seen = watcher->stream_seq;
    world.servers[a].is_disk_stalled = true;
    (void)client_publish(a, book);
    world_run(NEXT_UPDATE_MS / 2);
    if (watcher->stream_seq == seen)
        seed_fail("the followers do not commit without the leader's disk");
    watcher_move(watcher, a);
    world_run(NEXT_UPDATE_MS / 2);
    cluster_finish();
}

static void watcher_resumes_on_an_older_replica(void) {
    begin(3);
    Watcher *watcher = watch(b);
    fault_isolate(c);
    publish(a, book, 10);
    expect_current(watcher, NEXT_UPDATE_MS);
    world_run(ELECTIONS_MS);
    watcher_move(watcher, c);
    world_run(FAILOVER_MS);
    if (!hosts(c, name_of(watcher)))
        seed_fail("the replica does not serve the watcher");
    fault_heal(c);
    publish(a, book, 1);
    expect_current(watcher, ELECTIONS_MS);
    cluster_finish();
}

static void snapshot_comes_under_a_watcher(void) {
    begin(3);
    const Watcher *watcher = watch(c);
    must(create(c, "P", "\"ack_policy\":\"none\"," IN_MEMORY), "a create");
    fault_isolate(c);
    publish(a, book, 20);
    world_run(FAILOVER_MS);
    link_sim_break(c, a);
    link_sim_break(c, b);
    replica_damage(server_stream(c, book->name)->group.replica, "the test says so");
    damage_note_loss(c);
    fault_heal(c);
    expect_current(watcher, SETTLE_MS);
    watch_until_settled(SETTLE_MS);
    if (watcher->consumers == 1 || hosts(c, "P"))
        seed_fail("a consumer stays on a replica that was filled");
    must(call(c, "INFO", "P", ""), "an info");
    cluster_finish();
}

static void disk_hangs_under_a_watcher(void) {
    begin(3);
    const Watcher *watcher = watch(c);
    world.servers[c].is_disk_stalled = true;
    publish(a, book, 1);
    expect_current(watcher, SETTLE_MS);
    cluster_finish();
}

static void hosted_consumers_write_nothing(void) {
    begin(3);
    const uint64_t index = server_stream(a, book->name)->group.index_last;
    must(create(c, "C", "\"ack_policy\":\"none\",\"mem_storage\":true"), "a create");
    (void)client_pull(b, book, 6);
    world_run(FAILOVER_MS);
    if (!hosts(c, "C") || known_to(c, "C")->delivered.dseq != 6)
        seed_fail("a pull does not reach the host");
    must(call(a, "RESET", "C", "{\"seq\":2}"), "a reset");
    must(call(b, "PAUSE", "C", "{\"pause_until\":\"2200-01-01T00:00:00Z\"}"), "a pause");
    world_run(SETTLE_MS);
    expect_host("C", NOBODY);
    if (server_stream(a, book->name)->group.index_last != index)
        seed_fail("a hosted consumer takes an entry");
    cluster_finish();
}

static void hosted_consumers_count_against_the_limit(void) {
    begin_with(BOOK_LOG, "\"max_consumers\":2");
    watch_until_settled(SETTLE_MS);
    must(create(b, "B", "\"ack_policy\":\"none\"," IN_MEMORY), "a create");
    const Request *first = create(c, "C", "\"ack_policy\":\"none\"," IN_MEMORY);
    const Request *second = create(c, "D", "\"ack_policy\":\"none\"," IN_MEMORY);
    must(first, "a create");
    expect_error(second, TOO_MANY);
    give_lead_to(b);
    for (unsigned via = 0; via < 3; via++)
        expect_error(create(via, "D", "\"ack_policy\":\"none\"," IN_MEMORY), TOO_MANY);
    must(call(pick(3), "DELETE", "C", ""), "a delete");
    expect_error(call(pick(3), "INFO", "C", ""), NOT_FOUND);
    must(create(pick(3), "D", "\"ack_policy\":\"none\"," IN_MEMORY), "a create");
    cluster_finish();
}

/* Its server stays, stops or dies. */
static void memory_consumer_outlives_a_step_down(void) {
    begin(3);
    must(create(c, "M", "\"ack_policy\":\"explicit\"," IN_MEMORY), "a create");
    give_lead_to(b);
    expect_host("M", a);
    if (pick(3))
        restart(a, pick(2) ? END_STOP : END_KILL);
    world_run(FAILOVER_MS);
    for (unsigned via = 0; via < 3; via++)
        must(call(via, "INFO", "M", ""), "an info");
    must(call(c, "DELETE", "M", ""), "a delete");
    world_run(REPORTS_MS);
    expect_host("M", NOBODY);
    cluster_finish();
}

static void hosted_consumer_enters_the_log(void) {
    begin(3);
    must(create(c, "M", "\"ack_policy\":\"none\"," IN_MEMORY), "a create");
    must(create(pick(3), "M", "\"ack_policy\":\"none\",\"num_replicas\":3," IN_MEMORY),
         "an update");
    watch_until_settled(SETTLE_MS);
    for (unsigned n = 0; n < 3; n++)
        if (!consumer_set_find(server_stream(n, book->name)->consumers, LIT("M")) ||
            (n != a && known_to(n, "M") && !known_to(n, "M")->is_logged))
            seed_fail("n%u has not the logged consumer alone", n);
    cluster_finish();
}

/* Interest retention moves the consumer into the log, at the position that its host has reported
 * last. As above, the numbers behind that position are not used again. */
static void logged_watcher_reuses_no_delivery_number(void) {
    begin_with(BOOK_LOG, "\"storage\":\"file\"");
    publish(a, book, 2);
    Watcher *watcher = watch(c);
    world_run(pick(2) ? REPORTS_MS : 0);
    publish(a, book, pick(3));
    expect_current(watcher, NEXT_UPDATE_MS);
    const bool is_reported = known_to(a, name_of(watcher))->delivered.dseq == watcher->consumer_seq;
    watcher->lost_upto = watcher->consumer_seq;
    book->purge_asked = VALUES_MAX; /* deliveries remove messages from now on */
    book->storage = "\"retention\":\"interest\"";
    must(client_scale(a, book, 3), "an update");
    world_run(RETRY_MS);
    publish(a, book, 1);
    world_run(FAILOVER_MS);
    if (is_reported != (watcher->consumers == 1))
        seed_fail("the watcher has had %u consumers", watcher->consumers);
    watchers_stop(book); /* it asks for one replica, which the stream now refuses */
    cluster_finish();
}

/* Reports are lost, and partitions give one name to two hosts. */
static void replicas_agree_on_hosts_after_any_fault(void) {
    static const char *const names[] = {"P", "Q", "R"};
    begin(3);
    for (unsigned i = 0; i < 40; i++) {
        const unsigned n = pick(3), what = pick(12);
        const char *name = names[pick(3)];
        if (what < 4)
            (void)create(n, name, "\"ack_policy\":\"none\"," IN_MEMORY);
        else if (what < 6)
            (void)call(n, pick(2) ? "DELETE" : "RESET", name, "");
        else if (what < 7)
            fault_isolate(n);
        else if (what < 8)
            link_sim_break(n, (n + 1) % 3);
        else if (what < 9)
            restart(n, END_KILL);
        else if (what < 10)
            (void)client_step_down(n, book);
        else
            fault_heal_all();
        world_run(pick(2) ? pick(3) : pick(REPORTS_MS));
    }
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    world_run(2 * REPORTS_MS);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        unsigned host = 0;
        while (host < 3 && !hosts(host, names[i]))
            host++;
        if (host < 3)
            expect_host(names[i], host);
    }
    cluster_finish();
}

const ClusterScenario cluster_host_scenarios[] = {
    SCENARIO(watchers_run_through_changes_of_leader),
    SCENARIO(watcher_outlives_its_host),
    SCENARIO(next_host_reuses_no_delivery_number),
    SCENARIO(host_dies_before_its_first_report),
    SCENARIO(listing_follows_a_put),
    SCENARIO(cut_off_replica_serves_watchers),
    SCENARIO(cut_off_replica_ends_heartbeats_after_30_s),
    SCENARIO(cut_off_replica_keeps_heartbeats_if_configured),
    SCENARIO(cut_off_replica_ends_heartbeats_if_configured),
    SCENARIO(cut_off_replica_lacks_an_acknowledged_put),
    SCENARIO(replica_with_a_failed_disk_creates_nothing),
    SCENARIO(cut_off_replica_lists_nothing_expired),
    SCENARIO(cut_off_replica_skips_no_damaged_message),
    SCENARIO(watcher_sees_no_entry_that_is_cut),
    SCENARIO(watcher_is_ahead_of_a_rescued_leader),
    SCENARIO(watcher_resumes_on_an_older_replica),
    SCENARIO(snapshot_comes_under_a_watcher),
    SCENARIO(disk_hangs_under_a_watcher),
    SCENARIO(hosted_consumers_write_nothing),
    SCENARIO(hosted_consumers_count_against_the_limit),
    SCENARIO(memory_consumer_outlives_a_step_down),
    SCENARIO(hosted_consumer_enters_the_log),
    SCENARIO(logged_watcher_reuses_no_delivery_number),
    SCENARIO(replicas_agree_on_hosts_after_any_fault),
    {0},
};
