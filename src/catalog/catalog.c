#include "catalog/catalog.h"

#include <string.h>

#include "base/bytes.h"
#include "base/limits.h"
#include "base/mem.h"
#include "catalog/catalog_loss.h"
#include "catalog/catalog_private.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/reassign.h"
#include "catalog/route/remote_ask.h"
#include "catalog/tombstones.h"
#include "jetstream/extension/txn.h"
#include "journal/raft/replica.h"

/* A server that bootstraps a cluster brings its streams along, and gets this number. */
enum { FOUNDER = 1 };
/* A change of the catalog takes as long as so many more usual entries (journal_count_work). */
enum { CHANGE_WORK = 63 };

static void apply(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                  const ProposalContext *context) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);

    if (catalog->saving) {
        journal_apply_again(catalog->js->journal, group);
        return;
    }
    if (record->type == RECORD_TRANSACTION) {
        txn_apply(catalog->js, record, place, owner, context);
    } else {
        journal_count_work(catalog->js->journal, CHANGE_WORK);
        catalog_apply_entry(catalog, record, context);
    }
    if (catalog->is_started)
        catalog_settle(catalog);
}

static void refused(JournalGroup *group, const Record *record, const ProposalContext *context,
                    Status why) {
    if (record->type == RECORD_TRANSACTION)
        txn_refused(context->pointer, why);
    else
        catalog_refuse_entry(CONTAINER_OF(group, Catalog, group), record, context, why);
}

static void place_entry(JournalGroup *group, const Record *record, LogPosition place) {
    if (record->type == RECORD_TRANSACTION)
        txn_replay(CONTAINER_OF(group, Catalog, group)->js, record, place, NULL);
    else if (record->type == RECORD_STREAM_PUT)
        catalog_replay_creation(CONTAINER_OF(group, Catalog, group), record);
}

static void lost_entry(JournalGroup *group, const Record *record, LogPosition place) {
    if (record->type == RECORD_TRANSACTION && place)
        txn_lost(CONTAINER_OF(group, Catalog, group)->js, record, place);
}

static void on_lead(JournalGroup *group, bool leads) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);
    if (leads)
        reconciler_wake(catalog, NULL);
    catalog_on_leader(catalog, leads ? members_own_number(catalog->members) : 0);
}

static void on_leader(JournalGroup *group) {
    uint32_t leader = replica_server(journal_leader(group));
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);
    if (leader !=
        members_own_number(
            catalog->members)) /* on_lead reports this server's own lead, once it may append */
        catalog_on_leader(catalog, leader);
}

static const GroupOps group_ops = {
    .apply = apply,
    .refused = refused,
    .place = place_entry,
    .lost = lost_entry,
    .save = catalog_save,
    .freeze = catalog_freeze,
    .load = catalog_load,
    .give = catalog_give,
    .take = catalog_take,
    .lead = on_lead,
    .leader = on_leader,
    .accepts = meta_replica_accepts,
};

Catalog *catalog_new(JetStream *js) {
    Catalog *catalog = mem_zalloc(sizeof *catalog);

    catalog->group = (JournalGroup){.home = js->home, .ops = &group_ops, .id = 0};
    link_init(&catalog->group.link);
    catalog->js = js;
    catalog->txns = txns_new(js);
    list_init(&catalog->proposals);
    stream_buckets_init(&catalog->proposals_by_name);
    list_init(&catalog->deferred);
    list_init(&catalog->held);
    stream_buckets_init(&catalog->held_by_name);
    list_init(&catalog->asks);
    list_init(&catalog->unsettled);
    timer_init(&catalog->held_timer, catalog_on_held_timer);
    journal_add_group(js->journal, &catalog->group);
    return catalog;
}

void asset_free(Asset *asset) {
    stream_config_free(asset->config);
    stream_config_free(asset->origin);
    mem_free(asset->reports);
    mem_free(asset->links);
    mem_free(asset);
}

void catalog_free(Catalog *catalog) {
    Slice key;
    void *value;

    if (!catalog)
        return;
    catalog_end_saving(catalog, ERR_CLOSED);
    journal_remove_group(catalog->js->journal, &catalog->group);
    catalog_settle_done(catalog);
    remote_asks_drop(catalog);
    catalog_drop_held(catalog);
    catalog_leave_cluster(catalog);
    tombstones_free(catalog);
    catalog_loss_free(catalog);
    key_table_done(&catalog->keys);
    map64_done_with_values(&catalog->s3_ports);
    txns_free(catalog->txns);
    catalog_free_accounts(catalog);
    catalog_free_loads(catalog);
    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);)
        asset_free(value);
    map_done(&catalog->assets);
    map64_done(&catalog->by_group);
    map64_done(&catalog->single_copies);
    map64_done(&catalog->left_out);
    leads_done(&catalog->leads);
    catalog_hidden_done(catalog);
    catalog_owed_deletes_done(catalog);
    members_free(catalog->members);
    for (size_t i = 0; i < catalog->given_up.len; i++)
        members_free(catalog->given_up.at[i]);
    vec_done(&catalog->given_up);
    mem_free(catalog);
}

JournalGroup *catalog_group(Catalog *catalog) {
    return &catalog->group;
}

Txns *catalog_txns(Catalog *catalog) {
    return catalog->txns;
}

bool catalog_has_members(const Catalog *catalog) {
    return catalog->members != NULL;
}

StoreRole catalog_store_role(const Catalog *catalog) {
    if (!catalog->members)
        return catalog->group.index_applied ? STORE_ALONE : STORE_EMPTY;
    const uint64_t replica = journal_replica(&catalog->group);
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));
    const Member *holder = replica ? members_find(catalog->members, replica_server(replica)) : own;
    /* With files of two stores the server would be known as one member, and speak as another. */
    return own && holder && holder->store == own->store ? STORE_MEMBER : STORE_STRANGER;
}

uint32_t catalog_group_of(const Catalog *catalog, Slice account, Slice stream) {
    const Asset *asset = catalog_find(catalog, account, stream);
    return asset ? asset->group : 0;
}

Asset *catalog_find(const Catalog *catalog, Slice account, Slice stream) {
    char room[2 * LIMIT_NAME_BYTES + 1]; /* the check of a config asks for each source */
    const size_t len = account.len + 1 + stream.len;
    char *key = len <= sizeof room ? room : mem_alloc(len);

    (void)bytes_put(bytes_put(bytes_put(key, account), LIT(" ")), stream);
    Asset *asset = map_get(&catalog->assets, slice_from(key, len));
    if (key != room)
        mem_free(key);
    return asset;
}

void asset_read_origin(Asset *asset, const AssetFacts *facts) {
    stream_config_free(asset->origin);
    if (facts->origin.len == 0 || stream_config_parse_stored(facts->origin, &asset->origin) != OK)
        asset->origin = NULL;
}

Asset *asset_new(Catalog *catalog, Slice key, const AssetFacts *facts, StreamConfig *config) {
    uint32_t group = (uint32_t)facts->group;
    Asset *asset = mem_alloc(sizeof *asset + key.len);
    size_t account_len = key.len - config->name.len - 1;

    *asset = (Asset){
        .account = jetstream_enabled_account(catalog->js, slice_first(key, account_len)),
        .group = group,
        .assignment = facts->assignment,
        .created_ns = facts->created_ns,
        .config = config,
        .account_len = account_len,
        .key_len = key.len,
    };
    memcpy(asset->key, key.ptr, key.len);
    link_init(&asset->unsettled);
    if (asset->assignment.count == 0)
        asset->assignment.replicas[asset->assignment.count++] = replica_of(FOUNDER, 1);
    asset_read_origin(asset, facts);
    if (group > catalog->group_last)
        catalog->group_last = group;
    return asset;
}

bool asset_key_fits(Slice key, const StreamConfig *config) {
    return key.len > config->name.len + 1 && config->name.len &&
           slice_ends_with(key, config->name) && key.ptr[key.len - config->name.len - 1] == ' ';
}

Asset *catalog_add_asset(Catalog *catalog, Slice key, const AssetFacts *facts,
                         StreamConfig *config) {
    Asset *asset = asset_new(catalog, key, facts, config);

    catalog_insert(catalog, asset);
    return asset;
}

Stream *catalog_make_empty_stream(const Catalog *catalog, const Asset *asset) {
    JetStream *js = jetstream_home_of(catalog->js->home, asset->group)->jetstream;
    size_t index = asset->account ? account_index(asset->account) : 1;

    return stream_new(js, bus_account(js->home->bus, index), asset->group,
                      stream_config_copy(asset->config), asset->created_ns);
}

Stream *catalog_make_stream(Catalog *catalog, const Asset *asset) {
    uint64_t own = catalog_own_replica(catalog, asset);

    if (!catalog_is_here(catalog, asset) || (stream_config_is_volatile(asset->config) && !own))
        return NULL;
    Stream *stream = catalog_make_empty_stream(catalog, asset);
    if (own)
        stream_replicate(stream);
    if (replica_incarnation(own) > 1)
        stream->group.awaited_replica = own;
    return stream;
}

Stream *catalog_stream_of(const Catalog *catalog, uint32_t group) {
    JetStream *js = jetstream_home_of(catalog->js->home, group)->jetstream;

    return map64_get(&js->streams, group);
}

const StreamConfig *catalog_config_of(const Catalog *catalog, uint32_t group) {
    const Asset *asset = map64_get(&catalog->by_group, group);
    return asset ? asset->config : NULL;
}

int64_t catalog_created_ns(const Catalog *catalog, Slice account, Slice stream) {
    const Asset *asset = catalog_find(catalog, account, stream);
    return asset ? asset->created_ns : 0;
}
