/* ClusterClock: the time by which the streams of a cluster go, so that one wrong wall clock expires
 * nothing. It runs on the monotonic clock, and only a majority of the wall clocks that this server
 * hears can move it: to their median. So it goes on as it was when two clocks disagree, and when
 * the server is alone. Until the server has heard another one, it is the wall clock.
 *
 * One for all workers of a server. NULL stands for the clock of a single server. */
#pragma once

#include "base/slice.h"
#include "io/atomic_count.h"
#include "io/clock.h"

/* A wall clock that is this close to the cluster's time is right, and streams go by it. */
enum { CLOCK_SKEW_NS_MAX = NS_PER_S };

/* 2020. A machine without a clock of its own starts at an earlier time, such as 1970. */
#define CLOCK_UNSET_NS_MAX ((int64_t)1577836800 * NS_PER_S)

typedef struct ClusterClock ClusterClock;

/* What a server answers when another one asks for its time; on the wire, little-endian. */
typedef struct __attribute__((packed)) ClockReading {
    uint64_t asked_ns; /* by the monotonic clock of the one that asked */
    int64_t wall_ns;
    int64_t cluster_ns; /* 0: it has not heard another server yet */
} ClockReading;

ClusterClock *cluster_clock_new(void);
void cluster_clock_free(ClusterClock *clock);

/* On the main worker: a control link came up; a server asks; it answers. */
void cluster_clock_expect(ClusterClock *clock);
ClockReading cluster_clock_read(const ClusterClock *clock, uint64_t asked_ns);
void cluster_clock_hear(ClusterClock *clock, Slice server, ClockReading reading);

/* No other server was heard yet, and one is about to be: this server must not begin to lead. */
bool cluster_clock_is_awaited(const ClusterClock *clock);
/* A control link has come up since the start. Until then, that wait has no end. */
bool cluster_clock_has_had_link(const ClusterClock *clock);
/* Unix time. turn_ns: the caller's Worker.now_ns, which mostly saves reading a second clock. */
int64_t cluster_clock_now_ns(const ClusterClock *clock, uint64_t turn_ns);
/* The latest time that half of the clocks have reached. It is ahead of the cluster's time while two
 * halves disagree and the earlier one is followed. */
int64_t cluster_clock_latest_ns(const ClusterClock *clock);
/* How far this server's wall clock is ahead of the cluster's time. */
int64_t cluster_clock_skew_ns(const ClusterClock *clock);

static inline bool clock_skew_is_large(int64_t skew_ns) {
    return skew_ns > CLOCK_SKEW_NS_MAX || skew_ns < -CLOCK_SKEW_NS_MAX;
}
