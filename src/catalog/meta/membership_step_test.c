#include "catalog/meta/membership_step.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { REPLICAS = 6, LAST = 100 };

/* One character for each of the replicas 1, 2, ...; the first leads.
 * now:  V a voter, v one that is offline, L a learner, l one that is behind, - no member
 * goal: V, L wanted as such, s spared, - neither */
static MembershipStep step_of(const char *now, const char *want) {
    ConsensusProgress members[REPLICAS];
    ConsensusMember wanted[REPLICAS], spared[REPLICAS];
    MembershipGoal goal = {{wanted, 0}, {spared, 0}, 1, LAST};
    size_t count = 0;

    for (size_t i = 0; now[i]; i++) {
        if (now[i] != '-')
            members[count++] = (ConsensusProgress){.replica = i + 1,
                                                   .durable = now[i] == 'l' ? LAST - 1 : LAST,
                                                   .is_learner = now[i] == 'L' || now[i] == 'l',
                                                   .is_active = now[i] != 'v'};
        if (want[i] == 's')
            spared[goal.spared.count++] = (ConsensusMember){i + 1, false};
        else if (want[i] != '-')
            wanted[goal.wanted.count++] = (ConsensusMember){i + 1, want[i] == 'L'};
    }
    return membership_step(&goal, members, count);
}

static void members_change_one_at_a_time_and_keep_their_quorum(void **state) {
    static const struct {
        const char *now, *goal;
        MembershipStep want;
    } cases[] = {
        {"VVv", "VVV", {.action = MEMBERSHIP_DONE}},
        {"V--", "VVV", {MEMBERSHIP_CHANGE, ENTRY_ADD_LEARNER, 2}},
        {"Vl-", "VVV", {MEMBERSHIP_CHANGE, ENTRY_ADD_LEARNER, 3}},
        {"VlL", "VVV", {MEMBERSHIP_CHANGE, ENTRY_ADD_VOTER, 3}},
        {"VVVl", "VVsV", {.action = MEMBERSHIP_CATCH_UP}},
        {"VVVV", "VVsV", {MEMBERSHIP_CHANGE, ENTRY_REMOVE, 3}},
        {"VVv-", "VV-V", {MEMBERSHIP_CHANGE, ENTRY_REMOVE, 3}}, /* a lost one goes first */
        {"Vl", "Vs", {MEMBERSHIP_CHANGE, ENTRY_REMOVE, 2}},
        {"VVv", "Vss", {MEMBERSHIP_CHANGE, ENTRY_REMOVE, 3}},
        {"VVv", "VsV", {.action = MEMBERSHIP_QUORUM}},
        {"VVV", "ssV", {MEMBERSHIP_CHANGE, ENTRY_REMOVE, 2}},
        {"V-V", "ssV", {.action = MEMBERSHIP_HAND_OVER, .replica = 3}},
        {"VvV", "sVV", {.action = MEMBERSHIP_QUORUM}},
        {"VVVVvL", "VVVVLV", {MEMBERSHIP_CHANGE, ENTRY_ADD_VOTER, 6}},
        {"VVVVvV", "VVVVLV", {MEMBERSHIP_CHANGE, ENTRY_ADD_LEARNER, 5}},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        MembershipStep step = step_of(cases[i].now, cases[i].goal), want = cases[i].want;
        if (step.action != want.action || step.kind != want.kind || step.replica != want.replica)
            fail_msg("%s to %s: action %d, kind %d, replica %d", cases[i].now, cases[i].goal,
                     step.action, step.kind, (int)step.replica);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(members_change_one_at_a_time_and_keep_their_quorum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
