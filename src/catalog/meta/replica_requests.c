/* Requests that change where a stream's replicas are: an update of num_replicas or placement, a
 * move and its cancel, the removal of a peer. Each only says which servers are wanted. */
#include <string.h>

#include "base/slice_list.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/min_replicas.h"
#include "catalog/meta/read_placement.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/super_cluster.h"
#include "catalog/placeholder.h"
#include "catalog/plan/take_back.h"
#include "catalog/tombstones.h"
#include "io/clock.h"
#include "stream/config/s3_metadata.h"
#include "stream/config/settings.h"

/* ACCOUNT.STREAM.MOVE and its cancel have the account before the stream. */
static bool names_account(const ApiCall *call) {
    return call->endpoint->flags & API_NAMES_ACCOUNT;
}

Asset *asset_of_call(const ApiCall *call) {
    return names_account(call)
               ? catalog_find(call->js->catalog, call->stream, call->consumer)
               : catalog_find(call->js->catalog, account_name(call->account), call->stream);
}

Slice call_stream_name(const ApiCall *call) {
    return names_account(call) ? call->consumer : call->stream;
}

bool call_names(const ApiCall *call, const Asset *asset) {
    if (names_account(call))
        return asset_of_call(call) == asset;
    return call->account == asset->account && slice_equal(call->stream, asset->config->name);
}

bool call_is_update(const ApiCall *call) {
    return call->endpoint->run == catalog_on_stream_update ||
           call->endpoint->run == catalog_on_stream_move ||
           call->endpoint->run == catalog_on_stream_scale ||
           call->endpoint->run == catalog_on_cancel_move;
}

/* Keeps the wanted servers but `avoided`: the leader first, offline ones last. */
static PlacementGoal goal_to_keep(const Catalog *catalog, const Asset *asset, uint32_t avoided) {
    uint32_t wanted[ASSIGNED_MAX], leader = leads_server(&catalog->leads, asset->group);
    size_t count = assignment_wanted(&asset->assignment, wanted);
    PlacementGoal goal = {.count = (size_t)asset->config->num_replicas,
                          .avoided = avoided,
                          .need = NEED_ROOM,
                          .keeps_all = true,
                          .cluster_of = assignment_cluster_server(&asset->assignment)};

    for (int rank = 0; rank < 3; rank++)
        for (size_t i = 0; i < count; i++) {
            int has = !catalog_is_online(catalog, wanted[i]) ? 2 : wanted[i] != leader;
            if (has == rank && wanted[i] != avoided)
                goal.kept[goal.kept_count++] = wanted[i];
        }
    return goal;
}

static ApiError check_no_change(const Asset *asset) {
    if (!assignment_changes_voters(&asset->assignment))
        return API_OK;
    return api_error(asset->assignment.change == CHANGE_MOVE ? JSStreamMoveInProgressErr
                                                             : JSStreamReconfigureInProgressErr);
}

/* ---- STREAM.UPDATE ---- */

static bool has_same_placement(const StreamConfig *a, const StreamConfig *b) {
    return slice_equal(a->placement_cluster, b->placement_cluster) &&
           slice_list_equal(a->placement_tags, a->placement_tag_count, b->placement_tags,
                            b->placement_tag_count);
}

/* A stream that moves to the cluster of a read replica has its data there already. */
static void keep_read_replicas(const Catalog *catalog, const Asset *asset, PlacementGoal *goal) {
    uint32_t servers[ASSIGNED_MAX];

    for (size_t i = assignment_read_servers(&asset->assignment, servers); i-- > 0;)
        if (catalog_is_online(catalog, servers[i]))
            goal->kept[goal->kept_count++] = servers[i];
}

ApiError replicas_for_update(const Catalog *catalog, const Asset *asset, const StreamConfig *config,
                             Assignment *out_next) {
    const Assignment *now = &asset->assignment;
    bool is_move = config->has_placement && !has_same_placement(config, asset->config);
    bool is_scale = config->num_replicas != asset->config->num_replicas;

    *out_next = *now;
    if (!catalog->members)
        return API_OK;
    if (!catalog_online_holder(catalog, asset))
        return api_error(JSStreamOfflineErr);
    if (is_move && is_scale)
        return api_error(JSStreamMoveAndScaleErr);
    if ((is_move && assignment_changes_voters(now)) || (is_scale && now->change == CHANGE_MOVE))
        return check_no_change(asset);
    if (!is_move && !is_scale) {
        if (now->evacuated && now->change == CHANGE_NONE &&
            (int64_t)assignment_voters(now) < config->num_replicas) {
            *out_next = assignment_next(now, CHANGE_REPLACE, clock_wall_ns());
            out_next->evacuated = 0; /* the evacuated server may get its replica back */
        }
        return API_OK;
    }
    PlacementGoal goal = goal_to_keep(catalog, asset, 0);
    Assignment next = assignment_next(now, is_move ? CHANGE_MOVE : CHANGE_SCALE, clock_wall_ns());
    goal.count = (size_t)config->num_replicas;
    const size_t possible = min_replicas_initial_count(catalog, goal.cluster_of, config);
    if (is_scale && possible >= goal.kept_count)
        goal.count = possible;
    goal.keeps_all = goal.takes_offline = is_scale;
    goal.may_overflow = is_move;
    if (is_move)
        keep_read_replicas(catalog, asset, &goal);
    ApiError error = catalog_choose_next(catalog, asset, config, &goal, &next);
    if (api_failed(error) || (is_move && assignment_voters(&next) == assignment_voters(now)))
        return error; /* its servers suit */
    *out_next = next;
    return catalog_check_level(catalog, 0);
}

/* ---- the other requests ---- */

/* NULL: the call is answered. */
static Asset *requested_asset(ApiCall *call) {
    Asset *asset = asset_of_call(call);

    if (!asset && names_account(call) && !bus_account_by_name(call->home->bus, call->stream))
        api_reply_error(call, api_error(JSNoAccountErr));
    else if (!asset)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (asset_is_placeholder(call->js->catalog, asset))
        api_reply_error(call, api_error(JSStreamOfflineErr));
    else
        return asset;
    return NULL;
}

static void conclude(ApiCall *call, ApiError error, const Assignment *next,
                     const StreamConfig *config) {
    if (api_failed(error) || api_failed(error = catalog_check_level(call->js->catalog, 0)))
        api_reply_error(call, error);
    else
        reassign_propose(call->js->catalog, asset_of_call(call), next, config, call);
}

static const JsonField scale_rows[] = {JSON_ROW(StreamConfig, num_replicas, "replicas", JSON_INT)};
static const JsonSchema scale_schema = JSON_SCHEMA("StreamScaleRequest", scale_rows);

static ApiError check_scale(const ApiCall *call, const Asset *asset, const StreamConfig *config) {
    /* Users who are denied STREAM.UPDATE may well be allowed this subject. */
    if (call->account != call->js->system)
        return api_error_with(api_arena(call), JSStreamUpdateErrF,
                              LIT("only the system account may ask for this"));
    if (!asset->account)
        return api_error(JSNotEnabledForAccountErr);
    if (config->num_replicas < 1 || config->num_replicas > STREAM_REPLICAS_MAX)
        return api_error_with(api_arena(call), JSStreamUpdateErrF, LIT("replicas must be 1 to 5"));
    if (config->num_replicas > 1 && !stream_config_can_replicate(config))
        return api_error_with(api_arena(call), JSStreamUpdateErrF,
                              LIT("async persist mode and the subject > allow only one replica"));
    const ApiCall of_owner = {.js = call->js, .account = asset->account, .stream = config->name};
    return catalog_check_limits(&of_owner, config, asset->config);
}

/* An update of num_replicas alone, to which min_replicas does not apply. */
void catalog_on_stream_scale(ApiCall *call) {
    StreamConfig request = {0};
    Assignment next = {0};

    if (!api_read_body(call, &scale_schema, JSON_STRICT, &request))
        return;
    const Asset *asset = requested_asset(call);
    if (!asset)
        return;
    StreamConfig config = *asset->config; /* borrows */
    config.arena = api_arena(call);
    config.num_replicas = request.num_replicas;
    s3_metadata_set(&config, REPLICATED_KEY, config.num_replicas > 1 ? LIT("true") : LIT(""));
    ApiError error = check_scale(call, asset, &config);
    if (!api_failed(error))
        error = replicas_for_update(call->js->catalog, asset, &config, &next);
    if (api_failed(error))
        catalog_refuse(call, error);
    else if (next.epoch == asset->assignment.epoch)
        catalog_let_answer(call->js->catalog, call);
    else
        conclude(call, API_OK, &next, &config);
}

typedef struct MoveRequest {
    Slice server, cluster, domain;
    Slice *tags;
    size_t tag_count;
} MoveRequest;

static const JsonField move_rows[] = {
    JSON_ROW(MoveRequest, server, "server", JSON_STRING),
    JSON_ROW(MoveRequest, cluster, "cluster", JSON_STRING),
    JSON_ROW(MoveRequest, domain, "domain", JSON_STRING),
    JSON_LIST_ROW(MoveRequest, tags, tag_count, "tags", JSON_STRINGS),
};
static const JsonSchema move_schema = JSON_SCHEMA("JSApiMetaServerStreamMoveRequest", move_rows);

/* Moves one replica: that of the request's server, or the first. If its cluster has no server for
 * it, all replicas move to another cluster. */
static ApiError plan_move(const Catalog *catalog, const Asset *asset, const MoveRequest *request,
                          Assignment *next) {
    const JetStreamOptions *options = catalog->js->options;
    uint32_t voters[ASSIGNED_MAX];
    uint32_t from = assignment_wanted(&asset->assignment, voters) ? voters[0] : 0;
    StreamConfig config = *asset->config; /* borrows; with the request's tags too */

    if (request->server.len) {
        const Member *member = members_find_peer(catalog->members, request->server);
        if (!member ||
            (request->cluster.len &&
             !slice_equal(request->cluster,
                          super_cluster_name_of(catalog, member->server->number))) ||
            (request->domain.len && !slice_equal(request->domain, options->domain)))
            return api_error(JSClusterServerNotMemberErr);
        from = member->server->number;
        if (assignment_find(&asset->assignment, from) < 0)
            return api_error(JSClusterPeerNotMemberErr);
    }
    if (assignment_only_reads_on(&asset->assignment, from))
        return read_placement_replace(catalog, asset, from, next);
    if (assignment_changes_voters(&asset->assignment))
        return check_no_change(asset);
    ApiError error = super_cluster_check_reach(catalog, asset);
    if (api_failed(error))
        return error;
    config.placement_tag_count += request->tag_count;
    config.placement_tags =
        arena_alloc(catalog->js->home->turn, (config.placement_tag_count + 1) * sizeof(Slice));
    for (size_t i = 0; i < config.placement_tag_count; i++)
        config.placement_tags[i] = i < request->tag_count
                                       ? request->tags[i]
                                       : asset->config->placement_tags[i - request->tag_count];
    PlacementGoal goal = goal_to_keep(catalog, asset, from);
    goal.may_overflow = true;
    return catalog_choose_next(catalog, asset, &config, &goal, next);
}

void catalog_on_stream_move(ApiCall *call) {
    MoveRequest request = {0};

    if (!api_read_body(call, &move_schema, JSON_STRICT, &request))
        return;
    const Asset *asset = requested_asset(call);
    if (!asset)
        return;
    Assignment next = assignment_next(&asset->assignment, CHANGE_MOVE, clock_wall_ns());
    conclude(call, plan_move(call->js->catalog, asset, &request, &next), &next, NULL);
}

void catalog_on_cancel_move(ApiCall *call) {
    Asset *asset = requested_asset(call);
    StreamConfig config;
    Assignment next;

    if (!asset)
        return;
    const ApiError error = take_back_all(call->js->catalog, asset, &next, &config);
    conclude(call, error, &next, asset->origin ? &config : NULL);
}

static const JsonField peer_rows[] = {JSON_ROW(MoveRequest, server, "peer", JSON_STRING)};
static const JsonSchema peer_schema = JSON_SCHEMA("JSApiStreamRemovePeerRequest", peer_rows);

bool catalog_read_peer(ApiCall *call, Slice *out_peer) {
    MoveRequest request = {0};

    if (!api_read_body(call, &peer_schema, JSON_STRICT, &request))
        return false;
    if (request.server.len == 0) {
        api_reply_error(call, api_error(JSBadRequestErr));
        return false;
    }
    *out_peer = request.server;
    return true;
}

/* The first that is not given up yet: a replaced store stands before the one that has its name. */
static const Member *find_peer(const Catalog *catalog, const Assignment *assignment, Slice peer) {
    for (size_t i = 0; i < assignment->count; i++) {
        const Member *member =
            members_find(catalog->members, replica_server(assignment->replicas[i]));
        if (member && !(assignment->marks[i] & MARK_ABANDONED) &&
            remote_server_is_called(member_name(member), peer))
            return member;
    }
    return NULL;
}

/* Also if the new store has not joined yet, or cannot. */
static bool has_lost_its_store(const Catalog *catalog, const Member *member) {
    return member_is_gone(member) ||
           (catalog->cluster &&
            catalog_hears_other_store(catalog, member_name(member), member->store));
}

/* gives_up: a peer that is offline is not waited for, unless it may hold acknowledged data that no
 * other has. Only a store that was replaced is given up with such data. */
static void replace_peer(ApiCall *call, bool gives_up) {
    const Catalog *catalog = call->js->catalog;
    Slice peer;

    if (!catalog_read_peer(call, &peer) ||
        (gives_up && !asset_of_call(call) && tombstones_release(call, peer)))
        return;
    const Asset *asset = requested_asset(call);
    if (!asset)
        return;
    const Member *member = find_peer(catalog, &asset->assignment, peer);
    if (!member) {
        api_reply_error(call, api_error(JSClusterPeerNotMemberErr));
        return;
    }
    const ApiError error = super_cluster_check_reach(catalog, asset);
    if (api_failed(error)) {
        api_reply_error(call, error);
        return;
    }
    uint32_t server = member->server->number;
    Assignment next = assignment_next(&asset->assignment, CHANGE_REPLACE, clock_wall_ns());
    if (assignment_only_reads_on(&asset->assignment, server)) {
        conclude(call, read_placement_replace(catalog, asset, server, &next), &next, NULL);
        return;
    }
    PlacementGoal goal = goal_to_keep(catalog, asset, server);
    if (gives_up && !catalog_is_online(catalog, server)) /* the stream's quorum may depend on it */
        goal.need = NEED_NOTHING;
    const bool is_lost = has_lost_its_store(catalog, member);
    if (gives_up && !catalog_is_online(catalog, server) &&
        (assignment_voters(&asset->assignment) > 1 || is_lost))
        assignment_mark(&next, server, MARK_LEAVING | MARK_LOST | (is_lost ? MARK_ABANDONED : 0));
    bool is_assigned =
        !api_failed(catalog_choose_next(catalog, asset, asset->config, &goal, &next));
    conclude(call, is_assigned ? API_OK : api_error(JSPeerRemapErr), &next, NULL);
}

void catalog_on_peer_remove(ApiCall *call) {
    replace_peer(call, true);
}

void catalog_on_peer_evacuate(ApiCall *call) {
    replace_peer(call, false);
}
