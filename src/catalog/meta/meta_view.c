#include "catalog/meta/meta_view.h"

#include "catalog/catalog_private.h"
#include "catalog/meta/cluster_level.h"
#include "catalog/meta/meta_members.h"
#include "proto/json_members.h"

static void add_members(const Catalog *catalog, MetaView *view) {
    const Member *member;

    for (size_t i = 0; catalog->members && (member = members_at(catalog->members, i)) != NULL;
         i++) {
        if (member->state != MEMBER_WITHOUT_META_REPLICA &&
            !server_change_is_missing(catalog, member))
            continue;
        view->is_rescued = view->is_rescued || member->is_given_up;
        /* Tools remove only servers that are listed. */
        group_view_add_pending(catalog->js, &view->group, member_replica(member));
    }
}

void meta_view_take(const Catalog *catalog, MetaView *out_view) {
    *out_view = (MetaView){.is_clustered = catalog->members || catalog_is_bootstrapping(catalog)};
    if (!out_view->is_clustered)
        return;
    out_view->cluster = catalog->js->options->cluster_name;
    out_view->is_removed = catalog_is_removed(catalog);
    out_view->level = catalog->members ? cluster_level_in_use(catalog) : 0;
    out_view->led_ns = catalog->led_ns;
    if (catalog->js->home->now_ns < catalog->meta_replica.rescue_until_ns &&
        !journal_leader(&catalog->group))
        out_view->rescue_quorum = catalog->meta_replica.rescue_quorum;
    out_view->log_bytes = journal_replica_log_bytes(&catalog->group);
    for (const Link *link = catalog->held.next; link != &catalog->held; link = link->next)
        out_view->pending++;
    (void)group_view_take(catalog->js, &catalog->group, &out_view->group);
    add_members(catalog, out_view);
    for (size_t i = 0; i < out_view->group.count; i++)
        out_view->reported[i] =
            members_index_last(catalog->members, replica_server(out_view->group.peers[i].replica));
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
