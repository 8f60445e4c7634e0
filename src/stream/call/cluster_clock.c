/* Each clock is kept as an offset: its time less this server's monotonic time. */
#include "stream/call/cluster_clock.h"

#include "base/hash.h"
#include "base/limits.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/sort.h"

/* A server that has gone keeps its vote for so long. Else a partition would leave a minority to
 * itself while its entries can still be committed. */
static const uint64_t VOTE_NS = 60ull * NS_PER_S;

/* A server waits so long for its first reading. One of an older release sends none. */
static const uint64_t AWAIT_NS = 3ull * NS_PER_S;

typedef struct HeardClock {
    uint64_t server; /* the hash of its name */
    uint64_t heard_ns;
    int64_t offset_ns;
} HeardClock;

struct ClusterClock {
    AtomicCount offset_ns; /* 0: no other server was heard yet */
    AtomicCount latest_offset_ns;
    AtomicCount linked_ns; /* when a control link came up last; 0: none has */
    /* The main worker's own. */
    bool is_skewed;
    size_t count;
    HeardClock heard[CLUSTER_PEERS_MAX];
};

ClusterClock *cluster_clock_new(void) {
    return mem_zalloc(sizeof(ClusterClock));
}

void cluster_clock_free(ClusterClock *clock) {
    mem_free(clock);
}

static int64_t offset_of(const ClusterClock *clock) {
    return clock ? (int64_t)atomic_count_observe(&clock->offset_ns) : 0;
}

void cluster_clock_expect(ClusterClock *clock) {
    atomic_count_set(&clock->linked_ns, clock_mono_ns());
}

bool cluster_clock_is_awaited(const ClusterClock *clock) {
    if (!clock || offset_of(clock))
        return false;
    uint64_t linked_ns = atomic_count_get(&clock->linked_ns);
    return !linked_ns || clock_mono_ns() < linked_ns + AWAIT_NS;
}

bool cluster_clock_has_had_link(const ClusterClock *clock) {
    return clock && atomic_count_get(&clock->linked_ns);
}

int64_t cluster_clock_now_ns(const ClusterClock *clock, uint64_t turn_ns) {
    int64_t offset_ns = offset_of(clock), wall_ns = clock_wall_ns();
    if (!offset_ns || !clock_skew_is_large(wall_ns - (int64_t)turn_ns - offset_ns))
        return wall_ns;
    return (int64_t)clock_mono_ns() + offset_ns;
}

int64_t cluster_clock_latest_ns(const ClusterClock *clock) {
    if (!offset_of(clock))
        return clock_wall_ns();
    return (int64_t)(clock_mono_ns() + atomic_count_get(&clock->latest_offset_ns));
}

int64_t cluster_clock_skew_ns(const ClusterClock *clock) {
    int64_t offset_ns = offset_of(clock);
    return offset_ns ? clock_wall_ns() - (int64_t)clock_mono_ns() - offset_ns : 0;
}

ClockReading cluster_clock_read(const ClusterClock *clock, uint64_t asked_ns) {
    int64_t offset_ns = offset_of(clock);
    return (ClockReading){.asked_ns = asked_ns,
                          .wall_ns = clock_wall_ns(),
                          .cluster_ns = offset_ns ? (int64_t)clock_mono_ns() + offset_ns : 0};
}

/* Drops the earlier vote of that server, and those that have run out. */
static void note_vote(ClusterClock *clock, HeardClock vote) {
    size_t kept = 0;
    for (size_t i = 0; i < clock->count; i++)
        if (clock->heard[i].server != vote.server &&
            vote.heard_ns - clock->heard[i].heard_ns < VOTE_NS)
            clock->heard[kept++] = clock->heard[i];
    if (kept < CLUSTER_PEERS_MAX)
        clock->heard[kept++] = vote;
    clock->count = kept;
}

static int compare_offsets(const void *a, const void *b) {
    const int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

/* Moves offset_ns no further than a majority demands: an even number of clocks has two medians, and
 * any time between them stays. */
static void follow_majority(ClusterClock *clock, int64_t offset_ns, int64_t own_ns) {
    int64_t offsets[CLUSTER_PEERS_MAX + 1];
    size_t count = clock->count;
    for (size_t i = 0; i < count; i++)
        offsets[i] = clock->heard[i].offset_ns;
    offsets[count++] = own_ns;
    sort_array(offsets, count, compare_offsets);

    int64_t low_ns = offsets[(count - 1) / 2], high_ns = offsets[count / 2];
    offset_ns = offset_ns < low_ns ? low_ns : offset_ns > high_ns ? high_ns : offset_ns;
    atomic_count_set(&clock->latest_offset_ns, (uint64_t)high_ns);
    atomic_count_publish(&clock->offset_ns, (uint64_t)offset_ns);
}

/* A server that starts takes the time over from one that runs. Two that start together take the
 * earlier one of their clocks, as that expires nothing. */
static int64_t first_time(ClockReading reading, int64_t wall_ns) {
    if (reading.cluster_ns > CLOCK_UNSET_NS_MAX)
        return reading.cluster_ns;
    int64_t early_ns = reading.wall_ns < wall_ns ? reading.wall_ns : wall_ns;
    int64_t late_ns = reading.wall_ns < wall_ns ? wall_ns : reading.wall_ns;
    return early_ns > CLOCK_UNSET_NS_MAX ? early_ns : late_ns;
}

/* A clock counts as right again at half of the limit, so that one at the limit fills no log. */
static void log_skew(ClusterClock *clock) {
    int64_t skew_ns = cluster_clock_skew_ns(clock);
    if (!clock->is_skewed && clock_skew_is_large(skew_ns)) {
        clock->is_skewed = true;
        LOG_WARNING("clock differs from the cluster's time",
                    "seconds=%+.1f "
                    "next=\"streams use the cluster's time; correct this server's clock\"",
                    (double)skew_ns / NS_PER_S);
    } else if (clock->is_skewed && !clock_skew_is_large(skew_ns) &&
               !clock_skew_is_large(2 * skew_ns)) {
        clock->is_skewed = false;
        LOG_INFO("clock agrees with the cluster's time again", "seconds=%+.1f",
                 (double)skew_ns / NS_PER_S);
    }
}

void cluster_clock_hear(ClusterClock *clock, Slice server, ClockReading reading) {
    int64_t offset_ns = offset_of(clock), wall_ns = clock_wall_ns();
    uint64_t now_ns = clock_mono_ns();

    /* An answer that was held up shows a clock that is behind. Only a first one is worth that. */
    if (reading.wall_ns < 0 || (offset_ns && now_ns - reading.asked_ns > CLOCK_SKEW_NS_MAX))
        return;
    if (!offset_ns)
        offset_ns = first_time(reading, wall_ns) - (int64_t)now_ns;
    note_vote(clock, (HeardClock){hash_slice(server), now_ns, reading.wall_ns - (int64_t)now_ns});
    follow_majority(clock, offset_ns, wall_ns - (int64_t)now_ns);
    log_skew(clock);
}
