/* Membership: whether this server may act for its streams.
 *
 * A cluster that returns after a failover has the quorums of its former streams, and perhaps that
 * of the meta group, so no election tells it. Therefore a member of a super-cluster starts
 * unconfirmed, and its streams with read replicas do not serve. That ends when
 * - half of the servers of other clusters still count it: a failover needs more than half of them;
 * - or a server of its own cluster does, whose own wait is over;
 * - or after a minute, since the other clusters may be the ones that are lost.
 *
 * On the catalog's worker. The other workers have the state in JetStream.membership. */
#pragma once

#include "stream/call/jetstream_root.h"

typedef struct Asset Asset;

#define MEMBERSHIP_WAIT_NS ((uint64_t)60 * NS_PER_S)

/* Why a stream waits while its server is unconfirmed. */
#define MEMBERSHIP_WAIT_TEXT                                                                       \
    "streams with read replicas wait for up to a minute after a start, until the other clusters "  \
    "confirm that they have not failed over"

/* In set-up. */
void membership_start(Catalog *catalog);
void membership_stop(Catalog *catalog);
/* Each second, and after a change of MetaReplica. */
void membership_update(Catalog *catalog);
/* Stops all streams for good. */
void membership_set_removed(Catalog *catalog);
/* It is unconfirmed, and its cluster has streams that wait for that. */
bool membership_holds_streams(const Catalog *catalog);
/* They outnumber the read replicas in its cluster, so clients are better off elsewhere. */
bool membership_holds_most_streams(const Catalog *catalog);
/* That stream waits, and its only voter is this server, which may not even lead it meanwhile. */
bool membership_holds_only_voter(const Catalog *catalog, const Asset *asset);

/* After each report: an unconfirmed server asks all others. */
void membership_ask(const Catalog *catalog);
void membership_on_question(const Catalog *catalog, Slice server, Slice body);
void membership_on_answer(Catalog *catalog, Slice body);
