/* Describes the catalog to the planner, and places streams for requests. For a member, on the
 * catalog's worker. Results are valid for the turn, or until a report or entry arrives. */
#pragma once

#include "catalog/catalog_private.h"
#include "catalog/plan/planner.h"

/* O(members). */
Planner catalog_planner(const Catalog *catalog);
/* Sets what planner_may_start needs. O(changes under way), up to a limit. */
void catalog_count_incoming(const Catalog *catalog, Planner *planner);
PlanStream catalog_plan_stream(const Catalog *catalog, const Planner *planner, const Asset *asset);

/* goal->count servers for the voters of a stream with that config. asset: NULL for a new one. The
 * error's text is in the turn's arena. */
ApiError catalog_choose(const Catalog *catalog, const Asset *asset, const StreamConfig *config,
                        const PlacementGoal *goal, uint32_t *out_servers);
/* This works like catalog_choose, and next then wants these servers. In a super-cluster later
 * changes stay in their cluster. */
ApiError catalog_choose_next(const Catalog *catalog, const Asset *asset, const StreamConfig *config,
                             const PlacementGoal *goal, Assignment *next);
/* For the meta leader: proposes the move, and counts it in planner. False: it has to wait. */
bool catalog_start_move(Catalog *catalog, Planner *planner, Asset *asset, const PlanStream *stream,
                        const Move *move);
