/* Stats of clients, for monitoring. */
#include "auth/jwt_user.h"
#include "front/client/client_private.h"
#include "front/client/clients.h"

static void add_token(const JwtUser *user, ClientInfo *out) {
    if (!user->claims.grant.is_bearer) /* a bearer token alone logs in, so it is a secret */
        out->jwt = user->text;
    if (user->claims.issuer_account.len) /* signed with another key than the account's own */
        out->issuer = user->claims.jwt.issuer;
    out->account_name = user->account_name;
    out->tags = user->claims.tags.at;
    out->tag_count = user->claims.tags.count;
}

/* The worker's now_ns is the start of its turn, too old to be compared with the wall clock. */
static int64_t last_activity_ns(const Client *client) {
    const int64_t last_ns = clock_wall_ns() - (int64_t)(clock_mono_ns() - client->last_ns);
    return last_ns > client->start_wall_ns ? last_ns : client->start_wall_ns;
}

void client_info(const Client *client, ClientInfo *out) {
    *out = (ClientInfo){
        .cid = client->cid,
        .ip = client_ip(client),
        .port = client->peer_port,
        .start_ns = client->start_wall_ns,
        .last_activity_ns = last_activity_ns(client),
        .rtt_ns = client->rtt_ns,
        .pending_bytes = client->conn.pending_bytes,
        .in_msgs = client->in_msgs,
        .out_msgs = client->out_msgs,
        .in_bytes = client->in_bytes,
        .out_bytes = client->out_bytes,
        .stalls = client->stalls,
        .subscriptions = client->subs.len,
        .type = client_type(client),
        .mqtt_id = client_mqtt_id(client),
        .tls = client->tls,
        .proxy = slice_of_text(client->proxy),
        .is_tls_first = client->is_tls_first && client->tls.version != NULL,
        .name = client_name(client),
        .lang = client_lang(client),
        .version = client_version(client),
        .user = client_user_name(client),
    };
    if (client->account) {
        out->account = account_name(client->account);
        out->account_index = account_index(client->account);
        out->account_name = out->account;
    }
    if (client->user && client->user->has_key)
        out->issuer = out->account;
    if (client->user && client->user->token)
        add_token(client->user->token, out);
}

size_t clients_list(const Clients *clients, uint64_t **out_cids) {
    ASSERT_HOME(clients);
    uint64_t *cids =
        mem_alloc((clients->by_cid.len + clients->request_clients.len + 1) * sizeof *cids);
    size_t count = 0;
    void *client;

    for (size_t i = 0; map64_next(&clients->by_cid, &i, &cids[count], &client);)
        count++;
    for (size_t i = 0; map64_next(&clients->request_clients, &i, &cids[count], &client);)
        count++;
    *out_cids = cids;
    return count;
}

void client_each_cert(const Client *client, void (*each)(void *cookie, const TlsPeerCert *cert),
                      void *cookie) {
    tls_each_peer_cert(client->conn.codec, each, cookie);
}

typedef struct SubVisitor {
    void (*each)(void *cookie, const ClientSubInfo *sub);
    void *cookie;
} SubVisitor;

static void visit_sub(void *cookie, const Sub *sub) {
    const SubVisitor *visitor = cookie;
    ClientSubInfo info = {sub_subject(sub), sub_queue(sub), sub_sid(sub), sub->delivered, sub->max};
    visitor->each(visitor->cookie, &info);
}

bool client_each_sub_part(const Client *client, SubCursor *cursor,
                          void (*each)(void *cookie, const ClientSubInfo *sub), void *cookie) {
    return sub_table_each_part(&client->subs, cursor, visit_sub, &(SubVisitor){each, cookie});
}

const Client *clients_find(const Clients *clients, uint64_t cid) {
    const Client *client = map64_get(&clients->by_cid, cid);
    return client && client_is_open(client) ? client : NULL;
}

void clients_stats(const Clients *clients, ClientsStats *out) {
    *out = clients->stats;
    out->open += clients->request_clients.len;
}

void clients_stats_add(ClientsStats *sum, const ClientsStats *more) {
    sum->open += more->open;
    sum->total += more->total;
    sum->subscriptions += more->subscriptions;
    sum->in_msgs += more->in_msgs;
    sum->in_bytes += more->in_bytes;
    sum->out_msgs += more->out_msgs;
    sum->out_bytes += more->out_bytes;
    sum->slow_consumers += more->slow_consumers;
    sum->stale_connections += more->stale_connections;
    sum->stalled_clients += more->stalled_clients;
}

void clients_account_stats(const Clients *clients, size_t account, ClientsStats *out) {
    *out = (ClientsStats){0};
    if (account >= clients->account_count)
        return;
    *out = clients->by_account[account];
    LIST_FOR_EACH(link, clients->members[account]) {
        const Client *client = CONTAINER_OF(link, Client, account_link);
        out->subscriptions += client->subs.len;
        out->in_msgs += client->in_msgs;
        out->in_bytes += client->in_bytes;
        out->out_msgs += client->out_msgs;
        out->out_bytes += client->out_bytes;
    }
}
