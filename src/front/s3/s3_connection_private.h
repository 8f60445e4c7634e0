/* What the connection, the dispatch and the response share. */
#pragma once

#include "front/s3/s3_connection.h"
#include "front/s3/s3_parser.h"
#include "object/object_memory.h"

enum { S3_REQUEST_ID_LEN = 16 };

typedef enum BodyState {
    BODY_UNASKED,
    BODY_READING,
    BODY_PAUSED, /* by the operation */
    BODY_DONE,   /* it has ended, or the operation will get no more of it */
} BodyState;

typedef enum ResponseState {
    RESPONSE_NONE,
    RESPONSE_WAITING, /* s3_keep_waiting has sent status 200 */
    RESPONSE_STREAMING,
    RESPONSE_FAILED, /* the error has yet to be written */
    RESPONSE_COMPLETE,
} ResponseState;

/* The status 200 that s3_keep_waiting sends before the outcome is known. */
typedef enum EarlyHead { EARLY_HEAD_NONE, EARLY_HEAD_SCHEDULED, EARLY_HEAD_SENT } EarlyHead;

/* A request with its response. It lies in the request's arena. */
typedef struct Exchange {
    S3Request request;
    char id[S3_REQUEST_ID_LEN];
    uint64_t start_ns;
    bool is_http_1_0;
    bool expects_continue; /* and has not got it yet */

    /* The login or CORS is at work. An error waits for both, so that it has the CORS headers. */
    bool is_dispatching;
    S3Fault refusal;       /* of the route; told after the login */
    bool is_other_service; /* STS or IAM, whose clients expect another form of error */

    BodyState body;
    uint64_t body_bytes; /* taken so far, without HTTP's framing */
    uint64_t body_ns;    /* when the operation last got or asked for some */
    /* For s3_read_xml: these come instead of the operation's on_body and on_body_end. */
    const S3RequestOps *collector;
    Buf collected;
    ObjectPool document_pool;
    size_t document_bytes; /* of that; they stand for the parsed document too */
    void (*on_document)(S3Request *request, Slice document);
    void (*on_xml)(S3Request *request, const struct XmlElement *root);

    ResponseState response;
    unsigned status; /* 0: none yet */
    Buf headers, lasting_headers;
    Buf error_xml; /* the details; once it has failed, with code and message */
    uint64_t unsent_bytes;
    bool awaits_drain;
    uint64_t space_ns; /* when s3_keep_waiting sends its next space; 0: never */
    EarlyHead early_head;
    struct VersioningQuery *versioning_query; /* NULL unless it is on its way */
} Exchange;

typedef struct Connection {
    S3Connection base;
    S3Parser parser;
    Timer timer;
    Timer output_timer; /* while a response is being sent */
    int queued_bytes;   /* for conn_check_progress */
    Task task;
    uint64_t since_ns; /* without a request: when it became idle, or the head began */
    S3Fault refusal;   /* of s3_connection_refuse */
    bool is_last;      /* it closes after the request that has begun */
    bool has_input_ended;
    /* Its client is to try again, and learns that only if it can send the rest of its body at its
     * own pace. */
    bool awaits_refused_body;
} Connection;

static inline Exchange *exchange_of(S3Request *request) {
    return CONTAINER_OF(request, Exchange, request);
}

static inline Connection *connection_of(const S3Request *request) {
    return CONTAINER_OF(request->connection, Connection, base);
}

/* Whether the operation has yet to decide on its response. */
static inline bool exchange_is_open(const Exchange *exchange) {
    return exchange->response == RESPONSE_NONE || exchange->response == RESPONSE_WAITING;
}

/* s3_connection.c. The exchange has changed: the connection acts on that later in this turn. */
void connection_wake(Connection *connection);
/* Whether it is worth keeping after a response that begins now. */
bool connection_can_continue(const Connection *connection);

/* s3_dispatch.c. Leads a new request to its operation. */
void exchange_dispatch(Exchange *exchange);
/* Ends whatever works on the request. */
void exchange_end_dispatch(Exchange *exchange);

/* s3_response.c */
void exchange_send_continue(Exchange *exchange);
/* In RESPONSE_FAILED. */
void exchange_send_error(Exchange *exchange);
/* When space_ns has come. */
void exchange_send_space(Exchange *exchange);

/* s3_early_head.c. Moves space_ns to the time of the early head. */
void exchange_schedule_early_head(Exchange *exchange);
void exchange_cancel_early_head(Exchange *exchange);
