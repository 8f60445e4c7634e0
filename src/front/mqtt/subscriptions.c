#include "front/mqtt/subscriptions.h"

#include "bus/denials.h"
#include "front/client/key/key_login.h"
#include "front/mqtt/durables.h"
#include "front/mqtt/mqtt_client.h"
#include "proto/subject.h"

/* All filters of a session may take so much; one more fails. */
enum { FILTER_BYTES_MAX = 4 * 1024 * 1024 };

size_t filter_parts(Worker *home, Slice subject, FilterPart out[FILTER_PARTS_MAX]) {
    size_t count = 0;
    if (slice_ends_with(subject, LIT(".>"))) {
        Slice parent = slice_first(subject, subject.len - 2);
        out[count++] = (FilterPart){parent, turn_printf(home, "%.*s fwc", SLICE_ARG(parent))};
    }
    out[count++] = (FilterPart){subject, subject};
    return count;
}

static void listen_to(Client *client, Slice subject, Slice sid, unsigned cookie) {
    Sub *sub = client_find_sub(client, sid);
    if (!sub)
        sub = client_add_sub(client, subject, (Slice){0}, sid);
    sub->cookie = (uint16_t)cookie;
}

static void stop_listening(Client *client, Slice sid) {
    Sub *sub = client_find_sub(client, sid);
    if (sub)
        client_remove_sub(client, sub);
}

static bool is_valid(Slice subject) {
    return subject.len <= MQTT_SUBJECT_BYTES_MAX && subject_is_valid(subject) &&
           !slice_starts_with(subject, LIT(MQTT_PREFIX));
}

/* Inboxes need no allowance, but a user may be denied them. */
static bool are_inboxes_denied(const Client *client, uint8_t qos) {
    Shared *denials = client_denials(client);
    return denials && ((qos > 0 && denials_cover(denials, LIT(MESSAGES_INBOX "_"), (Slice){0})) ||
                       (qos > 1 && denials_cover(denials, LIT(RELEASES_INBOX "_"), (Slice){0})));
}

/* Why the client cannot have the filter; NULL: it can. */
static const char *objection(const Session *session, Slice subject, uint8_t qos) {
    const Client *client = session->client->base;
    FilterPart parts[FILTER_PARTS_MAX];
    size_t durables = qos == 2 && !durable_of(session, RELEASES_SID), subs = durables;

    if (!is_valid(subject))
        return "Invalid Topic Filter";
    for (size_t i = 0, n = filter_parts(session_worker(session), subject, parts); i < n; i++) {
        if (!client_may_subscribe(client, parts[i].subject) || are_inboxes_denied(client, qos))
            return "Subscription Violation";
        const Durable *durable = durable_of(session, parts[i].sid);
        durables += qos > 0 && !durable;
        subs += qos > 0 && !(durable && client_find_sub(client, durable->inbox));
        subs += !client_find_sub(client, parts[i].sid);
    }
    if (subs && !client_has_room_for_subs(client, subs))
        return "maximum subscriptions exceeded";
    if (!map_get(&session->record.filters, subject) &&
        session->record.filter_bytes + subject.len > FILTER_BYTES_MAX)
        return "the topic filters of the session are too large";
    /* Each message in flight needs a packet identifier. */
    if (durables &&
        session->record.max_ack_pending + durables * session_settings(session)->max_ack_pending >
            UINT16_MAX)
        return "max_ack_pending for all consumers would exceed the limit of 65535";
    return NULL;
}

/* "a/#" needs both "a.>" and "a". Empty: the client may subscribe to all that the filter needs. */
static Slice find_forbidden(const Session *session, Slice subject) {
    FilterPart parts[FILTER_PARTS_MAX];
    const size_t count =
        is_valid(subject) ? filter_parts(session_worker(session), subject, parts) : 0;

    for (size_t i = 0; i < count; i++)
        if (!client_may_subscribe(session->client->base, parts[i].subject))
            return parts[i].subject;
    return (Slice){0};
}

static bool is_allowed(const Session *session, Slice subject, uint8_t qos) {
    const Client *client = session->client->base;
    const char *why = objection(session, subject, qos);

    if (!why)
        return true;
    const Slice forbidden = find_forbidden(session, subject);
    CLIENT_LOG(client, LOG_ERROR, "%s - Subject \"%.*s\"%s", why, SLICE_ARG(subject),
               forbidden.len ? key_login_lack(client, KEY_GRANT_SUB, forbidden) : "");
    return false;
}

void subscriptions_drop_durable(Session *session, Durable *durable) {
    if (!durable)
        return;
    stop_listening(session->client->base, durable->inbox);
    outbound_forget(session, durable->inbox);
    durables_delete(session, durable);
}

static void plan_durables(Session *session, Slice subject, uint8_t qos) {
    FilterPart parts[FILTER_PARTS_MAX];
    if (qos == 2)
        durables_plan(session, RELEASES_SID, (Slice){0});
    for (size_t i = 0, n = filter_parts(session_worker(session), subject, parts); i < n; i++) {
        if (qos > 0)
            durables_plan(session, parts[i].sid, parts[i].subject);
        else
            subscriptions_drop_durable(session, durable_of(session, parts[i].sid));
    }
}

static void listen_to_releases(Session *session) {
    const Durable *durable = durable_of(session, RELEASES_SID);
    if (durable)
        listen_to(session->client->base, durable->inbox, durable->inbox, SUB_OF_RELEASES);
}

static void put_on_bus(Session *session, Slice subject, uint8_t qos) {
    Client *client = session->client->base;
    const unsigned cookie =
        qos | (subject_has_wildcard(subject_token(subject, 0)) ? SUB_HIDES_DOLLAR : 0);
    FilterPart parts[FILTER_PARTS_MAX];

    for (size_t i = 0, n = filter_parts(session_worker(session), subject, parts); i < n; i++) {
        const Durable *durable = durable_of(session, parts[i].sid);
        listen_to(client, parts[i].subject, parts[i].sid, cookie);
        if (durable)
            listen_to(client, durable->inbox, durable->inbox, cookie | SUB_OF_MESSAGES);
    }
}

static void take_off_bus(Session *session, Slice subject) {
    FilterPart parts[FILTER_PARTS_MAX];
    for (size_t i = 0, n = filter_parts(session_worker(session), subject, parts); i < n; i++) {
        const Durable *durable = durable_of(session, parts[i].sid);
        stop_listening(session->client->base, parts[i].sid);
        if (durable)
            stop_listening(session->client->base, durable->inbox);
    }
}

bool subscriptions_add(Session *session, Slice subject, uint8_t qos) {
    if (!is_allowed(session, subject, qos)) {
        if (find_forbidden(session, subject).len)
            key_login_note_refused_sub(session->client->base);
        return false;
    }
    (void)session_record_set_filter(&session->record, subject, qos);
    plan_durables(session, subject, qos);
    listen_to_releases(session);
    put_on_bus(session, subject, qos);
    return true;
}

void subscriptions_remove(Session *session, Slice subject) {
    const Filter *filter = map_get(&session->record.filters, subject);
    if (!filter)
        return;
    size_t position = filter->position;
    take_off_bus(session, subject);
    plan_durables(session, subject, 0);
    session_record_remove_filter(&session->record, subject);
    /* The last filter has moved to that position, which the check of new rights may have passed. */
    if (client_port(session->client->base)->has_new_rights)
        (void)subscriptions_restore_next(session, &position);
}

static bool exists(const Session *session, Slice sid) {
    const Durable *durable = durable_of(session, sid);
    return durable && durable->exists;
}

bool subscriptions_are_served(const Session *session, Slice subject) {
    const Filter *filter = map_get(&session->record.filters, subject);
    FilterPart parts[FILTER_PARTS_MAX];

    if (!filter)
        return false;
    for (size_t i = 0, n = filter_parts(session_worker(session), subject, parts); i < n; i++)
        if (filter->qos > 0 && !exists(session, parts[i].sid))
            return false;
    return filter->qos < 2 || exists(session, RELEASES_SID);
}

void subscriptions_complete(Session *session, const Filter *filter) {
    if (is_valid(filter->subject))
        plan_durables(session, filter->subject, filter->qos);
}

bool subscriptions_restore_next(Session *session, size_t *at) {
    if (*at == 0)
        listen_to_releases(session);
    if (*at >= session->record.order.len)
        return false;
    const Filter *filter = session->record.order.at[(*at)++];
    if (is_allowed(session, filter->subject, filter->qos))
        put_on_bus(session, filter->subject, filter->qos);
    else
        take_off_bus(session, filter->subject);
    return true;
}

void subscriptions_leave_durables(Session *session) {
    Slice sid;
    void *durable;
    for (size_t i = 0; map_next(&session->record.durables, &i, &sid, &durable);)
        stop_listening(session->client->base, ((Durable *)durable)->inbox);
}
