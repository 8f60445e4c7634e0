/* StreamRequest: creates, updates or deletes a bucket's stream by the JetStream API, with the
 * limits, advisories and order of a client's request.
 *
 * The request goes to the catalog without the bus, so no mapping or import redirects it, and no
 * client learns in time where to send a forged answer. The answer does use the bus, on a random
 * subject below "$JS.", as the audit advisory with the same bytes does. */
#pragma once

#include "bus/request.h"
#include "jetstream/call/api_error.h"
#include "jetstream/object/object.h"

typedef enum StreamChange { STREAM_CREATE, STREAM_UPDATE, STREAM_DELETE } StreamChange;

/* Embedded in its owner. Zeroed, it is idle. */
typedef struct StreamRequest StreamRequest;
struct StreamRequest {
    /* error.is_unsure: no answer has come in time. error.text lives for the turn. */
    void (*done)(StreamRequest *request, ApiError error);
    /* Private. */
    Inbox inbox;
    BusRequest base;
    StreamChange change;
    Slice bucket;
};

/* Checks no permission. body is borrowed for the call. */
void stream_request_send(StreamRequest *request, const ObjectAccess *access, StreamChange change,
                         Slice body);
/* done is not called. The change may still be made. Harmless when idle. */
void stream_request_cancel(StreamRequest *request);
