#include "catalog/meta/census.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "journal/raft/replica_renew.h"

enum { NOW_NS = 1000, A = 1, B = 2, C = 4 };

/* Three replicas A, B and C, on the servers 1 to 3. */
typedef struct Group {
    Assignment assignment;
    ReplicaReports reports;
} Group;

static Group group_with_lost(unsigned lost) {
    Group group = {.assignment.count = 3};

    for (unsigned i = 0; i < 3; i++) {
        group.assignment.replicas[i] = replica_of(i + 1, 1);
        group.assignment.marks[i] = lost >> i & 1 ? MARK_LEAVING | MARK_LOST : 0;
    }
    return group;
}

static ReplicaReport *report(Group *group, unsigned who, uint64_t last_index, unsigned voters) {
    int at = __builtin_ctz(who);

    group->reports.heard_ns[at] = NOW_NS;
    group->reports.at[at] = (ReplicaReport){
        .replica = group->assignment.replicas[at],
        .last_term = 1,
        .last_index = last_index,
        .voters = {(uint16_t)voters, (uint8_t)__builtin_popcount(voters)},
        .last_voters = {A | B | C, 3},
    };
    return &group->reports.at[at];
}

static Census census_of(const Group *group) {
    return census_take(&group->assignment, &group->reports, NOW_NS);
}

static void two_of_three_voters_need_no_rescue(void **state) {
    (void)state;
    Group group = group_with_lost(A);

    report(&group, A, 9, A | B | C);
    report(&group, B, 8, A | B | C);
    report(&group, C, 8, A | B | C);
    Census census = census_of(&group);
    assert_true(census_has_quorum(&census));
}

/* A has committed the vote of C. The others never hear of that, and B waits for the vote of A. */
static void a_promotion_that_only_a_lost_replica_knows_gives_no_quorum(void **state) {
    (void)state;
    for (uint64_t last_index = 9; last_index <= 10; last_index++) {
        Group group = group_with_lost(A);
        report(&group, A, last_index, A | B | C);
        report(&group, B, 9, A | B);
        report(&group, C, 9, A | B);
        Census census = census_of(&group);
        assert_false(census_has_quorum(&census));
        assert_true(census_is_complete(&census));
    }
}

/* B's store is from the time when it was a learner. */
static void the_voters_in_a_damaged_log_prove_no_quorum(void **state) {
    (void)state;
    Group group = group_with_lost(0);

    group.assignment.count = 2;
    report(&group, B, 5, A)->damage = REPLICA_LOG_DAMAGED;
    Census census = census_of(&group);
    assert_false(census_has_quorum(&census));
    assert_false(census_is_complete(&census));

    report(&group, A, 9, A);
    census = census_of(&group);
    assert_true(census_has_quorum(&census));
}

static void a_rescue_waits_for_an_absent_majority_until_it_is_given_up(void **state) {
    (void)state;
    Group group = group_with_lost(A | B);

    report(&group, C, 9, A | B | C);
    Census census = census_of(&group);
    assert_false(census_has_quorum(&census));
    assert_false(census_is_complete(&census));

    group.assignment.marks[0] |= MARK_ABANDONED;
    group.assignment.marks[1] |= MARK_ABANDONED;
    census = census_of(&group);
    assert_true(census_is_complete(&census));
    assert_int_equal(census_seed(&census), group.assignment.replicas[2]);
}

static void replicas_without_a_log_are_unborn_unless_one_is_to_found_the_group(void **state) {
    (void)state;
    Group group = group_with_lost(0);

    report(&group, A, 0, 0);
    report(&group, B, 0, 0);
    Census census = census_of(&group);
    assert_false(census_is_unborn(&census));

    report(&group, C, 0, 0);
    census = census_of(&group);
    assert_true(census_is_unborn(&census));

    group.assignment.marks[0] = MARK_SEED;
    census = census_of(&group);
    assert_false(census_is_unborn(&census));
}

/* B may have forgotten what only it and A had. */
static void a_damaged_replica_does_not_vouch_for_an_absent_one(void **state) {
    (void)state;
    Group group = group_with_lost(A);

    report(&group, B, 5, A | B | C)->damage = REPLICA_LOG_DAMAGED;
    report(&group, C, 7, A | B | C);
    Census census = census_of(&group);
    assert_false(census_has_quorum(&census));
    assert_false(census_is_complete(&census));

    report(&group, A, 9, A | B | C);
    census = census_of(&group);
    assert_true(census_is_complete(&census));
    assert_int_equal(census_seed(&census), group.assignment.replicas[0]);
}

/* A and B were the voters, until a rescue made A the only one. */
static void a_second_rescue_waits_for_the_seed_of_the_first(void **state) {
    (void)state;
    Group group = group_with_lost(A | B | C);

    group.assignment.marks[0] |= MARK_SEED;
    group.assignment.rescue_term = 1000;
    ReplicaReport *survivor = report(&group, B, 9, A | B);
    survivor->last_voters = survivor->voters;
    Census census = census_of(&group);
    assert_false(census_is_complete(&census));

    report(&group, A, 12, A)->last_term = 1000;
    census = census_of(&group);
    assert_true(census_is_complete(&census));
    assert_int_equal(census_seed(&census), group.assignment.replicas[0]);
}

static void a_damaged_log_is_the_seed_only_if_the_whole_ones_may_lack_something(void **state) {
    (void)state;
    Group group = group_with_lost(0);

    report(&group, A, 9, A | B | C)->damage = REPLICA_LOG_DAMAGED;
    report(&group, B, 7, A | B | C);
    report(&group, C, 8, A | B | C);
    Census census = census_of(&group);
    assert_int_equal(census_seed(&census), group.assignment.replicas[2]);

    group.reports.at[1].damage = REPLICA_LOG_DAMAGED;
    census = census_of(&group);
    assert_int_equal(census_seed(&census), group.assignment.replicas[0]);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(two_of_three_voters_need_no_rescue),
        cmocka_unit_test(a_promotion_that_only_a_lost_replica_knows_gives_no_quorum),
        cmocka_unit_test(the_voters_in_a_damaged_log_prove_no_quorum),
        cmocka_unit_test(a_rescue_waits_for_an_absent_majority_until_it_is_given_up),
        cmocka_unit_test(replicas_without_a_log_are_unborn_unless_one_is_to_found_the_group),
        cmocka_unit_test(a_damaged_replica_does_not_vouch_for_an_absent_one),
        cmocka_unit_test(a_second_rescue_waits_for_the_seed_of_the_first),
        cmocka_unit_test(a_damaged_log_is_the_seed_only_if_the_whole_ones_may_lack_something),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
