#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "catalog/route/stream_route.h"
#include "journal/raft/replica_status.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/expired.h"

enum {
    SINGLE = 1 << 0,
    UNKNOWN = 1 << 1,   /* not in the directory */
    ELSEWHERE = 1 << 2, /* its group is on another worker */
    REMOTE = 1 << 3,
    LEADERLESS = 1 << 4,
    LEADS = 1 << 5,
    FOLLOWS = 1 << 6,
    UNCONFIRMED = 1 << 7,
    IN_SNAPSHOT = 1 << 8,
    REAPPLYING = 1 << 9,
    BEHIND = 1 << 10,
    DAMAGED = 1 << 11,
    EMPTY = 1 << 12,
    SLOW_DISK = 1 << 13,
    NO_CLOCK = 1 << 14,
    HAS_EXPIRED = 1 << 15,
    CUT_OFF_READ_REPLICA = 1 << 16,
    HANDOVER = 1 << 17,
    NO_ACCOUNT = 1 << 18,
};
static unsigned facts;

/* The test is linked with stream_route.c alone, and answers its questions. */
bool journal_is_reapplying(const JournalGroup *group) {
    return facts & REAPPLYING;
}
bool journal_is_behind(const JournalGroup *group, uint32_t leader_server, uint64_t leader_term) {
    return facts & (BEHIND | DAMAGED);
}
uint64_t journal_leader(const JournalGroup *group) {
    return facts & REMOTE;
}
bool journal_replica_status(const JournalGroup *group, ReplicaStatus *out_status) {
    *out_status = (ReplicaStatus){.applied = 5,
                                  .last = 6,
                                  .lag = facts & BEHIND ? 2 : 1,
                                  .is_damaged = facts & DAMAGED,
                                  .had_leader = !(facts & EMPTY)};
    return true;
}
bool stream_has_slow_fetch(const Stream *stream) {
    return facts & SLOW_DISK;
}
bool stream_has_expired(Stream *stream) {
    return facts & HAS_EXPIRED;
}
bool stream_is_cut_off_read_replica(const Stream *stream) {
    return facts & CUT_OFF_READ_REPLICA;
}
unsigned stream_obstacles(const Stream *stream) {
    return (facts & UNCONFIRMED ? UNSERVED_MAY_HAVE_FAILED_OVER : 0) |
           (facts & NO_ACCOUNT ? UNSERVED_NO_ACCOUNT : 0);
}
bool stream_awaits_next_leader(const Stream *stream) {
    return facts & HANDOVER;
}
bool cluster_clock_is_awaited(const ClusterClock *clock) {
    return facts & NO_CLOCK;
}

static Route route_for(RouteNeed need) {
    static Worker workers[2], *all[] = {&workers[0], &workers[1]};
    static const RemoteServer leader = {.number = 2};
    workers[0].all = all;
    workers[0].count = 2;
    JetStream js = {.home = all[0], .servers.len = facts & SINGLE ? 0 : 2};
    Stream stream = {.group.snapshot_index = facts & IN_SNAPSHOT,
                     .js = &js,
                     .unled_ns = facts & LEADERLESS,
                     .is_started = facts & LEADS,
                     .is_unserved = facts & LEADS && facts & (UNCONFIRMED | NO_ACCOUNT)};
    const uint32_t group = facts & ELSEWHERE ? 1 : 2;
    const StreamRef ref = {.group = group,
                           .home = all[facts & REMOTE ? 0 : group % 2],
                           .stream = facts & (LEADS | FOLLOWS) ? &stream : NULL,
                           .remote = facts & REMOTE ? &leader : NULL,
                           .is_unled = facts & LEADERLESS};
    return stream_route(&js, facts & UNKNOWN ? NULL : &ref, need);
}

static void only_who_knows_answers(void **state) {
    const Route here = ROUTE_HERE, worker = ROUTE_OTHER_WORKER, server = ROUTE_OTHER_SERVER,
                wait = ROUTE_AWAIT_LEADER, changed = ROUTE_LEADER_CHANGED,
                catalog = ROUTE_AWAIT_CATALOG, none = ROUTE_NO_STREAM;
    const struct {
        unsigned facts;
        Route by_need[3]; /* leader, consumers, replica */
    } cases[] = {
        {SINGLE | UNKNOWN, {none, none, none}},
        {SINGLE, {none, none, none}},
        {SINGLE | LEADS, {here, here, here}},
        {UNKNOWN, {catalog, catalog, catalog}},
        {0, {changed, changed, changed}},
        {LEADS, {here, here, here}},
        {LEADS | UNCONFIRMED, {catalog, catalog, catalog}},
        {LEADS | NO_ACCOUNT, {here, here, here}},
        {LEADS | LEADERLESS, {wait, here, here}},
        {ELSEWHERE, {worker, worker, worker}},
        {ELSEWHERE | REMOTE, {server, server, worker}},
        {ELSEWHERE | LEADERLESS, {wait, wait, worker}},
        {REMOTE, {server, server, server}},
        {LEADERLESS, {wait, wait, wait}},
        {FOLLOWS, {changed, changed, here}},
        {FOLLOWS | REMOTE, {server, server, here}},
        {FOLLOWS | REMOTE | BEHIND, {server, server, server}},
        {FOLLOWS | REMOTE | SLOW_DISK, {server, server, server}},
        {FOLLOWS | REMOTE | IN_SNAPSHOT, {server, server, server}},
        {FOLLOWS | REMOTE | REAPPLYING, {server, server, server}},
        {FOLLOWS | REMOTE | UNCONFIRMED, {server, server, server}},
        {FOLLOWS | LEADERLESS, {wait, wait, here}},
        {FOLLOWS | LEADERLESS | UNCONFIRMED, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | HANDOVER, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | REAPPLYING, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | IN_SNAPSHOT, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | BEHIND, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | BEHIND | CUT_OFF_READ_REPLICA, {wait, wait, here}},
        {FOLLOWS | LEADERLESS | DAMAGED | CUT_OFF_READ_REPLICA, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | DAMAGED, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | EMPTY, {wait, wait, wait}},
        {FOLLOWS | LEADERLESS | NO_CLOCK, {wait, wait, here}},
        {FOLLOWS | LEADERLESS | HAS_EXPIRED, {wait, wait, here}},
        {FOLLOWS | LEADERLESS | HAS_EXPIRED | NO_CLOCK, {wait, wait, wait}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        facts = cases[i].facts;
        for (RouteNeed need = NEED_LEADER; need <= NEED_REPLICA; need++)
            if (route_for(need) != cases[i].by_need[need])
                fail_msg("case %zu, need %u: route %u", i, need, route_for(need));
    }
}

static void a_whole_follower_hosts_also_when_it_is_behind(void **state) {
    const struct {
        unsigned facts;
        Route route;
    } cases[] = {
        {FOLLOWS | REMOTE, ROUTE_HERE},
        {FOLLOWS | REMOTE | BEHIND, ROUTE_HERE},
        {FOLLOWS | LEADERLESS, ROUTE_HERE},
        {FOLLOWS | REMOTE | DAMAGED, ROUTE_OTHER_SERVER},
        {FOLLOWS | REMOTE | SLOW_DISK, ROUTE_OTHER_SERVER},
        {FOLLOWS | REMOTE | IN_SNAPSHOT, ROUTE_OTHER_SERVER},
        {FOLLOWS | REMOTE | REAPPLYING, ROUTE_OTHER_SERVER},
        {FOLLOWS | LEADERLESS | BEHIND, ROUTE_AWAIT_LEADER},
        {ELSEWHERE | REMOTE, ROUTE_OTHER_WORKER},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        facts = cases[i].facts;
        if (route_for(NEED_HOST) != cases[i].route)
            fail_msg("case %zu: route %u", i, route_for(NEED_HOST));
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_who_knows_answers),
        cmocka_unit_test(a_whole_follower_hosts_also_when_it_is_behind)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
