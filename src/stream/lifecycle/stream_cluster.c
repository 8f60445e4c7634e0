/* Where the replicas of a stream and its consumers are, as the API shows it. */
#include "proto/json_members.h"
#include "stream/call/group_view.h"
#include "stream/lifecycle/read_replica_view.h"
#include "stream/lifecycle/stream_assignment.h"
#include "stream/lifecycle/stream_lifecycle.h"
#include "stream/message/stream_read.h"

enum { GROUP_NAME_LEN = 8 };

void stream_group_name(Buf *out, const Stream *stream) {
    static const char digits[] = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";
    uint64_t rest = (uint64_t)stream->created_ns ^ (uint64_t)stream->group.id << 40;

    buf_printf(out, "S-R%lld%c-", (long long)stream->config->num_replicas,
               stream->config->storage == STORAGE_MEMORY ? 'M' : 'F');
    for (int i = 0; i < GROUP_NAME_LEN; i++, rest /= 62)
        buf_append_char(out, digits[rest % 62]);
}

void stream_add_group_name(Buf *out, const char *member, const Stream *stream) {
    json_add_name(out, member);
    buf_append_char(out, '"');
    stream_group_name(out, stream);
    buf_append_char(out, '"');
}

/* NULL: no change is under way. */
static const Assignment *change_of(const Stream *stream) {
    const StreamAssignment *assigned = stream->assigned;
    return assigned && assignment_changes_voters(&assigned->assignment) ? &assigned->assignment
                                                                        : NULL;
}

static void write_origin(Buf *out, const StreamConfig *origin) {
    buf_printf(out, ",\"origin\":{\"replicas\":%lld", (long long)origin->num_replicas);
    if (origin->has_placement) {
        buf_append_lit(out, ",\"placement\":{");
        json_add_text_unless_empty(out, "cluster", origin->placement_cluster);
        if (origin->placement_tag_count)
            json_add_list(out, "tags", origin->placement_tags, origin->placement_tag_count);
        buf_append_char(out, '}');
    }
    buf_append_char(out, '}');
}

static void write_status(Buf *out, const Stream *stream) {
    const char *type = "catchup", *text = "waiting for replicas to catch up";

    if (!stream->is_started || stream->assigned->lacks_quorum) {
        type = "quorum";
        text = "waiting for a quorum";
    } else if (stream->assigned->needs_checkpoint) {
        type = "snapshot";
        text = "waiting for a checkpoint";
    } else if (!stream->assigned->confirmed_term) {
        type = "meta";
        text = "confirming the assignment with the meta leader";
    } else if (stream->assigned->is_verifying) {
        text = stream->may_be_repaired ? "repairing damaged messages"
                                       : "checking the messages before replicas leave";
    }
    buf_printf(out, ",\"status\":{\"description\":\"%s\",\"type\":\"%s\"}", text, type);
}

static void write_desired(Buf *out, const Stream *stream, const Assignment *change) {
    uint32_t servers[ASSIGNED_MAX];
    size_t count = assignment_wanted(change, servers);

    buf_append_lit(out, ",\"desired\":{");
    json_add_time(out, "created", change->since_ns);
    json_add_text(out, "name", jetstream_cluster_of(stream->js, assignment_cluster_server(change)));
    for (size_t i = 0; i < count; i++) {
        const RemoteServer *remote = jetstream_server(stream->js, servers[i]);
        Slice name = replica_server_name(stream->js, replica_of(servers[i], 1));
        buf_append(out, i ? LIT(",{") : LIT(",\"replicas\":[{"));
        json_add_text(out, "name", name);
        json_add_true_if(out, "offline",
                         remote && !remote_server_is_online(remote, stream->js->home->now_ns));
        json_add_peer_id(out, "peer", name);
        buf_append(out, i + 1 < count ? LIT("}") : LIT("}]"));
    }
    if (stream->assigned->origin)
        write_origin(out, stream->assigned->origin);
    write_status(out, stream);
    buf_append_char(out, '}');
}

/* A server that has just joined has no reports yet, which says nothing against its peers. */
static bool lacks_majority(const JetStream *js, const GroupView *view) {
    size_t offline = 0;

    for (const PeerView *peer = view->peers; peer < view->peers + view->count; peer++) {
        const RemoteServer *server = jetstream_server(js, replica_server(peer->replica));
        offline += peer->is_offline && !peer->is_learner && server &&
                   atomic_count_get(&server->reported_ns);
    }
    return 2 * offline >= view->voters;
}

/* Names so many replicas at most. */
static void write_members(Buf *out, const Stream *stream, size_t replicas) {
    const JetStream *js = stream->js;
    const Assignment *change = change_of(stream);
    GroupView view;

    if (stream_is_read_replica(stream))
        json_add_text(
            out, "name",
            jetstream_cluster_of(js, assignment_cluster_server(&stream->assigned->assignment)));
    else if (jetstream_is_clustered(js))
        json_add_text(out, "name", js->options->cluster_name);
    if (!stream_view_voters(stream, &view) ||
        (view.voters == 1 && view.count == 1 && view.peers[0].is_self && !change)) {
        json_add_text(out, "leader", js->options->server_name);
        return;
    }
    /* It resigns within a few ticks. A client that saw its name would publish, and get no reply. */
    if (stream->is_started && lacks_majority(js, &view))
        view.leader = (Slice){0};
    if (replicas == 1) {
        json_add_text_unless_empty(out, "leader", view.leader);
        return;
    }
    stream_add_group_name(out, "raft_group", stream);
    json_add_text_unless_empty(out, "leader", view.leader);
    if (stream->is_started && view.leader.len)
        json_add_time(out, "leader_since", stream->led_ns);
    json_add_bool(out, "system_account", true);
    json_add_text(out, "traffic_account", account_name(js->system));
    for (size_t i = 0; change && i < change->count; i++)
        if (!(change->marks[i] & (MARK_LEAVING | MARK_READ)))
            group_view_add_pending(js, &view, change->replicas[i]);
    group_view_narrow(&view, view.leader.len ? view.leader : js->options->server_name, replicas);
    for (size_t i = 0; stream_is_read_replica(stream) && i < view.count; i++)
        view.peers[i].is_self =
            view.peers[i].replica == view.status.leader; /* as the leader lists them */
    group_view_write_peers(out, &view, view.leader.len == 0);
}

void stream_cluster_write(Buf *out, const Stream *stream) {
    buf_append_char(out, '{');
    write_members(out, stream, SIZE_MAX);
    read_replicas_write(out, stream);
    if (change_of(stream))
        write_desired(out, stream, change_of(stream));
    buf_append_char(out, '}');
}

void stream_cluster_write_for_consumer(Buf *out, const Stream *stream, size_t replicas) {
    buf_append_lit(out, ",\"cluster\":{");
    write_members(out, stream, replicas);
    buf_append_char(out, '}');
}
