/* Inbound: the messages that the client of a session publishes.
 *
 * A message goes to the bus at once, and with QoS 1 or 2 to $MQTT_msgs too. One of QoS 2 is first
 * held in $MQTT_qos2in until its PUBREL. Many may be on their way to the streams; each is
 * acknowledged, in order, when all that it has caused is durable. */
#pragma once

#include "base/list.h"
#include "base/map.h"
#include "bus/bus.h"
#include "proto/mqtt.h"

typedef struct Session Session;

typedef struct Inbound {
    List receipts; /* acknowledgements that are not sent yet, oldest first */
    size_t receipt_count, receipt_bytes;
    Map64 held; /* by packet identifier: those that this connection has named */
    size_t cached_bytes;
    bool is_loading; /* a held message: later messages must not overtake it */
} Inbound;

void inbound_init(Inbound *inbound);
/* Leaves it empty and usable. No request of it may be open. */
void inbound_done(Inbound *inbound);

/* These return false when the packet has to wait: it is offered again after client_resume. */
bool inbound_on_publish(Session *session, const MqttPublish *publish);
bool inbound_on_pubrel(Session *session, uint16_t id);
/* PINGRESP keeps its order among the acknowledgements, so a client can flush with it. */
bool inbound_on_ping(Session *session);

/* will->topic is a subject already. */
void inbound_publish_will(Session *session, const MqttPublish *will);
/* PortOps.on_crossing: the exporter's subscribers of QoS 1 and 2 need the message in their own
 * stream. The publisher does not wait for that: another tenant must not hold it up. */
void inbound_on_crossing(Port *port, Account *exporter, const Message *message);
/* Deletes the held messages of the session. */
void inbound_purge(Session *session);

/* Appends the subject of a topic that is published to. Returns why there is none, or NULL. */
const char *inbound_convert_topic(Slice topic, Buf *out);
