/* Routing in a cluster that has a read replica of the stream.
 *
 * Gets go to it from every server. Other reads and the requests for consumers go to the leader,
 * which has the read replica host the watchers. They come here only while the leader is not
 * reached: by way of a third server, a request could overtake the interest in its reply. */
#pragma once

#include "stream/call/call.h"

/* ref may be NULL in both. The read replica is on this server; on this other one, which is reached.
 */
bool read_route_is_here(const JetStream *js, const StreamRef *ref);
const RemoteServer *read_route_server(const JetStream *js, const StreamRef *ref);

static inline bool read_route_is_open(const JetStream *js, const StreamRef *ref) {
    return ref && ref->replication.read_server &&
           (read_route_is_here(js, ref) || read_route_server(js, ref));
}

/* This server knows no leader of the stream, or does not reach it. */
bool read_route_lacks_leader(const JetStream *js, const StreamRef *ref);

/* True: it has taken call. If the read replica cannot answer, that goes on to the leader. */
bool read_route_takes(ApiCall *call, const StreamRef *ref);
