/* Crossing: a request or response while it passes a service import. To the account that it enters,
 * the crossing is the port that sent it. It lives on the stack, as long as the publish. */
#pragma once

#include "bus/import_private.h"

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
};

/* False: the message has passed that export before, or too many, and goes no further. */
bool crossing_init(Crossing *crossing, Import *import, Account *source, Account *target,
                   Port *from);

/* Appends the JSON object that tells who sent the message, as far as the import shares it. */
void crossing_write_info(const Crossing *crossing, Buf *out);

/* Whether that is only the account and the round trip time. */
bool crossing_has_plain_info(const Crossing *crossing);

/* The same, with all details, of a port in an account; port NULL: the server. */
void port_write_info(Port *port, const Account *account, Buf *out);
/* 0 = not known. */
uint64_t port_rtt_ns(Port *port);
