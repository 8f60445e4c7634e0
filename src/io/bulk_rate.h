/* BulkRate: how fast bulk work may use a disk while small writes need it too.
 *
 * A cloud volume answers at once up to its limit, and then stalls every request. So no order of
 * requests helps: bulk work has to stay below that limit. The rate rises while requests are prompt,
 * and falls when one is late. Delays that remain at half the rate have another cause, such as a
 * busy neighbour, and are tolerated. So are those of a machine that lacks CPU.
 *
 * The state is a function of the calls alone: there is no clock and no lock (see disk_share.h). */
#pragma once

#include <stdint.h>

#include "io/clock.h"

enum { BULK_PERIOD_NS = 100 * NS_PER_MS };

/* What has happened since the rate was last decided. A late request ends the period. */
typedef struct BulkPeriod {
    uint64_t began_ns, bytes, slowest_ns;
    uint64_t fastest_ns; /* 0: no request was short enough to tell the disk's own latency */
    bool is_shared, has_waited;
} BulkPeriod;

typedef struct BulkRate {
    uint64_t bytes_per_s;
    uint64_t good_bytes_per_s;        /* the most that was reached lately with nothing late */
    uint64_t base_ns;                 /* the disk's latency without a queue */
    uint64_t cpu_wait_ns;             /* what a lack of CPU may add to it */
    uint64_t tolerance_ns;            /* what bulk work may add */
    uint64_t paid_ns;                 /* the rate has paid for all bulk work by then */
    uint64_t recent_bytes, recent_ns; /* of bulk work in the last few periods */
    unsigned rises;                   /* since the disk was at its limit */
    unsigned watched;                 /* periods in which a late request is the second */
    unsigned saturated;               /* periods with a stall, less those without */
    BulkPeriod period;
} BulkRate;

BulkRate bulk_rate_initial(void);
/* A request to the disk has ended. */
void bulk_rate_observe(BulkRate *rate, uint64_t now_ns, uint64_t bytes, uint64_t took_ns);
/* The thread that makes the requests has waited so long for a CPU, in a period or more. */
void bulk_rate_observe_cpu(BulkRate *rate, uint64_t waited_ns, uint64_t passed_ns);
/* A job has begun so much bulk work. Returns when it may begin more, or 0 for at once. Jobs that
 * keep to that take turns. is_shared: there are small writes; without them nobody waits. */
uint64_t bulk_rate_charge(BulkRate *rate, uint64_t now_ns, uint64_t bytes, bool is_shared);
enum { DISK_QUEUE_BYTES_MIN = 128 * 1024, DISK_QUEUE_BYTES_MAX = 2 * 1024 * 1024 };
/* How much bulk work must be queued to reach the rate, at the disk's latency. */
uint64_t bulk_rate_queue_bytes(const BulkRate *rate);
