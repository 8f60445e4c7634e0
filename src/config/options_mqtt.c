/* The mqtt block. */
#include "config/directive.h"
#include "proto/subject.h"

#define ROW(name, kind, member, field)                                                             \
    {name, DIRECTIVE_##kind, offsetof(MqttOptions, member), 0, 0, NULL, field, 0}
#define READ(name, handler, member, ...)                                                           \
    {name, DIRECTIVE_WHAT_HANDLER_SAYS, offsetof(MqttOptions, member), 0, 0, handler, __VA_ARGS__}

static DirectiveHandler read_listen, read_max_ack_pending, read_consumer_replicas;

static const Directive rows[] = {
    READ("listen", read_listen, host, "MQTT.Host", DIRECTIVE_TEXT),
    ROW("host|net", TEXT, host, "MQTT.Host"),
    {"port", DIRECTIVE_INT, offsetof(MqttOptions, port), -1, 65535, NULL, "MQTT.Port", 0},
    READ("tls", read_tls, tls, NULL),
    READ("authorization|authentication", read_listener_login, login, NULL),
    ROW("no_auth_user", TEXT, login.no_auth_user, NULL),
    ROW("ack_wait|ackwait", DURATION, ack_wait_ns, NULL),
    READ("max_ack_pending|max_pending|max_inflight", read_max_ack_pending, max_ack_pending, NULL,
         DIRECTIVE_INT),
    ROW("js_api_timeout|api_timeout", DURATION, api_timeout_ns, "MQTT.JSAPITimeout"),
    ROW("js_domain", TEXT, js_domain, "MQTT.JsDomain"),
    ROW("stream_replicas", INT, stream_replicas, NULL),
    READ("consumer_replicas", read_consumer_replicas, stream_replicas, NULL),
    ROW("consumer_memory_storage", BOOL, has_memory_consumers, NULL),
    ROW("consumer_inactive_threshold|consumer_auto_cleanup", DURATION, inactive_threshold_ns, NULL),
    ROW("reject_qos2_publish", BOOL, rejects_qos2, NULL),
    ROW("downgrade_qos2_subscribe", BOOL, downgrades_qos2, NULL),
};

DirectiveTable options_mqtt_table(void) {
    return DIRECTIVE_TABLE(rows);
}

static void read_listen(OptionsReader *reader, const ConfValue *value, void *target) {
    (void)reader_address(reader, value, target, &reader->options->mqtt.port);
}

static void read_max_ack_pending(OptionsReader *reader, const ConfValue *value, void *target) {
    int64_t *number = target;
    if (reader_integer(reader, value, number) && (*number < 0 || *number > UINT16_MAX))
        reader_fail(reader, value, "invalid value %lld, should in [0..%d] range",
                    (long long)*number, UINT16_MAX);
}

/* A consumer of a stream with interest retention has the replicas of its stream. */
static void read_consumer_replicas(OptionsReader *reader, const ConfValue *value, void *target) {
    reader_warn(reader, value,
                "invalid use of field \"consumer_replicas\": consumer replicas setting ignored in "
                "this server version");
}

void read_mqtt(OptionsReader *reader, const ConfValue *value, void *target) {
    if (value->type == CONF_MAP)
        directives_read(reader, DIRECTIVE_TABLE(rows), value, target);
    else if (!value_asks_nothing(value))
        reader_fail(reader, value, "Expected mqtt to be a map, got %s",
                    conf_type_name(value->type));
}

bool options_is_standalone(const Options *options) {
    return options->cluster.port == 0 && options->gateway.link.port == 0 &&
           options->leafnodes.port == 0 && options->leafnodes.remote_count == 0;
}

Status options_check_mqtt(const Options *options, Buf *out_error) {
    const MqttOptions *mqtt = &options->mqtt;
    if (mqtt->port == 0)
        return OK;
    if (options->server_name.len == 0 &&
        (options->cluster.port != 0 || gateway_names_others(&options->gateway)))
        buf_append_lit(out_error, "mqtt requires server name to be explicitly set");
    else if (options_check_listener_login(options, &mqtt->login, "mqtt", out_error) != OK)
        return ERR_SYNTAX;
    else if (mqtt->ack_wait_ns < 0)
        buf_append_lit(out_error, "ack wait must be a positive value");
    else if (mqtt->api_timeout_ns < 0)
        buf_append_lit(out_error, "JS API timeout must be a positive value");
    else if (options_is_standalone(options) && !options->jetstream.is_enabled)
        buf_append_lit(out_error,
                       "mqtt requires JetStream to be enabled if running in standalone mode");
    else if (mqtt->js_domain.len &&
             (!subject_is_literal(mqtt->js_domain) || subject_token_count(mqtt->js_domain) != 1))
        buf_printf(out_error, "mqtt: invalid js_domain \"%.*s\"", SLICE_ARG(mqtt->js_domain));
    return out_error->len ? ERR_SYNTAX : OK;
}
