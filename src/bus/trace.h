/* Trace: the events of one message that asks for them (Nats-Trace-Dest). Its home is the worker
 * that received the message. Another worker that gets the message keeps a part of the trace and
 * mails it back. Code that may still add an event holds the trace; the last release finishes it. */
#pragma once

#include "bus/bus.h"

struct Trace {
    Worker *home;
    bool is_only;   /* Nats-Trace-Only: told where it would go, not delivered */
    bool is_silent; /* in the end nothing is told: a part of a batch that came to nothing yet */
    size_t account; /* index of the one that the message was published in */
    uint32_t holds;
    uint32_t hops; /* other servers that it was meant for */
    Slice hop;     /* of the server before; empty: none. Lives as long as the whole trace */
    Buf events;    /* JSON objects, a comma in front of each */
    void (*finish)(Trace *trace); /* takes it */
};

/* holds is 1. Embedded: the owner calls buf_done(&trace->events). */
void trace_init(Trace *trace, Worker *home, bool is_only, void (*finish)(Trace *trace));
static inline void trace_hold(Trace *trace) {
    trace->holds++;
}
void trace_release(Trace *trace);

/* An event {"type":<type>,"ts":<now> is begun; the caller appends members and the brace. */
Buf *trace_event(Trace *trace, const char *type);

/* A port takes the message: notes it; false: it must not be delivered. error NULL: it may be. */
bool trace_port(Trace *trace, const Sub *sub, const Message *message, const char *error);

/* The account's mappings give it another subject; empty: it is dropped. */
void trace_mapping(Trace *trace, Slice to);

/* It enters another account, where its subject is `to`. */
void trace_stream_export(Trace *trace, const Account *importer, Slice to);
void trace_service_import(Trace *trace, const Account *target, Slice from, Slice to);

/* Notes a hop to another server. out_headers gets the headers to send there, which name the hop for
 * that server's own event; NULL when the message does not go. error: for the event, or NULL. */
void trace_hop(Trace *trace, Port *port, Slice headers, const char *error, Buf *out_headers);

/* For the exchange. On the worker of trace: it is mailed to another one. There: a part of it, and
 * its way back when it is released. */
Trace *trace_part_new(Worker *here, Trace *whole, unsigned whole_worker, bool is_only);
