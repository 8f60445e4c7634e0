/* RestorePoints: the points in time that the members' stores were restored to. A rescue goes on
 * from the newest store. If the points differ, that would undo the restore of the others, so it
 * waits for an operator. A store that was restored without a point, or not at all, has its newest
 * state. Whoever restores the latest point does not want to go back, so that alone makes nobody
 * wait: each host may have a target of its own. */
#pragma once

#include "catalog/catalog.h"

typedef struct RestorePoints RestorePoints;

/* Set-up: reads the store's own point. */
RestorePoints *restore_points_new(Catalog *catalog);
void restore_points_free(RestorePoints *points);
/* Each second: tells the others of its point, and forgets it when the meta group has healed. */
void restore_points_tick(RestorePoints *points);
void restore_points_on_message(RestorePoints *points, Slice server, Slice body);

/* For a member: each member that is online has a store from a backup. */
bool restore_points_cover_all(const RestorePoints *points);
/* There is no meta leader, and the members that are online have different points. */
bool restore_points_differ(const RestorePoints *points);
/* If the points differ, this names them and the ways out. */
bool restore_points_write_trouble(const RestorePoints *points, Buf *out);
