#include "bus/crossing.h"

#include "base/log.h"
#include "bus/bus_private.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/subject.h"

/* Imports that overlap copy a request in each account of a chain. The limit on depth alone would
 * let one publish hold its worker for ever. */
enum { DESCENDANTS_MAX = 65536 };

static void identify(Port *port, Buf *out) {
    crossing_write_info(CONTAINER_OF(port, Crossing, port), out);
}

static uint64_t rtt_ns(Port *port) {
    return port_rtt_ns(CONTAINER_OF(port, Crossing, port)->first->from);
}

static bool is_restricted(Port *port) {
    (void)port;
    return true;
}

/* The sender may write where an import would take its own publish. */
static bool may_publish(Port *port, Slice subject, bool is_told) {
    const Crossing *crossing = CONTAINER_OF(port, Crossing, port);
    const AccountImports *imports = &crossing->source->imports;
    Port *from = crossing->from;
    bool is_free = !from || !from->ops->is_restricted || !from->ops->is_restricted(from);
    bool may = false;
    Buf room = {0};
    (void)is_told;
    for (size_t i = 0; i < imports->services.len && !may; i++) {
        const Import *import = imports->services.at[i];
        may = import->exporter == crossing->target &&
              subject_is_subset(subject, import->spec.remote) &&
              (is_free || from->ops->may_publish(
                              from, renaming_to_local(import->renaming, subject, &room), false));
    }
    buf_done(&room);
    return may;
}

const PortOps CROSSING_OPS = {.kind = PORT_IMPORT,
                              .identify = identify,
                              .rtt_ns = rtt_ns,
                              .is_restricted = is_restricted,
                              .may_publish = may_publish};

static const Crossing *crossing_of(Port *port) {
    return port_is_crossing(port) ? CONTAINER_OF(port, Crossing, port) : NULL;
}

static bool add_descendant(Crossing *first) {
    if (first->descendants++ == DESCENDANTS_MAX)
        LOG_WARNING("A request passes too many service imports",
                    "and goes no further: import \"%.*s\" of account \"%.*s\"",
                    SLICE_ARG(first->import->spec.local),
                    SLICE_ARG(account_name(first->import->importer)));
    return first->descendants <= DESCENDANTS_MAX;
}

bool crossing_join_chain(Crossing *crossing) {
    const Import *import = crossing->import;
    const Crossing *previous = crossing->previous = crossing_of(crossing->from);
    crossing->first = previous->first;
    crossing->depth = previous->depth + 1;
    if (!add_descendant(crossing->first))
        return false;
    for (; previous; previous = previous->previous)
        if (previous->import->exporter == import->exporter &&
            slice_equal(previous->import->spec.export, import->spec.export))
            return false;
    return crossing->depth <= IMPORT_CHAIN_MAX;
}

/* ---- who sent it ---- */

typedef enum Detail {
    DETAIL_ACCOUNT, /* and the round trip time */
    DETAIL_SERVER,  /* also server and cluster */
    DETAIL_ALL,
} Detail;

static bool is_told(Slice key, Detail detail) {
    return detail == DETAIL_ALL || slice_equal(key, LIT("acc")) || slice_equal(key, LIT("rtt")) ||
           slice_equal(key, LIT("server")) || slice_equal(key, LIT("cluster"));
}

/* service: the last account that passed the request on; empty = none. */
static void write_info(Port *port, const Account *account, Slice service, Detail detail, Buf *out) {
    buf_append_char(out, '{');
    if (detail == DETAIL_ACCOUNT || port == NULL || port->ops->identify == NULL) {
        uint64_t rtt = port_rtt_ns(port);
        json_add_text(out, "acc", account_name(account));
        json_add_text_unless_empty(out, "svc", service);
        if (rtt)
            json_add_u64(out, "rtt", rtt);
        buf_append_char(out, '}');
        return;
    }
    Buf all = scratch_take(&account->bus->imports);
    Slice key, value;
    port->ops->identify(port, &all);
    for (size_t at = 0; json_next_member(buf_slice(&all), &at, &key, &value);) {
        if (!is_told(key, detail))
            continue;
        buf_append(out, out->ptr[out->len - 1] == '{' ? LIT("\"") : LIT(",\""));
        buf_append(out, key);
        buf_append_lit(out, "\":");
        buf_append(out, value);
        if (slice_equal(key, LIT("acc")))
            json_add_text_unless_empty(out, "svc", service);
    }
    if (detail == DETAIL_ALL && port->ops->jwt)
        json_add_text_unless_empty(out, "jwt", port->ops->jwt(port));
    buf_append_char(out, '}');
    scratch_return(&account->bus->imports, all);
}

/* The last response that has led to the crossing, or NULL. */
static const Crossing *response_before(const Crossing *crossing) {
    const Crossing *at = crossing->previous;
    while (at && !at->is_response)
        at = at->previous;
    return at;
}

/* Only the sender's own account decides whether its details are shared. A response that goes on
 * through an import is a request of the account that chose its subject, not of the responder. */
void crossing_write_info(const Crossing *crossing, Buf *out) {
    const Crossing *response = response_before(crossing);
    if (response) {
        Slice service =
            response == crossing->previous ? (Slice){0} : account_name(crossing->source);
        write_info(NULL, response->target, service, DETAIL_ACCOUNT, out);
        return;
    }
    const Crossing *first = crossing->first;
    Detail detail = first->import->spec.is_shared ? DETAIL_ALL : DETAIL_ACCOUNT;
    for (const Crossing *at = crossing; at && detail == DETAIL_ACCOUNT; at = at->previous)
        if (at->import->spec.is_shared || at->target->index == BUS_SYSTEM_ACCOUNT)
            detail = DETAIL_SERVER;
    write_info(first->from, first->source,
               crossing->previous ? account_name(crossing->source) : (Slice){0}, detail, out);
}

/* Of a responder behind another import, only the account is told. */
void port_write_info(Port *port, const Account *account, Buf *out) {
    const Crossing *crossing = crossing_of(port);
    if (crossing)
        write_info(port, crossing->source, (Slice){0}, DETAIL_ACCOUNT, out);
    else
        write_info(port, account, (Slice){0}, DETAIL_ALL, out);
}
