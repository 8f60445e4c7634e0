#include "bus/crossing.h"

#include "base/log.h"
#include "bus/bus_private.h"
#include "bus/rights.h"
#include "proto/json.h"
#include "proto/json_members.h"
#include "proto/subject.h"

/* Imports that overlap copy a request in each account of a chain. The limit on depth alone would
 * let one publish hold its worker for ever. */
enum { DESCENDANTS_MAX = 65536 };

static void identify(Port *port, Buf *out) {
    crossing_write_info(CONTAINER_OF(port, Crossing, port), out);
}

static Author author(Port *port) {
    return author_of(AUTHOR_ACCOUNT, account_name(CONTAINER_OF(port, Crossing, port)->source));
}

static uint64_t rtt_ns(Port *port) {
    return port_rtt_ns(CONTAINER_OF(port, Crossing, port)->first->from);
}

/* An importer cannot name an extension for itself under an export such as "$JS.API.*.*.S". */
static Grant grant_through(const Import *import, Grant of_sender) {
    const Slice export = import->spec.export;
    if (of_sender < GRANT_ALLOWED)
        return of_sender;
    if (!rule_names_extensions(export) && !slice_ends_with(export, LIT(">")))
        return GRANT_ALLOWED;
    return of_sender == GRANT_ALLOWED && rule_names_extensions(import->spec.remote) ? GRANT_IMPORTED
                                                                                    : of_sender;
}

static bool covers(const Crossing *crossing, const Import *import, Slice pattern) {
    return import->exporter == crossing->target && subject_is_subset(pattern, import->spec.remote);
}

/* The sender may publish where an import would take its own publish. */
static Grant grant(Port *port, Slice pattern) {
    const Crossing *crossing = CONTAINER_OF(port, Crossing, port);
    const AccountImports *imports = &crossing->source->imports;
    const Rights *rights = port_rights(crossing->from);
    Grant best = GRANT_UNLISTED;
    bool is_denied = false;
    Buf room = {0};
    for (size_t i = 0; i < imports->services.len; i++) {
        const Import *import = imports->services.at[i];
        if (!covers(crossing, import, pattern))
            continue;
        const Slice local = renaming_to_local(import->renaming, pattern, &room);
        const Grant one =
            grant_through(import, rights ? rights->grant(crossing->from, local) : GRANT_ALLOWED);
        is_denied |= one == GRANT_DENIED;
        best = one > best ? one : best;
    }
    buf_done(&room);
    return best == GRANT_UNLISTED && is_denied ? GRANT_DENIED : best;
}

static bool may_subscribe(Port *port, Slice subject) {
    const Crossing *crossing = CONTAINER_OF(port, Crossing, port);
    const AccountImports *imports = &crossing->source->imports;
    const Rights *rights = port_rights(crossing->from);
    bool may = false;
    Buf room = {0};
    for (size_t i = 0; i < imports->streams.len && !may; i++) {
        const Import *import = imports->streams.at[i];
        may = covers(crossing, import, subject) &&
              (!rights || rights->may_subscribe(
                              crossing->from, renaming_to_local(import->renaming, subject, &room)));
    }
    buf_done(&room);
    return may;
}

/* Another server does not know how this one's imports rename subjects. */
static bool is_unchecked(Port *port, Slice subject) {
    Port *from = CONTAINER_OF(port, Crossing, port)->first->from;
    const Rights *rights = port_rights(from);
    (void)subject;
    return rights && rights->is_unchecked && rights->is_unchecked(from, (Slice){0});
}

static const Rights crossing_rights = {
    .grant = grant, .may_subscribe = may_subscribe, .is_unchecked = is_unchecked};

const PortOps CROSSING_OPS = {.kind = PORT_IMPORT,
                              .identify = identify,
                              .author = author,
                              .rtt_ns = rtt_ns,
                              .rights = &crossing_rights};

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

/* If the responder is behind another import, only its account is told. */
void port_write_info(Port *port, const Account *account, Buf *out) {
    const Crossing *crossing = crossing_of(port);
    if (crossing)
        write_info(port, crossing->source, (Slice){0}, DETAIL_ACCOUNT, out);
    else
        write_info(port, account, (Slice){0}, DETAIL_ALL, out);
}
