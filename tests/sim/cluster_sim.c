#include "cluster_sim.h"

#include <stdio.h>
#include <string.h>

#include "base/hash.h"
#include "catalog/catalog.h"
#include "cluster_ambush.h"
#include "cluster_bucket.h"
#include "cluster_clients.h"
#include "cluster_damage.h"
#include "cluster_database.h"
#include "cluster_failover.h"
#include "cluster_faults.h"
#include "cluster_followers.h"
#include "cluster_healing.h"
#include "cluster_links.h"
#include "cluster_object_clients.h"
#include "cluster_operator.h"
#include "cluster_regions.h"
#include "cluster_transfers.h"
#include "cluster_watch.h"
#include "cluster_watchers.h"
#include "disk_sim.h"
#include "journal/raft/replica_private.h"
#include "journal/raft/replica_renew.h"

enum {
    STEPS = 200,
    OBJECT_SEEDS_ONE_IN = 4,
    REDIS_SEEDS_ONE_IN = 4,
    REDIS_SEED_MIN = 1000, /* Those below are the fixed seeds of ./check and of the mutations. */
    HEALING_SEEDS_ONE_IN = 9,
    ACCOUNT_SEEDS_ONE_IN = 11,
    LINK_SEEDS_ONE_IN = 13,
    REGIONS_SEEDS_ONE_IN = 4, /* of those in which no majority is lost */
    SETTLE_MS = 10 * 1000,
    REPAIR_MS = 60 * 1000,
};

/* What a seed has beside the faults that lose nothing. */
typedef struct Theme {
    bool is_bootstrapping; /* the faults begin at once */
    bool has_moves;        /* streams are scaled and moved, and their peers removed */
    bool has_damage;       /* the victim's store loses data, once */
    bool has_removal; /* the victim is removed from the cluster, and joins with an empty store */
    bool has_rescue;  /* all servers but the victim lose their stores */
    bool has_wrong_clock; /* the clock of server 0 is off by days, now and then */
    bool has_evacuations; /* if the seed has healing */
} Theme;

static const Theme themes[] = {
    {0},
    {.is_bootstrapping = true},
    {.has_moves = true},
    {.has_damage = true},
    {.has_moves = true, .has_damage = true},
    {.has_moves = true, .has_removal = true},
    {.has_rescue = true},
};

static uint64_t seed_now;
static Theme theme;
static unsigned fault_kinds; /* a bit each */
static bool is_rescuing, has_ambushes;
static unsigned victim;       /* a server */
static bool has_objects;      /* S3 clients run beside those of streams */
static bool has_healing;      /* servers flap and are healed, and the cluster is balanced */
static bool has_broken_links; /* single links stay broken, or come and go */
static Book *bucket;          /* theirs, once it exists */
static bool has_redis;        /* Redis clients run beside those of streams. */
static Book *database;        /* It is theirs, once it exists. */

static bool has_bucket(void) {
    return bucket && !bucket->is_written_off;
}

static unsigned any_replicas(void) {
    bool needs_three = theme.has_damage || theme.has_removal || theme.has_wrong_clock;
    unsigned least = theme.has_rescue ? world.count : needs_three ? 3 : 1;
    if (needs_three && regions_are_used())
        return 3;
    return regions_fit_replicas(
        pick(2) && least <= 3 ? 3 : least + pick(world.count - theme.has_removal - least + 1));
}

static void make_buckets(unsigned replicas) {
    if (has_redis) {
        database_choose_limit();
        database = database_create(replicas, replicas);
    }
    if (!has_objects)
        return;
    bucket = sim_bucket_create(replicas);
    if (pick(2))
        sim_bucket_keep_versions();
}

static void use_buckets(void) {
    while (database_exists() && pick(2))
        database_use(pick(world.count));
    while (has_bucket() && pick(5) < 2)
        sim_bucket_use(pick(world.count));
}

/* An update would have to repeat the S3 bucket's settings, so that one is not scaled. */
static void disturb_bucket(unsigned via, Book *book) {
    if (theme.has_moves && book == database && pick(4) == 0)
        database_scale(via, any_replicas());
    else if (theme.has_moves && pick(2))
        (void)(pick(3) ? client_move(via, book) : client_remove_peer(via, book, pick(world.count)));
    else if (pick(2) && server_that_leads(book->name) != NOBODY)
        fault_any(server_that_leads(book->name), fault_kinds);
    else
        (void)client_step_down(via, book);
}

Book *cluster_make_book(BookKind kind, unsigned replicas) {
    Book *book = client_new_book(kind, replicas);
    if (!client_wait(client_create(pick(world.count), book)))
        seed_fail("a healthy cluster does not create %s", book->name);
    return book;
}

Book *cluster_make_jumping_book(unsigned replicas) {
    Book *book = client_new_book(BOOK_BUCKET, replicas);
    book->jumps = true;
    if (!client_wait(client_create(pick(world.count), book)))
        seed_fail("a healthy cluster does not create %s", book->name);
    return book;
}

void cluster_finish(void) {
    healing_configure(0, 0); /* the audit needs leaders that stay */
    fault_heal_all();
    watch_until_settled(world.has_damage || theme.has_moves || has_healing ? REPAIR_MS : SETTLE_MS);
    if (has_broken_links)
        links_audit();
    transfers_audit();
    watch_audit();
    regions_audit();
    database_audit();
    if (has_bucket())
        sim_bucket_audit();
}

/* NULL: there is none. */
static Book *any_book(void) {
    for (unsigned i = 0, first = pick(BOOKS_MAX); i < ledger.book_count; i++) {
        Book *book = &ledger.books[(first + i) % ledger.book_count];
        if (book_is_live(book))
            return book;
    }
    return NULL;
}

/* origin may be NULL. */
static Book *any_new_book(Book *origin) {
    unsigned replicas = any_replicas();
    if (origin && origin->kind == BOOK_LOG && !origin->origin)
        return client_new_follower(origin, replicas);
    if (origin && origin->kind == BOOK_QUEUE && !origin->is_origin && origin->has_consumer == NO) {
        origin->purge_asked = VALUES_MAX; /* the follower's acks remove messages */
        return client_new_follower(origin, replicas);
    }
    return client_new_book((BookKind)pick(BOOK_KINDS), replicas);
}

/* A fault may come between its beginning and its end. */
static void restore(unsigned via, Book *book) {
    if (!client_wait(client_begin_restore(via, book)))
        return;
    if (pick(2))
        fault_any(pick(world.count), fault_kinds);
    world_run(pick(pick(4) ? 20 : 1500));
    (void)client_end_restore(pick(world.count), book);
}

static void administer(unsigned via, Book *book) {
    unsigned what = pick(theme.has_moves ? 14 : 7);
    if (what < 2 || !book) {
        if (ledger.book_count < BOOKS_MAX && !theme.has_damage && !is_rescuing && pick(4) == 0)
            restore(via, any_new_book(NULL));
        else if (ledger.book_count < BOOKS_MAX)
            (void)client_create(via, any_new_book(book));
    } else if (what < 3) {
        (void)client_delete(via, book);
    } else if (what < 7) {
        (void)client_step_down(via, pick(4) ? book : NULL);
    } else if (what < 12) {
        (void)client_scale(via, book, any_replicas());
    } else {
        (void)client_remove_peer(via, book, pick(world.count));
    }
}

/* A queue that has a follower has no other consumer. */
static void use(unsigned via, Book *book) {
    Book *origin = book->origin ? book->origin : book;
    if (origin->kind == BOOK_QUEUE && origin->is_origin && book_is_live(origin))
        (void)client_publish(via, origin);
    else if (book->kind == BOOK_BUCKET && pick(2))
        transfers_do_anything(via, book);
    else
        client_do_anything(via, book);
    if (pick(4) == 0)
        client_look(pick(world.count), book);
}

static void join_anew(void) {
    server_end(victim, END_STOP);
    fault_wipe(victim);
    server_start(victim);
}

/* A removal that was asked for ends when the cluster is whole again. */
static void finish_removal(void) {
    enum { LEAVE_MS = 20 * 1000 };
    fault_heal_all();
    world_run(LEAVE_MS);
    if (server_is_removed(victim))
        join_anew();
}

static void use_any(unsigned via) {
    use_buckets();
    for (Book *book; (book = any_book()) != NULL && pick(4);)
        use(pick(2) ? via : pick(world.count), book);
}

static uint64_t any_while_ms(void) {
    return pick(pick(12) ? 20 : 1500);
}

/* Meets what server n has just begun with a request, or with a fault that mostly ends soon: before
 * or after the time-outs of elections and step-downs. Returns the next server that is ambushed. */
static unsigned ambush(unsigned n) {
    Book *book = any_book();
    seed_tell("n%u is ambushed\n", n);
    if (pick(4) == 0) {
        if (book && theme.has_moves && pick(3) == 0)
            (void)client_move(pick(world.count), book);
        else
            administer(pick(world.count), book);
        return ambush_run(any_while_ms());
    }
    unsigned hit = pick(3) ? n : pick(world.count);
    fault_any(hit, fault_kinds);
    use_any(n);
    unsigned next = ambush_run(pick(pick(2) ? 50 : 3500));
    if (next != NOBODY || pick(4) == 0)
        return next;
    fault_heal(hit);
    world_run(pick(40));
    use_any(n);
    return ambush_run(pick(500));
}

static void let_time_pass(void) {
    if (!has_ambushes) {
        world_run(any_while_ms());
        return;
    }
    for (unsigned n = ambush_run(any_while_ms()); n != NOBODY;)
        n = ambush(n);
}

/* No run lasts as long as it keeps its messages, so the ledger misses any that expire. */
static void make_book_with_an_age(void) {
    Book *book = client_new_book(BOOK_LOG, any_replicas());
    book->storage = "\"max_age\":7200000000000";
    if (!client_wait(client_create(pick(world.count), book)))
        seed_fail("a healthy cluster does not create %s", book->name);
}

static void set_wrong_clock(void) {
    enum { DAY_S = 24 * 3600 };
    static int64_t error_s;
    int64_t next_s = ((int64_t)pick(5) - 2) * DAY_S;
    fault_set_clock(0, next_s - error_s);
    error_s = next_s;
}

static void step(void) {
    unsigned what = pick(100), n = pick(world.count);
    Book *book = any_book();
    if (theme.has_wrong_clock && pick(20) == 0)
        set_wrong_clock();
    if (seed_now % ACCOUNT_SEEDS_ONE_IN == 0 && pick(20) == 0)
        fault_take_account(n);
    if (regions_are_used() && pick(25) == 0)
        regions_do_anything(theme.has_moves ? book : NULL);
    if (has_healing && pick(12) == 0)
        healing_do_anything(theme.has_evacuations, use_any);
    if (has_broken_links && pick(50) == 0)
        links_disturb(use_any);
    if (has_bucket() && pick(25) == 0)
        disturb_bucket(n, bucket);
    if (database_exists() && pick(15) == 0)
        disturb_bucket(n, database);
    use_buckets();
    if (what < 5) {
        unsigned leader = book && pick(2) ? watch_leader_of(book) : NOBODY;
        fault_any(leader == NOBODY ? n : leader, fault_kinds);
    } else if (what < 12) {
        fault_heal(n);
    } else if (what < 14) {
        fault_heal_all();
    } else if (what < 18) {
        administer(n, book);
    } else if (theme.has_removal && what < 20) {
        (void)client_remove_server(n, victim);
    } else if (theme.has_removal && what < 24 && server_is_removed(victim)) {
        join_anew();
    } else if (book && theme.has_moves && what < 30) {
        (void)(pick(4) ? client_move(n, book) : client_scale(n, book, any_replicas()));
    } else if (book) {
        do
            use(pick(world.count), book);
        while (pick(2));
    }
    let_time_pass();
}

/* A repair is complete when the peers have saved that it is, which they do each second. */
static void await_repair(void) {
    enum { SAVE_MS = 1000 };
    fault_heal_all();
    watch_until_settled(REPAIR_MS);
    world_run(SAVE_MS);
}

/* No file shows this loss. The victim counts as failed until it has caught up, so till then it is
 * the only server with faults: a second one would be a majority of some stream. The others may
 * have crashed together with it. */
static void lose_silently(void (*harm)(unsigned n)) {
    server_end(victim, (ServerEnd)pick(3));
    world_run(pick(2) * any_while_ms());
    harm(victim);
    for (unsigned n = 0; n < world.count; n++)
        if (pick(2))
            server_end(n, (ServerEnd)pick(3));
    fault_heal_all();
    for (unsigned left = pick(STEPS / 5); left > 0; left--) {
        const unsigned what = pick(10);
        if (what == 0)
            fault_any_of_one(victim);
        else if (what < 3)
            fault_heal(victim);
        else if (what == 3)
            (void)client_step_down(pick(world.count), any_book());
        else
            use_any(pick(world.count));
        world_run(any_while_ms());
    }
    await_repair();
}

/* A server that sees its loss must lose nothing more, whatever happens to the others meanwhile. */
static void damage(void) {
    static void (*const obvious[])(unsigned n) = {fault_wipe, fault_restore, fault_rot};
    static void (*const silent[])(unsigned n) = {fault_roll_back, damage_last_block, damage_files,
                                                 damage_files};
    unsigned kind = pick(8);
    if (kind < 3) {
        server_end(victim, (ServerEnd)pick(3));
        obvious[kind](victim);
    } else if (kind < 7) {
        lose_silently(silent[kind - 3]);
    } else {
        fault_heal(victim);
        damage_running(victim);
    }
}

static bool is_meta_member(unsigned n) {
    return world.servers[n].is_up &&
           journal_leader(catalog_group(world.servers[n].all[0]->jetstream->catalog));
}

static bool has_catalog(unsigned n) {
    return journal_last_entry(catalog_group(world.servers[n].all[0]->jetstream->catalog)).index;
}

/* NULL: the survivor has no replica of it, or is in the middle of a snapshot transfer. */
static const Stream *surviving_replica(unsigned survivor, const Book *book) {
    const Stream *stream = server_stream(survivor, book->name);
    return stream && ledger_book_of(stream) == book && !stream->group.snapshot_index &&
                   !book->is_written_off
               ? stream
               : NULL;
}

static bool loses_messages(unsigned survivor, const Book *book) {
    const Stream *stream = surviving_replica(survivor, book);
    return !stream || stream->state.last_seq < book->last_applied;
}

/* The other servers are gone. A follower may have messages whose sequences its origin will use
 * again, or lack some that a queue has removed for it. */
static void go_back_to(unsigned survivor) {
    enum { REQUESTS_END_MS = 4500 }; /* they name sequences, too */
    world_run(REQUESTS_END_MS);
    for (unsigned i = ledger.book_count; i-- > 0;) { /* followers before their origins */
        Book *book = &ledger.books[i], *origin = book->origin;
        const Stream *stream = surviving_replica(survivor, book);
        if (loses_messages(survivor, book))
            watchers_stop(book);
        objects_go_back_to(book, stream ? stream->state.last_seq : 0);
        database_go_back(book);
        if (!stream) {
            ledger_write_off(book);
            continue;
        }
        if (origin && (loses_messages(survivor, origin) || follower_has_seen_rollback(book) ||
                       (origin->kind == BOOK_QUEUE && loses_messages(survivor, book)))) {
            const Stream *rest = surviving_replica(survivor, origin);
            follower_note_rollback(book, stream, rest ? rest->state.last_seq : 0);
        }
        ledger_go_back_to(book, stream);
    }
    clients_forget();
    transfers_forget();
    watch_forget();
}

/* The survivor has all that was confirmed, or is anywhere behind. The others stay down until it
 * leads the meta group, as they could begin a cluster of their own; they return one by one, while
 * faults go on. */
void cluster_rescue(unsigned survivor, bool is_sudden) {
    enum { ASK_MS = 1000 };
    theme.has_rescue = true;
    fault_heal_all();
    if (!is_sudden || !has_catalog(survivor)) /* an empty server refuses a rescue */
        watch_until_settled(REPAIR_MS);
    for (unsigned n = 0; n < world.count; n++)
        if (n != survivor) {
            server_end(n, END_KILL);
            fault_wipe(n);
        }
    if (is_sudden)
        go_back_to(survivor);
    is_rescuing = true;
    for (unsigned n = survivor, asked = 0; asked < REPAIR_MS / ASK_MS; asked++) {
        for (Book *book; (book = any_book()) != NULL && pick(3);)
            (pick(4) ? use : administer)(survivor, book);
        if (pick(12) == 0) {
            server_end(survivor, (ServerEnd)pick(3));
            server_start(survivor);
        }
        (void)client_ask(survivor, NULL, "$JS.API.META.RESCUE", "{\"quorum_needed\":1}");
        world_run(pick(ASK_MS * 2));
        if (!is_meta_member(n))
            continue;
        if ((n = (n + 1) % world.count) == survivor) {
            is_rescuing = false;
            return;
        }
        server_start(n);
    }
    seed_fail("the meta group is not rescued");
}

static void run_steps(void) {
    victim = pick(world.count);
    unsigned backup_at = pick(STEPS / 2);
    unsigned damage_at = backup_at + pick(STEPS / 2);
    for (unsigned i = 0; i < STEPS; i++) {
        if (theme.has_damage && i == backup_at)
            fault_back_up(victim);
        if (theme.has_damage && i == damage_at)
            damage();
        step();
    }
}

/* One server is far from the others, or all are from each other. */
static void spread_servers(void) {
    static const unsigned round_trips_ms[] = {10, 80, 250};
    for (unsigned n = pick(2) ? 0 : pick(3), end = pick(2) ? n + 1 : SERVERS_MAX; n < end; n++)
        fault_move_away(n, round_trips_ms[pick(3)]);
}

static void choose_world(void) {
    world.has_large_payloads = has_objects || pick(6) == 0;
    world.repeats_payloads = pick(2);
    if (pick(3) == 0)
        spread_servers();
}

void cluster_run_operator(void) {
    choose_world();
    world_begin(3 + pick(2) * pick(3));
    watch_until_settled(SETTLE_MS);
    make_buckets(3);
    operator_run(use_any);
    cluster_finish();
}

void cluster_run_sudden_rescue(void) {
    theme.has_rescue = true;
    world_begin(3);
    watch_until_settled(SETTLE_MS);
    (void)cluster_make_book(BOOK_LOG, 3);
    for (unsigned i = 0; i < STEPS / 4; i++)
        step();
    cluster_rescue(pick(world.count), true);
    cluster_finish();
}

/* A region with the majority of the meta group takes its last changes of the catalog along, so
 * there are none just before it is lost. */
static void lose_region_and_return(unsigned from, unsigned to) {
    if (failover_needs_rescue(from) || failover_has_meta_majority(from))
        await_repair();
    for (unsigned left = pick(STEPS / 10); left > 0; left--) {
        world_run(any_while_ms());
        if (pick(6) == 0)
            fault_any(pick(world.count), fault_kinds);
        use_any(pick(world.count));
    }
    if (pick(3) == 0) { /* clients go on in both parts */
        regions_cut_off(from);
        for (unsigned left = pick(STEPS / 10); left > 0; left--, world_run(pick(200)))
            use_any(pick(world.count));
    }
    world_run(pick(50));
    failover_lose(from);
    if (pick(4) == 0)
        failover_restart(to);
    (void)failover_run(from, to, "force", use_any);
    if (pick(3) == 0)
        failover_start_without_link(from, pick(20 * 1000));
    failover_return(from, use_any);
}

void cluster_run_failovers(void) {
    fault_kinds = pick(UINT32_MAX);
    theme.has_moves = pick(2);
    has_ambushes = pick(2);
    regions_choose(false);
    regions_prepare_failovers();
    world.has_large_payloads = has_objects;
    world_begin(SERVERS_MAX);
    watch_until_settled(REPAIR_MS);
    make_buckets(any_replicas());
    for (unsigned count = 3 + pick(3); count > 0; count--)
        (void)cluster_make_book(pick(3) ? (BookKind)pick(BOOK_KINDS) : BOOK_BUCKET, any_replicas());
    (void)cluster_make_jumping_book(any_replicas());
    for (unsigned from = EAST; from <= WEST; from++) {
        const unsigned to = from == EAST ? WEST : EAST;
        const bool is_planned = pick(2);
        for (unsigned left = pick(STEPS / 3); left > 0; left--) {
            if (is_planned && pick(8) == 0)
                (void)failover_ask(pick(world.count), from, to, "move");
            step();
        }
        if (is_planned && pick(3)) {
            fault_heal_all();
            (void)failover_run(from, to, "move", use_any);
        } else {
            lose_region_and_return(from, to);
        }
    }
    theme.has_moves = true;
    cluster_finish();
}

/* An index file takes only whole pages of messages, which the steps alone rarely fill. */
static void put_books_on_index_files(void) {
    enum { BOOKS = 2, TOGETHER = 16, CHECKPOINT_MS = 200 };

    for (unsigned i = ledger.book_count, left = BOOKS; left && i-- > 0;) {
        Book *book = &ledger.books[i];
        if (book == bucket || book->origin || book->jumps || !book_is_live(book))
            continue;
        left--;
        for (unsigned n = 1; n <= MSG_PAGE_SLOTS; n++) {
            const Request *request = client_publish(0, book);
            if (n % TOGETHER == 0)
                (void)client_wait(request);
        }
        for (unsigned n = 0; n < world.count; n++) {
            Stream *stream = server_stream(n, book->name);
            if (!stream)
                continue;
            stream->group.wants_index_file = true;
            server_checkpoint(n);
        }
        world_run(CHECKPOINT_MS);
    }
}

static void run_faults(void) {
    fault_kinds = pick(UINT32_MAX);
    theme = themes[seed_now % (sizeof themes / sizeof themes[0])];
    theme.has_wrong_clock = seed_now % 5 == 0 && !theme.is_bootstrapping && !theme.has_rescue;
    has_ambushes = seed_now % 2 == 0;
    if (!theme.has_damage && !theme.has_rescue && pick(6) == 0) {
        world.sync_interval_ns = (uint64_t)(1 + pick(3)) * NS_PER_S;
        world.keeps_unsynced = true;
    }
    choose_world();
    theme.has_evacuations = true;
    bool needs_spare = has_healing || (theme.has_moves && (theme.has_damage || theme.has_removal));
    if (seed_now / 2 % REGIONS_SEEDS_ONE_IN == 1 && !theme.has_rescue)
        regions_choose(theme.has_damage || theme.has_removal || theme.has_wrong_clock);
    world_begin(regions_are_used() ? SERVERS_MAX
                : needs_spare      ? 4 + pick(2)
                                   : 3 + pick(2) * pick(3));
    if (!theme.is_bootstrapping) {
        watch_until_settled(SETTLE_MS);
        make_buckets(any_replicas());
        if (theme.has_wrong_clock)
            make_book_with_an_age();
        if (theme.has_rescue)
            (void)cluster_make_jumping_book(any_replicas());
        for (unsigned count = pick(3) ? 0 : 2 + pick(2); count > 0; count--)
            (void)cluster_make_book(BOOK_BUCKET, any_replicas()); /* for transfers */
        for (unsigned count = 1 + pick(3); count > 0; count--) {
            BookKind kind = (BookKind)pick(BOOK_KINDS);
            Book *book = cluster_make_book(kind, any_replicas());
            if (kind == BOOK_QUEUE && pick(2))
                (void)client_create(pick(world.count), any_new_book(book));
        }
        if (disk_sim_has_cold_index() && !world.has_large_payloads && seed_now % 3 == 0)
            put_books_on_index_files();
    }
    run_steps();
    if (theme.is_bootstrapping && (has_objects || has_redis) &&
        ledger.book_count + has_objects + 2 * has_redis <= BOOKS_MAX) {
        await_repair();
        make_buckets(any_replicas());
        run_steps();
    }
    if (theme.has_damage && pick(2)) { /* as soon as the first victim has healed, another one */
        await_repair();
        run_steps();
    }
    for (unsigned count = theme.has_rescue ? 1 + pick(2) : 0; count > 0; count--) {
        const bool is_sudden = pick(2);
        cluster_rescue(pick(world.count), is_sudden);
        run_steps();
    }
    if (theme.has_removal)
        finish_removal();
    cluster_finish();
}

static void run_any_faults(void) {
    const unsigned percent = pick(100);

    has_healing |= seed_now % HEALING_SEEDS_ONE_IN == 0;
    has_broken_links |= seed_now % LINK_SEEDS_ONE_IN == 0;
    if (has_healing)
        healing_configure(1000 + pick(2) * pick(3000), 1000 + pick(4000));
    if (percent < 25)
        cluster_run_failovers();
    else if (percent < 35)
        cluster_run_operator();
    else
        run_faults();
}

void cluster_run_with_healing(void) {
    has_healing = true;
    has_objects = pick(OBJECT_SEEDS_ONE_IN) == 0;
    run_any_faults();
}

void cluster_run_with_broken_links(void) {
    has_broken_links = true;
    has_objects = pick(OBJECT_SEEDS_ONE_IN) == 0;
    run_any_faults();
}

void cluster_run_with_objects(void) {
    has_objects = true;
    run_any_faults();
}

void cluster_run_with_redis(void) {
    has_redis = true;
    run_any_faults();
}

/* Clients and faults are chosen independently, except in four runs that bring their own. */
void cluster_run_random(void) {
    static ClusterRun *const whole_runs[] = {cluster_run_majority_failure, cluster_run_objects,
                                             cluster_run_versions};

    has_redis = seed_now >= REDIS_SEED_MIN &&
                hash_checksum(&seed_now, sizeof seed_now) % REDIS_SEEDS_ONE_IN == 0;
    if (has_redis && pick(4) == 0)
        cluster_run_redis();
    else if (pick(20) == 0)
        whole_runs[pick(3)]();
    else if (pick(OBJECT_SEEDS_ONE_IN) == 0)
        cluster_run_with_objects();
    else
        run_any_faults();
}

bool cluster_seed(ClusterRun *run, uint64_t seed, bool is_telling, char *out_problem,
                  size_t problem_size) {
    seed_now = seed;
    return seed_run_apart(seed, is_telling, run, out_problem, problem_size);
}
