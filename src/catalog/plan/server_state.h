/* ServerState: what this server makes of a member. The planner acts on it and the diagnosis shows
 * it, so a server is healed for just the reason that operators see. On the catalog's worker. */
#pragma once

#include "catalog/catalog_private.h"
#include "catalog/health/server_summary.h"

typedef struct ServerState {
    Fault fault;
    /* Its replicas are of no use to any server: nobody hears it, or its disk writes nothing. */
    bool is_down;
    uint64_t missed_ns; /* how long that has lasted, while healing was possible */
    bool is_dead;       /* heal_after is over */
} ServerState;

/* O(1) if the member is online, else O(members * members). */
ServerState server_state_of(const Catalog *catalog, const Member *member);
/* With each tick of the reconciler: keeps Member.absence. True: some member is missed. */
bool server_states_watch(const Catalog *catalog);
