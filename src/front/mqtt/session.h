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

struct Session {
    Broker *broker;
    Job job;
    SessionStep *step;     /* NULL = none is due */
    MqttClient *client;    /* NULL = none; it may leave between any two steps */
    MqttClient *successor; /* waits until the work of the former client has ended */
    Link link;             /* in Broker.waiting or Brokers.parked */
    size_t parked_weight;  /* 0 = not parked */
    Slice id;
    char hash[NAME_HASH_LEN];
    SessionRecord record;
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
static inline bool session_is_idle(const Session *session) {
    return session->job.pending == 0 && !session->step;
}
static inline Worker *session_worker(const Session *session) {
    return session->broker->brokers->home;
}
static inline const MqttSettings *session_settings(const Session *session) {
    return &session->broker->brokers->settings;
}

/* Stores the record if it has changed. */
void session_save(Session *session);
/* Logs and closes the client, which repeats on its next connection what was not acknowledged. */
void session_fail(Session *session, const char *what, Slice why);
/* May be called inside a delivery of the bus. */
void session_on_saved_elsewhere(Session *session, uint64_t seq);
