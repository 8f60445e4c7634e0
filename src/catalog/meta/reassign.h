/* How the replicas of a stream change: scaling, moves, replacement and rescue are one mechanism.
 *
 * 1. The meta leader proposes the stream's next Assignment (reassign.c), for a request
 *    (replica_requests.c) or by itself (plan/planner.h). The entry counts only if no other came
 * between.
 * 2. Each server creates or deletes its replica as the assignment says (reassign.c).
 * 3. While a change is under way each server probes its replica (reconciler.c, replica_probe.c).
 *    One that leads takes the next step (membership_step.h), and reports to the meta leader.
 * 4. From the reports the meta leader drops removed replicas and ends the change, or rescues a
 *    stream that has no quorum (repair.c, census.h).
 *
 * Nothing but the assignment and the group's members is remembered, so any server may fail at any
 * point. On the catalog's worker, unless said otherwise. */
#pragma once

#include "catalog/catalog_private.h"
#include "catalog/meta/census.h"
#include "catalog/plan/catalog_assign.h"

/* reassign.c */
/* Takes call, which may be NULL. config: of an update that goes with it, or NULL. */
void reassign_propose(Catalog *catalog, Asset *asset, const Assignment *next,
                      const StreamConfig *config, ApiCall *call);
/* RECORD_ASSIGNMENT. Takes config and call. */
void reassign_apply(Catalog *catalog, const AssetFacts *facts, StreamConfig *config,
                    int64_t time_ns, ApiCall *call);
/* The asset has that assignment from now on, and this server follows it. */
void reassign(Catalog *catalog, Asset *asset, const Assignment *next);

/* reconciler.c */
void reconciler_start(Catalog *catalog);
void reconciler_stop(Catalog *catalog);
/* There may be something to do: for that asset, or with NULL for the meta group. */
void reconciler_wake(Catalog *catalog, Asset *asset);
/* This server has begun to lead a stream. The stream gets the catalog's config as soon as the
 * catalog is known to be current: it may have missed a change. */
void reconciler_note_lead(Catalog *catalog, uint32_t group, uint64_t term);

/* replica_probe.c */
/* Asks the stream's home. term: the replica may change members if it leads in it; 0: in none. */
void replica_probe(Catalog *catalog, Asset *asset, uint64_t term);
/* Has all replicas of this server report that are damaged. */
void replica_probe_damaged(Catalog *catalog);

/* repair.c; for the meta leader. */
/* No other change of the asset is on its way. */
bool repair_may_propose(const Catalog *catalog, const Asset *asset);
/* The asset lacks replicas, or has one on a server that it shall leave. */
bool repair_is_due(const Catalog *catalog, const Asset *asset);
/* And there are servers for one more at least. On any server. */
bool repair_is_coming(const Catalog *catalog, const Asset *asset);
/* Proposes the planner's next move. True: there is one, even if it waits for others to end. */
bool repair_placement(Catalog *catalog, Planner *planner, Asset *asset);
void repair_on_report(Catalog *catalog, Slice body);

/* replica_requests.c. What an update to config means for the replicas: *out_next is the asset's
 * own assignment when they stay. */
ApiError replicas_for_update(const Catalog *catalog, const Asset *asset, const StreamConfig *config,
                             Assignment *out_next);
/* The stream that a call names; NULL: there is none. */
Asset *asset_of_call(const ApiCall *call);
/* Its name, also if there is none; empty: the call names no stream. */
Slice call_stream_name(const ApiCall *call);
bool call_names(const ApiCall *call, const Asset *asset);
/* Its answer is the stream's info with the new config. */
bool call_is_update(const ApiCall *call);
