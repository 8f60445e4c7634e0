/* Super-clusters: their bootstrap, where streams go, and clusters that are cut off or lost. */
#include "catalog/health/health.h"
#include "cluster_regions.h"
#include "cluster_stage.h"

enum { SILENCE_MS = 7000, NO_PEERS = 10005, NOT_AVAILABLE = 10008, OFFLINE = 10118 };

static bool has_begun(unsigned n) {
    return regions_catalog_on(n).id != 0;
}

static void lay_out(const char *layout) {
    regions_lay_out(layout);
    world_begin((unsigned)strlen(layout));
    watch_until_settled(SETTLE_MS);
}

static Book *create(unsigned via, unsigned replicas) {
    Book *made = client_new_book(BOOK_LOG, replicas);
    made->storage = "\"storage\":\"file\"";
    must(client_create(via, made), "a create");
    publish(via, made, 3);
    watch_until_settled(SETTLE_MS);
    return made;
}

static void expect_in(const Book *one, unsigned region) {
    watch_until_settled(SETTLE_MS);
    if (regions_cluster_of(one) != region)
        seed_fail("%s is in cluster %u, not in %u", one->name, regions_cluster_of(one), region);
}

static void expect_error(const Request *request, uint64_t code, const char *what) {
    if (client_wait(request) || client_error_of(request) != code)
        seed_fail("%s gets %" PRIu64 ", not error %" PRIu64, what, client_error_of(request), code);
}

static Request *ask_about(unsigned via, const char *endpoint, const char *body) {
    char subject[128];
    (void)snprintf(subject, sizeof subject, "$JS.API.%s.%s", endpoint, book->name);
    return client_ask(via, book, subject, body);
}

static void lead_catalog_from(const char *cluster, unsigned first, unsigned last) {
    char body[64];
    unsigned leader = 0;

    watch_until_settled(SETTLE_MS);
    while (!leads_catalog(leader))
        leader++;
    if (leader >= first && leader <= last)
        return;
    (void)snprintf(body, sizeof body, "{\"placement\":{\"cluster\":\"%s\"}}", cluster);
    must(client_ask(pick(world.count), NULL, "$JS.API.META.LEADER.STEPDOWN", body), "a step-down");
    watch_until_settled(SETTLE_MS);
    for (leader = first; !leads_catalog(leader); leader++)
        if (leader == last)
            seed_fail("the meta leader is not in %s", cluster);
}

/* ---- bootstrap ---- */

static void finish_bootstrap(void) {
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    for (unsigned n = 1; n < world.count; n++)
        if (regions_catalog_on(n).id != regions_catalog_on(0).id)
            seed_fail("n%u has another JetStream than n0", n);
    book = create(pick(world.count), 1);
    cut_all_power();
    cluster_finish();
}

/* Only one server of each cluster need name the other. */
static void clusters_start_in_any_order(void) {
    regions_lay_out("eeeww");
    if (pick(2)) {
        regions_name(0, 0);
        regions_name(1, 0);
        regions_name(3, 0);
    }
    world_begin(5);
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_KILL);
    for (unsigned started = 1; started < world.count; started++) {
        unsigned n = pick(world.count);
        while (world.servers[n].is_up)
            n = (n + 1) % world.count;
        server_start(n);
        world_run(pick(2) ? SILENCE_MS : pick(500));
        for (n = 0; n < world.count; n++)
            if (has_begun(n))
                seed_fail("n%u has a meta group while a server is missing", n);
    }
    finish_bootstrap();
}

/* Each is whole, and they do not reach each other. */
static void clusters_start_apart(void) {
    regions_lay_out("eeeww");
    world_begin(5);
    regions_cut_off(WEST);
    world_run(SILENCE_MS);
    for (unsigned via = 0; via < world.count; via += 3)
        expect_error(client_create(via, client_new_book(BOOK_LOG, 1)), NOT_AVAILABLE, "a create");
    finish_bootstrap();
}

/* East and west each found with south, and have most of their founders without it. */
static void two_clusters_bootstrap_with_a_third(void) {
    regions_lay_out("eewws");
    for (unsigned n = 0; n < 5; n++)
        regions_name(n, 1u << SOUTH);
    world_begin(5);
    regions_cut(EAST, WEST);
    world_run(SETTLE_MS);
    if (has_begun(0) == has_begun(2))
        seed_fail("%s a meta group", has_begun(0) ? "both clusters have" : "no cluster has");
    finish_bootstrap();
}

static void empty_cluster_joins(void) {
    regions_lay_out("eeeww");
    for (unsigned n = 0; n < 3; n++)
        regions_name(n, 0);
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    Book *old = create(0, 2);
    if (regions_catalog_on(0).has_clusters)
        seed_fail("one cluster writes the state of a super-cluster");
    world_grow();
    world_grow();
    watch_until_settled(SETTLE_MS);
    expect_in(create(3, 2), WEST);
    for (unsigned n = 0; n < world.count; n++)
        if (pick(2))
            checkpoint(n);
    cut_all_power();
    lead_catalog_from("west", 3, 4);
    must(client_scale(4, old, 3), "a scaling");
    expect_in(old, EAST);
    cluster_finish();
}

/* n4 is down, and a server of the east with an empty store has its name. */
static void name_is_taken_in_another_cluster(void) {
    lay_out("eeeww");
    book = create(3, 2);
    const uint32_t members = regions_catalog_on(0).members;
    server_end(4, END_STOP);
    fault_back_up(4);
    fault_wipe(4);
    regions_assign(4, EAST);
    server_start(4);
    world_run(SETTLE_MS);
    if (server_has_promised(4) || regions_catalog_on(0).members != members)
        seed_fail("a server of another cluster has replaced n4");
    server_end(4, END_STOP);
    fault_roll_back(4);
    regions_assign(4, WEST);
    cluster_finish();
    expect_in(book, WEST);
}

/* ---- placement ---- */

static void streams_go_to_the_clients_cluster(void) {
    lay_out("eeeww");
    for (unsigned via = 1; via < world.count; via += 2) {
        (void)client_step_down(pick(world.count), NULL); /* requests may pass a former leader */
        world_run(pick(12));
        expect_in(create(via, 1 + pick(2)), via < 3 ? EAST : WEST);
    }
    expect_in(create(4, 3), EAST); /* the west is too small */
    book = client_new_book(BOOK_LOG, 3);
    regions_place(book, WEST);
    expect_error(client_create(0, book), NO_PEERS, "a create in too small a cluster");
    book->replicas = 2;
    must(client_create(0, book), "a create");
    expect_in(book, WEST);
    cluster_finish();
}

/* The meta leader reads the archive. */
static void restore_goes_to_the_clients_cluster(void) {
    lay_out("eeeww");
    lead_catalog_from("east", 0, 2);
    book = client_new_book(BOOK_LOG, 1 + pick(2));
    must(client_begin_restore(3, book), "a restore");
    must(client_end_restore(3, book), "the end of a restore");
    world_run(SETTLE_MS);
    expect_in(book, WEST);
    cluster_finish();
}

/* All servers crash as the move begins. Each of its steps then takes a few round trips. */
static void restore_goes_to_a_far_cluster(void) {
    for (unsigned n = 0; n < SERVERS_MAX; n++)
        fault_move_away(n, 250);
    lay_out("eeeww");
    lead_catalog_from("east", 0, 2);
    book = client_new_book(BOOK_LOG, 2);
    must(client_begin_restore(3, book), "a restore");
    (void)client_end_restore(3, book);
    for (unsigned ms = 0; ms < SETTLE_MS && !server_stream(3, book->name); ms += RETRY_MS)
        world_run(RETRY_MS);
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_KILL);
    cluster_finish();
    expect_in(book, WEST);
}

/* The east has idle servers all the time. */
static void scaling_and_repairs_stay_in_the_cluster(void) {
    lay_out("eeeww");
    book = create(3, 1);
    must(client_scale(0, book, 2), "a scaling");
    expect_in(book, WEST);
    expect_error(client_scale(0, book, 3), NO_PEERS, "a scaling beyond the cluster");
    server_end(4, END_KILL);
    fault_wipe(4);
    world_run(SILENCE_MS);
    must(client_ask(0, NULL, "$JS.API.SERVER.REMOVE", "{\"peer\":\"n4\"}"), "a removal");
    world_run(SETTLE_MS);
    if (regions_cluster_of(book) != WEST)
        seed_fail("the repair has left the cluster");
    cluster_finish();
    expect_in(book, WEST);
}

static void stream_moves_between_clusters(void) {
    lay_out("eeeww");
    book = create(0, 2);
    must(client_add_consumer(0, book), "a consumer");
    regions_place(book, WEST);
    must(client_scale(1, book, 2), "a move");
    for (unsigned i = 0; i < 40; i++) {
        (void)client_publish(pick(world.count), book);
        world_run(pick(100));
    }
    expect_in(book, WEST);
    book->storage = "\"storage\":\"file\""; /* it stays when its config names no cluster */
    must(client_scale(1, book, 1), "a scaling");
    expect_in(book, WEST);
    must(client_scale(1, book, 2), "a scaling");
    expect_in(book, WEST);
    must(ask_about(1, "ACCOUNT.STREAM.MOVE.$G", ""), "a move"); /* the west has no spare server */
    expect_in(book, EAST);
    cluster_finish();
}

static bool has_two_voters(unsigned n) {
    const JournalGroup *group = &server_stream(n, book->name)->group;
    ConsensusMember members[2];
    return group->replica && journal_members(group, members, 2) == 2 && !members[0].is_learner &&
           !members[1].is_learner;
}

/* The target loses its disk in the middle of the move, and the stream goes on from its old replica.
 * It ends in its new cluster all the same. */
static void move_outlasts_a_rescue(void) {
    lay_out("eeeww");
    book = create(3, 1);
    a = watch_leader_of(book);
    regions_place(book, EAST);
    (void)client_scale(a, book, 1);
    for (uint64_t until_ms = world.now_ms + SETTLE_MS; !has_two_voters(a); world_step(1))
        if (world.now_ms > until_ms)
            seed_fail("the new replica gets no vote");
    for (b = 0; !server_stream(b, book->name);)
        b++;
    server_end(b, END_KILL);
    fault_wipe(b);
    fault_heal_all();
    world_run(SETTLE_MS);
    cluster_finish();
    expect_in(book, EAST);
}

/* ---- clusters that cannot be reached ---- */

/* A stream must not be deleted or moved while its cluster acknowledges writes. */
static void cut_off_cluster_keeps_its_streams(void) {
    lay_out("eeeww");
    book = create(3, 2);
    regions_cut_off(WEST);
    world_run(SILENCE_MS);
    expect_error(ask_about(0, "STREAM.DELETE", ""), OFFLINE, "a delete");
    expect_error(ask_about(0, "ACCOUNT.STREAM.MOVE.$G", ""), OFFLINE, "a move");
    expect_error(client_remove_peer(0, book, 3), OFFLINE, "a peer's removal");
    expect_error(client_ask(0, NULL, "$JS.API.ACCOUNT.PURGE.$G", ""), OFFLINE, "a purge");
    regions_place(book, EAST);
    expect_error(client_scale(0, book, 2), OFFLINE, "a move by an update");
    restart(watch_leader_of(book), (ServerEnd)pick(3));
    publish_within(3, book, SETTLE_MS);
    must(client_add_consumer(4, book), "a consumer in the cut-off cluster");
    clients_begin_drain();
    (void)client_wait(client_pull(3, book, VALUES_MAX));
    if (!book->at[1]->is_drained)
        seed_fail("the consumer delivers nothing in the cut-off cluster");
    must(ask_about(4, "STREAM.MSG.GET", "{\"seq\":1}"), "a read in the cut-off cluster");
    cluster_finish();
    expect_in(book, WEST);
}

/* Its stream does not begin empty elsewhere, and can be deleted once its servers are removed. */
static void lost_cluster_is_removed(void) {
    lay_out("eeeww");
    book = create(3, 2);
    for (unsigned n = 3; n < 5; n++) {
        server_end(n, END_KILL);
        fault_wipe(n);
    }
    world_run(SILENCE_MS);
    must(client_ask(0, NULL, "$JS.API.SERVER.REMOVE", "{\"peer\":\"n3\"}"), "a removal");
    expect_error(ask_about(0, "STREAM.DELETE", ""), OFFLINE, "a delete");
    must(client_ask(0, NULL, "$JS.API.SERVER.REMOVE", "{\"peer\":\"n4\"}"), "a removal");
    world_run(SETTLE_MS);
    if (regions_cluster_of(book) != REGIONS)
        seed_fail("%s has begun anew in another cluster", book->name);
    must(client_delete(0, book), "a delete");
    cluster_finish();
}

static bool is_healthy(unsigned n) {
    Health health = {0};
    machine_enter(n);
    for (unsigned i = 0; i < world.servers[n].all[0]->count; i++)
        health_visit(&health, world.servers[n].all[i]->jetstream);
    const bool is_good = health_is_good(&health);
    health_done(&health);
    return is_good;
}

/* The disk of the server that is to get the new replica hangs. */
static void health_ignores_repairs_of_other_clusters(void) {
    lay_out("eeeww");
    book = create(0, 2);
    a = watch_leader_of(book);
    b = next_replica(a);
    c = 3 - a - b;
    lead_catalog_from("west", 3, 4);
    world.servers[c].is_disk_stalled = true;
    must(client_remove_peer(3, book, b), "a peer's removal");
    restart(3, END_STOP);
    world_run(SETTLE_MS);
    if (!is_healthy(3))
        seed_fail("n3 waits for a repair in another cluster");
    cluster_finish();
}

const ClusterScenario cluster_region_scenarios[] = {
    SCENARIO(clusters_start_in_any_order),
    SCENARIO(clusters_start_apart),
    SCENARIO(two_clusters_bootstrap_with_a_third),
    SCENARIO(empty_cluster_joins),
    SCENARIO(name_is_taken_in_another_cluster),
    SCENARIO(streams_go_to_the_clients_cluster),
    SCENARIO(restore_goes_to_the_clients_cluster),
    SCENARIO(restore_goes_to_a_far_cluster),
    SCENARIO(scaling_and_repairs_stay_in_the_cluster),
    SCENARIO(stream_moves_between_clusters),
    SCENARIO(move_outlasts_a_rescue),
    SCENARIO(cut_off_cluster_keeps_its_streams),
    SCENARIO(lost_cluster_is_removed),
    SCENARIO(health_ignores_repairs_of_other_clusters),
    {0},
};
