/* The meta leader keeps the meta group in line with the members: each has a seat and a vote. */
#include "jetstream/catalog/meta/meta_members.h"

#include "jetstream/catalog/meta/membership_step.h"
#include "jetstream/catalog/meta/reassign.h"
#include "jetstream/catalog/meta/step_down.h"

typedef struct Seats {
    ConsensusProgress at[META_SEATS_MAX];
    size_t count;
} Seats;

static bool is_online(const Catalog *catalog, const Member *member) {
    return remote_server_is_online(member->server, catalog->js->home->now_ns);
}

static const ConsensusProgress *seat_of(const Seats *seats, const Member *member) {
    return membership_find(seats->at, seats->count, member_replica(member));
}

/* One that leaves has to follow the catalog until its last replica has moved. */
static bool needs_seat(const Catalog *catalog, const Member *member) {
    return member->state == MEMBER_ACTIVE ||
           (member->state == MEMBER_LEAVING &&
            catalog_load_of(catalog, member->server->number).replicas > 0);
}

/* A learner that is offline cannot catch up, and would hold up all later changes. */
static bool stays_learner(const Catalog *catalog, const Seats *seats, const Member *member) {
    const ConsensusProgress *seat = seat_of(seats, member);
    return (!seat || seat->is_learner) && !is_online(catalog, member);
}

static MembershipStep next_step(const Catalog *catalog, const Seats *seats) {
    ConsensusMember wanted[META_SEATS_MAX];
    MembershipGoal goal = {.wanted = {wanted, 0},
                           .leader = journal_replica(&catalog->group),
                           .caught_up = catalog->seat.caught_up};
    const Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (needs_seat(catalog, member) && goal.wanted.count < META_SEATS_MAX)
            wanted[goal.wanted.count++] =
                (ConsensusMember){member_replica(member), stays_learner(catalog, seats, member)};
    return membership_step(&goal, seats->at, seats->count);
}

static bool is_replaced(const Catalog *catalog, const Member *member) {
    const Member *other;

    for (size_t i = 0; (other = members_at(catalog->members, i)) != NULL; i++)
        if (other != member && !member_is_gone(other) && is_online(catalog, other) &&
            slice_equal(member_name(other), member_name(member)))
            return true;
    return false;
}

/* kind 0: none is due. */
static ServerChange due_change(const Catalog *catalog, const Seats *seats, const Member *member) {
    uint32_t number = member->server->number;
    const MemberStatus *status = &member->status;

    if (member->state == MEMBER_REMOVED)
        return (ServerChange){0};
    if (status->level && status->level != member->level)
        return (ServerChange){number, SERVER_LEVEL, status->level};
    if (members_find_outdated(catalog->members, number))
        return (ServerChange){0};
    if (is_online(catalog, member) && status->seat_request &&
        status->seat_request != member->seat_request)
        return (ServerChange){number, SERVER_SEAT, status->seat_request};
    if (member->state != MEMBER_REPLACED && is_replaced(catalog, member))
        return (ServerChange){number, SERVER_REPLACE, 0};
    if (member->state == MEMBER_LEAVING && !needs_seat(catalog, member) && !seat_of(seats, member))
        return (ServerChange){number, SERVER_REMOVE, 0};
    return (ServerChange){0};
}

/* What fails here is tried again with the next tick; an entry that comes twice changes nothing. */
bool meta_members_tick(Catalog *catalog) {
    JournalGroup *group = &catalog->group;
    const Member *member;
    Seats seats;
    bool is_busy = false;

    if (!journal_can_change_members(catalog->js->journal, group))
        return true;
    seats.count = journal_progress(group, seats.at, META_SEATS_MAX);
    if (seats.count > META_SEATS_MAX)
        seats.count = META_SEATS_MAX;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        ServerChange change = due_change(catalog, &seats, member);
        if (change.kind)
            server_change_propose(catalog, change, NULL);
        is_busy = is_busy || change.kind;
    }
    MembershipStep step = next_step(catalog, &seats);
    catalog->seat.caught_up = group->index_applied;
    if (step.action == MEMBERSHIP_CHANGE)
        (void)(journal_change_member(catalog->js->journal, group, step.kind, step.replica) == OK);
    else if (step.action == MEMBERSHIP_HAND_OVER)
        (void)(step_down(catalog->js, group, replica_server(step.replica)) == OK);
    return is_busy || step.action != MEMBERSHIP_DONE;
}
