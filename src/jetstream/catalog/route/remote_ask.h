/* RemoteAsk: a question to the catalogs of other servers, for what only these servers know. A
 * server that does not answer in time is left out. On the catalog's worker. */
#pragma once

#include "base/list.h"
#include "io/timer.h"
#include "jetstream/catalog/catalog_private.h"

#define REMOTE_ASK_WAIT_NS ((uint64_t)2 * NS_PER_S)

typedef struct RemoteAsk RemoteAsk;
struct RemoteAsk {
    Link link; /* in catalog->asks */
    uint64_t id;
    Timer timer;
    Catalog *catalog;
    size_t waiting;                               /* servers that have not answered */
    void (*answer)(RemoteAsk *ask, Slice answer); /* may be NULL; borrowed for the call */
    void (*end)(RemoteAsk *ask);                  /* once; it is in no list any more */
};

/* The same question to each of them, or one of its own: questions[i] goes to servers[i]. With none
 * of them end is called at once. */
void remote_ask_start(RemoteAsk *ask, Catalog *catalog, const RemoteServer *const *servers,
                      const Slice *questions, size_t count);
/* The same when the caller sends the questions, under the number that this returns. */
uint64_t remote_ask_await(RemoteAsk *ask, Catalog *catalog, size_t count, uint64_t wait_ns);
/* Another server has answered. */
void remote_ask_on_answer(Catalog *catalog, uint64_t id, Slice answer);
/* The server stops: ends all questions. */
void remote_asks_drop(Catalog *catalog);
