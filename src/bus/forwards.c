#include "bus/forwards.h"

#include "base/mem.h"
#include "base/sort.h"
#include "bus/bus_private.h"
#include "bus/shadow.h"
#include "bus/trace.h"

void forwards_add(Forwards *forwards, Sub *sub) {
    if (forwards->len == forwards->cap) {
        Sub **at = mem_alloc(2 * forwards->cap * sizeof(Sub *));
        memcpy(at, forwards->at, forwards->len * sizeof(Sub *));
        if (forwards->at != forwards->own)
            mem_free(forwards->at);
        forwards->at = at;
        forwards->cap *= 2;
    }
    forwards->at[forwards->len++] = sub;
}

/* What a leafnode sent is known in all of its cluster. */
static bool is_of_origin(const Sub *sub, const Port *from) {
    return sub->sid_len > 0 && from && from->ops->origin &&
           slice_equal(sub_sid(sub), from->ops->origin(from));
}

uint32_t port_origin_hash(const Port *port) {
    Slice origin = port->ops->origin ? port->ops->origin(port) : (Slice){0};
    return origin.len ? queue_hash(origin) | 1 : 0;
}

/* A hub or peer sends to each of our servers itself. A message that has changed its account may go
 * back to the leafnode that sent it, which has not seen it in this account. It does not go back to
 * a hub: imports on both sides would pass it to and fro. */
static bool is_known_there(const Sub *sub, const Message *message) {
    const PortKind kind = sub->port->ops->kind;
    if (kind == PORT_PEER)
        return message->via & (VIA_HUB | VIA_PEER);
    return message->origin && (kind == PORT_HUB || (message->via & VIA_HUB)) &&
           message->origin == port_origin_hash(sub->port);
}

const char *forward_objection(const Sub *sub, Slice to, const Message *message, const Port *from) {
    if (sub->flags & SUB_SHADOW)
        return sub_is_denied(sub, to, message) ? "" : shadow_objection(sub, to, message);
    if (is_of_origin(sub, from) || is_known_there(sub, message))
        return "";
    if ((message->via & VIA_NO_LEAFNODE) && sub->port->ops->kind != PORT_PEER)
        return "";
    if (sub_is_denied(sub, to, message))
        return "Not delivered because subscription denies this subject";
    return sub->port->ops->objection(sub->port, to, message, from);
}

/* A leafnode gets a message once for each name that its imports give it. */
static uintptr_t import_of(const Sub *sub) {
    return sub->flags & SUB_SHADOW ? (uintptr_t)sub_link(sub)->import : 0;
}

static int compare_ports(const void *a, const void *b) {
    const Sub *x = *(Sub *const *)a, *y = *(Sub *const *)b;
    if (x->port != y->port)
        return (uintptr_t)x->port < (uintptr_t)y->port ? -1 : 1;
    return (import_of(x) > import_of(y)) - (import_of(x) < import_of(y));
}

void forwards_send(Forwards *forwards, Slice to, const Message *message, const Port *from) {
    Slice at_hand[FORWARDS_AT_HAND];
    Slice *queues =
        forwards->len > FORWARDS_AT_HAND ? mem_alloc(forwards->len * sizeof *queues) : at_hand;
    sort_vec(forwards, compare_ports);
    for (size_t i = 0, next; i < forwards->len; i = next) {
        Port *port = forwards->at[i]->port;
        size_t count = 0;
        const char *objection = "";
        bool is_wanted = false;
        for (next = i;
             next < forwards->len && compare_ports(&forwards->at[i], &forwards->at[next]) == 0;
             next++) {
            const Sub *sub = forwards->at[next];
            const char *why = message->trace ? forward_objection(sub, to, message, from) : NULL;
            objection = why && *why ? why : objection;
            is_wanted = is_wanted || why == NULL;
            if (why == NULL && sub->queue_len)
                queues[count++] = queue_name(sub_queue(sub));
        }
        const Forwarding forwarding = {to, message, from, queues, count};
        if (is_wanted && import_of(forwards->at[i]))
            shadow_forward(forwards->at[i], &forwarding);
        else if (is_wanted)
            port->ops->forward(port, &forwarding);
        else if (*objection)
            trace_hop(message->trace, port, message->headers, objection, NULL);
    }
    if (queues != at_hand)
        mem_free(queues);
    if (forwards->at != forwards->own)
        mem_free(forwards->at);
}
