#include "stream/lifecycle/read_replica_view.h"

#include "proto/json_members.h"
#include "stream/lifecycle/stream_assignment.h"

bool stream_view_voters(const Stream *stream, GroupView *out_view) {
    size_t kept = 0;

    if (!group_view_take(stream->js, &stream->group, out_view))
        return false;
    for (size_t i = 0; i < out_view->count; i++)
        if (!out_view->peers[i].is_learner ||
            !stream_has_read_replica(stream, out_view->peers[i].replica))
            out_view->peers[kept++] = out_view->peers[i];
    out_view->count = kept;
    return true;
}

/* The replica that is to stay in that cluster; 0: none. */
static uint64_t replica_in(const Stream *stream, Slice cluster) {
    const Assignment *assignment = stream->assigned ? &stream->assigned->assignment : NULL;

    for (size_t i = 0; assignment && i < assignment->count; i++)
        if (!(assignment->marks[i] & MARK_LEAVING) &&
            slice_equal(jetstream_cluster_of(stream->js, replica_server(assignment->replicas[i])),
                        cluster))
            return assignment->replicas[i];
    return 0;
}

/* A far replica of a busy stream always lacks what is on its way. */
static PeerView view_of(const Stream *stream, const GroupView *view, uint64_t replica) {
    for (size_t i = 0; i < view->count; i++)
        if (view->peers[i].replica == replica) {
            PeerView peer = view->peers[i];
            peer.is_current |= !peer.is_offline && journal_peer_keeps_up(&stream->group, replica);
            return peer;
        }
    return (PeerView){.name = replica_server_name(stream->js, replica),
                      .lag = stream->group.index_applied};
}

size_t read_replicas_view(const Stream *stream, ReadReplicaView out[READ_REPLICAS_MAX]) {
    ReadClusters named = read_clusters_of(stream->config);
    size_t count = 0;

    if (named.count == 0 || !jetstream_is_clustered(stream->js))
        return 0;
    const Slice home = jetstream_cluster_of(
        stream->js,
        stream->assigned ? assignment_cluster_server(&stream->assigned->assignment) : 0);
    if (stream->assigned && stream->assigned->assignment.former_home)
        read_clusters_swap(
            &named, home,
            jetstream_cluster_of(stream->js, stream->assigned->assignment.former_home));
    GroupView view = {0};
    (void)group_view_take(stream->js, &stream->group, &view); /* else it stays empty */
    for (size_t i = 0; i < named.count; i++) {
        const uint64_t replica = replica_in(stream, named.at[i]);
        if (stream_has_read_replica(stream, replica))
            out[count++] = (ReadReplicaView){named.at[i], view_of(stream, &view, replica)};
        else if (!replica && !slice_equal(named.at[i], home))
            out[count++] = (ReadReplicaView){named.at[i], {.lag = stream->group.index_applied}};
    }
    return count;
}

void read_replicas_write(Buf *out, const Stream *stream) {
    ReadReplicaView views[READ_REPLICAS_MAX];
    const size_t count = read_replicas_view(stream, views);

    for (size_t i = 0; i < count; i++) {
        const PeerView *peer = &views[i].peer;
        buf_append(out, i ? LIT(",{") : LIT(",\"read_replicas\":[{"));
        json_add_text(out, "cluster", views[i].cluster);
        json_add_text_unless_empty(out, "name", peer->name);
        json_add_bool(out, "current", peer->is_current);
        json_add_true_if(out, "offline", peer->is_offline);
        json_add_u64(out, "active", peer->active_ns);
        json_add_u64(out, "lag", peer->lag);
        buf_append(out, i + 1 < count ? LIT("}") : LIT("}]"));
    }
}
