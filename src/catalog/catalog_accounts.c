/* The assets of each account: in the order of their names, and by the subjects they take. */

#include "base/slice_list.h"
#include "base/sort.h"
#include "catalog/alternates.h"
#include "catalog/bucket_settings.h"
#include "catalog/catalog_private.h"
#include "catalog/left_out_groups.h"
#include "catalog/meta/read_placement.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/start_wait.h"
#include "catalog/stream_list.h"
#include "journal/progress.h"
#include "proto/subject.h"
#include "stream/config/pattern_clash.h"
#include "stream/index/prefix_filter.h"

/* Sorting one asset costs as much as passing so many in the order of their names. */
enum { PASSED_PER_SORTED = 32 };

typedef VEC(Asset *) Assets;

/* cookie: the name of a stream that does not count. */
static bool has_another(void *cookie, FilterNode *node) {
    const Slice *but = cookie;
    for (size_t i = 0; i < node->slots.len; i++) {
        const Asset *asset = node->slots.at[i].owner;
        if (!slice_equal(asset->config->name, *but))
            return true;
    }
    return false;
}

bool catalog_overlaps(const Catalog *catalog, Slice account, const StreamConfig *config) {
    AccountAssets *account_assets = map_get(&catalog->accounts, account);
    Slice but = config->name;
    return account_assets && patterns_overlap_index(config->subjects, config->subject_count,
                                                    &account_assets->subjects, has_another, &but);
}

/* Another server that is online, and has not subscribed for its stream, has just started. */
static bool has_coming_leader(void *cookie, FilterNode *node) {
    const Catalog *catalog = cookie;
    for (size_t i = 0; i < node->slots.len; i++) {
        const Asset *asset = node->slots.at[i].owner;
        const RemoteServer *remote = catalog_remote_of(catalog, asset);
        if (assignment_is_replicated(&asset->assignment) ||
            (remote && catalog_is_online(catalog, remote->number)))
            return true;
    }
    return false;
}

static bool has_any(void *cookie, FilterNode *node) {
    (void)cookie;
    return node->slots.len > 0;
}

bool catalog_expects_leader(const Catalog *catalog, Slice account, Slice subject) {
    AccountAssets *assets = map_get(&catalog->accounts, account);
    bool is_starting = start_wait_holds_streams(catalog);

    return assets && filter_index_visit(&assets->subjects, subject,
                                        is_starting ? has_any : has_coming_leader, (void *)catalog);
}

static bool has_acks(void *cookie, FilterNode *node) {
    (void)cookie;
    for (size_t i = 0; i < node->slots.len; i++)
        if (!((const Asset *)node->slots.at[i].owner)->config->no_ack)
            return true;
    return false;
}

bool catalog_acks_subject(const Catalog *catalog, Slice account, Slice subject) {
    AccountAssets *assets = map_get(&catalog->accounts, account);
    return assets && filter_index_visit(&assets->subjects, subject, has_acks, NULL);
}

static bool collect(void *cookie, FilterNode *node) {
    for (size_t i = 0; i < node->slots.len; i++)
        map64_put(cookie, (uintptr_t)node->slots.at[i].owner, node->slots.at[i].owner);
    return false;
}

static int by_name(const void *a, const void *b) {
    const Asset *const *left = a, *const *right = b;
    return slice_compare((*left)->config->name, (*right)->config->name);
}

/* Those that overlap filter, each once, in the order of their names. */
static void find_overlapping(AccountAssets *account_assets, Slice filter, Assets *out_found) {
    const NameOrder *order = &account_assets->order;
    Map64 owners = {0};
    uint64_t key;
    void *asset;

    if (subject_is_valid(filter))
        (void)filter_index_visit_overlaps(&account_assets->subjects, filter, collect, &owners);
    if (owners.len * PASSED_PER_SORTED <= order->len) {
        for (size_t at = 0; map64_next(&owners, &at, &key, &asset);)
            vec_push(out_found, asset);
        sort_vec(out_found, by_name);
    } else {
        vec_reserve(out_found, order->len);
        const size_t count = name_order_page(order, 0, order->len, (void **)out_found->at);
        for (size_t i = 0; i < count; i++)
            if (map64_get(&owners, (uintptr_t)out_found->at[i]))
                out_found->at[out_found->len++] = out_found->at[i];
    }
    map64_done(&owners);
}

void catalog_page(const Catalog *catalog, Slice account, Slice filter, size_t max, Arena *arena,
                  AssetPage *page) {
    AccountAssets *account_assets = map_get(&catalog->accounts, account);
    Assets found = {0};
    if (account_assets && filter.len)
        find_overlapping(account_assets, filter, &found);
    page->total = filter.len ? found.len : account_assets ? account_assets->order.len : 0;
    page->offset = page->offset < page->total ? page->offset : page->total;
    max = max < page->total - page->offset ? max : page->total - page->offset;
    page->count = max;
    page->assets = arena_alloc(arena, (max + 1) * sizeof *page->assets);
    if (max > 0 && filter.len)
        memcpy(page->assets, found.at + page->offset, max * sizeof *page->assets);
    else if (max > 0)
        page->count =
            name_order_page(&account_assets->order, page->offset, max, (void **)page->assets);
    vec_done(&found);
}

size_t catalog_streams_after(const Catalog *catalog, Slice account, Slice after, size_t max,
                             Arena *arena, ListedStream **out_streams) {
    const AccountAssets *assets = map_get(&catalog->accounts, account);
    AssetPage page = {.offset = assets ? name_order_index_after(&assets->order, after) : 0};

    catalog_page(catalog, account, (Slice){0}, max, arena, &page);
    *out_streams = arena_alloc(arena, (page.count + 1) * sizeof **out_streams);
    for (size_t i = 0; i < page.count; i++)
        (*out_streams)[i] = (ListedStream){page.assets[i]->config, page.assets[i]->created_ns};
    return page.count;
}

static Slice asset_name(const void *asset) {
    return ((const Asset *)asset)->config->name;
}

static AccountAssets *need_account_assets(Catalog *catalog, Slice account) {
    AccountAssets *account_assets = map_get(&catalog->accounts, account);
    if (account_assets)
        return account_assets;
    account_assets = mem_zalloc(sizeof *account_assets + account.len);
    name_order_init(&account_assets->order, asset_name);
    account_assets->name_len = account.len;
    memcpy(account_assets->name, account.ptr, account.len);
    map_put(&catalog->accounts, slice_from(account_assets->name, account_assets->name_len),
            account_assets);
    return account_assets;
}

static void reserve(Reserves *reserves, const StreamConfig *config, int64_t sign) {
    int64_t bytes = sign * reserved_by_replicas(config);
    *(config->storage == STORAGE_MEMORY ? &reserves->memory : &reserves->file) += bytes;
}

static void index_subjects(Catalog *catalog, Asset *asset) {
    const StreamConfig *config = asset->config;
    asset->links = filter_index_add_list(&asset->account_assets->subjects, config->subjects,
                                         config->subject_count, NULL, asset);
    prefix_filter_add(catalog->js->subjects, asset_account(asset), config->subjects,
                      config->subject_count);
}

static void unindex_subjects(Catalog *catalog, Asset *asset) {
    const StreamConfig *config = asset->config;
    filter_index_remove_list(&asset->account_assets->subjects, asset->links);
    asset->links = NULL;
    prefix_filter_remove(catalog->js->subjects, asset_account(asset), config->subjects,
                         config->subject_count);
}

/* Adds (sign 1) or takes back (-1) what the limits and other streams know of a config. */
static void count_config(Catalog *catalog, Asset *asset, int sign) {
    reserve(&asset->account_assets->reserves, asset->config, sign);
    reserve(&catalog->reserves, asset->config, sign);
    catalog_count_replicas(catalog, asset, sign);
    alternates_note(catalog, asset, sign > 0);
    if (sign > 0 && asset->config->num_replicas == 1)
        map64_put(&catalog->single_copies, asset->group, asset);
    else
        (void)map64_remove(&catalog->single_copies, asset->group);
    if (sign > 0)
        catalog_note_backup_setting(catalog, asset);
}

void catalog_insert(Catalog *catalog, Asset *asset) {
    map_put(&catalog->assets, asset_key(asset), asset);
    map64_put(&catalog->by_group, asset->group, asset);
    asset->account_assets = need_account_assets(catalog, asset_account(asset));
    name_order_add(&asset->account_assets->order, asset);
    index_subjects(catalog, asset);
    count_config(catalog, asset, 1);
    if (catalog->members &&
        (asset->assignment.change != CHANGE_NONE || repair_is_due(catalog, asset) ||
         read_placement_is_due(catalog, asset)))
        reconciler_wake(catalog, asset);
    if (!catalog->is_started && asset->account && asset->config->storage == STORAGE_FILE)
        journal_progress_expect(catalog->js->options->journal.progress, asset_key(asset));
}

void catalog_unlink(Catalog *catalog, Asset *asset) {
    list_remove(&asset->unsettled);
    unindex_subjects(catalog, asset);
    count_config(catalog, asset, -1);
    name_order_remove(&asset->account_assets->order, asset);
    asset->account_assets = NULL;
    if (!catalog->is_started)
        journal_progress_drop(catalog->js->options->journal.progress, asset_key(asset));
    map_remove(&catalog->assets, asset_key(asset));
    map64_remove(&catalog->by_group, asset->group);
}

void catalog_erase(Catalog *catalog, Asset *asset) {
    catalog_unlink(catalog, asset);
    leads_forget(&catalog->leads, asset->group);
}

void catalog_note_ready(Catalog *catalog, const Asset *asset) {
    journal_progress_drop(catalog->js->options->journal.progress, asset_key(asset));
}

void catalog_change_config(Catalog *catalog, Asset *asset, StreamConfig *config) {
    bool has_new_subjects = !slice_list_equal(asset->config->subjects, asset->config->subject_count,
                                              config->subjects, config->subject_count);
    if (catalog->is_started)
        bucket_log_public(asset_account(asset), config, asset->config);
    if (has_new_subjects)
        unindex_subjects(catalog, asset);
    count_config(catalog, asset, -1);
    stream_config_free(asset->config);
    asset->config = config;
    if (has_new_subjects)
        index_subjects(catalog, asset);
    count_config(catalog, asset, 1);
    if (catalog->members && read_placement_is_due(catalog, asset))
        reconciler_wake(catalog, asset);
}

void catalog_free_accounts(Catalog *catalog) {
    Slice key;
    void *value;
    for (size_t at = 0; map_next(&catalog->accounts, &at, &key, &value);) {
        AccountAssets *account_assets = value;
        name_order_done(&account_assets->order);
        filter_index_done(&account_assets->subjects);
        mem_free(account_assets);
    }
    map_done(&catalog->accounts);
}
