/* The default max_file_store: three quarters of the space that the store has or can get. It rises
 * with that space, since another program may have filled the volume at the start. */
#include "base/log.h"
#include "io/clock.h"
#include "io/disk.h"
#include "server/server_private.h"
#include "store/log/log_space.h"

enum {
    CHECK_INTERVAL_S = 5,
    /* A new limit lists the store's files and pauses the workers, so smaller gains are ignored. */
    GAIN_SHARE = 32,
};

static Log *log_of(const Server *server) {
    return journal_log(server->all[0]->journal);
}

/* False: the limit is to stay. */
static bool find_default(Server *server, int64_t *out_limit) {
    uint64_t available, total;

    if (disk_free_bytes(server->store_dir, &available, &total) != OK)
        return false;
    const uint64_t capacity = available + log_file_bytes(log_of(server));
    if (capacity < server->limit_capacity + server->limit_capacity / GAIN_SHARE)
        return false;
    server->limit_capacity = capacity;
    *out_limit = (int64_t)((available + journal_store_bytes(server->store)) / 4 * 3);
    return true;
}

static void check_later(Server *server) {
    timer_set(server->main, &server->limit_check,
              clock_mono_ns() + (uint64_t)CHECK_INTERVAL_S * NS_PER_S);
}

static void on_check(Timer *timer) {
    Server *server = CONTAINER_OF(timer, Server, limit_check);
    const int64_t before = server->jetstream_options.max_file;
    int64_t limit;

    check_later(server);
    if (!server->is_ready || server->is_stopping || !find_default(server, &limit) ||
        limit <= before)
        return;
    LOG_INFO("the volume has more space, so the default max_file_store rises", "from=%lld to=%lld",
             (long long)before, (long long)limit);
    server_change_storage_limit(server, limit);
}

void server_derive_storage_limit(Server *server) {
    JetStreamOptions *js = &server->jetstream_options;

    timer_cancel(server->main, &server->limit_check);
    log_set_size_goal(log_of(server), js->max_file < 0 ? UINT64_MAX : (uint64_t)js->max_file);
    server->limit_capacity = 0;
    if (js->max_file >= 0 || !find_default(server, &js->max_file))
        return;
    timer_init(&server->limit_check, on_check);
    check_later(server);
}
