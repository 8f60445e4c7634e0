/* Blocked Redis clients on servers at different distances, and the order in which they are served.
 * The clients use calls and waits as the port does (front/redis/redis_blocking.c). */
#include "cluster_database.h"
#include "cluster_redis_calls.h"
#include "cluster_stage.h"
#include "redis/blocking.h"

constexpr unsigned WAITERS = 12;
constexpr unsigned LISTS = 2;
constexpr unsigned COUNT_MAX = 3;
constexpr unsigned ROUND_TRIP_MS_MAX = 30;
/* Enough for all, whichever keys they name. */
constexpr unsigned ELEMENTS = WAITERS * COUNT_MAX;

static const char *const KEY_NAMES[LISTS] = {"urgent", "later"};

typedef struct BlockedClient {
    unsigned via;
    unsigned first_key, key_count, count; /* of its BLMPOP */
    bool is_served, is_gone;
    Buf reply, keys;
    RedisAccess access;
    RedisCall call;
    WaitRequest request;
    ObjectCall wait;
} BlockedClient;

static BlockedClient clients[WAITERS];

static ObjectAccess bucket_of(const BlockedClient *client) {
    return (ObjectAccess){.js = client->access.js,
                          .account = client->access.account,
                          .bucket = client->access.bucket};
}

static void send_wait(BlockedClient *client) {
    const ObjectAccess bucket = bucket_of(client);

    client->request.keys = buf_slice(&client->keys);
    blocking_send_wait(&client->wait, &bucket, &client->request);
}

static void on_wait_over(ObjectCall *wait, ObjectResult result, const ObjectMessage *answer) {
    BlockedClient *client = CONTAINER_OF(wait, BlockedClient, wait);

    if (result.status != OBJECT_OK || !answer->body.len) {
        send_wait(client);
        return;
    }
    client->call.waiter = client->request.waiter;
    redis_call_send(&client->call, &client->access);
}

static void on_answer(RedisCall *call, const RedisAnswer *answer) {
    BlockedClient *client = CONTAINER_OF(call, BlockedClient, call);

    if (answer->is_lost)
        seed_fail("the call of waiter %td is lost", client - clients);
    if (answer->units) {
        buf_append(&client->reply, answer->replies);
        client->is_served = true;
        redis_call_done(call);
        return;
    }
    if (!client->keys.len) {
        buf_append(&client->keys, answer->awaited);
        client->request.arrival_ns = blocking_arrival_ns(answer->awaited, 0);
    }
    send_wait(client);
}

static void block(BlockedClient *client, unsigned via) {
    static const char *const DIGITS[] = {"0", "1", "2", "3"};
    Worker *home = server_enter(via)->home;

    *client = (BlockedClient){.via = via,
                              .first_key = pick(LISTS),
                              .key_count = 1 + pick(LISTS),
                              .count = 1 + pick(COUNT_MAX),
                              .access = {home->jetstream, bus_account(home->bus, 0),
                                         LIT(DATABASE_BUCKET), .value_bytes_max = 1024 * 1024},
                              .call.done = on_answer,
                              .request = {.waiter = 1000 + (uint64_t)(client - clients),
                                          .server = via,
                                          .hold_ms = UINT32_MAX},
                              .wait.done = on_wait_over};
    Slice words[LISTS + 6] = {LIT("BLMPOP"), LIT("0"), slice_of_text(DIGITS[client->key_count])};
    size_t len = 3;
    for (unsigned i = 0; i < client->key_count; i++)
        words[len++] = slice_of_text(KEY_NAMES[(client->first_key + i) % LISTS]);
    words[len++] = LIT("LEFT");
    words[len++] = LIT("COUNT");
    words[len++] = slice_of_text(DIGITS[client->count]);
    redis_call_add_command(&client->call, redis_command_find(words[0]), (RedisArgs){words, len});
    redis_call_send(&client->call, &client->access);
}

static void leave(BlockedClient *client) {
    const ObjectAccess bucket = bucket_of(client);

    (void)server_enter(client->via);
    client->is_gone = true;
    object_call_cancel(&client->wait);
    redis_call_done(&client->call);
    blocking_send_leave(&bucket, client->request.waiter);
}

/* Each key gets the elements from 100 on, in one unit. */
static void push(unsigned via) {
    Buf commands = {0};

    buf_append_lit(&commands, "MULTI");
    for (unsigned i = 0; i < LISTS * ELEMENTS; i++)
        buf_printf(&commands, "|RPUSH %s %u", KEY_NAMES[i % LISTS], 100 + i / LISTS);
    buf_append_lit(&commands, "|EXEC");
    if (pipeline_wait(pipeline_send(via, buf_text(&commands))) != PIPELINE_ANSWERED)
        seed_fail("the push is lost");
    buf_done(&commands);
}

/* The clients of the silent server take nothing. It may be SERVERS_MAX. */
static void expect_order(unsigned silent) {
    unsigned taken[LISTS] = {0};
    Buf due = {0};

    for (const BlockedClient *client = clients; client < clients + WAITERS; client++) {
        const char *key = KEY_NAMES[client->first_key];
        if (client->is_gone || client->via == silent)
            continue;
        buf_clear(&due);
        buf_printf(&due, "*2\r\n$%zu\r\n%s\r\n*%u\r\n", strlen(key), key, client->count);
        for (unsigned i = 0; i < client->count; i++)
            buf_printf(&due, "$3\r\n%u\r\n", 100 + taken[client->first_key]++);
        if (!client->is_served || !slice_equal(buf_slice(&client->reply), buf_slice(&due)))
            seed_fail("waiter %td is not served in its turn", client - clients);
    }
    buf_done(&due);
}

/* No client uses the server `without`, which may be SERVERS_MAX. One of them leaves. */
static void line_up(unsigned without) {
    for (BlockedClient *client = clients; client < clients + WAITERS; client++) {
        const unsigned via = pick(world.count);
        block(client, via == without ? (via + 1) % world.count : via);
        world_run(8 * ROUND_TRIP_MS_MAX);
    }
    leave(&clients[pick(WAITERS)]);
    world_run(8 * ROUND_TRIP_MS_MAX);
}

static void begin_database(void) {
    for (unsigned n = 0; n < SERVERS_MAX; n++)
        fault_move_away(n, pick(ROUND_TRIP_MS_MAX));
    world_begin(3 + pick(3));
    watch_until_settled(SETTLE_MS);
    book = database_create(3, 3);
    watch_until_settled(SETTLE_MS);
    a = watch_leader_of(book);
    b = next_replica(a);
    for (unsigned n = 0; n < world.count; n++)
        pipeline_expect(pipeline_send(n, "SET n 1"), "OK");
}

static void waiters_are_served_in_order(void) {
    begin_database();
    line_up(SERVERS_MAX);
    push(pick(world.count));
    world_run(FAILOVER_MS);
    expect_order(SERVERS_MAX);
}

/* The push races with the waits for the next leader. */
static void waiters_keep_their_order_at_the_next_leader(void) {
    const bool steps_down = pick(2);

    begin_database();
    line_up(steps_down ? SERVERS_MAX : a);
    if (steps_down)
        must(client_step_down(b, book), "a step-down");
    else
        server_end(a, END_KILL);
    push(b);
    world_run(ELECTIONS_MS);
    expect_order(SERVERS_MAX);
}

/* Each key is held up once, for a second. */
static void waiters_pass_those_of_a_frozen_server(void) {
    begin_database();
    line_up(SERVERS_MAX);
    world.servers[b].is_paused = true;
    push(a);
    world_run(FAILOVER_MS);
    expect_order(b);
    fault_heal_all();
    world_run(SETTLE_MS);
    for (const BlockedClient *client = clients; client < clients + WAITERS; client++)
        if (!client->is_served && !client->is_gone)
            seed_fail("waiter %td is never served", client - clients);
}

const ClusterScenario cluster_redis_waiter_scenarios[] = {
    SCENARIO(waiters_are_served_in_order),
    SCENARIO(waiters_keep_their_order_at_the_next_leader),
    SCENARIO(waiters_pass_those_of_a_frozen_server),
    {0},
};
