/* Response: the way back for a request that crossed a service import. The exporter sees a reply
 * subject of its own, "_R_.<worker>.<id>", and never the requester's. It lives on the worker of the
 * request, until its last message, its export's threshold, or the requester's interest ends. */
#pragma once

#include "bus/crossing.h"
#include "bus/latency.h"

enum {
    RESPONSE_IS_MANY = 1, /* an empty message is the last, not the first */
    RESPONSE_IS_TRACKED = 2,
    /* A consumer must see that the requester has gone, also from another worker or server: the
     * response has a subscription of its own. */
    RESPONSE_IS_PULL = 4,
};

typedef struct Response {
    uint64_t id;
    Import *import; /* held */
    Account *requester, *responder;
    Slice subject, reply; /* the responder's, the requester's */
    Link link;            /* in the requester's waiting or answered */
    Timer timer;
    uint64_t expires_ns;
    size_t size;
    InterestWatch watch; /* of a subscription that covers reply; without account: none */
    Sub *sub;            /* with RESPONSE_IS_PULL */
    Latency *latency;    /* owned; with RESPONSE_IS_TRACKED */
    int64_t batch_left;  /* of a pull; 0 = not known */
    unsigned flags;
    bool is_answered;
    char text[];
} Response;

/* During a delivery. */
Response *response_new(const Crossing *crossing, Slice reply, unsigned flags);
/* body: of the pull request. It ends soon after its batch, not at the threshold. */
void response_expect_batch(Response *response, Slice body);
/* Takes latency. */
void response_track(Response *response, Latency *latency);

/* The one that takes messages to that subject of that account, or NULL. */
Response *response_find(Account *responder, Slice subject);
/* A message passes; it may be the last. */
void response_on_message(Response *response, const Message *message);
/* The server of the responder tells who that is: see latency_set_responder. */
void response_on_responder(Bus *bus, Slice subject, Slice note);
/* status: what a tracked request without an answer is reported as. During a delivery its texts stay
 * readable until that is over. */
void response_end(Response *response, LatencyStatus status);

/* The token that names this worker in reply subjects. */
Slice response_prefix(Bus *bus);
/* That token of a tracked request's reply subject; empty: the subject is none. */
Slice response_tracked_prefix(Slice subject);

void responses_done(Bus *bus);
