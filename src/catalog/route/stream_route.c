#include "catalog/route/stream_route.h"

#include "journal/raft/replica.h"
#include "journal/raft/replica_status.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/write/expired.h"

/* A new replica, or one that was catching up when the leader went. Entries that it has and is about
 * to apply do not count. */
static __attribute__((noinline)) bool lacks_entries(const Stream *stream) {
    ReplicaStatus status;
    return journal_replica_status(&stream->group, &status) &&
           (status.is_damaged || !status.had_leader || status.applied == 0 ||
            (status.applied + status.lag > status.last && !stream_is_cut_off_read_replica(stream)));
}

/* The replica does not lead. After a crash it may lack messages that it has shown, until a leader
 * commits them again. */
static bool is_whole(const StreamRef *ref) {
    Stream *stream = ref->stream;

    if (stream->group.offline || stream->group.snapshot_index ||
        journal_is_reapplying(&stream->group))
        return false;
    /* The leader that it follows may have been replaced by one in another region. */
    if (stream_obstacles(stream) & UNSERVED_MAY_HAVE_FAILED_OVER && !stream_is_read_replica(stream))
        return false;
    if (ref->remote && journal_leader(&stream->group))
        return true;
    /* By a clock that no other server has confirmed, it cannot tell what has expired. */
    return !lacks_entries(stream) &&
           !(cluster_clock_is_awaited(stream->js->clock) && stream_has_expired(stream));
}

/* The leader stops telling it of commits at some point. Its last notice may be lost. */
static bool is_leaving(const Stream *stream) {
    const StreamAssignment *assigned = stream->assigned;
    return assigned && assigned->assignment.change != CHANGE_NONE &&
           assignment_marks(&assigned->assignment, assigned->own) & MARK_LEAVING;
}

/* The stream must have started. */
static inline bool is_in_doubt(const Stream *stream) {
    return stream->is_unserved && stream_obstacles(stream) & UNSERVED_IN_DOUBT;
}

static inline bool is_current(const StreamRef *ref) {
    const Stream *stream = ref->stream;

    if (stream->group.offline || (stream->is_started ? is_in_doubt(stream) : !is_whole(ref)))
        return false;
    if (stream->unled_ns && !stream->is_started && stream_awaits_next_leader(stream))
        return false;
    if (!ref->remote) /* during a change of leader, the replica may know more than the directory */
        return stream->is_started || !journal_leader(&stream->group) ||
               !journal_is_behind(&stream->group, 0, 0);
    /* The leader answers for a replica that may lack what this client has just written, or whose
     * disk hangs. */
    return !journal_is_behind(&stream->group, ref->remote->number, ref->leader_term) &&
           !stream_has_slow_fetch(stream) &&
           !(is_leaving(stream) && journal_leader(&stream->group));
}

/* Consumers wait only for damaged messages whose repair has begun. After a start, that is when the
 * replica hears of a leader. */
static __attribute__((noinline)) bool can_host(const StreamRef *ref) {
    const Stream *stream = ref->stream;
    ReplicaStatus status;

    return !stream->is_started && journal_replica_status(&stream->group, &status) &&
           !status.is_damaged && !stream->state.damaged && is_whole(ref) &&
           !stream_has_slow_fetch(stream) && !is_leaving(stream);
}

static Route route_to_leader(const JetStream *js, const StreamRef *ref, RouteNeed need) {
    const Stream *stream = ref->stream;
    const bool leads = stream && stream->is_started;

    if (ref->remote)
        return ROUTE_OTHER_SERVER;
    if (ref->is_unled && !(leads && need == NEED_CONSUMERS))
        return ROUTE_AWAIT_LEADER;
    if (ref->home != js->home)
        return ROUTE_OTHER_WORKER;
    if (!leads)
        return stream || jetstream_is_clustered(js) ? ROUTE_LEADER_CHANGED : ROUTE_NO_STREAM;
    if (is_in_doubt(stream))
        return ROUTE_AWAIT_CATALOG;
    return stream->group.offline ? ROUTE_OFFLINE : ROUTE_HERE;
}

Route stream_route(const JetStream *js, const StreamRef *ref, RouteNeed need) {
    if (!ref)
        return jetstream_is_clustered(js) || jetstream_is_yet_to_join(js) ? ROUTE_AWAIT_CATALOG
                                                                          : ROUTE_NO_STREAM;
    if (need == NEED_REPLICA && ref->stream && is_current(ref))
        return ROUTE_HERE;
    if (need == NEED_HOST && ref->stream && can_host(ref))
        return ROUTE_HERE;
    if ((need == NEED_REPLICA || need == NEED_HOST) &&
        jetstream_home_of(js->home, ref->group) != js->home)
        return ROUTE_OTHER_WORKER;
    return route_to_leader(js, ref, need);
}
