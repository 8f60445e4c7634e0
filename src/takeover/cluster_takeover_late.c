/* What a server still takes over when the others have finished without it. A stream that the
 * catalog lacks may have been deleted since, so it takes only those with a placeholder, and those
 * that nats-server has created after the placeholders. */
#include "takeover/cluster_takeover_private.h"

static bool has_placeholder(const ClusterTakeover *takeover, const InventoryItem *item) {
    return catalog_has_placeholder(takeover->catalog, item->account, item->stream);
}

static bool is_wanted(const ClusterTakeover *takeover, const InventoryItem *item) {
    if (item->consumer.len || (item->kind == ITEM_ASSIGNMENT &&
                               inventory_nearness(takeover->inventory, item) == NEAR_NOT))
        return false;
    return has_placeholder(takeover, item) ||
           (item->assigned_ns > takeover->left_behind_ns &&
            !catalog_group_of(takeover->catalog, item->account, item->stream));
}

bool takeover_late_begin(ClusterTakeover *takeover) {
    const Inventory *own = takeover->inventory;

    takeover->left_behind_ns = INT64_MAX;
    for (const InventoryItem *item = own->items; item < own->items + own->count; item++) {
        if (!is_wanted(takeover, item) || !has_placeholder(takeover, item))
            continue;
        const int64_t ns = catalog_created_ns(takeover->catalog, item->account, item->stream);
        if (ns < takeover->left_behind_ns)
            takeover->left_behind_ns = ns;
    }
    for (const InventoryItem *item = own->items; item < own->items + own->count; item++)
        if (is_wanted(takeover, item) &&
            (item->kind == ITEM_REPLICA || inventory_nearness(own, item) == NEAR_ASSIGNED))
            return true;
    return false;
}

bool takeover_late_awaits_server(const ClusterTakeover *takeover, const Inventory *newest,
                                 Buf *why) {
    for (const InventoryItem *item = newest->items; item < newest->items + newest->count; item++) {
        if (!is_wanted(takeover, item) || takeover_count_missing(takeover, item->peers) == 0)
            continue;
        buf_printf(why,
                   "waiting for all servers of stream '%.*s > %.*s' in cluster \"%.*s\". Start "
                   "Holdwater on them. If one is lost or renamed, restart with `takeover: partial`",
                   SLICE_ARG(item->account), SLICE_ARG(item->stream), SLICE_ARG(item->cluster));
        return true;
    }
    return false;
}

bool takeover_late_wants(const ClusterTakeover *takeover, const PlanChoice *choice) {
    const InventoryItem *item = choice->assignment ? choice->assignment : choice->replica;

    /* One that an earlier plan has restored may still lack replicas. */
    return is_wanted(takeover, item) || (choice->replica && takeover_group_of(takeover, item));
}
