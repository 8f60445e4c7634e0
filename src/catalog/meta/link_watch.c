#include "catalog/meta/link_watch.h"

#include "base/bytes.h"

/* So many good seconds make up for one in which the link was missing. */
enum { DOUBT_PER_S = 4, DOUBT_MAX = LINK_BROKEN_AFTER_S * DOUBT_PER_S };

/* ---- the reports ---- */

static LinkReport report_of(LinkReports reports, uint32_t server) {
    for (size_t i = 0; i < reports.count; i++)
        if (reports.at[i].server == server)
            return reports.at[i];
    return (LinkReport){0};
}

static Slice heard_by(LinkReports reports, uint32_t server) {
    return report_of(reports, server).heard;
}

static bool lists(Slice heard, uint32_t server) {
    for (uint32_t number; bytes_cut_u32(&heard, &number);)
        if (number == server)
            return true;
    return false;
}

static bool misses(LinkReports reports, uint32_t listener, uint32_t server) {
    const Slice heard = heard_by(reports, listener);
    return heard.len && !lists(heard, server);
}

static bool is_either_unheard(LinkReports reports, uint32_t one, uint32_t other) {
    return misses(reports, one, other) || misses(reports, other, one);
}

static bool are_both_heard_by_a_third(LinkReports reports, uint32_t one, uint32_t other) {
    for (const LinkReport *third = reports.at; third < reports.at + reports.count; third++)
        if (third->server != one && third->server != other && lists(third->heard, one) &&
            lists(third->heard, other))
            return true;
    return false;
}

static bool is_missing(LinkReports reports, uint32_t one, uint32_t other) {
    return is_either_unheard(reports, one, other) && are_both_heard_by_a_third(reports, one, other);
}

/* Whether a third server, in the cluster of end, has a link to other. */
static bool does_a_neighbour_reach(LinkReports reports, uint32_t end, uint32_t other) {
    const Slice cluster = report_of(reports, end).cluster, by_other = heard_by(reports, other);

    for (const LinkReport *third = reports.at; third < reports.at + reports.count; third++)
        if (third->server != end && third->server != other &&
            slice_equal(third->cluster, cluster) && lists(third->heard, other) &&
            (!by_other.len || lists(by_other, third->server)))
            return true;
    return false;
}

/* ---- the links ---- */

/* Returns NULL if that link has not been missing. */
static WatchedLink *find(const LinkWatch *watch, uint32_t one, uint32_t other) {
    for (size_t i = 0; i < watch->links.len; i++) {
        WatchedLink *link = &watch->links.at[i];
        if ((link->one == one && link->other == other) ||
            (link->one == other && link->other == one))
            return link;
    }
    return NULL;
}

static bool is_broken(const WatchedLink *link) {
    return link && link->is_missing && link->doubt == DOUBT_MAX;
}

/* A link that has been broken must outlast its doubt, or leaders would follow two that flap. */
static bool is_unsteady(const WatchedLink *link) {
    return link && (link->is_missing || (link->broken_s && link->doubt));
}

static void add_missing_links(LinkWatch *watch, LinkReports reports) {
    for (size_t i = 0; i < reports.count; i++)
        for (size_t k = 0; k < i; k++) {
            const uint32_t one = reports.at[i].server, other = reports.at[k].server;
            if (is_missing(reports, one, other) && !find(watch, one, other))
                vec_push(
                    &watch->links,
                    ((WatchedLink){.one = one, .other = other, .distrust_s = LINK_DISTRUST_S_MIN}));
        }
}

static void note_broken(WatchedLink *link, uint64_t now_s) {
    const uint64_t worked_s = link->broken_s ? now_s - link->broken_s : 0;

    if (2 * worked_s > link->distrust_s)
        link->distrust_s = 2 * worked_s < LINK_DISTRUST_S_MAX ? 2 * worked_s : LINK_DISTRUST_S_MAX;
    link->broken_s = now_s;
}

/* A server that is down clears the doubt, or its deaths and starts would add up to an outage. */
static void judge(WatchedLink *link, LinkReports reports, uint64_t now_s) {
    const bool is_unheard = is_either_unheard(reports, link->one, link->other);

    link->is_missing = is_missing(reports, link->one, link->other);
    if (link->is_missing)
        link->doubt = link->doubt + DOUBT_PER_S < DOUBT_MAX ? link->doubt + DOUBT_PER_S : DOUBT_MAX;
    else
        link->doubt = is_unheard || link->doubt == 0 ? 0 : link->doubt - 1;
    if (!is_broken(link))
        return;
    note_broken(link, now_s);
    link->counts_against_one = does_a_neighbour_reach(reports, link->one, link->other);
    link->counts_against_other = does_a_neighbour_reach(reports, link->other, link->one);
}

void link_watch_tick(LinkWatch *watch, LinkReports reports) {
    watch->now_s++;
    add_missing_links(watch, reports);
    for (size_t i = watch->links.len; i-- > 0;) {
        WatchedLink *link = &watch->links.at[i];
        judge(link, reports, watch->now_s);
        if (link->doubt == 0 &&
            (link->broken_s == 0 || watch->now_s >= link->broken_s + LINK_DISTRUST_S_MAX))
            vec_remove_unordered(&watch->links, i);
    }
}

/* A successor's link that has gone missing since the last tick must count too. */
void link_watch_note_proof(LinkWatch *watch, LinkReports reports, uint32_t one, uint32_t other) {
    add_missing_links(watch, reports);
    for (WatchedLink *link = watch->links.at; link < watch->links.at + watch->links.len; link++)
        link->is_missing = is_missing(reports, link->one, link->other);
    WatchedLink *proven = find(watch, one, other);
    if (!proven || !proven->is_missing)
        return;
    proven->doubt = DOUBT_MAX;
    judge(proven, reports, watch->now_s);
}

void link_watch_done(LinkWatch *watch) {
    vec_done(&watch->links);
}

bool link_watch_is_broken(const LinkWatch *watch, uint32_t one, uint32_t other) {
    return is_broken(find(watch, one, other));
}

LinkState link_watch_state(const LinkWatch *watch, uint32_t server) {
    LinkState state = LINK_GOOD;

    for (size_t i = 0; i < watch->links.len; i++) {
        const WatchedLink *link = &watch->links.at[i];
        if (!(link->one == server && link->counts_against_one) &&
            !(link->other == server && link->counts_against_other))
            continue;
        if (is_broken(link))
            return LINK_BROKEN;
        if (link->broken_s && watch->now_s < link->broken_s + link->distrust_s)
            state = LINK_DISTRUSTED;
    }
    return state;
}

/* A leader knows nothing of what a server hears that it does not hear itself. But the successor
 * must hear all that the leader does, so it knows as much, and does not hand back. */
bool link_watch_is_better(const LinkWatch *watch, LinkReports reports, uint32_t successor,
                          uint32_t leader) {
    const Slice by_leader = heard_by(reports, leader), by_successor = heard_by(reports, successor);
    bool gains_a_server = false;

    for (size_t i = 0; i < reports.count; i++) {
        const uint32_t server = reports.at[i].server;
        const bool is_heard = lists(by_successor, server);
        const bool is_doubted = is_unsteady(find(watch, successor, server));
        const bool is_lost = is_broken(find(watch, leader, server));
        if ((lists(by_leader, server) && !is_heard) || (is_doubted && !is_lost))
            return false;
        gains_a_server |= is_lost && is_heard && !is_doubted;
    }
    return gains_a_server;
}
