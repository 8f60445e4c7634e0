#include "front/mqtt/mqtt_client.h"

#include <stdarg.h>

#include "base/mem.h"
#include "base/nuid.h"
#include "front/client/key/key_login.h"
#include "front/mqtt/session.h"
#include "front/mqtt/subscribe.h"
#include "front/mqtt/subscriptions.h"
#include "proto/json.h"
#include "stream/client/requests.h"

static MqttClient *mqtt_of(const Client *base) {
    return CONTAINER_OF(client_dialect(base), MqttClient, dialect);
}

static Brokers *brokers_of(const MqttClient *client) {
    return &client->all[client_conn(client->base)->home->index];
}

/* Output. */

void mqtt_client_trace_publish(const MqttClient *client, const char *arrow,
                               const MqttPublish *publish) {
    if (!log_wants(LOG_TRACE_LEVEL))
        return;
    client_log(client->base, LOG_TRACE_LEVEL,
               "%s [PUBLISH %.*s dup=%s QoS=%u retain=%s size=%zu pi=%u]", arrow,
               SLICE_ARG(publish->topic), publish->is_duplicate ? "true" : "false", publish->qos,
               publish->is_retained ? "true" : "false", publish->payload.len, publish->id);
    client_trace_payload(client->base, arrow, (Slice){0}, publish->payload);
}

void mqtt_client_send(MqttClient *client, const MqttPublish *publish, Shared *owner) {
    Conn *conn = client_conn(client->base);
    const size_t copied = owner ? 0 : publish->payload.len;

    mqtt_client_trace_publish(client, "->>", publish);
    if (client->holds_output) {
        if (client->held_output.len > conn->pending_max)
            conn_close(conn, CONN_END_PENDING_BYTES);
        else
            mqtt_write_publish(&client->held_output, publish);
        return;
    }
    char *to = conn_reserve(conn, MQTT_PUBLISH_HEAD_BYTES + publish->topic.len + copied);
    const size_t head = mqtt_write_publish_head(to, publish);
    if (copied)
        memcpy(to + head, publish->payload.ptr, copied);
    conn_commit(conn, head + copied);
    if (owner)
        conn_append_shared(conn, owner, publish->payload);
}

void mqtt_client_release_output(MqttClient *client) {
    if (client->held_output.len)
        conn_append(client_conn(client->base), buf_slice(&client->held_output));
    buf_done(&client->held_output);
    client->holds_output = false;
    bus_port_drained(client_port(client->base));
}

void mqtt_client_send_ack(MqttClient *client, MqttType type, uint16_t number) {
    Conn *conn = client_conn(client->base);
    CLIENT_LOG(client->base, LOG_TRACE_LEVEL, "->> [%s %u]", mqtt_type_name(type), number);
    if (client->is_connected || type == MQTT_CONNACK)
        conn_commit(conn, mqtt_write_ack(conn_reserve(conn, MQTT_ACK_BYTES_MAX), type, number));
    else
        client->held_output.len +=
            mqtt_write_ack(buf_reserve(&client->held_output, MQTT_ACK_BYTES_MAX), type, number);
}

/* Closing. */

void mqtt_client_close(MqttClient *client, CloseReason reason) {
    client->will.topic.len = 0;
    client_close(client->base, reason, NULL);
}

void mqtt_client_fail(MqttClient *client, const char *format, ...) {
    Buf why = {0};
    va_list args;

    va_start(args, format);
    buf_vprintf(&why, format, args);
    va_end(args);
    CLIENT_LOG(client->base, LOG_ERROR, "%s", buf_text(&why));
    buf_done(&why);
    client_close(client->base, CLOSE_PROTOCOL_VIOLATION, NULL);
}

void mqtt_client_refuse(MqttClient *client, MqttCode code, const char *why) {
    if (code != MQTT_ACCEPTED && !client->is_connected)
        mqtt_client_send_ack(client, MQTT_CONNACK, mqtt_connack(code, false));
    mqtt_client_fail(client, "%s", why);
}

void mqtt_client_refuse_size(MqttClient *client, size_t size) {
    CLIENT_LOG(client->base, LOG_ERROR, "maximum payload exceeded: %zu vs %llu", size,
               (unsigned long long)client_payload_max(client->base));
    client_close(client->base, CLOSE_MAX_PAYLOAD, NULL);
}

/* Or its session is making them, before CONNACK. */
static bool has_subscriptions(const MqttClient *client) {
    return client->is_connected || client->holds_output;
}

/* A consumer would deliver to a subscription that is left, and repeat that only after ack_wait. */
static void on_leave(Client *base) {
    if (has_subscriptions(mqtt_of(base)))
        subscriptions_leave_durables(mqtt_of(base)->session);
}

static void on_close(Client *base, CloseReason reason) {
    MqttClient *client = mqtt_of(base);
    const bool is_refused = reason == CLOSE_AUTH_FAILURE || reason == CLOSE_PROXY_REQUIRED;

    if (is_refused && client->dialect.id.len && !client->is_connected)
        mqtt_client_send_ack(client, MQTT_CONNACK, mqtt_connack(MQTT_NOT_AUTHORIZED, false));
    if (client->is_connected && client->will.topic.len)
        inbound_publish_will(client->session, &client->will);
    if (client->session)
        session_detach(client->session, client);
}

static void free_dialect(ClientDialect *dialect) {
    MqttClient *client = CONTAINER_OF(dialect, MqttClient, dialect);
    buf_done(&client->texts);
    buf_done(&client->held_output);
    mem_free(client);
}

/* Connecting. */

/* One whose session belongs to this worker. */
static Slice make_id(Worker *home, char id[NUID_LEN]) {
    do
        nuid_write(&home->rand, id, NUID_LEN);
    while (session_home(home, slice_from(id, NUID_LEN)) != home);
    return slice_from(id, NUID_LEN);
}

/* Whoever has the ID of a session can end it or take its messages, so a stored key has its own. */
static Slice given_id(Worker *home, const MqttConnect *connect) {
    return key_login_is_claimed(home->clients, connect->user)
               ? turn_printf(home, "%.*s-%.*s", SLICE_ARG(connect->user),
                             SLICE_ARG(connect->client_id))
               : connect->client_id;
}

/* Returns what is wrong with the will, or NULL. */
static const char *remember(MqttClient *client, const MqttConnect *connect, Slice id) {
    const MqttPublish *will = &connect->will;
    Buf *texts = &client->texts;
    const char *why = will->topic.len ? inbound_convert_topic(will->topic, texts) : NULL;
    const size_t subject_len = texts->len;

    buf_append(texts, will->payload);
    buf_append(texts, id);
    client->will = *will;
    client->will.topic = slice_from(texts->ptr, subject_len);
    client->will.payload.ptr = texts->ptr + subject_len;
    client->dialect.id = slice_from_at(buf_slice(texts), texts->len - id.len);
    client->is_clean = connect->is_clean;
    client->silence_ns_max = (uint64_t)connect->keep_alive_s * NS_PER_S * 3 / 2;
    return why;
}

/* False: the worker of its session reads the packet again. */
static bool on_connect(MqttClient *client, const MqttConnect *connect) {
    Worker *home = client_conn(client->base)->home;
    char made[NUID_LEN];
    const Slice id = connect->client_id.len ? given_id(home, connect) : make_id(home, made);

    if (session_home(home, id) != home) {
        client_move(client->base, session_home(home, id));
        return false;
    }
    const char *why = remember(client, connect, id);
    if (why)
        mqtt_client_fail(client, "Will: %s", why);
    else if (id.len > MQTT_SUBJECT_BYTES_MAX)
        mqtt_client_refuse(client, MQTT_BAD_CLIENT_ID, "client ID is too long");
    else if (connect->will.qos == 2 && brokers_of(client)->settings.rejects_qos2)
        mqtt_client_refuse(client, MQTT_NO_QOS2_WILL,
                           "server does not accept QoS2 for Will messages");
    else
        client_log_in(client->base, connect->user, connect->password, (Slice){0});
    return true;
}

static void on_login(Client *base) {
    MqttClient *client = mqtt_of(base);
    client_pause(base);
    if (!session_attach(broker_of(brokers_of(client), client_account(base)), client))
        client_set_timer(base, client_conn(base)->home->now_ns + MQTT_CONTEST_NS);
}

static void on_keep_alive(Client *base) {
    const Conn *conn = client_conn(base);
    Worker *home = conn->home;
    const uint64_t heard_ns = conn_is_paused(conn) ? home->now_ns : conn->last_input_ns;
    const uint64_t due_ns = heard_ns + mqtt_of(base)->silence_ns_max;

    if (due_ns > home->now_ns) {
        client_set_timer(base, due_ns);
        return;
    }
    CLIENT_LOG(base, LOG_DEBUG_LEVEL, "no packet within the keep-alive time");
    client_close(base, CLOSE_READ_ERROR, NULL);
}

static void on_timer(Client *base) {
    if (mqtt_of(base)->is_connected)
        on_keep_alive(base);
    else /* it has waited for MQTT_CONTEST_NS */
        client_close(base, CLOSE_DUPLICATE_ID, NULL);
}

void mqtt_client_accept(MqttClient *client, bool is_session_present) {
    Client *base = client->base;
    client->is_connected = true;
    CLIENT_LOG(base, LOG_DEBUG_LEVEL, "Client connected");
    mqtt_client_send_ack(client, MQTT_CONNACK, mqtt_connack(MQTT_ACCEPTED, is_session_present));
    mqtt_client_release_output(client);
    if (client->silence_ns_max)
        client_set_timer(base, client_conn(base)->home->now_ns + client->silence_ns_max);
}

/* Input. */

/* False: the packet has to wait. */
static bool act(MqttClient *client, MqttPacket *packet) {
    Session *session = client->session;
    if (session->step)
        return false;
    switch (packet->type) {
    case MQTT_PUBLISH:
        return inbound_on_publish(session, &packet->publish);
    case MQTT_PUBREL:
        return inbound_on_pubrel(session, packet->id);
    case MQTT_PINGREQ:
        return inbound_on_ping(session);
    case MQTT_PUBACK:
        outbound_on_puback(session, packet->id);
        break;
    case MQTT_PUBREC:
        outbound_on_pubrec(session, packet->id);
        break;
    case MQTT_PUBCOMP:
        outbound_on_pubcomp(session, packet->id);
        break;
    case MQTT_SUBSCRIBE:
    case MQTT_UNSUBSCRIBE:
        if (!session_is_idle(session))
            return false;
        subscribe_begin(session, packet);
        client_pause(client->base);
        break;
    case MQTT_DISCONNECT:
        mqtt_client_close(client, CLOSE_CLIENT);
        break;
    default:
        mqtt_client_fail(client, "received a second CONNECT packet");
    }
    return true;
}

static size_t packet_bytes_max(const MqttClient *client) {
    const uint64_t payload_max = client_payload_max(client->base);
    if (client->is_connected)
        return payload_max + MQTT_PUBLISH_HEAD_BYTES + UINT16_MAX;
    return payload_max < MQTT_CONNECT_BYTES_MAX ? payload_max : MQTT_CONNECT_BYTES_MAX;
}

static void trace_in(const MqttClient *client, const MqttPacket *packet) {
    if (packet->type == MQTT_PUBLISH)
        mqtt_client_trace_publish(client, "<<-", &packet->publish);
    else
        CLIENT_LOG(client->base, LOG_TRACE_LEVEL, "<<- [%s %u]", mqtt_type_name(packet->type),
                   packet->id);
}

static void refuse_packet(MqttClient *client, const MqttError *error) {
    enum { SHOWN_BYTES_MAX = 256 };
    Buf why = {0};

    buf_append(&why, slice_of_text(error->text));
    if (error->client_id.len) {
        buf_append_lit(&why, ": ");
        json_go_quote(&why, slice_first(error->client_id, SHOWN_BYTES_MAX));
        buf_append_lit(&why, ". It must be UTF-8 without white space, '*' and '>', and without a "
                             "leading, trailing or doubled '.'");
    }
    mqtt_client_refuse(client, error->code, buf_text(&why));
    buf_done(&why);
}

/* Returns the size of the packet that was used, or 0. */
static size_t read_packet(MqttClient *client, Slice data) {
    MqttPacket packet;
    MqttError error;
    size_t size;

    const Status status = mqtt_parse(data, &packet, &size, &error);
    if (status == ERR_SYNTAX) {
        refuse_packet(client, &error);
    } else if (size > packet_bytes_max(client)) {
        mqtt_client_refuse_size(client, size);
    } else if (status == OK) {
        trace_in(client, &packet);
        if (client->is_connected ? act(client, &packet) : on_connect(client, &packet.connect))
            return size;
        client_pause(client->base);
    } else if (client->is_connected) { /* a stranger gets no memory for what it only announces */
        conn_want(client_conn(client->base), size);
    }
    return 0;
}

static size_t on_data(Client *base, Slice data) {
    MqttClient *client = mqtt_of(base);
    size_t at = 0, used = 1;

    client->base = base;
    if (!client->is_connected && (uint8_t)data.ptr[0] >> 4 != MQTT_CONNECT)
        mqtt_client_fail(client, "%s",
                         slice_starts_with(data, LIT("GET "))
                             ? "MQTT clients over websocket must connect to the Websocket port, "
                               "not the MQTT port"
                             : "the first packet should be a CONNECT");
    while (used && at < data.len && client_is_open(base) && !conn_is_paused(client_conn(base))) {
        used = read_packet(client, slice_from_at(data, at));
        at += used;
        if (conn_yields(client_conn(base)))
            break;
    }
    return client_is_open(base) ? at : data.len;
}

static void on_drained(Client *base) {
    if (mqtt_of(base)->session)
        subscribe_on_drained(mqtt_of(base)->session);
}

static bool recheck_next(Client *base, size_t *at) {
    MqttClient *client = mqtt_of(base);
    return has_subscriptions(client) && subscriptions_restore_next(client->session, at);
}

/* An inbox needs no allowance: outbound.c judges the stored messages that come to it. */
static bool may_receive(Port *port, const Sub *sub, Slice subject) {
    return (sub->cookie & (SUB_OF_MESSAGES | SUB_OF_RELEASES)) ||
           client_may_receive(port, sub, subject);
}

static void deliver(Port *port, Sub *sub, const Message *message) {
    Client *base = client_of_port(port);
    if (client_is_open(base))
        outbound_deliver(mqtt_of(base)->session, sub, message);
}

static bool is_congested(Port *port) {
    Client *base = client_of_port(port);
    return conn_is_congested(client_conn(base)) ||
           mqtt_of(base)->held_output.len > client_conn(base)->congested_bytes;
}

MqttClient *mqtt_client_new(Brokers *all) {
    static const DialectOps ops = {
        .port = {.kind = PORT_CLIENT,
                 .deliver = deliver,
                 .is_congested = is_congested,
                 .describe = client_describe,
                 .identify = client_identify,
                 .author = client_author,
                 .jwt = client_jwt,
                 .on_crossing = inbound_on_crossing,
                 .rights = &CLIENT_RIGHTS,
                 .may_receive = may_receive},
        .on_data = on_data,
        .on_login = on_login,
        .on_timer = on_timer,
        .on_drained = on_drained,
        .recheck_next = recheck_next,
        .on_leave = on_leave,
        .on_close = on_close,
        .free = free_dialect,
    };
    MqttClient *client = mem_zalloc(sizeof *client);
    client->dialect.ops = &ops;
    client->all = all;
    return client;
}
