#include "stream/lifecycle/serve_obstacles.h"

static const unsigned obstacle_of_phase[] = {
    [START_OVER] = 0,
    [START_WAITING] = UNSERVED_CATALOG_UNCONFIRMED,
    [START_NO_CLOCK] = UNSERVED_TIME_UNKNOWN,
    [START_DAMAGED] = UNSERVED_CATALOG_DAMAGED,
    [START_UNCONFIRMED] = 0,
};

static bool may_have_failed_over(const ServeFacts *facts) {
    return facts->membership == MEMBERSHIP_REJOINING ||
           (facts->membership == MEMBERSHIP_UNCONFIRMED && facts->has_read_replicas &&
            facts->group != STREAM_WITHOUT_GROUP);
}

unsigned serve_obstacles(const ServeFacts *facts) {
    /* In a group, the election shows whether a copy is current. */
    const bool is_unelected = facts->group != STREAM_IN_GROUP;

    return (facts->is_account_enabled ? 0 : UNSERVED_NO_ACCOUNT) |
           (facts->is_offline ? UNSERVED_OFFLINE : 0) | (facts->is_leaving ? UNSERVED_LEAVING : 0) |
           (is_unelected && facts->predates_start ? obstacle_of_phase[facts->start_phase] : 0) |
           (is_unelected && facts->has_other_founder ? UNSERVED_OUTDATED_COPY : 0) |
           (may_have_failed_over(facts) ? UNSERVED_MAY_HAVE_FAILED_OVER : 0);
}
