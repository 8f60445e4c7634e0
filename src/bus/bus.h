/* Bus: keeps the subscriptions, and routes messages to them. One Bus per worker; each account is a
 * subject space of its own, present on every worker.
 *
 * Each worker knows its own subscriptions in detail and those of other workers as counts per
 * subject and queue. A message that other workers want is mailed once per worker, which then
 * matches again and delivers to its own. Queue groups: one member per message over all workers, by
 * weight; the receiving worker picks its member. Matching results of literal subjects are cached
 * until interest changes. */
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/list.h"
#include "base/map.h"
#include "base/shared.h"
#include "base/slice.h"
#include "bus/author.h"
#include "io/worker.h"

typedef struct Bus Bus;
typedef struct Account Account;
typedef struct Port Port;
typedef struct Rights Rights;
typedef struct Sub Sub;
typedef struct Trace Trace;

/* For a message without an owner: the first receiver that keeps the payload makes this copy, and
 * later ones share it. */
typedef struct MessageCopy {
    Shared *owner;       /* NULL = no copy yet; the publisher unrefs it after the call */
    const char *payload; /* what it is a copy of */
} MessageCopy;

enum {
    VIA_PEER = 1,
    VIA_HUB = 2,
    VIA_SERVICE = 4,     /* it crossed a service import */
    VIA_NO_LEAFNODE = 8, /* set by its publisher: this server sends it to no leafnode or hub */
};

/* A message on the bus. All bytes are borrowed for the call. */
typedef struct Message {
    Slice subject; /* as the receiver shall see it */
    Slice reply;   /* empty = none */
    Slice headers; /* whole block with its closing CRLF CRLF; empty = none */
    Slice payload;
    Shared *owner; /* of the payload, or NULL: receivers may keep a reference instead of a copy */
    MessageCopy *copy;     /* NULL = a payload without an owner is too small to keep */
    Trace *trace;          /* NULL = nobody asked where it goes (trace.h) */
    Port *from;            /* the client of this worker that sent it, or NULL */
    uint64_t broadcast_id; /* set by the bus. Not 0: names a message with many receivers, which may
                              share one encoding of it */
    /* Set by the bus, for imports, which may act on a worker where from is not known. */
    uint32_t origin; /* hash of PortOps.origin; 0 = none */
    uint32_t via;    /* VIA_* */
    /* With VIA_PEER or VIA_HUB: the other server sent it after this time of our clock_mono_ns. */
    uint64_t sent_after_ns;
    uint64_t generation; /* generation.h; 0: it is published on this worker now */
    Author author;       /* read it with message_author */
} Message;

/* The message if it has an owner, else a copy in *room that has one. NULL: it has neither owner nor
 * `copy`. */
const Message *message_with_owner(const Message *message, Message *room);

typedef enum PortKind {
    PORT_CLIENT,
    PORT_STREAM,
    PORT_API,
    PORT_CONSUMER,
    PORT_SYSTEM,
    PORT_IMPORT, /* another account, behind a service import */
    /* Other servers: */
    PORT_PEER, /* of this cluster, or of another one behind a gateway */
    PORT_LEAF, /* a leafnode of this one */
    PORT_HUB,  /* this one is a leafnode of it */
} PortKind;

/* A message for another server. */
typedef struct Forwarding {
    Slice to; /* what it was published to: the subject whose interest brought it here */
    const Message *message;
    const Port *from;
    const Slice *queues;
    size_t queue_count;
} Forwarding;

/* The one vtable of the data path. */
typedef struct PortOps {
    PortKind kind;
    /* On the port's home worker. Must not add or remove subscriptions of other ports, nor publish
     * re-entrantly more than a reply. */
    void (*deliver)(Port *port, Sub *sub, const Message *message);
    /* Optional. True: too much is pending. Consumers then wait, and publishers are slowed down. */
    bool (*is_congested)(Port *port);
    /* May be NULL: never. The server behind the port has said that a stream of that subject is
     * congested. bus_port_drained tells the end. */
    bool (*has_congested_stream)(Port *port, Slice subject);
    /* This works like has_congested_stream for another receiver, which senders treat as
     * is_congested. */
    bool (*has_slow_receiver)(Port *port, Slice subject);
    /* Optional. Describes the port in traces: members of a JSON object, a comma in front of
     * each. */
    void (*describe)(Port *port, Buf *out);
    /* Optional. Describes the port in advisories: a JSON object. */
    void (*identify)(Port *port, Buf *out);
    /* Optional. The author of what the port publishes; without it, Message.author counts. */
    Author (*author)(Port *port);
    /* Optional, for services of other accounts: the port's round trip time (0 = not known), and its
     * user's JWT (empty = none that may be shown). */
    uint64_t (*rtt_ns)(Port *port);
    Slice (*jwt)(Port *port);
    /* Optional. The message that the port is publishing enters another account through a service
     * import. */
    void (*on_crossing)(Port *port, Account *exporter, const Message *message);
    /* Optional. Appends a subject that has a subscriber from the end of this turn until the port's
     * client disconnects. */
    void (*presence)(Port *port, Buf *out);
    const Rights *rights; /* rights.h; NULL: the port may do everything */
    /* Asked while Port.has_new_rights: whether the client may still have sub, and get a message of
     * that subject through it. subject is empty when the bus does not know it yet. */
    bool (*may_receive)(Port *port, const Sub *sub, Slice subject);
    /* Optional, for a port with an id. bus_publish has counted a receiver for its request, but that
     * one had gone, and nobody has got it (unheard.h). */
    void (*on_unheard)(Port *port, Slice subject, Slice reply);
    /* Not NULL for another server: takes the place of deliver. Called once for each message,
     * however many of its subscriptions cover it; queues: the groups that were left to it. from:
     * who published it on this worker, or NULL. */
    void (*forward)(Port *port, const Forwarding *forwarding);
    /* With forward. NULL: that server may get the message. Else the reason, as traces show it; "":
     * it has the message already. */
    const char *(*objection)(Port *port, Slice to, const Message *message, const Port *from);
    /* Optional, with forward: the leafnode cluster from which the port's current message comes, and
     * which must not get it back; empty = none. */
    Slice (*origin)(const Port *port);
    /* Optional, of PORT_PEER. The servers of a cluster form a ring, the same for all of them: how
     * far that server lies ahead of this one. */
    uint64_t (*ring_distance)(const Port *port);
    /* Not NULL for a PORT_PEER of another cluster: the name of that cluster, and the round trip
     * time to the server. */
    Slice (*gateway)(const Port *port, uint64_t *out_rtt_ns);
} PortOps;

struct Port {
    const PortOps *ops;
    Worker *home;
    uint64_t id;     /* of the connection; 0 = it is none */
    bool no_echo;    /* its own messages are not delivered to its own subscriptions */
    bool is_leaving; /* see port_begin_leaving */
    /* Its subscriptions are not all checked yet: PortOps.may_receive judges each delivery. */
    bool has_new_rights;
    /* denials.h: of its subscriptions, owned; NULL = none. Others may take their place only while
     * they apply to none: see sub_lift_denials. */
    Shared *denials;
};

/* Borrowed for the call. Whoever keeps a message, or passes it on without `from`, copies this. */
static inline Author message_author(const Message *message) {
    Port *from = message->from;
    return from && from->ops->author ? from->ops->author(from) : message->author;
}

/* A subscription. Made by sub_new, owned by its port, freed by sub_remove.
 *
 * Queue groups of other servers stand apart: their queue is the group's name behind a mark, which
 * no other queue begins with, and their max the number of members there. Members in this cluster
 * count as much as those here (SUB_PEER_MARK); those of leafnodes and hubs, ours or of others in
 * the cluster, get a message only when no other member can have it (SUB_FAR_MARK). Other clusters
 * come last (SUB_GATEWAY_MARK). sid, of PORT_PEER: the cluster of leafnodes on whose behalf it
 * asks; empty = for itself. */
#define SUB_PEER_MARK    '\t'
#define SUB_FAR_MARK     ' '
#define SUB_GATEWAY_MARK '\n'
struct Sub {
    Port *port;
    void *set;              /* private: where it is listed; NULL = the only one of its subject */
    uint64_t delivered;     /* counted by the bus, before deliver */
    uint64_t max;           /* 0 = none; the port acts when delivered reaches it. Far: members */
    uint32_t index;         /* private: where in set */
    uint32_t account_index; /* private: see sub_account */
    uint16_t cookie;        /* the port's own use */
    uint16_t subject_len, queue_len, sid_len;
    uint8_t flags; /* private */
    char text[];   /* subject, queue, sid */
};

static inline Slice sub_subject(const Sub *sub) {
    return slice_from(sub->text, sub->subject_len);
}
static inline Slice sub_queue(const Sub *sub) {
    return slice_from(sub->text + sub->subject_len, sub->queue_len);
}
static inline Slice sub_sid(const Sub *sub) {
    return slice_from(sub->text + sub->subject_len + sub->queue_len, sub->sid_len);
}
static inline bool queue_is_marked(Slice queue) {
    return queue.len > 0 && (queue.ptr[0] == SUB_PEER_MARK || queue.ptr[0] == SUB_FAR_MARK ||
                             queue.ptr[0] == SUB_GATEWAY_MARK);
}
/* Without the mark. */
static inline Slice queue_name(Slice queue) {
    return queue_is_marked(queue) ? slice_from_at(queue, 1) : queue;
}
/* Members that a subscription stands for. */
static inline uint32_t sub_members(const Sub *sub) {
    return queue_is_marked(sub_queue(sub)) ? (uint32_t)sub->max : 1;
}
static inline bool sub_is_of_server(const Sub *sub) {
    return sub->port->ops->forward != NULL;
}

/* Set-up. accounts: names, the same on every worker; index 0 is "$G", 1 is "$SYS". Sets home->bus.
 * On each worker before any other turn hook is added; on the main worker only if it publishes or
 * subscribes. bus_free: after the workers were joined; frees subscriptions that ports have left
 * behind. */
Bus *bus_new(Worker *home, const Slice *account_names, size_t account_count);
void bus_free(Bus *bus);
/* One more, with the next index. On all workers while they do not run. */
void bus_add_account(Bus *bus, Slice name);
size_t bus_account_count(const Bus *bus);
Account *bus_account(Bus *bus, size_t index);
Account *bus_account_by_name(Bus *bus, Slice name); /* NULL when unknown */
/* Accounts are spread over CLUSTER_LANES lanes, by name, the same on all servers. Two servers of a
 * cluster have one connection for each. */
unsigned account_lane(Slice name);
/* Where the connections to other servers live that are about this account, leafnodes too: so one
 * worker judges what goes where, and what they send stays in order. Any thread. */
Worker *account_home(const Account *account);
Slice account_name(const Account *account);
size_t account_index(const Account *account);
Bus *account_bus(const Account *account);

/* Subject must be valid; subject, queue and sid are shorter than 64 KiB each, which the caller sees
 * to. is_local: not told to other workers (an API port that every worker has itself). */
Sub *sub_add(Account *account, Port *port, Slice subject, Slice queue, Slice sid, bool is_local);
Account *sub_account(const Sub *sub);
/* The queue group of another server: name without the mark, origin as sub_sid tells, members >= 1.
 */
Sub *sub_add_group(Account *account, Port *port, Slice subject, Slice name, Slice origin,
                   uint32_t members);
/* Other members of it. */
void sub_set_members(Sub *sub, uint32_t members);
/* Frees sub; inside deliver too: nothing is delivered to it any more. */
void sub_remove(Sub *sub);
/* This takes the place of sub_remove when a link between servers is lost: the subscriber may still
 * be there. */
void sub_remove_lost(Sub *sub);
/* For taps: the change that they hear of is such a removal. */
bool account_is_losing(const Account *account);
/* Worker.now_ns of the last such removal, on any worker; 0: there was none. */
uint64_t account_lost_ns(const Account *account);
/* Whether a port that closes removes so many subscriptions in this turn, or else in steps: many
 * ports may close at once. */
bool port_may_leave_at_once(const Port *port, size_t sub_count);
/* The port has closed, and removes its members of queue groups over several turns. Their share goes
 * to other members meanwhile: other workers choose this one only when a group has nobody else. */
void port_begin_leaving(Port *port);
/* It has removed the last one. Not needed when the server stops. */
void port_end_leaving(Port *port);
/* A port gets other denials in three stages, which may take many turns: it lifts the old ones from
 * each subscription, replaces Port.denials, and applies them to each. sub_add applies them too.
 * Both calls may be repeated. */
void sub_lift_denials(Sub *sub);
void sub_apply_denials(Sub *sub);

/* Delivers to everyone whose interest covers `to` (mostly message->subject; for consumers the
 * deliver subject or inbox, while receivers see message->subject). from may be NULL (the server).
 * Returns how many receive it, other workers' queue groups and plain subjects counted as one each;
 * 0 = no responders. */
size_t bus_publish(Account *account, Slice to, const Message *message, Port *from);

/* Publishes a message from another server. Only the queue groups that it names get it. Mappings
 * apply unless it comes from this cluster, whose server has applied them. If a mapping changes a
 * message that names no groups, all groups choose a member as usual. */
size_t bus_publish_directed(Account *account, Slice to, const Message *message, Port *from,
                            const Slice *queues, size_t queue_count);

/* Whether anyone, on any worker, would receive it. Cached. */
bool bus_has_interest(Account *account, Slice literal);

/* This leaves out the plain subscriptions of that port. It is not cached. */
bool bus_has_other_interest(Account *account, Slice literal, const Port *port);

/* This leaves out subscriptions that begin with a wildcard. Those listen to everything, and are no
 * sign that a stream or a service is there. */
bool bus_has_named_interest(Account *account, Slice literal);

/* Whether one of the local receivers of `literal`, or one that another worker has reported, is
 * congested. */
bool bus_is_congested(Account *account, Slice literal);
/* This works like bus_is_congested without the other servers, on the worker of the account's
 * routes. */
bool bus_has_slow_receiver_here(Account *account, Slice literal);
/* This looks only at streams, here or on another server, and at workers that are behind with their
 * mail. These catch up soon, so a publisher can wait for the end (bus_wait_for_drain). */
bool bus_is_stream_congested(Account *account, Slice literal);
/* This serves a message from another server: it looks neither at a third nor through imports. */
bool bus_is_congested_here(Account *account, Slice literal);

/* Whether another worker has much of this one's mail left to deal with. */
bool bus_has_worker_behind(Bus *bus);

/* The local plain subscription of that port that covers literal, or NULL (503 to a requester). */
Sub *bus_find_sub(Account *account, Port *port, Slice literal);

/* Watches subscriptions whose subject EQUALS a subject (push consumers): all workers counted. With
 * queue empty only plain ones count, else only those of that queue. changed runs when the count has
 * become zero or left zero: later in the same turn, never inside a call that changed it. */
typedef struct InterestWatch InterestWatch;
struct InterestWatch {
    Slice subject, queue; /* borrowed from the owner while it is added */
    uint64_t count;       /* now; read-only for the owner */
    uint64_t lost;        /* likewise: removed by sub_remove_lost, and not back yet */
    void (*changed)(InterestWatch *watch);
    bool tells_of_newcomers;        /* changed also runs when the count has risen */
    bool has_newcomer;              /* private */
    InterestWatch *previous, *next; /* private: of the same subject */
    Account *account;               /* private */
    Link due;                       /* private */
    bool was_wanted;                /* private: what the owner was told last */
};
void interest_watch_add(Account *account, InterestWatch *watch);
void interest_watch_remove(Account *account, InterestWatch *watch);

/* Hears of changes of interest in an account, to pass them on to other servers. The callbacks must
 * not change interest. */
typedef struct InterestTap InterestTap;
struct InterestTap {
    /* How many subscriptions there are to exactly this subject and queue, on all workers; a mapping
     * from it counts as one, those that other servers have at this worker do not count. */
    void (*changed)(InterestTap *tap, Slice subject, Slice queue, uint64_t before, uint64_t after);
    /* May be NULL. The same of one subscription of another server at this worker: its members. */
    void (*server_changed)(InterestTap *tap, const Sub *sub, uint32_t before, uint32_t after);
    /* May be NULL. On the account's home: a stream subscribes, and `changed` follows. */
    void (*stream_comes)(InterestTap *tap);
    InterestTap *next; /* private */
};
/* Borrowed until it is removed, or the bus freed. */
void account_add_tap(Account *account, InterestTap *tap);
/* One that was added. */
void account_remove_tap(Account *account, InterestTap *tap);
/* All there is in parts, as account_each_sub_part goes: each subject and queue once, with its count
 * as in InterestTap.changed, which is not 0. Subjects that only a mapping wants are left out. */
bool account_each_interest_part(Account *account, uint32_t *at,
                                void (*each)(void *cookie, Slice subject, Slice queue,
                                             uint64_t count),
                                void *cookie);
/* Whether a walk in parts that stands at `at` has been where this subject is, or would be. */
bool interest_walk_has_passed(uint32_t at, Slice subject);
/* What both walks would give of the interest that covers literal. It may be called in `forward`,
 * so that another server learns of an inbox before it gets the request. */
void account_each_covering(Account *account, Slice literal,
                           void (*each_interest)(void *cookie, Slice subject, Slice queue,
                                                 uint64_t count),
                           void (*each_sub)(void *cookie, Sub *sub), void *cookie);
/* The count of one subject and queue. */
uint64_t account_interest(Account *account, Slice subject, Slice queue);
/* Those that other servers have at this worker to exactly this subject: the plain ones, or to the
 * queue group of that name. each must not add or remove any. */
void account_each_server_sub(Account *account, Slice subject, Slice name,
                             void (*each)(void *cookie, Sub *sub), void *cookie);

/* Congestion of a literal deliver subject went away (a consumer waits for it): retried by the
 * consumer's own task; see consumer. Zero-initialised is ready for use. */
typedef struct DrainWait DrainWait;
struct DrainWait {
    Link link;
    void (*drained)(DrainWait *wait);
};
/* drained runs once, in a later turn, when some port of this worker or another one drained. */
void bus_wait_for_drain(Bus *bus, DrainWait *wait);
/* Harmless when it waits for nothing. */
void bus_cancel_wait(DrainWait *wait);
/* Called by ports (client) when their outbox drained. O(1) when nobody waits. A port that goes away
 * need not: removing its subscriptions has the same effect. */
void bus_port_drained(Port *port);

/* Account mappings (subject mapping with weights), set at start and by reload. They apply to what
 * clients and other servers publish. A mapping of the very subject goes before wildcard ones, and
 * those in the order given. Where weights do not add up to 100, the rest keeps its subject; but
 * when the subject itself is one of the destinations, the rest is dropped. */
typedef struct Mapping Mapping;
typedef struct MappingDest {
    Slice dest;
    unsigned weight_percent;
    Slice cluster; /* empty: of servers in clusters that have no destinations of their own */
} MappingDest;
/* ERR_SYNTAX with the server's text. Copies. cluster: the one of this server; empty = none. */
MUST_CHECK Status mapping_new(Slice from, const MappingDest *dests, size_t count, Slice cluster,
                              Buf *out_error, Mapping **out_mapping);
void mapping_free(Mapping *mapping);
/* Where a message goes that a client publishes to subject: that same slice when no mapping covers
 * it; empty: it is dropped. Borrowed until the next call. */
Slice account_map_subject(Account *account, Slice subject);
/* Takes the mappings; replaces earlier ones. */
void account_set_mappings(Account *account, Mapping **mappings, size_t count);
/* In the order given, each with what mapping_new got; borrowed for the call. */
void account_each_mapping(const Account *account,
                          void (*each)(void *cookie, Slice from, const MappingDest *dests,
                                       size_t count),
                          void *cookie);

/* Sets where the account gets the traces of messages with a sampled traceparent, and of how many
 * percent of them; dest empty: of none. At the start and by a reload. */
void account_set_trace(Account *account, Slice dest, unsigned percent);
Slice account_trace_dest(const Account *account);
unsigned account_trace_percent(const Account *account);

/* Stats of this worker for monitoring. */
typedef struct BusStats {
    uint64_t subscriptions; /* own, not other workers' */
    uint64_t cache_entries, inserts, removes, matches, cache_hits;
    uint64_t fanout_max, fanout_sum, fanout_count; /* receivers per publish, publishes */
} BusStats;
void bus_stats(const Bus *bus, BusStats *out);
/* Own subscriptions, without those that imports make; each must not add or remove any. */
void account_each_sub(Account *account, void (*each)(void *cookie, Sub *sub), void *cookie);
/* This visits them in parts of some 200 subjects, from *at = 0 until it returns true, when *at is 0
 * again. A subscription that stays from the first part to the last comes exactly once. */
bool account_each_sub_part(Account *account, uint32_t *at, void (*each)(void *cookie, Sub *sub),
                           void *cookie);
