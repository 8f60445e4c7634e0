/* Requests that create, update and delete streams, and that purge an account. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "base/slice_list.h"
#include "catalog/bucket_change.h"
#include "catalog/bucket_settings.h"
#include "catalog/catalog_loss.h"
#include "catalog/catalog_private.h"
#include "catalog/kept_config.h"
#include "catalog/keys/catalog_keys.h"
#include "catalog/meta/read_request.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/route/local_answer.h"
#include "catalog/tiers.h"
#include "catalog/tombstones.h"
#include "io/clock.h"
#include "journal/store_memory.h"
#include "proto/headers.h"
#include "proto/timefmt.h"
#include "stream/call/change_log.h"
#include "stream/call/restriction.h"
#include "stream/config/private_subjects.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/settings.h"
#include "stream/config/versioning.h"
#include "stream/message/stream_read.h"
#include "stream/write/roster.h"
#include "stream/write/usage.h"

/* STREAM.CREATE, UPDATE and DELETE: checked against the applied state, proposed, decided in apply.
 */

/* No number is given to two streams, and the store uses the highest one itself. After this one, a
 * create or restore gets 10023. In a cluster the upper half is for rosters. */
static uint32_t group_max(const Catalog *catalog) {
    return (catalog->members ? UINT32_MAX & ~ROSTER_GROUP_BIT : UINT32_MAX) - 1;
}

static Catalog *catalog_of(const ApiCall *call) {
    ASSERT_HOME(call);
    return call->js->catalog;
}

static Asset *find_asset(const ApiCall *call) {
    return catalog_find(call->js->catalog, account_name(call->account), call->stream);
}

/* Streams and reserved bytes of an account (NULL = of all), what is on its way included. */
typedef struct Taken {
    int64_t streams, reserved;
} Taken;

static void add_taken(Taken *taken, const Asset *asset, const Account *account, Storage storage) {
    if (account && asset->account != account)
        return;
    taken->streams++;
    if (asset->config->storage == storage)
        taken->reserved += reserved_by_replicas(asset->config);
}

static Taken sum_taken(const Catalog *catalog, const Account *account, Storage storage) {
    const AccountAssets *account_assets =
        account ? map_get(&catalog->accounts, account_name(account)) : NULL;
    const Reserves *reserves =
        account ? (account_assets ? &account_assets->reserves : NULL) : &catalog->reserves;
    Taken taken = {.streams = (int64_t)(account ? (account_assets ? account_assets->order.len : 0)
                                                : catalog->assets.len)};
    uint64_t group;
    void *value;

    if (reserves)
        taken.reserved = storage == STORAGE_MEMORY ? reserves->memory : reserves->file;
    for (size_t at = 0; map64_next(&catalog->hidden, &at, &group, &value);)
        add_taken(&taken, value, account, storage);
    for (Link *link = catalog->proposals.next; link != &catalog->proposals; link = link->next) {
        const Proposal *proposal = CONTAINER_OF(link, Proposal, link);
        if (account && proposal->account != account_index(account))
            continue;
        taken.streams += proposal->is_new;
        if (proposal->storage == storage)
            taken.reserved += proposal->reserve;
    }
    return taken;
}

static bool is_over(int64_t taken, int64_t more, int64_t max) {
    return max >= 0 && more > 0 && (taken > max || more > max - taken);
}

/* For the replicas that the stream has; placement sees to new ones. */
static bool servers_have_room(const ApiCall *call, const StreamConfig *config,
                              const StreamConfig *old) {
    return catalog_has_room(call->js->catalog, find_asset(call),
                            (int64_t)stream_config_reserves(config) -
                                (int64_t)stream_config_reserves(old));
}

ApiError catalog_check_limits(const ApiCall *call, const StreamConfig *config,
                              const StreamConfig *old) {
    const JetStreamOptions *options = call->js->options;
    const JetStreamAccountLimits *mine = jetstream_limits(options, account_index(call->account));
    bool is_memory = config->storage == STORAGE_MEMORY;
    int64_t more = reserved_by_replicas(config) - (old ? reserved_by_replicas(old) : 0);
    const Reserves *reserves = &call->js->catalog->reserves;
    int64_t max = is_memory ? mine->max_memory : mine->max_file;
    int64_t server_max = is_memory ? options->max_memory : options->max_file;
    /* A new stream without max_bytes needs a byte that nobody has reserved. */
    more += !old && more == 0 &&
            (max == 0 || server_max == 0 || (is_memory ? reserves->memory : reserves->file) > 0);
    bool is_counted = !old && mine->max_streams > 0;
    Taken account = {0};
    ApiError error = tiers_check(call, config, old);

    if (!old && !api_failed(error))
        error = catalog_loss_error(call);
    if (api_failed(error))
        return error;
    if (!old && call->js->catalog->group_last >= group_max(call->js->catalog))
        return api_error(JSInsufficientResourcesErr);
    if (!old && !call->js->catalog->members &&
        journal_memory_state(call->js->journal) == MEMORY_FULL)
        return api_error_no_memory();
    if (is_counted || more > 0)
        account = sum_taken(call->js->catalog, call->account, config->storage);
    if (is_counted && account.streams >= mine->max_streams)
        return api_error(JSMaximumStreamsLimitErr);
    if (!old && mine->max_consumers > 0 && config->max_consumers > mine->max_consumers)
        return api_error(JSMaximumConsumersLimitErr);
    if (more <= 0)
        return API_OK;
    Taken all = sum_taken(call->js->catalog, NULL, config->storage);
    if (is_over(account.reserved, more, max) ||
        (call->js->catalog->members ? old && !servers_have_room(call, config, old)
                                    : is_over(all.reserved, more, server_max)))
        return api_error(is_memory ? JSMemoryResourcesExceededErr : JSStorageResourcesExceededErr);
    return API_OK;
}

/* A reservation cannot have room that other streams have filled: it would stop them, and protect
 * nothing. In a cluster, placement sees to new streams. asset: NULL for those. */
static ApiError check_free_room(const ApiCall *call, const StreamConfig *config,
                                const Asset *asset) {
    const Catalog *catalog = call->js->catalog;
    const bool is_memory = config->storage == STORAGE_MEMORY;
    const int64_t wanted = (int64_t)stream_config_reserves(config);
    const int64_t before = asset ? (int64_t)stream_config_reserves(asset->config) : 0;
    bool has_room = true;

    if (wanted <= before)
        return API_OK;
    if (catalog->members) {
        has_room = !asset || catalog_may_grow(catalog, asset, (uint64_t)wanted);
    } else if (!asset || before) { /* else its own messages, of unknown size, count as others' */
        const JetStreamOptions *options = call->js->options;
        const uint64_t taken =
            (uint64_t)sum_taken(call->js->catalog, NULL, config->storage).reserved +
            usage_unreserved(call->js, config->storage);
        has_room = !is_over((int64_t)taken, wanted - before,
                            is_memory ? options->max_memory : options->max_file);
    }
    return has_room ? API_OK
                    : api_error(is_memory ? JSMemoryResourcesExceededErr
                                          : JSStorageResourcesExceededErr);
}

static void append(Catalog *catalog, Proposal *proposal, RecordType type, Slice subject,
                   Slice payload, bool is_small) {
    const Record draft = {.type = type,
                          .time_ns = jetstream_now_ns(catalog->js),
                          .subject = subject,
                          .payload = payload};
    const ProposalContext context = {.pointer = proposal};

    catalog_append_owed_deletes(catalog);
    journal_append(catalog->js->journal, &catalog->group, &draft, &context, is_small);
}

/* A full store takes every change of the catalog but the config of a stream. */
static bool is_small(const Proposal *proposal, RecordType type) {
    return type != RECORD_STREAM_PUT ||
           (proposal && proposal->call && bucket_change_is_of_mark(proposal->call));
}

void catalog_append(Catalog *catalog, Proposal *proposal, RecordType type, Slice subject,
                    Slice payload) {
    append(catalog, proposal, type, subject, payload, is_small(proposal, type));
}

/* About the stream that its call names. only_removes: it passes in a full store, like a purge. */
static void propose(Proposal *proposal, RecordType type, Slice payload, bool only_removes) {
    const ApiCall *call = proposal->call;
    Buf key = {0};

    buf_append(&key, account_name(call->account));
    buf_append_char(&key, ' ');
    buf_append(&key, call->stream);
    append(catalog_of(call), proposal, type, buf_slice(&key), payload,
           only_removes || is_small(proposal, type));
    buf_done(&key);
}

/* Release 0.2 would sweep the chunks of noncurrent versions, so it must refuse the log. That of a
 * cluster has this entry already. */
static void require_level_for_versions(Catalog *catalog, const StreamConfig *config) {

    if (!catalog->members && config && versioning_of(config) != VERSIONING_OFF)
        catalog_append(catalog, catalog_new_proposal(catalog, NULL), RECORD_LEVEL_10, (Slice){0},
                       (Slice){0});
}

void catalog_propose(ApiCall *call, RecordType type, Slice payload, const StreamConfig *config,
                     const StreamConfig *old) {
    require_level_for_versions(catalog_of(call), config);
    Proposal *proposal = catalog_new_proposal(catalog_of(call), call);

    if (config)
        proposal_reserve(proposal, config, old);
    propose(proposal, type, payload, config && old && stream_config_lowers_limits(config, old));
}

/* Proposes a new stream. Takes call. */
static void catalog_propose_create(ApiCall *call, const AssetFacts *facts,
                                   const StreamConfig *config) {
    require_level_for_versions(catalog_of(call), config);
    Proposal *proposal = catalog_new_proposal(catalog_of(call), call);
    Buf payload = {0};

    asset_facts_write(&payload, facts, config);
    proposal_reserve(proposal, config, NULL);
    proposal_assign(catalog_of(call), proposal, &facts->assignment, NULL);
    propose(proposal, RECORD_STREAM_PUT, buf_slice(&payload), false);
    buf_done(&payload);
}

/* Limits of config checks depend on the storage that the config asks for. */
static ApiError read_config(ApiCall *call, StreamConfig **out_config, bool *out_pedantic) {
    return stream_config_parse(call->body, &call->js->options->limits, api_arena(call), out_config,
                               out_pedantic);
}

static const StreamConfig *find_config(const void *cookie, Slice name) {
    const ApiCall *call = cookie;
    const Asset *asset = catalog_find(call->js->catalog, account_name(call->account), name);

    return asset ? asset->config : NULL;
}

/* Serves until call goes. */
static ConfigLimits limits_for(const ApiCall *call, const StreamConfig *config) {
    ConfigLimits limits =
        jetstream_config_limits(call->js->options, account_index(call->account), config);
    limits.is_clustered = call->js->catalog->members != NULL;
    limits.find = find_config;
    limits.cookie = call;
    return limits;
}

void catalog_refuse(ApiCall *call, ApiError error) {
    Catalog *catalog = catalog_of(call);

    if (!catalog_wait(catalog, account_index(call->account), call) &&
        !catalog_wait_for_servers(catalog, call, error))
        api_reply_error(call, error);
}

static bool has_separator(Slice name) {
    return slice_find(name, '/') < name.len || slice_find(name, '\\') < name.len;
}

static ApiError check_create(ApiCall *call, StreamConfig *config, bool is_pedantic,
                             const Asset *existing) {
    ConfigLimits limits = limits_for(call, config);
    ApiError error = API_OK;

    if (has_separator(call->stream))
        return api_error(JSStreamNameContainsPathSeparatorsErr);
    if (!slice_equal(config->name, call->stream))
        return api_error(JSStreamMismatchErr);
    error = stream_config_check_create(config, &limits, is_pedantic, api_arena(call));
    if (error.code == api_error(JSStreamMaxStreamBytesExceeded).code && !limits.is_clustered) {
        /* A single nats-server names the limits of all streams before that of one. */
        const ApiError of_all = catalog_check_limits(call, config, NULL);
        return api_failed(of_all) ? of_all : error;
    }
    if (api_failed(error))
        return error;
    if (existing)
        return kept_config_is_as_created(call, existing->config, config)
                   ? API_OK
                   : api_error(JSStreamNameExistErr);
    if (api_failed(error = private_subjects_check(config, NULL, api_arena(call))) ||
        api_failed(error = read_request_check(call, NULL, config)) ||
        api_failed(error = bucket_settings_check(call, config, NULL)) ||
        api_failed(error = catalog_check_limits(call, config, NULL)) ||
        api_failed(error = check_free_room(call, config, NULL)))
        return error;
    return catalog_overlaps(call->js->catalog, account_name(call->account), config)
               ? api_error(JSStreamSubjectOverlapErr)
               : tombstones_check(call, config);
}

/* True: it has taken call. */
static bool refuse_outdated(ApiCall *call) {
    return call->headers.len &&
           bucket_change_refuse_outdated(call, find_config(call, call->stream));
}

/* True: it has taken call, whose sender may not create the stream. */
static bool refuse_creation(ApiCall *call) {
    Slice why;

    if (!header_get(call->headers, RESTRICT_TO_UNCHANGED, &why) || find_asset(call))
        return false;
    restriction_refuse(call, why);
    return true;
}

void catalog_on_stream_create(ApiCall *call) {
    if (refuse_outdated(call) || refuse_creation(call))
        return;
    Catalog *catalog = catalog_of(call);
    StreamConfig *config;
    bool is_pedantic;
    ApiError error = read_config(call, &config, &is_pedantic);

    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    Asset *existing = find_asset(call);
    const int64_t asked_replicas = config->num_replicas;
    kept_config_complete(call, existing, config);
    if (!existing)
        (void)read_request_add_defaults(call, config);
    error = check_create(call, config, is_pedantic, existing);
    if (api_failed(error)) {
        catalog_refuse(call, error);
    } else if (existing) {
        catalog_tell_shown(catalog, existing, call);
    } else {
        AssetFacts facts = {.created_ns = catalog_creation_time(call->js, config)};
        error = catalog_assign(call, config, stream_config_reserves(config), &facts);
        if (api_failed(error)) {
            catalog_refuse(call, error);
        } else {
            kept_config_log_replicas(call, NULL, asked_replicas, config);
            facts.group = ++catalog->group_last;
            catalog_propose_create(call, &facts, config);
        }
    }
    stream_config_free(config);
}

static ApiError check_update(ApiCall *call, StreamConfig *config, bool is_pedantic,
                             const Asset *asset) {
    ConfigLimits limits = limits_for(call, config);
    ApiError error = API_OK;

    error = stream_config_check_update(config, asset ? asset->config : NULL, &limits, is_pedantic,
                                       api_arena(call));
    if (api_failed(error))
        return error;
    if (!asset)
        return api_error(slice_equal(config->name, call->stream) ? JSStreamNotFoundErr
                                                                 : JSStreamMismatchErr);
    if (api_failed(error = private_subjects_check(config, asset->config, api_arena(call))) ||
        api_failed(error = read_request_check(call, asset, config)) ||
        api_failed(error = bucket_settings_check(call, config, asset->config)))
        return error;
    s3_metadata_note_lifted_limits(config, asset->config, jetstream_now_ns(call->js));
    /* A replica that is born later numbers the first messages of the log by it. */
    if (assignment_is_replicated(&asset->assignment))
        config->first_seq = asset->config->first_seq;
    if (!slice_list_equal(config->subjects, config->subject_count, asset->config->subjects,
                          asset->config->subject_count))
        error = tombstones_check(call, config);
    if (!api_failed(error))
        error = catalog_check_limits(call, config, asset->config);
    return api_failed(error) ? error : check_free_room(call, config, asset);
}

/* The replicas stay. Takes call. */
static void propose_update(ApiCall *call, const Asset *asset, const StreamConfig *config) {
    const AssetFacts facts = {
        .group = asset->group, .created_ns = asset->created_ns, .is_update = true};
    Buf payload = {0};

    asset_facts_write(&payload, &facts, config);
    catalog_propose(call, RECORD_STREAM_PUT, buf_slice(&payload), config, asset->config);
    buf_done(&payload);
}

/* Takes call. asset may be NULL. */
static void update_one_key(ApiCall *call, const Asset *asset, const StreamConfig *wanted) {
    if (!asset) {
        catalog_refuse(call, api_error(JSStreamNotFoundErr));
        return;
    }
    StreamConfig *config = bucket_change_config(call, asset->config, wanted);
    const bool is_of_mark = bucket_change_is_of_mark(call);

    kept_config_complete_one(call, asset->config, config);
    const ApiError error = is_of_mark ? API_OK : check_update(call, config, false, asset);
    if (api_failed(error))
        catalog_refuse(call, error);
    else if (!is_of_mark && stream_config_is_identical(asset->config, config))
        catalog_answer_unchanged(catalog_of(call), call);
    else
        propose_update(call, asset, config);
    stream_config_free(config);
}

bool catalog_has_config(ApiCall *call, const Asset *asset) {
    StreamConfig *config;
    bool is_pedantic;

    if (api_failed(read_config(call, &config, &is_pedantic)))
        return false;
    kept_config_complete(call, asset, config);
    const bool is_equal = call_is_update(call)
                              ? !api_failed(check_update(call, config, is_pedantic, asset)) &&
                                    stream_config_equal(asset->config, config)
                              : !api_failed(check_create(call, config, is_pedantic, asset));
    stream_config_free(config);
    return is_equal;
}

/* True: it has taken call, whose sender may not change the stream. */
static bool answer_without_update(ApiCall *call) {
    Slice why;

    if (!header_get(call->headers, RESTRICT_TO_UNCHANGED, &why))
        return false;
    const Asset *asset = find_asset(call);
    if (!asset)
        catalog_refuse(call, api_error(JSStreamNotFoundErr));
    else if (catalog_has_config(call, asset))
        catalog_tell_shown(catalog_of(call), asset, call);
    else
        restriction_refuse(call, why);
    return true;
}

void catalog_on_stream_update(ApiCall *call) {
    if (refuse_outdated(call) || answer_without_update(call))
        return;
    StreamConfig *config;
    bool is_pedantic;
    ApiError error = read_config(call, &config, &is_pedantic);

    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    Asset *asset = find_asset(call);
    if (bucket_change_key(call).len && call->stage != API_IN_QUESTION) {
        update_one_key(call, asset, config);
        stream_config_free(config);
        return;
    }
    Assignment next = {0};
    const int64_t asked_replicas = config->num_replicas;
    kept_config_complete(call, asset, config);
    error = check_update(call, config, is_pedantic, asset);
    if (!api_failed(error) && asset)
        kept_config_log_replicas(call, asset, asked_replicas, config);
    const bool is_unchanged = !api_failed(error) && call->stage != API_IN_QUESTION &&
                              stream_config_is_identical(asset->config, config);
    if (!api_failed(error) && !is_unchanged && read_request_add_defaults(call, config))
        error = check_update(call, config, is_pedantic, asset);
    if (!api_failed(error))
        error = replicas_for_update(call->js->catalog, asset, config, &next);
    bool has_limits = config->limit_max_ack_pending > 0 || config->limit_inactive_threshold_ns > 0;
    if (api_failed(error)) {
        catalog_refuse(call, error);
    } else if (is_unchanged && next.epoch == asset->assignment.epoch) {
        catalog_answer_unchanged(call->js->catalog, call);
    } else if (has_limits && call->stage != API_CHECKED) {
        catalog_ask_home(call->js->catalog, asset, config, call);
        return;
    } else if (catalog_overlaps(call->js->catalog, account_name(call->account), config)) {
        catalog_refuse(call, api_error(JSStreamSubjectOverlapErr));
    } else if (next.epoch != asset->assignment.epoch) {
        reassign_propose(call->js->catalog, asset, &next, config, call);
    } else {
        propose_update(call, asset, config);
    }
    stream_config_free(config);
}

void catalog_on_stream_delete(ApiCall *call) {
    if (refuse_outdated(call))
        return;
    const Asset *asset = find_asset(call);
    const ApiError error =
        asset ? super_cluster_check_reach(catalog_of(call), asset) : api_error(JSStreamNotFoundErr);

    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    catalog_propose(call, RECORD_STREAM_DELETE, slice_from(&asset->group, sizeof asset->group),
                    NULL, NULL);
}

enum {
    PURGED_AT_ONCE = 256, /* streams; the rest follows when these are gone */
};

/* Takes call, which may be NULL. */
static void propose_delete(Catalog *catalog, const Asset *asset, size_t account, ApiCall *call) {
    Proposal *proposal = catalog_new_proposal(catalog, call);

    proposal->account = account;
    catalog_append(catalog, proposal, RECORD_STREAM_DELETE, asset_key(asset),
                   slice_from(&asset->group, sizeof asset->group));
}

/* It goes by the account's name, as the streams of an account that is gone are still there. */
void catalog_on_account_purge(ApiCall *call) {
    Catalog *catalog = catalog_of(call);
    const Account *account = bus_account_by_name(call->home->bus, call->stream);
    size_t index = account ? account_index(account) : SIZE_MAX;
    AssetPage page = {0};

    if (catalog_wait(catalog, index, call))
        return;
    const ApiError error = super_cluster_check_account(catalog, call->stream);
    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    if (catalog_purge_key(catalog, call))
        return;
    catalog_page(catalog, call->stream, (Slice){0}, PURGED_AT_ONCE, api_arena(call), &page);
    Buf origin = {0};
    change_log_write_origin(&origin, jetstream_now_ns(call->js), call);
    LOG_INFO("account purge asked for", "account=%.*s streams=%zu%s", SLICE_ARG(call->stream),
             page.total, buf_text(&origin));
    buf_done(&origin);
    for (size_t i = 0; i < page.count; i++) /* the last one answers, or goes on */
        propose_delete(catalog, page.assets[i], index, i + 1 < page.count ? NULL : call);
    if (page.count == 0)
        api_reply_success(call);
}

/* A stream's time goes back only if most clocks say so. While they are split, a new stream begins
 * no earlier than the others did; else its messages would expire when the time is corrected. */
static int64_t time_for_new_stream(const JetStream *js) {
    const int64_t now_ns = jetstream_now_ns(js), latest_ns = cluster_clock_latest_ns(js->clock);
    int64_t newest_ns = now_ns;
    uint64_t group;
    void *value;

    if (latest_ns - now_ns <= CLOCK_STEP_NS_MIN)
        return now_ns;
    for (size_t at = 0; map64_next(&js->catalog->by_group, &at, &group, &value);) {
        const Asset *asset = value;
        if (asset->created_ns > newest_ns && asset->created_ns <= latest_ns)
            newest_ns = asset->created_ns;
    }
    /* The fraction tells a stream from a deleted one of the same name. */
    return newest_ns == now_ns ? now_ns : newest_ns + now_ns % NS_PER_S;
}

int64_t catalog_creation_time(const JetStream *js, const StreamConfig *config) {
    int64_t now_ns = time_for_new_stream(js), then_ns;

    for (size_t i = 0; i < config->metadata_count; i++)
        if (slice_equal(config->metadata[i].key, LIT("holdwater.unfinished")) &&
            time_parse(config->metadata[i].value, &then_ns) == OK && then_ns > 0 &&
            then_ns < now_ns)
            return then_ns;
    return now_ns;
}
