#include "jetstream/catalog/catalog.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/meta_members.h"
#include "jetstream/catalog/reassign.h"
#include "jetstream/catalog/remote_ask.h"
#include "jetstream/extension/txn.h"
#include "jetstream/lifecycle/stream_assignment.h"
#include "journal/replica.h"
#include "proto/subject.h"

/* State of the group 0. Decisions are made in apply from the assets alone, so that a replay makes
 * the same ones. Streams in memory are part of that; after a restart they are gone, which is an
 * entry of its own (a delete), written before anything else. */

enum { DELETE_BYTES = 4 };
/* A server that founds a cluster brings its streams along, and gets this number. */
enum { FOUNDER = 1 };

static void apply(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                  const ProposalContext *context);
static void refused(JournalGroup *group, const Record *record, const ProposalContext *context,
                    Status why);
static void place_entry(JournalGroup *group, const Record *record, LogPosition place);
static void lost_entry(JournalGroup *group, const Record *record, LogPosition place);

static void on_lead(JournalGroup *group, bool leads) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);
    if (leads)
        reconciler_wake(catalog, NULL);
    catalog_on_leader(catalog, leads ? members_own_number(catalog->members) : 0);
}

static void on_leader(JournalGroup *group) {
    uint32_t leader = replica_server(journal_leader(group));
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);
    if (leader != members_own_number(catalog->members)) /* of itself on_lead tells, when it may */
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
    .accepts = meta_seat_accepts,
};

Catalog *catalog_new(JetStream *js) {
    Catalog *catalog = mem_zalloc(sizeof *catalog);

    catalog->group = (JournalGroup){.home = js->home, .ops = &group_ops, .id = 0};
    link_init(&catalog->group.link);
    catalog->js = js;
    catalog->txns = txns_new();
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
    txns_free(catalog->txns);
    catalog_free_accounts(catalog);
    catalog_free_loads(catalog);
    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);)
        asset_free(value);
    map_done(&catalog->assets);
    map64_done(&catalog->by_group);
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
    return members_own_number(catalog->members) ? STORE_MEMBER : STORE_STRANGER;
}

uint32_t catalog_group_of(const Catalog *catalog, Slice account, Slice stream) {
    const Asset *asset = catalog_find(catalog, account, stream);
    return asset ? asset->group : 0;
}

Asset *catalog_find(const Catalog *catalog, Slice account, Slice stream) {
    Buf key = {0};

    buf_append(&key, account);
    buf_append_char(&key, ' ');
    buf_append(&key, stream);
    Asset *asset = map_get(&catalog->assets, buf_slice(&key));
    buf_done(&key);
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

static void remove_asset(Catalog *catalog, Asset *asset) {
    catalog_erase(catalog, asset);
    asset_free(asset);
}

/* Recovery: the stream of an asset, so that the journal finds its group. One whose account is not
 * configured gets a stream too, else its bytes would count as dead; it is parked in the system
 * account, and is not served before its own has come. */
static Stream *make_empty(const Catalog *catalog, const Asset *asset) {
    JetStream *js = jetstream_home_of(catalog->js->home, asset->group)->jetstream;
    size_t index = asset->account ? account_index(asset->account) : 1;

    return stream_new(js, bus_account(js->home->bus, index), asset->group,
                      stream_config_copy(asset->config), asset->created_ns);
}

Stream *catalog_make_stream(Catalog *catalog, const Asset *asset) {
    uint64_t own = catalog_own_replica(catalog, asset);

    if (!catalog_is_here(catalog, asset) || (stream_config_is_volatile(asset->config) && !own))
        return NULL;
    Stream *stream = make_empty(catalog, asset);
    if (own)
        stream_replicate(stream);
    if (replica_life(own) > 1)
        stream->group.awaited_replica = own;
    return stream;
}

Stream *catalog_stream_of(const Catalog *catalog, uint32_t group) {
    JetStream *js = jetstream_home_of(catalog->js->home, group)->jetstream;

    return map64_get(&js->streams, group);
}

/* Entries. */

typedef struct Applied {
    Catalog *catalog;
    const Record *record;
    ApiCall *call; /* NULL in recovery */
} Applied;

static void refuse(const Applied *applied, unsigned code) {
    if (applied->call)
        api_reply_error(applied->call, api_error(code));
}

static void apply_create(const Applied *applied, Asset *asset, const AssetFacts *facts,
                         StreamConfig *config) {
    Catalog *catalog = applied->catalog;
    Slice key = applied->record->subject;

    if (asset && stream_config_equal(asset->config, config)) { /* asked twice at the same time */
        stream_config_free(config);
        if (applied->call)
            catalog_tell_shown(catalog, asset, applied->call);
        return;
    }
    unsigned refusal = 0;
    if (asset)
        refusal = JSStreamNameExistErr;
    else if (catalog_overlaps(catalog, slice_first(key, key.len - config->name.len - 1), config))
        refusal = JSStreamSubjectOverlapErr;
    if (refusal) {
        stream_config_free(config);
        refuse(applied, refusal);
        return;
    }
    asset = catalog_add_asset(catalog, key, facts, config);
    if (catalog->is_started)
        catalog_tell_added(catalog, asset, applied->call);
    else
        (void)catalog_make_stream(catalog, asset);
}

static void apply_update(const Applied *applied, Asset *asset, const AssetFacts *facts,
                         StreamConfig *config) {
    Catalog *catalog = applied->catalog;
    unsigned refusal = 0;

    if (!asset || asset->group != facts->group)
        refusal = JSStreamNotFoundErr;
    else if (catalog_overlaps(catalog, asset_account(asset), config))
        refusal = JSStreamSubjectOverlapErr;
    if (refusal) {
        stream_config_free(config);
        refuse(applied, refusal);
        return;
    }
    catalog_change_config(catalog, asset, config);
    if (catalog->is_started)
        catalog_tell_config(catalog, asset, applied->call);
}

/* Takes config. */
static void apply_restore(const Applied *applied, const AssetFacts *facts, StreamConfig *config) {
    Catalog *catalog = applied->catalog;
    Slice key = applied->record->subject;

    if (facts->is_hidden) {
        catalog_apply_hidden(catalog, key, facts, config, applied->call);
        return;
    }
    stream_config_free(config);
    catalog_apply_reveal(catalog, key, facts, applied->call);
}

static void apply_put(const Applied *applied) {
    Arena *arena = arena_new();
    AssetFacts facts;
    StreamConfig *config = NULL;
    Status status = asset_facts_read(applied->record->payload, arena, &facts);

    if (status == OK)
        status = stream_config_parse_stored(facts.config, &config);
    if (status == OK && !asset_key_fits(applied->record->subject, config)) {
        stream_config_free(config);
        status = ERR_CORRUPT;
    }
    if (status != OK) {
        LOG_ERR("catalog entry not understood", "index=%llu",
                (unsigned long long)applied->record->index);
        refuse(applied, JSStreamInvalidErr);
    } else {
        Asset *asset = map_get(&applied->catalog->assets, applied->record->subject);
        if (facts.group > applied->catalog->group_last)
            applied->catalog->group_last =
                (uint32_t)facts.group; /* refused ones are not used again either */
        if (applied->record->type == RECORD_ASSIGNMENT)
            reassign_apply(applied->catalog, &facts, config, applied->call);
        else if (facts.is_hidden || facts.is_reveal)
            apply_restore(applied, &facts, config);
        else if (facts.is_update)
            apply_update(applied, asset, &facts, config);
        else
            apply_create(applied, asset, &facts, config);
    }
    arena_free(arena);
}

static void apply_delete(const Applied *applied) {
    Catalog *catalog = applied->catalog;
    Asset *asset = map_get(&catalog->assets, applied->record->subject);
    uint32_t group = 0;

    if (applied->record->payload.len == DELETE_BYTES)
        memcpy(&group, applied->record->payload.ptr, sizeof group);
    if (!asset || asset->group != group) {
        if (!catalog_apply_drop_hidden(catalog, group, applied->call))
            refuse(applied, JSStreamNotFoundErr);
        return;
    }
    bool goes_on = catalog_purge_goes_on(asset, applied->call);
    if (catalog->is_started) {
        catalog_tell_removed(catalog, asset, goes_on ? NULL : applied->call);
    } else {
        Stream *stream = catalog_stream_of(catalog, group);
        if (stream)
            stream_delete(stream);
    }
    remove_asset(catalog, asset);
    if (goes_on)
        catalog_on_account_purge(applied->call);
}

static void apply(JournalGroup *group, const Record *record, LogPosition place, Shared *owner,
                  const ProposalContext *context) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);

    if (catalog->saving) {
        journal_apply_again(catalog->js->journal, group);
        return;
    }
    if (record->type == RECORD_TRANSACTION) {
        txn_apply(catalog->js, record, place, owner, context);
        if (catalog->is_started)
            catalog_settle(catalog);
        return;
    }
    Applied applied = {catalog, record, proposal_end(catalog, context ? context->pointer : NULL)};

    (void)place;
    (void)owner;
    if (record->type == RECORD_STREAM_PUT || record->type == RECORD_ASSIGNMENT)
        apply_put(&applied);
    else if (record->type == RECORD_STREAM_DELETE)
        apply_delete(&applied);
    else if (record->type == RECORD_CLUSTER)
        catalog_apply_promise(catalog, record);
    else if (record->type == RECORD_SERVER ||
             (record->type == RECORD_MEMBER && record->subject.len == 0))
        server_change_apply(catalog, record, applied.call);
    else if (record->type == RECORD_MEMBER)
        catalog_apply_member(catalog, record);
    else
        refuse(&applied, JSStreamInvalidErr);
    if (catalog->is_started)
        catalog_settle(catalog);
}

static void refused(JournalGroup *group, const Record *record, const ProposalContext *context,
                    Status why) {
    Catalog *catalog = CONTAINER_OF(group, Catalog, group);

    if (record->type == RECORD_TRANSACTION) {
        txn_refused(context->pointer, why);
        return;
    }
    ApiCall *call = proposal_end(catalog, context ? context->pointer : NULL);

    if (record->type == RECORD_STREAM_DELETE && !context->pointer)
        catalog_owe_delete(catalog, record);
    if (record->type == RECORD_CLUSTER && why != ERR_CLOSED)
        catalog_refuse_promise(catalog);
    if (call && why == ERR_CLOSED)
        api_drop(call);
    else if (call && why == ERR_LEAD_LOST)
        api_on_lead_lost(call, record);
    else if (call)
        api_reply_error(call, api_error_of_status(api_arena(call), why));
    if (why != ERR_CLOSED)
        catalog_settle(catalog);
}

static void place_entry(JournalGroup *group, const Record *record, LogPosition place) {
    if (record->type == RECORD_TRANSACTION)
        txn_replay(CONTAINER_OF(group, Catalog, group)->js, record, place, NULL);
}

static void lost_entry(JournalGroup *group, const Record *record, LogPosition place) {
    if (record->type == RECORD_TRANSACTION && place)
        txn_lost(CONTAINER_OF(group, Catalog, group)->js, record, place);
}

/* Start. */

static void start_stream(Catalog *catalog, const Asset *asset) {
    Worker *first = catalog->js->home;
    Stream *stream = catalog_stream_of(catalog, asset->group);

    if (!asset->account) {
        LOG_WARNING("stream of an account without JetStream is kept and not served",
                    "account=%.*s name=%.*s", SLICE_ARG(asset_account(asset)),
                    SLICE_ARG(asset->config->name));
        return;
    }
    for (unsigned i = 0; i < first->count; i++) {
        JetStream *js = first->all[i]->jetstream;
        jetstream_add_ref(js, bus_account(js->home->bus, account_index(asset->account)),
                          asset->config->name, asset->group, catalog_remote_of(catalog, asset));
        jetstream_find(js, bus_account(js->home->bus, account_index(asset->account)),
                       asset->config->name)
            ->is_unled = !catalog_is_led(catalog, asset);
    }
    if (!catalog_is_here(catalog, asset))
        return;
    if (!stream) /* in memory: it begins anew */
        stream = make_empty(catalog, asset);
    jetstream_find(stream->js, stream->account, asset->config->name)->stream = stream;
    uint64_t own = catalog_own_replica(catalog, asset);
    if (own)
        stream_assign(stream, &asset->assignment, own, asset->origin, true);
    if (catalog->js->options->archives || stream->group.replica) /* it starts when it leads */
        return;
    stream_start(stream);
    if (!stream_config_equal(stream->config, asset->config))
        stream_propose_config(stream, stream_config_copy(asset->config), NULL);
}

const StreamConfig *catalog_config_of(const Catalog *catalog, Slice account, Slice stream) {
    const Asset *asset = catalog_find(catalog, account, stream);
    return asset ? asset->config : NULL;
}

int64_t catalog_created_ns(const Catalog *catalog, Slice account, Slice stream) {
    const Asset *asset = catalog_find(catalog, account, stream);
    return asset ? asset->created_ns : 0;
}

bool catalog_has_stuck(const Catalog *catalog, Slice account) {
    Slice key;
    void *value;

    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        const Asset *asset = value;
        if (asset->account || !slice_equal(asset_account(asset), account))
            continue;
        const Stream *stream = catalog_stream_of(catalog, asset->group);
        if (stream && !stream_may_unpark(stream))
            return true;
    }
    return false;
}

void catalog_on_accounts(Catalog *catalog) {
    Slice key;
    void *value;

    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        Asset *asset = value;
        if (asset->account)
            continue;
        asset->account = jetstream_enabled_account(catalog->js, asset_account(asset));
        if (!asset->account)
            continue;
        Stream *parked = catalog_stream_of(catalog, asset->group);
        if (parked && catalog_is_here(catalog, asset)) /* else its home is about to delete it */
            stream_unpark(parked,
                          bus_account(parked->js->home->bus, account_index(asset->account)));
        start_stream(catalog, asset);
    }
}

/* The meta leader decides what becomes of a restore. One in memory is empty until then. */
static void make_hidden_streams(const Catalog *catalog) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &asset);)
        if (catalog_is_here(catalog, asset) && !catalog_stream_of(catalog, (uint32_t)group))
            stream_hide(make_empty(catalog, asset));
}

void catalog_start(Catalog *catalog) {
    Slice key;
    void *value;

    if (!catalog->members) { /* else it is not this server's to say */
        catalog_forget_memory_streams(catalog);
        catalog_forget_hidden(catalog);
    }
    catalog_forget_rosters(catalog);
    make_hidden_streams(catalog);
    for (size_t at = 0; map_next(&catalog->assets, &at, &key, &value);) {
        start_stream(catalog, value);
        catalog_note_ready(catalog, value);
    }
    catalog->is_started = true;
    if (catalog->js->remote_ops != NULL)
        catalog_join_cluster(catalog);
}
