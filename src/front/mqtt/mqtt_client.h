/* MqttClient: the MQTT side of a connection. It reads packets, logs in, and hands what follows to
 * its session. The Client owns it. */
#pragma once

#include "front/client/client.h"
#include "front/mqtt/broker.h"
#include "io/clock.h"
#include "proto/mqtt.h"

/* For this long after a takeover, a third connection with the client ID is held and then closed:
 * two devices with one ID would else displace each other as fast as they can. */
#define MQTT_CONTEST_NS ((uint64_t)NS_PER_S)

typedef struct MqttClient {
    ClientDialect dialect;
    Client *base;
    Brokers *all; /* by worker index */
    Session *session;
    Buf texts;               /* the will's subject and payload, the client ID */
    MqttPublish will;        /* its topic is a subject; empty = none */
    uint64_t silence_ns_max; /* 0 = no keep-alive */
    Buf held_output;         /* packets that wait for a CONNACK or SUBACK; max_pending at most */
    bool is_clean, holds_output;
    bool is_connected; /* CONNACK has accepted it */
} MqttClient;

MqttClient *mqtt_client_new(Brokers *all);

void mqtt_client_accept(MqttClient *client, bool is_session_present);

/* owner: of the payload, which is then sent by reference; may be NULL. */
void mqtt_client_send(MqttClient *client, const MqttPublish *publish, Shared *owner);
void mqtt_client_send_ack(MqttClient *client, MqttType type, uint16_t number);
/* Ends holds_output. */
void mqtt_client_release_output(MqttClient *client);
void mqtt_client_trace_publish(const MqttClient *client, const char *arrow,
                               const MqttPublish *publish);

/* Closes it without publishing its will. */
void mqtt_client_close(MqttClient *client, CloseReason reason);
/* These log an error and close it. */
void mqtt_client_fail(MqttClient *client, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
void mqtt_client_refuse(MqttClient *client, MqttCode code, const char *why);
void mqtt_client_refuse_size(MqttClient *client, size_t size);
