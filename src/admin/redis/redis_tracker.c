#include "admin/redis/redis_tracker.h"

#include "io/clock.h"

enum { SYNC_INTERVAL_S = 5, REPORTS_PER_DRAIN = 100000 };

static bool expect(RedisLink *link, int type, const char *what) {
    OWNED_REPLY *reply = redis_read_as(link, type, what);
    return reply != NULL;
}

/* With RESP2 the reports are messages of a channel, so the connection redirects them to itself. */
bool tracker_open(Tracker *tracker, Slice prefix) {
    RedisLink *link = &tracker->link;

    if (!redis_open(link))
        return false;
    redis_send(link, "CLIENT ID");
    OWNED_REPLY *id = redis_read_as(link, REDIS_REPLY_INTEGER, "CLIENT ID");
    if (!id)
        return false;
    redis_send(link, "CLIENT TRACKING ON REDIRECT %lld BCAST PREFIX %b", id->integer, prefix.ptr,
               prefix.len);
    redis_send(link, "SUBSCRIBE __redis__:invalidate");
    tracker->synced_ns = clock_mono_ns();
    return expect(link, REDIS_REPLY_STATUS, "CLIENT TRACKING") &&
           expect(link, REDIS_REPLY_ARRAY, "SUBSCRIBE");
}

static bool is_report(const redisReply *reply) {
    return reply->type == REDIS_REPLY_ARRAY && reply->elements == 3;
}

/* Takes reply. */
static void pass_on(Tracker *tracker, redisReply *reply) {
    const redisReply *keys = is_report(reply) ? reply->element[2] : NULL;

    if (!keys || keys->type != REDIS_REPLY_ARRAY)
        tracker->on_flush(tracker->cookie);
    else
        for (size_t i = 0; i < keys->elements; i++)
            tracker->on_key(tracker->cookie, reply_text(keys->element[i]));
    freeReplyObject(reply);
}

bool tracker_drain(Tracker *tracker) {
    redisReply *reply;

    if (clock_mono_ns() - tracker->synced_ns > (uint64_t)SYNC_INTERVAL_S * NS_PER_S)
        return tracker_sync(tracker);
    for (int i = 0; i < REPORTS_PER_DRAIN; i++) {
        if (!redis_poll(&tracker->link, &reply))
            return false;
        if (!reply)
            break;
        pass_on(tracker, reply);
    }
    return true;
}

/* Redis queues the report of a change before it sends the writer's reply. */
bool tracker_sync(Tracker *tracker) {
    redisReply *reply;

    redis_send(&tracker->link, "PING");
    while ((reply = redis_read(&tracker->link)) != NULL && is_report(reply))
        pass_on(tracker, reply);
    if (!reply)
        return false;
    if (reply->type == REDIS_REPLY_ERROR)
        return redis_reject(&tracker->link, reply, "PING");
    freeReplyObject(reply);
    tracker->synced_ns = clock_mono_ns();
    return true;
}
