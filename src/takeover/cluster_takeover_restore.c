/* A member restores its share of the plan into the cluster, a few streams at a time. */
#include "base/log.h"
#include "takeover/cluster_takeover_private.h"

#define REQUEST_AGAIN_NS ((uint64_t)2 * NS_PER_S)
#define TRY_AGAIN_NS     ((uint64_t)5 * NS_PER_S)

static const InventoryItem *item_of(const ClusterTakeover *takeover, const StreamRestore *restore) {
    return plan_item(&takeover->plan.at[restore - takeover->restores].choice);
}

uint32_t takeover_group_of(const ClusterTakeover *takeover, const InventoryItem *item) {
    return catalog_has_placeholder(takeover->catalog, item->account, item->stream)
               ? 0
               : catalog_group_of(takeover->catalog, item->account, item->stream);
}

/* A server that is missing may have the stream's files. One in memory has none, and waits only for
 * a server of its cluster. */
static bool stays_offline(const ClusterTakeover *takeover, const InventoryItem *item,
                          const StreamConfig *config) {
    if (item->kind == ITEM_REPLICA || (config->storage == STORAGE_MEMORY &&
                                       inventory_nearness(takeover->inventory, item) != NEAR_NOT))
        return false;
    return takeover->hooks.is_late ||
           (takeover->lacks_members && takeover_count_missing(takeover, item->peers) > 0);
}

static bool has_its_placeholder(const ClusterTakeover *takeover, const StreamRestore *restore) {
    const InventoryItem *item = item_of(takeover, restore);
    return restore->goal == GOAL_PLACEHOLDER &&
           catalog_has_placeholder(takeover->catalog, item->account, item->stream);
}

/* With `takeover: partial` a stream is left out when it fails twice in the same way. */
static void fail(ClusterTakeover *takeover, StreamRestore *restore, Slice why) {
    const InventoryItem *item = item_of(takeover, restore);
    if (takeover->source.is_partial && slice_equal(why, buf_slice(&restore->failure)))
        restore->goal = GOAL_LEFT_OUT;
    restore->due_ns = takeover->home->now_ns + TRY_AGAIN_NS;
    buf_clear(&restore->failure);
    buf_append(&restore->failure, why);
    if (restore->goal == GOAL_LEFT_OUT)
        LOG_ERR("not taken over:", "account=%.*s stream=%.*s: %.*s", SLICE_ARG(item->account),
                SLICE_ARG(item->stream), SLICE_ARG(why));
}

static void close_archive(ClusterTakeover *takeover, StreamRestore *restore) {
    planned_archive_free(restore->archive);
    restore->archive = NULL;
    takeover->running--;
}

static void note_restored(ClusterTakeover *takeover, const InventoryItem *item,
                          const PlannedArchive *archive) {
    takeover->restored++;
    if (item->kind == ITEM_ASSIGNMENT && archive->config->storage != STORAGE_MEMORY)
        LOG_ERR("stream begins empty, as no server has its files:", "account=%.*s stream=%.*s",
                SLICE_ARG(item->account), SLICE_ARG(item->stream));
    LOG_INFO("stream taken over",
             "account=%.*s name=%.*s messages=%llu consumers=%zu bytes=%llu replicas=%d",
             SLICE_ARG(item->account), SLICE_ARG(item->stream),
             (unsigned long long)archive->report.messages, archive->consumers,
             (unsigned long long)archive->report.bytes, (int)archive->config->num_replicas);
}

/* Empty: nothing. A placeholder needs no account: its region may be the only one that has it. */
static Slice find_obstacle(const ClusterTakeover *takeover, const StreamRestore *restore) {
    const Slice account = item_of(takeover, restore)->account;
    const PlannedArchive *archive = restore->archive;
    const JetStream *js = takeover->home->jetstream;

    if (restore->goal == GOAL_PLACEHOLDER && !jetstream_has_level(js, PLACEHOLDER_LEVEL))
        return LIT("its servers are missing, and it can wait for them only at cluster level 10; "
                   "see max_cluster_level");
    if (restore->goal == GOAL_STREAM && !jetstream_enabled_account(js, account))
        return LIT("this server lacks the account, or JetStream for it");
    return catalog_takeover_check(takeover->catalog, account, archive->config, archive->first_seq)
        .text;
}

static void request(ClusterTakeover *takeover, StreamRestore *restore) {
    const InventoryItem *item = item_of(takeover, restore);
    const StreamConfig *config = restore->archive->config;

    restore->goal = stays_offline(takeover, item, config) ? GOAL_PLACEHOLDER : GOAL_STREAM;
    const Slice obstacle = find_obstacle(takeover, restore);
    if (obstacle.len) {
        fail(takeover, restore, obstacle);
        close_archive(takeover, restore);
        return;
    }
    restore->due_ns = takeover->home->now_ns + REQUEST_AGAIN_NS;
    if (restore->goal == GOAL_PLACEHOLDER)
        takeover_request_placeholder(takeover, item, config);
    else
        takeover_request_stream(takeover, item->account, config);
}

static void tend(ClusterTakeover *takeover, StreamRestore *restore) {
    const InventoryItem *item = item_of(takeover, restore);
    const PlannedArchive *archive = restore->archive;
    const uint64_t phase = atomic_count_observe(&archive->phase);
    const bool exists = takeover_group_of(takeover, item) != 0;

    if (phase == PLANNED_ENDED) {
        if (archive->failure.len)
            fail(takeover, restore, buf_slice(&archive->failure));
        else if (exists)
            note_restored(takeover, item, archive);
        close_archive(takeover, restore);
    } else if (phase == PLANNED_OPEN && has_its_placeholder(takeover, restore)) {
        LOG_WARNING("stream stays offline, as its servers are missing:",
                    "account=%.*s stream=%.*s cluster=%.*s next=\"start Holdwater on them; if "
                    "their files are lost, delete the stream\"",
                    SLICE_ARG(item->account), SLICE_ARG(item->stream), SLICE_ARG(item->cluster));
        close_archive(takeover, restore);
    } else if (phase == PLANNED_OPEN && (exists || takeover->status.plan_sum == 0)) {
        close_archive(takeover, restore);
    } else if (phase == PLANNED_OPEN && takeover->home->now_ns >= restore->due_ns) {
        request(takeover, restore);
    }
}

void takeover_tend_restores(ClusterTakeover *takeover) {
    for (size_t i = 0; i < takeover->plan.len; i++)
        if (takeover->restores[i].archive)
            tend(takeover, &takeover->restores[i]);
}

static void begin(ClusterTakeover *takeover, StreamRestore *restore, const PlannedStream *planned) {
    const Slice account = plan_item(&planned->choice)->account;
    if (restore->archive || takeover->running == TAKEOVER_RESTORES_MAX ||
        takeover->home->now_ns < restore->due_ns)
        return;
    if (takeover->want_account && !jetstream_enabled_account(takeover->home->jetstream, account))
        takeover->want_account(takeover->cookie, takeover->home, account);
    restore->archive = planned_archive_new(&takeover->source, planned, takeover->home);
    takeover->running++;
}

bool takeover_restore_plan(ClusterTakeover *takeover, Buf *why) {
    const StreamRestore *failed = NULL;
    size_t done = 0;

    for (size_t i = 0; i < takeover->plan.len; i++) {
        StreamRestore *restore = &takeover->restores[i];
        const InventoryItem *item = item_of(takeover, restore);
        const uint32_t group =
            restore->goal == GOAL_LEFT_OUT ? 0 : takeover_group_of(takeover, item);
        if (group || restore->goal == GOAL_LEFT_OUT || has_its_placeholder(takeover, restore)) {
            done +=
                !restore->archive && (!group || catalog_has_replicated(takeover->catalog, group));
            continue;
        }
        begin(takeover, restore, &takeover->plan.at[i]);
        if (restore->failure.len && !restore->archive)
            failed = restore;
    }
    if (failed)
        buf_printf(why,
                   "stream '%.*s > %.*s' cannot be restored: %.*s. Correct that, or restart with "
                   "`takeover: partial` in the jetstream block to continue without it",
                   SLICE_ARG(item_of(takeover, failed)->account),
                   SLICE_ARG(item_of(takeover, failed)->stream),
                   SLICE_ARG(buf_slice(&failed->failure)));
    else if (done < takeover->plan.len)
        buf_printf(why, "this server has restored and replicated %zu of its %zu streams", done,
                   takeover->plan.len);
    return done == takeover->plan.len;
}

LocalArchive *takeover_claim(CatalogTakeover *hooks, Slice account, Slice stream) {
    ClusterTakeover *takeover = CONTAINER_OF(hooks, ClusterTakeover, hooks);
    for (size_t i = 0; i < takeover->plan.len; i++) {
        PlannedArchive *archive = takeover->restores[i].archive;
        const InventoryItem *item = plan_item(&takeover->plan.at[i].choice);
        if (!archive || atomic_count_observe(&archive->phase) != PLANNED_OPEN ||
            !slice_equal(item->account, account) || !slice_equal(item->stream, stream))
            continue;
        atomic_count_publish(&archive->phase, PLANNED_READING);
        return &archive->archive;
    }
    return NULL;
}

void takeover_drop_plan(ClusterTakeover *takeover) {
    for (size_t i = 0; i < takeover->plan.len; i++) {
        planned_archive_free(takeover->restores[i].archive);
        buf_done(&takeover->restores[i].failure);
    }
    mem_free(takeover->restores);
    takeover->restores = NULL;
    takeover_plan_done(&takeover->plan);
}
