#include "front/mqtt/subscribe.h"

#include "base/mem.h"
#include "base/vec.h"
#include "front/mqtt/durables.h"
#include "front/mqtt/mqtt_client.h"
#include "front/mqtt/retained.h"
#include "front/mqtt/scan.h"
#include "front/mqtt/subscriptions.h"
#include "proto/mqtt_topic.h"

/* Retained messages are collected before SUBACK up to this size. The rest follows as fast as the
 * client reads. */
enum { RETAINED_BYTES_AHEAD = 256 * 1024 };

/* What the search for retained messages spends of a turn's budget. When their stream lives on this
 * worker, each answer comes in the turn that asked. */
enum { UNITS_PER_REQUEST = WORKER_BUDGET / 256, UNITS_PER_RETAINED = WORKER_BUDGET / 1024 };

/* One filter of the packet. */
typedef struct FilterRequest {
    Slice subject;
    uint8_t code;       /* of SUBACK */
    uint8_t qos_before; /* MQTT_SUBSCRIBE_FAILED: the filter is new */
} FilterRequest;

struct Subscribing {
    MqttPacket packet; /* with the filters that are not taken yet, which lie in arena */
    Arena *arena;
    Buf subject; /* scratch */
    VEC(FilterRequest) filters;
    size_t scanned; /* filters times FILTER_PARTS_MAX, plus parts */
    Scan scan;
    Buf sid;      /* that scan is for */
    Buf retained; /* packets */
    bool is_answered, waits_for_drain;
};

void subscribing_free(Subscribing *subscribing) {
    if (!subscribing)
        return;
    arena_free(subscribing->arena);
    buf_done(&subscribing->subject);
    vec_done(&subscribing->filters);
    scan_done(&subscribing->scan);
    buf_done(&subscribing->sid);
    buf_done(&subscribing->retained);
    mem_free(subscribing);
}

static void end(Session *session) {
    subscribing_free(session->subscribing);
    session->subscribing = NULL;
}

/* When the client has left, its next connection completes what the stored record says. */
static bool is_abandoned(Session *session) {
    if (!session->client)
        end(session);
    return !session->client;
}

static void on_retained(void *cookie, const Answer *answer) {
    Session *session = cookie;
    Subscribing *subscribing = session->subscribing;
    RetainedMessage retained;

    if (!session->client)
        return;
    worker_spend(session_worker(session), UNITS_PER_RETAINED);
    if (answer->error.len)
        session_fail(session, "unable to load retained messages", answer->error);
    else if (retained_read(&session->job, answer, &retained))
        outbound_write_retained(session, buf_slice(&subscribing->sid), &retained,
                                &subscribing->retained);
}

/* False: all parts of all filters were scanned. */
static bool scan_next_part(Session *session) {
    Subscribing *subscribing = session->subscribing;
    Worker *home = session_worker(session);
    FilterPart parts[FILTER_PARTS_MAX];

    while (subscribing->scanned < subscribing->filters.len * FILTER_PARTS_MAX) {
        const FilterRequest *request =
            &subscribing->filters.at[subscribing->scanned / FILTER_PARTS_MAX];
        const size_t i = subscribing->scanned++ % FILTER_PARTS_MAX;
        if (request->code == MQTT_SUBSCRIBE_FAILED ||
            i >= filter_parts(home, request->subject, parts))
            continue;
        buf_clear(&subscribing->sid);
        buf_append(&subscribing->sid, parts[i].sid);
        scan_begin(&subscribing->scan, &session->job, RETAINED_STREAM,
                   turn_printf(home, RETAINED_PREFIX "%.*s", SLICE_ARG(parts[i].subject)),
                   on_retained, session);
        return scan_next(&subscribing->scan);
    }
    return false;
}

/* Sends SUBACK, once, and the retained messages that were collected. */
static void flush(Subscribing *subscribing, Client *client) {
    if (!subscribing->is_answered) {
        Buf codes = {0}, packet = {0};
        for (size_t i = 0; i < subscribing->filters.len; i++)
            buf_append_char(&codes, (char)subscribing->filters.at[i].code);
        mqtt_write_suback(&packet, subscribing->packet.id, buf_slice(&codes));
        CLIENT_LOG(client, LOG_TRACE_LEVEL, "->> [SUBACK pi=%u]", subscribing->packet.id);
        conn_append(client_conn(client), buf_slice(&packet));
        buf_done(&codes);
        buf_done(&packet);
    }
    subscribing->is_answered = true;
    if (subscribing->retained.len)
        conn_append(client_conn(client), buf_slice(&subscribing->retained));
    buf_clear(&subscribing->retained);
}

static void send_retained(Session *session) {
    if (is_abandoned(session))
        return;
    Subscribing *subscribing = session->subscribing;
    Client *client = session->client->base;

    if (subscribing->retained.len > RETAINED_BYTES_AHEAD)
        flush(subscribing, client);
    if (conn_is_congested(client_conn(client))) {
        subscribing->waits_for_drain = true;
        job_hold(&session->job);
    } else if (!scan_next(&subscribing->scan) && !scan_next_part(session)) {
        flush(subscribing, client);
        mqtt_client_release_output(session->client);
        end(session);
        return;
    }
    worker_spend(session_worker(session), UNITS_PER_REQUEST);
    if (worker_is_spent(session_worker(session)))
        session_wait_for_next_turn(session);
    session_then(session, send_retained);
}

void subscribe_on_drained(Session *session) {
    if (!session->subscribing || !session->subscribing->waits_for_drain)
        return;
    session->subscribing->waits_for_drain = false;
    job_release(&session->job);
}

/* A filter whose consumer JetStream has refused fails, and is again what it was before. The last
 * one goes first. */
static bool undo_failure(Session *session, size_t *at) {
    Subscribing *subscribing = session->subscribing;
    if (!session->client || *at == subscribing->filters.len)
        return false;
    FilterRequest *request = &subscribing->filters.at[subscribing->filters.len - ++*at];
    if (request->code == MQTT_SUBSCRIBE_FAILED ||
        subscriptions_are_served(session, request->subject))
        return true;
    request->code = MQTT_SUBSCRIBE_FAILED;
    if (request->qos_before == MQTT_SUBSCRIBE_FAILED ||
        !subscriptions_add(session, request->subject, request->qos_before))
        subscriptions_remove(session, request->subject);
    return true;
}

static void save_what_is_served(Session *session) {
    if (is_abandoned(session))
        return;
    Durable *releases = durable_of(session, RELEASES_SID);
    if (releases && !releases->exists)
        subscriptions_drop_durable(session, releases);
    session_save(session, send_retained);
}

static void undo_failures(Session *session) {
    session_walk(session, undo_failure, save_what_is_served);
}

static void create_durables(Session *session) {
    if (is_abandoned(session))
        return;
    durables_create(session);
    session_then(session, undo_failures);
}

static void send_unsuback(Session *session) {
    if (session->client)
        mqtt_client_send_ack(session->client, MQTT_UNSUBACK, session->subscribing->packet.id);
    end(session);
}

static void save(Session *session) {
    if (is_abandoned(session))
        return;
    session_save(session, session->subscribing->packet.type == MQTT_SUBSCRIBE ? create_durables
                                                                              : send_unsuback);
}

static void add(Session *session, Slice subject, uint8_t qos) {
    Subscribing *subscribing = session->subscribing;
    const Filter *before = map_get(&session->record.filters, subject);
    FilterRequest request = {.subject = arena_copy(subscribing->arena, subject),
                             .code =
                                 qos == 2 && session_settings(session)->downgrades_qos2 ? 1 : qos,
                             .qos_before = before ? before->qos : MQTT_SUBSCRIBE_FAILED};
    if (!subscriptions_add(session, subject, request.code))
        request.code = MQTT_SUBSCRIBE_FAILED;
    vec_push(&subscribing->filters, request);
}

/* The packet keeps the position. */
static bool take_filter(Session *session, size_t *at) {
    Subscribing *subscribing = session->subscribing;
    MqttPacket *packet = &subscribing->packet;
    Buf *subject = &subscribing->subject;
    Slice topic;
    uint8_t qos;

    if (!session->client || !mqtt_cut_filter(packet, &topic, &qos))
        return false;
    buf_clear(subject);
    CLIENT_LOG(session->client->base, LOG_TRACE_LEVEL, "<<- [FILTER %.*s QoS=%u]", SLICE_ARG(topic),
               qos);
    const char *why = NULL;
    if (mqtt_topic_to_subject(topic, true, subject) != OK)
        why = "character not supported for MQTT topics";
    else if (packet->type == MQTT_SUBSCRIBE && !mqtt_filter_has_whole_wildcards(topic))
        why = "a wildcard must be a whole level"; /* a stored session may still unsubscribe */
    if (why) {
        CLIENT_LOG(session->client->base, LOG_ERROR, "invalid topic \"%.*s\": %s", SLICE_ARG(topic),
                   why);
        vec_push(&subscribing->filters, ((FilterRequest){.code = MQTT_SUBSCRIBE_FAILED}));
    } else if (packet->type == MQTT_SUBSCRIBE) {
        add(session, buf_slice(subject), qos);
    } else {
        subscriptions_remove(session, buf_slice(subject));
    }
    return true;
}

void subscribe_begin(Session *session, MqttPacket *packet) {
    Subscribing *subscribing = session->subscribing = mem_alloc(sizeof *subscribing);

    *subscribing = (Subscribing){.packet = *packet, .arena = arena_new_small()};
    subscribing->packet.filters = arena_copy(subscribing->arena, packet->filters);
    session->client->holds_output = packet->type == MQTT_SUBSCRIBE;
    session_walk(session, take_filter, save);
}
