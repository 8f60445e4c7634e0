#include "stream/call/group_view.h"

#include "base/sort.h"
#include "io/clock.h"
#include "proto/json_members.h"

Slice replica_server_name(const JetStream *js, uint64_t replica) {
    const RemoteServer *remote = jetstream_server(js, replica_server(replica));
    return remote ? remote_server_name(remote) : js->options->server_name;
}

static PeerView view_self(const JetStream *js, const ReplicaStatus *status) {
    return (PeerView){.name = js->options->server_name,
                      .is_self = true,
                      .lag = status->lag,
                      .is_current = status->keeps_up};
}

static PeerView view_other(const RemoteServer *server, const ReplicaStatus *status,
                           const ReplicaPeer *peer, uint64_t now_ns) {
    PeerView view = {.name = remote_server_name(server),
                     .is_offline = !remote_server_is_online(server, now_ns),
                     .is_unfit = now_ns < atomic_count_get(&server->unfit_until_ns)};
    bool leads = status->role == CONSENSUS_LEADER;
    uint64_t heard_ns = peer->heard_ns, reported_ns = atomic_count_get(&server->reported_ns);

    if (leads && status->applied > peer->durable)
        view.lag = status->applied - peer->durable;
    /* Replicas that have nothing to tell each other are in touch as long as their servers are. */
    if (view.lag == 0 && reported_ns > heard_ns)
        heard_ns = reported_ns;
    if (heard_ns)
        view.active_ns = now_ns > heard_ns ? now_ns - heard_ns : 1;
    view.is_current = !view.is_offline && (leads ? view.lag == 0 && !peer->needs_snapshot
                                                 : peer->replica == status->leader);
    return view;
}

static int by_name(const void *a, const void *b) {
    return slice_compare(((const PeerView *)a)->name, ((const PeerView *)b)->name);
}

bool group_view_take(const JetStream *js, const JournalGroup *group, GroupView *out_view) {
    const ReplicaStatus *status = &out_view->status;

    if (!journal_replica_status(group, &out_view->status))
        return false;
    uint64_t now_ns = clock_mono_ns();
    out_view->leader = status->leader ? replica_server_name(js, status->leader) : (Slice){0};
    out_view->count = out_view->voters = 0;
    for (size_t i = 0; i < status->peer_count; i++) {
        const ReplicaPeer *peer = &status->peers[i];
        const RemoteServer *server = jetstream_server(js, replica_server(peer->replica));
        out_view->voters += !peer->is_learner;
        if (!server && peer->replica != status->replica)
            continue; /* the catalog has yet to name its server, or this replica replaces it */
        PeerView view = server ? view_other(server, status, peer, now_ns) : view_self(js, status);
        view.replica = peer->replica;
        view.durable = peer->durable;
        view.is_learner = peer->is_learner;
        view.is_reluctant = peer->is_reluctant;
        out_view->peers[out_view->count++] = view;
    }
    sort_array(out_view->peers, out_view->count, by_name);
    return true;
}

void group_view_add_pending(const JetStream *js, GroupView *view, uint64_t replica) {
    const RemoteServer *server = jetstream_server(js, replica_server(replica));

    if (!server || view->count == REPLICA_PEERS_MAX)
        return;
    for (size_t i = 0; i < view->count; i++)
        if (slice_equal(view->peers[i].name, remote_server_name(server)))
            return;
    view->peers[view->count++] =
        (PeerView){.name = remote_server_name(server),
                   .replica = replica,
                   .is_learner = true,
                   .is_pending = true,
                   .is_offline = !remote_server_is_online(server, js->home->now_ns)};
    sort_array(view->peers, view->count, by_name);
}

void group_view_narrow(GroupView *view, Slice first, size_t count) {
    bool is_kept[REPLICA_PEERS_MAX] = {0};
    size_t start = 0, kept = 0;

    while (start < view->count && !slice_equal(view->peers[start].name, first))
        start++;
    for (size_t i = 0; i < 2 * view->count && kept < count; i++) {
        size_t at = (start + i) % view->count;
        bool is_able = !view->peers[at].is_offline && !view->peers[at].is_learner;
        if (!is_kept[at] && (is_able || i == 0 || i >= view->count)) {
            is_kept[at] = true;
            kept++;
        }
    }
    kept = 0;
    for (size_t i = 0; i < view->count; i++)
        if (is_kept[i])
            view->peers[kept++] = view->peers[i];
    view->count = kept;
}

void json_add_peer_id(Buf *out, const char *member, Slice server_name) {
    char id[SERVER_ID_LEN + 1];

    if (server_name.len == 0)
        return;
    server_peer_id(server_name, id);
    json_add_text(out, member, slice_from(id, SERVER_ID_LEN));
}

void group_view_write_peers(Buf *out, const GroupView *view, bool with_self) {
    size_t written = 0;

    for (size_t i = 0; i < view->count; i++) {
        const PeerView *peer = &view->peers[i];
        if (peer->is_self && !with_self)
            continue;
        buf_append(out, written++ ? LIT(",{") : LIT(",\"replicas\":[{"));
        json_add_text(out, "name", peer->name);
        json_add_bool(out, "current", peer->is_current);
        json_add_true_if(out, "offline", peer->is_offline);
        json_add_u64(out, "active", peer->active_ns);
        if (peer->lag)
            json_add_u64(out, "lag", peer->lag);
        json_add_peer_id(out, "peer", peer->name);
        json_add_true_if(out, "pending", peer->is_pending);
        buf_append_char(out, '}');
    }
    if (written)
        buf_append_char(out, ']');
}
