/* A Redis connection as a dialect of the client listener: its input, its memory and its end. */
#include "front/redis/redis_blocking.h"
#include "front/redis/redis_channels.h"
#include "io/clock.h"
#include "io/memory_share.h"

enum {
    /* A request spends so much of the turn's budget, and one more unit for so many bytes. */
    UNITS_PER_REQUEST = 8,
    BYTES_PER_UNIT = 64,
    /* While memory for open requests is short, one that has been silent for so long is closed. */
    STALL_S = 10,
    /* The worker frees a longer list of arguments after its use. */
    KEPT_ARGS_MAX = 4096,
    /* A client without a login is closed if it leaves more than this unread. */
    STRANGER_OUTPUT_BYTES_MAX = 16 * 1024,
};

static RedisConnection *connection_of(const Client *client) {
    return CONTAINER_OF(client_dialect(client), RedisConnection, dialect);
}

static RedisConnection *attach(Client *client) {
    RedisConnection *connection = connection_of(client);

    if (connection->client)
        return connection;
    connection->client = client;
    connection->conn = client_conn(client);
    connection->worker = &connection->port->workers[connection->conn->home->index];
    list_push_back(&connection->worker->connections, &connection->link);
    (void)atomic_count_add(&connection->port->connections, 1);
    return connection;
}

void redis_count_for(RedisConnection *connection, const Account *account) {
    Map64 *all = &connection->worker->counts;
    RedisCounts *counts = account ? map64_get(all, redis_counts_key(account)) : NULL;

    if (account && !counts) {
        counts = mem_zalloc(sizeof *counts);
        map64_put(all, redis_counts_key(account), counts);
    }
    if (connection->counts)
        connection->counts->connected--;
    if (counts) {
        counts->connected++;
        counts->total_connections += counts != connection->counts;
    }
    connection->counts = counts;
}

/* ---- memory ---- */

static size_t kept_bytes(const RedisConnection *connection) {
    return connection->multi.queue.bytes.len + connection->multi.watched.len +
           connection->unfinished_bytes;
}

bool redis_may_keep(const RedisConnection *connection, size_t bytes) {
    const size_t total = kept_bytes(connection) + bytes;

    return total <= REDIS_SMALL_BYTES ||
           memory_share_taken(SHARE_REDIS_OPEN) - connection->counted_bytes + total <=
               memory_share();
}

static void set_stall_timer(RedisConnection *connection) {
    Worker *home = connection->conn->home;
    timer_set(home, &connection->stall_timer, home->now_ns + (uint64_t)STALL_S * NS_PER_S);
}

void redis_count_kept(RedisConnection *connection) {
    const size_t kept = kept_bytes(connection), counted = kept > REDIS_SMALL_BYTES ? kept : 0;

    if (counted == connection->counted_bytes)
        return;
    memory_share_take(SHARE_REDIS_OPEN, counted);
    memory_share_give(SHARE_REDIS_OPEN, connection->counted_bytes);
    if (counted == 0)
        timer_cancel(connection->conn->home, &connection->stall_timer);
    else if (connection->counted_bytes == 0)
        set_stall_timer(connection);
    connection->counted_bytes = counted;
}

static void on_stall_timer(Timer *timer) {
    RedisConnection *connection = CONTAINER_OF(timer, RedisConnection, stall_timer);
    const Conn *conn = connection->conn;

    if (conn_is_paused(conn) || !memory_share_is_short(SHARE_REDIS_OPEN) ||
        conn->home->now_ns - conn->last_input_ns < (uint64_t)STALL_S * NS_PER_S) {
        set_stall_timer(connection);
        return;
    }
    CLIENT_LOG(connection->client, LOG_WARN,
               "Closing a connection that stalls in a large request, MULTI or WATCH while memory "
               "for them is short");
    client_close(connection->client, CLOSE_NO_MEMORY, NULL);
}

/* Some libraries send a whole pipeline before they read, so the limit is high. It is above the
 * connection's congested_bytes, so on_drained follows. */
bool redis_is_behind(const RedisConnection *connection) {
    const Conn *conn = connection->conn;

    return conn_is_congested(conn) && (conn->pending_bytes > conn->pending_max / 2 ||
                                       conn_pending_of_process() > memory_share());
}

/* ---- commands that wait ---- */

void redis_task_begin(RedisConnection *connection, RedisTask *task) {
    connection->task = task;
    client_pause(connection->client);
}

void redis_task_end(RedisConnection *connection, RespOut out) {
    connection->task = NULL;
    if (connection->multi.is_open)
        redis_multi_add_reply(connection, out);
    redis_send(connection, out);
    client_resume(connection->client);
}

/* ---- input ---- */

/* The earlier requests are answered first, and then this one is read again. */
static void refuse(RedisConnection *connection, CloseReason reason, Slice error) {
    if (!redis_pipeline_is_empty(connection))
        return;
    const RespOut out = redis_out(connection);
    CLIENT_LOG(connection->client, LOG_ERROR, "%.*s", SLICE_ARG(error));
    resp_write_error(out, error);
    redis_send(connection, out);
    client_close(connection->client, reason, NULL);
}

/* The connection admits a large request by the size that it is told first, and then reads on. So
 * what further arguments add is counted here. */
static void await_rest(RedisConnection *connection, size_t size) {
    if (!connection->admitted_bytes && size > REDIS_SMALL_BYTES)
        connection->admitted_bytes = size;
    const size_t unfinished = connection->admitted_bytes ? size - connection->admitted_bytes : 0;
    connection->unfinished_bytes = 0;
    if (unfinished > REDIS_SMALL_BYTES && !redis_may_keep(connection, unfinished)) {
        refuse(connection, CLOSE_MAX_PAYLOAD,
               LIT("OOM the server has no memory for such a large request now"));
        return;
    }
    connection->unfinished_bytes = unfinished;
    redis_count_kept(connection);
    conn_want(connection->conn, size);
}

/* A web page can make a browser send a request to this port, and its body would be commands. */
static bool is_of_http(Slice name) {
    return (name.len == 4 && redis_is_word(name, "post")) ||
           (name.len == 5 && redis_is_word(name, "host:"));
}

static bool act(RedisConnection *connection, const RespRequest *request) {
    const RedisArgs args = {request->args.at, request->args.len};

    worker_spend(connection->conn->home, UNITS_PER_REQUEST + request->size / BYTES_PER_UNIT);
    if (args.len == 0) {
        connection->admitted_bytes = connection->unfinished_bytes = 0;
        redis_count_kept(connection);
        return true;
    }
    if (is_of_http(args.at[0])) {
        CLIENT_LOG(connection->client, LOG_WARN, "Closing a connection that sends HTTP");
        client_close(connection->client, CLOSE_PROTOCOL_VIOLATION, NULL);
        return false;
    }
    const size_t unfinished = connection->unfinished_bytes;
    connection->unfinished_bytes = 0; /* A MULTI would count these bytes a second time. */
    if (!redis_dispatch(connection, args, request->size)) {
        connection->unfinished_bytes = unfinished;
        return false;
    }
    if (connection->admitted_bytes) {
        connection->admitted_bytes = 0;
        redis_count_kept(connection);
    }
    client_count_in(connection->client, request->size);
    connection->worker->stats.commands++;
    if (connection->counts)
        connection->counts->commands++;
    return true;
}

/* This returns the size of the request that it has used, or 0. */
static size_t read_request(RedisConnection *connection, Slice data) {
    RespRequest *request = &connection->worker->request;

    connection->parser.is_stranger = !client_user(connection->client);
    const RespParse parse = resp_parse(&connection->parser, data, request);
    if (parse == RESP_PARSED)
        return act(connection, request) ? request->size : 0;
    if (parse == RESP_MORE)
        await_rest(connection, request->size);
    else if (parse == RESP_MALFORMED)
        refuse(connection, CLOSE_PROTOCOL_VIOLATION, buf_slice(&request->text));
    else if (!connection->parser.is_stranger ||
             !redis_log_in_unasked(connection, REDIS_LOGIN_UNASKED))
        refuse(connection, CLOSE_MAX_PAYLOAD, buf_slice(&request->text));
    return 0;
}

static bool may_read(RedisConnection *connection) {
    Conn *conn = connection->conn;

    if (!client_is_open(connection->client) || conn_is_paused(conn) ||
        connection->pipeline.ends_call || redis_call_is_full(&connection->pipeline.call))
        return false;
    if (conn->pending_bytes > STRANGER_OUTPUT_BYTES_MAX && !client_user(connection->client))
        client_close(connection->client, CLOSE_PENDING_BYTES, NULL);
    else if (redis_is_behind(connection))
        conn_pause_reading(conn, PAUSE_OUTPUT);
    else
        return conn_is_open(conn);
    return false;
}

static size_t on_data(Client *client, Slice data) {
    RedisConnection *connection = attach(client);
    Conn *conn = connection->conn;
    const bool had_output = conn->pending_bytes != 0;
    size_t at = 0;

    while (at < data.len && may_read(connection)) {
        const bool had_tried = connection->login.has_tried_unasked;
        const size_t used = read_request(connection, slice_from_at(data, at));
        at += used;
        /* After a login without credentials, the same request is read again. */
        if (used ? conn_yields(conn) : had_tried == connection->login.has_tried_unasked)
            break;
    }
    if (connection->worker->request.args.cap > KEPT_ARGS_MAX)
        resp_request_done(&connection->worker->request);
    if (!client_is_open(client))
        return data.len;
    if (at)
        conn_renew_write_deadline(conn);
    if (!redis_pipeline_is_empty(connection)) {
        if (!had_output && !conn_is_congested(conn)) /* So a MULTI's replies need one write. */
            conn_hold_output(conn);
        redis_pipeline_send(connection);
    }
    return at;
}

/* ---- the other events ---- */

static void on_login(Client *client) {
    redis_on_login(connection_of(client));
}

static bool on_refusal(Client *client) {
    return redis_on_refusal(connection_of(client));
}

static bool on_login_due(Client *client) {
    return redis_log_in_unasked(attach(client), REDIS_LOGIN_OVERDUE);
}

static void on_drained(Client *client) {
    conn_resume_reading(client_conn(client), PAUSE_OUTPUT);
    redis_pipeline_on_drained(connection_of(client));
}

/* Nothing is read while a request waits, so all requests have their replies. */
static void on_input_end(Client *client) {
    client_close(client, CLOSE_CLIENT, NULL);
}

static void on_hung_up(Client *client) {
    redis_blocked_on_hung_up(connection_of(client));
}

static bool delays_shutdown(Client *client) {
    return redis_pipeline_delays_shutdown(connection_of(client));
}

static bool recheck_next(Client *client, size_t *at) {
    connection_of(client)->knows_database = false;
    redis_recheck_subscriptions(connection_of(client));
    redis_blocked_recheck(connection_of(client));
    return false;
}

static void on_leave(Client *client) {
}

static void release(RedisConnection *connection) {
    if (!link_is_listed(&connection->link))
        return;
    list_remove(&connection->link);
    (void)atomic_count_sub(&connection->port->connections, 1);
    if (connection->task)
        connection->task->cancel(connection->task);
    connection->task = NULL;
    redis_pipeline_done(connection);
    redis_count_for(connection, NULL);
    connection->unfinished_bytes = 0;
    redis_multi_clear(connection);
}

static void on_close(Client *client, CloseReason reason) {
    RedisConnection *connection = connection_of(client);

    if ((reason == CLOSE_MAX_CONNECTIONS && !connection->client) ||
        (reason == CLOSE_MAX_ACCOUNT_CONNECTIONS && connection->login.kind != REDIS_LOGIN_NONE))
        conn_append(client_conn(client), LIT("-ERR max number of clients reached\r\n"));
    redis_forget_subscriptions(connection);
    redis_publish_after_close(connection);
    release(connection);
}

static void free_dialect(ClientDialect *dialect) {
    RedisConnection *connection = CONTAINER_OF(dialect, RedisConnection, dialect);

    release(connection);
    redis_free_subscriptions(connection);
    buf_done(&connection->bucket);
    buf_done(&connection->channel_bucket);
    buf_done(&connection->login.name);
    buf_done(&connection->name);
    buf_done(&connection->library);
    buf_done(&connection->library_version);
    mem_free(connection);
}

static bool is_congested(Port *port) {
    return conn_is_congested(client_conn(client_of_port(port)));
}

ClientDialect *redis_connection_new(RedisPort *port) {
    static const DialectOps ops = {
        .port = {.kind = PORT_CLIENT,
                 .deliver = redis_deliver,
                 .is_congested = is_congested,
                 .describe = client_describe,
                 .identify = client_identify,
                 .author = client_author,
                 .jwt = client_jwt,
                 .rights = &CLIENT_RIGHTS,
                 .may_receive = client_may_receive},
        .on_data = on_data,
        .on_login = on_login,
        .on_drained = on_drained,
        .recheck_next = recheck_next,
        .on_leave = on_leave,
        .on_close = on_close,
        .free = free_dialect,
        .on_refusal = on_refusal,
        .on_login_due = on_login_due,
        .on_input_end = on_input_end,
        .on_hung_up = on_hung_up,
        .delays_shutdown = delays_shutdown,
    };
    RedisConnection *connection = mem_zalloc(sizeof *connection);

    connection->dialect.ops = &ops;
    connection->port = port;
    connection->parser.bytes_max = REDIS_UNIT_BYTES_MAX;
    link_init(&connection->link);
    timer_init(&connection->stall_timer, on_stall_timer);
    redis_pipeline_init(connection);
    return &connection->dialect;
}
