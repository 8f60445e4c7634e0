/* Latency: the measurement of one request to an exported service, published in the exporter's
 * account as io.nats.server.metric.v1.service_latency.
 *
 * The worker of the request takes the times. Only the worker of the responder knows who that is: it
 * sends a note through the system account, which may come before or after the answer. */
#pragma once

#include "bus/crossing.h"

typedef enum LatencyStatus {
    LATENCY_OK = 200,
    LATENCY_BAD_REQUEST = 400,     /* it has no reply subject */
    LATENCY_REQUEST_TIMEOUT = 408, /* the requester has gone */
    LATENCY_UNAVAILABLE = 503,     /* no responders */
    LATENCY_SERVICE_TIMEOUT = 504, /* no answer within the threshold */
} LatencyStatus;

typedef struct Latency Latency;

/* The crossing is that of a tracked service. NULL means that this request is not measured. The
 * result borrows the crossing's import. */
Latency *latency_sample(const Crossing *crossing, Slice headers);
/* NULL-safe. */
void latency_free(Latency *latency);
size_t latency_size(const Latency *latency);

/* Both return whether the measurement is complete now. */
bool latency_set_answered(Latency *latency);
bool latency_set_responder(Latency *latency, Slice note);

void latency_report(const Latency *latency, LatencyStatus status);

/* From now on this worker hears the notes about its requests. */
void latency_listen(Bus *bus);
/* Before from publishes in an account with tracked services: sends the note, if it is an answer. */
void latency_note_responder(Account *account, Slice to, Port *from);
