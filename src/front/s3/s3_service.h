/* S3Service: the part of the S3 port on one worker. It counts, lists and closes the connections.
 *
 * The main worker has one too. All its connections are refused (s3_connection_refuse), and it has
 * neither a bus nor JetStream. */
#pragma once

#include "auth/auth.h"
#include "front/s3/s3_admission.h"
#include "front/s3/s3_options.h"
#include "front/s3/s3_stats.h"
#include "io/conn.h"

typedef struct S3Service {
    Worker *home;             /* its bus and its jetstream serve the requests */
    const S3Options *options; /* the newest; a request takes a reference */
    S3Stats stats;            /* its bytes are those of closed connections */
    struct Pages *pages;      /* the main worker's */
    List connections;
    S3Waiting waiting, waiting_anonymous;
    uint64_t files_max; /* that clients may have */
    bool is_closed;
} S3Service;

/* ---- for the connection ---- */

/* Once for each request, when it has ended. operation: static, or NULL if none was found. status 0:
 * the connection closed before a response. Bytes are taken from the connection's traffic. */
void s3_service_count(S3Service *service, const char *operation, unsigned status,
                      uint64_t duration_ns);
/* It has no request, so it leaves its place in the account to others. */
void s3_service_on_idle(S3Connection *connection);
/* How many connections of all kinds the server can have. */
uint64_t s3_service_connections_max(const S3Service *service);
/* After its request has ended, before it is freed. */
void s3_service_on_closed(S3Service *service, S3Connection *connection, ConnEnd end);

/* ---- for the login ---- */

/* Borrowed for the turn. */
const Credentials *s3_service_credentials(const S3Service *service);
/* After AUTH_ASK_ACCOUNT: has the resolver look for the account. s3_login_resume follows, whether
 * it is found or not. False: there is no resolver to ask. */
bool s3_service_find_account(S3Connection *connection, Slice account);
/* Sends the system account's event for a failed login. */
void s3_service_report_refusal(S3Connection *connection, Slice claimed_name);

typedef enum S3Admission {
    S3_ADMITTED,
    S3_ADMISSION_PENDING, /* s3_login_resume follows; then ask again */
    S3_ACCOUNT_IS_FULL,   /* it has its max_connections */
    S3_NOT_PINNED,        /* since a reload it lacks TLS, or a certificate that is accepted */
} S3Admission;
/* The last step of each login. Until it is idle the connection counts for the user's account, and
 * monitoring shows that user. */
S3Admission s3_service_admit(S3Connection *connection, const AuthUser *user);

/* ---- for the port (s3_port.h) ---- */

/* Takes options, a copy. */
void s3_service_init(S3Service *service, Worker *home, const S3Options *options);
/* This takes the options of a reload, as s3_service_init does. */
void s3_service_configure(S3Service *service, const S3Options *options);
/* Both take fd. id: from request_client_place. */
void s3_service_accept(S3Service *service, int fd, uint64_t id);
/* Answers 503 with that static message. */
void s3_service_refuse(S3Service *service, int fd, const char *message);
void s3_service_add_stats(const S3Service *service, S3Stats *sum);
/* After workers_join: frees the connections, and takes no more. */
void s3_service_close(S3Service *service);
void s3_service_done(S3Service *service);
