/* Unheard requests. A worker mails a request to its only receiver on another worker, and the
 * publisher takes it for delivered. If that receiver has gone when the mail arrives, nobody has had
 * the request, and its publisher learns that late (PortOps.on_unheard). */
#pragma once

#include "bus/bus.h"

/* Names the publisher of a request in the mail; 0: it wants no such news. The low bits of its id
 * are enough, as it must also subscribe to the reply subject. */
static inline uint32_t unheard_requester(const Port *from, const Message *message) {
    return message->reply.len && from && from->ops->on_unheard && !message->trace
               ? (uint32_t)from->id
               : 0;
}

/* Mails the news to the requester's worker. */
void unheard_return(Account *account, unsigned worker, uint32_t requester, const Message *message);
