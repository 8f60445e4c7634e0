#include "server/server.h"

#include <signal.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "catalog/health/settled_check.h"
#include "http_client/http_client.h"
#include "io/dial.h"
#include "io/memory_share.h"
#include "io/process.h"
#include "io/service_manager.h"
#include "server/log_sink.h"
#include "server/server_private.h"

enum { OFFLOAD_THREADS = 4, LOOKUP_THREADS = 4, HASH_THREADS_MIN = 2, HASH_THREADS_MAX = 8 };
/* Enough for 16,000 reads a second from a disk that takes 1 ms for each. */
enum { READER_THREADS = 16 };

static Status start(Server *server);
static void stop(Server *server);

int server_run(const CommandLine *line, Options *options) {
    Server server = {.line = line, .options = options, .arena = arena_new(), .reload = arena_new()};
    Buf error = {0};

    if (log_sink_open(options, &error) != OK) {
        (void)fprintf(stderr, "%s: %s\n", line->program, buf_text(&error));
        server.exit_code = 1;
    } else if (start(&server) == OK) {
        worker_run(server.main);
    } else {
        server.exit_code = 1;
    }
    stop(&server);
    log_sink_close();
    options_free(server.options);
    arena_free(server.reload);
    arena_free(server.of_accounts);
    arena_free(server.of_urls);
    arena_free(server.arena);
    buf_done(&error);
    return server.exit_code;
}

static Status make_identity(Server *server) {
    Status status = server_keys_new(&server->keys);
    if (status != OK) {
        FATAL("Could not make a server id", "%s", status_text(status));
        return status;
    }
    server->facts.keys = &server->keys;
    server->facts.id = slice_of_text(server->keys.id);
    server->facts.name = server->options->server_name.len > 0
                             ? arena_copy(server->arena, server->options->server_name)
                             : server->facts.id;
    const ClusterOptions *cluster = &server->options->cluster;
    if (cluster->name.len > 0)
        server->facts.cluster = arena_copy(server->arena, cluster->name);
    else if (cluster->is_configured)
        server->facts.cluster = server->facts.id;
    else if (server->options->leafnodes.remote_count > 0) /* so that a hub knows it */
        server->facts.cluster = server->facts.name;
    return OK;
}

/* ---- start, in this order ---- */

static unsigned hash_threads(void) {
    unsigned half = thread_cpu_count() / 2;
    return half < HASH_THREADS_MIN   ? HASH_THREADS_MIN
           : half > HASH_THREADS_MAX ? HASH_THREADS_MAX
                                     : half;
}

static Status make_workers(Server *server) {
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2};
    const Options *options = server->options;
    size_t count = options->accounts.len;
    unsigned workers = (unsigned)options->workers;
    char reason[128];

    (void)process_raise_file_limit();
    memory_shares_begin(memory_use);
    Status status = workers_new(workers, &server->all);
    if (status == OK) {
        server->main = server->all[workers];
        status = signals_open(server->main, numbers, sizeof numbers / sizeof numbers[0],
                              server_on_signal, server, &server->signals);
    }
    if (status != OK) {
        FATAL("Could not make threads", "%s", server_os_error(reason));
        return status;
    }
    server->offload = offload_new(OFFLOAD_THREADS);
    server->readers = offload_new(READER_THREADS);
    server->lookups = offload_new(LOOKUP_THREADS);
    server->reloader = offload_new(1);
    server->hash_checks = hash_checks_new(server->main, hash_threads());
    Slice *names = arena_alloc(server->arena, count * sizeof *names);
    for (size_t i = 0; i < count; i++)
        names[i] = arena_copy(server->arena, options->accounts.at[i].name);
    for (unsigned i = 0; i < workers; i++) {
        Bus *bus = bus_new(server->all[i], names, count);
        bus_limit_responses(bus, (size_t)options->max_pending_responses);
        Arena *arena = arena_new();
        for (size_t a = 0; a < count; a++) {
            Mapping **mappings = wiring_mappings(&options->accounts.at[a], server->facts.cluster);
            account_set_mappings(bus_account(bus, a), mappings,
                                 options->accounts.at[a].mappings.len);
            mem_free(mappings);
            wiring_trace(bus_account(bus, a), &options->accounts.at[a]);
            const ImportSpecs imports = wiring_imports(options, a, arena);
            account_set_imports(bus_account(bus, a), imports.at, imports.count);
        }
        arena_free(arena);
    }
    return OK;
}

static Status open_listeners(Server *server) {
    const Options *options = server->options;
    AuthOptions auth;
    Buf error = {0};

    Status status = server_listen(server);
    if (status != OK)
        return status;
    wiring_client_options(options, &server->facts, server->reload, &server->client_options);
    wiring_auth_options(options, &auth);
    for (unsigned i = 0; i <= server->main->count && status == OK; i++)
        status = clients_new(server->all[i], server->hash_checks, &server->client_options, &auth,
                             &error, &server->all[i]->clients);
    if (status != OK)
        FATAL("Can't accept clients:", "%s", buf_text(&error));
    buf_done(&error);
    if (status != OK)
        return status;
    status = server_open_links(server);
    if (status != OK)
        return status;
    server_serve_accounts(server);
    server->events = events_new(server->main, server->services, &server->monitor);
    server->heartbeat = heartbeat_new(server->main, server->services, &server->varz);
    return OK;
}

static Status start(Server *server) {
    Status status = make_identity(server);

    if (status == OK) {
        server_log_start(server);
        status = server_find_accounts(server);
    }
    if (status == OK)
        status = make_workers(server);
    if (status == OK)

        status = open_listeners(server);
    if (status == OK)
        status = server_begin_store(server);
    return status;
}

static void on_revoked(void *cookie) {
    server_shut_down(cookie);
}

/* The store is open: the workers start and greet the clients that waited. */
void server_on_store(Server *server) {
    if (server->is_late_store) {
        server_on_late_store(server);
        return;
    }
    Status status = server->store_status;
    for (unsigned i = 0; status == OK && i < server->main->count; i++)
        if (server->all[i]->leafnodes != NULL)
            leafnodes_attach(server->all[i]->leafnodes);
    server->staples = staples_new(server->main, on_revoked, server);
    if (status == OK && !server->is_stopping)
        status = staples_start(server->staples, server->options);
    if (status == OK && !server->is_stopping)
        status = workers_start(server->all);
    if (status != OK || server->is_stopping) {
        server->exit_code = status != OK;
        server->is_stopping = true;
        server_quit(server);
        return;
    }
    server->workers_run = server->is_ready = true;
    server->options->jetstream.is_open = server->store != NULL;
    atomic_count_publish(&server->recovery.stage, STAGE_READY);
    if (server->main->leafnodes != NULL)
        leafnodes_start(server->main->leafnodes);
    account_directory_start(server->directory);
    if (server->s3 != NULL)
        s3_port_start(server->s3, server->pages);
    LOG_INFO("Listening for client connections on", "%.*s:%u", SLICE_ARG(server->options->host),
             server->facts.port);
    server_log_tls(server);
    server_check_advertised(server);
    certificates_watch(&server->certificates, server->main, server->options);
    server_watch_renewals(server);
    LOG_INFO("Server is ready", "%s", "");
    service_manager_tell("READY=1\nSTATUS=Serving clients");
    server_start_cluster(server);
    server_configure_backup(server);
    server_start_buckets(server);
    server_write_files(server);
    server_resume_reload(server);
}

/* Closes everything in reverse order. A failed start may have left any part unopened. */
static void stop(Server *server) {
    server_stop_backup(server);
    http_client_give_up();
    server_end_store(server);
    if (server->workers_run)
        workers_join(server->all);
    server_stop_buckets(server);
    if (timer_is_set(&server->renewal_check))
        timer_cancel(server->main, &server->renewal_check);
    if (timer_is_set(&server->limit_check))
        timer_cancel(server->main, &server->limit_check);
    s3_port_close(server->s3);
    dial_give_up_lookups();
    offload_stop(server->lookups);
    offload_stop(server->reloader);
    if (server->all != NULL) /* mail for workers that had ended, or that never ran */
        workers_drain(server->all);
    if (server->all != NULL && server->store != NULL) { /* pages that wait for other servers */
        settled_checks_end(server->all[0]->jetstream->catalog);
        workers_drain(server->all);
    }
    server_close_listeners(server, CLOSE_AT_SHUTDOWN);
    signals_close(server->signals);
    offload_stop(server->offload); /* before the owners of its jobs are freed */
    offload_stop(server->readers);
    account_directory_stop(server->directory);
    hash_checks_stop(server->hash_checks);
    if (server->store != NULL) {
        LOG_INFO("Initiating JetStream Shutdown...", "%s", "");
        jetstream_close(server->all, server->store);
        LOG_INFO("JetStream Shutdown", "%s", "");
    }
    cluster_takeover_free(server->takeover);
    jetstream_links_free(server->jetstream_links);
    for (unsigned i = 0; server->all != NULL && i <= server->main->count; i++) {
        leafnodes_free(server->all[i]->leafnodes);
        if (server->peer_ports != NULL && i < server->main->count)
            peer_ports_free(server->peer_ports[i]);
        cluster_free(server->all[i]->cluster);
        clients_free(server->all[i]->clients);
    }
    mqtt_listener_free(server->mqtt);
    redis_port_free(server->redis);
    account_ask_free(server->directory_facts.ask);
    for (unsigned i = 0; server->all != NULL && i < server->main->count; i++)
        if (server->all[i]->bus != NULL)
            bus_free(server->all[i]->bus);
    hash_checks_free(server->hash_checks);
    s3_port_free(server->s3);
    staples_free(server->staples);
    ocsp_peers_free(server->ocsp_peers);
    if (server->all != NULL)
        workers_free(server->all);
    if (server->pages != NULL)
        pages_free(server->pages);
    events_free(server->events);
    claims_service_free(server->claims);
    account_directory_free(server->directory);
    heartbeat_free(server->heartbeat);
    services_free(server->services);
    if (server->recovery.try_lock)
        journal_progress_done(&server->recovery);
    server_end_buckets(server);
    server_end_backup(server);
    server_remove_files(server);
    if (server->store_fate != STORE_IN_USE)
        server_set_store_aside(server);
    mem_free(server->store_dir);
    buf_done(&server->awaits_restart);
    if (server->exit_code == 0)
        LOG_INFO("Server Exiting..", "%s", "");
}
