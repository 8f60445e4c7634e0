/* RequestClient: a connection that carries only requests and their responses, as those of the S3
 * port do. It is no Client: it has no subscriptions, and each request has its own user. But it is
 * numbered, counted, limited, listed and closed together with the clients. Embedded in its owner.
 */
#pragma once

#include "front/client/clients.h"
#include "front/client/close_reason.h"

typedef struct RequestClient RequestClient;

/* None of them calls request_client_done. */
typedef struct RequestClientOps {
    /* Fills in all but cid, user and account. */
    void (*describe)(const RequestClient *client, ClientInfo *out);
    void (*close)(RequestClient *client);
    void (*close_when_idle)(RequestClient *client);
    /* After ADMISSION_PENDING, and after request_client_find_account. */
    void (*resume)(RequestClient *client);
} RequestClientOps;

typedef enum Admission { ADMISSION_GRANTED, ADMISSION_PENDING, ADMISSION_REFUSED } Admission;

/* How it counts among the connections of its account. */
typedef enum AccountPlace { PLACE_NONE, PLACE_LOGIN, PLACE_ANONYMOUS } AccountPlace;

struct RequestClient {
    const RequestClientOps *ops;
    Clients *clients;
    uint64_t cid;
    struct Account *account; /* of the last login; NULL before the first */
    Buf user;                /* the same */
    Admission admission;     /* to account */
    AccountPlace place;
    CloseReason reason; /* why the server closes it; CLOSE_NONE: it has not been told to */
};

/* On the main worker: counts a new connection, and gives it a number and a worker. That worker
 * calls request_client_init or request_client_abandon. NULL: max_connections is reached. */
Worker *request_client_place(Clients *main, uint64_t *out_cid);
void request_client_init(RequestClient *client, Clients *clients, uint64_t cid,
                         const RequestClientOps *ops);
void request_client_abandon(Clients *clients);
/* The connection has closed. reason: static, for /connz. */
void request_client_done(RequestClient *client, const char *reason);

/* From now on it counts for the user's account, unless that has its max_connections. Clients
 * without a login get half of the places that others leave free. */
Admission request_client_admit(RequestClient *client, const AuthUser *user, bool has_login);
/* Between requests it does not count for an account that has a limit. */
void request_client_on_idle(RequestClient *client);
/* The server's max_connections. */
uint64_t request_clients_max(const Clients *clients);
/* Tells the system account of a failed login. */
void request_client_report_refusal(const RequestClient *client, Slice claimed_user);
/* Asks the resolver for an unknown account. False: there is none. */
bool request_client_find_account(RequestClient *client, Slice account);

/* NULL when this worker has none of that cid. */
RequestClient *request_client_find(const Clients *clients, uint64_t cid);
/* Borrowed until the turn ends or the client changes. */
void request_client_info(const RequestClient *client, ClientInfo *out);
