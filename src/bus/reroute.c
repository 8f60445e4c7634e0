#include "bus/reroute.h"

#include "bus/bus_private.h"
#include "bus/delivery.h"
#include "bus/group_parts.h"

void bus_publish_rerouted(Account *account, Slice to, const Message *message, Port *from,
                          const Slice *queues, size_t queue_count, unsigned reroutes) {
    ASSERT_HOME(account->bus);
    Message arrived = *message;
    arrived.via = VIA_PEER | reroutes * VIA_REROUTE;
    bus_publish_to_groups(account, to, &arrived, from, &(Directions){queues, queue_count});
}

static bool has_leaving_members(Account *account, Slice to, Slice queue) {
    Matched matched;
    Parts parts;
    if (account->bus->leaving_ports == 0)
        return false;
    interest_match(&account->interest, to, &matched);
    parts_gather(&parts, &matched, queue);
    const bool has_any = parts_have_leaving(&parts);
    parts_done(&parts);
    matched_done(&matched);
    return has_any;
}

void bus_reroute(Account *account, Slice to, const Message *message, Slice queue) {
    if (message->trace || message_reroutes(message) >= REROUTES_MAX)
        return;
    Message again = *message;
    again.from = NULL;
    if (message_reroutes(message) == 0 || !has_leaving_members(account, to, queue))
        again.via += VIA_REROUTE;
    if (!(again.via & VIA_SERVICE)) /* else each server has imported it for its own members */
        again.via &= ~(uint32_t)VIA_PEER;
    bus_publish_to_groups(account, to, &again, NULL, &(Directions){&queue, 1});
}
