#include "catalog/meta/membership.h"

#include <string.h>

#include "base/log.h"
#include "base/mem.h"
#include "catalog/meta/super_cluster.h"
#include "stream/lifecycle/stream_assignment.h"

/* An ordinary start is confirmed sooner, and logs nothing. */
#define WARNING_NS ((uint64_t)3 * NS_PER_S)

typedef struct MembershipWait {
    uint64_t started_ns;  /* 0 before the first update */
    bool is_needed;       /* the server was a member of a super-cluster at its start */
    size_t held_streams;  /* with voters in its cluster, and read replicas */
    size_t read_replicas; /* in its cluster, which serve meanwhile */
    bool is_over, has_warned;
    Map64 confirmers; /* number -> RemoteServer */
} MembershipWait;

/* Both the question and the answer, little-endian. */
typedef struct __attribute__((packed)) MembershipMessage {
    uint64_t cluster, replica; /* the asker's meta group, and its replica of that */
    uint32_t sender;
} MembershipMessage;

/* ---- on each worker ---- */

typedef struct MembershipMail {
    Mail mail;
    Membership next;
} MembershipMail;

/* A stream whose only replica was here has begun anew elsewhere: no request may find this one. */
static void stop_stream(Stream *stream) {
    StreamRef *ref = jetstream_find(stream->js, stream->account, stream_name(stream));

    stream->is_leaving = true;
    journal_stop_replica(&stream->group, "the server was removed");
    stream_update_serving(stream);
    if (!stream->group.replica && ref && ref->stream == stream)
        ref->stream = NULL;
}

static void on_mail(Worker *here, Mail *mail) {
    MembershipMail *news = CONTAINER_OF(mail, MembershipMail, mail);
    JetStream *js = here->jetstream;
    uint64_t group;
    void *stream;

    js->membership = news->next;
    for (size_t at = 0; map64_next(&js->streams, &at, &group, &stream);) {
        if (js->membership == MEMBERSHIP_REMOVED)
            stop_stream(stream);
        else
            stream_update_serving(stream);
    }
    mem_free(news);
}

/* ---- states ---- */

#define TO(state) (1u << MEMBERSHIP_##state)

/* A new meta replica confirms nothing: a meta leader of its own cluster may have given it. */
static const unsigned transitions[] = {
    [MEMBERSHIP_UNCONFIRMED] = TO(CONFIRMED) | TO(REJOINING) | TO(REMOVED),
    [MEMBERSHIP_CONFIRMED] = TO(REJOINING) | TO(REMOVED),
    [MEMBERSHIP_REJOINING] = TO(UNCONFIRMED) | TO(CONFIRMED) | TO(REMOVED),
    [MEMBERSHIP_REMOVED] = 0,
};

static void set_state(Catalog *catalog, Membership next) {
    Worker *home = catalog->js->home;

    if (next == catalog->meta_replica.membership)
        return;
    ASSERT(transitions[catalog->meta_replica.membership] & 1u << next);
    catalog->meta_replica.membership = next;
    if (next == MEMBERSHIP_REJOINING)
        LOG_WARNING("JetStream went on without this server:", "%s",
                    "it takes no writes until it knows which streams have failed over");
    for (unsigned i = 0; i < home->count; i++) {
        MembershipMail *news = mem_alloc(sizeof *news);
        *news = (MembershipMail){{.arrive = on_mail}, next};
        worker_post(home, home->all[i], &news->mail);
    }
    membership_ask(catalog);
}

void membership_set_removed(Catalog *catalog) {
    set_state(catalog, MEMBERSHIP_REMOVED);
}

bool catalog_is_shut_out(const Catalog *catalog) {
    return catalog_is_removed(catalog) || catalog->meta_replica.membership == MEMBERSHIP_REJOINING;
}

bool membership_holds_streams(const Catalog *catalog) {
    return catalog->meta_replica.membership == MEMBERSHIP_UNCONFIRMED &&
           catalog->cluster->membership_wait->held_streams > 0;
}

bool membership_holds_most_streams(const Catalog *catalog) {
    if (!membership_holds_streams(catalog))
        return false;
    const MembershipWait *wait = catalog->cluster->membership_wait;
    return wait->held_streams > wait->read_replicas;
}

/* ---- the wait after a start ---- */

static bool is_far(const Catalog *catalog, uint32_t server) {
    return !slice_equal(super_cluster_name_of(catalog, server), catalog->js->options->cluster_name);
}

bool membership_holds_only_voter(const Catalog *catalog, const Asset *asset) {
    const Assignment *assignment = &asset->assignment;

    return membership_holds_streams(catalog) && assignment->count > 1 &&
           assignment_voters(assignment) == 1 && catalog_is_here(catalog, asset) &&
           !is_far(catalog, assignment_cluster_server(assignment));
}

/* A new server does not ask, but confirms its peers only after it has heard the other clusters. */
static bool is_confirmed(const Catalog *catalog, const MembershipWait *wait) {
    size_t far = 0, far_confirmers = 0;
    const Member *member;

    if (!members_have_clusters(catalog->members))
        return false;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++) {
        const uint32_t number = member->server->number;
        const bool has_confirmed = map64_get(&wait->confirmers, number) != NULL;
        if (has_confirmed && !is_far(catalog, number))
            return true;
        if (!is_far(catalog, number) || member_is_gone(member) ||
            member->state == MEMBER_WITHOUT_META_REPLICA)
            continue;
        far++;
        far_confirmers += has_confirmed || (!wait->is_needed && member->status.level);
    }
    return far_confirmers * 2 >= far;
}

static void update_wait(const Catalog *catalog, MembershipWait *wait) {
    const uint64_t now_ns = catalog->js->home->now_ns;

    if (wait->started_ns == 0)
        wait->started_ns = now_ns;
    const bool is_late = now_ns - wait->started_ns >= MEMBERSHIP_WAIT_NS;
    wait->is_over = is_late || is_confirmed(catalog, wait);
    if (!membership_holds_streams(catalog))
        return;
    if (is_late) {
        LOG_WARNING("JetStream serves streams with read replicas without the other clusters:", "%s",
                    "if they have failed over, their new writes will be lost. In that case stop "
                    "this cluster until it reaches the others");
    } else if (wait->is_over && wait->has_warned) {
        LOG_INFO("JetStream no longer waits for the other clusters", "%s", "");
    } else if (!wait->is_over && !wait->has_warned && now_ns - wait->started_ns >= WARNING_NS) {
        wait->has_warned = true;
        LOG_WARNING("JetStream waits for the other clusters:", "%s", MEMBERSHIP_WAIT_TEXT);
    }
}

void membership_update(Catalog *catalog) {
    MembershipWait *wait = catalog->cluster->membership_wait;
    const JournalGroup *group = &catalog->group;
    const bool awaits_snapshot =
        replica_incarnation(journal_replica(group)) > 1 && group->index_applied == 0;

    if (catalog_is_removed(catalog))
        return;
    if (!wait->is_over)
        update_wait(catalog, wait);
    if (members_have_clusters(catalog->members) &&
        (catalog->meta_replica.request || awaits_snapshot))
        set_state(catalog, MEMBERSHIP_REJOINING);
    else
        set_state(catalog, wait->is_needed && !wait->is_over ? MEMBERSHIP_UNCONFIRMED
                                                             : MEMBERSHIP_CONFIRMED);
}

static void count_streams(const Catalog *catalog, MembershipWait *wait) {
    uint64_t group;
    void *asset;

    for (size_t at = 0; map64_next(&catalog->by_group, &at, &group, &asset);) {
        const Assignment *assignment = &((const Asset *)asset)->assignment;
        if (assignment_voters(assignment) == assignment->count)
            continue;
        if (is_far(catalog, assignment_cluster_server(assignment)))
            wait->read_replicas += catalog_replication_of(catalog, asset).read_server != 0;
        else
            wait->held_streams++;
    }
}

void membership_start(Catalog *catalog) {
    MembershipWait *wait = catalog->cluster->membership_wait = mem_zalloc(sizeof *wait);
    Worker *home = catalog->js->home;

    wait->is_needed = catalog->group.replica && members_have_clusters(catalog->members) &&
                      members_committed_level(catalog->members) >= INTEGRITY_LEVEL;
    if (!wait->is_needed)
        return;
    count_streams(catalog, wait);
    catalog->meta_replica.membership = MEMBERSHIP_UNCONFIRMED;
    for (unsigned i = 0; i < home->count; i++) {
        home->all[i]->jetstream->membership = MEMBERSHIP_UNCONFIRMED;
        streams_update_serving(home->all[i]->jetstream);
    }
}

void membership_stop(Catalog *catalog) {
    map64_done(&catalog->cluster->membership_wait->confirmers);
    mem_free(catalog->cluster->membership_wait);
}

/* ---- messages ---- */

static void tell(const Catalog *catalog, Slice server, CatalogMessageType kind, uint64_t replica) {
    const RemoteOps *remote = catalog->js->remote_ops;
    const MembershipMessage message = {members_cluster(catalog->members), replica,
                                       members_own_number(catalog->members)};

    remote->tell(remote->cookie, server, (uint8_t)kind, slice_from(&message, sizeof message));
}

/* Returns the sender. NULL: the message does not count. */
static const Member *read_message(const Catalog *catalog, Slice body, uint64_t *out_replica) {
    MembershipMessage message;

    if (body.len < sizeof message || !catalog->members || catalog_is_shut_out(catalog))
        return NULL;
    memcpy(&message, body.ptr, sizeof message);
    const Member *sender = members_find(catalog->members, message.sender);
    if (message.cluster != members_cluster(catalog->members) || !sender || member_is_gone(sender))
        return NULL;
    *out_replica = message.replica;
    return sender;
}

void membership_ask(const Catalog *catalog) {
    if (catalog->meta_replica.membership == MEMBERSHIP_UNCONFIRMED && catalog->members)
        tell(catalog, (Slice){0}, CATALOG_ASK_MEMBERSHIP, journal_replica(&catalog->group));
}

/* An asker that has lost its meta replica hears that from meta_replica_check. */
void membership_on_question(const Catalog *catalog, Slice server, Slice body) {
    uint64_t replica = 0;
    const Member *asker = read_message(catalog, body, &replica);

    if (asker && replica == member_replica(asker) &&
        (catalog->cluster->membership_wait->is_over || is_far(catalog, asker->server->number)))
        tell(catalog, server, CATALOG_MEMBERSHIP, replica);
}

void membership_on_answer(Catalog *catalog, Slice body) {
    uint64_t replica = 0;
    const Member *sender = read_message(catalog, body, &replica);

    if (!sender || replica != journal_replica(&catalog->group))
        return;
    map64_put(&catalog->cluster->membership_wait->confirmers, sender->server->number,
              sender->server);
    membership_update(catalog);
}
