/* Ordered consumers, as client libraries run them for KV watchers. After a gap in the consumer's
 * sequence, two missed heartbeats or a lost connection, a watcher creates a new consumer behind
 * the last message that it has. It must get each message once and in order, except those that were
 * removed before it came to them. */
#pragma once

#include "cluster_ledger.h"

typedef struct Watcher {
    Book *book; /* NULL: unused */
    unsigned via;
    Sub *inbox;            /* NULL: it has no connection */
    uint64_t resume_ms;    /* when it gives its consumer up; 0: it has */
    uint64_t consumer_seq; /* of the last message from this consumer */
    uint64_t lost_upto;    /* deliveries of this consumer up to here no longer arrive */
    uint64_t stream_seq;
    /* Up to here it wants only the last value of each key. UINT64_MAX until the first one comes. */
    uint64_t initial_upto;
    char flow_reply[128]; /* empty: none is due */
    unsigned number;      /* its consumer is "W<number>" */
    unsigned consumers;   /* that it has asked for */
    uint64_t listed; /* by its last consumer's first message: its sequence, and those pending */
    bool is_stale;   /* by the last heartbeat */
} Watcher;

/* NULL: there are enough, or the stream is of a kind that is not watched. */
Watcher *watchers_add(unsigned via, Book *book);
/* Its client connects to another server. */
void watcher_move(Watcher *watcher, unsigned via);
void watchers_stop(const Book *book);
/* Stops those that have seen more than last_seq, or whose server has no clients. */
void watchers_stop_ahead(const Book *book, uint64_t last_seq);
/* After the last fault: runs until each has come to the end of its stream. */
void watchers_audit(void);

/* For cluster_world.c. */
void watchers_tick(void);
void watchers_on_message(const Sub *sub, const Message *message);
void watchers_on_server_end(unsigned n);
