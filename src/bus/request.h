/* Requests that the server itself makes over the bus, and the inbox for their answers. They come
 * from no user, so no permissions apply. All of it runs on the inbox's home.
 *
 * A request ends exactly once, and never inside inbox_send or a delivery of the bus. */
#pragma once

#include "bus/bus.h"
#include "io/timer.h"

typedef enum RequestState {
    REQUEST_UNHEARD, /* nobody has listened */
    REQUEST_HEARD,   /* and not answered */
    REQUEST_ANSWERED,
} RequestState;

/* Embedded in its owner, who may read the first three fields. */
typedef struct BusRequest {
    struct Inbox *inbox;
    RequestState state;
    Slice answer; /* its payload, during InboxOps.done */
    char *answer_bytes;
    Link link, retry_link;
    uint64_t number, due_ns;
    unsigned retries;
    Message *copy; /* for retries, with its bytes behind it */
} BusRequest;

typedef struct InboxOps {
    /* The request is answered, out of time or out of retries. The owner may free it, and close the
     * inbox if that has no other request. */
    void (*done)(BusRequest *request);
    /* In place of done when the inbox closes first. May be NULL. */
    void (*on_cancel)(BusRequest *request);
    /* One attempt. False: nobody listens. NULL: a plain bus_publish. */
    bool (*publish)(BusRequest *request, const Message *message);
    /* Inside the delivery of an answer. False: the request waits for another. NULL: the first ends
     * it. */
    bool (*accept)(BusRequest *request, Slice payload);
    /* While nobody listens. UINT_MAX: until the request's time is over. */
    unsigned retries_max;
    uint64_t retry_ns;
} InboxOps;

/* Zeroed, it is closed. The owner may read the first two fields. */
typedef struct Inbox {
    Port port;
    Account *account;
    const InboxOps *ops;
    Sub *sub;
    uint64_t last_number;
    Map64 by_number;
    List waiting;  /* by due_ns */
    List retrying; /* of those, in the order of sending */
    List ended;
    Timer timer;
    Task task;
    Buf reply;
    bool is_numbered, is_sending;
} Inbox;

#define REQUEST_NO_TIMEOUT ((uint64_t)INT64_MAX)

/* Subscribes to subject. If that ends in a wildcard, each reply subject has "[<kind>.]<number>" in
 * its place. Otherwise it is the reply subject of the inbox's only request. */
void inbox_open(Inbox *inbox, const InboxOps *ops, Worker *home, Account *account, Slice subject);
/* Cancels its requests. Harmless when closed. */
void inbox_close(Inbox *inbox);
/* This takes the place of inbox_close after workers_join, before the bus is freed. */
void inbox_discard(Inbox *inbox);

/* Publishes message, which is borrowed for the call, with a reply subject. kind may be empty. */
void inbox_send(Inbox *inbox, BusRequest *request, Slice kind, const Message *message,
                uint64_t timeout_ns);
/* A request that has not ended gets this long from now. */
void bus_request_set_timeout(BusRequest *request, uint64_t timeout_ns);
