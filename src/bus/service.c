#include "bus/service.h"

#include "bus/bus_private.h"
#include "bus/crossing.h"
#include "bus/extensions.h"
#include "bus/latency.h"
#include "bus/response.h"
#include "bus/trace_report.h"
#include "proto/headers.h"

static const Slice request_info = LIT("Nats-Request-Info");

/* What drained may be another receiver: then the next message reports the congestion again. */
static void on_drained(DrainWait *wait) {
    bus_port_drained(&CONTAINER_OF(wait, Imports, drain)->port);
}

void service_port_init(Bus *bus) {
    static const PortOps ops = {.kind = PORT_IMPORT};
    bus->imports.port = (Port){.ops = &ops, .home = bus->home};
    bus->imports.drain.drained = on_drained;
}

void service_start(Import *import) {
    Bus *bus = import->importer->bus;
    import->sub = sub_add_linked(import->importer, &bus->imports.port,
                                 renaming_local_pattern(import->renaming), (Slice){0},
                                 SUB_IMPORT | SUB_LOCAL, &(SubLink){.import = import});
    import->is_plain = import->spec.terms.latency_subject.len == 0 && !import_names_server(import);
    if (import->spec.terms.latency_subject.len) {
        import->exporter->tracked_imports++;
        latency_listen(bus);
    }
}

void service_stop(Import *import) {
    sub_remove(import->sub);
    import->sub = NULL;
    import->exporter->tracked_imports -= import->spec.terms.latency_subject.len > 0;
}

/* ---- what requests and responses have in common ---- */

/* The publish around this one may still use what account_map_subject gave it. */
static Slice map_subject(Account *account, Slice subject) {
    Bus *bus = account->bus;
    if (account->mapping_count == 0)
        return subject;
    Buf outer = bus->mapped;
    bus->mapped = scratch_take(&bus->imports);
    Slice mapped = account_map_subject(account, subject);
    if (mapped.ptr != subject.ptr)
        mapped = arena_copy(bus->home->turn, mapped);
    scratch_return(&bus->imports, bus->mapped);
    bus->mapped = outer;
    return mapped;
}

/* An acknowledgement keeps its subject, from which clients read where the message is. */
static bool needs_response(const Message *message) {
    return message->reply.len && !slice_starts_with(message->reply, LIT("$JS.ACK."));
}

/* The message as the target sees it. A consumer's message keeps its stored subject, but not on the
 * way to the server's own services and buckets, which act on the subject that they see. */
static Message crossed(Crossing *crossing, const Message *message, Slice to, Slice target) {
    Message next = *message;
    if (slice_equal(to, message->subject) || slice_starts_with(target, LIT("$")))
        next.subject = target;
    next.from = &crossing->port;
    next.via |= VIA_SERVICE;
    return next;
}

/* False: the message is only traced, and the trace ends here. */
static bool cross_with_trace(Crossing *crossing, bool is_allowed, Slice to, Slice target,
                             Message *next) {
    Arena *turn = crossing->port.home->turn;
    Trace *trace = next->trace;
    trace_service_import(trace, crossing->target, to, target);
    if (!is_allowed) {
        next->headers = trace_switch_off(next->headers, turn);
        next->trace = NULL;
        return !trace->is_only;
    }
    /* Other servers report in the exporter's account: their events come back as responses. */
    Slice dest = trace_request_of(crossing->source, next->headers, false).dest;
    if (dest.len) {
        Response *events = response_new(crossing, dest, RESPONSE_IS_MANY);
        next->headers = trace_redirect(next->headers, events->subject, turn);
    }
    return true;
}

/* The response may come, and end, during the publish. */
static bool publish(Crossing *crossing, Slice target, Message *next, Response *response) {
    Bus *bus = crossing->target->bus;
    uint64_t id = response ? response->id : 0;
    MessageCopy copy = {0};
    if (response)
        next->reply = response->subject;
    if (!next->owner && !next->copy && next->payload.len >= EXCHANGE_SHARE_BYTES)
        next->copy = &copy;
    bool is_delivered = target.len && bus_publish(crossing->target, target, next, next->from) > 0;
    next->copy = NULL;
    shared_unref(copy.owner);
    bool is_only_traced = next->trace && next->trace->is_only;
    if (response && (!is_delivered || is_only_traced) && map64_get(&bus->imports.responses, id))
        response_end(response, LATENCY_UNAVAILABLE);
    return is_delivered;
}

/* ---- requests ---- */

static bool is_request_info(Slice name, void *cookie) {
    (void)cookie;
    return slice_equal_ignoring_case(slice_trim(name), request_info); /* clients trim names */
}

/* Whatever the sender claims about itself, the exporter reads what this server knows. */
static Slice write_headers(Crossing *crossing, Slice headers, Buf *out) {
    header_copy_with_status(out, headers, is_request_info, NULL);
    buf_append(out, request_info);
    buf_append_lit(out, ": ");
    crossing_write_info(crossing, out);
    buf_append_lit(out, "\r\n\r\n");
    return buf_slice(out);
}

/* Requests come in runs from one client, so the import keeps the headers of the last one that had
 * none of its own. */
static inline Slice kept_headers(Crossing *crossing) {
    Import *import = crossing->import;
    const uint64_t rtt_ns = port_rtt_ns(crossing->from);
    if (import->info.len == 0 || import->info_rtt_ns != rtt_ns) {
        buf_clear(&import->info);
        (void)write_headers(crossing, (Slice){0}, &import->info);
        import->info_rtt_ns = rtt_ns;
    }
    return buf_slice(&import->info);
}

static Slice request_headers(Crossing *crossing, Slice headers, Buf *out) {
    if (headers.len || crossing->previous || import_names_server(crossing->import) ||
        crossing->import->is_info_in_use)
        return write_headers(crossing, headers, out);
    buf_append(out, kept_headers(crossing));
    return buf_slice(out);
}

static unsigned flags_of(const Import *import) {
    return import->spec.terms.response_type == RESPONSE_SINGLETON ? 0 : RESPONSE_IS_MANY;
}

/* NULL: the request wants none. */
static Response *expect_response(Crossing *crossing, Slice target, const Message *request) {
    static const Slice pull = LIT("CONSUMER.MSG.NEXT.");
    bool is_tracked = crossing->import->spec.terms.latency_subject.len > 0;
    Latency *latency = is_tracked ? latency_sample(crossing, request->headers) : NULL;
    if (!needs_response(request)) {
        if (latency && request->reply.len == 0)
            latency_report(latency, LATENCY_BAD_REQUEST);
        latency_free(latency);
        return NULL;
    }
    bool is_pull = target.len > pull.len && slice_find_slice(target, pull) < target.len;
    Response *response =
        response_new(crossing, request->reply,
                     flags_of(crossing->import) | (is_pull ? RESPONSE_IS_PULL : 0) |
                         (latency ? RESPONSE_IS_TRACKED : 0));
    if (is_pull)
        response_expect_batch(response, request->payload);
    if (latency)
        response_track(response, latency);
    return response;
}

static inline void tell_sender(Port *sender, const Import *import, const Message *crossed) {
    if (sender && sender->ops->on_crossing)
        sender->ops->on_crossing(sender, import->exporter, crossed);
}

static __attribute__((noinline)) bool pass_request(Import *import, Slice to,
                                                   const Message *request) {
    Imports *imports = &import->importer->bus->imports;
    Crossing crossing;
    if ((request->via & VIA_PEER) || /* that server has passed it on */
        !crossing_init(&crossing, import, import->importer, import->exporter, request->from))
        return false;
    Buf name = scratch_take(imports), headers = scratch_take(imports);
    Slice target = map_subject(import->exporter, renaming_to_remote(import->renaming, to, &name));
    Message next = crossed(&crossing, request, to, target);
    next.headers = request_headers(&crossing, request->headers, &headers);
    next.headers = extensions_check_headers(&crossing.port, target, next.headers);
    bool is_delivered =
        (!next.trace ||
         cross_with_trace(&crossing, import->spec.allows_trace, to, target, &next)) &&
        publish(&crossing, target, &next, expect_response(&crossing, target, request));
    if (target.len)
        tell_sender(crossing.first->from, import, &next);
    scratch_return(imports, headers);
    scratch_return(imports, name);
    return is_delivered;
}

/* Most requests come straight from a client, without headers, and the server adds nothing but who
 * sent them. */
static inline bool is_plain(const Import *import, Slice to, const Message *request) {
    const size_t extras = request->headers.len | request->via | (uintptr_t)request->trace |
                          import->exporter->mapping_count;
    return extras == 0 && import->is_plain && !import->is_info_in_use &&
           request->subject.ptr == to.ptr && request->payload.len < EXCHANGE_SHARE_BYTES &&
           !port_is_crossing(request->from);
}

/* Does what pass_request does, for a request that is_plain. */
static inline __attribute__((always_inline)) bool pass_plain_request(Import *import, Slice target,
                                                                     const Message *request) {
    Crossing crossing;
    crossing_init_first(&crossing, import, import->importer, import->exporter, request->from);
    const Slice headers = kept_headers(&crossing);
    Message next = {.subject = target,
                    .reply = request->reply,
                    .headers = headers,
                    .payload = request->payload,
                    .from = &crossing.port,
                    .origin = request->origin,
                    .via = VIA_SERVICE};
    import->is_info_in_use = true;
    const bool is_delivered =
        next.reply.len
            ? publish(&crossing, target, &next, expect_response(&crossing, target, request))
            : bus_publish(import->exporter, target, &next, &crossing.port) > 0;
    tell_sender(request->from, import, &next);
    import->is_info_in_use = false;
    return is_delivered;
}

static __attribute__((noinline)) bool pass_renamed_request(Import *import, Slice to,
                                                           const Message *request) {
    Imports *imports = &import->importer->bus->imports;
    Buf name = scratch_take(imports);
    const Slice target = renaming_to_remote(import->renaming, to, &name);
    const bool is_delivered = target.len && pass_plain_request(import, target, request);
    scratch_return(imports, name);
    return is_delivered;
}

/* ---- responses ---- */

static __attribute__((noinline)) bool pass_response(Account *account, Slice to,
                                                    const Message *message) {
    Response *response = response_find(account, to);
    if (response == NULL)
        return false;
    Import *import = response->import;
    Crossing crossing;
    if (!crossing_init(&crossing, import, response->responder, response->requester, message->from))
        return false;
    crossing.is_response = true;
    Slice target = map_subject(response->requester, response->reply);
    Message next = crossed(&crossing, message, to, target);
    next.via = VIA_SERVICE; /* only this server has it, whichever way it came */
    next.origin = 0;
    next.generation = 0;
    if (next.trace && !cross_with_trace(&crossing, false, to, target, &next))
        return false;
    import->refs++;
    response_on_message(response, message);
    Response *back = needs_response(message) && import->is_active
                         ? response_new(&crossing, message->reply, flags_of(import))
                         : NULL;
    bool is_delivered = publish(&crossing, target, &next, back);
    import_unref(import);
    return is_delivered;
}

bool service_deliver(Sub *sub, Slice to, const Message *message) {
    Import *import = sub_link(sub)->import;
    if (import == NULL)
        return pass_response(sub_account(sub), to, message);
    if (!is_plain(import, to, message))
        return pass_request(import, to, message);
    return import->is_renamed ? pass_renamed_request(import, to, message)
                              : pass_plain_request(import, to, message);
}

/* ---- questions ---- */

bool service_is_congested(const Sub *sub, Slice to, bool of_stream) {
    Imports *imports = &sub->port->home->bus->imports;
    Import *import = sub_link(sub)->import;
    const Response *response = import ? NULL : response_find(sub_account(sub), to);
    if (response)
        import = response->import;
    imports->search += imports->search_depth == 0;
    if (import == NULL || import->search == imports->search ||
        imports->search_depth == IMPORT_CHAIN_MAX)
        return false;
    Buf name = scratch_take(imports);
    Account *account = response ? response->requester : import->exporter;
    Slice target = response ? response->reply : renaming_to_remote(import->renaming, to, &name);
    import->search = imports->search;
    imports->search_depth++;
    bool is_congested =
        of_stream ? bus_is_stream_congested(account, target) : bus_is_congested(account, target);
    imports->search_depth--;
    scratch_return(imports, name);
    return is_congested;
}

bool account_imports_service(Account *account, Slice literal) {
    return account->imports.services.len > 0 &&
           bus_find_sub(account, &account->bus->imports.port, literal) != NULL;
}

/* *out_own: a subscription of this worker there, or NULL. */
static bool find_longest(Account *account, Slice literal, Responder *out_responder,
                         const Sub **out_own) {
    Matched matched;
    Receivers receivers;
    *out_responder = (Responder){.account = account};
    interest_match(&account->interest, literal, &matched);
    for (size_t i = 0; i < matched.len; i++) {
        const Slice subject = ref_subject(matched.at[i]);
        if (subject.len <= out_responder->subject.len ||
            !ref_next_receivers(matched.at[i], &(uint32_t){0}, &receivers))
            continue;
        out_responder->subject = subject;
        out_responder->queue = queue_name(receivers.queue);
        *out_own = receivers.own_len ? receivers.own[0] : NULL;
    }
    matched_done(&matched);
    return out_responder->subject.len > 0;
}

static const Import *import_of(const Sub *own) {
    return own && (own->flags & SUB_IMPORT) ? sub_link(own)->import : NULL;
}

Destination account_follow_services(Account *account, Slice literal) {
    Arena *turn = account->bus->home->turn;
    for (unsigned depth = 0; literal.len && account->imports.services.len > 0; depth++) {
        Responder found;
        const Sub *own = NULL;
        const Import *import = find_longest(account, literal, &found, &own) ? import_of(own) : NULL;
        if (!import)
            break;
        if (depth == IMPORT_CHAIN_MAX)
            return (Destination){.account = account};
        Buf name = {0};
        account = import->exporter;
        literal = arena_copy(turn, renaming_to_remote(import->renaming, literal, &name));
        literal = map_subject(account, literal);
        buf_done(&name);
    }
    return (Destination){account, literal};
}

bool account_find_responder(Account *account, Slice literal, Responder *out_responder) {
    const Destination to = account_follow_services(account, literal);
    Responder found;
    const Sub *own = NULL;
    if (to.subject.len == 0 || !find_longest(to.account, to.subject, &found, &own))
        return false;
    found.is_api = own && own->port->ops->kind == PORT_API;
    *out_responder = found;
    return true;
}
