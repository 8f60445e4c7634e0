#include "takeover/takeover_plan.h"

#include "base/hash.h"
#include "base/log.h"
#include "base/sort.h"

static bool has_longer_log(const Inventory *a, const Inventory *b) {
    if (a->term != b->term)
        return a->term > b->term;
    return a->index != b->index ? a->index > b->index : slice_compare(a->server, b->server) < 0;
}

const Inventory *takeover_plan_newest(const Inventory *const *all, size_t count) {
    const Inventory *newest = all[0];
    for (size_t i = 1; i < count; i++)
        if (has_longer_log(all[i], newest))
            newest = all[i];
    return newest;
}

static int compare_streams(const InventoryItem *a, const InventoryItem *b) {
    int order = slice_compare(a->account, b->account);
    return order ? order : slice_compare(a->stream, b->stream);
}

static int compare_names(const InventoryItem *a, const InventoryItem *b) {
    int order = compare_streams(a, b);
    return order ? order : slice_compare(a->consumer, b->consumer);
}

/* A stream comes before its consumers, and an assignment before the replicas. */
static int compare_items(const void *left, const void *right) {
    const InventoryItem *a = *(const InventoryItem *const *)left;
    const InventoryItem *b = *(const InventoryItem *const *)right;
    int order = compare_names(a, b);
    return order ? order : (int)a->kind - (int)b->kind;
}

/* The replica is of an earlier stream or consumer with that name. */
static bool is_superseded(const InventoryItem *replica, const InventoryItem *assignment) {
    return assignment && replica->assigned_ns && replica->assigned_ns != assignment->assigned_ns;
}

/* Equal replicas share the work, and with it the leads, among their servers. */
static uint64_t tiebreak(const InventoryItem *replica) {
    const Slice server = replica->inventory->server;
    const uint64_t both[] = {hash_checksum(server.ptr, server.len),
                             hash_checksum(replica->stream.ptr, replica->stream.len)};
    return hash_checksum(both, sizeof both);
}

static bool is_newer(const InventoryItem *a, const InventoryItem *b,
                     const InventoryItem *assignment) {
    if (is_superseded(a, assignment) != is_superseded(b, assignment))
        return is_superseded(b, assignment);
    for (size_t i = 0; i < PROGRESS_LEN; i++)
        if (a->progress[i] != b->progress[i])
            return a->progress[i] > b->progress[i];
    return a->consumer.len ? has_longer_log(a->inventory, b->inventory) : tiebreak(a) > tiebreak(b);
}

static void consider(PlanChoice *choice, const InventoryItem *item, const Inventory *own) {
    if (item->kind == ITEM_ASSIGNMENT) {
        choice->assignment = item;
    } else if (item->assigned_ns && !choice->assignment) {
        if (item->inventory == own && !item->consumer.len)
            LOG_WARNING("stream is not taken over, as it was deleted while this server was down:",
                        "account=%.*s stream=%.*s", SLICE_ARG(item->account),
                        SLICE_ARG(item->stream));
    } else if (!choice->replica || is_newer(item, choice->replica, choice->assignment)) {
        choice->replica = item;
    }
}

/* A stream stays in the cluster of the server that restores it, so that matters without files too.
 */
static const Inventory *restorer_of(const InventoryItem *stream, const Inventory *const *all,
                                    size_t count) {
    const Inventory *best = stream->inventory;
    for (size_t i = 0; stream->kind == ITEM_ASSIGNMENT && i < count; i++) {
        const Nearness its = inventory_nearness(all[i], stream),
                       so_far = inventory_nearness(best, stream);
        if (its > so_far || (its == so_far && has_longer_log(all[i], best)))
            best = all[i];
    }
    return best;
}

static void add(TakeoverPlan *plan, PlanChoice choice, const Inventory *const *all, size_t count,
                const Inventory *own) {
    const InventoryItem *item = plan_item(&choice);
    PlannedStream *last = plan->len ? &plan->at[plan->len - 1] : NULL;
    if (!item)
        return;
    if (!item->consumer.len && restorer_of(item, all, count) == own)
        vec_push(plan, ((PlannedStream){.choice = choice}));
    else if (last && compare_streams(item, plan_item(&last->choice)) == 0)
        vec_push(&last->consumers, choice);
}

TakeoverPlan takeover_plan_make(const Inventory *const *all, size_t count, const Inventory *own) {
    const Inventory *newest = takeover_plan_newest(all, count);
    VEC(const InventoryItem *) items = {0};
    TakeoverPlan plan = {0};

    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < all[i]->count; k++)
            if (all[i] == newest || all[i]->items[k].kind == ITEM_REPLICA)
                vec_push(&items, &all[i]->items[k]);
    sort_vec(&items, compare_items);
    for (size_t i = 0; i < items.len;) {
        const InventoryItem *first = items.at[i];
        PlanChoice choice = {0};
        for (; i < items.len && compare_names(items.at[i], first) == 0; i++)
            consider(&choice, items.at[i], own);
        add(&plan, choice, all, count, own);
    }
    vec_done(&items);
    return plan;
}

void takeover_plan_done(TakeoverPlan *plan) {
    for (size_t i = 0; i < plan->len; i++)
        vec_done(&plan->at[i].consumers);
    vec_done(plan);
}
