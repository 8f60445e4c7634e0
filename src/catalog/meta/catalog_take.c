/* Installs the leader's snapshot of the catalog, when this server lacks entries that no log has any
 * more. A stream that the snapshot lacks was deleted meanwhile. */
#include <string.h>

#include "base/vec.h"
#include "catalog/account_change.h"
#include "catalog/catalog_private.h"
#include "catalog/meta/reassign.h"

void catalog_remove_asset(Catalog *catalog, Asset *asset) {
    const Removal removal = removal_of_snapshot(asset_account(asset), &catalog->group);

    if (catalog->is_started) {
        catalog_tell_removed(catalog, asset, &removal, NULL);
    } else {
        Stream *stream = catalog_stream_of(catalog, asset->group);
        if (stream)
            stream_discard(stream, &removal);
    }
    catalog_erase(catalog, asset);
    asset_free(asset);
}

/* Takes config. */
static void add_asset(Catalog *catalog, Slice key, const AssetFacts *facts, StreamConfig *config) {
    Asset *asset = asset_new(catalog, key, facts, config);
    catalog_insert(catalog, asset);
    if (!catalog->is_started)
        (void)catalog_make_stream(catalog, asset);
    else if (asset->account)
        catalog_tell_added(catalog, asset, NULL);
}

void catalog_take_transfers(Catalog *catalog, const TransferredAsset *list, size_t count) {
    for (size_t i = 0; i < count; i++)
        account_change_begin(catalog, list[i].asset);
    for (size_t i = 0; i < count; i++) {
        Asset *named = catalog_find(catalog, list[i].account, list[i].asset->config->name);
        if (named) /* it was deleted to make way */
            catalog_remove_asset(catalog, named);
        account_change_finish(catalog, list[i].asset, list[i].account);
    }
}

Status catalog_take_asset(Catalog *catalog, Slice key, const AssetFacts *facts,
                          StreamConfig *config) {
    Asset *known = map64_get(&catalog->by_group, facts->group);
    /* A restore takes its name only at its end: another stream may have it. */
    Asset *named = facts->is_hidden ? NULL : map_get(&catalog->assets, key);

    if (named && named != known) /* deleted, and made anew */
        catalog_remove_asset(catalog, named);
    if (known && facts->is_hidden) { /* a rescue of the meta group has lost the restore's end */
        catalog_remove_asset(catalog, known);
        known = NULL;
    }
    Asset *hidden = map64_get(&catalog->hidden, facts->group);
    if (hidden && !facts->is_hidden && !slice_equal(asset_key(hidden), key) &&
        asset_key_fits(key, hidden->config)) { /* restored, and then transferred */
        catalog_apply_reveal(catalog, asset_key(hidden), facts, NULL);
        const TransferredAsset one = {map64_get(&catalog->by_group, facts->group),
                                      slice_first(key, key.len - config->name.len - 1)};
        catalog_take_transfers(catalog, &one, one.asset != NULL);
        known = map64_get(&catalog->by_group, facts->group);
    }
    if (!facts->is_hidden &&
        map64_get(&catalog->hidden, facts->group)) { /* its restore has ended */
        catalog_apply_reveal(catalog, key, facts, NULL);
        known = map64_get(&catalog->by_group, facts->group);
    }
    /* A rescue of the meta group may have lost all changes, and so gone back to epoch 0. */
    if (known && (facts->assignment.epoch > 0 || known->assignment.epoch > 0) &&
        !assignment_equal(&known->assignment, &facts->assignment)) {
        asset_read_origin(known, facts);
        reassign(catalog, known, &facts->assignment);
    }
    if (facts->is_hidden) {
        if (map64_get(&catalog->hidden, facts->group))
            stream_config_free(config);
        else
            catalog_apply_hidden(catalog, key, facts, config, NULL);
    } else if (!known) {
        add_asset(catalog, key, facts, config);
    } else if (stream_config_equal(known->config, config)) {
        stream_config_free(config);
    } else {
        catalog_change_config(catalog, known, config);
        if (catalog->is_started && known->account) {
            catalog_tell_config(catalog, known, NULL);
            catalog_tell_led(catalog, known); /* for StreamRef.replication */
        }
    }
    return OK;
}

void catalog_remove_others(Catalog *catalog, const Map64 *kept) {
    uint64_t group;
    void *asset;
    VEC(Asset *) gone = {0};
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (!map64_get(kept, group))
            vec_push(&gone, asset);
    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &asset);)
        if (!map64_get(kept, group))
            vec_push(&gone, asset);
    for (size_t i = 0; i < gone.len; i++)
        if (!catalog_apply_drop_hidden(catalog, gone.at[i]->group, NULL))
            catalog_remove_asset(catalog, gone.at[i]);
    vec_done(&gone);
}
