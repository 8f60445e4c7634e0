/* What the scenarios of a simulated cluster begin with, and their common steps. */
#pragma once

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "catalog/catalog.h"
#include "cluster_clients.h"
#include "cluster_damage.h"
#include "cluster_faults.h"
#include "cluster_sim.h"
#include "cluster_watch.h"
#include "disk_sim.h"
#include "journal/raft/replica_private.h"
#include "link_sim.h"
#include "machine_sim.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/write/stream_write.h"

enum { SETTLE_MS = 20 * 1000, FAILOVER_MS = 2000, ELECTIONS_MS = 6000, RETRY_MS = 50 };

/* A stream with three replicas: A leads it at first. */
static Book *book;
static unsigned a, b, c;

static inline void must(const Request *request, const char *what) {
    if (!client_wait(request))
        seed_fail("%s fails", what);
}

static inline void publish(unsigned via, Book *to, unsigned count) {
    while (count--)
        must(client_publish(via, to), "a publish");
}

/* A server with a damaged catalog refuses publishes to single, whose only replica it has. They
 * stand for what it writes by itself, such as expiries. */
static inline void grow_damaged_log(unsigned n, Book *single, unsigned count) {
    Stream *stream = server_stream(n, single->name);
    stream->predates_start = false;
    stream_update_serving(stream);
    world.servers[n].due = UINT32_MAX;
    world_run(RETRY_MS);
    publish(n, single, count);
}

static inline void publish_within(unsigned via, Book *to, uint64_t ms) {
    uint64_t before = to->last_seq, until_ms = world.now_ms + ms;
    while (to->last_seq == before) {
        if (world.now_ms > until_ms)
            seed_fail("%s takes no publish for %" PRIu64 " ms", to->name, ms);
        (void)client_publish(via, to);
        world_run(RETRY_MS);
    }
}

static inline unsigned next_replica(unsigned n) {
    do
        n = (n + 1) % world.count;
    while (!server_stream(n, book->name));
    return n;
}

static inline void make_book_on(BookKind kind, unsigned replicas) {
    book = cluster_make_book(kind, replicas);
    a = watch_leader_of(book);
    publish(a, book, 6);
    watch_until_settled(SETTLE_MS);
    b = next_replica(a);
    c = next_replica(b);
}

static inline void make_book(BookKind kind) {
    make_book_on(kind, 3);
}

static inline void begin(unsigned servers) {
    world_begin(servers);
    watch_until_settled(SETTLE_MS);
    make_book(BOOK_LOG);
}

/* more: members of the stream's config. */
static inline void begin_with(BookKind kind, const char *more) {
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    book = client_new_book(kind, 3);
    book->storage = more;
    must(client_create(0, book), "a create");
    a = watch_leader_of(book);
    b = next_replica(a);
    c = next_replica(b);
}

static inline void give_lead_to(unsigned n) {
    char subject[128], body[128];
    (void)snprintf(subject, sizeof subject, "$JS.API.STREAM.LEADER.STEPDOWN.%s", book->name);
    (void)snprintf(body, sizeof body, "{\"placement\":{\"preferred\":\"n%u\"}}", n);
    watch_until_settled(SETTLE_MS);
    if (watch_leader_of(book) != n)
        must(client_ask(n, book, subject, body), "a step-down");
    watch_until_settled(SETTLE_MS);
}

static inline void restart(unsigned n, ServerEnd how) {
    server_end(n, how);
    server_start(n);
}

static inline void cut_all_power(void) {
    for (unsigned n = 0; n < world.count; n++)
        server_end(n, END_POWER_CUT);
    fault_heal_all();
}

static inline bool leads_catalog(unsigned n) {
    const JournalGroup *catalog = catalog_group(world.servers[n].all[0]->jetstream->catalog);
    return journal_leader(catalog) == journal_replica(catalog);
}

static inline void checkpoint(unsigned n) {
    server_checkpoint(n);
    world_run(200);
}

#define SCENARIO(run) {#run, run}
