/* Leases: messages that are deleted when nobody refreshes them, or when nobody listens any more on
 * a subject that they name (docs/reference/extensions.md).
 *
 * Which leases there are, their time and what they are bound to follows from the entries alone. The
 * end of one is an ordinary publish of a delete marker that the server makes, on the condition that
 * the lease is still what it was: a refresh that came before it wins. Whether somebody listens is
 * looked at by the home; after a start or the loss of a link the holder has the lease's time to
 * come back.
 *
 * The time of day can jump ahead, also when it was behind and is corrected. So the leader proposes
 * an end only when the lease's time has passed on the monotonic clock too. Each replica notes that
 * time as it applies or loads the lease. */
#pragma once

#include "bus/bus.h"
#include "stream/index/ttl_queue.h"
#include "stream/write/lease_ops.h"

enum { LEASES_MAX = 1000000, LEASE_BIND_BYTES_MAX = 1024 };

typedef struct Lease {
    uint64_t seq; /* the message's: the fencing number */
    int64_t ttl_ns;
    int64_t due_ns;         /* when it ends; not for those that are bound */
    int64_t unbound_ns;     /* bound and nobody listens: when it ends; INT64_MAX = somebody does */
    uint64_t held_until_ns; /* monotonic: this server proposes no end before */
    Stream *stream;
    InterestWatch watch;
    bool is_watched;
    Slice bind; /* empty = not bound; owned */
} Lease;

/* For JetStream.leases. */
extern const LeaseOps lease_ops;

/* NULL when there is none. */
Lease *lease_find(const Stream *stream, uint64_t seq);
/* The result is INT64_MAX for a bound lease whose holder is there. */
int64_t lease_ends_at(const Lease *lease);
/* ttl_ns 0: as before; bind empty: as before. */
void lease_refresh(Lease *lease, int64_t now_ns, int64_t ttl_ns, Slice bind);
/* The subject has another message than expected: seq. texts: as in PubCase. */
ApiError lease_wrong_last(Arena *texts, uint64_t seq);
