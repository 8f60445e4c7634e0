#include "front/mqtt/session.h"

#include "base/hash.h"
#include "base/mem.h"
#include "front/mqtt/durables.h"
#include "front/mqtt/mqtt_client.h"
#include "front/mqtt/subscribe.h"
#include "front/mqtt/subscriptions.h"
#include "stream/call/account_hash.h"

enum {
    /* Another server may save or delete the record between our load and our save. */
    OPEN_ATTEMPTS_MAX = 4,
    /* Bytes of the parked sessions of a worker. Beyond, the oldest are forgotten: their messages
     * come again with new packet identifiers. */
    PARKED_BYTES_MAX = 32 * 1024 * 1024,
    /* What a visit of a filter spends of a turn's budget, beside its subscriptions. */
    UNITS_PER_VISIT = WORKER_BUDGET / 2048,
    /* A walk makes so many in each turn, whatever others have left of the budget. */
    VISITS_FEW = 16,
    /* A longer record is parsed in the next turn: its answer has cost this one as much. */
    RECORD_BYTES_AT_ONCE = 64 * 1024,
};

static SessionStep load;
static void advance(Task *task);
static void on_next_turn(Task *task);

Worker *session_home(const Worker *any, Slice id) {
    return any->all[(hash_slice(id) >> 32) % any->count];
}

static Slice hash_of(const Session *session) {
    return slice_from(session->hash, sizeof session->hash);
}

static Session *session_new(Broker *broker, Slice id) {
    Session *session = mem_zalloc(sizeof *session + id.len);
    session->broker = broker;
    session->id = slice_from(memcpy(session + 1, id.ptr, id.len), id.len);
    account_hash_write(id, session->hash);
    job_init(&session->job, &broker->requests, advance);
    task_init(&session->next_turn, on_next_turn);
    link_init(&session->link);
    inbound_init(&session->inbound);
    outbound_init(&session->outbound);
    map_put(&broker->sessions, session->id, session);
    if (!map_get(&broker->by_hash, hash_of(session)))
        map_put(&broker->by_hash, hash_of(session), session);
    return session;
}

static void unpark(Session *session) {
    if (session->parked_weight == 0)
        return;
    session->broker->brokers->parked_weight -= session->parked_weight;
    session->parked_weight = 0;
    list_remove(&session->link);
}

void session_free(Session *session) {
    Broker *broker = session->broker;
    unpark(session);
    map_remove(&broker->sessions, session->id);
    if (map_get(&broker->by_hash, hash_of(session)) == session)
        map_remove(&broker->by_hash, hash_of(session));
    task_cancel(&session->job.task);
    task_cancel(&session->next_turn);
    subscribing_free(session->subscribing);
    inbound_done(&session->inbound);
    outbound_done(&session->outbound);
    session_record_done(&session->record);
    buf_done(&session->filters_json);
    mem_free(session);
}

static bool is_contested(const Session *session) {
    return session_worker(session)->now_ns < session->contested_until_ns;
}

static void park(Session *session) {
    Brokers *brokers = session->broker->brokers;
    if (!session->outbound.knows_ids && !is_contested(session)) {
        session_free(session);
        return;
    }
    unpark(session);
    session_record_done(&session->record);
    session->parked_weight = sizeof *session + session->id.len + outbound_bytes(&session->outbound);
    brokers->parked_weight += session->parked_weight;
    list_push_back(&brokers->parked, &session->link);
    LIST_FOR_EACH(link, &brokers->parked) {
        if (brokers->parked_weight <= PARKED_BYTES_MAX)
            break;
        session_free(CONTAINER_OF(link, Session, link));
    }
}

void session_then(Session *session, SessionStep *step) {
    session->step = step;
    job_wake(&session->job);
}

static void on_next_turn(Task *task) {
    job_release(&CONTAINER_OF(task, Session, next_turn)->job);
}

void session_wait_for_next_turn(Session *session) {
    job_hold(&session->job);
    worker_run_next_turn(session_worker(session), &session->next_turn);
}

static void walk_on(Session *session) {
    Worker *home = session_worker(session);
    SessionWalk *walk = &session->walk;

    for (unsigned i = 0; i < VISITS_FEW || !worker_is_spent(home); i++) {
        if (!walk->visit(session, &walk->at)) {
            session_then(session, walk->then);
            return;
        }
        worker_spend(home, UNITS_PER_VISIT);
    }
    session_wait_for_next_turn(session);
    session_then(session, walk_on);
}

void session_walk(Session *session, SessionVisit *visit, SessionStep *then) {
    session->walk = (SessionWalk){visit, then};
    walk_on(session);
}

void session_fail(Session *session, const char *what, Slice why) {
    if (session->client)
        mqtt_client_fail(session->client, "%s: %.*s", what, SLICE_ARG(why));
    else if (!session->has_failed)
        LOG_ERR("MQTT session", "\"%.*s\": %s: %.*s", SLICE_ARG(session->id), what, SLICE_ARG(why));
    session->has_failed = true;
    session->broker->has_streams = false; /* somebody may have deleted one */
}

/* Closes a client without its will: the device has not gone, it has connected again. */
static void displace(Session *session, MqttClient *client, const char *why) {
    if (!client)
        return;
    CLIENT_LOG(client->base, LOG_WARN, "%s", why);
    mqtt_client_close(client, CLOSE_DUPLICATE_ID);
    session->contested_until_ns = session_worker(session)->now_ns + MQTT_CONTEST_NS;
}

static void yield_to_rival(Session *session) {
    session->is_open = false;
    displace(session, session->client,
             "Closing because a remote connection has started with the same client ID");
}

void session_on_saved_elsewhere(Session *session, uint64_t seq) {
    if (seq > session->rival_seq)
        session->rival_seq = seq;
    job_wake(&session->job);
}

static void on_saved(void *cookie, const Answer *answer) {
    Session *session = cookie;
    const bool is_stale =
        answer->code == CODE_WRONG_SEQUENCE || answer->code == CODE_WRONG_SEQUENCE_IN_FLIGHT;

    if (answer->error.len == 0) {
        session->seq = answer->seq;
        session->is_open = true;
    } else if (is_stale && session->subscribing) {
        yield_to_rival(session);
    } else if (is_stale && ++session->attempts < OPEN_ATTEMPTS_MAX) {
        session_then(session, load);
    } else {
        session_fail(session, "unable to persist session", answer->error);
    }
}

static bool write_filter(Session *session, size_t *at) {
    return session_record_write_filter(&session->record, at, session_worker(session)->turn,
                                       &session->filters_json);
}

static void store_record(Session *session) {
    Worker *home = session_worker(session);
    Message message = {.subject = broker_session_subject(session->broker, hash_of(session))};
    const StoredSession stored = {session->id, broker_origin(session->broker),
                                  buf_slice(&session->filters_json)};
    Buf json = {0};

    session_record_write(&session->record, &stored, home->turn, &json);
    buf_done(&session->filters_json);
    message.payload = buf_slice(&json);
    /* A stream of that name behind a leafnode would answer too, with sequences of its own. */
    if (requests_reach_own_stream(session->job.requests, SESSIONS_STREAM))
        message.via = VIA_NO_LEAFNODE;
    if (session->seq)
        message.headers =
            turn_printf(home, "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence:%llu\r\n\r\n",
                        (unsigned long long)session->seq);
    job_store(&session->job, on_saved, session,
              turn_printf(home, REPLY_SESSION ".%.*s", SLICE_ARG(hash_of(session))), &message);
    buf_done(&json);
    session_then(session, session->after_save);
}

void session_save(Session *session, SessionStep *then) {
    if (!session->record.is_changed) {
        session_then(session, then);
        return;
    }
    session->record.is_changed = false;
    session->after_save = then;
    session_walk(session, write_filter, store_record);
}

/* Opening: load, parse, clear or read_filter, claim, check_durables, restore, accept. */

static void accept_client(Session *session) {
    if (session->client)
        mqtt_client_accept(session->client, session->is_resumed);
}

static bool restore_filter(Session *session, size_t *at) {
    return session->client && subscriptions_restore_next(session, at);
}

/* The subscriptions are there before CONNACK, and what they get meanwhile follows it. */
static void restore(Session *session) {
    if (!session->client)
        return;
    if (!durables_exist(session)) {
        session_fail(session, "unable to connect", LIT("a consumer of the session is missing"));
        return;
    }
    session->client->holds_output = true;
    outbound_resume(session);
    session_walk(session, restore_filter, accept_client);
}

static void check_durables(Session *session) {
    if (!session->client)
        return;
    durables_check(session);
    session_then(session, restore);
}

static bool read_filter(Session *session, size_t *at) {
    if (!session->client)
        return false;
    const Filter *filter = session_record_read_filter(
        &session->record, buf_slice(&session->filters_json), at, session_worker(session)->turn);
    if (filter)
        subscriptions_complete(session, filter);
    return filter != NULL;
}

static void claim(Session *session) {
    buf_done(&session->filters_json);
    if (!session->client)
        return;
    session->record.is_clean = session->client->is_clean;
    session->record.is_changed = true;
    session_save(session, check_durables);
}

/* Deletes all but the stored record. */
static void clear(Session *session, bool may_hold_messages) {
    durables_delete_all(session);
    if (may_hold_messages)
        inbound_purge(session);
    outbound_done(&session->outbound);
    session_record_done(&session->record);
}

static void parse(Session *session, Slice json) {
    StoredSession stored = {.id = session->id};

    if (session->seq &&
        session_record_parse(&session->record, json, session_worker(session)->turn, &stored) !=
            OK &&
        !session->client->is_clean) {
        session_fail(session, "unable to connect", LIT("the session record is malformed"));
        return;
    }
    if (!slice_equal(stored.id, session->id)) {
        mqtt_client_refuse(session->client, MQTT_BAD_CLIENT_ID,
                           "stored session does not match client ID");
        return;
    }
    session->is_resumed = session->seq && !session->record.is_clean && !session->client->is_clean;
    if (session->is_resumed)
        buf_append(&session->filters_json, stored.filters);
    else
        clear(session, session->seq != 0);
    session_walk(session, read_filter, claim);
}

static void parse_kept(Session *session) {
    Buf json = session->filters_json;
    session->filters_json = (Buf){0};
    if (session->client)
        parse(session, buf_slice(&json));
    buf_done(&json);
}

/* A step of its own: a wait that began in the mail would end in the same turn. */
static void parse_later(Session *session) {
    session_wait_for_next_turn(session);
    session_then(session, parse_kept);
}

static void on_loaded(void *cookie, const Answer *answer) {
    Session *session = cookie;

    if (!session->client)
        return;
    if (answer->code == CODE_NO_STREAM && ++session->attempts < OPEN_ATTEMPTS_MAX) {
        session->broker->has_streams = false;
        broker_await_streams(session->broker, session);
        session_then(session, load);
        return;
    }
    if (answer->error.len && answer->code != CODE_NO_MESSAGE) {
        session_fail(session, "unable to connect: loading session record", answer->error);
        return;
    }
    if (answer->seq != session->seq)
        outbound_done(&session->outbound);
    session->seq = answer->seq;
    if (answer->payload.len <= RECORD_BYTES_AT_ONCE) {
        parse(session, answer->payload);
        return;
    }
    buf_append(&session->filters_json, answer->payload);
    session_then(session, parse_later);
}

static void load_record(Session *session, OnAnswer *done) {
    session_record_done(&session->record);
    session->rival_seq = 0;
    job_load(&session->job, done, session, SESSIONS_STREAM,
             broker_session_subject(session->broker, hash_of(session)));
}

static void load(Session *session) {
    if (session->client)
        load_record(session, on_loaded);
}

static void open_for_successor(Session *session) {
    session->client = session->successor;
    session->successor = NULL;
    session->attempts = 0;
    session->has_failed = false;
    inbound_done(&session->inbound);
    broker_await_streams(session->broker, session);
    session_then(session, load);
}

/* Ending. The record goes last: it names the consumers that are still to be deleted. */

static void delete_record(Session *session) {
    if (session->has_failed)
        session->broker->has_leftovers = true;
    else
        job_delete(&session->job, NULL, NULL, SESSIONS_STREAM, session->seq);
}

static bool free_filter(Session *session, size_t *at) {
    return session_record_free_filter(&session->record);
}

static void end(Session *session) {
    const bool may_hold_messages = session->has_failed || session->inbound.held.len > 0;
    session->is_open = session->has_failed = false;
    inbound_done(&session->inbound);
    if (!session->record.is_clean)
        return;
    clear(session, may_hold_messages);
    session_then(session, delete_record);
}

static void on_abandoned_loaded(void *cookie, const Answer *answer) {
    Session *session = cookie;
    StoredSession stored;
    if (answer->seq != session->seq ||
        session_record_parse(&session->record, answer->payload, session_worker(session)->turn,
                             &stored) != OK)
        return;
    clear(session, true);
    session_then(session, delete_record);
}

void session_end_abandoned(Broker *broker, Slice id, uint64_t seq) {
    if (map_get(&broker->sessions, id))
        return;
    Session *session = session_new(broker, id);
    session->seq = seq;
    load_record(session, on_abandoned_loaded);
}

static void advance(Task *task) {
    Session *session = CONTAINER_OF(task, Session, job.task);

    outbound_flush(session);
    if (session->is_open && session->rival_seq > session->seq)
        yield_to_rival(session);
    while (session->job.pending == 0) {
        SessionStep *step = session->step;
        session->step = NULL;
        if (step) {
            step(session);
        } else if (session->client) {
            client_resume(session->client->base);
            return;
        } else if (session->record.order.len) {
            session_walk(session, free_filter, NULL);
        } else if (session->is_open) {
            end(session);
        } else if (session->successor) {
            open_for_successor(session);
        } else {
            park(session);
            return;
        }
    }
}

bool session_attach(Broker *broker, MqttClient *client) {
    Session *session = map_get(&broker->sessions, client->dialect.id);
    if (!session)
        session = session_new(broker, client->dialect.id);
    if (is_contested(session))
        return false;
    unpark(session);
    displace(session, session->client ? session->client : session->successor,
             "Replacing old client since both have the same client ID");
    session->successor = client;
    client->session = session;
    job_wake(&session->job);
    return true;
}

void session_detach(Session *session, MqttClient *client) {
    client->session = NULL;
    session->contested_until_ns = 0;
    if (session->successor == client) {
        session->successor = NULL;
    } else {
        session->client = NULL;
        outbound_suspend(session);
        subscribe_on_drained(session);
    }
    job_wake(&session->job);
}
