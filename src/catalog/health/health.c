#include "catalog/health/health.h"

#include <stdlib.h>
#include <string.h>

#include "catalog/catalog_takeover.h"
#include "catalog/health/diagnosis.h"
#include "catalog/health/group_facts.h"
#include "catalog/health/own_report.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/membership.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/start_wait.h"
#include "journal/offline.h"
#include "stream/lifecycle/stream_offline.h"

#define SLOW_DISK ", as this server's disk is slow or hangs"

/* A meta leader below OPERATIONS_LEVEL lets no more servers vote. */
enum { FORMER_VOTERS_MAX = 5 };

enum {
    /* What this server's own replica lacks. No probe tolerates it. */
    OF_OWN_REPLICA = REASON_NO_ACCOUNT | REASON_NOT_CREATED | REASON_DAMAGED | REASON_NO_LEADER |
                     REASON_BEHIND | REASON_NO_VOTE,
    /* Other servers, or other replicas, are not as they should be. */
    OF_OTHERS = REASON_OFFLINE | REASON_REPLICA_COUNT | REASON_OTHER_VOTERS,
    OF_OPEN_CHANGE = REASON_CHANGE | REASON_RESCUE,
};

/* A stream with a replica on this server, which its home has yet to judge. */
typedef struct LocalStream {
    uint32_t group;
    GroupReasons tolerated;
    uint64_t replica;
    GroupFacts facts;
    UnhealthyStream name;
    bool is_stuck; /* unless it turns out to have a leader */
} LocalStream;

/* ---- the meta group ---- */

static GroupReasons tolerated_in_meta(const Catalog *catalog, const ReplicaStatus *status,
                                      HealthScope scope) {
    GroupReasons tolerated = scope >= HEALTH_SETTLED ? 0 : OF_OTHERS | OF_OPEN_CHANGE;
    size_t voters = 0;

    for (size_t i = 0; i < status->peer_count; i++)
        voters += !status->peers[i].is_learner;
    if (voters >= FORMER_VOTERS_MAX && !jetstream_has_level(catalog->js, OPERATIONS_LEVEL))
        tolerated |= REASON_NO_VOTE | REASON_OTHER_VOTERS;
    return tolerated;
}

static GroupReasons judge_meta(const Catalog *catalog, HealthScope scope) {
    AssignedReplica room[META_REPLICAS_MAX];
    ReplicaStatus status;

    if (!catalog->members)
        return catalog_is_bootstrapping(catalog) ? REASON_NO_LEADER : GROUP_SETTLED;
    if (!journal_replica_status(&catalog->group, &status))
        return REASON_NO_LEADER;
    status.keeps_up &= !start_wait_holds_streams(catalog);
    const GroupFacts facts = group_facts_of_meta(catalog, &status, room);
    return group_health(&facts) & ~tolerated_in_meta(catalog, &status, scope);
}

static bool has_slow_disk(const Catalog *catalog) {
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));
    return own && own->unfit_reason == UNFIT_DISK &&
           catalog->js->home->now_ns < atomic_count_get(&own->server->unfit_until_ns);
}

/* The caller frees it; NULL: none. */
static char *find_meta_trouble(const Catalog *catalog, HealthScope scope) {
    const GroupReasons reasons = judge_meta(catalog, scope);
    Buf text = {0}, join = {0};

    if (catalog_write_join_trouble(catalog, &join)) {
        if (reasons & REASON_NO_LEADER)
            buf_printf(&text, "%s. ", group_health_meta_text(REASON_NO_LEADER));
        buf_append(&text, buf_slice(&join));
    } else if (catalog_takeover_wait(catalog).len) {
        buf_printf(&text, "JetStream is %.*s", SLICE_ARG(catalog_takeover_wait(catalog)));
    } else if (catalog_is_removed(catalog)) {
        buf_append_lit(&text, "JetStream is disabled: this server was removed from the cluster");
    } else if (catalog->meta_replica.membership == MEMBERSHIP_REJOINING) {
        buf_append_lit(&text, "JetStream went on without this server, which is joining again");
    } else if (membership_holds_streams(catalog)) {
        buf_append_lit(&text, "JetStream " MEMBERSHIP_WAIT_TEXT);
    } else if (reasons) {
        buf_printf(&text, "%s", group_health_meta_text(reasons));
        if ((reasons & OF_OWN_REPLICA) == REASON_BEHIND && has_slow_disk(catalog))
            buf_append_lit(&text, SLOW_DISK);
    }
    char *trouble = text.len ? slice_to_text(buf_slice(&text)) : NULL;
    buf_done(&text);
    buf_done(&join);
    return trouble;
}

/* ---- what plain /healthz tolerates in a stream ---- */

/* False: no replica is left that waiting could protect. Or the change waits for a server to return,
 * and it is not this server's lost store that caused it. */
static bool can_progress(const Catalog *catalog, const Assignment *assignment) {
    size_t survivors = 0, absent = 0, former = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const uint32_t server = replica_server(assignment->replicas[i]);
        const Member *member = members_find(catalog->members, server);
        if (assignment_is_read(assignment, i))
            continue;
        former += member && member_is_former_store(catalog, member);
        if (!member || member_is_gone(member))
            continue;
        survivors++;
        absent += members_is_long_gone(catalog->members, server, catalog->js->home->now_ns);
    }
    return survivors && (!absent || former);
}

static bool is_worth_waiting_for(const Catalog *catalog, const Asset *asset) {
    return link_is_listed(&asset->unsettled) && asset->config->num_replicas > 1 &&
           can_progress(catalog, &asset->assignment) &&
           (catalog_has_voter_here(catalog, asset) ||
            !jetstream_is_far(catalog->js, assignment_cluster_server(&asset->assignment)));
}

/* The cluster has enough servers, so the missing replica may be one that this server's former store
 * had, and for which the new one lacks the tags or the room. */
static bool may_owe_replica(const Catalog *catalog, const Asset *asset) {
    int64_t former = 0, servers = 0;
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        former += member_is_former_store(catalog, member);
        servers +=
            member_is_staying(member) && !jetstream_is_far(catalog->js, member->server->number);
    }
    return former && servers - (asset->assignment.evacuated != 0) >= asset->config->num_replicas;
}

static GroupReasons tolerated_in_stream(const Catalog *catalog, const Asset *asset) {
    GroupReasons awaited = OF_OWN_REPLICA;

    if (!is_worth_waiting_for(catalog, asset))
        return ~awaited;
    if (catalog_has_voter_here(catalog,
                               asset)) /* the stream would not survive the loss of this server */
        awaited |= REASON_REMOVED_VOTER | REASON_ONLY_VOTER;
    else if (repair_is_coming(catalog, asset)) /* the meta leader may choose this server */
        awaited |= REASON_REPLICA_COUNT;
    if (catalog->has_seen_repairs_end)
        return ~awaited;
    if (repair_is_coming(catalog, asset) || may_owe_replica(catalog, asset))
        awaited |= REASON_REPLICA_COUNT;
    return ~(awaited | OF_OPEN_CHANGE);
}

/* True: the stream gets no leader until a server returns or an operator rescues it. */
static bool has_lost_majority(const Catalog *catalog, const Assignment *assignment) {
    size_t voters = 0, absent = 0, lost = 0, damaged = 0;

    for (size_t i = 0; i < assignment->count; i++) {
        const uint32_t server = replica_server(assignment->replicas[i]);
        const Member *member = members_find(catalog->members, server);
        const bool is_added = assignment->change != CHANGE_NONE &&
                              replica_incarnation(assignment->replicas[i]) > assignment->epoch;
        if (assignment_is_read(assignment, i) || is_added || assignment->marks[i] & MARK_ABANDONED)
            continue;
        voters++;
        if (!member || member_is_gone(member) || member_is_former_store(catalog, member))
            lost++;
        else if (members_is_long_gone(catalog->members, server, catalog->js->home->now_ns))
            absent++;
        else
            damaged += (assignment->marks[i] & MARK_LOST) != 0;
    }
    /* A rescue begins by itself if only damage is in the way, or if one of two stores is lost. */
    if (!absent && (!lost || voters <= 2 || assignment->rescue != RESCUE_NONE))
        return false;
    return 2 * (absent + lost + damaged) >= voters;
}

/* The server's summary shows a lag that lasts. */
static GroupReasons tolerated_while_busy(const Asset *asset) {
    const bool is_new =
        asset->assignment.epoch == 0 && llabs(clock_wall_ns() - asset->created_ns) < QUORUM_LOST_NS;
    return is_new ? REASON_BEHIND | REASON_NOT_CREATED | REASON_NO_LEADER : REASON_BEHIND;
}

void health_tick(Catalog *catalog) {
    AssignedReplica room[ASSIGNED_MAX];

    if (catalog->has_seen_repairs_end)
        return;
    char *trouble = find_meta_trouble(catalog, HEALTH_SERVER);
    if (trouble) {
        mem_free(trouble);
        return;
    }
    LIST_FOR_EACH(link, &catalog->unsettled) {
        const Asset *asset = CONTAINER_OF(link, Asset, unsettled);
        const GroupFacts facts = group_facts_of_stream(catalog, asset, room);
        if (group_health(&facts) & ~(tolerated_in_stream(catalog, asset) | OF_OWN_REPLICA))
            return;
    }
    catalog->has_seen_repairs_end = true;
}

/* ---- on the catalog's worker ---- */

static void add_unhealthy(Health *health, UnhealthyStream stream) {
    if (health->stream_count < HEALTH_STREAMS_MAX)
        health->streams[health->stream_count] = stream;
    health->stream_count++;
}

static void report(Health *health, UnhealthyStream stream, GroupReasons reasons) {
    if (reasons == GROUP_SETTLED)
        return;
    stream.why = reasons == REASON_BEHIND && health->has_slow_disk
                     ? "replica is behind" SLOW_DISK
                     : group_health_stream_text(reasons);
    add_unhealthy(health, stream);
}

static UnhealthyStream name_of(const Health *health, const Asset *asset) {
    Slice key = arena_copy(health->arena, asset_key(asset));
    return (UnhealthyStream){.account = slice_first(key, asset->account_len),
                             .stream = slice_from_at(key, asset->account_len + 1)};
}

static void check_asset(Health *health, const Catalog *catalog, const Asset *asset) {
    AssignedReplica room[ASSIGNED_MAX];
    GroupFacts facts = group_facts_of_stream(catalog, asset, room);
    GroupReasons tolerated = 0;

    if (health->scope == HEALTH_SERVER)
        tolerated = tolerated_in_stream(catalog, asset);
    else if (health->scope == HEALTH_BUSY && health->is_steady)
        tolerated = tolerated_while_busy(asset);
    const bool is_stuck = health->skips_stuck && has_lost_majority(catalog, &asset->assignment);
    if (facts.own == OWN_NONE) {
        const GroupReasons reasons = group_health(&facts) & ~tolerated;
        if (reasons && is_stuck)
            health->stuck_count++;
        else if (reasons)
            report(health, name_of(health, asset), reasons);
        return;
    }
    const size_t bytes = facts.assigned_count * sizeof *room;
    facts.assigned = memcpy(arena_alloc(health->arena, bytes), room, bytes);
    vec_push(&health->local,
             ((LocalStream){asset->group, tolerated, catalog_own_replica(catalog, asset), facts,
                            name_of(health, asset), is_stuck}));
}

static bool is_asked_for(const Health *health, Slice account, Slice stream) {
    return (!health->account.len || slice_equal(health->account, account)) &&
           (!health->stream.len || slice_equal(health->stream, stream));
}

static void check_catalog(Health *health, Catalog *catalog) {
    uint64_t group;
    void *asset;

    const char *loss = health->scope == HEALTH_META ? NULL : catalog_loss_text(catalog->js);
    health->meta_trouble =
        loss ? slice_to_text(slice_of_text(loss)) : find_meta_trouble(catalog, health->scope);
    if (health->scope == HEALTH_META || !catalog->members)
        return;
    health_tick(catalog); /* a change that begins after a probe has passed is not awaited */
    health->has_slow_disk = has_slow_disk(catalog);
    health->is_steady = catalog->cluster && own_report_is_steady(catalog->cluster->own_report);
    health->arena = arena_new();
    if (health->account.len && health->stream.len) {
        asset = catalog_find(catalog, health->account, health->stream);
        if (asset)
            check_asset(health, catalog, asset);
        return;
    }
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);)
        if (is_asked_for(health, asset_account(asset), ((Asset *)asset)->config->name))
            check_asset(health, catalog, asset);
}

/* ---- on each worker ---- */

static void check_replica(Health *health, const JetStream *js, const LocalStream *local) {
    const Stream *stream = map64_get(&js->streams, local->group);
    GroupFacts facts = local->facts;
    ReplicaStatus status;

    if (stream && journal_replica_status(&stream->group, &status) &&
        status.replica == local->replica) {
        facts.own = OWN_CREATED;
        facts.status = &status;
    }
    if (local->is_stuck && facts.own != OWN_NO_ACCOUNT && !(facts.status && facts.status->leader))
        health->stuck_count++;
    else if (!(health->skips_stuck && map64_get(journal_offline_groups(js->journal), local->group)))
        report(health, local->name, group_health(&facts) & ~local->tolerated);
}

static void check_offline(Health *health, const JetStream *js) {
    uint64_t id;
    void *group;

    for (size_t at = 0; map64_next(journal_offline_groups(js->journal), &at, &id, &group);) {
        const Stream *stream = group;
        const Slice account = account_name(stream->account);
        if (!is_asked_for(health, account, stream_name(stream)))
            continue;
        if (!health->arena)
            health->arena = arena_new();
        add_unhealthy(health, (UnhealthyStream){arena_copy(health->arena, account),
                                                arena_copy(health->arena, stream_name(stream)),
                                                stream_offline_text(stream)});
    }
}

void health_write_offline(const JetStream *js, Buf *warning) {
    const char *loss = catalog_loss_text(js);
    Health health = {0};

    if (!loss)
        check_offline(&health, js);
    else if (js->catalog)
        buf_printf(warning, "%s%s", warning->len ? "; " : "", loss);
    for (size_t i = 0; i < health.stream_count && i < HEALTH_STREAMS_MAX; i++)
        buf_printf(warning, "%sstream '%.*s > %.*s' is offline: %s", warning->len ? "; " : "",
                   SLICE_ARG(health.streams[i].account), SLICE_ARG(health.streams[i].stream),
                   health.streams[i].why);
    health_done(&health);
}

void health_visit(Health *health, const JetStream *js) {
    if (js->catalog)
        check_catalog(health, js->catalog);
    if (health->scope != HEALTH_META && !health->skips_stuck)
        check_offline(health, js);
    for (size_t i = 0; i < health->local.len; i++)
        if (jetstream_home_of(js->home, health->local.at[i].group) == js->home)
            check_replica(health, js, &health->local.at[i]);
}

void health_done(Health *health) {
    mem_free(health->meta_trouble);
    if (health->arena)
        arena_free(health->arena);
    vec_done(&health->local);
}
