/* What a Redis connection does with channels (redis/channel.h). */
#pragma once

#include "front/redis/redis_private.h"
#include "redis/channel.h"

/* The client has logged in. The result is borrowed for the turn. */
Channels redis_channels_of(const RedisConnection *connection);

/* ---- redis_subscribe.c ---- */

RedisHandler redis_run_subscribe, redis_run_psubscribe, redis_run_unsubscribe,
    redis_run_punsubscribe;
/* This is PortOps.deliver. */
void redis_deliver(Port *port, Sub *sub, const Message *message);
/* Sends one of Sentinel's events to the subscriptions of the connection that match. */
void redis_deliver_event(RedisConnection *connection, Slice channel, Slice payload);
size_t redis_subscription_count(const RedisConnection *connection, ChannelKind kind);
/* A connection of RESP2 that has subscriptions runs few commands. True: this has written the reply.
 */
bool redis_run_while_subscribed(RedisConnection *connection, const RedisCommand *command,
                                RedisArgs args, RespOut out);
/* The login or its rights have changed. As in Redis, this closes a connection that may not keep
 * all its subscriptions. */
void redis_recheck_subscriptions(RedisConnection *connection);
/* The client's own subscriptions are gone, or are about to go. */
void redis_forget_subscriptions(RedisConnection *connection);
/* This is for a server that stops, whose bus frees the markers. */
void redis_free_subscriptions(RedisConnection *connection);

/* ---- redis_sync.c ---- */

/* The connection waits until the linked servers know the subscriptions of this one, and it knows
 * theirs, but for two seconds at most. then gets a copy of args, and writes the reply. A server
 * without a cluster calls it at once. */
void redis_sync(RedisConnection *connection, RedisHandler *then, RedisArgs args, RespOut out);
/* The connection waits in the list until redis_wake_all, but for wait_ns at most. then is called as
 * by redis_sync. */
void redis_wait_in(RedisConnection *connection, List *list, uint64_t wait_ns, RedisHandler *then,
                   RedisArgs args);
void redis_wake_all(Worker *home, List *list);

/* ---- redis_pubsub.c ---- */

RedisHandler redis_run_pubsub;

/* ---- redis_publish.c ---- */

/* False: it has written why the client may not send this PUBLISH. */
bool redis_may_publish(RedisConnection *connection, RedisArgs args, RespOut out);
RedisHandler redis_run_publish;
/* This publishes RedisAnswer.published. */
void redis_publish_answered(RedisConnection *connection, Slice published);
/* The connection closes. What its call publishes still goes out when the leader answers. */
void redis_publish_after_close(RedisConnection *connection);
void redis_free_closed_calls(RedisWorker *worker);
