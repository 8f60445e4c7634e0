/* Streams that lack a read replica or are in the wrong place, and the moves under way. */
#include <string.h>

#include "catalog/health/diagnosis_private.h"
#include "catalog/health/diagnosis_text.h"
#include "catalog/placeholder.h"
#include "catalog/plan/plan_status.h"
#include "catalog/plan/server_state.h"

/* Further causes of one kind are not listed. */
enum { CAUSES_MAX = 64 };

/* NULL: it is not listed. */
static Risk *add_risk(Diagnosis *diagnosis, const Asset *asset, RiskKind kind, Slice place,
                      const char *why) {
    Risk **at = &diagnosis->risks;
    size_t causes = 0;

    for (; *at && (*at)->kind <= kind; at = &(*at)->next) {
        causes += (*at)->kind == kind;
        if ((*at)->kind == kind && slice_equal((*at)->place, place) &&
            strcmp((*at)->why, why) == 0) {
            stream_set_add(&(*at)->streams, diagnosis->arena, asset);
            return *at;
        }
    }
    if (causes == CAUSES_MAX)
        return NULL;
    Risk *risk = arena_alloc(diagnosis->arena, sizeof *risk);
    *risk =
        (Risk){.kind = kind, .place = arena_copy(diagnosis->arena, place), .why = why, .next = *at};
    stream_set_add(&risk->streams, diagnosis->arena, asset);
    *at = risk;
    return risk;
}

/* ---- read replicas ---- */

/* A copy that is about to leave protects the stream until its successor is current. */
static void check_cluster(const Inspection *all, const Planner *planner, const Asset *asset,
                          Slice cluster) {
    const Holder *found = NULL;
    Fault fault = FAULT_NONE;

    for (size_t i = 0; i < asset->assignment.count; i++) {
        const Holder *holder = holder_of(all, replica_server(asset->assignment.replicas[i]));
        if (!holder || !slice_equal(holder->cluster, cluster))
            continue;
        found = holder;
        fault = fault_of_replica(holder, asset, i);
        if (!fault)
            return;
    }
    const char *why = plan_why_no_read_replica(all->catalog, planner, asset, cluster);
    if (why)
        add_risk(all->diagnosis, asset, RISK_READ_REPLICA_MISSING, cluster, why);
    else if (found)
        add_risk(all->diagnosis, asset, RISK_READ_REPLICA_BEHIND, found->name, fault_text(fault));
}

void diagnosis_add_read_replicas(const Inspection *all, const DiagnosisQuery *query) {
    const Planner planner = catalog_planner(all->catalog);
    uint64_t group;
    void *value;

    for (size_t at = 0; map64_next(&all->catalog->by_group, &at, &group, &value);) {
        const Asset *asset = value;
        const ReadClusters named = read_clusters_of(asset->config);
        if (named.count == 0 || !query_matches(query, asset) ||
            !stream_config_can_replicate(asset->config))
            continue;
        const ReadClusters wanted = read_placement_wanted(all->catalog, asset);
        if (wanted.count == 0 && asset->assignment.change == CHANGE_NONE &&
            all->diagnosis->cluster_count > 1)
            add_risk(all->diagnosis, asset, RISK_NO_OTHER_REGION, named.at[0], "");
        for (size_t i = 0; i < wanted.count; i++)
            check_cluster(all, &planner, asset, wanted.at[i]);
    }
}

/* ---- placement ---- */

static Slice name_of(const Inspection *all, uint32_t server) {
    const Holder *holder = holder_of(all, server);
    return holder ? holder->name : (Slice){0};
}

static void add_moves(const Inspection *all, const DiagnosisQuery *query) {
    const Map64 *changing = &all->catalog->changing;
    const size_t max = query->streams_max < changing->len ? query->streams_max : changing->len;
    Diagnosis *diagnosis = all->diagnosis;
    uint32_t from, to;
    uint64_t group;
    void *value;

    diagnosis->moves = arena_alloc(diagnosis->arena, (max + 1) * sizeof *diagnosis->moves);
    for (size_t at = 0; map64_next(changing, &at, &group, &value);) {
        const Asset *asset = value;
        if (!query_matches(query, asset) || !plan_move_of(asset, &from, &to) ||
            diagnosis->move_total++ >= max)
            continue;
        diagnosis->moves[diagnosis->move_count++] =
            (ReplicaMove){.account = arena_copy(diagnosis->arena, asset_account(asset)),
                          .name = arena_copy(diagnosis->arena, asset->config->name),
                          .from = name_of(all, from),
                          .to = name_of(all, to),
                          .bytes = asset->bytes,
                          .since_ns = asset->assignment.since_ns};
    }
}

static void add_stuck(const Inspection *all, const Planner *planner, const DiagnosisQuery *query,
                      uint32_t server) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&all->catalog->by_group, &at, &group, &asset);)
        if (query_matches(query, asset) && plan_is_stuck(all->catalog, planner, asset, server))
            add_risk(all->diagnosis, asset, RISK_CANNOT_MOVE, name_of(all, server), "");
}

static void add_lack(const Inspection *all, const Asset *asset, uint32_t server, const char *of,
                     uint64_t bytes) {
    Risk *risk =
        bytes ? add_risk(all->diagnosis, asset, RISK_LACKS_ROOM, name_of(all, server), of) : NULL;

    if (risk && bytes > risk->lacking_bytes)
        risk->lacking_bytes = bytes;
}

static void add_awaited_room(const Inspection *all, const Planner *planner,
                             const DiagnosisQuery *query) {
    const Catalog *catalog = all->catalog;
    const bool has_upkeep = planner_has_upkeep(planner);
    Planner roomy = catalog_planner(catalog);
    RoomLack lack;
    uint64_t group;
    void *value;

    roomy.ignores_room = true;
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &value);) {
        const Asset *asset = value;
        if (!(has_upkeep || link_is_listed(&asset->unsettled)) || !query_matches(query, asset) ||
            asset_is_placeholder(catalog, asset))
            continue;
        const uint32_t server = plan_awaited_room(catalog, planner, &roomy, asset, &lack);
        if (!server)
            continue;
        add_lack(all, asset, server, "on its volume", lack.of_volume);
        add_lack(all, asset, server,
                 asset->config->storage == STORAGE_FILE ? "of max_file_store"
                                                        : "of max_memory_store",
                 lack.of_limit);
    }
}

void diagnosis_add_placement(const Inspection *all, const DiagnosisQuery *query) {
    const Catalog *catalog = all->catalog;
    const Planner planner = catalog_planner(catalog);
    const Member *member;
    uint64_t group;
    void *asset;

    add_moves(all, query);
    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);) {
        const Misplacement how =
            query_matches(query, asset) ? plan_misplacement(catalog, &planner, asset) : WELL_PLACED;
        if (how != WELL_PLACED)
            add_risk(all->diagnosis, asset,
                     how == MISPLACED_ZONE ? RISK_SHARED_ZONE : RISK_WRONG_TAGS, LIT(""), "");
    }
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member_is_staying(member) &&
            catalog_load_of(catalog, member->server->number).replicas &&
            (member->is_evacuated || server_state_of(catalog, member).is_dead))
            add_stuck(all, &planner, query, member->server->number);
    add_awaited_room(all, &planner, query);
}
