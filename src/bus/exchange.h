/* Exchange: what a bus tells the buses of other workers. One mail per destination and turn holds
 * many items: interest (as changes of counts), messages, credit for messages dealt with, congestion
 * of receivers. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "bus/bus.h"

enum {
    /* Payloads from here on cross by reference when the message has an owner. */
    EXCHANGE_SHARE_BYTES = 1024,

    /* Message bytes on their way to one worker. Above it everything there counts as congested:
     * consumers wait, clients are slowed down. It is no wall: what is published all the same is
     * mailed. */
    EXCHANGE_UNPROCESSED_BYTES = 8 * 1024 * 1024,

    /* A worker deals with all its mail before anything else, so publishers wait while more than
     * either is on its way there: that takes it about 3 ms. Consumers wait for the first too.
     * Changes of interest count as messages.
     */
    EXCHANGE_BEHIND_MESSAGES = 8192,
    EXCHANGE_BEHIND_BYTES = 4 * 1024 * 1024,
    /* This bounds what messages with many receivers make a worker deliver: above it, the connection
     * that brought the last one waits (worker_hold_input). */
    EXCHANGE_BEHIND_DELIVERIES = WORKER_BUDGET,
    /* A change of interest counts as so many of those. */
    EXCHANGE_INTEREST_DELIVERIES = 32,
    /* Above so many changes of interest, work in steps waits. Each may start or stop a consumer. */
    EXCHANGE_BEHIND_CHANGES = 2048,
    /* A stream can say that it is congested only when it has the mail. For so many bytes after it
     * has said so, publishers of large messages wait for each credit, and so hear it in time. */
    EXCHANGE_PACED_BYTES = 16 * 1024 * 1024,
    /* Mail is posted after so many messages, so that the receiver works while the sender does. */
    EXCHANGE_MESSAGES_PER_POST = EXCHANGE_BEHIND_MESSAGES / 4,

    /* The receiver reports this often what it has dealt with; far below the limit, or the sender
       would wait for ever. */
    EXCHANGE_CREDIT_BYTES = 256 * 1024,
    EXCHANGE_CREDIT_DELIVERIES = EXCHANGE_BEHIND_DELIVERIES / 4,
    /* A worker without watches and taps sleeps through fewer bytes of changes of interest from each
     * other worker. More wake it, or they would delay its next input. */
    EXCHANGE_SLEPT_THROUGH_BYTES = 1024,
    /* For so much no credit may ever come, so nobody must wait for it. */
    EXCHANGE_UNCREDITED_BYTES = EXCHANGE_CREDIT_BYTES + EXCHANGE_SLEPT_THROUGH_BYTES,
};

typedef struct ExchangeMail ExchangeMail;

/* That worker chooses a member of this queue group. */
typedef struct Pick {
    unsigned worker;
    Slice queue;
} Pick;

typedef struct Load {
    uint64_t bytes, messages;
    uint64_t deliveries; /* see EXCHANGE_BEHIND_DELIVERIES */
    uint64_t changes;    /* of interest */
} Load;

typedef struct Peer {
    ExchangeMail *open; /* posted, but still here: items may be added until the end of the turn */
    size_t last_size;   /* of the mail before, a guess at the next one */
    Load unprocessed, uncredited;
    uint64_t paced_bytes;       /* what is left of EXCHANGE_PACED_BYTES */
    size_t slept_through_bytes; /* at most; see EXCHANGE_SLEPT_THROUGH_BYTES */
    bool was_congested, was_behind;
    bool holds_input;       /* until its next credit */
    bool has_leaving_ports; /* see port_begin_leaving */
} Peer;

typedef struct Exchange {
    Peer *peers; /* [home->count + 1] */
    unsigned peer_count;
    unsigned peers_with_leaving_ports;
    Task close_task;
    TurnHook hook;
    uint64_t closed_ns; /* the turn whose hooks have run: mail made after them is posted alone */
    uint64_t opened_in; /* worker_mailings then: another number, and what was open has gone */
    unsigned messages;  /* that went to other workers */
    bool has_open;
} Exchange;

void exchange_init(Bus *bus);
void exchange_done(Bus *bus);

/* denials: of those subscriptions, NULL = none. is_unrouted: see account_unrouted. */
void exchange_send_interest(Account *account, Slice subject, Slice queue, Shared *denials,
                            int64_t delta, bool is_unrouted);

/* To all: stream_interest_count. */
void exchange_send_stream_interest(Account *account, Slice subject, bool is_of_peer, bool comes);

/* To all: whether this worker has ports that are leaving. */
void exchange_send_leaving(Bus *bus, bool has_leaving_ports);

/* To the account's home: InterestTap.stream_comes. */
void exchange_send_stream_comes(Account *account);

/* picks: those of other workers are skipped. deliveries: about what they cost that worker
 * (crowd_units), if they are many; else 0. requester: as in unheard.h, if nobody else gets it;
 * else 0. */
void exchange_send_message(Account *account, unsigned to_worker, Slice to, const Message *message,
                           const Pick *picks, size_t pick_count, uint32_t deliveries,
                           uint32_t requester);
/* Cuts the next queue name off the picks that came with a message. */
bool exchange_cut_pick(Slice *packed, Slice *out_queue);

/* to empty: that worker as a whole. of_stream: the receiver is one. */
void exchange_send_congestion(Account *account, unsigned to_worker, Slice to, bool of_stream,
                              bool is_congested);

/* Too much is on its way there. */
bool exchange_is_congested(Bus *bus, unsigned worker);
/* It has a turn's work from this worker. Its next credit ends the waits for a drain. */
bool exchange_is_behind(Bus *bus, unsigned worker);
