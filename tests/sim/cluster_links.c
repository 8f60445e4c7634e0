#include "cluster_links.h"

#include "catalog/catalog_private.h"
#include "cluster_clients.h"
#include "cluster_faults.h"
#include "cluster_healing.h"
#include "cluster_watch.h"
#include "stream/lifecycle/stream_assignment.h"

enum {
    LOOK_MS = 200,
    OUTAGE_MS_MAX = 15 * 1000,
    /* A successor's disk may count as slow for some time after its fault. */
    HAND_OVER_MS_MAX = 60 * 1000,
    /* All servers hear of a new leader, and a new leader of all its peers. */
    SPREAD_MS = 3000,
};

static unsigned other_than(unsigned n) {
    return (n + 1 + pick(world.count - 1)) % world.count;
}

static void run_with_clients(uint64_t ms, void (*use)(unsigned via)) {
    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;) {
        use(pick(world.count));
        world_run(pick(2000));
    }
}

void links_disturb(void (*use)(unsigned via)) {
    const unsigned one = pick(world.count), other = other_than(one);

    if (pick(2))
        fault_heal_all();
    for (unsigned left = 1 + pick(2) * pick(3); left > 0; left--) {
        fault_break_link(one, other);
        run_with_clients(pick(OUTAGE_MS_MAX), use);
        if (left == 1 && pick(2))
            return;
        fault_mend_link(one, other);
        run_with_clients(pick(OUTAGE_MS_MAX / 4), use);
    }
}

/* ---- the judge ---- */

static bool has_voter_elsewhere(const Book *book, unsigned one, unsigned other) {
    for (unsigned n = 0; book_is_live(book) && n < world.count; n++) {
        const Stream *stream = server_stream(n, book->name);
        if (n != one && n != other && stream && !stream_is_read_replica(stream))
            return true;
    }
    return false;
}

static bool leads_meta_group(unsigned n) {
    return catalog_is_leading(world.servers[n].all[0]->jetstream->catalog);
}

/* Returns NULL if all groups that can be led from elsewhere are. */
static const char *find_group_led_by_an_end(unsigned one, unsigned other) {
    for (const Book *book = ledger.books; book < ledger.books + ledger.book_count; book++) {
        const unsigned leader = watch_leader_of(book);
        if ((leader == one || leader == other) && has_voter_elsewhere(book, one, other))
            return book->name;
    }
    return leads_meta_group(one) || leads_meta_group(other) ? "the meta group" : NULL;
}

void links_require_leaders_stay_away(unsigned one, unsigned other, uint64_t ms) {
    for (const uint64_t until_ms = world.now_ms + ms; world.now_ms < until_ms;) {
        world_run(LOOK_MS);
        const char *name = find_group_led_by_an_end(one, other);
        if (name)
            seed_fail("the lead of %s returns to the link of n%u and n%u", name, one, other);
    }
}

static void require_service_through(unsigned n, Book *book) {
    if (book->origin) /* It takes no publishes, and its info may have an error of its origin. */
        return;
    if (!client_wait(client_publish(n, book)) && book->kind != BOOK_MIXED) /* It may be full. */
        seed_fail("beside a broken link, %s takes no publish through n%u", book->name, n);
    if (!client_wait(client_info(n, book)))
        seed_fail("beside a broken link, %s gives no info through n%u", book->name, n);
}

void links_require_service(unsigned one, unsigned other, uint64_t ms_max) {
    const uint64_t until_ms = world.now_ms + ms_max;

    for (uint64_t since_ms = world.now_ms; world.now_ms < since_ms + SPREAD_MS;) {
        world_run(LOOK_MS);
        const char *name = find_group_led_by_an_end(one, other);
        if (name && world.now_ms > until_ms)
            seed_fail("%s is still led from the link of n%u and n%u", name, one, other);
        since_ms = name ? world.now_ms : since_ms;
    }
    for (Book *book = ledger.books; book < ledger.books + ledger.book_count; book++)
        for (unsigned n = 0; n < world.count && has_voter_elsewhere(book, one, other); n++)
            require_service_through(n, book);
}

void links_audit(void) {
    enum { NOTICE_MS = 10 * 1000, EVEN_LEADERS_MS = 1000 };
    const unsigned one = pick(world.count), other = other_than(one);

    fault_break_link(one, other);
    world_run(NOTICE_MS);
    links_require_service(one, other, HAND_OVER_MS_MAX);
    healing_configure(0, EVEN_LEADERS_MS);
    for (unsigned left = 2; left > 0; left--) {
        fault_mend_link(one, other);
        links_require_leaders_stay_away(one, other, pick(OUTAGE_MS_MAX));
        fault_break_link(one, other);
        links_require_leaders_stay_away(one, other, pick(OUTAGE_MS_MAX / 2));
    }
    healing_configure(0, 0);
    fault_heal_all();
    watch_until_settled(HAND_OVER_MS_MAX);
}
