#include "server/server.h"
#include "server/accountz.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>

#include "base/log.h"
#include "base/mem.h"
#include "front/client/accstatz.h"
#include "front/client/connz.h"
#include "io/clock.h"
#include "io/disk.h"
#include "io/process.h"
#include "io/service_manager.h"
#include "server/log_sink.h"
#include "server/server_private.h"

/* How long a shutdown waits for clients to take what is pending. */
#define SHUTDOWN_FLUSH_NS (5 * (uint64_t)NS_PER_S)

/* How long it waits for the checkpoint that spares the next start reading the log. */
#define SHUTDOWN_CHECKPOINT_NS (10 * (uint64_t)NS_PER_S)

enum { OFFLOAD_THREADS = 4, LOOKUP_THREADS = 4, HASH_THREADS_MIN = 2, HASH_THREADS_MAX = 8 };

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

/* ---- signals ---- */

/* A turn after the connections of monitoring were closed. */
static void quit(Task *task) {
    worker_quit(CONTAINER_OF(task, Server, last_turn)->main);
}

static void end_main(Server *server) {
    if (server->is_quitting)
        return;
    server->is_quitting = true;
    timer_cancel(server->main, &server->last_checkpoint_limit);
    if (server->store != NULL)
        journal_store_hurry(server->store);
    task_init(&server->last_turn, quit);
    worker_run_next_turn(server->main, &server->last_turn);
}

void server_give_up(Server *server) {
    server->exit_code = 1;
    server->is_stopping = true;
    end_main(server);
}

static void on_last_checkpoint(CheckpointAsk *ask) {
    end_main(CONTAINER_OF(ask, Server, last_checkpoint));
}

static void on_checkpoint_late(Timer *timer) {
    LOG_WARNING("No time for a last checkpoint:", "%s", "the next start reads the log instead");
    end_main(CONTAINER_OF(timer, Server, last_checkpoint_limit));
}

static void on_all_closed(void *cookie) {
    Server *server = cookie;
    timer_init(&server->last_checkpoint_limit, on_checkpoint_late);
    if (server->store == NULL || server->is_in_haste) {
        end_main(server);
        return;
    }
    timer_set(server->main, &server->last_checkpoint_limit,
              clock_mono_ns() + SHUTDOWN_CHECKPOINT_NS);
    server->last_checkpoint =
        (CheckpointAsk){.store = server->store, .home = server->main, .done = on_last_checkpoint};
    journal_store_checkpoint(&server->last_checkpoint);
}

/* A second signal: what only saves time later is left out. */
static void make_haste(Server *server) {
    server->is_in_haste = true;
    if (server->last_checkpoint.done != NULL)
        end_main(server);
}

static void say_goodbye(Gather *goodbye, Worker *here) {
    (void)goodbye;
    jetstream_end_pulls(here);
    if (here->leafnodes != NULL)
        leafnodes_close_all(here->leafnodes);
    if (here->cluster != NULL)
        cluster_close_all(here->cluster);
}

static void close_clients(Gather *goodbye) {
    Server *server = CONTAINER_OF(goodbye, Server, goodbye);
    if (server->main->cluster != NULL)
        cluster_close_all(server->main->cluster);
    clients_shutdown(server->main->clients, SHUTDOWN_FLUSH_NS, on_all_closed, server);
}

static void leave(void *cookie) {
    Server *server = cookie;
    if (!server->is_lame_duck) /* that was told */
        heartbeat_tell(server->heartbeat, LIT("SHUTDOWN"));
    if (server->main->leafnodes != NULL)
        leafnodes_shutdown(server->main->leafnodes);
    if (server->main->cluster != NULL)
        cluster_shut_down(server->main->cluster);
    server->goodbye = (Gather){.visit = say_goodbye, .finish = close_clients};
    gather_start(&server->goodbye, server->main);
}

void server_shut_down(Server *server) {
    if (server->is_stopping)
        return;
    server->is_stopping = true;
    atomic_count_set(&server->is_store_unwanted, 1);
    LOG_INFO("Initiating Shutdown...", "%s", "");
    service_manager_tell("STOPPING=1\nSTATUS=Stopping");
    listener_close(server->listener);
    server_close_leafnode_door(server);
    server_close_cluster_door(server);
    server_close_mqtt_door(server);
    websocket_door_close(server->websocket);
    http_server_close(server->http);
    server->listener = NULL;
    server->websocket = NULL;
    server->http = NULL;
    if (server->events != NULL)
        events_stop(server->events);
    if (server->heartbeat != NULL)
        heartbeat_stop(server->heartbeat);
    if (!server->is_ready) /* server_on_store ends it */
        return;
    hand_over_start(&server->hand_over, server->main, leave, server);
}

static void on_lame_duck_done(void *cookie) {
    server_shut_down(cookie);
}

static void begin_lame_duck(Server *server) {
    uint64_t grace = (uint64_t)server->options->lame_duck_grace_ns;

    if (!server->is_ready)
        server_shut_down(server);
    if (server->is_lame_duck || server->is_stopping)
        return;
    server->is_lame_duck = server->monitor.is_lame_duck = true;
    LOG_INFO("Entering lame duck mode, stop accepting new clients", "%s", "");
    service_manager_tell("STOPPING=1\nSTATUS=Lame duck: clients leave one after the other");
    listener_close(server->listener);
    server_close_leafnode_door(server);
    server_close_mqtt_door(server);
    websocket_door_close(server->websocket);
    server->listener = NULL;
    server->websocket = NULL;
    heartbeat_tell(server->heartbeat, LIT("LAMEDUCK"));
    server_leave_cluster(server);
    hand_over_start(&server->hand_over, server->main, NULL, NULL);
    clients_lame_duck(server->main->clients, grace,
                      (uint64_t)server->options->lame_duck_duration_ns - grace, on_lame_duck_done,
                      server);
}

static void reopen_log(void) {
    char reason[128];
    Status status = log_sink_reopen();
    if (status == OK)
        LOG_INFO("File log re-opened", "%s", "");
    else if (status != ERR_UNSUPPORTED)
        LOG_ERR("Could not reopen the log file", "%s", server_os_error(reason));
}

static void on_signal(void *cookie, int number) {
    static const struct {
        int number;
        const char *name;
    } names[] = {{SIGINT, "interrupt"},
                 {SIGTERM, "terminated"},
                 {SIGHUP, "hangup"},
                 {SIGUSR1, "user defined signal 1"},
                 {SIGUSR2, "user defined signal 2"}};
    Server *server = cookie;

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (names[i].number == number)
            LOG_INFO("Trapped", "\"%s\" signal", names[i].name);
    if (server->is_stopping && (number == SIGINT || number == SIGTERM))
        make_haste(server);
    else if (number == SIGINT || (number == SIGTERM && !server->is_lame_duck))
        server_shut_down(server);
    else if (number == SIGUSR1)
        reopen_log();
    else if (number == SIGUSR2)
        begin_lame_duck(server);
    else if (number == SIGHUP && !server->is_ready)
        server->wants_reload = true;
    else if (number == SIGHUP && !server->is_stopping)
        (void)server_reload(server, NULL);
}

/* ---- start, in this order ---- */

static unsigned hash_threads(void) {
    unsigned half = thread_cpu_count() / 2;
    return half < HASH_THREADS_MIN   ? HASH_THREADS_MIN
           : half > HASH_THREADS_MAX ? HASH_THREADS_MAX
                                     : half;
}

Offload *server_lookups(Server *server) {
    if (server->lookups == NULL && offload_start(LOOKUP_THREADS, &server->lookups) != OK)
        return server->offload;
    return server->lookups;
}

static Status make_workers(Server *server) {
    static const int numbers[] = {SIGINT, SIGTERM, SIGHUP, SIGUSR1, SIGUSR2};
    const Options *options = server->options;
    size_t count = options->accounts.len;
    unsigned workers = (unsigned)options->workers;
    char reason[128];

    (void)process_raise_file_limit();
    Status status = workers_new(workers, &server->all);
    if (status == OK) {
        server->main = server->all[workers];
        status = signals_open(server->main, numbers, sizeof numbers / sizeof numbers[0], on_signal,
                              server, &server->signals);
    }
    if (status == OK)
        status = offload_start(OFFLOAD_THREADS, &server->offload);
    if (status == OK)
        status = hash_checks_start(server->main, hash_threads(), &server->hash_checks);
    if (status != OK) {
        FATAL("Could not make threads", "%s", server_os_error(reason));
        return status;
    }
    Slice *names = arena_alloc(server->arena, count * sizeof *names);
    for (size_t i = 0; i < count; i++)
        names[i] = arena_copy(server->arena, options->accounts.at[i].name);
    for (unsigned i = 0; i < workers; i++) {
        Bus *bus = bus_new(server->all[i], names, count);
        for (size_t a = 0; a < count; a++) {
            Mapping **mappings = wiring_mappings(&options->accounts.at[a], server->facts.cluster);
            account_set_mappings(bus_account(bus, a), mappings,
                                 options->accounts.at[a].mappings.len);
            mem_free(mappings);
            wiring_trace(bus_account(bus, a), &options->accounts.at[a]);
            size_t import_count;
            Import **imports = wiring_imports(options, a, &import_count);
            account_set_imports(bus_account(bus, a), imports, import_count);
            mem_free(imports);
        }
    }
    return OK;
}

/* "", or with a slash in front and none behind. */
static Slice base_path_of(Server *server) {
    Slice path = server->options->http_base_path;
    Buf text = {0};

    while (path.len > 0 && path.ptr[path.len - 1] == '/')
        path.len--;
    if (path.len > 0 && path.ptr[0] != '/')
        buf_append_char(&text, '/');
    buf_append(&text, path);
    Slice kept = arena_copy(server->arena, buf_slice(&text));
    buf_done(&text);
    return kept;
}

static void write_warning(void *cookie, Buf *out) {
    const Server *server = cookie;
    certificates_write_warning(server->options, out);
}

static Status open_monitoring(Server *server) {
    const Options *options = server->options;
    char reason[128];

    server->monitor = (MonitorFacts){
        .server_id = server->facts.id,
        .server_name = server->facts.name,
        .system_account = options->no_system_account && !options->jetstream.is_enabled
                              ? (Slice){0}
                              : arena_copy(server->arena, options->system_account),
        .jetstream = options->jetstream.is_enabled ? &server->jetstream_options : NULL,
        .sync_interval_ns = (uint64_t)options->jetstream.sync_interval_ns,
        .config_load_ns = clock_wall_ns(),
        .recovery = &server->recovery,
        .write_warning = write_warning,
        .cookie = server};
    server->pages = pages_new();
    server->varz = (VarzFacts){.monitor = &server->monitor,
                               .options = options,
                               .clients = &server->client_options,
                               .pages = server->pages,
                               .directory = server->directory,
                               .start_ns = clock_wall_ns()};
    monitor_add_pages(server->pages, &server->monitor);
    connz_add_page(server->pages, &server->monitor);
    accountz_add_page(server->pages, &server->varz);
    accstatz_add_page(server->pages, &server->monitor);
    varz_add_page(server->pages, &server->varz);
    server->metrics = (MetricsFacts){&server->monitor, varz_metrics(&server->varz)};
    metrics_add_page(server->pages, &server->metrics);
    server->services = services_new(server->main, server->pages, &server->varz);
    services_add_action(server->services, LIT("/reload"), server_reload_page, server);
    bool is_secure = options->https_port != 0;
    int64_t port = is_secure ? options->https_port : options->http_port;
    if (port == 0)
        return OK;

    Slice host = arena_copy(server->arena, options->http_host);
    Status status = http_server_open(server->main, host.ptr, (int)port, base_path_of(server),
                                     server_console(server), server->pages, &server->http);
    if (status != OK) {
        FATAL("Can't start monitoring:", "can't listen to the monitor port: listen tcp %s:%lld: %s",
              host.ptr, (long long)port, server_os_error(reason));
        return status;
    }
    server->varz.http_port = http_server_port(server->http);
    LOG_INFO(is_secure ? "Starting https monitor on" : "Starting http monitor on", "%s:%u",
             http_server_host(server->http), server->varz.http_port);
    Buf error = {0};
    status = server_renew_certificates(server, options, &error);
    if (status != OK)
        FATAL("Can't start monitoring:", "%s", buf_text(&error));
    buf_done(&error);
    return status;
}

static void on_accept(Listener *listener, int fd) {
    Server *server = listener_cookie(listener);
    clients_accept(server->main->clients, fd);
}

static Status open_door(Server *server) {
    const Options *options = server->options;
    AuthOptions auth;
    Buf error = {0};
    char reason[128];
    Slice host = arena_copy(server->arena, options->host);

    Status status = listener_open(server->main, host.ptr, (int)options->port, on_accept, server,
                                  &server->listener);
    if (status != OK) {
        FATAL("Error listening on port:", "%s:%lld, \"listen tcp %s:%lld: %s%s\"", host.ptr,
              (long long)options->port, host.ptr, (long long)options->port,
              status == ERR_NOT_FOUND ? "" : "bind: ",
              status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return status;
    }
    server->facts.port = server->varz.port = listener_port(server->listener);
    status = server_check_peers(server, options);
    if (status == OK)
        status = server_open_websocket(server);
    if (status == OK)
        status = server_open_mqtt(server);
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
    status = server_open_cluster(server);
    if (status != OK)
        return status;
    status = server_open_leafnodes(server);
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
    if (status == OK) {
        status = make_workers(server);
    }
    if (status == OK)
        status = open_monitoring(server);
    if (status == OK)
        status = open_door(server);
    if (status == OK)
        status = server_begin_store(server);
    return status;
}

static void on_revoked(void *cookie) {
    server_shut_down(cookie);
}

/* The store is open: what waited at the doors is let in. */
void server_on_store(Server *server) {
    if (server->is_late_store) {
        server_on_late_store(server);
        return;
    }
    Status status = server->store_status;
    for (unsigned i = 0; status == OK && i < server->main->count; i++)
        if (server->all[i]->leafnodes != NULL)
            leafnodes_attach(server->all[i]->leafnodes);
    server->staples = staples_new(server->main, server->offload, on_revoked, server);
    if (status == OK && !server->is_stopping)
        status = staples_start(server->staples, server->options);
    if (status == OK && !server->is_stopping)
        status = workers_start(server->all);
    if (status != OK || server->is_stopping) {
        server->exit_code = status != OK;
        server->is_stopping = true;
        end_main(server);
        return;
    }
    server->workers_run = server->is_ready = true;
    server->options->jetstream.is_open = server->store != NULL;
    atomic_count_publish(&server->recovery.stage, STAGE_READY);
    if (server->main->leafnodes != NULL)
        leafnodes_start(server->main->leafnodes);
    account_directory_start(server->directory);
    LOG_INFO("Listening for client connections on", "%.*s:%u", SLICE_ARG(server->options->host),
             server->facts.port);
    server_log_tls(server);
    certificates_watch(&server->certificates, server->main, server->options);
    LOG_INFO("Server is ready", "%s", "");
    service_manager_tell("READY=1\nSTATUS=Serving clients");
    server_start_cluster(server);
    server_write_files(server);
    if (server->wants_reload)
        (void)(server_reload(server, NULL) == OK);
}

/* What was opened, in reverse; everything may be missing. */
static void stop(Server *server) {
    server_end_store(server);
    if (server->workers_run)
        workers_join(server->all);
    offload_stop(server->lookups);
    if (server->all != NULL) /* mail for workers that had ended, or that never ran */
        workers_drain(server->all);
    listener_close(server->listener);
    listener_close(server->leaf_listener);
    listener_close(server->cluster_listener);
    server_close_mqtt_door(server);
    websocket_door_close(server->websocket);
    http_server_close(server->http);
    signals_close(server->signals);
    offload_stop(server->offload); /* before those go whose jobs it runs */
    hash_checks_stop(server->hash_checks);
    if (server->store != NULL) {
        LOG_INFO("Initiating JetStream Shutdown...", "%s", "");
        jetstream_close(server->all, server->store);
        LOG_INFO("JetStream Shutdown", "%s", "");
    }
    jetstream_links_free(server->jetstream_links);
    for (unsigned i = 0; server->all != NULL && i <= server->main->count; i++) {
        leafnodes_free(server->all[i]->leafnodes);
        if (server->peer_ports != NULL && i < server->main->count)
            peer_ports_free(server->peer_ports[i]);
        cluster_free(server->all[i]->cluster);
        clients_free(server->all[i]->clients);
    }
    mqtt_door_free(server->mqtt);
    for (unsigned i = 0; server->all != NULL && i < server->main->count; i++)
        if (server->all[i]->bus != NULL)
            bus_free(server->all[i]->bus);
    hash_checks_free(server->hash_checks);
    staples_free(server->staples);
    ocsp_peers_free(server->ocsp_peers);
    if (server->all != NULL)
        workers_free(server->all);
    if (server->pages != NULL)
        pages_free(server->pages);
    events_free(server->events);
    claims_service_free(server->claims);
    account_ask_free(server->directory_facts.ask);
    account_directory_free(server->directory);
    heartbeat_free(server->heartbeat);
    services_free(server->services);
    if (server->recovery.try_lock)
        journal_progress_done(&server->recovery);
    server_remove_files(server);
    mem_free(server->store_dir);
    if (server->exit_code == 0)
        LOG_INFO("Server Exiting..", "%s", "");
}
