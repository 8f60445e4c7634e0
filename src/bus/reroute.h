/* Rerouting: a worker or server gets a message for a queue group whose members there have left, or
 * may not have it. It chooses another member: on this server or another of the cluster, else in
 * another cluster. So a member that drains its subscription costs no message.
 *
 * Only that group gets a rerouted message: all others have had it. For that reason it never goes to
 * a leafnode, whose protocol cannot say so. Clients without echo do not get it either, as its
 * publisher is no longer known. A traced message is not rerouted.
 *
 * When many clients close at once, every worker may have members that leave (port_begin_leaving). A
 * further try from such a worker is not counted, so the message goes on until it finds a member
 * that stays, or until they have left. */
#pragma once

#include "bus/bus.h"

enum {
    REROUTES_MAX = 4, /* then the message is dropped */
    VIA_REROUTE = 16, /* Message.via counts them in steps of this, above its flags */
};

static inline unsigned message_reroutes(const Message *message) {
    return message->via / VIA_REROUTE;
}

/* As bus_publish_directed, for a message that another server of the cluster has rerouted.
 * reroutes: so far, 1 to REROUTES_MAX. */
void bus_publish_rerouted(Account *account, Slice to, const Message *message, Port *from,
                          const Slice *queues, size_t queue_count, unsigned reroutes);

/* Chooses another member of queue, as none here can take the message. The message goes round
 * the ring of servers that have members (PortOps.ring_distance), so it tries up to five. */
void bus_reroute(Account *account, Slice to, const Message *message, Slice queue);
