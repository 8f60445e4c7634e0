/* TraceReport: the trace of a message on the worker that it came in on. The message names a subject
 * in its headers (Nats-Trace-Dest), or its account wants to hear of messages with a sampled
 * traceparent. When the last holder releases the trace, that subject gets one JSON event. */
#pragma once

#include "bus/trace.h"

/* What a message's headers ask for. */
typedef struct TraceRequest {
    Slice dest;        /* the subject for the event; empty: no trace */
    bool is_external;  /* by traceparent: Nats-Trace-Only means nothing */
    bool is_off;       /* it was asked for and will not be: the headers are to say so */
    bool is_dropped;   /* it is only to be traced, and cannot be: nobody gets it */
    const char *fault; /* NULL, or for the log: why its headers allow no trace */
} TraceRequest;

/* is_first: the message has not been on another server, so that it may be one of those that the
 * account does not want to hear of. O(length). */
TraceRequest trace_request_of(Account *account, Slice headers, bool is_first);

/* The result, in arena, has the headers that tell other servers that the message's trace is off. */
Slice trace_switch_off(Slice headers, Arena *arena);
/* The result, in arena, has the headers that make other servers report to dest. */
Slice trace_redirect(Slice headers, Slice dest, Arena *arena);

typedef struct TracedMessage {
    Port *from; /* describes itself */
    Account *account;
    Slice subject; /* as it came */
    Slice headers;
    size_t size; /* headers and payload */
    Slice error; /* empty: it goes on; else why it does not */
    /* Appends the JSON object of this server; cookie lives on until the event is sent. */
    void (*write_server)(void *cookie, Buf *out);
    void *cookie;
} TracedMessage;

/* Copies. goal->dest is not empty, and from may publish there. Release it after bus_publish. */
Trace *trace_report_new(const TracedMessage *message, const TraceRequest *trace_request);
