#include "catalog/route/read_route.h"

#include "catalog/route/host_route.h"
#include "catalog/route/stream_route.h"
#include "journal/raft/replica_status.h"
#include "proto/bucket.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/consumer/hosting.h"
#include "stream/lifecycle/stream_assignment.h"

/* A change of leader takes less, plus the round trips of its election. */
#define HANDOVER_NS ((uint64_t)2 * NS_PER_S)
enum { HANDOVER_ROUND_TRIPS = 4 };

static bool is_reached(const JetStream *js, const RemoteServer *server) {
    return server && remote_server_is_online(server, js->home->now_ns) &&
           !journal_is_server_away(js->journal, server->number);
}

bool read_route_is_here(const JetStream *js, const StreamRef *ref) {
    return ref && ref->replication.read_server &&
           !jetstream_server(js, ref->replication.read_server);
}

const RemoteServer *read_route_server(const JetStream *js, const StreamRef *ref) {
    const RemoteServer *server = ref && ref->replication.read_server
                                     ? jetstream_server(js, ref->replication.read_server)
                                     : NULL;
    return is_reached(js, server) ? server : NULL;
}

bool read_route_lacks_leader(const JetStream *js, const StreamRef *ref) {
    return ref->is_unled || (ref->remote && !is_reached(js, ref->remote));
}

uint32_t stream_read_server_near(const Stream *stream, uint32_t server) {
    const JetStream *js = stream->js;
    uint32_t servers[ASSIGNED_MAX];
    const size_t count =
        stream->assigned ? assignment_read_servers(&stream->assigned->assignment, servers) : 0;

    for (size_t i = 0; i < count; i++)
        if (slice_equal(jetstream_cluster_of(js, servers[i]), jetstream_cluster_of(js, server)) &&
            is_reached(js, jetstream_server(js, servers[i])))
            return servers[i];
    return 0;
}

bool stream_is_voting_replica(const Stream *stream) {
    return !stream_is_read_replica(stream);
}

/* Until it has given its leader up, its answers would not say that they may be stale. A server that
 * has just started has yet to dial the voters. */
bool stream_is_cut_off_read_replica(const Stream *stream) {
    if (!stream_is_read_replica(stream) || journal_leader(&stream->group) ||
        stream->js->is_starting)
        return false;
    const Assignment *assignment = &stream->assigned->assignment;
    for (size_t i = 0; i < assignment->count; i++)
        if (!assignment_is_read(assignment, i) &&
            !journal_is_server_away(stream->js->journal, replica_server(assignment->replicas[i])))
            return false;
    return true;
}

/* While the voters change, the next leader may owe this replica no notice of its commits. */
bool stream_awaits_next_leader(const Stream *stream) {
    const uint64_t wait_ns =
        HANDOVER_NS + HANDOVER_ROUND_TRIPS * journal_rtt_ns(stream->js->journal);

    if ((uint64_t)(clock_wall_ns() - stream->unled_ns) >= wait_ns ||
        stream_is_cut_off_read_replica(stream))
        return false;
    return hosting_known_commit(stream) > stream->group.index_applied ||
           (stream->assigned && assignment_changes_voters(&stream->assigned->assignment));
}

/* ---- on the home of the read replica ---- */

/* A stream permits stale reads of its messages by allow_direct. STREAM.MSG.GET is the way to avoid
 * them, but some clients begin every read of an object with it. */
static bool is_permitted(const ApiCall *call, const Stream *stream) {
    const Slice verb = call->endpoint->verb;

    return slice_equal(verb, LIT("STREAM.INFO")) ||
           (stream->config->allow_direct && (!slice_equal(verb, LIT("STREAM.MSG.GET")) ||
                                             bucket_is_object_stream(stream_name(stream))));
}

/* NULL: no replica here can answer, however long the call waits. */
static const StreamRef *replica_for(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);

    return ref && ref->stream && !ref->stream->is_started && api_is_enabled(call) &&
                   is_permitted(call, ref->stream) &&
                   stream_route(call->js, ref, NEED_HOST) == ROUTE_HERE
               ? ref
               : NULL;
}

static void run_if_applied(ApiCall *call) {
    const StreamRef *ref = replica_for(call);

    if (ref && (ref->stream->group.index_applied >= call->wait.mark ||
                stream_is_cut_off_read_replica(ref->stream)))
        call->endpoint->run(call);
    else
        host_route_to_leader(call);
}

static bool keeps_up(const Stream *stream) {
    ReplicaStatus status;
    return journal_hears_commits(&stream->group) &&
           journal_replica_status(&stream->group, &status) && status.keeps_up;
}

/* Under steady writes the replica nearly always knows of a commit that its disk has yet to sync.
 * That takes less time than a round trip to the leader. */
static void route_at_replica(ApiCall *call) {
    const StreamRef *ref = replica_for(call);
    const bool is_get = ref && call->endpoint->flags & API_READS_NEARBY;

    if ((ref && stream_is_cut_off_read_replica(ref->stream)) ||
        (is_get && stream_route(call->js, ref, NEED_REPLICA) == ROUTE_HERE)) {
        call->endpoint->run(call);
    } else if (is_get && keeps_up(ref->stream)) {
        call->wait.mark = hosting_known_commit(ref->stream);
        hosting_wait(ref->stream, call, call->wait.mark, HOSTING_WAIT_NS, run_if_applied);
    } else {
        host_route_to_leader(call);
    }
}

/* ---- on any worker ---- */

bool read_route_takes(ApiCall *call, const StreamRef *ref) {
    const unsigned reads = call->endpoint->flags & (API_READS_NEARBY | API_READS_CUT_OFF);

    if (!ref || !ref->replication.read_server || call->stage != API_ASKED || call->is_for_leader ||
        (reads != API_READS_NEARBY && !read_route_lacks_leader(call->js, ref)))
        return false;
    if (reads && read_route_is_here(call->js, ref)) {
        Worker *home = jetstream_home_of(call->home, ref->group);
        if (home == call->home)
            route_at_replica(call);
        else
            api_continue(call, home, route_at_replica);
        return true;
    }
    /* A call that the leader has left unanswered may go there too, but none goes twice. */
    const RemoteServer *server = read_route_server(call->js, ref);
    if (!server || call->remote == server || (call->hops > 0 && !call->remote) ||
        !(reads || call_is_for_consumers(call)))
        return false;
    api_pass_on(call, server);
    return true;
}
