/* What the catalog knows of a group, for group_health. On the catalog's worker of a member. */
#pragma once

#include "catalog/health/group_health.h"
#include "catalog/meta/meta_members.h"

/* The result points into room. Only the stream's home can tell that its replica is OWN_CREATED. */
GroupFacts group_facts_of_stream(const Catalog *catalog, const Asset *asset,
                                 AssignedReplica room[ASSIGNED_MAX]);
/* status: of this server's replica. The result points to it, and into room. */
GroupFacts group_facts_of_meta(const Catalog *catalog, const ReplicaStatus *status,
                               AssignedReplica room[META_REPLICAS_MAX]);

/* That member is another store with the name of this server. */
bool member_is_former_store(const Catalog *catalog, const Member *member);
