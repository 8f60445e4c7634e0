/* Import: subjects of one account, the exporter, that another one, the importer, may use. The bus
 * is given the imports that are authorized, each with the terms of its export.
 *
 * A stream import brings the exporter's messages to the importer's subscribers (shadow.h). A
 * service import takes the importer's requests to the exporter (service.h) and the responses back
 * (response.h). */
#pragma once

#include "bus/bus.h"

/* Imports that one request may pass. A longer chain is refused like a cycle. */
enum { IMPORT_CHAIN_MAX = 256 };

typedef enum ResponseType {
    RESPONSE_SINGLETON,
    RESPONSE_STREAM, /* this and the next: any number of responses, until an empty one */
    RESPONSE_CHUNKED,
} ResponseType;

/* What the exporter says about its service. */
typedef struct ServiceTerms {
    ResponseType response_type;
    int64_t threshold_ns;     /* how long the next response may take; 0 = two minutes */
    Slice latency_subject;    /* empty: latency is not tracked */
    unsigned latency_percent; /* of requests; the others are tracked if their headers ask for it */
} ServiceTerms;

typedef struct ImportSpec {
    size_t exporter;     /* index of the account */
    Slice remote, local; /* proto/renaming.h accepts them */
    bool is_service;
    bool is_shared;    /* the exporter learns who asks, beyond account and round trip time */
    bool allows_trace; /* message traces go on in the other account */
    Slice export;      /* its subject */
    ServiceTerms terms;
} ImportSpec;

/* Copies the imports; they replace the earlier ones. One that has not changed goes on undisturbed,
 * and requests under way are still answered. Not during a delivery. */
void account_set_imports(Account *account, const ImportSpec *specs, size_t count);

/* Whether a service import of the account covers the subject. */
bool account_imports_service(Account *account, Slice literal);

typedef struct Destination {
    Account *account;
    Slice subject; /* good for the turn; empty: the request gets nowhere */
} Destination;
/* Where a request to literal ends, behind the service imports that it passes. Of all that covers a
 * subject the longest counts, as others only listen. */
Destination account_follow_services(Account *account, Slice literal);

/* The interest that a request is meant for. Its texts are good until interest changes. */
typedef struct Responder {
    Account *account;
    Slice subject, queue;
    bool is_api; /* it is JetStream's on this server */
} Responder;
/* The longest interest at the destination of literal. False: there is none. */
bool account_find_responder(Account *account, Slice literal, Responder *out_responder);

/* How much of account_interest the other servers of the cluster are not told: mappings, service
 * imports and what hubs want of imported streams, which each server serves for its own clients. */
uint64_t account_unrouted(const Account *account, Slice subject, Slice queue);
/* How much of the plain interest in subject is this worker's with is_local (sub_add). A tap still
 * finds one that it is told is going. O(subscriptions of that subject on this worker). */
uint64_t account_local_interest(Account *account, Slice subject);

/* A request from this worker that the account may still answer. */
typedef struct PendingResponse {
    Slice subject;        /* where it answers */
    Slice account, reply; /* of the requester */
    bool is_shared, is_tracked;
} PendingResponse;
/* Visits max of them at most; returns how many. */
size_t account_each_response(const Account *account, size_t max,
                             void (*each)(void *cookie, const PendingResponse *response),
                             void *cookie);

/* Memory for the responses that one account waits for on this worker, about 280 bytes each. Beyond
 * it the oldest end early, first those that have had a message. */
enum { RESPONSES_BYTES_DEFAULT = 32 * 1024 * 1024 };
void bus_limit_responses(Bus *bus, size_t bytes_max);
/* Requests that this limit has ended before their first response. */
uint64_t bus_dropped_responses(const Bus *bus);
