/* S3Connection: an HTTP connection of the S3 port, on any worker. It serves one request at a time,
 * and frees itself when it has closed. */
#pragma once

#include "front/s3/s3_admission.h"
#include "io/conn.h"

typedef struct S3Service S3Service;

typedef struct S3Traffic {
    uint64_t requests, responses;
    uint64_t in_bytes, out_bytes; /* heads and bodies */
} S3Traffic;

/* What the service and the login see of a connection. */
typedef struct S3Connection {
    Conn conn; /* first */
    S3Service *service;
    Link link;                          /* the service's, for its list */
    uint64_t id;                        /* the service's, for /connz */
    int64_t start_ns, last_activity_ns; /* wall clock */
    S3Traffic traffic;
    S3Usage usage;
    S3Request *request;    /* NULL: it is idle, or a head is arriving */
    struct S3Login *login; /* auth/s3_login.h; NULL before the first request */
} S3Connection;

/* Takes fd and codec, which may be NULL. NULL: the system has refused. After it has closed, it
 * calls s3_service_on_closed and frees itself, never inside a call of this header. */
S3Connection *s3_connection_open(S3Service *service, int fd, ConnCodec *codec);
/* Closes now if it has no request, else after the response. */
void s3_connection_close_when_idle(S3Connection *connection);
/* Answers its next request with that error, without a login, and closes. message is static. */
void s3_connection_refuse(S3Connection *connection, S3Error error, const char *message);
/* Cuts off its request and its output. */
void s3_connection_close(S3Connection *connection);
/* After workers_join, while JetStream is still there: ends its request, calls s3_service_on_closed
 * and frees it. */
void s3_connection_free(S3Connection *connection);
