/* /routez: the connections to other servers of the cluster. */
#include "base/mem.h"
#include "base/vec.h"
#include "bus/bus.h"
#include "cluster/cluster.h"
#include "io/clock.h"
#include "monitor/gather.h"
#include "monitor/monitor.h"
#include "monitor/monitor_pages.h"
#include "monitor/server_subs.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"

typedef struct Routez {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    bool with_subs, in_detail;
    ServerSubs subs;
    VEC(char *) configured; /* owned: ids of the servers that the configuration's routes lead to */
    Buf routes;
    size_t count;
} Routez;

static void write_subject(void *cookie, Buf *out, const Sub *sub) {
    json_write_string(out, sub_subject(sub));
}

static void write_detail(void *cookie, Buf *out, const Sub *sub) {
    Buf sid = {0};
    Slice account = account_name(sub_account(sub)), queue = queue_name(sub_queue(sub));
    buf_printf(&sid, queue.len ? "R %.*s %.*s %.*s" : "R %.*s %.*s", SLICE_ARG(account),
               SLICE_ARG(sub_subject(sub)), SLICE_ARG(queue));
    buf_append_char(out, '{');
    json_add_text(out, "subject", sub_subject(sub));
    json_add_text_unless_empty(out, "qgroup", queue);
    json_add_text(out, "sid", buf_slice(&sid));
    json_add_u64(out, "msgs", sub->delivered);
    json_add_u64(out, "cid", sub->port->id);
    buf_append_char(out, '}');
    buf_done(&sid);
}

static void write_subs(const Routez *all, Buf *out, const LinkInfo *info) {
    json_add_name(out, all->in_detail ? "subscriptions_list_detail" : "subscriptions_list");
    buf_append_char(out, '[');
    buf_append(out, server_subs_of(&all->subs, info->id));
    buf_append_char(out, ']');
}

static void add_duration(Buf *out, const char *name, int64_t ns,
                         void (*write)(Buf *out, int64_t ns)) {
    json_add_name(out, name);
    buf_append_char(out, '"');
    write(out, ns > 0 ? ns : 0);
    buf_append_char(out, '"');
}

static void note_configured(void *cookie, Slice id) {
    Routez *all = cookie;
    vec_push(&all->configured, slice_to_text(id));
}

static bool is_configured(const Routez *all, Slice id) {
    for (size_t i = 0; i < all->configured.len; i++)
        if (slice_equal(slice_of_text(all->configured.at[i]), id))
            return true;
    return false;
}

static void write_route(void *cookie, const LinkInfo *info) {
    Routez *all = cookie;
    Buf *out = &all->routes;
    int64_t now_ns = clock_wall_ns();
    uint64_t mono_ns = clock_mono_ns();
    int64_t idle_ns =
        mono_ns > info->last_activity_ns ? (int64_t)(mono_ns - info->last_activity_ns) : 0;
    bool has_route = is_configured(all, info->remote_id);
    buf_append(out, all->count++ ? LIT(",{") : LIT("{"));
    json_add_u64(out, "rid", info->id);
    json_add_text(out, "remote_id", info->remote_id);
    json_add_text(out, "remote_name", info->remote_name);
    /* If two servers dial each other, both have solicited the link that stays. */
    json_add_bool(out, "did_solicit", info->is_dialled || has_route);
    json_add_bool(out, "is_configured", has_route);
    json_add_text(out, "ip", info->ip);
    json_add_u64(out, "port", info->port);
    json_add_time(out, "start", info->start_ns);
    json_add_time(out, "last_activity", now_ns - idle_ns);
    if (info->rtt_ns)
        add_duration(out, "rtt", (int64_t)info->rtt_ns, duration_write);
    add_duration(out, "uptime", now_ns - info->start_ns, uptime_write);
    add_duration(out, "idle", idle_ns, uptime_write);
    json_add_u64(out, "pending_size", info->pending_bytes);
    json_add_u64(out, "in_msgs", info->counts.in_msgs);
    json_add_u64(out, "out_msgs", info->counts.out_msgs);
    json_add_u64(out, "in_bytes", info->counts.in_bytes);
    json_add_u64(out, "out_bytes", info->counts.out_bytes);
    json_add_u64(out, "subscriptions", info->counts.subscriptions);
    if (all->with_subs && info->counts.subscriptions)
        write_subs(all, out, info);
    json_add_text(out, "compression", info->compression);
    buf_append_char(out, '}');
}

static void visit(Gather *gather, Worker *here) {
    Routez *all = CONTAINER_OF(gather, Routez, gather);
    if (!here->cluster)
        return;
    if (all->with_subs && !server_subs_collect(&all->subs, here)) {
        gather_visit_again(gather);
        return;
    }
    cluster_each_lane(here->cluster, LINK_ROUTE, write_route, all);
    server_subs_clear(&all->subs);
}

static void write_rules(Buf *out, const char *name, const SubjectRules *rules) {
    if (rules->allow_count + rules->deny_count == 0)
        return;
    json_add_name(out, name);
    buf_append_char(out, '{');
    if (rules->allow_count)
        json_add_list(out, "allow", rules->allow, rules->allow_count);
    if (rules->deny_count)
        json_add_list(out, "deny", rules->deny, rules->deny_count);
    buf_append_char(out, '}');
}

static void finish(Gather *gather) {
    Routez *all = CONTAINER_OF(gather, Routez, gather);
    const Cluster *cluster = all->page->home->cluster;
    Buf *out = &all->page->body;
    buf_append_char(out, '{');
    json_add_text(out, "server_id", all->facts->server_id);
    json_add_text(out, "server_name", all->facts->server_name);
    json_add_time(out, "now", clock_wall_ns());
    if (cluster) {
        write_rules(out, "import", &cluster_permissions(cluster)->publish);
        write_rules(out, "export", &cluster_permissions(cluster)->subscribe);
    }
    json_add_u64(out, "num_routes", all->count);
    buf_append_lit(out, ",\"routes\":[");
    buf_append(out, buf_slice(&all->routes));
    buf_append_lit(out, "]}");
    page_finish(all->page);
    buf_done(&all->routes);
    for (size_t i = 0; i < all->configured.len; i++)
        mem_free(all->configured.at[i]);
    vec_done(&all->configured);
    mem_free(all);
}

void routez_page(Page *page, void *cookie) {
    bool with_subs = false, in_detail = false;
    if (!page_subs(page, &with_subs, &in_detail))
        return;
    Routez *all = mem_zalloc(sizeof *all);
    *all = (Routez){.gather = {.visit = visit, .finish = finish},
                    .page = page,
                    .facts = cookie,
                    .with_subs = with_subs,
                    .in_detail = in_detail,
                    .subs = {.of_peers = true, .write = in_detail ? write_detail : write_subject}};
    if (page->home->cluster)
        cluster_each_configured(page->home->cluster, note_configured, all);
    gather_start(&all->gather, page->home);
}
