/* Permissions for extensions (docs/reference/extensions.md): an extension grants no more than the
 * standard requests that its sender may make.
 *
 * Only the worker where a message comes in knows the sender. So the check runs there, before the
 * message reaches the JetStream API, another worker or another server. */
#pragma once

#include "bus/bus.h"

/* The header of a request whose permission depends on the stream's config, which the handler has to
 * check: a read needs allow_direct, and a touch a message that a publish could replace. A client
 * that sets the header only restricts itself. */
#define EXTENSION_IF_STANDARD "HW-If-Standard"
/* Replaces the value of HW-Lease-Bind that the sender may not use. It is no valid subject. */
#define EXTENSION_BIND_REFUSED LIT("not permitted")

/* "$JS.<domain>.API.", the second name of this server's API; empty: none. Borrowed. */
void extensions_set_domain(Bus *bus, Slice prefix);

/* Checks a message that is published to `to`. Returns it, or a copy in the turn's arena with
 * EXTENSION_IF_STANDARD or the sender's presence. NULL: it is refused, and has been answered. */
const Message *extensions_check_request(Account *account, Slice to, const Message *message);

/* Whether the sender may publish to all subjects of pattern. For the API either of its names
 * counts. Nothing is reported. */
bool extensions_may_publish(Port *from, Slice pattern);

/* If a request to `to` binds a lease to its connection, this returns a subject that has a
 * subscriber while that connection is open, on whichever member. Otherwise the result is empty. It
 * may lie in out. */
Slice extensions_presence(Slice to, const Message *message, Buf *out);

/* The headers of a publish to `to`, or a copy in the turn's arena without what the sender may not
 * ask for. One search if none is of an extension. */
Slice extensions_check_headers(Port *from, Slice to, Slice headers);
