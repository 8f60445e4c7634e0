/* Why a stream does not serve. With any obstacle it stays and ages, but takes no messages and
 * delivers none. Each obstacle follows from its own facts, so the end of one ends no other. Pure;
 * stream_obstacles collects the facts. */
#pragma once

#include "stream/call/jetstream_root.h"

typedef enum ServeObstacle {
    UNSERVED_NO_ACCOUNT = 1 << 0, /* its account has no JetStream on this server */
    UNSERVED_OFFLINE = 1 << 1,    /* journal/offline.h */
    UNSERVED_LEAVING = 1 << 2,
    UNSERVED_CATALOG_UNCONFIRMED = 1 << 3, /* these three: catalog/meta/start_wait.h */
    UNSERVED_TIME_UNKNOWN = 1 << 4,
    UNSERVED_CATALOG_DAMAGED = 1 << 5,
    UNSERVED_OUTDATED_COPY = 1 << 6,        /* its group was bootstrapped without this copy */
    UNSERVED_MAY_HAVE_FAILED_OVER = 1 << 7, /* catalog/meta/membership.h */

    /* The stream may have gone on elsewhere, so this copy answers no request either. */
    UNSERVED_IN_DOUBT = UNSERVED_CATALOG_UNCONFIRMED | UNSERVED_TIME_UNKNOWN |
                        UNSERVED_CATALOG_DAMAGED | UNSERVED_OUTDATED_COPY |
                        UNSERVED_MAY_HAVE_FAILED_OVER,
} ServeObstacle;

typedef enum StreamGroupState {
    STREAM_WITHOUT_GROUP,
    STREAM_BOOTSTRAP_GROUP, /* it has a replica, which has never led */
    STREAM_IN_GROUP,
} StreamGroupState;

typedef struct ServeFacts {
    /* These facts are the server's. */
    Membership membership;
    StartPhase start_phase;
    bool is_account_enabled;
    /* These facts are the stream's. */
    StreamGroupState group;
    bool is_offline, is_leaving, predates_start;
    bool has_other_founder; /* by its assignment it has a group, and is not the seed of that */
    bool has_read_replicas;
} ServeFacts;

/* A set of ServeObstacle. */
unsigned serve_obstacles(const ServeFacts *facts);
