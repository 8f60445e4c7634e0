#include "front/client/accstatz.h"

#include "base/mem.h"
#include "cluster/cluster.h"
#include "front/client/clients.h"
#include "leafnode/leafnodes.h"
#include "monitor/gather.h"
#include "proto/json_members.h"

typedef struct Accstatz {
    Gather gather;
    Page *page;
    const MonitorFacts *facts;
    bool has_unused;
    Buf only; /* one account; empty = all */
    size_t count;
    ClientsStats *by_account;
    LinkCounts *routes, *gateways; /* by account */
    LeafStats *leafs;              /* by account */
} Accstatz;

static void visit(Gather *gather, Worker *here) {
    Accstatz *all = CONTAINER_OF(gather, Accstatz, gather);
    for (size_t i = 0; i < all->count; i++) {
        ClientsStats stats;
        clients_account_stats(here->clients, i, &stats);
        clients_stats_add(&all->by_account[i], &stats);
        cluster_account_stats(here->cluster, LINK_ROUTE, i, &all->routes[i]);
        cluster_account_stats(here->cluster, LINK_GATEWAY, i, &all->gateways[i]);
        if (here->leafnodes)
            leafnodes_account_stats(here->leafnodes, i, &all->leafs[i]);
    }
}

typedef struct Flow {
    unsigned long long msgs, bytes;
} Flow;

static void write_flow(Buf *out, const char *name, Flow clients, Flow gateways, Flow routes,
                       Flow leafs) {
    buf_printf(
        out,
        ",\"%s\":{\"msgs\":%llu,\"bytes\":%llu,\"gateways\":{\"msgs\":%llu,\"bytes\":%llu},"
        "\"routes\":{\"msgs\":%llu,\"bytes\":%llu},\"leafs\":{\"msgs\":%llu,\"bytes\":%llu}}",
        name, clients.msgs + gateways.msgs + routes.msgs + leafs.msgs,
        clients.bytes + gateways.bytes + routes.bytes + leafs.bytes, gateways.msgs, gateways.bytes,
        routes.msgs, routes.bytes, leafs.msgs, leafs.bytes);
}

static void write_account(Buf *out, Slice name, const ClientsStats *stats,
                          const LinkCounts *gateways, const LinkCounts *routes,
                          const LeafStats *leafs) {
    buf_append_char(out, '{');
    json_add_text(out, "acc", name);
    json_add_text(out, "name", name);
    buf_printf(
        out, ",\"conns\":%llu,\"leafnodes\":%llu,\"total_conns\":%llu,\"num_subscriptions\":%llu",
        (unsigned long long)stats->open, (unsigned long long)leafs->open,
        (unsigned long long)(stats->open + leafs->open), (unsigned long long)stats->subscriptions);
    write_flow(out, "sent", (Flow){stats->out_msgs, stats->out_bytes},
               (Flow){gateways->out_msgs, gateways->out_bytes},
               (Flow){routes->out_msgs, routes->out_bytes},
               (Flow){leafs->out_msgs, leafs->out_bytes});
    write_flow(out, "received", (Flow){stats->in_msgs, stats->in_bytes},
               (Flow){gateways->in_msgs, gateways->in_bytes},
               (Flow){routes->in_msgs, routes->in_bytes}, (Flow){leafs->in_msgs, leafs->in_bytes});
    buf_printf(out, ",\"slow_consumers\":%llu}", (unsigned long long)stats->slow_consumers);
}

static void finish(Gather *gather) {
    Accstatz *all = CONTAINER_OF(gather, Accstatz, gather);
    Bus *bus = gather->main->all[0]->bus; /* the table of accounts is immutable */
    Buf *out = &all->page->body;
    bool is_first = true;
    buf_append_char(out, '{');
    monitor_write_head(out, all->facts);
    buf_append_lit(out, ",\"account_statz\":[");
    for (size_t i = 0; i < all->count; i++) {
        Slice name = account_name(bus_account(bus, i));
        if (all->only.len ? !slice_equal(name, buf_slice(&all->only))
                          : all->by_account[i].open + all->leafs[i].open == 0 && !all->has_unused)
            continue;
        if (!is_first)
            buf_append_char(out, ',');
        is_first = false;
        write_account(out, name, &all->by_account[i], &all->gateways[i], &all->routes[i],
                      &all->leafs[i]);
    }
    buf_append_lit(out, "]}");
    page_finish(all->page);
    buf_done(&all->only);
    mem_free(all->by_account);
    mem_free(all->routes);
    mem_free(all->gateways);
    mem_free(all->leafs);
    mem_free(all);
}

static void accstatz_page(Page *page, void *cookie) {
    Slice only = {0};
    bool has_unused = false;
    if (!page_bool(page, LIT("unused"), &has_unused))
        return;
    Accstatz *all = mem_zalloc(sizeof *all);
    *all = (Accstatz){.gather = {.visit = visit, .finish = finish},
                      .page = page,
                      .facts = cookie,
                      .has_unused = has_unused,
                      .count = bus_account_count(page->home->all[0]->bus)};
    if (page_text(page, LIT("acc"), &only))
        buf_append(&all->only, only);
    all->by_account = mem_zalloc(all->count * sizeof *all->by_account);
    all->routes = mem_zalloc(all->count * sizeof *all->routes);
    all->gateways = mem_zalloc(all->count * sizeof *all->gateways);
    all->leafs = mem_zalloc(all->count * sizeof *all->leafs);
    gather_start(&all->gather, page->home);
}

void accstatz_add_page(Pages *pages, const MonitorFacts *facts) {
    pages_add(pages, LIT("/accstatz"), accstatz_page, (void *)(uintptr_t)facts);
}
