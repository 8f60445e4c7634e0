#include "admin/redis/redis_source.h"

#include <nats/nats.h>
#include <stdio.h>

#include "io/clock.h"

enum { PRIMARY_WAIT_S = 70, PRIMARY_POLL_MS = 100 };

/* ---- whether the server can be trusted ---- */

static bool refuse(RedisLink *link, const char *reason) {
    redis_fail(link, "%s", reason);
    link->is_refused = true;
    return false;
}

static bool has_all_keys(RedisLink *link, const RedisStatus *status) {
    if (status->is_cluster)
        return true;
    switch (status->role) {
    case ROLE_PRIMARY:
    case ROLE_REPLICA:
        return true;
    case ROLE_REPLICA_DISCONNECTED:
        return redis_fail(link, "this replica has no link to its primary, so its keys may be out "
                                "of date or missing");
    case ROLE_REPLICA_WITHOUT_INFO:
        return refuse(link, "this is a replica, and only INFO tells whether it is up to date. Give "
                            "the Redis user +info, or copy from the primary");
    case ROLE_SENTINEL:
        return refuse(link, "this is a Sentinel, which has no keys");
    case ROLE_UNKNOWN:
        break;
    }
    return refuse(link, "neither INFO nor HELLO tells whether this server has all keys, as it may "
                        "be a replica or a node of a cluster. Give the Redis user +info");
}

static bool find_primary(Source *source, RedisAddress *out_address) {
    source->link.is_refused = false;
    return sentinels_find_primary(&source->sentinels, out_address);
}

static bool connect_to_redis(Source *source) {
    RedisLink *link = &source->link;

    if (source->sentinels.count) {
        if (!find_primary(source, &source->primary))
            return false;
        redis_address_use(&source->primary, &source->options.url);
    }
    if (!redis_open(link) || !redis_status_read(link, &source->status) ||
        !has_all_keys(link, &source->status))
        return false;
    source->generation++;
    source->lacks_field_expiry = source->lacks_expire_time = false;
    redis_send(link, "CLIENT NO-TOUCH ON"); /* since 7.2: reads leave the order of eviction alone */
    OWNED_REPLY *reply = redis_read(link);
    return reply != NULL;
}

/* A Sentinel may refuse the login or the database before it can say what it is. */
bool source_open(Source *source) {
    const bool may_be_sentinel = source->generation == 0 && source->sentinels.count == 0;

    if (connect_to_redis(source))
        return true;
    redis_close(&source->link);
    return may_be_sentinel && source->link.is_refused &&
           sentinels_open(&source->sentinels, &source->options, source->link.error) &&
           connect_to_redis(source);
}

void source_close(Source *source) {
    redis_close(&source->link);
    sentinels_close(&source->sentinels);
}

bool source_check(Source *source) {
    const RedisStatus before = source->status, *now = &source->status;
    RedisAddress primary = source->primary;

    if (source->sentinels.count && !find_primary(source, &primary))
        return false;
    if (!redis_address_equal(&primary, &source->primary))
        return redis_fail(&source->link, "Sentinel has chosen another primary");
    if (!redis_status_read(&source->link, &source->status))
        return false;
    source->checked_ns = clock_mono_ns();
    if (now->evicted_keys > before.evicted_keys)
        source->evicted += now->evicted_keys - before.evicted_keys;
    if (now->id.text[0] && !replication_id_matches(now->id, before.id))
        source->generation++;
    return has_all_keys(&source->link, now);
}

bool source_await_primary(Source *source) {
    if (!source_check(source))
        return false;
    const uint64_t offset = source->status.offset, since_ns = source->checked_ns;
    if (source->status.role == ROLE_REPLICA)
        puts("Redis is a replica: waiting until it hears from its primary.");
    while (source->status.role == ROLE_REPLICA && source->status.offset == offset) {
        if (source->checked_ns - since_ns > (uint64_t)PRIMARY_WAIT_S * NS_PER_S)
            return refuse(&source->link, "this replica does not hear from its primary");
        nats_Sleep(PRIMARY_POLL_MS);
        if (!source_check(source))
            return false;
    }
    return true;
}

/* ---- its keys ---- */

bool source_count_keys(Source *source, uint64_t *out_count) {
    redis_send(&source->link, "DBSIZE");
    OWNED_REPLY *size = redis_read_as(&source->link, REDIS_REPLY_INTEGER, "DBSIZE");
    if (size)
        *out_count = (uint64_t)size->integer;
    return size != NULL;
}

bool source_scan(Source *source, Slice pattern, uint64_t *cursor, OnKey *on_key, void *cookie) {
    RedisLink *link = &source->link;

    redis_send(link, "SCAN %llu MATCH %b COUNT %d", (unsigned long long)*cursor, pattern.ptr,
               pattern.len, BATCH_KEYS_MAX);
    redisReply *reply = redis_read_as(link, REDIS_REPLY_ARRAY, "SCAN");
    if (!reply)
        return false;
    if (reply->elements != 2 || slice_parse_u64(reply_text(reply->element[0]), cursor) != OK)
        return redis_reject(link, reply, "SCAN");
    for (size_t i = 0; i < reply->element[1]->elements; i++)
        on_key(cookie, reply_text(reply->element[1]->element[i]));
    freeReplyObject(reply);
    return true;
}

bool source_find_absent(Source *source, Batch *batch) {
    for (size_t i = 0; i < batch->len; i++)
        redis_send(&source->link, "EXISTS %b", batch->items[i].key.ptr, batch->items[i].key.len);
    for (size_t i = 0; i < batch->len; i++) {
        OWNED_REPLY *reply = redis_read_optional(&source->link, "EXISTS");
        if (!reply)
            return false;
        batch->items[i].source.presence = reply->type != REDIS_REPLY_INTEGER ? KEY_SKIPPED
                                          : reply->integer                   ? KEY_PRESENT
                                                                             : KEY_ABSENT;
    }
    return true;
}
