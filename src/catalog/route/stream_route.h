/* The one decision of who answers a request about a stream. It has no side effects: the callers
 * forward, wait and refuse, each with its own timeouts and errors. */
#pragma once

#include "stream/message/stream_read.h"

typedef enum RouteNeed {
    NEED_LEADER,    /* as the catalog has announced it, so no call overtakes those that it holds */
    NEED_CONSUMERS, /* the leader as soon as it serves: an ack without a reply cannot wait */
    NEED_REPLICA,   /* any replica that is current, as far as it can know; else the leader */
    NEED_HOST,      /* a follower that can serve consumers, also if it is a little behind; else the
                       leader */
} RouteNeed;

typedef enum Route {
    ROUTE_HERE,           /* ref->stream answers */
    ROUTE_OTHER_WORKER,   /* ask again on the home of the stream's group */
    ROUTE_OTHER_SERVER,   /* ref->remote leads it */
    ROUTE_AWAIT_LEADER,   /* none is known */
    ROUTE_LEADER_CHANGED, /* this server has stopped leading, and its catalog will hear of it */
    ROUTE_AWAIT_CATALOG,  /* only the meta leader knows whether it exists, or still lives here */
    ROUTE_OFFLINE,        /* ref->stream would answer, but its state is uncertain */
    ROUTE_NO_STREAM,
} Route;

/* ref: from this worker's directory, or NULL. */
Route stream_route(const JetStream *js, const StreamRef *ref, RouteNeed need);

/* read_route.c. Of a replica without a leader: it may lack an acknowledged write, and an election
 * is likely to end soon. */
bool stream_awaits_next_leader(const Stream *stream);
