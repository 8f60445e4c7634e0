/* What the meta leader changes in assignments by itself: it starts the planner's moves,
 * notes what stream leaders have done, and rescues streams whose quorum cannot come back. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "catalog/meta/meta_members.h"
#include "catalog/meta/reassign.h"
#include "catalog/meta/super_cluster.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "stream/call/advisory.h"
#include "stream/config/assignment_check.h"
#include "stream/config/sequence_jump.h"
#include "stream/config/settings.h"

/* An entry that is not applied by then is proposed again. */
#define PROPOSE_AGAIN_NS ((uint64_t)2 * NS_PER_S)

bool repair_may_propose(const Catalog *catalog, const Asset *asset) {
    return (!asset->proposed_ns ||
            catalog->js->home->now_ns - asset->proposed_ns >= PROPOSE_AGAIN_NS) &&
           !members_find_outdated(catalog->members, 0);
}

static Assignment next_of(const Asset *asset) {
    return assignment_next(&asset->assignment, CHANGE_REPLACE, clock_wall_ns());
}

/* ---- placement ---- */

/* A restart empties such a stream anyway, so it has no reason to wait for a replaced store. */
static bool ends_with_its_server(const Asset *asset) {
    return asset->config->storage == STORAGE_MEMORY && asset->config->num_replicas == 1 &&
           asset->assignment.count == 1;
}

/* Its only replica is in a store that was replaced, and that may come back. */
static bool awaits_its_store(const Catalog *catalog, const Asset *asset) {
    const Member *member =
        members_find(catalog->members, replica_server(asset->assignment.replicas[0]));
    return member && member->state == MEMBER_REPLACED &&
           !assignment_is_replicated(&asset->assignment) && !ends_with_its_server(asset);
}

static bool is_in_its_cluster(const Catalog *catalog, const Asset *asset, uint32_t server) {
    const Slice cluster =
        asset->config->placement_cluster.len
            ? asset->config->placement_cluster
            : super_cluster_name_of(catalog, assignment_cluster_server(&asset->assignment));
    return slice_equal(super_cluster_name_of(catalog, server), cluster);
}

bool repair_is_due(const Catalog *catalog, const Asset *asset) {
    uint32_t wanted[ASSIGNED_MAX];
    const size_t count = assignment_wanted(&asset->assignment, wanted);

    for (size_t i = 0; i < count; i++) {
        const Member *member = members_find(catalog->members, wanted[i]);
        if (!member || !member_is_staying(member) || wanted[i] == asset->assignment.evacuated ||
            (members_have_clusters(catalog->members) &&
             !is_in_its_cluster(catalog, asset, wanted[i])))
            return asset->config->num_replicas > 1 || !awaits_its_store(catalog, asset);
    }
    return count < (size_t)asset->config->num_replicas;
}

bool repair_is_coming(const Catalog *catalog, const Asset *asset) {
    if (!repair_is_due(catalog, asset))
        return false;
    const Planner planner = catalog_planner(catalog);
    const PlanStream stream = catalog_plan_stream(catalog, &planner, asset);
    return planner_can_add_voter(&planner, &stream);
}

/* A removal gives up the voters that it finds. But an entry that was proposed before it was applied
 * may place another one there. */
static bool is_gone_for_good(const Catalog *catalog, const Asset *asset, uint32_t server) {
    const Member *member = members_find(catalog->members, server);
    return member &&
           (ends_with_its_server(asset) ? member_is_gone(member) : member->state == MEMBER_REMOVED);
}

/* True: it has proposed to give up a voter that cannot come back. */
static bool give_up_voter(Catalog *catalog, Asset *asset) {
    for (size_t i = 0; i < asset->assignment.count; i++) {
        const uint32_t server = replica_server(asset->assignment.replicas[i]);
        if (asset->assignment.marks[i] & (MARK_ABANDONED | MARK_READ) ||
            !is_gone_for_good(catalog, asset, server))
            continue;
        Assignment next = next_of(asset);
        assignment_mark(&next, server, MARK_LEAVING | MARK_LOST | MARK_ABANDONED);
        reassign_propose(catalog, asset, &next, NULL, NULL);
        return true;
    }
    return false;
}

/* A voter of a lost cluster is replaced only under a leader, and unless it is just coming back. */
static bool awaits_lost_server(const Catalog *catalog, const Asset *asset) {
    const RemoteServer *leader = catalog_remote_of(catalog, asset);
    const bool is_led =
        catalog_is_led(catalog, asset) && (!leader || catalog_is_online(catalog, leader->number));

    for (size_t i = 0; i < asset->assignment.count; i++) {
        const uint32_t server = replica_server(asset->assignment.replicas[i]);
        const Member *member = members_find(catalog->members, server);
        if (member && member->state == MEMBER_LOST &&
            !(asset->assignment.marks[i] & (MARK_LOST | MARK_READ)) &&
            (!is_led || catalog_is_online(catalog, server)))
            return true;
    }
    return false;
}

static void consider_rescue(Catalog *catalog, Asset *asset);

bool repair_placement(Catalog *catalog, Planner *planner, Asset *asset) {
    if (!repair_may_propose(catalog, asset) || awaits_lost_server(catalog, asset) ||
        (asset->config->num_replicas == 1 && awaits_its_store(catalog, asset)) ||
        give_up_voter(catalog, asset))
        return false;
    if (!assignment_survivor(&asset->assignment)) {
        consider_rescue(catalog, asset);
        return false;
    }
    const PlanStream stream = catalog_plan_stream(catalog, planner, asset);
    const Move move = planner_next_move(planner, &stream, AIM_UPKEEP);
    if (move.reason)
        (void)catalog_start_move(catalog, planner, asset, &stream, &move);
    return move.reason != MOVE_NONE;
}

/* ---- rescue ---- */

static void advise_rescue(Catalog *catalog, const Asset *asset, uint64_t seed, bool is_empty) {
    Slice server = member_name(members_find(catalog->members, replica_server(seed)));
    Buf tail = {0}, fields = {0};

    const bool reuses =
        sequences_are_reused(asset->config, jetstream_has_level(catalog->js, INTEGRITY_LEVEL));
    const bool is_restored = (!is_empty || !settings_want_backups(asset->config)) &&
                             journal_is_restoring(catalog->js->journal);
    LOG_AT(is_restored ? LOG_INFO_LEVEL : LOG_ERROR,
           is_restored ? "stream continues from its newest replica"
           : is_empty  ? "stream has lost all its replicas and begins empty"
                       : "stream is rescued from one replica: newer messages may be missing",
           "account=%.*s stream=%.*s server=%.*s%s%s", SLICE_ARG(asset_account(asset)),
           SLICE_ARG(asset->config->name), SLICE_ARG(server),
           reuses ? " reuses_sequences=true" : "",
           is_restored ? "" : " next=\"recover what it lacks from a backup\"");
    if (!asset->account)
        return;
    buf_printf(&tail, "ADVISORY.STREAM.RESCUED.%.*s", SLICE_ARG(asset->config->name));
    json_add_text(&fields, "stream", asset->config->name);
    json_add_text(&fields, "server", server);
    json_add_true_if(&fields, "empty", is_empty);
    json_add_true_if(&fields, "reuses_sequences", reuses);
    api_advisory(catalog->js, asset->account, buf_slice(&tail), LIT("stream_rescued"),
                 buf_slice(&fields));
    buf_done(&tail);
    buf_done(&fields);
}

/* The newest without damage; NULL: none. Among equals, that in the stream's cluster saves a move.
 */
static const ReplicaReport *best_read_replica(const Catalog *catalog, const Asset *asset,
                                              const Census *census) {
    const ReplicaReport *best = NULL;

    for (size_t i = 0; i < asset->assignment.count; i++) {
        const ReplicaReport *report = &asset->reports->at[i];
        if (!(census->whole_read >> i & 1))
            continue;
        const int order =
            best ? last_entry_compare((LastEntry){report->last_term, report->last_index},
                                      (LastEntry){best->last_term, best->last_index})
                 : 1;
        if (order > 0 ||
            (order == 0 && is_in_its_cluster(catalog, asset, replica_server(report->replica))))
            best = report;
    }
    return best;
}

/* A whole read replica goes before a longer log whose data is damaged; that one is archived. */
static const ReplicaReport *choose_seed(const Catalog *catalog, const Asset *asset,
                                        const Census *census, Assignment *next) {
    const int at = assignment_find(next, replica_server(census_seed(census)));
    const ReplicaReport *read = best_read_replica(catalog, asset, census);

    ASSERT(at >= 0);
    if (read && asset->reports->at[at].damage == REPLICA_DATA_DAMAGED) {
        next->marks[at] |= MARK_ABANDONED;
        return read;
    }
    return census->whole_read >> at & 1 ? read : &asset->reports->at[at];
}

static void propose_seed(Catalog *catalog, Asset *asset, const Census *census) {
    Assignment next = next_of(asset);
    uint64_t term = leads_term(&catalog->leads, asset->group);
    uint32_t server;

    term = census->term > term ? census->term : term;
    term = next.rescue_term > term ? next.rescue_term : term;
    if (!census->best) {
        const PlacementGoal goal = {.count = 1, .cluster_of = assignment_cluster_server(&next)};
        if (api_failed(catalog_choose(catalog, asset, asset->config, &goal, &server)))
            return;
        next.count = 0;
        (void)assignment_want(&next, &server, 1);
    }
    const ReplicaReport *report = census->best ? choose_seed(catalog, asset, census, &next) : NULL;
    const uint64_t seed = report ? report->replica : next.replicas[0];
    const bool is_promoted = report && !report->damage && assignment_is_failing_over(&next);
    next.seed_seq = is_promoted ? report->last_seq : 0;
    next.seed_time_ns = next.seed_seq ? report->last_time_ns : 0;
    for (size_t i = 0; census->best && i < next.count; i++) /* so it is archived, not deleted */
        next.marks[i] |= census->unheard_read >> i & 1 ? MARK_ABANDONED : 0;
    assignment_seed(&next, seed, report ? census_followers(census, asset->reports, report) : 0,
                    (uint32_t)(term + RESCUE_TERM_GAP));
    if (jetstream_has_level(catalog->js, INTEGRITY_LEVEL))
        next.rescue_ns = clock_wall_ns();
    advise_rescue(catalog, asset, seed, !census->best);
    reassign_propose(catalog, asset, &next, NULL, NULL);
}

static bool has_working_seed(const Assignment *assignment) {
    for (size_t i = 0; assignment->rescue == RESCUE_SEEDED && i < assignment->count; i++)
        if ((assignment->marks[i] & (MARK_SEED | MARK_LOST)) == MARK_SEED)
            return true;
    return false;
}

/* A read replica may have more than the surviving voters. One that is offline is worth a wait only
 * if the stream would else begin empty. */
static bool awaits_read_replica(const Catalog *catalog, const Asset *asset, const Census *census) {
    for (size_t i = 0; i < asset->assignment.count; i++) {
        const uint32_t server = replica_server(asset->assignment.replicas[i]);
        if (census->unheard_read >> i & 1 &&
            (!census->best ||
             (!members_is_long_gone(catalog->members, server, catalog->js->home->now_ns) &&
              !catalog_server_lacks_account(catalog, server, asset_account(asset)))))
            return true;
    }
    return false;
}

/* Three entries: all replicas report; all stand still; the one with the latest log is the seed. */
static void consider_rescue(Catalog *catalog, Asset *asset) {
    const Assignment *assignment = &asset->assignment;
    Census census = census_take(assignment, asset->reports, catalog->js->home->now_ns);
    Assignment next = next_of(asset);

    if (assignment->rescue == RESCUE_FROZEN) {
        if (census_is_complete(&census) && !awaits_read_replica(catalog, asset, &census))
            propose_seed(catalog, asset, &census);
        return;
    }
    if (census_has_quorum(&census) || (!census.unable && !census_is_unborn(&census)) ||
        has_working_seed(assignment))
        return;
    if (census_is_complete(&census))
        next.rescue = RESCUE_FROZEN;
    else if (assignment->change != CHANGE_NONE ||
             (size_t)__builtin_popcount(census.unable) * 2 < assignment_voters(assignment))
        return;
    reassign_propose(catalog, asset, &next, NULL, NULL);
}

/* ---- reports ---- */

void repair_on_report(Catalog *catalog, Slice body) {
    ReplicaReport report = {0};

    if (body.len < offsetof(ReplicaReport, last_seq) || !catalog->members ||
        !catalog_is_leading(catalog))
        return;
    memcpy(&report, body.ptr, body.len < sizeof report ? body.len : sizeof report);
    Asset *asset = map64_get(&catalog->by_group, report.group);
    if (!asset || asset->assignment.epoch != report.epoch || !repair_may_propose(catalog, asset))
        return;
    int at = assignment_find(&asset->assignment, replica_server(report.replica));
    if (at < 0 || asset->assignment.replicas[at] != report.replica ||
        !members_find(catalog->members, replica_server(report.replica)))
        return;
    if (report.leads) {
        Assignment next = assignment_next(&asset->assignment, asset->assignment.change, 0);
        assignment_advance(&next, report.removed, report.is_done);
        if (report.ends_restore)
            next.is_restored = false;
        if (asset->assignment.change != CHANGE_NONE &&
            !assignment_check(&asset->assignment, &next)) /* a report may say anything */
            reassign_propose(catalog, asset, &next, NULL, NULL);
        return;
    }
    if (report.damage == REPLICA_DIVERGED && !(asset->assignment.marks[at] & MARK_LOST)) {
        Assignment next = assignment_next(&asset->assignment,
                                          assignment_is_read(&asset->assignment, (size_t)at)
                                              ? CHANGE_READ_REPLICAS
                                              : CHANGE_REPLACE,
                                          clock_wall_ns());
        next.marks[at] |= MARK_LEAVING | MARK_LOST;
        reassign_propose(catalog, asset, &next, NULL, NULL);
        return;
    }
    if (!asset->reports)
        asset->reports = mem_zalloc(sizeof *asset->reports);
    asset->reports->at[at] = report;
    asset->reports->heard_ns[at] = catalog->js->home->now_ns;
    consider_rescue(catalog, asset);
}
