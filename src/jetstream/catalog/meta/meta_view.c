#include "jetstream/catalog/meta/meta_view.h"

#include <stdio.h>

#include "jetstream/catalog/catalog_private.h"
#include "jetstream/catalog/catalog_takeover.h"
#include "jetstream/catalog/meta/cluster_level.h"
#include "jetstream/catalog/meta/reassign.h"
#include "jetstream/catalog/meta/start_wait.h"
#include "proto/json_members.h"

#define NO_META_LEADER "JetStream has not established contact with a meta leader"

/* A meta leader below OPERATIONS_LEVEL lets no more servers vote. */
enum { FORMER_VOTERS_MAX = 5 };

static bool has_vote(const GroupView *group, uint32_t server) {
    for (size_t i = 0; i < group->status.peer_count; i++)
        if (replica_server(group->status.peers[i].replica) == server &&
            !group->status.peers[i].is_learner)
            return true;
    return false;
}

/* Whether this server is taking the place of old, which had its name. */
static bool is_replacing(const Catalog *catalog, const GroupView *group, const Member *old) {
    uint32_t number = old->server->number;

    if (number == members_own_number(catalog->members) ||
        !slice_equal(member_name(old), catalog->js->options->server_name) ||
        members_find_outdated(catalog->members, number))
        return false;
    return !member_is_gone(old) || has_vote(group, number) || catalog->group.index_applied == 0;
}

static void add_members(const Catalog *catalog, MetaView *view) {
    const Member *member;

    for (size_t i = 0; catalog->members && (member = members_at(catalog->members, i)) != NULL;
         i++) {
        view->is_replacing = view->is_replacing || is_replacing(catalog, &view->group, member);
        view->is_shrinking |=
            member->state == MEMBER_REMOVED && has_vote(&view->group, member->server->number);
        view->is_removal_stalled |=
            member->state == MEMBER_LEAVING && !catalog_is_online(catalog, member->server->number);
        if (member->state != MEMBER_UNSEATED)
            continue;
        view->is_rescued = view->is_rescued || member->is_given_up;
        /* Tools remove only servers that are listed. */
        group_view_add_pending(catalog->js, &view->group, member_replica(member));
    }
}

static void add_join_trouble(const Catalog *catalog, MetaView *view) {
    Buf text = {0};

    if (catalog_write_join_trouble(catalog, &text))
        (void)snprintf(view->join_trouble, sizeof view->join_trouble, "%s%s",
                       view->is_clustered && !journal_leader(&catalog->group) ? NO_META_LEADER ". "
                                                                              : "",
                       buf_text(&text));
    else if (catalog_takeover_wait(catalog).len)
        (void)snprintf(view->join_trouble, sizeof view->join_trouble, "JetStream is %.*s",
                       SLICE_ARG(catalog_takeover_wait(catalog)));
    buf_done(&text);
}

void meta_view_take(const Catalog *catalog, MetaView *out_view) {
    *out_view = (MetaView){.is_clustered = catalog->members || catalog_is_founding(catalog)};
    add_join_trouble(catalog, out_view);
    if (!out_view->is_clustered)
        return;
    out_view->cluster = catalog->js->options->cluster_name;
    out_view->is_removed = catalog->seat.is_removed;
    out_view->holds_streams = start_wait_holds_streams(catalog);
    out_view->level = catalog->members ? cluster_level_in_use(catalog) : 0;
    out_view->led_ns = catalog->led_ns;
    if (catalog->js->home->now_ns < catalog->seat.rescue_until_ns &&
        !journal_leader(&catalog->group))
        out_view->rescue_quorum = catalog->seat.rescue_quorum;
    out_view->log_bytes = journal_replica_log_bytes(&catalog->group);
    for (const Link *link = catalog->held.next; link != &catalog->held; link = link->next)
        out_view->pending++;
    (void)group_view_take(catalog->js, &catalog->group, &out_view->group);
    add_members(catalog, out_view);
    out_view->awaits_vote =
        !has_vote(&out_view->group, replica_server(out_view->group.status.replica)) &&
        (out_view->group.voters < FORMER_VOTERS_MAX ||
         jetstream_has_level(catalog->js, OPERATIONS_LEVEL));
    for (size_t i = 0; i < out_view->group.count; i++)
        out_view->reported[i] =
            members_index_last(catalog->members, replica_server(out_view->group.peers[i].replica));
}

const char *meta_view_trouble(const MetaView *view) {
    if (view->join_trouble[0])
        return view->join_trouble;
    if (!view->is_clustered)
        return NULL;
    if (view->is_removed)
        return "JetStream is disabled: this server was removed from the cluster";
    if (!view->group.status.leader)
        return NO_META_LEADER;
    if (view->is_replacing)
        return "JetStream is waiting for the replicas of its former store";
    if (view->is_shrinking)
        return "JetStream is waiting for a removed server to lose its vote in the meta group";
    if (view->is_removal_stalled)
        return "JetStream is removing a server that went offline before it had handed its streams "
               "over. Start it, or repeat `nats server cluster peer-remove` to give them up";
    if (view->awaits_vote)
        return "JetStream has no vote in the meta group yet";
    if (!view->group.status.keeps_up || view->group.status.is_damaged || view->holds_streams)
        return "JetStream is not current with the meta leader";
    return NULL;
}

static void write_voters(Buf *out, const GroupView *group) {
    Slice names[REPLICA_PEERS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < group->count; i++)
        if (!group->peers[i].is_learner)
            names[count++] = group->peers[i].name;
    if (count)
        json_add_list(out, "hw_voters", names, count);
}

static void write_group(Buf *out, const char *member, const MetaView *view, bool always_lists) {
    const GroupView *group = &view->group;
    const ReplicaStatus *status = &group->status;

    if (!view->is_clustered)
        return;
    json_add_name(out, member);
    buf_append_char(out, '{');
    json_add_text(out, "name", view->cluster);
    json_add_text_unless_empty(out, "leader", group->leader);
    json_add_peer_id(out, "peer", group->leader);
    if (group->leader.len == 0)
        group_view_write_peers(out, group, true);
    else if (always_lists || group_view_leads(group))
        group_view_write_peers(out, group, false);
    json_add_u64(out, "cluster_size", group->count);
    json_add_u64(out, "quorum_needed",
                 view->rescue_quorum ? view->rescue_quorum : group_view_quorum(group));
    write_voters(out, group);
    if (view->level)
        json_add_u64(out, "hw_level", view->level);
    json_add_true_if(out, "rescue", view->rescue_quorum > 0 || view->is_rescued);
    json_add_u64(out, "pending", view->pending);
    json_add_u64(out, "pending_requests", view->pending);
    buf_append_lit(out, ",\"pending_infos\":0,\"snapshot\":{");
    json_add_u64(out, "pending_entries", status->last ? status->last + 1 - status->first : 0);
    json_add_u64(out, "pending_size", view->log_bytes);
    buf_append_lit(out, "}}");
}

void meta_view_write(Buf *out, const char *member, const MetaView *view) {
    write_group(out, member, view, false);
}

void meta_view_write_with_peers(Buf *out, const char *member, const MetaView *view) {
    write_group(out, member, view, true);
}

void meta_view_write_servers(Buf *out, const char *member, const MetaView *view) {
    GroupView group = view->group;
    uint64_t committed = group.status.committed;

    if (!view->is_clustered)
        return;
    for (size_t i = 0; i < group.count && !group_view_leads(&group); i++) {
        PeerView *peer = &group.peers[i];
        if (peer->is_self || peer->replica == group.status.leader)
            continue;
        peer->lag = committed > view->reported[i] ? committed - view->reported[i] : 0;
        peer->is_current = !peer->is_offline && peer->lag == 0;
    }
    json_add_name(out, member);
    buf_append_char(out, '{');
    json_add_text(out, "name", view->cluster);
    json_add_text_unless_empty(out, "leader", group.leader);
    group_view_write_peers(out, &group, true);
    buf_append_char(out, '}');
}
