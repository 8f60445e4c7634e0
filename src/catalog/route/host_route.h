/* Brings calls for a consumer to the follower that hosts it (consumer/hosting.h). Such a follower
 * answers its own clients, and the leader passes it the calls of others. */
#pragma once

#include "stream/call/call.h"

/* On any worker, before the call goes to the leader. ref may be NULL. True: call was taken. */
bool host_route_takes(ApiCall *call, const StreamRef *ref);
/* On the leader. True: call was taken, as another server hosts its consumer. */
bool host_route_passes_on(Stream *stream, ApiCall *call);
/* Takes call, which this server's replica does not answer. */
void host_route_to_leader(ApiCall *call);

/* The host of a consumer may be the one to answer it. */
bool call_is_for_consumers(const ApiCall *call);
