/* In this file, an MqttPublish that is named `message` has its topic converted to a subject, with
 * mappings applied. */
#include "front/mqtt/inbound.h"

#include "base/hash.h"
#include "base/mem.h"
#include "front/mqtt/mqtt_client.h"
#include "front/mqtt/retained.h"
#include "front/mqtt/session.h"
#include "proto/headers.h"
#include "proto/json_members.h"
#include "proto/mqtt_topic.h"
#include "proto/sparkplug.h"
#include "stream/call/jetstream_root.h"

enum {
    /* On their way to the streams. At either limit the client is not read. */
    RECEIPTS_MAX = 1024,
    RECEIPT_BYTES_MAX = 4 * 1024 * 1024,
    /* Held messages that stay in memory too. Others are loaded when their PUBREL comes. */
    CACHED_BYTES_MAX = 1024 * 1024,
};

#define QOS_HEADERS(qos) "NATS/1.0\r\n" HEADER_QOS ":" qos "\r\n"
static const Slice HEADERS[] = {LIT(QOS_HEADERS("0") "\r\n"), LIT(QOS_HEADERS("1") "\r\n"),
                                LIT(QOS_HEADERS("2") "\r\n")};

typedef struct Receipt {
    Link link;
    Session *session;
    MqttType type; /* MQTT_NONE: nothing is sent */
    uint16_t id;
    unsigned waits; /* open requests, and one while it is being made */
    size_t bytes;
    uint64_t held_seq; /* to be deleted when the message is stored; 0 = none */
} Receipt;

typedef struct Held {
    Session *session;
    enum { HELD_STORING, HELD_STORED, HELD_RELEASING } state;
    uint64_t seq;
    MqttPublish message;
    char *cache; /* of its subject and payload; NULL: they have to be loaded */
} Held;

void inbound_init(Inbound *inbound) {
    *inbound = (Inbound){0};
    list_init(&inbound->receipts);
}

static void uncache(Inbound *inbound, Held *held) {
    if (held->cache)
        inbound->cached_bytes -= held->message.topic.len + held->message.payload.len;
    mem_free(held->cache);
    held->cache = NULL;
}

static void held_free(Inbound *inbound, Held *held) {
    uncache(inbound, held);
    mem_free(held);
}

void inbound_done(Inbound *inbound) {
    uint64_t id;
    void *held;

    LIST_FOR_EACH(link, &inbound->receipts) {
        mem_free(CONTAINER_OF(link, Receipt, link));
    }
    for (size_t i = 0; map64_next(&inbound->held, &i, &id, &held);)
        held_free(inbound, held);
    map64_done(&inbound->held);
    inbound_init(inbound);
}

/* Receipts. */

static void settle(Receipt *receipt);

static bool is_full(const Inbound *inbound) {
    return inbound->receipt_count >= RECEIPTS_MAX || inbound->receipt_bytes >= RECEIPT_BYTES_MAX;
}

static Receipt *receipt_new(Session *session, MqttType type, const MqttPublish *message) {
    Receipt *receipt = mem_alloc(sizeof *receipt);
    *receipt = (Receipt){.session = session,
                         .type = type,
                         .id = message->id,
                         .waits = 1,
                         .bytes = message->topic.len + message->payload.len};
    list_push_back(&session->inbound.receipts, &receipt->link);
    session->inbound.receipt_count++;
    session->inbound.receipt_bytes += receipt->bytes;
    return receipt;
}

static void acknowledge(Session *session, MqttType type, uint16_t id) {
    settle(receipt_new(session, type, &(MqttPublish){.id = id}));
}

static void send_receipts(Session *session) {
    Inbound *inbound = &session->inbound;
    const bool was_full = is_full(inbound);

    LIST_FOR_EACH(link, &inbound->receipts) {
        Receipt *receipt = CONTAINER_OF(link, Receipt, link);
        if (receipt->waits > 0)
            break;
        if (session->client && receipt->type != MQTT_NONE)
            mqtt_client_send_ack(session->client, receipt->type, receipt->id);
        inbound->receipt_count--;
        inbound->receipt_bytes -= receipt->bytes;
        list_remove(link);
        mem_free(receipt);
    }
    if (was_full && !is_full(inbound) && session->client)
        client_resume(session->client->base);
}

static bool has_text(const Answer *answer, Slice text) {
    return slice_find_slice(answer->error, text) < answer->error.len;
}

static void on_held_deleted(void *cookie, const Answer *answer) {
    Receipt *receipt = cookie;
    Inbound *inbound = &receipt->session->inbound;
    const bool was_gone =
        answer->code == CODE_NO_SEQUENCE ||
        (answer->code == CODE_DELETE_FAILED && has_text(answer, LIT("no message found")));

    if (answer->error.len && !was_gone)
        session_fail(receipt->session, "unable to delete a held QoS2 message", answer->error);
    held_free(inbound, map64_remove(&inbound->held, receipt->id));
    settle(receipt);
}

/* One of the things that receipt waits for has ended. */
static void settle(Receipt *receipt) {
    Session *session = receipt->session;
    if (--receipt->waits > 0)
        return;
    if (receipt->held_seq && !session->has_failed) {
        receipt->waits++;
        job_delete(&session->job, on_held_deleted, receipt, HELD_STREAM, receipt->held_seq);
        receipt->held_seq = 0;
        return;
    }
    send_receipts(session);
}

static void on_stored(void *cookie, const Answer *answer) {
    Receipt *receipt = cookie;
    Session *session = receipt->session;
    const Slice error = answer->error.len ? answer->error : LIT("the answer is not a stream's");

    if (answer->error.len || answer->seq == 0) {
        if (receipt->type == MQTT_NONE && session->client && answer->code)
            CLIENT_LOG(session->client->base, LOG_ERROR, "unable to store retained message: %.*s",
                       SLICE_ARG(error));
        else
            session_fail(session, "unable to store a message", error);
    }
    settle(receipt);
}

/* Publishing. */

static void on_tombstone_stored(void *cookie, const Answer *answer) {
    Receipt *receipt = cookie;
    if (answer->error.len == 0)
        job_delete(&receipt->session->job, NULL, NULL, RETAINED_STREAM, answer->seq);
    on_stored(receipt, answer);
}

/* A Sparkplug birth is kept as a certificate instead. It must not have the retain flag. */
static bool is_to_be_retained(const MqttPublish *message) {
    return message->is_retained != (sparkplug_kind(message->topic) == SPARKPLUG_BIRTH);
}

/* The sweeper deletes the messages of names that the configuration lacks. */
static Slice retained_source(const AuthUser *user) {
    return user->key ? (Slice){0} : user->name;
}

static void retain(Receipt *receipt, const MqttPublish *message) {
    Session *session = receipt->session;
    RetainedMessage retained = {.subject = message->topic,
                                .payload = message->payload,
                                .origin = broker_origin(session->broker),
                                .source = retained_source(client_user(session->client->base)),
                                .flags = mqtt_publish_flags(message) | 1};
    if (!message->is_retained) {
        retained.subject = turn_printf(session_worker(session), SPARKPLUG_CERTIFICATES "%.*s",
                                       SLICE_ARG(message->topic));
        if (message->payload.len)
            requests_tell(session->job.requests, retained.subject, message->payload);
    }
    receipt->waits++;
    retained_store(&session->job, message->payload.len ? on_stored : on_tombstone_stored, receipt,
                   &retained);
}

/* Sequences begin anew when somebody deletes $MQTT_qos2in. This tells the messages apart then. */
static uint32_t fingerprint(const Session *session, const MqttPublish *message) {
    uint32_t crc = crc32c(message->id, session->hash, sizeof session->hash);
    crc = crc32c(crc, message->topic.ptr, message->topic.len);
    return crc32c(crc, message->payload.ptr, message->payload.len);
}

/* Returns the subject in the stream. */
static Slice store(Receipt *receipt, const MqttPublish *message) {
    const Slice prefix = LIT(MESSAGES_PREFIX);
    Worker *home = session_worker(receipt->session);
    char *subject = arena_alloc(home->turn, prefix.len + message->topic.len);
    memcpy(mempcpy(subject, prefix.ptr, prefix.len), message->topic.ptr, message->topic.len);
    Message stored = {.subject = slice_from(subject, prefix.len + message->topic.len),
                      .headers = HEADERS[message->qos],
                      .payload = message->payload};

    /* After a crash the client repeats its PUBREL, and the stream knows the message by this ID. */
    if (receipt->held_seq)
        stored.headers = turn_printf(home, QOS_HEADERS("2") "Nats-Msg-Id:q2-%llu-%x\r\n\r\n",
                                     (unsigned long long)receipt->held_seq,
                                     fingerprint(receipt->session, message));
    receipt->waits++;
    job_store(&receipt->session->job, on_stored, receipt, LIT(REPLY_STORED), &stored);
    return stored.subject;
}

void inbound_on_crossing(Port *port, Account *exporter, const Message *message) {
    JetStream *js = port->home->jetstream;
    Slice qos;
    if (!header_get(message->headers, LIT(HEADER_QOS), &qos) || qos.ptr[0] == '0' || !js ||
        !jetstream_find(js, exporter, LIT(MESSAGES_STREAM)))
        return;
    const Message stored = {
        .subject = turn_printf(port->home, MESSAGES_PREFIX "%.*s", SLICE_ARG(message->subject)),
        .headers = message->headers,
        .payload = message->payload};
    (void)bus_publish(exporter, stored.subject, &stored, NULL);
}

/* False: a mapping drops it, or the client may not publish it. Below "$MQTT." a client would write
 * messages of any topic, and the sessions of others, straight to the streams. */
static bool may_publish(Client *client, Slice subject) {
    if (!slice_starts_with(subject, LIT(MQTT_PREFIX)))
        return subject.len > 0 && client_may_publish(client_port(client), subject, true);
    CLIENT_LOG(client, LOG_ERROR, "Publish Violation - Subject \"%.*s\"", SLICE_ARG(subject));
    return false;
}

static bool publish_on_bus(Client *client, const MqttPublish *message) {
    MessageCopy copy = {0};
    const Message live = {
        .subject = message->topic,
        .headers = HEADERS[message->qos],
        .payload = message->payload,
        .from = client_port(client),
        .owner = conn_share_input(client_conn(client), message->payload),
        .copy = message->payload.len >= CLIENT_SHARED_PAYLOAD_BYTES ? &copy : NULL,
    };

    client_count_in(client, live.headers.len + live.payload.len);
    if (!may_publish(client, live.subject))
        return false;
    (void)bus_publish(client_account(client), live.subject, &live, client_port(client));
    shared_unref(copy.owner);
    return true;
}

/* MQTT 3.1.1 cannot refuse a message: one that is not permitted is acknowledged all the same. */
static void pass_on(Session *session, const MqttPublish *message, MqttType ack, uint64_t held_seq) {
    Client *client = session->client->base;
    const bool is_published = publish_on_bus(client, message);
    const bool is_retained = is_published && is_to_be_retained(message);
    Slice busiest = message->topic;

    if (message->qos > 0 || is_retained) {
        Receipt *receipt = receipt_new(session, ack, message);
        receipt->held_seq = held_seq;
        if (is_retained)
            retain(receipt, message);
        if (is_published && message->qos > 0)
            busiest = store(receipt, message);
        settle(receipt);
    }
    if (is_published && client_is_open(client))
        client_stall_if_congested(client, busiest, message->payload.len);
}

/* QoS 2. */

static Slice held_subject(const Session *session, uint16_t id) {
    return turn_printf(session_worker(session), HELD_PREFIX "%.*s.%u", SLICE_ARG(session->id), id);
}

static Held *held_new(Session *session, uint16_t id) {
    Held *held = mem_alloc(sizeof *held);
    *held = (Held){.session = session, .state = HELD_STORING, .message.id = id};
    map64_put(&session->inbound.held, id, held);
    return held;
}

static void cache(Inbound *inbound, Held *held, const MqttPublish *message) {
    const Slice subject = message->topic, payload = message->payload;
    if (inbound->cached_bytes + subject.len + payload.len > CACHED_BYTES_MAX)
        return;
    inbound->cached_bytes += subject.len + payload.len;
    held->cache = mem_alloc(subject.len + payload.len);
    held->message = *message;
    held->message.topic.ptr = memcpy(held->cache, subject.ptr, subject.len);
    held->message.payload.ptr = memcpy(held->cache + subject.len, payload.ptr, payload.len);
}

static void on_held(void *cookie, const Answer *answer) {
    Receipt *receipt = cookie;
    Inbound *inbound = &receipt->session->inbound;
    Held *held = map64_get(&inbound->held, receipt->id);

    held->state = HELD_STORED;
    held->seq = answer->seq;
    if (has_text(answer, LIT("maximum messages per subject exceeded"))) {
        uncache(inbound, held); /* an earlier connection has sent it: that copy counts */
        settle(receipt);
    } else {
        on_stored(receipt, answer);
    }
}

/* unmapped: the subject that the client has named. */
static Slice held_headers(Worker *home, const MqttPublish *message, Slice unmapped) {
    const Slice mapped = unmapped.ptr == message->topic.ptr
                             ? LIT("")
                             : turn_printf(home, HEADER_MAPPED ":%.*s\r\n", SLICE_ARG(unmapped));
    return turn_printf(home, QOS_HEADERS("2%x") HEADER_SUBJECT ":%.*s\r\n%.*s\r\n",
                       mqtt_publish_flags(message), SLICE_ARG(message->topic), SLICE_ARG(mapped));
}

static bool hold(Session *session, const MqttPublish *message, Slice headers) {
    const Held *held = map64_get(&session->inbound.held, message->id);
    if (held && held->state == HELD_RELEASING)
        return false;
    if (held || !may_publish(session->client->base, message->topic)) {
        acknowledge(session, MQTT_PUBREC, message->id);
        return true;
    }
    const Message stored = {.subject = held_subject(session, message->id),
                            .headers = headers,
                            .payload = message->payload};
    cache(&session->inbound, held_new(session, message->id), message);
    job_store(&session->job, on_held, receipt_new(session, MQTT_PUBREC, message), LIT(REPLY_STORED),
              &stored);
    client_stall_if_congested(session->client->base, stored.subject, message->payload.len);
    return true;
}

/* Less strict than subject_is_valid: any level of a topic may be ">". */
static bool is_one_word(Slice subject) {
    for (size_t i = 0; i < subject.len; i++)
        if (strchr(" \t\r\n\f", subject.ptr[i]))
            return false;
    return true;
}

static bool parse_held(const Answer *loaded, MqttPublish *out) {
    Slice qos;
    if (!header_get(loaded->headers, LIT(HEADER_QOS), &qos) || qos.ptr[0] != '2' ||
        !header_get(loaded->headers, LIT(HEADER_SUBJECT), &out->topic))
        return false;
    out->qos = 2;
    out->is_retained = flags_parse(slice_from_at(qos, 1)) & 1;
    out->payload = loaded->payload;
    return out->topic.len <= MQTT_SUBJECT_BYTES_MAX && is_one_word(out->topic);
}

static void on_held_loaded(void *cookie, const Answer *answer) {
    Held *held = cookie;
    Session *session = held->session;
    MqttPublish message = {.id = held->message.id};

    if (!session->client)
        return;
    if (answer->code == CODE_NO_MESSAGE) {
        held_free(&session->inbound, map64_remove(&session->inbound.held, message.id));
        acknowledge(session, MQTT_PUBCOMP, message.id);
    } else if (answer->error.len) {
        session_fail(session, "unable to load a held QoS2 message", answer->error);
    } else if (answer->seq && parse_held(answer, &message)) {
        pass_on(session, &message, MQTT_PUBCOMP, answer->seq);
    } else {
        job_delete(&session->job, NULL, NULL, HELD_STREAM, answer->seq);
        session_fail(session, "deleting a held QoS2 message", LIT("it is malformed"));
    }
    session->inbound.is_loading = false;
    if (session->client)
        client_resume(session->client->base);
}

static bool must_wait(const Inbound *inbound) {
    return is_full(inbound) || inbound->is_loading;
}

bool inbound_on_pubrel(Session *session, uint16_t id) {
    Held *held = map64_get(&session->inbound.held, id);
    if (must_wait(&session->inbound) || (held && held->state == HELD_STORING))
        return false;
    if (held && held->state == HELD_RELEASING) {
        acknowledge(session, MQTT_PUBCOMP, id);
        return true;
    }
    if (!held)
        held = held_new(session, id);
    held->state = HELD_RELEASING;
    if (held->cache) {
        pass_on(session, &held->message, MQTT_PUBCOMP, held->seq);
        uncache(&session->inbound, held);
    } else {
        session->inbound.is_loading = true;
        job_load(&session->job, on_held_loaded, held, HELD_STREAM, held_subject(session, id));
    }
    return true;
}

static void on_purged(void *cookie, const Answer *answer) {
    if (answer->error.len)
        session_fail(cookie, "unable to delete held QoS2 messages", answer->error);
}

void inbound_purge(Session *session) {
    Slice filter =
        turn_printf(session_worker(session), HELD_PREFIX "%.*s.*", SLICE_ARG(session->id));
    Buf body = {0};
    buf_append_char(&body, '{');
    json_add_text(&body, "filter", filter);
    buf_append_char(&body, '}');
    job_call(&session->job, on_purged, session, buf_slice(&body), "STREAM.PURGE." HELD_STREAM);
    buf_done(&body);
}

/* Packets. */

const char *inbound_convert_topic(Slice topic, Buf *out) {
    Status status = mqtt_topic_to_subject(topic, false, out);
    if (status == ERR_SYNTAX)
        return "wildcards not allowed in publish's topic";
    if (status != OK)
        return "character not supported for MQTT topics";
    return out->len > MQTT_SUBJECT_BYTES_MAX ? "topic is too long" : NULL;
}

static Slice map_subject(Client *client, Slice subject) {
    Slice mapped = account_map_subject(client_account(client), subject);
    return mapped.ptr == subject.ptr ? subject
                                     : arena_copy(client_conn(client)->home->turn, mapped);
}

bool inbound_on_publish(Session *session, const MqttPublish *publish) {
    MqttClient *client = session->client;
    Buf *subject = &session->broker->brokers->subject;
    MqttPublish message = *publish;

    if (must_wait(&session->inbound))
        return false;
    buf_clear(subject);
    const char *why = publish->qos == 2 && session_settings(session)->rejects_qos2
                          ? "QoS=2 is disabled for PUBLISH messages"
                          : inbound_convert_topic(publish->topic, subject);
    if (why) {
        mqtt_client_fail(client, "%s: \"%.*s\"", why, SLICE_ARG(slice_first(publish->topic, 256)));
        return true;
    }
    message.topic = map_subject(client->base, buf_slice(subject));
    const Slice headers = message.qos == 2
                              ? held_headers(session_worker(session), &message, buf_slice(subject))
                              : HEADERS[message.qos];
    if (headers.len + message.payload.len > client_payload_max(client->base))
        mqtt_client_refuse_size(client, headers.len + message.payload.len);
    else if (message.qos == 2)
        return hold(session, &message, headers);
    else
        pass_on(session, &message, message.qos ? MQTT_PUBACK : MQTT_NONE, 0);
    return true;
}

bool inbound_on_ping(Session *session) {
    if (must_wait(&session->inbound))
        return false;
    acknowledge(session, MQTT_PINGRESP, 0);
    return true;
}

void inbound_publish_will(Session *session, const MqttPublish *will) {
    Client *client = session->client->base;
    MqttPublish message = *will;
    message.topic = map_subject(client, will->topic);
    if (HEADERS[will->qos].len + will->payload.len > client_payload_max(client))
        CLIENT_LOG(client, LOG_ERROR, "maximum payload exceeded by the Will");
    else
        pass_on(session, &message, MQTT_NONE, 0);
}
