/* Each stream loses its own end in a forced failover, so one may keep its part of a transaction
 * that another has lost. Two streams commit their shared transactions in the same order. So they
 * agree if the last one from before the failover is the same on both. */
#include "base/sort.h"
#include "catalog/failover/failover.h"
#include "proto/json_members.h"

typedef struct Party {
    const Asset *asset;
    SharedCommit last; /* before the failover; zero: none */
} Party;

/* The lower group is in the upper half. */
static uint64_t pair_of(const SharedCommit *commit) {
    return commit->group < commit->partner ? (uint64_t)commit->group << 32 | commit->partner
                                           : (uint64_t)commit->partner << 32 | commit->group;
}

static int by_pair(const void *a, const void *b) {
    return compare_u64(&(uint64_t){pair_of(a)}, &(uint64_t){pair_of(b)});
}

static bool was_forced(const Failover *failover, const Asset *asset) {
    return asset->assignment.failover_ns && failover_has_sent(failover, asset);
}

/* Beyond the page the survey lists only leaders that remember a shared commit. */
static bool has_answered(const Failover *failover, const Asset *asset) {
    const RemoteServer *leader = catalog_remote_of(failover->catalog, asset);

    if (group_range_has(failover->survey->range, asset->group))
        return replica_survey_leader(failover->survey, asset->group) != NULL;
    return catalog_is_led(failover->catalog, asset) &&
           (!leader || catalog_is_online(failover->catalog, leader->number));
}

static void write_split(const Failover *failover, Party ahead, Party behind, Buf *out) {
    const SurveyedReplica *leader = replica_survey_leader(failover->survey, behind.asset->group);

    if (leader && leader->held_by == ahead.last.id) /* it is about to store its part */
        return;
    failover_begin_element(out, ahead.asset);
    json_add_text(out, "other", behind.asset->config->name);
    json_add_time(out, "last_ts", ahead.last.time_ns);
    if (behind.last.id)
        json_add_time(out, "other_last_ts", behind.last.time_ns);
    json_add_true_if(out, "other_offline", !has_answered(failover, behind.asset));
    buf_append_char(out, '}');
}

/* commits: all of one pair. The page of its lower group reports it. */
static void compare_pair(const Failover *failover, const SharedCommit *commits, size_t count,
                         Buf *out) {
    const Map64 *assets = &failover->catalog->by_group;
    Party a = {map64_get(assets, pair_of(commits) >> 32)};
    Party b = {map64_get(assets, (uint32_t)pair_of(commits))};

    if (!a.asset || !b.asset || !group_range_has(failover->survey->range, a.asset->group) ||
        !(was_forced(failover, a.asset) || was_forced(failover, b.asset)))
        return;
    for (const SharedCommit *commit = commits; commit < commits + count; commit++) {
        Party *party = commit->group == a.asset->group ? &a : &b;
        const bool is_before = commit->time_ns < a.asset->assignment.failover_ns ||
                               commit->time_ns < b.asset->assignment.failover_ns;
        if (is_before && commit->time_ns > party->last.time_ns)
            party->last = *commit;
    }
    if (a.last.id == b.last.id)
        return;
    if (a.last.time_ns > b.last.time_ns)
        write_split(failover, a, b, out);
    else
        write_split(failover, b, a, out);
}

void split_transactions_write(const Failover *failover, Buf *out) {
    SharedCommit *commits = failover->survey->found.commits.at;
    const size_t count = failover->survey->found.commits.len;

    sort_array(commits, count, by_pair);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && pair_of(&commits[end]) == pair_of(&commits[first]))
            end++;
        compare_pair(failover, commits + first, end - first, out);
    }
}
