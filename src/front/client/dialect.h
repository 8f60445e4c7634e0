/* ClientDialect: a protocol other than NATS. The client listener does its TLS, login, limits and
 * monitoring; the dialect reads and writes its packets. The listener sends it no INFO, PING or
 * -ERR. */
#pragma once

#include "bus/bus.h"
#include "front/client/close_reason.h"

typedef struct Client Client;
typedef struct ClientDialect ClientDialect;

typedef struct DialectOps {
    PortOps port;
    /* As ConnOps.on_data. The dialect logs in with client_connect. */
    size_t (*on_data)(Client *client, Slice data);
    /* The client has its user and account. The listener sets no timer from now on. */
    void (*on_login)(Client *client);
    void (*on_timer)(Client *client); /* see client_set_timer */
    void (*on_drained)(Client *client);
    /* The client has new rights: the dialect checks the next of what it has subscribed to, and
     * moves *at, which begins as 0. Turns may lie between two calls. False: nothing is left. */
    bool (*recheck_next)(Client *client, size_t *at);
    /* It closes with subscriptions that go in steps: the dialect removes those that cannot wait. */
    void (*on_leave)(Client *client);
    /* Its subscriptions get nothing any more; its user is still there, and output still goes out.
     */
    void (*on_close)(Client *client, CloseReason reason);
    void (*free)(ClientDialect *dialect);

    /* The rest may be NULL, and then the client is closed instead. */

    /* A login has failed. True: the client stays open, with the user that it had before. */
    bool (*on_refusal)(Client *client);
    /* The time for a login is over. True: the dialect has begun one. */
    bool (*on_login_due)(Client *client);
    /* As ConnOps.on_input_end. */
    void (*on_input_end)(Client *client);

    /* As ConnOps.on_hung_up. It may be NULL. */
    void (*on_hung_up)(Client *client);
    /* The server is about to stop. True: a write is under way, and the dialect closes the client
     * when that has its answer. May be NULL, and may be asked again. */
    bool (*delays_shutdown)(Client *client);
} DialectOps;

struct ClientDialect {
    const DialectOps *ops;
    Slice id; /* the client ID; empty before CONNECT */
    /* During client_connect: password and token as bytes, of which JSON keeps only UTF-8. */
    Slice password;
    Slice token;       /* It is empty unless the token differs from the password. */
    uint64_t login_ns; /* Its last login began then. 0 stands for the start of the connection. */
};
