/* Streams that are being restored. They have a group and a config, so that their entries can be in
 * the log, but no name that anybody could find; that comes with one entry at the end. A crash
 * before it leaves a hidden stream, which the next start deletes. */
#include <string.h>

#include "base/log.h"
#include "base/utf8.h"
#include "catalog/bucket_settings.h"
#include "catalog/catalog_private.h"
#include "catalog/catalog_takeover.h"
#include "catalog/meta/min_replicas.h"
#include "catalog/meta/read_request.h"
#include "catalog/placeholder.h"
#include "catalog/plan/catalog_assign.h"
#include "catalog/restore_report.h"
#include "catalog/restore_request.h"
#include "catalog/tombstones.h"
#include "io/clock.h"
#include "stream/archive/restore.h"
#include "stream/config/s3_metadata.h"

enum {
    RESTORES_MAX = 64, /* at a time: over it, 10023 */
};

static size_t find_level(const StreamConfig *config) {
    size_t i = 0;

    while (i < config->metadata_count &&
           !slice_equal(config->metadata[i].key, LIT("_nats.req.level")))
        i++;
    return i;
}

/* What the config's features need is written down at a create only. */
static void drop_level(StreamConfig *config) {
    size_t i = find_level(config);

    if (i == config->metadata_count)
        return;
    memmove(config->metadata + i, config->metadata + i + 1,
            (config->metadata_count - i - 1) * sizeof *config->metadata);
    config->metadata_count--;
}

/* Restores whose entry is on its way. */
static size_t count_coming(const Catalog *catalog) {
    size_t count = 0;

    for (Link *link = catalog->proposals.next; link != &catalog->proposals; link = link->next) {
        const Proposal *proposal = CONTAINER_OF(link, Proposal, link);
        count += proposal->is_new && proposal->call &&
                 proposal->call->endpoint->run == catalog_on_stream_restore;
    }
    return count;
}

/* A cluster's stream gets one replica where there is one server. */
static void fit_replicas(const ApiCall *call, StreamConfig *config) {
    if (call->js->catalog->members || call->js->options->are_streams_replicated ||
        config->num_replicas <= 1 || config->num_replicas > STREAM_REPLICAS_MAX)
        return;
    LOG_WARNING("stream is restored with one replica, as there is one server",
                "account=%.*s stream=%.*s replicas=%d", SLICE_ARG(account_name(call->account)),
                SLICE_ARG(call->stream), (int)config->num_replicas);
    config->num_replicas = 1;
}

/* An update may raise first_seq, which changes nothing in a stream that exists. A new stream begins
 * there, and could not take the messages below it. */
static void fit_first_seq(Slice account, uint64_t first_seq, StreamConfig *config) {
    if (first_seq == 0 || first_seq >= config->first_seq)
        return;
    LOG_WARNING("stream is restored without first_seq, as it begins below it",
                "account=%.*s stream=%.*s first_seq=%llu", SLICE_ARG(account),
                SLICE_ARG(config->name), (unsigned long long)config->first_seq);
    config->first_seq = 0;
}

ApiError catalog_prepare_restore(Slice account, StreamConfig *config, const ConfigLimits *limits,
                                 uint64_t first_seq, Arena *arena) {
    bool has_level = find_level(config) < config->metadata_count, is_sealed = config->sealed;

    config->sealed = false; /* a new stream must not be */
    ApiError error = stream_config_check_create(config, limits, false, arena);
    config->sealed = is_sealed;
    if (api_failed(error))
        return error;
    if (!has_level)
        drop_level(config);
    s3_metadata_set(config, S3_DELETING_KEY, (Slice){0});
    fit_first_seq(account, first_seq, config);
    return API_OK;
}

/* out_placed: where a new stream with that config would go. */
static ApiError check(ApiCall *call, const RestoreRequest *request, AssetFacts *out_placed) {
    StreamConfig *config = request->config;
    Catalog *catalog = call->js->catalog;
    ConfigLimits limits =
        jetstream_config_limits(call->js->options, account_index(call->account), config);

    if (!api_is_enabled(call)) /* it has come from a server where the account has JetStream */
        return api_error(JSNotEnabledForAccountErr);
    if (config->name.len == 0)
        config->name = arena_copy(config->arena, call->stream);
    if (!slice_equal(config->name, call->stream))
        return api_error(JSStreamMismatchErr);
    if (!utf8_is_valid(config->name)) /* JSON would store another name */
        return api_error(JSStreamInvalidErr);
    fit_replicas(call, config);
    limits.is_clustered = catalog->members != NULL;
    ApiError error = catalog_prepare_restore(account_name(call->account), config, &limits,
                                             request->first_seq, api_arena(call));
    if (api_failed(error))
        return error;
    if (catalog_find(catalog, account_name(call->account), call->stream))
        return api_error(JSStreamNameExistRestoreFailedErr);
    if (catalog->hidden.len + count_coming(catalog) >= RESTORES_MAX)
        return api_error(JSInsufficientResourcesErr);
    error = catalog_check_limits(call, config, NULL);
    if (!api_failed(error))
        error = bucket_settings_check_restored(call, config);
    if (!api_failed(error))
        error = tombstones_check(call, config);
    return api_failed(error) ? error : catalog_assign(call, config, request->bytes, out_placed);
}

/* One server reads the archive. Then repair.c adds the other replicas,
 * and moves this one if the stream's placement excludes it. cluster_of: as in Assignment. */
static Assignment assign_to(const Catalog *catalog, const StreamConfig *config, uint32_t reader,
                            uint32_t cluster_of) {
    uint32_t chosen;
    const PlacementGoal goal = {.count = 1,
                                .kept = {reader},
                                .kept_count = 1,
                                .cluster_of = cluster_of ? cluster_of : reader};
    Assignment assignment = {.cluster_of = cluster_of};

    (void)assignment_want(&assignment, &reader, 1);
    if (!api_failed(catalog_choose(catalog, NULL, config, &goal, &chosen)) && chosen != reader)
        assignment.evacuated = reader;
    return assignment;
}

void catalog_on_stream_restore(ApiCall *call) {
    Catalog *catalog = call->js->catalog;
    RestoreRequest request = {0};
    ApiError error = restore_request_read(call, &request);
    StreamConfig *config = request.config;

    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    AssetFacts placed = {0};
    min_replicas_apply(call, NULL, config);
    (void)read_request_add_defaults(call, config);
    error = check(call, &request, &placed);
    if (api_failed(error)) {
        catalog_refuse(call, error);
    } else {
        Buf payload = {0};
        AssetFacts facts = {.group = ++catalog->group_last,
                            .created_ns = jetstream_now_ns(call->js),
                            .is_hidden = true};
        if (catalog->members)
            facts.assignment = assign_to(catalog, config, members_own_number(catalog->members),
                                         placed.assignment.cluster_of);
        asset_facts_write(&payload, &facts, config);
        catalog_propose(call, RECORD_STREAM_PUT, buf_slice(&payload), config, NULL);
        buf_done(&payload);
    }
    stream_config_free(config);
}

void catalog_propose_hidden(Catalog *catalog, Slice account, const StreamConfig *config,
                            Slice server) {
    const Member *reader = catalog->members ? members_find_peer(catalog->members, server) : NULL;
    Buf key = {0}, payload = {0};
    uint64_t group;
    void *asset;

    buf_printf(&key, "%.*s %.*s", SLICE_ARG(account), SLICE_ARG(config->name));
    const Asset *named = map_get(&catalog->assets, buf_slice(&key));
    bool is_in_use = named && !asset_is_placeholder(catalog, named);
    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &asset);)
        is_in_use |= slice_equal(asset_key(asset), buf_slice(&key));
    if (!is_in_use && reader && catalog_is_leading(catalog)) {
        const AssetFacts facts = {.group = ++catalog->group_last,
                                  .created_ns = jetstream_now_ns(catalog->js),
                                  .is_hidden = true,
                                  .assignment =
                                      assign_to(catalog, config, reader->server->number, 0)};
        asset_facts_write(&payload, &facts, config);
        catalog_append(catalog, catalog_new_proposal(catalog, NULL), RECORD_STREAM_PUT,
                       buf_slice(&key), buf_slice(&payload));
    }
    buf_done(&key);
    buf_done(&payload);
}

static void write_reveal(Buf *out, const Catalog *catalog, const Asset *asset, int64_t created_ns) {
    AssetFacts facts = {
        .group = asset->group,
        .created_ns = created_ns ? created_ns : catalog_creation_time(catalog->js, asset->config),
        .is_reveal = true,
    };
    asset_facts_write(out, &facts, asset->config);
}

/* What a stream's home says when the archive was read: the call's body. */
void catalog_on_restored(ApiCall *call) {
    RestoreVerdict verdict;

    ASSERT(call->body.len == sizeof verdict);
    memcpy(&verdict, call->body.ptr, sizeof verdict);
    Asset *asset = map64_get(&call->js->catalog->hidden, verdict.group);
    if (!asset) {
        api_reply_error(call, api_error(JSStreamNotFoundErr));
        return;
    }
    if (call->js->catalog->members) {
        restore_report_verdict(call->js->catalog, asset, call);
        return;
    }
    if (!verdict.is_whole) {
        catalog_propose(call, RECORD_STREAM_DELETE, slice_from(&asset->group, sizeof asset->group),
                        NULL, NULL);
        return;
    }
    Buf payload = {0};
    write_reveal(&payload, call->js->catalog, asset, verdict.created_ns);
    catalog_propose(call, RECORD_STREAM_PUT, buf_slice(&payload), NULL, NULL);
    buf_done(&payload);
}

/* A full disk takes these entries too: no call hears of a refusal. */
static void propose_end(Catalog *catalog, const Asset *asset, Record draft) {
    Proposal *proposal = catalog_new_proposal(catalog, NULL);
    const ProposalContext context = {.pointer = proposal};

    if (asset->account)
        proposal->account = account_index(asset->account);
    draft.time_ns = clock_wall_ns();
    journal_append(catalog->js->journal, &catalog->group, &draft, &context, true);
}

void catalog_propose_reveal(Catalog *catalog, const Asset *asset, int64_t created_ns) {
    Buf payload = {0};

    write_reveal(&payload, catalog, asset, created_ns);
    propose_end(catalog, asset,
                (Record){.type = RECORD_STREAM_PUT,
                         .subject = asset_key(asset),
                         .payload = buf_slice(&payload)});
    buf_done(&payload);
}

/* With the stream's name the entry would delete it, if it followed the one that reveals it. */
void catalog_propose_drop(Catalog *catalog, const Asset *asset) {
    propose_end(catalog, asset,
                (Record){.type = RECORD_STREAM_DELETE,
                         .subject = asset_account(asset),
                         .payload = slice_from(&asset->group, sizeof asset->group)});
}

/* Entries. */

void catalog_apply_hidden(Catalog *catalog, Slice key, const AssetFacts *facts,
                          StreamConfig *config, ApiCall *call) {
    Asset *asset = asset_new(catalog, key, facts, config);

    map64_put(&catalog->hidden, asset->group, asset);
    if (!catalog_is_here(catalog, asset))
        return;
    if (catalog->is_started) {
        asset->is_being_read = true;
        catalog_tell_hidden(catalog, asset, call);
        return;
    }
    Stream *stream = catalog_make_stream(catalog, asset);
    if (stream)
        stream_hide(stream);
}

/* A running server leaves alone the streams of an account that it lacks. */
static bool is_open_here(const Catalog *catalog, const Asset *asset) {
    return catalog_is_here(catalog, asset) && (asset->account || !catalog->is_started);
}

/* Returns the call that waits for the entry: the entry's own, or the one that the asset kept. */
static ApiCall *end_hiding(Catalog *catalog, Asset *asset, ApiCall *call) {
    map64_remove(&catalog->hidden, asset->group);
    if (!call)
        call = asset->verdict;
    asset->verdict = NULL;
    return call;
}

static void drop(Catalog *catalog, Asset *asset, unsigned code, ApiCall *call) {
    call = end_hiding(catalog, asset, call);
    if (code == 0 && call && call->reply.len) /* the meta leader has given it up */
        code = JSClusterNotAvailErr;
    if (!catalog_is_here(catalog, asset)) {
        asset_free(asset);
        return;
    }
    if (catalog->is_started) {
        catalog_tell_dropped(catalog, asset, code, call);
    } else {
        Stream *stream = catalog_stream_of(catalog, asset->group);
        if (stream)
            stream_delete(stream);
    }
    asset_free(asset);
}

void catalog_apply_reveal(Catalog *catalog, Slice key, const AssetFacts *facts, ApiCall *call) {
    Asset *asset = map64_get(&catalog->hidden, facts->group);

    if (!asset) {
        if (call)
            api_reply_error(call, api_error(JSStreamNotFoundErr));
        return;
    }
    Asset *named = map_get(&catalog->assets, key);
    if (named && !asset_is_placeholder(catalog, named)) {
        drop(catalog, asset, JSStreamNameExistErr, call);
        return;
    }
    /* A snapshot's facts are no request: streams that overlap are about to go or to change. */
    if (facts->is_reveal && catalog_overlaps(catalog, asset_account(asset), asset->config)) {
        drop(catalog, asset, JSStreamSubjectOverlapErr, call);
        return;
    }
    if (named)
        catalog_remove_asset(catalog, named);
    call = end_hiding(catalog, asset, call);
    asset->created_ns = facts->created_ns;
    if (!asset->account && !catalog_is_here(catalog, asset)) /* a reload may have brought it */
        asset->account = jetstream_enabled_account(catalog->js, asset_account(asset));
    catalog_insert(catalog, asset);
    if (catalog->is_started && !is_open_here(catalog, asset)) {
        catalog_tell_added(catalog, asset, call);
        return;
    }
    if (catalog->is_started) {
        catalog_tell_revealed(catalog, asset, call);
        return;
    }
    Stream *stream = catalog_stream_of(catalog, asset->group);
    if (stream) {
        stream->created_ns = facts->created_ns;
        stream_reveal(stream);
    }
}

bool catalog_apply_drop_hidden(Catalog *catalog, uint32_t group, ApiCall *call) {
    Asset *asset = map64_get(&catalog->hidden, group);

    if (!asset)
        return false;
    drop(catalog, asset, 0, call);
    return true;
}

void catalog_forget_hidden(Catalog *catalog) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &value); at = 0) {
        catalog_propose_drop(catalog, value);
        drop(catalog, value, 0, NULL);
    }
}

void catalog_hidden_done(Catalog *catalog) {
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &value);) {
        Asset *asset = value;
        if (asset->verdict)
            api_drop(asset->verdict);
        asset_free(asset);
    }
    map64_done(&catalog->hidden);
}
