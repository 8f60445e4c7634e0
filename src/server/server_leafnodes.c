/* The listener for leafnodes, and the servers this one is a leafnode of. */
#include <errno.h>

#include "base/log.h"
#include "cluster/connection_counts.h"
#include "config/version.h"
#include "server/server_private.h"

static uint64_t next_id(void *cookie) {
    const Server *server = cookie;
    return clients_next_id(server->main->clients);
}

static void on_accept(Listener *listener, int fd) {
    const Server *server = listener_cookie(listener);
    leafnodes_accept(server->main->leafnodes, fd, NULL, false);
}

static Status open_listener(Server *server) {
    const LeafOptions *options = &server->options->leafnodes;
    Slice host = arena_copy(server->arena, options->host);
    char reason[128];
    if (options->port == 0)
        return OK;
    Status status = listener_open(server->main, host.ptr, (int)options->port, on_accept, server,
                                  &server->leaf_listener);
    if (status != OK) {
        FATAL("Error listening on leafnode port:", "%lld - listen tcp %s:%lld: %s%s",
              (long long)options->port, host.ptr, (long long)options->port,
              status == ERR_NOT_FOUND ? "" : "bind: ",
              status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return status;
    }
    server->varz.leaf_port = server->facts.leaf_port = listener_port(server->leaf_listener);
    LOG_INFO("Listening for leafnode connections on", "%s:%u", host.ptr, server->facts.leaf_port);
    return OK;
}

static void on_count(void *cookie, size_t account, uint64_t count) {
    const Server *server = cookie;
    connection_counts_set(server->main->cluster, server->options->accounts.at[account].name,
                          CONNECTION_LEAFNODE, count);
}

void server_limit_leafnodes(Server *server, size_t account) {
    const AccountOptions *options = &server->options->accounts.at[account];
    if (server->main->leafnodes == NULL || server->is_stopping)
        return;
    ConnectionRoom room = connection_counts_room(server->main->cluster, options->name,
                                                 CONNECTION_LEAFNODE, (uint64_t)options->max_leafs);
    const LeafLimits limits = {.has_max = options->max_leafs >= 0,
                               .max_to_admit = room.to_admit,
                               .max_to_keep = room.to_keep,
                               .max_subs = options->max_subs > 0 ? (uint64_t)options->max_subs : 0,
                               .max_payload =
                                   options->max_payload > 0 ? (uint64_t)options->max_payload : 0};
    leafnodes_set_limits(server->main->leafnodes, account, &limits);
}

void server_limit_all_leafnodes(Server *server) {
    for (size_t i = 0; i < server->options->accounts.len; i++)
        server_limit_leafnodes(server, i);
}

static int64_t positive_or(int64_t value, int64_t otherwise) {
    return value > 0 ? value : otherwise;
}

static void gather_facts(Server *server, const Options *options, Arena *arena) {
    const size_t count = options->accounts.len;
    bool *has_jetstream = arena_zalloc(arena, (count + 1) * sizeof *has_jetstream);
    bool *shares_jetstream = arena_zalloc(arena, (count + 1) * sizeof *shares_jetstream);
    Slice *tags = arena_alloc(arena, (options->tags.count + 1) * sizeof *tags);
    for (size_t i = 0; i < options->tags.count; i++)
        tags[i] = arena_copy(arena, options->tags.at[i]);
    for (size_t i = 0; i < count; i++) {
        const AccountOptions *account = &options->accounts.at[i];
        has_jetstream[i] = options->jetstream.is_enabled && account->has_jetstream;
        shares_jetstream[i] = options_has_empty_domain(options, account->name);
    }
    server->leaf_facts = (LeafFacts){
        .server_id = server->facts.id,
        .server_name = server->facts.name,
        .version = LIT(VERSION_PROTOCOL),
        .go = LIT("C23"),
        .cluster = server->facts.cluster,
        .domain = options->jetstream.is_enabled ? arena_copy(arena, options->jetstream.domain)
                                                : (Slice){0},
        .has_jetstream = options->jetstream.is_enabled,
        .has_gateway = options->gateway.link.port != 0,
        .no_header_support = options->no_header_support,
        .account_has_jetstream = has_jetstream,
        .account_shares_jetstream = shares_jetstream,
        .account_count = count,
        .system_account = ACCOUNT_SYSTEM,
        .api_level = VERSION_API_LEVEL,
        .max_payload = (uint64_t)options->max_payload,
        .max_control_line = (size_t)options->max_control_line,
        .max_pending = (size_t)options->max_pending,
        .ping_interval_ns =
            (uint64_t)positive_or(options->leafnodes.ping_interval_ns, options->ping_interval_ns),
        .write_deadline_ns = (uint64_t)options->write_deadline_ns,
        .ping_max = (unsigned)positive_or(options->leafnodes.ping_max, options->ping_max),
        .host = arena_copy(arena, options->leafnodes.host),
        .port = server->facts.leaf_port,
        .max_subs = options->max_subs > 0 ? (uint64_t)options->max_subs : 0,
        .next_id = next_id,
        .on_count = on_count,
        .find_account = operator_is_set(&options->operators) ? server_find_leaf_account : NULL,
        .cookie = server,
        .offload = server->lookups,
        .hash_checks = server->hash_checks,
        .keys = server->facts.keys,
        .tags = tags,
        .tag_count = options->tags.count,
        .callout_timeout_ns = (uint64_t)(options->authorization.timeout_s * NS_PER_S),
    };
}

static bool has_leafnodes(const Options *options) {
    return options->leafnodes.port != 0 || options->leafnodes.remote_count > 0;
}

Status server_configure_leafnodes(Server *server, const Options *options, Buf *error) {
    AuthOptions users;
    if (server->main->leafnodes == NULL)
        return OK;
    wiring_auth_options(options, &users);
    return leafnodes_configure(server->main->leafnodes, &options->leafnodes, &users, error);
}

Status server_open_leafnodes(Server *server) {
    Buf error = {0};
    if (!has_leafnodes(server->options))
        return OK;
    Status status = open_listener(server);
    if (status != OK)
        return status;
    gather_facts(server, server->options, server->arena);
    for (unsigned i = 0; i <= server->main->count; i++)
        server->all[i]->leafnodes = leafnodes_new(server->all[i], &server->leaf_facts);
    server_limit_all_leafnodes(server);
    status = server_configure_leafnodes(server, server->options, &error);
    if (status != OK)
        FATAL("Can't accept leafnodes:", "%s", buf_text(&error));
    buf_done(&error);
    return status;
}

void server_refresh_leafnodes(Server *server, const Options *now) {
    if (server->main->leafnodes == NULL)
        return;
    gather_facts(server, now, server->of_accounts);
    for (unsigned i = 0; i < server->main->count; i++)
        leafnodes_add_accounts(server->all[i]->leafnodes);
}

void server_compare_leafnodes(const Server *server, Options *now, Buf *out_restart) {
    if (!has_leafnodes(now) || server->main->leafnodes != NULL)
        return;
    buf_append_lit(out_restart, "LeafNode: the block is read at a start, after which its parts may "
                                "change\n");
    now->leafnodes.port = 0;
    now->leafnodes.remote_count = 0;
}

void server_close_leafnode_listener(Server *server) {
    listener_close(server->leaf_listener);
    server->leaf_listener = NULL;
}
