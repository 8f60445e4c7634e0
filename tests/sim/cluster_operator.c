#include "cluster_operator.h"

#include <stdio.h>

#include "catalog/health/health.h"
#include "catalog/health/settled_check.h"
#include "cluster_clients.h"
#include "cluster_copies.h"
#include "cluster_faults.h"
#include "cluster_sim.h"
#include "cluster_watch.h"
#include "io/clock.h"
#include "machine_sim.h"

enum { OPERATIONS = 10, SERVERS_MIN = 3, PATIENCE_MS = 60 * 1000, POLL_MS = 100 };

static void (*use_streams)(unsigned via); /* NULL in scenarios */
static uint64_t began_ms, next_use_ms;    /* of the current operation */
static unsigned backed_up = NOBODY;
static bool uses_plain_probe;

/* Clients slow down during a long wait, so that the ledger has room. */
static void wait_a_moment(const char *awaited) {
    uint64_t waited_ms = world.now_ms - began_ms;
    if (waited_ms > PATIENCE_MS)
        seed_fail("the operator waits in vain: %s", awaited);
    if (use_streams && world.now_ms >= next_use_ms) {
        use_streams(pick(world.count));
        next_use_ms = world.now_ms + pick_wide(POLL_MS + waited_ms / 2);
    }
    copies_note_entries();
    world_step(POLL_MS);
}

static void take_some_time(void) {
    for (uint64_t until_ms = world.now_ms + pick(pick(3)   ? 50
                                                 : pick(4) ? 2000
                                                           : 15000);
         world.now_ms < until_ms;)
        wait_a_moment("the end of a break");
}

/* NULL: it is healthy. */
static const char *trouble_of(unsigned n) {
    static char text[256];
    Worker **all = world.servers[n].all;
    Health health = {0};
    machine_enter(n);
    for (unsigned i = 0; i < all[0]->count; i++) {
        all[i]->now_ns = clock_mono_ns();
        health_visit(&health, all[i]->jetstream);
    }
    bool is_good = health_is_good(&health);
    if (health.meta_trouble)
        (void)snprintf(text, sizeof text, "n%u: %s", n, health.meta_trouble);
    else if (!is_good)
        (void)snprintf(text, sizeof text, "n%u, %.*s: %s", n, SLICE_ARG(health.streams[0].stream),
                       health.streams[0].why);
    health_done(&health);
    return is_good ? NULL : text;
}

static void delete_what_is_lost(void) {
    enum { STREAM_NOT_FOUND = 10059 };
    for (Book *book = ledger.books; book < ledger.books + ledger.book_count; book++)
        while (book->is_written_off && book->deleted != YES) {
            const Request *request = client_delete(pick(world.count), book);
            if (client_wait(request) || client_error_of(request) == STREAM_NOT_FOUND)
                book->deleted = YES;
            wait_a_moment("the deletion of a lost stream");
        }
}

/* A stream may wait for its only store, and a transaction with that stream holds others. */
static void wait_or_give_up_stores(const char *awaited) {
    wait_a_moment(awaited);
    if (world.now_ms - began_ms > PATIENCE_MS / 2)
        delete_what_is_lost();
}

/* A slow disk makes a false answer last long enough to do harm. */
void operator_await_health(unsigned n) {
    world.servers[n].disk_ms = pick(3) ? 0 : pick(100);
    for (const char *trouble; (trouble = trouble_of(n)) != NULL;)
        wait_or_give_up_stores(trouble);
    seed_tell("n%u is healthy\n", n);
}

void operator_await_health_of_all(void) {
    for (uint64_t round_ms = 0; round_ms != world.now_ms;) {
        round_ms = world.now_ms;
        for (unsigned n = 0; n < world.count; n++)
            operator_await_health(n);
    }
    for (unsigned i = 0; i < ledger.book_count; i++) /* a scaling may still be under way */
        copies_require(&ledger.books[i], 2);
}

static void on_checked(SettledCheck *check) {
    check->done = NULL;
}

const char *operator_probe_settled(unsigned n) {
    static SettledCheck check;

    buf_done(&check.reason);
    check = (SettledCheck){.done = on_checked};
    machine_enter(n);
    settled_check_start(&check, world.servers[n].all[0]);
    world.servers[n].due = UINT32_MAX;
    while (check.done)
        wait_a_moment("the answer to a probe");
    const char *trouble = check.reason.len ? buf_text(&check.reason) : trouble_of(n);
    if (!trouble)
        copies_require_all();
    return trouble;
}

/* Nothing is settled while a stream waits for its lost store, or a disk is too slow. */
void operator_await_settled(unsigned n) {
    enum { GIVE_UP_MS = 5000 };
    const uint64_t give_up_ms = world.now_ms + GIVE_UP_MS;

    for (const char *trouble; (trouble = operator_probe_settled(n)) != NULL;) {
        seed_tell("n%u: not settled: %s\n", n, trouble);
        for (uint64_t until_ms = world.now_ms + pick(POLL_MS); world.now_ms < until_ms;)
            wait_a_moment(trouble);
        if (world.now_ms < give_up_ms)
            continue;
        for (unsigned i = 0; i < world.count; i++)
            world.servers[i].disk_ms = 0;
        delete_what_is_lost();
    }
    seed_tell("n%u finds all settled\n", n);
}

/* Server n has started. Any member can tell whether all is settled. */
static void await_start(unsigned n, unsigned member) {
    if (uses_plain_probe) {
        operator_await_health(n);
        return;
    }
    world.servers[n].disk_ms = pick(3) ? 0 : pick(100);
    operator_await_settled(member);
}

static void await_change(void) {
    if (uses_plain_probe)
        operator_await_health_of_all();
    else
        operator_await_settled(pick(world.count));
}

/* A stream with one replica has no other copy. */
static void write_off_single_replicas(unsigned n) {
    for (Book *book = ledger.books; book < ledger.books + ledger.book_count; book++)
        if (book->replicas == 1 && server_stream(n, book->name)) {
            ledger_write_off(book);
            watch_forget_group(book->group);
        }
}

/* A restart can bring a new leader, which catches a lagging replica up by a snapshot. Only
 * js-settled waits for that on other servers than n. */
static unsigned count_unseen_snapshots(unsigned n, const Book *book) {
    unsigned count = 0;

    for (unsigned other = 0; uses_plain_probe && other < world.count; other++) {
        const Stream *stream = other == n ? NULL : server_stream(other, book->name);
        count += stream && stream->group.snapshot_index;
    }
    return count;
}

/* change_store may be NULL. */
static void restart(unsigned n, void (*change_store)(unsigned n)) {
    unsigned copies[BOOKS_MAX] = {0};

    for (unsigned i = 0; i < ledger.book_count; i++)
        copies[i] = copies_count(&ledger.books[i]);
    if (change_store)
        write_off_single_replicas(n);
    server_end(n, (ServerEnd)pick(3));
    take_some_time();
    if (change_store)
        change_store(n);
    server_start(n);
    await_start(n, pick(world.count));
    for (unsigned i = 0; i < ledger.book_count; i++) {
        const unsigned unseen = count_unseen_snapshots(n, &ledger.books[i]);
        copies_require(&ledger.books[i], copies[i] > unseen ? copies[i] - unseen : 0);
    }
}

/* Clients update a BOOK_MIXED, and could undo this. */
static void scale(Book *book, unsigned replicas) {
    if (!book_is_live(book) || book->kind == BOOK_MIXED)
        return;
    while (!client_wait(client_scale(pick(world.count), book, replicas)))
        wait_or_give_up_stores("a scaling");
    book->replicas = replicas;
    await_change();
}

static unsigned any_replicas(void) {
    return world.count == SERVERS_MAX && pick(2) ? SERVERS_MAX : 1 + pick(3);
}

static void grow(void) {
    world_grow();
    await_start(world.count - 1, world.count - 1);
}

/* The last server hands its streams over and is stopped; or it is removed after it has stopped. */
static void shrink(void) {
    enum { NOT_A_MEMBER = 10044 };
    unsigned n = world.count - 1;
    char body[32];
    (void)snprintf(body, sizeof body, "{\"peer\":\"n%u\"}", n);
    for (Book *book = ledger.books; book < ledger.books + ledger.book_count; book++)
        if (book->replicas > n)
            scale(book, SERVERS_MIN);
    if (pick(2)) {
        write_off_single_replicas(n);
        server_end(n, (ServerEnd)pick(3));
        take_some_time();
    }
    for (;; wait_a_moment("the answer to a removal")) {
        const Request *request = client_ask(pick(n), NULL, "$JS.API.SERVER.REMOVE", body);
        /* A server that has only just died is taken for online, and merely begins to leave. */
        if ((client_wait(request) && world.servers[n].is_up) ||
            client_error_of(request) == NOT_A_MEMBER)
            break;
    }
    while (world.servers[n].is_up && !server_is_removed(n))
        wait_or_give_up_stores("the end of a removal");
    server_end(n, END_STOP);
    world.count--;
    world.has_damage = true; /* its store is gone */
    backed_up = backed_up == n ? NOBODY : backed_up;
    await_change();
}

static void operate(void) {
    unsigned what = pick(12), n = pick(world.count);
    if (what < 2)
        restart(n, NULL);
    else if (what < 4 && backed_up != NOBODY)
        restart(backed_up, fault_restore);
    else if (what < 5 && world.count < SERVERS_MAX)
        grow();
    else if (what < 7 && world.count > SERVERS_MIN)
        shrink();
    else if (what == 7)
        scale(&ledger.books[pick(ledger.book_count)], any_replicas());
    else
        restart(n, fault_wipe);
}

void operator_run(void (*use)(unsigned via)) {
    use_streams = use;
    uses_plain_probe = pick(2);
    for (unsigned replicas = 1; replicas <= SERVERS_MIN; replicas++)
        (void)cluster_make_book((BookKind)pick(BOOK_KINDS), replicas);
    (void)cluster_make_book(BOOK_BUCKET, any_replicas());
    began_ms = world.now_ms;
    await_change();
    for (unsigned i = 0; i < OPERATIONS; i++) {
        began_ms = next_use_ms = world.now_ms;
        if (pick(4) == 0)
            fault_back_up(backed_up = pick(world.count));
        if (pick(4) == 0)
            take_some_time();
        operate();
    }
    began_ms = world.now_ms;
    delete_what_is_lost();
}
