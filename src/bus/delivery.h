/* Hands a message to one subscription: what publish.c, arrival.c and reroute.c share. */
#pragma once

#include "bus/bus_private.h"
#include "bus/forwards.h"
#include "bus/trace.h"
#include "io/crowd.h"

enum { RECEIVERS_MANY = 6 }; /* from here on, receivers share one encoding of a message */

/* The queue groups that may get a message from another server. */
typedef struct Directions {
    const Slice *queues;
    size_t count;
} Directions;

/* Publishes a rerouted message, which only those groups get. */
void bus_publish_to_groups(Account *account, Slice to, const Message *message, Port *from,
                           const Directions *directions);

/* delivery_make for a subscription of another server or another account. */
bool delivery_pass_on(Forwards *forwards, Sub *sub, Slice to, const Message *message);

/* The port may remove its subscriptions during the call, this one too. False: sub is an import that
 * has no responder. */
static inline bool delivery_make(Forwards *forwards, Sub *sub, Slice to, const Message *message) {
    Port *port = sub->port;
    if (__builtin_expect(sub->flags & (SUB_SERVER | SUB_LINKED), 0))
        return delivery_pass_on(forwards, sub, to, message);
    if (__builtin_expect(message->trace != NULL, 0) &&
        !trace_port(message->trace, sub, message, NULL))
        return true;
    sub->delivered++;
    port->ops->deliver(port, sub, message);
    return true;
}

/* Before the deliveries to the plain subscriptions of one subject. Returns the message, or *room
 * made from it when it goes to many. */
static inline const Message *deliveries_begin(uint32_t receivers, const Message *message, Bus *bus,
                                              Message *room) {
    if (receivers < RECEIVERS_MANY)
        return message;
    if (receivers > CROWD_SHARE)
        crowd_begin(bus->home, receivers);
    *room = *message;
    room->broadcast_id = ++bus->last_broadcast_id;
    return room;
}

static inline void deliveries_end(uint32_t receivers, Bus *bus) {
    if (receivers > CROWD_SHARE)
        crowd_end(bus->home);
}

/* The trace of a message names, once, each server that was denied it. */
static inline void delivery_note_refusal(Forwards *forwards, Sub *sub, const Message *message) {
    if (__builtin_expect(message->trace != NULL, 0) && (sub->flags & SUB_SERVER))
        forwards_add(forwards, sub);
}

/* Such a shadow is denied only messages that have crossed a service import. */
static inline bool sub_is_unfiltered_shadow(const Sub *sub) {
    return (sub->flags & SUB_SHADOW) && !(sub_link(sub)->original->flags & SUB_FILTERED);
}

static inline uint64_t delivery_draw(Rand *rand, uint64_t total) {
    return total > 1 ? rand_below(rand, total) : 0;
}
