/* The listener for MQTT. */
#include "base/arith.h"
#include "base/log.h"
#include "io/clock.h"
#include "server/server_private.h"

enum { ACK_WAIT_S = 30, MAX_ACK_PENDING = 1024, API_TIMEOUT_S = 5 };

static MqttSettings settings_of(const Server *server) {
    const MqttOptions *options = &server->options->mqtt;
    return (MqttSettings){
        .ack_wait_ns = positive_or(options->ack_wait_ns, (uint64_t)ACK_WAIT_S * NS_PER_S),
        .inactive_threshold_ns = positive_or(options->inactive_threshold_ns, 0),
        .max_ack_pending = (unsigned)positive_or(options->max_ack_pending, MAX_ACK_PENDING),
        .stream_replicas = (unsigned)positive_or(options->stream_replicas, 0),
        .route_count = server->options->cluster.route_count,
        .has_memory_consumers = options->has_memory_consumers,
        .rejects_qos2 = options->rejects_qos2,
        .downgrades_qos2 = options->downgrades_qos2,
        .has_own_login = options->login.user.len || options->login.token.len,
    };
}

/* A reload frees the options; the listener stays. */
static MqttFacts facts_of(Server *server) {
    const Options *options = server->options;
    const TextPairs *pairs = &options->default_domain;
    Slice *domains = arena_alloc(server->arena, (pairs->count + 1) * sizeof *domains);
    for (size_t i = 0; i < pairs->count; i++)
        domains[i] = arena_copy(server->arena, pairs->at[i]);
    return (MqttFacts){
        .server_name = server->facts.name,
        .own_domain = arena_copy(server->arena, options->jetstream.domain),
        .js_domain = arena_copy(server->arena, options->mqtt.js_domain),
        .account_domains = domains,
        .account_domain_count = pairs->count,
        .is_alone = options_is_standalone(options),
        .api_timeout_ns =
            positive_or(options->mqtt.api_timeout_ns, (uint64_t)API_TIMEOUT_S * NS_PER_S),
    };
}

void server_accept_mqtt(Server *server, int fd, ConnCodec *codec) {
    clients_accept_dialect(server->main->clients, codec ? &CLIENT_MQTT_WEBSOCKET : &CLIENT_MQTT, fd,
                           codec, mqtt_listener_dialect(server->mqtt));
}

static void on_accept(Listener *listener, int fd) {
    server_accept_mqtt(listener_cookie(listener), fd, NULL);
}

Status server_open_mqtt(Server *server) {
    const MqttOptions *options = &server->options->mqtt;
    char reason[128];
    if (options->port == 0)
        return OK;
    const char *host = arena_copy(server->arena, options->host).ptr;
    Status status = listener_open(server->main, host, (int)options->port, on_accept, server,
                                  &server->mqtt_listener);
    if (status != OK) {
        FATAL("Unable to listen for MQTT connections:", "listen tcp %s:%lld: %s", host,
              (long long)options->port,
              status == ERR_NOT_FOUND ? "no such host" : server_os_error(reason));
        return status;
    }
    const MqttFacts facts = facts_of(server);
    const MqttSettings settings = settings_of(server);
    server->mqtt = mqtt_listener_new(server->main, &facts, &settings);
    server->facts.mqtt_port = listener_port(server->mqtt_listener);
    LOG_INFO("Listening for MQTT clients on", "%s://%s:%u", options->tls.is_set ? "tls" : "mqtt",
             host, server->facts.mqtt_port);
    return OK;
}

void server_configure_mqtt(Server *server, const Reloaded *reloaded) {
    const MqttSettings settings = settings_of(server);
    if (server->mqtt)
        mqtt_listener_reload(server->mqtt, &settings);
}

void server_close_mqtt_listener(Server *server) {
    listener_close(server->mqtt_listener);
    server->mqtt_listener = NULL;
}
