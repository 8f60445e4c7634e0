/* Holds API calls back until the catalog or their stream has a leader, or enough servers are
 * there. */
#include "base/mem.h"
#include "catalog/catalog_private.h"
#include "catalog/meta/reassign.h"
#include "catalog/route/call_route.h"
#include "catalog/route/local_answer.h"
#include "catalog/route/stream_route.h"
#include "io/clock.h"
#include "journal/raft/replica.h"
#include "journal/raft/replica_status.h"
#include "stream/consumer/consumer_set.h"

/* So long a call waits for a leader of the catalog. */
#define LEADER_WAIT_NS ((uint64_t)4 * NS_PER_S)
/* A call waits only so long when no server with a replica of its stream is online, or a majority is
 * long gone. */
#define OFFLINE_WAIT_NS ((uint64_t)500 * NS_PER_MS)

typedef struct Held {
    Link link;    /* in catalog->held */
    Link by_name; /* in catalog->held_by_name */
    ApiCall *call;
    bool lacks_servers; /* to assign a stream to, instead */
    JournalRead read;   /* confirm_lead */
    uint64_t term;      /* in which its stream was missing, or had its config */
} Held;

static ApiCall *end_held(Held *held) {
    ApiCall *call = held->call;
    list_remove(&held->link);
    list_remove(&held->by_name);
    list_remove(&held->read.link);
    mem_free(held);
    return call;
}

static void set_timer(Catalog *catalog) {
    uint64_t first_ns = UINT64_MAX;
    LIST_FOR_EACH(link, &catalog->held) {
        uint64_t until_ns = CONTAINER_OF(link, Held, link)->call->held_until_ns;
        first_ns = until_ns < first_ns ? until_ns : first_ns;
    }
    if (first_ns < UINT64_MAX)
        timer_set(catalog->js->home, &catalog->held_timer, first_ns);
}

/* The stream whose leader runs the call; NULL: the meta leader does. */
static const Asset *stream_for(const Catalog *catalog, const ApiCall *call) {
    bool is_for_stream = call->endpoint->scope == API_STREAM || call->stage == API_DECIDED;
    return catalog->members && is_for_stream ? asset_of_call(call) : NULL;
}

/* The call is for a stream whose servers are all offline. */
static bool is_for_offline(const Catalog *catalog, const ApiCall *call) {
    const Asset *asset = stream_for(catalog, call);
    return asset && !catalog_online_holder(catalog, asset);
}

static bool is_long_gone(const Catalog *catalog, uint64_t replica) {
    return members_is_long_gone(catalog->members, replica_server(replica),
                                catalog->js->home->now_ns);
}

static bool stream_has_lost_quorum(const Catalog *catalog, const Asset *asset) {
    size_t gone = 0;
    for (size_t i = 0; i < asset->assignment.count; i++)
        gone += !assignment_is_read(&asset->assignment, i) &&
                is_long_gone(catalog, asset->assignment.replicas[i]);
    return 2 * gone >= assignment_voters(&asset->assignment);
}

bool catalog_has_lost_quorum(const Catalog *catalog) {
    ReplicaStatus status;
    size_t voters = 0, gone = 0;

    if (!catalog->members || catalog_is_leading(catalog) ||
        !journal_replica_status(&catalog->group, &status))
        return false;
    for (size_t i = 0; i < status.peer_count; i++) {
        voters += !status.peers[i].is_learner;
        gone += !status.peers[i].is_learner && is_long_gone(catalog, status.peers[i].replica);
    }
    return gone > 0 && 2 * gone >= voters;
}

/* No election can end soon, so the call is answered before short time-outs of clients end. */
static bool waits_in_vain(const Catalog *catalog, const ApiCall *call) {
    const Asset *asset = stream_for(catalog, call);
    return asset ? !catalog_online_holder(catalog, asset) || stream_has_lost_quorum(catalog, asset)
                 : catalog_has_lost_quorum(catalog);
}

/* The read replica in this cluster would have answered a direct get. */
static bool could_get_directly(const Catalog *catalog, const ApiCall *call) {
    const Asset *asset = stream_for(catalog, call);
    return asset && slice_equal(call->endpoint->verb, LIT("STREAM.MSG.GET")) &&
           catalog_replication_of(catalog, asset).read_server;
}

static void refuse_held(const Catalog *catalog, ApiCall *call) {
    const bool is_of_consumer = slice_equal(call->endpoint->verb, LIT("CONSUMER.INFO"));
    ApiError error = api_error(!is_for_offline(catalog, call) ? JSClusterNotAvailErr
                               : is_of_consumer               ? JSConsumerOfflineErr
                                                              : JSStreamOfflineErr);
    Buf text = {0};

    if (could_get_directly(catalog, call)) {
        buf_printf(&text,
                   "%.*s: this get needs the leader. To read from the read replica, use direct "
                   "gets: set allow_direct on the stream, and in nats.js pass it to kvm.open",
                   SLICE_ARG(error.text));
        error.text = buf_slice(&text);
    }
    api_reply_error(call, error);
    buf_done(&text);
}

void catalog_limit_wait(const Catalog *catalog, ApiCall *call) {
    if (call->held_until_ns == 0)
        call->held_until_ns = catalog->js->home->now_ns +
                              (waits_in_vain(catalog, call) ? OFFLINE_WAIT_NS : LEADER_WAIT_NS);
}

void catalog_hold(Catalog *catalog, ApiCall *call) {
    Held *held = mem_zalloc(sizeof *held);
    held->call = call;
    link_init(&held->read.link);
    catalog_limit_wait(catalog, call);
    /* Pulls and gets of all workers gather here, and must leave room for other requests. */
    if (call->endpoint->flags & API_NO_JSON &&
        !api_has_room(catalog->js->api, call->account, API_CALLS_MAX / 2))
        call->held_until_ns = catalog->js->home->now_ns;
    list_push_back(&catalog->held, &held->link);
    list_push_back(stream_bucket(&catalog->held_by_name, call_stream_name(call)), &held->by_name);
    if (!timer_is_set(&catalog->held_timer) || call->held_until_ns < catalog->held_timer.due_ns)
        timer_set(catalog->js->home, &catalog->held_timer, call->held_until_ns);
}

bool catalog_wait_for_servers(Catalog *catalog, ApiCall *call, ApiError error) {
    bool is_over = call->held_until_ns && call->held_until_ns <= catalog->js->home->now_ns;
    bool may_pass =
        error.code == api_error(JSClusterNotAvailErr).code ||
        (error.code == api_error(JSClusterNoPeersErrF).code && catalog_expects_servers(catalog));

    if (is_over || !may_pass)
        return false;
    catalog_hold(catalog, call);
    CONTAINER_OF(catalog->held.prev, Held, link)->lacks_servers = true;
    return true;
}

static void confirm_lead(Catalog *catalog, ApiCall *call, void (*ready)(JournalRead *read)) {
    catalog_hold(catalog, call);
    Held *held = CONTAINER_OF(catalog->held.prev, Held, link);
    held->term = journal_term(&catalog->group);
    held->read.ready = ready;
    journal_confirm(catalog->js->journal, &catalog->group, &held->read);
}

static void on_unchanged_confirmed(JournalRead *read) {
    Held *held = CONTAINER_OF(read, Held, read);
    Catalog *catalog = held->call->js->catalog;
    const bool has_led_since = held->term == journal_term(&catalog->group);
    ApiCall *call = end_held(held);

    if (has_led_since)
        catalog_let_answer(catalog, call);
    else
        api_run(call);
}

void catalog_answer_unchanged(Catalog *catalog, ApiCall *call) {
    if (catalog->group.replica)
        confirm_lead(catalog, call, on_unchanged_confirmed);
    else
        catalog_tell_config(catalog, asset_of_call(call), call);
}

static void on_absence_confirmed(JournalRead *read) {
    Held *held = CONTAINER_OF(read, Held, read);
    bool has_led_since = held->term == journal_term(&held->call->js->catalog->group);
    ApiCall *call = end_held(held);

    call->is_absence_confirmed = has_led_since;
    if (has_led_since && asset_of_call(call)) /* a later call has made the stream */
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else
        api_run(call);
}

bool catalog_confirm_absence(Catalog *catalog, ApiCall *call) {
    void (*run)(ApiCall *) = call->endpoint->run;

    if (!catalog->group.replica || call->is_absence_confirmed || call->stream.len == 0 ||
        run == catalog_on_stream_create || run == catalog_on_stream_restore ||
        run == catalog_on_account_purge || !catalog_is_leading(catalog) || asset_of_call(call))
        return false;
    confirm_lead(catalog, call, on_absence_confirmed);
    return true;
}

/* Only a leader can say that a consumer does not exist. A stream's info shows that it has none, and
 * tools need it for a repair. */
static void run_here(ApiCall *call) {
    const StreamRef *ref = jetstream_find(call->js, call->account, call->stream);
    bool knows = ref && ref->stream;

    if (knows && !slice_equal(call->endpoint->verb, LIT("STREAM.INFO")))
        knows = stream_route(call->js, ref, NEED_REPLICA) == ROUTE_HERE &&
                (!call->consumer.len || consumer_set_find(ref->stream->serving, call->consumer));
    if (knows)
        call->endpoint->run(call);
    else
        api_reply_error(call, api_error(JSClusterNotAvailErr));
}

/* The stream has no leader: its replica here, or on another server, answers with the last state
 * that it knows. */
static bool answer_by_replica(Catalog *catalog, ApiCall *call) {
    const Asset *asset = asset_of_call(call);
    /* Reads of messages promise the newest state, which only a leader has. */
    bool is_read = call->endpoint->scope == API_STREAM &&
                   (call->endpoint->flags & (API_SETTLED | API_QUIET)) == API_SETTLED;

    if (!asset || !is_read)
        return false;
    const RemoteServer *leader = catalog_remote_of(catalog, asset);
    if (leader && catalog_is_online(catalog, leader->number))
        return false;
    if (catalog_is_here(catalog, asset)) {
        api_continue(call, jetstream_home_of(call->home, asset->group), run_here);
        return true;
    }
    uint32_t holder = catalog_online_holder(catalog, asset);
    if (!holder || !stream_has_lost_quorum(catalog, asset)) /* it would wait as long again there */
        return false;
    api_pass_on(call, members_remote(catalog->members, holder));
    return true;
}

/* The calls that run before this one do not find it in the catalog. */
static void make_due(Held *held, List *due) {
    list_remove(&held->link);
    list_remove(&held->by_name);
    list_push_back(due, &held->link);
}

static void run_all(List *due) {
    for (Link *link; (link = list_pop_front(due)) != NULL;)
        api_run(end_held(CONTAINER_OF(link, Held, link)));
}

void catalog_release_for_servers(Catalog *catalog, const RemoteServer *reporter) {
    List due;
    list_init(&due);
    LIST_FOR_EACH(link, &catalog->held) {
        Held *held = CONTAINER_OF(link, Held, link);
        if (held->lacks_servers || (reporter && held->call->remote == reporter && !held->term))
            make_due(held, &due);
    }
    run_all(&due);
}

void catalog_on_held_timer(Timer *timer) {
    Catalog *catalog = CONTAINER_OF(timer, Catalog, held_timer);
    uint64_t now_ns = catalog->js->home->now_ns;

    catalog_release_for_servers(catalog, NULL);
    LIST_FOR_EACH(link, &catalog->held) {
        Held *held = CONTAINER_OF(link, Held, link);
        ApiCall *call = held->call;
        if (call->held_until_ns > now_ns)
            continue;
        (void)end_held(held);
        if (!answer_by_replica(catalog, call) && !local_answer_give(catalog, call))
            refuse_held(catalog, call);
    }
    set_timer(catalog);
}

void catalog_wait_for_leader(Catalog *catalog, ApiCall *call) {
    const Asset *asset = asset_of_call(call);
    if (asset && !catalog_is_led(catalog, asset))
        catalog_hold(catalog, call);
    else
        api_run(call);
}

void catalog_release(Catalog *catalog, const Asset *asset) {
    List due;
    list_init(&due);
    LIST_FOR_EACH(link, stream_bucket(&catalog->held_by_name, asset->config->name)) {
        Held *held = CONTAINER_OF(link, Held, by_name);
        if (!held->term && call_names(held->call, asset))
            make_due(held, &due);
    }
    run_all(&due);
}

void catalog_release_all(Catalog *catalog) {
    List due;
    list_init(&due);
    LIST_FOR_EACH(link, &catalog->held)
    make_due(CONTAINER_OF(link, Held, link), &due);
    run_all(&due);
}

void catalog_drop_held(Catalog *catalog) {
    timer_cancel(catalog->js->home, &catalog->held_timer);
    for (Link *link; (link = list_pop_front(&catalog->held)) != NULL;)
        api_drop(end_held(CONTAINER_OF(link, Held, link)));
}
