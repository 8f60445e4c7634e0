#include "catalog/meta/membership_step.h"

const ConsensusProgress *membership_find(const ConsensusProgress *members, size_t count,
                                         uint64_t replica) {
    for (size_t i = 0; i < count; i++)
        if (members[i].replica == replica)
            return &members[i];
    return NULL;
}

static const ConsensusMember *find(ConsensusMembers members, uint64_t replica) {
    for (size_t i = 0; i < members.count; i++)
        if (members.list[i].replica == replica)
            return &members.list[i];
    return NULL;
}

static bool shall_vote(const MembershipGoal *goal, uint64_t replica) {
    const ConsensusMember *wanted = find(goal->wanted, replica);
    return wanted && !wanted->is_learner;
}

bool membership_is_current(const MembershipGoal *goal, const ConsensusProgress *member) {
    return member->replica == goal->leader ||
           (member->is_active && !member->needs_a_state && member->durable > 0 &&
            member->durable >= goal->caught_up);
}

static bool has_quorum_without(const MembershipGoal *goal, const ConsensusProgress *members,
                               size_t count, uint64_t replica) {
    size_t voters = 0, current = 0;
    for (size_t i = 0; i < count; i++) {
        if (members[i].is_learner || members[i].replica == replica)
            continue;
        voters++;
        current += membership_is_current(goal, &members[i]);
    }
    return current * 2 > voters;
}

static MembershipStep change(EntryKind kind, uint64_t replica) {
    return (MembershipStep){MEMBERSHIP_CHANGE, kind, replica};
}

static MembershipStep add_next(const MembershipGoal *goal, const ConsensusProgress *members,
                               size_t count) {
    MembershipStep step = {.action = MEMBERSHIP_DONE};
    for (size_t i = 0; i < goal->wanted.count; i++) {
        const ConsensusMember *wanted = &goal->wanted.list[i];
        const ConsensusProgress *member = membership_find(members, count, wanted->replica);
        if (!member)
            return change(ENTRY_ADD_LEARNER, wanted->replica);
        if (!member->is_learner || wanted->is_learner)
            continue;
        if (membership_is_current(goal, member))
            return change(ENTRY_ADD_VOTER, wanted->replica);
        step.action = MEMBERSHIP_CATCH_UP;
    }
    return step;
}

static MembershipStep remove_next(const MembershipGoal *goal, const ConsensusProgress *members,
                                  size_t count) {
    uint64_t leaving = 0, heir = 0;
    for (size_t i = 0; i < count; i++) {
        const ConsensusProgress *member = &members[i];
        if (member->is_learner || member->replica == goal->leader)
            continue;
        if (shall_vote(goal, member->replica))
            heir = membership_is_current(goal, member) ? member->replica : heir;
        else if (!leaving || !membership_is_current(goal, member))
            leaving = member->replica;
    }
    if (!leaving && shall_vote(goal, goal->leader))
        return (MembershipStep){.action = MEMBERSHIP_DONE};
    if (!has_quorum_without(goal, members, count, leaving ? leaving : goal->leader))
        return (MembershipStep){.action = MEMBERSHIP_QUORUM};
    if (!leaving)
        return (MembershipStep){.action = MEMBERSHIP_HAND_OVER, .replica = heir};
    return change(find(goal->wanted, leaving) ? ENTRY_ADD_LEARNER : ENTRY_REMOVE, leaving);
}

MembershipStep membership_step(const MembershipGoal *goal, const ConsensusProgress *members,
                               size_t count) {
    for (size_t i = 0; i < count; i++) {
        uint64_t replica = members[i].replica;
        if (replica == goal->leader || find(goal->wanted, replica))
            continue;
        if (members[i].is_learner ||
            (!find(goal->spared, replica) && has_quorum_without(goal, members, count, replica)))
            return change(ENTRY_REMOVE, replica);
    }
    MembershipStep step = add_next(goal, members, count);
    return step.action == MEMBERSHIP_DONE ? remove_next(goal, members, count) : step;
}
