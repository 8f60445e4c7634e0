/* Lets a command wait until the servers have heard of each other's subscriptions, or for other
 * news. */
#include "base/slice_list.h"
#include "bus/generation.h"
#include "front/redis/redis_channels.h"
#include "io/clock.h"

/* A server that stands still never answers. It learns of the subscriptions when it goes on, and
 * this one still counts those that it has told of. */
#define SYNC_WAIT_NS ((uint64_t)2 * NS_PER_S)

typedef struct Sync {
    RedisTask task;
    RedisConnection *connection;
    GenerationSync generations;
    Link link; /* of redis_wait_in */
    Timer timer;
    RedisHandler *then;
    Arena *arena;
    RedisArgs args;
} Sync;

static void sync_free(RedisTask *task) {
    Sync *sync = CONTAINER_OF(task, Sync, task);

    list_remove(&sync->generations.link);
    list_remove(&sync->link);
    timer_cancel(sync->connection->conn->home, &sync->timer);
    arena_free(sync->arena);
    mem_free(sync);
}

static void on_timer(Timer *timer) {
    Sync *sync = CONTAINER_OF(timer, Sync, timer);
    RedisConnection *connection = sync->connection;

    sync->then(connection, sync->args, redis_out(connection));
    sync_free(&sync->task);
    redis_task_end(connection, redis_out(connection));
}

static Sync *begin(RedisConnection *connection, uint64_t wait_ns, RedisHandler *then,
                   RedisArgs args) {
    Worker *home = connection->conn->home;
    Sync *sync = mem_alloc(sizeof *sync);
    Arena *arena = arena_new_small();

    *sync = (Sync){.task.cancel = sync_free,
                   .connection = connection,
                   .generations.wake = &sync->timer,
                   .then = then,
                   .arena = arena,
                   .args = {slice_list_copy(arena, args.at, args.len), args.len}};
    link_init(&sync->generations.link);
    link_init(&sync->link);
    timer_init(&sync->timer, on_timer);
    timer_set(home, &sync->timer, home->now_ns + wait_ns);
    redis_task_begin(connection, &sync->task);
    return sync;
}

void redis_sync(RedisConnection *connection, RedisHandler *then, RedisArgs args, RespOut out) {
    const Worker *home = connection->conn->home;

    if (home->cluster)
        generation_sync(home->bus, GENERATION_FIRST,
                        &begin(connection, SYNC_WAIT_NS, then, args)->generations);
    else
        then(connection, args, out);
}

void redis_wait_in(RedisConnection *connection, List *list, uint64_t wait_ns, RedisHandler *then,
                   RedisArgs args) {
    list_push_back(list, &begin(connection, wait_ns, then, args)->link);
}

void redis_wake_all(Worker *home, List *list) {
    for (Link *link; (link = list_pop_front(list));)
        timer_set(home, &CONTAINER_OF(link, Sync, link)->timer, home->now_ns);
}
