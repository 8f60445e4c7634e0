/* RemoteAsk: a question to the catalogs of other servers, for what only these servers know. A
 * server that does not answer in time is left out. On the catalog's worker. */
#pragma once

#include "base/list.h"
#include "base/vec.h"
#include "catalog/catalog_private.h"
#include "io/timer.h"

#define REMOTE_ASK_WAIT_NS ((uint64_t)2 * NS_PER_S)

typedef struct RemoteAsk RemoteAsk;
struct RemoteAsk {
    Link link; /* in catalog->asks */
    uint64_t id;
    Timer timer;
    Catalog *catalog;
    VEC(const RemoteServer *) servers; /* that were asked; NULL is this one */
    size_t waiting;                    /* the first so many of them have not answered */
    /* May be NULL. Borrows answer, and must not end the ask. False: the answer does not parse, and
     * the server is still awaited. Members that share a name are tried in turn. */
    bool (*answer)(RemoteAsk *ask, const RemoteServer *from, Slice answer);
    void (*end)(RemoteAsk *ask); /* once; it may read servers, and free the ask */
};

/* Zero the ask, set its callbacks, and add each server whose answer it awaits. NULL: this one. */
void remote_ask_add(RemoteAsk *ask, const RemoteServer *server);
/* Returns the number under which the caller sends the questions. Without servers, end is called at
 * once. */
uint64_t remote_ask_await(RemoteAsk *ask, Catalog *catalog, uint64_t wait_ns);
/* Sends a CATALOG_ASK under that number. */
void remote_ask_send(const Catalog *catalog, const RemoteServer *server, uint64_t id,
                     Slice question);
bool remote_ask_has_answered(const RemoteAsk *ask, const RemoteServer *server);
/* An empty name is this server. Ignores a server that was not asked, or has answered before. */
void remote_ask_on_answer(Catalog *catalog, Slice server, uint64_t id, Slice answer);
/* Ends the wait now. */
void remote_ask_end(RemoteAsk *ask);
/* The server stops: ends all questions. */
void remote_asks_drop(Catalog *catalog);
