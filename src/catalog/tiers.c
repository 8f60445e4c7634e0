#include "catalog/tiers.h"

#include <stdckdint.h>

#include "catalog/catalog_private.h"

static void reserve(TierStreams *sum, Storage storage, int64_t bytes) {
    if (ckd_add(&sum->reserved[storage], sum->reserved[storage], bytes))
        sum->reserved[storage] = INT64_MAX;
}

static void add(TierStreams *sum, const Asset *asset, int64_t replicas) {
    if (replicas != ALL_TIERS && asset->config->num_replicas != replicas)
        return;
    sum->count++;
    reserve(sum, asset->config->storage, (int64_t)stream_config_reserves(asset->config));
}

TierStreams tiers_count(const ApiCall *call, int64_t replicas) {
    enum { PAGE = 256 };
    const AccountAssets *account_assets =
        map_get(&call->js->catalog->accounts, account_name(call->account));
    TierStreams sum = {0};
    void *assets[PAGE];
    for (size_t from = 0; account_assets && from < account_assets->order.len; from += PAGE)
        for (size_t i = name_order_page(&account_assets->order, from, PAGE, assets); i-- > 0;)
            add(&sum, assets[i], replicas);
    return sum;
}

/* With those that are being restored or proposed. An update on its way counts as a stream of its
 * own: a call that is refused for that is tried again when the update is applied. */
static TierStreams count_with_pending(const ApiCall *call, int64_t replicas) {
    const Catalog *catalog = call->js->catalog;
    TierStreams sum = tiers_count(call, replicas);
    uint64_t group;
    void *asset;
    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &asset);)
        if (((const Asset *)asset)->account == call->account)
            add(&sum, asset, replicas);
    LIST_FOR_EACH(link, &catalog->proposals) {
        const Proposal *proposal = CONTAINER_OF(link, Proposal, link);
        if (proposal->account != account_index(call->account) || proposal->replicas != replicas)
            continue;
        sum.count++;
        reserve(&sum, proposal->storage, proposal->replica_reserve);
    }
    return sum;
}

ApiError tiers_check(const ApiCall *call, const StreamConfig *config, const StreamConfig *old) {
    const JetStreamAccountLimits *account =
        jetstream_limits(call->js->options, account_index(call->account));
    if (account->tiers == NULL)
        return API_OK;
    const JetStreamAccountLimits *tier = jetstream_tier(account, config->num_replicas);
    if (tier->is_absent)
        return api_error(JSNoLimitsErr);
    bool is_memory = config->storage == STORAGE_MEMORY;
    bool enters = old == NULL || old->num_replicas != config->num_replicas;
    TierStreams taken = count_with_pending(call, config->num_replicas);
    if (enters && tier->max_streams > 0 && taken.count >= tier->max_streams)
        return api_error(JSMaximumStreamsLimitErr);
    if (enters && tier->max_consumers > 0 && config->max_consumers > tier->max_consumers)
        return api_error(JSMaximumConsumersLimitErr);
    int64_t max = is_memory ? tier->max_memory : tier->max_file;
    int64_t more = (int64_t)stream_config_reserves(config) -
                   (enters ? 0 : (int64_t)stream_config_reserves(old));
    more += enters && more == 0; /* without max_bytes it needs a byte that nobody has reserved */
    if (max >= 0 && more > 0 && more > max - taken.reserved[config->storage])
        return api_error(is_memory ? JSMemoryResourcesExceededErr : JSStorageResourcesExceededErr);
    return API_OK;
}
