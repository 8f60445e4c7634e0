/* MqttListener: serves MQTT 3.1.1. A connection is a client of front/client that speaks other
 * packets: TLS, login, limits and monitoring are the same. Sessions, messages of QoS 1 and 2 and
 * retained messages lie in streams (layout.h). All functions run on the main worker. */
#pragma once

#include <stdint.h>

#include "base/slice.h"
#include "io/conn_codec.h"
#include "io/worker.h"

typedef struct MqttListener MqttListener;

/* What a reload may change. Consumers that exist keep their settings. */
typedef struct MqttSettings {
    uint64_t ack_wait_ns;
    uint64_t inactive_threshold_ns; /* of consumers; 0 = none */
    unsigned max_ack_pending;
    unsigned stream_replicas; /* 0 = one for each server of the cluster, three at most */
    size_t route_count;       /* of the cluster block */
    bool has_memory_consumers, rejects_qos2, downgrades_qos2;
    bool has_own_login; /* its clients are not users of the server's table */
} MqttSettings;

/* What it cannot. The texts live as long as the listener. */
typedef struct MqttFacts {
    Slice server_name;
    Slice own_domain, js_domain;  /* of this server's JetStream; of the one that MQTT uses */
    const Slice *account_domains; /* account, domain, account, domain: these go before js_domain */
    size_t account_domain_count;  /* slices */
    uint64_t api_timeout_ns;
    bool is_alone; /* no cluster, no leafnodes */
} MqttFacts;

/* Before the workers start. */
MqttListener *mqtt_listener_new(Worker *main, const MqttFacts *facts, const MqttSettings *settings);
/* After workers_join, before bus_free. NULL-safe. */
void mqtt_listener_free(MqttListener *listener);

/* For clients_accept_mqtt, which takes it. */
struct ClientDialect *mqtt_listener_dialect(MqttListener *listener);

/* After clients_reload. Retained messages whose publishers have lost their right are deleted. */
void mqtt_listener_reload(MqttListener *listener, const MqttSettings *settings);
