/* Requests that every server of a cluster gets: from a hub, to which each has its own leafnode
 * connection, and from a member without JetStream. Only the leader of the request's stream, or else
 * the meta leader, may act on it. The request reaches that server by the same link as the
 * subscription for its answer, and so never ahead of it. */
#pragma once

#include "jetstream/api/api_private.h"

static inline bool is_from_hub(const Message *message) {
    return message->from && message->from->ops->kind == PORT_HUB;
}

/* The stream that a request names; empty: it is for the meta leader. tail: the subject behind the
 * API's prefix. The name lies in tail or in the turn's arena. */
Slice shared_request_stream(const ApiPort *port, Slice tail);

bool shared_request_is_ours(const ApiPort *port, Slice stream);
