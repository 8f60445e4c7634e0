/* What the planner knows of servers and streams, and its rules for where a replica may be. Pure.
 * Servers are named by their member numbers; 0 is none. */
#pragma once

#include "base/buf.h"
#include "base/status.h"
#include "catalog/plan/server_load.h"
#include "stream/config/read_replicas.h"
#include "stream/config/server_room.h"

typedef enum ServerUse {
    USE_NORMAL,
    USE_EVACUATED, /* it gets no replica, and keeps each only until another server has a copy */
    USE_ENDED,     /* it is removed or replaced, or about to be: its replicas go in any case */
    USE_LOST,      /* the same after a failover, but it may come back */
} ServerUse;

typedef struct PlanServer {
    uint32_t number;
    ServerUse use;
    Slice name, cluster;
    const Slice *tags;
    size_t tag_count;
    bool is_online;
    bool has_reported; /* its tags and limits are known, also if it is offline now */
    bool is_unfit;     /* its disk is full, slow or has failed, or it is shutting down */
    bool has_failed_disk, has_broken_link;
    uint64_t missed_ns;        /* as in ServerState */
    uint64_t away_ns, back_ns; /* the length of an earlier absence, and the time since then */
    ServerRoom room;
    ServerLoad load;
    uint32_t incoming; /* replicas that are being copied to it */
    uint64_t incoming_bytes;
    /* Only for planner_next_leader. */
    uint32_t leads;
    bool is_far; /* from the leader */
} PlanServer;

static inline bool plan_server_works(const PlanServer *server) {
    return server->is_online && !server->has_failed_disk;
}

typedef struct Planner {
    PlanServer *servers; /* former members too */
    size_t count;
    bool has_clusters;        /* it is a super-cluster */
    bool keeps_read_replicas; /* a replaced one stays until the new one has caught up */
    Slice own_cluster;
    Slice unique_tag;         /* "az:": servers with the same tag of that prefix are one zone */
    int64_t ha_assets_max;    /* a server with so many gets no further one; <= 0: no limit */
    uint64_t heal_after_ns;   /* 0: never */
    int64_t now_ns;           /* for Assignment.since_ns */
    size_t proposed_replicas; /* of uncommitted moves, whose old replicas are still in the loads */
    bool ignores_room;        /* to find the moves that wait for room */
} Planner;

typedef struct PlanStream {
    const Assignment *assignment; /* empty for a new stream */
    size_t replicas;
    Storage storage;
    uint64_t bytes, reserved; /* of one replica */
    Slice cluster;            /* that its config names, or empty */
    const Slice *tags;        /* its voters need all of them; "!tag": they must lack that one */
    size_t tag_count;
    ReadClusters read_clusters; /* that shall have a read replica */
    const bool *lacks_account;  /* by position in Planner.servers; NULL: none does */
    bool is_led;                /* by a server that is online */
    bool is_pinned;             /* a move would slow it down for good, so a balance leaves it */
    uint32_t barred; /* a server that gets no replica for now, as a move there was taken back */
    bool is_paused;  /* by a cancel: it is only repaired */
} PlanStream;

/* The room that a server must have for a replica, besides that for its reservation. */
typedef enum RoomNeed {
    NEED_NOTHING, /* a server without room is a last resort */
    NEED_LIMIT,   /* for a new stream, whose size on a volume is not known: room in the limit */
    NEED_ROOM,    /* in the limit and on the volume */
    NEED_TENTH,   /* and a tenth of each stays free */
    /* A repair needs that too, without counting reservations. But the volume need only have room if
     * the server gets no fuller than another one of the stream, or if the stream has only one voter
     * left. */
    NEED_REPAIR,
} RoomNeed;

/* By how much a server's limit and its volume would have to grow. */
typedef struct RoomLack {
    uint64_t of_limit, of_volume;
} RoomLack;

typedef struct PlacementGoal {
    size_t count;
    uint32_t kept[ASSIGNED_MAX]; /* servers that are chosen first, if they suit */
    size_t kept_count;
    bool keeps_all; /* or not */
    uint32_t avoided;
    bool takes_offline; /* a minority may go to offline servers, if no others suit */
    /* In a super-cluster, unless the stream names a cluster: a server of the cluster to choose
     * from, 0 for this one; and whether another cluster will do if that has too few servers. */
    uint32_t cluster_of;
    bool may_overflow;
    RoomNeed need;
} PlacementGoal;

/* NULL: the number is unknown. */
PlanServer *planner_server(const Planner *planner, uint32_t number);
/* The cluster of that server; this server's for 0, and outside a super-cluster. */
Slice planner_cluster_of(const Planner *planner, uint32_t number);

static inline uint64_t plan_stream_size(const PlanStream *stream) {
    return stream->bytes > stream->reserved ? stream->bytes : stream->reserved;
}
static inline uint64_t plan_stream_weight(const PlanStream *stream) {
    return plan_stream_size(stream) + REPLICA_OVERHEAD_BYTES;
}
/* Adds (1) or subtracts (-1) one replica with these marks. */
void server_load_count(ServerLoad *load, const PlanStream *stream, unsigned marks, int change);
/* Neither reserved nor filled. */
uint64_t placement_free_bytes(const PlanServer *server, Storage storage);
uint64_t placement_unreserved_bytes(const PlanServer *server, Storage storage);
/* The test of room for any new replica. */
RoomLack placement_lack(const Planner *planner, const PlanStream *stream, const PlanServer *server,
                        RoomNeed need);
/* This is the test during the copy, when the stream counts in the server's load. Reservations do
 * not count. */
RoomLack placement_excess(const Planner *planner, const PlanStream *stream,
                          const PlanServer *server, RoomShare share);
/* The part of its limit that its weight and `more` bytes take. */
double placement_share(const PlanServer *server, Storage storage, double more);
/* Its tag with the prefix unique_tag. Empty: it has none, and is in nobody's way. */
Slice placement_zone(const Planner *planner, const PlanServer *server);
/* Also false with the tag "!jetstream". */
bool placement_has_tags(const PlanServer *server, const Slice *tags, size_t count);

/* Chooses goal->count servers for voters: kept ones first, then the emptiest. ERR_NOT_FOUND:
 * out_why, which may be NULL, has the words of error 10005. */
MUST_CHECK Status placement_choose(const Planner *planner, const PlanStream *stream,
                                   const PlacementGoal *goal, uint32_t *out_servers, Buf *out_why);

/* Why a server cannot take a replica, in the order of the checks. */
typedef enum Obstacle {
    OBSTACLE_NONE,
    OBSTACLE_ELSEWHERE, /* in another cluster, no member, or it has a replica already */
    OBSTACLE_EVACUATED,
    OBSTACLE_EXCLUDED, /* by the tag "!jetstream" */
    OBSTACLE_TAGS,
    OBSTACLE_OFFLINE,
    OBSTACLE_ROOM,
    OBSTACLE_MEMORY,
    OBSTACLE_HA_ASSETS,
    OBSTACLE_ZONE,
    OBSTACLE_ACCOUNT,
    OBSTACLE_UNFIT,
    OBSTACLE_BARRED,
    OBSTACLE_JUST_BACK,
} Obstacle;
/* Completes "the server ...". */
const char *obstacle_text(Obstacle obstacle);

/* One new replica of a stream that has all its voters. No server is a last resort for it. */
typedef struct Vacancy {
    uint32_t from;    /* the server whose replica it replaces; 0: it is a further read replica, */
    Slice cluster;    /* in this cluster */
    bool leaves_zone; /* else the zone of from will do, even if another voter is there */
    RoomShare share;  /* of the server that it may fill */
    uint64_t patience_ns; /* from must have been missed for so long while that server was not */
} Vacancy;
Obstacle placement_obstacle(const Planner *planner, const PlanStream *stream, Vacancy vacancy,
                            const PlanServer *server);
/* The best server without an obstacle, or 0. */
uint32_t placement_fill(const Planner *planner, const PlanStream *stream, Vacancy vacancy);

typedef enum Misplacement { WELL_PLACED, MISPLACED_ZONE, MISPLACED_TAGS } Misplacement;
/* This judges the stream's voter on that server. A server that has not reported breaks no rule. */
Misplacement placement_judge(const Planner *planner, const PlanStream *stream, uint32_t server);
/* The result is that of the first voter that is misplaced. */
Misplacement placement_judge_stream(const Planner *planner, const PlanStream *stream);
