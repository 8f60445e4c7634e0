#include "cluster_failover.h"

#include <stdio.h>
#include <string.h>

#include "catalog/catalog_private.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/membership.h"
#include "cluster_ambush.h"
#include "cluster_database.h"
#include "cluster_faults.h"
#include "cluster_followers.h"
#include "cluster_object_clients.h"
#include "cluster_regions.h"
#include "cluster_transfers.h"
#include "cluster_watch.h"
#include "cluster_watchers.h"
#include "journal/raft/replica_renew.h"
#include "link_sim.h"
#include "machine_sim.h"
#include "stream/lifecycle/stream_assignment.h"

enum { PATIENCE_MS = 120 * 1000, POLL_MS = 500, FAULTS_MAX = 6, QUIET_MS = 8000, USES_MAX = 20 };

static Catalog *catalog_on(unsigned n) {
    return world.servers[n].all[0]->jetstream->catalog;
}

static unsigned any_server_outside(unsigned region) {
    unsigned n = pick(world.count);
    while (regions_of(n) == region)
        n = (n + 1) % world.count;
    return n;
}

/* ---- faults meanwhile ---- */

typedef struct Faults {
    unsigned left;
    unsigned spared; /* the region that is being left; REGIONS: none */
    bool are_active;
    uint64_t until_ms;     /* when the last ones end, or have ended */
    int64_t clock_error_s; /* of clock_server */
    unsigned clock_server;
} Faults;

/* The surviving replicas of some stream differ. A failover does not wait for one that is offline,
 * and the ledger requires the newest. */
static bool do_survivors_differ;
/* By Book.number: in the last failover it continued from a read replica that the lost region knew
 * of. */
static bool is_promoted[BOOKS_MAX];

static Faults plan_faults(bool has_any, unsigned spared) {
    return (Faults){
        .left = has_any ? pick(FAULTS_MAX + 1) : 0, .spared = spared, .until_ms = world.now_ms};
}

static bool is_lost(unsigned region) {
    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) == region && world.servers[n].has_no_clients)
            return true;
    return false;
}

static void disturb_briefly(unsigned n, unsigned other) {
    if (n != other && pick(3) == 0) {
        link_sim_break(n, other);
    } else if (pick(4) == 0) {
        server_checkpoint(n);
    } else {
        server_end(n, (ServerEnd)pick(3));
        server_start(n);
    }
}

/* While the region is not lost, a cut would turn a planned failover into a forced one. */
static void add_fault(Faults *faults, unsigned n) {
    enum { DAY_S = 24 * 3600, SHORT_MS = 2000, LONG_MS = 20 * 1000 };

    if (faults->spared != REGIONS && (!is_lost(faults->spared) || do_survivors_differ)) {
        disturb_briefly(n, any_server_outside(faults->spared));
        return;
    }
    if (pick(15) == 0) {
        seed_tell("the disk of n%u is slow\n", n);
        world.servers[n].disk_ms = 50 + pick(1000);
    } else if (pick(15) == 0 && !faults->clock_error_s) {
        faults->clock_server = n;
        faults->clock_error_s = pick(2) ? DAY_S : -DAY_S;
        fault_set_clock(n, faults->clock_error_s);
    } else {
        fault_any(n, UINT32_MAX);
    }
    faults->are_active = true;
    faults->until_ms = world.now_ms + pick(pick(2) ? SHORT_MS : LONG_MS);
}

static void end_faults(Faults *faults) {
    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) != faults->spared)
            fault_heal(n);
    if (faults->clock_error_s)
        fault_set_clock(faults->clock_server, -faults->clock_error_s);
    faults->clock_error_s = 0;
    faults->are_active = false;
}

/* The time between two looks of the operator. */
static void run_with_faults(Faults *faults) {
    const unsigned n = ambush_run(pick(POLL_MS));
    const bool is_ambushed = n != NOBODY && regions_of(n) != faults->spared;

    if (faults->are_active && world.now_ms >= faults->until_ms) {
        end_faults(faults);
    } else if (faults->left && (is_ambushed || pick(4) == 0)) {
        faults->left--;
        add_fault(faults, is_ambushed ? n : any_server_outside(faults->spared));
    } else {
        return;
    }
    if (is_lost(faults->spared)) /* either may have mended its links */
        regions_cut_off(faults->spared);
}

/* ---- the command ---- */

Request *failover_ask(unsigned via, unsigned from, unsigned to, const char *action) {
    char body[96];
    (void)snprintf(body, sizeof body, "{\"from\":\"%s\",\"to\":\"%s\",\"action\":\"%s\"}",
                   regions_name_of(from), regions_name_of(to), action);
    return client_ask(via, NULL, "$JS.API.META.FAILOVER", body);
}

static unsigned count_of(const char *answer, const char *text) {
    unsigned count = 0;
    for (; (answer = strstr(answer, text)) != NULL; answer++)
        count++;
    return count;
}

/* A transaction with an offline stream holds its other streams until that returns. */
static bool has_ended(const char *answer) {
    const unsigned offline = count_of(answer, "\"state\":\"offline\"");
    const unsigned held = offline ? count_of(answer, "a transaction holds it") : 0;

    return !strstr(answer, "\"waiting\"") && !strstr(answer, "\"stranded\"") &&
           count_of(answer, "\"state\":") == offline + held + count_of(answer, "\"done\"");
}

const char *failover_run(unsigned from, unsigned to, const char *action,
                         void (*use)(unsigned via)) {
    Faults faults = plan_faults(use != NULL, from);

    for (unsigned round = 0;; round++) {
        const Request *request = failover_ask(any_server_outside(from), from, to, action);
        const bool is_answered = client_wait(request);
        const char *answer = client_system_answer(request);
        seed_tell("failover: %s\n", answer);
        const bool is_recovering = use && (faults.are_active || strstr(answer, " is offline"));
        if (is_answered && has_ended(answer) && !is_recovering)
            return answer;
        if (world.now_ms > faults.until_ms + PATIENCE_MS)
            seed_fail("the failover does not end: %s", answer);
        if (use && round < USES_MAX)
            use(any_server_outside(from));
        run_with_faults(&faults);
    }
}

/* ---- the loss ---- */

bool failover_needs_rescue(unsigned region) {
    unsigned count = 0;
    for (unsigned n = 0; n < world.count; n++)
        count += regions_of(n) == region;
    return count * 2 >= world.count;
}

static bool is_in(const Catalog *catalog, uint64_t replica, unsigned region) {
    const Member *member = members_find(catalog->members, replica_server(replica));
    return member && slice_equal(member_cluster(member), slice_of_text(regions_name_of(region)));
}

bool failover_has_meta_majority(unsigned region) {
    enum { REPLICAS_OF_META_MAX = 2 * SERVERS_MAX };
    ConsensusMember meta_replicas[REPLICAS_OF_META_MAX];

    for (unsigned n = 0; n < world.count; n++) {
        const Catalog *catalog = world.servers[n].is_up ? catalog_on(n) : NULL;
        const size_t count =
            catalog ? journal_members(&catalog->group, meta_replicas, REPLICAS_OF_META_MAX) : 0;
        int surplus = 0;
        for (size_t i = 0; i < count && i < REPLICAS_OF_META_MAX; i++)
            if (!meta_replicas[i].is_learner)
                surplus += is_in(catalog, meta_replicas[i].replica, region) ? 1 : -1;
        if (surplus > 0)
            return true;
    }
    return false;
}

/* The whole replica that has applied most, outside that region; NULL: none. */
static const Stream *newest_outside(const Book *book, unsigned region) {
    const Stream *newest = NULL;

    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = regions_of(n) == region ? NULL : server_stream(n, book->name);
        if (stream && ledger_book_of(stream) == book && !stream->group.snapshot_index &&
            (!newest || stream->group.index_applied > newest->group.index_applied))
            newest = stream;
    }
    return newest;
}

/* Any of those outside that region that have applied most. A rescue continues from such a one. */
static const Catalog *newest_catalog_outside(unsigned region) {
    const Catalog *newest = catalog_on(any_server_outside(region));

    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) != region &&
            catalog_on(n)->group.index_applied > newest->group.index_applied)
            newest = catalog_on(n);
    return newest;
}

/* What the stream continues from; NULL: it does not fail over. */
static const Stream *give_up_replicas(Book *book, unsigned region) {
    const Catalog *catalog = newest_catalog_outside(region);
    const Stream *survivor = newest_outside(book, region);
    const Asset *asset = survivor ? map64_get(&catalog->by_group, book->group) : NULL;
    bool has_voter = false;

    for (size_t i = 0; asset && i < asset->assignment.count; i++)
        has_voter |= !assignment_is_read(&asset->assignment, i) &&
                     is_in(catalog, asset->assignment.replicas[i], region);
    for (size_t i = 0; has_voter && i < asset->assignment.count; i++)
        if (is_in(catalog, asset->assignment.replicas[i], region))
            vec_push(&book->outdated_replicas, asset->assignment.replicas[i]);
    return has_voter && !survivor->is_started ? survivor : NULL;
}

static bool loses_messages(const Book *book, const Stream *survivor) {
    return survivor && survivor->state.last_seq < book->last_applied;
}

static bool has_older_replica(const Book *book, const Stream *survivor, unsigned region) {
    for (unsigned n = 0; n < world.count; n++) {
        const Stream *stream = regions_of(n) == region ? NULL : server_stream(n, book->name);
        if (stream && stream->group.index_applied < survivor->group.index_applied)
            return true;
    }
    return false;
}

/* The cut may have kept the other regions from hearing of it. */
static bool has_dropped_read_replicas(const Book *book, unsigned region) {
    for (unsigned n = 0; n < world.count; n++) {
        const Asset *asset =
            regions_of(n) == region ? map64_get(&catalog_on(n)->by_group, book->group) : NULL;
        if (asset && assignment_voters(&asset->assignment) == asset->assignment.count)
            return true;
    }
    return false;
}

static void go_back(unsigned region) {
    const Stream *survivors[BOOKS_MAX] = {0};

    do_survivors_differ = false;
    for (unsigned i = 0; i < ledger.book_count; i++)
        survivors[i] = give_up_replicas(&ledger.books[i], region);
    for (unsigned i = ledger.book_count; i-- > 0;) { /* followers before their origins */
        Book *book = &ledger.books[i], *origin = book->origin;
        const Stream *own = newest_outside(book, REGIONS);
        const Stream *of_origin = origin ? survivors[origin->number] : NULL;
        if (origin && own &&
            (loses_messages(origin, of_origin) || follower_has_seen_rollback(book) ||
             (origin->kind == BOOK_QUEUE && loses_messages(book, survivors[i]))))
            follower_note_rollback(book, own, of_origin ? of_origin->state.last_seq : 0);
        is_promoted[i] = survivors[i] && stream_is_read_replica(survivors[i]) &&
                         !has_dropped_read_replicas(book, region);
        if (!survivors[i])
            continue;
        do_survivors_differ |= has_older_replica(book, survivors[i], region);
        watchers_stop_ahead(book, survivors[i]->state.last_seq);
        objects_go_back_to(book, survivors[i]->state.last_seq);
        database_go_back(book);
        ledger_go_back_to(book, survivors[i]);
        watch_forget_group(book->group);
    }
    clients_forget();
    transfers_forget();
}

static bool has_meta_leader_outside(unsigned region) {
    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) != region && catalog_is_leading(catalog_on(n)))
            return true;
    return false;
}

/* A restart can take a replica back to before its unfinished snapshot, and so make it whole. The
 * ledger has to know that before the failover. */
static void restart_if_in_a_snapshot(unsigned n) {
    for (unsigned i = 0; i < ledger.book_count; i++) {
        const Stream *stream = server_stream(n, ledger.books[i].name);
        if (stream && stream->group.snapshot_index) {
            server_end(n, (ServerEnd)pick(3));
            server_start(n);
            world_run(QUIET_MS);
            return;
        }
    }
}

void failover_lose(unsigned region) {
    const bool does_crash = pick(2);

    fault_heal_all();
    regions_cut_off(region);
    for (unsigned n = 0; n < world.count; n++) {
        world.servers[n].has_no_clients = regions_of(n) == region;
        for (unsigned far = 0; far < world.count; far++)
            if (regions_of(n) == region && regions_of(far) != region)
                link_sim_break(n, far);
    }
    for (unsigned ms = 0;
         ms < PATIENCE_MS && !failover_needs_rescue(region) && !has_meta_leader_outside(region);
         ms += POLL_MS)
        world_run(POLL_MS); /* it commits the changes of replicas that were under way */
    world_run(QUIET_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) != region)
            restart_if_in_a_snapshot(n);
    go_back(region);
    for (unsigned n = 0; does_crash && n < world.count; n++)
        if (regions_of(n) == region)
            server_end(n, (ServerEnd)pick(3));
}

/* ---- the return ---- */

void failover_restart(unsigned region) {
    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) == region)
            server_end(n, (ServerEnd)pick(3));
    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) == region)
            server_start(n);
}

void failover_start_without_link(unsigned region, unsigned ms) {
    const uint64_t until_ms = world.now_ms + ms;

    failover_restart(region);
    for (; world.now_ms < until_ms; world_run(pick(POLL_MS))) {
        const unsigned n = pick(world.count);
        Book *book = &ledger.books[pick(ledger.book_count)];
        if (regions_of(n) != region || !is_promoted[book->number] || book->origin ||
            book->kind >= BOOK_KINDS)
            continue;
        world.servers[n].has_no_clients = false;
        const Request *request = client_publish(n, book);
        world.servers[n].has_no_clients = true;
        if (client_wait(request))
            seed_fail("n%u acknowledges a publish to %s, which has failed over", n, book->name);
    }
}

static bool has_joined(unsigned n, unsigned region) {
    const Catalog *own = catalog_on(n), *other = catalog_on(any_server_outside(region));
    const Member *member = members_find(other->members, members_own_number(own->members));

    return member->state == MEMBER_ACTIVE &&
           member_replica(member) == journal_replica(&own->group) && own->group.index_applied &&
           !catalog_is_shut_out(own);
}

/* A replica in a third region that has not heard of the failover yet will follow its former leader
 * when that returns. The catalog must have dropped it. */
static void give_up_unaware_replicas(Book *book, unsigned region) {
    const Catalog *newest = NULL;

    for (unsigned n = 0; n < world.count; n++)
        if (regions_of(n) != region &&
            (!newest || catalog_on(n)->group.index_applied > newest->group.index_applied))
            newest = catalog_on(n);
    const Asset *asset = book->group ? map64_get(&newest->by_group, book->group) : NULL;
    for (unsigned n = 0; asset && n < world.count; n++) {
        const Stream *stream = regions_of(n) == region ? NULL : server_stream(n, book->name);
        if (stream && ledger_book_of(stream) == book && stream_is_read_replica(stream) &&
            assignment_marks(&asset->assignment, journal_replica(&stream->group)) & MARK_LOST)
            vec_push(&book->outdated_replicas, journal_replica(&stream->group));
    }
}

void failover_return(unsigned region, void (*use)(unsigned via)) {
    const uint64_t until_ms = world.now_ms + PATIENCE_MS;

    fault_heal_all();
    for (unsigned i = 0; i < ledger.book_count; i++)
        give_up_unaware_replicas(&ledger.books[i], region);
    for (unsigned n = 0; use && n < world.count; n++) /* its old leaders answer until they hear */
        while (regions_of(n) == region && !catalog_is_shut_out(catalog_on(n)) &&
               !has_joined(n, region) && world.now_ms < until_ms)
            world_run(POLL_MS / 10);
    Faults faults = plan_faults(use != NULL, REGIONS);
    for (unsigned n = 0, round = 0; n < world.count; n++) {
        while (regions_of(n) == region && (faults.are_active || !has_joined(n, region))) {
            if (world.now_ms > faults.until_ms + PATIENCE_MS)
                seed_fail("n%u does not join again", n);
            if (use && round++ < USES_MAX)
                use(any_server_outside(region));
            run_with_faults(&faults);
        }
    }
    world_run(POLL_MS);
    for (unsigned n = 0; n < world.count; n++)
        world.servers[n].has_no_clients = false;
}

/* ---- confirmations ---- */

/* A question or an answer of server n. Borrowed until the next call. */
static Slice membership_message(unsigned n, uint64_t replica) {
    static uint64_t words[3];
    const Members *members = catalog_on(n)->members;

    words[0] = members_cluster(members);
    words[1] = replica;
    words[2] = members_own_number(members);
    return slice_from(words, 2 * sizeof(uint64_t) + sizeof(uint32_t));
}

static bool has_confirmed;

static void note_confirmation(void *cookie, Slice server, uint8_t kind, Slice body) {
    has_confirmed |= kind == CATALOG_MEMBERSHIP;
}

bool failover_confirms(unsigned n, unsigned asker, uint64_t replica) {
    const Slice question = membership_message(asker, replica);
    JetStream *js = world.servers[n].all[0]->jetstream;
    const RemoteOps *real = js->remote_ops;
    RemoteOps noting = *real;

    machine_enter(n);
    noting.tell = note_confirmation;
    has_confirmed = false;
    js->remote_ops = &noting;
    membership_on_question(js->catalog, slice_of_text(world.servers[asker].name), question);
    js->remote_ops = real;
    return has_confirmed;
}

void failover_hear_confirmation(unsigned n, unsigned sender, uint64_t replica) {
    const Slice answer = membership_message(sender, replica);

    machine_enter(n);
    membership_on_answer(world.servers[n].all[0]->jetstream->catalog, answer);
    world.servers[n].due = UINT32_MAX;
}
