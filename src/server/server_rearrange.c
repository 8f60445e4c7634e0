/* What a reload changes for all workers at once: accounts that come, what JetStream and each
 * account may do, JetStream on or off. The workers stand still meanwhile, as before a start; their
 * connections stay. */
#include "base/log.h"
#include "server/server_private.h"

static void add_accounts(Server *server, const Options *now) {
    for (unsigned i = 0; i < server->main->count; i++) {
        Worker *worker = server->all[i];
        for (size_t at = bus_account_count(worker->bus); at < now->accounts.len; at++)
            bus_add_account(worker->bus, now->accounts.at[at].name);
        clients_add_accounts(worker->clients);
    }
    events_add_accounts(server->events);
    services_add_accounts(server->services);
}

/* The options in use name every account of the buses, also before now takes their place. */
static void note_accounts(Options *old, const Options *now) {
    for (size_t i = old->accounts.len; i < now->accounts.len; i++) {
        AccountOptions account =
            account_options_unlimited(arena_copy(old->arena, now->accounts.at[i].name));
        account.jetstream = now->accounts.at[i].jetstream;
        vec_push(&old->accounts, account);
    }
}

/* Before the workers stand still: nothing of them is touched. */
static Status let_go_on(Server *server) {
    char reason[128];
    Status status = workers_start(server->all);
    if (status != OK) {
        FATAL("Could not make threads", "%s", server_os_error(reason));
        server->workers_run = false;
        server_give_up(server);
    }
    return status;
}

Status server_rearrange(Server *server, const Options *now) {
    Arena *before = server->of_accounts;
    workers_join(server->all);
    server->of_accounts = arena_new();
    add_accounts(server, now);
    note_accounts(server->options, now);
    server_refresh_leafnodes(server, now);
    server_add_cluster_accounts(server);
    if (server->store != NULL) {
        server_refresh_jetstream(server, now);
        jetstream_on_accounts(server->all);
        server->monitor.jetstream = now->jetstream.is_enabled ? &server->jetstream_options : NULL;
    }
    arena_free(before);
    return let_go_on(server);
}

void server_change_storage_limit(Server *server, int64_t max_file) {
    workers_join(server->all);
    server->jetstream_options.max_file = max_file;
    (void)let_go_on(server);
}

void server_rename_for_leafnodes(Server *server) {
    bool runs = server->workers_run && server->is_ready;
    if (slice_equal(server->leaf_facts.cluster, server->facts.cluster))
        return;
    if (runs)
        workers_join(server->all);
    server->leaf_facts.cluster = server->facts.cluster;
    if (runs)
        (void)let_go_on(server);
}

/* As at a start: the recovery thread has the workers' things, clients wait. */
void server_open_jetstream(Server *server) {
    if (!server->options->jetstream.is_enabled || server->store != NULL)
        return;
    LOG_INFO("JetStream is switched on:", "%s", "clients wait until its store is read");
    workers_join(server->all);
    server->is_ready = false;
    server->is_late_store = true;
    server->monitor.jetstream = &server->jetstream_options;
    if (server_begin_store(server) != OK) {
        server->store_status = ERR_IO;
        server_on_late_store(server);
    }
}

void server_on_late_store(Server *server) {
    server_end_store(server);
    server->is_late_store = false;
    server->is_ready = true;
    atomic_count_publish(&server->recovery.stage, STAGE_READY);
    for (unsigned i = 0; server->store_status == OK && i < server->main->count; i++)
        if (server->all[i]->leafnodes != NULL)
            leafnodes_attach(server->all[i]->leafnodes);
    if (server->store_status != OK) {
        server->monitor.jetstream = NULL;
        server->options->jetstream.is_enabled = false;
    }
    server->options->jetstream.is_open = server->store_status == OK;
    if (let_go_on(server) != OK)
        return;
    if (server->store_status != OK)
        server_tell_clients(server);
    server_configure_backup(server);
    server_configure_buckets(server);
    if (server->is_stopping) {
        server->is_stopping = false;
        server_shut_down(server);
    }
    server_resume_reload(server);
}
