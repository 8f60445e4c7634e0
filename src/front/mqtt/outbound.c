#include "front/mqtt/outbound.h"

#include "base/hash.h"
#include "base/mem.h"
#include "bus/denials.h"
#include "front/mqtt/durables.h"
#include "front/mqtt/mqtt_client.h"
#include "front/mqtt/subscriptions.h"
#include "proto/headers.h"
#include "proto/mqtt_topic.h"
#include "proto/sparkplug.h"
#include "proto/subject.h"

enum {
    /* Deferred messages beyond this keep their place, and are loaded again. */
    DEFERRED_BYTES_MAX = 4 * 1024 * 1024,
    LOADS_MAX = 64, /* at a time */
    /* Unacknowledged retained messages beyond this are not sent again. */
    RETAINED_BYTES_MAX = 16 * 1024 * 1024,
    /* With its ack subject and its slots in the maps. */
    DELIVERY_BYTES = 384,
    /* A session remembers a received message for so many ack waits, or until so many times
     * max_ack_pending have followed it. */
    RECEIVED_SPAN = 2,
};

#define ACK_PREFIX LIT("$JS.ACK.")

typedef enum DeliveryState {
    DEFERRED,
    LOADING,   /* deferred, and the stream is asked for its copy */
    ABANDONED, /* its consumer was deleted meanwhile */
    IN_FLIGHT, /* this connection has sent the PUBLISH */
    SUSPENDED, /* an earlier one has */
    RELEASED,  /* PUBREC has come */
    COMPLETED, /* PUBCOMP has come before the stream has confirmed the PUBREL */
} DeliveryState;

typedef struct Delivery {
    Link link;
    Session *session;
    uint64_t consumer; /* hash of its inbox */
    uint64_t seq;      /* in $MQTT_msgs; 0: a retained message, or only a PUBREL is known */
    uint64_t sent_ns;  /* when this connection got its PUBLISH, or then its PUBREL; 0: not yet */
    DeliveryState state;
    uint16_t id;
    uint8_t qos;
    bool is_storing;         /* its PUBREL */
    char *ack, *release_ack; /* subjects that acknowledge the message, the PUBREL; NULL = none */
    Buf copy;                /* subject and payload, if deferred or retained */
    size_t subject_len, counted_bytes;
    size_t message_bytes; /* with subject_hash: of one that has overflowed */
    uint64_t subject_hash;
} Delivery;

void outbound_init(Outbound *outbound) {
    *outbound = (Outbound){0};
    list_init(&outbound->sent);
    list_init(&outbound->deferred);
    list_init(&outbound->overflow);
}

static Delivery *delivery_new(Session *session, uint64_t consumer, uint64_t seq, uint8_t qos) {
    Delivery *delivery = mem_alloc(sizeof *delivery);
    *delivery = (Delivery){.session = session, .consumer = consumer, .seq = seq, .qos = qos};
    list_push_back(&session->outbound.deferred, &delivery->link);
    if (seq)
        map64_put(&session->outbound.by_message, consumer + seq, delivery);
    return delivery;
}

static void set_state(Delivery *delivery, DeliveryState state) {
    Outbound *outbound = &delivery->session->outbound;
    outbound->in_flight += (state == IN_FLIGHT) - (delivery->state == IN_FLIGHT);
    delivery->state = state;
    delivery->sent_ns = state == IN_FLIGHT ? session_worker(delivery->session)->now_ns : 0;
}

/* A consumer repeats what is pending for a NAK, for a new subscriber and under a new leader, and
 * these may come together. A connection needs a packet again only when ack_wait is over; half of it
 * allows for the time between the consumer and the session. */
static bool was_just_sent(const Delivery *delivery) {
    const Session *session = delivery->session;
    return delivery->sent_ns && session_worker(session)->now_ns - delivery->sent_ns <
                                    session_settings(session)->ack_wait_ns / 2;
}

static size_t *bytes_of(const Delivery *delivery) {
    Outbound *outbound = &delivery->session->outbound;
    return delivery->seq ? &outbound->deferred_bytes : &outbound->retained_bytes;
}

static void count_copy(Delivery *delivery, size_t bytes) {
    *bytes_of(delivery) = *bytes_of(delivery) - delivery->counted_bytes + bytes;
    delivery->counted_bytes = bytes;
}

static void keep_copy(Delivery *delivery, Slice subject, Slice payload) {
    buf_reserve(&delivery->copy, subject.len + payload.len);
    buf_append(&delivery->copy, subject);
    buf_append(&delivery->copy, payload);
    delivery->subject_len = subject.len;
    count_copy(delivery, DELIVERY_BYTES + delivery->copy.len);
}

static void drop_copy(Delivery *delivery) {
    count_copy(delivery, 0);
    buf_done(&delivery->copy);
}

static void move_to(List *list, Delivery *delivery) {
    list_remove(&delivery->link);
    list_push_back(list, &delivery->link);
}

static void delivery_free(Delivery *delivery) {
    Outbound *outbound = &delivery->session->outbound;
    set_state(delivery, COMPLETED);
    drop_copy(delivery);
    list_remove(&delivery->link);
    if (delivery->id)
        map64_remove(&outbound->by_id, delivery->id);
    if (delivery->seq)
        map64_remove(&outbound->by_message, delivery->consumer + delivery->seq);
    mem_free(delivery->ack);
    mem_free(delivery->release_ack);
    mem_free(delivery);
}

/* act may free the delivery. */
static void for_each(Outbound *outbound, void (*act)(Delivery *delivery)) {
    LIST_FOR_EACH(link, &outbound->sent) {
        act(CONTAINER_OF(link, Delivery, link));
    }
    LIST_FOR_EACH(link, &outbound->deferred) {
        act(CONTAINER_OF(link, Delivery, link));
    }
    LIST_FOR_EACH(link, &outbound->overflow) {
        act(CONTAINER_OF(link, Delivery, link));
    }
}

void outbound_done(Outbound *outbound) {
    for_each(outbound, delivery_free);
    map64_done(&outbound->by_id);
    map64_done(&outbound->by_message);
    map64_done(&outbound->received[0]);
    map64_done(&outbound->received[1]);
    buf_done(&outbound->skipped);
    outbound_init(outbound);
}

size_t outbound_bytes(const Outbound *outbound) {
    return outbound->retained_bytes +
           (outbound->by_id.len + outbound->by_message.len) * DELIVERY_BYTES / 2 +
           (outbound->by_id.cap + outbound->by_message.cap + outbound->received[0].cap +
            outbound->received[1].cap) *
               sizeof(Map64Slot);
}

static void set_id(Delivery *delivery, uint16_t id) {
    Outbound *outbound = &delivery->session->outbound;
    delivery->id = id;
    map64_put(&outbound->by_id, id, delivery);
    move_to(&outbound->sent, delivery);
}

static bool has_free_id(const Outbound *outbound) {
    return outbound->by_id.len < UINT16_MAX;
}

static void take_next_id(Delivery *delivery) {
    Outbound *outbound = &delivery->session->outbound;
    Delivery *owner;
    do {
        outbound->last_id = (uint16_t)(outbound->last_id % UINT16_MAX + 1);
        owner = map64_get(&outbound->by_id, outbound->last_id);
    } while (owner && owner->state != SUSPENDED);
    if (owner) /* it has not come again in a whole round: its stream has dropped it */
        delivery_free(owner);
    set_id(delivery, outbound->last_id);
    set_state(delivery, IN_FLIGHT);
}

static void set_ack(char **ack, Slice subject) {
    mem_free(*ack);
    *ack = slice_to_text(subject);
}

/* The consumer may deliver inside this call: the caller holds no delivery that it could change. */
static void send_ack(Session *session, char *ack) {
    if (ack)
        requests_tell(session->job.requests, slice_of_text(ack), (Slice){0});
    mem_free(ack);
}

static char *take(char **ack) {
    char *taken = *ack;
    *ack = NULL;
    return taken;
}

/* What the client has received. */

/* Sequences begin anew when somebody deletes the stream, so the key has the message's time too: the
 * last token but one of its ack subject. */
static uint64_t received_key(uint64_t consumer, uint64_t seq, Slice ack) {
    return consumer + seq + hash_slice(subject_token(ack, subject_token_count(ack) - 2));
}

static void note_received(const Delivery *delivery) {
    Session *session = delivery->session;
    Outbound *outbound = &session->outbound;
    const MqttSettings *settings = session_settings(session);
    const uint64_t now_ns = session_worker(session)->now_ns;

    if (outbound->received[0].len >= (size_t)RECEIVED_SPAN * settings->max_ack_pending ||
        (now_ns - outbound->received_since_ns) / RECEIVED_SPAN >= settings->ack_wait_ns) {
        map64_done(&outbound->received[1]);
        outbound->received[1] = outbound->received[0];
        outbound->received[0] = (Map64){0};
        outbound->received_since_ns = now_ns;
    }
    map64_put(&outbound->received[0],
              received_key(delivery->consumer, delivery->seq, slice_of_text(delivery->ack)),
              session);
}

static bool was_received(const Outbound *outbound, uint64_t consumer, uint64_t seq, Slice ack) {
    const uint64_t key = received_key(consumer, seq, ack);
    return map64_get(&outbound->received[0], key) || map64_get(&outbound->received[1], key);
}

/* Sending. */

/* Empty: MQTT has no topic for it. Borrowed until the next call. */
static Slice topic_of(const Session *session, Slice subject) {
    Buf *topic = &session->broker->brokers->topic;
    buf_clear(topic);
    mqtt_subject_to_topic(subject, topic);
    return mqtt_topic_is_valid(buf_slice(topic)) ? buf_slice(topic) : (Slice){0};
}

/* publish lacks only its topic and payload. */
static void send_message(Session *session, MqttPublish *publish, Slice subject,
                         const Message *message) {
    const SparkplugKind kind = sparkplug_kind(subject);
    const Message *held = NULL;
    Message with_hold;
    Buf stamped = {0};

    publish->topic = topic_of(session, subject);
    publish->payload = message->payload;
    publish->is_retained |= kind == SPARKPLUG_CERTIFICATE && publish->qos == 0;
    if (publish->topic.len == 0)
        return;
    if (kind == SPARKPLUG_DEATH) {
        sparkplug_stamp(message->payload, (uint64_t)clock_wall_ns() / NS_PER_MS, &stamped);
        publish->payload = buf_slice(&stamped);
    } else if (message->payload.len >= CLIENT_SHARED_PAYLOAD_BYTES &&
               (held = message_with_owner(message, &with_hold))) {
        publish->payload = held->payload;
    }
    mqtt_client_send(session->client, publish, held ? held->owner : NULL);
    client_count_out(session->client->base, message->headers.len + message->payload.len);
    if (stamped.ptr)
        buf_done(&stamped);
}

static bool has_room(const Session *session) {
    return session->outbound.in_flight < session_settings(session)->max_ack_pending &&
           has_free_id(&session->outbound);
}

static bool is_connected(const Session *session) {
    return session->client && session->client->is_connected;
}

/* Deferred messages have DUP too, as with nats-server, which lets the consumer repeat them. */
static void send_copy(const Delivery *delivery) {
    const Slice copy = buf_slice(&delivery->copy);
    MqttPublish publish = {.id = delivery->id,
                           .qos = delivery->qos,
                           .is_duplicate = true,
                           .is_retained = delivery->seq == 0};
    send_message(delivery->session, &publish, slice_first(copy, delivery->subject_len),
                 &(Message){.payload = slice_from_at(copy, delivery->subject_len)});
}

static bool may_load(const Session *session) {
    const Outbound *outbound = &session->outbound;
    return !list_is_empty(&outbound->overflow) && is_connected(session) &&
           outbound->loads < LOADS_MAX && outbound->deferred_bytes <= DEFERRED_BYTES_MAX;
}

static void send_deferred(Session *session) {
    LIST_FOR_EACH(link, &session->outbound.deferred) {
        Delivery *delivery = CONTAINER_OF(link, Delivery, link);
        if (!is_connected(session) || !has_room(session) || delivery->state != DEFERRED)
            break;
        take_next_id(delivery);
        send_copy(delivery);
        drop_copy(delivery);
    }
    if (may_load(session))
        job_wake(&session->job);
}

static bool is_next(const Delivery *delivery) {
    const Outbound *outbound = &delivery->session->outbound;
    return outbound->deferred.next == &delivery->link && list_is_empty(&outbound->overflow);
}

static void defer(Delivery *delivery, Slice subject, Slice payload) {
    Outbound *outbound = &delivery->session->outbound;
    if (outbound->deferred_bytes <= DEFERRED_BYTES_MAX && list_is_empty(&outbound->overflow)) {
        keep_copy(delivery, subject, payload);
        return;
    }
    delivery->subject_hash = hash_slice(subject);
    delivery->message_bytes = subject.len + payload.len;
    move_to(&outbound->overflow, delivery);
}

/* The stream's limits may have removed the message. If the stream was created again, the sequence
 * may be that of a message which the client must not see. */
static void on_loaded(void *cookie, const Answer *answer) {
    Delivery *delivery = cookie;
    Session *session = delivery->session;
    const Slice subject = slice_from_at(answer->subject, LIT(MESSAGES_PREFIX).len);
    const bool is_wanted = delivery->state == LOADING;

    session->outbound.loads--;
    set_state(delivery, DEFERRED);
    if (is_wanted && !session->client)
        return;
    if (is_wanted && answer->error.len && answer->code != CODE_NO_MESSAGE) {
        session_fail(session, "unable to load a message", answer->error);
        return;
    }
    if (is_wanted && !answer->error.len && hash_slice(subject) == delivery->subject_hash)
        keep_copy(delivery, subject, answer->payload);
    else
        delivery_free(delivery);
    send_deferred(session);
}

static void load_overflow(Session *session) {
    Outbound *outbound = &session->outbound;
    while (may_load(session)) {
        Delivery *delivery = CONTAINER_OF(outbound->overflow.next, Delivery, link);
        move_to(&outbound->deferred, delivery);
        set_state(delivery, LOADING);
        count_copy(delivery, DELIVERY_BYTES + delivery->message_bytes);
        outbound->loads++;
        job_call(&session->job, on_loaded, delivery,
                 turn_printf(session_worker(session), "{\"seq\":%llu}",
                             (unsigned long long)delivery->seq),
                 "STREAM.MSG.GET.%s", MESSAGES_STREAM);
    }
}

/* The QoS with which a subscription gets a message. Only MQTT publishes with more than 0. */
static uint8_t qos_of(const Sub *sub, const Message *message) {
    const uint8_t granted = sub->cookie & SUB_QOS;
    Slice value;
    if (granted == 0 || !header_get(message->headers, LIT(HEADER_QOS), &value))
        return 0;
    const uint8_t published = (uint8_t)(value.ptr[0] - '0');
    return published < granted ? published : granted;
}

static bool is_hidden(const Sub *sub, Slice subject) {
    return subject.len == 0 || ((sub->cookie & SUB_HIDES_DOLLAR) && subject.ptr[0] == '$');
}

/* For stored messages, whose own subject the bus has not seen. */
static bool may_have(const Sub *sub, Slice subject) {
    Port *port = sub->port;
    if (is_hidden(sub, subject))
        return false;
    if (!port->has_new_rights)
        return !(port->denials && denials_cover(port->denials, subject, (Slice){0}));
    const Permissions *permissions = client_user(client_of_port(port))->permissions;
    return !permissions || permissions_may_subscribe(permissions, subject, (Slice){0});
}

static void deliver_stored(Session *session, const Sub *sub, const Message *message) {
    Outbound *outbound = &session->outbound;
    const Slice subject = slice_from_at(message->subject, LIT(MESSAGES_PREFIX).len);
    const uint64_t consumer = hash_slice(sub_sid(sub));
    const uint8_t qos = qos_of(sub, message);
    uint64_t count, seq;

    if (!ack_subject_parse(message->reply, &count, &seq))
        return;
    if (qos == 0 || !may_have(sub, subject) || topic_of(session, subject).len == 0 ||
        (qos == 2 && was_received(outbound, consumer, seq, message->reply))) {
        buf_append(&outbound->skipped, message->reply);
        buf_append_char(&outbound->skipped, '\n');
        job_wake(&session->job);
        return;
    }
    Delivery *delivery = map64_get(&outbound->by_message, consumer + seq);
    if (delivery && delivery->state != IN_FLIGHT && delivery->state != SUSPENDED)
        return;
    if (!delivery) {
        send_deferred(session); /* a reload may have made room */
        delivery = delivery_new(session, consumer, seq, qos);
    }
    set_ack(&delivery->ack, message->reply);
    if (was_just_sent(delivery))
        return;
    if (delivery->id) {
        set_state(delivery, IN_FLIGHT);
    } else if (has_room(session) && is_next(delivery)) {
        take_next_id(delivery);
    } else {
        defer(delivery, subject, message->payload);
        return;
    }
    MqttPublish publish = {.id = delivery->id, .qos = delivery->qos, .is_duplicate = count > 1};
    send_message(session, &publish, subject, message);
}

static void deliver_release(Session *session, const Message *message) {
    Slice value;
    uint64_t id;

    if (!header_get(message->headers, LIT(HEADER_RELEASE), &value) ||
        slice_parse_u64(value, &id) != OK || id == 0 || id > UINT16_MAX)
        return;
    Delivery *delivery = map64_get(&session->outbound.by_id, id);
    if (!delivery) {
        delivery = delivery_new(session, 0, 0, 2);
        set_id(delivery, (uint16_t)id);
        set_state(delivery, RELEASED);
    }
    if (delivery->state != RELEASED) /* another message has the identifier: it comes again */
        return;
    set_ack(&delivery->release_ack, message->reply);
    if (was_just_sent(delivery))
        return;
    delivery->sent_ns = session_worker(session)->now_ns;
    mqtt_client_send_ack(session->client, MQTT_PUBREL, delivery->id);
}

void outbound_deliver(Session *session, const Sub *sub, const Message *message) {
    if (slice_starts_with(message->reply, ACK_PREFIX)) {
        if (sub->cookie & SUB_OF_MESSAGES)
            deliver_stored(session, sub, message);
        else if (sub->cookie & SUB_OF_RELEASES)
            deliver_release(session, message);
    } else if (!(sub->cookie & (SUB_OF_MESSAGES | SUB_OF_RELEASES)) &&
               !is_hidden(sub, message->subject) && qos_of(sub, message) == 0) {
        send_message(session, &(MqttPublish){0}, message->subject, message);
    }
}

void outbound_flush(Session *session) {
    Buf skipped = session->outbound.skipped;
    Slice rest = buf_slice(&skipped), ack;

    session->outbound.skipped = (Buf){0};
    while (rest.len && slice_cut(&rest, '\n', &ack))
        requests_tell(session->job.requests, ack, (Slice){0});
    buf_done(&skipped);
    load_overflow(session);
}

void outbound_write_retained(Session *session, Slice sid, const RetainedMessage *retained,
                             Buf *out) {
    const Sub *sub = client_find_sub(session->client->base, sid);
    const Durable *durable = durable_of(session, sid);
    MqttPublish publish = {.topic = topic_of(session, retained->subject),
                           .payload = retained->payload,
                           .qos = retained->flags >> 1 & 3,
                           .is_retained = true};

    if (!sub || !may_have(sub, retained->subject) || publish.topic.len == 0)
        return;
    if (publish.qos > (sub->cookie & SUB_QOS))
        publish.qos = sub->cookie & SUB_QOS;
    if (publish.qos == 2 && session_settings(session)->rejects_qos2)
        return;
    if (publish.qos > 0 && durable && has_free_id(&session->outbound)) {
        Delivery *delivery = delivery_new(session, hash_slice(durable->inbox), 0, publish.qos);
        take_next_id(delivery);
        publish.id = delivery->id;
        if (!session->client->is_clean && session->outbound.retained_bytes < RETAINED_BYTES_MAX)
            keep_copy(delivery, retained->subject, retained->payload);
    } else {
        publish.qos = 0;
    }
    mqtt_client_trace_publish(session->client, "->>", &publish);
    mqtt_write_publish(out, &publish);
}

/* Acknowledgements. */

static Delivery *find_unacknowledged(const Session *session, uint16_t id) {
    Delivery *delivery = map64_get(&session->outbound.by_id, id);
    return delivery && delivery->state < RELEASED ? delivery : NULL;
}

void outbound_on_puback(Session *session, uint16_t id) {
    Delivery *delivery = find_unacknowledged(session, id);
    if (!delivery)
        return;
    char *ack = take(&delivery->ack);
    delivery_free(delivery);
    send_deferred(session);
    send_ack(session, ack);
}

static void on_release_stored(void *cookie, const Answer *answer) {
    Delivery *delivery = cookie;
    Session *session = delivery->session;

    delivery->is_storing = false;
    if (answer->error.len && delivery->state == RELEASED && !delivery->release_ack) {
        set_state(delivery, SUSPENDED);
        session_fail(session, "unable to store a PUBREL", answer->error);
        return;
    }
    if (delivery->ack)
        note_received(delivery);
    char *ack = take(&delivery->ack);
    if (delivery->state == COMPLETED)
        delivery_free(delivery);
    send_ack(session, ack);
}

void outbound_on_pubrec(Session *session, uint16_t id) {
    Delivery *delivery = find_unacknowledged(session, id);
    Worker *home = session_worker(session);

    if (!delivery || delivery->qos != 2) {
        mqtt_client_send_ack(session->client, MQTT_PUBREL, id);
        return;
    }
    const Message release = {
        .subject = turn_printf(home, RELEASES_PREFIX "%.*s", NAME_HASH_LEN, session->hash),
        .headers = turn_printf(home, "NATS/1.0\r\n" HEADER_RELEASE ":%u\r\n\r\n", id)};
    set_state(delivery, RELEASED);
    delivery->is_storing = true;
    job_store(&session->job, on_release_stored, delivery, LIT(REPLY_STORED), &release);
    send_deferred(session);
}

void outbound_on_pubcomp(Session *session, uint16_t id) {
    Delivery *delivery = map64_get(&session->outbound.by_id, id);
    if (!delivery || delivery->state != RELEASED)
        return;
    char *ack = take(&delivery->release_ack);
    set_state(delivery, COMPLETED);
    if (!delivery->is_storing)
        delivery_free(delivery);
    send_deferred(session);
    send_ack(session, ack);
}

/* Consumers and clients that go and come. */

static void forget_in(List *deliveries, uint64_t consumer) {
    LIST_FOR_EACH(link, deliveries) {
        Delivery *delivery = CONTAINER_OF(link, Delivery, link);
        if (delivery->consumer != consumer || delivery->state >= RELEASED)
            continue;
        if (delivery->state == LOADING || delivery->state == ABANDONED)
            set_state(delivery, ABANDONED);
        else
            delivery_free(delivery);
    }
}

void outbound_forget(Session *session, Slice inbox) {
    forget_in(&session->outbound.sent, hash_slice(inbox));
    forget_in(&session->outbound.deferred, hash_slice(inbox));
    forget_in(&session->outbound.overflow, hash_slice(inbox));
    send_deferred(session);
}

static void suspend(Delivery *delivery) {
    delivery->sent_ns = 0;
    if (delivery->seq)
        drop_copy(delivery);
    if (delivery->state == IN_FLIGHT && delivery->seq == 0 && delivery->copy.len == 0)
        delivery_free(delivery);
    else if (delivery->state == IN_FLIGHT)
        set_state(delivery, SUSPENDED);
}

void outbound_suspend(Session *session) {
    for_each(&session->outbound, suspend);
}

/* No consumer repeats a retained message. The session may have another user by now. */
static void repeat_retained(Delivery *delivery) {
    const Permissions *permissions = client_user(delivery->session->client->base)->permissions;
    const Slice subject = slice_first(buf_slice(&delivery->copy), delivery->subject_len);

    if (subject.len == 0 ||
        (permissions && !permissions_may_subscribe(permissions, subject, (Slice){0}))) {
        delivery_free(delivery);
        return;
    }
    set_state(delivery, IN_FLIGHT);
    send_copy(delivery);
}

/* The client does not listen yet, so nothing is delivered inside this call. */
static void ask_again(Delivery *delivery) {
    const char *ack = delivery->state == RELEASED ? delivery->release_ack : delivery->ack;
    if (ack)
        requests_tell(delivery->session->job.requests, slice_of_text(ack), LIT("-NAK"));
    if (delivery->state == DEFERRED)
        delivery_free(delivery);
    else if (delivery->state == SUSPENDED && delivery->seq == 0)
        repeat_retained(delivery);
}

void outbound_resume(Session *session) {
    Outbound *outbound = &session->outbound;
    /* The client may still hold identifiers of QoS 2 that this server does not know, and would
     * take a new message with one of them for a duplicate. */
    if (!outbound->knows_ids && durable_of(session, RELEASES_SID))
        outbound->last_id = (uint16_t)rand_below(&session_worker(session)->rand, UINT16_MAX);
    outbound->knows_ids = true;
    for_each(outbound, ask_again);
}
