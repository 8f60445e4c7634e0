#include "catalog/plan/planner.h"

#include "base/arith.h"
#include "io/clock.h"

/* Longer than a reboot takes: a new read replica gets the whole stream from another region. */
#define READ_ABSENCE_NS ((uint64_t)300 * NS_PER_S)
#define RETURN_NS       ((uint64_t)30 * NS_PER_S)

/* Parts of the fuller server's share by which two servers may differ. */
#define AVERAGE_GAP 0.04
#define CLOSER_GAP  0.10
/* The part of the average by which a move may pass it. */
#define AVERAGE_SLACK 0.02

/* A server receives two replicas at a time, or more if they are small. */
enum { INCOMING_MIN = 2, INCOMING_MAX = 32, INCOMING_BYTES_MAX = 64 << 20 };

static const Move no_move;

static bool is_online(const Planner *planner, uint32_t number) {
    const PlanServer *server = planner_server(planner, number);
    return server && plan_server_works(server);
}

static bool is_in(const Planner *planner, uint32_t server, Slice cluster) {
    return slice_equal(planner_cluster_of(planner, server), cluster);
}

static size_t count_in(const Planner *planner, const uint32_t *servers, size_t count,
                       Slice cluster) {
    size_t found = 0;
    for (size_t i = 0; i < count; i++)
        found += is_in(planner, servers[i], cluster);
    return found;
}

static bool are_neighbours(const Planner *planner, const PlanServer *a, const PlanServer *b) {
    return !planner->has_clusters || slice_equal(a->cluster, b->cluster);
}

static bool is_in_use(const PlanServer *server) {
    return server->is_online && server->use == USE_NORMAL && placement_has_tags(server, NULL, 0);
}

static bool is_member(const Planner *planner, uint32_t number) {
    const PlanServer *server = planner_server(planner, number);
    return server && server->use < USE_ENDED;
}

/* How long the server of a replica may be missed; 0: for ever. */
static uint64_t patience_for(const Planner *planner, bool is_read) {
    return least_nonzero(planner->heal_after_ns, is_read ? READ_ABSENCE_NS : 0);
}

static size_t count_online_voters(const Planner *planner, const Assignment *assignment) {
    size_t online = 0;
    for (size_t i = 0; i < assignment->count; i++)
        online += !(assignment->marks[i] & (MARK_READ | MARK_LOST)) &&
                  is_online(planner, replica_server(assignment->replicas[i]));
    return online;
}

/* During a change the assignment does not tell which replicas vote. A leader without a majority
 * resigns, and could not change the members anyway. */
static bool has_majority(const Planner *planner, const PlanStream *stream) {
    const Assignment *assignment = stream->assignment;
    return stream->is_led && assignment->rescue == RESCUE_NONE &&
           (assignment_changes_voters(assignment) ||
            2 * count_online_voters(planner, assignment) > assignment_voters(assignment));
}

bool planner_is_steady(const Planner *planner, const PlanStream *stream) {
    return stream->is_led && !stream->is_paused && stream->assignment->change == CHANGE_NONE &&
           count_online_voters(planner, stream->assignment) == stream->replicas;
}

static Move begin_move(const Planner *planner, const PlanStream *stream, MoveReason reason,
                       AssignmentChange change) {
    return (Move){reason, .next = assignment_next(stream->assignment, change, planner->now_ns)};
}

Move planner_replace(const Planner *planner, const PlanStream *stream, MoveReason reason,
                     uint32_t from, uint32_t to) {
    if (!to)
        return no_move;
    const bool is_read = assignment_only_reads_on(stream->assignment, from);
    Move move =
        begin_move(planner, stream, reason, is_read ? CHANGE_READ_REPLICAS : CHANGE_REPLACE);
    move.from = from;
    move.to = to;
    assignment_mark(&move.next, from, MARK_LEAVING);
    return assignment_add(&move.next, to, is_read ? MARK_READ : 0) ? move : no_move;
}

/* It takes the chance to leave a zone that has two voters. */
static Move replace_anywhere(const Planner *planner, const PlanStream *stream, MoveReason reason,
                             uint32_t from) {
    const bool is_read = assignment_only_reads_on(stream->assignment, from);
    Vacancy vacancy = {from, .leaves_zone = true, .share = move_share(reason),
                       .patience_ns = reason == MOVE_HEAL ? patience_for(planner, is_read) : 0};
    uint32_t to = placement_fill(planner, stream, vacancy);

    vacancy.leaves_zone = false;
    if (!to && reason != MOVE_PLACEMENT && planner->unique_tag.len)
        to = placement_fill(planner, stream, vacancy);
    return planner_replace(planner, stream, reason, from, to);
}

/* ---- repairs ---- */

static PlacementGoal goal_to_keep(const Planner *planner, const PlanStream *stream) {
    const Assignment *assignment = stream->assignment;
    uint32_t wanted[ASSIGNED_MAX];
    const size_t count = assignment_wanted(assignment, wanted);
    PlacementGoal goal = {.count = stream->replicas,
                          .keeps_all = true,
                          .avoided = assignment->evacuated,
                          .cluster_of = assignment_cluster_server(assignment),
                          .need = NEED_REPAIR};

    for (size_t i = 0; i < count; i++)
        if (wanted[i] != assignment->evacuated && is_member(planner, wanted[i]))
            goal.kept[goal.kept_count++] = wanted[i];
    return goal;
}

bool planner_can_add_voter(const Planner *planner, const PlanStream *stream) {
    PlacementGoal goal = goal_to_keep(planner, stream);
    uint32_t servers[STREAM_REPLICAS_MAX];

    goal.count = goal.kept_count + 1;
    return goal.count <= stream->replicas && assignment_survivor(stream->assignment) &&
           placement_choose(planner, stream, &goal, servers, NULL) == OK;
}

static Move want_voters(const Planner *planner, const PlanStream *stream, const uint32_t *servers,
                        size_t count) {
    Move move = begin_move(planner, stream, MOVE_REPAIR, CHANGE_REPLACE);
    return assignment_want(&move.next, servers, count) ? move : no_move;
}

/* Voters can be outside the stream's cluster after a rescue or a restore. They stay where they are
 * until all fit there. A read replica there has the data already. */
static Move move_into_cluster(const Planner *planner, const PlanStream *stream) {
    const Assignment *assignment = stream->assignment;
    const Slice home = stream->cluster.len
                           ? stream->cluster
                           : planner_cluster_of(planner, assignment_cluster_server(assignment));
    const bool may_move = assignment_is_failing_over(assignment)
                              ? stream->is_led
                              : !assignment_changes_voters(assignment);
    uint32_t servers[ASSIGNED_MAX];
    const size_t wanted = assignment_wanted(assignment, servers);

    if (!planner->has_clusters || !may_move || count_in(planner, servers, wanted, home) == wanted)
        return no_move;
    PlacementGoal goal = goal_to_keep(planner, stream);
    goal.keeps_all = false;
    goal.need = NEED_NOTHING; /* as for the failover that this may complete */
    for (size_t i = assignment_read_servers(assignment, servers); i-- > 0;)
        if (is_online(planner, servers[i]))
            goal.kept[goal.kept_count++] = servers[i];
    if (placement_choose(planner, stream, &goal, servers, NULL) != OK)
        return no_move;
    Move move = want_voters(planner, stream, servers, goal.count);
    move.next.cluster_of = servers[0];
    return move;
}

/* As many as the cluster has servers for. */
static Move complete_voters(const Planner *planner, const PlanStream *stream) {
    const uint32_t survivor = assignment_survivor(stream->assignment);
    PlacementGoal goal = goal_to_keep(planner, stream);
    uint32_t servers[ASSIGNED_MAX];
    const size_t wanted = assignment_wanted(stream->assignment, servers);

    if (!survivor || (goal.kept_count == wanted && wanted >= stream->replicas))
        return no_move;
    while (goal.count > 0 && placement_choose(planner, stream, &goal, servers, NULL) != OK)
        goal.count--;
    if (goal.count == 0 && wanted == 0) /* nowhere to go: what was leaving stays */
        return want_voters(planner, stream, &survivor, 1);
    if (goal.count == 0 || goal.count < goal.kept_count ||
        (goal.count == wanted && goal.kept_count == wanted))
        return no_move;
    return want_voters(planner, stream, servers, goal.count);
}

/* Only under a leader, as a read replica may else be the last copy. A restored stream gets its
 * voters first. */
static bool may_change_read_replicas(const Planner *planner, const PlanStream *stream) {
    return planner->has_clusters && stream->is_led &&
           !assignment_changes_voters(stream->assignment) &&
           (assignment_is_replicated(stream->assignment) || stream->replicas == 1);
}

static Move drop_read_replica(const Planner *planner, const PlanStream *stream) {
    uint32_t servers[ASSIGNED_MAX];
    const size_t count = assignment_read_servers(stream->assignment, servers);

    for (size_t i = 0; i < count && may_change_read_replicas(planner, stream); i++) {
        const Slice cluster = planner_cluster_of(planner, servers[i]);
        const bool is_wanted = read_clusters_have(&stream->read_clusters, cluster) &&
                               count_in(planner, servers, i, cluster) == 0;
        if (is_wanted && is_member(planner, servers[i]))
            continue;
        Move move =
            is_wanted ? replace_anywhere(planner, stream, MOVE_REPAIR, servers[i]) : no_move;
        if (!move.reason) {
            move = begin_move(planner, stream, MOVE_REPAIR, CHANGE_READ_REPLICAS);
            assignment_mark(&move.next, servers[i], MARK_LEAVING);
        }
        return move;
    }
    return no_move;
}

/* After a failover, a cluster gets all its read replicas at once. They wait a while for the rest of
 * its servers, since spreading them later copies them again. */
static bool is_returning(const Planner *planner, Slice cluster) {
    for (size_t i = 0; i < planner->count; i++) {
        const PlanServer *server = &planner->servers[i];
        if (server->use == USE_LOST && server->missed_ns < RETURN_NS &&
            slice_equal(server->cluster, cluster))
            return true;
    }
    return false;
}

static Move add_read_replicas(const Planner *planner, const PlanStream *stream) {
    uint32_t servers[ASSIGNED_MAX];
    const size_t count = assignment_read_servers(stream->assignment, servers);

    if (!may_change_read_replicas(planner, stream))
        return no_move;
    Move move = begin_move(planner, stream, MOVE_NONE, CHANGE_READ_REPLICAS);
    for (size_t i = 0; i < stream->read_clusters.count; i++) {
        const Slice cluster = stream->read_clusters.at[i];
        if (count_in(planner, servers, count, cluster) || is_returning(planner, cluster))
            continue;
        const uint32_t to = placement_fill(planner, stream, (Vacancy){.cluster = cluster});
        if (to && assignment_add(&move.next, to, MARK_READ))
            move.reason = MOVE_REPAIR;
    }
    return move;
}

/* ---- servers that are dead or evacuated ---- */

static MoveReason reason_to_leave(const Planner *planner, const PlanServer *server, bool is_read) {
    if (server->use >= USE_ENDED)
        return MOVE_NONE;
    if (server->use == USE_EVACUATED)
        return MOVE_EVACUATE;
    const uint64_t patience_ns = patience_for(planner, is_read);
    return patience_ns && server->missed_ns >= patience_ns ? MOVE_HEAL : MOVE_NONE;
}

/* NULL: that replica is leaving. */
static const PlanServer *host_of(const Planner *planner, const Assignment *assignment, size_t at) {
    return assignment->marks[at] & MARK_LEAVING
               ? NULL
               : planner_server(planner, replica_server(assignment->replicas[at]));
}

static Move leave_servers(const Planner *planner, const PlanStream *stream, bool are_online) {
    const Assignment *assignment = stream->assignment;

    for (size_t i = 0; i < assignment->count; i++) {
        const PlanServer *host = host_of(planner, assignment, i);
        const bool is_read = assignment_is_read(assignment, i);
        if (!host || plan_server_works(host) != are_online ||
            (is_read && !may_change_read_replicas(planner, stream)))
            continue;
        const MoveReason reason = host->number == assignment->evacuated
                                      ? MOVE_EVACUATE
                                      : reason_to_leave(planner, host, is_read);
        if (!reason || !has_majority(planner, stream))
            continue;
        const Move move = replace_anywhere(planner, stream, reason, host->number);
        if (move.reason)
            return move;
    }
    return no_move;
}

/* Also during a change, which may wait for just that server. */
static Move leave_offline_servers(const Planner *planner, const PlanStream *stream) {
    return leave_servers(planner, stream, false);
}

static Move leave_online_servers(const Planner *planner, const PlanStream *stream) {
    return assignment_changes_voters(stream->assignment) ? no_move
                                                         : leave_servers(planner, stream, true);
}

/* ---- balance ---- */

static Move fix_placement(const Planner *planner, const PlanStream *stream) {
    uint32_t voters[ASSIGNED_MAX];
    Move best = no_move;
    double fullest = -1;

    for (size_t i = assignment_wanted(stream->assignment, voters); i-- > 0;) {
        if (placement_judge(planner, stream, voters[i]) == WELL_PLACED)
            continue;
        const Move move = replace_anywhere(planner, stream, MOVE_PLACEMENT, voters[i]);
        const double share =
            placement_share(planner_server(planner, voters[i]), stream->storage, 0);
        if (move.reason && share > fullest) {
            best = move;
            fullest = share;
        }
    }
    return best;
}

static double average_share(const Planner *planner, const PlanServer *near, Storage storage) {
    double weight = 0, max = 0;

    for (size_t i = 0; i < planner->count; i++) {
        const PlanServer *server = &planner->servers[i];
        if (!is_in_use(server) || !are_neighbours(planner, server, near))
            continue;
        weight += (double)server->load.weight[storage];
        max += (double)server->room.limit[storage];
    }
    return max > 0 ? weight / max : 0;
}

static bool has_far_more_read_replicas(const PlanServer *from, const PlanServer *to) {
    return from->load.read_replicas >= to->load.read_replicas + to->load.read_replicas / 4 + 2;
}

/* How much fuller from is than to; 0 if moving the stream's replica does not serve the aim. */
static double gap_to_narrow(const PlanStream *stream, const PlanServer *from, const PlanServer *to,
                            PlanAim aim, double average) {
    const double weight = (double)plan_stream_weight(stream);
    const double high = placement_share(from, stream->storage, 0);
    const double low = placement_share(to, stream->storage, 0);
    const double lowered = placement_share(from, stream->storage, -weight);
    const double raised = placement_share(to, stream->storage, weight);
    const double gap = high - low;

    if (gap <= high * (aim == AIM_AVERAGE ? AVERAGE_GAP : CLOSER_GAP) || raised - lowered > gap / 2)
        return 0;
    if (aim == AIM_UPKEEP &&
        (!has_far_more_read_replicas(from, to) || to->number == stream->assignment->evacuated))
        return 0;
    if (aim == AIM_AVERAGE &&
        (high <= average || low >= average || lowered < average * (1 - AVERAGE_SLACK) ||
         raised > average * (1 + AVERAGE_SLACK)))
        return 0;
    return gap;
}

/* The upkeep moves only read replicas, and only where a balance would. So the two never undo each
 * other's work. */
static Move narrow_widest_gap(const Planner *planner, const PlanStream *stream, PlanAim aim) {
    uint32_t best_from = 0, best_to = 0;
    double widest = 0;

    for (size_t i = 0; i < stream->assignment->count; i++) {
        const PlanServer *from = host_of(planner, stream->assignment, i);
        if (!from || !from->is_online ||
            (assignment_is_read(stream->assignment, i) ? !planner->keeps_read_replicas
                                                       : aim == AIM_UPKEEP))
            continue;
        const double average = average_share(planner, from, stream->storage);
        const Vacancy vacancy = {from->number, .share = move_share(MOVE_BALANCE)};
        for (const PlanServer *to = planner->servers; to < planner->servers + planner->count;
             to++) {
            const double gap = gap_to_narrow(stream, from, to, aim, average);
            if (gap <= widest || placement_obstacle(planner, stream, vacancy, to))
                continue;
            widest = gap;
            best_from = from->number;
            best_to = to->number;
        }
    }
    return planner_replace(planner, stream, aim == AIM_UPKEEP ? MOVE_SPREAD : MOVE_BALANCE,
                           best_from, best_to);
}

/* Until earlier moves are committed, a server looks fuller than it will be. */
static Move spread_read_replica(const Planner *planner, const PlanStream *stream) {
    if (planner->proposed_replicas || !planner_is_steady(planner, stream))
        return no_move;
    return narrow_widest_gap(planner, stream, AIM_UPKEEP);
}

/* ---- the next move ---- */

Move planner_next_move(const Planner *planner, const PlanStream *stream, PlanAim aim) {
    static Move (*const upkeep[])(const Planner *, const PlanStream *) = {
        move_into_cluster,     complete_voters,      drop_read_replica,   add_read_replicas,
        leave_offline_servers, leave_online_servers, spread_read_replica,
    };
    Move move = no_move;

    if (aim == AIM_UPKEEP) {
        for (size_t i = 0; i < sizeof upkeep / sizeof upkeep[0] && !move.reason; i++)
            move = upkeep[i](planner, stream);
        return stream->is_paused && move.reason != MOVE_REPAIR ? no_move : move;
    }
    if (!planner_is_steady(planner, stream))
        return no_move;
    if (aim == AIM_PLACEMENT)
        return fix_placement(planner, stream);
    return stream->is_pinned ? no_move : narrow_widest_gap(planner, stream, aim);
}

bool planner_may_start(const Planner *planner, const PlanStream *stream, const Move *move) {
    if (move->reason == MOVE_REPAIR)
        return true;
    const PlanServer *to = planner_server(planner, move->to);
    return to->incoming < INCOMING_MIN ||
           (to->incoming < INCOMING_MAX &&
            to->incoming_bytes + stream->bytes <= INCOMING_BYTES_MAX);
}

static void count_replicas(Planner *planner, const PlanStream *stream, const Assignment *assignment,
                           int change) {
    for (size_t i = 0; i < assignment->count; i++) {
        PlanServer *server = planner_server(planner, replica_server(assignment->replicas[i]));
        if (!server)
            continue;
        server_load_count(&server->load, stream, assignment->marks[i], change);
        if (assignment_find(stream->assignment, server->number) < 0) {
            server->incoming++;
            server->incoming_bytes += stream->bytes;
        }
    }
}

void planner_note(Planner *planner, const PlanStream *stream, const Assignment *next) {
    count_replicas(planner, stream, stream->assignment, -1);
    count_replicas(planner, stream, next, 1);
}

bool planner_has_upkeep(const Planner *planner) {
    const PlanServer *end = planner->servers + planner->count;

    for (const PlanServer *from = planner->servers; from < end; from++) {
        if (from->load.replicas && reason_to_leave(planner, from, from->load.read_replicas > 0))
            return true;
        for (const PlanServer *to = planner->servers; from->load.read_replicas && to < end; to++)
            if (has_far_more_read_replicas(from, to) && is_in_use(to) &&
                are_neighbours(planner, from, to))
                return true;
    }
    return false;
}

/* ---- leaders ---- */

static bool may_lead(const PlanServer *server) {
    return server->is_online && server->use == USE_NORMAL && !server->is_unfit && !server->is_far &&
           server->load.ha_assets > 0;
}

/* Several servers give at once, so each gives only what it has above the average. */
uint32_t planner_next_leader(const Planner *planner, const Assignment *assignment,
                             uint32_t leader) {
    const PlanServer *own = planner_server(planner, leader), *best = own;
    uint32_t voters[ASSIGNED_MAX];
    uint64_t servers = 0, leads = 0;

    if (!own || assignment_changes_voters(assignment))
        return 0;
    for (size_t i = 0; i < planner->count; i++) {
        const PlanServer *server = &planner->servers[i];
        if (server == own || (may_lead(server) && are_neighbours(planner, server, own))) {
            servers++;
            leads += server->leads;
        }
    }
    for (size_t i = assignment_wanted(assignment, voters); i-- > 0;) {
        const PlanServer *voter = planner_server(planner, voters[i]);
        if (voter && may_lead(voter) && voter->leads < best->leads)
            best = voter;
    }
    return own->leads * servers > leads && best->leads + 2 <= own->leads ? best->number : 0;
}

RoomShare move_share(MoveReason reason) {
    return reason == MOVE_REPAIR || reason == MOVE_EVACUATE ? ROOM_ALL : ROOM_NINE_TENTHS;
}

const char *move_reason_text(MoveReason reason) {
    static const char *const texts[] = {
        [MOVE_NONE] = "none",         [MOVE_REPAIR] = "repair", [MOVE_HEAL] = "heal",
        [MOVE_EVACUATE] = "evacuate", [MOVE_SPREAD] = "spread", [MOVE_PLACEMENT] = "placement",
        [MOVE_BALANCE] = "balance",
    };
    return texts[reason];
}
