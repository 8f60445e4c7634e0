/* Crossing: a request or response while it passes a service import. To the account that it enters,
 * the crossing is the port that sent it. It lives on the stack, as long as the publish. */
#pragma once

#include "bus/bus_private.h"

typedef struct Crossing Crossing;
struct Crossing {
    Port port; /* first */
    Import *import;
    Account *source, *target;
    Port *from;               /* in source; NULL: the server, or a port of another worker */
    const Crossing *previous; /* from, if that is a crossing too */
    Crossing *first;          /* of the chain */
    unsigned depth;
    unsigned descendants; /* of the first: the crossings that it has led to */
    bool is_response;
};

extern const PortOps CROSSING_OPS;

static inline bool port_is_crossing(const Port *port) {
    return port && port->ops == &CROSSING_OPS;
}

/* Makes it the first of a chain. */
static inline void crossing_init_first(Crossing *crossing, Import *import, Account *source,
                                       Account *target, Port *from) {
    crossing->port = (Port){.ops = &CROSSING_OPS, .home = source->bus->home};
    crossing->import = import;
    crossing->source = source;
    crossing->target = target;
    crossing->from = from;
    crossing->previous = NULL;
    crossing->first = crossing;
    crossing->depth = 1;
    crossing->descendants = 0;
    crossing->is_response = false;
}

/* Puts it behind its sender, which is a crossing. Returns what crossing_init does. */
bool crossing_join_chain(Crossing *crossing);

/* False: the message has passed that export before, or too many, and goes no further. */
static inline bool crossing_init(Crossing *crossing, Import *import, Account *source,
                                 Account *target, Port *from) {
    crossing_init_first(crossing, import, source, target, from);
    return !port_is_crossing(from) || crossing_join_chain(crossing);
}

/* Appends the JSON object that tells who sent the message, as far as the import shares it. */
void crossing_write_info(const Crossing *crossing, Buf *out);

/* Whether the exporter learns more of a request than the sender's account and round trip time. */
static inline bool import_names_server(const Import *import) {
    return import->spec.is_shared || import->exporter->index == BUS_SYSTEM_ACCOUNT;
}

/* What crossing_write_info does, with all details, for a port in an account; port NULL: the server.
 */
void port_write_info(Port *port, const Account *account, Buf *out);
/* 0 = not known. */
static inline uint64_t port_rtt_ns(Port *port) {
    return port && port->ops->rtt_ns ? port->ops->rtt_ns(port) : 0;
}
