/* StreamRequest: creates, updates or deletes a bucket's stream by the JetStream API, with the
 * limits, advisories and order of a client's request.
 *
 * The request goes to the catalog without the bus, so no mapping or import redirects it, and no
 * client learns in time where to send a forged answer. The answer does use the bus, on a random
 * subject below "$JS.", as the audit advisory with the same bytes does.
 *
 * From RECOVERY_LEVEL on it carries a deadline (catalog/bucket_change.h), and is given up only
 * after that. So once it is done, it cannot take effect after a later change. */
#pragma once

#include "bus/request.h"
#include "object/object_call.h"
#include "stream/call/api_error.h"

typedef enum StreamVerb { STREAM_CREATE, STREAM_UPDATE, STREAM_DELETE } StreamVerb;

typedef struct StreamChange {
    StreamVerb verb;
    Slice config; /* JSON */
    Slice key;    /* an update takes only this metadata key from config */
    Slice mark;   /* that the bucket must have to be deleted; may be empty */
    Slice stream; /* empty: that of access->bucket */
} StreamChange;

/* The update that sets or removes the mark of write/object/object_closing.h. */
StreamChange stream_change_of_mark(bool is_marked);

/* Embedded in its owner. Zeroed, it is idle. */
typedef struct StreamRequest StreamRequest;
struct StreamRequest {
    /* error.is_unsure: the change may have been made. After BUCKET_CHANGE_OUTDATED the owner may
     * start again. error.text lives for the turn. */
    void (*done)(StreamRequest *request, ApiError error);
    /* Private. */
    const ObjectAccess *access;
    StreamChange change;
    ObjectCall clock;
    Inbox inbox;
    BusRequest base;
};

/* Checks no permission. Keeps access and the texts of change. */
void stream_request_send(StreamRequest *request, const ObjectAccess *access, StreamChange change);
/* done is not called. The change may still be made. Harmless when idle. */
void stream_request_cancel(StreamRequest *request);

/* JetStream.unmark_bucket. Nobody hears the answer. It has no deadline: if it is late, a newer
 * deletion has to start again. */
void stream_request_unmark(Stream *stream);
