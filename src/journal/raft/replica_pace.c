/* A follower that lags is paced: the engine makes an append for it only when the bulk lane has
 * room. All its appends take that lane then, so they keep their order.
 *
 * When a follower changes lanes, its next append may overtake earlier ones. It would reject that,
 * and all that follow it for a round trip. So that append repeats what is not acknowledged, which
 * is little at either change. */
#include "base/mem.h"
#include "io/clock.h"
#include "journal/group_share.h"
#include "journal/raft/replica_private.h"

enum {
    /* A follower is paced from when it lacks so many bytes of entries, */
    PACE_LAG_BYTES = 64 * 1024,
    /* until it lacks less than this part of them. */
    PACE_END_DIVISOR = 4,
    /* While the lane is full, the entries of a probe are repeated after so many ticks. */
    REPEAT_TICKS = 30,
    /* It may have so much unacknowledged, and as much again for each WINDOW_RTT_NS of distance. */
    WINDOW_BYTES = 4 * 1024 * 1024,
    WINDOW_RTT_NS = 16 * NS_PER_MS,
};

typedef struct PacedFollower {
    BulkWait wait;
    Replica *replica;
    uint64_t to;
    uint64_t last_index; /* ConsensusMessage.index of the last append with entries, */
    unsigned ticks;      /* and the ticks since */
    uint64_t sent;       /* where the last append has ended */
    bool is_check_due;   /* of whether appends were lost */
} PacedFollower;

static size_t lag_bytes_of(const Journal *journal) {
    return journal->bulk.lag_bytes ? journal->bulk.lag_bytes : PACE_LAG_BYTES;
}

/* replica->paced.len: it is not paced. */
static size_t find(const Replica *replica, uint64_t to) {
    size_t at = 0;
    while (at < replica->paced.len && replica->paced.at[at]->to != to)
        at++;
    return at;
}

/* False: it is no member. 0: it has not answered this leader yet. */
static bool find_acknowledged(const Replica *replica, uint64_t to, uint64_t *out_index) {
    ConsensusProgress members[REPLICA_MEMBERS_MAX];
    size_t count = consensus_progress(replica->engine, members, REPLICA_MEMBERS_MAX);
    for (size_t i = 0; i < count && i < REPLICA_MEMBERS_MAX; i++)
        if (members[i].replica == to) {
            *out_index = members[i].durable;
            return true;
        }
    return false;
}

/* Whether the entries behind `after`, up to last, have so many bytes. */
static bool reach(const Replica *replica, uint64_t after, uint64_t last, size_t bytes) {
    size_t sum = 0;
    if (after + 1 < replica_tail_first(&replica->tail))
        return true;
    for (uint64_t index = after + 1; index <= last && sum < bytes; index++)
        sum += replica_place_of(replica, index)->bytes;
    return sum >= bytes;
}

/* --- changing lanes --- */

static void on_turn(BulkWait *wait) {
    replica_schedule(CONTAINER_OF(wait, PacedFollower, wait)->replica);
}

static void begin(Replica *replica, uint64_t to) {
    PacedFollower *follower = mem_alloc(sizeof *follower);
    *follower = (PacedFollower){.wait.wake = on_turn, .replica = replica, .to = to};
    link_init(&follower->wait.link);
    vec_push(&replica->paced, follower);
    replica_schedule(replica);
    (void)replica_called(replica, consensus_set_paced(replica->engine, to, true));
}

static void forget(Replica *replica, size_t at) {
    list_remove(&replica->paced.at[at]->wait.link);
    mem_free(replica->paced.at[at]);
    vec_remove_unordered(&replica->paced, at);
}

static void end(Replica *replica, size_t at) {
    uint64_t to = replica->paced.at[at]->to;
    forget(replica, at);
    replica_schedule(replica);
    (void)replica_called(replica, consensus_set_paced(replica->engine, to, false));
}

void replica_pace_end(Replica *replica) {
    while (replica->paced.len)
        forget(replica, 0);
    vec_done(&replica->paced);
}

static void repeat_unacknowledged(const Replica *replica, ConsensusMessage *append,
                                  uint64_t acknowledged) {
    if (acknowledged >= append->index ||
        reach(replica, acknowledged, append->index, lag_bytes_of(replica->journal)))
        return;
    for (uint64_t index = acknowledged + 1; index <= append->index; index++)
        if (!replica_is_in_memory(replica, index))
            return;
    append->count += append->index - acknowledged;
    append->index = acknowledged;
    append->index_term = replica_tail_term(&replica->tail, acknowledged);
}

/* The engine repeats a probe for each reply to a heartbeat, which may be more than the lane
 * carries.
 */
static void empty_if_repeated(PacedFollower *follower, ConsensusMessage *append) {
    bool is_lane_full = link_is_listed(&follower->wait.link);
    if (append->index == follower->last_index && is_lane_full && follower->ticks < REPEAT_TICKS) {
        append->count = 0;
        return;
    }
    follower->last_index = append->index;
    follower->ticks = 0;
}

/* It leads, and its engine may be called. */
static bool is_ready(const Replica *replica) {
    return replica->is_leading && replica->engine && !replica->is_gone &&
           !replica_is_damaged(replica) && !replica->has_failed;
}

bool replica_pace_append(Replica *replica, ConsensusMessage *append) {
    size_t at = find(replica, append->to), lag_bytes = lag_bytes_of(replica->journal);
    bool is_paced = at < replica->paced.len;
    uint64_t acknowledged, last = replica_tail_last(&replica->tail);
    const bool is_bulk = is_paced || group_share_is_bulk(replica->group) ||
                         append->index + append->count < replica->committed;

    if (!replica_has_bulk_lane(replica, append->to, is_bulk))
        return false;
    if (is_paced)
        replica->paced.at[at]->sent = append->index + append->count;
    if (append->count == 0 || append->index + append->count > last || !is_ready(replica) ||
        append->term != replica->term || !find_acknowledged(replica, append->to, &acknowledged))
        return is_paced;
    if (acknowledged == 0)
        acknowledged = append->index;
    bool lags =
        reach(replica, acknowledged, last, is_paced ? lag_bytes / PACE_END_DIVISOR : lag_bytes);
    if (is_paced && lags)
        empty_if_repeated(replica->paced.at[at], append);
    if (is_paced == lags)
        return is_paced;
    repeat_unacknowledged(replica, append, acknowledged);
    if (is_paced)
        end(replica, at);
    else
        begin(replica, append->to);
    return !is_paced;
}

/* --- sending --- */

static bool needs_pace(const Replica *replica, uint64_t to) {
    uint64_t acknowledged;
    return replica_has_bulk_lane(replica, to, true) &&
           find_acknowledged(replica, to, &acknowledged) &&
           acknowledged < replica_tail_last(&replica->tail);
}

/* The follower keeps in memory what has to wait for its disk. */
static bool is_window_full(const Replica *replica, const PacedFollower *follower) {
    const size_t bytes = WINDOW_BYTES * (1 + replica_rtt_ns(replica, follower->to) / WINDOW_RTT_NS);
    uint64_t acknowledged;
    return follower->sent <= replica_tail_last(&replica->tail) &&
           find_acknowledged(replica, follower->to, &acknowledged) &&
           acknowledged < follower->sent && reach(replica, acknowledged, follower->sent, bytes);
}

/* False: the replica has lost its lead, and follower is freed. */
static bool send_appends(Replica *replica, PacedFollower *follower) {
    bool has_entries = true;
    const bool is_full = is_window_full(replica, follower);
    while (has_entries && (!is_full || follower->is_check_due) &&
           bulk_may_send(replica->journal, follower->to, &follower->wait)) {
        bool may_be_empty = follower->is_check_due;
        follower->is_check_due = false;
        if (!replica_called(replica, consensus_send_append(replica->engine, follower->to,
                                                           may_be_empty, &has_entries)))
            return false;
    }
    return true;
}

void replica_pace_run(Replica *replica) {
    if (!is_ready(replica) || !replica_propose(replica))
        return;
    for (size_t at = replica->paced.len; at-- > 0 && is_ready(replica);) {
        if (!needs_pace(replica, replica->paced.at[at]->to))
            end(replica, at);
        else if (!send_appends(replica, replica->paced.at[at]))
            return;
    }
    if (is_ready(replica))
        replica_pump(replica);
}

void replica_pace_on_tick(Replica *replica) {
    for (size_t i = 0; i < replica->paced.len; i++) {
        replica->paced.at[i]->is_check_due = true;
        replica->paced.at[i]->ticks++;
    }
}
