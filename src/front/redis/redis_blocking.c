#include "front/redis/redis_blocking.h"

#include "base/arith.h"
#include "io/clock.h"
#include "redis/blocking.h"

/* Without a bucket or a leader, all connections try again at the same multiples of this. So their
 * waits arrive together, and the leader can put them in order. */
#define RETRY_NS ((uint64_t)200 * NS_PER_MS)
/* A longer timeout, of over a century, counts as none. */
#define TIMEOUT_MS_MAX (UINT64_MAX / 4 / NS_PER_MS)

#define TOO_MANY "OOM the server has no memory for more blocked clients"

struct RedisBlocked {
    RedisConnection *connection;
    WaitRequest request;
    Buf keys;
    ObjectCall wait;
    uint64_t deadline_ns; /* UINT64_MAX means never. */
    Timer timer;          /* It is for the deadline or the next try. It rests during the call. */
    bool is_known;        /* The leader may have its wait, or keep an element for it. */
    bool is_sent_again;   /* The call has gone out since its last wait. */
    bool lacks_bucket;
    size_t bytes;
};

static ObjectAccess access_of(const RedisConnection *connection) {
    const RedisAccess *access = &connection->pipeline.access;
    return (ObjectAccess){.js = access->js, .account = access->account, .bucket = access->bucket};
}

void redis_unblock(RedisConnection *connection, bool is_answered) {
    RedisBlocked *blocked = connection->blocked;

    if (!blocked)
        return;
    Worker *home = connection->conn->home;
    const ObjectAccess access = access_of(connection);
    connection->blocked = NULL;
    connection->pipeline.call.waiter = 0;
    object_call_cancel(&blocked->wait);
    if (blocked->is_known && !(is_answered && blocked->is_sent_again) && home->jetstream)
        blocking_send_leave(&access, blocked->request.waiter);
    timer_cancel(home, &blocked->timer);
    blocking_give_memory(blocked->bytes);
    connection->counts->blocked--;
    buf_done(&blocked->keys);
    mem_free(blocked);
}

/* The answer ends the block. A NULL error stands for the reply of a timeout. */
static void reply(RedisConnection *connection, const char *error, Slice reason) {
    Buf text = {0};
    const RespOut out = {&text, connection->pipeline.access.is_resp3};

    if (error)
        resp_write_errorf(out, "%s%.*s", error, SLICE_ARG(reason));
    else
        resp_write_null_array(out);
    redis_call_answer_first(&connection->pipeline.call, buf_slice(&text));
    buf_done(&text);
}

/* ---- waiting ---- */

static void try_later(RedisBlocked *blocked) {
    Worker *home = blocked->connection->conn->home;

    timer_set(home, &blocked->timer,
              least(blocked->deadline_ns, (home->now_ns / RETRY_NS + 1) * RETRY_NS));
}

static void send_wait(RedisBlocked *blocked) {
    Worker *home = blocked->connection->conn->home;
    const ObjectAccess access = access_of(blocked->connection);

    blocked->request.hold_ms = minus_or_zero(blocked->deadline_ns, home->now_ns) / NS_PER_MS + 1;
    blocked->request.keys = buf_slice(&blocked->keys);
    blocked->is_known = true;
    blocking_send_wait(&blocked->wait, &access, &blocked->request);
    if (blocked->deadline_ns != UINT64_MAX)
        timer_set(home, &blocked->timer, blocked->deadline_ns);
}

/* The call's own answer tells whether it has taken something, so the timeout waits for that. */
static void send_call(RedisBlocked *blocked) {
    RedisConnection *connection = blocked->connection;

    if (conn_is_hung_up(connection->conn) || !conn_is_open(connection->conn)) {
        client_close(connection->client, CLOSE_CLIENT, NULL);
        return;
    }
    timer_cancel(connection->conn->home, &blocked->timer);
    blocked->is_sent_again = true;
    redis_pipeline_send(connection);
}

static void on_wait_over(ObjectCall *wait, ObjectResult result, const ObjectMessage *answer) {
    RedisBlocked *blocked = CONTAINER_OF(wait, RedisBlocked, wait);
    RedisConnection *connection = blocked->connection;
    const bool is_woken = result.status == OBJECT_OK && answer->body.len;

    blocked->is_known = is_woken;
    blocked->lacks_bucket = result.status == OBJECT_NO_BUCKET;
    connection->pipeline.call.waiter = is_woken ? blocked->request.waiter : 0;
    if (is_woken)
        send_call(blocked);
    else if (result.status == OBJECT_OK && connection->conn->home->now_ns < blocked->deadline_ns)
        send_wait(blocked);
    else if (result.status == OBJECT_OK || result.status == OBJECT_NO_BUCKET ||
             result.status == OBJECT_NOT_DONE)
        try_later(blocked);
    else if (result.status == OBJECT_FULL)
        reply(connection, TOO_MANY, (Slice){0});
    else
        reply(connection, "ERR cannot wait for the bucket: ", result.reason);
}

static void on_timer(Timer *timer) {
    RedisBlocked *blocked = CONTAINER_OF(timer, RedisBlocked, timer);
    RedisConnection *connection = blocked->connection;

    if (connection->conn->home->now_ns >= blocked->deadline_ns)
        reply(connection, NULL, (Slice){0});
    else if (blocked->wait.open)
        timer_set(connection->conn->home, timer, blocked->deadline_ns);
    else if (!blocked->keys.len)
        send_call(blocked);
    else if (blocked->lacks_bucket &&
             !redis_find_bucket(connection, connection->pipeline.access.bucket))
        try_later(blocked);
    else
        send_wait(blocked);
}

/* False: there are too many. */
static bool begin(RedisConnection *connection, Slice keys) {
    RedisPipeline *pipeline = &connection->pipeline;
    Worker *home = connection->conn->home;
    /* Its keys are in the call, here, and in the wait. */
    const size_t bytes = BLOCKING_CALL_BYTES + sizeof(RedisBlocked) + 3 * pipeline->call.units.len;
    const int64_t arrival_ns = blocking_arrival_ns(keys, jetstream_now_ns(pipeline->access.js));
    uint64_t timeout_ms = 0;

    if (!blocking_take_memory(bytes))
        return false;
    (void)redis_call_first_blocks(&pipeline->call, &timeout_ms);
    RedisBlocked *blocked = connection->blocked = mem_alloc(sizeof *blocked);
    *blocked = (RedisBlocked){.connection = connection,
                              .request = {.waiter = rand_u64(&home->rand) | 1,
                                          .server = connection->port->start_ns,
                                          .arrival_ns = arrival_ns},
                              .wait.done = on_wait_over,
                              .deadline_ns = timeout_ms && timeout_ms < TIMEOUT_MS_MAX
                                                 ? pipeline->sent_ns + timeout_ms * NS_PER_MS
                                                 : UINT64_MAX,
                              .bytes = bytes};
    timer_init(&blocked->timer, on_timer);
    connection->counts->blocked++;
    return true;
}

void redis_block(RedisConnection *connection, Slice keys) {
    if (!connection->blocked && !begin(connection, keys)) {
        reply(connection, TOO_MANY, (Slice){0});
        return;
    }
    RedisBlocked *blocked = connection->blocked;
    blocked->is_sent_again = false;
    conn_release_output(connection->conn);
    if (conn_is_hung_up(connection->conn))
        redis_blocked_on_hung_up(connection);
    if (!connection->knows_database)
        redis_blocked_recheck(connection);
    if (!connection->blocked)
        return;
    if (keys.len)
        redis_set_text(&blocked->keys, keys);
    if (keys.len && connection->conn->home->now_ns < blocked->deadline_ns)
        send_wait(blocked);
    else
        try_later(blocked);
}

bool redis_is_asleep(const RedisConnection *connection) {
    return connection->blocked && !connection->blocked->is_sent_again;
}

void redis_blocked_on_hung_up(RedisConnection *connection) {
    if (connection->blocked)
        client_close(connection->client, CLOSE_CLIENT, NULL);
}

void redis_blocked_recheck(RedisConnection *connection) {
    if (connection->blocked)
        (void)redis_pipeline_recheck(connection);
}
