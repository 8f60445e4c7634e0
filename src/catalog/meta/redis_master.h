/* The master: the one server of a region that all its servers name to the clients of Sentinel. Any
 * server serves any database, but those clients compare the answers, and close their connections
 * when an answer changes.
 *
 * The catalog records the master. Servers report each second, and at each change, whether they can
 * serve and whether they hear that the master can. The meta leader replaces the master only when no
 * report speaks for it (master_choice.h), so neither an election nor one broken link moves it.
 *
 * A server that has started, stood still or been cut off may have missed a change. For a second it
 * neither names a master nor replaces one. On the catalog's worker. */
#pragma once

#include "catalog/meta/master_choice.h"
#include "stream/call/jetstream_root.h"

typedef struct MasterView {
    bool hears_majority;  /* of its region, or of all members */
    bool is_below_level;  /* a member keeps the cluster from SECOND_REDIS_LEVEL */
    RedisAddress address; /* none while it is not known, or the master cannot serve */
} MasterView;

/* This server's Redis port. */
typedef struct MasterPort {
    RedisAddress address;
    bool is_leaving;
    /* The view has changed. It is borrowed for the call. */
    void (*on_view)(void *cookie, const MasterView *view);
    void *cookie;
    /* Gets the monotonic time until which the view's address holds, for all workers to read. A
     * process that has stood still may see a question before it sees anything else. */
    AtomicCount *sure_until_ns;
} MasterPort;

typedef struct RedisMaster RedisMaster;

RedisMaster *redis_master_new(Catalog *catalog);
void redis_master_free(RedisMaster *master);
/* Each second, and when a link has come. */
void redis_master_tick(RedisMaster *master);
void redis_master_on_message(RedisMaster *master, Slice server, Slice body);

/* The following do nothing outside a cluster. */

/* Copies port, and the host of its address. */
void redis_master_set_port(Catalog *catalog, const MasterPort *port);
/* Something has changed that bears on the master. It is looked at in the next turn. */
void redis_master_wake(const Catalog *catalog);
/* This server is leaving, and is yet to tell its clients of a master that stays. */
bool redis_master_is_handing_over(const Catalog *catalog);
