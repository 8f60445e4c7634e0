#include "proto/mqtt.h"

#include "base/utf8.h"
#include "proto/subject.h"

enum { LENGTH_BYTES_MAX = 4, PROTOCOL_LEVEL = 4, ANY = -1 };

enum {
    CONNECT_RESERVED = 0x01,
    CONNECT_CLEAN = 0x02,
    CONNECT_WILL = 0x04,
    CONNECT_WILL_QOS = 0x18,
    CONNECT_WILL_RETAIN = 0x20,
    CONNECT_PASSWORD = 0x40,
    CONNECT_USER = 0x80,
};

static const struct {
    const char *name;
    bool is_of_clients;
    int flags, length;
} TYPES[16] = {
    [MQTT_CONNECT] = {"CONNECT", true, 0, ANY},
    [MQTT_CONNACK] = {"CONNACK", false, 0, 2},
    [MQTT_PUBLISH] = {"PUBLISH", true, ANY, ANY},
    [MQTT_PUBACK] = {"PUBACK", true, 0, 2},
    [MQTT_PUBREC] = {"PUBREC", true, 0, 2},
    [MQTT_PUBREL] = {"PUBREL", true, 2, 2},
    [MQTT_PUBCOMP] = {"PUBCOMP", true, 0, 2},
    [MQTT_SUBSCRIBE] = {"SUBSCRIBE", true, 2, ANY},
    [MQTT_SUBACK] = {"SUBACK", false, 0, ANY},
    [MQTT_UNSUBSCRIBE] = {"UNSUBSCRIBE", true, 2, ANY},
    [MQTT_UNSUBACK] = {"UNSUBACK", false, 0, 2},
    [MQTT_PINGREQ] = {"PINGREQ", true, 0, 0},
    [MQTT_PINGRESP] = {"PINGRESP", false, 0, 0},
    [MQTT_DISCONNECT] = {"DISCONNECT", true, 0, 0},
};

/* Keeps the first error. Behind the end it reads zeros and empty strings. */
typedef struct Reader {
    Slice rest;
    MqttError error;
} Reader;

static void refuse_if(Reader *reader, bool is_wrong, MqttCode code, const char *text) {
    if (is_wrong && !reader->error.text)
        reader->error = (MqttError){text, code};
}

static void fail_if(Reader *reader, bool is_wrong, const char *text) {
    refuse_if(reader, is_wrong, MQTT_ACCEPTED, text);
}

static Slice read_bytes(Reader *reader, size_t n) {
    fail_if(reader, reader->rest.len < n, "a field is longer than its packet");
    Slice bytes = slice_first(reader->rest, n);
    reader->rest = slice_from_at(reader->rest, n);
    return bytes;
}

static uint8_t read_u8(Reader *reader) {
    Slice bytes = read_bytes(reader, 1);
    return bytes.len ? (uint8_t)bytes.ptr[0] : 0;
}

static uint16_t read_u16(Reader *reader) {
    unsigned high = read_u8(reader);
    return (uint16_t)(high << 8 | read_u8(reader));
}

static Slice read_string(Reader *reader) {
    return read_bytes(reader, read_u16(reader));
}

static uint16_t read_id(Reader *reader) {
    uint16_t id = read_u16(reader);
    fail_if(reader, id == 0, "packet identifier cannot be 0");
    return id;
}

static bool is_text(Slice text) {
    for (size_t i = 0; i < text.len; i++)
        if ((signed char)text.ptr[i] <= 0)
            return slice_find(text, '\0') == text.len && utf8_is_valid(text);
    return true;
}

static Slice read_topic(Reader *reader) {
    Slice topic = read_string(reader);
    fail_if(reader, topic.len == 0, "topic cannot be empty");
    fail_if(reader, !is_text(topic), "invalid utf8 or null character in topic");
    return topic;
}

/* A client ID becomes part of a subject, followed by exactly one token, so it may have dots. */
static bool is_client_id(Slice id) {
    for (size_t i = 0; i < id.len; i++)
        if (strchr(" \t\r\n\f*>", id.ptr[i]))
            return false;
    return is_text(id) && (id.len == 0 || subject_is_valid(id));
}

static void read_version(Reader *reader) {
    Slice name = read_string(reader);
    refuse_if(reader, slice_equal(name, LIT("MQIsdp")), MQTT_BAD_VERSION,
              "older protocol \"MQIsdp\" (MQTT 3.1) not supported: use MQTT 3.1.1");
    fail_if(reader, !slice_equal(name, LIT("MQTT")),
            "expected connect packet with protocol name \"MQTT\"");
    uint8_t level = read_u8(reader);
    refuse_if(reader, level != PROTOCOL_LEVEL, MQTT_BAD_VERSION,
              level == 5 ? "unacceptable protocol version of 5: use MQTT 3.1.1"
                         : "unacceptable protocol version: use MQTT 3.1.1");
}

static void read_connect(Reader *reader, MqttConnect *out) {
    read_version(reader);
    unsigned flags = read_u8(reader);
    *out = (MqttConnect){.is_clean = flags & CONNECT_CLEAN,
                         .will.qos = (flags & CONNECT_WILL_QOS) >> 3,
                         .will.is_retained = flags & CONNECT_WILL_RETAIN};
    fail_if(reader, flags & CONNECT_RESERVED, "connect flags reserved bit not set to 0");
    fail_if(reader, !(flags & CONNECT_WILL) && (out->will.qos || out->will.is_retained),
            "Will QoS or Will Retain is set without the Will flag");
    fail_if(reader, out->will.qos > 2, "Will QoS can be 0, 1 or 2");
    fail_if(reader, (flags & CONNECT_PASSWORD) && !(flags & CONNECT_USER),
            "password flag set but username flag is not");
    out->keep_alive_s = read_u16(reader);
    out->client_id = read_string(reader);
    refuse_if(reader, out->client_id.len == 0 && !out->is_clean, MQTT_BAD_CLIENT_ID,
              "when client ID is empty, clean session flag must be set to 1");
    refuse_if(reader, !is_client_id(out->client_id), MQTT_BAD_CLIENT_ID,
              "invalid character in client ID");
    if (reader->error.code == MQTT_BAD_CLIENT_ID)
        reader->error.client_id = out->client_id;
    if (flags & CONNECT_WILL) {
        out->will.topic = read_topic(reader);
        out->will.payload = read_string(reader);
    }
    if (flags & CONNECT_USER) {
        out->user = read_string(reader);
        refuse_if(reader, out->user.len == 0, MQTT_BAD_USER, "empty user name not allowed");
        refuse_if(reader, !is_text(out->user), MQTT_BAD_USER,
                  "invalid utf8 or null character in user name");
    }
    if (flags & CONNECT_PASSWORD)
        out->password = read_string(reader);
    fail_if(reader, reader->rest.len > 0, "CONNECT is longer than its fields");
}

static void read_publish(Reader *reader, unsigned flags, MqttPublish *out) {
    fail_if(reader, !mqtt_publish_set_flags(out, flags), "QoS=3 is invalid in MQTT");
    out->topic = read_topic(reader);
    out->id = out->qos ? read_id(reader) : 0;
    out->payload = reader->rest;
}

static void read_filters(Reader *reader, MqttPacket *out) {
    out->id = read_id(reader);
    out->filters = reader->rest;
    fail_if(reader, reader->rest.len == 0, "packet must contain at least 1 topic filter");
    while (reader->rest.len > 0) {
        (void)read_topic(reader);
        if (out->type == MQTT_SUBSCRIBE)
            fail_if(reader, read_u8(reader) > 2, "subscribe QoS value must be 0, 1 or 2");
    }
}

static void read_body(Reader *reader, unsigned flags, MqttPacket *out) {
    out->id = 0;
    if (out->type == MQTT_PUBLISH)
        read_publish(reader, flags, &out->publish);
    else if (out->type == MQTT_CONNECT)
        read_connect(reader, &out->connect);
    else if (out->type == MQTT_SUBSCRIBE || out->type == MQTT_UNSUBSCRIBE)
        read_filters(reader, out);
    else if (reader->rest.len > 0)
        out->id = read_id(reader);
}

/* False: it is incomplete or malformed. */
static bool read_length(Reader *reader, size_t *out_length) {
    size_t length = 0;
    for (unsigned i = 0; i < LENGTH_BYTES_MAX; i++) {
        if (reader->rest.len == 0)
            return false;
        uint8_t digit = read_u8(reader);
        length |= (size_t)(digit & 0x7f) << 7 * i;
        if (digit < 0x80) {
            *out_length = length;
            return true;
        }
    }
    fail_if(reader, true, "malformed variable int");
    return false;
}

Status mqtt_parse(Slice data, MqttPacket *out, size_t *out_size, MqttError *out_error) {
    Reader reader = {.rest = data};
    Status status = ERR_AGAIN;
    size_t length;

    *out_size = 0;
    if (data.len == 0)
        return ERR_AGAIN;
    const int first = read_u8(&reader), type = first >> 4, flags = first & 0xf;
    fail_if(&reader, !TYPES[type].is_of_clients, "received unknown packet type");
    fail_if(&reader, TYPES[type].flags != ANY && TYPES[type].flags != flags,
            "invalid fixed header flags");
    if (read_length(&reader, &length)) {
        fail_if(&reader, TYPES[type].length != ANY && (size_t)TYPES[type].length != length,
                "invalid remaining length");
        *out_size = data.len - reader.rest.len + length;
        if (!reader.error.text && length <= reader.rest.len) {
            reader.rest.len = length;
            out->type = (MqttType)type;
            read_body(&reader, flags, out);
            status = OK;
        }
    }
    *out_error = reader.error;
    return reader.error.text ? ERR_SYNTAX : status;
}

bool mqtt_cut_filter(MqttPacket *packet, Slice *out_filter, uint8_t *out_qos) {
    Reader reader = {.rest = packet->filters};
    if (reader.rest.len == 0)
        return false;
    *out_filter = read_string(&reader);
    *out_qos = packet->type == MQTT_SUBSCRIBE ? read_u8(&reader) : 0;
    packet->filters = reader.rest;
    return true;
}

const char *mqtt_type_name(MqttType type) {
    return TYPES[type].name;
}

unsigned mqtt_publish_flags(const MqttPublish *publish) {
    return publish->is_duplicate << 3 | publish->qos << 1 | publish->is_retained;
}

bool mqtt_publish_set_flags(MqttPublish *publish, unsigned flags) {
    publish->is_duplicate = flags & 8;
    publish->qos = flags >> 1 & 3;
    publish->is_retained = flags & 1;
    return publish->qos <= 2 && flags <= 0xf;
}

static char *put_head(char *to, MqttType type, unsigned flags, size_t length) {
    *to++ = (char)(type << 4 | flags);
    for (; length >= 0x80; length >>= 7)
        *to++ = (char)(length | 0x80);
    *to++ = (char)length;
    return to;
}

static char *put_u16(char *to, size_t number) {
    *to++ = (char)(number >> 8);
    *to++ = (char)number;
    return to;
}

size_t mqtt_write_publish_head(char *out, const MqttPublish *publish) {
    const Slice topic = publish->topic;
    size_t length = 2 + topic.len + (publish->qos ? 2 : 0) + publish->payload.len;
    char *to = put_u16(put_head(out, MQTT_PUBLISH, mqtt_publish_flags(publish), length), topic.len);
    to = mempcpy(to, topic.ptr, topic.len);
    return (size_t)((publish->qos ? put_u16(to, publish->id) : to) - out);
}

void mqtt_write_publish(Buf *out, const MqttPublish *publish) {
    char *head = buf_reserve(out, MQTT_PUBLISH_HEAD_BYTES + publish->topic.len);
    out->len += mqtt_write_publish_head(head, publish);
    buf_append(out, publish->payload);
}

size_t mqtt_write_ack(char out[MQTT_ACK_BYTES_MAX], MqttType type, uint16_t number) {
    const size_t length = type == MQTT_PINGRESP ? 0 : 2;
    (void)put_u16(put_head(out, type, TYPES[type].flags, length), number);
    return 2 + length;
}

uint16_t mqtt_connack(MqttCode code, bool is_session_present) {
    return (uint16_t)(is_session_present << 8 | code);
}

void mqtt_write_suback(Buf *out, uint16_t id, Slice codes) {
    char *start = buf_reserve(out, 1 + LENGTH_BYTES_MAX + 2);
    out->len += (size_t)(put_u16(put_head(start, MQTT_SUBACK, 0, 2 + codes.len), id) - start);
    buf_append(out, codes);
}
