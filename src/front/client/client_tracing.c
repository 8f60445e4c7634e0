/* Message tracing (Nats-Trace-Dest) of what clients publish. */
#include "bus/trace_report.h"
#include "front/client/client_private.h"
#include "proto/json_members.h"

void client_describe(Port *port, Buf *out) {
    const Client *client = CONTAINER_OF(port, Client, port);
    Slice name = client_name(client);
    buf_printf(out, ",\"kind\":0,\"cid\":%llu", (unsigned long long)client->cid);
    json_add_text_unless_empty(out, "name", name);
}

void clients_write_server(Clients *clients, Buf *out) {
    client_write_server(clients, clients->options->jetstream ? 7 : 0, ++clients->traces, out);
}

static void write_server(void *cookie, Buf *out) {
    clients_write_server(cookie, out);
}

Trace *client_trace_message(Client *client, const NatsOp *op, Slice to,
                            const TraceRequest *trace_request, Slice error) {
    Trace *trace = trace_report_new(&(TracedMessage){.from = &client->port,
                                                     .account = client->account,
                                                     .subject = op->subject,
                                                     .headers = op->header,
                                                     .size = op->header.len + op->payload.len,
                                                     .error = error,
                                                     .write_server = write_server,
                                                     .cookie = client->clients},
                                    trace_request);
    if (to.ptr != op->subject.ptr)
        trace_mapping(trace, to);
    return trace;
}

void client_trace_too_big(Client *client, const NatsOp *op) {
    if (op->header.len == 0 || !client->user || !client->has_headers)
        return;
    TraceRequest trace_request = trace_request_of(client->account, op->header, true);
    if (trace_request.dest.len && client_may_publish(&client->port, trace_request.dest, true))
        trace_release(client_trace_message(client, op, op->subject, &trace_request,
                                           LIT("maximum payload exceeded")));
}
