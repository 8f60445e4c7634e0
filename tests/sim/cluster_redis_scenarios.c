/* The rounds of a Redis database: random runs, and calls that lose their leader, wait, or find no
 * room. */
#include <stdlib.h>

#include "cluster_bucket_steps.h"
#include "cluster_database.h"
#include "cluster_redis_calls.h"
#include "cluster_redis_rivals.h"
#include "cluster_stage.h"
#include "cluster_transfers.h"
#include "stream/write/object/write_receipts.h"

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

/* The call is committed, and its answer is lost. C is paused, so that it cannot repeat it yet.
 * Another client has then made n 3. */
static const Pipeline *commit_unheard(const char *commands) {
    const uint64_t before = server_stream(a, book->name)->state.last_seq;

    link_sim_cut(a, c, true);
    const Pipeline *unheard = pipeline_send(c, commands);
    for (unsigned ms = 0; server_stream(a, book->name)->state.last_seq == before; ms++) {
        if (ms == SETTLE_MS)
            seed_fail("the call is not committed");
        world_step(1);
    }
    world.servers[c].is_paused = true;
    ask(b, "INCR n", "3");
    link_sim_break(a, c);
    return unheard;
}

#define WRITES  "INCR n|MULTI|APPEND list x|SET k v GET|EXEC|GETDEL k"
#define REPLIES "2|1 nil|v"

static void leader_dies_before_its_answer(void) {
    begin_roles();
    const Pipeline *unheard = commit_unheard(WRITES);
    server_end(a, (ServerEnd)pick(3));
    fault_heal(c);
    pipeline_expect(unheard, REPLIES);
    finish_with("3");
}

static void receipt_is_in_a_checkpoint(void) {
    begin_roles();
    const Pipeline *unheard = commit_unheard(WRITES);
    world_run(FAILOVER_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (n != c) {
            checkpoint(n);
            restart(n, END_POWER_CUT);
        }
    world_run(SETTLE_MS);
    fault_heal_all();
    pipeline_expect(unheard, REPLIES);
    finish_with("3");
}

/* In the end no replica has seen the round's entry. The side bucket would not outlast that without
 * C. */
static void receipt_is_in_a_snapshot(void) {
    begin_roles();
    must(client_ask(a, book, "$JS.API.STREAM.DELETE." SIDE_STREAM, ""), "a deletion");
    const Pipeline *unheard = commit_unheard(WRITES);
    world_run(ELECTIONS_MS); /* C must count as offline, or it could be given a replica. */
    for (unsigned n = 0; n < world.count; n++)
        if (server_stream(n, book->name)) {
            server_end(n, END_KILL);
            fault_wipe(n);
            server_start(n);
            world_run(SETTLE_MS);
        }
    fault_heal_all();
    pipeline_expect(unheard, REPLIES);
    finish_with("3");
}

static void expect_unknown_outcome(const Pipeline *unheard) {
    server_end(a, END_KILL);
    fault_heal(c);
    pipeline_expect_loss(unheard);
    finish_with("3");
}

static void receipt_is_dropped_for_its_age(void) {
    begin_roles();
    const Pipeline *unheard = commit_unheard(WRITES);
    for (unsigned n = 0; n < world.count; n++)
        fault_set_clock(n, 2 * WRITE_RECEIPT_AGE_S_MAX);
    world_run(SETTLE_MS);
    ask(b, "INCR other", "1");
    expect_unknown_outcome(unheard);
}

static void receipt_is_dropped_for_newer_ones(void) {
    enum { REPLY_BYTES = 60 * 1024, CALLS = 75 };

    begin_roles();
    ask(a, set_large("large", REPLY_BYTES), "OK");
    const Pipeline *unheard = commit_unheard(WRITES);
    for (unsigned i = 0; i < CALLS; i++)
        if (pipeline_wait(pipeline_send(b, "GET large|INCR other")) != PIPELINE_ANSWERED)
            seed_fail("a call with a large reply is lost");
    expect_unknown_outcome(unheard);
}

static void reply_is_too_large_for_a_receipt(void) {
    begin_roles();
    ask(a, set_large("large", 70 * 1024), "OK");
    expect_unknown_outcome(commit_unheard("MULTI|INCR n|GET large|EXEC"));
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
    fill_and_drain(VALUE_BYTES);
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
    SCENARIO(receipt_is_in_a_checkpoint),
    SCENARIO(receipt_is_in_a_snapshot),
    SCENARIO(receipt_is_dropped_for_its_age),
    SCENARIO(receipt_is_dropped_for_newer_ones),
    SCENARIO(reply_is_too_large_for_a_receipt),
    SCENARIO(step_down_meets_a_round),
    SCENARIO(long_pipelines_lose_their_leader),
    SCENARIO(deposed_leader_is_asked_for_a_key),
    SCENARIO(round_follows_a_put_in_flight),
    SCENARIO(round_waits_for_a_held_transaction),
    SCENARIO(question_passes_a_running_round),
    SCENARIO(fence_expires_in_the_queue),
    SCENARIO(database_is_deleted_during_a_round),
    SCENARIO(first_writes_create_the_database),
    SCENARIO(database_fills_its_bucket),
    SCENARIO(database_fills_the_disks),
    SCENARIO(database_fills_a_single_server),
    SCENARIO(only_replica_fails_to_sync_a_round),
    {0},
};
