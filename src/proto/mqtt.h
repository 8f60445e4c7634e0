/* MQTT 3.1.1 packets, as a server reads and writes them. Parsed slices point into the input.
 *
 * A packet is one byte (type << 4 | flags), the length of its body in one to four bytes of seven
 * bits each, and the body. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/slice.h"
#include "base/status.h"

typedef enum MqttType {
    MQTT_NONE,
    MQTT_CONNECT,
    MQTT_CONNACK,
    MQTT_PUBLISH,
    MQTT_PUBACK,
    MQTT_PUBREC,
    MQTT_PUBREL,
    MQTT_PUBCOMP,
    MQTT_SUBSCRIBE,
    MQTT_SUBACK,
    MQTT_UNSUBSCRIBE,
    MQTT_UNSUBACK,
    MQTT_PINGREQ,
    MQTT_PINGRESP,
    MQTT_DISCONNECT,
} MqttType;

/* Return codes of CONNACK. */
typedef enum MqttCode {
    MQTT_ACCEPTED = 0,
    MQTT_BAD_VERSION = 1,
    MQTT_BAD_CLIENT_ID = 2,
    MQTT_BAD_USER = 4,
    MQTT_NOT_AUTHORIZED = 5,
    MQTT_NO_QOS2_WILL = 16, /* nats-server's own */
} MqttCode;

enum {
    MQTT_SUBSCRIBE_FAILED = 0x80, /* in SUBACK, in place of a QoS */
    MQTT_ACK_BYTES_MAX = 4,
    MQTT_PUBLISH_HEAD_BYTES = 5 + 2 + 2, /* at most, without the topic */
    MQTT_CONNECT_BYTES_MAX = 5 + 10 + 5 * (2 + UINT16_MAX),
};

typedef struct MqttPublish {
    Slice topic, payload;
    uint16_t id; /* 0 with QoS 0, and in a will */
    uint8_t qos;
    bool is_retained, is_duplicate;
} MqttPublish;

typedef struct MqttConnect {
    Slice client_id, user, password;
    MqttPublish will; /* no topic: there is none */
    uint16_t keep_alive_s;
    bool is_clean;
} MqttConnect;

typedef struct MqttPacket {
    MqttType type;
    uint16_t id;
    union {
        MqttConnect connect;
        MqttPublish publish;
        Slice filters; /* SUBSCRIBE, UNSUBSCRIBE: see mqtt_cut_filter */
    };
} MqttPacket;

typedef struct MqttError {
    const char *text; /* static */
    MqttCode code;    /* of the CONNACK that refuses it; MQTT_ACCEPTED = the server just closes */
    Slice client_id;  /* the one that is refused, in the packet; else empty */
} MqttError;

/* Parses the packet of a client that data begins with. out_size is the size of the whole packet as
 * soon as its length has arrived, else 0. ERR_AGAIN: it is not complete. ERR_SYNTAX: out_error. */
MUST_CHECK Status mqtt_parse(Slice data, MqttPacket *out, size_t *out_size, MqttError *out_error);

/* Takes the next topic filter off packet->filters; false at the end. */
bool mqtt_cut_filter(MqttPacket *packet, Slice *out_filter, uint8_t *out_qos);

/* "PUBLISH" */
const char *mqtt_type_name(MqttType type);

/* The low four bits of a PUBLISH's first byte. */
unsigned mqtt_publish_flags(const MqttPublish *publish);
/* False: they name QoS 3, or more than four bits. */
bool mqtt_publish_set_flags(MqttPublish *publish, unsigned flags);

/* Writes all but the payload, and returns its length. out has room for MQTT_PUBLISH_HEAD_BYTES and
 * the topic, which is at most UINT16_MAX long. */
size_t mqtt_write_publish_head(char *out, const MqttPublish *publish);
void mqtt_write_publish(Buf *out, const MqttPublish *publish);
/* A packet whose body is one number, or PINGRESP, which has none. Returns its length. */
size_t mqtt_write_ack(char out[MQTT_ACK_BYTES_MAX], MqttType type, uint16_t number);
/* The number of a CONNACK. */
uint16_t mqtt_connack(MqttCode code, bool is_session_present);
/* codes: one byte for each filter. */
void mqtt_write_suback(Buf *out, uint16_t id, Slice codes);
