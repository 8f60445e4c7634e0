/* SUBSCRIBE and UNSUBSCRIBE. They are answered when the record and the consumers are durable.
 * SUBACK is followed by the retained messages, and these by what was published meanwhile. */
#pragma once

#include "front/mqtt/session.h"
#include "proto/mqtt.h"

/* The session is idle. */
void subscribe_begin(Session *session, MqttPacket *packet);
/* The client's outbox has room again, or the client has left. */
void subscribe_on_drained(Session *session);
/* NULL-safe. */
void subscribing_free(Subscribing *subscribing);
