#include "takeover/cluster_takeover.h"

#include "base/hash.h"
#include "base/log.h"
#include "takeover/cluster_takeover_private.h"
#include "takeover/takeover_dir.h"

#define TICK_NS ((uint64_t)20 * NS_PER_MS)
#define TELL_NS ((uint64_t)200 * NS_PER_MS)
#define LOG_NS  ((uint64_t)10 * NS_PER_S)
/* With `takeover: partial` a former member is awaited for so long. */
#define PARTIAL_WAIT_NS ((uint64_t)30 * NS_PER_S)

/* ---- the plan ---- */

typedef struct Inventories {
    const Inventory *at[TAKEOVER_PEERS_MAX + 1];
    size_t count;
    uint64_t sum; /* never 0 */
} Inventories;

static void list_inventories(const ClusterTakeover *takeover, Inventories *out) {
    *out = (Inventories){{takeover->inventory}, 1, takeover->status.inventory_sum};
    for (size_t i = 0; i < takeover->peers.len; i++) {
        const TakeoverPeer *peer = &takeover->peers.at[i];
        if (!peer->inventory || peer->status.state == TAKEOVER_FINISHED)
            continue;
        out->at[out->count++] = peer->inventory;
        out->sum += peer->status.inventory_sum;
    }
    out->sum |= 1;
}

static bool awaits_member(const ClusterTakeover *takeover, Buf *why) {
    const Members *members = catalog_members(takeover->catalog);
    const Member *member;
    for (size_t i = 0; members && (member = members_at(members, i)) != NULL; i++)
        if (!member_is_gone(member) && !takeover_has_answered(takeover, member_name(member))) {
            buf_printf(why, "waiting for server \"%.*s\"", SLICE_ARG(member_name(member)));
            return true;
        }
    return false;
}

/* Servers may have been renamed: then the number of their stores counts. */
static size_t count_missing_members(const ClusterTakeover *takeover, const Inventories *all) {
    const Slice ids = takeover_plan_newest(all->at, all->count)->peers;
    return all->count >= ids.len / SERVER_ID_LEN ? 0 : takeover_count_missing(takeover, ids);
}

static bool awaits_former_member(const ClusterTakeover *takeover, const Inventories *all,
                                 Buf *why) {
    const Inventory *newest = takeover_plan_newest(all->at, all->count);
    if (takeover->source.is_partial &&
        takeover->home->now_ns - takeover->started_ns > PARTIAL_WAIT_NS)
        return false;
    if (takeover->hooks.is_late && newest->index)
        return !takeover->status.plan_sum && takeover_late_awaits_server(takeover, newest, why);
    const size_t count = newest->peers.len / SERVER_ID_LEN;
    const size_t missing = count_missing_members(takeover, all);
    if (missing == 0)
        return false;
    buf_printf(why, "waiting for %zu of its %zu servers; here are \"%.*s\"", missing, count,
               SLICE_ARG(takeover->inventory->server));
    for (size_t i = 0; i < takeover->peers.len; i++)
        buf_printf(why, ", \"%.*s\"", SLICE_ARG(takeover->peers.at[i].name));
    buf_append_lit(
        why, ". Start Holdwater on the others. If one is lost, start an empty server "
             "under its name. With `takeover: partial` their streams stay offline until they come");
    return true;
}

/* A server that comes late, or comes back with another store, changes the plan. */
static bool has_plan(ClusterTakeover *takeover, Buf *why) {
    Inventories all;
    list_inventories(takeover, &all);
    if (takeover->status.plan_sum != all.sum) {
        takeover->status.plan_sum = 0;
        takeover->status.state = TAKEOVER_WORKING;
    }
    if (awaits_former_member(takeover, &all, why) ||
        (!takeover->hooks.is_late && awaits_member(takeover, why)))
        return false;
    if (takeover->status.plan_sum)
        return true;
    if (takeover->running) {
        buf_append_lit(why, "waiting for restores to end, as the servers have changed");
        return false;
    }
    takeover_drop_plan(takeover);
    takeover->plan = takeover_plan_make(all.at, all.count, takeover->inventory);
    takeover->restores = mem_zalloc((takeover->plan.len + 1) * sizeof *takeover->restores);
    for (size_t i = 0; takeover->hooks.is_late && i < takeover->plan.len; i++)
        if (!takeover_late_wants(takeover, &takeover->plan.at[i].choice))
            takeover->restores[i].goal = GOAL_LEFT_OUT;
    takeover->lacks_members = count_missing_members(takeover, &all) > 0;
    takeover->status.plan_sum = all.sum;
    return true;
}

/* All members with a store have the same plan, and have come so far with it. */
static bool have_others_reached(const ClusterTakeover *takeover, TakeoverState state, Buf *why) {
    for (size_t i = 0; i < takeover->peers.len; i++) {
        const TakeoverPeer *peer = &takeover->peers.at[i];
        if (peer->status.state == TAKEOVER_NO_STORE || peer->status.state == TAKEOVER_FINISHED ||
            (peer->status.plan_sum == takeover->status.plan_sum && peer->status.state >= state))
            continue;
        buf_printf(why, "waiting for server \"%.*s\", whose log says more", SLICE_ARG(peer->name));
        return false;
    }
    return true;
}

static bool has_meta_leader(const ClusterTakeover *takeover, Buf *why) {
    const Members *members = catalog_members(takeover->catalog);
    if (members && members_leader(members))
        return true;
    buf_append_lit(why, "waiting for a meta leader, which needs all servers of the routes");
    return false;
}

static bool has_another_finished(const ClusterTakeover *takeover) {
    for (size_t i = 0; i < takeover->peers.len; i++)
        if (takeover->peers.at[i].status.state == TAKEOVER_FINISHED)
            return true;
    return false;
}

/* True: the cluster has all streams. */
static bool advance(ClusterTakeover *takeover, Buf *why) {
    takeover_tend_restores(takeover);
    if (!takeover->hooks.is_late && has_another_finished(takeover)) {
        takeover->status.plan_sum = 0;
        if (!has_meta_leader(takeover, why))
            return false;
        if (takeover->running || !catalog_has_caught_up(takeover->catalog)) {
            buf_append_lit(why, "catching up with the servers that have finished");
            return false;
        }
        takeover->hooks.is_late = takeover_late_begin(takeover);
        if (!takeover->hooks.is_late)
            return true;
    }
    if (!has_plan(takeover, why) || !has_meta_leader(takeover, why) ||
        !have_others_reached(takeover, TAKEOVER_WORKING, why))
        return false;
    if (takeover->status.state == TAKEOVER_WORKING && !takeover_restore_plan(takeover, why))
        return false;
    takeover->status.state = TAKEOVER_RESTORED;
    return have_others_reached(takeover, TAKEOVER_RESTORED, why);
}

/* ---- the end ---- */

/* A stream of the same name may have been in the cluster before this server came. */
static bool is_all_in_cluster(const ClusterTakeover *takeover) {
    bool is_all = !takeover->source.is_partial;
    if (takeover->status.state != TAKEOVER_RESTORED) {
        LOG_WARNING("The other servers have finished the takeover:",
                    "nothing more is taken from \"%s\". To look into it, run `holdwater import` "
                    "with -sd and start that store without a cluster block",
                    takeover->source.store.dir);
        is_all = false;
    }
    for (size_t i = 0; i < takeover->source.streams.len; i++) {
        const TakeoverStream *stream = &takeover->source.streams.at[i];
        const Slice account = stream->dir->account, name = stream->dir->name;
        const int64_t created_ns = catalog_created_ns(takeover->catalog, account, name);
        if (created_ns == stream->created_ns)
            continue;
        is_all = false;
        if (catalog_has_placeholder(takeover->catalog, account, name))
            LOG_WARNING("stream stays offline, and this server's replica was not used:",
                        "account=%.*s stream=%.*s next=\"its files stay; start Holdwater on its "
                        "other servers, under their old names\"",
                        SLICE_ARG(account), SLICE_ARG(name));
        else if (created_ns)
            LOG_INFO("this server's replica was not used, as the cluster's stream was created at "
                     "another time:",
                     "account=%.*s stream=%.*s", SLICE_ARG(account), SLICE_ARG(name));
        else if (takeover->hooks.is_late || takeover->status.state != TAKEOVER_RESTORED)
            LOG_WARNING("stream is not taken over, as the cluster has deleted it or never knew it:",
                        "account=%.*s stream=%.*s next=\"its files stay; `holdwater import` with "
                        "-sd makes a separate store of them\"",
                        SLICE_ARG(account), SLICE_ARG(name));
    }
    return is_all;
}

static void write_mark(OffloadJob *job) {
    ClusterTakeover *takeover = CONTAINER_OF(job, ClusterTakeover, mark_job);
    Status status = takeover_dir_end_cluster(&takeover->source, takeover->options.journal.log.dir,
                                             takeover->keeps_files);
    atomic_count_publish(&takeover->mark, status == OK ? MARK_WRITTEN : MARK_FAILED);
}

static void release(ClusterTakeover *takeover) {
    takeover_drop_plan(takeover);
    for (size_t i = 0; i < takeover->peers.len; i++)
        buf_done(&takeover->peers.at[i].received);
    vec_done(&takeover->peers);
    takeover_done(&takeover->source);
    cipher_options_forget(&takeover->options.journal.log.cipher);
    if (takeover->arena)
        arena_free(takeover->arena);
    takeover->arena = NULL;
    takeover->inventory = NULL;
    takeover->encoded = (Slice){0};
}

static void finish(ClusterTakeover *takeover) {
    LOG_INFO("Took over the cluster of nats-server:", "%zu streams, %zu of them from this server",
             catalog_stream_count(takeover->catalog), takeover->restored);
    takeover->status.state = TAKEOVER_FINISHED;
    takeover_tell_status(takeover, (Slice){0});
    release(takeover);
}

/* ---- the timer ---- */

static void tick(ClusterTakeover *takeover, MarkPhase mark) {
    const uint64_t now_ns = takeover->home->now_ns;
    const TakeoverStatus before = takeover->status;
    const bool is_log_due = now_ns - takeover->logged_ns >= LOG_NS;
    Buf *wait = &takeover->hooks.wait;

    buf_clear(wait);
    buf_append_lit(wait, "taking over the cluster of nats-server: ");
    const bool is_complete = mark == MARK_ABSENT && advance(takeover, wait);
    if (is_complete)
        takeover->keeps_files = !is_all_in_cluster(takeover);
    if (is_complete || mark != MARK_ABSENT)
        buf_append(wait, mark == MARK_FAILED ? LIT("the store's file TAKEOVER cannot be written")
                                             : LIT("finishing"));
    if (is_complete || (mark == MARK_FAILED && is_log_due)) {
        atomic_count_set(&takeover->mark, MARK_WRITING);
        offload_submit(takeover->options.journal.log.offload, &takeover->mark_job);
    }
    if (now_ns - takeover->told_ns >= TELL_NS || before.state != takeover->status.state ||
        before.plan_sum != takeover->status.plan_sum) {
        takeover->told_ns = now_ns;
        takeover_tell_status(takeover, (Slice){0});
    }
    if (is_log_due) {
        takeover->logged_ns = now_ns;
        LOG_WARNING("JetStream is", "%s", buf_text(wait));
    }
    timer_set(takeover->home, &takeover->timer, now_ns + TICK_NS);
}

static void on_timer(Timer *timer) {
    ClusterTakeover *takeover = CONTAINER_OF(timer, ClusterTakeover, timer);
    const MarkPhase mark = (MarkPhase)atomic_count_observe(&takeover->mark);

    if (takeover->inventory && mark != MARK_WRITTEN) {
        tick(takeover, mark);
        return;
    }
    if (takeover->inventory)
        finish(takeover);
    catalog_takeover_end_wait(takeover->catalog);
}

/* ---- set-up ---- */

ClusterTakeover *cluster_takeover_new(bool is_finished) {
    ClusterTakeover *takeover = mem_zalloc(sizeof *takeover);
    takeover->hooks = (CatalogTakeover){.on_message = takeover_on_message, .claim = takeover_claim};
    takeover->status.state = is_finished ? TAKEOVER_FINISHED : TAKEOVER_NO_STORE;
    timer_init(&takeover->timer, on_timer);
    return takeover;
}

ClusterTakeover *cluster_takeover_new_member(Takeover *source, Slice inventory) {
    ClusterTakeover *takeover = cluster_takeover_new(false);
    CipherOptions *cipher = &takeover->options.journal.log.cipher;

    takeover->arena = arena_new();
    takeover->options = *source->options;
    cipher->key = arena_copy(takeover->arena, cipher->key);
    cipher->key_before = arena_copy(takeover->arena, cipher->key_before);
    takeover->source = *source;
    takeover->source.options = &takeover->options;
    *source = (Takeover){0};
    takeover->encoded = arena_copy(takeover->arena, inventory);
    takeover->inventory =
        inventory_parse(takeover->options.server_name, inventory, takeover->arena);
    ASSERT(takeover->inventory != NULL);
    takeover->status =
        (TakeoverStatus){.state = TAKEOVER_WORKING,
                         .inventory_bytes = inventory.len,
                         .inventory_sum = hash_checksum(inventory.ptr, inventory.len)};
    buf_append_lit(&takeover->hooks.wait, "taking over the cluster of nats-server");
    return takeover;
}

void cluster_takeover_start(ClusterTakeover *takeover, JetStream *js, WantAccount *want_account,
                            void *cookie) {
    takeover->catalog = js->catalog;
    takeover->home = js->home;
    takeover->options.journal.log.dir = js->options->journal.log.dir;
    takeover->want_account = want_account;
    takeover->mark_job = (OffloadJob){.run = write_mark, .home = js->home};
    takeover->cookie = cookie;
    takeover->started_ns = takeover->logged_ns = clock_mono_ns();
    catalog_set_takeover(js->catalog, &takeover->hooks);
    if (takeover->inventory)
        timer_set(takeover->home, &takeover->timer, takeover->started_ns);
}

void cluster_takeover_free(ClusterTakeover *takeover) {
    if (!takeover)
        return;
    if (takeover->home)
        timer_cancel(takeover->home, &takeover->timer);
    release(takeover);
    buf_done(&takeover->hooks.wait);
    mem_free(takeover);
}
