/* Calls about streams in a cluster: brought to the server that leads the catalog, which decides,
 * and then to the one that leads the stream, which answers. */
#include "base/mem.h"
#include "io/clock.h"
#include "jetstream/catalog/call_route.h"
#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/leader_advisory.h"
#include "jetstream/catalog/reassign.h"
#include "journal/replica.h"
#include "journal/replica_status.h"

/* So long a call waits for a leader of the catalog. */
#define LEADER_WAIT_NS ((uint64_t)4 * NS_PER_S)
/* The same when no server with a replica of its stream is online, or a majority is long gone. */
#define OFFLINE_WAIT_NS ((uint64_t)500 * NS_PER_MS)

bool catalog_is_here(const Catalog *catalog, const Asset *asset) {
    return !catalog->members ||
           assignment_find(&asset->assignment, members_own_number(catalog->members)) >= 0;
}

uint64_t catalog_own_replica(const Catalog *catalog, const Asset *asset) {
    if (!catalog->members || !assignment_is_replicated(&asset->assignment))
        return 0;
    return assignment_replica_on(&asset->assignment, members_own_number(catalog->members));
}

const RemoteServer *catalog_remote_of(const Catalog *catalog, const Asset *asset) {
    if (!catalog->members || !catalog_is_led(catalog, asset))
        return NULL;
    return members_remote(catalog->members, assignment_is_replicated(&asset->assignment)
                                                ? leads_server(&catalog->leads, asset->group)
                                                : replica_server(asset->assignment.replicas[0]));
}

bool catalog_is_leading(const Catalog *catalog) {
    return !catalog->members ||
           members_leader(catalog->members) == members_own_number(catalog->members);
}

/* Calls that came while nobody led the catalog, or their stream. */
typedef struct Held {
    Link link; /* in catalog->held */
    ApiCall *call;
    bool lacks_servers; /* to assign a stream to, instead */
    JournalRead read;   /* catalog_confirm_absence */
    uint64_t term;      /* in which its stream was missing */
} Held;

static ApiCall *end_held(Held *held) {
    ApiCall *call = held->call;
    list_remove(&held->link);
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

bool catalog_is_online(const Catalog *catalog, uint32_t server) {
    const RemoteServer *remote = members_remote(catalog->members, server);
    return !remote || remote_server_is_online(remote, catalog->js->home->now_ns);
}

uint32_t catalog_online_holder(const Catalog *catalog, const Asset *asset) {
    for (size_t i = 0; i < asset->assignment.count; i++)
        if (catalog_is_online(catalog, replica_server(asset->assignment.replicas[i])))
            return replica_server(asset->assignment.replicas[i]);
    return 0;
}

/* The stream whose leader runs the call; NULL: the meta leader does. */
static const Asset *stream_for(const Catalog *catalog, const ApiCall *call) {
    return catalog->members && call->endpoint->scope == API_STREAM ? asset_of_call(call) : NULL;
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
        gone += is_long_gone(catalog, asset->assignment.replicas[i]);
    return 2 * gone >= asset->assignment.count;
}

static bool meta_has_lost_quorum(const Catalog *catalog) {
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
                 : meta_has_lost_quorum(catalog);
}

static void refuse_held(const Catalog *catalog, ApiCall *call) {
    if (!is_for_offline(catalog, call))
        api_reply_error(call, api_error(JSClusterNotAvailErr));
    else if (slice_equal(call->endpoint->verb, LIT("CONSUMER.INFO")))
        api_reply_error(call, api_error(JSConsumerOfflineErr));
    else
        api_reply_error(call, api_error(JSStreamOfflineErr));
}

void catalog_hold(Catalog *catalog, ApiCall *call) {
    Held *held = mem_zalloc(sizeof *held);
    held->call = call;
    link_init(&held->read.link);
    if (call->held_until_ns == 0)
        call->held_until_ns = catalog->js->home->now_ns +
                              (waits_in_vain(catalog, call) ? OFFLINE_WAIT_NS : LEADER_WAIT_NS);
    /* Pulls and gets of all workers gather here, and must leave room for other requests. */
    if (call->endpoint->flags & API_NO_JSON && catalog->js->api->calls > API_CALLS_MAX / 2)
        call->held_until_ns = catalog->js->home->now_ns;
    list_push_back(&catalog->held, &held->link);
    if (!timer_is_set(&catalog->held_timer) || call->held_until_ns < catalog->held_timer.due_ns)
        timer_set(catalog->js->home, &catalog->held_timer, call->held_until_ns);
}

bool catalog_wait_for_servers(Catalog *catalog, ApiCall *call, ApiError error) {
    bool is_over = call->held_until_ns && call->held_until_ns <= catalog->js->home->now_ns;

    if (error.code != api_error(JSClusterNoPeersErrF).code || is_over ||
        !catalog_expects_servers(catalog))
        return false;
    catalog_hold(catalog, call);
    CONTAINER_OF(catalog->held.prev, Held, link)->lacks_servers = true;
    return true;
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
    catalog_hold(catalog, call);
    Held *held = CONTAINER_OF(catalog->held.prev, Held, link);
    held->term = journal_term(&catalog->group);
    held->read.ready = on_absence_confirmed;
    journal_confirm(catalog->js->journal, &catalog->group, &held->read);
    return true;
}

static void run_here(ApiCall *call) {
    call->endpoint->run(call);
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

static void run_all(List *due) {
    for (Link *link; (link = list_pop_front(due)) != NULL;)
        api_run(end_held(CONTAINER_OF(link, Held, link)));
}

void catalog_assign_again(Catalog *catalog) {
    List due;
    list_init(&due);
    LIST_FOR_EACH(link, &catalog->held) {
        if (!CONTAINER_OF(link, Held, link)->lacks_servers)
            continue;
        list_remove(link);
        list_push_back(&due, link);
    }
    run_all(&due);
}

void catalog_on_held_timer(Timer *timer) {
    Catalog *catalog = CONTAINER_OF(timer, Catalog, held_timer);
    uint64_t now_ns = catalog->js->home->now_ns;

    catalog_assign_again(catalog);
    LIST_FOR_EACH(link, &catalog->held) {
        Held *held = CONTAINER_OF(link, Held, link);
        ApiCall *call = held->call;
        if (call->held_until_ns > now_ns)
            continue;
        (void)end_held(held);
        if (!answer_by_replica(catalog, call))
            refuse_held(catalog, call);
    }
    set_timer(catalog);
}

/* asset NULL: all. */
static void release(Catalog *catalog, const Asset *asset) {
    List due;
    list_init(&due);
    LIST_FOR_EACH(link, &catalog->held) {
        const Held *held = CONTAINER_OF(link, Held, link);
        if (asset && (held->term || !call_names(held->call, asset)))
            continue;
        list_remove(link);
        list_push_back(&due, link);
    }
    run_all(&due);
}

void catalog_wait_for_leader(Catalog *catalog, ApiCall *call) {
    const Asset *asset = asset_of_call(call);
    if (asset && !catalog_is_led(catalog, asset))
        catalog_hold(catalog, call);
    else
        api_run(call);
}

void catalog_release(Catalog *catalog, const Asset *asset) {
    release(catalog, asset);
}

void catalog_on_leader(Catalog *catalog, uint32_t number) {
    members_set_leader(catalog->members, number);
    atomic_count_set(&catalog->js->leads_catalog, number != 0 && catalog_is_leading(catalog));
    atomic_count_set(&catalog->js->meta_leader, number);
    if (number == 0)
        return;
    advise_meta_leader(catalog);
    reconciler_note_meta_leader(catalog);
    release(catalog, NULL);
}

void catalog_drop_held(Catalog *catalog) {
    timer_cancel(catalog->js->home, &catalog->held_timer);
    for (Link *link; (link = list_pop_front(&catalog->held)) != NULL;)
        api_drop(end_held(CONTAINER_OF(link, Held, link)));
}

/* The entry is applied here: whoever leads the stream answers. */
static void answer_decided(Catalog *catalog, ApiCall *call) {
    const Asset *asset = asset_of_call(call);
    const RemoteServer *remote = asset ? catalog_remote_of(catalog, asset) : NULL;

    if (call->endpoint->run == catalog_on_stream_delete ||
        call->endpoint->run == catalog_on_account_purge)
        api_reply_success(call);
    else if (!asset)
        api_reply_error(call, api_error(JSStreamNotFoundErr));
    else if (remote)
        api_pass_on(call, remote);
    else if (!catalog_is_led(catalog, asset))
        catalog_hold(catalog, call);
    else if (call_is_update(call))
        catalog_tell_config(catalog, asset, call);
    else
        catalog_tell_shown(catalog, asset, call);
}

bool catalog_route(Catalog *catalog, ApiCall *call) {
    if (!catalog->members) {
        if (!catalog_is_founding(catalog))
            return false;
        catalog_hold(catalog, call);
        return true;
    }
    if (call->catalog_index > catalog->group.index_applied) {
        catalog_defer_until(catalog, call, call->catalog_index);
        return true;
    }
    if (call->stage == API_DECIDED) {
        answer_decided(catalog, call);
        return true;
    }
    if (call->stage == API_IN_QUESTION || catalog_is_leading(catalog))
        return false;
    const RemoteServer *leader = members_remote(catalog->members, members_leader(catalog->members));
    if (leader)
        api_pass_on(call, leader);
    else
        catalog_hold(catalog, call);
    return true;
}

void catalog_let_answer(Catalog *catalog, ApiCall *call) {
    call->stage = API_DECIDED;
    call->catalog_index = catalog->group.index_applied;
    answer_decided(catalog, call);
}
