/* LinkWatch: which links between servers are broken. Raft does not notice one while the leader
 * keeps its majority, but the clients of the server at the other end cannot reach that leader.
 *
 * Each server tells the others once a second whom it hears. A link is missing if one of its ends
 * does not hear the other, while a third server hears both. So a dead server has no missing link.
 * Servers notice a death or a start a few seconds apart, and a link counts as broken only when it
 * has been missing for longer than that. A link that comes and goes adds up its outages. A
 * proof that both ends live (link_probe.h) ends the wait.
 *
 * A link that works again is not trusted at once. If it then breaks anew, the next wait is twice as
 * long as the link has worked. The watch is pure, and counts time in its own ticks. */
#pragma once

#include "base/slice.h"
#include "base/vec.h"

enum {
    LINK_BROKEN_AFTER_S = 5,
    LINK_DISTRUST_S_MIN = 60,
    LINK_DISTRUST_S_MAX = 3600, /* A link that has worked for so long is forgotten. */
};

typedef struct LinkReport {
    uint32_t server;
    Slice heard; /* It has the u32 numbers of servers, and is empty if they are not known. */
    Slice cluster;
} LinkReport;

/* They cover all members, also this server and those that are down. */
typedef struct LinkReports {
    const LinkReport *at;
    size_t count;
} LinkReports;

/* A later value is worse. */
typedef enum LinkState { LINK_GOOD, LINK_DISTRUSTED, LINK_BROKEN } LinkState;

typedef struct WatchedLink {
    uint32_t one, other;
    bool is_missing;
    /* When it was last broken, another server of that end's cluster reached the other end. */
    bool counts_against_one, counts_against_other;
    unsigned doubt;    /* It rises while the link is missing, and falls more slowly. */
    uint64_t broken_s; /* The link was last broken at this tick, or never if it is 0. */
    uint64_t distrust_s;
} WatchedLink;

/* A new watch is all zero. */
typedef struct LinkWatch {
    uint64_t now_s;
    VEC(WatchedLink) links; /* It keeps only those that have been missing. */
} LinkWatch;

/* Call it once a second. It takes O(servers³). */
void link_watch_tick(LinkWatch *watch, LinkReports reports);
/* That link is broken now, if the reports say that it is missing. */
void link_watch_note_proof(LinkWatch *watch, LinkReports reports, uint32_t one, uint32_t other);
void link_watch_done(LinkWatch *watch);

bool link_watch_is_broken(const LinkWatch *watch, uint32_t one, uint32_t other);
/* Returns the state of that server's worst link. A link that its whole cluster lacks does not
 * count, since it makes none of those servers a worse leader. Regions around a hub lack such links
 * for good. */
LinkState link_watch_state(const LinkWatch *watch, uint32_t server);

/* Whether the successor reaches a server to which the leader's link is broken, and all that the
 * leader reaches. Two servers never take each other for better while the links stay as they are. */
bool link_watch_is_better(const LinkWatch *watch, LinkReports reports, uint32_t successor,
                          uint32_t leader);
