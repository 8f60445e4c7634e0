/* What the files of bus/ share. */
#pragma once

#include "base/limits.h"
#include "base/vec.h"
#include "bus/bus.h"
#include "bus/congestion.h"
#include "bus/denials.h"
#include "bus/exchange.h"
#include "bus/generation.h"
#include "bus/import_private.h"
#include "bus/interest.h"
#include "bus/stream_interest.h"

enum { BUS_SYSTEM_ACCOUNT = 1 };

struct Account {
    Bus *bus;
    char *name;
    size_t index;
    unsigned lane;
    unsigned tracked_imports; /* of its services, with latency tracking */
    Interest interest;
    Map watches; /* subject -> first InterestWatch */
    InterestTap *taps;
    uint64_t lost_ns;    /* see account_lost_ns */
    Map stream_subjects; /* these three belong to stream_interest.c */
    struct GapIndex *gap_index;
    StreamTap *stream_tap;
    Mapping **mappings;
    size_t mapping_count;
    Map literal_mappings; /* from -> the first Mapping */
    bool has_wildcard_mappings;
    char *trace_dest;
    size_t trace_dest_len;
    unsigned trace_percent;
    AccountImports imports;
};

struct Bus {
    Worker *home;
    Account **accounts;
    size_t account_count;
    Map names;
    Busy busy;
    BusStats stats;
    Exchange exchange;
    Generations generations;
    Congestion congestion;
    List due_watches;
    Task watch_task;
    size_t watches_and_taps;    /* of all accounts */
    Buf mapped;                 /* what account_map_subject returned last */
    uint64_t last_broadcast_id; /* Message.broadcast_id */
    unsigned leaving_ports;     /* see port_begin_leaving */
    bool is_losing;             /* see account_is_losing; also for the shadows in other accounts */
    Slice api_domain;           /* see extensions_set_domain */
    Imports imports;
    List gaps; /* stream_interest.c: of all accounts, the oldest first */
    Timer gap_timer;
};

/* A subscription that an import makes. flags: with SUB_SHADOW or SUB_IMPORT. */
Sub *sub_add_linked(Account *account, Port *port, Slice subject, Slice queue, unsigned flags,
                    const SubLink *link);

/* 1 when a mapping begins at that very subject, which is then wanted. */
uint64_t account_mapping_at(const Account *account, Slice subject);
/* Own subscriptions, without those that imports make. */
void ref_each_unlinked_sub(Ref ref, void (*each)(void *cookie, Sub *sub), void *cookie);

/* On each change of an own subscription: when it is in place, or about to go. Its members. */
void watches_tell_of(const Sub *sub, uint32_t before, uint32_t after);
/* On each change of another worker's interest in exactly this subject and queue, in place. */
void watches_tell_of_worker(Account *account, Slice subject, Slice queue, int64_t delta);
/* A stream subscribes: the taps on the account's home hear of it. */
void watches_tell_of_stream(Account *account);
/* The queue of groups of other servers, in room. */
Slice queue_with_mark(char mark, Slice name, Buf *room);
void watches_init(Bus *bus);
/* A watch or a tap comes (1) or goes (-1). Only these act on a change of interest, so a worker
 * without any sleeps through the changes of other workers. */
void watches_count(Bus *bus, int delta);

void stream_interest_init(Bus *bus);
void stream_interest_done(Bus *bus);
/* A stream's subscription comes or goes, on any worker. */
void stream_interest_count(Account *account, Slice subject, bool is_of_peer, bool comes);

/* subject: the one that the message is judged by. */
static inline bool message_is_denied(const Message *message, Shared *denials, Slice subject,
                                     Slice queue) {
    return ((message->via & VIA_SERVICE) && denials_are_of_shadow(denials)) ||
           denials_cover(denials, subject, queue);
}
/* Whether denials of its port keep the message from it. */
bool sub_is_denied(const Sub *sub, Slice to, const Message *message);
/* Whether it may have the message; a trace hears of a client that may not. */
bool sub_may_have_filtered(const Sub *sub, Slice to, const Message *message, const Port *from);
static inline bool sub_may_have(const Sub *sub, Slice to, const Message *message,
                                const Port *from) {
    return __builtin_expect(
               !(sub->flags & (SUB_FILTERED | SUB_SERVER)) && !sub->port->has_new_rights, 1) ||
           sub_may_have_filtered(sub, to, message, from);
}

/* What another worker sent: to own subscriptions, and to one member of each picked queue. False:
 * none here has got it. */
bool bus_deliver_from(Account *account, unsigned from, Slice to, const Message *message,
                      Slice packed_picks);

static inline void busy_enter(Bus *bus) {
    bus->busy.depth++;
}
static inline void busy_leave(Bus *bus) {
    if (--bus->busy.depth == 0 && __builtin_expect(busy_has_work(&bus->busy), 0))
        busy_settle(&bus->busy);
}

/* Workers as a set; the main worker included. */
typedef struct WorkerSet WorkerSet;
struct WorkerSet {
    uint64_t bits[LIMIT_WORKERS / 64 + 1];
};
static inline void worker_set_add(WorkerSet *set, unsigned worker) {
    set->bits[worker / 64] |= (uint64_t)1 << worker % 64;
}
static inline bool worker_set_has(const WorkerSet *set, unsigned worker) {
    return set->bits[worker / 64] >> worker % 64 & 1;
}
static inline void worker_set_remove(WorkerSet *set, unsigned worker) {
    set->bits[worker / 64] &= ~((uint64_t)1 << worker % 64);
}
static inline bool worker_set_is_empty(const WorkerSet *set) {
    for (size_t i = 0; i < sizeof set->bits / sizeof set->bits[0]; i++)
        if (set->bits[i])
            return false;
    return true;
}
static inline bool worker_set_meets(const WorkerSet *a, const WorkerSet *b) {
    for (size_t i = 0; i < sizeof a->bits / sizeof a->bits[0]; i++)
        if (a->bits[i] & b->bits[i])
            return true;
    return false;
}

static inline bool port_has_slow_receiver(Port *port, Slice subject) {
    return port->ops->has_slow_receiver && port->ops->has_slow_receiver(port, subject);
}
