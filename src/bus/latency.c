#include "bus/latency.h"

#include "base/mem.h"
#include "base/nuid.h"
#include "bus/bus_private.h"
#include "bus/response.h"
#include "io/clock.h"
#include "proto/json_members.h"
#include "proto/trace_context.h"

struct Latency {
    const Import *import;
    int64_t start_ns;               /* wall */
    uint64_t asked_ns, answered_ns; /* monotonic */
    uint64_t requester_rtt_ns, responder_rtt_ns;
    Buf requester, responder, headers; /* JSON objects; empty = none */
};

Latency *latency_sample(const Crossing *crossing, Slice headers) {
    const ServiceTerms *terms = &crossing->import->spec.terms;
    Bus *bus = crossing->source->bus;
    Buf context = {0};
    if (bus->imports.is_reporting)
        return NULL;
    if (rand_below(&bus->home->rand, 100) >= terms->latency_percent &&
        !trace_context_write_sampled(&context, headers))
        return NULL;
    Latency *latency = mem_zalloc(sizeof *latency);
    latency->import = crossing->import;
    latency->headers = context;
    latency->requester_rtt_ns = port_rtt_ns(crossing->first->from);
    latency->start_ns = clock_wall_ns() - (int64_t)latency->requester_rtt_ns;
    latency->asked_ns = clock_mono_ns();
    crossing_write_info(crossing, &latency->requester);
    return latency;
}

void latency_free(Latency *latency) {
    if (latency == NULL)
        return;
    buf_done(&latency->requester);
    buf_done(&latency->responder);
    buf_done(&latency->headers);
    mem_free(latency);
}

size_t latency_size(const Latency *latency) {
    return sizeof *latency + latency->requester.cap + latency->headers.cap;
}

bool latency_set_answered(Latency *latency) {
    latency->answered_ns = clock_mono_ns();
    return latency->responder.len > 0;
}

/* ---- the note: "<round trip time> <JSON>", with the answer's subject as its reply ---- */

static Slice write_note_subject(Buf *out, Slice prefix) {
    buf_append_lit(out, "$SYS.LATENCY.RESPONDER.");
    buf_append(out, prefix);
    return buf_slice(out);
}

void latency_note_responder(Account *account, Slice to, Port *from) {
    Slice prefix = response_tracked_prefix(to);
    Buf subject = {0}, note = {0};
    if (prefix.len == 0)
        return;
    buf_append_u64(&note, port_rtt_ns(from));
    buf_append_char(&note, ' ');
    port_write_info(from, account, &note);
    const Message message = {
        .subject = write_note_subject(&subject, prefix), .reply = to, .payload = buf_slice(&note)};
    (void)bus_publish(bus_account(account->bus, BUS_SYSTEM_ACCOUNT), message.subject, &message,
                      NULL);
    buf_done(&subject);
    buf_done(&note);
}

static void on_note(Port *port, Sub *sub, const Message *message) {
    (void)sub;
    response_on_responder(port->home->bus, message->reply, message->payload);
}

void latency_listen(Bus *bus) {
    static const PortOps ops = {.kind = PORT_SYSTEM, .deliver = on_note};
    Imports *imports = &bus->imports;
    Buf subject = {0};
    if (imports->latency_sub)
        return;
    imports->latency_port = (Port){.ops = &ops, .home = bus->home};
    imports->latency_sub =
        sub_add(bus_account(bus, BUS_SYSTEM_ACCOUNT), &imports->latency_port,
                write_note_subject(&subject, response_prefix(bus)), (Slice){0}, (Slice){0}, false);
    buf_done(&subject);
}

bool latency_set_responder(Latency *latency, Slice note) {
    Slice rtt;
    if (latency->responder.len || !slice_cut(&note, ' ', &rtt) ||
        slice_parse_u64(rtt, &latency->responder_rtt_ns) != OK)
        return false;
    buf_append(&latency->responder, note);
    return latency->answered_ns != 0;
}

/* ---- the metric ---- */

static Slice description_of(LatencyStatus status) {
    switch (status) {
    case LATENCY_BAD_REQUEST:
        return LIT("Bad Request");
    case LATENCY_REQUEST_TIMEOUT:
        return LIT("Request Timeout");
    case LATENCY_UNAVAILABLE:
        return LIT("Service Unavailable");
    case LATENCY_SERVICE_TIMEOUT:
        return LIT("Service Timeout");
    default:
        return (Slice){0};
    }
}

static void add_object(Buf *out, const char *name, const Buf *object) {
    if (object->len == 0)
        return;
    json_add_name(out, name);
    buf_append(out, buf_slice(object));
}

static void add_times(Buf *out, const Latency *latency) {
    uint64_t service_ns = 0, system_ns = 0, total_ns = 0;
    if (latency->answered_ns) {
        uint64_t waited_ns = latency->answered_ns - latency->asked_ns;
        if (waited_ns > latency->responder_rtt_ns)
            service_ns = waited_ns - latency->responder_rtt_ns;
        if (latency->responder.len)
            system_ns = clock_mono_ns() - latency->answered_ns;
        total_ns = latency->requester_rtt_ns + latency->responder_rtt_ns + service_ns + system_ns;
    }
    json_add_time(out, "start", latency->start_ns);
    json_add_u64(out, "service", service_ns);
    json_add_u64(out, "system", system_ns);
    json_add_u64(out, "total", total_ns);
}

void latency_report(const Latency *latency, LatencyStatus status) {
    Account *exporter = latency->import->exporter;
    Imports *imports = &exporter->bus->imports;
    Buf out = scratch_take(imports);
    char id[NUID_LEN];
    nuid_write(&exporter->bus->home->rand, id, sizeof id);
    buf_append_lit(&out, "{\"type\":\"io.nats.server.metric.v1.service_latency\"");
    json_add_text(&out, "id", slice_from(id, sizeof id));
    json_add_time(&out, "timestamp", clock_wall_ns());
    json_add_u64(&out, "status", status);
    json_add_text_unless_empty(&out, "description", description_of(status));
    add_object(&out, "requestor", &latency->requester);
    add_object(&out, "responder", &latency->responder);
    add_object(&out, "header", &latency->headers);
    add_times(&out, latency);
    buf_append_char(&out, '}');
    const Message message = {.subject = latency->import->spec.terms.latency_subject,
                             .payload = buf_slice(&out)};
    bool was_reporting = imports->is_reporting;
    imports->is_reporting = true; /* a metric that is a tracked request would bring the next one */
    (void)bus_publish(exporter, message.subject, &message, NULL);
    imports->is_reporting = was_reporting;
    scratch_return(imports, out);
}
