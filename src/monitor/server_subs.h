/* ServerSubs: the subscriptions that other servers have at one worker, as the items of a JSON list
 * for each connection. A page collects them in steps, and then writes its connections at once. */
#pragma once

#include "base/buf.h"
#include "base/map.h"
#include "bus/bus.h"

typedef struct ServerSubs {
    bool of_peers; /* else of leafnodes and hubs */
    void (*write)(void *cookie, Buf *out, const Sub *sub);
    void *cookie;
    size_t account_at; /* private */
    uint32_t sub_at;   /* private */
    Map64 lists;       /* private: id of the connection -> Buf */
} ServerSubs;

/* One step. True: the worker has no more. */
bool server_subs_collect(ServerSubs *subs, const Worker *here);
/* The items of one connection, with commas between them; borrowed until server_subs_clear. */
Slice server_subs_of(const ServerSubs *subs, uint64_t id);
/* Frees the lists. The next worker may follow. */
void server_subs_clear(ServerSubs *subs);
