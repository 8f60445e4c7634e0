/* The listeners for routes and gateways, and what clients hear of the other servers. */
#include <errno.h>

#include "base/log.h"
#include "base/mem.h"
#include "config/version.h"
#include "journal/raft/consensus.h"
#include "server/server_check.h"
#include "server/server_duplicate.h"
#include "server/server_private.h"

/* Streams of a cluster need the engine that orders them. */
#define NO_ENGINE                                                                                  \
    "this server was built without the consensus engine, which JetStream needs in a cluster"

static bool is_bound_to_be_alone(const Options *options) {
    return options->jetstream.is_enabled && !consensus_is_built();
}

static uint64_t next_id(void *cookie) {
    const Server *server = cookie;
    return clients_next_id(server->main->clients);
}

static void on_accept(Listener *listener, int fd) {
    const Server *server = listener_cookie(listener);
    cluster_accept(server->main->cluster, LINK_ROUTE, fd);
}

static void on_accept_gateway(Listener *listener, int fd) {
    const Server *server = listener_cookie(listener);
    cluster_accept(server->main->cluster, LINK_GATEWAY, fd);
}

/* ---- what clients are told ---- */

static void tell_clients(Server *server) {
    bool is_renamed = !slice_equal(server->client_options.cluster, server->facts.cluster);
    server_tell_redis(server);
    if (server->is_stopping || (!server_gather_urls(server) && !is_renamed))
        return;
    Arena *arena = arena_new();
    wiring_client_options(server->options, &server->facts, arena, &server->client_options);
    clients_tell(server->main->clients, &server->client_options);
    arena_free(server->reload);
    server->reload = arena;
}

/* Which members have no JetStream, on its way to a worker. */
typedef struct RelayMail {
    Mail mail; /* first */
    PeerPorts *ports;
    bool lacks_jetstream[CLUSTER_PEERS_MAX];
} RelayMail;

static void relays_arrive(Worker *here, Mail *mail) {
    RelayMail *relays = CONTAINER_OF(mail, RelayMail, mail);
    (void)here;
    peer_ports_set_relays(relays->ports, relays->lacks_jetstream);
    mem_free(relays);
}

static void tell_other_clusters(const Server *server,
                                void (*tell)(JetStreamLinkSet *set, const Slice *names,
                                             size_t count)) {
    size_t count;
    if (server->facts.gateway_port == 0)
        return;
    const Slice *names = cluster_others_with_jetstream(server->main->cluster, &count);
    tell(server->jetstream_links, names, count);
}

static void send_relays(const Server *server) {
    tell_other_clusters(server, jetstream_links_on_clusters);
    jetstream_links_on_members(server->jetstream_links, server->main->cluster);
    for (unsigned i = 0; i < server->main->count; i++) {
        RelayMail *relays = mem_zalloc(sizeof *relays);
        relays->mail.arrive = relays_arrive;
        relays->ports = server->peer_ports[i];
        cluster_find_without_jetstream(server->main->cluster, relays->lacks_jetstream);
        worker_post(server->main, server->all[i], &relays->mail);
    }
}

static void on_members_changed(Task *task) {
    Server *server = CONTAINER_OF(task, Server, members_changed);
    if (!server->is_stopping)
        send_relays(server);
    if (server->main->leafnodes != NULL && !server->is_stopping)
        server_rename_for_leafnodes(server);
    server_limit_all_leafnodes(server);
    account_directory_on_peers(server->directory, cluster_peer_count(server->main->cluster));
    tell_clients(server);
}

static void on_members(void *cookie) {
    Server *server = cookie;
    worker_run_this_turn(server->main, &server->members_changed);
}

static void on_name(void *cookie, Slice name) {
    Server *server = cookie;
    server->facts.cluster = arena_copy(server->arena, name);
    server_send_accounts(server); /* mappings may be for one cluster */
    on_members(server);
}

static void on_count(void *cookie, Slice name) {
    Server *server = cookie;
    const Account *account = bus_account_by_name(server->all[0]->bus, name);
    if (account == NULL || server->is_stopping)
        return;
    clients_trim_account(server->main->clients, account_index(account));
    server_limit_leafnodes(server, account_index(account));
}

static void sync_with_jetstream(void *cookie) {
    Server *server = cookie;
    Cluster *cluster = server->main->cluster;
    const JetStreamIdentity identity = jetstream_links_identity(server->jetstream_links);

    if (server->is_stopping)
        return;
    jetstream_links_expect_peers(server->jetstream_links, cluster_may_have_peers(cluster));
    cluster_set_jetstream_id(cluster, identity.id);
    if (identity.store_fate != STORE_IN_USE)
        server_rejoin(server, identity.store_fate);
}

/* ---- start and reload ---- */

static bool has_cluster(const Options *options) {
    return options->cluster.port != 0 || options->gateway.link.port != 0;
}

/* A single server with JetStream serves without the port, too: nobody could join it. */
static Status open_listener(Server *server) {
    const ClusterOptions *options = &server->options->cluster;
    Slice host = arena_copy(server->arena, options->host);
    bool is_needed = !server->options->jetstream.is_enabled;
    char reason[128];
    Status status = listener_open(server->main, host.ptr, (int)options->port, on_accept, server,
                                  &server->cluster_listener);
    if (status != OK) {
        LOG_AT(is_needed ? LOG_FATAL : LOG_WARN,
               "Error listening on router port:", "%lld - listen tcp %s:%lld: %s%s",
               (long long)options->port, host.ptr, (long long)options->port,
               status == ERR_NOT_FOUND ? "" : "bind: ",
               status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return is_needed ? status : OK;
    }
    listener_prefer(server->cluster_listener);
    server->varz.cluster_port = server->facts.cluster_port =
        listener_port(server->cluster_listener);
    return OK;
}

static Status open_gateway_listener(Server *server) {
    const ClusterOptions *options = &server->options->gateway.link;
    Slice host = arena_copy(server->arena, options->host);
    char reason[128];
    Status status = listener_open(server->main, host.ptr, (int)options->port, on_accept_gateway,
                                  server, &server->gateway_listener);
    if (status != OK) {
        LOG_AT(LOG_FATAL, "Error listening on gateway port:", "%lld - listen tcp %s:%lld: %s%s",
               (long long)options->port, host.ptr, (long long)options->port,
               status == ERR_NOT_FOUND ? "" : "bind: ",
               status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return status;
    }
    listener_prefer(server->gateway_listener);
    server->varz.gateway_port = server->facts.gateway_port =
        listener_port(server->gateway_listener);
    return OK;
}

/* JetStream that a reload switches off keeps its store, and its place in the cluster. */
static void tell_of_self(Server *server) {
    UrlLists urls = {0};
    server->cluster_facts.has_jetstream = server->options->jetstream.is_enabled || server->store;
    server_own_urls(server, server->main->turn, &urls);
    cluster_set_urls(server->main->cluster, &urls);
}

static void write_server(Worker *here, Buf *out) {
    clients_write_server(here->clients, out);
}

/* Other servers at the buses. */
static void open_peer_ports(Server *server) {
    const PermissionsOptions *permissions = &server->options->cluster.permissions;
    server->peer_facts = (PeerFacts){
        .server_name = server->facts.name,
        .permissions = permissions->is_set ? permissions : NULL,
        .want_account = operator_is_set(&server->options->operators) ? server_want_account : NULL,
        .cookie = server,
        .write_server = write_server,
    };
    server->peer_ports =
        arena_alloc(server->arena, server->main->count * sizeof *server->peer_ports);
    for (unsigned i = 0; i < server->main->count; i++)
        server->peer_ports[i] =
            peer_ports_new(server->all[i]->cluster, server->all[i], &server->peer_facts);
}

void server_add_cluster_accounts(const Server *server) {
    for (unsigned i = 0; server->peer_ports != NULL && i < server->main->count; i++)
        peer_ports_add_accounts(server->peer_ports[i]);
}

Status server_check_cluster(const Options *options, Buf *out_error) {
    if (!has_cluster(options) || !is_bound_to_be_alone(options) ||
        (options->cluster.route_count == 0 && !gateway_names_others(&options->gateway)))
        return OK;
    buf_append_lit(out_error,
                   "Can't start JetStream together with cluster routes or gateways: " NO_ENGINE);
    return ERR_UNSUPPORTED;
}

Status server_open_cluster(Server *server) {
    const Options *options = server->options;
    if (!has_cluster(options))
        return OK;
    Status status = options->cluster.port != 0 ? open_listener(server) : OK;
    if (status == OK && options->gateway.link.port != 0)
        status = open_gateway_listener(server);
    if (status != OK)
        return status;
    server->cluster_facts = (ClusterFacts){
        .server_id = server->facts.id,
        .server_name = server->facts.name,
        .version = LIT(VERSION_PROTOCOL),
        .ports = {server->facts.cluster_port, server->facts.gateway_port},
        .refusal = is_bound_to_be_alone(options) ? LIT(NO_ENGINE) : (Slice){0},
        .has_jetstream = options->jetstream.is_enabled, /* others link while the store is read */
        .max_pending = (size_t)options->max_pending,
        .write_deadline_ns = (uint64_t)options->write_deadline_ns,
        .next_id = next_id,
        .on_members = on_members,
        .on_name = on_name,
        .on_count = on_count,
        .on_duplicate = server_on_duplicate,
        .cookie = server,
        .offload = server->offload,
        .lookups = server->lookups,
    };
    task_init(&server->members_changed, on_members_changed);
    for (unsigned i = 0; i <= server->main->count; i++)
        server->all[i]->cluster = cluster_new(server->all[i], &server->cluster_facts);
    open_peer_ports(server);
    server->jetstream_links = jetstream_links_new(server->all, options->cluster.route_count + 1);
    cluster_configure(server->main->cluster, &options->cluster, &options->gateway);
    tell_other_clusters(server, jetstream_links_open_gateway);
    jetstream_links_watch(server->jetstream_links, sync_with_jetstream, server);
    jetstream_links_expect_peers(server->jetstream_links,
                                 cluster_may_have_peers(server->main->cluster));
    server->facts.cluster = arena_copy(server->arena, cluster_name(server->main->cluster));
    return OK;
}

static void log_gateway(const Server *server) {
    const ClusterOptions *options = &server->options->gateway.link;
    const Slice name = server->facts.cluster;
    const Slice address = cluster_own_address(server->main->cluster, LINK_GATEWAY);

    LOG_INFO("Gateway name is", "%.*s", SLICE_ARG(name));
    LOG_INFO("Listening for gateways connections on", "%.*s:%u", SLICE_ARG(options->host),
             server->facts.gateway_port);
    if (options->advertise.len)
        LOG_INFO("Advertise address for gateway", "\"%.*s\" is set to %.*s", SLICE_ARG(name),
                 SLICE_ARG(address));
    else if (address.ptr[0] != ':') /* else each peer fills in the host that it sees */
        LOG_INFO("Address for gateway", "\"%.*s\" is %.*s", SLICE_ARG(name), SLICE_ARG(address));
}

void server_start_cluster(Server *server) {
    const Cluster *cluster = server->main->cluster;
    if (cluster == NULL)
        return;
    LOG_INFO("Cluster name is", "%.*s", SLICE_ARG(server->facts.cluster));
    if (cluster_name_is_dynamic(cluster))
        LOG_WARNING("Cluster name was dynamically generated, consider setting one", "%s", "");
    if (server->cluster_listener != NULL)
        LOG_INFO("Listening for route connections on", "%.*s:%u",
                 SLICE_ARG(server->options->cluster.host), server->facts.cluster_port);
    if (server->gateway_listener != NULL)
        log_gateway(server);
    tell_of_self(server);
    on_members(server);
    cluster_start(server->main->cluster);
    sync_with_jetstream(server);
}

void server_compare_cluster(const Server *server, Options *now, Buf *out_restart) {
    const ClusterOptions *cluster = &now->cluster;
    if (server->main->cluster != NULL && is_bound_to_be_alone(now) &&
        !server->options->jetstream.is_enabled) {
        buf_append_lit(out_restart, "JetStream: " NO_ENGINE "\n");
        now->jetstream.is_enabled = false;
    }
    if (cluster->route_count > 0 && server->options->cluster.port == 0) {
        buf_append_lit(out_restart, "Cluster.Routes: the cluster port is opened at a start\n");
        now->cluster.route_count = 0;
    }
}

/* New permissions on their way to a worker, whose lanes begin anew with them. */
typedef struct PermitMail {
    Mail mail; /* first */
    PeerPorts *ports;
    Permissions *permissions; /* NULL: all is permitted */
} PermitMail;

static void permit_arrives(Worker *here, Mail *mail) {
    PermitMail *permit = CONTAINER_OF(mail, PermitMail, mail);
    cluster_restart_routes(here->cluster, "Permissions Changed");
    peer_ports_permit(permit->ports,
                      permit->permissions ? permissions_options(permit->permissions) : NULL);
    permissions_free(permit->permissions);
    mem_free(permit);
}

static void send_permissions(Server *server, const PermissionsOptions *now) {
    for (unsigned i = 0; i < server->main->count; i++) {
        PermitMail *permit = mem_zalloc(sizeof *permit);
        permit->mail.arrive = permit_arrives;
        permit->ports = server->peer_ports[i];
        Status status = now->is_set ? permissions_new(now, NULL, &permit->permissions) : OK;
        ASSERT(status == OK); /* was checked when it was read */
        worker_post(server->main, server->all[i], &permit->mail);
    }
}

void server_configure_cluster(Server *server, const Reloaded *reloaded) {
    Cluster *cluster = server->main->cluster;
    if (cluster == NULL)
        return;
    if (reloaded->has_new_route_permissions)
        send_permissions(server, &server->options->cluster.permissions);
    cluster_configure(cluster, &server->options->cluster, &server->options->gateway);
    tell_of_self(server);
    on_members(server);
}

void server_leave_cluster(Server *server) {
    if (server->main->cluster == NULL)
        return;
    cluster_tell_lame_duck(server->main->cluster);
    tell_clients(server);
}

void server_close_cluster_listener(Server *server) {
    listener_close(server->cluster_listener);
    listener_close(server->gateway_listener);
    server->cluster_listener = server->gateway_listener = NULL;
}
