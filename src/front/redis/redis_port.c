#include "front/redis/redis_port.h"

#include "front/redis/redis_channels.h"
#include "io/clock.h"
#include "monitor/metrics_text.h"
#include "redis/script/script_news.h"
#include "redis/script/script_texts.h"

typedef struct SettingsMail {
    Mail mail;
    RedisWorker *worker;
    RedisSettings settings;
} SettingsMail;

static void settings_done(RedisSettings *settings) {
    if (settings->arena)
        arena_free(settings->arena);
    vec_done(&settings->peers);
    vec_done(&settings->declared);
}

RedisPort *redis_port_new(Worker *main, const RedisFacts *facts) {
    RedisPort *port = mem_zalloc(sizeof *port + main->count * sizeof port->workers[0]);

    port->home = main;
    port->facts = *facts;
    port->start_ns = clock_mono_ns();
    for (unsigned i = 0; i < main->count; i++) {
        port->workers[i].home = main->all[i];
        port->workers[i].port = port;
        list_init(&port->workers[i].connections);
        list_init(&port->workers[i].closed_calls);
        list_init(&port->workers[i].master.askers);
    }
    return port;
}

void redis_port_free(RedisPort *port) {
    for (unsigned i = 0; port && i < port->home->count; i++) {
        settings_done(&port->workers[i].settings);
        resp_request_done(&port->workers[i].request);
        map64_done_with_values(&port->workers[i].counts);
        buf_done(&port->workers[i].reply);
        buf_done(&port->workers[i].message_head);
        buf_done(&port->workers[i].master.host);
        redis_free_closed_calls(&port->workers[i]);
    }
    mem_free(port);
}

static void settings_arrive(Worker *here, Mail *mail) {
    SettingsMail *sent = CONTAINER_OF(mail, SettingsMail, mail);

    settings_done(&sent->worker->settings);
    sent->worker->settings = sent->settings;
    scripts_allow(sent->settings.has_scripts);
    if (here->index == 0)
        script_news_listen(&sent->worker->port->script_news, here);
    LIST_FOR_EACH(link, &sent->worker->connections) {
        CONTAINER_OF(link, RedisConnection, link)->knows_database = false;
    }
    redis_master_on_settings(sent->worker);
    mem_free(sent);
}

void redis_port_configure(RedisPort *port, RedisSettings (*make)(void *cookie), void *cookie) {
    ASSERT_HOME(port);
    for (unsigned i = 0; i < port->home->count; i++) {
        SettingsMail *sent = mem_alloc(sizeof *sent);
        *sent = (SettingsMail){{.arrive = settings_arrive}, &port->workers[i], make(cookie)};
        worker_post(port->home, port->home->all[i], &sent->mail);
    }
}

ClientDialect *redis_port_dialect(RedisPort *port) {
    return redis_connection_new(port);
}

void redis_port_add_stats(const RedisPort *port, const Worker *here, RedisStats *sum) {
    const RedisStats *own = &port->workers[here->index].stats;

    sum->connections = atomic_count_get(&port->connections);
    sum->commands += own->commands;
    sum->lost_calls += own->lost_calls;
    sum->unknown_commands += own->unknown_commands;
    for (size_t id = 0; id < REDIS_COMMAND_COUNT; id++)
        sum->refusals[id] += own->refusals[id];
}

uint64_t redis_stats_refused(const RedisStats *stats) {
    uint64_t refused = stats->unknown_commands;

    for (size_t id = 0; id < REDIS_COMMAND_COUNT; id++)
        refused += stats->refusals[id];
    return refused;
}

static void write_refusals(Buf *out, Slice labels, Slice command, uint64_t count) {
    Buf all = {0};

    buf_append(&all, labels);
    metric_label(&all, "command", command);
    metric_u64(out, "holdwater_redis_refused_commands_total", buf_slice(&all), count);
    buf_done(&all);
}

void redis_stats_write_metrics(const RedisStats *stats, Slice labels, Buf *out) {
    metric_one(out, "holdwater_redis_connections", METRIC_GAUGE, "Open Redis connections", labels,
               stats->connections);
    metric_one(out, "holdwater_redis_commands_total", METRIC_COUNTER, "Redis commands received",
               labels, stats->commands);
    metric_one(out, "holdwater_redis_lost_calls_total", METRIC_COUNTER,
               "Redis connections closed because no leader answered", labels, stats->lost_calls);
    metric_family(out, "holdwater_redis_refused_commands_total", METRIC_COUNTER,
                  "Redis commands and subcommands that are not supported");
    write_refusals(out, labels, LIT("unknown"), stats->unknown_commands);
    for (size_t id = 0; id < REDIS_COMMAND_COUNT; id++)
        if (stats->refusals[id])
            write_refusals(out, labels, REDIS_COMMANDS[id].name, stats->refusals[id]);
}
