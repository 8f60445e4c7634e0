#include "jetstream/catalog/route/remote_ask.h"

#include "io/clock.h"
#include "journal/raft/replica.h"

/* Every wait is so many round trips longer: question and answer may queue behind other frames. */
enum { ASK_ROUND_TRIPS = 4 };

static void finish(RemoteAsk *ask) {
    list_remove(&ask->link);
    timer_cancel(ask->catalog->js->home, &ask->timer);
    ask->end(ask);
}

static void on_timer(Timer *timer) {
    finish(CONTAINER_OF(timer, RemoteAsk, timer));
}

uint64_t remote_ask_await(RemoteAsk *ask, Catalog *catalog, size_t count, uint64_t wait_ns) {
    Worker *home = catalog->js->home;
    uint64_t id = ++catalog->last_ask;

    ask->catalog = catalog;
    ask->id = id;
    ask->waiting = count;
    timer_init(&ask->timer, on_timer);
    list_push_back(&catalog->asks, &ask->link);
    if (count == 0)
        finish(ask);
    else
        timer_set(home, &ask->timer,
                  home->now_ns + wait_ns + ASK_ROUND_TRIPS * journal_rtt_ns(home->journal));
    return id;
}

void remote_ask_start(RemoteAsk *ask, Catalog *catalog, const RemoteServer *const *servers,
                      const Slice *questions, size_t count) {
    const RemoteOps *remote = catalog->js->remote_ops;
    uint64_t id = remote_ask_await(ask, catalog, count, REMOTE_ASK_WAIT_NS);

    for (size_t i = 0; i < count; i++) {
        Buf body = {0};
        buf_append_bytes(&body, &id, sizeof id);
        buf_append(&body, questions[i]);
        remote->tell(remote->cookie, remote_server_name(servers[i]), CATALOG_ASK, buf_slice(&body));
        buf_done(&body);
    }
}

void remote_ask_on_answer(Catalog *catalog, uint64_t id, Slice answer) {
    LIST_FOR_EACH(link, &catalog->asks) {
        RemoteAsk *ask = CONTAINER_OF(link, RemoteAsk, link);
        if (ask->id != id)
            continue;
        if (ask->answer)
            ask->answer(ask, answer);
        if (--ask->waiting == 0)
            finish(ask);
        return;
    }
}

void remote_asks_drop(Catalog *catalog) {
    while (!list_is_empty(&catalog->asks))
        finish(CONTAINER_OF(catalog->asks.next, RemoteAsk, link));
}
