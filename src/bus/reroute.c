#include "bus/reroute.h"

#include "bus/bus_private.h"
#include "bus/delivery.h"

void bus_publish_rerouted(Account *account, Slice to, const Message *message, Port *from,
                          const Slice *queues, size_t queue_count, unsigned reroutes) {
    ASSERT_HOME(account->bus);
    Message arrived = *message;
    arrived.via = VIA_PEER | reroutes * VIA_REROUTE;
    bus_publish_to_groups(account, to, &arrived, from, &(Directions){queues, queue_count});
}

void bus_reroute(Account *account, Slice to, const Message *message, Slice queue) {
    if (message->trace || message_reroutes(message) >= REROUTES_MAX)
        return;
    Message again = *message;
    again.from = NULL;
    again.via += VIA_REROUTE;
    if (!(again.via & VIA_SERVICE)) /* else each server has imported it for its own members */
        again.via &= ~(uint32_t)VIA_PEER;
    bus_publish_to_groups(account, to, &again, NULL, &(Directions){&queue, 1});
}
