/* Requests from a hub. Each server of a cluster has its own leafnode connection to the hub and so
 * gets each request: only the leader of its stream, or else the meta leader, may act on it. */
#pragma once

#include "jetstream/api/api_private.h"

static inline bool is_from_hub(const Message *message) {
    return message->from && message->from->ops->kind == PORT_HUB;
}

/* tail: the subject behind the API's prefix. */
bool hub_request_is_ours(const ApiPort *port, Slice tail);
