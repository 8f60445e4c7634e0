/* Delivers a message that another worker published. It goes on to a third worker or server only
 * when it is rerouted. */
#include "bus/bus_private.h"
#include "bus/delivery.h"
#include "bus/forwards.h"
#include "bus/group_parts.h"
#include "bus/reroute.h"
#include "bus/service.h"

typedef struct Arrival {
    Account *account;
    unsigned from;
    Slice to;
    const Message *message;
    Forwards forwards;
    bool is_taken;
} Arrival;

static void deliver_arrived(Arrival *arrival, Sub *sub) {
    if (!sub_may_have(sub, arrival->to, arrival->message, NULL)) {
        delivery_note_refusal(&arrival->forwards, sub, arrival->message);
        return;
    }
    arrival->is_taken = true;
    (void)delivery_make(&arrival->forwards, sub, arrival->to, arrival->message);
    if (sub->flags & SUB_GONE)
        return;
    Port *port = sub->port;
    if (port->ops->has_congested_stream && port->ops->has_congested_stream(port, arrival->to)) {
        congestion_report(arrival->account, arrival->from, arrival->to, sub, true);
    } else if ((port->ops->is_congested && port->ops->is_congested(port)) ||
               port_has_slow_receiver(port, arrival->to)) {
        congestion_report(arrival->account, arrival->from, arrival->to, sub,
                          port->ops->kind == PORT_STREAM);
    } else if ((sub->flags & SUB_IMPORT) && service_is_congested(sub, arrival->to, false)) {
        Bus *bus = arrival->account->bus;
        congestion_report(arrival->account, arrival->from, arrival->to, sub, false);
        bus_wait_for_drain(bus, &bus->imports.drain);
    }
}

static void deliver_arrived_plain(Arrival *arrival, Ref ref) {
    if (ref_kind(ref) == REF_SUB) {
        Sub *sub = ref_ptr(ref);
        if (sub->queue_len == 0 && !(sub->flags & (SUB_GONE | SUB_LOCAL)))
            deliver_arrived(arrival, sub);
        return;
    }
    if (ref_kind(ref) == REF_REMOTE)
        return;
    SubjectInterest *entry = ref_ptr(ref);
    uint32_t count = entry->plain.len;
    const Message *message = arrival->message;
    Message room;
    arrival->message = deliveries_begin(count, message, arrival->account->bus, &room);
    for (uint32_t i = 0; i < count; i++) {
        Sub *sub = entry->plain.at[i];
        if (sub && !(sub->flags & SUB_LOCAL))
            deliver_arrived(arrival, sub);
    }
    deliveries_end(count, arrival->account->bus);
    arrival->message = message;
}

static void deliver_arrived_pick(Arrival *arrival, const Matched *matched, Slice queue) {
    const GroupChoice choice = {
        .to = arrival->to, .message = arrival->message, .flags_not = SUB_GONE | SUB_LOCAL};
    Rand *rand = &arrival->account->bus->home->rand;
    Parts parts;
    parts_gather(&parts, matched, queue);
    uint64_t total = parts_len(parts.at, parts.len);
    Sub *sub = parts.has_servers ? parts_choose_server(parts.at, parts.len, &choice, rand, &total)
                                 : parts_choose_member(parts.at, parts.len, total,
                                                       delivery_draw(rand, total), &choice);
    if (sub)
        deliver_arrived(arrival, sub);
    else
        bus_reroute(arrival->account, arrival->to, arrival->message, queue_name(queue));
    parts_done(&parts);
}

bool bus_deliver_from(Account *account, unsigned from, Slice to, const Message *message,
                      Slice packed_picks) {
    Bus *bus = account->bus;
    Arrival arrival;
    Matched matched;
    Slice queue;

    arrival.account = account;
    arrival.from = from;
    arrival.to = to;
    arrival.message = message;
    arrival.is_taken = false;
    forwards_init(&arrival.forwards);
    interest_match(&account->interest, to, &matched);
    busy_enter(bus);
    for (size_t i = 0; message_reroutes(message) == 0 && i < matched.len; i++)
        deliver_arrived_plain(&arrival, matched.at[i]);
    while (exchange_cut_pick(&packed_picks, &queue))
        deliver_arrived_pick(&arrival, &matched, queue);
    if (__builtin_expect(arrival.forwards.len > 0, 0))
        forwards_send(&arrival.forwards, to, message, NULL);
    busy_leave(bus);
    matched_done(&matched);
    return arrival.is_taken;
}
