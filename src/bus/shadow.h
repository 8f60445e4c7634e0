/* Shadow: stands for an importer's subscription in the account that exports a stream. It has the
 * port and the queue of its original, and as its subject the exporter's name for what both the
 * original and the import cover.
 *
 * So a message stays in the exporter's account on its way between workers and servers, is matched
 * once, and changes its name where it is delivered. A shadow has no shadow: an account cannot
 * export a stream that it imports. */
#pragma once

#include "bus/forwards.h"
#include "bus/import_private.h"

void shadows_init(Bus *bus);
void shadows_done(Bus *bus);

/* Gives a subscription the shadows that its account's imports and its port's denials call for, in
 * place of those it has. O(stream imports of the account). */
void shadows_renew(Sub *original);
void shadows_renew_all(Account *account);
void shadows_remove(Sub *original);

/* Hands a message that was published to `to` to the original, which is no other server's. */
void shadow_deliver(Sub *shadow, Slice to, const Message *message);

/* This does for the shadow of a leafnode's subscription what forward_objection and PortOps.forward
 * do. */
const char *shadow_objection(const Sub *shadow, Slice to, const Message *message);
void shadow_forward(const Sub *shadow, const Forwarding *forwarding);
