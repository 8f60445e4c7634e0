/* Forward: takes a message to the worker or server of its stream or consumer. */
#pragma once

#include "jetstream/api/api_private.h"

/* Copies; arrived is called there with the same account's port. Without memory it is lost. */
void forward_to(ApiPort *port, Worker *to, const Message *message,
                void (*arrived)(ApiPort *port, const Message *message));

/* To the server that leads the stream, from the account's home. What a server of the cluster sent
 * goes no further. False: it was not sent. */
bool forward_to_server(ApiPort *port, const RemoteServer *to, const Message *message);
/* Stands for a server of the cluster that sent a message. */
Port *forward_peer(void);
