/* Broker: MQTT in one account on one worker. It has the sessions whose client IDs belong to that
 * worker, and sees to the account's streams. Made for the first client, kept until the end. */
#pragma once

#include "front/mqtt/layout.h"
#include "front/mqtt/mqtt_listener.h"
#include "stream/client/requests.h"

typedef struct Session Session;
typedef struct Sweeper Sweeper;

/* The listener's part of one worker. */
typedef struct Brokers {
    Worker *home;
    struct Brokers *all; /* by worker index; only for mailing */
    const MqttFacts *facts;
    MqttSettings settings;
    char origin[NAME_HASH_LEN]; /* names this server in what it stores */
    Map64 by_account;
    List parked; /* sessions without a client, oldest first */
    size_t parked_weight;
    Buf subject, topic; /* scratch: of the message that comes in, of the one that goes out */
} Brokers;

typedef struct Broker {
    Brokers *brokers;
    Requests requests;
    Port saves;     /* hears when any server saves a session */
    Slice domain;   /* where the streams are; empty = none */
    Map sessions;   /* by client ID */
    Map by_hash;    /* the same by its hash */
    Job setup;      /* of the streams */
    size_t checked; /* streams that setup has asked for */
    Buf setup_error;
    List waiting; /* sessions that wait for setup */
    bool has_streams;
    bool has_leftovers; /* a clean session could not be deleted */
    Sweeper *sweeper;   /* on the account's home only */
} Broker;

Broker *broker_of(Brokers *brokers, Account *account);
/* After workers_join. */
void broker_free(Broker *broker);

/* "$MQTT.sess.[<domain>.]<tail>", for the turn. */
Slice broker_session_subject(const Broker *broker, Slice tail);

static inline Slice broker_origin(const Broker *broker) {
    return slice_from(broker->brokers->origin, NAME_HASH_LEN);
}

/* streams.c: holds the session's job until the streams exist. Fails the session if they cannot. */
void broker_await_streams(Broker *broker, Session *session);
void broker_on_setup(Task *task);
