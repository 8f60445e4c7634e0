/* How the subscriptions of a closed client go. */
#pragma once

#include "front/client/client_private.h"

/* Removes one from the bus. A client that leaves because this server stops is expected back, here
 * or on another server, so its bound leases wait for it as after the loss of a link. */
static inline void client_leave_sub(const Client *client, Sub *sub) {
    if (client->reason == CLOSE_SHUTDOWN || client->clients->is_lame_duck)
        sub_remove_lost(sub);
    else
        sub_remove(sub);
}
