/* The assets of each account: in the order of their names, and by the subjects they take. */

#include "base/slice_list.h"
#include "base/sort.h"
#include "jetstream/catalog/alternates.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/reassign.h"
#include "jetstream/config/pattern_clash.h"
#include "jetstream/index/prefix_filter.h"
#include "journal/progress.h"
#include "proto/subject.h"

/* What is looked for among the owners of a filter. */
typedef struct Search {
    Slice but; /* the stream of this name does not count */
    VEC(Asset *) found;
} Search;

static bool has_another(void *cookie, FilterNode *node) {
    const Search *search = cookie;
    for (size_t i = 0; i < node->slots.len; i++) {
        const Asset *asset = node->slots.at[i].owner;
        if (!slice_equal(asset->config->name, search->but))
            return true;
    }
    return false;
}

bool catalog_overlaps(const Catalog *catalog, Slice account, const StreamConfig *config) {
    AccountAssets *account_assets = map_get(&catalog->accounts, account);
    Search search = {.but = config->name};
    return account_assets &&
           patterns_overlap_index(config->subjects, config->subject_count,
                                  &account_assets->subjects, has_another, &search);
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
    bool is_starting = reconciler_holds_streams(catalog);

    return assets && filter_index_visit(&assets->subjects, subject,
                                        is_starting ? has_any : has_coming_leader, (void *)catalog);
}

static bool collect(void *cookie, FilterNode *node) {
    Search *search = cookie;
    for (size_t i = 0; i < node->slots.len; i++)
        vec_push(&search->found, node->slots.at[i].owner);
    return false;
}

static int by_name(const void *a, const void *b) {
    const Asset *const *left = a, *const *right = b;
    return slice_compare((*left)->config->name, (*right)->config->name);
}

/* Those that overlap filter, each once. */
static void find_overlapping(AccountAssets *account_assets, Slice filter, Search *search) {
    if (subject_is_valid(filter))
        (void)filter_index_visit_overlaps(&account_assets->subjects, filter, collect, search);
    if (search->found.len == 0)
        return;
    sort_vec(&search->found, by_name);
    size_t n = 1;
    for (size_t i = 1; i < search->found.len; i++)
        if (search->found.at[i] != search->found.at[n - 1])
            search->found.at[n++] = search->found.at[i];
    search->found.len = n;
}

void catalog_page(const Catalog *catalog, const Account *account, Slice filter, size_t max,
                  Arena *arena, AssetPage *page) {
    AccountAssets *account_assets = map_get(&catalog->accounts, account_name(account));
    Search search = {0};
    if (account_assets && filter.len)
        find_overlapping(account_assets, filter, &search);
    page->total = filter.len ? search.found.len : account_assets ? account_assets->order.len : 0;
    page->offset = page->offset < page->total ? page->offset : page->total;
    max = max < page->total - page->offset ? max : page->total - page->offset;
    page->count = max;
    page->assets = arena_alloc(arena, (max + 1) * sizeof *page->assets);
    if (max > 0 && filter.len)
        memcpy(page->assets, search.found.at + page->offset, max * sizeof *page->assets);
    else if (max > 0)
        page->count =
            name_order_page(&account_assets->order, page->offset, max, (void **)page->assets);
    vec_done(&search.found);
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
                                         config->subject_count, config->lookup, asset);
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
    alternates_note(catalog, asset_account(asset), asset->config, sign > 0);
}

void catalog_insert(Catalog *catalog, Asset *asset) {
    map_put(&catalog->assets, asset_key(asset), asset);
    map64_put(&catalog->by_group, asset->group, asset);
    asset->account_assets = need_account_assets(catalog, asset_account(asset));
    name_order_add(&asset->account_assets->order, asset);
    index_subjects(catalog, asset);
    count_config(catalog, asset, 1);
    if (catalog->members &&
        (asset->assignment.change != CHANGE_NONE || repair_is_due(catalog, asset)))
        reconciler_wake(catalog, asset);
    if (!catalog->is_started && asset->account && asset->config->storage == STORAGE_FILE)
        journal_progress_expect(catalog->js->options->journal.progress, asset_key(asset));
}

void catalog_erase(Catalog *catalog, Asset *asset) {
    list_remove(&asset->unsettled);
    unindex_subjects(catalog, asset);
    count_config(catalog, asset, -1);
    name_order_remove(&asset->account_assets->order, asset);
    asset->account_assets = NULL;
    if (!catalog->is_started)
        journal_progress_drop(catalog->js->options->journal.progress, asset_key(asset));
    map_remove(&catalog->assets, asset_key(asset));
    map64_remove(&catalog->by_group, asset->group);
    leads_forget(&catalog->leads, asset->group);
}

void catalog_note_ready(Catalog *catalog, const Asset *asset) {
    journal_progress_drop(catalog->js->options->journal.progress, asset_key(asset));
}

void catalog_change_config(Catalog *catalog, Asset *asset, StreamConfig *config) {
    /* The index borrows the lookup of a config that has one. */
    bool needs_index = asset->config->lookup ||
                       !slice_list_equal(asset->config->subjects, asset->config->subject_count,
                                         config->subjects, config->subject_count);
    if (needs_index)
        unindex_subjects(catalog, asset);
    count_config(catalog, asset, -1);
    stream_config_free(asset->config);
    asset->config = config;
    if (needs_index)
        index_subjects(catalog, asset);
    count_config(catalog, asset, 1);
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
