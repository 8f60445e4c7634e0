/* Forwards: collects the subscriptions of other servers that one message matches. Each server then
 * gets the message once, with all the queue groups that are left to it. */
#pragma once

#include "bus/subject_interest.h"

enum { FORWARDS_AT_HAND = 8 };
typedef struct Forwards {
    Sub **at; /* their ports in any order, a port more than once */
    size_t len, cap;
    Sub *own[FORWARDS_AT_HAND];
} Forwards;

static inline void forwards_init(Forwards *forwards) {
    forwards->at = forwards->own;
    forwards->len = 0;
    forwards->cap = FORWARDS_AT_HAND;
}

/* sub is another server's. When the message is traced, also one that it is refused to: the trace
 * tells of that. */
void forwards_add(Forwards *forwards, Sub *sub);
/* Hands it over, and frees what forwards holds. */
void forwards_send(Forwards *forwards, Slice to, const Message *message, const Port *from);

/* For Message.origin. */
uint32_t port_origin_hash(const Port *port);

/* Why the message may not go to another server for that subscription, as traces tell it; NULL: it
 * may. "": it is no loss. */
const char *forward_objection(const Sub *sub, Slice to, const Message *message, const Port *from);
