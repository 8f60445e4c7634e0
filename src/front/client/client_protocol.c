#include "front/client/client_protocol.h"

#include "io/clock.h"

/* An MQTT client gets no PINGs. Where it needs no credentials, it has this long for CONNECT. */
#define MQTT_CONNECT_WAIT_NS ((uint64_t)60 * NS_PER_S)

const ClientProtocol CLIENT_NATS = {
    .type = "nats",
    .id_name = "cid",
    .way = AUTH_STANDARD,
    .listener = LISTENER_NATS,
    .login = LISTENER_NATS,
};

const ClientProtocol CLIENT_WEBSOCKET = {
    .type = "websocket",
    .id_name = "wid",
    .way = AUTH_WEBSOCKET,
    .listener = LISTENER_WEBSOCKET,
    .login = LISTENER_WEBSOCKET,
};

const ClientProtocol CLIENT_MQTT = {
    .type = "mqtt",
    .id_name = "mid",
    .way = AUTH_MQTT,
    .listener = LISTENER_MQTT,
    .login = LISTENER_MQTT,
    .anonymous_timeout_ns = MQTT_CONNECT_WAIT_NS,
    .has_mqtt_id = true,
};

const ClientProtocol CLIENT_MQTT_WEBSOCKET = {
    .type = "mqtt",
    .id_name = "mid_ws",
    .way = AUTH_MQTT_WEBSOCKET,
    .listener = LISTENER_WEBSOCKET,
    .login = LISTENER_MQTT,
    .anonymous_timeout_ns = MQTT_CONNECT_WAIT_NS,
    .has_mqtt_id = true,
};

const ClientProtocol CLIENT_REDIS = {
    .type = "redis",
    .id_name = "redis_id",
    .way = AUTH_REDIS,
    .listener = LISTENER_REDIS,
    .login = LISTENER_REDIS,
};
