/* What the meta leader changes in assignments by itself: it places replicas that are missing, notes
 * what stream leaders have done, and rescues streams whose quorum cannot come back. */
#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/call/advisory.h"
#include "jetstream/catalog/meta_members.h"
#include "jetstream/catalog/reassign.h"
#include "proto/json_members.h"

/* An entry that is not applied by then is proposed again. */
#define PROPOSE_AGAIN_NS ((uint64_t)2 * NS_PER_S)
/* Longer than a server with very many streams needs to probe them all. */
#define REPORT_VALID_NS ((uint64_t)15 * NS_PER_S)

/* The last reports of an asset's replicas that know no leader, by position. */
typedef struct ReplicaReports {
    ReplicaReport at[ASSIGNED_MAX];
    uint64_t heard_ns[ASSIGNED_MAX];
} ReplicaReports;

static bool may_propose(const Catalog *catalog, const Asset *asset) {
    return (!asset->proposed_ns ||
            catalog->js->home->now_ns - asset->proposed_ns >= PROPOSE_AGAIN_NS) &&
           !members_find_outdated(catalog->members, 0);
}

static Assignment next_of(const Asset *asset) {
    return assignment_next(&asset->assignment, CHANGE_REPLACE, clock_wall_ns());
}

/* ---- placement ---- */

static bool may_stay(const Catalog *catalog, const Asset *asset, uint32_t server) {
    const Member *member = members_find(catalog->members, server);
    if (member && member->state == MEMBER_REPLACED) /* an only copy waits for its store */
        return !assignment_is_replicated(&asset->assignment);
    return server != asset->assignment.evacuated && member && member_is_staying(member);
}

/* Returns how many replicas are wanted; wish keeps the servers of those that may stay. */
static size_t keep_wanted(const Catalog *catalog, const Asset *asset, PlaceWish *wish) {
    uint32_t wanted[ASSIGNED_MAX];
    size_t count = assignment_wanted(&asset->assignment, wanted);

    *wish = (PlaceWish){.avoided = asset->assignment.evacuated, .keeps_all = true};
    for (size_t i = 0; i < count; i++)
        if (may_stay(catalog, asset, wanted[i]))
            wish->kept[wish->kept_count++] = wanted[i];
    return count;
}

bool repair_is_due(const Catalog *catalog, const Asset *asset) {
    PlaceWish wish;
    size_t wanted = keep_wanted(catalog, asset, &wish);
    return wish.kept_count < wanted || wanted < (size_t)asset->config->num_replicas;
}

static bool has_survivor(const Assignment *assignment) {
    for (size_t i = 0; i < assignment->count; i++)
        if (!(assignment->marks[i] & MARK_LOST))
            return true;
    return false;
}

bool repair_is_coming(const Catalog *catalog, const Asset *asset) {
    uint32_t servers[STREAM_COPIES_MAX];
    PlaceWish wish;

    (void)keep_wanted(catalog, asset, &wish);
    wish.count = (size_t)asset->config->num_replicas;
    return wish.kept_count < wish.count && has_survivor(&asset->assignment) &&
           !api_failed(catalog_choose(catalog, asset->config, &wish, servers));
}

static void consider_rescue(Catalog *catalog, Asset *asset);

void repair_placement(Catalog *catalog, Asset *asset) {
    uint32_t servers[STREAM_COPIES_MAX];
    PlaceWish wish;

    if (!may_propose(catalog, asset))
        return;
    if (!has_survivor(&asset->assignment)) {
        consider_rescue(catalog, asset);
        return;
    }
    size_t wanted = keep_wanted(catalog, asset, &wish);
    wish.count = (size_t)asset->config->num_replicas;
    while (wish.count > 0 && api_failed(catalog_choose(catalog, asset->config, &wish, servers)))
        wish.count--;
    if (wish.count == 0 && wanted == 0) /* nowhere to go: what was leaving stays */
        for (size_t i = 0; i < asset->assignment.count && wish.count == 0; i++)
            if (!(asset->assignment.marks[i] & MARK_LOST))
                servers[wish.count++] = replica_server(asset->assignment.replicas[i]);
    if (wish.count == 0 || wish.count < wish.kept_count ||
        (wish.count == wanted && wish.kept_count == wanted))
        return;
    Assignment next = next_of(asset);
    if (assignment_want(&next, servers, wish.count))
        reassign_propose(catalog, asset, &next, NULL, NULL);
}

/* ---- rescue ---- */

typedef struct Census {
    const ReplicaReport *best; /* NULL: nobody reports a log */
    unsigned unable;           /* bits: lost or damaged */
    unsigned silent;           /* healthy, as far as is known, and not reporting */
    unsigned absent;           /* bits: lost with a store that may come back */
    unsigned reporting;        /* bits: have reported a log */
    uint64_t term;
} Census;

static bool is_better(const ReplicaReport *a, const ReplicaReport *b) {
    int order = last_entry_compare((LastEntry){a->last_term, a->last_index},
                                   (LastEntry){b->last_term, b->last_index});
    return order != 0 ? order > 0 : a->damage < b->damage;
}

static Census take_census(const Catalog *catalog, const Asset *asset) {
    const Assignment *assignment = &asset->assignment;
    const ReplicaReports *reports = asset->reports;
    Census census = {.term = leads_term(&catalog->leads, asset->group)};

    for (int i = 0; i < assignment->count; i++) {
        unsigned marks = assignment->marks[i];
        bool is_heard = reports && reports->heard_ns[i] &&
                        catalog->js->home->now_ns - reports->heard_ns[i] < REPORT_VALID_NS;
        if (marks & MARK_LOST || (is_heard && reports->at[i].damage))
            census.unable |= 1u << i;
        if (assignment_find(assignment, replica_server(assignment->replicas[i])) != i)
            continue; /* it does not exist yet */
        if (!is_heard) {
            census.silent += !(marks & MARK_LOST);
            if ((marks & (MARK_LOST | MARK_ABANDONED)) == MARK_LOST)
                census.absent |= 1u << i;
            continue;
        }
        const ReplicaReport *report = &reports->at[i];
        if (report->last_index > 0)
            census.reporting |= 1u << i;
        uint64_t term = report->term > report->last_term ? report->term : report->last_term;
        census.term = term > census.term ? term : census.term;
        if (report->last_index > 0 && (!census.best || is_better(report, census.best)))
            census.best = report;
    }
    return census;
}

static int count_among(VoterSet voters, unsigned bits) {
    return __builtin_popcount(voters.bits & bits);
}

static bool has_quorum(const Census *census) {
    return census->best &&
           count_among(census->best->voters, ~census->unable) * 2 > census->best->voters.count;
}

static bool meets_each_quorum(VoterSet voters, unsigned bits) {
    return count_among(voters, bits) * 2 >= voters.count;
}

/* Absent replicas are waited for if they may have acknowledged what nobody else has. */
static bool is_complete(const Census *census) {
    const ReplicaReport *best = census->best;

    if (census->silent > 0)
        return false;
    return !census->absent || (best && meets_each_quorum(best->voters, census->reporting) &&
                               meets_each_quorum(best->last_voters, census->reporting));
}

/* The replicas without damage have all that was acknowledged if they meet each quorum. A damaged
 * one may then have a longer log, and yet lack messages. */
static uint64_t choose_seed(const Asset *asset, const Census *census) {
    const ReplicaReport *best = census->best, *best_whole = NULL;
    unsigned whole = 0;

    for (int i = 0; i < asset->assignment.count; i++) {
        const ReplicaReport *report = &asset->reports->at[i];
        if (!(census->reporting >> i & 1) || report->damage)
            continue;
        whole |= 1u << i;
        if (!best_whole || is_better(report, best_whole))
            best_whole = report;
    }
    bool has_all = best_whole && meets_each_quorum(best_whole->voters, whole) &&
                   meets_each_quorum(best->voters, whole) &&
                   meets_each_quorum(best->last_voters, whole);
    return has_all ? best_whole->replica : best->replica;
}

static void advise_rescue(Catalog *catalog, const Asset *asset, uint64_t seed, bool is_empty) {
    Slice server = member_name(members_find(catalog->members, replica_server(seed)));
    Buf tail = {0}, fields = {0};

    LOG_ERR(is_empty ? "stream has lost all its replicas and begins empty"
                     : "stream is rescued from one replica: newer messages may be missing",
            "account=%.*s stream=%.*s server=%.*s", SLICE_ARG(asset_account(asset)),
            SLICE_ARG(asset->config->name), SLICE_ARG(server));
    if (!asset->account)
        return;
    buf_printf(&tail, "ADVISORY.STREAM.RESCUED.%.*s", SLICE_ARG(asset->config->name));
    json_add_text(&fields, "stream", asset->config->name);
    json_add_text(&fields, "server", server);
    json_add_true_if(&fields, "empty", is_empty);
    api_advisory(catalog->js, asset->account, buf_slice(&tail), LIT("stream_rescued"),
                 buf_slice(&fields));
    buf_done(&tail);
    buf_done(&fields);
}

static void propose_seed(Catalog *catalog, Asset *asset, const Census *census) {
    Assignment next = next_of(asset);
    uint64_t term = census->term > next.rescue_term ? census->term : next.rescue_term;
    uint32_t server;

    if (!census->best) {
        if (api_failed(catalog_choose(catalog, asset->config, &(PlaceWish){.count = 1}, &server)))
            return;
        next.count = 0;
        (void)assignment_want(&next, &server, 1);
    }
    uint64_t seed = census->best ? choose_seed(asset, census) : next.replicas[0];
    assignment_seed(&next, seed, (uint32_t)(term + RESCUE_TERM_GAP));
    advise_rescue(catalog, asset, seed, !census->best);
    reassign_propose(catalog, asset, &next, NULL, NULL);
}

static bool has_working_seed(const Assignment *assignment) {
    for (size_t i = 0; assignment->rescue == RESCUE_SEEDED && i < assignment->count; i++)
        if ((assignment->marks[i] & (MARK_SEED | MARK_LOST)) == MARK_SEED)
            return true;
    return false;
}

/* Three entries: all replicas report; all stand still; the one with the latest log is the seed. */
static void consider_rescue(Catalog *catalog, Asset *asset) {
    const Assignment *assignment = &asset->assignment;
    Census census = take_census(catalog, asset);
    Assignment next = next_of(asset);

    if (assignment->rescue == RESCUE_FROZEN) {
        if (is_complete(&census))
            propose_seed(catalog, asset, &census);
        return;
    }
    if (has_quorum(&census) || !census.unable || has_working_seed(assignment))
        return;
    if (is_complete(&census))
        next.rescue = RESCUE_FROZEN;
    else if (assignment->change != CHANGE_NONE ||
             __builtin_popcount(census.unable) * 2 < assignment->count)
        return;
    reassign_propose(catalog, asset, &next, NULL, NULL);
}

/* ---- reports ---- */

void repair_on_report(Catalog *catalog, Slice body) {
    ReplicaReport report;

    if (body.len < sizeof report || !catalog->members || !catalog_is_leading(catalog))
        return;
    memcpy(&report, body.ptr, sizeof report);
    Asset *asset = map64_get(&catalog->by_group, report.group);
    if (!asset || asset->assignment.epoch != report.epoch || !may_propose(catalog, asset))
        return;
    int at = assignment_find(&asset->assignment, replica_server(report.replica));
    if (at < 0 || asset->assignment.replicas[at] != report.replica ||
        !members_find(catalog->members, replica_server(report.replica)))
        return;
    if (report.leads) {
        Assignment next = next_of(asset);
        assignment_advance(&next, report.removed, report.is_done);
        if (asset->assignment.change != CHANGE_NONE)
            reassign_propose(catalog, asset, &next, NULL, NULL);
        return;
    }
    if (report.damage == REPLICA_DIVERGED && !(asset->assignment.marks[at] & MARK_LOST)) {
        Assignment next = next_of(asset);
        next.marks[at] |= MARK_LEAVING | MARK_LOST;
        reassign_propose(catalog, asset, &next, NULL, NULL);
        return;
    }
    if (!asset->reports)
        asset->reports = mem_zalloc(sizeof *asset->reports);
    asset->reports->at[at] = report;
    asset->reports->heard_ns[at] = catalog->js->home->now_ns;
    consider_rescue(catalog, asset);
}
