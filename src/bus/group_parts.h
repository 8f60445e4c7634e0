/* Parts: the queue groups that a message is for, and which of their members may have it. A group is
 * in several parts when members have subscribed to different subjects that cover it, or are on
 * other servers: those of one name are one group. */
#pragma once

#include "base/rand.h"
#include "bus/exchange.h"
#include "bus/interest.h"

/* Where the members are: the nearer ones come first. */
typedef enum PartSide { SIDE_HERE, SIDE_CLUSTER, SIDE_FAR, SIDE_GATEWAY } PartSide;

/* The members with one subscribed subject, on one side. */
typedef struct Part {
    Ref ref; /* REF_SUB, REF_REMOTE or REF_QUEUE_GROUP */
    uint32_t hash;
    PartSide side;
    Slice name; /* without the mark, which lies in front of it */
} Part;

enum { PARTS_AT_HAND = 16 };
typedef struct Parts {
    Part *at;
    size_t len, cap;
    bool has_servers; /* some are of other servers */
    Part own[PARTS_AT_HAND];
} Parts;

/* only: the queue of that name, mark included, or of all when its ptr is NULL. */
void parts_gather(Parts *parts, const Matched *matched, Slice only);
void parts_done(Parts *parts);
/* Those of one group come together, the nearer sides first. */
void parts_sort(Parts *parts);
static inline bool part_is_same_group(const Part *a, const Part *b) {
    return a->hash == b->hash && slice_equal(a->name, b->name);
}

/* Own subscriptions in them; some may have gone. */
uint64_t parts_len(const Part *parts, size_t count);
/* Whether a choice among them has met members whose ports are leaving. */
bool parts_have_leaving(const Parts *parts);
/* How many of the parts, the first ones, have members of this server. */
size_t parts_count_here(const Part *parts, size_t count);

/* A message for which members of queue groups are chosen. */
typedef struct GroupChoice {
    Slice to;
    const Message *message;
    const Port *from, *no_echo;
    unsigned flags_not;
    const Peer *avoided; /* by worker: clients of those with leaving ports are left out; or NULL */
} GroupChoice;

/* Members on other workers that may have it, and where the i-th of them is. */
uint32_t part_remote_total(const Part *part, const GroupChoice *choice);
unsigned part_worker(const Part *part, uint64_t i, const GroupChoice *choice);

/* The first of total own subscriptions that may have the message, from start on and wrapping
 * around; or NULL. */
Sub *parts_choose_member(const Part *parts, size_t count, uint64_t total, uint64_t start,
                         const GroupChoice *choice);
/* Chooses by weight a subscription of another server that may have the message; or NULL. A rerouted
 * message goes to the next server of the ring instead, and so tries no server twice. Parts of
 * SIDE_GATEWAY come without others, and only the nearest of their clusters counts.
 * out_weight: of all that may. */
Sub *parts_choose_server(const Part *parts, size_t count, const GroupChoice *choice, Rand *rand,
                         uint64_t *out_weight);
