#include "monitor/server_subs.h"

#include "base/mem.h"
#include "leafnode/leafnodes.h"

enum { PARTS_PER_STEP = 8 };

static void add_sub(void *cookie, Sub *sub) {
    ServerSubs *subs = cookie;
    if (!sub_is_of_server(sub) || (sub->port->ops->kind == PORT_PEER) != subs->of_peers)
        return;
    Buf *list = map64_get(&subs->lists, sub->port->id);
    if (list) {
        buf_append_char(list, ',');
    } else {
        list = mem_zalloc(sizeof *list);
        (void)map64_put(&subs->lists, sub->port->id, list);
    }
    subs->write(subs->cookie, list, sub);
}

static bool may_have_any(const ServerSubs *subs, const Worker *here, const Account *account) {
    LeafStats stats = {0};
    if (account_home(account) != here)
        return false;
    if (subs->of_peers)
        return true;
    leafnodes_account_stats(here->leafnodes, account_index(account), &stats);
    return stats.open > 0;
}

bool server_subs_collect(ServerSubs *subs, const Worker *here) {
    for (unsigned parts = 0; subs->account_at < bus_account_count(here->bus);) {
        Account *account = bus_account(here->bus, subs->account_at);
        if (subs->sub_at == 0 && !may_have_any(subs, here, account)) {
            subs->account_at++;
            continue;
        }
        if (parts++ == PARTS_PER_STEP)
            return false;
        subs->account_at += account_each_sub_part(account, &subs->sub_at, add_sub, subs);
    }
    return true;
}

Slice server_subs_of(const ServerSubs *subs, uint64_t id) {
    const Buf *list = map64_get(&subs->lists, id);
    return list ? buf_slice(list) : (Slice){0};
}

void server_subs_clear(ServerSubs *subs) {
    uint64_t id;
    void *list;
    for (size_t i = 0; map64_next(&subs->lists, &i, &id, &list);) {
        buf_done(list);
        mem_free(list);
    }
    map64_done(&subs->lists);
    *subs = (ServerSubs){.of_peers = subs->of_peers, .write = subs->write, .cookie = subs->cookie};
}
