/* Session: all that belongs to one client ID in one account.
 *
 * A session serves one client at a time. It works in steps: the next one runs when all requests of
 * the last have ended, so a client that reconnects finds everything stored that its former
 * connection began. The stream is the truth: each CONNECT loads the record and saves it again,
 * which tells other servers that the session has moved. Between two connections a session is
 * parked, to remember the packet identifiers of unacknowledged messages. */
#pragma once

#include "front/mqtt/broker.h"
#include "front/mqtt/inbound.h"
#include "front/mqtt/outbound.h"
#include "front/mqtt/session_record.h"

typedef struct MqttClient MqttClient;
typedef struct Subscribing Subscribing;
typedef void SessionStep(Session *session);
/* Handles one of many filters, and moves *at, which begins as 0. False: it has no more to do. */
typedef bool SessionVisit(Session *session, size_t *at);

typedef struct SessionWalk {
    SessionVisit *visit;
    SessionStep *then;
    size_t at;
} SessionWalk;

struct Session {
    Broker *broker;
    Job job;
    SessionStep *step; /* NULL = none is due */
    SessionStep *after_save;
    SessionWalk walk;
    Task next_turn;        /* holds job while it is due */
    MqttClient *client;    /* NULL = none; it may leave between any two steps */
    MqttClient *successor; /* waits until the work of the former client has ended */
    Link link;             /* in Broker.waiting or Brokers.parked */
    size_t parked_weight;  /* 0 = not parked */
    Slice id;
    char hash[NAME_HASH_LEN];
    SessionRecord record;
    Buf filters_json;   /* of the record, while a walk reads or writes them; or all of a record that
                           waits to be parsed */
    uint64_t seq;       /* of the stored record; 0 = none */
    uint64_t rival_seq; /* the highest that another server has saved */
    uint64_t contested_until_ns;
    unsigned attempts; /* to open it */
    bool is_open;      /* this server has saved the record last, and ends the session */
    bool is_resumed, has_failed;
    Subscribing *subscribing; /* the SUBSCRIBE or UNSUBSCRIBE in progress */
    Inbound inbound;
    Outbound outbound;
};

/* The worker that has the session of a client ID. */
Worker *session_home(const Worker *any, Slice id);

/* Gives client its session, and closes another client that has it. mqtt_client_accept or a close
 * follows. False: two clients have fought for the session just now, and this one does not get it.
 */
bool session_attach(Broker *broker, MqttClient *client);
void session_detach(Session *session, MqttClient *client);
/* Ends the clean session whose record is at seq, unless a client has come for it. */
void session_end_abandoned(Broker *broker, Slice id, uint64_t seq);
void session_free(Session *session);

/* Runs step when no request is open. Until then the session acts on no packet. */
void session_then(Session *session, SessionStep *step);
/* Calls visit as often as the budget allows, now and in the next turns, and then runs the step
 * then, which may be NULL. The client may leave between any two visits. */
void session_walk(Session *session, SessionVisit *visit, SessionStep *then);
/* No step runs before the next turn. */
void session_wait_for_next_turn(Session *session);
static inline bool session_is_idle(const Session *session) {
    return session->job.pending == 0 && !session->step;
}
static inline Worker *session_worker(const Session *session) {
    return session->broker->brokers->home;
}
static inline const MqttSettings *session_settings(const Session *session) {
    return &session->broker->brokers->settings;
}

/* Stores the record if it has changed, and then runs that step. */
void session_save(Session *session, SessionStep *then);
/* Logs and closes the client, which repeats on its next connection what was not acknowledged. */
void session_fail(Session *session, const char *what, Slice why);
/* May be called inside a delivery of the bus. */
void session_on_saved_elsewhere(Session *session, uint64_t seq);
