/* The state of one stream in a failover, and its next step. */
#include "base/log.h"
#include "catalog/failover/failover.h"
#include "catalog/meta/reassign.h"
#include "catalog/placeholder.h"
#include "catalog/plan/plan_status.h"
#include "proto/json_members.h"
#include "stream/config/sequence_jump.h"

typedef enum StreamPhase {
    PHASE_UNCONCERNED,
    PHASE_MOVABLE,  /* it belongs in the old cluster, and can move without a loss */
    PHASE_STRANDED, /* its voters there are lost, and it has a replica elsewhere */
    PHASE_OFFLINE,  /* they are lost, and it has none; or those in the new cluster are */
    PHASE_MOVING,
    PHASE_DONE,
} StreamPhase;

static const Slice phase_names[] = {
    [PHASE_MOVABLE] = LIT("movable"), [PHASE_STRANDED] = LIT("stranded"),
    [PHASE_OFFLINE] = LIT("offline"), [PHASE_MOVING] = LIT("moving"),
    [PHASE_DONE] = LIT("done"),
};

/* The voters that the stream has not given up. */
typedef struct Voters {
    unsigned all, in_old, lost_in_old, in_new, gone;
    const Member *offline; /* one that is wanted; NULL: none */
} Voters;

static bool is_in(const Failover *failover, uint32_t server, Slice cluster) {
    return server && slice_equal(super_cluster_name_of(failover->catalog, server), cluster);
}

static bool belongs_in(const Failover *failover, const Asset *asset, Slice cluster) {
    const Slice named = asset->config->placement_cluster;
    return named.len ? slice_equal(named, cluster)
                     : is_in(failover, assignment_cluster_server(&asset->assignment), cluster);
}

bool failover_has_sent(const Failover *failover, const Asset *asset) {
    return is_in(failover, asset->assignment.former_home, failover->from) &&
           belongs_in(failover, asset, failover->to);
}

static bool is_gone(const Failover *failover, const Member *member) {
    return member_is_gone(member) && !catalog_is_online(failover->catalog, member->server->number);
}

/* A cluster that returns with its stores does so server by server. */
static bool is_lost(const Failover *failover, const Member *member) {
    return failover->from_servers.online == 0 || is_gone(failover, member);
}

static Voters count_voters(const Failover *failover, const Assignment *assignment) {
    Voters voters = {0};

    for (size_t i = 0; i < assignment->count; i++) {
        const uint32_t server = replica_server(assignment->replicas[i]);
        const Member *member = members_find(failover->catalog->members, server);
        if (!member || assignment->marks[i] & (MARK_READ | MARK_ABANDONED))
            continue;
        const bool is_old = is_in(failover, server, failover->from);
        voters.all++;
        voters.gone += is_gone(failover, member);
        voters.in_old += is_old;
        voters.lost_in_old += is_old && is_lost(failover, member);
        voters.in_new += is_in(failover, server, failover->to);
        if (!(assignment->marks[i] & MARK_LEAVING) && !catalog_is_online(failover->catalog, server))
            voters.offline = member;
    }
    return voters;
}

/* The one that a rescue would continue from; NULL: none. */
static const SurveyedReplica *newest_replica(const Failover *failover, const Asset *asset) {
    const SurveyFindings *found = &failover->survey->found;
    const SurveyedReplica *newest = NULL;

    for (size_t i = 0; i < found->replicas.len; i++) {
        const SurveyedReplica *one = &found->replicas.at[i];
        if (one->group != asset->group || (one->last_index == 0 && !one->leads) ||
            assignment_find(&asset->assignment, one->server) < 0)
            continue;
        const int order =
            newest ? last_entry_compare((LastEntry){one->last_term, one->last_index},
                                        (LastEntry){newest->last_term, newest->last_index})
                   : 1;
        if (order > 0 || (order == 0 && is_in(failover, one->server, failover->to)))
            newest = one;
    }
    return newest;
}

static bool is_listed(const Failover *failover, const Asset *asset, uint32_t server) {
    const SurveyFindings *found = &failover->survey->found;

    for (size_t i = 0; i < found->replicas.len; i++)
        if (found->replicas.at[i].group == asset->group && found->replicas.at[i].server == server)
            return true;
    return false;
}

/* A server lists no voters while it joins again. Whether it has the stream is not known yet. */
static bool awaits_voter(const Failover *failover, const Asset *asset) {
    const Catalog *catalog = failover->catalog;

    for (size_t i = 0; i < asset->assignment.count; i++) {
        const uint32_t server = replica_server(asset->assignment.replicas[i]);
        const Member *member = members_find(catalog->members, server);
        if (member && !member_is_gone(member) && catalog_is_online(catalog, server) &&
            !(asset->assignment.marks[i] & (MARK_READ | MARK_LOST)) &&
            !catalog_server_lacks_account(catalog, server, asset_account(asset)) &&
            !is_listed(failover, asset, server))
            return true;
    }
    return false;
}

/* After a planned move the old cluster has no copy until its read replica has caught up. */
static bool lacks_copy_in_old_cluster(const Failover *failover, const Asset *asset,
                                      const SurveyedReplica *leader) {
    const ReadClusters wanted = read_placement_wanted(failover->catalog, asset);
    const SurveyFindings *found = &failover->survey->found;

    if (asset->assignment.failover_ns || failover->from_servers.online == 0 ||
        !read_clusters_have(&wanted, failover->from))
        return false;
    for (size_t i = 0; asset->assignment.change == CHANGE_NONE && i < found->replicas.len; i++) {
        const SurveyedReplica *one = &found->replicas.at[i];
        if (one->group == asset->group &&
            assignment_only_reads_on(&asset->assignment, one->server) && !one->is_damaged &&
            one->last_term == leader->last_term && is_in(failover, one->server, failover->from))
            return false;
    }
    return true;
}

static StreamPhase phase_of(const Failover *failover, const Asset *asset, Voters voters) {
    const bool is_old = belongs_in(failover, asset, failover->from);

    if (!is_old && voters.in_old == 0 && !failover_has_sent(failover, asset))
        return PHASE_UNCONCERNED;
    if (asset_is_placeholder(failover->catalog, asset))
        return PHASE_OFFLINE;
    if (voters.in_old ? voters.lost_in_old == voters.in_old
                      : is_old && failover->from_servers.online == 0) {
        if (newest_replica(failover, asset))
            return PHASE_STRANDED;
        return awaits_voter(failover, asset) ? PHASE_MOVING : PHASE_OFFLINE;
    }
    if (is_old)
        return PHASE_MOVABLE;
    const SurveyedReplica *leader = replica_survey_leader(failover->survey, asset->group);
    if (!leader && voters.in_new == voters.all && voters.gone * 2 > voters.all &&
        asset->assignment.rescue == RESCUE_NONE)
        return PHASE_OFFLINE; /* an earlier failover has moved it, and then it was lost there */
    const bool has_arrived = !assignment_changes_voters(&asset->assignment) &&
                             voters.in_new == asset->config->num_replicas && leader &&
                             !leader->is_overdue &&
                             !lacks_copy_in_old_cluster(failover, asset, leader);
    return has_arrived ? PHASE_DONE : PHASE_MOVING;
}

/* ---- steps ---- */

/* It borrows from the stream's config. */
static StreamConfig config_in_new_cluster(const Failover *failover, const Asset *asset) {
    StreamConfig config = *asset->config;

    config.has_placement = true;
    config.placement_cluster = failover->to;
    return config;
}

/* Only a config that names the old cluster changes, so that applications find theirs again. */
static void propose(const Failover *failover, Asset *asset, Assignment *next) {
    const StreamConfig config = config_in_new_cluster(failover, asset);
    const bool is_update = slice_equal(asset->config->placement_cluster, failover->from);

    if (!list_is_empty(stream_bucket(&failover->catalog->proposals_by_name, config.name)))
        return; /* this entry would undo an update that is in flight */
    next->former_home = failover->from_servers.server;
    LOG_AT(next->failover_ns ? LOG_WARN : LOG_INFO_LEVEL, "stream fails over",
           "account=%.*s stream=%.*s from=%.*s to=%.*s forced=%s", SLICE_ARG(asset_account(asset)),
           SLICE_ARG(config.name), SLICE_ARG(failover->from), SLICE_ARG(failover->to),
           next->failover_ns ? "true" : "false");
    reassign_propose(failover->catalog, asset, next, is_update ? &config : NULL, NULL);
}

/* Another change of its replicas has to end first. */
static ApiError move(const Failover *failover, Asset *asset) {
    const StreamConfig config = config_in_new_cluster(failover, asset);
    Assignment next;

    if (assignment_changes_voters(&asset->assignment))
        return API_OK;
    const ApiError error = replicas_for_update(failover->catalog, asset, &config, &next);
    if (api_failed(error) || failover->action < FAILOVER_MOVE)
        return error;
    if (next.epoch == asset->assignment.epoch) /* its replicas are there already */
        next = assignment_next(&asset->assignment, CHANGE_REPLACE, failover->now_ns);
    next.cluster_of = failover->to_servers.server;
    next.failover_ns = 0;
    propose(failover, asset, &next);
    return API_OK;
}

/* A stream that was moving may have a quorum without the lost cluster, and then needs no rescue. */
static void promote(const Failover *failover, Asset *asset, Voters voters) {
    Assignment next = assignment_next(&asset->assignment, CHANGE_REPLACE, failover->now_ns);

    for (size_t i = 0; i < next.count; i++)
        if (is_in(failover, replica_server(next.replicas[i]), failover->from))
            next.marks[i] |= MARK_LEAVING | MARK_LOST | MARK_ABANDONED;
    if (belongs_in(failover, asset, failover->from))
        next.cluster_of = failover->to_servers.server;
    if (voters.all == voters.in_old)
        next.rescue = RESCUE_FROZEN;
    next.change = CHANGE_REPLACE;
    next.origin_count = 0;
    next.evacuated = 0;
    next.since_ns = next.failover_ns = failover->now_ns;
    propose(failover, asset, &next);
}

/* Whether the new cluster has servers for all its replicas. */
static ApiError check_room(const Failover *failover, const Asset *asset) {
    const StreamConfig config = config_in_new_cluster(failover, asset);
    PlacementGoal goal = {.count = (size_t)config.num_replicas,
                          .avoided =
                              failover_has_sent(failover, asset) ? asset->assignment.evacuated : 0};
    uint32_t servers[STREAM_REPLICAS_MAX];

    for (int i = 0; i < asset->assignment.count; i++) {
        const uint32_t server = replica_server(asset->assignment.replicas[i]);
        if (assignment_find(&asset->assignment, server) == i)
            goal.kept[goal.kept_count++] = server;
    }
    return catalog_choose(failover->catalog, asset, &config, &goal, servers);
}

static void check_read_replica(const Failover *failover, const Asset *asset, Buf *problem) {
    const Planner planner = catalog_planner(failover->catalog);
    const char *why = plan_why_no_read_replica(failover->catalog, &planner, asset, failover->from);
    uint32_t servers[ASSIGNED_MAX];

    for (size_t i = assignment_read_servers(&asset->assignment, servers); i-- > 0;) {
        const PlanServer *server = planner_server(&planner, servers[i]);
        if (server && is_in(failover, servers[i], failover->from) &&
            (!server->is_online || server->is_unfit))
            why = "its server is offline, or has disk trouble";
    }
    if (why)
        buf_printf(problem, "it has no read replica in %.*s yet: %s", SLICE_ARG(failover->from),
                   why);
}

/* Appends what keeps the stream from arriving, if anything does. */
static void take_step(const Failover *failover, Asset *asset, StreamPhase phase, Voters voters,
                      Buf *problem) {
    const SurveyedReplica *leader = replica_survey_leader(failover->survey, asset->group);
    ApiError error = API_OK;

    if (phase != PHASE_STRANDED && !leader) {
        buf_append_lit(problem, "it has no leader");
        return;
    }
    if (phase == PHASE_MOVABLE)
        error = move(failover, asset);
    else if (voters.in_new < asset->config->num_replicas)
        error = check_room(failover, asset);
    if (phase == PHASE_STRANDED && failover->action == FAILOVER_FORCE)
        promote(failover, asset, voters);
    if (api_failed(error))
        buf_printf(problem, "%.*s cannot take its %lld replicas: %.*s", SLICE_ARG(failover->to),
                   (long long)asset->config->num_replicas, SLICE_ARG(error.text));
    else if (phase != PHASE_STRANDED && voters.offline &&
             assignment_changes_voters(&asset->assignment))
        buf_printf(problem, "%.*s is offline", SLICE_ARG(member_name(voters.offline)));
    else if (leader && leader->is_overdue)
        buf_append_lit(problem, "a transaction holds it");
    else if (phase == PHASE_MOVING && asset->assignment.change == CHANGE_NONE &&
             lacks_copy_in_old_cluster(failover, asset, leader))
        check_read_replica(failover, asset, problem);
}

/* ---- the answer ---- */

static void write_replica(const Failover *failover, const SurveyedReplica *replica, Buf *out) {
    const Member *member = members_find(failover->catalog->members, replica->server);

    buf_append_lit(out, ",\"replica\":{");
    json_add_text(out, "server", member ? member_name(member) : LIT(""));
    json_add_u64(out, "last_seq", replica->last_seq);
    if (replica->last_time_ns > 0)
        json_add_time(out, "last_ts", replica->last_time_ns);
    json_add_u64(out, "lag", replica->lag);
    json_add_true_if(out, "damaged", replica->is_damaged);
    buf_append_char(out, '}');
}

/* Replicas outside the old cluster that the survey has found unusable, or has not reached. */
static void write_unusable_replicas(const Failover *failover, const Asset *asset, Buf *out) {
    for (size_t i = 0; i < asset->assignment.count; i++) {
        const uint32_t server = replica_server(asset->assignment.replicas[i]);
        const Member *member = members_find(failover->catalog->members, server);
        if (!member || is_in(failover, server, failover->from))
            continue;
        const char *absence = member_is_gone(member) ? "lost" : "offline";
        buf_printf(out, "%sits replica on %.*s is %s", out->len ? "; " : "",
                   SLICE_ARG(member_name(member)),
                   catalog_is_online(failover->catalog, server) ? "incomplete" : absence);
    }
}

void failover_stream(const Failover *failover, Asset *asset, Buf *out) {
    const Voters voters = count_voters(failover, &asset->assignment);
    const StreamPhase phase = phase_of(failover, asset, voters);
    Buf problem = {0};

    if (phase == PHASE_UNCONCERNED)
        return;
    failover_begin_element(out, asset);
    json_add_text(out, "state", phase_names[phase]);
    const SurveyedReplica *leader = replica_survey_leader(failover->survey, asset->group);
    json_add_bool(out, "writable", leader && !leader->is_overdue);
    json_add_true_if(out, "reuses_sequences",
                     asset->assignment.failover_ns && phase == PHASE_DONE &&
                         sequences_are_reused(asset->config, asset->assignment.rescue_ns != 0));
    const SurveyedReplica *newest = newest_replica(failover, asset);
    if (phase == PHASE_STRANDED && newest)
        write_replica(failover, newest, out);
    if (phase == PHASE_OFFLINE)
        write_unusable_replicas(failover, asset, &problem);
    else if (phase != PHASE_DONE)
        take_step(failover, asset, phase, voters, &problem);
    json_add_text_unless_empty(out, "problem", buf_slice(&problem));
    buf_append_char(out, '}');
    buf_done(&problem);
}
