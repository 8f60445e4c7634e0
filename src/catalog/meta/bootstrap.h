/* The bootstrap of a meta group. It decides when servers with the same cluster name found
 * one, and who its members are. Pure: no clock, no I/O.
 *
 * Empty servers wait for all that their routes name, as an absent one may have the data. A server
 * with streams needs only more than half of them.
 *
 * A server promises itself to one cluster at a time, and syncs the promise before it announces it.
 * It then invites the other founders. The meta group begins when more than half of the configured
 * servers have promised, so two cannot begin side by side. A server whose cluster can no longer
 * begin is free again. Later servers join.
 *
 * With gateways both rules hold for each cluster that one of the servers knows of: empty servers
 * wait for all of its servers, and more than half of its founders have to promise. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/slice.h"

/* What a server reports for the bootstrap. */
typedef struct BootstrapServer {
    Slice name;
    uint64_t store;      /* its store directory's id: another one under the same name is another
                            server */
    uint64_t cluster;    /* the one it has promised itself to; 0 = none */
    uint64_t index_last; /* of its catalog's entries */
    uint32_t named;      /* servers of its cluster in its configuration, itself included */
    bool has_streams;
    Slice cluster_name;      /* empty for all servers if this one has no gateway */
    uint32_t other_clusters; /* that its gateway knows of */
} BootstrapServer;

typedef enum BootstrapStep {
    BOOTSTRAP_WAIT,  /* for others to come, or to ask */
    BOOTSTRAP_START, /* this server bootstraps, with those that *out_members names */
} BootstrapStep;

/* Decides the next step of own, which has no cluster yet. is_settled: it has waited long enough for
 * configured servers that did not come. out_members has room for count + 1 indexes, and gets the
 * founder first; the index count stands for own. A founder that has streams bootstraps alone, and
 * the others join. */
BootstrapStep bootstrap_decide(const BootstrapServer *own, const BootstrapServer *others,
                               size_t count, bool is_settled, size_t *out_members,
                               size_t *out_count);

/* These count among own and the others: how many have that cluster name, and how many names they
 * have. */
uint32_t bootstrap_count_servers(const BootstrapServer *own, const BootstrapServer *others,
                                 size_t count, Slice cluster_name);
uint32_t bootstrap_count_clusters(const BootstrapServer *own, const BootstrapServer *others,
                                  size_t count);

/* What a server knows of the cluster that it has promised itself to. With gateways the numbers are
 * those of one cluster name. */
typedef struct BootstrapTally {
    uint32_t founders, named;
    uint32_t promised;               /* founders, itself included */
    uint32_t refused;                /* founders that have another cluster, or another store */
    bool has_begun, has_other_begun; /* some server has a replica of this meta group; of another */
} BootstrapTally;

typedef enum BootstrapFate { BOOTSTRAP_IS_OPEN, BOOTSTRAP_BEGINS, BOOTSTRAP_FAILS } BootstrapFate;

BootstrapFate bootstrap_judge(const BootstrapTally *tally);

/* One of two JetStreams that have met: a meta group, or a single server with streams. */
typedef struct BootstrapSide {
    uint64_t cluster; /* 0: a single server */
    uint32_t servers; /* that are online */
    bool has_streams;
} BootstrapSide;

/* A higher one is worse. */
typedef enum BootstrapOutcome {
    BOOTSTRAP_STAYS,    /* it is the larger side, and stays healthy */
    BOOTSTRAP_IS_APART, /* it serves its own clients, and is not healthy */
    BOOTSTRAP_YIELDS,   /* it has nothing to lose: its servers join the other side */
} BootstrapOutcome;

BootstrapOutcome bootstrap_compare(BootstrapSide own, BootstrapSide other);
