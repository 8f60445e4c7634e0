/* Pulls, acknowledgements and direct gets go to their stream without an ApiCall. One that has to
 * wait becomes a *plain call*: nobody has acted on it, so it may be routed as an API request is.
 * Each function copies the message. False: it was not taken. */
#pragma once

#include "jetstream/api/api_private.h"

/* For ApiEndpoint.run of a plain call: gives its message to route, and frees it. */
void plain_call_run(ApiCall *call, void (*route)(ApiPort *port, const Message *message));

/* Takes the message to the leader of its stream, and waits a second for one. stream: a part of its
 * subject. */
bool plain_call_to_leader(ApiPort *port, const ApiEndpoint *endpoint, Slice stream,
                          const Message *message);
/* This server does not know the message's stream. It waits if jetstream_awaits_catalog. */
bool plain_call_after_catalog(ApiPort *port, const ApiEndpoint *endpoint, const Message *message);
/* The message's stream is in doubt. It waits as long, also if it came over a leafnode link. */
bool plain_call_after_doubt(ApiPort *port, const ApiEndpoint *endpoint, Slice stream,
                            const Message *message);
