#include "bus/trace.h"

#include "base/mem.h"
#include "bus/bus_private.h"
#include "bus/subject_interest.h"
#include "io/clock.h"
#include "proto/headers.h"
#include "proto/json_members.h"
#include "proto/timefmt.h"

typedef struct Part {
    Trace trace; /* first */
    Mail mail;
    Trace *whole;
    unsigned whole_worker;
} Part;

void trace_init(Trace *trace, Worker *home, bool is_only, void (*finish)(Trace *trace)) {
    *trace = (Trace){.home = home, .is_only = is_only, .holds = 1, .finish = finish};
}

void trace_release(Trace *trace) {
    ASSERT_HOME(trace);
    if (--trace->holds == 0)
        trace->finish(trace);
}

Buf *trace_event(Trace *trace, const char *type) {
    Buf *out = &trace->events;
    buf_printf(out, ",{\"type\":\"%s\",\"ts\":\"", type);
    time_write(out, clock_wall_ns());
    buf_append_char(out, '"');
    return out;
}

/* In nats-server a consumer or a stream answers, not the service of the system account. */
static bool is_served_here(Slice subject) {
    return slice_starts_with(subject, LIT("$JS.API.CONSUMER.MSG.NEXT.")) ||
           slice_starts_with(subject, LIT("$JS.API.DIRECT.GET.")) ||
           !slice_starts_with(subject, LIT("$JS.API."));
}

bool trace_port(Trace *trace, const Sub *sub, const Message *message, const char *error) {
    const PortOps *ops = sub->port->ops;
    Buf *out;
    switch (ops->kind) {
    case PORT_STREAM: /* says what becomes of it, also when it is only asked */
        return true;
    case PORT_API:
        if (is_served_here(message->subject))
            break;
        trace_service_import(trace, bus_account(sub->port->home->bus, BUS_SYSTEM_ACCOUNT),
                             message->subject, message->subject);
        break;
    case PORT_CLIENT:
        out = trace_event(trace, "eg");
        if (ops->describe)
            ops->describe(sub->port, out);
        const Sub *own = sub->flags & SUB_SHADOW ? sub_link(sub)->original : sub;
        if (own->account_index != trace->account)
            json_add_text(out, "acc", account_name(sub_account(own)));
        json_add_text(out, "sub", sub_subject(sub));
        if (sub->queue_len)
            json_add_text(out, "queue", sub_queue(sub));
        if (error)
            json_add_text(out, "error", slice_of_text(error));
        buf_append_char(out, '}');
        break;
    default:
        break;
    }
    return !trace->is_only;
}

void trace_mapping(Trace *trace, Slice to) {
    Buf *out = trace_event(trace, "sm");
    json_add_text(out, "to", to);
    buf_append_char(out, '}');
}

void trace_stream_export(Trace *trace, const Account *importer, Slice to) {
    Buf *out = trace_event(trace, "se");
    json_add_text(out, "acc", account_name(importer));
    json_add_text(out, "to", to);
    buf_append_char(out, '}');
}

void trace_service_import(Trace *trace, const Account *target, Slice from, Slice to) {
    Buf *out = trace_event(trace, "si");
    json_add_text(out, "acc", account_name(target));
    json_add_text(out, "from", from);
    json_add_text(out, "to", to);
    buf_append_char(out, '}');
}

static bool is_hop(Slice name, void *cookie) {
    return slice_equal(name, *(const Slice *)cookie);
}

void trace_hop(Trace *trace, Port *port, Slice headers, const char *error, Buf *out_headers) {
    static Slice name = LIT("Nats-Trace-Hop");
    Buf hop = {0};
    if (trace->hop.len) {
        buf_append(&hop, trace->hop);
        buf_append_char(&hop, '.');
    }
    buf_append_u64(&hop, ++trace->hops);
    Buf *out = trace_event(trace, "eg");
    port->ops->describe(port, out);
    json_add_text(out, "hop", buf_slice(&hop));
    if (error)
        json_add_text(out, "error", slice_of_text(error));
    buf_append_char(out, '}');
    if (out_headers) {
        header_copy_open(out_headers, headers, is_hop, &name);
        header_append(out_headers, name, buf_slice(&hop));
        header_end(out_headers);
    }
    buf_done(&hop);
}

static void on_back(Worker *here, Mail *mail) {
    Part *part = CONTAINER_OF(mail, Part, mail);
    (void)here;
    buf_append(&part->whole->events, buf_slice(&part->trace.events));
    part->whole->is_silent |= part->trace.is_silent;
    part->whole->hops += part->trace.hops;
    trace_release(part->whole);
    buf_done(&part->trace.events);
    mem_free(part);
}

static void send_back(Trace *trace) {
    Part *part = CONTAINER_OF(trace, Part, trace);
    part->mail.arrive = on_back;
    worker_post(trace->home, trace->home->all[part->whole_worker], &part->mail);
}

Trace *trace_part_new(Worker *here, Trace *whole, unsigned whole_worker, bool is_only) {
    Part *part = mem_zalloc(sizeof *part);
    trace_init(&part->trace, here, is_only, send_back);
    part->trace.hop = whole->hop;
    part->trace.account = whole->account;
    part->whole = whole;
    part->whole_worker = whole_worker;
    return &part->trace;
}
