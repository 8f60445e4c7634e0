/* Outbound: the messages that the client of a session receives.
 *
 * QoS 0 comes straight from the bus. QoS 1 and 2 come from consumers, and get a packet identifier
 * that stays theirs until the client acknowledges; only then is the consumer acknowledged. After a
 * PUBREC the PUBREL is stored in $MQTT_out, whose consumer repeats it until PUBCOMP. */
#pragma once

#include "bus/bus.h"
#include "front/mqtt/retained.h"

typedef struct Session Session;

typedef struct Outbound {
    List sent;     /* deliveries that have a packet identifier, oldest first */
    List deferred; /* those that wait until fewer than max_ack_pending are in flight */
    List overflow; /* behind those, without a copy: the stream is asked for them in time */
    Map64 by_id, by_message;
    /* Messages of QoS 2 that the client has received, the newer ones first. Their consumers repeat
     * them if the ack is lost, as with a leader that dies. */
    Map64 received[2];
    uint64_t received_since_ns; /* of the newer ones */
    size_t in_flight, loads;
    size_t deferred_bytes, retained_bytes; /* of copies, also those that are being loaded */
    Buf skipped; /* ack subjects of messages that the client must not get, a line each */
    uint16_t last_id;
    bool knows_ids; /* of the last connection of the session */
} Outbound;

void outbound_init(Outbound *outbound);
/* Leaves it empty and usable. No request of it may be open. */
void outbound_done(Outbound *outbound);
/* About the memory that it holds without a client. */
size_t outbound_bytes(const Outbound *outbound);

/* Inside a delivery of the bus, to a subscription of the session's client. */
void outbound_deliver(Session *session, const Sub *sub, const Message *message);
/* Sends the acknowledgements and requests that could not be sent inside a delivery. */
void outbound_flush(Session *session);
/* Appends the packet for the subscription sid, if the client may have it. */
void outbound_write_retained(Session *session, Slice sid, const RetainedMessage *retained,
                             Buf *out);

void outbound_on_puback(Session *session, uint16_t id);
void outbound_on_pubrec(Session *session, uint16_t id);
void outbound_on_pubcomp(Session *session, uint16_t id);

/* The consumer with that inbox is deleted. */
void outbound_forget(Session *session, Slice inbox);
/* The client has left. */
void outbound_suspend(Session *session);
/* A client has come. Our consumers repeat all that is pending when it subscribes to their inboxes.
 * Those of nats-server are asked here for what the last client has not acknowledged. */
void outbound_resume(Session *session);
