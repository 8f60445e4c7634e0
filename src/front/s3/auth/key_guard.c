#include "front/s3/auth/key_guard.h"

#include "proto/grants/bucket_grants.h"

#define CHECK_INTERVAL_NS ((uint64_t)1 * NS_PER_S)

static void cut_off(KeyGuard *guard) {
    S3Connection *connection = guard->connection;

    key_guard_stop(guard);
    s3_connection_close(connection);
}

static bool has_secret(const StoredKey *key, Slice secret, int64_t now_ns) {
    const OldSecrets old = stored_key_old_secrets(key, now_ns);

    for (size_t i = 0; i < old.len; i++)
        if (slice_equal(secret, old.at[i].text))
            return true;
    return slice_equal(secret, key->secret);
}

static bool is_still_permitted(const KeyGuard *guard) {
    const JetStream *js = guard->home->jetstream;
    const StoredKey *now = key_cache_find(js->keys, guard->key->id);

    if (!now || !has_secret(now, guard->secret, jetstream_now_ns(js)))
        return false;
    for (Slice rest = guard->key->buckets, bucket, access;
         now != guard->key && bucket_grants_cut(&rest, &bucket, &access);)
        if (bucket_access_parse(access) & ~bucket_grants_find(now->buckets, bucket))
            return false;
    return true;
}

static void check(Timer *timer) {
    KeyGuard *guard = CONTAINER_OF(timer, KeyGuard, timer);
    KeyCache *keys = guard->home->jetstream->keys;
    const KeyState state = key_cache_check(keys, guard->key->id, 0);

    if (state == KEY_STATE_VALID && is_still_permitted(guard))
        timer_set(guard->home, timer, guard->home->now_ns + CHECK_INTERVAL_NS);
    else if (state == KEY_STATE_UNCONFIRMED)
        key_cache_await(keys, guard->key->id, &guard->confirmation);
    else
        cut_off(guard);
}

static void on_confirmation(Wait *wait, WaitEnd end) {
    KeyGuard *guard = CONTAINER_OF(wait, KeyGuard, confirmation);

    if (end == WAIT_READY)
        check(&guard->timer);
    else
        cut_off(guard);
}

static void on_change(Wait *wait, WaitEnd end) {
    KeyGuard *guard = CONTAINER_OF(wait, KeyGuard, change);
    KeyCache *keys = guard->home->jetstream->keys;

    if (end == WAIT_READY && is_still_permitted(guard))
        key_cache_watch(keys, wait);
    else
        cut_off(guard);
}

void key_guard_start(KeyGuard *guard, const S3Request *request, const StoredKey *key,
                     Slice secret) {
    ASSERT(!guard->connection);
    *guard = (KeyGuard){.connection = request->connection,
                        .home = request->home,
                        .key = key,
                        .secret = secret,
                        .change.done = on_change,
                        .confirmation.done = on_confirmation};
    link_init(&guard->confirmation.link);
    timer_init(&guard->timer, check);
    timer_set(guard->home, &guard->timer, guard->home->now_ns + CHECK_INTERVAL_NS);
    key_cache_watch(guard->home->jetstream->keys, &guard->change);
}

void key_guard_stop(KeyGuard *guard) {
    if (!guard->connection)
        return;
    timer_cancel(guard->home, &guard->timer);
    wait_cancel(&guard->change);
    wait_cancel(&guard->confirmation);
    guard->connection = NULL;
}
