#include "catalog/route/remote_ask.h"

#include "io/clock.h"
#include "journal/raft/replica.h"

/* Every wait is so many round trips longer: question and answer may queue behind other frames. */
enum { ASK_ROUND_TRIPS = 4 };

void remote_ask_end(RemoteAsk *ask) {
    RemoteAsk ended = *ask; /* end may free it */

    list_remove(&ask->link);
    timer_cancel(ask->catalog->js->home, &ask->timer);
    ask->end(ask);
    vec_done(&ended.servers);
}

static void on_timer(Timer *timer) {
    remote_ask_end(CONTAINER_OF(timer, RemoteAsk, timer));
}

void remote_ask_add(RemoteAsk *ask, const RemoteServer *server) {
    ASSERT(ask->id == 0);
    vec_push(&ask->servers, server);
}

uint64_t remote_ask_await(RemoteAsk *ask, Catalog *catalog, uint64_t wait_ns) {
    Worker *home = catalog->js->home;
    uint64_t id = ++catalog->last_ask;

    ask->catalog = catalog;
    ask->id = id;
    ask->waiting = ask->servers.len;
    timer_init(&ask->timer, on_timer);
    list_push_back(&catalog->asks, &ask->link);
    if (ask->waiting == 0)
        remote_ask_end(ask);
    else
        timer_set(home, &ask->timer,
                  home->now_ns + wait_ns + ASK_ROUND_TRIPS * journal_rtt_ns(home->journal));
    return id;
}

void remote_ask_send(const Catalog *catalog, const RemoteServer *server, uint64_t id,
                     Slice question) {
    const RemoteOps *remote = catalog->js->remote_ops;
    Buf body = {0};

    buf_append_bytes(&body, &id, sizeof id);
    buf_append(&body, question);
    remote->tell(remote->cookie, remote_server_name(server), CATALOG_ASK, buf_slice(&body));
    buf_done(&body);
}

bool remote_ask_has_answered(const RemoteAsk *ask, const RemoteServer *server) {
    for (size_t i = ask->waiting; i < ask->servers.len; i++)
        if (ask->servers.at[i] == server)
            return true;
    return false;
}

static void take_answer(RemoteAsk *ask, Slice name, Slice answer) {
    for (size_t i = 0; i < ask->waiting; i++) {
        const RemoteServer *server = ask->servers.at[i];
        if (!slice_equal(name, server ? remote_server_name(server) : LIT("")) ||
            (ask->answer && !ask->answer(ask, server, answer)))
            continue;
        ask->waiting--;
        for (size_t at = i; at < ask->waiting; at++) /* the others keep their order */
            ask->servers.at[at] = ask->servers.at[at + 1];
        ask->servers.at[ask->waiting] = server;
        if (ask->waiting == 0)
            remote_ask_end(ask);
        return;
    }
}

void remote_ask_on_answer(Catalog *catalog, Slice server, uint64_t id, Slice answer) {
    LIST_FOR_EACH(link, &catalog->asks) {
        RemoteAsk *ask = CONTAINER_OF(link, RemoteAsk, link);
        if (ask->id == id) {
            take_answer(ask, server, answer);
            return;
        }
    }
}

void remote_asks_drop(Catalog *catalog) {
    while (!list_is_empty(&catalog->asks))
        remote_ask_end(CONTAINER_OF(catalog->asks.next, RemoteAsk, link));
}
