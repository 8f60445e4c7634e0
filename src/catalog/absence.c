#include "catalog/absence.h"

#include "catalog/catalog_private.h"
#include "catalog/catalog_takeover.h"

/* A seed server that has lost its store names no other server. With a stream of its own, it could
 * not join its cluster again. */
static bool knows_all_streams(const Catalog *catalog, Buf *out_why) {
    const JetStream *js = catalog->js;

    if (catalog_takeover_wait(catalog).len || jetstream_awaits_catalog(js))
        return false;
    if (catalog->members)
        return catalog_has_caught_up(catalog) && !catalog_is_shut_out(catalog);
    if (jetstream_is_yet_to_join(js))
        return false;
    if (js->remote_ops && catalog->assets.len == 0)
        buf_append_lit(out_why, "this server has a cluster block, and waits for another server");
    else if (js->losses || journal_store_needs_repair(js->store))
        buf_append_lit(out_why, "the store is damaged and may have lost it: see the log");
    else
        return true;
    return false;
}

static bool is_being_restored(const Catalog *catalog, Slice account, Slice stream, Buf *out_why) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &value);) {
        const Asset *asset = value;
        if (slice_equal(asset_account(asset), account) &&
            slice_equal(asset->config->name, stream)) {
            buf_append_lit(out_why, "it is being restored");
            return true;
        }
    }
    return false;
}

/* A new stream of that name would also make the transfer fail. */
static bool may_await_transfer(const Catalog *catalog, Slice stream, Buf *out_why) {
    Slice account;
    void *value;

    for (size_t at = 0; map_next(&catalog->accounts, &at, &account, &value);) {
        const AccountAssets *assets = value;
        if (assets->is_unserved && catalog_find(catalog, account, stream)) {
            buf_printf(out_why,
                       "the former account %.*s has one of that name: see `holdwater transfer`",
                       SLICE_ARG(account));
            return true;
        }
    }
    return false;
}

bool absence_is_certain(const Catalog *catalog, Slice account, Slice stream, Buf *out_why) {
    return knows_all_streams(catalog, out_why) &&
           !is_being_restored(catalog, account, stream, out_why) &&
           !may_await_transfer(catalog, stream, out_why);
}
