/* Applies the entries of group 0. Each decision follows from the assets alone, so that a replay
 * makes the same one. That includes memory streams: after a restart the server deletes them with an
 * entry, before any other. */
#include <string.h>

#include "base/log.h"
#include "catalog/account_transfer.h"
#include "catalog/bucket_settings.h"
#include "catalog/catalog_loss.h"
#include "catalog/catalog_private.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/cluster_level.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/tombstones.h"
#include "stream/call/change_log.h"
#include "stream/lifecycle/stream_group_ops.h"
#include "stream/source/source.h"

enum { DELETE_BYTES = 4 };

typedef struct Applied {
    Catalog *catalog;
    const Record *record;
    ApiCall *call; /* NULL in recovery */
} Applied;

static void refuse(const Applied *applied, unsigned code) {
    if (applied->call)
        api_reply_error(applied->call, api_error(code));
}

/* Until the next checkpoint, one entry decides whether a stream or a key exists. A single server
 * has no other copy of it, so it writes the entry again, into a later block and ahead of any other
 * change of it. The second entry has an effect only if the first is corrupt. */
void catalog_write_again(Catalog *catalog, const Record *first) {
    const Record draft = {.type = first->type,
                          .time_ns = first->time_ns,
                          .subject = first->subject,
                          .payload = first->payload};

    if (catalog->is_started && !catalog->members && !catalog_is_bootstrapping(catalog))
        journal_append(catalog->js->journal, &catalog->group, &draft, &(ProposalContext){0}, true);
}

static void write_again(const Applied *applied, const StreamConfig *config) {
    if (config->storage == STORAGE_FILE)
        catalog_write_again(applied->catalog, applied->record);
}

static void apply_create(const Applied *applied, Asset *asset, const AssetFacts *facts,
                         StreamConfig *config) {
    Catalog *catalog = applied->catalog;
    Slice key = applied->record->subject;

    if (asset &&
        stream_config_equal(asset->config, config)) { /* two equal creates were in flight */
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
    write_again(applied, config);
    asset = catalog_add_asset(catalog, key, facts, config);
    if (catalog->is_started) {
        asset->is_new = true; /* a damaged catalog has got a snapshot from after the start */
        bucket_log_public(asset_account(asset), config, NULL);
        catalog_tell_added(catalog, asset, applied->call);
    } else {
        (void)catalog_make_stream(catalog, asset);
    }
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
    if (catalog->is_started)
        change_log_update(&(LoggedChange){asset_account(asset), config->name,
                                          applied->record->time_ns, applied->call},
                          asset->config, config);
    catalog_change_config(catalog, asset, config);
    if (catalog->is_started)
        catalog_tell_config(catalog, asset, applied->call);
}

/* Takes config. */
static void apply_restore(const Applied *applied, const AssetFacts *facts, StreamConfig *config) {
    Catalog *catalog = applied->catalog;
    Slice key = applied->record->subject;
    const bool is_known = map64_get(&catalog->hidden, facts->group) != NULL;

    if (facts->is_hidden && !is_known) {
        write_again(applied, config);
        catalog_apply_hidden(catalog, key, facts, config, applied->call);
        return;
    }
    if (facts->is_reveal && is_known)
        write_again(applied, config);
    if (facts->is_reveal && is_known && catalog->is_started)
        bucket_log_public(slice_first(key, key.len - config->name.len - 1), config, NULL);
    stream_config_free(config);
    if (facts->is_reveal)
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
        LOG_ERR("invalid catalog entry is skipped",
                "index=%llu "
                "next=\"a stream's creation or update is missing here; run holdwater check-store, "
                "and compare the releases of the servers\"",
                (unsigned long long)applied->record->index);
        refuse(applied, JSStreamInvalidErr);
    } else {
        Asset *asset = map_get(&applied->catalog->assets, applied->record->subject);
        catalog_loss_note_group(applied->catalog,
                                facts.is_update || facts.is_reveal ? 0 : (uint32_t)facts.group);
        /* The id of a refused stream is not used again either. */
        if (facts.group > applied->catalog->group_last)
            applied->catalog->group_last = (uint32_t)facts.group;
        if (applied->record->type == RECORD_ASSIGNMENT)
            reassign_apply(applied->catalog, &facts, config, applied->record->time_ns,
                           applied->call);
        else if (facts.is_hidden || facts.is_reveal)
            apply_restore(applied, &facts, config);
        else if (facts.is_update)
            apply_update(applied, asset, &facts, config);
        else
            apply_create(applied, asset, &facts, config);
    }
    arena_free(arena);
}

void catalog_replay_creation(Catalog *catalog, const Record *record) {
    Arena *arena = arena_new_small();
    AssetFacts facts;
    StreamConfig *config;
    const bool is_creation =
        asset_facts_read(record->payload, arena, &facts) == OK && !facts.is_update;
    Stream *stream = is_creation ? catalog_stream_of(catalog, (uint32_t)facts.group) : NULL;

    if (stream && !stream->group.index_last && !stream->group.awaited_replica &&
        stream_config_parse_stored(facts.config, &config) == OK) {
        /* An entry that was never committed may have given the group to another stream. */
        if (facts.created_ns == stream->created_ns)
            sources_release_config(stream, stream_take_config(stream, config));
        else
            stream_config_free(config);
    }
    arena_free(arena);
}

static void apply_delete(const Applied *applied) {
    Catalog *catalog = applied->catalog;
    Asset *asset = map_get(&catalog->assets, applied->record->subject);
    bool is_purge = applied->call && applied->call->endpoint->run == catalog_on_account_purge;
    uint32_t group = 0;

    if (applied->record->payload.len == DELETE_BYTES)
        memcpy(&group, applied->record->payload.ptr, sizeof group);
    catalog_loss_note_group(catalog, group);
    if (group == 0) {
        tombstones_apply_release(catalog, applied->record->subject);
        if (applied->call)
            api_reply_success(applied->call);
        return;
    }
    if (!asset || asset->group != group) {
        if (catalog_apply_drop_hidden(catalog, group, applied->call))
            return;
        if (is_purge) /* another request has deleted the stream first */
            catalog_on_account_purge(applied->call);
        else
            refuse(applied, JSStreamNotFoundErr);
        return;
    }
    write_again(applied, asset->config);
    /* A stream that is kept without its account has no home that could answer. */
    bool goes_on = is_purge && (asset->account_assets->order.len > 1 || !asset->account);
    const Removal removal =
        removal_of_deletion(asset_account(asset), applied->record->time_ns,
                            catalog->is_started ? jetstream_now_ns(catalog->js) : 0);
    if (catalog->is_started) {
        change_log_deletion(&(LoggedChange){asset_account(asset), asset->config->name,
                                            applied->record->time_ns, applied->call});
        catalog_tell_removed(catalog, asset, &removal, goes_on ? NULL : applied->call);
    } else {
        Stream *stream = catalog_stream_of(catalog, group);
        if (stream)
            stream_discard(stream, &removal);
    }
    catalog_erase(catalog, asset);
    if (catalog->members)
        tombstones_add(catalog, asset, applied->record->index);
    else
        asset_free(asset);
    if (goes_on)
        catalog_on_account_purge(applied->call);
}

void catalog_apply_entry(Catalog *catalog, const Record *record, const ProposalContext *context) {
    Applied applied = {catalog, record, proposal_end(catalog, context ? context->pointer : NULL)};
    ASSERT(catalog->is_started || !applied.call);

    if (record->type == RECORD_STREAM_PUT || record->type == RECORD_ASSIGNMENT)
        apply_put(&applied);
    else if (record->type == RECORD_STREAM_DELETE)
        apply_delete(&applied);
    else if (record->type == RECORD_TRANSFER)
        account_transfer_apply(catalog, record, applied.call);
    else if (record->type == RECORD_CLUSTER)
        catalog_apply_promise(catalog, record);
    else if (record->type == RECORD_SERVER ||
             (record->type == RECORD_MEMBER && record->subject.len == 0))
        server_change_apply(catalog, record, applied.call);
    else if (record->type == RECORD_MEMBER)
        catalog_apply_member(catalog, record);
    else if (record->type == RECORD_SERVER_CLUSTER)
        super_cluster_apply(catalog, record);
    else if (cluster_level_is_entry(record->type))
        cluster_level_apply(catalog, record);
    else if (record->type == RECORD_S3_KEY)
        catalog_apply_key(catalog, record, applied.call);
    else
        refuse(&applied, JSStreamInvalidErr);
}

void catalog_refuse_entry(Catalog *catalog, const Record *record, const ProposalContext *context,
                          Status why) {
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
