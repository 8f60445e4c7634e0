/* Where MQTT's state lies in an account: the streams, subjects and headers of nats-server, so that
 * either server goes on with what the other has stored. docs/reference/mqtt.md describes them. */
#pragma once

#define MQTT_PREFIX "$MQTT."

#define SESSIONS_STREAM "$MQTT_sess"
#define SESSIONS_PREFIX MQTT_PREFIX "sess."

/* Messages of QoS 1 and 2. Each subscription has a consumer, which delivers to its inbox. */
#define MESSAGES_STREAM "$MQTT_msgs"
#define MESSAGES_PREFIX MQTT_PREFIX "msgs."
#define MESSAGES_INBOX  MQTT_PREFIX "sub."

#define RETAINED_STREAM "$MQTT_rmsgs"
#define RETAINED_PREFIX MQTT_PREFIX "rmsgs."

/* Messages of QoS 2 between their PUBLISH and their PUBREL. */
#define HELD_STREAM "$MQTT_qos2in"
#define HELD_PREFIX MQTT_PREFIX "qos2.in."

/* PUBRELs that subscribers have not completed. Each session with QoS 2 has a consumer. */
#define RELEASES_STREAM   "$MQTT_out"
#define RELEASES_PREFIX   MQTT_PREFIX "out.pubrel."
#define RELEASES_INBOX    MQTT_PREFIX "deliver.pubrel."
#define RELEASES_CONSUMER "$MQTT_PUBREL_"

#define HEADER_QOS     "Nmqtt-Pub"
#define HEADER_SUBJECT "Nmqtt-Subject"
#define HEADER_MAPPED  "Nmqtt-Mapped"
#define HEADER_RELEASE "Nmqtt-PubRel"
#define HEADER_TOPIC   "Nmqtt-RTopic"
#define HEADER_FLAGS   "Nmqtt-RFlags"
#define HEADER_ORIGIN  "Nmqtt-ROrigin"
#define HEADER_SOURCE  "Nmqtt-RSource"

/* Kinds of reply subjects. Every server listens to the replies to saved sessions. */
#define REPLY_STORED  "MS"
#define REPLY_SESSION "SP"

/* These are the limits of client IDs and server names. */
enum { NAME_HASH_LEN = 8 };
