/* Routes acks, flow control replies and pull requests straight to a consumer, on its home. */
#pragma once

#include "jetstream/api/api_private.h"

/* $JS.ACK.> */
void consumer_route_ack(ApiPort *port, const Message *message);
/* $JS.FC.> */
void consumer_route_flow(ApiPort *port, const Message *message);
/* $JS.API.CONSUMER.MSG.NEXT.> */
void consumer_route_pull(ApiPort *port, const Message *message);

/* The stream that an acknowledgement or a flow reply names. tail: the subject behind its prefix. */
Slice consumer_route_ack_stream(Slice tail);
Slice consumer_route_flow_stream(Slice tail);
