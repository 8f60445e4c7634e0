/* SUBSCRIBE, PSUBSCRIBE and their opposites, and the messages for them. The client has one
 * subscription on the bus for each. Its sid is a byte for the kind, and the name. */
#include "base/ascii.h"
#include "front/redis/redis_channels.h"
#include "io/chore.h"
#include "io/memory_share.h"

enum {
    /* One command may end or check them all in a turn. A further one gets an error. */
    SUBSCRIPTIONS_MAX = 100000,
    MARKERS_PER_STEP = 256,
    UNITS_PER_SUBSCRIPTION = 32,
    STEPS_PER_UNIT = 32,
};

static const char SID_KINDS[CHANNEL_KINDS] = {'c', 'p'};

/* A connection has this from its first SUBSCRIBE until it closes or is reset. */
struct RedisSubscriptions {
    Chore chore; /* It removes the markers at the end. */
    Map markers; /* sid -> Sub */
    size_t chore_at;
    size_t counts[CHANNEL_KINDS];
    Account *account;
    Buf bucket;
    /* While a SUBSCRIBE waits for the other servers, this has its confirmations, and the messages
     * that must follow them. It counts in SHARE_HELD. */
    Buf unconfirmed;
    bool holds_messages;
    /* It numbers the SUBSCRIBEs, and is the cookie of their subscriptions. If it wraps, the
     * messages of an old one only wait too. */
    uint16_t command;
};

static Slice sid_of(const RedisConnection *connection, ChannelKind kind, Slice name) {
    char *sid = arena_alloc(connection->conn->home->turn, 1 + name.len);

    sid[0] = SID_KINDS[kind];
    if (name.len)
        memcpy(sid + 1, name.ptr, name.len);
    return slice_from(sid, 1 + name.len);
}

static ChannelKind kind_of(Slice sid) {
    return sid.ptr[0] == SID_KINDS[CHANNEL_PATTERN] ? CHANNEL_PATTERN : CHANNEL_NAME;
}

size_t redis_subscription_count(const RedisConnection *connection, ChannelKind kind) {
    return connection->subscriptions ? connection->subscriptions->counts[kind] : 0;
}

static size_t total(const RedisConnection *connection) {
    return connection->subscriptions ? connection->subscriptions->markers.len : 0;
}

/* name is NULL if there was nothing to end. */
static void confirm(const RedisConnection *connection, const Slice *name, RespOut out) {
    resp_write_push(out, 3);
    resp_write_bulk(out, connection->last_command->name);
    if (name)
        resp_write_bulk(out, *name);
    else
        resp_write_null(out);
    resp_write_integer(out, (int64_t)total(connection));
}

/* ---- messages ---- */

static void hold(RedisSubscriptions *subscriptions, Slice bytes) {
    buf_append(&subscriptions->unconfirmed, bytes);
    memory_share_take(SHARE_HELD, bytes.len);
}

static void drop_held(RedisSubscriptions *subscriptions) {
    memory_share_give(SHARE_HELD, subscriptions->unconfirmed.len);
    buf_done(&subscriptions->unconfirmed);
    subscriptions->holds_messages = false;
}

static void hold_message(RedisConnection *connection, Slice head, Slice payload) {
    RedisSubscriptions *subscriptions = connection->subscriptions;
    Conn *conn = connection->conn;
    const size_t bytes = subscriptions->unconfirmed.len + payload.len;

    if ((conn->pending_max && bytes > conn->pending_max) ||
        (bytes > REDIS_SMALL_BYTES && memory_share_is_spent(SHARE_HELD))) {
        conn_close(conn, CONN_END_PENDING_BYTES);
        return;
    }
    subscriptions->holds_messages = true;
    hold(subscriptions, head);
    hold(subscriptions, payload);
    hold(subscriptions, LIT("\r\n"));
}

static void append_message(RedisConnection *connection, Slice head, const Message *message) {
    Message room;
    const Message *owned = message->payload.len >= CLIENT_SHARED_PAYLOAD_BYTES
                               ? message_with_owner(message, &room)
                               : NULL;

    conn_append(connection->conn, head);
    if (owned)
        conn_append_shared(connection->conn, owned->owner, owned->payload);
    else if (message->payload.len)
        conn_append(connection->conn, message->payload);
    conn_append(connection->conn, LIT("\r\n"));
}

static bool matches(RedisConnection *connection, Slice pattern, Slice name) {
    size_t steps = CHANNEL_MATCH_STEPS_MAX;
    const bool is_match = channel_matches(pattern, name, &steps);

    worker_spend(connection->conn->home, (CHANNEL_MATCH_STEPS_MAX - steps) / STEPS_PER_UNIT);
    if (steps)
        return is_match;
    CLIENT_LOG(connection->client, LOG_WARN,
               "Closing a subscriber whose pattern takes too long to match");
    conn_close(connection->conn, CONN_END_OURS);
    return false;
}

/* All of a message but its payload, for the subscription with that sid. */
static void write_head(RespOut out, Slice sid, Slice name, size_t payload_len) {
    const bool is_pattern = kind_of(sid) == CHANNEL_PATTERN;

    resp_write_push(out, is_pattern ? 4 : 3);
    redis_write_text(out, is_pattern ? "pmessage" : "message");
    if (is_pattern)
        resp_write_bulk(out, slice_from_at(sid, 1));
    resp_write_bulk(out, name);
    buf_printf(out.buf, "$%zu\r\n", payload_len);
}

static void send_message(RedisConnection *connection, const Sub *sub, Slice name,
                         const Message *message) {
    const RespOut head = {&connection->worker->message_head, connection->is_resp3};

    buf_clear(head.buf);
    write_head(head, sub_sid(sub), name, message->payload.len);
    /* A client gets nothing of a subscription before its confirmation. */
    if (connection->subscriptions->holds_messages ||
        (connection->subscriptions->unconfirmed.len &&
         sub->cookie == connection->subscriptions->command))
        hold_message(connection, buf_slice(head.buf), message->payload);
    else
        append_message(connection, buf_slice(head.buf), message);
    client_count_out(connection->client, message->payload.len);
}

static bool may_deliver(const RedisConnection *connection) {
    return client_is_open(connection->client) && conn_is_open(connection->conn);
}

/* A consumer's delivery has the subject of its stream, so it is no message of the channel. Nor are
 * Sentinel's events taken from the bus, where any client of any linked server may publish. */
void redis_deliver(Port *port, Sub *sub, const Message *message) {
    RedisConnection *connection =
        CONTAINER_OF(client_dialect(client_of_port(port)), RedisConnection, dialect);
    const bool is_pattern = kind_of(sub_sid(sub)) == CHANNEL_PATTERN;
    const Slice subject = sub_subject(sub), wanted = slice_from_at(sub_sid(sub), 1);
    Slice name = wanted;

    if (!may_deliver(connection))
        return;
    if (is_pattern ? !slice_starts_with(message->subject, slice_first(subject, subject.len - 1)) ||
                         !channel_of_subject(port->home, message->subject, &name) ||
                         !matches(connection, wanted, name)
                   : !slice_equal(message->subject, subject))
        return;
    if (!channel_is_event(name))
        send_message(connection, sub, name, message);
}

static bool covers(RedisConnection *connection, Slice sid, Slice name) {
    const Slice wanted = slice_from_at(sid, 1);
    return kind_of(sid) == CHANNEL_PATTERN ? matches(connection, wanted, name)
                                           : slice_equal(wanted, name);
}

void redis_deliver_event(RedisConnection *connection, Slice channel, Slice payload) {
    const Message message = {.payload = payload};
    Slice sid;
    void *marker;

    for (size_t at = 0; total(connection) && may_deliver(connection) &&
                        map_next(&connection->subscriptions->markers, &at, &sid, &marker);) {
        const Sub *sub =
            covers(connection, sid, channel) ? client_find_sub(connection->client, sid) : NULL;
        if (sub)
            send_message(connection, sub, channel, &message);
    }
}

/* ---- subscribing ---- */

static void ignore(Port *port, Sub *sub, const Message *message) {
}

static Port *marker_port(RedisWorker *worker) {
    static const PortOps ops = {.kind = PORT_SYSTEM, .deliver = ignore};

    worker->marker_port.ops = &ops;
    worker->marker_port.home = worker->home;
    return &worker->marker_port;
}

/* False: it has written the error. */
static bool add(RedisConnection *connection, Channels channels, ChannelKind kind, Slice name,
                RespOut out) {
    RedisSubscriptions *subscriptions = connection->subscriptions;
    Client *client = connection->client;
    const Slice sid = sid_of(connection, kind, name);

    worker_spend(channels.home, UNITS_PER_SUBSCRIPTION);
    if (map_get(&subscriptions->markers, sid))
        return true;
    if (total(connection) >= SUBSCRIPTIONS_MAX || !client_has_room_for_subs(client, 1)) {
        resp_write_error(out, LIT("ERR maximum subscriptions exceeded"));
        return false;
    }
    if (client_lacks_memory_for_sub(client)) {
        resp_write_error(out, LIT("OOM the server has no memory for more subscriptions"));
        return false;
    }
    client_add_sub(client, channels_subject(channels, kind, name), (Slice){0}, sid)->cookie =
        subscriptions->command;
    Sub *marker = channels_add_marker(channels, marker_port(connection->worker), kind, name, sid);
    map_put(&subscriptions->markers, sub_sid(marker), marker);
    subscriptions->counts[kind]++;
    return true;
}

/* Any login may hear Sentinel's events, as it may ask for the master. */
static bool is_permitted(const RedisConnection *connection, ChannelKind kind, Slice name,
                         Slice subject) {
    return (kind == CHANNEL_NAME && channel_is_event(name)) ||
           client_may_subscribe(connection->client, subject);
}

static bool may_subscribe(const RedisConnection *connection, Channels channels, ChannelKind kind,
                          RedisArgs args, RespOut out) {
    if (args.len > SUBSCRIPTIONS_MAX + 1) {
        resp_write_error(out, LIT("ERR maximum subscriptions exceeded"));
        return false;
    }
    for (size_t i = 1; i < args.len; i++) {
        if (args.at[i].len > CHANNEL_NAME_BYTES_MAX) {
            resp_write_error(out, LIT(CHANNEL_TOO_LONG));
            return false;
        }
        const Slice subject = channels_subject(channels, kind, args.at[i]);
        if (!is_permitted(connection, kind, args.at[i], subject)) {
            CLIENT_LOG(connection->client, LOG_ERROR, "Subscription Violation - Subject \"%.*s\"",
                       SLICE_ARG(subject));
            resp_write_error(out, LIT(CHANNEL_NOT_ALLOWED));
            return false;
        }
    }
    return true;
}

static void on_synced(RedisConnection *connection, RedisArgs args, RespOut out) {
    buf_append(out.buf, buf_slice(&connection->subscriptions->unconfirmed));
    drop_held(connection->subscriptions);
}

/* A client whose subscription was at the former master has missed the change. Some clients close
 * their connections at each +switch-master, and subscribe again, so that cannot be repeated. */
static void write_late_news(RedisConnection *connection, ChannelKind kind, Slice name,
                            RespOut out) {
    const Slice channel = LIT("+reset-master");

    if (!redis_master_has_just_changed(connection->worker))
        return;
    const Slice sid = sid_of(connection, kind, name);
    if (!covers(connection, sid, channel))
        return;
    const Slice payload = redis_master_reset_event(connection);
    write_head(out, sid, channel, payload.len);
    buf_append(out.buf, payload);
    buf_append_lit(out.buf, "\r\n");
}

static void subscribe(RedisConnection *connection, ChannelKind kind, RedisArgs args, RespOut out) {
    const Channels channels = redis_channels_of(connection);
    const size_t before = total(connection);
    bool has_only_events = kind == CHANNEL_NAME;
    size_t end = 1;

    if (!may_subscribe(connection, channels, kind, args, out))
        return;
    if (!connection->subscriptions)
        connection->subscriptions = mem_zalloc(sizeof *connection->subscriptions);
    connection->subscriptions->account = channels.account;
    connection->subscriptions->command++;
    redis_set_text(&connection->subscriptions->bucket, channels.bucket);
    for (; end < args.len && add(connection, channels, kind, args.at[end], out); end++) {
        confirm(connection, &args.at[end], out);
        has_only_events &= channel_is_event(args.at[end]);
    }
    for (size_t i = 1; i < end; i++)
        write_late_news(connection, kind, args.at[i], out);
    if (total(connection) == before || has_only_events) /* No other server has to know. */
        return;
    hold(connection->subscriptions, buf_slice(out.buf));
    buf_clear(out.buf);
    redis_sync(connection, on_synced, (RedisArgs){0}, out);
}

void redis_run_subscribe(RedisConnection *connection, RedisArgs args, RespOut out) {
    subscribe(connection, CHANNEL_NAME, args, out);
}

void redis_run_psubscribe(RedisConnection *connection, RedisArgs args, RespOut out) {
    subscribe(connection, CHANNEL_PATTERN, args, out);
}

/* ---- unsubscribing ---- */

/* sid may be that of the marker. */
static void end_one(RedisConnection *connection, Slice sid, RespOut out) {
    RedisSubscriptions *subscriptions = connection->subscriptions;
    Sub *marker = subscriptions ? map_remove(&subscriptions->markers, sid) : NULL;
    const Slice name = slice_from_at(sid, 1);

    worker_spend(connection->conn->home, UNITS_PER_SUBSCRIPTION);
    confirm(connection, &name, out);
    if (!marker)
        return;
    subscriptions->counts[kind_of(sid)]--;
    client_remove_sub(connection->client, client_find_sub(connection->client, sid));
    sub_remove(marker);
}

static void unsubscribe(RedisConnection *connection, ChannelKind kind, RedisArgs args,
                        RespOut out) {
    Slice sid;
    void *marker;

    for (size_t i = 1; i < args.len; i++)
        end_one(connection, sid_of(connection, kind, args.at[i]), out);
    if (args.len > 1)
        return;
    if (!redis_subscription_count(connection, kind))
        confirm(connection, NULL, out);
    for (size_t at = 0; redis_subscription_count(connection, kind) &&
                        map_next(&connection->subscriptions->markers, &at, &sid, &marker);)
        if (kind_of(sid) == kind)
            end_one(connection, sid, out);
}

void redis_run_unsubscribe(RedisConnection *connection, RedisArgs args, RespOut out) {
    unsubscribe(connection, CHANNEL_NAME, args, out);
}

void redis_run_punsubscribe(RedisConnection *connection, RedisArgs args, RespOut out) {
    unsubscribe(connection, CHANNEL_PATTERN, args, out);
}

static bool remove_markers(Chore *chore) {
    RedisSubscriptions *subscriptions = CONTAINER_OF(chore, RedisSubscriptions, chore);
    Slice sid;
    void *marker;

    for (size_t i = 0; i < MARKERS_PER_STEP; i++) {
        if (!map_next(&subscriptions->markers, &subscriptions->chore_at, &sid, &marker))
            return true;
        sub_remove(marker);
    }
    return false;
}

static void subscriptions_free(Chore *chore) {
    RedisSubscriptions *subscriptions = CONTAINER_OF(chore, RedisSubscriptions, chore);

    drop_held(subscriptions);
    map_done(&subscriptions->markers);
    buf_done(&subscriptions->bucket);
    mem_free(subscriptions);
}

void redis_forget_subscriptions(RedisConnection *connection) {
    RedisSubscriptions *subscriptions = connection->subscriptions;

    if (!subscriptions)
        return;
    Worker *home = connection->conn->home;
    connection->subscriptions = NULL;
    subscriptions->chore =
        (Chore){.owner = home->clients, .step = remove_markers, .end = subscriptions_free};
    if (remove_markers(&subscriptions->chore))
        subscriptions_free(&subscriptions->chore);
    else
        chore_begin(home, &subscriptions->chore);
}

void redis_free_subscriptions(RedisConnection *connection) {
    if (connection->subscriptions)
        subscriptions_free(&connection->subscriptions->chore);
    connection->subscriptions = NULL;
}

/* ---- the subscribed state ---- */

/* A login as another user has removed the client's subscriptions, so they are added again. */
static bool keep(RedisConnection *connection, Channels channels, Slice sid) {
    Client *client = connection->client;
    const Slice subject = channels_subject(channels, kind_of(sid), slice_from_at(sid, 1));

    worker_spend(channels.home, UNITS_PER_SUBSCRIPTION);
    if (!is_permitted(connection, kind_of(sid), slice_from_at(sid, 1), subject))
        return false;
    if (client_find_sub(client, sid))
        return true;
    if (!client_has_room_for_subs(client, 1))
        return false;
    (void)client_add_sub(client, subject, (Slice){0}, sid);
    return true;
}

void redis_recheck_subscriptions(RedisConnection *connection) {
    const RedisSubscriptions *subscriptions = connection->subscriptions;
    Slice sid;
    void *marker;

    if (!total(connection))
        return;
    const Channels channels = redis_channels_of(connection);
    bool may_stay = channels.account == subscriptions->account &&
                    slice_equal(channels.bucket, buf_slice(&subscriptions->bucket));
    for (size_t at = 0; may_stay && map_next(&subscriptions->markers, &at, &sid, &marker);)
        may_stay = keep(connection, channels, sid);
    if (may_stay)
        return;
    CLIENT_LOG(connection->client, LOG_INFO_LEVEL,
               "Closing a subscriber that is no longer permitted all its channels");
    client_close(connection->client, CLOSE_AUTH_FAILURE, NULL);
}

static void refuse(const RedisCommand *command, RedisArgs args, RespOut out) {
    enum { SHOWN_BYTES_MAX = 128 };
    const RedisCommandId id = command->id;
    Buf name = {0};

    buf_append(&name, command->name);
    if (args.len > 1 &&
        (id == REDIS_COMMAND_client || id == REDIS_COMMAND_command || id == REDIS_COMMAND_config ||
         id == REDIS_COMMAND_memory || id == REDIS_COMMAND_pubsub || id == REDIS_COMMAND_script)) {
        buf_append_char(&name, '|');
        for (size_t i = 0; i < args.at[1].len && i < SHOWN_BYTES_MAX; i++)
            buf_append_char(&name, ascii_lower(args.at[1].ptr[i]));
    }
    resp_write_errorf(
        out,
        "%s Can't execute '%.*s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT "
        "/ RESET are allowed in this context",
        id == REDIS_COMMAND_exec ? "EXECABORT Transaction discarded because of:" : "ERR",
        SLICE_ARG(buf_slice(&name)));
    buf_done(&name);
}

bool redis_run_while_subscribed(RedisConnection *connection, const RedisCommand *command,
                                RedisArgs args, RespOut out) {
    if (connection->is_resp3 || !total(connection))
        return false;
    switch (command->id) {
    case REDIS_COMMAND_subscribe:
    case REDIS_COMMAND_psubscribe:
    case REDIS_COMMAND_unsubscribe:
    case REDIS_COMMAND_punsubscribe:
    case REDIS_COMMAND_quit:
    case REDIS_COMMAND_reset:
        return false;
    case REDIS_COMMAND_ping:
        if (args.len > 2)
            return false;
        resp_write_array(out, 2);
        redis_write_text(out, "pong");
        resp_write_bulk(out, args.len > 1 ? args.at[1] : LIT(""));
        return true;
    default:
        refuse(command, args, out);
        return true;
    }
}
