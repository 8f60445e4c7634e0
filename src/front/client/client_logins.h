/* What a dialect may ask about the logins of a client's listener, before client_log_in. */
#pragma once

#include "front/client/client.h"

/* False: everybody gets in, and only a stored key's password is checked. */
bool client_needs_login(const Client *client);
bool client_listener_has_user(const Client *client, Slice name);
/* A configured user, the id of a stored key, or any name if an auth callout decides. */
bool client_may_name_login(const Client *client, Slice name);
/* The client's IP address, borrowed until its next login. */
Slice client_host(const Client *client);
