#include "catalog/meta/census.h"

#include "io/clock.h"
#include "journal/raft/replica_renew.h"

/* Longer than a server with very many streams needs to probe them all. */
#define REPORT_VALID_NS ((uint64_t)15 * NS_PER_S)

static const ReplicaReport *better_of(const ReplicaReport *best, const ReplicaReport *report) {
    if (!best)
        return report;
    int order = last_entry_compare((LastEntry){report->last_term, report->last_index},
                                   (LastEntry){best->last_term, best->last_index});
    return order > 0 || (order == 0 && report->damage < best->damage) ? report : best;
}

static void count_term(Census *census, const ReplicaReport *report) {
    uint64_t term = report->term > report->last_term ? report->term : report->last_term;

    census->term = term > census->term ? term : census->term;
}

static void count_report(Census *census, const ReplicaReport *report, unsigned bit) {
    count_term(census, report);
    if (report->last_index == 0)
        return;
    census->best = better_of(census->best, report);
    if (!(census->unable & bit))
        census->best_able = better_of(census->best_able, report);
    if (!report->damage) {
        census->whole |= bit;
        census->best_whole = better_of(census->best_whole, report);
    }
}

/* NULL: there is none, or it is too old. */
static const ReplicaReport *report_of(const ReplicaReports *reports, int at, uint64_t now_ns) {
    return reports && reports->heard_ns[at] && now_ns - reports->heard_ns[at] < REPORT_VALID_NS
               ? &reports->at[at]
               : NULL;
}

/* They are in no quorum. They come last, so a voter with an equal log stays the best. */
static void count_read_replicas(Census *census, const Assignment *assignment,
                                const ReplicaReports *reports, uint64_t now_ns) {
    for (int i = 0; i < assignment->count; i++) {
        const ReplicaReport *report = report_of(reports, i, now_ns);
        if ((assignment->marks[i] & (MARK_READ | MARK_ABANDONED)) != MARK_READ)
            continue;
        if (!report && !(assignment->marks[i] & MARK_LOST))
            census->unheard_read |= 1u << i;
        if (report && report->last_index)
            census->best = better_of(census->best, report);
        if (report && report->last_index && !report->damage && !(assignment->marks[i] & MARK_LOST))
            census->whole_read |= 1u << i;
        if (report)
            count_term(census, report);
    }
}

/* A failover gives up the lost cluster for the sake of another replica. If that has gone too, the
 * stream waits for the cluster instead of beginning empty. */
static bool awaits_abandoned(const Assignment *assignment, const ReplicaReports *reports,
                             uint64_t now_ns) {
    for (int i = 0; i < assignment->count; i++) {
        const ReplicaReport *report = report_of(reports, i, now_ns);
        if (report && report->last_index && !(assignment->marks[i] & MARK_ABANDONED))
            return false;
    }
    return assignment_is_failing_over(assignment);
}

Census census_take(const Assignment *assignment, const ReplicaReports *reports, uint64_t now_ns) {
    const bool awaits_all = awaits_abandoned(assignment, reports, now_ns);
    Census census = {0};

    for (int i = 0; i < assignment->count; i++) {
        unsigned marks = assignment->marks[i], bit = 1u << i;
        bool is_heard = report_of(reports, i, now_ns) != NULL;
        if (marks & MARK_READ)
            continue;
        if (marks & MARK_LOST || (is_heard && reports->at[i].damage))
            census.unable |= bit;
        if (assignment_find(assignment, replica_server(assignment->replicas[i])) != i)
            continue; /* it does not exist yet */
        if (is_heard)
            count_report(&census, &reports->at[i], bit);
        else if (!(marks & MARK_LOST))
            census.silent++;
        else if (awaits_all || !(marks & MARK_ABANDONED))
            census.absent |= bit;
        census.has_seed |= (marks & MARK_SEED) != 0;
        census.misses_seed |= marks & MARK_SEED && census.absent & bit;
    }
    count_read_replicas(&census, assignment, reports, now_ns);
    census.misses_seed &= !census.best || census.best->last_term < assignment->rescue_term;
    return census;
}

static int count_among(VoterSet voters, unsigned bits) {
    return __builtin_popcount(voters.bits & bits);
}

static bool is_majority(VoterSet voters, unsigned bits) {
    return count_among(voters, bits) * 2 > voters.count;
}

static bool meets_each_quorum(VoterSet voters, unsigned bits) {
    return count_among(voters, bits) * 2 >= voters.count;
}

/* A candidate asks the voters that it knows itself. A later change of members that only a lost or
 * damaged replica has applied does not help it. And a damaged replica may know only the voters of
 * long ago, so its word does not stand in for that of a silent one. */
bool census_has_quorum(const Census *census) {
    return census->best && is_majority(census->best->voters, ~census->unable) &&
           (census->best_able ? is_majority(census->best_able->voters, ~census->unable)
                              : census->silent == 0);
}

bool census_is_unborn(const Census *census) {
    return !census->best && !census->has_seed && census->silent == 0;
}

/* A damaged replica may have forgotten what only it and an absent one had. */
bool census_is_complete(const Census *census) {
    const ReplicaReport *best = census->best;

    if (census->silent > 0 || census->misses_seed)
        return false;
    return !census->absent || (best && meets_each_quorum(best->voters, census->whole) &&
                               meets_each_quorum(best->last_voters, census->whole));
}

unsigned census_followers(const Census *census, const ReplicaReports *reports,
                          const ReplicaReport *seed) {
    unsigned followers = 0;

    for (int i = 0; !seed->damage && i < ASSIGNED_MAX; i++)
        if (census->whole_read >> i & 1 && better_of(seed, &reports->at[i]) == seed)
            followers |= 1u << i;
    return followers;
}

/* The replicas without damage have all that was acknowledged if they meet each quorum. A damaged
 * one may then have a longer log, and yet lack messages. */
uint64_t census_seed(const Census *census) {
    const ReplicaReport *best = census->best, *best_whole = census->best_whole;
    bool has_all = best_whole && meets_each_quorum(best_whole->voters, census->whole) &&
                   meets_each_quorum(best->voters, census->whole) &&
                   meets_each_quorum(best->last_voters, census->whole);

    return has_all ? best_whole->replica : best->replica;
}
