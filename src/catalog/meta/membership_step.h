/* MembershipStep: the next single change by which a leader brings the members of its group towards
 * the wanted ones. New replicas join as learners and get their vote when they have caught up; only
 * then do healthy voters go, the leader last. Pure: the same for streams and the meta group. */
#pragma once

#include "journal/raft/consensus.h"

typedef struct MembershipGoal {
    ConsensusMembers wanted;
    ConsensusMembers spared; /* of the others, those that keep their vote until they are replaced */
    uint64_t leader;
    uint64_t caught_up; /* a learner that has the entries up to this index has caught up */
} MembershipGoal;

typedef enum MembershipAction {
    MEMBERSHIP_DONE,
    MEMBERSHIP_CHANGE,    /* kind, replica */
    MEMBERSHIP_HAND_OVER, /* the lead goes to replica */
    MEMBERSHIP_CATCH_UP,  /* wait: a learner is behind */
    MEMBERSHIP_QUORUM,    /* wait: too few of the voters that would remain are answering */
} MembershipAction;

typedef struct MembershipStep {
    MembershipAction action;
    EntryKind kind;
    uint64_t replica;
} MembershipStep;

MembershipStep membership_step(const MembershipGoal *goal, const ConsensusProgress *members,
                               size_t count);
/* It answers, and has caught up. */
bool membership_is_current(const MembershipGoal *goal, const ConsensusProgress *member);
/* NULL: replica is no member. */
const ConsensusProgress *membership_find(const ConsensusProgress *members, size_t count,
                                         uint64_t replica);
