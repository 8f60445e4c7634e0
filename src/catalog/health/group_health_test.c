#include "catalog/health/group_health.h"

#include <ctype.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { REPLICAS = 5 };

/* One character for each of the replicas 1, 2, ...; the first is on this server.
 * assigned: W wanted, L leaving, R removed, F of a former store, - none; lower case: offline
 * members:  V a voter, L a learner, - no member
 * own:      c current, b behind, l without a leader, d damaged, m not created, a without its
 *           account, - this server has no replica */
typedef struct Case {
    size_t configured;
    const char *assigned, *members;
    char own;
    GroupChange change;
    GroupReasons want;
} Case;

static GroupReasons judge(const Case *one) {
    static const char roles[] = "WLRF", absent[] = "-am";
    AssignedReplica assigned[REPLICAS];
    ReplicaStatus status = {.replica = 1,
                            .leader = one->own == 'l' ? 0 : 2,
                            .is_damaged = one->own == 'd',
                            .keeps_up = one->own != 'b'};
    const char *absence = strchr(absent, one->own);
    GroupFacts facts = {.change = one->change,
                        .configured = one->configured,
                        .assigned = assigned,
                        .own = absence ? (OwnReplica)(absence - absent) : OWN_CREATED,
                        .status = absence ? NULL : &status};

    for (size_t i = 0; one->assigned[i]; i++)
        if (one->assigned[i] != '-')
            assigned[facts.assigned_count++] = (AssignedReplica){
                i + 1, (ReplicaRole)(strchr(roles, toupper(one->assigned[i])) - roles),
                islower(one->assigned[i])};
    for (size_t i = 0; one->members[i]; i++)
        if (one->members[i] != '-')
            status.peers[status.peer_count++] =
                (ReplicaPeer){.replica = i + 1, .is_learner = one->members[i] == 'L'};
    return group_health(&facts);
}

static void a_group_is_settled_or_has_named_reasons(void **state) {
    static const Case cases[] = {
        {3, "WWW", "VVV", 'c', GROUP_STEADY, GROUP_SETTLED},
        {1, "W", "V", 'c', GROUP_STEADY, GROUP_SETTLED},
        {3, "-WWW", "", '-', GROUP_STEADY, GROUP_SETTLED},
        {3, "WWW", "VVVL", 'c', GROUP_STEADY, GROUP_SETTLED},
        /* Not all are current. */
        {3, "WWW", "", 'a', GROUP_STEADY, REASON_NO_ACCOUNT},
        {3, "WWW", "", 'm', GROUP_STEADY, REASON_NOT_CREATED},
        {3, "WWW", "VVV", 'd', GROUP_STEADY, REASON_DAMAGED},
        {3, "WWW", "VVV", 'l', GROUP_STEADY, REASON_NO_LEADER},
        {3, "WWW", "VVV", 'b', GROUP_STEADY, REASON_BEHIND},
        {3, "WWw", "VVV", 'c', GROUP_STEADY, REASON_OFFLINE},
        {1, "-w", "", '-', GROUP_STEADY, REASON_OFFLINE},
        /* The voters are not the assigned replicas. */
        {3, "WWW", "LVV", 'c', GROUP_STEADY, REASON_NO_VOTE | REASON_OTHER_VOTERS},
        {3, "WWW", "", 'c', GROUP_STEADY, REASON_NO_VOTE | REASON_OTHER_VOTERS},
        {3, "WWW", "VVL", 'c', GROUP_STEADY, REASON_OTHER_VOTERS},
        {3, "WWW", "VVVV", 'c', GROUP_STEADY, REASON_OTHER_VOTERS},
        {3, "WWW", "VV-V", 'c', GROUP_STEADY, REASON_OTHER_VOTERS},
        {3, "WWWR", "VVVV", 'c', GROUP_STEADY, REASON_REMOVED_VOTER},
        {3, "WWWF", "VVVV", 'c', GROUP_STEADY, REASON_FORMER_STORE},
        /* They are not as many as configured. */
        {3, "WW", "VV", 'c', GROUP_STEADY, REASON_REPLICA_COUNT},
        {1, "WW", "VV", 'c', GROUP_STEADY, REASON_REPLICA_COUNT},
        {3, "WWL", "VVV", 'c', GROUP_STEADY, REASON_REPLICA_COUNT | REASON_CHANGE},
        /* A change is open. */
        {3, "WWW", "VVV", 'c', GROUP_CHANGING, REASON_CHANGE},
        {3, "-WWW", "", '-', GROUP_SCALING, REASON_CHANGE},
        {3, "WWW", "VVV", 'c', GROUP_RESCUE, REASON_RESCUE},
        {3, "WWWl", "VVVV", 'c', GROUP_STEADY, REASON_CHANGE | REASON_LEAVING_OFFLINE},
        {1, "W", "V", 'c', GROUP_SCALING, REASON_CHANGE},
        {2, "WW", "VL", 'c', GROUP_SCALING,
         REASON_CHANGE | REASON_ONLY_VOTER | REASON_OTHER_VOTERS},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++)
        if (judge(&cases[i]) != cases[i].want)
            fail_msg("case %zu: reasons %#x, not %#x", i, judge(&cases[i]), cases[i].want);
}

static void each_reason_has_a_text_and_the_first_is_shown(void **state) {
    assert_null(group_health_stream_text(GROUP_SETTLED));
    assert_null(group_health_meta_text(GROUP_SETTLED));
    for (GroupReasons reason = 1; reason & REASONS_ALL; reason <<= 1) {
        assert_non_null(group_health_meta_text(reason));
        assert_non_null(group_health_stream_text(reason));
        assert_string_equal(group_health_stream_text(REASONS_ALL & ~(reason - 1)),
                            group_health_stream_text(reason));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_group_is_settled_or_has_named_reasons),
        cmocka_unit_test(each_reason_has_a_text_and_the_first_is_shown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
