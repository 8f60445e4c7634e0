#include "front/s3/auth/key_guard.h"

#define CHECK_INTERVAL_NS ((uint64_t)1 * NS_PER_S)

static void cut_off(KeyGuard *guard) {
    S3Connection *connection = guard->connection;

    key_guard_stop(guard);
    s3_connection_close(connection);
}

static void check(Timer *timer) {
    KeyGuard *guard = CONTAINER_OF(timer, KeyGuard, timer);
    KeyCache *keys = guard->home->jetstream->keys;
    const KeyState state = key_cache_check(keys, guard->id, 0);

    if (state == KEY_STATE_VALID)
        timer_set(guard->home, timer, guard->home->now_ns + CHECK_INTERVAL_NS);
    else if (state == KEY_STATE_UNCONFIRMED)
        key_cache_confirm(keys, &guard->confirmation);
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

static void on_removal(Wait *wait, WaitEnd end) {
    KeyGuard *guard = CONTAINER_OF(wait, KeyGuard, removal);
    KeyCache *keys = guard->home->jetstream->keys;

    if (end == WAIT_READY && key_cache_find(keys, guard->id))
        key_cache_watch(keys, wait);
    else
        cut_off(guard);
}

void key_guard_start(KeyGuard *guard, const S3Request *request, Slice id) {
    ASSERT(!guard->connection);
    *guard = (KeyGuard){.connection = request->connection,
                        .home = request->home,
                        .id = id,
                        .removal.done = on_removal,
                        .confirmation.done = on_confirmation};
    link_init(&guard->confirmation.link);
    timer_init(&guard->timer, check);
    timer_set(guard->home, &guard->timer, guard->home->now_ns + CHECK_INTERVAL_NS);
    key_cache_watch(guard->home->jetstream->keys, &guard->removal);
}

void key_guard_stop(KeyGuard *guard) {
    if (!guard->connection)
        return;
    timer_cancel(guard->home, &guard->timer);
    wait_cancel(&guard->removal);
    wait_cancel(&guard->confirmation);
    guard->connection = NULL;
}
