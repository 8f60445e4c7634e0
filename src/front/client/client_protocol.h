/* ClientProtocol: what differs between the ways in which clients connect. Each client points to
 * its row. The packets of a protocol other than NATS are the job of a dialect (dialect.h). */
#pragma once

#include "auth/auth.h"
#include "front/client/client_options.h"

typedef struct ClientProtocol {
    const char *type;              /* in monitoring and events */
    const char *id_name;           /* before the connection's number in the log */
    AuthConnection way;            /* for allowed_connection_types */
    ClientListener listener;       /* accepts it and has its certificate */
    ClientListener login;          /* whose verify_and_map and authentication timeout apply */
    uint64_t anonymous_timeout_ns; /* for CONNECT if no credentials are needed; 0: as with them */
    bool has_mqtt_id;
} ClientProtocol;

extern const ClientProtocol CLIENT_NATS, CLIENT_WEBSOCKET, CLIENT_MQTT, CLIENT_MQTT_WEBSOCKET,
    CLIENT_REDIS;
