/* Forward: takes a message to the worker or server of its stream or consumer. */
#pragma once

#include "jetstream/api/api_private.h"

/* Copies; arrived is called there with the same account's port. Without memory it is lost. */
void forward_to(ApiPort *port, Worker *to, const Message *message,
                void (*arrived)(ApiPort *port, const Message *message));

/* To the server that leads the stream, from the account's home. What a server of the cluster sent
 * goes no further. False: it was not sent. */
bool forward_to_server(ApiPort *port, const RemoteServer *to, const Message *message);
/* Stands for the sender of a message that so many servers of the cluster have passed on.
 * NULL for 0. */
Port *forward_peer(unsigned hops);
/* That number; 0: the message comes from no other server. */
uint8_t forward_hops(const Message *message);
