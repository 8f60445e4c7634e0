/* PUBLISH at the connection, and the messages that MULTIs and scripts have published. */
#include "bus/rights.h"
#include "front/redis/redis_channels.h"
#include "redis/request.h"
#include "stream/index/packed.h"

Channels redis_channels_of(const RedisConnection *connection) {
    return (Channels){connection->conn->home, client_account(connection->client),
                      redis_database_bucket(connection->client, redis_configured(connection), 0)};
}

/* It is empty if a mapping drops the message. Permissions apply to it, as for NATS clients. */
static Slice mapped_subject(Channels channels, Slice name) {
    return arena_copy(
        channels.home->turn,
        account_map_subject(channels.account, channels_subject(channels, CHANNEL_NAME, name)));
}

static bool is_permitted(RedisConnection *connection, Slice subject) {
    if (!subject.len || client_may_publish(client_port(connection->client), subject, false))
        return true;
    CLIENT_LOG(connection->client, LOG_ERROR, "Publish Violation - Subject \"%.*s\"",
               SLICE_ARG(subject));
    return false;
}

static void publish(Account *account, Slice subject, Slice payload, Port *from) {
    MessageCopy copy = {0};
    const Message message = {.subject = subject,
                             .payload = payload,
                             .from = from,
                             .copy = payload.len >= CLIENT_SHARED_PAYLOAD_BYTES ? &copy : NULL};

    if (subject.len)
        (void)bus_publish(account, subject, &message, from);
    shared_unref(copy.owner);
}

static void publish_as_client(RedisConnection *connection, Slice subject, Slice payload) {
    Client *client = connection->client;

    publish(client_account(client), subject, payload, client_port(client));
    if (subject.len && client_is_open(client))
        client_stall_if_congested(client, subject, payload.len);
}

static bool check(RedisConnection *connection, RedisArgs args, Slice *out_subject, RespOut out) {
    if (args.at[1].len > CHANNEL_NAME_BYTES_MAX) {
        resp_write_error(out, LIT(CHANNEL_TOO_LONG));
        return false;
    }
    if (channel_is_event(args.at[1])) {
        resp_write_error(out, LIT(CHANNEL_IS_EVENT));
        return false;
    }
    *out_subject = mapped_subject(redis_channels_of(connection), args.at[1]);
    if (args.at[2].len > client_payload_max(connection->client))
        resp_write_error(out, LIT(CHANNEL_TOO_LARGE));
    else if (!is_permitted(connection, *out_subject))
        resp_write_error(out, LIT(CHANNEL_NOT_ALLOWED));
    else
        return true;
    return false;
}

bool redis_may_publish(RedisConnection *connection, RedisArgs args, RespOut out) {
    return check(connection, args, &(Slice){0}, out);
}

/* A client that has subscribed to the channel gets the reply first. */
void redis_run_publish(RedisConnection *connection, RedisArgs args, RespOut out) {
    Slice subject;

    if (!check(connection, args, &subject, out))
        return;
    resp_write_integer(
        out, (int64_t)channels_count_receivers(redis_channels_of(connection), args.at[1]));
    redis_send(connection, out);
    publish_as_client(connection, subject, args.at[2]);
}

/* The client may have lost a permission since it sent the unit. */
void redis_publish_answered(RedisConnection *connection, Slice published) {
    const RedisAccess *access = &connection->pipeline.access;
    const Channels channels = {connection->conn->home, access->account, access->channel_bucket};
    Slice name, payload;

    while (packed_read_slice(&published, &name) && packed_read_slice(&published, &payload)) {
        const Slice subject = mapped_subject(channels, name);
        if (is_permitted(connection, subject))
            publish_as_client(connection, subject, payload);
    }
}

/* ---- the calls of connections that have closed ---- */

/* It ends with its call, which POOL_CALLS counts. */
typedef struct ClosedCall {
    Link link;
    ObjectCall sent;
    Channels channels;
    bool is_unrestricted;
    char bucket[];
} ClosedCall;

static void closed_call_free(ClosedCall *closed) {
    list_remove(&closed->link);
    object_call_cancel(&closed->sent);
    mem_free(closed);
}

/* The permissions were checked for the channels, but not for where a mapping may lead now. */
static void on_late_answer(ObjectCall *sent, ObjectResult result, const ObjectMessage *message) {
    ClosedCall *closed = CONTAINER_OF(sent, ClosedCall, sent);
    const Channels channels = closed->channels;
    CallAnswer answer = {0};
    Slice name, payload;

    if (result.status == OBJECT_OK)
        (void)call_answer_parse(message->body, &answer);
    while (packed_read_slice(&answer.published, &name) &&
           packed_read_slice(&answer.published, &payload)) {
        const Slice subject = mapped_subject(channels, name);
        if (closed->is_unrestricted ||
            slice_equal(subject, channels_subject(channels, CHANNEL_NAME, name)))
            publish(channels.account, subject, payload, NULL);
    }
    closed_call_free(closed);
}

void redis_publish_after_close(RedisConnection *connection) {
    RedisPipeline *pipeline = &connection->pipeline;
    const Slice bucket = pipeline->access.channel_bucket;

    /* The call of a blocked connection must not be tried again, as it would take an element. */
    if (!pipeline->call.may_publish || connection->blocked || !pipeline->call.sent.open ||
        !client_user(connection->client))
        return;
    ClosedCall *closed = mem_alloc(sizeof *closed + bucket.len);
    *closed = (ClosedCall){.sent.done = on_late_answer,
                           .channels = {connection->conn->home, pipeline->access.account,
                                        slice_from(closed->bucket, bucket.len)},
                           .is_unrestricted =
                               CLIENT_RIGHTS.is_unrestricted(client_port(connection->client))};
    memcpy(closed->bucket, bucket.ptr, bucket.len);
    object_call_move(&closed->sent, &pipeline->call.sent);
    list_push_back(&connection->worker->closed_calls, &closed->link);
}

void redis_free_closed_calls(RedisWorker *worker) {
    for (Link *link; (link = list_pop_front(&worker->closed_calls));)
        closed_call_free(CONTAINER_OF(link, ClosedCall, link));
}
