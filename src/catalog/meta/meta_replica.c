/* A server that comes back when its replica of the meta group is gone learns that from the others,
 * as no entry reaches it any more. One that was removed stops its streams, and after a start it
 * sets its store aside and joins as a new server. Any other asks for a new
 * meta replica under a random number, so that no meta replica is taken twice, whatever its store
 * has forgotten. */
#include <string.h>

#include "base/log.h"
#include "catalog/meta/catalog_cluster.h"
#include "catalog/meta/cluster_level.h"
#include "catalog/meta/membership.h"
#include "proto/json_members.h"
#include "stream/call/advisory.h"
#include "stream/lifecycle/stream_assignment.h"

/* CATALOG_META_REPLICA, little-endian. */
typedef struct __attribute__((packed)) MetaReplicaSaid {
    uint64_t cluster, replica, request;
    uint8_t is_removed;
} MetaReplicaSaid;

MemberStatus meta_replica_status(const Catalog *catalog) {
    const JournalGroup *group = &catalog->group;
    LastEntry last = journal_last_entry(group);

    return (MemberStatus){
        .level = cluster_level_offered(catalog),
        .has_leader = journal_leader(group) != 0,
        .is_damaged = journal_is_damaged(group),
        .meta_replica = replica_incarnation(journal_replica(group)),
        .meta_replica_request = catalog->meta_replica.request,
        .term = journal_term(group),
        .last_term = last.term,
        .last_index = last.index,
    };
}

bool meta_replica_accepts(const JournalGroup *group, uint64_t from) {
    const Member *member = members_find(((const Catalog *)group)->members, replica_server(from));
    return !member || (replica_incarnation(from) >= member->meta_replica &&
                       !atomic_count_get(&member->server->is_refused));
}

void meta_replica_check(Catalog *catalog, const Member *member) {
    const RemoteOps *remote = catalog->js->remote_ops;
    const MetaReplicaSaid said = {members_cluster(catalog->members), member_replica(member),
                                  member->state == MEMBER_ACTIVE ? member->meta_replica_request : 0,
                                  member->state == MEMBER_REMOVED};

    if (member_has_outdated_meta_replica(member) && !journal_is_stopped(&catalog->group))
        remote->tell(remote->cookie, member_name(member), CATALOG_META_REPLICA,
                     slice_from(&said, sizeof said));
}

/* ---- two sides that have gone on without each other ---- */

const Member *meta_replica_find_rival(const Catalog *catalog, Slice name) {
    const Member *member;

    for (size_t i = 0; catalog->members && (member = members_at(catalog->members, i)) != NULL; i++)
        if (catalog->js->home->now_ns < member->rival_until_ns &&
            (name.len == 0 || slice_equal(name, member_name(member))))
            return member;
    return NULL;
}

bool meta_replica_write_rivalry(const Catalog *catalog, Buf *out) {
    const Member *rival = meta_replica_find_rival(catalog, (Slice){0});

    if (rival)
        buf_printf(out,
                   "JetStream was split: this server's side and that of \"%.*s\" have each gone on "
                   "without the other. Both serve their streams, and no messages pass between "
                   "them. Choose the side to keep, save the other's streams with `nats account "
                   "backup`, stop all its servers, and start them with empty store directories",
                   SLICE_ARG(member_name(rival)));
    return rival != NULL;
}

uint64_t meta_replica_identity(const Catalog *catalog) {
    const uint64_t id = members_cluster(catalog->members);
    const Member *member;

    if (!meta_replica_find_rival(catalog, (Slice){0}))
        return id;
    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (member->state == MEMBER_ACTIVE)
            return id ^ member->server->number;
    return id;
}

/* NULL: no member reports under that name. */
static Member *find_reporter(const Catalog *catalog, Slice name) {
    Member *member;

    for (size_t i = 0; (member = members_at(catalog->members, i)) != NULL; i++)
        if (slice_equal(name, member_name(member)) &&
            remote_server_is_online(member->server, catalog->js->home->now_ns))
            break;
    return member;
}

/* That server says that this one has lost its meta replica. True: its word does not count. */
static bool note_rival(Catalog *catalog, Slice server) {
    const Member *own = members_find(catalog->members, members_own_number(catalog->members));
    const bool had_rival = meta_replica_find_rival(catalog, (Slice){0}) != NULL;
    Member *sender = find_reporter(catalog, server);
    Buf text = {0};

    if (!own || own->state != MEMBER_ACTIVE || journal_is_stopped(&catalog->group))
        return false;
    if (!sender) /* it may have joined the other side since */
        return had_rival;
    if (sender->state == MEMBER_ACTIVE || !member_has_outdated_meta_replica(sender))
        return false;
    sender->rival_until_ns = catalog->js->home->now_ns + SERVER_SILENCE_NS;
    if (!had_rival && meta_replica_write_rivalry(catalog, &text)) {
        LOG_ERR("Cluster has two JetStreams:", "%s", buf_text(&text));
        neighbours_tell_report(catalog->cluster);
    }
    buf_done(&text);
    return true;
}

/* ---- a server without a meta replica ---- */

static void on_removed(Catalog *catalog) {
    JetStream *js = catalog->js;
    Buf fields = {0};

    membership_set_removed(catalog);
    if (members_have_had_leader(catalog->members)) {
        LOG_ERR("JetStream is disabled: this server was removed from the cluster.", "%s",
                "Stop it now. If it is started again, it sets its store aside and joins as a new "
                "server");
    } else {
        LOG_WARNING("JetStream cannot use its store:", "%s",
                    "this server was removed from the cluster, and joins again as a new one");
        catalog->cluster->store_fate = STORE_REMOVED;
        neighbours_tell_report(catalog->cluster);
    }
    json_add_text(&fields, "server", js->options->server_name);
    json_add_text(&fields, "server_id", js->options->server_id);
    json_add_text(&fields, "cluster", js->options->cluster_name);
    api_advisory(js, js->system, LIT("ADVISORY.SERVER.REMOVED"), LIT("server_removed"),
                 buf_slice(&fields));
    buf_done(&fields);
}

static void take_meta_replica(Catalog *catalog, uint64_t replica) {
    Status status = journal_renew(catalog->js->journal, &catalog->group, replica);

    catalog->meta_replica.request = 0;
    if (status == OK)
        LOG_INFO("JetStream has a new replica of the meta group", "incarnation=%u",
                 replica_incarnation(replica));
    else
        LOG_ERR("JetStream cannot be part of a cluster:", "%s", status_text(status));
}

void meta_replica_on_message(Catalog *catalog, Slice server, Slice body) {
    uint64_t own = journal_replica(&catalog->group);
    MetaReplicaSaid said;

    if (body.len < sizeof said || !own || catalog_is_removed(catalog))
        return;
    memcpy(&said, body.ptr, sizeof said);
    if (said.cluster != members_cluster(catalog->members) ||
        replica_server(said.replica) != replica_server(own) || said.replica <= own ||
        note_rival(catalog, server))
        return;
    journal_stop_replica(&catalog->group, "the meta group went on without this server");
    if (said.is_removed)
        on_removed(catalog);
    else if (!catalog->meta_replica.request)
        catalog->meta_replica.request = rand_u64(&catalog->js->home->rand) | 1;
    else if (said.request == catalog->meta_replica.request)
        take_meta_replica(catalog, said.replica);
    membership_update(catalog);
}
