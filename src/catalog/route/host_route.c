#include "catalog/route/host_route.h"

#include "catalog/route/call_route.h"
#include "catalog/route/stream_route.h"
#include "io/clock.h"
#include "journal/raft/replica_status.h"
#include "stream/consumer/consumer_stream.h"
#include "stream/consumer/hosting.h"
#include "stream/write/expired.h"

/* An election usually ends sooner. Then a replica creates watchers without a leader. */
#define ELECTION_NS ((int64_t)1 * NS_PER_S)
/* What is left for a call that has waited so long, and needs the leader after all. */
#define LEADER_WAIT_NS ((uint64_t)3 * NS_PER_S)
/* "Purge deletes" lists a bucket's delete markers and purges their keys. After a listing without a
 * leader, a key may have a newer value. */
#define STALE_LISTING_NS ((uint64_t)30 * NS_PER_S)

static bool is_create(const ApiCall *call) {
    return (call->endpoint->flags & API_HAS_CONFIG) != 0;
}

/* Consumers change their leader, and their peers, with their stream. */
bool call_is_for_consumers(const ApiCall *call) {
    return slice_starts_with(call->endpoint->verb, LIT("CONSUMER.")) &&
           !(call->endpoint->flags & API_CLUSTER);
}

static bool may_lack_leader(const ApiCall *call, const StreamRef *ref) {
    return ref->is_unled ||
           (ref->remote && remote_server_is_overdue(ref->remote, call->home->now_ns));
}

void host_route_to_leader(ApiCall *call) {
    if (call->stage == API_FOR_HOST)
        call->stage = API_FROM_HOST;
    call->is_for_leader = true;
    api_run(call);
}

static const StreamRef *follower_of(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);

    if (!ref || !ref->stream || !ref->stream->group.replica || ref->stream->is_started)
        return NULL;
    return call->stage != API_FOR_HOST || hosting_ticket_of(call).group == ref->group ? ref : NULL;
}

static bool may_create(const ApiCall *call, const StreamRef *ref, uint64_t index) {
    return is_create(call) && api_is_enabled(call) && ref->stream->group.index_applied >= index &&
           !hosting_is_too_stale(ref->stream) &&
           stream_route(call->js, ref, NEED_HOST) == ROUTE_HERE;
}

static void run_if_hosted(ApiCall *call) {
    const StreamRef *ref = follower_of(call);
    const HostTicket ticket = hosting_ticket_of(call);

    if (ref && (hosting_find(ref->stream, ticket.name.len ? ticket.name : call->consumer) ||
                may_create(call, ref, ticket.index)))
        call->endpoint->run(call);
    else
        host_route_to_leader(call);
}

/* A replica whose disk has failed knows no leader either, while its server reaches one. */
static bool is_cut_off(const StreamRef *ref) {
    const JournalGroup *group = &ref->stream->group;
    return !journal_leader(group) &&
           (ref->remote ? journal_server_epoch(group, ref->remote->number) == 0 : ref->is_unled);
}

/* It must show every write that was acknowledged through this server, and no expired message.
 * Consumers can skip only those that max_age has left. */
static void create_without_leader(ApiCall *call) {
    const StreamRef *ref = follower_of(call);
    Stream *stream = ref ? ref->stream : NULL;

    if (stream && is_cut_off(ref) && may_create(call, ref, hosting_known_commit(stream)) &&
        !(stream->config->allow_msg_ttl && stream_has_expired(stream)))
        call->endpoint->run(call);
    else
        host_route_to_leader(call);
}

static void await_election(Stream *stream, ApiCall *call) {
    const int64_t unled_ns = stream->unled_ns ? clock_wall_ns() - stream->unled_ns : 0;
    const uint64_t wait_ns = (uint64_t)(unled_ns >= ELECTION_NS ? 0
                                        : unled_ns > 0          ? ELECTION_NS - unled_ns
                                                                : ELECTION_NS);

    if (wait_ns && !call->held_until_ns)
        call->held_until_ns = call->home->now_ns + wait_ns + LEADER_WAIT_NS;
    hosting_wait(stream, call, HOSTING_UNTIL_LEADER, wait_ns, create_without_leader);
}

/* On the home of the stream's group. */
static void route_at_replica(ApiCall *call) {
    const StreamRef *ref = follower_of(call);
    Stream *stream = ref ? ref->stream : NULL;
    const HostTicket ticket = hosting_ticket_of(call);
    const bool is_whole = ref && stream_route(call->js, ref, NEED_HOST) == ROUTE_HERE;

    if (stream && ticket.name.len && (is_whole || hosting_find(stream, ticket.name)))
        hosting_wait(stream, call, ticket.index, HOSTING_WAIT_NS, run_if_hosted);
    else if (stream && !is_create(call) && hosting_find(stream, call->consumer))
        hosting_wait(stream, call, hosting_known_commit(stream), HOSTING_WAIT_NS, run_if_hosted);
    else if (is_whole && is_create(call) && call->stage == API_ASKED &&
             stream->config->allow_direct && hosting_is_possible(stream) && is_cut_off(ref))
        await_election(stream, call);
    else
        host_route_to_leader(call);
}

static bool is_stale_purge(const ApiCall *call, const StreamRef *ref) {
    return ref->stale_listing_ns && call->home->now_ns - ref->stale_listing_ns < STALE_LISTING_NS &&
           call->origin == 0 && slice_equal(call->endpoint->verb, LIT("STREAM.PURGE")) &&
           slice_find_slice(call->body, LIT("\"filter\"")) < call->body.len;
}

bool host_route_takes(ApiCall *call, const StreamRef *ref) {
    if (!ref) {
        if (call->stage == API_FOR_HOST)
            call->stage = API_FROM_HOST;
        return false;
    }
    if (is_stale_purge(call, ref)) {
        api_reply_error(call, api_error(JSClusterNotAvailErr));
        return true;
    }
    if (call->stage != API_FOR_HOST &&
        (call->is_for_leader || call->stage != API_ASKED || !call_is_for_consumers(call) ||
         !(may_lack_leader(call, ref) || (ref->hosts_consumers && ref->remote))))
        return false;
    /* All calls for consumers take this way then, so that they stay in order. */
    Worker *home = jetstream_home_of(call->home, ref->group);
    if (home == call->home)
        route_at_replica(call);
    else
        api_continue(call, home, route_at_replica);
    return true;
}

bool host_route_passes_on(Stream *stream, ApiCall *call) {
    Consumer *consumer = call->consumer.len && call_is_for_consumers(call)
                             ? consumer_set_find(stream->serving, call->consumer)
                             : NULL;
    return consumer && consumer_is_stub(consumer) && hosting_pass_call(consumer, call);
}

bool stream_lags_behind_leader(Stream *stream, bool has_progress) {
    JetStream *js = stream->js;
    const StreamRef *ref = jetstream_find(js, stream->account, stream_name(stream));

    if (!ref || ref->stream != stream)
        return true;
    if (!ref->remote || !remote_server_is_online(ref->remote, js->home->now_ns))
        return false;
    return !journal_leader(&stream->group) ||
           stream_route(js, ref, has_progress ? NEED_HOST : NEED_REPLICA) != ROUTE_HERE;
}
