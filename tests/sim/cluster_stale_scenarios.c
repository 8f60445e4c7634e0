/* Runs in which a server starts with a stream that had one replica, and has gone on without it. */
#include "cluster_damage.h"
#include "cluster_stage.h"
#include "jetstream/start/jetstream.h"
#include "store/index_file/index_file.h"
#include "stream/consumer/consumer.h"

/* A's store is from the time when only A had the stream, and lacks the last publish. If the
 * stream began with more replicas, that copy is the only voter of a group. */
static void begin_with_a_stale_copy(unsigned first_replicas, void (*forget)(unsigned n)) {
    begin(3);
    book = client_new_book(BOOK_LOG, first_replicas);
    book->storage = "\"storage\":\"file\"";
    (void)snprintf(book->name, sizeof book->name, "OBJ_B"); /* it passes for an object store */
    must(client_create(a, book), "a create");
    must(client_scale(a, book, 1), "a scaling");
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    must(client_add_consumer(a, book), "a consumer");
    publish(a, book, INDEX_FILE_PAGE_SLOTS); /* enough for an index file */
    (void)client_pull(a, book, 1);
    world_run(FAILOVER_MS);
    server_end(a, END_STOP);
    fault_back_up(a);
    server_start(a);
    watch_until_settled(SETTLE_MS);
    must(client_scale(a, book, 3), "a scaling");
    watch_until_settled(SETTLE_MS);
    publish(a, book, 1);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    world_run(ELECTIONS_MS);
    forget(a);
}

static const Request *ack_first(void) {
    char subject[64];
    (void)snprintf(subject, sizeof subject, "$JS.ACK.%s.C.1.1.1.0.1", book->name);
    return client_ask(a, book, subject, "+ACK");
}

static const Consumer *consumer_on(unsigned n) {
    return consumer_set_find(server_stream(n, book->name)->serving, LIT("C"));
}

static void start_behind_a_partition(void) {
    begin_with_a_stale_copy(1, pick(2) ? fault_restore : fault_roll_back);
    fault_isolate(a);
    server_start(a);
}

/* A store from the time when its stream had one replica must not serve it after a start. */
static void stale_copy_is_pulled(void) {
    start_behind_a_partition();
    (void)client_pull(a, book, 2);
    world_run(RETRY_MS);
    if (consumer_on(a)->delivered.dseq != 1)
        seed_fail("a stale copy delivers");
    cluster_finish();
}

static void stale_copy_gets_an_ack(void) {
    start_behind_a_partition();
    const Request *ack = ack_first();
    world_run(RETRY_MS);
    fault_heal(a);
    if (client_wait(ack))
        book->at[1]->acked = YES;
    watch_until_settled(SETTLE_MS);
    if (book->at[1]->acked == YES && consumer_on(watch_leader_of(book))->floor.sseq == 0)
        seed_fail("a confirmed ack is lost");
    cluster_finish();
}

/* The ledger judges the answers to the gets. */
static void stale_copy_is_read(void) {
    start_behind_a_partition();
    const Request *object = client_ask(a, book, "$JS.API.HW.OBJECT.GET.B", "{\"name\":\"new\"}");
    (void)client_get(a, book, book->at[book->last_seq]->key);
    for (unsigned i = 0; i < 2 * KEYS; i++)
        (void)client_read(a, book);
    world_run(RETRY_MS);
    if (client_answer_count(object))
        seed_fail("a stale copy says which objects there are");
    cluster_finish();
}

/* The ledger notices a sequence that is given twice. */
static void use_stale_copy(uint64_t ms) {
    for (uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms; world_run(10 * RETRY_MS)) {
        (void)client_read(a, book);
        (void)client_publish(a, book);
    }
}

/* The other servers tell A soon that it has forgotten something. */
static void use_stale_copy_at_once(void) {
    for (unsigned i = 0; i < 100; i++) {
        (void)client_read(a, book);
        (void)client_publish(a, book);
        world_run(pick(i + 1));
    }
    cluster_finish();
}

static void stale_copy_is_used_at_once(void) {
    begin_with_a_stale_copy(pick(2) ? 1 : 3, fault_roll_back);
    server_start(a);
    use_stale_copy_at_once();
}

/* Its server knows that the store is a copy. */
static void stale_copy_hears_no_meta_leader(void) {
    begin_with_a_stale_copy(1, fault_restore);
    fault_isolate(a);
    server_start(a);
    use_stale_copy(SETTLE_MS);
    if (client_wait(ack_first()) || client_wait(client_info(a, book)))
        seed_fail("a stale copy answers");
    cluster_finish();
}

/* A has begun to serve, as it reached no peer. Then one tells it of its loss, and the other is
 * down, so there is no meta leader. */
static void stale_copy_is_found_out_late(void) {
    begin_with_a_stale_copy(1, fault_roll_back);
    server_end((a + 1) % world.count, END_KILL);
    fault_isolate(a);
    server_start(a);
    world_run(ELECTIONS_MS);
    fault_heal(a);
    world_run(ELECTIONS_MS);
    use_stale_copy(FAILOVER_MS);
    cluster_finish();
}

/* A is the only server of a stream T, which the ledger does not know. */
static void begin_with_t(const char *more) {
    char config[256];
    begin(3);
    (void)snprintf(config, sizeof config, "{\"name\":\"T\",%s}", more);
    must(client_ask(a, book, "$JS.API.STREAM.CREATE.T", config), "a create");
    for (a = 0; !server_stream(a, "T");)
        a++;
}

static void restart_in_doubt(void) {
    server_end(a, END_STOP);
    fault_back_up(a);
    fault_restore(a);
    fault_isolate(a);
    server_start(a);
}

static void finish_with_t(void) {
    must(client_ask(a, book, "$JS.API.STREAM.DELETE.T", ""), "a delete");
    cluster_finish();
}

/* The header has the stream store a message by itself, which it may republish. */
static void expect_own_message_after_doubt(const char *header) {
    begin_with_t("\"subjects\":[\"t.*\"],\"allow_msg_schedules\":true");
    must(client_ask_with(a, book, "t.a", header, "x"), "a publish");
    restart_in_doubt();
    world_run(SETTLE_MS);
    if (server_stream(a, "T")->state.last_seq != 1)
        seed_fail("a copy in doubt stores a message");
    fault_heal(a);
    world_run(SETTLE_MS);
    if (server_stream(a, "T")->state.last_seq == 1)
        seed_fail("a stream stands still after its doubt");
    finish_with_t();
}

static void copy_in_doubt_has_a_schedule(void) {
    expect_own_message_after_doubt("Nats-Schedule: @every 5s\r\nNats-Schedule-Target: t.b");
}

static void copy_in_doubt_has_a_lease(void) {
    expect_own_message_after_doubt("HW-Lease: 5s");
}

static void copy_in_doubt_is_a_mirror(void) {
    begin_with_t("\"mirror\":{\"name\":\"GONE\"},\"mirror_direct\":true");
    restart_in_doubt();
    const Request *get = client_ask(a, book, "$JS.API.DIRECT.GET.GONE.key", "");
    world_run(RETRY_MS);
    if (client_answer_count(get))
        seed_fail("a copy in doubt answers for its origin");
    fault_heal(a);
    world_run(SETTLE_MS);
    if (!server_stream(a, "T")->mirror_direct)
        seed_fail("a mirror takes no gets after its doubt");
    finish_with_t();
}

/* It allows no direct gets, so only a mirror can answer them. */
static void make_origin(unsigned messages) {
    must(client_ask(a, book, "$JS.API.STREAM.CREATE.O", "{\"name\":\"O\"}"), "a create");
    while (messages--)
        must(client_ask(a, book, "O", "x"), "a publish");
    world_run(SETTLE_MS);
}

static bool is_answered_by_mirror(void) {
    return client_wait(client_ask(a, book, "$JS.API.DIRECT.GET.O.O", ""));
}

/* The second origin ends before the mirror does, or has used its sequences again. */
static void stopped_mirror_answers_for_no_origin(void) {
    const bool is_longer = pick(2);
    begin_with_t("\"mirror\":{\"name\":\"O\"},\"mirror_direct\":true");
    make_origin(2);
    if (!is_answered_by_mirror())
        seed_fail("a mirror does not answer for its origin");
    must(client_ask(a, book, "$JS.API.STREAM.DELETE.O", ""), "a delete");
    if (is_answered_by_mirror())
        seed_fail("a mirror answers for a deleted origin");
    make_origin(is_longer ? 3 : 0);
    if (is_longer && pick(2))
        restart(a, END_STOP);
    world_run(SETTLE_MS);
    if (is_answered_by_mirror())
        seed_fail("a stopped mirror answers with what its origin has lost");
    must(client_ask(a, book, "$JS.API.STREAM.DELETE.O", ""), "a delete");
    finish_with_t();
}

static void hold_checkpoint_at_the_stream(void) {
    server_stream(a, book->name)->group.wants_index_file = true;
    world.servers[a].are_jobs_stalled = true;
    server_checkpoint(a);
    world_run(RETRY_MS);
}

/* The assignment comes while a checkpoint is saving the stream. */
static void stale_copy_is_being_saved(void) {
    start_behind_a_partition();
    hold_checkpoint_at_the_stream();
    fault_heal(a);
    world.servers[a].are_jobs_stalled = true;
    use_stale_copy(ELECTIONS_MS);
    cluster_finish();
}

/* The reload may give the account JetStream. */
static void stale_copy_meets_a_reload(void) {
    begin_with_a_stale_copy(1, fault_roll_back);
    world.servers[a].starts_without_account = pick(2);
    fault_isolate(a);
    server_start(a);
    server_enable_account(a, true);
    use_stale_copy(FAILOVER_MS);
    cluster_finish();
}

/* A's store has the assignment that lets it found the group, and not the note of its replica. */
static void stale_copy_bootstraps_its_group_again(void) {
    begin(3);
    a = watch_leader_of(book = cluster_make_book(BOOK_LOG, 1));
    publish(a, book, INDEX_FILE_PAGE_SLOTS);
    hold_checkpoint_at_the_stream();
    (void)client_scale(a, book, 3);
    world_run(FAILOVER_MS);
    fault_back_up(a);
    fault_heal(a);
    watch_until_settled(SETTLE_MS);
    publish(a, book, 1);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    fault_roll_back(a);
    server_start(a);
    use_stale_copy_at_once();
}

static void work_through(unsigned via, unsigned ms_max) {
    for (unsigned left = 5 + pick(25); left; left--) {
        client_do_anything(via, book);
        world_run(pick(ms_max));
    }
}

static void change_replicas(void) {
    unsigned via = pick(world.count);
    (void)(pick(3) ? client_scale(via, book, 1 + pick(3)) : client_move(via, book));
}

/* The backup is from any moment of a change. The stream has three replicas when A goes back. */
static void store_goes_back_over_changes(void) {
    world_begin(4);
    watch_until_settled(SETTLE_MS);
    book = client_new_book((BookKind)pick(BOOK_MIXED), pick(3) ? 1 : 3);
    must(client_create(0, book), "a create");
    must(client_add_consumer(0, book), "a consumer");
    a = watch_leader_of(book);
    for (unsigned left = 1 + pick(4), backup = 1 + pick(left); left; left--) {
        work_through(a, RETRY_MS);
        change_replicas();
        world_run(pick(2) ? pick(20) : pick(10 * RETRY_MS));
        if (left == backup)
            fault_back_up(a);
        watch_until_settled(3 * SETTLE_MS);
    }
    must(client_scale(a, book, 3), "a scaling");
    watch_until_settled(3 * SETTLE_MS);
    work_through(a, RETRY_MS);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    world_run(ELECTIONS_MS);
    const unsigned how = pick(4);
    if (how < 3)
        (how ? fault_restore : fault_roll_back)(a);
    if (how == 2) /* A needs no peer to know that its store is a copy */
        fault_isolate(a);
    for (unsigned left = how == 2 ? 0 : pick(2) * pick(6); left; left--)
        (pick(2) ? fault_rot : damage_files)(a);
    for (unsigned starts = 1 + pick(2); starts; starts--) {
        restart(a, END_KILL);
        for (unsigned left = pick(2) ? 0 : 5 + pick(25); left; left--) {
            (void)(pick(2) ? client_publish(a, book) : client_pull(a, book, 1));
            world_run(pick(RETRY_MS));
        }
        if (pick(2))
            work_through(a, 10 * RETRY_MS);
    }
    cluster_finish();
}

/* ---- a stream's whole life, with a fault at each step; then A's store goes back ---- */

static void back_up_perhaps(void) {
    if (pick(3) == 0)
        fault_back_up(a);
}

static void disturb(unsigned n) {
    const unsigned what = pick(12);
    if (what < 3) {
        restart(n, (ServerEnd)pick(3));
    } else if (what < 4) {
        cut_all_power();
    } else if (what < 7 && world.servers[n].is_up) {
        Stream *stream = server_stream(n, book->name);
        if (stream && !stream->group.is_memory)
            stream->group.wants_index_file = true;
        world.servers[n].are_jobs_stalled = pick(2);
        server_checkpoint(n);
        world_run(pick(20));
        if (what == 6)
            restart(n, (ServerEnd)pick(2));
    } else if (what < 8) {
        fault_isolate(n);
    } else {
        back_up_perhaps();
    }
}

static void replace_book(unsigned via) {
    fault_heal_all();
    watch_until_settled(3 * SETTLE_MS);
    if (book)
        must(client_delete(via, book), "a delete");
    book = client_new_book((BookKind)pick(BOOK_KINDS), 1 + pick(3));
    const bool is_restored = pick(2);
    if (is_restored)
        must(client_begin_restore(via, book), "the start of a restore");
    const Request *made = (is_restored ? client_end_restore : client_create)(via, book);
    world_run(pick(30));
    back_up_perhaps();
    must(made, "a create");
    if (book->has_consumer != YES && book->kind < BOOK_MIXED)
        (void)client_add_consumer(via, book);
}

static void take_disturbed_step(void) {
    const unsigned via = pick(2) ? a : pick(world.count);
    if (!book || pick(5) == 0)
        replace_book(via);
    else
        change_replicas();
    for (unsigned left = pick(5); left; left--) {
        world_run(pick(2) ? pick(20) : pick(10 * RETRY_MS));
        disturb(pick(2) ? a : pick(world.count));
        if (pick(2))
            work_through(pick(world.count), 20);
    }
    work_through(via, RETRY_MS);
    back_up_perhaps();
    if (pick(2))
        fault_heal_all();
    world_run(pick(2) * pick(2 * FAILOVER_MS));
}

/* Afterwards the stream has a replica on another server than A. */
static void spread_book(void) {
    char subject[64], body[32];
    fault_heal_all();
    watch_until_settled(3 * SETTLE_MS);
    book->replicas = 1 + pick(3);
    for (unsigned tries = 0; !client_wait(client_scale(a, book, book->replicas)); tries++)
        if (tries == 40) /* a BOOK_MIXED may ask for a config that is refused */
            seed_fail("a scaling fails");
    watch_until_settled(3 * SETTLE_MS);
    if (book->replicas > 1 || watch_leader_of(book) != a)
        return;
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.PEER.EVACUATE.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", a);
    must(client_ask(a, book, subject, body), "an evacuation");
    world_run(RETRY_MS);
    watch_until_settled(3 * SETTLE_MS);
}

/* A replica that remembers other voters must not prevent a rescue. */
static void changes_meet_a_store_that_went_back(void) {
    world_begin(3 + pick(3));
    watch_until_settled(SETTLE_MS);
    fault_back_up(a = pick(world.count));
    book = NULL;
    for (unsigned left = 1 + pick(6); left; left--)
        take_disturbed_step();
    spread_book();
    work_through(a, RETRY_MS);
    world_run(FAILOVER_MS);
    server_end(a, END_KILL);
    world_run(pick(ELECTIONS_MS));
    (pick(5) == 0 ? fault_wipe : pick(2) ? fault_restore : fault_roll_back)(a);
    for (unsigned starts = 1 + pick(3); starts; starts--) {
        restart(a, (ServerEnd)pick(3));
        if (pick(2))
            server_checkpoint(a);
        world_run(pick(2) ? pick(5) : pick(10 * RETRY_MS));
        if (pick(2))
            change_replicas();
        else if (book->replicas == 3 && pick(3) == 0)
            (void)client_remove_peer(a, book, pick(world.count));
        work_through(pick(2) ? a : pick(world.count), pick(2) ? 5 : 4 * RETRY_MS);
    }
    cluster_finish();
}

const ClusterScenario cluster_stale_scenarios[] = {
    SCENARIO(stale_copy_is_pulled),
    SCENARIO(stale_copy_gets_an_ack),
    SCENARIO(stale_copy_is_read),
    SCENARIO(stale_copy_is_used_at_once),
    SCENARIO(stale_copy_hears_no_meta_leader),
    SCENARIO(stale_copy_is_found_out_late),
    SCENARIO(copy_in_doubt_has_a_schedule),
    SCENARIO(copy_in_doubt_has_a_lease),
    SCENARIO(copy_in_doubt_is_a_mirror),
    SCENARIO(stopped_mirror_answers_for_no_origin),
    SCENARIO(stale_copy_is_being_saved),
    SCENARIO(stale_copy_meets_a_reload),
    SCENARIO(stale_copy_bootstraps_its_group_again),
    SCENARIO(store_goes_back_over_changes),
    SCENARIO(changes_meet_a_store_that_went_back),
    {0},
};
