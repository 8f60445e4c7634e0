/* Side: a blocking connection to the JetStream API of the old system or of the new one. */
#pragma once

#include <jansson.h>
#include <nats/nats.h>

#include "base/buf.h"
#include "cli/arguments.h"
#include "proto/nkey.h"

enum {
    SIDE_ANSWER_MS = 10000, /* then a request is repeated, */
    SIDE_ATTEMPTS = 6,      /* up to so many times in all: leaders may be changing */
    SIDE_POLL_MS = 50,      /* between two looks at something that is under way */
    SIDE_CLOSE_MS = 2000,   /* for the threads of libnats to end */
};

enum { REPLICAS_MAX = 5 };

/* Error codes of the API. */
enum {
    CODE_UNAVAILABLE = 10008,
    CODE_NO_CONSUMER = 10014,
    CODE_INVALID_JSON = 10025,
    CODE_NO_MESSAGE = 10037,
    CODE_NO_STREAM = 10059,
};

typedef struct SideHeader {
    const char *name, *value;
} SideHeader;

typedef struct Side {
    const char *name;                                       /* "old", "new"; NULL: the only one */
    const char *program;                                    /* the name of its connection */
    const char *urls;                                       /* separated by commas */
    const char *creds, *nkey, *tls_ca, *tls_cert, *tls_key; /* files; NULL: none */
    const char *tls_name;                /* that certificates must have; NULL: the URL's host */
    const char *user, *password, *token; /* for URLs without a login */
    uint8_t seed[NKEY_BYTES];            /* from the nkey file */
    bool is_persistent; /* it leaves a silent server within seconds, and reconnects without limit */
    natsConnection *connection;
    natsStatus open_status; /* why side_open failed at the last server; else NATS_OK */
    SideHeader header;      /* of its requests, if it has a name */
    Buf *error;             /* gets the reason of each failure; both sides share it */
    json_int_t code;        /* of the last call, when the server refused it; else 0 */
    bool is_repeated;       /* an earlier attempt of that call may have taken effect */
} Side;

/* Sets the files from --<prefix>creds, --<prefix>tlsca and so on. */
void side_read_login_flags(Side *side, const Arguments *arguments, const char *prefix);
/* Call it once, before a side is opened. It applies to all TLS clients of the process. */
void sides_prepare_tls(void);
/* The error names each server and why it failed, without the logins of the URLs. */
bool side_open(Side *side);
void side_close(Side *side);
/* Use it instead of natsSubscription_Destroy, before side_close. NULL-safe. */
void side_unsubscribe(const Side *side, natsSubscription *subscription);

/* Replaces the error's text; returns false. */
bool side_fail(Side *side, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* A request to $JS.API.<format>. Takes body, which may be NULL. The caller owns the answer; NULL:
 * there was none, or it was an error. */
json_t *side_call(Side *side, json_t *body, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* This works like side_call without a body and without repeats, for a request that some servers
 * never answer. */
json_t *side_probe(Side *side, const char *subject);
/* This reads a reply that came otherwise, as side_call does. The error's text names `what`. */
json_t *side_read(Side *side, const char *what, natsMsg *reply);
/* The names under member, of all pages of a listing. It has each that exists throughout. */
json_t *side_list(Side *side, const char *member, const char *verb, const char *stream);
/* Whether the API of that domain answers from here, over leafnodes. */
bool side_reaches(Side *side, const char *domain);

/* Takes an answer of which only success matters. */
static inline bool succeeded(json_t *answer) {
    bool is_there = answer != NULL;
    json_decref(answer);
    return is_there;
}

/* Members of objects; "" and 0 for what is absent. */
const char *text_of(const json_t *object, const char *member);
json_int_t number_of(const json_t *object, const char *member);
/* The info is a stream's. */
json_int_t state_of(const json_t *info, const char *member);
