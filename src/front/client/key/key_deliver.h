/* What a client with a stored key sees of the messages for its subscriptions. */
#pragma once

#include "bus/bus.h"
#include "front/client/key/key_login.h"

/* The message, or a copy in arena with the key's inboxes as the client has named them. NULL: the
 * key may not have it. */
const Message *key_deliver_view(KeyLogin *login, const Message *message, bool is_inbox_moved,
                                Arena *arena);
