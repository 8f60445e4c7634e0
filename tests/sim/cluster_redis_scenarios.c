/* The rounds of a Redis database: random runs, and calls that lose their leader, wait, or find no
 * room. */
#include <stdlib.h>

#include "cluster_bucket_steps.h"
#include "cluster_database.h"
#include "cluster_redis_calls.h"
#include "cluster_redis_rivals.h"
#include "cluster_stage.h"
#include "cluster_transfers.h"
#include "stream/write/object/slot_receipts.h"

enum { NEAR_MS = 6, FENCE_MS = 4000, SLOW_DISK_MS = 40 };

/* ---- random runs ---- */

static void use_or_change(unsigned via) {
    const unsigned what = pick(150);

    if (what == 0)
        database_scale(via, 1 + pick(world.count));
    else if (what == 1)
        (void)client_move(via, book);
    else if (what < 5)
        world.servers[via].disk_ms = pick(SLOW_DISK_MS);
    else
        database_use(via);
}

void cluster_run_redis(void) {
    enum { MOVE_MS = 60 * 1000 };

    if (pick(4) == 0)
        fault_move_away(pick(3), pick(2) ? 10 : 80);
    world_begin(3 + pick(2) * pick(3));
    watch_until_settled(SETTLE_MS);
    database_choose_limit();
    book = database_create(3, pick(4) ? 3 : 1);
    bucket_steps_run(book, use_or_change, pick(UINT32_MAX));
    fault_heal_all();
    watch_until_settled(MOVE_MS);
    database_audit();
}

/* A server that is in no cluster has no Raft, and runs transactions by other code. */
static void rounds_on_a_single_server(void) {
    enum { STEPS = 150 };

    world.is_alone = true;
    world_begin(1);
    database_choose_limit();
    book = database_create(1, 1);
    for (unsigned i = 0; i < STEPS; i++) {
        do
            database_use(0);
        while (pick(2));
        world_run(pick(pick(20) ? 12 : 1500));
        if (pick(10) == 0)
            fault_any_of_one(0);
        else if (pick(3) == 0)
            fault_heal(0);
    }
    fault_heal(0);
    for (unsigned ms = 0;
         ms < FAILOVER_MS || journal_health(world.servers[0].all[0]->journal) == ERR_IO;
         ms += RETRY_MS, world_run(RETRY_MS))
        if (ms == SETTLE_MS)
            seed_fail("the log does not recover");
    database_audit();
}

/* ---- scenarios: A leads the database, B is a follower, and C has no replica ---- */

static unsigned side_replicas = 3;

static void ask(unsigned via, const char *commands, const char *replies) {
    pipeline_expect(pipeline_send(via, commands), replies);
}

/* Links take some time, so that a call can be caught on its way. The key n is 1. */
static void begin_roles(void) {
    world.has_large_payloads = true;
    for (unsigned n = 0; n < SERVERS_MAX; n++)
        fault_move_away(n, NEAR_MS);
    world_begin(5);
    watch_until_settled(SETTLE_MS);
    book = database_create(3, side_replicas);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    b = next_replica(a);
    for (c = 0; server_stream(c, book->name);)
        c++;
    ask(c, "INCR n", "1");
}

static void finish_with(const char *n) {
    fault_heal_all();
    watch_until_settled(SETTLE_MS);
    for (unsigned via = 0; via < world.count; via++)
        ask(via, "GET n", n);
}

static void slow_all_disks(void) {
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].disk_ms = SLOW_DISK_MS;
}

/* The commands are those of SET for a value of so many bytes. They are valid until the next call.
 */
static const char *set_large(const char *key, size_t bytes) {
    static Buf commands;

    buf_clear(&commands);
    buf_printf(&commands, "SET %s ", key);
    for (size_t i = 0; i < bytes; i++)
        buf_append_char(&commands, (char)('a' + pick(26)));
    return buf_text(&commands);
}

/* ---- receipts ---- */

/* The value of the key "job". A large one does not fit into a receipt. */
static Buf job;

static void set_job(size_t bytes) {
    const char *command = set_large("job", bytes);

    buf_clear(&job);
    buf_printf(&job, "%s", command + strlen("SET job "));
    ask(c, command, "OK");
}

static void begin_with_job(bool is_large) {
    begin_roles();
    set_job(is_large ? 70 * 1024 + pick(30 * 1024) : 1);
}

static const Pipeline *take_job(void) {
    return pipeline_send(c, "INCR n|MULTI|APPEND list x|SET k v GET|EXEC|GETDEL job");
}

static void expect_job(const Pipeline *taker) {
    Buf replies = {0};

    buf_printf(&replies, "2|1 nil|%s", buf_text(&job));
    pipeline_expect(taker, buf_text(&replies));
    buf_done(&replies);
}

/* The call is committed, and its answer is lost. C is paused, so that it cannot repeat it yet.
 * Another client has then made n 3. */
static const Pipeline *commit_unheard(void) {
    const JournalGroup *group = &server_stream(a, book->name)->group;
    const uint64_t before = group->index_last;
    const Pipeline *unheard = take_job();

    for (unsigned ms = 0; group->index_last == before; ms++) {
        if (ms == SETTLE_MS)
            seed_fail("the call is not proposed");
        world_step(1);
    }
    link_sim_cut(a, c, true);
    world.servers[c].is_paused = true;
    ask(b, "INCR n", "3");
    link_sim_break(a, c);
    if (unheard->state != PIPELINE_OPEN)
        seed_fail("the answer is not lost");
    return unheard;
}

static void kill_leader_and_expect_job(const Pipeline *unheard) {
    server_end(a, (ServerEnd)pick(3));
    fault_heal(c);
    expect_job(unheard);
    finish_with("3");
}

static void leader_dies_before_its_answer(void) {
    begin_with_job(false);
    kill_leader_and_expect_job(commit_unheard());
}

static void leader_dies_before_its_large_answer(void) {
    begin_with_job(true);
    kill_leader_and_expect_job(commit_unheard());
}

/* Each next leader stands still before it has answered the repeat. */
static void large_reply_outlasts_more_failovers(void) {
    begin_with_job(true);
    const Pipeline *unheard = commit_unheard();
    restart(a, END_KILL);
    for (unsigned i = 0; i < 2; i++) {
        world_run(ELECTIONS_MS);
        const unsigned leader = watch_leader_of(book);
        for (unsigned lane = 0; lane < CLUSTER_LANES; lane++)
            link_sim_slow_lane(leader, c, lane, true);
        fault_heal(c);
        world_run(RETRY_MS * 10);
        world.servers[c].is_paused = true;
        restart(leader, END_KILL);
        for (unsigned lane = 0; lane < CLUSTER_LANES; lane++)
            link_sim_slow_lane(leader, c, lane, false);
        if (unheard->state != PIPELINE_OPEN)
            seed_fail("the repeat has ended");
    }
    world_run(ELECTIONS_MS);
    fault_heal_all();
    expect_job(unheard);
    finish_with("3");
}

static void receipt_is_in_a_checkpoint(void) {
    begin_with_job(pick(2));
    const Pipeline *unheard = commit_unheard();
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (n != c) {
            checkpoint(n);
            restart(n, END_POWER_CUT);
        }
    world_run(SETTLE_MS);
    fault_heal_all();
    expect_job(unheard);
    finish_with("3");
}

/* In the end no replica has seen the round's entry. The side bucket would not outlast that without
 * C. */
static void receipt_is_in_a_snapshot(void) {
    begin_with_job(pick(2));
    must(client_ask(a, book, "$JS.API.STREAM.DELETE." SIDE_STREAM, ""), "a deletion");
    const Pipeline *unheard = commit_unheard();
    world_run(ELECTIONS_MS); /* C must count as offline, or it could be given a replica. */
    for (unsigned n = 0; n < world.count; n++)
        if (server_stream(n, book->name)) {
            server_end(n, END_KILL);
            fault_wipe(n);
            server_start(n);
            world_run(SETTLE_MS);
        }
    fault_heal_all();
    expect_job(unheard);
    finish_with("3");
}

static void receipt_is_dropped_for_its_age(void) {
    begin_with_job(false);
    const Pipeline *unheard = commit_unheard();
    for (unsigned n = 0; n < world.count; n++)
        fault_set_clock(n, 2 * WRITE_RECEIPT_AGE_S_MAX);
    world_run(SETTLE_MS);
    ask(b, "INCR other", "1");
    server_end(a, END_KILL);
    fault_heal(c);
    pipeline_expect_loss(unheard);
    finish_with("3");
}

/* The newer calls are open together, so each has a slot of its own. */
static void receipt_outlasts_newer_ones(void) {
    enum { REPLY_BYTES = 40 * 1024, CALLS = 120 };
    const Pipeline *calls[CALLS];

    begin_with_job(pick(2));
    ask(a, set_large("large", REPLY_BYTES), "OK");
    const Pipeline *unheard = commit_unheard();
    for (unsigned i = 0; i < CALLS; i++)
        calls[i] = pipeline_send(b, "GET large|INCR other");
    for (unsigned i = 0; i < CALLS; i++)
        if (pipeline_wait(calls[i]) != PIPELINE_ANSWERED ||
            strlen(calls[i]->replies.at[0]) != REPLY_BYTES)
            seed_fail("a call with a large reply is lost");
    if (slot_receipts_reply_bytes(server_stream(a, book->name)) > WRITE_REPLIES_BYTES_MAX / 2)
        seed_fail("large replies take the room of small ones");
    kill_leader_and_expect_job(unheard);
}

/* The job stays in the bucket meanwhile, and other writes wait for about a second. */
static void large_reply_does_not_reach_its_sender(void) {
    begin_with_job(true);
    link_sim_cut(a, c, true);
    const Pipeline *unheard = take_job();
    world_run(RETRY_MS);
    world.servers[c].is_paused = true;
    const uint64_t began_ms = world.now_ms;
    ask(b, "INCR other|EXISTS job", "1|1");
    if (world.now_ms > began_ms + 1300)
        seed_fail("another write has waited for %" PRIu64 " ms", world.now_ms - began_ms);
    server_end(a, END_KILL);
    fault_heal(c);
    expect_job(unheard);
    finish_with("2");
}

/* The next start may find the entry, although it has left no receipt. The call may be refused only
 * if the log has failed before it wrote the entry. */
static void only_replica_fails_to_sync_a_round(void) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = database_create(1, 1);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    ask(a, "INCR n", "1");
    world_run(FAILOVER_MS);
    machine_enter(a);
    disk_sim_fail_for(2, UINT32_MAX);
    const bool is_refused =
        pipeline_wait(pipeline_send(pick(world.count), "INCR n")) == PIPELINE_ANSWERED;
    ask(pick(world.count), "INCR other", "-ERR");
    server_end(a, END_KILL);
    if (is_refused)
        finish_with("1");
}

/* ---- broken links ---- */

static void require_short_stall(uint64_t began_ms) {
    if (world.now_ms > began_ms + 2500)
        seed_fail("calls have stalled for %" PRIu64 " ms", world.now_ms - began_ms);
}

/* The link breaks at any moment of a call, and stays broken while leaders move. */
static void use_beside_broken_link(void) {
    const Pipeline *taker = take_job();
    char count[16];

    world_run(pick(8 * NEAR_MS));
    uint64_t began_ms = world.now_ms;
    if (book->replicas > 1)
        fault_break_link(a, c);
    else if (pick(2))
        link_sim_close(a, c);
    else
        for (unsigned way = 0; way < 2; way++)
            link_sim_cut(way ? a : c, way ? c : a, true);
    expect_job(taker);
    for (unsigned i = 3; i < 15; i++) {
        (void)snprintf(count, sizeof count, "%u", i);
        ask(c, "INCR n", count);
        ask(c, "GET n", count);
        require_short_stall(began_ms);
        world_run(pick(1000));
        began_ms = world.now_ms;
    }
    ask(c, "MULTI|DEL list k|SET n 1|EXEC", "2 OK");
    set_job(100 * 1024);
    expect_job(take_job());
    finish_with("2");
}

static void calls_follow_a_leader_that_leaves_a_broken_link(void) {
    begin_with_job(pick(2));
    if (pick(2))
        c = b;
    use_beside_broken_link();
}

static void calls_take_a_detour_to_an_only_replica(void) {
    world.has_large_payloads = true;
    for (unsigned n = 0; n < SERVERS_MAX; n++)
        fault_move_away(n, NEAR_MS);
    world_begin(3 + 2 * pick(2));
    watch_until_settled(SETTLE_MS);
    book = database_create(1, 1);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    c = (a + 1) % world.count;
    ask(c, "INCR n", "1");
    set_job(pick(2) ? 100 * 1024 : 1);
    use_beside_broken_link();
}

/* ---- changes of the leader ---- */

/* Each call must be answered, and n has had each value once. */
static void expect_counts(const Pipeline *const *calls, unsigned count) {
    uint64_t seen = 0;
    char total[16];

    for (unsigned i = 0; i < count; i++) {
        if (pipeline_wait(calls[i]) != PIPELINE_ANSWERED)
            seed_fail("p%u is lost", calls[i]->number);
        seen |= (uint64_t)1 << (strtoul(calls[i]->replies.at[0], NULL, 10) - 2) % 64;
    }
    if (seen != ((uint64_t)1 << count) - 1)
        seed_fail("the replies to INCR repeat a number, or skip one");
    (void)snprintf(total, sizeof total, "%u", count + 1);
    finish_with(total);
}

static void step_down_meets_a_round(void) {
    enum { CALLS = 30 };
    const Pipeline *calls[CALLS];
    const Request *step_down = NULL;

    begin_roles();
    slow_all_disks();
    for (unsigned i = 0, at = pick(CALLS); i < CALLS; i++) {
        calls[i] = pipeline_send(pick(world.count), "INCR n");
        if (i == at)
            step_down = client_step_down(pick(world.count), book);
        world_run(pick(SLOW_DISK_MS / 2));
    }
    must(step_down, "a step-down");
    expect_counts(calls, CALLS);
    if (watch_leader_of(book) == a)
        seed_fail("the leader has not stepped down");
}

/* Together they are too many for a round, so the leader answers some of them in parts. */
static void long_pipelines_lose_their_leader(void) {
    enum { CALLS = 3, COMMANDS = 700 };
    const Pipeline *calls[CALLS];
    Buf commands = {0};

    begin_roles();
    slow_all_disks();
    for (unsigned i = 0; i < CALLS; i++) {
        buf_clear(&commands);
        buf_append_lit(&commands, "INCR n");
        for (unsigned k = 1; k < COMMANDS; k++)
            buf_printf(&commands, "|INCR k%u-%u", i, k);
        calls[i] = pipeline_send(pick(2) ? b : c, buf_text(&commands));
    }
    buf_done(&commands);
    world_run(pick(6 * SLOW_DISK_MS));
    server_end(a, END_KILL);
    expect_counts(calls, CALLS);
    for (unsigned i = 0; i < CALLS; i++)
        for (unsigned k = 1; k < COMMANDS; k++)
            if (strcmp(calls[i]->replies.at[k], "1") != 0)
                seed_fail("command %u of p%u has counted twice", k, calls[i]->number);
}

/* The other calls would write nothing by the old state, so they have no entry to commit. */
static void deposed_leader_is_asked_for_a_key(void) {
    begin_roles();
    fault_isolate(a);
    world.servers[a].is_paused = true;
    world_run(ELECTIONS_MS);
    ask(b, "INCR n|SET new v", "2|OK");
    world.servers[a].is_paused = false;
    const Pipeline *calls[] = {pipeline_send(a, "GET n"), pipeline_send(a, "DEL new"),
                               pipeline_send(a, "SET n 0 NX")};
    for (unsigned i = 0; i < sizeof calls / sizeof calls[0]; i++)
        pipeline_expect_loss(calls[i]);
    finish_with("2");
}

/* ---- calls that wait ---- */

/* The put is not committed yet when the call arrives. */
static void round_follows_a_put_in_flight(void) {
    begin_roles();
    slow_all_disks();
    const Request *put = client_ask(a, book, "$KV." DATABASE_BUCKET ".n", "10");
    world_run(SLOW_DISK_MS / 2);
    ask(a, "INCR n", "11");
    must(put, "a put");
    finish_with("11");
}

/* It sets n to 10. The bucket that does not decide stays held. */
static void commit_transaction_unheard(void) {
    transfer_faults.loses_outcomes = true;
    (void)client_ask(b, book, "$JS.API.HW.TXN",
                     "{\"ops\":[{\"bucket\":\"" DATABASE_BUCKET "\",\"key\":\"n\",\"text\":\"10\"},"
                     "{\"bucket\":\"" SIDE_BUCKET "\",\"key\":\"k\",\"text\":\"x\"}]}");
    world_run(FAILOVER_MS / 4);
}

/* The side bucket has committed, and the database has not heard of it. A long hold outlasts the
 * fence of the call, which must then be sent again. A read gives up meanwhile. */
static void round_waits_for_a_held_transaction(void) {
    begin_roles();
    commit_transaction_unheard();
    if (server_stream(a, book->name)->hold == HOLD_NONE)
        seed_fail("the database is not held");
    const Pipeline *write = pipeline_send(c, "INCR n"), *read = pipeline_send(c, "GET n");
    world_run(pick(2) ? RETRY_MS : FENCE_MS + FAILOVER_MS);
    if (write->state != PIPELINE_OPEN || read->state == PIPELINE_ANSWERED)
        seed_fail("a call does not wait for the transaction");
    transfer_faults.loses_outcomes = false;
    pipeline_expect(write, "11");
    if (pipeline_wait(read) == PIPELINE_ANSWERED && strtoul(read->replies.at[0], NULL, 10) < 10)
        seed_fail("a read misses the transaction");
    finish_with("11");
}

/* The side bucket has fewer replicas, so the database decides and is asked each second. Those
 * entries pass the pause of a round, which here waits for a value from the disk. */
static void question_passes_a_running_round(void) {
    side_replicas = 1;
    begin_roles();
    ask(a, "SET cold 1", "OK");
    for (unsigned n = 0; n < world.count; n++)
        checkpoint(n);
    cut_all_power();
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    commit_transaction_unheard();
    world.servers[a].are_jobs_stalled = true;
    const Pipeline *write = pipeline_send(a, "INCR cold");
    const JournalGroup *group = &server_stream(a, book->name)->group;
    world_run(RETRY_MS);
    for (unsigned ms = 0; group->held == 0 || group->in_flight == group->held; ms++, world_run(1))
        if (ms == FAILOVER_MS)
            seed_fail("no question passes the round");
    world.servers[a].are_jobs_stalled = transfer_faults.loses_outcomes = false;
    pipeline_expect(write, "2");
    finish_with("10");
}

static void stay_paused(JournalGroup *group, void *cookie) {
}

/* The pause of a step-down that fails holds the round back until the call is given up. */
static void fence_expires_in_the_queue(void) {
    begin_roles();
    Stream *led = server_stream(a, book->name);
    journal_pause(led->js->journal, &led->group, stay_paused, NULL);
    const Pipeline *late = pipeline_send(c, "INCR n");
    world_run(RETRY_MS);
    fault_isolate(c);
    pipeline_expect_loss(late);
    ask(b, "GET n", "1");
    machine_enter(a);
    journal_resume(led->js->journal, &led->group);
    world.servers[a].due = UINT32_MAX;
    finish_with("1");
}

/* The first attempt still waits at the leader when its link has closed and the repeat arrives. */
static void repeat_meets_its_lost_attempt(void) {
    begin_roles();
    Stream *led = server_stream(a, book->name);
    journal_pause(led->js->journal, &led->group, stay_paused, NULL);
    const Pipeline *repeated = pipeline_send(c, "INCR n");
    world_run(RETRY_MS);
    const uint64_t began_ms = world.now_ms;
    link_sim_break(a, c);
    world_run(FAILOVER_MS / 2);
    machine_enter(a);
    journal_resume(led->js->journal, &led->group);
    world.servers[a].due = UINT32_MAX;
    pipeline_expect(repeated, "2");
    require_short_stall(began_ms);
    finish_with("2");
}

/* ---- the bucket ---- */

static void database_is_deleted_during_a_round(void) {
    enum { CALLS = 12 };
    const Pipeline *calls[CALLS];
    const Request *deletion = NULL;

    begin_roles();
    ask(b, "SET old v", "OK");
    slow_all_disks();
    for (unsigned i = 0, at = pick(CALLS); i < CALLS; i++) {
        calls[i] = pipeline_send(pick(world.count), pick(3) ? "INCR n" : "GET n");
        if (i == at)
            deletion = client_delete(pick(world.count), book);
        world_run(pick(SLOW_DISK_MS));
    }
    must(deletion, "a deletion");
    for (unsigned i = 0; i < CALLS; i++)
        (void)pipeline_wait(calls[i]);
    ask(c, "GET old|SET n 7", "nil|OK");
    finish_with("7");
}

static void first_writes_create_the_database(void) {
    const Pipeline *calls[SERVERS_MAX];

    world_begin(3 + pick(3));
    watch_until_settled(SETTLE_MS);
    ask(0, "GET n", "nil");
    for (unsigned n = 0; n < world.count; n++)
        calls[n] = pipeline_send(n, "SET n 1 NX|INCR n");
    for (unsigned n = 0; n < world.count; n++)
        if (pipeline_wait(calls[n]) != PIPELINE_ANSWERED)
            seed_fail("p%u is lost", calls[n]->number);
    finish_with((const char *[]){"4", "5", "6"}[world.count - 3]);
}

/* Keys from k1 on are set and counted until one is refused. */
static void fill_and_drain(size_t value_bytes) {
    enum { KEYS_MAX = 200 };
    const Pipeline *multi;
    Buf commands = {0};
    char key[16], replies[32];
    unsigned count = 0;

    do {
        (void)snprintf(key, sizeof key, "k%u", ++count);
        buf_clear(&commands);
        buf_printf(&commands, "MULTI|INCR count|%s|EXEC", set_large(key, value_bytes));
        multi = pipeline_send(c, buf_text(&commands));
        if (pipeline_wait(multi) != PIPELINE_ANSWERED || count == KEYS_MAX)
            seed_fail("no write gets an error");
    } while (multi->replies.at[0][0] != '-');
    pipeline_expect(multi, "-OOM");
    buf_clear(&commands);
    buf_printf(&commands, "GET count|EXISTS %s|DEL k1|EXISTS k1", key);
    (void)snprintf(replies, sizeof replies, "%u|0|1|0", count - 1);
    ask(c, buf_text(&commands), replies);
    buf_done(&commands);
    ask(b, "DEL k2", "1");
}

static void database_fills_its_bucket(void) {
    begin_roles();
    database_set_limit(20 * 1000);
    fill_and_drain(2000);
    ask(c, "FLUSHDB|SET n 5", "OK|OK");
    finish_with("5");
}

static void fill_and_drain_disks(void) {
    enum { ROOM_BYTES = 4 * 1024 * 1024, VALUE_BYTES = 50 * 1000 };

    for (unsigned n = 0; n < world.count; n++) {
        machine_enter(n);
        disk_sim_set_capacity(disk_sim_used() + ROOM_BYTES);
    }
    /* A log may refuse the first write after its volume has shrunk. */
    (void)pipeline_wait(pipeline_send(c, set_large("first", VALUE_BYTES)));
    world_run(FAILOVER_MS);
    set_job(2 * VALUE_BYTES);
    fill_and_drain(VALUE_BYTES);
    ask(c, "GETDEL job", buf_text(&job));
    ask(b, "FLUSHDB|GET n", "OK|nil");
    fault_heal_all();
}

static void database_fills_the_disks(void) {
    begin_roles();
    fill_and_drain_disks();
    watch_until_settled(SETTLE_MS);
    ask(c, "INCR n", "1");
}

static void database_fills_a_single_server(void) {
    world.is_alone = world.has_large_payloads = true;
    world_begin(1);
    ask(0, "INCR n", "1");
    fill_and_drain_disks();
    restart(0, END_POWER_CUT);
    ask(0, "INCR n", "1");
}

const ClusterScenario cluster_redis_scenarios[] = {
    {"rounds_meet_faults", cluster_run_redis},
    {"rounds_meet_anything", cluster_run_with_redis},
    SCENARIO(rounds_on_a_single_server),
    SCENARIO(leader_dies_before_its_answer),
    SCENARIO(leader_dies_before_its_large_answer),
    SCENARIO(large_reply_outlasts_more_failovers),
    SCENARIO(receipt_is_in_a_checkpoint),
    SCENARIO(receipt_is_in_a_snapshot),
    SCENARIO(receipt_is_dropped_for_its_age),
    SCENARIO(receipt_outlasts_newer_ones),
    SCENARIO(large_reply_does_not_reach_its_sender),
    SCENARIO(calls_follow_a_leader_that_leaves_a_broken_link),
    SCENARIO(calls_take_a_detour_to_an_only_replica),
    SCENARIO(step_down_meets_a_round),
    SCENARIO(long_pipelines_lose_their_leader),
    SCENARIO(deposed_leader_is_asked_for_a_key),
    SCENARIO(round_follows_a_put_in_flight),
    SCENARIO(round_waits_for_a_held_transaction),
    SCENARIO(question_passes_a_running_round),
    SCENARIO(fence_expires_in_the_queue),
    SCENARIO(repeat_meets_its_lost_attempt),
    SCENARIO(database_is_deleted_during_a_round),
    SCENARIO(first_writes_create_the_database),
    SCENARIO(database_fills_its_bucket),
    SCENARIO(database_fills_the_disks),
    SCENARIO(database_fills_a_single_server),
    SCENARIO(only_replica_fails_to_sync_a_round),
    {0},
};
