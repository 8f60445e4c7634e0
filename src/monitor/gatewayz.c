/* /gatewayz: the connections to other clusters. nats-server sends on one outbound connection for
 * each cluster and receives on inbound ones. Our links carry both ways, so the page has for each
 * cluster one outbound entry with all that was sent there, and one inbound entry for each server.
 */
#include "base/mem.h"
#include "bus/bus.h"
#include "io/clock.h"
#include "io/dial.h"
#include "monitor/gateway_servers.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"

enum { PARTS_PER_STEP = 8 };

/* What one other cluster wants of one account. */
typedef struct FarInterest {
    uint64_t subs, queue_subs;
    Buf list; /* items of a JSON array */
} FarInterest;

typedef struct Gatewayz {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    Slice only_cluster, only_account; /* empty: all */
    bool with_accounts, with_subs, in_detail;
    GatewayServers servers;
    size_t account_at; /* of the walk on one worker */
    uint32_t sub_at;
    Arena *arena;  /* keys and values of the maps */
    Map interests; /* "cluster account" -> FarInterest */
    Map seen;      /* "cluster account subject queue": several servers may want the same */
    Buf key;
} Gatewayz;

/* ---- interest ---- */

static bool is_shown(Slice only, Slice name) {
    return only.len == 0 || slice_equal(only, name);
}

static Slice make_key(Gatewayz *all, Slice cluster, const Account *account) {
    buf_clear(&all->key);
    buf_printf(&all->key, "%.*s %zu", SLICE_ARG(cluster), account_index(account));
    return buf_slice(&all->key);
}

static void list_sub(const Gatewayz *all, Buf *out, const Sub *sub) {
    if (out->len)
        buf_append_char(out, ',');
    if (!all->in_detail) {
        json_write_string(out, sub_subject(sub));
        return;
    }
    buf_append_char(out, '{');
    json_add_text(out, "subject", sub_subject(sub));
    json_add_text_unless_empty(out, "qgroup", queue_name(sub_queue(sub)));
    json_add_text(out, "sid", sub_subject(sub));
    json_add_u64(out, "msgs", sub->delivered);
    json_add_u64(out, "cid", sub->port->id);
    buf_append_char(out, '}');
}

static void add_sub(void *cookie, Sub *sub) {
    Gatewayz *all = cookie;
    uint64_t rtt_ns;
    const Slice cluster =
        sub->port->ops->gateway ? sub->port->ops->gateway(sub->port, &rtt_ns) : (Slice){0};
    if (cluster.len == 0 || !is_shown(all->only_cluster, cluster))
        return;
    const Slice key = make_key(all, cluster, sub_account(sub));
    FarInterest *interest = map_get(&all->interests, key);
    if (!interest) {
        interest = arena_zalloc(all->arena, sizeof *interest);
        (void)map_put(&all->interests, arena_copy(all->arena, key), interest);
    }
    buf_printf(&all->key, " %.*s %.*s", SLICE_ARG(sub_subject(sub)), SLICE_ARG(sub_queue(sub)));
    if (map_get(&all->seen, buf_slice(&all->key)))
        return;
    (void)map_put(&all->seen, arena_copy(all->arena, buf_slice(&all->key)), interest);
    interest->subs++;
    interest->queue_subs += sub->queue_len > 0;
    if (all->with_subs)
        list_sub(all, &interest->list, sub);
}

/* One step. True: the worker has no more. */
static bool collect_interest(Gatewayz *all, const Worker *here) {
    for (unsigned parts = 0; all->account_at < bus_account_count(here->bus);) {
        Account *account = bus_account(here->bus, all->account_at);
        if (account_home(account) != here || !is_shown(all->only_account, account_name(account)))
            all->account_at++;
        else if (parts++ == PARTS_PER_STEP)
            return false;
        else
            all->account_at += account_each_sub_part(account, &all->sub_at, add_sub, all);
    }
    all->account_at = 0;
    return true;
}

static void visit(Gather *gather, Worker *here) {
    Gatewayz *all = CONTAINER_OF(gather, Gatewayz, gather);
    if (all->with_accounts && !collect_interest(all, here))
        gather_visit_again(gather);
    else
        gateway_servers_add(&all->servers, here);
}

/* ---- the page ---- */

static void add_duration(Buf *out, const char *name, int64_t ns,
                         void (*write)(Buf *out, int64_t ns)) {
    json_add_name(out, name);
    buf_append_char(out, '"');
    write(out, ns > 0 ? ns : 0);
    buf_append_char(out, '"');
}

static void write_connection(Buf *out, const LinkInfo *info, bool is_outbound) {
    const int64_t now_ns = clock_wall_ns();
    const int64_t idle_ns = (int64_t)(clock_mono_ns() - info->last_activity_ns);
    buf_append_lit(out, ",\"connection\":{");
    json_add_u64(out, "cid", info->id);
    json_add_text(out, "kind", LIT("Gateway"));
    json_add_text(out, "ip", info->ip);
    json_add_u64(out, "port", info->port);
    json_add_time(out, "start", info->start_ns);
    json_add_time(out, "last_activity", now_ns - idle_ns);
    if (info->rtt_ns)
        add_duration(out, "rtt", (int64_t)info->rtt_ns, duration_write);
    add_duration(out, "uptime", now_ns - info->start_ns, uptime_write);
    add_duration(out, "idle", idle_ns, uptime_write);
    json_add_u64(out, "pending_bytes", is_outbound ? info->pending_bytes : 0);
    json_add_u64(out, "in_msgs", is_outbound ? 0 : info->counts.in_msgs);
    json_add_u64(out, "out_msgs", is_outbound ? info->counts.out_msgs : 0);
    json_add_u64(out, "in_bytes", is_outbound ? 0 : info->counts.in_bytes);
    json_add_u64(out, "out_bytes", is_outbound ? info->counts.out_bytes : 0);
    json_add_u64(out, "subscriptions", is_outbound ? info->counts.subscriptions : 0);
    json_add_text(out, "name", info->remote_id);
    if (info->tls.version) {
        json_add_text(out, "tls_version", slice_of_text(info->tls.version));
        json_add_text(out, "tls_cipher_suite", slice_of_text(info->tls.cipher_suite));
    }
    json_add_text(out, "hw_server_name", info->remote_name);
    if (!is_outbound)
        json_add_text_unless_empty(out, "hw_via", info->via);
    json_add_text(out, "hw_compression", info->compression);
    buf_append_char(out, '}');
}

static void write_interest(const Gatewayz *all, Buf *out, const FarInterest *interest) {
    json_add_u64(out, "num_subs", interest->subs);
    if (interest->queue_subs)
        json_add_u64(out, "num_queue_subs", interest->queue_subs);
    if (!all->with_subs)
        return;
    json_add_name(out, all->in_detail ? "subscriptions_list_detail" : "subscriptions_list");
    buf_append_char(out, '[');
    buf_append(out, buf_slice(&interest->list));
    buf_append_char(out, ']');
}

static void write_accounts(Gatewayz *all, Buf *out, Slice cluster, bool is_outbound) {
    Bus *bus = all->page->home->all[0]->bus; /* the table of accounts is immutable */
    size_t count = 0;
    for (size_t i = 0; i < bus_account_count(bus); i++) {
        const Account *account = bus_account(bus, i);
        if (!is_shown(all->only_account, account_name(account)))
            continue;
        buf_append(out, count++ ? LIT(",{") : LIT(",\"accounts\":[{"));
        json_add_text(out, "name", account_name(account));
        json_add_text(out, "interest_mode", LIT("Interest-Only"));
        const FarInterest *interest = map_get(&all->interests, make_key(all, cluster, account));
        if (interest && is_outbound)
            write_interest(all, out, interest);
        buf_append_char(out, '}');
    }
    if (count)
        buf_append_char(out, ']');
}

static bool is_configured(const Gatewayz *all, Slice cluster) {
    const GatewayOptions *options = cluster_gateway_options(all->page->home->cluster);
    for (size_t i = 0; i < options->remote_count; i++)
        if (slice_equal(options->remotes[i].name, cluster))
            return true;
    return false;
}

static void write_entry(Gatewayz *all, Buf *out, const LinkInfo *info, bool is_outbound) {
    buf_append_char(out, '{');
    json_add_bool(out, "configured", is_outbound && is_configured(all, info->remote_cluster));
    write_connection(out, info, is_outbound);
    if (all->with_accounts)
        write_accounts(all, out, info->remote_cluster, is_outbound);
    buf_append_char(out, '}');
}

static void write_clusters(Gatewayz *all, Buf *out, bool is_outbound) {
    const GatewayServers *servers = &all->servers;
    json_add_name(out, is_outbound ? "outbound_gateways" : "inbound_gateways");
    buf_append_char(out, '{');
    for (size_t at = 0, count = 0; at < servers->all.len;) {
        const size_t first = at;
        const LinkInfo sum = gateway_servers_next_cluster(servers, &at);
        if (!is_shown(all->only_cluster, sum.remote_cluster))
            continue;
        if (count++)
            buf_append_char(out, ',');
        json_write_string(out, sum.remote_cluster);
        buf_append_char(out, ':');
        if (is_outbound) {
            write_entry(all, out, &sum, true);
            continue;
        }
        for (size_t i = first; i < at; i++) {
            buf_append_char(out, i == first ? '[' : ',');
            write_entry(all, out, &servers->all.at[i], false);
        }
        buf_append_char(out, ']');
    }
    buf_append_char(out, '}');
}

static void write_own(Buf *out, const Cluster *main) {
    const ClusterOptions *options = &cluster_gateway_options(main)->link;
    Slice host = options->host;
    uint16_t port = cluster_port(main, LINK_GATEWAY);
    if (port == 0)
        return;
    (void)dial_parse_address(cluster_own_address(main, LINK_GATEWAY), &host, &port);
    json_add_text(out, "name", options->name);
    json_add_text(out, "host", host);
    json_add_u64(out, "port", port);
}

static void finish(Gather *gather) {
    Gatewayz *all = CONTAINER_OF(gather, Gatewayz, gather);
    Buf *out = &all->page->body;
    Slice key;
    void *interest;

    gateway_servers_finish(&all->servers);
    buf_append_char(out, '{');
    monitor_write_head(out, all->facts);
    if (all->page->home->cluster)
        write_own(out, all->page->home->cluster);
    write_clusters(all, out, true);
    write_clusters(all, out, false);
    buf_append_char(out, '}');
    page_finish(all->page);
    for (size_t i = 0; map_next(&all->interests, &i, &key, &interest);)
        buf_done(&((FarInterest *)interest)->list);
    map_done(&all->interests);
    map_done(&all->seen);
    buf_done(&all->key);
    gateway_servers_done(&all->servers);
    arena_free(all->arena);
    mem_free(all);
}

void gatewayz_page(Page *page, void *cookie) {
    Gatewayz asked = {.gather = {.visit = visit, .finish = finish}, .page = page, .facts = cookie};
    if (!page_subs(page, &asked.with_subs, &asked.in_detail) ||
        !page_bool(page, LIT("accs"), &asked.with_accounts))
        return;
    (void)page_text(page, LIT("gw_name"), &asked.only_cluster);
    (void)page_text(page, LIT("acc_name"), &asked.only_account);
    asked.with_accounts |= asked.only_account.len > 0;
    asked.arena = arena_new_small();
    Gatewayz *all = mem_alloc(sizeof *all);
    *all = asked;
    if (monitor_is_recovering(all->facts)) /* the workers do not run yet */
        finish(&all->gather);
    else
        gather_start(&all->gather, page->home);
}
